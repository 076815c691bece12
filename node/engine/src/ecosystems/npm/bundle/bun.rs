//! Installs the dependencies of an action with Bun, and lets the action's scripts call it.

use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_inspect::checkout::unpack::unpack;
use quorate_lockfile::bun_pins;
use quorate_proto::result::{Assist, Phase, Tool};
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument::{self, Packument};
use semver::Version;

use crate::build_dir::{BuildDir, BuildError, Failure, TOOLS, write_program};
use crate::ecosystem::{assist, tool};
use crate::ecosystems::npm::equip::classify;
use crate::ecosystems::npm::fetch::own::wrapper;
use crate::ecosystems::npm::plan::inside;
use crate::ecosystems::npm::plan::installer::{declared_in, loose};
use crate::ecosystems::npm::proxy::{PORT, TimeMachine};
use crate::ecosystems::npm::rebuild::bench::Bench;
use crate::ecosystems::npm::source::lock::{Pins, valid_pins};
use crate::ecosystems::npm::source::{LOCK_BYTES_MAX, MANIFEST_BYTES_MAX, Project};
use crate::ecosystems::npm::toolchain::{Source, nearest};
use crate::fetch::Inputs;
use crate::proxy::Proxy;
use crate::rebuild::blocking;
use crate::sandbox::Mode;

/// The first version of Bun that reads `bun.lock`.
const OLDEST: Version = Version::new(1, 1, 39);

/// Runs Bun. Some versions download a locked package from the public registry whatever their settings say, so the lock file has the
/// proxy's addresses during the installation.
///
/// Bun's cache is not in the home directory, which is in memory and too small for a large project.
const INSTALL: &str = r#"
umask 022; cd "$1" && shift && cp bun.lock /build/tools/hidden-lock || exit 1
sed -i -E 's|\["((@[^"/]+/)?([^"@/]+))@([0-9][^"]*)", *"[^"]*",|["\1@\4", "'"$npm_config_registry"'\1/-/\3-\4.tgz",|g' bun.lock
BUN_INSTALL_CACHE_DIR=/build/tools/bun-cache "$@"; code=$?
rm -rf /build/tools/bun-cache
cp /build/tools/hidden-lock bun.lock
exit $code
"#;

/// A project that Bun installs.
pub(super) struct BunProject {
    /// The directory of `bun.lock`, relative to the source tree.
    root: PathBuf,
    pub(super) lock_text: String,
    /// The version of Bun that the project names.
    stated: Option<Version>,
}

impl BunProject {
    /// Finds the nearest `bun.lock` above `folder`. Beside the lock file of another tool, it counts only if the project names Bun.
    pub(super) fn find(tree: &Path, folder: &Path, project: &Project) -> Result<Option<Self>, BuildError> {
        let mut manifests = [project.workspace.as_ref(), Some(&project.manifest)].into_iter().flatten();
        let declared = manifests.find_map(|manifest| declared_in(manifest).filter(|(name, _)| *name == "bun"));
        for root in folder.ancestors() {
            let Some(lock) = tree::read(tree, root.join("bun.lock"), LOCK_BYTES_MAX)? else { continue };
            let version_file = tree::read(tree, root.join(".bun-version"), MANIFEST_BYTES_MAX)?.unwrap_or_default();
            let version_file = String::from_utf8_lossy(&version_file);
            let stated = loose(declared.map_or(version_file.trim().trim_start_matches('v'), |(_, version)| version));
            let counts = project.lock.is_none() || stated.is_some();
            return Ok(counts.then(|| Self { root: root.to_owned(), lock_text: String::from_utf8_lossy(&lock).into_owned(), stated }));
        }
        Ok(None)
    }

    pub(super) fn pins(&self) -> Pins {
        valid_pins(bun_pins(&self.lock_text)).0
    }

    /// Puts Bun among the tools of a build. `date` is the time of the commit, in Unix seconds.
    pub(super) async fn lay_out(
        &self,
        build_dir: &BuildDir,
        source: &Source,
        date: Option<i64>,
        assists: &mut Vec<Assist>,
    ) -> Result<Tool, BuildError> {
        let missing = || Failure::found(Phase::Plan, "the registry has no version of Bun that reads bun.lock");
        let packument = classify(source.versions(&package()).await)?;
        let version = choose(&packument, self.stated.as_ref(), date).ok_or_else(missing)?;
        let (_, download) = classify(source.download(&packument, &version).await)?.ok_or_else(missing)?;
        if self.stated.as_ref() != Some(&version) {
            let reason = "the project names no exact version that the registry has, so the nearest one or the date chose it";
            assists.push(assist("manager-version", &format!("bun {version}"), reason));
        }
        let folder = build_dir.tools().join("bun");
        blocking(move || classify(unpack(&download.path, "bun.tgz", &folder).map_err(Into::into))).await?;
        for (name, command) in [("bun", vec![program()]), ("bunx", vec![program(), "x".to_owned()])] {
            write_program(&build_dir.tools().join("bin").join(name), &wrapper(&command))?;
        }
        Ok(tool("bun", &version.to_string(), Some(download.digest)))
    }

    /// Installs exactly the locked versions through the recording proxy, and runs no script of a package.
    pub(super) async fn install(&self, build_dir: &BuildDir, bench: &Bench, registry: TimeMachine) -> Result<Inputs, BuildError> {
        let proxy = Proxy::start(|recorder| registry.routes(recorder))?;
        let mut argv: Vec<String> = ["sh", "-c", INSTALL, "sh", &inside(&self.root), &program()].map(str::to_owned).into();
        argv.extend(["install", "--frozen-lockfile", "--ignore-scripts", "--no-progress", "--network-concurrency=8"].map(str::to_owned));
        argv.push(format!("--registry=http://127.0.0.1:{PORT}/"));
        let finished = build_dir.run(bench.task(&bench.build, argv, proxy.network(PORT), Mode::ReadWrite)).await?;
        Ok(Inputs { unfiltered: Vec::new(), ..Inputs::served(&proxy, build_dir, Phase::Fetch, &finished)? })
    }
}

fn program() -> String {
    format!("{TOOLS}/bun/bin/bun")
}

/// Returns the package in which Bun's makers publish it for this machine. The baseline build runs on processors without AVX2 too.
fn package() -> PackageName {
    let machine = if std::env::consts::ARCH == "aarch64" { "aarch64" } else { "x64-baseline" };
    format!("@oven/bun-linux-{machine}").parse().expect("both names are valid")
}

/// Chooses the version that is nearest to the `stated` one, or else the newest one at `date`, or else the newest one.
fn choose(packument: &Packument, stated: Option<&Version>, date: Option<i64>) -> Option<Version> {
    let known = || packument.versions.keys().filter_map(|text| packument::version(text)).filter(|it| *it >= OLDEST && it.pre.is_empty());
    let is_published = |version: &Version| {
        packument.times.get(&version.to_string()).zip(date).is_some_and(|(published, date)| published.unix_seconds() <= date)
    };
    stated.and_then(|stated| nearest(known(), stated)).or_else(|| known().filter(is_published).max()).or_else(|| known().max())
}
