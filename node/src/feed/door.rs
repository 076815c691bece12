//! Verifies feed items that arrive, the own ones included. Each certificate is verified once.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_gossip::store::reason;
use quorate_proto::certificate::{CertificateError, KnownCertificates, VerifiedCertificate};
use quorate_proto::dsse::DsseError;
use quorate_proto::entry::VerifiedEntry;
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::verified::{FeedItem, RejectError};
use quorate_proto::wire::FEED_ITEM_BYTES_MAX;
use quorate_proto::{OperatorId, Timestamp};

/// Number of certificates that are remembered. When it is reached, all are forgotten, and the next items cost one more
/// signature check each.
const CERTIFICATES_MAX: usize = 4096;

/// An item that does not count.
#[derive(Debug, thiserror::Error)]
pub enum DoorError {
    /// The item is larger than any that a peer takes.
    #[error("item of {got} bytes, limit {FEED_ITEM_BYTES_MAX}")]
    TooLarge {
        /// Bytes given.
        got: usize,
    },
    /// The certificate, the signature or the statement is at fault.
    #[error(transparent)]
    Item(#[from] RejectError),
    /// The statement says that it was signed later than now.
    #[error("signed in the future")]
    Future,
}

impl DoorError {
    /// A short stable name, for counters and for the wire.
    pub fn name(&self) -> &'static str {
        match self {
            Self::TooLarge { .. } => "oversized",
            Self::Item(error) => error.name(),
            Self::Future => reason::FUTURE,
        }
    }

    /// Whether the same statement would count under another certificate, or at another time.
    pub fn is_about_certificate(&self) -> bool {
        let Self::Item(error) = self else { return matches!(self, Self::Future) };
        match error {
            RejectError::Certificate(_) | RejectError::ExpiredCertificate { .. } | RejectError::ForeignOperator(_) => true,
            RejectError::Envelope(error) => matches!(error, DsseError::Signature | DsseError::KeyId { .. }),
            RejectError::Statement(_) | RejectError::ForeignFeed(_) | RejectError::BrokenChain(_) => false,
        }
    }
}

/// Verifies items of enrolled operators.
#[derive(Debug)]
pub(super) struct Door {
    admitted: Mutex<Admitted>,
}

#[derive(Debug)]
struct Admitted {
    enrolled: BTreeSet<OperatorId>,
    certificates: KnownCertificates,
}

impl Admitted {
    fn new(enrolled: BTreeSet<OperatorId>) -> Self {
        Self { enrolled, certificates: KnownCertificates::new(CERTIFICATES_MAX) }
    }

    fn verify(&mut self, certificate: &[u8]) -> Result<Arc<VerifiedCertificate>, CertificateError> {
        self.certificates.verify(certificate, &self.enrolled)
    }
}

impl Door {
    pub(super) fn new(enrolled: BTreeSet<OperatorId>) -> Self {
        Self { admitted: Mutex::new(Admitted::new(enrolled)) }
    }

    pub(super) fn enrolled(&self) -> BTreeSet<OperatorId> {
        self.admitted().enrolled.clone()
    }

    /// Replaces the operators, and forgets all certificates.
    pub(super) fn enrol(&self, enrolled: BTreeSet<OperatorId>) {
        *self.admitted() = Admitted::new(enrolled);
    }

    fn admitted(&self) -> MutexGuard<'_, Admitted> {
        self.admitted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Verifies a comparison attestation.
    pub(super) fn verify_comparison(&self, item: &FeedItem) -> Result<VerifiedComparison, RejectError> {
        let certificate = self.admitted().verify(&item.certificate).map_err(RejectError::Certificate)?;
        VerifiedComparison::verify(&item.envelope, &certificate)
    }

    /// Returns the entry if it counts.
    pub(super) fn verify(&self, item: &FeedItem, now: Timestamp) -> Result<VerifiedEntry, DoorError> {
        let got = item.certificate.len().saturating_add(item.envelope.len());
        if got > FEED_ITEM_BYTES_MAX {
            return Err(DoorError::TooLarge { got });
        }
        let certificate = self.admitted().verify(&item.certificate);
        let certificate = certificate.map_err(RejectError::Certificate)?;
        let entry = VerifiedEntry::verify(&item.envelope, &certificate)?;
        if entry.is_ahead_of(now) {
            return Err(DoorError::Future);
        }
        Ok(entry)
    }
}
