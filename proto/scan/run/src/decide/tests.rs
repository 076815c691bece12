//! The order of precedence, as a table. Each row lists the facts about one package, and the decision and state that follow.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::sync::Arc;
use std::time::Duration;

use quorate_inspect::inspector::changes::FileOrigin;
use quorate_lockfile::project::Item;
use quorate_lockfile::target::Choice;
use quorate_lockfile::{Entry, PrivateScopes, Source};
use quorate_proto::track_record::DepartureKind;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest};
use quorate_report::advice::Decision::{Error, Fail, Hold, Pass, Skipped};
use quorate_report::text::Paint;
use quorate_report::{Facts, Format, Prose, ReferenceFindingKind, Report};
use quorate_tally::advisories::Advisories;
use quorate_tally::conclusion::{Conclusion, Details};
use quorate_tally::cooldown::{CooldownFacts, Cooldowns};
use quorate_tally::policy::GateRules;
use quorate_tally::{Disposition, Policy, State};

use super::*;
use crate::collect::code::CheckedCode;
use crate::collect::network::Flag;
use Fact::{Checked, *};

const DAY: Duration = Duration::from_hours(24);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fact {
    /// The package's file has this result. Without one of these, it has none.
    Checked,
    Unchecked,
    /// Nothing speaks against the file, but nobody knows where its code comes from, and it has no cooldown.
    Unproven,
    RiskSignal,
    Downgrade,
    Suspect,
    Advisory,
    /// The release is 30 days old, instead of new.
    Old,
    FromGit,
    FromDirectory,
    FromArchive,
    Private,
    WrongChecksum,
    ChecksumNotCompared,
    Outage,
    Unlisted,
    Flagged,
    Unresolved,
    Malware,
    MovedTag,
    ForkCommit,
    /// The user passes `--allow-unknown`.
    AllowUnknown,
    /// `.quorate-accepted` has the line that the report suggests for these facts.
    Reviewed,
    /// The baseline is the report for these facts.
    InBaseline,
}

const TABLE: &[(&[Fact], Decision, &str)] = &[
    // One fact at a time.
    (&[Checked], Pass, "unverified"),
    (&[Unchecked], Hold, "unverified"),
    (&[Unproven], Hold, "unverified"),
    (&[Unproven, Old], Hold, "unverified"),
    (&[RiskSignal], Hold, "unverified"),
    (&[Downgrade], Hold, "unverified"),
    (&[Suspect], Fail, "suspect"),
    (&[Advisory], Fail, "compromised"),
    (&[], Error, "unknown"),
    (&[Unlisted], Error, "unknown"),
    (&[Outage], Error, "not-looked-at"),
    (&[FromGit], Hold, "git"),
    (&[FromArchive], Hold, "url"),
    (&[FromDirectory], Skipped, "path"),
    (&[Private], Skipped, "private"),
    // Age ends a cooldown, and nothing else.
    (&[Unchecked, Old], Pass, "unverified"),
    (&[RiskSignal, Old], Pass, "unverified"),
    (&[Downgrade, Old], Hold, "unverified"),
    (&[Suspect, Old], Fail, "suspect"),
    (&[Checked, Old, Flagged], Hold, "unverified"),
    (&[Checked, Old, MovedTag], Hold, "unverified"),
    // A good verdict does not outweigh another fact.
    (&[Checked, WrongChecksum], Fail, "other-bytes"),
    (&[Checked, ChecksumNotCompared], Error, "not-looked-at"),
    (&[Checked, Unresolved], Error, "not-looked-at"),
    (&[Checked, Malware], Fail, "compromised"),
    (&[Checked, ForkCommit], Fail, "suspect"),
    (&[Checked, FromGit], Hold, "git"),
    // No fact makes a failure milder.
    (&[Suspect, Outage], Fail, "suspect"),
    (&[Suspect, Unresolved], Fail, "suspect"),
    (&[Suspect, Private], Fail, "suspect"),
    (&[Suspect, Flagged], Fail, "suspect"),
    (&[Suspect, MovedTag], Fail, "suspect"),
    (&[Suspect, ChecksumNotCompared], Fail, "not-looked-at"),
    // Among failures, the one that nobody can accept names the state.
    (&[Suspect, WrongChecksum], Fail, "other-bytes"),
    (&[Advisory, WrongChecksum], Fail, "compromised"),
    (&[Advisory, ForkCommit], Fail, "compromised"),
    (&[Checked, WrongChecksum, Malware], Fail, "compromised"),
    // A finding goes before an error.
    (&[Outage, Flagged], Hold, "unverified"),
    (&[Outage, Malware], Fail, "compromised"),
    // `--allow-unknown` excuses only a lack of evidence.
    (&[Unlisted, AllowUnknown], Pass, "unknown"),
    (&[Outage, AllowUnknown], Error, "not-looked-at"),
    (&[Unlisted, Flagged, AllowUnknown], Hold, "unverified"),
    (&[RiskSignal, AllowUnknown], Hold, "unverified"),
    (&[Downgrade, AllowUnknown], Hold, "unverified"),
    (&[Checked, MovedTag, AllowUnknown], Hold, "unverified"),
    // A review accepts a finding about known bytes.
    (&[Unchecked, Reviewed], Pass, "unverified"),
    (&[Downgrade, Reviewed], Pass, "unverified"),
    (&[Suspect, Reviewed], Pass, "suspect"),
    (&[FromGit, Reviewed], Pass, "git"),
    (&[Advisory, Reviewed], Fail, "compromised"),
    (&[Suspect, WrongChecksum, Reviewed], Fail, "other-bytes"),
    (&[Checked, Malware, Reviewed], Fail, "compromised"),
    (&[Outage, Reviewed], Error, "not-looked-at"),
    // A baseline accepts more, but neither malware nor what was not checked.
    (&[Suspect, InBaseline], Pass, "suspect"),
    (&[Advisory, InBaseline], Pass, "compromised"),
    (&[Checked, Malware, InBaseline], Fail, "compromised"),
    (&[Outage, InBaseline], Error, "not-looked-at"),
];

#[test]
fn the_facts_decide_in_their_order_of_precedence() {
    for (facts, decision, state) in TABLE {
        assert_eq!(decision_about(facts), (*decision, *state), "{facts:?}");
    }
}

#[test]
fn no_further_finding_or_failure_makes_a_package_pass() {
    let further = [WrongChecksum, ChecksumNotCompared, Outage, Flagged, Unresolved, Malware, MovedTag, ForkCommit];
    for (facts, decision, _) in TABLE.iter().filter(|(facts, ..)| !facts.contains(&Reviewed) && !facts.contains(&InBaseline)) {
        for fact in further.into_iter().filter(|_| decision.stops()) {
            let (with_fact, _) = decision_about(&[facts, &[fact][..]].concat());
            assert!(with_fact.stops() && (*decision != Fail || with_fact == Fail), "{facts:?} and {fact:?} give {with_fact:?}");
        }
    }
}

fn decision_about(facts: &[Fact]) -> (Decision, &'static str) {
    let item = item(facts);
    let package = package_facts(&item, facts);
    let (rules, cooldowns) = (GateRules::default(), Cooldowns::default());
    let tolerance = Tolerance::of_check(&rules, published().plus(if facts.contains(&Old) { DAY * 30 } else { DAY / 24 }));
    let tolerance = tolerance.with_cooldowns(&cooldowns).holding_too_different();
    let tolerance = if facts.contains(&AllowUnknown) { tolerance.allowing_unknown() } else { tolerance };
    let criteria = Criteria {
        mode: Mode::Scan,
        is_of_change: false,
        old_findings: OldFindings::Block,
        tolerance,
        signal_rules: SignalRules { cooldowns: &cooldowns, wait: rules.wait() },
        accepted: &Accepted::default(),
        baseline: &Baseline::default(),
    };

    let first = decide(&package, &criteria);
    let accepted = Accepted(first.acceptance.into_iter().filter(|_| facts.contains(&Reviewed)).collect());
    let earlier = facts.contains(&InBaseline).then(|| (first.result.row(&item.file, &item.entry), first.decision));
    let earlier = Report::of_decisions(Vec::from_iter(earlier), digest()).render(Format::Json, Paint::Plain);
    let decided = decide(&package, &Criteria { accepted: &accepted, baseline: &Baseline::parse(&earlier).unwrap(), ..criteria });
    (decided.decision, decided.result.state().name())
}

fn published() -> Timestamp {
    Timestamp::from_unix_seconds(1_800_000_000)
}

fn digest() -> Digest {
    Digest::of(b"demo")
}

fn item(facts: &[Fact]) -> Item {
    let mut entry = Entry { purl: "pkg:npm/@acme/demo@1.0.0".parse().ok(), version: Some("1.0.0".to_owned()), ..Entry::default() };
    let origins = [
        (FromGit, Source::Git, "git+https://git.example/demo"),
        (FromDirectory, Source::Path, "demo"),
        (FromArchive, Source::Path, "demo.tgz"),
    ];
    if let Some((_, source, location)) = origins.into_iter().find(|(fact, ..)| facts.contains(fact)) {
        entry.source = Some(source);
        entry.location = Some(location.to_owned());
    }
    if facts.contains(&FromGit) {
        // The hash of the honest tarball must not vouch for a repository.
        entry.digests.insert(digest().into());
    }
    if facts.contains(&Private) {
        let table = r#"[{ "packages": ["npm:@acme"], "registry": "https://registry.example/", "action": "skip" }]"#;
        serde_json::from_str::<PrivateScopes>(table).unwrap().apply(&mut entry);
    }
    Item { file: "package-lock.json".to_owned(), entry }
}

fn conclusion(entry: &Entry, fact: Fact) -> Option<Conclusion> {
    let (state, disposition, departure) = match fact {
        Checked | Unchecked | Unproven => (State::Unverified, Disposition::Met, None),
        RiskSignal => (State::Unverified, Disposition::Met, Some(Weight::Notable)),
        Downgrade => (State::Unverified, Disposition::NotEnoughEvidence, Some(Weight::Downgraded)),
        Suspect => (State::Suspect, Disposition::Violated, None),
        Advisory => (State::Compromised, Disposition::Violated, None),
        _ => return None,
    };
    let slot = ArtifactSlot { package: entry.purl.clone()?, file: "demo-1.0.0.tgz".parse().unwrap() };
    let details = Details { departure, public_since: Some(published()), ..Details::default() };
    Some(Conclusion {
        artifact: ArtifactId { slot, digest: digest() },
        state,
        disposition,
        published: None,
        reason: String::new(),
        details,
    })
}

fn package_facts<'a>(item: &'a Item, facts: &[Fact]) -> PackageFacts<'a> {
    let known: Vec<_> = facts.iter().filter_map(|fact| conclusion(&item.entry, *fact)).collect();
    let verdicts = Facts { policy: &Policy::without_operators(), advisories: &Advisories::default(), known: &known };
    let mut package = PackageFacts::new(item, verdicts.weigh(&item.file, &item.entry, &Choice::of_all(&item.entry)));
    let mut cooldown = CooldownFacts::default();
    cooldown.public_since = Some(published());
    let failure = |is_outage, cause| Some(Failure { text: "it failed".to_owned(), is_outage, host: None, cause });
    for fact in facts {
        match fact {
            Unchecked => cooldown.unchecked_since = Some(published()),
            RiskSignal => cooldown.signals = [DepartureKind::InstallScript].into(),
            WrongChecksum => package.checksum = PinnedChecksum::Wrong(digest()),
            ChecksumNotCompared if !facts.contains(&WrongChecksum) => package.checksum = PinnedChecksum::NotCompared,
            Outage => package.failure = failure(true, Cause::Other),
            Unlisted => package.failure = failure(false, Cause::Unlisted),
            Unresolved => package.unresolved = failure(true, Cause::Other),
            Flagged => package.flag = Some(Flag { operators: ["alpha".to_owned()].into(), files: [digest()].into() }),
            Malware => package.malware = vec!["MAL-0000-1".to_owned()],
            MovedTag => package.problems.push(Problem::new(ReferenceFindingKind::MovedTag, "v1", Prose::new("It has moved."))),
            ForkCommit => package.problems.push(Problem::new(ReferenceFindingKind::ForkCommit, "", Prose::new("It is of a fork."))),
            _ => {}
        }
    }
    package.cooldown = Some(cooldown).filter(|_| !known.is_empty());
    let is_of_commit = !facts.contains(&Unchecked) && !facts.contains(&Unproven);
    let code = is_of_commit.then(|| Arc::new(CheckedCode::of_origin(FileOrigin::Commit)));
    package.files = known.into_iter().map(|file| CheckedFile { code: code.clone(), ..CheckedFile::of_others(file) }).collect();
    package
}
