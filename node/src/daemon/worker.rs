//! A running worker: leases jobs from a node, accounts for them or builds them, and hands in the findings. It keeps nothing but its cache.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use quorate_engine::environment::ImageRepository;
use quorate_engine::pipeline::{Engine, EngineConfig, Forges, Job};
use quorate_proto::network::DebianAddresses;
use quorate_registries::cache::Cache;
use quorate_registries::http::client::introduce;
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep, timeout};

use super::builds::{Builds, examine, failure};
use super::disk;
use super::engines::{Engines, Recipe};
use super::work::WARN_EVERY;
use crate::farm::link::Extras;
use crate::farm::link::{JoinLine, Link, LinkError};
use crate::farm::{ACCOUNTS_MAX, Delivery, Places, RefsCheck, Remembered, Report, Stage, Task};
use crate::queue::Failure;

/// Pause before the node is called again.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Longest pause after failed builds. A broken worker would otherwise postpone the whole queue.
const REST_MAX: Duration = Duration::from_mins(1);

/// How often the shared cache is kept below its limit.
const TRIM_EVERY: Duration = Duration::from_mins(10);

/// The settings of a worker.
pub struct Settings {
    /// Where the node is, and who this worker is.
    pub line: JoinLine,
    /// Settings of builds. The limits come from the node.
    pub engine: EngineConfig,
    /// Settings for forges, such as the places of their tokens.
    pub forges: Forges,
    /// Most builds at the same time.
    pub jobs: usize,
    /// A folder of downloads that other workers use too.
    pub shared_cache: Option<PathBuf>,
    /// Most bytes of each of both caches.
    pub cache_bytes_max: u64,
}

/// Does one account after the other, or one build.
#[derive(Clone)]
struct Slot {
    stage: Stage,
    link: Link,
    engines: Arc<Engines>,
    renew_every: Duration,
    cache_bytes_max: u64,
    stopping: watch::Receiver<bool>,
}

/// Runs a worker until SIGTERM or SIGINT, or until the node refuses it. Running builds are given back.
pub async fn run(settings: Settings) -> anyhow::Result<()> {
    Box::pin(run_with_images(settings, Vec::new())).await
}

/// The same for a worker that may pull build images from these repositories.
pub async fn run_with_images(settings: Settings, image_repositories: Vec<ImageRepository>) -> anyhow::Result<()> {
    let Settings { line, mut engine, forges, jobs, shared_cache, cache_bytes_max } = settings;
    let mut told = std::pin::pin!(quorate_listen::stop_signal()?);
    let link = Link::to(&line)?;
    let welcome = tokio::select! {
        welcome = patiently(|| async { link.clone().hello().await }) => welcome.with_context(|| format!("joining {}", line.address))?,
        () = &mut told => return Ok(()),
    };
    if !welcome.contact.is_empty() {
        introduce(&welcome.contact);
    }
    let limits = &mut engine.limits;
    (limits.wall, limits.memory_bytes) = (Duration::from_secs(welcome.wall_seconds), welcome.memory_bytes);
    limits.process_count_max = welcome.process_count_max;
    tokio::spawn(disk::tidy(engine.clone(), None, cache_bytes_max));
    let engines = Arc::new(Engines::new(Recipe { config: engine, forges, image_repositories, data_dir: None, shared_cache }));
    let made = engines.with(&DebianAddresses::default()).await;
    let cache = made.context("this machine cannot build: `quorate-node doctor` says what it lacks")?.cache().clone();
    tokio::spawn(trim_shared(cache, cache_bytes_max));
    tracing::info!(worker = welcome.name, node = line.address, jobs, "joined: waiting for jobs");
    let (stop, stopping) = watch::channel(false);
    let renew_every = Duration::from_secs(welcome.lease_seconds) / 4;
    let builds = Slot { stage: Stage::Build, link, engines, renew_every, cache_bytes_max, stopping };
    let accounts = std::iter::repeat_n(Slot { stage: Stage::Account, ..builds.clone() }, ACCOUNTS_MAX);
    let mut slots: JoinSet<_> = std::iter::repeat_n(builds, jobs).chain(accounts).map(Slot::run).collect();
    let outcome = tokio::select! {
        Some(ended) = slots.join_next() => Ok(ended??),
        () = told => Ok(()),
    };
    stop.send_replace(true);
    let _ = timeout(5 * RETRY_AFTER, slots.join_all()).await;
    outcome
}

impl Slot {
    async fn run(self) -> Result<(), LinkError> {
        let (mut stopping, mut rest) = (self.stopping.clone(), Duration::ZERO);
        loop {
            let leased = async {
                sleep(rest).await;
                patiently(|| async { self.link.clone().lease_task(self.stage).await }).await
            };
            let leased = tokio::select! {
                leased = leased => leased?,
                _ = stopping.changed() => return Ok(()),
            };
            let Some((fence, task)) = leased else {
                rest = Duration::ZERO;
                continue;
            };
            let mut builds = Builds::default();
            let ended = tokio::select! {
                ended = self.work(&mut builds, fence, task) => Some(ended),
                lost = self.keep(fence) => Some(Err(lost)),
                _ = stopping.changed() => None,
            };
            builds.stop().await;
            match ended {
                None => return self.link.clone().hand_in(fence, None).await,
                Some(Ok(is_fault)) => rest = if is_fault { (2 * rest).clamp(RETRY_AFTER, REST_MAX) } else { Duration::ZERO },
                Some(Err(error @ LinkError::TooLate)) => tracing::warn!("{error}"),
                Some(Err(error)) => return Err(error),
            }
        }
    }

    /// Examines a job and hands in the outcome. Returns whether this machine may be at fault, and would postpone further jobs.
    async fn work(&self, builds: &mut Builds, fence: u64, task: Task) -> Result<bool, LinkError> {
        let (stage, package) = (self.stage, task.job().package.clone());
        tracing::info!(%package, "{stage} begins");
        let check = task.refs.clone();
        let Delivery { outcome, remembered: Remembered { precedent, origin }, comparison } = self.examine(builds, fence, task).await;
        match &outcome {
            _ if check.as_ref().is_some_and(RefsCheck::is_unchanged) => tracing::info!(%package, "the repository has not changed"),
            Ok(finding) => tracing::info!(artifact = %finding.file, outcome = finding.outcome.class(), "{stage} ended"),
            Err(failure) => tracing::warn!(%package, reason = failure.reason(), "{stage} gave no finding"),
        }
        let report = Report { outcome, precedent };
        let extras = Extras { origin: origin.as_ref(), comparison: comparison.as_ref(), refs: check.as_ref().and_then(RefsCheck::listed) };
        patiently(|| async { self.link.clone().hand_in_with(fence, Some(&report), extras).await }).await?;
        Ok(stage == Stage::Build && matches!(report.outcome, Err(Failure::Temporary(_))))
    }

    async fn examine(&self, builds: &mut Builds, fence: u64, task: Task) -> Delivery {
        let engine = match self.engines.with(&task.assignment.debian).await {
            Ok(engine) => engine,
            Err(error) => return Delivery::of(Err(failure(error))),
        };
        let memory = places(&engine, task.job());
        let (engine, stage, cache_bytes_max) = (Arc::clone(&engine), self.stage, self.cache_bytes_max);
        builds.begin(fence, async move {
            if let Some(check) = task.refs.as_ref().filter(|_| stage == Stage::Account)
                && let Some(unchanged) = check.run(&engine, &task.job().package).await
            {
                return unchanged;
            }
            engine.accept_moves(task.assignment.moves.clone());
            engine.accept_advisories(task.advisories.iter().cloned());
            let memory = places(&engine, task.job());
            if let Err(error) = memory.replace(&task.remembered()).and_then(|()| memory.replace_tags(task.tags.as_ref())) {
                return Delivery::of(Err(Failure::Temporary(format!("cannot use the cache: {error}"))));
            }
            examine(&engine, &task.assignment, stage, cache_bytes_max).await
        });
        let (_, delivery) = builds.next().await.expect("a build has begun");
        Delivery { remembered: memory.read().unwrap_or_default(), ..delivery }
    }

    /// Renews a lease, until the node says that it has ended.
    async fn keep(&self, fence: u64) -> LinkError {
        loop {
            sleep(self.renew_every).await;
            if let Err(error) = patiently(|| async { self.link.clone().renew(fence).await }).await {
                return error;
            }
        }
    }
}

/// The places where a worker's engine looks for the earlier release of a job.
fn places<'e>(engine: &'e Engine, job: &Job) -> Places<'e> {
    let name = job.remembered_as();
    Places {
        precedent: engine.memory(&name),
        origin: engine.origin_memory(&name),
        tags: name.is_action().then(|| engine.tag_memory(&name)),
    }
}

/// Calls the node until it answers.
async fn patiently<T, F: Future<Output = Result<T, LinkError>>>(call: impl Fn() -> F) -> Result<T, LinkError> {
    let mut warned_at: Option<Instant> = None;
    loop {
        match call().await {
            Err(LinkError::Unreachable(reason)) if warned_at.is_none_or(|at| at.elapsed() >= WARN_EVERY) => {
                tracing::warn!(reason, "the node does not answer; trying again");
                warned_at = Some(Instant::now());
            }
            Err(LinkError::Unreachable(_)) => sleep(RETRY_AFTER).await,
            answer => return answer,
        }
    }
}

async fn trim_shared(cache: Cache, bytes_max: u64) {
    loop {
        let cache = cache.clone();
        if let Ok(Err(error)) = spawn_blocking(move || cache.trim_site(bytes_max)).await {
            tracing::warn!(%error, "cannot keep the shared cache below its limit");
        }
        sleep(TRIM_EVERY).await;
    }
}
