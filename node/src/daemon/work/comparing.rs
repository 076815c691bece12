//! Signs and publishes source comparisons, ranks the builds that follow them, and keeps the queue within its limit.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::source_comparison::{ComparisonFindings, ComparisonSigner, VerifiedComparison};
use quorate_proto::{ArtifactId, Digest, Timestamp};
use quorate_tally::comparisons::ComparisonAnswer;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::{WARN_EVERY, Work, now};
use crate::attest::builder;
use crate::comparisons::{Journal, Record, gist};
use crate::daemon::DaemonError;
use crate::farm::{Delivery, is_suspicious};
use crate::queue::{BuildNeed, BuildOrder, FEED_JOBS_MAX, JobId, Ranking};

/// The most comparisons that wait while the node may not sign. Beyond that, the oldest are not signed.
const UNSIGNED_MAX: usize = 4096;
/// How often the length of the queue is checked.
const LIMIT_EVERY: Duration = Duration::from_secs(10);
/// The most builds that one round gives up, so that a very long queue from an earlier release does not stall the node.
const GIVEN_UP_AT_ONCE: usize = 200;
const QUEUE_IS_FULL: &str = "the node gave up this build, because its queue was full; `quorate-node enqueue` requests it again";

/// The state of the node's comparisons.
pub(in crate::daemon) struct Comparing {
    journal: Journal,
    /// Notified of new attestations in the journal.
    signed: Arc<Notify>,
    pub(super) order: BuildOrder,
    unsigned: VecDeque<Unsigned>,
    /// When the length of the queue is checked next.
    limit_due: Instant,
    warned_at: Option<Instant>,
}

/// A comparison that waits for its signature.
struct Unsigned {
    ranking: Ranking,
    gist: Digest,
    artifact: ArtifactId,
    findings: ComparisonFindings,
}

impl Comparing {
    /// `rankings` are those of the jobs in the journal, so that a restart does not compare them again.
    pub(in crate::daemon) fn new(journal: Journal, rankings: Vec<Ranking>, signed: Arc<Notify>) -> Self {
        let mut order = BuildOrder::default();
        for ranking in rankings {
            order.note(ranking);
        }
        Self { journal, signed, order, unsigned: VecDeque::new(), limit_due: Instant::now(), warned_at: None }
    }

    /// Records what a job's comparison in `turn` has found, and queues it for signing unless the journal already says the same.
    pub(super) fn take(&mut self, job: JobId, turn: Timestamp, delivery: &Delivery) -> BuildNeed {
        let compared = delivery.compared();
        let need = match (&delivery.outcome, &compared) {
            (Err(_), _) => BuildNeed::Unknown,
            (Ok(finding), _) if is_suspicious(finding) => BuildNeed::Flagged,
            (Ok(_), Some((_, findings))) => BuildNeed::of(findings),
            // Without a comparison, as for a Debian package, all of the code is unchecked.
            (Ok(_), None) => BuildNeed::UncheckedChanges,
        };
        let ranking = Ranking { job, turn, need };
        self.order.note(ranking);
        if let Some((artifact, findings)) = compared {
            if self.unsigned.len() == UNSIGNED_MAX {
                self.unsigned.pop_front();
            }
            self.unsigned.push_back(Unsigned { ranking, gist: gist(&artifact, &findings), artifact, findings });
        }
        need
    }

    fn warn(&mut self, reason: &str) {
        if self.warned_at.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
            self.warned_at = Some(Instant::now());
            tracing::error!(journal = %self.journal.dir().display(), "no comparison is signed, because {reason}");
        }
    }
}

impl Work {
    /// Signs the comparisons that wait, stores them in the journal, and publishes them. Rebuilds go on if the journal fails.
    pub(super) async fn sign_comparisons(&mut self) -> Result<(), DaemonError> {
        self.results.journal_has(self.comparing.journal.size_bytes());
        while let Some(unsigned) = self.comparing.unsigned.front() {
            let now = now().whole_seconds();
            if self.comparing.journal.has(unsigned.ranking.job, unsigned.gist) {
                self.comparing.unsigned.pop_front();
                continue;
            }
            if self.comparing.journal.is_full() {
                self.comparing.warn("the journal is full of comparisons that no log has: check `coordinator.submit`");
                break;
            }
            let Some(certificate) = self.certificate(now) else { break };
            let Some(unsigned) = self.comparing.unsigned.pop_front() else { break };
            self.sign_comparison(unsigned, &certificate, now).await?;
        }
        Ok(())
    }

    async fn sign_comparison(&mut self, unsigned: Unsigned, certificate: &[u8], now: Timestamp) -> Result<(), DaemonError> {
        let Unsigned { ranking, gist, artifact, findings } = unsigned;
        let answer = ComparisonAnswer::of(&findings).name();
        let operator = self.identity.operator();
        let envelope = ComparisonSigner::new(self.identity.key(), operator, &builder(), now).sign(&artifact, findings);
        let text = |envelope: &[u8]| String::from_utf8_lossy(envelope).into_owned();
        let record = Record { ranking, gist, certificate: text(certificate), envelope: text(envelope.bytes()) };
        let item = record.item();
        // A publisher or a worker can cause findings that no peer accepts, and such an attestation would stay in the journal forever.
        if let Err(error) = VerifiedComparison::verify_item(&item, &[operator].into()) {
            tracing::error!(package = %artifact.slot.package, error = &error as &dyn std::error::Error, "a comparison is not valid");
            return Ok(());
        }
        let journal = self.comparing.journal.clone();
        if let Err(error) = tokio::task::spawn_blocking(move || journal.append(&record)).await.map_err(|_| DaemonError::Task)? {
            self.comparing.warn(&format!("the journal cannot be written: {error}"));
            return Ok(());
        }
        tracing::info!(artifact = %artifact.slot.file, package = %artifact.slot.package, answer, "comparison signed");
        self.results.count_comparison(answer);
        self.mesh.publish_comparison(&item);
        self.comparing.signed.notify_one();
        Ok(())
    }

    /// Gives up the least needed builds if too many jobs from change feeds wait. Listed and requested packages are never given up.
    pub(super) fn limit_queue(&mut self) -> Result<(), DaemonError> {
        if Instant::now() < self.comparing.limit_due {
            return Ok(());
        }
        let surplus = self.comparing.order.surplus(self.jobs.waiting_from_feeds()?, FEED_JOBS_MAX);
        let builds = surplus.len().min(GIVEN_UP_AT_ONCE);
        for job in &surplus[..builds] {
            self.jobs.reject(*job, QUEUE_IS_FULL.to_owned(), now())?;
            self.results.build_given_up();
        }
        if builds > 0 {
            tracing::info!(builds, "gave up builds, because the queue is full: `quorate-node queue --state rejected` lists them");
        }
        self.jobs.forget_rejected_from_feeds(FEED_JOBS_MAX)?;
        if builds == surplus.len() {
            self.comparing.limit_due = Instant::now() + LIMIT_EVERY;
        }
        Ok(())
    }
}
