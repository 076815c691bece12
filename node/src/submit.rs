//! Submits the own feed to a coordinator over gRPC. Nodes that peers cannot reach need this, and it is faster than gossip.
//!
//! Entries go in order and in batches, for as long as the node runs. The file `submitted` holds the number of acknowledged
//! entries, so that a restart continues there. It is only a hint: without it the node submits everything again, and the
//! coordinator answers `duplicate`.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_durable as durable;
use quorate_proto::api::submit_outcome::Status;
use quorate_proto::api::{SubmitBlobsRequest, SubmitRequest};
use quorate_proto::dsse::Envelope;
use quorate_proto::entry::EntryStatement;
use quorate_proto::result::RESULT_ENVELOPE_BYTES_MAX;
use quorate_proto::verified::FeedItem;
use quorate_proto::{Digest, api};
use tokio::sync::{Notify, watch};
use tonic::Code;

use crate::feed::{FeedError, Feeds};
use client::coordinator_client::CoordinatorClient;
use link::Link;
use logged::Seeker;
use standing::Standing;

pub(crate) mod comparisons;
pub(crate) mod link;
pub mod logged;
pub(crate) mod standing;

/// The generated client.
#[allow(missing_docs, clippy::pedantic, unreachable_pub, reason = "generated code")]
mod client {
    tonic::include_proto!("quorate.v1");
}

/// Most bytes of items in one request. By default nginx accepts 1 MiB, framing included.
const BATCH_BYTES_MAX: usize = 900 << 10;

/// Most items in one request.
const BATCH_ITEMS_MAX: usize = 1000;

/// The pause after the first failure. It doubles with each failure.
const PAUSE_MIN: Duration = Duration::from_millis(250);

/// The longest pause between two attempts.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// How often the feed is checked without a notification.
const IDLE: Duration = Duration::from_secs(10);

/// Largest request: a file of the largest size, and its framing.
const MESSAGE_BYTES_MAX: usize = quorate_proto::provenance::BLOB_BYTES_MAX + 1024;

/// Why a submission failed. The task retries after each of these errors.
#[derive(Debug, thiserror::Error)]
enum SubmitError {
    #[error("coordinator does not answer, or refuses")]
    Rpc(#[source] Box<tonic::Status>),
    #[error("entry {sequence} is rejected by the coordinator: {reason}")]
    Rejected { sequence: u64, reason: String },
    #[error("coordinator's answer does not match the request")]
    Answer,
    #[error(transparent)]
    Feed(#[from] FeedError),
}

/// The state of the task.
pub(crate) struct Submitter {
    feeds: Feeds,
    client: CoordinatorClient<Link>,
    next: u64,
    /// Publishes the number of acknowledged entries.
    acknowledged: watch::Sender<u64>,
    remembered: PathBuf,
    signed: Arc<Notify>,
    refused: Refused,
}

/// The last entry that the coordinator rejected, so that it is logged once and not at every attempt.
#[derive(Debug, Default)]
struct Refused(Option<(u64, String)>);

impl Submitter {
    /// `signed` is notified of new entries.
    pub(crate) fn new(feeds: Feeds, link: Link, remembered: PathBuf, signed: Arc<Notify>) -> Self {
        let client = CoordinatorClient::new(link).max_encoding_message_size(MESSAGE_BYTES_MAX);
        let next = fs::read_to_string(&remembered).ok().and_then(|text| text.trim_end().parse().ok()).unwrap_or(0);
        Self { feeds, client, next, acknowledged: watch::Sender::new(next), remembered, signed, refused: Refused::default() }
    }

    /// Creates the task that looks for acknowledged entries in the log, and a receiver for its progress.
    pub(crate) fn seeker(&self, subject: logged::Subject, remembered: PathBuf) -> (Seeker, watch::Receiver<logged::Logged>) {
        Seeker::new(subject, self.client.clone(), self.acknowledged.subscribe(), remembered)
    }

    /// Begins to ask the coordinator for its clock, and whether it has more own entries than this node.
    pub(crate) fn standing(&self) -> watch::Receiver<Option<Standing>> {
        let (known, standing) = watch::channel(None);
        let (node, (next, _)) = (self.feeds.own(), self.feeds.own_end());
        tokio::spawn(Standing::follow(self.client.clone(), node, next, known));
        standing
    }

    /// Submits until it is dropped.
    pub(crate) async fn run(mut self) {
        let mut pause = PAUSE_MIN;
        loop {
            match self.hand_in().await {
                Ok(0) => {
                    let _ = tokio::time::timeout(IDLE, self.signed.notified()).await;
                }
                Ok(_) => {
                    pause = PAUSE_MIN;
                    if let Refused(Some((sequence, _))) = std::mem::take(&mut self.refused) {
                        tracing::info!(sequence, "the coordinator now accepts the entry that it had rejected");
                    }
                }
                Err(error) => {
                    self.refused.log(&error, pause);
                    tokio::time::sleep(pause).await;
                    pause = (pause * 2).min(PAUSE_MAX);
                }
            }
        }
    }

    /// Submits the next batch and the files that it names. Returns the number of accepted entries.
    async fn hand_in(&mut self) -> Result<usize, SubmitError> {
        let (feeds, from) = (self.feeds.clone(), self.next);
        let items = tokio::task::spawn_blocking(move || feeds.own_items_since(from, BATCH_BYTES_MAX)).await;
        let (from, mut items) = items.map_err(|_| SubmitError::Answer)??;
        self.next = from;
        items.truncate(BATCH_ITEMS_MAX);
        if items.is_empty() {
            return Ok(0);
        }
        let request = SubmitRequest { items: items.iter().map(FeedItem::to_message).collect() };
        let answer = self.client.submit(request).await.map_err(|status| SubmitError::Rpc(Box::new(status)))?.into_inner();
        let taken = self.settle(&items, &answer.outcomes)?;
        for item in &items[..taken] {
            self.hand_in_files(item).await?;
        }
        self.next += taken as u64;
        self.acknowledged.send_replace(self.next);
        if let Err(error) = durable::replace(&self.remembered, format!("{}\n", self.next).as_bytes()) {
            tracing::warn!(%error, "cannot write the number of submitted entries: after a restart they are submitted again");
        }
        Ok(taken)
    }

    /// Returns how many of the items are durable at the coordinator.
    fn settle(&mut self, items: &[FeedItem], outcomes: &[api::SubmitOutcome]) -> Result<usize, SubmitError> {
        if outcomes.len() != items.len() {
            return Err(SubmitError::Answer);
        }
        let durable = |outcome: &&api::SubmitOutcome| matches!(outcome.status(), Status::Accepted | Status::Duplicate);
        let taken = outcomes.iter().take_while(durable).count();
        match outcomes.get(taken) {
            Some(outcome) if taken == 0 && outcome.status() == Status::Gap && outcome.expected_sequence < self.feeds.own_first() => {
                let reason = format!(
                    "the coordinator lacks the entries from {} on, and this node has removed the first of them because the transparency \
                     log had them: restore the coordinator from a newer backup, or give this node a new key",
                    outcome.expected_sequence
                );
                Err(SubmitError::Rejected { sequence: self.next, reason })
            }
            // The coordinator has lost entries that it acknowledged. Continue with the first one that it lacks.
            Some(outcome) if taken == 0 && outcome.status() == Status::Gap && outcome.expected_sequence < self.next => {
                self.next = outcome.expected_sequence;
                Err(SubmitError::Answer)
            }
            Some(outcome) if taken == 0 => Err(SubmitError::Rejected { sequence: self.next, reason: outcome.reason.clone() }),
            _ => Ok(taken),
        }
    }

    async fn hand_in_files(&mut self, item: &FeedItem) -> Result<(), SubmitError> {
        for digest in named_by(item) {
            let feeds = self.feeds.clone();
            let bytes = tokio::task::spawn_blocking(move || feeds.blobs().get(digest)).await.map_err(|_| SubmitError::Answer)?;
            let Some(bytes) = bytes.map_err(FeedError::from)? else { continue };
            let request = SubmitBlobsRequest { blobs: vec![bytes.into()] };
            match self.client.submit_blobs(request).await {
                Ok(_) => {}
                // Later results must not wait for it.
                Err(status) if status.code() == Code::OutOfRange => {
                    tracing::warn!(%digest, "evidence goes through peers only: {}", status.message());
                }
                Err(status) => return Err(SubmitError::Rpc(Box::new(status))),
            }
        }
        Ok(())
    }
}

impl Refused {
    /// Logs an error. A rejected entry blocks all later ones, because each entry names the one before, and that seldom ends by
    /// itself. So it is logged as an error, with the entry's number and the reason. Returns whether the error was new.
    fn log(&mut self, error: &SubmitError, pause: Duration) -> bool {
        let SubmitError::Rejected { sequence, reason } = error else {
            tracing::warn!(error = error as &dyn std::error::Error, "submission failed: trying again in {pause:?}");
            return true;
        };
        let refused = Some((*sequence, reason.clone()));
        if self.0 == refused {
            tracing::debug!(sequence, reason, "rejected again");
            return false;
        }
        self.0 = refused;
        tracing::error!(
            sequence,
            reason,
            "the coordinator rejects an own entry, and so gets none of the later ones; peers still receive all of them"
        );
        true
    }
}

fn named_by(item: &FeedItem) -> Vec<Digest> {
    let envelope = Envelope::parse(&item.envelope, RESULT_ENVELOPE_BYTES_MAX).ok();
    let entry = envelope.and_then(|envelope| EntryStatement::parse(envelope.payload()).ok());
    entry.map_or_default(|entry| entry.evidence())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_entry_is_logged_once_with_its_number_and_the_reason() {
        let mut refused = Refused::default();
        let rejected = |sequence, reason: &str| SubmitError::Rejected { sequence, reason: reason.to_owned() };
        let mut log = |error: &SubmitError| refused.log(error, PAUSE_MAX);
        assert!(log(&rejected(7, "unknown-operator")));
        assert!(!log(&rejected(7, "unknown-operator")), "not at every attempt");
        assert!(log(&SubmitError::Answer), "another error is logged");
        assert!(!log(&rejected(7, "unknown-operator")));
        assert!(log(&rejected(7, "expired-certificate")), "another reason is logged");
        assert!(log(&rejected(8, "expired-certificate")));
        assert_eq!(rejected(7, "fork").to_string(), "entry 7 is rejected by the coordinator: fork");
    }
}
