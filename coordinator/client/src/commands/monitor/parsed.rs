//! Parses log entries and verifies their signatures, each entry by itself. This takes most of an audit's time, so all
//! processors share it.
//!
//! Only the parsed content is kept. Keeping the texts of a whole batch takes as long as parsing them.

use std::collections::HashMap;
use std::num::NonZero;
use std::sync::{Arc, LazyLock};
use std::thread;

use quorate_proto::Digest;
use quorate_proto::certificate::VerifiedCertificate;
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::VerifiedEntry;
use quorate_proto::source_comparison::{ComparisonAttestation, VerifiedComparison};
use quorate_proto::statement::{Predicate as _, Statement, StatementError, predicate_type};
use quorate_proto::verified::RejectError;
use quorate_tally::VerdictSummary;
use quorate_tlog::bundle::ENTRY_BYTES_MAX;
use quorate_tlog::{Entry, Hash};

/// Number of processors. Cached because the system reads files to answer.
static PROCESSORS: LazyLock<usize> = LazyLock::new(|| thread::available_parallelism().map_or(1, NonZero::get));

/// The current certificate of each node, by the key id that its envelopes name.
pub(super) type Certificates = HashMap<Digest, Arc<VerifiedCertificate>>;

/// A log entry, parsed.
pub(super) struct ParsedEntry<'e> {
    pub(super) bytes: &'e [u8],
    /// Its leaf hash.
    pub(super) hash: Hash,
    pub(super) content: Content,
}

/// Content of a log entry.
pub(super) enum Content {
    /// An entry signed by a known node, or an invalid one in its name.
    NodeEntry(NodeEntry),
    /// A comparison attestation in the name of a known node. No verdict depends on it, so only its validity is kept.
    Comparison { key_id: Digest, certificate: Arc<VerifiedCertificate>, verified: Result<(), RejectError> },
    /// A verdict of the coordinator.
    Verdict(Result<Box<VerdictSummary>, StatementError>),
    /// Anything else: a policy, certificate, declaration or drill, or an entry of an unknown node.
    Other,
}

/// An entry in the name of a known node.
pub(super) struct NodeEntry {
    pub(super) key_id: Digest,
    /// The certificate that it was verified with.
    pub(super) certificate: Arc<VerifiedCertificate>,
    pub(super) entry: Result<VerifiedEntry, RejectError>,
}

impl<'e> ParsedEntry<'e> {
    /// Parses entries on all processors, and returns them in order.
    pub(super) fn all(entries: &'e [Entry], certificates: &Certificates) -> Vec<Self> {
        let open = |share: &'e [Entry]| share.iter().map(|entry| Self::one(entry, certificates)).collect::<Vec<_>>();
        thread::scope(|scope| {
            // `chunks` panics on 0, which an empty batch would give.
            let shares = entries.chunks(entries.len().div_ceil(*PROCESSORS).max(1));
            let threads: Vec<_> = shares.map(|share| scope.spawn(move || open(share))).collect();
            threads.into_iter().flat_map(|thread| thread.join().expect("opening an entry does not panic")).collect()
        })
    }

    fn one(entry: &'e Entry, certificates: &Certificates) -> Self {
        let bytes = entry.as_bytes();
        Self { bytes, hash: entry.leaf_hash(), content: Content::read(bytes, certificates) }
    }
}

fn is_comparison(payload: &[u8]) -> bool {
    // The search spares feed entries a second parse.
    let has_name = std::str::from_utf8(payload).is_ok_and(|text| text.contains(ComparisonAttestation::TYPE));
    has_name && predicate_type(payload).is_ok_and(|kind| kind == ComparisonAttestation::TYPE)
}

impl Content {
    /// Parses an entry. Signatures are verified with these certificates.
    pub(super) fn read(bytes: &[u8], certificates: &Certificates) -> Self {
        let Ok(envelope) = Envelope::parse(bytes, ENTRY_BYTES_MAX) else { return Self::Other };
        let key_id = Digest::from_hex(envelope.key_id()).ok();
        if let Some((key_id, certificate)) = key_id.and_then(|key_id| Some((key_id, certificates.get(&key_id)?))) {
            if is_comparison(envelope.payload()) {
                let verified = VerifiedComparison::verify(bytes, certificate).map(drop);
                return Self::Comparison { key_id, certificate: Arc::clone(certificate), verified };
            }
            match VerifiedEntry::verify_envelope(&envelope, certificate) {
                // The signer is a known node, but this is not an entry of its feed.
                Err(RejectError::Statement(StatementError::PredicateType { .. })) => {}
                entry => return Self::NodeEntry(NodeEntry { key_id, certificate: Arc::clone(certificate), entry }),
            }
        }
        match Statement::parse(envelope.payload()) {
            Err(StatementError::PredicateType { .. }) => Self::Other,
            statement => Self::Verdict(statement.map(|statement| Box::new(statement.predicate))),
        }
    }

    /// Whether the result would be the same with these certificates.
    pub(super) fn stands_by(&self, certificates: &Certificates) -> bool {
        match self {
            Self::NodeEntry(NodeEntry { key_id, certificate, .. }) | Self::Comparison { key_id, certificate, .. } => {
                certificates.get(key_id).is_some_and(|in_force| Arc::ptr_eq(in_force, certificate))
            }
            Self::Verdict(_) => true,
            Self::Other => false,
        }
    }
}
