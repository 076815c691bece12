//! Resolves and inspects actions in real git repositories, both through a cached clone and in place.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::time::Duration;

use quorate_proto::account::{Conclusion, Effect};
use quorate_proto::track_record::DepartureKind;
use quorate_registries::Http;
use quorate_registries::cache::Cache;
use quorate_tests::actions::{ActionHost, PAYLOAD};

use super::*;
use crate::git::{Direct, GitAccess};
use crate::inspector::changes::{ChangeQuery, FileOrigin, ReleaseChanges, TextDiff};
use crate::memory::tags::KnownTags;
use crate::notes::now;
use crate::{Inspection, Services};

/// A git host, and a machine with an empty cache.
struct Machine {
    host: ActionHost,
    services: Services,
    _cache: tempfile::TempDir,
}

impl Machine {
    fn new(rule: fn(&ActionHost) -> String) -> Self {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let host = ActionHost::new();
        let cache = tempfile::tempdir().unwrap();
        let services = Services {
            http: Http::new().unwrap(),
            cache: Cache::open(cache.path().join("cache")).unwrap(),
            git: GitAccess { mirrors: vec![rule(&host).parse().unwrap()], direct: Direct::Never, ..GitAccess::default() },
            registries: [].into(),
            python: "python3".into(),
        };
        Self { host, services, _cache: cache }
    }

    fn remote() -> Self {
        Self::new(ActionHost::remote_mirror_rule)
    }

    fn both() -> [Self; 2] {
        [Self::remote(), Self::new(ActionHost::mirror_rule)]
    }

    /// Returns the inspector of a new scan.
    fn scan(&self) -> Inspector {
        Inspector::new(self.services.clone()).unwrap().in_one_batch()
    }

    async fn try_resolve(&self, text: &str) -> Result<Resolution, InspectError> {
        let (reference, comment) = text.split_once(" # ").map_or((text, None), |(reference, comment)| (reference, Some(comment)));
        self.scan().resolve_action(&reference.parse().unwrap(), comment).await
    }

    async fn resolve(&self, text: &str) -> Resolution {
        self.try_resolve(text).await.unwrap()
    }

    async fn inspect(&self, release: &str) -> Inspection {
        self.scan().inspect(&package(release), None).await.unwrap()
    }

    async fn changes(&self, release: &str, base: Option<&str>) -> ReleaseChanges {
        let inspection = self.inspect(release).await;
        let checks = &inspection.checks;
        let query = ChangeQuery { checks, signals: &[], base, cooldown: Duration::ZERO, now: now(), looks_past_base: false, diffs_max: 4 };
        self.scan().changes(&inspection, query).await.unwrap().unwrap()
    }
}

fn package(release: &str) -> Purl {
    format!("pkg:github/{release}").parse().unwrap()
}

fn conclusion(inspection: &Inspection) -> Conclusion {
    inspection.account.as_ref().unwrap().conclusion
}

fn signals(inspection: &Inspection) -> Vec<DepartureKind> {
    inspection.account.iter().flat_map(|account| &account.track_record).flat_map(|record| &record.departures).map(|one| one.kind).collect()
}

#[tokio::test]
async fn every_kind_of_reference_resolves_to_the_commit_and_its_full_tag() {
    for machine in Machine::both() {
        let action = machine.host.bundled("acme/greet");
        let first = action.commit_of("v1.0.0");
        let second = action.release("v1.1.0");
        let tag_object = action.git(&["rev-parse", "v1.0.0"]);
        let untagged = action.commit(&[]);
        action.git(&["branch", "v1", &first]);
        let table = [
            ("main", &untagged, untagged.as_str(), ReferenceKind::Branch),
            ("v1", &second, "v1.1.0", ReferenceKind::Tag),
            ("refs/heads/v1", &first, "v1.0.0", ReferenceKind::Branch),
            (&first, &first, "v1.0.0", ReferenceKind::Commit),
            (&tag_object, &first, "v1.0.0", ReferenceKind::Commit),
        ];
        for (reference, commit, version, kind) in table {
            let found = machine.resolve(&format!("acme/greet@{reference}")).await;
            assert_eq!((found.commit.as_str(), found.version.as_str(), found.kind), (commit.as_str(), version, kind), "{reference}");
            assert_eq!(machine.inspect(&format!("acme/greet@{version}")).await.artifact, found.artifact);
        }
        assert_eq!(machine.inspect("acme/greet@v1").await.artifact.slot.package, package("acme/greet@v1.1.0"));
        assert_eq!(machine.scan().newest_version(&package("acme/greet")).await.unwrap(), "v1.1.0");
        assert_eq!(machine.resolve(&format!("acme/greet@{untagged} # v1.0.0")).await.comment, {
            let points_to = first.parse().ok();
            CommentStanding::Mismatch { tag: "v1.0.0".to_owned(), points_to }
        });
    }
}

#[tokio::test]
async fn a_bundle_is_unchecked_and_is_not_downloaded() {
    let machine = Machine::remote();
    let action = machine.host.bundled("acme/greet");
    action.release("v1.1.0");
    action.commit(&[]);
    let inspection = machine.inspect("acme/greet@v1.1.0").await;
    let account = inspection.account.as_ref().unwrap();
    assert_eq!((account.conclusion, inspection.checks.worst()), (Conclusion::NotRebuilt, FileOrigin::Generated));
    assert_eq!(account.changes.iter().map(|one| (one.effect, &*one.member)).collect::<Vec<_>>(), [(Effect::Generated, "dist/index.js")]);
    assert_eq!(account.predecessor.as_ref().unwrap().commit, action.commit_of("v1.0.0"));
    assert_eq!(signals(&inspection), []);

    let release = inspection.action().unwrap();
    let crate::source::Material::Commit { repository, .. } = &release.candidate.material else { panic!("an action has a commit") };
    let bundle = [release.code.generated[0].id.as_str()];
    assert_eq!(repository.sizes(&bundle).await.unwrap(), [None]);
    assert_eq!(machine.scan().action_source(release).await.unwrap().lacks, []);
    assert_ne!(repository.sizes(&bundle).await.unwrap(), [None]);
}

#[tokio::test]
async fn source_is_checked_by_its_commit_and_an_image_never_is() {
    let machine = Machine::remote();
    machine.host.plain("acme/plain");
    machine.host.docker("acme/boxed");
    let composite = machine.host.composite("acme/both", &["acme/plain@v1", "./local"]);
    composite.commit(&[(".github/workflows/ci.yml", "on: workflow_call\njobs:\n  a:\n    uses: ./.github/workflows/other.yml\n")]);
    for name in ["acme/plain@v1", "acme/both@v1"] {
        let inspection = machine.inspect(name).await;
        assert!(inspection.outcome.reproduces(), "{inspection:?}");
        assert_eq!((conclusion(&inspection), inspection.checks.worst()), (Conclusion::NoObjection, FileOrigin::Commit));
    }
    let image = machine.inspect("acme/boxed@v1").await;
    assert_eq!((conclusion(&image), image.action().unwrap().code.can_be_rebuilt()), (Conclusion::NotRebuilt, false));

    let written =
        |found: Resolution| (found.kind_of_action.unwrap(), found.uses.into_iter().map(|one| one.written).collect::<Vec<_>>().join(" "));
    assert_eq!(written(machine.resolve("acme/both@v1").await), (ActionKind::Composite, "acme/plain@v1 ./local".to_owned()));
    let workflow = machine.resolve("acme/both/.github/workflows/ci.yml@main").await;
    assert_eq!(written(workflow), (ActionKind::Workflow, "./.github/workflows/other.yml".to_owned()));
}

#[tokio::test]
async fn a_bundle_that_is_disguised_as_source_stays_unchecked() {
    let machine = Machine::remote();
    let action = machine.host.bundled("acme/greet");
    action.remove(&["dist", "build.js", "package.json", "package-lock.json"]);
    action.publish("v1.1.0", &action.commit(&[("action.yml", "runs: {using: node20, main: run.js}"), ("run.js", PAYLOAD)]));
    assert_eq!(machine.inspect("acme/greet@v1.1.0").await.checks.worst(), FileOrigin::Generated);
}

#[tokio::test]
async fn a_pin_that_only_a_fork_has_is_flagged_also_if_the_clone_still_has_it() {
    for machine in Machine::both() {
        let action = machine.host.plain("acme/plain");
        let fork = action.fork_commit();
        action.git(&["branch", "gone", &fork]);
        action.git(&["branch", "--force", "gone", &action.git(&["commit-tree", "-p", &fork, "-m", "Later", "main^{tree}"])]);
        assert!(machine.resolve(&format!("acme/plain@{fork}")).await.is_reachable);
        action.git(&["branch", "-D", "gone"]);
        assert!(!machine.resolve(&format!("acme/plain@{fork}")).await.is_reachable);
        for commit in [fork, "1".repeat(40)] {
            let inspection = machine.inspect(&format!("acme/plain@{commit}")).await;
            assert_eq!(conclusion(&inspection), Conclusion::NoCommit);
            assert!(format!("{:?}", inspection.outcome).contains("may come from a fork"));
        }
    }
}

#[tokio::test]
async fn a_moved_tag_stays_visible_until_it_is_moved_back() {
    for machine in Machine::both() {
        let action = machine.host.bundled("acme/greet");
        let honest = action.commit_of("v1.0.0");
        let first_scan = machine.scan();
        for _ in 0..2 {
            assert!(!first_scan.resolve_action(&"acme/greet@v1".parse().unwrap(), None).await.unwrap().had_memory);
        }
        let fork = action.fork_commit();
        action.move_all_tags(&fork);
        for reference in ["v1.0.0", "v1", &fork] {
            let found = machine.resolve(&format!("acme/greet@{reference}")).await;
            assert!(found.had_memory);
            assert_eq!(found.moved.unwrap().from.unwrap().as_str(), honest, "{reference}");
        }
        let moved = machine.inspect("acme/greet@v1.0.0").await;
        assert_eq!((conclusion(&moved), signals(&moved)), (Conclusion::TooDifferent, vec![DepartureKind::MovedTag]));
        let changes = machine.changes("acme/greet@v1.0.0", None).await;
        assert_eq!((changes.base.as_ref(), changes.files.len()), (Some(&honest), 1));

        let pinned = machine.resolve(&format!("acme/greet@{honest} # v1.0.0")).await;
        assert_eq!(pinned.comment, CommentStanding::MovedAway { tag: "v1.0.0".to_owned(), now: fork.parse().ok() });
        assert_eq!((pinned.moved, &pinned.version), (None, &honest));
        assert_eq!(signals(&machine.inspect(&format!("acme/greet@{honest}")).await), []);

        action.move_all_tags(&honest);
        assert_eq!(machine.resolve("acme/greet@v1").await.moved, None);
        assert_eq!(signals(&machine.inspect("acme/greet@v1.0.0").await), []);
    }
}

#[tokio::test]
async fn a_moving_tag_taints_the_references_that_follow_it_and_not_the_commit() {
    let machine = Machine::remote();
    let action = machine.host.plain("acme/plain");
    machine.resolve("acme/plain@v1").await;
    action.release("v1.1.0");
    assert_eq!(machine.resolve("acme/plain@v1").await.moved, None);

    let fork = action.fork_commit();
    action.tag("v1", &fork);
    for text in ["acme/plain@v1".to_owned(), format!("acme/plain@{fork} # v1")] {
        assert_eq!(machine.resolve(&text).await.moved.unwrap().tag, "v1", "{text}");
    }
    assert_eq!(signals(&machine.inspect(&format!("acme/plain@{fork}")).await), [DepartureKind::OffBranch]);
    let listing = machine.scan().action_tags(&package("acme/plain")).await.unwrap();
    let moved: Vec<_> = listing.tags.iter().map(|tag| (tag.name.as_str(), tag.moved_from.is_some())).collect();
    assert_eq!(moved, [("v1.1.0", false), ("v1.0.0", false), ("v1", true)]);

    action.git(&["tag", "--delete", "v1.1.0"]);
    action.git(&["branch", "v1.1.0", &fork]);
    assert_eq!(machine.resolve("acme/plain@v1.1.0").await.moved.unwrap().tag, "v1.1.0", "a branch has taken the tag's place");
}

#[tokio::test]
async fn a_line_without_releases_may_move_to_a_descendant_on_a_branch() {
    let machine = Machine::remote();
    let action = machine.host.plain("acme/plain");
    let first = action.commit_of("main");
    action.git(&["tag", "--delete", "v1.0.0"]);
    for (commit, is_moved) in [(&first, false), (&action.commit(&[]), false), (&action.fork_commit(), true), (&first, true)] {
        action.tag("v1", commit);
        assert_eq!(machine.resolve("acme/plain@v1").await.moved.is_some(), is_moved);
    }
    assert_eq!(machine.resolve(&format!("acme/plain@{first} # v1")).await.comment, CommentStanding::Matches);
}

#[tokio::test]
async fn many_versions_on_a_fork_commit_count_as_moved_without_a_memory() {
    let machine = Machine::remote();
    let action = machine.host.plain("acme/plain");
    action.release("v1.1.0");
    action.release("v1.2.0");
    action.move_all_tags(&action.fork_commit());
    for _ in 0..2 {
        assert_eq!(signals(&machine.inspect("acme/plain@v1.1.0").await), [DepartureKind::MovedTag]);
    }
}

#[tokio::test]
async fn a_release_on_no_branch_may_add_its_bundle_but_not_change_its_source() {
    for machine in Machine::both() {
        let action = machine.host.bundled("acme/greet");
        let source = action.remove(&["dist"]);
        let package = action.git(&["show", "main:package.json"]).replace("1.0.0", "1.1.0");
        action.publish("v1.1.0", &action.commit(&[("dist/index.js", "run();\n"), ("package.json", &package)]));
        action.release("v1.2.0");
        // This release only adds output to its parent, but the parent is on no branch either.
        action.publish("v1.3.0", &action.commit(&[("dist/index.js", "run();\n")]));
        action.git(&["reset", "--quiet", "--hard", &source]);
        let orphan = action.git(&["commit-tree", "-m", "Release", "v1.1.0^{tree}"]);
        action.publish("v1.4.0", &orphan);
        // The bundles of v1.1.0, v1.3.0 and v1.4.0 have changed since a recent release, although their sources have not.
        for (version, expected) in [
            ("v1.1.0", &[DepartureKind::NewWords][..]),
            ("v1.2.0", &[DepartureKind::OffBranch]),
            ("v1.3.0", &[DepartureKind::OffBranch, DepartureKind::NewWords]),
            ("v1.4.0", &[DepartureKind::OffBranch, DepartureKind::NewWords]),
        ] {
            assert_eq!(signals(&machine.inspect(&format!("acme/greet@{version}")).await), expected, "{version}");
        }
    }
}

#[tokio::test]
async fn a_commit_that_only_another_branch_has_is_not_on_the_default_branch() {
    for machine in Machine::both() {
        let action = machine.host.plain("acme/plain");
        let older = action.commit(&[]);
        action.commit(&[]);
        action.git(&["branch", "other", &action.fork_commit()]);
        action.tag("v2.0.0", &action.fork_commit());
        for (reference, expected) in [("main", true), (older.as_str(), true), ("v1", true), ("other", false), ("v2.0.0", false)] {
            assert_eq!(machine.resolve(&format!("acme/plain@{reference}")).await.is_on_default_branch, expected, "{reference}");
        }
    }
}

#[tokio::test]
async fn the_changes_since_a_tag_or_commit_show_the_bundle_first() {
    let machine = Machine::remote();
    let action = machine.host.bundled("acme/greet");
    let first = action.commit_of("v1.0.0");
    action.release("v1.1.0");
    action.tampered_release("v1.2.0");
    for (base, shown) in [(None, "v1.1.0"), (Some("v1.0.0"), "v1.0.0"), (Some(&*first), &*first), (Some("v0.1.0"), "v1.1.0")] {
        let changes = machine.changes("acme/greet@v1.2.0", base).await;
        assert_eq!((changes.base.as_deref(), changes.unchecked_since), (Some(shown), None));
        let files: Vec<_> = changes.files.iter().map(|file| (file.path.as_str(), file.origin.unwrap())).collect();
        assert_eq!(files, [("dist/index.js", FileOrigin::Generated), ("src/index.js", FileOrigin::Commit)]);
        assert!(matches!(&changes.files[0].diff, Some(TextDiff::Lines { hunks, .. }) if hunks.contains(&format!("+{}", PAYLOAD.trim()))));
    }
    let inspection = machine.inspect("acme/greet@v1.2.0").await;
    let upgrade = machine.scan().upgrade(&inspection.artifact.slot.package, &inspection.source.unwrap(), &first).await.unwrap();
    assert_eq!(upgrade.unwrap().commits, 2);
}

#[tokio::test]
async fn what_cannot_be_checked_is_an_error_with_its_cause() {
    let mut machine = Machine::remote();
    let action = machine.host.plain("acme/plain");
    let commit = action.commit(&[("broken/action.yml", "runs: [")]);
    let table = [
        ("acme/absent@v1".to_owned(), "no-repository"),
        ("acme/plain@v2".to_owned(), "no tag or branch of that name"),
        (format!("acme/plain@{}", &commit[..7]), "all 40 digits"),
        ("acme/plain/nested@v1".to_owned(), "no file nested/action.yml"),
        ("acme/plain/broken@main".to_owned(), "broken/action.yml cannot be read"),
    ];
    for (reference, cause) in table {
        let error = machine.try_resolve(&reference).await.unwrap_err();
        assert!(error.to_string().contains(cause) && !error.is_outage(), "{reference}: {error:?}");
    }

    machine.services.git.mirror_ends = vec!["2020-01-01".parse().unwrap()];
    let lacking = machine.scan().inspect(&package(&format!("acme/plain@{}", "1".repeat(40))), None).await;
    assert!(matches!(lacking, Err(InspectError::Hidden(why)) if why.starts_with("mirror-ends")));
    assert_eq!(conclusion(&machine.inspect(&format!("acme/plain@{}", action.fork_commit())).await), Conclusion::NoCommit);

    machine.services.git.mirrors.clear();
    assert!(matches!(machine.try_resolve("acme/plain@v1").await, Err(InspectError::Hidden(why)) if why.contains("cloning is off")));
}

#[test]
fn concurrent_writers_lose_no_tag_and_change_none() {
    let machine = Machine::remote();
    let memory = machine.scan().tag_memory(&package("acme/plain"));
    let tag = |number: u8, digit: &str| KnownTags::of([(format!("v1.0.{number}"), digit.repeat(40).parse().unwrap())]);
    std::thread::scope(|threads| {
        for number in 0..8 {
            let memory = &memory;
            threads.spawn(move || memory.keep(&tag(number, "a")).unwrap());
        }
    });
    memory.keep(&tag(0, "e")).unwrap();
    let known = memory.read().unwrap().unwrap();
    assert_eq!(known.full_tags_of(&"a".repeat(40).parse().unwrap()).len(), 8);
}
