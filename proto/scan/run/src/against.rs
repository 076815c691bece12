//! Runs `--against`, and resolves the project's actions if the list names any action.

use futures::FutureExt as _;
use futures::future::LocalBoxFuture;
use quorate_audit::{AuditOptions, Installed};
use quorate_report::Report;

use crate::actions;
use crate::options::SourceOptions;

/// Makes the report of `--against`, and adds remarks for people to `notes`. If the list names no action, no git host is asked.
pub fn against_lists<'a>(
    options: &'a AuditOptions,
    installed: &'a Installed,
    sources: &'a SourceOptions,
    notes: &'a mut Vec<String>,
) -> LocalBoxFuture<'a, anyhow::Result<Report>> {
    async move {
        let mut search = options.search_lists(installed, notes)?;
        let resolved = actions::resolve(search.take_actions_to_resolve(), sources).await?;
        for item in &resolved.items {
            let is_from_fork = actions::is_from_fork(&resolved.references.problems(&item.entry));
            let fork = is_from_fork.then_some("no branch or tag of its repository contains the commit, so it was not read");
            let failure = resolved.failure(item).map(|failure| failure.text.as_str()).or(fork);
            search.add_resolved(item.clone(), failure.map(str::to_owned));
        }
        search.report(notes)
    }
    .boxed_local()
}
