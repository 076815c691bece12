//! Source comparisons as consumers read them: in the decision of the gate, and in packs.

use std::time::Duration;

use quorate_proto::account::Conclusion as Finding;
use quorate_proto::dsse::Envelope;
use quorate_proto::source_comparison::{CodeStatus, ComparisonFindings, VerifiedComparison};
use quorate_proto::statement::{Statement, Subject};
use quorate_proto::track_record::{Departure, DepartureKind, Weight};
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, SecretKey, Timestamp};
use quorate_tally::advisories::{Advisories, Notice, Scope};
use quorate_tally::comparisons::ComparisonVerdict;
use quorate_tally::conclusion::{Caveat, Conclusion, Details};
use quorate_tally::cooldown::CooldownIndex;
use quorate_tally::decision::{Decision, Question, decide};
use quorate_tally::file_comparisons::FileComparisons;
use quorate_tally::pack::{Contents, Imprint, PackError};
use quorate_tally::passage::{Clause, ComparedCase, FileAge, FileCase, Gap, Permission, Tolerance, decide_passage};
use quorate_tally::{Disposition, Pack, Policy, PolicyError, State};
use quorate_tests::accounts::{account, departing};
use quorate_tests::compared::{UPLOADED_AT, findings_by_first_rules as findings, signed};
use quorate_tests::{Member, SIGNED_AT, artifact, on_own_registry, policy};

use CodeStatus::{Checked, Unchecked, Unexplained};

const ACCEPT: &str = "[comparisons]\naccept = true\n";

/// The default of `gate.wait_days`, in hours.
const WAIT_DAYS: Option<u64> = Some(14 * 24);

const VECTOR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/vectors/pack-v4-comparisons.quorate");

/// Everything that the gate knows about the release of [`wheel`].
#[derive(Clone)]
struct Scene {
    policy: Policy,
    compared: Vec<ComparisonVerdict>,
    known: Vec<Conclusion>,
    advisories: Vec<Notice>,
    /// The digest that the registry states.
    digest: Option<Digest>,
    gap: Option<Gap>,
    is_gate: bool,
}

fn key() -> SecretKey {
    SecretKey::from_seed(&[60; 32])
}

fn text_of(tables: &str) -> String {
    let person = format!("[[person]]\nname = \"team\"\nkey = \"{}\"\nmay = [\"pack\"]\n", key().signer_id());
    format!("{}\n{person}{tables}", policy(2, &[1, 2, 3].map(Member::new)).replace("version = 1", "version = 7"))
}

fn policy_with(tables: &str) -> Policy {
    Policy::parse(&text_of(tables)).unwrap()
}

fn wheel() -> ArtifactId {
    artifact("click", "8.1", b"wheel")
}

fn sdist() -> ArtifactId {
    ArtifactId { slot: ArtifactSlot { file: "click-8.1.tar.gz".parse().unwrap(), ..wheel().slot }, digest: Digest::of(b"sdist") }
}

/// Counts one comparison by each of the first operators.
fn count(file: &ArtifactId, all: Vec<ComparisonFindings>) -> Vec<FileComparisons> {
    let policy = policy_with("");
    let items = (1..).map(Member::new).zip(all).map(|(member, findings)| signed(&member, file, findings, SIGNED_AT));
    let verified = items.map(|item| (VerifiedComparison::verify_item(&item, policy.enrolled()).unwrap(), item));
    FileComparisons::count(&policy, verified.collect(), &[])
}

fn of_statuses(file: &ArtifactId, statuses: &[CodeStatus]) -> Vec<FileComparisons> {
    count(file, statuses.iter().copied().map(findings).collect())
}

fn with_signal(weight: Weight, kind: DepartureKind) -> ComparisonFindings {
    let mut found = findings(Checked);
    found.account = departing(account(Finding::NoObjection, &[]), vec![Departure::new(weight, kind)]);
    found
}

fn rebuilt(artifact: ArtifactId, state: State, caveat: Option<Caveat>) -> Conclusion {
    let disposition = match state {
        _ if state.is_verified() => Disposition::Met,
        _ if state.is_undecided() => Disposition::NotEnoughEvidence,
        _ => Disposition::Violated,
    };
    Conclusion {
        artifact,
        state,
        disposition,
        published: None,
        reason: "why".to_owned(),
        details: Details { caveat, ..Details::default() },
    }
}

impl Scene {
    fn of(tables: &str, compared: Vec<FileComparisons>) -> Self {
        let compared = compared.into_iter().map(|file| file.verdict).collect();
        let digest = Some(wheel().digest);
        Self { policy: policy_with(tables), compared, known: Vec::new(), advisories: Vec::new(), digest, gap: None, is_gate: true }
    }

    fn checked() -> Self {
        Self::of(ACCEPT, of_statuses(&wheel(), &[Checked, Checked]))
    }

    fn at(&self, hours: u64) -> (Permission, Clause, Decision) {
        let slot = wheel().slot;
        let published = Timestamp::from_unix_seconds(UPLOADED_AT);
        let now = published.plus(Duration::from_hours(hours));
        let rules = self.policy.gate();
        let tolerance = if self.is_gate { Tolerance::of_gate(&rules, now) } else { Tolerance::of_check(&rules, now) };
        let tolerance = tolerance.with_cooldowns_of(&self.policy);
        let question = Question { package: Some(&slot.package), file: Some(&slot.file), digest: self.digest };
        let decision = decide(question, &self.advisories, &self.known);
        let compared = ComparedCase::of(question, &decision, &self.known, &self.compared, tolerance);
        let case = FileCase::of(&decision, FileAge::Since(published)).with_gap(self.gap).with_comparisons(compared.as_ref());
        let passage = decide_passage(case, tolerance);
        (passage.permission, passage.clause, compared.map_or(decision, |compared| compared.decision))
    }

    /// Returns the age in hours at which the file first passes, or `None` if it does not within 30 days.
    fn passes_after(&self) -> Option<u64> {
        (0..=30 * 24).find(|hours| self.at(*hours).0 == Permission::Pass)
    }
}

#[test]
fn a_compared_file_waits_for_the_cooldown_of_its_evidence() {
    let cases: [(&str, &[CodeStatus], Option<u64>); 9] = [
        ("", &[Checked, Checked], Some(0)),
        ("", &[Checked, Checked, Unchecked], Some(0)),
        ("", &[Checked, Unchecked], Some(48)),
        ("", &[Checked], WAIT_DAYS),
        ("", &[Checked, Checked, Unexplained], None),
        ("[gate]\nunknown = \"warn\"\nwait_days = 0\n", &[Unexplained], None),
        ("[cooldown]\nunchecked = \"3h\"\n", &[Unchecked, Unchecked], Some(3)),
        ("[cooldown]\nchecked = \"5h\"\n", &[Checked, Checked], Some(5)),
        ("[gate]\nverified_wait_hours = 24\n", &[Checked, Checked], Some(24)),
    ];
    for (tables, statuses, hours) in cases {
        assert_eq!(Scene::of(&format!("{ACCEPT}{tables}"), of_statuses(&wheel(), statuses)).passes_after(), hours, "{tables} {statuses:?}");
    }
    let (_, clause, decision) = Scene::checked().at(0);
    assert_eq!((clause, decision.disposition), (Clause::Compared, Disposition::NotEnoughEvidence));
    assert_eq!(decision.reason, "compared with its source by 2 operators: its commit confirms all of its code");
}

#[test]
fn the_risk_signal_of_one_operator_holds_a_compared_file() {
    for (tables, weight, kind, hours) in [
        ("", Weight::Notable, DepartureKind::Unsigned, Some(48)),
        ("", Weight::Notable, DepartureKind::InstallScript, WAIT_DAYS),
        ("[signals]\nunsigned = \"warn\"\n", Weight::Notable, DepartureKind::Unsigned, Some(0)),
        ("[signals]\nno-commit = \"warn\"\n", Weight::Downgraded, DepartureKind::NoCommit, None),
    ] {
        let compared = count(&wheel(), vec![findings(Checked), findings(Checked), with_signal(weight, kind)]);
        assert_eq!(Scene::of(&format!("{ACCEPT}{tables}"), compared).passes_after(), hours, "{tables} {kind:?}");
    }
}

#[test]
fn comparisons_count_only_in_the_gate_and_only_if_the_policy_says_so() {
    for tables in ["", "[cooldown]\n", "[comparisons]\n", "[comparisons]\naccept = false\n"] {
        for statuses in [[Checked, Checked], [Unexplained, Unexplained]] {
            assert_eq!(Scene::of(tables, of_statuses(&wheel(), &statuses)).passes_after(), WAIT_DAYS, "{tables}");
        }
    }
    assert_eq!(Scene { is_gate: false, ..Scene::checked() }.passes_after(), None);
    assert_eq!(Scene { gap: Some(Gap::NotCompared), ..Scene::checked() }.passes_after(), None);

    let too_early = Policy::parse(&text_of(ACCEPT).replace("version = 7", "version = 6"));
    assert!(matches!(too_early, Err(PolicyError::Since { key: "comparisons", version: 7 })));
    assert_eq!(policy_with(ACCEPT).basis(), policy_with("").basis());
}

#[test]
fn undisputed_comparisons_outlast_a_rebuild_that_has_merely_failed() {
    let failed = rebuilt(wheel(), State::Unbuildable, None);
    let with_signal = Conclusion { details: Details { departure: Some(Weight::Notable), ..Details::default() }, ..failed.clone() };
    let verdict = |statuses: &[CodeStatus]| of_statuses(&wheel(), statuses).remove(0).verdict;
    assert!(verdict(&[Checked, Checked]).supersedes(&failed));
    assert!(!verdict(&[Checked, Checked]).supersedes(&with_signal));
    assert!(!verdict(&[Checked, Checked]).supersedes(&rebuilt(sdist(), State::Unbuildable, None)));
    assert!(verdict(&[Checked, Unchecked]).supersedes(&failed));
    assert!(!verdict(&[Checked]).supersedes(&failed));
    assert!(!verdict(&[Checked, Checked, Unexplained]).supersedes(&failed));
}

#[test]
fn rebuilds_and_advisories_go_before_comparisons() {
    for (file, state, caveat, hours) in [
        (wheel(), State::Pending, None, Some(0)),
        (wheel(), State::Pending, Some(Caveat::Accused), None),
        (wheel(), State::Pending, Some(Caveat::TooDifferent), None),
        (wheel(), State::Pending, Some(Caveat::OffBranch), WAIT_DAYS),
        (wheel(), State::Unbuildable, None, Some(0)),
        (wheel(), State::Unverified, None, Some(0)),
        (wheel(), State::Unverified, Some(Caveat::TooDifferent), None),
        (wheel(), State::Suspect, None, None),
        (artifact("click", "8.1", b"other bytes"), State::Reproduced, None, None),
        (sdist(), State::Suspect, None, None),
        (sdist(), State::Pending, Some(Caveat::Accused), None),
        (sdist(), State::Reproduced, None, Some(0)),
    ] {
        let scene = Scene { known: vec![rebuilt(file, state, caveat)], ..Scene::checked() };
        assert_eq!(scene.passes_after(), hours, "{:?}", scene.known);
    }
    let advisory = Notice { id: "A".to_owned(), scope: Scope::Digest(wheel().digest), reason: "a worm".to_owned(), within: Vec::new() };
    assert_eq!(Scene { advisories: vec![advisory], ..Scene::checked() }.at(0).0, Permission::Block);
}

#[test]
fn a_flag_holds_the_whole_release_until_the_flagged_file_has_a_verdict() {
    let scene = Scene::of(ACCEPT, [of_statuses(&wheel(), &[Checked, Checked]), of_statuses(&sdist(), &[Unexplained])].concat());
    assert_eq!(scene.passes_after(), None);
    assert!(scene.at(0).2.reason.starts_with("operator-0 compared click-8.1.tar.gz with its source and flagged it"));
    assert_eq!(Scene { known: vec![rebuilt(sdist(), State::Explained, None)], ..scene.clone() }.passes_after(), Some(0));
    assert_eq!(Scene { known: vec![rebuilt(wheel(), State::Reproduced, None)], ..scene }.at(0).1, Clause::Verified);
}

#[test]
fn builds_that_have_failed_do_not_end_a_flag() {
    let signal = Details { departure: Some(Weight::Notable), ..Details::default() };
    for details in [Details::default(), signal, Details { caveat: Some(Caveat::OffBranch), ..Details::default() }] {
        for flagged in [wheel(), sdist()] {
            let failed = |file| Conclusion { details: details.clone(), ..rebuilt(file, State::Unverified, None) };
            let scene = Scene { known: vec![failed(wheel()), failed(sdist())], ..Scene::of(ACCEPT, of_statuses(&flagged, &[Unexplained])) };
            assert_eq!(scene.passes_after(), None, "{details:?} {flagged:?}");
        }
    }
}

#[test]
fn only_the_bytes_that_a_quorum_has_compared_pass() {
    let other = artifact("click", "8.1", b"other bytes");
    let compared = [of_statuses(&wheel(), &[Checked, Checked]), of_statuses(&other, &[Checked])].concat();
    let scene = Scene::of(ACCEPT, compared);
    let (permission, _, decision) = Scene { digest: None, ..scene.clone() }.at(0);
    assert_eq!((permission, decision.only), (Permission::Pass, Some([wheel().digest].into())));
    assert_eq!(Scene { digest: Some(other.digest), ..scene }.at(30 * 24).0, Permission::Block);
    assert_eq!(Scene::of(ACCEPT, of_statuses(&sdist(), &[Checked, Checked])).passes_after(), WAIT_DAYS);
}

fn imprint() -> Imprint {
    let signed_at = Timestamp::from_unix_seconds(SIGNED_AT);
    Imprint { signer: key().signer_id(), signed_at, policy: policy_with("").basis(), log: "quorate.example/log".to_owned(), log_size: 9 }
}

fn packed_files() -> Vec<FileComparisons> {
    let later = artifact("click", "8.1.8", b"later");
    let elsewhere = on_own_registry(&sdist());
    [of_statuses(&later, &[Unexplained]), of_statuses(&wheel(), &[Checked, Unchecked]), of_statuses(&elsewhere, &[Checked])].concat()
}

fn pack_text() -> String {
    let verdicts = [rebuilt(sdist(), State::Reproduced, None)];
    let contents = Contents { advisories: &Advisories::default(), vouches: &[], verdicts: &verdicts, is_partial: true };
    String::from_utf8(Pack::sign_with_comparisons(imprint(), contents, &CooldownIndex::default(), &packed_files(), &key())).unwrap()
}

#[test]
fn the_reader_of_a_pack_counts_the_comparisons_of_a_release() {
    if std::env::var_os("QUORATE_UPDATE_VECTORS").is_some() {
        std::fs::write(VECTOR, pack_text()).unwrap();
    }
    assert_eq!(pack_text(), std::fs::read_to_string(VECTOR).unwrap());
    assert_eq!(pack_text().matches("\ncertificate\t").count(), 2);

    let policy = policy_with(ACCEPT);
    let pack = Pack::open(pack_text().into_bytes(), &policy).unwrap();
    for file in packed_files() {
        let found = pack.comparisons_of(&policy, &file.verdict.artifact.slot.package).unwrap();
        assert_eq!(found.into_iter().map(|one| (one.verdict, one.comparisons)).collect::<Vec<_>>(), [(file.verdict, file.comparisons)]);
    }
    assert_eq!(pack.comparisons_in_any_registry(&policy, &wheel().slot.package).unwrap().len(), 2);
    assert!(pack.comparisons_of(&policy, &"pkg:pypi/click@8".parse().unwrap()).unwrap().is_empty());
    assert_eq!(pack.files_of(&wheel().slot.package).unwrap(), [rebuilt(sdist(), State::Reproduced, None)]);
    assert!(pack.files_with(wheel().digest).unwrap().is_empty());
}

#[test]
fn the_signer_of_a_pack_cannot_forge_a_comparison() {
    let policy = policy_with("");
    let text = pack_text();
    let lines = text.splitn(3, '\n').nth(2).unwrap();
    let wheel_of_first = format!("{}\t0\t", wheel().slot.file);
    for (honest, forged) in [
        (wheel().digest.to_hex(), sdist().digest.to_hex()),
        (wheel_of_first.clone(), format!("{}\t1\t", wheel().slot.file)),
        (wheel_of_first.clone(), format!("{}\t9\t", wheel().slot.file)),
        (wheel_of_first.clone(), format!("{wheel_of_first}é")),
    ] {
        let lines = lines.replace(&honest, &forged);
        let subject = Subject::new("advisories-verdicts-and-cooldowns", Digest::of(lines.as_bytes()));
        let envelope = Envelope::sign(Statement::new(vec![subject], imprint()).to_payload(), &key());
        let pack = Pack::open([b"quorate-pack/4\n", envelope.bytes(), b"\n", lines.as_bytes()].concat(), &policy).unwrap();
        assert!(matches!(pack.comparisons_of(&policy, &wheel().slot.package), Err(PackError::Line(_))), "{forged}");
        // The lines of other releases are not parsed.
        assert_eq!(pack.comparisons_of(&policy, &"pkg:pypi/click@8.1.8".parse().unwrap()).unwrap().len(), 1);
    }
}
