//! Takes the packages of an audit through two passes: the accounts of all, and then the builds.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use anyhow::Context as _;
use quorate_engine::pipeline::Engine;
use quorate_proto::Purl;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::JoinSet;

use super::first::{self, Sighting};
use super::known::Depth;
use super::memo::Failure;
use super::progress::Progress;
use super::task::Task;

/// Accounts at once for each build. They also wait for registries and forges.
const ACCOUNTS_PER_JOB: usize = 2;

/// Packages without a result, and why.
pub(super) type Failures = BTreeMap<Purl, Failure>;

/// Works on the tasks, with `jobs` builds at a time.
pub(super) async fn run(tasks: Vec<Task>, engine: &Arc<Engine>, depth: Depth, jobs: usize) -> anyhow::Result<Failures> {
    let (began, all) = (Instant::now(), tasks.len());
    // One listener for the whole run: a new one for each package would miss a signal that comes in between.
    let mut interrupt = signal(SignalKind::interrupt()).context("waiting for signals")?;

    let (progress, mut accounted) = (Progress::begin(all, 0), Vec::new());
    let accounts = tasks.into_iter().map(|task| {
        let line = progress.line(&task.package);
        task.account(Arc::clone(engine), line)
    });
    each(accounts, jobs * ACCOUNTS_PER_JOB, &mut interrupt, |task| {
        progress.accounted(task.sighting.alarm(&task.package).filter(|_| depth == Depth::Build));
        accounted.push(task);
    })
    .await?;
    drop(progress);
    if depth == Depth::Account {
        return Ok(accounted.iter().filter_map(|task| Some((task.package.clone(), task.close().1?))).collect());
    }
    eprint!("{}", first::answer(accounted.iter().map(|task| (&task.sighting, &task.package)).collect(), began.elapsed()));

    accounted.sort_by(|one, other| one.package.cmp(&other.package));
    let (ended, mut left): (Vec<_>, Vec<_>) = accounted.into_iter().partition(Task::has_ended);
    // A doubt is cleared first. Then come long builds, so that none of them runs alone at the end.
    left.sort_by_key(|task| Reverse((matches!(task.sighting, Sighting::Doubted(_)), (jobs > 1).then_some(task.weight))));
    let (progress, mut failures) = (Progress::begin(all, ended.len()), Failures::new());
    let mut close = |task: Task| {
        let (words, failure) = task.close();
        failures.extend(failure.map(|failure| (task.package.clone(), failure)));
        progress.ended(&task.package, &words);
    };
    ended.into_iter().for_each(&mut close);
    let builds = left.into_iter().map(|task| {
        let line = progress.line(&task.package);
        task.build(Arc::clone(engine), line)
    });
    each(builds, jobs, &mut interrupt, close).await?;
    Ok(failures)
}

/// Runs several steps at a time, in their order, until all have ended or the user interrupts.
async fn each(
    mut steps: impl Iterator<Item = impl Future<Output = Task> + Send + 'static>,
    at_once: usize,
    interrupt: &mut Signal,
    mut ended: impl FnMut(Task),
) -> anyhow::Result<()> {
    let mut running = JoinSet::new();
    loop {
        for step in steps.by_ref().take(at_once - running.len()) {
            running.spawn(step);
        }
        let task = tokio::select! {
            task = running.join_next() => task,
            _ = interrupt.recv() => {
                running.shutdown().await;
                anyhow::bail!("stopped: run the same command again to go on");
            }
        };
        let Some(task) = task else { return Ok(()) };
        ended(task.context("the work on a package crashed")?);
    }
}
