//! Proof that a log has equivocated: two checkpoints, signed by its key, that contradict each other. Anyone with the
//! log's key can check the proof without access to the log.
//!
//! - Two checkpoints of the same size with different roots are proof enough.
//! - For two sizes, a consistency proof shows which root the larger tree has at the smaller size. If the smaller
//!   checkpoint has another root, the log rewrote its history.
//!
//! `docs/spec/witness.md`, section "Proof of a split view".

use std::fmt;

use data_encoding::BASE64;

use crate::base64;
use crate::checkpoint::{Checkpoint, CheckpointError};
use crate::hash::{Hash, HashError};
use crate::merkle::{ConsistencyProof, MerkleError, PATH_HASHES_MAX, TreeHead, TreeView, ViewError};
use crate::note::{NOTE_BYTES_MAX, NoteError, SignedNote, VerifierKey};
use crate::tile::TileReader;

/// The longest supported proof: two notes in base64, and a path.
pub const EQUIVOCATION_BYTES_MAX: usize = 2 * (NOTE_BYTES_MAX.div_ceil(3) * 4) + 4096;

const HEADER: &str = "quorate-log-equivocation/v1";

/// An unverified proof. Only [`LogEquivocation::verify`] shows whether it convicts the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEquivocation {
    smaller: SignedNote,
    larger: SignedNote,
    beginning: Option<Beginning>,
}

/// The root of the larger tree at the smaller size, with its proof.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Beginning {
    root: Hash,
    proof: ConsistencyProof,
}

/// The contradiction between two checkpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contradiction {
    /// The smaller of the two sizes.
    pub size: u64,
    /// The root at that size according to one checkpoint.
    pub root: Hash,
    /// The root at that size according to the other checkpoint.
    pub other: Hash,
}

/// Reasons why a proof is malformed or proves nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EquivocationError {
    /// Longer than [`EQUIVOCATION_BYTES_MAX`].
    #[error("proof has {got} bytes, limit {limit}")]
    TooLong {
        /// Bytes seen.
        got: usize,
        /// Bytes allowed.
        limit: usize,
    },
    /// A line is missing or out of place.
    #[error("proof has no `{0}` line, or has it in the wrong place")]
    Line(&'static str),
    /// A line is not a hash.
    #[error("proof has a malformed hash")]
    Hash(#[from] HashError),
    /// The path is longer than any tree requires.
    #[error("proof has more than {limit} path hashes")]
    PathTooLong {
        /// Hashes allowed.
        limit: usize,
    },
    /// One of the two checkpoints is not a signed note.
    #[error("proof has a checkpoint that is not a signed note")]
    Note(#[from] NoteError),
    /// One of the two checkpoints is not signed by this log.
    #[error("proof has a checkpoint that is not signed by the log")]
    Checkpoint(#[from] CheckpointError),
    /// The consistency proof does not lead to the root of the larger tree.
    #[error("consistency proof does not match the larger checkpoint")]
    Merkle(#[from] MerkleError),
    /// The two checkpoints are consistent.
    #[error("the two checkpoints do not contradict each other")]
    Consistent,
}

/// Reasons why two checkpoints could not be compared.
#[derive(Debug, thiserror::Error)]
pub enum CompareError<E: std::error::Error + 'static> {
    /// One of the two checkpoints is not signed by this log.
    #[error("one of the two checkpoints is not signed by the log")]
    Checkpoint(#[from] CheckpointError),
    /// Tiles of the larger tree are missing, or belong to another tree.
    #[error("tiles of the larger tree are missing or wrong")]
    View(#[from] ViewError<E>),
}

impl LogEquivocation {
    /// Creates a proof from two checkpoints of the same size. Checks nothing.
    pub const fn of_one_size(first: SignedNote, second: SignedNote) -> Self {
        Self { smaller: first, larger: second, beginning: None }
    }

    /// Creates a proof from two checkpoints and the larger tree's `root` at the smaller size. Checks nothing.
    pub const fn of_two_sizes(smaller: SignedNote, larger: SignedNote, root: Hash, proof: ConsistencyProof) -> Self {
        Self { smaller, larger, beginning: Some(Beginning { root, proof }) }
    }

    /// Compares two checkpoints of a log. Returns `None` if they are consistent. `reader` provides the tiles of the larger
    /// tree.
    pub fn find<R: TileReader>(
        log: &VerifierKey,
        first: &SignedNote,
        second: &SignedNote,
        reader: &R,
    ) -> Result<Option<Self>, CompareError<R::Error>> {
        let heads = [first, second].map(|note| Checkpoint::from_note(note, log).map(|checkpoint| *checkpoint.head()));
        let [one, other] = heads;
        let ((small, smaller), (large, larger)) = match (one?, other?) {
            (one, other) if one.size <= other.size => ((one, first), (other, second)),
            (one, other) => ((other, second), (one, first)),
        };
        if small.size == large.size {
            return Ok((small.root != large.root).then(|| Self::of_one_size(smaller.clone(), larger.clone())));
        }
        let (beginning, proof) = TreeView::new(large, reader)?.consistency(small.size)?;
        if beginning.root == small.root {
            return Ok(None);
        }
        let beginning = Some(Beginning { root: beginning.root, proof });
        Ok(Some(Self { smaller: smaller.clone(), larger: larger.clone(), beginning }))
    }

    /// Checks that the log has signed both checkpoints, and that they contradict each other.
    pub fn verify(&self, log: &VerifierKey) -> Result<Contradiction, EquivocationError> {
        let small = *Checkpoint::from_note(&self.smaller, log)?.head();
        let large = *Checkpoint::from_note(&self.larger, log)?.head();
        let other = match &self.beginning {
            None if small.size == large.size => large.root,
            None => return Err(EquivocationError::Line("root")),
            Some(beginning) => {
                beginning.proof.verify(&TreeHead { size: small.size, root: beginning.root }, &large)?;
                beginning.root
            }
        };
        if other == small.root {
            return Err(EquivocationError::Consistent);
        }
        Ok(Contradiction { size: small.size, root: small.root, other })
    }

    /// Removes the signatures of all other keys.
    #[must_use]
    pub fn only_of(self, keys: &[VerifierKey]) -> Self {
        Self { smaller: self.smaller.only_of(keys), larger: self.larger.only_of(keys), ..self }
    }

    /// Returns the two checkpoints.
    pub const fn notes(&self) -> [&SignedNote; 2] {
        [&self.smaller, &self.larger]
    }

    /// Parses a proof without verifying it.
    pub fn parse(bytes: &[u8]) -> Result<Self, EquivocationError> {
        let (got, limit) = (bytes.len(), EQUIVOCATION_BYTES_MAX);
        if got > limit {
            return Err(EquivocationError::TooLong { got, limit });
        }
        let text = str::from_utf8(bytes).map_err(|_| EquivocationError::Line(HEADER))?;
        let text = text.strip_suffix('\n').ok_or(EquivocationError::Line(HEADER))?;
        let mut lines = text.split('\n');
        if lines.next() != Some(HEADER) {
            return Err(EquivocationError::Line(HEADER));
        }
        let smaller = parse_note(lines.next(), "smaller ")?;
        let larger = parse_note(lines.next(), "larger ")?;
        let beginning = match lines.next() {
            None => None,
            Some(root) => {
                let root = root.strip_prefix("root ").ok_or(EquivocationError::Line("root"))?.parse()?;
                let path: Vec<Hash> = lines.by_ref().take(PATH_HASHES_MAX).map(str::parse).collect::<Result<_, _>>()?;
                Some(Beginning { root, proof: ConsistencyProof { path } })
            }
        };
        match lines.next() {
            None => Ok(Self { smaller, larger, beginning }),
            Some(_) => Err(EquivocationError::PathTooLong { limit: PATH_HASHES_MAX }),
        }
    }
}

impl fmt::Display for LogEquivocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let encoded = |note: &SignedNote| BASE64.encode(note.to_string().as_bytes());
        writeln!(f, "{HEADER}\nsmaller {}\nlarger {}", encoded(&self.smaller), encoded(&self.larger))?;
        let Some(beginning) = &self.beginning else { return Ok(()) };
        writeln!(f, "root {}", beginning.root)?;
        beginning.proof.path.iter().try_for_each(|hash| writeln!(f, "{hash}"))
    }
}

fn parse_note(line: Option<&str>, name: &'static str) -> Result<SignedNote, EquivocationError> {
    let encoded = line.and_then(|line| line.strip_prefix(name)).ok_or(EquivocationError::Line(name))?;
    let bytes = base64::decode(encoded).ok_or(EquivocationError::Line(name))?;
    Ok(SignedNote::parse(&bytes)?)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::hash::leaf_hash;
    use crate::note::Signer;
    use crate::tile::MemoryTiles;
    use crate::tree::Tree;

    fn signer() -> Signer {
        Signer::from_seed("log.example".parse().unwrap(), &[1; 32])
    }

    /// Returns a tree of `size` leaves. The leaves from `from` on depend on `fork`.
    fn tree(size: u64, fork: &str, from: u64) -> (SignedNote, MemoryTiles) {
        let leaves: Vec<_> = (0..size).map(|n| leaf_hash(format!("{n}{}", if n >= from { fork } else { "" }).as_bytes())).collect();
        let appended = Tree::new().append(&leaves).unwrap();
        let mut tiles = MemoryTiles::default();
        for write in appended.tiles {
            tiles.0.insert(write.path, write.bytes);
        }
        let checkpoint = Checkpoint::new("log.example".parse().unwrap(), appended.tree.head()).unwrap();
        (checkpoint.sign(&signer()).unwrap(), tiles)
    }

    fn found(first: &SignedNote, second: &SignedNote, tiles: &MemoryTiles) -> Option<LogEquivocation> {
        LogEquivocation::find(signer().verifier(), first, second, tiles).unwrap()
    }

    #[test]
    fn two_histories_convict_a_log_at_equal_and_at_different_sizes() {
        for (small, large, from) in [(5, 5, 4), (5, 5, 0), (5, 300, 2), (256, 300, 255), (300, 301, 0), (1, 2, 0)] {
            let (smaller, _) = tree(small, "", 0);
            let (larger, tiles) = tree(large, "other", from);
            let proof = found(&larger, &smaller, &tiles).unwrap();
            let read = LogEquivocation::parse(proof.to_string().as_bytes()).unwrap();
            assert_eq!(read, proof);
            assert_eq!(read.verify(signer().verifier()).unwrap().size, small);
        }
    }

    #[test]
    fn no_proof_convicts_a_log_that_has_one_history() {
        for (small, large) in [(0, 5), (5, 5), (5, 300), (256, 300)] {
            let (smaller, _) = tree(small, "", 0);
            let (larger, tiles) = tree(large, "", 0);
            assert_eq!(found(&smaller, &larger, &tiles), None);
            let forged = LogEquivocation::of_one_size(smaller.clone(), larger.clone());
            assert!(forged.verify(signer().verifier()).is_err());
            let (head, proof) =
                TreeView::new(*Checkpoint::open(larger.to_string().as_bytes(), signer().verifier()).unwrap().head(), &tiles)
                    .unwrap()
                    .consistency(small)
                    .unwrap();
            let honest = |root| LogEquivocation {
                smaller: smaller.clone(),
                larger: larger.clone(),
                beginning: Some(Beginning { root, proof: proof.clone() }),
            };
            assert_eq!(honest(head.root).verify(signer().verifier()), Err(EquivocationError::Consistent));
            assert!(honest(leaf_hash(b"invented")).verify(signer().verifier()).is_err());
        }
    }

    #[test]
    fn checkpoints_of_two_logs_or_two_keys_prove_nothing() {
        let (one, tiles) = tree(5, "", 0);
        let (other, _) = tree(5, "other", 0);
        let proof = found(&one, &other, &tiles).unwrap();
        let stranger = Signer::from_seed("log.example".parse().unwrap(), &[2; 32]);
        assert!(proof.verify(stranger.verifier()).is_err());
        let resigned = SignedNote::sign(other.unverified_text().to_owned(), &stranger).unwrap();
        assert!(LogEquivocation::of_one_size(one, resigned).verify(signer().verifier()).is_err());
    }

    #[test]
    fn a_damaged_proof_is_refused() {
        let (one, _) = tree(5, "", 0);
        let (other, tiles) = tree(300, "other", 0);
        let text = found(&one, &other, &tiles).unwrap().to_string();
        for cut in [0, 10, 40, text.len() - 1] {
            assert!(LogEquivocation::parse(&text.as_bytes()[..cut]).is_err(), "{cut}");
        }
        let hash = text.lines().last().unwrap();
        let long = format!("{text}{}", format!("{hash}\n").repeat(65));
        assert_eq!(LogEquivocation::parse(long.as_bytes()), Err(EquivocationError::PathTooLong { limit: 64 }));
        let shorter = text.replace(&format!("{hash}\n"), "");
        assert!(LogEquivocation::parse(shorter.as_bytes()).unwrap().verify(signer().verifier()).is_err());
    }
}
