//! Compares the checkpoints of a log that were received from different peers, to detect equivocation.
//!
//! 1. [`Views::hear`] takes a received checkpoint. A second root for the same size convicts the log at once.
//! 2. For two sizes, [`Views::open`] lists a question: which root does the larger tree have at the smaller size?
//! 3. [`Views::link`] takes the answer with its consistency proof. It either links the two trees, or convicts the log.
//!
//! Knows no peers, files or clock. `docs/spec/witness.md`, section "Gossiped checkpoints".

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::checkpoint::{Checkpoint, CheckpointError, Origin};
use crate::equivocation::{EquivocationError, LogEquivocation};
use crate::hash::Hash;
use crate::merkle::{ConsistencyProof, MerkleError, TreeHead};
use crate::note::{NoteError, SignedNote, VerifierKey};
use crate::witness::origin_hash;

/// The most checkpoints kept of one log. Linked ones are dropped first. Otherwise a log could sign many checkpoints to
/// push out one that it cannot link.
pub const CHECKPOINTS_MAX: usize = 64;

/// The most checkpoints of one log that are sent to peers in addition to the largest.
pub const BESIDE_MAX: usize = 8;

/// The received checkpoints of all watched logs.
#[derive(Clone, Debug, Default)]
pub struct Views {
    logs: BTreeMap<Origin, View>,
}

/// The received checkpoints of one log.
#[derive(Clone, Debug, Default)]
pub struct View {
    keys: Vec<VerifierKey>,
    heard: BTreeMap<u64, Heard>,
    /// Sizes of checkpoints that are not linked to the largest yet, newest last.
    beside: VecDeque<u64>,
    conviction: Option<LogEquivocation>,
}

#[derive(Clone, Debug)]
struct Heard {
    root: Hash,
    note: SignedNote,
    /// Whether a proof showed that the next smaller checkpoint is a prefix of this tree.
    linked: bool,
}

/// The effect of a received checkpoint or proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hearing {
    /// The checkpoint is new.
    New,
    /// The checkpoint brings nothing new, or the log is already convicted.
    Known,
    /// The checkpoint contradicts an earlier one. This is the first proof against the log.
    Convicts(Box<LogEquivocation>),
}

/// A question to peers: which root does the tree of `size` and `root` have at `old_size`?
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Question {
    /// The log.
    pub origin: Origin,
    /// Size at which the root is wanted.
    pub old_size: u64,
    /// Size of the tree.
    pub size: u64,
    /// Root of the tree.
    pub root: Hash,
}

/// Reasons why a received checkpoint, answer or proof is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ViewsError {
    /// The log is not configured, or the key is not one of its configured keys.
    #[error("log `{0}` or its key is not configured here")]
    UnknownOrigin(String),
    /// Not signed by the log.
    #[error("checkpoint is not signed by its log")]
    Signature(#[source] NoteError),
    /// The log's signature is valid, but the text is not a checkpoint.
    #[error("signed text is not a valid checkpoint")]
    Checkpoint(#[source] CheckpointError),
    /// The consistency proof of an answer does not lead to the root of the tree.
    #[error("consistency proof does not match the tree")]
    Beginning(#[from] MerkleError),
    /// The proof against the log is not valid.
    #[error("proof of equivocation is not valid")]
    Proof(#[source] EquivocationError),
}

impl Views {
    /// Watches the logs with these keys. The name of a key is its log's origin; keys with other names are ignored.
    pub fn new(keys: &[VerifierKey]) -> Self {
        let mut logs: BTreeMap<Origin, View> = BTreeMap::new();
        for key in keys {
            let Ok(origin) = key.name().as_str().parse() else { continue };
            let view = logs.entry(origin).or_default();
            if !view.keys.contains(key) {
                view.keys.push(key.clone());
            }
        }
        Self { logs }
    }

    /// Returns the watched logs with their checkpoints.
    pub fn logs(&self) -> impl Iterator<Item = (&Origin, &View)> {
        self.logs.iter()
    }

    /// Returns the checkpoints of one log.
    pub fn log(&self, origin: &Origin) -> Option<&View> {
        self.logs.get(origin)
    }

    /// Returns the log whose origin has this SHA-256 in lower-case hexadecimal.
    pub fn by_origin_hash(&self, hash: &str) -> Option<(&Origin, &View)> {
        self.logs.iter().find(|(origin, _)| origin_hash(origin) == hash)
    }

    /// Processes a received checkpoint. Removes all signatures except the log's, because other lines could make the
    /// checkpoint too large to pass on.
    pub fn hear(&mut self, note: SignedNote) -> Result<Hearing, ViewsError> {
        let (view, checkpoint) = self.open_note(&note)?;
        let note = note.only_of(&view.keys);
        Ok(view.hear(*checkpoint.head(), note))
    }

    /// Processes the answer to a question: the root at the smaller size, and the proof that it is a prefix of the tree.
    pub fn link(&mut self, question: &Question, root: Hash, proof: ConsistencyProof) -> Result<Hearing, ViewsError> {
        let unknown = || ViewsError::UnknownOrigin(question.origin.to_string());
        let view = self.logs.get_mut(&question.origin).ok_or_else(unknown)?;
        proof.verify(&TreeHead { size: question.old_size, root }, &TreeHead { size: question.size, root: question.root })?;
        Ok(view.link(question, root, proof))
    }

    /// Processes a proof of equivocation from a peer.
    pub fn convict(&mut self, proof: LogEquivocation) -> Result<Hearing, ViewsError> {
        let view = self.view_of(proof.notes()[0])?;
        let proof = proof.only_of(&view.keys);
        let mut refused = EquivocationError::Consistent;
        for key in &view.keys {
            match proof.verify(key) {
                Ok(_) => return Ok(view.convict(proof)),
                Err(error) => refused = error,
            }
        }
        Err(ViewsError::Proof(refused))
    }

    /// Returns the open questions: one for each checkpoint that is not linked to the next smaller one. Convicted logs have
    /// none.
    pub fn open(&self) -> Vec<Question> {
        let open = self.logs.iter().filter(|(_, view)| view.conviction.is_none()).flat_map(|(origin, view)| view.open(origin));
        open.collect()
    }

    fn open_note(&mut self, note: &SignedNote) -> Result<(&mut View, Checkpoint), ViewsError> {
        let view = self.view_of(note)?;
        note.open(&view.keys).map_err(|error| match error {
            NoteError::NoKnownSigner => unknown(note),
            error => ViewsError::Signature(error),
        })?;
        Ok((view, Checkpoint::parse(note.unverified_text()).map_err(ViewsError::Checkpoint)?))
    }

    fn view_of(&mut self, note: &SignedNote) -> Result<&mut View, ViewsError> {
        let origin = note.unverified_origin().parse::<Origin>().ok();
        origin.and_then(|origin| self.logs.get_mut(&origin)).ok_or_else(|| unknown(note))
    }
}

fn unknown(note: &SignedNote) -> ViewsError {
    ViewsError::UnknownOrigin(note.unverified_origin().to_owned())
}

impl View {
    /// Returns the largest checkpoint received.
    pub fn latest(&self) -> Option<&SignedNote> {
        self.heard.last_key_value().map(|(_, heard)| &heard.note)
    }

    /// Returns the checkpoints to send to peers: the largest, and those that are not linked to it yet. The unlinked ones are
    /// included because they may contradict the largest, and peers can only notice that if they receive both.
    pub fn told(&self) -> Vec<SignedNote> {
        let latest = self.latest().cloned().into_iter();
        if self.conviction.is_some() {
            return latest.collect();
        }
        let beside = self.beside.iter().filter(|size| self.is_open_above(**size)).filter_map(|size| self.heard.get(size));
        latest.chain(beside.map(|heard| heard.note.clone())).collect()
    }

    /// Returns whether a link is missing between the checkpoint of this size and the largest.
    fn is_open_above(&self, size: u64) -> bool {
        self.heard.range(size + 1..).any(|(_, heard)| !heard.linked)
    }

    /// Returns size and root of the largest checkpoint.
    pub fn head(&self) -> Option<TreeHead> {
        self.heard.last_key_value().map(|(size, heard)| TreeHead { size: *size, root: heard.root })
    }

    /// Returns the proof against the log, if there is one.
    pub const fn conviction(&self) -> Option<&LogEquivocation> {
        self.conviction.as_ref()
    }

    /// Returns the number of checkpoints that are not linked to the next smaller one.
    pub fn unlinked(&self) -> usize {
        self.heard.values().skip(1).filter(|heard| !heard.linked).count()
    }

    /// Adds a verified checkpoint. Ignores size 0, because the empty tree is a prefix of every tree.
    fn hear(&mut self, head: TreeHead, note: SignedNote) -> Hearing {
        if self.conviction.is_some() || head.size == 0 {
            return Hearing::Known;
        }
        if let Some(held) = self.heard.get(&head.size) {
            if held.root == head.root {
                return Hearing::Known;
            }
            let proof = LogEquivocation::of_one_size(held.note.clone(), note);
            return self.convict(proof);
        }
        if let Some(largest) = self.heard.last_key_value().map(|(size, _)| *size) {
            self.beside.push_back(largest.min(head.size));
        }
        self.heard.insert(head.size, Heard { root: head.root, note, linked: false });
        // The next larger checkpoint was linked to the next smaller one, not to this one.
        if let Some((_, next)) = self.heard.range_mut(head.size + 1..).next() {
            next.linked = false;
        }
        if self.heard.len() > CHECKPOINTS_MAX {
            self.forget_one();
        }
        let mut beside = std::mem::take(&mut self.beside);
        beside.retain(|size| self.heard.contains_key(size) && self.is_open_above(*size));
        beside.drain(..beside.len().saturating_sub(BESIDE_MAX));
        self.beside = beside;
        Hearing::New
    }

    /// Removes the smallest checkpoint to which the next one is linked. If there is none, removes the second smallest, so
    /// that the open question about the smallest remains.
    fn forget_one(&mut self) {
        let pairs = self.heard.keys().zip(self.heard.values().skip(1));
        let answered = pairs.into_iter().find(|(_, next)| next.linked).map(|(size, _)| *size);
        let Some(size) = answered.or_else(|| self.heard.keys().nth(1).copied()) else { return };
        let Some(gone) = self.heard.remove(&size) else { return };
        if let Some((_, next)) = self.heard.range_mut(size..).next() {
            // The next checkpoint now follows an earlier one. That link is proven only if both of the old links were.
            next.linked &= gone.linked;
        }
    }

    fn link(&mut self, question: &Question, root: Hash, proof: ConsistencyProof) -> Hearing {
        let Some(smaller) = self.heard.get(&question.old_size) else { return Hearing::Known };
        let (smaller_root, smaller_note) = (smaller.root, smaller.note.clone());
        // Checkpoints may have arrived since the question was asked. The answer links two neighbours only if they still are.
        let before = self.heard.range(..question.size).next_back().map(|(size, _)| *size);
        let Some(larger) = self.heard.get_mut(&question.size).filter(|larger| larger.root == question.root) else {
            return Hearing::Known;
        };
        if smaller_root == root {
            larger.linked |= before == Some(question.old_size);
            return Hearing::Known;
        }
        let proof = LogEquivocation::of_two_sizes(smaller_note, larger.note.clone(), root, proof);
        self.convict(proof)
    }

    fn convict(&mut self, proof: LogEquivocation) -> Hearing {
        if self.conviction.is_some() {
            return Hearing::Known;
        }
        self.conviction = Some(proof.clone());
        Hearing::Convicts(Box::new(proof))
    }

    fn open(&self, origin: &Origin) -> Vec<Question> {
        let sizes: BTreeSet<u64> = self.heard.keys().copied().collect();
        let pairs = sizes.iter().zip(sizes.iter().skip(1));
        let open =
            pairs.filter_map(|(old, size)| self.heard.get(size).filter(|heard| !heard.linked).map(|heard| (*old, *size, heard.root)));
        open.map(|(old_size, size, root)| Question { origin: origin.clone(), old_size, size, root }).collect()
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::hash::leaf_hash;
    use crate::merkle::TreeView;
    use crate::note::Signer;
    use crate::tile::MemoryTiles;
    use crate::tree::Tree;

    fn signer() -> Signer {
        Signer::from_seed("log.example".parse().unwrap(), &[1; 32])
    }

    /// A tree of the log. The leaves from `from` on belong to another history.
    struct Shown {
        note: SignedNote,
        head: TreeHead,
        tiles: MemoryTiles,
    }

    fn shown(size: u64, history: &str, from: u64) -> Shown {
        let leaves: Vec<_> = (0..size).map(|n| leaf_hash(format!("{n}{}", if n >= from { history } else { "" }).as_bytes())).collect();
        let appended = Tree::new().append(&leaves).unwrap();
        let mut tiles = MemoryTiles::default();
        for write in appended.tiles {
            tiles.0.insert(write.path, write.bytes);
        }
        let head = appended.tree.head();
        let note = Checkpoint::new("log.example".parse().unwrap(), head).unwrap().sign(&signer()).unwrap();
        Shown { note, head, tiles }
    }

    fn views() -> Views {
        Views::new(&[signer().verifier().clone()])
    }

    fn answer(views: &mut Views, question: &Question, tree: &Shown) -> Result<Hearing, ViewsError> {
        let (beginning, proof) = TreeView::new(tree.head, &tree.tiles).unwrap().consistency(question.old_size).unwrap();
        views.link(question, beginning.root, proof)
    }

    #[test]
    fn checkpoints_of_one_history_are_linked_in_any_order_of_arrival() {
        let mut views = views();
        for size in [7, 3, 300, 5, 3, 0, 256] {
            views.hear(shown(size, "", 0).note).unwrap();
        }
        while let Some(question) = views.open().first().cloned() {
            assert_eq!(answer(&mut views, &question, &shown(question.size, "", 0)), Ok(Hearing::Known));
        }
        let (_, log) = views.logs().next().unwrap();
        assert!(log.conviction().is_none() && log.unlinked() == 0);
        assert_eq!(log.head().unwrap().size, 300);
    }

    #[test]
    fn two_histories_convict_at_once_for_equal_sizes_and_after_one_answer_for_different_ones() {
        for (first, second) in [(5, 5), (5, 7), (7, 5), (3, 300)] {
            let mut views = views();
            assert_eq!(views.hear(shown(first, "", 0).note), Ok(Hearing::New));
            let other = shown(second, "other", 2);
            let hearing = match views.hear(other.note.clone()).unwrap() {
                Hearing::New => {
                    let question = views.open().remove(0);
                    let tree = if question.size == second { other } else { shown(first, "", 0) };
                    answer(&mut views, &question, &tree).unwrap()
                }
                hearing => hearing,
            };
            let Hearing::Convicts(proof) = hearing else { panic!("{first} and {second}: {hearing:?}") };
            assert!(proof.verify(signer().verifier()).is_ok());
            assert_eq!(views.open(), []);
            // The proof convicts the log at every other node as well.
            let mut elsewhere = self::views();
            let read = LogEquivocation::parse(proof.to_string().as_bytes()).unwrap();
            assert!(matches!(elsewhere.convict(read.clone()), Ok(Hearing::Convicts(_))));
            assert_eq!(elsewhere.convict(read), Ok(Hearing::Known));
        }
    }

    #[test]
    fn a_checkpoint_between_two_linked_ones_is_compared_with_both() {
        let mut views = views();
        for size in [3, 9] {
            views.hear(shown(size, "", 0).note).unwrap();
        }
        let question = views.open().remove(0);
        answer(&mut views, &question, &shown(9, "", 0)).unwrap();
        assert_eq!(views.open(), []);
        views.hear(shown(6, "other", 1).note).unwrap();
        assert_eq!(views.open().iter().map(|q| (q.old_size, q.size)).collect::<Vec<_>>(), [(3, 6), (6, 9)]);
    }

    fn told(views: &Views) -> Vec<SignedNote> {
        views.logs().flat_map(|(_, view)| view.told()).collect()
    }

    #[test]
    fn two_unlinked_checkpoints_are_both_sent_to_peers_in_any_order_of_arrival() {
        let (small, large) = (shown(5, "", 0).note, shown(9, "other", 0));
        let cosigner = Signer::from_seed("witness.example".parse().unwrap(), &[3; 32]);
        for order in [[&small, &large.note], [&large.note, &small]] {
            let mut views = views();
            for note in order {
                views.hear(note.clone().cosign(&cosigner).unwrap()).unwrap();
            }
            assert_eq!(told(&views), [large.note.clone(), small.clone()], "what its log has signed of each");
            let question = views.open().remove(0);
            assert!(matches!(answer(&mut views, &question, &large), Ok(Hearing::Convicts(_))));
            assert_eq!(told(&views).len(), 1, "the proof says it all");
        }
    }

    #[test]
    fn the_largest_checkpoint_and_a_limited_number_of_others_are_sent_to_peers() {
        let mut views = views();
        for size in 1..=30 {
            views.hear(shown(size, "", 0).note).unwrap();
        }
        let sizes = |views: &Views| {
            let told = told(views).into_iter();
            told.map(|note| Checkpoint::parse(note.unverified_text()).unwrap().size()).collect::<Vec<_>>()
        };
        assert_eq!(sizes(&views), [30, 22, 23, 24, 25, 26, 27, 28, 29]);
        for question in views.open().into_iter().filter(|question| question.size > 25) {
            answer(&mut views, &question, &shown(question.size, "", 0)).unwrap();
        }
        assert_eq!(sizes(&views), [30, 22, 23, 24]);
        for question in views.open() {
            answer(&mut views, &question, &shown(question.size, "", 0)).unwrap();
        }
        assert_eq!(sizes(&views), [30]);
    }

    #[test]
    fn unsigned_checkpoints_and_wrong_proofs_are_refused() {
        let mut views = views();
        let stranger = Signer::from_seed("log.example".parse().unwrap(), &[2; 32]);
        let forged = SignedNote::sign(shown(5, "", 0).note.unverified_text().to_owned(), &stranger).unwrap();
        assert!(matches!(views.hear(forged), Err(ViewsError::UnknownOrigin(_))), "another key may be known to others");
        let mut damaged = shown(5, "", 0).note.to_string();
        damaged = damaged.replacen("\n5\n", "\n6\n", 1);
        assert!(matches!(views.hear(SignedNote::parse(damaged.as_bytes()).unwrap()), Err(ViewsError::Signature(_))));
        let other = Signer::from_seed("other.example".parse().unwrap(), &[2; 32]);
        let unknown = SignedNote::sign("other.example\n1\nAAAA\n".to_owned(), &other).unwrap();
        assert!(matches!(views.hear(unknown), Err(ViewsError::UnknownOrigin(_))));
        views.hear(shown(3, "", 0).note).unwrap();
        views.hear(shown(9, "", 0).note).unwrap();
        let question = views.open().remove(0);
        let lie = views.link(&question, leaf_hash(b"invented"), ConsistencyProof { path: Vec::new() });
        assert!(matches!(lie, Err(ViewsError::Beginning(_))));
        let one = shown(3, "", 0).note;
        assert!(matches!(views.convict(LogEquivocation::of_one_size(one.clone(), one)), Err(ViewsError::Proof(_))));
        assert!(views.logs().all(|(_, log)| log.conviction().is_none()));
    }

    #[test]
    fn many_later_checkpoints_do_not_push_out_an_unlinked_one() {
        let mut views = views();
        views.hear(shown(10, "", 0).note).unwrap();
        let other = shown(11 + CHECKPOINTS_MAX as u64 * 2, "other", 5);
        // The other history is linked step by step, but not to the first checkpoint.
        for size in 11..other.head.size {
            views.hear(shown(size, "other", 5).note).unwrap();
            for question in views.open().into_iter().filter(|question| question.old_size > 10) {
                answer(&mut views, &question, &shown(question.size, "other", 5)).unwrap();
            }
        }
        let (_, log) = views.logs().next().unwrap();
        assert_eq!(log.unlinked(), 1);
        assert!(log.heard.len() <= CHECKPOINTS_MAX);
        let question = views.open().remove(0);
        assert!(matches!(answer(&mut views, &question, &shown(question.size, "other", 5)), Ok(Hearing::Convicts(_))));
    }

    #[test]
    fn without_answers_the_first_checkpoint_stays_in_question() {
        let mut views = views();
        for size in 1..200 {
            views.hear(shown(size, "", 0).note).unwrap();
        }
        assert_eq!(views.open().first().unwrap().old_size, 1);
        let (_, log) = views.logs().next().unwrap();
        assert_eq!((log.unlinked(), log.head().unwrap().size), (CHECKPOINTS_MAX - 1, 199));
    }

    #[test]
    fn of_many_checkpoints_the_newest_are_kept() {
        let mut views = views();
        for size in 1..100 {
            views.hear(shown(size, "", 0).note).unwrap();
        }
        assert!(views.open().len() < CHECKPOINTS_MAX);
        assert_eq!(views.logs().next().unwrap().1.head().unwrap().size, 99);
    }
}
