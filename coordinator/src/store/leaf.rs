//! The kinds of log entries ("leaves"). A leaf is the exact bytes of an envelope or of an outside result, or [`POLICY_MAGIC`] and the
//! exact bytes of a policy.
//!
//! `docs/spec/storage.md`, section "Leaves".

use std::collections::BTreeSet;

use quorate_proto::certificate::{CERTIFICATE_BYTES_MAX, NodeCertificate, VerifiedCertificate};
use quorate_proto::commitment::Commitment;
use quorate_proto::declaration::{Declaration, DeclarationError};
use quorate_proto::drill::{Drill, DrillError};
use quorate_proto::dsse::{DsseError, Envelope};
use quorate_proto::entry::{EntryStatement, VerifiedEntry, VerifiedSignature};
use quorate_proto::format::FormatError;
use quorate_proto::outside::{OutsideError, OutsideResult};
use quorate_proto::result::RebuildResult;
use quorate_proto::source_comparison::ComparisonAttestation;
use quorate_proto::statement::{Predicate, Statement, StatementError, predicate_type};
use quorate_proto::verified::RejectError;
use quorate_proto::witness_check::WitnessCheck;
use quorate_proto::{Digest, NodeId};
use quorate_tally::{Verdict, VerdictSummary};
use quorate_tlog::bundle::ENTRY_BYTES_MAX;

use super::formats::{POLICY, split_version};

pub use quorate_proto::network::POLICY_MAGIC;

/// Largest policy that fits a leaf, in bytes.
pub const POLICY_LEAF_BYTES_MAX: usize = ENTRY_BYTES_MAX - POLICY_MAGIC.len();

/// A leaf by its kind.
#[derive(Clone, Debug)]
pub(crate) enum Leaf {
    /// A node's result. Its signature is not checked here: that takes the certificate, which stands earlier in the log.
    Result(NodeId),
    /// A node's commitment to a result, not yet verified.
    Commitment(NodeId),
    /// A node's check of another operator's build witness, not yet verified.
    Check(NodeId),
    /// A node's comparison attestation, not yet verified.
    Comparison(NodeId),
    /// A node's certificate.
    Certificate(Box<VerifiedCertificate>),
    /// A verdict.
    Verdict(Box<Statement<VerdictSummary>>),
    /// A policy.
    Policy(Digest),
    /// A step of a drill, not yet verified.
    Drill,
    /// A declaration, not yet verified.
    Declaration,
    /// An outside result, not yet verified.
    Outside,
}

/// A leaf that this release would not have logged. Fatal: the log is damaged, foreign, or of a later release.
#[derive(Debug, thiserror::Error)]
pub enum LeafError {
    /// Not an envelope.
    #[error("log entry is not a signed envelope")]
    Envelope(#[source] DsseError),
    /// Not a statement.
    #[error("log entry is not a valid statement")]
    Statement(#[source] StatementError),
    /// A certificate that does not hold.
    #[error("log entry is not a valid certificate")]
    Certificate(#[source] quorate_proto::certificate::CertificateError),
    /// An entry of a feed, or a comparison, that does not hold.
    #[error("log entry is not a valid attestation of a node")]
    Entry(#[source] RejectError),
    /// A step of a drill that does not hold.
    #[error("log entry is not a valid step of a drill")]
    Drill(#[source] DrillError),
    /// A declaration that does not hold.
    #[error("log entry is not a valid declaration")]
    Declaration(#[source] DeclarationError),
    /// An outside result that does not hold.
    #[error("log entry is not a valid outside result")]
    Outside(#[source] OutsideError),
    /// A policy of a later release.
    #[error("log entry is not a policy that this release reads")]
    Policy(#[source] FormatError),
    /// A kind that only later releases know.
    #[error("log entry has the unknown type `{0}`: run the newer release that wrote it")]
    Kind(String),
    /// An entry whose node has no certificate before it, or that does not fit its feed.
    #[error("log entry of node {0} does not follow from the entries before it")]
    OutOfPlace(NodeId),
}

impl Leaf {
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, LeafError> {
        if bytes.starts_with(POLICY.name.as_bytes()) {
            let (_, policy) = split_version(&POLICY, bytes).map_err(LeafError::Policy)?;
            return Ok(Self::Policy(Digest::of(policy)));
        }
        if OutsideResult::is_meant(bytes) {
            return Ok(Self::Outside);
        }
        let envelope = Envelope::parse(bytes, ENTRY_BYTES_MAX).map_err(LeafError::Envelope)?;
        let payload = envelope.payload();
        let kind = predicate_type(payload).map_err(LeafError::Statement)?;
        if kind == RebuildResult::TYPE {
            unverified_entry(bytes).map(|entry| Self::Result(entry.position().node))
        } else if kind == Commitment::TYPE {
            unverified_entry(bytes).map(|entry| Self::Commitment(entry.position().node))
        } else if kind == WitnessCheck::TYPE {
            unverified_entry(bytes).map(|entry| Self::Check(entry.position().node))
        } else if kind == ComparisonAttestation::TYPE {
            let statement = Statement::<ComparisonAttestation>::parse(payload).map_err(LeafError::Statement)?;
            Ok(Self::Comparison(statement.predicate.node))
        } else if kind == NodeCertificate::TYPE {
            certificate(bytes).map(Box::new).map(Self::Certificate)
        } else if kind == VerdictSummary::TYPE {
            Statement::parse(payload).map(Box::new).map(Self::Verdict).map_err(LeafError::Statement)
        } else if kind == Drill::TYPE {
            Statement::<Drill>::parse(payload).map(|_| Self::Drill).map_err(LeafError::Statement)
        } else if Declaration::is_type(&kind) {
            Declaration::parse(payload).map(|_| Self::Declaration).map_err(LeafError::Statement)
        } else {
            Err(LeafError::Kind(kind.chars().take(100).collect()))
        }
    }
}

/// Reads a certificate from the log. Its operator was enrolled when it was logged; the tally decides whether it still is.
pub(crate) fn certificate(bytes: &[u8]) -> Result<VerifiedCertificate, LeafError> {
    let envelope = Envelope::parse(bytes, CERTIFICATE_BYTES_MAX).map_err(LeafError::Envelope)?;
    let statement = Statement::<NodeCertificate>::parse(envelope.payload()).map_err(LeafError::Statement)?;
    let operator = BTreeSet::from([statement.predicate.operator]);
    VerifiedCertificate::verify(bytes, &operator).map_err(LeafError::Certificate)
}

/// Reads an entry of a feed from the log, without checking its signature.
pub(crate) fn unverified_entry(bytes: &[u8]) -> Result<EntryStatement, LeafError> {
    let envelope = Envelope::parse(bytes, ENTRY_BYTES_MAX).map_err(LeafError::Envelope)?;
    EntryStatement::parse(envelope.payload()).map_err(LeafError::Statement)
}

/// Reads and verifies an entry of a feed from the log.
pub(crate) fn entry(bytes: &[u8], certificate: &VerifiedCertificate, known: Option<VerifiedSignature>) -> Result<VerifiedEntry, LeafError> {
    VerifiedEntry::verify_again(bytes, certificate, known).map_err(LeafError::Entry)
}

/// A verdict from the log.
pub(crate) fn verdict(bytes: &[u8]) -> Result<Statement<VerdictSummary>, LeafError> {
    let envelope = Envelope::parse(bytes, ENTRY_BYTES_MAX).map_err(LeafError::Envelope)?;
    Statement::parse(envelope.payload()).map_err(LeafError::Statement)
}

/// Hash of a verdict without its time. Two verdicts with one hash say the same.
pub(crate) fn content_of(verdict: &Verdict) -> Digest {
    let timeless = Verdict { as_of: None, ..verdict.clone() };
    Digest::of(&serde_json::to_vec(&timeless).expect("a verdict holds nothing that JSON cannot say"))
}
