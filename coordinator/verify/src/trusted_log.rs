//! The log that a policy names, with its key and witnesses.
//!
//! Many bundles share one checkpoint, so checkpoints that were verified are cached and their signatures are checked
//! once. A cached checkpoint is valid only for the same note, byte for byte. Failures are not cached.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use quorate_tlog::policy::{Name, PolicyError};
use quorate_tlog::proof::ProofError;
use quorate_tlog::{Checkpoint, SignedNote, TlogPolicy, VerifierKey};

/// Number of checkpoints that are cached. Each has at most `NOTE_BYTES_MAX` bytes.
const CHECKPOINTS_MAX: usize = 32;

/// A log, and the witnesses that have to cosign its checkpoints.
#[derive(Debug)]
pub struct TrustedLog {
    key: VerifierKey,
    witnesses: Option<TlogPolicy>,
    good: Mutex<VecDeque<(SignedNote, VerifiedCheckpoint)>>,
}

/// A checkpoint with a valid signature of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedCheckpoint {
    /// The checkpoint.
    pub checkpoint: Checkpoint,
    /// Whether enough witnesses have cosigned it.
    pub witnessed: Witnessed,
}

/// Whether the witnesses that the policy requires have cosigned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Witnessed {
    /// The policy requires none.
    NotAsked,
    /// Enough witnesses have cosigned; their names.
    By(Vec<String>),
    /// Too few witnesses have cosigned.
    TooFew {
        /// Witnesses that have cosigned.
        have: Vec<String>,
        /// Required witnesses that have not.
        lacking: Vec<String>,
    },
}

impl TrustedLog {
    /// A log with an empty cache.
    pub fn new(key: VerifierKey, witnesses: Option<TlogPolicy>) -> Self {
        Self { key, witnesses, good: Mutex::default() }
    }

    /// The log's key.
    pub fn key(&self) -> &VerifierKey {
        &self.key
    }

    /// The witnesses that the policy requires, if any.
    pub fn witnesses(&self) -> Option<&TlogPolicy> {
        self.witnesses.as_ref()
    }

    /// Verifies the signatures of a checkpoint, or finds it in the cache.
    pub fn open(&self, note: &SignedNote) -> Result<VerifiedCheckpoint, ProofError> {
        let mut good = self.good.lock().unwrap_or_else(PoisonError::into_inner);
        // Newest first: bundles of one run usually share the last checkpoint.
        if let Some((_, opened)) = good.iter().rev().find(|(known, _)| known == note) {
            return Ok(opened.clone());
        }
        let checkpoint = Checkpoint::from_note(note, &self.key).map_err(ProofError::Checkpoint)?;
        let opened = VerifiedCheckpoint { checkpoint, witnessed: self.witnessed(note).map_err(ProofError::Policy)? };
        if good.len() >= CHECKPOINTS_MAX {
            good.pop_front();
        }
        good.push_back((note.clone(), opened.clone()));
        Ok(opened)
    }

    /// Checks the cosignatures. An invalid one is an error; too few are only a lack of evidence.
    fn witnessed(&self, note: &SignedNote) -> Result<Witnessed, PolicyError> {
        let Some(witnesses) = &self.witnesses else { return Ok(Witnessed::NotAsked) };
        let names = |names: &[Name]| names.iter().map(Name::to_string).collect();
        match witnesses.accept_of(&self.key, note) {
            Ok(accepted) => {
                let cosigned = |key| accepted.cosignatures.iter().any(|cosignature| cosignature.key() == key);
                // Users know their witnesses by the names in the policy, not by their keys.
                let by = witnesses.witnesses().iter().filter(|witness| cosigned(&witness.key));
                Ok(Witnessed::By(by.map(|witness| witness.name.to_string()).collect()))
            }
            Err(PolicyError::Quorum { lacking, .. }) => {
                Ok(Witnessed::TooFew { have: names(&lacking.have), lacking: names(&lacking.lacking) })
            }
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_tlog::{Cosigner, Signer, TreeHead, leaf_hash};

    fn signer(seed: u8) -> Signer {
        Signer::from_seed("quorate.example/log".parse().unwrap(), &[seed; 32])
    }

    fn cosigner() -> Cosigner {
        Cosigner::from_seed("witness.example/w1".parse().unwrap(), &[61; 32])
    }

    /// A log whose policy requires one witness.
    fn log() -> TrustedLog {
        let witnesses = format!("witness w1 {}\nquorum w1\n", cosigner().verifier());
        TrustedLog::new(signer(7).verifier().clone(), Some(TlogPolicy::parse(witnesses.as_bytes()).unwrap()))
    }

    fn note(size: u64, signer: &Signer) -> SignedNote {
        let head = TreeHead { size, root: leaf_hash(&size.to_be_bytes()) };
        Checkpoint::new("quorate.example/log".parse().unwrap(), head).unwrap().sign(signer).unwrap()
    }

    fn cosigned(size: u64) -> SignedNote {
        let note = note(size, &signer(7));
        let cosignature = cosigner().cosign(note.unverified_text(), 1).unwrap();
        note.with_signature(cosignature).unwrap()
    }

    #[test]
    fn a_cached_checkpoint_is_valid_only_for_the_same_note() {
        let log = log();
        let by = Witnessed::By(vec!["w1".to_owned()]);
        for _ in 0..2 {
            assert_eq!(log.open(&cosigned(5)).unwrap().witnessed, by);
            let cut = log.open(&note(5, &signer(7))).unwrap();
            assert!(matches!(cut.witnessed, Witnessed::TooFew { .. }));
            assert!(log.open(&note(5, &signer(8))).is_err());
            // The signatures of one checkpoint under the text of another.
            let lines = cosigned(5).to_string().split_once("\n\n").unwrap().1.to_owned();
            let moved = format!("{}\n{lines}", note(6, &signer(7)).unverified_text());
            assert!(log.open(&SignedNote::parse(moved.as_bytes()).unwrap()).is_err());
        }
        assert_eq!(log.good.lock().unwrap().len(), 2);
    }

    #[test]
    fn the_cache_of_checkpoints_is_bounded() {
        let log = log();
        for size in 1..=2 * CHECKPOINTS_MAX as u64 {
            log.open(&note(size, &signer(7))).unwrap();
            assert!(log.good.lock().unwrap().len() <= CHECKPOINTS_MAX);
        }
    }
}
