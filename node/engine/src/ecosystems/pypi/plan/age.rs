//! Chooses a setuptools for old releases: one of their time, if it can be made to run. Pure.

use quorate_inspect::registry::pypi::manifest::BuildSystem;
use quorate_proto::Timestamp;
use quorate_proto::result::Assist;

use crate::ecosystem::assist;

/// The day after the release of setuptools 35.0.2, the oldest that can be made to run on present versions of Python.
const SETUPTOOLS_BEGIN: i64 = 1_493_337_600;
/// The day after the release of setuptools 41.2, which needs no name that Python 3.9 or later has removed.
const SETUPTOOLS_PLAIN: i64 = 1_566_432_000;

/// Moves the registry's time to the first setuptools that can run, for sources that are built with setuptools. Also returns
/// whether that is an old one.
pub(super) fn runnable(cutoff: Option<Timestamp>, build: &mut BuildSystem, assists: &mut Vec<Assist>) -> (Option<Timestamp>, bool) {
    let plain = Timestamp::from_unix_seconds(SETUPTOOLS_PLAIN);
    let Some(wanted) = cutoff.filter(|cutoff| *cutoff < plain && build.backend.starts_with("setuptools.")) else { return (cutoff, false) };
    let reason = "the setuptools of that time needs names that Python has removed since";
    assists.push(assist("removed-python-names", "collections, distutils, html.parser", reason));
    // The lower limit of the default build system is younger than many releases.
    if *build == BuildSystem::default() {
        build.requires = ["setuptools", "wheel"].map(str::to_owned).into();
    }
    let begin = Timestamp::from_unix_seconds(SETUPTOOLS_BEGIN);
    if wanted < begin {
        let reason = "no setuptools from before the upload runs on this machine's Python";
        assists.push(assist("newest-build-tools", &format!("from before {begin}"), reason));
    }
    (Some(wanted.max(begin)), true)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn an_old_release_gets_the_setuptools_of_its_time_or_the_first_one_that_runs() {
        let at = |seconds, backend: &str| {
            let mut build = BuildSystem { backend: backend.to_owned(), ..BuildSystem::default() };
            let mut assists = Vec::new();
            let (cutoff, is_old) = runnable(Some(Timestamp::from_unix_seconds(seconds)), &mut build, &mut assists);
            (cutoff.unwrap().unix_seconds(), is_old, assists.len(), build.requires[0].clone())
        };
        let (own, new, any) = (BuildSystem::default().backend, "setuptools>=40.8.0".to_owned(), "setuptools".to_owned());
        assert_eq!(at(1_400_000_000, &own), (SETUPTOOLS_BEGIN, true, 2, any.clone()));
        assert_eq!(at(1_500_000_000, &own), (1_500_000_000, true, 1, any));
        assert_eq!(at(1_600_000_000, &own), (1_600_000_000, false, 0, new.clone()));
        assert_eq!(at(1_400_000_000, "flit_core.buildapi"), (1_400_000_000, false, 0, new));
    }
}
