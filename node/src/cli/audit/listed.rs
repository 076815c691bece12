//! Rebuilds a list of files for `quorate scan --rebuild`, which has selected them and makes the report itself.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use quorate_report::text::json_line;
use quorate_scan::collect::rebuilds::RebuildList;
use quorate_scan::work::runner::Interrupted;
use rustix::process::{Signal, getpid, kill_process};

use super::shared::Audit;
use super::task::Task;
use super::{Args, open, work};

/// Reads the list from the first line of standard input, and prints the results as JSON.
pub(super) async fn run(args: &Args) -> anyhow::Result<ExitCode> {
    args.engine.sources.make_interactive()?;
    args.engine.sources.read_company(args.options.project_state())?;
    quorate_registries::private::declare(&args.engine.sources.private());
    let mut line = String::new();
    std::io::stdin().read_line(&mut line)?;
    let list: RebuildList = serde_json::from_str(&line).context("reading the list of `quorate`, which must be of the same release")?;
    let audit = Arc::new(Audit { has_pack: list.has_pack, ..open(args, &list.advice()?)? });
    let tasks = list.wanted.into_iter().map(|release| Task::of_list(&audit, release)).collect();
    std::thread::spawn(interrupt_at_end_of_input);
    let failures = match Box::pin(work(args, &audit, tasks)).await {
        // The scan reports that itself.
        Err(error) if error.is::<Interrupted>() => return Ok(ExitCode::from(crate::cli::FAILED)),
        failures => failures?,
    };
    if audit.hand_over(&args.results_path()?, &list.releases, &list.audit_arguments)? > 0 {
        // The scan's report follows.
        eprintln!();
    }
    crate::cli::print(&json_line(&audit.rebuilt(list.releases.iter(), failures)))?;
    Ok(ExitCode::SUCCESS)
}

/// Stops the rebuilds as Ctrl-C does once the scan closes standard input, so that the findings so far are kept.
fn interrupt_at_end_of_input() {
    let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
    // A background job ignores the signal until its builds have begun to wait for it, so the signal is repeated.
    while kill_process(getpid(), Signal::INT).is_ok() {
        std::thread::sleep(Duration::from_secs(1));
    }
}
