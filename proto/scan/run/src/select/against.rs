//! Runs `--against`, and resolves the project's actions if the list names any action.

use futures::FutureExt as _;
use futures::future::LocalBoxFuture;
use quorate_audit::{AuditOptions, Installed};
use quorate_report::Report;

use super::actions::{self, Problem, Resolved};
use crate::settings::options::ScanOptions;
use crate::settings::sources::SourceOptions;
use crate::work::workspace::{LazyWorkspace, Workspace};

/// Makes the report of `--against`, and adds remarks for people to `notes`. If the list names no action, no git host is asked.
pub fn against_lists<'a>(
    options: &'a AuditOptions,
    installed: &'a Installed,
    sources: &'a SourceOptions,
    notes: &'a mut Vec<String>,
) -> LocalBoxFuture<'a, anyhow::Result<Report>> {
    async move {
        let mut search = options.search_lists(installed, notes)?;
        let items = search.take_actions_to_resolve();
        let private = actions::private_scopes(&items)?;
        let workspace = LazyWorkspace::new(|| sources.make_interactive().and_then(|()| Workspace::open(sources)));
        let Resolved { items, references } = actions::resolve(items, &private, &ScanOptions::of_audit(options.clone()), &workspace).await?;
        for item in &items {
            let is_from_fork = references.problems(&item.entry).iter().any(Problem::is_fork_commit);
            let fork = is_from_fork.then_some("no branch or tag of its repository contains the commit, so it was not read");
            let failure = references.failure(&item.entry).map(|failure| failure.text.as_str()).or(fork);
            search.add_resolved(item.clone(), failure.map(str::to_owned));
        }
        search.report(notes)
    }
    .boxed_local()
}
