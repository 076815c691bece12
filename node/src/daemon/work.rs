//! Takes a job from build to signed, published feed entry.

mod backlog;
mod building;
mod checks;
mod clock;
mod comparing;
mod sample;
mod searches;
mod standby;

pub(super) use clock::QueueClock;

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_gossip::Mesh;
use quorate_proto::commitment::Reveals;
use quorate_proto::hold::Terms;
use quorate_proto::node_report::{NodeReport, NodeState};
use quorate_proto::provenance::BLOB_BYTES_MAX;
use quorate_proto::source_comparison::ComparisonFindings;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, NodeId, SecretKey, TaskId, Timestamp};
use quorate_schedule::{BuildNeed, Role, Scheduler};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::DaemonError;
use super::builds::Builds;
use super::engines::Engines;
use super::expiry::Reminder;
use super::figures::Results;
use super::health::Certified;
use super::identity::Identity;
use super::moves::Moves;
use super::share::Share;
use super::spans;
use crate::attest::{self, Binding, Finding, Place};
use crate::blob::BlobError;
use crate::clock::Reading;
use crate::comparisons::Ranking;
use crate::config::Config;
use crate::farm::{self, Farm};
use crate::feed::{Due, FeedError, Feeds, Grounds, Promised, Step, Word};
use crate::intermediates::Kept;
use crate::queue::{Counts, JobId, Jobs, Sourceless, has_comparisons};
pub(super) use comparing::Comparing;
use sample::Sample;
use searches::Search;

/// Pause between two log lines about a reason why nothing is signed.
pub(super) const WARN_EVERY: Duration = Duration::from_mins(1);

/// Parts that the rest of the node uses too.
pub(super) struct Shared {
    pub(super) feeds: Feeds,
    pub(super) jobs: Box<dyn Jobs>,
    pub(super) farm: Farm,
    pub(super) mesh: Mesh,
    /// Notified about new entries of the own feed.
    pub(super) signed: Arc<Notify>,
    /// Counts the signed results.
    pub(super) results: Results,
    pub(super) parts: Parts,
}

/// Parts that only the work on jobs uses.
pub(super) struct Parts {
    /// Intermediate files of own builds.
    pub(super) kept: Kept,
    pub(super) engines: Engines,
    pub(super) comparing: Comparing,
    pub(super) scheduler: Scheduler<JobId>,
    pub(super) clock: QueueClock,
    pub(super) role: Role,
}

pub(super) struct Work {
    feeds: Feeds,
    jobs: Box<dyn Jobs>,
    clock: QueueClock,
    /// The clocks just before the system clock was last compared with those of others.
    pub(super) checked_clock: Reading,
    scheduler: Scheduler<JobId>,
    searches: HashMap<JobId, Search>,
    /// The jobs that have left the queue since its rejected ones were last counted.
    gone_count: usize,
    comparing: Comparing,
    /// `None` unless the node is a volunteer.
    sample: Option<Sample>,
    /// Whether one of the node's limits keeps this machine from beginning a job.
    pub(super) is_resting: bool,
    farm: Farm,
    /// The jobs that are out for an account or a build.
    claims: HashMap<JobId, building::Out>,
    /// Outcomes that the queue has not stored yet.
    ended: VecDeque<farm::Settled>,
    mesh: Mesh,
    identity: Identity,
    signed: Arc<Notify>,
    kept: Kept,
    pub(super) results: Results,
    /// The rules for hiding results. `None` publishes them at once.
    terms: Option<Terms>,
    /// `None` if the node builds everything.
    share: Option<Arc<Share>>,
    /// When the node last looked for dissents.
    called_at: Instant,
    /// Jobs whose results are hidden, and until when. This only saves work: after a restart, each is checked again.
    held: HashMap<JobId, (TaskId, Timestamp)>,
    engines: Arc<Engines>,
    pub(super) moves: Arc<Moves>,
    accounts: Builds,
    builds: Builds,
    warned_at: Option<Instant>,
    reminder: Reminder,
}

impl Work {
    pub(super) fn new(shared: Shared, identity: Identity, terms: Option<Terms>, moves: Arc<Moves>) -> Self {
        let Shared { feeds, jobs, farm, mesh, signed, results, parts: Parts { kept, engines, comparing, scheduler, clock, role } } = shared;
        Self {
            feeds,
            jobs,
            clock,
            checked_clock: Reading::now(),
            scheduler,
            searches: HashMap::new(),
            gone_count: 0,
            comparing,
            sample: (role == Role::Volunteer).then(Sample::default),
            is_resting: false,
            farm,
            claims: HashMap::new(),
            ended: VecDeque::new(),
            mesh,
            identity,
            signed,
            kept,
            results,
            terms,
            share: None,
            called_at: Instant::now(),
            held: HashMap::new(),
            engines: Arc::new(engines),
            moves,
            accounts: Builds::default(),
            builds: Builds::default(),
            warned_at: None,
            reminder: Reminder::default(),
        }
    }

    /// The validity of the certificate. Logs in time that it ends.
    pub(super) fn certified(&mut self) -> Certified {
        let now = now();
        let (is_valid, end) = (self.identity.certificate(now).is_some(), self.identity.certificate_end());
        if is_valid && let Some(soon) = self.reminder.due(end, now) {
            tracing::warn!("the node's certificate {soon}: renew it with `quorate-node operator certify`");
        }
        Certified { is_valid, end }
    }

    /// Replaces the rules for hiding results. Commitments that were signed keep their promises.
    pub(super) fn set_terms(&mut self, terms: Option<Terms>) {
        self.terms = terms;
    }

    pub(super) fn node(&self) -> NodeId {
        self.identity.node()
    }

    /// Returns a report about this node, dated now.
    pub(super) fn report(&self, state: NodeState) -> NodeReport {
        NodeReport::new(self.identity.operator(), self.node(), now(), state)
    }

    /// Returns the body of the request with a report, unless the node's certificate is not valid.
    pub(super) fn sign_report(&mut self, report: NodeReport) -> Option<Vec<u8>> {
        let certificate = self.certificate(report.signed_at.whole_seconds())?;
        Some(report.sign(self.identity.key(), &certificate))
    }

    /// Notes that the queue's database has failed in the middle of a round.
    pub(super) fn note_queue_failure(&mut self) {
        self.results.queue_failed();
        self.jobs.report_all_again();
    }

    /// How many jobs there are.
    pub(super) fn counts(&mut self) -> Result<Counts, DaemonError> {
        Ok(self.jobs.counts()?)
    }

    /// Signs what was built, and starts builds. A job is done only when the feed says what its own build found. An earlier result for
    /// the same file name does not count, because the publisher may have changed the file.
    pub(super) async fn round(&mut self, config: &Config, may_sign: bool) -> Result<(), DaemonError> {
        let reading = Reading::now();
        self.clock.follow(&mut *self.jobs, reading)?;
        self.jobs.refresh(reading.wall)?;
        self.collect();
        if may_sign {
            self.sign_comparisons().await?;
        }
        self.take_in(config)?;
        self.update_sample()?;
        if may_sign && self.sample.is_none() {
            self.end_holds().await?;
            for (added, id) in self.jobs.built()? {
                self.sign(id, added).await?;
            }
        }
        self.call_disputed().await?;
        self.follow_queue();
        self.limit_queue()?;
        self.hand_out(config).await
    }

    /// Takes the next step with a finished outcome: commits to it, waits, or signs it.
    ///
    /// A feed that cannot be written stops the node, because its state is unknown until it is read again. An outcome that no
    /// peer would accept only rejects its job: a publisher can cause one, and must not stop the node.
    async fn sign(&mut self, id: JobId, added: Timestamp) -> Result<(), DaemonError> {
        if self.held.contains_key(&id) {
            return Ok(());
        }
        let now = now().whole_seconds();
        let Some(certificate) = self.certificate(now) else { return Ok(()) };
        let Some(finding) = self.jobs.staged(id, now)? else { return Ok(()) };
        let artifact = finding.artifact();
        let word = Word::with_account(&artifact, &finding.outcome, &finding.assists, finding.account.as_deref());
        let (slot, terms, sourceless) = (artifact.slot.clone(), self.terms, Sourceless::of(&finding));
        let class = finding.outcome.class();
        let traced = quorate_traces::is_on().then(|| finding.clone());
        // A crash after signing and before `finish` leaves the job in the queue. So the feed is asked first.
        let wanted = artifact.clone();
        let step = self.on_feeds(move |feeds| {
            let step = feeds.is_news(&wanted, word).then(|| feeds.step(&Due { slot: &slot, outcome: word.outcome, terms: terms.as_ref() }));
            Ok((step.transpose()?, feeds.rebuild_objects_to(&wanted)))
        });
        let (step, has_objected) = step.await?;
        // The feed has read the clock again, to date a promise or to end one.
        if self.has_clock_jumped() {
            return Ok(());
        }
        // The comparison follows the vote, but not before that is revealed. A result that is no news may be from just before a crash.
        let objects = word.rebuild_objects;
        let is_restated = if step.is_some() { objects || has_objected } else { objects && has_objected };
        let is_restated = is_restated && !word.is_ordered() && has_comparisons(&finding.package);
        let restated = is_restated.then(|| (artifact.clone(), comparing::restated(&finding)));
        // The operator hears of it once, and does not wait for the commitments of others.
        let accusation = accusation(&finding).filter(|_| !word.is_ordered() && matches!(step, Some(Step::Commit(_) | Step::Sign(None))));
        let appended = match step {
            None => return self.finish(id, sourceless, restated).await,
            Some(Step::Wait { until }) => {
                self.held.insert(id, (TaskId::of(&artifact.slot), until));
                return Ok(());
            }
            Some(Step::Commit(promised)) => self.commit(finding, promised, certificate, now).await?,
            Some(Step::Sign(reveals)) => self.append(finding, reveals, certificate, now).await?,
        };
        if let (Ok(_), Some(headline)) = (&appended, accusation) {
            tracing::warn!(package = %artifact.slot.package, artifact = %artifact.slot.file, headline, "this node flags a release");
        }
        match appended {
            Ok(Appended::Commitment(item)) => {
                tracing::info!(artifact = %artifact.slot.file, package = %artifact.slot.package, "committed to a result");
                self.publish(&item);
            }
            Ok(Appended::Result(item)) => {
                tracing::info!(artifact = %artifact.slot.file, package = %artifact.slot.package, "result signed");
                self.results.count(class);
                if let Some(finding) = traced {
                    spans::job(&finding, added, SystemTime::now()).send(finding.published.as_bytes());
                }
                self.publish(&item);
                self.finish(id, sourceless, restated).await?;
            }
            Err(Unsigned::Finding(reason)) => {
                tracing::error!(job = %id, package = %artifact.slot.package, reason, "outcome is not valid for a feed, so the job is rejected");
                self.jobs.reject(id, reason, now)?;
            }
            Err(Unsigned::Certificate(reason)) => self.warn_about_certificate(reason),
        }
        Ok(())
    }

    /// Forgets the holds of the results that may no longer have to stay hidden.
    async fn end_holds(&mut self) -> Result<(), DaemonError> {
        let mut held = std::mem::take(&mut self.held);
        let settle = self.terms.map_or(Duration::ZERO, |terms| terms.settle);
        let remaining = self.on_feeds(move |feeds| {
            held.retain(|_, (task, until)| !feeds.is_due(task, *until, settle));
            Ok(held)
        });
        self.held = remaining.await?;
        Ok(())
    }

    fn publish(&self, item: &FeedItem) {
        self.mesh.publish(item);
        self.signed.notify_one();
    }

    /// Signs the comparison that restates a job's result, if there is one. Then ends the job, unless its source may still appear.
    async fn finish(
        &mut self,
        id: JobId,
        sourceless: Option<Sourceless>,
        restated: Option<(ArtifactId, ComparisonFindings)>,
    ) -> Result<(), DaemonError> {
        self.held.remove(&id);
        if let Some((artifact, mut findings)) = restated {
            let file = artifact.clone();
            findings.restates = self.on_feeds(move |feeds| Ok(feeds.latest_vote(&file))).await?;
            self.comparing.add(Ranking { job: id, turn: now(), need: BuildNeed::Flagged }, artifact, findings);
            self.sign_comparisons().await?;
            // The job is the only durable copy of this comparison, so it stays until the journal has one.
            if self.comparing.is_unsigned(id) {
                return Ok(());
            }
        }
        match sourceless {
            Some(sourceless) => self.search_again(id, sourceless.not_after(now()), None),
            None => Ok(self.jobs.finish(id)?),
        }
    }

    /// Pauses a job until the next search for its source. `confirmed` is the time of a search that has seen no change since `finding`.
    fn search_again(&mut self, id: JobId, finding: Sourceless, confirmed: Option<Timestamp>) -> Result<(), DaemonError> {
        self.jobs.revisit(id, &confirmed.map_or_else(|| finding.clone(), |time| finding.confirmed_at(time)), now())?;
        self.searches.insert(id, Search::after(self.searches.get(&id), finding));
        Ok(())
    }

    /// Runs work on the feeds in a thread for it, because feeds are files and may wait for the disk.
    async fn on_feeds<T: Send + 'static>(
        &self,
        ask: impl FnOnce(&Feeds) -> Result<T, FeedError> + Send + 'static,
    ) -> Result<T, DaemonError> {
        let feeds = self.feeds.clone();
        Ok(tokio::task::spawn_blocking(move || ask(&feeds)).await.map_err(|_| DaemonError::Task)??)
    }

    /// Appends a commitment: it promises a result without showing it. First checks that the result itself would be a valid
    /// entry, because a promise that is not kept counts against the node.
    async fn commit(&self, finding: Finding, step: Promised, certificate: Vec<u8>, now: Timestamp) -> Settled {
        let (key, operator) = (self.key(), self.identity.operator());
        let appended = self.on_feeds(move |feeds| {
            let place = |feed| Place { operator, feed, reveals: None, now };
            let binding = Binding { slot: finding.artifact().slot, secret: step.secret, promise: step.promise };
            let rehearsed = feeds.rehearse(|feed| {
                let signed = finding.sign(&key, place(feed));
                let too_large = signed.evidence().find(|evidence| evidence.len() > BLOB_BYTES_MAX);
                match too_large {
                    Some(evidence) => Err(BlobError::TooLarge { got: evidence.len() }.into()),
                    None => Ok(FeedItem { certificate: certificate.clone(), envelope: signed.envelope.bytes().to_vec() }),
                }
            });
            Ok(rehearsed.and_then(|()| {
                feeds.sign(|feed| {
                    let envelope = attest::commit(binding, &key, &place(feed));
                    Ok(FeedItem { certificate, envelope: envelope.bytes().to_vec() })
                })
            }))
        });
        settled(appended.await?.map(Appended::Commitment))
    }

    /// Appends a result. Stores the intermediate files and the evidence first, because the entry names them.
    async fn append(&self, finding: Finding, reveals: Option<Reveals>, certificate: Vec<u8>, now: Timestamp) -> Settled {
        let (key, operator, kept) = (self.key(), self.identity.operator(), self.kept.clone());
        let appended = self.on_feeds(move |feeds| {
            keep(&kept, &finding);
            Ok(feeds.sign(|feed| {
                let signed = finding.sign(&key, Place { operator, feed, reveals, now });
                for evidence in signed.evidence() {
                    feeds.blobs().put(evidence)?;
                }
                Ok::<_, FeedError>(FeedItem { certificate, envelope: signed.envelope.bytes().to_vec() })
            }))
        });
        settled(appended.await?.map(Appended::Result))
    }

    fn key(&self) -> SecretKey {
        SecretKey::from_seed(&self.identity.key().seed())
    }

    /// A jump must be checked before anything is signed, because one entry from the future stops the whole feed until that time.
    fn has_clock_jumped(&self) -> bool {
        Reading::now().jump_since(self.checked_clock).is_some()
    }

    /// Returns the certificate, if the node may sign at `now`. Logs an error if the certificate is not valid.
    fn certificate(&mut self, now: Timestamp) -> Option<Vec<u8>> {
        if self.has_clock_jumped() {
            return None;
        }
        let certificate = self.identity.certificate(now).map(|certificate| certificate.bytes().to_vec());
        if certificate.is_none() {
            self.warn_about_certificate("expired-certificate");
        }
        certificate
    }

    fn warn_about_certificate(&mut self, reason: &'static str) {
        if self.warned_at.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
            self.warned_at = Some(Instant::now());
            tracing::error!(
                reason,
                "the node's certificate is not valid now, so nothing is signed: renew it with `quorate-node operator certify`"
            );
        }
    }

    /// Stops the builds. Their jobs stay in the queue.
    pub(super) async fn stop(self) {
        self.accounts.stop().await;
        self.builds.stop().await;
    }
}

fn accusation(Finding { package, outcome, source, account, .. }: &Finding) -> Option<String> {
    Grounds { package, outcome, source: source.as_ref(), account: account.as_deref() }.accusation()
}

/// Stores the intermediate files of a build. If that fails, the node only cannot check other nodes' work on this artifact.
fn keep(kept: &Kept, finding: &Finding) {
    let Some(left) = &finding.intermediates else { return };
    let task = TaskId::of(&finding.artifact().slot);
    if let Err(error) = kept.put(&task, finding.environment.class, left) {
        tracing::error!(
            error = &error as &dyn std::error::Error,
            "cannot store the intermediate files of a build, so other nodes' builds of it cannot be checked"
        );
    }
}

/// An entry that is on disk.
enum Appended {
    Commitment(FeedItem),
    Result(FeedItem),
}

/// The outcome of appending an entry.
type Settled = Result<Result<Appended, Unsigned>, DaemonError>;

fn settled(appended: Result<Appended, FeedError>) -> Settled {
    appended.map_or_else(|error| Ok(Err(unsigned(error)?)), |appended| Ok(Ok(appended)))
}

/// Why an outcome was not signed although the feed is intact.
#[derive(Debug, PartialEq, Eq)]
enum Unsigned {
    /// No peer would accept the entry.
    Finding(String),
    /// No peer would accept any entry with this certificate. Outcomes wait for a new one.
    Certificate(&'static str),
}

/// Separates errors about the entry or the certificate from errors of the feed, which it returns unchanged.
fn unsigned(error: FeedError) -> Result<Unsigned, FeedError> {
    match error {
        FeedError::Refused(error) if error.is_about_certificate() => Ok(Unsigned::Certificate(error.name())),
        FeedError::Refused(_) | FeedError::Blob(BlobError::TooLarge { .. }) => Ok(Unsigned::Finding(error.to_string())),
        other => Err(other),
    }
}

pub(super) fn now() -> Timestamp {
    Timestamp::from(SystemTime::now())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::feed::DoorError;
    use quorate_proto::dsse::DsseError;
    use quorate_proto::statement::StatementError;
    use quorate_proto::verified::RejectError;

    #[test]
    fn an_entry_that_no_peer_accepts_is_rejected_and_only_a_broken_feed_stops_the_node() {
        let too_long = DoorError::TooLarge { got: 1 << 20 };
        let contradiction = DoorError::Item(RejectError::Statement(StatementError::Contradiction("a commit without a source".to_owned())));
        for (error, name) in [(too_long, "oversized"), (contradiction, "contradiction")] {
            assert!(matches!(unsigned(FeedError::Refused(error)), Ok(Unsigned::Finding(reason)) if reason.contains(name)));
        }
        let too_large = FeedError::Blob(BlobError::TooLarge { got: 5 << 20 });
        assert!(matches!(unsigned(too_large), Ok(Unsigned::Finding(_))));
        for (error, name) in
            [(DoorError::Item(RejectError::Envelope(DsseError::Signature)), "bad-signature"), (DoorError::Future, "future")]
        {
            assert!(matches!(unsigned(FeedError::Refused(error)), Ok(Unsigned::Certificate(reason)) if reason == name));
        }
        let halted = FeedError::Halted { reason: "another history".to_owned() };
        assert!(matches!(unsigned(halted), Err(FeedError::Halted { .. })));
    }
}
