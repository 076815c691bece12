//! Submits the journal of comparison attestations to the coordinator, and removes old segments once the log has them.
//!
//! Each request begins with the attestation that was acknowledged last. If the log takes that as new, the coordinator has been restored
//! from a backup, and the whole journal is submitted again. A segment is also submitted once more just before it is removed.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use quorate_durable as durable;
use quorate_gossip::store::reason::FUTURE;
use quorate_proto::api::submit_outcome::Status;
use quorate_proto::api::{SubmitOutcome, SubmitRequest};
use quorate_proto::verified::FeedItem;
use tokio::sync::Notify;
use tokio::task::spawn_blocking;

use super::client::comparisons_client::ComparisonsClient;
use super::link::Link;
use super::{IDLE, PAUSE_MAX, PAUSE_MIN};
use crate::comparisons::{Batch, Cursor, Journal};

/// The task that submits comparisons.
pub(crate) struct ComparisonSubmitter {
    journal: Journal,
    client: ComparisonsClient<Link>,
    signed: Arc<Notify>,
    /// The first attestation that has not been submitted yet.
    next: Cursor,
    /// The batches that the coordinator has refused as being from the future, which they are while its clock is behind.
    too_early: Vec<Cursor>,
    retried_at: Instant,
    /// The attestation that the log has acknowledged last.
    acknowledged: Option<FeedItem>,
}

/// Why an attempt failed. The task tries again after each of these errors.
#[derive(Debug, thiserror::Error)]
enum AttemptError {
    #[error("the coordinator does not log source comparisons: upgrade it, or ask its operator to switch them on")]
    NotOffered,
    #[error("the coordinator does not answer: {}", .0.message())]
    Rpc(Box<tonic::Status>),
    #[error("the coordinator refuses them: {0}")]
    Refused(String),
    #[error("the coordinator's answer does not match the request")]
    Answer,
    #[error("the log has lost some that it had acknowledged, so all are submitted again")]
    Restored,
    #[error("the journal cannot be used: {0}")]
    Journal(#[from] std::io::Error),
}

/// The coordinator's answer to a batch.
struct Answer {
    /// The position of the last attestation that the log has.
    last_logged: Option<usize>,
    /// The reason for the first attestation that was refused.
    refusal: Option<String>,
}

impl ComparisonSubmitter {
    /// `signed` is notified of new attestations.
    pub(crate) fn new(journal: Journal, link: Link, signed: Arc<Notify>) -> Self {
        // The file is only a hint. Without it everything is submitted again, and the coordinator answers `duplicate`.
        let segment = std::fs::read_to_string(hint_of(&journal)).ok().and_then(|text| text.trim_end().parse().ok());
        let next = Cursor { segment: journal.known_segment(segment), offset: 0 };
        let acknowledged = journal.read(next).ok().flatten().filter(|_| next.segment > 0).and_then(|batch| batch.items.into_iter().next());
        Self {
            journal,
            acknowledged,
            client: ComparisonsClient::new(link),
            signed,
            next,
            too_early: Vec::new(),
            retried_at: Instant::now(),
        }
    }

    /// Submits until it is dropped. An error is logged once, and not at every attempt.
    pub(crate) async fn run(mut self) {
        let mut pause = PAUSE_MIN;
        let mut complaint = None;
        loop {
            match self.catch_up().await {
                Ok(()) => {
                    if complaint.take().is_some() {
                        tracing::info!("the coordinator has all comparisons again");
                    }
                    pause = PAUSE_MIN;
                    let _idle = tokio::time::timeout(IDLE, self.signed.notified()).await;
                }
                Err(error) => {
                    let text = error.to_string();
                    if complaint.as_ref() != Some(&text) {
                        tracing::warn!("comparisons wait in the node's journal, because {text}");
                    }
                    complaint = Some(text);
                    tokio::time::sleep(pause).await;
                    pause = (pause * 2).min(PAUSE_MAX);
                }
            }
        }
    }

    async fn catch_up(&mut self) -> Result<(), AttemptError> {
        if self.retried_at.elapsed() >= PAUSE_MAX {
            self.submit(&[]).await?;
            self.retry_too_early().await?;
        }
        while let Some(batch) = self.read(self.next).await? {
            let answer = self.submit(&batch.items).await?;
            self.acknowledged = answer.last_logged.map(|place| batch.items[place].clone()).or(self.acknowledged.take());
            match answer {
                // The operator may not be enrolled yet, or the node's clock may be ahead.
                Answer { last_logged: None, refusal: Some(reason) } if self.read(batch.end).await?.is_none() => {
                    return Err(AttemptError::Refused(reason));
                }
                Answer { refusal: Some(reason), .. } => {
                    tracing::warn!(reason, "the coordinator refuses a comparison, which the node keeps");
                    self.too_early.extend((reason == FUTURE).then_some(self.next));
                }
                Answer { refusal: None, .. } => {}
            }
            if batch.end.segment > self.next.segment {
                let hint = hint_of(&self.journal);
                blocking(move || durable::replace(&hint, format!("{}\n", batch.end.segment).as_bytes())).await?;
            }
            self.next = batch.end;
        }
        while let Some(segment) = self.journal.surplus() {
            self.retire(segment).await?;
        }
        Ok(())
    }

    async fn retry_too_early(&mut self) -> Result<(), AttemptError> {
        let mut refused = Vec::new();
        for cursor in self.too_early.clone() {
            let items = self.read(cursor).await?.map_or_default(|batch| batch.items);
            if self.submit(&items).await?.refusal.as_deref() == Some(FUTURE) {
                refused.push(cursor);
            }
        }
        self.too_early = refused;
        self.retried_at = Instant::now();
        Ok(())
    }

    /// Removes a segment if the log has all of its attestations, and otherwise sets it aside.
    async fn retire(&mut self, segment: u64) -> Result<(), AttemptError> {
        let batch = self.read(Cursor { segment, offset: 0 }).await?.filter(|batch| batch.end.segment == segment);
        let answer = self.submit(&batch.map_or_default(|batch| batch.items)).await?;
        let journal = self.journal.clone();
        let Some(reason) = answer.refusal else { return blocking(move || journal.remove(segment)).await };
        tracing::warn!(reason, segment, "the coordinator still refuses a comparison, so its segment is kept with the extension `.refused`");
        blocking(move || journal.set_aside(segment)).await
    }

    async fn submit(&mut self, items: &[FeedItem]) -> Result<Answer, AttemptError> {
        let sent: Vec<_> = self.acknowledged.iter().chain(items).map(FeedItem::to_message).collect();
        let count = sent.len();
        if count == 0 {
            return Ok(Answer { last_logged: None, refusal: None });
        }
        let mut outcomes = match self.client.submit(SubmitRequest { items: sent }).await {
            Ok(response) => response.into_inner().outcomes,
            Err(status) if status.code() == tonic::Code::Unimplemented => return Err(AttemptError::NotOffered),
            Err(status) => return Err(AttemptError::Rpc(Box::new(status))),
        };
        if outcomes.len() != count {
            return Err(AttemptError::Answer);
        }
        if self.acknowledged.is_some() && outcomes.remove(0).status() == Status::Accepted {
            self.next = Cursor::default();
            self.acknowledged = None;
            let hint = hint_of(&self.journal);
            blocking(move || durable::found(std::fs::remove_file(hint))).await?;
            return Err(AttemptError::Restored);
        }
        let is_logged = |outcome: &SubmitOutcome| matches!(outcome.status(), Status::Accepted | Status::Duplicate);
        let last_logged = outcomes.iter().rposition(is_logged);
        Ok(Answer { last_logged, refusal: outcomes.into_iter().find(|outcome| !is_logged(outcome)).map(|outcome| outcome.reason) })
    }

    async fn read(&self, cursor: Cursor) -> Result<Option<Batch>, AttemptError> {
        let journal = self.journal.clone();
        blocking(move || journal.read(cursor)).await
    }
}

fn hint_of(journal: &Journal) -> PathBuf {
    journal.dir().join("submitted")
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> std::io::Result<T> + Send + 'static) -> Result<T, AttemptError> {
    Ok(spawn_blocking(work).await.map_err(std::io::Error::from)??)
}
