//! Runs the step `cargo/package`, which runs no code of the package.
//!
//! `cargo package` needs no network if its home already has the right index files. Only cargo knows which files these are. So it first
//! packs a copy of the tree with access to the recording proxy. That copy is thrown away.

mod amend;
pub(super) mod compiler;
mod git_index;
pub(crate) mod lock;

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use quorate_inspect::git::repository::GitError;
use quorate_inspect::git::repository::adopt::stage_all;
use quorate_inspect::source::Material;
use quorate_inspect::tarball::is_ours;
use quorate_proto::result::Phase;

use super::session::Session;
use super::subject::{OwnRegistry, UploadValue, from_upload};
use super::tools::required;
use crate::build_dir::{BuildError, Cause, Failure, TOOLS, Task};
use crate::executor::proxies::cargo::TimeMachine;
use crate::executor::toolchains::cargo::Cargo;
use crate::executor::toolchains::cargo::home::{HOME, PORT, write_home};
use crate::fetch::Inputs;
use crate::proxy::{Proxy, describe};
use crate::rebuild::{Built, blocking, store};
use crate::recipe::{CargoPackage, Git, ToolName};
use crate::sandbox::Mode;
use amend::Packed;

/// The first cargo that reads sparse indexes.
pub(crate) const SPARSE_SINCE: u64 = 68;
/// The first cargo that knows `--offline`.
const OFFLINE_SINCE: u64 = 36;
/// The index for a cargo that needs a git repository, below the tools folder.
const GIT_INDEX: &str = "index";
/// The path of the copy inside the sandbox. It disappears when the command ends.
const REHEARSAL: &str = "/tmp/src";
const REHEARSE: &str = "cp -a \"$PWD\" /tmp/src && export CARGO_TARGET_DIR=/tmp/target && \"$@\"";
const KEEP_REHEARSED: &str = " && cp /tmp/target/package/*.crate /build/tools/rehearsed.crate";
/// Where cargo writes the `.crate` file, below the output folder.
const PACKED: &str = "target/package";
/// Follows the commit in cargo's record if the tree had uncommitted changes.
const DIRTY: &str = ",\n    \"dirty\": true";

/// Writes the upload's manifests and lock file into the tree, and makes it a checkout. cargo asks git which files belong to the crate.
pub(super) async fn lay_out_source(session: &Session<'_>) -> Result<(), BuildError> {
    let (subject, tree) = (session.subject, session.dir.source());
    for (folder, text) in from_upload!(subject, UploadValue::CargoManifests(all) => all).into_iter().flatten() {
        // No link leads out of the tree here: the search for the crate has read these files, and no code has run since.
        fs::write(tree.join(folder).join("Cargo.toml"), text)?;
    }
    let is_checkout = check_out(session, &tree).await.map_err(|error| Failure::found(Phase::Fetch, describe(&error)))?;
    let Some((folder, lock)) = from_upload!(subject, UploadValue::LockFile(folder, lock) => (folder, lock)) else { return Ok(()) };
    // `create_new` does not follow a symbolic link that the source put here.
    File::create_new(tree.join(folder).join("Cargo.lock"))?.write_all(lock)?;
    fs::write(session.dir.tools().join(lock::PUBLISHED), lock)?;
    if is_checkout {
        // cargo refuses to pack uncommitted files.
        fs::create_dir_all(tree.join(".git/info"))?;
        File::options().create(true).append(true).open(tree.join(".git/info/exclude"))?.write_all(b"Cargo.lock\n")?;
    }
    Ok(())
}

async fn check_out(session: &Session<'_>, tree: &Path) -> Result<bool, GitError> {
    match (&session.subject.candidate.material, session.recipe.source.git) {
        (_, Git::Staged) => stage_all(tree).await?,
        (Material::Commit { repository, commit, submodules }, Git::Commit | Git::History) => {
            repository.adopt(commit, tree).await?;
            for submodule in submodules {
                submodule.adopt(tree).await?;
            }
        }
        _ => return Ok(false),
    }
    Ok(true)
}

/// Writes cargo's home, and fetches the index files that cargo asks for.
pub(super) async fn fetch(session: &mut Session<'_>, step: &CargoPackage) -> Result<(), BuildError> {
    let (cargo, tools) = (required(session.tools.cargo.as_ref(), ToolName::Cargo)?, session.dir.tools());
    let OwnRegistry::Cargo(registry, withheld) = &session.subject.registry else {
        return Err(Failure::found(Phase::Plan, "`cargo/package` works only for a crate").into());
    };
    let (http, cache) = (session.context.http.clone(), session.context.cache.clone());
    let machine = TimeMachine { registry: registry.clone(), cutoff: session.cutoff(), withheld: Some(withheld.clone()), http, cache };
    let mut address = format!("sparse+http://127.0.0.1:{PORT}/index/");
    if cargo.version.minor < SPARSE_SINCE {
        let names = step.indexed_crates.iter().filter_map(|name| name.parse().ok()).collect();
        let (files, unfiltered) = git_index::make(&session.dir.free_tool_path(GIT_INDEX)?, &names, &machine).await?;
        session.add_inputs(Inputs { files, unfiltered, ..Inputs::default() });
        address = format!("file://{TOOLS}/{GIT_INDEX}");
    }
    write_home(&session.dir.free_tool_path(HOME)?, &address, cargo.version.minor)?;
    session.dir.hand_over()?;
    let proxy = Proxy::start(|recorder| machine.routes(recorder))?;
    let published = from_upload!(session.subject, UploadValue::LockFile(_, lock) => lock);
    let script = [REHEARSE, if published.is_some() { KEEP_REHEARSED } else { "" }].concat();
    let argv = ["/bin/sh", "-c", &script, "sh"].map(str::to_owned).into_iter().chain(command(cargo, step, REHEARSAL));
    let finished = session.dir.run(session.online(argv, proxy.network(PORT))).await?;
    session.record(&proxy, &finished)?;
    if published.is_none() || blocking(move || Ok(lock::of_crate(&tools, lock::REHEARSED)?)).await?.as_ref() == published {
        return Ok(());
    }
    // The workspace has changed the published lock file, so cargo checks it against the crate alone. If it refuses, the workspace's stays.
    let argv = ["/bin/sh", "-c", lock::PACK_ALONE, "sh", &cargo.program.to_string_lossy()].map(str::to_owned);
    let finished = session.dir.run(session.online(argv, proxy.network(PORT))).await?;
    match session.record(&proxy, &finished) {
        Err(BuildError::Failed(Failure { cause: Cause::ExitCode, violations, .. })) => {
            session.add_inputs(Inputs { files: proxy.served().files, violations, ..Inputs::default() });
            Ok(())
        }
        recorded => recorded,
    }
}

/// Packs the crate without a network.
pub(super) async fn package(session: &mut Session<'_>, step: &CargoPackage) -> Result<Built, BuildError> {
    let Session { subject, dir, context, .. } = *session;
    let cargo = required(session.tools.cargo.as_ref(), ToolName::Cargo)?;
    let mut argv = command(cargo, step, &session.inside(Path::new("")));
    // Older versions do not know the flag. The sandbox has no network in any case.
    argv.extend((cargo.version.minor >= OFFLINE_SINCE).then(|| "--offline".to_owned()));
    session.run(Task { tools: Mode::ReadWrite, ..session.offline(argv) }).await?;
    let built = store(dir, dir.out().join(PACKED), subject.file.clone(), &context.cache, Vec::new()).await?;
    let has_lock = from_upload!(subject, UploadValue::LockFile(..) => ()).is_some();
    let named = from_upload!(subject, UploadValue::Commit { id, is_dirty } => format!("\"{id}\"{}", if *is_dirty { DIRTY } else { "" }));
    let commits = subject.candidate.source.commit.as_ref().map(|own| format!("\"{own}\"")).zip(named);
    let (tools, cache) = (dir.tools(), context.cache.clone());
    blocking(move || {
        let lock = if has_lock { lock::of_crate(&tools, lock::ALONE)? } else { None };
        if lock.is_none() && commits.is_none() {
            return Ok(built);
        }
        let packed = File::open(cache.get(built.digest).ok_or(io::Error::from(io::ErrorKind::NotFound))?)?;
        let bytes = amended(packed, commits, lock, built.name.as_str()).map_err(|error| match error {
            error if is_ours(&error) => BuildError::Disk(error),
            error => Failure::found(Phase::Build, format!("cannot read the packed crate: {error}")).into(),
        })?;
        Ok(Built { digest: cache.put(&bytes)?.0, size_bytes: bytes.len() as u64, ..built })
    })
    .await
}

/// Returns the command that packs the crate of the tree `source`, a path inside the sandbox.
fn command(cargo: &Cargo, step: &CargoPackage, source: &str) -> Vec<String> {
    let manifest = Path::new(source).join(&*step.directory).join("Cargo.toml").to_string_lossy().into_owned();
    // Without `--no-verify`, cargo compiles the crate and runs its build script.
    let fixed = [&cargo.program.to_string_lossy(), "package", "--no-verify", "--manifest-path", &manifest].map(str::to_owned);
    fixed.into_iter().chain(step.arguments.iter().cloned()).collect()
}

/// Returns the crate with the second of the `commits` in place of the first, and with the lock file that cargo wrote for the crate alone.
fn amended(packed: File, commits: Option<(String, String)>, lock: Option<Vec<u8>>, name: &str) -> io::Result<Vec<u8>> {
    let mut packed = Packed::read(packed)?;
    if let Some((own, named)) = commits {
        packed.change(".cargo_vcs_info.json", |record| record.replacen(&own, &named, 1))?;
    }
    if let Some(lock) = lock {
        packed.change("Cargo.lock", |_| String::from_utf8_lossy(&lock).into_owned())?;
    }
    packed.compressed(name)
}
