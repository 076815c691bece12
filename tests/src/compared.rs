//! Comparison attestations for tests.

use quorate_proto::account::{Account, Conclusion};
use quorate_proto::result::{Builder, RegistryView};
use quorate_proto::source_comparison::{CodeStatus, ComparedFiles, ComparisonFindings, ComparisonSigner};
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Timestamp};

use crate::{Member, SIGNED_AT};

/// The upload time in [`findings`]: an hour before [`SIGNED_AT`].
pub const UPLOADED_AT: i64 = SIGNED_AT - 3600;

/// Returns the findings about a package that has a commit, and whose only code file has this status.
pub fn findings(status: CodeStatus) -> ComparisonFindings {
    let registry = RegistryView {
        url: "https://registry.example/files/sample".to_owned(),
        size_bytes: 98_188,
        index_checksum: None,
        published_at: Some(Timestamp::from_unix_seconds(UPLOADED_AT)),
        observed_at: Timestamp::from_unix_seconds(SIGNED_AT),
    };
    let conclusion = if status == CodeStatus::Unexplained { Conclusion::UnexplainedCode } else { Conclusion::NoObjection };
    let mut files = ComparedFiles::new(CodeStatus::Checked);
    files.add("sample/main.py", status);
    ComparisonFindings::new(registry, Account { conclusion, commit: Some("1".repeat(40)), ..Account::default() }, files)
}

/// Returns findings as version 1 of the rules made them, without a commit. The test vectors of that version must not change.
pub fn findings_by_first_rules(status: CodeStatus) -> ComparisonFindings {
    let mut findings = findings(status);
    findings.rules = None;
    findings.account.commit = None;
    findings
}

/// Signs findings as `node`, at a time in Unix seconds.
pub fn signed(node: &Member, artifact: &ArtifactId, findings: ComparisonFindings, signed_at: i64) -> FeedItem {
    let builder = Builder { name: "quorate-node".to_owned(), version: "0.1.0".to_owned() };
    let signer = ComparisonSigner::new(node.key(), node.operator(), &builder, Timestamp::from_unix_seconds(signed_at));
    FeedItem { certificate: node.certificate().to_vec(), envelope: signer.sign(artifact, findings).bytes().to_vec() }
}
