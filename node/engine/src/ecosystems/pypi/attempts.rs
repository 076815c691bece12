//! Chooses the next way to build a candidate from the outcomes so far. Pure.

use quorate_inspect::release::Release;
use quorate_proto::comparison::{DifferenceClass, Level};
use quorate_proto::result::{Outcome, Phase, SourceKind};

use super::Source;
use super::plan::{Attempt, Generator, Route, Toolchain};
use super::release::{Facts, Target};
use crate::build_dir::Cause;
use crate::ecosystem::Tried;

/// Whether another setuptools may help: `bdist_wheel` wrote the wheel, which does not name setuptools, and only generated
/// metadata differs.
fn is_guess(release: &Release<Facts>, outcome: &Outcome) -> bool {
    let generator = release.facts.metadata.generator.as_deref().and_then(Generator::parse);
    let is_metadata = |member: &str| member.contains(".dist-info/") || member.ends_with("/PKG-INFO");
    generator.is_some_and(|generator| generator.project == "wheel")
        && match outcome {
            Outcome::Equivalent { level, .. } => *level == Level::Manifest,
            Outcome::Different { differences, .. } => {
                let is_whole = usize::try_from(differences.count).is_ok_and(|count| count == differences.members.len());
                is_whole && differences.members.iter().all(|difference| is_metadata(&difference.member))
            }
            _ => false,
        }
}

/// Whether flit's command may help: a source distribution by flit lacks some files, and nothing else differs.
fn lacks_of_flit(release: &Release<Facts>, outcome: &Outcome) -> bool {
    let Outcome::Different { differences, .. } = outcome else { return false };
    let generator = release.facts.metadata.generator.as_deref().and_then(Generator::parse);
    release.facts.target == Target::SourceDistribution
        && generator.is_some_and(|generator| generator.project == "flit-core")
        && differences.members.iter().all(|difference| difference.class == DifferenceClass::OnlyPublished)
}

fn is_hinted(tried: &Tried<Attempt>) -> bool {
    matches!(tried.attempt.toolchain, Toolchain::OfWorkflow | Toolchain::OfWorkflowWithPython)
}

/// The first attempt, if the release workflow does more than to call the backend. `machine` is the minor version of the machine's Python.
///
/// Another Python rarely changes a pure wheel, so the workflow's is downloaded only after a command has failed.
pub(super) fn hinted_attempt(tried: &[Tried<Attempt>], target: Target, source: &Source, machine: Option<u64>) -> Option<Attempt> {
    let has_other_python = source.hints.python.is_some_and(|minor| Some(minor) != machine);
    let toolchain = match tried {
        [] => source.hints.has_more(&source.manifest.text).then_some(Toolchain::OfWorkflow)?,
        [Tried { cause: Some(Cause::ExitCode), .. }] if has_other_python => Toolchain::OfWorkflowWithPython,
        _ => return None,
    };
    let is_through = target == Target::Wheel && source.hints.is_through_source;
    Some(Attempt { route: if is_through { Route::ThroughSourceDistribution } else { Route::Direct }, toolchain })
}

/// Chooses the next attempt for a candidate from the outcomes so far. Pure.
pub(super) fn next_attempt(tried: &[Tried<Attempt>], release: &Release<Facts>, kind: SourceKind) -> Option<Attempt> {
    let direct = |toolchain| Some(Attempt { route: Route::Direct, toolchain });
    let first = if release.way.newest_tools { Toolchain::Ordered } else { Toolchain::AsPublished };
    if tried.iter().any(|tried| is_hinted(tried) && tried.outcome.reproduces() && tried.outcome.level() != Some(Level::Manifest)) {
        return None;
    }
    let Some(Tried { attempt: last, outcome, cause, is_toolless }) = tried.iter().rfind(|tried| !is_hinted(tried)) else {
        return direct(first);
    };
    let is_whole_source = release.facts.target == Target::Wheel && kind != SourceKind::SourceDistribution;
    if release.way.newest_tools {
        let is_next = last.route == Route::Direct && is_whole_source && matches!(outcome, Outcome::Different { .. });
        return is_next.then_some(Attempt { route: Route::ThroughSourceDistribution, toolchain: first });
    }
    match (last.toolchain, outcome) {
        // The registry may no longer have the versions that the file names.
        (Toolchain::AsPublished, Outcome::BuildFailed { phase: Phase::Fetch, .. }) => direct(Toolchain::AsOfUpload),
        // Newer tools help only if the build itself gave up, and only if other versions can be chosen at all.
        (Toolchain::AsPublished | Toolchain::AsOfUpload, Outcome::BuildFailed { phase: Phase::Build | Phase::Fetch, .. })
            if *cause == Some(Cause::ExitCode) && (!is_toolless || last.toolchain == Toolchain::AsOfUpload) =>
        {
            direct(Toolchain::Newest)
        }
        (Toolchain::AsPublished, outcome) if last.route == Route::Direct && is_guess(release, outcome) => {
            let hint = release.facts.metadata.setuptools_hint;
            direct(if hint.is_some() { Toolchain::OlderSetuptools } else { Toolchain::AsOfGenerator })
        }
        (Toolchain::OlderSetuptools, outcome) if is_guess(release, outcome) || matches!(outcome, Outcome::BuildFailed { .. }) => {
            direct(Toolchain::AsOfGenerator)
        }
        // Common front ends build a wheel from a source distribution, which can leave out files. A setuptools from the time of
        // the generator may not run on this machine's Python, but the versions before it did.
        (Toolchain::AsPublished | Toolchain::AsOfGenerator, Outcome::Different { .. })
        | (Toolchain::AsOfGenerator, Outcome::BuildFailed { .. })
            if last.route == Route::Direct && is_whole_source =>
        {
            Some(Attempt { route: Route::ThroughSourceDistribution, toolchain: Toolchain::AsPublished })
        }
        (Toolchain::AsPublished, outcome) if last.route == Route::Direct && kind == SourceKind::Git && lacks_of_flit(release, outcome) => {
            Some(Attempt { route: Route::FlitCommand, toolchain: Toolchain::AsPublished })
        }
        // setuptools adds `dist` to this list if the folder exists during the build.
        (Toolchain::AsPublished, Outcome::Different { differences, .. })
            if last.route == Route::Direct
                && release.facts.target == Target::SourceDistribution
                && differences.members.iter().all(|difference| difference.member.ends_with(".egg-info/top_level.txt")) =>
        {
            Some(Attempt { route: Route::IntoDist, toolchain: Toolchain::AsPublished })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::ecosystems::pypi::release::Metadata;
    use quorate_proto::Digest;
    use quorate_proto::Timestamp;
    use quorate_proto::comparison::{Difference, Executable};
    use quorate_proto::order::way::BuildOverrides;
    use quorate_proto::result::{DifferenceList, RebuiltFile, RegistryView};
    use std::path::PathBuf;

    fn release() -> Release<Facts> {
        let now = Timestamp::from_unix_seconds(0);
        Release {
            package: "pkg:pypi/demo@1.0".parse().unwrap(),
            file: "demo-1.0-py3-none-any.whl".parse().unwrap(),
            digest: Digest::of(b""),
            path: PathBuf::new(),
            registry: RegistryView { url: String::new(), size_bytes: 0, index_checksum: None, published_at: None, observed_at: now },
            settings: quorate_inspect::definition::Settings::new(),
            way: BuildOverrides::default(),
            facts: Facts {
                version: "1.0".parse().unwrap(),
                target: Target::Wheel,
                metadata: Metadata { generator: Some("bdist_wheel (0.41.0)".to_owned()), ..Metadata::default() },
                source_distribution: None,
                newest: None,
                attestation: None,
                first_uploaded_at: None,
            },
        }
    }

    fn failed(phase: Phase) -> Outcome {
        Outcome::BuildFailed { phase, summary: "ended with code 1".to_owned() }
    }

    fn differs_in(member: &str) -> Outcome {
        let class = DifferenceClass::Content;
        let difference = Difference { member: member.to_owned(), class, executable: Executable::Data, published: None, rebuilt: None };
        Outcome::Different {
            rebuilt: RebuiltFile { digest: Digest::of(b""), size_bytes: 0, normal: None },
            published_normal: None,
            differences: DifferenceList { count: 1, members: vec![difference], report: None },
        }
    }

    fn next(route: Route, toolchain: Toolchain, outcome: Outcome, toolless: bool) -> Option<(Route, Toolchain)> {
        let cause = matches!(outcome, Outcome::BuildFailed { .. }).then_some(Cause::ExitCode);
        let tried = [Tried { attempt: Attempt { route, toolchain }, outcome, cause, is_toolless: toolless }];
        next_attempt(&tried, &release(), SourceKind::SourceArchive).map(|attempt| (attempt.route, attempt.toolchain))
    }

    #[test]
    fn other_tools_are_used_only_if_tools_are_at_fault() {
        let first = |outcome, toolless| next(Route::Direct, Toolchain::AsPublished, outcome, toolless);
        assert_eq!(first(failed(Phase::Fetch), true), Some((Route::Direct, Toolchain::AsOfUpload)));
        assert_eq!(first(failed(Phase::Build), false), Some((Route::Direct, Toolchain::Newest)));
        assert_eq!(first(failed(Phase::Build), true), None);
        assert_eq!(first(failed(Phase::Plan), false), None);
        let attempt = Attempt { route: Route::Direct, toolchain: Toolchain::AsPublished };
        let stopped = Tried { attempt, outcome: failed(Phase::Build), cause: Some(Cause::Stopped), is_toolless: false };
        assert_eq!(next_attempt(&[stopped], &release(), SourceKind::SourceArchive), None);
        let escaped = Outcome::SandboxViolation { phase: Phase::Build, summary: String::new() };
        assert_eq!(first(escaped, false), None);
    }

    #[test]
    fn an_older_setuptools_is_tried_when_only_metadata_differs() {
        let metadata = || differs_in("demo-1.0.dist-info/METADATA");
        let direct = |outcome| next(Route::Direct, Toolchain::AsPublished, outcome, false);
        assert_eq!(direct(metadata()), Some((Route::Direct, Toolchain::AsOfGenerator)));
        assert_eq!(direct(differs_in("demo/__init__.py")), Some((Route::ThroughSourceDistribution, Toolchain::AsPublished)));
        let last = next(Route::Direct, Toolchain::AsOfGenerator, metadata(), false);
        assert_eq!(last, Some((Route::ThroughSourceDistribution, Toolchain::AsPublished)));
        assert_eq!(next(Route::ThroughSourceDistribution, Toolchain::AsPublished, metadata(), false), None);
    }

    #[test]
    fn a_hint_at_an_older_setuptools_is_followed_first() {
        let mut release = release();
        release.facts.metadata.setuptools_hint = Some("<41.4");
        let next = |toolchain, outcome| {
            let tried = [Tried { attempt: Attempt { route: Route::Direct, toolchain }, outcome, cause: None, is_toolless: false }];
            next_attempt(&tried, &release, SourceKind::Git).map(|attempt| (attempt.route, attempt.toolchain))
        };
        let metadata = || differs_in("demo-1.0.dist-info/METADATA");
        assert_eq!(next(Toolchain::AsPublished, metadata()), Some((Route::Direct, Toolchain::OlderSetuptools)));
        for outcome in [metadata(), failed(Phase::Build)] {
            assert_eq!(next(Toolchain::OlderSetuptools, outcome), Some((Route::Direct, Toolchain::AsOfGenerator)));
        }
        let through = Some((Route::ThroughSourceDistribution, Toolchain::AsPublished));
        assert_eq!(next(Toolchain::AsOfGenerator, failed(Phase::Build)), through);
        assert_eq!(next(Toolchain::AsPublished, differs_in("demo/__init__.py")), through);
    }

    #[test]
    fn a_folder_for_the_distribution_is_tried_when_only_its_name_may_be_missing() {
        let mut release = release();
        release.facts.target = Target::SourceDistribution;
        let next = |release: &Release<Facts>, member: &str, route| {
            let attempt = Attempt { route, toolchain: Toolchain::AsPublished };
            let tried = [Tried { attempt, outcome: differs_in(member), cause: None, is_toolless: false }];
            next_attempt(&tried, release, SourceKind::Git).map(|attempt| attempt.route)
        };
        assert_eq!(next(&release, "demo-1.0/demo.egg-info/top_level.txt", Route::Direct), Some(Route::IntoDist));
        assert_eq!(next(&release, "demo-1.0/demo.egg-info/top_level.txt", Route::IntoDist), None);
        assert_eq!(next(&release, "demo-1.0/demo/top_level.txt", Route::Direct), None);
        release.facts.target = Target::Wheel;
        assert_ne!(next(&release, "demo-1.0/demo.egg-info/top_level.txt", Route::Direct), Some(Route::IntoDist));
    }

    #[test]
    fn flits_own_command_is_tried_when_its_backend_packs_too_little() {
        let mut release = release();
        release.facts.target = Target::SourceDistribution;
        let next = |release: &Release<Facts>, kind, class| {
            let mut outcome = differs_in("demo-1.0/.gitignore");
            if let Outcome::Different { differences, .. } = &mut outcome {
                differences.members[0].class = class;
            }
            let attempt = Attempt { route: Route::Direct, toolchain: Toolchain::AsPublished };
            next_attempt(&[Tried { attempt, outcome, cause: None, is_toolless: false }], release, kind).map(|attempt| attempt.route)
        };
        assert_eq!(next(&release, SourceKind::Git, DifferenceClass::OnlyPublished), None);
        release.facts.metadata.generator = Some("flit 3.9.0".to_owned());
        assert_eq!(next(&release, SourceKind::Git, DifferenceClass::OnlyPublished), Some(Route::FlitCommand));
        assert_eq!(next(&release, SourceKind::Git, DifferenceClass::OnlyRebuilt), None);
        assert_eq!(next(&release, SourceKind::SourceArchive, DifferenceClass::OnlyPublished), None);
    }
}
