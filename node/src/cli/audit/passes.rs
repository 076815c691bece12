//! Takes the packages of an audit through two passes: the accounts of all, and then the builds.
//!
//! A package that has no result because a host has failed is tried once more at the end.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Instant;

use quorate_engine::pipeline::Engine;
use quorate_scan::work::failure::{Failures, prepare_retry};
use quorate_scan::work::progress::Progress;
use quorate_scan::work::runner::Runner;

use super::Args;
use super::first::{self, Sighting};
use super::task::Task;

/// Works on the tasks, and returns those that got no result.
pub(super) async fn run(tasks: Vec<Task>, engine: &Arc<Engine>, args: &Args) -> anyhow::Result<Failures> {
    let options = &args.options;
    let (began, all) = (Instant::now(), tasks.len());
    let jobs = options.jobs();
    let mut runner = Runner::default();

    let (progress, mut accounted) = (Progress::begin(all, 0), Vec::new());
    let accounts = tasks.into_iter().map(|task| {
        let line = progress.line(&task.package);
        task.account(Arc::clone(engine), line)
    });
    runner
        .each(accounts, options.comparisons_at_once(), |task| {
            progress.accounted(task.sighting.alarm(&task.package));
            accounted.push(task);
        })
        .await?;
    drop(progress);
    // A scan has compared the packages already.
    if !args.listed_files {
        eprint!("{}", first::answer(accounted.iter().map(|task| (&task.sighting, &task.package)).collect(), began.elapsed()));
    }

    accounted.sort_by(|one, other| one.package.cmp(&other.package));
    let (ended, mut left): (Vec<_>, Vec<_>) = accounted.into_iter().partition(Task::has_ended);
    // A doubt is cleared first. Then come long builds, so that none of them runs alone at the end.
    left.sort_by_key(|task| Reverse((matches!(task.sighting, Sighting::Doubted(_)), (jobs > 1).then_some(task.weight))));
    let progress = Progress::begin_builds(all, ended.len());
    let mut failures = Failures::new();
    let mut close = |task: Task| {
        let (words, failure) = task.close();
        // The report has one line for each failing host, instead of one for each of its packages.
        if failure.as_ref().is_some_and(|failure| failure.host.is_some()) {
            progress.accounted(None);
        } else {
            progress.ended(&task.package, &words);
        }
        failures.extend(failure.map(|failure| (task.package.clone(), failure)));
    };
    let mut retried = Vec::new();
    let mut close_or_retry = |task: Task| match task.failure().filter(|failure| failure.host.is_some()) {
        Some(failure) => retried.push((task, failure)),
        None => close(task),
    };
    ended.into_iter().for_each(&mut close_or_retry);
    let builds = left.into_iter().map(|task| {
        let line = progress.line(&task.package);
        task.build(Arc::clone(engine), line)
    });
    runner.each(builds, jobs, close_or_retry).await?;

    let (retried, causes): (Vec<_>, Vec<_>) = retried.into_iter().rev().unzip();
    prepare_retry(&causes, &progress).await;
    let second_tries = retried.into_iter().map(|task| {
        let line = progress.line(&task.package);
        task.retry(Arc::clone(engine), line)
    });
    runner.each(second_tries, jobs, close).await?;
    Ok(failures)
}
