//! Verifies everything that comes in: size → form → certificate → signature → statement → time.
//!
//! Bytes become an [`Admitted`] item or a named error. Later code relies on this and does not check again. The writer decides
//! whether an item is new and continues its feed, because the door has no access to the store.

use std::collections::BTreeSet;
use std::sync::{Arc, PoisonError, RwLock};

use quorate_gossip::store::reason;
use quorate_proto::certificate::VerifiedCertificate;
use quorate_proto::declaration::{DeclarationError, VerifiedDeclaration};
use quorate_proto::entry::VerifiedEntry;
use quorate_proto::source_comparison::VerifiedComparison;
use quorate_proto::verified::{FeedItem, RejectError};
use quorate_proto::wire::FEED_ITEM_BYTES_MAX;
use quorate_proto::{Digest, OperatorId, Timestamp};
use quorate_tally::{Declarations, Policy};

use crate::store::cache::Bounded;
use crate::store::{Admitted, AdmittedComparison};

/// Number of verified certificates that are cached, about 2 KiB each.
const CERTIFICATES_KEPT: usize = 4_096;

/// Largest number of declarations that one signer can log. Each takes about 2 KiB of memory for good, so this bounds what a
/// stolen key can do. A signer who needs more asks for a new key in the policy.
const OF_A_SIGNER_MAX: usize = 16_384;

/// Name of the error about a declaration whose signer the policy does not trust for it.
pub const UNHEARD: &str = "unknown-signer";

/// Name of the error after the last declaration or order that a signer is allowed.
pub(crate) const TOO_MANY: &str = "too-many";

/// Verifies feed items of the operators in the policy.
#[derive(Debug)]
pub struct Door {
    enrolled: RwLock<Arc<BTreeSet<OperatorId>>>,
    admits_comparisons: bool,
    certificates: Bounded<Digest, Arc<VerifiedCertificate>>,
}

/// The reason why an item or a declaration is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{name}: {detail}")]
pub struct Refused {
    /// The name of the error: one of `RejectError::name()` or `DeclarationError::name()`, `oversized`, `future`, [`UNHEARD`].
    pub name: &'static str,
    /// An explanation for people.
    pub detail: String,
}

impl From<RejectError> for Refused {
    fn from(error: RejectError) -> Self {
        Self { name: error.name(), detail: error.to_string() }
    }
}

impl From<DeclarationError> for Refused {
    fn from(error: DeclarationError) -> Self {
        let cause = std::error::Error::source(&error).map_or_else(String::new, |cause| format!(": {cause}"));
        Self { name: error.name(), detail: format!("{error}{cause}") }
    }
}

/// Verifies a declaration: size → form → signature → time → whether the policy trusts the signer for it.
pub fn declaration(envelope: &[u8], policy: &Policy, now: Timestamp) -> Result<VerifiedDeclaration, Refused> {
    let declared = VerifiedDeclaration::verify(envelope)?;
    let said = declared.declaration();
    if declared.is_ahead_of(now) {
        return Err(from_the_future(said.signed_at(), now));
    }
    if !policy.hears(said) {
        return Err(Refused {
            name: UNHEARD,
            detail: format!("the policy does not let {} declare this{}", said.signer(), policy.limit_in_words(said.signer())),
        });
    }
    Ok(declared)
}

/// Refuses a declaration if its signer has too many in the log. A repeated one is not logged again, so it does not count.
pub(crate) fn check_signer_limit(declared: &VerifiedDeclaration, known: &Declarations) -> Result<(), Refused> {
    if known.leaf_of(&declared.digest()).is_none() && known.count_of(&declared.signer()) >= OF_A_SIGNER_MAX {
        let detail = format!("the log has {OF_A_SIGNER_MAX} declarations of this key already: use another key of the policy");
        return Err(Refused { name: TOO_MANY, detail });
    }
    Ok(())
}

fn check_size(item: &FeedItem) -> Result<(), Refused> {
    let got = item.certificate.len() + item.envelope.len();
    if got > FEED_ITEM_BYTES_MAX {
        return Err(Refused { name: "oversized", detail: format!("the item has {got} bytes, the limit is {FEED_ITEM_BYTES_MAX}") });
    }
    Ok(())
}

fn from_the_future(signed_at: Timestamp, now: Timestamp) -> Refused {
    Refused { name: reason::FUTURE, detail: format!("signed at {}, but it is {} here", signed_at.to_minute(), now.to_minute()) }
}

impl Door {
    /// Makes a door for the operators in a policy.
    pub fn new(enrolled: BTreeSet<OperatorId>) -> Self {
        Self { enrolled: RwLock::new(Arc::new(enrolled)), admits_comparisons: false, certificates: Bounded::new(CERTIFICATES_KEPT) }
    }

    /// Sets whether comparisons are taken in. By default they are not.
    pub(crate) fn with_comparisons(self, admits_comparisons: bool) -> Self {
        Self { admits_comparisons, ..self }
    }

    /// Admits these operators from now on, and no others.
    pub(super) fn set_enrolled(&self, enrolled: BTreeSet<OperatorId>) {
        *self.enrolled.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(enrolled);
    }

    pub(super) fn admits_comparisons(&self) -> bool {
        self.admits_comparisons
    }

    /// Verifies a comparison attestation. `now` is the time of this machine.
    pub(super) fn check_comparison(&self, item: FeedItem, now: Timestamp) -> Result<AdmittedComparison, Refused> {
        check_size(&item)?;
        let certificate = self.certificate(&item.certificate)?;
        let comparison = VerifiedComparison::verify(&item.envelope, &certificate)?;
        if comparison.is_ahead_of(now) {
            return Err(from_the_future(comparison.signed_at(), now));
        }
        Ok(AdmittedComparison { certificate, comparison, envelope: item.envelope })
    }

    /// Verifies one item. `now` is the time of this machine.
    pub fn check(&self, item: FeedItem, now: Timestamp) -> Result<Admitted, Refused> {
        self.check_after(None, item, now)
    }

    /// Verifies items, and answers in their order. Blocks, because checking signatures takes a core.
    pub fn check_all(&self, items: Vec<FeedItem>, now: Timestamp) -> Vec<Result<Admitted, Refused>> {
        let mut latest = None;
        let check = |item: FeedItem| {
            let checked = self.check_after(latest.as_ref(), item, now);
            latest = checked.as_ref().ok().map(|admitted| Arc::clone(&admitted.certificate)).or(latest.take());
            checked
        };
        items.into_iter().map(check).collect()
    }

    /// Verifies an item. `latest` is the certificate of the item before, which most items share.
    fn check_after(&self, latest: Option<&Arc<VerifiedCertificate>>, item: FeedItem, now: Timestamp) -> Result<Admitted, Refused> {
        check_size(&item)?;
        let certificate = match latest.filter(|latest| latest.bytes() == item.certificate) {
            Some(latest) => Arc::clone(latest),
            None => self.certificate(&item.certificate)?,
        };
        let entry = VerifiedEntry::verify(&item.envelope, &certificate)?;
        if entry.is_ahead_of(now) {
            return Err(from_the_future(entry.signed_at(), now));
        }
        Ok(Admitted { certificate, entry, envelope: item.envelope })
    }

    /// Verifies a certificate, or finds it in the cache by the digest of its exact bytes.
    fn certificate(&self, bytes: &[u8]) -> Result<Arc<VerifiedCertificate>, RejectError> {
        let digest = Digest::of(bytes);
        let enrolled = Arc::clone(&self.enrolled.read().unwrap_or_else(PoisonError::into_inner));
        // The operator may have been removed since its certificate was cached.
        if let Some(certificate) = self.certificates.get(&digest).filter(|certificate| enrolled.contains(&certificate.operator())) {
            return Ok(certificate);
        }
        let certificate = Arc::new(VerifiedCertificate::verify(bytes, &enrolled).map_err(RejectError::Certificate)?);
        self.certificates.put(digest, Arc::clone(&certificate));
        Ok(certificate)
    }
}
