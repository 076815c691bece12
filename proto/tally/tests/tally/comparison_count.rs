//! The count of comparison attestations: tables, properties and golden vectors.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use proptest::prelude::*;
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::source_comparison::{CodeStatus, ComparisonFindings, VerifiedComparison};
use quorate_proto::track_record::{Departure, DepartureKind, TrackRecord, Weight};
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_tally::Policy;
use quorate_tally::comparisons::ComparisonAnswer::{self, Checked, Flagged, Unchecked};
use quorate_tally::comparisons::{ComparisonVerdict, tally_comparisons, tally_comparisons_as_of};
use quorate_tests::compared::{UPLOADED_AT, findings_by_first_rules as findings, signed};
use quorate_tests::{Member, SIGNED_AT, artifact, policy, retraction, revocation};
use serde_json::{Value, json};

use crate::fixture::{DAY, GROUPS, click, policy_with};

const OPERATORS: u8 = 6;

/// Six operators with three nodes each, and the comparisons that they have signed.
struct Network {
    nodes: Vec<Vec<Member>>,
    items: Vec<FeedItem>,
}

/// Returns the findings of a letter: `c` checked, `u` unchecked, `f` flagged, anything else none.
fn found(letter: char) -> Option<ComparisonFindings> {
    match letter {
        'c' => Some(findings(CodeStatus::Checked)),
        'u' => Some(findings(CodeStatus::Unchecked)),
        'f' => Some(findings(CodeStatus::Unexplained)),
        _ => None,
    }
}

fn time(seconds: i64) -> Timestamp {
    Timestamp::from_unix_seconds(seconds)
}

fn founders() -> Vec<Member> {
    (1..=OPERATORS).map(Member::new).collect()
}

fn ruled(threshold: usize, rules: &str) -> Policy {
    policy_with(threshold, &founders(), &["country = \"DE\"", "country = \"DE\"", "country = \"FR\""], rules)
}

impl Network {
    /// Each word of `rows` has a letter for each operator. The first word is about their first nodes, and so on.
    fn of(rows: &str) -> Self {
        let mut network = Self { nodes: (1..=OPERATORS).map(|seed| Member::with_nodes(seed, 3)).collect(), items: Vec::new() };
        for (node, row) in rows.split(' ').enumerate() {
            for (operator, findings) in row.chars().enumerate().filter_map(|(operator, letter)| Some((operator, found(letter)?))) {
                network.items.push(signed(&network.nodes[operator][node], &click(), findings, SIGNED_AT));
            }
        }
        network
    }

    /// Adds a comparison of an operator's first node.
    fn add(&mut self, operator: usize, findings: ComparisonFindings, signed_at: i64) {
        self.items.push(signed(&self.nodes[operator][0], &click(), findings, signed_at));
    }

    /// Adds a checked comparison that `edit` has changed.
    fn add_edited(&mut self, operator: usize, edit: impl FnOnce(&mut ComparisonFindings)) {
        let mut findings = findings(CodeStatus::Checked);
        edit(&mut findings);
        self.add(operator, findings, SIGNED_AT);
    }

    fn verified(&self) -> Vec<VerifiedComparison> {
        let all = self.nodes.iter().map(|nodes| nodes[0].operator()).collect();
        self.items.iter().map(|item| VerifiedComparison::verify_item(item, &all).unwrap()).collect()
    }

    fn verdict(&self, policy: &Policy) -> ComparisonVerdict {
        tally_comparisons_as_of(policy, &click(), &self.verified(), &[], Some(time(SIGNED_AT + 2 * DAY)))
    }

    fn state_after(&self, declaration: Declaration, signer: &Member) -> Option<ComparisonAnswer> {
        let declared = Arc::new(VerifiedDeclaration::verify(declaration.sign(signer.root_key()).unwrap().bytes()).unwrap());
        tally_comparisons(&ruled(2, ""), &click(), &self.verified(), &[declared]).state
    }
}

/// Returns rows of comparisons with a threshold, further rules and the expected state.
fn cases() -> Vec<(&'static str, usize, &'static str, Option<ComparisonAnswer>)> {
    let own_threshold = "[[package]]\nmatch = \"pkg:pypi/click\"\nthreshold = 3\n";
    let distinct = "[distinct]\ncountry = 2\n";
    let sealed = "grades = [\"blind\"]\n---";
    let archives = "[allow]\nsources = [\"source-archive\"]\n";
    vec![
        ("", 2, "", None),
        ("c", 2, "", None),
        ("cc", 2, "", Some(Checked)),
        ("cu", 2, "", Some(Unchecked)),
        ("ccu", 2, "", Some(Checked)),
        ("cf", 2, "", None),
        ("ccf", 2, "", Some(Checked)),
        ("ccccff", 2, "", Some(Flagged)),
        // The nodes of an operator are one vote, with their worst answer.
        ("c c c", 2, "", None),
        ("f f f", 2, "", None),
        ("cc u", 2, "", Some(Unchecked)),
        ("cc f", 2, "", None),
        ("cf f", 2, "", Some(Flagged)),
        ("ccc", 2, GROUPS, None),
        ("fff", 2, GROUPS, None),
        ("cc.c", 2, GROUPS, Some(Checked)),
        ("cc..c", 2, GROUPS, None),
        ("cc..cu", 2, GROUPS, Some(Unchecked)),
        ("cc", 2, distinct, None),
        ("c.c", 2, distinct, Some(Checked)),
        ("cc", 2, own_threshold, None),
        ("ccc", 2, own_threshold, Some(Checked)),
        // A rule that refuses a comparison never hides a finding.
        ("cc", 2, sealed, None),
        ("ff", 2, sealed, Some(Flagged)),
        ("cu", 2, archives, None),
        ("ff", 2, archives, Some(Flagged)),
        ("cc", 2, "max_age_days = 2\n---", Some(Checked)),
        ("cc", 2, "max_age_days = 1\n---", None),
        ("ff", 2, "max_age_days = 1\n---", Some(Flagged)),
    ]
}

#[test]
fn the_members_from_before_a_join_keep_their_threshold_only_for_flags() {
    let members = founders();
    let text = policy(2, &members[..3]).replace("version = 1\nthreshold = 2", "version = 6\nthreshold = 'majority'");
    let mut joined = Policy::parse(&text).unwrap();
    for (member, index) in members[3..5].iter().zip([100, 200]) {
        joined = joined.with_newcomer(&format!("[[operator]]\nname = 'late-{index}'\nkey = '{}'\n", member.operator()), index).unwrap();
    }
    for (rows, state) in [
        ("ff", Some(Flagged)),
        ("ffuuu", Some(Flagged)),
        ("ffccc", Some(Flagged)),
        ("f..f", None),
        ("...ff", None),
        ("f..ff", Some(Flagged)),
        ("cc", None),
    ] {
        assert_eq!(Network::of(rows).verdict(&joined).state, state, "{rows}");
    }
    for (indexes, state) in [([98, 99], Some(Flagged)), ([99, 100], None)] {
        let flags: Vec<_> = Network::of("ff").verified().into_iter().zip(indexes).map(|(flag, index)| flag.logged_at(index)).collect();
        assert_eq!(tally_comparisons(&joined, &click(), &flags, &[]).state, state, "{indexes:?}");
    }
}

#[test]
fn a_state_needs_the_quorum_of_the_package() {
    for (rows, threshold, rules, state) in cases() {
        assert_eq!(Network::of(rows).verdict(&ruled(threshold, rules)).state, state, "{rows} with {rules}");
    }
}

#[test]
fn one_objection_disputes_a_quorum() {
    assert_eq!(Network::of("ccu").verdict(&ruled(2, "")).undisputed(), Some(Checked));
    let disputed = Network::of("ccf").verdict(&ruled(2, ""));
    assert_eq!(disputed.undisputed(), None);
    assert_eq!(disputed.objections().map(|vote| vote.name.as_str()).collect::<Vec<_>>(), ["operator-2"]);
    assert_eq!(Network::of("ff").verdict(&ruled(2, "")).undisputed(), None);
}

#[test]
fn without_a_time_a_policy_with_an_age_limit_accepts_no_comparison() {
    let comparisons = Network::of("cc").verified();
    assert_eq!(tally_comparisons(&ruled(2, ""), &click(), &comparisons, &[]).state, Some(Checked));
    assert_eq!(tally_comparisons(&ruled(2, "max_age_days = 30\n---"), &click(), &comparisons, &[]).state, None);
}

#[test]
fn a_match_with_the_publishers_own_upload_confirms_nothing_by_default() {
    let upload = json!({ "kind": "source-distribution", "uri": "https://registry.example/click.tar.gz", "foundBy": "index" });
    let mut network = Network::of("c");
    network.add_edited(1, |findings| findings.source = Some(serde_json::from_value(upload).unwrap()));
    let text = quorate_tests::accounts::policy_v5(2, &founders());
    assert_eq!(network.verdict(&Policy::parse(&text).unwrap()).state, None);
    let allowing = Policy::parse(&format!("{text}\n[allow]\nsources = [\"git\", \"source-distribution\"]\n")).unwrap();
    assert_eq!(network.verdict(&allowing).state, Some(Checked));
}

#[test]
fn other_files_and_other_operators_do_not_count() {
    let mut network = Network::of("c....c");
    let other_bytes = ArtifactId { digest: Digest::of(b"other"), ..click() };
    for other in [other_bytes, artifact("clack", "8.1.8", b"click")] {
        network.items.push(signed(&network.nodes[1][0], &other, findings(CodeStatus::Checked), SIGNED_AT));
    }
    let verdict = network.verdict(&policy_with(2, &founders()[..3], &[], ""));
    assert_eq!((verdict.state, verdict.votes.len()), (None, 1));
}

#[test]
fn the_latest_comparison_of_a_node_counts_and_the_worse_one_within_a_second() {
    for (rows, later, seconds, state) in [
        ("fc", 'c', 1, Some(Checked)),
        ("cc", 'f', 1, None),
        ("cc", 'f', -1, Some(Checked)),
        ("fc", 'c', 0, None),
        ("cc", 'u', 0, Some(Unchecked)),
    ] {
        let mut network = Network::of(rows);
        network.add(0, found(later).unwrap(), SIGNED_AT + seconds);
        assert_eq!(network.verdict(&ruled(2, "")).state, state, "{rows}, then {later} after {seconds} s");
    }
}

#[test]
fn only_its_own_operator_or_the_policy_can_revoke_or_retract_a_comparison() {
    let network = Network::of("cc");
    let own = &network.nodes[0][0];
    let digest = Digest::of(&network.items[0].envelope);
    for (signer, state) in [(own, None), (&network.nodes[2][0], Some(Checked))] {
        let id = signer.root_key().signer_id();
        assert_eq!(network.state_after(Declaration::Retraction(retraction(id, digest)), signer), state);
        assert_eq!(network.state_after(Declaration::Revocation(revocation(id, None, 0)), signer), state);
        assert_eq!(network.state_after(Declaration::Revocation(revocation(id, Some(own.node()), 1000)), signer), state);
    }
    let other_node = revocation(own.root_key().signer_id(), Some(network.nodes[0][1].node()), 0);
    assert_eq!(network.state_after(Declaration::Revocation(other_node), own), Some(Checked));
    for entry in [
        format!("[[retraction]]\nresult = \"{digest}\"\n"),
        format!("[[revocation]]\nnode = \"{}\"\nsince = 1000\nreason = \"a stolen key\"\n", own.node()),
    ] {
        assert_eq!(network.verdict(&ruled(2, &entry)).state, None, "{entry}");
    }
}

#[test]
fn the_risk_signals_of_any_operator_count() {
    let mut network = Network::of("cc");
    assert!(network.verdict(&ruled(2, "")).signals.is_empty());
    for (operator, weight, kind) in [(2, Weight::Notable, DepartureKind::InstallScript), (3, Weight::Downgraded, DepartureKind::OffBranch)]
    {
        let record = TrackRecord::of(None, vec![Departure::new(weight, kind)]);
        network.add_edited(operator, |findings| findings.account.track_record = Some(record));
    }
    // A trust downgrade must not get the short cooldown of its kind.
    assert_eq!(network.verdict(&ruled(2, "")).signals, [DepartureKind::InstallScript, DepartureKind::Unknown].into());
}

#[test]
fn a_file_is_as_old_as_a_quorum_says() {
    let hour_ago = Some(UPLOADED_AT);
    let cases: [(&[Option<i64>], Option<i64>); 6] = [
        (&[hour_ago], None),
        (&[hour_ago, Some(0)], hour_ago),
        (&[hour_ago, Some(0), Some(1)], Some(1)),
        (&[hour_ago, hour_ago, Some(SIGNED_AT)], hour_ago),
        (&[hour_ago, None], Some(SIGNED_AT)),
        (&[hour_ago, Some(SIGNED_AT + DAY)], Some(SIGNED_AT)),
    ];
    for (uploads, since) in cases {
        let mut network = Network::of("");
        for (operator, upload) in uploads.iter().enumerate() {
            network.add_edited(operator, |findings| findings.registry.published_at = upload.map(time));
        }
        assert_eq!(network.verdict(&ruled(2, "")).public_since, since.map(time), "{uploads:?}");
    }
}

#[test]
fn a_checksum_needs_a_quorum() {
    let mut network = Network::of("");
    for (operator, checksums) in [["sha1:aa", "sha512:bb"], ["sha1:aa", "sha512:cc"]].into_iter().enumerate() {
        network.add_edited(operator, |findings| findings.checksums = checksums.map(str::to_owned).into());
    }
    assert_eq!(network.verdict(&ruled(2, "")).checksums, BTreeSet::from(["sha1:aa".to_owned()]));
}

/// One arbitrary comparison.
#[derive(Clone, Debug)]
struct Claim {
    operator: usize,
    node: usize,
    letter: char,
    seconds: i64,
    uploaded_at: Option<i64>,
    checksum: u8,
}

fn claims(operators: usize) -> impl Strategy<Value = Vec<Claim>> {
    let parts = (0..operators, 0..3_usize, prop::sample::select(vec!['c', 'u', 'f']), 0..3_i64, prop::option::of(0..UPLOADED_AT), 0..2_u8);
    let claim = parts.prop_map(|(operator, node, letter, seconds, uploaded_at, checksum)| Claim {
        operator,
        node,
        letter,
        seconds,
        uploaded_at,
        checksum,
    });
    prop::collection::vec(claim, 0..14)
}

fn with_claims(rows: &str, claims: &[Claim]) -> Network {
    let mut network = Network::of(rows);
    for claim in claims {
        let mut findings = found(claim.letter).unwrap();
        findings.registry.published_at = claim.uploaded_at.map(time);
        findings.checksums.insert(format!("sha1:{}", claim.checksum));
        network.items.push(signed(&network.nodes[claim.operator][claim.node], &click(), findings, SIGNED_AT + claim.seconds));
    }
    network
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn order_and_duplicates_have_no_effect(claims in claims(6), keys in any::<[u8; 28]>(), has_groups: bool) {
        let policy = ruled(2, if has_groups { GROUPS } else { "" });
        let comparisons = with_claims("", &claims).verified();
        let mut mixed: Vec<_> = keys.iter().zip(comparisons.iter().chain(&comparisons)).collect();
        mixed.sort_by_key(|(key, _)| **key);
        let file = click();
        let verdict = tally_comparisons(&policy, &file, mixed.into_iter().map(|(_, one)| one), &[]);
        prop_assert_eq!(verdict, tally_comparisons(&policy, &file, &comparisons, &[]));
    }

    #[test]
    fn fewer_operators_than_the_threshold_establish_nothing(claims in claims(2)) {
        let verdict = with_claims("", &claims).verdict(&ruled(3, ""));
        prop_assert_eq!((verdict.state, verdict.public_since, verdict.checksums.len()), (None, None, 0));
    }

    #[test]
    fn fewer_operators_than_the_threshold_change_nothing_that_a_quorum_has_established(claims in claims(2), case in 0..3_usize) {
        let (rows, state) = [("...ccc", Checked), ("...uuu", Unchecked), ("...fff", Flagged)][case];
        let verdict = with_claims(rows, &claims).verdict(&ruled(3, ""));
        prop_assert_eq!((verdict.state, verdict.public_since, verdict.checksums.len()), (Some(state), Some(time(UPLOADED_AT)), 0));
    }
}

#[test]
fn a_verdict_is_conclusive_if_a_quorum_has_compared_by_the_current_rules() {
    for (current_count, expected) in [(1, false), (2, true)] {
        let mut network = Network::of("");
        for operator in 0..3 {
            let of_status = if operator < current_count { quorate_tests::compared::findings } else { findings };
            network.add(operator, of_status(CodeStatus::Checked), SIGNED_AT);
        }
        assert_eq!(network.verdict(&ruled(2, "")).is_conclusive, expected);
    }
}

#[test]
fn vectors() {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    let chosen = cases().into_iter().filter(|(rows, ..)| ["c c c", "cu", "ccf", "cf f", "cc.c", "cc..c"].contains(rows));
    let row = |(rows, threshold, rules, _)| {
        let network = Network::of(rows);
        let policy = format!("{}{rules}", policy(threshold, &founders()));
        let item = |item: &FeedItem| json!({ "certificate": text(&item.certificate), "envelope": text(&item.envelope) });
        let comparisons: Vec<Value> = network.items.iter().map(item).collect();
        let verdict = network.verdict(&Policy::parse(&policy).unwrap());
        json!({ "what": rows, "policy": policy, "comparisons": comparisons, "verdict": verdict })
    };
    let description = "a policy and comparison attestations in, their verdict out. `what` has a word for each node of the operators, \
                       with a letter for each operator: checked, unchecked or flagged";
    let mut vectors = json!({ "description": description, "vectors": chosen.map(row).collect::<Vec<_>>() });
    vectors.sort_all_objects();
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors/tally-comparisons.json");
    let text = format!("{}\n", serde_json::to_string_pretty(&vectors).unwrap());
    if std::env::var_os("QUORATE_UPDATE_VECTORS").is_some() {
        std::fs::write(&path, &text).unwrap();
    }
    assert_eq!(std::fs::read_to_string(&path).unwrap(), text, "tally-comparisons.json has changed: that is a protocol change");
}
