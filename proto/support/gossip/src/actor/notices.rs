//! Notices: checkpoints of logs and proofs of equivocation. Gossips each one once, and passes received ones to the store.

use std::collections::BTreeSet;
use std::sync::Arc;

use libp2p::PeerId;
use libp2p::gossipsub::{MessageAcceptance, MessageId, PublishError};
use quorate_proto::Digest;
use quorate_proto::wire::{Beginning, BeginningWanted, FEED_ITEM_BYTES_MAX, Notice, Told};

use super::Actor;
use super::events::{acceptance_of, name_of};
use crate::counters::Activity;
use crate::penalty::Offence;
use crate::priority::Priority;
use crate::store::{Accepted, FeedStore};
use crate::topics::notice_topic;

/// Capacity of the queue of checked notices.
pub(super) const CHECKED_MAX: usize = 64;

/// Most notices being checked at the same time. Further ones are dropped, and fetched later by feed sync.
const CHECKS_MAX: usize = 32;

/// Most of these that may come from peers with low priority.
const STRANGER_CHECKS_MAX: usize = 16;

/// Most published notices to remember. If there are more, all are forgotten. Publishing one again is harmless, because
/// peers drop duplicates.
const PUBLISHED_MAX: usize = 4096;

/// The notices that this peer has published or passed on, and the number of received ones being checked.
#[derive(Debug, Default)]
pub(super) struct Notices {
    published: BTreeSet<Digest>,
    checks: usize,
}

/// The result of the store for a notice, or for an answer about the history of a log.
#[derive(Debug)]
pub(super) struct CheckedNotice {
    source: PeerId,
    /// The gossip message with the notice. `None` if it came by feed sync.
    id: Option<MessageId>,
    /// The identity of the notice, if it is a gossiped checkpoint.
    checkpoint: Option<Digest>,
    outcome: Accepted,
    /// Whether this is the last notice of an answer.
    last: bool,
}

impl<S: FeedStore> Actor<S> {
    /// Gossips all notices that were not published yet. Peers fetch those that are too large by feed sync.
    pub(super) fn publish_notices(&mut self, told: Vec<Told>) {
        if self.notices.published.len() > PUBLISHED_MAX {
            self.notices.published.clear();
        }
        for Told { about, notice } in told {
            if self.notices.published.contains(&about) {
                continue;
            }
            let frame = notice.encode();
            let outcome = if frame.len() > FEED_ITEM_BYTES_MAX {
                "too-large-to-gossip"
            } else {
                match self.swarm.behaviour_mut().gossip.publish(notice_topic(), frame) {
                    Ok(_) | Err(PublishError::Duplicate) => "told",
                    // Not marked as published, so it is tried again once a peer subscribes.
                    Err(PublishError::NoPeersSubscribedToTopic) => continue,
                    Err(error) => {
                        tracing::debug!(%error, "notice was not gossiped: peers fetch it by feed sync");
                        "not-told"
                    }
                }
            };
            self.notices.published.insert(about);
            self.counters.count(Activity::Publish, outcome);
        }
    }

    /// Processes a gossiped notice. Checks rate, size and form here, and the content in the store.
    pub(super) fn on_notice_frame(&mut self, source: PeerId, id: MessageId, frame: &[u8]) {
        let now = self.now();
        if !self.frames.admit(source, now) {
            self.punish(source, Offence::OverRate);
            return self.settle_notice(&id, source, "rate-limited", MessageAcceptance::Ignore);
        }
        let Ok(notice) = Notice::decode(frame) else {
            return self.settle_notice(&id, source, "malformed-frame", MessageAcceptance::Reject);
        };
        let places = match self.priorities.of(&source) {
            Priority::High => CHECKS_MAX,
            Priority::Low => STRANGER_CHECKS_MAX,
        };
        if self.notices.checks >= places {
            return self.settle_notice(&id, source, "busy", MessageAcceptance::Ignore);
        }
        self.notices.checks += 1;
        let (store, checked) = (Arc::clone(&self.store), self.channels.checked.clone());
        tokio::spawn(async move {
            let checkpoint = if let Notice::Checkpoint(note) = &notice { Some(Told::checkpoint(note.clone()).about) } else { None };
            let outcome = store.accept_notice(notice).await;
            let _ = checked.send(CheckedNotice { source, id: Some(id), checkpoint, outcome, last: true }).await;
        });
    }

    fn settle_notice(&mut self, id: &MessageId, source: PeerId, outcome: &'static str, acceptance: MessageAcceptance) {
        self.counters.count(Activity::Notice, outcome);
        self.report(id, source, acceptance);
    }

    /// Passes the notices of a sync answer to the store, one after the other.
    pub(super) fn check_notices(&mut self, source: PeerId, notices: Vec<Notice>) {
        let count = notices.len();
        if count == 0 || self.notices.checks >= CHECKS_MAX {
            return;
        }
        self.notices.checks += 1;
        let (store, checked) = (Arc::clone(&self.store), self.channels.checked.clone());
        tokio::spawn(async move {
            for (index, notice) in notices.into_iter().enumerate() {
                let outcome = store.accept_notice(notice).await;
                let _ = checked.send(CheckedNotice { source, id: None, checkpoint: None, outcome, last: index + 1 == count }).await;
            }
        });
    }

    pub(super) fn check_beginning(&mut self, source: PeerId, wanted: BeginningWanted, beginning: Beginning) {
        self.notices.checks += 1;
        let (store, checked) = (Arc::clone(&self.store), self.channels.checked.clone());
        tokio::spawn(async move {
            let outcome = store.accept_beginning(wanted, beginning).await;
            let _ = checked.send(CheckedNotice { source, id: None, checkpoint: None, outcome, last: true }).await;
        });
    }

    pub(super) fn on_notice_checked(&mut self, checked: CheckedNotice) {
        let CheckedNotice { source, id, checkpoint, mut outcome, last } = checked;
        // The store forgets old checkpoints and then takes them as new, so a slow peer could keep them circulating for ever.
        if outcome == Accepted::New && checkpoint.is_some_and(|about| !self.notices.published.insert(about)) {
            outcome = Accepted::Duplicate;
        }
        self.notices.checks -= usize::from(last);
        self.counters.count(Activity::Notice, name_of(outcome));
        self.credit(source, outcome);
        let acceptance = acceptance_of(outcome);
        match id {
            Some(id) => self.report(&id, source, acceptance),
            None if matches!(acceptance, MessageAcceptance::Reject) => self.punish(source, Offence::Rejected),
            None => {}
        }
        // New checkpoints can raise questions for peers, and new proofs must be published.
        if last || matches!(outcome, Accepted::New | Accepted::Equivocation) {
            self.read_store();
        }
    }
}
