//! Notices: proofs that a node or a log has two histories, and checkpoints of the log.
//!
//! The real code of `quorate_tlog::views` compares checkpoints. Sending and passing on follow `proto/support/gossip/src/actor/notices.rs` and
//! `node/src/logs.rs`.

use std::rc::Rc;

use quorate_gossip::Accepted;
use quorate_gossip::store::{Passing, reason};
use quorate_proto::Digest;
use quorate_proto::wire::{Beginning, BeginningWanted, Notice, Told};
use quorate_tlog::merkle::ConsistencyProof;
use quorate_tlog::views::{Hearing, Question, ViewsError};
use quorate_tlog::{Hash, LogEquivocation, SignedNote, TreeHead, TreeView};

use super::{Blame, Message, World};
use crate::log::{Log, ORIGIN};
use crate::network::Half;

impl World {
    /// Gives the log two trees with one key and `common` equal entries. Two honest nodes in each half keep a copy of one tree.
    pub fn begin_two_log_histories(&mut self, halves: &[Half], common: u64) {
        let mut log_histories = [Log::default(), Log::default()];
        for log in &mut log_histories {
            log.append((0..common).map(|n| n.to_be_bytes().to_vec()).collect());
        }
        self.log_histories = Some(Box::new(log_histories));
        for (tree, half) in [Half::Left, Half::Right].into_iter().enumerate() {
            let keepers: Vec<usize> = self.honest().filter(|node| halves[*node] == half).take(2).collect();
            for node in keepers {
                self.nodes[node].log_copy = Some(tree);
            }
        }
    }

    /// Returns all notices that a node knows.
    pub(super) fn known_notices(&self, number: usize) -> Vec<Told> {
        let node = &self.nodes[number];
        let proofs = node.store.equivocators().filter_map(|id| Some(Told::feed_equivocation(id, node.store.proof(id)?.items().clone())));
        let logs = node.views.logs().flat_map(|(origin, view)| {
            let proof = view.conviction().map(|proof| Told::log_equivocation(origin.as_str(), proof.to_string().into_bytes()));
            let checkpoints = view.told().into_iter().map(|note| Told::checkpoint(note.to_string().into_bytes()));
            checkpoints.chain(proof).collect::<Vec<_>>()
        });
        logs.chain(proofs).collect()
    }

    /// Returns the open questions of a node: is an older checkpoint the beginning of a newer one?
    pub(super) fn wanted_beginnings(&self, number: usize) -> Vec<BeginningWanted> {
        self.nodes[number].views.open().iter().rev().map(wanted).collect()
    }

    /// Gossips the notices that the node has not sent yet.
    pub(super) fn gossip_notices(&mut self, number: usize, notices: Vec<Told>) {
        if !self.nodes[number].role.relays() {
            return;
        }
        for Told { about, notice } in notices {
            if self.nodes[number].memory.sent_notices.insert(about) {
                let (id, notice) = (Digest::of(&notice.encode()), Rc::new(notice));
                self.nodes[number].memory.seen_notices.insert(id);
                self.send_notice(number, None, id, &notice);
            }
        }
    }

    fn send_notice(&mut self, number: usize, except: Option<usize>, id: Digest, notice: &Rc<Notice>) {
        let bytes = notice.encode().len();
        let to: Vec<usize> = self.nodes[number].connected.iter().copied().filter(|to| Some(*to) != except).collect();
        for to in to {
            self.send(number, to, bytes, &Message::Notice(id, Rc::clone(notice)));
        }
    }

    /// Receives a gossiped notice.
    pub(super) fn receive_notice(&mut self, from: usize, to: usize, id: Digest, notice: &Rc<Notice>) {
        let (peer, now) = (self.nodes[from].peer, self.now);
        let node = &mut self.nodes[to];
        if !node.memory.seen_notices.insert(id) || !node.memory.item_rates.admit(peer, now) {
            return;
        }
        let outcome = self.accept_notice(to, notice);
        match outcome.passing() {
            Passing::On if self.nodes[to].role.relays() => self.send_notice(to, Some(from), id, notice),
            _ => self.blame_if_invalid(to, from, outcome),
        }
    }

    /// Receives the notices of a sync answer.
    pub(super) fn receive_notices(&mut self, to: usize, from: usize, notices: &[Notice]) {
        for notice in notices {
            let outcome = self.accept_notice(to, notice);
            self.blame_if_invalid(to, from, outcome);
        }
    }

    fn blame_if_invalid(&mut self, by: usize, of: usize, outcome: Accepted) {
        if let (Passing::Punished, Accepted::Rejected(reason)) = (outcome.passing(), outcome)
            && self.nodes[by].is_honest()
        {
            self.observed.blames.push(Blame { by, of, reason });
        }
    }

    /// Checks a notice with the real code, and stores it if it is new.
    fn accept_notice(&mut self, to: usize, notice: &Notice) -> Accepted {
        let outcome = match notice {
            Notice::FeedEquivocation(items) => {
                let [first, second] = [&items[0], &items[1]].map(|item| self.items.intern(item));
                match self.items.proof(first, second) {
                    None => Accepted::Rejected(reason::BAD_NOTICE),
                    Some(proof) => {
                        let equivocator = proof.node();
                        let outcome = self.nodes[to].store.add_proof(proof);
                        if outcome == Accepted::New {
                            self.observed.feed_proven.entry((to, equivocator)).or_insert(self.now);
                        }
                        outcome
                    }
                }
            }
            Notice::Checkpoint(note) => match SignedNote::parse(note) {
                Ok(note) => accepted(&self.nodes[to].views.hear(note)),
                Err(_) => Accepted::Rejected(reason::BAD_NOTICE),
            },
            Notice::LogEquivocation(proof) => match LogEquivocation::parse(proof) {
                Ok(proof) => accepted(&self.nodes[to].views.convict(proof)),
                Err(_) => Accepted::Rejected(reason::BAD_NOTICE),
            },
        };
        self.after_notice(to);
        outcome
    }

    /// Receives the proof that one checkpoint is the beginning of another one.
    pub(super) fn receive_beginning(&mut self, to: usize, from: usize, wanted: &BeginningWanted, beginning: Beginning) {
        let question = Question {
            origin: ORIGIN.parse().expect("the origin is valid"),
            old_size: wanted.old_size,
            size: wanted.size,
            root: Hash::from_bytes(wanted.root),
        };
        let path = beginning.path.into_iter().map(Hash::from_bytes).collect();
        let linked = self.nodes[to].views.link(&question, Hash::from_bytes(beginning.root), ConsistencyProof { path });
        self.blame_if_invalid(to, from, accepted(&linked));
        self.after_notice(to);
    }

    /// Lets a node with a copy of a tree answer its questions from that copy, as a coordinator does (`coordinator/src/peers/mesh.rs`).
    fn compare_with_own_tree(&mut self, number: usize) {
        for question in self.nodes[number].views.open() {
            let Some(Beginning { root, path }) = self.beginning(number, &wanted(&question)) else { continue };
            let proof = ConsistencyProof { path: path.into_iter().map(Hash::from_bytes).collect() };
            let linked = self.nodes[number].views.link(&question, Hash::from_bytes(root), proof);
            debug_assert!(linked.is_ok(), "the node's copy of the tree must give valid proofs");
        }
    }

    /// Processes new notices, and records whether the node can now prove that the log has two histories.
    fn after_notice(&mut self, number: usize) {
        self.compare_with_own_tree(number);
        let has_proof = self.nodes[number].views.logs().any(|(_, view)| view.conviction().is_some());
        if has_proof {
            self.observed.log_proven.entry(number).or_insert(self.now);
        }
        self.plan_store_read(number);
    }

    /// Proves that one checkpoint is the beginning of another one, if the node has a copy of the tree.
    pub(super) fn beginning(&self, number: usize, wanted: &BeginningWanted) -> Option<Beginning> {
        let log = &self.log_histories.as_ref()?[self.nodes[number].log_copy?];
        let head = TreeHead { size: wanted.size, root: Hash::from_bytes(wanted.root) };
        let (old, proof) = TreeView::new(head, log.tiles()).ok()?.consistency(wanted.old_size).ok()?;
        Some(Beginning { root: *old.root.as_bytes(), path: proof.path.iter().map(|hash| *hash.as_bytes()).collect() })
    }

    /// Adds entries to one of the two trees. The nodes with a copy of it get the new checkpoint.
    pub(super) fn grow_log(&mut self, tree: usize, count: u64) {
        let Some(log_histories) = &mut self.log_histories else { return };
        let size = log_histories[tree].size();
        let (_, note) = log_histories[tree].append((0..count).map(|n| format!("{tree} {}", size + n).into_bytes()).collect());
        for number in 0..self.nodes.len() {
            if self.nodes[number].log_copy == Some(tree) {
                self.accept_notice(number, &Notice::Checkpoint(note.to_string().into_bytes()));
            }
        }
    }
}

fn wanted(question: &Question) -> BeginningWanted {
    BeginningWanted {
        log: Digest::of(question.origin.as_str().as_bytes()),
        old_size: question.old_size,
        size: question.size,
        root: *question.root.as_bytes(),
    }
}

/// Translates the result of the log code into the terms of gossip.
fn accepted(hearing: &Result<Hearing, ViewsError>) -> Accepted {
    match hearing {
        Ok(Hearing::New | Hearing::Convicts(_)) => Accepted::New,
        Ok(Hearing::Known) => Accepted::Duplicate,
        Err(ViewsError::UnknownOrigin(_)) => Accepted::Rejected(reason::UNKNOWN_LOG),
        Err(_) => Accepted::Rejected(reason::BAD_NOTICE),
    }
}
