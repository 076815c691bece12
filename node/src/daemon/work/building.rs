//! Hands jobs out to the node's own builds and to its workers, and stores what comes back.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_engine::account::memory::{Memory, OriginMemory};
use quorate_engine::pipeline::Job;
use quorate_registries::cache::Cache;
use quorate_registries::cache::memory::MemoryFolder;
use tokio::time::Instant;

use super::{Work, now};
use crate::config::Config;
use crate::daemon::DaemonError;
use crate::daemon::builds::{prepare, rebuild};
use crate::farm::{Builder, Delivery, Places, Settled};
use crate::queue::{Completed, Failure};

/// How long one round takes jobs from the queue. Thousands in a row may be the share of others.
const CLAIMING_MAX: Duration = Duration::from_millis(100);

impl Work {
    /// Resolves when a build has ended, or a worker waits for a job.
    pub(in crate::daemon) async fn progress(&mut self) {
        tokio::select! {
            Some((fence, outcome)) = self.builds.next() => {
                self.farm.hand_in(&Builder::Own, fence, Some(Delivery::of(outcome)));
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
                match with_memory(config, &job.job, |places: &Places<'_>| places.read()) {
                    Ok(remembered) => self.farm.offer(job, self.moves.known(), remembered, self.moves.signers()),
                    // Without its memory a worker would take the package for a new one.
                    Err(error) => {
                        let delivery = Delivery::of(Err(Failure::Temporary(format!("cannot read the remembered release: {error}"))));
                        self.ended.push_back(Settled { id: job.id, job: job.job, builder: None, delivery });
                    }
                }
            }
        }
    }

    fn begin_own(&mut self, config: &Config) -> Result<(), DaemonError> {
        while self.builds.count() < config.build.jobs
            && let Some((fence, id, task)) = self.farm.lease_own()
        {
            let engine = Arc::clone(&self.engine);
            let engine_config = config.engine()?;
            let data_dir = config.data_dir.clone();
            let cache_bytes_max = config.build.cache_bytes_max;
            tracing::info!(package = %task.job().package, job = %id, "build begins");
            let moves = Arc::clone(&self.moves);
            self.builds.begin(fence, async move {
                let engine = engine.get_or_try_init(|| prepare(engine_config, data_dir)).await?;
                engine.accept_moves(moves.current().await);
                rebuild(engine, task.job(), &task.assignment.signers, cache_bytes_max).await
            });
        }
        Ok(())
    }

    /// Stores the findings of builds, and postpones or rejects jobs without one. After an error the rest waits for the next round.
    pub(super) fn take_in(&mut self, config: &Config) -> Result<(), DaemonError> {
        self.ended.extend(self.farm.settled());
        while let Some(Settled { id, job, builder, delivery: Delivery { outcome, remembered } }) = self.ended.front() {
            let completed = self.claims.get(id).map(|claim| self.jobs.complete(claim, outcome.as_ref(), now())).transpose()?;
            match (outcome, completed.unwrap_or(Completed::TooLate)) {
                (_, Completed::TooLate) => tracing::warn!(job = %id, "the queue has taken the job back, so it is built again"),
                (Ok(finding), _) => {
                    let builder = builder.as_ref().map(tracing::field::display);
                    tracing::info!(artifact = %finding.file, outcome = finding.outcome.class(), job = %id, builder, "build ended");
                    if let Err(error) = with_memory(config, job, |places| places.keep(remembered, now())) {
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

/// Uses what the node remembers of a job's package on behalf of its workers. Does nothing if it has no workers.
fn with_memory<T: Default>(config: &Config, job: &Job, work: impl FnOnce(&Places<'_>) -> io::Result<T>) -> io::Result<T> {
    if config.workers.listen.is_none() {
        return Ok(T::default());
    }
    let engine = config.engine().map_err(io::Error::other)?;
    let folder = MemoryFolder::open_in_data(&config.data_dir, &Cache::open(engine.cache_dir)?)?;
    let name = job.remembered_as();
    let registry = engine.registries.get(name.package_type()).map(String::as_str);
    work(&Places { precedent: Memory::in_folder(&folder, &name, registry), origin: OriginMemory::in_folder(&folder, &name) })
}
