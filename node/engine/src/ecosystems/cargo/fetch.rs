//! Prepares a source tree for cargo and records the index files that cargo reads.
//!
//! `cargo package` needs no network if its home already has the right index files. Only cargo knows which
//! files these are. So it first packs a copy of the tree with access to the recording proxy. That copy is
//! thrown away.

mod git_index;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use quorate_inspect::git::repository::GitError;
use quorate_inspect::git::repository::adopt::stage_all;
use quorate_proto::result::Phase;

use crate::build_dir::{BuildDir, BuildError, Cause, Failure, OUT, SOURCE, TOOLS, Task};
use crate::ecosystems::cargo::lock;
use crate::ecosystems::cargo::plan::{BuildPlan, Checkout, IndexKind};
use crate::ecosystems::cargo::proxy::TimeMachine;
use crate::fetch::Inputs;
use crate::proxy::{Proxy, Served};
use crate::rebuild::blocking;
use crate::sandbox::Mode;

/// The proxy's port inside the sandbox.
pub const PORT: u16 = 3141;
/// Folder names below the tools folder: cargo's home, and the index for a cargo that needs a git repository.
pub(super) const HOME: &str = "cargo-home";
const GIT_INDEX: &str = "index";
/// Path of the copy inside the sandbox. It disappears when the command ends.
const REHEARSAL: &str = "/tmp/src";
const REHEARSE: &str = "cp -a /build/src /tmp/src && export CARGO_TARGET_DIR=/tmp/target && \"$@\"";
const KEEP_REHEARSED: &str = " && cp /tmp/target/package/*.crate /build/tools/rehearsed.crate";
/// The first cargo that reads `config.toml`. It warns about the older name `config`.
const CONFIG_TOML_SINCE: u64 = 70;
/// The first cargo that knows `--offline`.
const OFFLINE_SINCE: u64 = 36;

/// Prepares the tree and cargo's home, and fetches the index files that cargo asks for.
pub async fn fetch(build_dir: &BuildDir, plan: &BuildPlan, machine: TimeMachine) -> Result<Inputs, BuildError> {
    for (folder, text) in &plan.manifests {
        // No link leads out of the tree here: the search for the crate has read these files, and no code has run since.
        std::fs::write(build_dir.source().join(folder).join("Cargo.toml"), text)?;
    }
    let checked_out = check_out(&plan.checkout, &build_dir.source()).await;
    checked_out.map_err(|error| Failure::found(Phase::Fetch, crate::proxy::describe(&error)))?;
    // This comes after the checkout, because git's `exclude` file is part of the repository.
    lay_lock(build_dir, plan)?;
    let minor = plan.cargo.version.minor;
    let mut pages = BTreeMap::new();
    let mut unfiltered = Vec::new();
    let address = match &plan.index {
        IndexKind::Sparse => format!("sparse+http://127.0.0.1:{PORT}/index/"),
        IndexKind::Git(names) => {
            let folder = build_dir.tools().join(GIT_INDEX);
            (pages, unfiltered) = git_index::make(&folder, names, &machine).await?;
            format!("file://{TOOLS}/{GIT_INDEX}")
        }
    };
    write_home(&build_dir.tools(), &address, minor)?;
    build_dir.hand_over()?;
    let proxy = Proxy::start(|recorder| machine.routes(recorder))?;
    let mut seen = rehearse(build_dir, plan, &proxy).await?;
    seen.extend(check_lock_alone(build_dir, plan, &proxy).await?);
    let Served { files, unfiltered: more, .. } = proxy.served();
    pages.extend(files);
    unfiltered.extend(more);
    Ok(Inputs { files: pages, unfiltered, violations: seen, surroundings: None })
}

async fn check_out(checkout: &Checkout, tree: &Path) -> Result<(), GitError> {
    match checkout {
        Checkout::None => {}
        Checkout::Commit { repository, commit, submodules } => {
            repository.adopt(commit, tree).await?;
            for submodule in submodules {
                submodule.adopt(tree).await?;
            }
        }
        Checkout::Unborn => stage_all(tree).await?,
    }
    Ok(())
}

/// Writes the published lock file into the tree, and tells git to ignore it: cargo refuses to pack uncommitted files.
fn lay_lock(build_dir: &BuildDir, plan: &BuildPlan) -> io::Result<()> {
    use std::io::Write as _;
    let Some(lock) = &plan.lock else { return Ok(()) };
    let path = build_dir.source().join(&plan.workspace).join("Cargo.lock");
    // `create_new` does not follow a symbolic link that the source put here.
    let mut file = std::fs::File::create_new(path)?;
    file.write_all(lock)?;
    std::fs::write(build_dir.tools().join(lock::PUBLISHED), lock)?;
    let info = build_dir.source().join(".git/info");
    if plan.checkout != Checkout::None {
        std::fs::create_dir_all(&info)?;
        let mut exclude = std::fs::File::options().create(true).append(true).open(info.join("exclude"))?;
        exclude.write_all(b"Cargo.lock\n")?;
    }
    Ok(())
}

/// Writes a cargo home that uses the index at `address` instead of the default one.
pub fn write_home(tools: &Path, address: &str, minor: u64) -> io::Result<()> {
    let home = tools.join(HOME);
    std::fs::create_dir_all(&home)?;
    let name = if minor >= CONFIG_TOML_SINCE { "config.toml" } else { "config" };
    let config = format!(
        "[source.crates-io]\nreplace-with = \"recorded\"\n[source.recorded]\nregistry = \"{address}\"\n[net]\nretry = 1\ngit-fetch-with-cli = false\n"
    );
    std::fs::write(home.join(name), config)
}

/// The command that packs the crate of the tree `source`, a path inside the sandbox.
pub fn package(plan: &BuildPlan, source: &str) -> Vec<String> {
    let manifest = Path::new(source).join(&plan.folder).join("Cargo.toml").to_string_lossy().into_owned();
    let program = plan.cargo.program.to_string_lossy().into_owned();
    // `--no-verify`: otherwise cargo compiles the crate and runs its build script.
    let fixed = ["package", "--no-verify", "--manifest-path", &manifest].map(str::to_owned);
    [program].into_iter().chain(fixed).chain(plan.arguments.iter().cloned()).collect()
}

/// The command that packs the crate without a network.
pub fn package_offline(plan: &BuildPlan) -> Vec<String> {
    let mut argv = package(plan, SOURCE);
    // Older versions do not know the flag. The sandbox has no network in any case.
    if plan.cargo.version.minor >= OFFLINE_SINCE {
        argv.push("--offline".to_owned());
    }
    argv
}

/// Environment variables for cargo.
pub fn variables(plan: &BuildPlan) -> BTreeMap<String, String> {
    let folders = plan.cargo.path.iter().map(|folder| folder.to_string_lossy().into_owned());
    let path = folders.chain(["/usr/local/bin:/usr/bin:/bin".to_owned()]).collect::<Vec<_>>().join(":");
    let home = format!("{TOOLS}/{HOME}");
    let target = format!("{OUT}/target");
    // Only the proxy exists. A dependency in another git repository then fails at once, without a long wait.
    let proxy = format!("http://127.0.0.1:{PORT}");
    [("PATH", path.as_str()), ("CARGO_HOME", &home), ("CARGO_TARGET_DIR", &target), ("CARGO_TERM_COLOR", "never"), ("https_proxy", &proxy)]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into()
}

async fn rehearse(build_dir: &BuildDir, plan: &BuildPlan, proxy: &Proxy) -> Result<Vec<String>, BuildError> {
    let script = [REHEARSE, if plan.lock.is_some() { KEEP_REHEARSED } else { "" }].concat();
    let shell = ["/bin/sh", "-c", &script, "sh"].map(str::to_owned);
    run_online(build_dir, plan, shell.into_iter().chain(package(plan, REHEARSAL)).collect(), proxy).await
}

/// Packs the crate alone with the published lock file, if its workspace has changed that. If cargo refuses, the workspace's stays.
async fn check_lock_alone(build_dir: &BuildDir, plan: &BuildPlan, proxy: &Proxy) -> Result<Vec<String>, BuildError> {
    let tools = build_dir.tools();
    if plan.lock.is_none() || blocking(move || Ok(lock::of_crate(&tools, lock::REHEARSED)?)).await? == plan.lock {
        return Ok(Vec::new());
    }
    let argv = ["/bin/sh", "-c", lock::PACK_ALONE, "sh", &plan.cargo.program.to_string_lossy()].map(str::to_owned);
    match run_online(build_dir, plan, argv.into(), proxy).await {
        Err(BuildError::Failed(failure)) if failure.cause == Cause::ExitCode => Ok(failure.violations),
        other => other,
    }
}

/// Runs a command that can reach the proxy. Returns the violations of the sandbox.
async fn run_online(build_dir: &BuildDir, plan: &BuildPlan, argv: Vec<String>, proxy: &Proxy) -> Result<Vec<String>, BuildError> {
    let network = proxy.network(PORT);
    let task = Task { argv, variables: variables(plan), network, folders: plan.cargo.folders.clone(), tools: Mode::ReadWrite };
    Ok(Inputs::served(proxy, build_dir, Phase::Fetch, &build_dir.run(task).await?)?.violations)
}
