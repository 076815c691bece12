//! Comparison attestations: no panic, accepted ones survive a round trip, and whatever a node signs is accepted with the same answer.

use quorate_proto::SecretKey;
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::EntryStatement;
use quorate_proto::result::{Builder, RESULT_ENVELOPE_BYTES_MAX};
use quorate_proto::source_comparison::{CodeStatus, ComparisonAttestation, ComparisonSigner};
use quorate_proto::statement::Statement;

pub(super) fn run(bytes: &[u8]) {
    let Ok(statement) = Statement::<ComparisonAttestation>::parse(bytes) else { return };
    assert_eq!(Statement::<ComparisonAttestation>::parse(&statement.to_payload()).as_ref(), Ok(&statement));
    assert!(EntryStatement::parse(bytes).is_err());
    let ComparisonAttestation { findings, operator, signed_at, .. } = &statement.predicate;
    if findings.is_checked() {
        assert!(findings.files.unchecked.is_empty() && findings.files.unexplained.is_empty());
    }
    // The parser's limit for the envelope does not apply to a bare payload.
    if bytes.len() > RESULT_ENVELOPE_BYTES_MAX / 4 {
        return;
    }
    let mut padded = findings.clone();
    padded.registry.url = "a".repeat(RESULT_ENVELOPE_BYTES_MAX);
    padded.files.add(&String::from_utf8_lossy(bytes), CodeStatus::Checked);
    let key = SecretKey::from_seed(&[1; 32]);
    let builder = Builder { name: "fuzz".to_owned(), version: "1".to_owned() };
    let signed = ComparisonSigner::new(&key, *operator, &builder, *signed_at).sign(&statement.artifact(), padded);
    let envelope = Envelope::parse(signed.bytes(), RESULT_ENVELOPE_BYTES_MAX).expect("a signed comparison fits");
    let again = Statement::<ComparisonAttestation>::parse(envelope.payload()).expect("a signed comparison is valid").predicate.findings;
    assert_eq!((again.is_checked(), again.is_flagged()), (findings.is_checked(), findings.is_flagged()));
}
