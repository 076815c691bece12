//! Builds a Debian package with `dpkg-buildpackage`, as Debian's own builders do.

use std::collections::BTreeMap;
use std::io;

use quorate_inspect::rebuilt::compare;
use quorate_inspect::release::Release;
use quorate_proto::FileName;
use quorate_proto::result::{Outcome, Phase};
use quorate_registries::cache::Cache;

use crate::build_dir::{BuildDir, BuildError, BuildRoot, Failure, Task};
use crate::ecosystems::deb::plan::{BuildPlan, PLACE};
use crate::ecosystems::deb::release::Facts;
use crate::rebuild::{Built, blocking, store};
use crate::sandbox::{Mode, Network, Root};

/// Environment variables of Debian's own builders. `dpkg-buildpackage` sets `SOURCE_DATE_EPOCH` from the changelog.
///
/// The home folder does not exist, so that builds cannot read or leave anything there.
const VARIABLES: &[(&str, &str)] = &[
    ("DEBIAN_FRONTEND", "noninteractive"),
    // The sandbox has only one user. There, `chown` fails with "invalid argument", which fakeroot does not ignore.
    ("FAKEROOTDONTTRYCHOWN", "1"),
    ("HOME", "/sbuild-nonexistent"),
    ("LANG", "C.UTF-8"),
    ("LC_ALL", "C.UTF-8"),
    ("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/usr/games"),
    ("SHELL", "/bin/sh"),
    ("TZ", "UTC"),
];

/// Builds the package in the root from the fetch phase.
pub async fn rebuild(build_dir: &BuildDir, plan: &BuildPlan, file: &FileName, cache: &Cache) -> Result<Built, BuildError> {
    let root = plan.root.get().ok_or_else(|| io::Error::other("the fetch phase made no root for this build"))?;
    let place = BuildRoot { root: Root::Folder(root.folder.clone()), source: PLACE.into() };
    let argv = ["env", "--chdir", &plan.folder, "dpkg-buildpackage", &format!("--build={}", plan.build), "-us", "-uc"];
    let variables: BTreeMap<_, _> = VARIABLES.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let argv = argv.map(str::to_owned).into();
    let task = Task { argv, variables, network: Network::None, folders: Vec::new(), tools: Mode::ReadOnly };
    let seen = build_dir.check(Phase::Build, &build_dir.run_in(task, &place).await?)?;
    store(build_dir, build_dir.source(), file.clone(), cache, seen).await
}

/// Fails for a file that differs from the published one. It was built with other versions than the recorded ones, so every node would
/// get the same difference from a newer compiler.
pub(super) async fn unless_different(built: Built, release: &Release<Facts>, cache: &Cache) -> Result<Built, BuildError> {
    let (published, digest, name, cache) = (release.path.clone(), release.digest, release.file.clone(), cache.clone());
    blocking(move || {
        let rebuilt = cache.get(built.digest).ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))?;
        let Outcome::Different { .. } = compare(&published, digest, &rebuilt, name.as_str())?.outcome else { return Ok(built) };
        let summary = "the versions of the .buildinfo could not be installed, and those of the suite give another file";
        Err(Failure { violations: built.violations, ..Failure::found(Phase::Build, summary) }.into())
    })
    .await
}
