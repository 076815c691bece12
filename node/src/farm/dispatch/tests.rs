//! Tests of who builds what, and what is signed.
#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_engine::account::baseline::Baseline;
use quorate_engine::account::conclusion::Tie;
use quorate_proto::Digest;
use quorate_proto::account::{Account, Conclusion};
use quorate_proto::attested::Signers;
use quorate_proto::network::DebianAddresses;
use quorate_proto::order::way::BuildOverrides;
use quorate_proto::result::{DifferenceList, NotAttemptedReason, Outcome, Phase, RebuiltFile};
use quorate_proto::source_comparison::{CodeStatus, ComparedFiles};
use serde_json::json;

use super::*;
use crate::farm::Assignment;

const LEASE: Duration = Duration::from_secs(30);

/// A dispatcher with a clock.
struct Played {
    dispatch: Dispatch,
    now: Instant,
    /// What the node remembers of every package.
    known: Remembered,
}

fn builder(name: &str) -> Builder {
    if name == "own" { Builder::Own } else { Builder::Worker(name.to_owned()) }
}

/// `same` reproduces the file, `failed` is a failed build, and any other word a build with these bytes.
fn finding(job: &Job, says: &str) -> Finding {
    let golden: Finding = serde_json::from_str(include_str!("../../../tests/data/golden/staged.json")).unwrap();
    let rebuilt = RebuiltFile { digest: Digest::of(says.as_bytes()), size_bytes: 1, normal: None };
    let differences = DifferenceList { count: 1, members: Vec::new(), report: None };
    let outcome = match says {
        "same" => Outcome::Identical { rebuilt },
        "failed" => Outcome::BuildFailed { phase: Phase::Build, summary: String::new() },
        _ => Outcome::Different { rebuilt, published_normal: None, differences },
    };
    Finding { package: job.package.clone(), outcome, account: None, assists: Vec::new(), ..golden }
}

fn job(name: &str) -> Job {
    Job::of(format!("pkg:pypi/{name}@1").parse().unwrap())
}

impl Played {
    fn new(builds_itself: bool) -> Self {
        Self { dispatch: Dispatch::new(LEASE, builds_itself, 0), now: Instant::now(), known: Remembered::default() }
    }

    fn offer(&mut self, job: Job, is_checked: bool) {
        self.offer_for(Stage::Build, job, is_checked);
    }

    fn offer_for(&mut self, stage: Stage, job: Job, is_checked: bool) {
        let id = JobId::of(&job);
        let Remembered { precedent, origin } = self.known.clone();
        let assignment = Assignment { job, moves: Vec::new(), precedent, signers: Signers::default(), debian: DebianAddresses::default() };
        self.dispatch.offer(
            Offer { id, task: Task { assignment, origin, tags: None, advisories: Arc::default(), refs: None }, stage, is_checked },
            self.now,
        );
    }

    fn lease(&mut self, name: &str) -> Option<u64> {
        self.lease_for(Stage::Build, name)
    }

    fn lease_for(&mut self, stage: Stage, name: &str) -> Option<u64> {
        self.dispatch.lease(&builder(name), stage, self.now).map(|(fence, ..)| fence)
    }

    fn hand_in(&mut self, name: &str, fence: u64, outcome: Result<Finding, Failure>) -> bool {
        self.dispatch.hand_in(&builder(name), fence, Some(Delivery::of(outcome)), self.now)
    }

    /// Plays builds such as `a=same b=other`, and returns whose finding is signed, or the failure.
    fn play(&mut self, package: &str, is_checked: bool, builds: &str) -> Option<String> {
        self.offer(job(package), is_checked);
        for (name, says) in builds.split(' ').map(|build| build.split_once('=').unwrap()) {
            assert!(self.dispatch.settled.is_empty(), "settled before {name} of {builds}");
            let fence = self.lease(name).unwrap();
            assert!(self.hand_in(name, fence, Ok(finding(&job(package), says))));
            assert_eq!(self.lease(name), None, "nobody confirms itself");
        }
        self.settled()
    }

    fn settled(&mut self) -> Option<String> {
        let Settled { builder, delivery, .. } = self.dispatch.take_settled().pop()?;
        Some(delivery.outcome.map_or_else(|failure| format!("{failure:?}"), |_| builder.unwrap().to_string()))
    }

    fn wait(&mut self) {
        self.now += LEASE + Duration::from_secs(1);
        self.dispatch.tick(self.now);
    }

    fn alone(&self) -> Vec<String> {
        self.dispatch.figures(self.now).workers.into_iter().filter(|(_, worker)| worker.alone > 0).map(|(name, _)| name).collect()
    }
}

#[test]
fn accusations_and_samples_are_built_again_and_a_third_build_decides() {
    for (is_checked, builds, signed, alone) in [
        (false, "a=same", Some("worker a"), ""),
        (false, "a=failed", Some("worker a"), ""),
        (false, "own=other", Some("the node"), ""),
        (false, "a=other", None, ""),
        (true, "a=same", None, ""),
        (true, "a=same b=same", Some("worker a"), ""),
        (false, "a=other b=other", Some("worker a"), ""),
        (false, "a=other b=same", None, ""),
        (false, "a=other b=same c=same", Some("worker b"), "a"),
        (true, "a=same own=other c=other", Some("the node"), "a"),
        (false, "a=other b=same c=other", Some("worker a"), "b"),
        (false, "a=one b=two c=three", Some("worker a"), ""),
        (true, "a=same b=two c=three", Some("worker b"), ""),
        (true, "a=same b=other c=failed", Some("worker c"), ""),
    ] {
        let mut played = Played::new(true);
        assert_eq!(played.play("p", is_checked, builds).as_deref(), signed, "{builds}");
        assert_eq!(played.alone().concat(), alone, "{builds}");
    }
}

#[test]
fn without_another_builder_only_what_needs_no_trust_is_signed() {
    for (builds, settled) in [
        ("a=other", "Temporary(\"not confirmed: worker a found `different`"),
        ("a=other b=same", "Temporary(\"not confirmed"),
        ("a=one b=two", "worker a"),
        ("a=other own=same", "the node"),
    ] {
        let mut played = Played::new(builds.contains("own"));
        assert_eq!(played.play("p", false, builds), None);
        played.wait();
        assert!(played.settled().unwrap().starts_with(settled) && played.alone().is_empty(), "{builds}");
    }
}

#[test]
fn a_worker_that_is_alone_again_and_again_is_shut_out_and_its_open_findings_are_void() {
    let mut played = Played::new(false);
    for package in ["p", "p", "p", "q"] {
        played.play(package, false, "a=other b=same c=same").unwrap();
    }
    assert!(played.dispatch.admit(|_| true).is_empty(), "one package may be at fault");
    played.offer(job("r"), false);
    played.offer(job("s"), false);
    let fences = [played.lease("a").unwrap(), played.lease("a").unwrap()];
    played.hand_in("a", fences[0], Ok(finding(&job("r"), "other")));
    played.hand_in("a", fences[1], Ok(finding(&job("s"), "other")));
    let second = played.lease("b").unwrap();
    let of_s = played.lease("b").unwrap();
    played.hand_in("b", second, Ok(finding(&job("r"), "same")));
    let third = played.lease("c").unwrap();
    played.hand_in("c", third, Ok(finding(&job("r"), "same")));
    assert_eq!(played.settled().as_deref(), Some("worker b"));
    let [(name, reason)] = played.dispatch.admit(|_| true).try_into().unwrap();
    assert!(name == "a" && reason.contains("pkg:pypi/r@1"), "{reason}");
    played.hand_in("b", of_s, Ok(finding(&job("s"), "other")));
    assert_eq!((played.settled(), played.lease("a")), (None, None));
}

#[test]
fn packages_that_build_in_two_ways_by_chance_shut_nobody_out() {
    let mut played = Played::new(false);
    for round in 0..30 {
        let [a, b, c] = [["a", "b", "c"], ["b", "c", "a"], ["c", "a", "b"]][round % 3];
        played.play(&format!("p{round}"), false, &format!("{a}=heads {b}=tails {c}=tails")).unwrap();
    }
    assert_eq!((played.alone().len(), played.dispatch.admit(|_| true).len()), (3, 0));
}

#[test]
fn a_finding_about_something_else_is_never_signed() {
    let ordered = BuildOverrides { newest_tools: true, ..BuildOverrides::default() };
    let plain = finding(&job("p"), "same");
    for (wanted, handed) in [
        (job("q"), plain.clone()),
        (Job::of("pkg:pypi/p@2".parse().unwrap()), plain.clone()),
        (Job { file: Some("another.whl".parse().unwrap()), ..job("p") }, plain.clone()),
        (Job { way: ordered.clone(), ..job("p") }, plain.clone()),
        (job("p"), Finding { assists: ordered.assists(), ..plain.clone() }),
    ] {
        let mut played = Played::new(false);
        played.offer(wanted.clone(), false);
        let fence = played.lease("a").unwrap();
        played.hand_in("a", fence, Ok(handed));
        assert_eq!((played.settled(), played.alone().concat().as_str(), played.lease("a")), (None, "a", None), "{wanted:?}");
        assert!(played.lease("b").is_some());
    }
}

#[test]
fn a_lease_ends_in_silence_and_fits_nobody_else() {
    let mut played = Played::new(false);
    played.offer(job("p"), false);
    let found = || Ok(finding(&job("p"), "same"));
    let late = played.lease("a").unwrap();
    assert!(!played.hand_in("b", late, found()));
    played.now += LEASE;
    assert!(played.dispatch.renew(&builder("a"), late, played.now));
    played.dispatch.tick(played.now + LEASE);
    assert_eq!(played.lease("b"), None);
    played.wait();
    let fence = played.lease("b").unwrap();
    assert!(!played.hand_in("a", late, found()) && played.hand_in("b", fence, found()) && !played.hand_in("b", fence, found()));
    assert_eq!((played.dispatch.take_settled().len(), played.dispatch.figures.leases_lost), (1, 1));
}

#[test]
fn a_job_that_kills_its_workers_is_postponed_and_no_worker_gives_one_up() {
    let mut played = Played::new(false);
    played.offer(job("p"), false);
    for _ in 0..LOST_MAX {
        played.lease("a").unwrap();
        played.wait();
    }
    assert!(played.settled().unwrap().starts_with("Temporary(\"several builds"));
    played.offer(job("p"), false);
    let fence = played.lease("a").unwrap();
    played.hand_in("a", fence, Err(Failure::Final("no".to_owned())));
    assert_eq!(played.settled().unwrap(), "Denied(\"worker a: no\")");
    played.offer(Job { artifact_path: Some("copy.whl".into()), ..job("p") }, false);
    assert_eq!(played.lease("a"), None, "the file is on the node");
}

/// `a:1` is version 1 of a package in the repository `a`. `a:1:hint` is that of an image, with the worth of its provenance.
fn remembered(text: &str) -> Remembered {
    let from = |fields| Remembered { precedent: serde_json::from_value(fields).unwrap(), origin: None };
    match text.split(':').collect::<Vec<_>>()[..] {
        [repository, version] => from(json!({
            "repository": repository, "version": version, "file": "p.whl", "digest": Digest::of(b""), "commit": "",
            "tie": Tie::Versioned, "baseline": Baseline::default(),
        })),
        [repository, version, provenance] => {
            let origin = json!({ "repository": repository, "version": version, "provenance": provenance });
            Remembered { precedent: None, origin: serde_json::from_value(origin).unwrap() }
        }
        _ => Remembered::default(),
    }
}

impl Played {
    /// Hands in a finding that reproduces the file, with a release to remember.
    fn reproduce(&mut self, name: &str, release: &str) {
        let fence = self.lease(name).unwrap_or_else(|| panic!("no build for {name}"));
        let delivery = Delivery { outcome: Ok(finding(&job("p"), "same")), remembered: remembered(release), comparison: None };
        assert!(self.dispatch.hand_in(&builder(name), fence, Some(delivery), self.now));
    }

    /// Whether one finding is signed, and the node is told to remember this release.
    fn signs_and_remembers(&mut self, release: &str) -> bool {
        let [Settled { delivery, .. }] = self.dispatch.take_settled().try_into().unwrap();
        delivery.outcome.is_ok() && delivery.remembered.agrees_with(&remembered(release))
    }
}

#[test]
fn a_new_repository_is_remembered_only_if_two_builders_name_it() {
    for (known, is_checked, named, kept) in [
        ("", false, &[""][..], ""),
        ("old:1", false, &["old:2"], "old:2"),
        ("", false, &["new:2", "new:2"], "new:2"),
        ("", false, &["lie:2", "new:2"], ""),
        ("old:1", false, &["new:2", "new:2"], "new:2"),
        ("old:1", false, &["lie:2", "old:2"], ""),
        ("old:1", true, &["old:lie", "old:2"], ""),
        ("old:1:verified", false, &["old:2:verified"], "old:2:verified"),
        ("old:1:verified", false, &["old:2:hint", "old:2:verified"], ""),
        ("old:1:verified", false, &["lie:2:verified", "old:2:verified"], ""),
        ("", false, &["new:2:hint", "new:2:hint"], "new:2:hint"),
    ] {
        let mut played = Played { known: remembered(known), ..Played::new(false) };
        assert_eq!(played.lease("b"), None);
        played.offer(job("p"), is_checked);
        for (name, release) in ["a", "b"].into_iter().zip(named) {
            played.reproduce(name, release);
        }
        assert!(played.signs_and_remembers(kept), "{known}, {named:?}");
    }
}

#[test]
fn without_a_second_builder_the_finding_is_signed_and_its_new_repository_is_not_remembered() {
    let mut played = Played::new(false);
    played.offer(job("p"), false);
    played.reproduce("a", "new:1");
    assert!(played.signs_and_remembers(""));
    // The second builder is there, and then stays away.
    assert_eq!(played.lease("b"), None);
    played.offer(job("p"), false);
    played.reproduce("a", "new:1");
    assert_eq!(played.settled(), None);
    played.wait();
    assert!(played.signs_and_remembers(""));
}

#[test]
fn an_account_is_signed_only_if_it_needs_no_build_and_confirms_an_accusation_beside_running_builds() {
    let accusing = |outcome| {
        let account = Some(Box::new(Account { conclusion: Conclusion::NoCommit, ..Account::default() }));
        Finding { outcome, account, ..finding(&job("p"), "failed") }
    };
    let whole = accusing(Outcome::SourceUnavailable { summary: String::new() });
    let unbuilt = accusing(Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind });
    let paused = Failure::Temporary("the forge has asked for a pause".to_owned());
    let (account, build) = (Stage::Account, Stage::Build);
    for (steps, is_undecided) in [
        (vec![("own", account, Ok(&whole))], false),
        (vec![("own", account, Ok(&unbuilt))], true),
        (vec![("a", account, Ok(&unbuilt))], true),
        (vec![("a", account, Err(&paused))], true),
        (vec![("a", account, Ok(&whole)), ("b", account, Ok(&whole))], false),
        (vec![("a", build, Ok(&whole)), ("b", account, Ok(&whole))], false),
        (vec![("a", build, Ok(&whole)), ("b", account, Ok(&unbuilt)), ("b", build, Ok(&whole))], false),
    ] {
        let mut played = Played::new(false);
        played.offer_for(steps[0].1, job("p"), false);
        assert_eq!(played.lease_for(if steps[0].1 == build { account } else { build }, "c"), None);
        for (name, stage, outcome) in &steps {
            assert!(played.dispatch.settled.is_empty());
            let fence = played.lease_for(*stage, name).unwrap();
            played.hand_in(name, fence, outcome.cloned().map_err(Failure::clone));
        }
        let [settled] = played.dispatch.take_settled().try_into().unwrap();
        assert_eq!((settled.is_undecided, played.alone().len()), (is_undecided, 0));
    }
}

/// Returns a delivery with a comparison that still lacks its build.
fn comparison(status: CodeStatus) -> Delivery {
    let outcome = Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind };
    let finding = Finding { outcome, account: Some(Box::default()), ..finding(&job("p"), "same") };
    Delivery { comparison: Some(ComparisonDetails::new(ComparedFiles::new(status))), ..Delivery::of(Ok(finding)) }
}

#[test]
fn one_worker_cannot_make_the_node_sign_a_flag_or_a_comparison_that_is_checked() {
    use CodeStatus::{Checked, Unexplained};
    let cases: [(_, &[_], _); 6] = [
        (false, &[("a", Checked)], Some(Checked)),
        (false, &[("a", Unexplained), ("b", Unexplained)], Some(Unexplained)),
        (false, &[("a", Unexplained), ("b", Checked)], None),
        (true, &[("a", Checked), ("b", Checked)], Some(Checked)),
        (true, &[("a", Checked), ("b", Unexplained)], None),
        (true, &[("a", Checked), ("own", Unexplained)], Some(Unexplained)),
    ];
    for (is_checked, comparisons, expected) in cases {
        let now = Instant::now();
        let mut dispatch = Dispatch::new(LEASE, true, 0);
        let job = job("p");
        let id = JobId::of(&job);
        let assignment =
            Assignment { job, moves: Vec::new(), precedent: None, signers: Signers::default(), debian: DebianAddresses::default() };
        dispatch.offer(
            Offer {
                id,
                task: Task { assignment, origin: None, tags: None, advisories: Arc::default(), refs: None },
                stage: Stage::Account,
                is_checked,
            },
            now,
        );
        for (name, status) in comparisons {
            let (fence, ..) = dispatch.lease(&builder(name), Stage::Account, now).unwrap();
            assert!(dispatch.hand_in(&builder(name), fence, Some(comparison(*status)), now));
            assert!(dispatch.lease(&builder(name), Stage::Account, now).is_none(), "nobody confirms itself");
        }
        let [settled] = dispatch.take_settled().try_into().unwrap();
        assert!(settled.is_undecided);
        assert_eq!(settled.delivery.compared().map(|(_, findings)| findings.files.status), expected, "{comparisons:?}");
    }
}
