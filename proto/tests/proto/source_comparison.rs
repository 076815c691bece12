//! Comparison attestations: what is signed, what is refused, and their golden vectors.

use std::collections::BTreeSet;
use std::path::PathBuf;

use proptest::prelude::*;
use quorate_proto::account::{CHANGES_LISTED_MAX, Change, Conclusion, Effect, Predecessor};
use quorate_proto::attested::Attested;
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::VerifiedEntry;
use quorate_proto::result::{RESULT_ENVELOPE_BYTES_MAX, Source, SourceKind};
use quorate_proto::source_comparison::{
    CodeStatus, ComparedFiles, ComparisonFindings, PATH_BYTES_MAX, PATHS_LISTED_MAX, VerifiedComparison,
};
use quorate_proto::track_record::{DEPARTURES_LISTED_MAX, Departure, DepartureKind, Person, TrackRecord, Weight};
use quorate_proto::verified::{FeedItem, RejectError, VerifiedStatement};
use quorate_proto::{ArtifactId, Digest, OperatorId, Timestamp};
use quorate_tests::compared::{findings_by_first_rules as findings, signed};
use quorate_tests::{Member, SIGNED_AT, artifact, identical};
use serde_json::{Value, json};

const COMMIT: &str = "934813e4d421071a1b3db3973c02fe2721359a6e";

fn click() -> ArtifactId {
    artifact("click", "8.1.8", b"click")
}

fn enrolled() -> BTreeSet<OperatorId> {
    [1, 2].map(|seed| Member::new(seed).operator()).into()
}

fn verify(item: &FeedItem) -> Result<VerifiedComparison, RejectError> {
    VerifiedComparison::verify_item(item, &enrolled())
}

fn sign(findings: ComparisonFindings) -> FeedItem {
    signed(&Member::new(1), &click(), findings, SIGNED_AT)
}

fn source() -> Source {
    let source = json!({ "kind": "git", "uri": "https://git.example/click", "commit": COMMIT, "ref": "refs/tags/8.1.8", "foundBy": "tag" });
    serde_json::from_value(source).unwrap()
}

fn with_signal(weight: Weight, kind: DepartureKind) -> ComparisonFindings {
    let mut findings = findings(CodeStatus::Checked);
    findings.account.track_record = Some(TrackRecord::of(Some("8.1.7".to_owned()), vec![Departure::new(weight, kind)]));
    findings
}

/// Returns findings with a commit, a checksum, a risk signal and files of two kinds.
fn detailed() -> ComparisonFindings {
    let mut findings = with_signal(Weight::Notable, DepartureKind::NewCommitter);
    findings.source = Some(source());
    findings.account.commit = Some(COMMIT.to_owned());
    findings.checksums.insert(format!("sha512:{}", "ab".repeat(64)));
    findings.files.add("sample/bundle.js", CodeStatus::Unchecked);
    findings
}

/// Returns a signed comparison with one member of its statement replaced.
fn edited(pointer: &str, value: Value) -> FeedItem {
    let item = sign(detailed());
    let envelope = Envelope::parse(&item.envelope, RESULT_ENVELOPE_BYTES_MAX).unwrap();
    let mut statement: Value = serde_json::from_slice(envelope.payload()).unwrap();
    *statement.pointer_mut(pointer).unwrap() = value;
    // The members of a `Value` are sorted only without a feature of serde_json, and the vectors must not depend on that.
    statement.sort_all_objects();
    FeedItem { envelope: Envelope::sign(statement.to_string().into_bytes(), Member::new(1).key()).bytes().to_vec(), ..item }
}

/// Returns items that are no valid comparisons, each with a description and the name of its error.
fn refused() -> Vec<(&'static str, FeedItem, &'static str)> {
    let item = sign(detailed());
    let files = |member: &str, value: Value| edited(&format!("/predicate/findings/files/{member}"), value);
    let checksums = |value: Value| edited("/predicate/findings/checksums", value);
    let too_many = json!({ "count": 99, "paths": vec!["a"; PATHS_LISTED_MAX + 1] });
    let claimed = FeedItem { certificate: Member::new(2).certifies(&Member::new(1)), ..item.clone() };
    vec![
        ("a rebuild result", Member::new(1).says(&click(), identical(&click())), "malformed-statement"),
        ("an operator that is not enrolled", signed(&Member::new(3), &click(), detailed(), SIGNED_AT), "unknown-operator"),
        ("the certificate of another node", FeedItem { certificate: Member::new(2).certificate().to_vec(), ..item }, "bad-signature"),
        ("another operator's certificate for the same node", claimed, "foreign-operator"),
        ("the name of another node", edited("/predicate/node", json!(Member::new(2).node())), "bad-signature"),
        ("a time after the certificate's end", signed(&Member::new(1), &click(), detailed(), SIGNED_AT + 86_401), "expired-certificate"),
        ("a fraction of a second", edited("/predicate/signedAt", json!("2026-01-15T00:00:00.5Z")), "contradiction"),
        ("no subject", edited("/subject", json!([])), "contradiction"),
        ("a subject that is no file name", edited("/subject/0/name", json!("../click.whl")), "contradiction"),
        ("no version", edited("/predicate/package", json!("pkg:pypi/click")), "contradiction"),
        ("a commit that is no object id", edited("/predicate/findings/source/commit", json!("main")), "contradiction"),
        ("a status that is better than that of a file", files("status", json!("checked")), "contradiction"),
        ("an unknown status", files("status", json!("fine")), "malformed-statement"),
        ("more paths than files", files("unchecked/count", json!(0)), "contradiction"),
        ("too many paths", files("checked", too_many), "contradiction"),
        ("a path that is too long", files("checked/paths/0", json!("a".repeat(PATH_BYTES_MAX + 1))), "contradiction"),
        ("too many checksums", checksums(json!(["a:1", "a:2", "a:3", "a:4", "a:5"])), "contradiction"),
        ("a checksum that is too long", checksums(json!(["a".repeat(161)])), "contradiction"),
    ]
}

#[test]
fn a_signed_comparison_keeps_its_file_its_signer_and_its_findings() {
    let item = sign(detailed());
    let comparison = verify(&item).unwrap();
    assert_eq!((comparison.artifact(), comparison.findings()), (&click(), &detailed()));
    assert_eq!((comparison.operator(), comparison.node()), (Member::new(1).operator(), Member::new(1).node()));
    assert_eq!(comparison.digest(), Digest::of(&item.envelope));
    assert!(!comparison.is_ahead_of(Timestamp::from_unix_seconds(SIGNED_AT - 600)));
    assert!(comparison.is_ahead_of(Timestamp::from_unix_seconds(SIGNED_AT - 601)));
}

#[test]
fn each_invalid_comparison_is_refused_by_name() {
    for (what, item, error) in refused() {
        assert_eq!(verify(&item).map_err(|error| error.name()).err(), Some(error), "{what}");
    }
    assert!(verify(&edited("/predicate/builder/name", json!("another"))).is_ok(), "editing alone must not invalidate a statement");
}

#[test]
fn a_comparison_is_neither_a_feed_entry_nor_a_rebuild_result() {
    let item = sign(detailed());
    assert_eq!(VerifiedEntry::verify_item(&item, &enrolled()).unwrap_err().name(), "malformed-statement");
    assert_eq!(VerifiedStatement::verify_item(&item, &enrolled()).unwrap_err().name(), "malformed-statement");
}

#[test]
fn only_confirmed_code_without_an_objection_is_checked() {
    let concluded = |conclusion| {
        let mut findings = findings(CodeStatus::Checked);
        findings.account.conclusion = conclusion;
        findings
    };
    let mut unexplained_file = findings(CodeStatus::Checked);
    unexplained_file.files.add("evil.py", CodeStatus::Unexplained);
    let cases = [
        (findings(CodeStatus::Checked), true, false),
        (findings(CodeStatus::Unchecked), false, false),
        (unexplained_file, false, true),
        (concluded(Conclusion::NoCommit), false, true),
        (concluded(Conclusion::OtherRepository), false, true),
        (concluded(Conclusion::UnexplainedCode), false, true),
        (concluded(Conclusion::TooDifferent), false, true),
        (with_signal(Weight::Notable, DepartureKind::InstallScript), true, false),
        (with_signal(Weight::Downgraded, DepartureKind::NoTag), false, true),
    ];
    for (findings, is_checked, is_flagged) in cases {
        assert_eq!((findings.is_checked(), findings.is_flagged()), (is_checked, is_flagged), "{findings:?}");
    }
}

#[test]
fn files_beyond_the_limits_are_counted_and_not_named() {
    let mut files = ComparedFiles::new(CodeStatus::Checked);
    files.add(&"a".repeat(PATH_BYTES_MAX + 1), CodeStatus::Unchecked);
    for number in 0..100 {
        files.add(&number.to_string(), CodeStatus::Checked);
    }
    assert_eq!((files.checked.count, files.checked.paths.len()), (100, PATHS_LISTED_MAX));
    assert_eq!((files.status, files.unchecked.count, files.unchecked.paths.len()), (CodeStatus::Unchecked, 1, 0));
}

#[test]
fn committers_and_evidence_files_are_not_signed() {
    let mut findings = detailed();
    findings.account.report = Some(Digest::of(b"report"));
    findings.account.track_record.as_mut().unwrap().people.push(Person::named("Ada", true));
    assert_eq!(verify(&sign(findings)).unwrap().findings(), &detailed());
}

/// Returns findings that have `text` wherever a publisher or a registry chooses one.
fn filled_with(text: &str, status: CodeStatus) -> ComparisonFindings {
    let some = || Some(text.to_owned());
    let mut findings = findings(status);
    text.clone_into(&mut findings.registry.url);
    findings.source = Some(Source { uri: text.to_owned(), reference: some(), directory: some(), evidence: some(), ..source() });
    for _ in 0..PATHS_LISTED_MAX {
        findings.files.add(&text.chars().take(PATH_BYTES_MAX).collect::<String>(), status);
    }
    let digest = Digest::of(b"file");
    let mut departure = Departure::new(Weight::Notable, DepartureKind::InstallScript).in_commit(text, true);
    departure.subject = some();
    let mut record = TrackRecord::of(some(), Vec::new());
    record.departures = vec![departure; DEPARTURES_LISTED_MAX];
    let account = &mut findings.account;
    account.repository = some();
    account.named_repository = some();
    account.commit = some();
    account.predecessor =
        Some(Predecessor { version: text.to_owned(), digest, commit: text.to_owned(), releases_with_commit: 1, control: None });
    account.changes = vec![Change { effect: Effect::Data, member: text.to_owned(), field: some(), published: digest }; CHANGES_LISTED_MAX];
    account.attested = Some(Attested::dropped(text));
    account.track_record = Some(record);
    findings
}

#[test]
fn a_source_that_readers_would_refuse_is_shortened() {
    let mut findings = detailed();
    findings.source = Some(Source { evidence: Some("a".repeat(1001)), ..source() });
    assert_eq!(verify(&sign(findings)).unwrap().findings().source.as_ref().unwrap().commit.as_deref(), Some(COMMIT));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, ..ProptestConfig::default() })]

    #[test]
    fn an_envelope_fits_and_keeps_its_answer_however_long_the_publishers_texts_are(
        character in prop::sample::select(vec!['a', '"', '\u{1}', '\u{1f600}']),
        length in prop_oneof![0..400_usize, 400..2000_usize, 9000..9100_usize],
        status in prop::sample::select(vec![CodeStatus::Checked, CodeStatus::Unchecked, CodeStatus::Unexplained]),
    ) {
        let found = filled_with(&character.to_string().repeat(length), status);
        let comparison = verify(&sign(found.clone())).unwrap();
        let kept = comparison.findings();
        let counts = |files: &ComparedFiles| (files.status, files.checked.count, files.unchecked.count, files.unexplained.count);
        prop_assert_eq!(counts(&kept.files), counts(&found.files));
        prop_assert_eq!((kept.is_checked(), kept.is_flagged()), (found.is_checked(), found.is_flagged()));
        prop_assert_eq!(kept.account.track_record.as_ref().unwrap().departures[0].kind, DepartureKind::InstallScript);
        prop_assert_eq!(kept.source.as_ref().map(|source| (source.kind, source.commit.as_deref())), Some((SourceKind::Git, Some(COMMIT))));
    }
}

fn vector(what: &str, item: &FeedItem) -> Value {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    let outcome = match verify(item) {
        Ok(one) => json!({ "digest": one.digest(), "checked": one.findings().is_checked(), "flagged": one.findings().is_flagged() }),
        Err(error) => json!({ "error": error.name() }),
    };
    let certificate = text(&item.certificate);
    let payload = text(Envelope::parse(&item.envelope, RESULT_ENVELOPE_BYTES_MAX).unwrap().payload());
    json!({ "what": what, "certificate": certificate, "envelope": text(&item.envelope), "payload": payload, "outcome": outcome })
}

#[test]
fn only_a_comparison_by_the_current_rules_and_with_a_commit_is_conclusive() {
    let current = quorate_tests::compared::findings(CodeStatus::Checked);
    let (mut earlier, mut without_commit) = (current.clone(), current.clone());
    earlier.rules = None;
    without_commit.account.commit = None;
    assert_eq!([current, earlier, without_commit].map(|findings| findings.is_conclusive()), [true, false, false]);
}

#[test]
fn vectors() {
    let valid = [
        ("checked code", findings(CodeStatus::Checked)),
        ("unchecked code, with a commit, a checksum and a risk signal", detailed()),
        ("unexplained code", findings(CodeStatus::Unexplained)),
        ("a trust downgrade", with_signal(Weight::Downgraded, DepartureKind::NoTag)),
    ];
    let valid = valid.into_iter().map(|(what, findings)| vector(what, &sign(findings)));
    let mut rows: Vec<_> = valid.chain(refused().iter().map(|(what, item, _)| vector(what, item))).collect();
    rows.push(vector("checked code, by version 2 of the rules", &sign(quorate_tests::compared::findings(CodeStatus::Checked))));
    let description = "enrolled operators, a certificate and an envelope in; the comparison's answer or the name of the error out";
    let mut vectors = json!({ "description": description, "enrolled": enrolled(), "vectors": rows });
    vectors.sort_all_objects();
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../tests/vectors/statement-comparisons.json");
    let text = format!("{}\n", serde_json::to_string_pretty(&vectors).unwrap());
    if std::env::var_os("QUORATE_UPDATE_VECTORS").is_some() {
        std::fs::write(&path, &text).unwrap();
    }
    assert_eq!(std::fs::read_to_string(&path).unwrap(), text, "statement-comparisons.json has changed: that is a protocol change");
}
