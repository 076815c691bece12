//! Hands jobs out to the node itself and to its workers, and stores what comes back.
//!
//! A package is compared with its source before it is built, in a place that no build occupies. Builds then run in this order: flagged
//! releases, requested and listed packages, releases with unchecked changes, and the other releases from change feeds.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_engine::account::memory::{Memory, OriginMemory};
use quorate_engine::pipeline::Job;
use quorate_inspect::memory::tags::TagMemory;
use quorate_proto::Timestamp;
use quorate_proto::account::Account;
use quorate_registries::cache::Cache;
use quorate_registries::cache::memory::MemoryFolder;
use tokio::time::Instant;

use super::{Work, now};
use crate::config::Config;
use crate::daemon::DaemonError;
use crate::daemon::builds::{Builds, examine, failure};
use crate::farm::{ACCOUNTS_MAX, Assignment, Builder, Delivery, Places, Remembered, Settled, Stage, Task};
use crate::queue::{Arrival, BuildNeed, Claim, Completed, Failure, Lane, Pending};

/// How long one round takes jobs from the queue. Thousands in a row may be the share of others.
const CLAIMING_MAX: Duration = Duration::from_millis(100);

/// The most jobs that one round passes over in search of a build.
const PASSED_OVER_MAX: usize = 64;

/// A job that is out for an account or a build.
pub(super) struct Out {
    claim: Claim,
    /// Whether its last finding is signed, and a commit could change that.
    awaited_source: bool,
    /// The job's turn if it is out for a comparison, and `None` if it is out for a build.
    compared_in: Option<Timestamp>,
    /// Whether its build gives way to an urgent one: nobody has asked for it, and nothing speaks against the release.
    can_give_way: bool,
    /// The fence of its lease, while the node itself builds it.
    own_build: Option<u64>,
}

impl Work {
    /// Resolves when a build has ended, or a worker waits for a job.
    pub(in crate::daemon) async fn progress(&mut self) {
        tokio::select! {
            Some((fence, delivery)) = self.builds.next() => {
                self.farm.hand_in(&Builder::Own, fence, Some(delivery));
            }
            Some((fence, delivery)) = self.accounts.next() => {
                self.farm.hand_in(&Builder::Own, fence, Some(delivery));
            }
            () = self.farm.wanted() => {}
        }
    }

    /// Claims jobs for as long as there is a free place for a build, and then for an account.
    pub(super) async fn hand_out(&mut self, config: &Config) -> Result<(), DaemonError> {
        self.triage.add(self.jobs.arrivals(), now());
        for stage in [Stage::Build, Stage::Account] {
            let began = Instant::now();
            loop {
                self.begin_own(stage, config);
                if began.elapsed() > CLAIMING_MAX || !(self.has_room(stage, config) || self.farm.wants_job(stage)) {
                    break;
                }
                let goes_on = match stage {
                    Stage::Account => self.offer_account(config).await?,
                    Stage::Build => self.offer_build(config).await?,
                };
                if !goes_on {
                    break;
                }
            }
            while let Some(claim) = self.passed_over.pop() {
                self.jobs.give_back(&claim, now())?;
            }
        }
        Ok(())
    }

    /// Returns false if no job waits for an account.
    async fn offer_account(&mut self, config: &Config) -> Result<bool, DaemonError> {
        let Some(arrival) = self.triage.next_account() else { return Ok(false) };
        let claimed = self.jobs.claim_early(arrival.id(), now()).inspect_err(|_| self.triage.add(vec![arrival], now()))?;
        let Some((claim, job)) = claimed else { return Ok(true) };
        if self.comparing.order.is_compared(&job) {
            self.jobs.give_back(&claim, now())?;
        } else if let Some(claim) = self.unless_shared(claim, &job).await?
            && self.offer(claim, &job, Stage::Account, config)
        {
            self.triage.begin(arrival);
        }
        Ok(true)
    }

    /// Returns false if no build can begin now.
    async fn offer_build(&mut self, config: &Config) -> Result<bool, DaemonError> {
        let urgent = self.triage.next_build();
        let claimed = match urgent {
            Some(id) => self.jobs.claim_early(id, now()).inspect_err(|_| self.triage.hurry(id))?,
            None => self.jobs.claim(now())?,
        };
        let Some((claim, job)) = claimed else { return Ok(urgent.is_some()) };
        if urgent.is_some() || job.lane != Lane::Feed {
            return self.offer_once_compared(claim, &job, config).await;
        }
        if (self.triage.has_waiting() && self.can_compare(config)) || self.are_free_places_kept(config) {
            self.jobs.give_back(&claim, now())?;
            return Ok(false);
        }
        if !self.comparing.order.is_preferred(&job)
            && let Some(preferred) = self.comparing.order.next_preferred()
        {
            self.jobs.give_back(&claim, now())?;
            drop(claim);
            let Some((claim, job)) = self.jobs.claim_early(preferred, now())? else { return Ok(true) };
            return self.offer_once_compared(claim, &job, config).await;
        }
        self.offer_once_compared(claim, &job, config).await
    }

    /// Offers a job for its build, or has it compared first. Returns false if the builder should wait for that.
    async fn offer_once_compared(&mut self, claim: Claim, job: &Pending, config: &Config) -> Result<bool, DaemonError> {
        let Some(claim) = self.unless_shared(claim, job).await? else { return Ok(true) };
        if !self.comparing.order.awaits_comparison(job) || !self.can_compare(config) {
            self.offer(claim, job, Stage::Build, config);
            return Ok(true);
        }
        // A search for a missing source rarely leads to a build, so the builder does not wait for it.
        let search = Arrival::of(job, now()).filter(|_| job.awaits_source());
        self.triage.add(vec![search.unwrap_or_else(|| Arrival::awaited(job))], now());
        self.passed_over.push(claim);
        Ok(search.is_some() && self.passed_over.len() < PASSED_OVER_MAX)
    }

    /// Returns whether every free place is kept for a requested or listed package. Such a job is out of the line while it is compared,
    /// so a job from a change feed would overtake it. Each keeps only one place, because a comparison can take long.
    fn are_free_places_kept(&self, config: &Config) -> bool {
        self.builds.count() + self.triage.awaited_count() >= config.build.jobs && !self.farm.wants_job(Stage::Build)
    }

    /// Returns whether the node or one of its workers makes comparisons. Otherwise no build may wait for one.
    fn can_compare(&self, config: &Config) -> bool {
        config.build.jobs > 0 || self.triage.has_running() || self.farm.wants_job(Stage::Account)
    }

    /// Returns whether the job is out now.
    fn offer(&mut self, claim: Claim, job: &Pending, stage: Stage, config: &Config) -> bool {
        let is_flagged = self.comparing.order.latest(job.id).is_some_and(|ranking| ranking.need == BuildNeed::Flagged);
        let out = Out {
            claim,
            awaited_source: job.awaits_source(),
            compared_in: (stage == Stage::Account).then(|| job.turn()),
            can_give_way: job.lane == Lane::Feed && !is_flagged && !job.awaits_source(),
            own_build: None,
        };
        // A restart of the database may have undone a claim whose build still runs.
        if self.claims.insert(job.id, out).is_some() {
            return false;
        }
        match with_memory(config, &job.job, |places: &Places<'_>| Ok((places.read()?, places.read_tags()?))) {
            Ok((Remembered { precedent, origin }, tags)) => {
                let (moves, signers, debian) = (self.moves.known(), self.moves.signers(), self.moves.debian());
                let assignment = Assignment { job: job.job.clone(), moves, precedent, signers, debian };
                self.farm.offer(job, Task { assignment, origin, tags }, stage);
            }
            // Without its memory a worker would take the package for a new one.
            Err(error) => {
                let delivery = Delivery::of(Err(Failure::Temporary(format!("cannot read the remembered release: {error}"))));
                self.ended.push_back(Settled { id: job.id, job: job.job.clone(), builder: None, is_undecided: false, delivery });
            }
        }
        true
    }

    /// A node that builds nothing makes no accounts either, so that its key stays away from published files.
    fn has_room(&self, stage: Stage, config: &Config) -> bool {
        match stage {
            Stage::Account => config.build.jobs > 0 && self.accounts.count() < ACCOUNTS_MAX,
            Stage::Build => self.builds.count() < config.build.jobs,
        }
    }

    fn running(&mut self, stage: Stage) -> &mut Builds {
        match stage {
            Stage::Account => &mut self.accounts,
            Stage::Build => &mut self.builds,
        }
    }

    fn begin_own(&mut self, stage: Stage, config: &Config) {
        while self.has_room(stage, config)
            && let Some((fence, id, task)) = self.farm.lease_own(stage)
        {
            let (engines, moves, cache_bytes_max) = (Arc::clone(&self.engines), Arc::clone(&self.moves), config.build.cache_bytes_max);
            tracing::info!(package = %task.job().package, job = %id, "{stage} begins");
            if let Some(out) = self.claims.get_mut(&id).filter(|_| stage == Stage::Build) {
                out.own_build = Some(fence);
            }
            self.running(stage).begin(fence, async move {
                let engine = match engines.with(&task.assignment.debian).await {
                    Ok(engine) => engine,
                    Err(error) => return Delivery::of(Err(failure(error))),
                };
                engine.accept_moves(moves.current().await);
                examine(&engine, &task.assignment, stage, cache_bytes_max).await
            });
        }
    }

    /// Stores what has come back. After an error the rest waits for the next round.
    pub(super) fn take_in(&mut self, config: &Config) -> Result<(), DaemonError> {
        self.ended.extend(self.farm.settled());
        while let Some(settled) = self.ended.pop_front() {
            let turn = self.claims.get(&settled.id).and_then(|out| out.compared_in);
            let need = turn.map(|turn| self.comparing.take(settled.id, turn, &settled.delivery));
            let stored = if settled.is_undecided { self.give_back(&settled, need, config) } else { self.store(&settled, config) };
            if stored.is_err() {
                self.ended.push_front(settled);
                return stored;
            }
            self.triage.end(settled.id);
            self.claims.remove(&settled.id);
        }
        Ok(())
    }

    /// Leaves a job to its build. A failed account does not count as a failure of the job, because a build has further sources.
    fn give_back(&mut self, settled: &Settled, need: Option<BuildNeed>, config: &Config) -> Result<(), DaemonError> {
        let id = settled.id;
        let Some(Out { claim, awaited_source, .. }) = self.claims.get(&id) else { return Ok(()) };
        self.jobs.give_back(claim, now())?;
        match &settled.delivery.outcome {
            Ok(finding) => {
                let has_commit = |account: &Account| account.commit.is_some() && !account.awaits_commit();
                let is_urgent =
                    if *awaited_source { finding.account.as_deref().is_some_and(has_commit) } else { need == Some(BuildNeed::Flagged) };
                tracing::info!(artifact = %finding.file, job = %id, is_urgent, "the source comparison calls for a rebuild");
                if is_urgent {
                    self.triage.hurry(id);
                    self.make_room(config)?;
                }
            }
            Err(failure) => {
                tracing::info!(job = %id, reason = failure.reason(), "the source comparison gave no result; the job keeps its place");
                self.triage.fail(id, now());
            }
        }
        Ok(())
    }

    /// Stops the newest build that can give way, if an urgent one has no place. An alert or its withdrawal may depend on the urgent one,
    /// and a node that follows a whole registry is never idle.
    fn make_room(&mut self, config: &Config) -> Result<(), DaemonError> {
        if self.has_room(Stage::Build, config) || self.farm.wants_job(Stage::Build) {
            return Ok(());
        }
        let builds = self.claims.iter().filter(|(_, out)| out.can_give_way).filter_map(|(id, out)| Some((out.own_build?, *id)));
        let Some((fence, id)) = builds.max().filter(|(fence, _)| self.farm.withdraw(*fence)) else { return Ok(()) };
        tracing::info!(job = %id, "a build gives way to an urgent one, and is repeated later");
        self.builds.abort(fence);
        if let Some(ranking) = self.comparing.order.latest(id) {
            self.comparing.order.note(ranking);
        }
        if let Some(out) = self.claims.remove(&id) {
            self.jobs.give_back(&out.claim, now())?;
        }
        Ok(())
    }

    /// Stores a finding, or postpones or rejects a job without one.
    fn store(&mut self, settled: &Settled, config: &Config) -> Result<(), DaemonError> {
        let Settled { id, job, builder, delivery: Delivery { outcome, remembered, .. }, .. } = settled;
        let completed = self.claims.get(id).map(|out| self.jobs.complete(&out.claim, outcome.as_ref(), now())).transpose()?;
        match (outcome, completed.unwrap_or(Completed::TooLate)) {
            (_, Completed::TooLate) => tracing::warn!(job = %id, "the queue has taken the job back, so it is built again"),
            (Ok(finding), _) => {
                let builder = builder.as_ref().map(tracing::field::display);
                let conclusion = finding.account.as_ref().map(|account| account.conclusion.name());
                tracing::info!(artifact = %finding.file, outcome = finding.outcome.class(), conclusion, job = %id, builder, "build ended");
                if let Err(error) = with_memory(config, job, |places| places.keep(remembered, now())) {
                    tracing::warn!(%error, "cannot remember a release");
                }
            }
            (Err(Failure::Denied(reason)), Completed::Postponed(until)) => {
                tracing::warn!(job = %id, %until, reason, "registry does not have the file as it should; it will be asked again");
            }
            (Err(failure), Completed::Postponed(until)) => {
                self.results.job_postponed();
                let reason = failure.reason();
                tracing::warn!(job = %id, %until, reason, "rebuild failed for a reason outside of the release; it will be tried again");
            }
            (Err(Failure::Denied(reason)), _) => {
                tracing::error!(job = %id, reason, "registry has not had the file as it should for a day, so the job is rejected");
            }
            (Err(failure), _) => tracing::error!(job = %id, reason = failure.reason(), "job cannot succeed and is rejected"),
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
    let cache = Cache::open(engine.cache_dir)?;
    let folder = MemoryFolder::open_in_data(&config.data_dir, &cache)?;
    let name = job.remembered_as();
    let registry = engine.registries.get(name.package_type()).map(String::as_str);
    let tags = name.is_action().then(|| TagMemory::in_folder(&folder, &cache, &name));
    work(&Places { precedent: Memory::in_folder(&folder, &name, registry), origin: OriginMemory::in_folder(&folder, &name), tags })
}
