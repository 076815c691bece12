//! Verifies feed entries: untrusted bytes become a [`Verified`] value or a named [`RejectError`].
//!
//! Order of the checks: size, form, certificate, signature, statement, agreement between them. Code behind this module
//! does not check again, and the tally accepts only a [`VerifiedStatement`] as a vote. Readers that do not know the
//! kind of an entry use [`VerifiedEntry`](crate::entry::VerifiedEntry).

use std::collections::BTreeSet;
use std::time::Duration;

use crate::certificate::{CertificateError, VerifiedCertificate};
use crate::dsse::{DsseError, Envelope};
use crate::position::{FeedPosition, FeedPredicate, Signing};
use crate::result::{RESULT_ENVELOPE_BYTES_MAX, RebuildResult};
use crate::statement::{Statement, StatementError};
use crate::{ArtifactId, Digest, NodeId, OperatorId, Timestamp};

pub use crate::position::FeedItem;

/// How far ahead of the receiver's clock an entry may be signed and still be accepted.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_mins(10);

/// A feed entry that a certified node of an enrolled operator signed. Only [`verify`](Self::verify) and
/// [`VerifiedEntry`](crate::entry::VerifiedEntry), which does the same checks, build one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified<P: FeedPredicate> {
    statement: Statement<P>,
    about: P::About,
    digest: Digest,
    log_index: Option<u64>,
}

/// A verified rebuild result: the only kind of entry that the tally counts as a vote.
pub type VerifiedStatement = Verified<RebuildResult>;

/// The reason why a feed item was rejected.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum RejectError {
    /// The certificate was rejected.
    #[error("the node's certificate was rejected")]
    Certificate(#[source] CertificateError),
    /// The envelope is malformed, too large, or not signed by the certified node.
    #[error("the envelope was rejected")]
    Envelope(#[source] DsseError),
    /// The payload is not a valid statement of a feed entry.
    #[error("the statement was rejected")]
    Statement(#[source] StatementError),
    /// Signed outside of the certificate's validity.
    #[error("signed at {}, but the node's certificate is not valid then (it ends at {})", signed_at.to_minute(), not_after.to_minute())]
    ExpiredCertificate {
        /// The time of signing, by the node's own clock.
        signed_at: Timestamp,
        /// The certificate's end.
        not_after: Timestamp,
    },
    /// The feed position names another node than the one that signed.
    #[error("feed position names node {0}, which did not sign this")]
    ForeignFeed(NodeId),
    /// The entry names another operator than the certificate.
    #[error("the entry names operator {0}, but another operator signed the certificate")]
    ForeignOperator(OperatorId),
    /// Sequence 0 has a predecessor, or a later one has none.
    #[error("sequence number {0} contradicts `previous`: the first entry has none, every later one has one")]
    BrokenChain(u64),
}

impl RejectError {
    /// Every [`Self::name`], for counters that start at 0.
    pub const NAMES: [&'static str; 11] = [
        "oversized",
        "malformed-envelope",
        "bad-signature",
        "malformed-statement",
        "contradiction",
        "unknown-operator",
        "bad-certificate",
        "expired-certificate",
        "foreign-feed",
        "foreign-operator",
        "broken-chain",
    ];

    /// A short stable name, for counters and for the wire.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Certificate(CertificateError::UnknownOperator(_)) => "unknown-operator",
            Self::Certificate(_) => "bad-certificate",
            Self::Envelope(error) => error.name(),
            Self::Statement(error) => error.name(),
            Self::ExpiredCertificate { .. } => "expired-certificate",
            Self::ForeignFeed(_) => "foreign-feed",
            Self::ForeignOperator(_) => "foreign-operator",
            Self::BrokenChain(_) => "broken-chain",
        }
    }
}

/// Checks size, form and signature of an envelope.
pub(crate) fn open(envelope: &[u8], certificate: &VerifiedCertificate) -> Result<Envelope, RejectError> {
    let envelope = Envelope::parse(envelope, RESULT_ENVELOPE_BYTES_MAX).map_err(RejectError::Envelope)?;
    envelope.verify(&certificate.node()).map_err(RejectError::Envelope)?;
    Ok(envelope)
}

impl<P: FeedPredicate> Verified<P> {
    /// Verifies an item whose certificate was not seen before.
    pub fn verify_item(item: &FeedItem, enrolled: &BTreeSet<OperatorId>) -> Result<Self, RejectError> {
        let certificate = VerifiedCertificate::verify(&item.certificate, enrolled).map_err(RejectError::Certificate)?;
        Self::verify(&item.envelope, &certificate)
    }

    /// Verifies an envelope of a node whose certificate is known.
    pub fn verify(envelope: &[u8], certificate: &VerifiedCertificate) -> Result<Self, RejectError> {
        let envelope = open(envelope, certificate)?;
        let statement = Statement::parse(envelope.payload()).map_err(RejectError::Statement)?;
        Self::of(statement, envelope.digest(), certificate)
    }

    /// Checks a statement against the certificate. The caller has verified the signature of its envelope.
    pub(crate) fn of(statement: Statement<P>, digest: Digest, certificate: &VerifiedCertificate) -> Result<Self, RejectError> {
        check_certified(statement.predicate.signing(), certificate)?;
        Ok(Self { about: P::about(&statement), statement, digest, log_index: None })
    }

    /// The operator that is responsible for the node.
    pub fn operator(&self) -> OperatorId {
        self.predicate().signing().operator
    }

    /// The node that signed the entry.
    pub fn node(&self) -> NodeId {
        self.position().node
    }

    /// The position in the node's feed.
    pub fn position(&self) -> FeedPosition {
        self.predicate().signing().position
    }

    /// The time of signing, by the node's own clock.
    pub fn signed_at(&self) -> Timestamp {
        self.predicate().signing().signed_at
    }

    /// Whether the entry was signed further in the future than clocks may differ. A receiver at `now` refuses such
    /// an entry; one that was accepted earlier stays valid.
    pub fn is_ahead_of(&self, now: Timestamp) -> bool {
        self.signed_at() > now.plus(CLOCK_SKEW_MAX)
    }

    /// SHA-256 of the envelope.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    pub(crate) fn predicate(&self) -> &P {
        &self.statement.predicate
    }

    pub(crate) fn about(&self) -> &P::About {
        &self.about
    }
}

impl Verified<RebuildResult> {
    /// The artifact that was rebuilt.
    pub fn artifact(&self) -> &ArtifactId {
        self.about()
    }

    /// The result.
    pub fn result(&self) -> &RebuildResult {
        self.predicate()
    }

    /// The result with its index in the log. The caller must have read that log, or verified a proof of inclusion.
    #[must_use]
    pub fn logged_at(self, index: u64) -> Self {
        Self { log_index: Some(index), ..self }
    }

    /// The index in the log, if it is known. It shows which operators were members when the result was logged.
    pub fn log_index(&self) -> Option<u64> {
        self.log_index
    }
}

/// Compares what an entry claims about its signer with the certificate that came with it.
fn check_certified(signing: Signing, certificate: &VerifiedCertificate) -> Result<(), RejectError> {
    let Signing { operator, position, signed_at } = signing;
    // Otherwise a node could publish entries in the name of another node.
    if position.node != certificate.node() {
        return Err(RejectError::ForeignFeed(position.node));
    }
    // Otherwise another operator could certify the same node key, and claim its results.
    if operator != certificate.operator() {
        return Err(RejectError::ForeignOperator(operator));
    }
    if (position.sequence == 0) != position.previous.is_none() {
        return Err(RejectError::BrokenChain(position.sequence));
    }
    if !certificate.covers(signed_at) {
        return Err(RejectError::ExpiredCertificate { signed_at, not_after: certificate.not_after() });
    }
    Ok(())
}
