//! Hands jobs out to the node itself and to its workers, and stores what comes back.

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
use quorate_registries::private;
use quorate_schedule::{BuildNeed, Builders};
use tokio::time::Instant;

use super::comparing::need_after;
use super::sample::Sample;
use super::searches::Search;
use super::{Work, now};
use crate::comparisons::Ranking;
use crate::config::Config;
use crate::daemon::DaemonError;
use crate::daemon::builds::{Builds, examine, failure};
use crate::daemon::moves::Declared;
use crate::farm::{ACCOUNTS_MAX, Assignment, Builder, Delivery, Places, Remembered, Settled, Stage, Task};
use crate::queue::{Claim, Completed, Failure, IS_PRIVATE, JobId, Lane, Pending, Sourceless};

/// How long one round takes jobs from the queue. Thousands in a row may be the share of others.
const CLAIMING_MAX: Duration = Duration::from_millis(100);

/// A job that is out for an account or a build.
pub(super) struct Out {
    claim: Claim,
    /// Whether its last finding is signed, and a commit could change that.
    awaited_source: bool,
    /// The job's turn if it is out for a comparison, and `None` if it is out for a build.
    compared_in: Option<Timestamp>,
    is_from_feed: bool,
    /// Set if the refs of its repository are listed before it is compared.
    search: Option<Search>,
    /// The fence of its lease, while the node itself builds it.
    own_build: Option<u64>,
}

impl Out {
    fn unchanged_search(&self) -> Option<&Search> {
        self.search.as_ref().filter(|search| search.refs.is_unchanged())
    }

    /// Returns how urgent the build is after this comparison. After a search, it is urgent only if the commit has appeared.
    fn need(&self, settled: &Settled) -> BuildNeed {
        let has_commit = |account: &Account| account.commit.is_some() && !account.awaits_commit();
        let only_awaited_inputs = self.search.as_ref().is_some_and(|search| !search.finding.awaits_push());
        match &settled.delivery.outcome {
            Ok(_) if only_awaited_inputs && settled.is_undecided => BuildNeed::UncheckedChanges,
            Ok(finding) if self.awaited_source && finding.account.as_deref().is_some_and(has_commit) => BuildNeed::Flagged,
            Ok(_) if self.awaited_source && settled.is_undecided => BuildNeed::UncheckedChanges,
            _ => need_after(&settled.delivery),
        }
    }

    /// Returns the finding if a search for a release from a change feed was in vain, so that no build follows.
    fn still_sourceless(&self, settled: &Settled) -> Option<Sourceless> {
        if self.search.as_ref().is_some_and(|search| search.finding.awaits_inputs()) {
            return None;
        }
        let compared = settled.delivery.outcome.as_ref().ok().filter(|_| self.is_from_feed && self.awaited_source && settled.is_undecided);
        self.unchanged_search().map(|search| search.finding.clone()).or_else(|| Sourceless::of(compared?))
    }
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
        for stage in [Stage::Build, Stage::Account] {
            let began = Instant::now();
            loop {
                self.begin_own(stage, config);
                let is_wanted = began.elapsed() <= CLAIMING_MAX && (self.has_room(stage, config) || self.farm.wants_job(stage));
                let Some(id) = is_wanted.then(|| self.next_job(stage, config)).flatten() else { break };
                if let Some((claim, job)) = self.jobs.claim_early(id, now()).inspect_err(|_| self.scheduler.put_back(id))?
                    && let Some(claim) = self.unless_shared(claim, &job).await?
                {
                    self.offer(claim, &job, stage, config);
                }
            }
        }
        self.make_room(config)
    }

    fn next_job(&mut self, stage: Stage, config: &Config) -> Option<JobId> {
        if self.sample.as_ref().is_some_and(Sample::is_full) {
            return None;
        }
        if stage == Stage::Account {
            return self.comparing.has_room().then(|| self.scheduler.next_comparison(now()))?;
        }
        let is_comparing = self.claims.values().any(|out| out.compared_in.is_some());
        let has_comparer = config.build.jobs > 0 || is_comparing || self.farm.wants_job(Stage::Account);
        let free = if self.farm.wants_job(Stage::Build) { usize::MAX } else { config.build.jobs.saturating_sub(self.builds.count()) };
        let next = self.scheduler.next_build(Builders { free, can_compare: has_comparer && self.comparing.has_room() });
        if has_comparer { next } else { next.or_else(|| self.scheduler.next_build_without_comparison()) }
    }

    fn offer(&mut self, claim: Claim, job: &Pending, stage: Stage, config: &Config) {
        let is_from_feed = job.lane == Lane::Feed;
        let mut search = self.searches.get(&job.id).filter(|_| is_from_feed && stage == Stage::Account).cloned();
        if let Some(search) = search.as_mut().filter(|search| search.finding.is_outdated(job, now())) {
            search.refs.compared = None;
        }
        let refs = search.as_ref().map(|search| search.refs.clone());
        let compared_in = (stage == Stage::Account).then(|| job.turn());
        self.claims.insert(job.id, Out { claim, awaited_source: job.awaits_source(), compared_in, is_from_feed, search, own_build: None });
        // Another process has queued the job, or its name was declared private afterwards.
        if private::covers(&job.job.package) {
            return self.end_early(job, Failure::Final(IS_PRIVATE.to_owned()));
        }
        match with_memory(config, &job.job, |places: &Places<'_>| Ok((places.read()?, places.read_tags()?))) {
            Ok((Remembered { precedent, origin }, tags)) => {
                let Declared { moves, advisories } = self.moves.known();
                let (signers, debian) = (self.moves.signers(), self.moves.debian());
                let assignment = Assignment { job: job.job.clone(), moves, precedent, signers, debian };
                self.farm.offer(job, Task { assignment, origin, tags, advisories, refs }, stage);
            }
            // Without its memory a worker would take the package for a new one.
            Err(error) => self.end_early(job, Failure::Temporary(format!("cannot read the remembered release: {error}"))),
        }
    }

    fn end_early(&mut self, job: &Pending, failure: Failure) {
        let delivery = Delivery::of(Err(failure));
        self.ended.push_back(Settled { id: job.id, job: job.job.clone(), builder: None, is_undecided: false, delivery });
    }

    /// Returns whether this machine is comparing or building.
    pub(in crate::daemon) fn is_busy(&self) -> bool {
        self.accounts.count() + self.builds.count() > 0
    }

    /// A node that builds nothing makes no accounts either, so that its key stays away from published files.
    fn has_room(&self, stage: Stage, config: &Config) -> bool {
        match stage {
            _ if self.is_resting => false,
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
                if let Some(check) = task.refs.as_ref().filter(|_| stage == Stage::Account)
                    && let Some(unchanged) = check.run(&engine, &task.job().package).await
                {
                    return unchanged;
                }
                let Declared { moves, advisories } = moves.current().await;
                engine.accept_moves(moves);
                engine.accept_advisories(advisories.iter().cloned());
                examine(&engine, &task.assignment, stage, cache_bytes_max).await
            });
        }
    }

    /// Takes the outcomes from the builders, and queues their comparisons for signing.
    pub(super) fn collect(&mut self) {
        for settled in self.farm.settled() {
            if let Some(out) = self.claims.get(&settled.id).filter(|out| out.unchanged_search().is_none())
                && let Some(turn) = out.compared_in
            {
                let need = out.need(&settled);
                self.scheduler.compared(settled.id, need, now());
                if let Some((artifact, findings)) = settled.delivery.compared().filter(|_| self.sample.is_none()) {
                    self.comparing.add(Ranking { job: settled.id, turn, need }, artifact, findings);
                }
            }
            self.ended.push_back(settled);
        }
    }

    /// Stores the collected outcomes. After an error the rest waits for the next round.
    ///
    /// A job from a change feed waits until its comparison is in the journal, so that neither a crash nor a full queue can lose that.
    pub(super) fn take_in(&mut self, config: &Config) -> Result<(), DaemonError> {
        for _ in 0..self.ended.len() {
            let Some(settled) = self.ended.pop_front() else { break };
            let is_from_feed = self.claims.get(&settled.id).is_some_and(|out| out.is_from_feed);
            if is_from_feed && self.comparing.is_unsigned(settled.id) {
                self.ended.push_back(settled);
            } else if let Err(error) = self.settle(&settled, config) {
                self.ended.push_front(settled);
                return Err(error);
            } else {
                self.claims.remove(&settled.id);
            }
        }
        Ok(())
    }

    fn settle(&mut self, settled: &Settled, config: &Config) -> Result<(), DaemonError> {
        let id = settled.id;
        let Some(out) = self.claims.get(&id) else { return Ok(()) };
        let outcome = &settled.delivery.outcome;
        if let Some(finding) = out.still_sourceless(settled) {
            tracing::info!(package = %settled.job.package, compared = outcome.is_ok(), "the release's source has not appeared");
            self.jobs.give_back(&out.claim, now())?;
            self.claims.remove(&id);
            return self.search_again(id, finding, Some(now()));
        }
        // A listed package is built after a failed comparison too, because a build has further sources.
        if !settled.is_undecided || (outcome.is_err() && out.is_from_feed) {
            return self.store(settled, config);
        }
        self.jobs.give_back(&out.claim, now())?;
        let is_urgent = out.need(settled) == BuildNeed::Flagged;
        match outcome {
            Ok(finding) => {
                tracing::info!(artifact = %finding.file, job = %id, is_urgent, "the release is compared, and waits for its rebuild");
            }
            Err(failure) => {
                tracing::info!(job = %id, reason = failure.reason(), "the source comparison gave no result; the job keeps its place");
            }
        }
        Ok(())
    }

    /// Stops the newest build that can give way, if an urgent one has no place. An alert or its withdrawal may depend on the urgent one,
    /// and a node that follows a whole registry is never idle.
    fn make_room(&mut self, config: &Config) -> Result<(), DaemonError> {
        let running: Vec<_> = self.claims.iter().filter_map(|(id, out)| Some((out.own_build?, *id))).collect();
        // A build that was stopped keeps its place for a moment.
        if running.len() < config.build.jobs || self.is_resting || self.farm.wants_job(Stage::Build) {
            return Ok(());
        }
        let builds = running.into_iter().filter(|(_, id)| self.scheduler.should_give_way(*id, now()));
        let Some((fence, id)) = builds.max().filter(|(fence, _)| self.farm.withdraw(*fence)) else { return Ok(()) };
        tracing::info!(job = %id, "a build gives way to an urgent one, and is repeated later");
        self.builds.abort(fence);
        self.scheduler.gave_way(id, now());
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
                tracing::warn!(job = %id, %until, reason, "the job failed for a reason outside of the release; it will be tried again");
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
