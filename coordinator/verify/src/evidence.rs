//! Verifies evidence, and counts what was refused.
//!
//! All statements pass the checks of `quorate_proto::verified`, whether they came from a server or a bundle.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use quorate_proto::certificate::KnownCertificates;
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::{EntryStatement, VerifiedCheck, VerifiedCommitment, VerifiedEntry};
use quorate_proto::feed::EquivocationProof;
use quorate_proto::outside::OutsideResult;
use quorate_proto::result::RESULT_ENVELOPE_BYTES_MAX;
use quorate_proto::verified::{FeedItem, RejectError, VerifiedStatement};
use quorate_proto::{ArtifactId, Digest, NodeId, OperatorId, Timestamp};
use quorate_tally::cooldown::CooldownIndex;
use quorate_tally::{Circumstances, Confirmation};
use quorate_tlog::{Hash, leaf_hash};

/// The name under which results from the future are refused.
const FUTURE: &str = "future";

/// The name under which pairs that prove no equivocation are refused.
const NO_EQUIVOCATION: &str = "no-equivocation";

/// Operators, certificates and time for the verification of evidence.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Admission<'a> {
    /// The operators whose statements count.
    pub(crate) enrolled: &'a BTreeSet<OperatorId>,
    /// Certificates that were verified before.
    pub(crate) certificates: &'a Mutex<KnownCertificates>,
    /// This machine's time.
    pub(crate) now: Timestamp,
}

/// Verified statements, and counts of the refused ones.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    statements: Vec<VerifiedStatement>,
    commitments: Vec<Arc<VerifiedCommitment>>,
    checks: Vec<VerifiedCheck>,
    declarations: Vec<Arc<VerifiedDeclaration>>,
    outside: Vec<Arc<OutsideResult>>,
    /// Results that a build witness confirms, as the checks show.
    confirmations: Vec<Confirmation>,
    /// Node, sequence number and envelope digest of every verified entry.
    positions: Vec<(NodeId, u64, Digest)>,
    pub(crate) items: BTreeMap<Digest, FeedItem>,
    equivocations: Vec<EquivocationProof>,
    given: BTreeSet<Digest>,
    /// Envelopes of known operators that failed verification. They were damaged on the way, or their certificate was
    /// replaced.
    damaged: BTreeSet<Digest>,
    refused: BTreeMap<&'static str, usize>,
    /// What the results say about the cooldown of the assessed file. It is kept here because an assessment cannot gain a field.
    pub(crate) cooldowns: CooldownIndex,
    /// The proved log index of the coordinator's verdict, for each statement that it names.
    pub(crate) logged_by: BTreeMap<Digest, u64>,
}

impl Admission<'_> {
    fn verify(self, item: &FeedItem) -> Result<VerifiedEntry, RejectError> {
        let certificate = self.certificates.lock().unwrap_or_else(PoisonError::into_inner).verify(&item.certificate, self.enrolled);
        VerifiedEntry::verify(&item.envelope, &*certificate.map_err(RejectError::Certificate)?)
    }
}

impl Evidence {
    /// Verifies feed items, pairs that should prove an equivocation, and declarations. Outside results stand among the declarations.
    pub(crate) fn check(items: &[FeedItem], pairs: &[[FeedItem; 2]], declarations: &[Vec<u8>], admission: Admission<'_>) -> Self {
        let mut evidence = Self::default();
        for bytes in declarations {
            if OutsideResult::is_meant(bytes) {
                evidence.admit_outside(bytes);
            } else {
                evidence.admit_declaration(bytes, admission.now);
            }
        }
        for item in items {
            evidence.admit(item, admission);
        }
        for [first, second] in pairs {
            match EquivocationProof::verify(first.clone(), second.clone(), admission.enrolled) {
                Ok(proof) => evidence.equivocations.push(proof),
                Err(_) => evidence.refuse(NO_EQUIVOCATION),
            }
        }
        evidence.find_equivocations(admission);
        // Last, because a check confirms only results that have been verified.
        evidence.confirmations = Confirmation::among(&evidence.checks, &evidence.statements);
        evidence
    }

    /// Gives results their indexes in the log. `proved` has those by leaf hash, and `at_most` has bounds for the others.
    pub(crate) fn placed(mut self, proved: &BTreeMap<Hash, u64>, at_most: &BTreeMap<Digest, u64>) -> Self {
        if proved.is_empty() && at_most.is_empty() {
            return self;
        }
        let index_of = |result: &VerifiedStatement| proved.get(&leaf_hash(&self.items.get(&result.digest())?.envelope)).copied();
        let place = |result: VerifiedStatement| match index_of(&result).or_else(|| at_most.get(&result.digest()).copied()) {
            Some(index) => result.logged_at(index),
            None => result,
        };
        self.statements = self.statements.into_iter().map(place).collect();
        self
    }

    fn admit(&mut self, item: &FeedItem, admission: Admission<'_>) {
        let digest = Digest::of(&item.envelope);
        // A damaged copy of an envelope must not keep out a good one that comes later.
        if !self.given.insert(digest) && self.items.contains_key(&digest) {
            return;
        }
        match admission.verify(item) {
            Ok(entry) if entry.is_ahead_of(admission.now) => {
                // Either clock may be wrong, so the item is treated as if it had not arrived yet.
                self.given.remove(&digest);
                self.refuse(FUTURE);
            }
            Ok(entry) => {
                self.positions.push((entry.node(), entry.position().sequence, digest));
                self.items.insert(digest, item.clone());
                self.damaged.remove(&digest);
                match entry {
                    VerifiedEntry::Result(statement) => self.statements.push(Arc::unwrap_or_clone(statement)),
                    VerifiedEntry::Commitment(commitment) => self.commitments.push(commitment),
                    VerifiedEntry::Check(check) => self.checks.push(Arc::unwrap_or_clone(check)),
                }
            }
            Err(error) => {
                // An envelope that nobody can read may be one of a known operator, so it counts as damaged, too.
                if named_operator(&item.envelope).is_none_or(|operator| admission.enrolled.contains(&operator)) {
                    self.damaged.insert(digest);
                }
                self.refuse(error.name());
            }
        }
    }

    /// Verifies a declaration. The tally decides later whether the policy accepts its signer.
    fn admit_declaration(&mut self, envelope: &[u8], now: Timestamp) {
        match VerifiedDeclaration::verify(envelope) {
            Ok(declared) if declared.is_ahead_of(now) => self.refuse(FUTURE),
            Ok(declared) => {
                if self.given.insert(declared.digest()) {
                    self.declarations.push(Arc::new(declared));
                }
            }
            Err(error) => self.refuse(error.name()),
        }
    }

    /// Verifies an outside result. The tally decides later whether the policy lists its rebuilder.
    fn admit_outside(&mut self, bytes: &[u8]) {
        match OutsideResult::verify(bytes) {
            Ok(result) => {
                if self.given.insert(result.id()) {
                    self.outside.push(Arc::new(result));
                }
            }
            Err(error) => self.refuse(error.name()),
        }
    }

    fn refuse(&mut self, name: &'static str) {
        *self.refused.entry(name).or_default() += 1;
    }

    /// Finds equivocations among the items themselves, which no server has to point out.
    fn find_equivocations(&mut self, admission: Admission<'_>) {
        let mut seen: BTreeMap<(NodeId, u64), Digest> = BTreeMap::new();
        for (node, sequence, digest) in &self.positions {
            let first = *seen.entry((*node, *sequence)).or_insert(*digest);
            // The same envelope twice is a repetition, not a contradiction.
            if first == *digest {
                continue;
            }
            let (Some(a), Some(b)) = (self.items.get(&first), self.items.get(digest)) else { continue };
            self.equivocations.extend(EquivocationProof::verify(a.clone(), b.clone(), admission.enrolled));
        }
    }

    /// The verified results.
    pub fn statements(&self) -> &[VerifiedStatement] {
        &self.statements
    }

    /// The result whose envelope has this digest.
    pub fn statement(&self, digest: &Digest) -> Option<&VerifiedStatement> {
        self.statements.iter().find(|statement| statement.digest() == *digest)
    }

    /// The proofs of equivocation.
    pub(crate) fn equivocations(&self) -> &[EquivocationProof] {
        &self.equivocations
    }

    /// The other inputs of a tally, for the time `now`.
    pub fn circumstances(&self, now: Timestamp) -> Circumstances<'_> {
        let Self { equivocations, commitments, confirmations, declarations, outside, .. } = self;
        Circumstances { as_of: Some(now), equivocations, commitments, confirmations, declarations, outside, ..Circumstances::default() }
    }

    /// The verified commitments.
    pub(crate) fn commitments(&self) -> &[Arc<VerifiedCommitment>] {
        &self.commitments
    }

    /// The declarations with a valid signature, whether the policy accepts their signers or not.
    pub fn declarations(&self) -> &[Arc<VerifiedDeclaration>] {
        &self.declarations
    }

    /// The results of rebuilders outside of this network, whether the policy lists them or not.
    pub fn outside(&self) -> &[Arc<OutsideResult>] {
        &self.outside
    }

    /// Results that a build witness confirms.
    pub(crate) fn confirmations(&self) -> &[Confirmation] {
        &self.confirmations
    }

    /// Whether the envelope with this digest was given in a usable form. An envelope of a known operator without a
    /// valid certificate counts as missing; one of an unknown operator never mattered.
    pub fn was_given(&self, digest: &Digest) -> bool {
        self.given.contains(digest) && !self.damaged.contains(digest)
    }

    /// Numbers of refused statements, by reason.
    pub fn refused(&self) -> &BTreeMap<&'static str, usize> {
        &self.refused
    }

    /// Number of different envelopes that were given.
    pub fn given_count(&self) -> usize {
        self.given.len()
    }

    /// Number of results that count in the slot of `artifact`.
    pub fn in_slot_count(&self, artifact: &ArtifactId) -> usize {
        let slots = [Some(artifact.slot.clone()), artifact.slot.former()];
        self.statements.iter().filter(|statement| slots.iter().flatten().any(|slot| statement.artifact().slot == *slot)).count()
    }
}

/// The operator that an envelope names. Unlike the certificate beside it, nobody can change this without changing the
/// envelope's digest.
pub(crate) fn named_operator(envelope: &[u8]) -> Option<OperatorId> {
    let envelope = Envelope::parse(envelope, RESULT_ENVELOPE_BYTES_MAX).ok()?;
    Some(EntryStatement::parse(envelope.payload()).ok()?.operator())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_tests::{Member, SIGNED_AT, artifact, different, identical};

    fn now() -> Timestamp {
        Timestamp::from_unix_seconds(SIGNED_AT)
    }

    fn certificates() -> Mutex<KnownCertificates> {
        Mutex::new(KnownCertificates::new(8))
    }

    #[test]
    fn refused_statements_are_counted_by_reason() {
        let click = artifact("click", "1.0", b"click");
        let (mut known, mut stranger) = (Member::new(1), Member::new(2));
        let mut expired = Member::with_validity(1, 9, SIGNED_AT - 2000, SIGNED_AT - 1000);
        let good = known.says(&click, identical(&click));
        let forged = FeedItem { certificate: known.certificate().to_vec(), envelope: stranger.says(&click, identical(&click)).envelope };
        let garbage = FeedItem { certificate: b"{}".to_vec(), envelope: b"\xff".to_vec() };
        let items =
            [good.clone(), good, forged, stranger.says(&click, different("x", "y")), expired.says(&click, identical(&click)), garbage];
        let enrolled = BTreeSet::from([known.operator()]);
        let evidence = Evidence::check(&items, &[], &[], Admission { enrolled: &enrolled, certificates: &certificates(), now: now() });
        assert_eq!(evidence.statements().len(), 1);
        assert_eq!(evidence.given_count(), 5);
        let refused = BTreeMap::from([("bad-certificate", 1), ("bad-signature", 1), ("expired-certificate", 1), ("unknown-operator", 1)]);
        assert_eq!(evidence.refused(), &refused);
    }

    #[test]
    fn a_damaged_copy_of_an_envelope_does_not_hide_a_good_one() {
        let click = artifact("click", "1.0", b"click");
        let mut member = Member::new(1);
        let good = member.says(&click, identical(&click));
        let bad = FeedItem { certificate: b"{}".to_vec(), ..good.clone() };
        let enrolled = BTreeSet::from([member.operator()]);
        let evidence =
            Evidence::check(&[bad, good], &[], &[], Admission { enrolled: &enrolled, certificates: &certificates(), now: now() });
        assert_eq!(evidence.statements().len(), 1);
    }

    #[test]
    fn a_result_from_the_future_is_refused() {
        let click = artifact("click", "1.0", b"click");
        let mut member = Member::new(1);
        let item = member.says(&click, identical(&click));
        let enrolled = BTreeSet::from([member.operator()]);
        let early = Timestamp::from_unix_seconds(SIGNED_AT - 2 * 3600);
        let evidence = Evidence::check(&[item], &[], &[], Admission { enrolled: &enrolled, certificates: &certificates(), now: early });
        assert_eq!(evidence.refused().get(FUTURE), Some(&1));
        assert!(evidence.statements().is_empty());
    }

    #[test]
    fn an_equivocation_among_the_results_is_found() {
        let click = artifact("click", "1.0", b"click");
        let member = Member::new(1);
        let at = member.position();
        let items = [member.says_at(at, &click, identical(&click)), member.says_at(at, &click, different("x", "y"))];
        let enrolled = BTreeSet::from([member.operator()]);
        let evidence = Evidence::check(&items, &[], &[], Admission { enrolled: &enrolled, certificates: &certificates(), now: now() });
        assert_eq!(evidence.equivocations().first().unwrap().operator(), member.operator());
    }
}
