//! Follows operators who publish their results as static files, and submits those results like any others.
//!
//! The list of publishers is read again and again, so `quorate-coordinator publisher` needs no restart.

pub(crate) mod followed;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_gossip::Accepted;
use quorate_gossip::store::reason::FUTURE;
use quorate_proto::{OperatorId, Timestamp};
use quorate_publishers::{Publication, ReadError, fetch_if_newer};
use quorate_tally::Policy;

use crate::ingest::{Ingest, Unavailable, door};
use crate::store::state::State;
use followed::Followed;

/// How often the list of publishers is read.
const LIST_EVERY: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OfOperator {
    operator: String,
}

struct Follower {
    ingest: Ingest,
    policy: Arc<Policy>,
    failed_attempts: Family<OfOperator, Gauge>,
    signed_at: Family<OfOperator, Gauge>,
}

/// The reason why a publisher's file is not in the log.
#[derive(Debug, thiserror::Error)]
enum PollError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error("the policy in force lacks this operator: unless you have just added it, run `quorate-coordinator publisher remove`")]
    NotEnrolled,
    #[error("the log refused an entry of the file: {0}")]
    Refused(&'static str),
    #[error("the time of the file could not be stored: {0}")]
    State(#[from] std::io::Error),
}

/// Registers the metrics, and returns the task that polls the publishers.
pub(crate) fn follow(ingest: &Ingest, policy: &Arc<Policy>, registry: &mut Registry) -> BoxFuture<'static, ()> {
    let follower =
        Follower { ingest: ingest.clone(), policy: Arc::clone(policy), failed_attempts: Family::default(), signed_at: Family::default() };
    let help = "Attempts to import a publisher's file that have failed in a row";
    registry.register("quorate_publisher_failed_attempts", help, follower.failed_attempts.clone());
    let help = "Time at which the newest imported file of a publisher was signed";
    registry.register("quorate_publisher_signed_timestamp_seconds", help, follower.signed_at.clone());
    follower.run().boxed()
}

impl Follower {
    async fn run(self) {
        let mut polled = BTreeMap::new();
        loop {
            // Only the front end that writes the log polls.
            let listed = if self.ingest.store().is_leading() { self.with_state(followed::list).await } else { Ok(Vec::new()) };
            match listed {
                Ok(listed) => self.poll_due(&listed, &mut polled).await,
                Err(error) => tracing::warn!(%error, "the list of publishers cannot be read"),
            }
            tokio::time::sleep(LIST_EVERY).await;
        }
    }

    /// Polls the publishers whose interval has passed. `polled` has the time and the metrics' label of each one's last poll.
    async fn poll_due(&self, listed: &[Followed], polled: &mut BTreeMap<OperatorId, (Instant, OfOperator)>) {
        for (_, (_, label)) in polled.extract_if(.., |operator, _| listed.iter().all(|publisher| publisher.operator != *operator)) {
            self.remove_metrics(&label);
        }
        // A new publisher can be listed before the policy that names it is in force. Its label changes with that policy.
        let is_due = |publisher: &&Followed| {
            let last = polled.get(&publisher.operator).filter(|(_, label)| *label == self.label(publisher.operator));
            last.is_none_or(|(last, _)| last.elapsed() >= publisher.interval())
        };
        let due: Vec<_> = listed.iter().filter(is_due).collect();
        for publisher in &due {
            let label = self.label(publisher.operator);
            // A changed policy may have renamed or removed the operator.
            if let Some((_, earlier)) = polled.insert(publisher.operator, (Instant::now(), label.clone()))
                && earlier != label
            {
                self.remove_metrics(&earlier);
            }
        }
        futures::future::join_all(due.into_iter().map(|publisher| self.poll(publisher))).await;
    }

    fn remove_metrics(&self, label: &OfOperator) {
        self.failed_attempts.remove(label);
        self.signed_at.remove(label);
    }

    async fn poll(&self, publisher: &Followed) {
        let label = self.label(publisher.operator);
        let imported = self.import(publisher).await;
        if let Some(newest) = imported.as_ref().ok().copied().flatten().or(publisher.newest) {
            self.signed_at.get_or_create(&label).set(newest.unix_seconds());
        }
        if let Err(error) = imported {
            tracing::warn!(operator = label.operator, url = %publisher.url, %error, "a publisher's file was not imported");
            self.failed_attempts.get_or_create(&label).inc();
        } else {
            self.failed_attempts.get_or_create(&label).set(0);
        }
    }

    /// Imports the publisher's file if it is new, and returns its time.
    async fn import(&self, publisher: &Followed) -> Result<Option<Timestamp>, PollError> {
        if !self.policy().enrolled().contains(&publisher.operator) {
            return Err(PollError::NotEnrolled);
        }
        let now = Timestamp::from(SystemTime::now());
        let Some(publication) = fetch_if_newer(&publisher.url, publisher.operator, publisher.newest, now).await? else { return Ok(None) };
        let submitted = self.submit(&publication, now).await;
        // Any other refusal would recur at every poll. The publisher's next file offers the entry again.
        if let Err(error @ (PollError::Unavailable(_) | PollError::Refused(FUTURE))) = submitted {
            return Err(error);
        }
        let operator = publisher.operator;
        let signed_at = publication.signed_at();
        self.with_state(move |state| followed::note_newest(state, operator, signed_at)).await?;
        let new = submitted?;
        tracing::info!(operator = self.policy().name_of(&operator), new, %signed_at, "a publisher's file was imported");
        Ok(Some(signed_at))
    }

    /// Submits all entries, and returns the number of new results. One that is refused does not keep the others out of the log.
    async fn submit(&self, publication: &Publication, now: Timestamp) -> Result<usize, PollError> {
        let mut refusal = None;
        // Retractions go first, so that a result that is already corrected raises no alert.
        for retraction in publication.retractions() {
            let checked = door::declaration(retraction.bytes(), &self.policy(), now);
            match checked.and_then(|declared| door::check_signer_limit(&declared, &self.ingest.store().declarations())) {
                Ok(()) => drop(self.ingest.log_declaration(retraction.bytes().to_vec()).await?),
                Err(refused) => refusal = Some(refused.name),
            }
        }
        let mut new = 0;
        for outcome in self.ingest.accept(publication.runs().iter().flat_map(quorate_publishers::Run::items).collect()).await {
            match outcome {
                Accepted::New => new += 1,
                Accepted::Duplicate => {}
                Accepted::Gap { .. } => refusal = Some("gap"),
                Accepted::Equivocation => refusal = Some("equivocation"),
                Accepted::Rejected(reason) => refusal = Some(reason),
                Accepted::Unavailable => return Err(Unavailable.into()),
            }
        }
        refusal.map_or(Ok(new), |reason| Err(PollError::Refused(reason)))
    }

    async fn with_state<T: Send + 'static>(&self, work: impl FnOnce(&State) -> std::io::Result<T> + Send + 'static) -> std::io::Result<T> {
        let state = self.ingest.store().state();
        tokio::task::spawn_blocking(move || work(&state)).await?
    }

    fn policy(&self) -> Arc<Policy> {
        self.ingest.current_policy(&self.policy)
    }

    fn label(&self, operator: OperatorId) -> OfOperator {
        OfOperator { operator: self.policy().name_of(&operator) }
    }
}
