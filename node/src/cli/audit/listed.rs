//! Rebuilds a list of files for `quorate scan --rebuild`, which has selected them and makes the report itself.

use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Context as _;
use quorate_report::text::json_line;
use quorate_scan::collect::rebuilds::RebuildList;
use tokio::sync::oneshot;

use super::shared::Audit;
use super::task::Task;
use super::{Args, open, work};

/// Reads the list from the first line of standard input, and prints the results as JSON.
pub(super) async fn run(args: &Args) -> anyhow::Result<ExitCode> {
    args.engine.sources.make_interactive()?;
    let mut line = String::new();
    std::io::stdin().read_line(&mut line)?;
    let list: RebuildList = serde_json::from_str(&line).context("reading the list of `quorate`, which must be of the same release")?;
    let audit = Arc::new(Audit { has_pack: list.has_pack, ..open(args, &list.advice()?)? });
    let tasks = list.wanted.into_iter().map(|release| Task::of_list(&audit, release)).collect();
    let failures = tokio::select! {
        failures = Box::pin(work(args, &audit, tasks)) => failures?,
        _ = end_of_input() => anyhow::bail!("stopped, because the scan that asked for these rebuilds has ended"),
    };
    audit.hand_over(&args.results_path()?, &list.releases, &list.audit_arguments)?;
    crate::cli::print(&json_line(&audit.rebuilt(list.releases.iter(), failures)))?;
    Ok(ExitCode::SUCCESS)
}

/// Completes when standard input is closed. It is read in a thread of its own, because the runtime could not shut down during such a read.
fn end_of_input() -> oneshot::Receiver<()> {
    let (closed, receiver) = oneshot::channel();
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        drop(closed);
    });
    receiver
}
