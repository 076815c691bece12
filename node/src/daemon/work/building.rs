//! Hands jobs out to the node's own builds and to its workers, and stores what comes back.

use std::sync::Arc;
use std::time::Duration;

use quorate_engine::account::memory::Memory;
use quorate_proto::Purl;
use quorate_registries::cache::Cache;
use tokio::time::Instant;

use super::{Work, now};
use crate::config::Config;
use crate::daemon::DaemonError;
use crate::daemon::builds::{prepare, rebuild};
use crate::farm::{Builder, Report, Settled};
use crate::queue::{Completed, Failure};

/// How long one round takes jobs from the queue. Thousands in a row may be the share of others.
const CLAIMING_MAX: Duration = Duration::from_millis(100);

impl Work {
    /// Resolves when a build has ended, or a worker waits for a job.
    pub(in crate::daemon) async fn progress(&mut self) {
        tokio::select! {
            Some((fence, outcome)) = self.builds.next() => {
                self.farm.hand_in(&Builder::Own, fence, Some(Report { outcome, precedent: None }));
            }
            () = self.farm.wanted() => {}
        }
    }

    /// Claims jobs for as long as a builder is free.
    pub(super) async fn hand_out(&mut self, config: &Config) -> Result<(), DaemonError> {
        let began = Instant::now();
        loop {
            self.begin_own(config)?;
            if began.elapsed() > CLAIMING_MAX || !(self.builds.count() < config.build.jobs || self.farm.wants_job()) {
                return Ok(());
            }
            let Some((claim, job)) = self.jobs.claim(now())? else { return Ok(()) };
            let Some(claim) = self.unless_shared(claim, &job).await? else { continue };
            // A restart of the database may have undone a claim whose build still runs.
            if self.claims.insert(job.id, claim).is_none() {
                let precedent = remembered(config, &job.job.package, |memory| memory.recall()).flatten();
                self.farm.offer(job, self.moves.known(), precedent, self.moves.signers());
            }
        }
    }

    fn begin_own(&mut self, config: &Config) -> Result<(), DaemonError> {
        while self.builds.count() < config.build.jobs
            && let Some((fence, id, assignment)) = self.farm.lease_own()
        {
            let (engine, engine_config, cache_bytes_max) = (Arc::clone(&self.engine), config.engine()?, config.build.cache_bytes_max);
            tracing::info!(package = %assignment.job.package, job = %id, "build begins");
            let moves = Arc::clone(&self.moves);
            self.builds.begin(fence, async move {
                let engine = engine.get_or_try_init(|| prepare(engine_config)).await?;
                engine.accept_moves(moves.current().await);
                rebuild(engine, &assignment.job, &assignment.signers, cache_bytes_max).await
            });
        }
        Ok(())
    }

    /// Stores the findings of builds, and postpones or rejects jobs without one. After an error the rest waits for the next round.
    pub(super) fn take_in(&mut self, config: &Config) -> Result<(), DaemonError> {
        self.ended.extend(self.farm.settled());
        while let Some(Settled { id, builder, report: Report { outcome, precedent } }) = self.ended.front() {
            let completed = self.claims.get(id).map(|claim| self.jobs.complete(claim, outcome.as_ref(), now())).transpose()?;
            match (outcome, completed.unwrap_or(Completed::TooLate)) {
                (_, Completed::TooLate) => tracing::warn!(job = %id, "the queue has taken the job back, so it is built again"),
                (Ok(finding), _) => {
                    let builder = builder.as_ref().map(tracing::field::display);
                    tracing::info!(artifact = %finding.file, outcome = finding.outcome.class(), job = %id, builder, "build ended");
                    // A release from the future would never be replaced.
                    let precedent = precedent.as_ref().filter(|precedent| precedent.published_at <= Some(now()));
                    if let Some(Err(error)) = precedent.and_then(|it| remembered(config, &finding.package, |memory| memory.keep(it))) {
                        tracing::warn!(%error, "cannot remember a release");
                    }
                }
                (Err(Failure::Denied(reason)), Completed::Postponed(until)) => {
                    tracing::warn!(job = %id, %until, reason, "registry does not have the file as it should; it will be asked again");
                }
                (Err(failure), Completed::Postponed(until)) => {
                    let reason = failure.reason();
                    tracing::warn!(job = %id, %until, reason, "rebuild failed for a reason outside of the release; it will be tried again");
                }
                (Err(Failure::Denied(reason)), _) => {
                    tracing::error!(job = %id, reason, "registry has not had the file as it should for a day, so the job is rejected");
                }
                (Err(failure), _) => tracing::error!(job = %id, reason = failure.reason(), "job cannot succeed and is rejected"),
            }
            self.claims.remove(id);
            self.ended.pop_front();
        }
        Ok(())
    }
}

/// Uses what the node remembers of a package on behalf of its workers. `None` if it has no workers, or no cache.
fn remembered<T>(config: &Config, package: &Purl, work: impl FnOnce(Memory<'_>) -> T) -> Option<T> {
    let engine = config.workers.listen.and_then(|_| config.engine().ok())?;
    let cache = Cache::open(engine.cache_dir).inspect_err(|error| tracing::warn!(%error, "cannot open the cache")).ok()?;
    Some(work(Memory::of(&cache, package, engine.registries.get(package.package_type()).map(String::as_str))))
}
