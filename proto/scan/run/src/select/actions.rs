//! Resolves a project's GitHub Actions to commits, and adds what they use in turn.
//!
//! A resolved action is like a line of a lock file with a version and a hash, so the rest of a scan treats it like any other package.
//! What remains special is the reference itself. Its problems are found here in every scan, so no verdict or stored fact can hide them.

mod findings;
mod follow;
mod references;

use std::path::Path;

use anyhow::Context as _;
use futures::future::LocalBoxFuture;
use quorate_lockfile::PrivateScopes;
use quorate_lockfile::project::Item;
use quorate_projects::settings::withheld;

use crate::settings::options::ScanOptions;
use crate::work::failure::require_git;
use crate::work::runner::Runner;
use crate::work::workspace::LazyWorkspace;
pub(crate) use findings::{Problem, withhold_pin};
use follow::Tree;
pub(crate) use references::References;

/// A project's dependencies after its actions have been resolved.
pub(crate) struct Resolved {
    /// The dependencies in their order. Each action is followed by what it uses, with the file and line of its own `uses:` key.
    pub(crate) items: Vec<Item>,
    pub(crate) references: References,
}

/// Resolves the project's own references, then those that they use, and so on. Each level is resolved concurrently.
///
/// Actions in the `private` scopes are not looked up. A failing host is no error: see [`References::failure`].
pub(crate) fn resolve<'a>(
    items: Vec<Item>,
    private: &'a PrivateScopes,
    options: &'a ScanOptions,
    workspace: &'a LazyWorkspace<'_>,
) -> LocalBoxFuture<'a, anyhow::Result<Resolved>> {
    Box::pin(async move {
        let mut trees: Vec<_> = items.into_iter().map(|item| Tree::new(item, private)).collect();
        let mut references = References::default();
        let is_pending = |trees: &[Tree]| trees.iter().any(|tree| tree.pending().next().is_some());
        if is_pending(&trees) {
            require_git().await?;
            let workspace = workspace.get()?;
            let _in_use = workspace.cache.lock_for_use().context("locking the cache")?;
            let mut runner = Runner::default();
            while is_pending(&trees) {
                references.look_up(trees.iter().flat_map(Tree::pending), &workspace.inspector, options, &mut runner).await?;
                for tree in &mut trees {
                    tree.advance(&references, private)?;
                }
            }
        }
        Ok(Resolved { items: trees.into_iter().flat_map(Tree::into_items).collect(), references })
    })
}

/// Returns the scopes of the `[[private]]` tables in reach of the actions among `items`, for a command that reads no other settings.
pub(crate) fn private_scopes(items: &[Item]) -> anyhow::Result<PrivateScopes> {
    let workflows: Vec<_> = items.iter().filter(|item| item.entry.action().is_some()).map(|item| Path::new(&item.file)).collect();
    let mut private = PrivateScopes::default();
    if !workflows.is_empty() {
        withheld::add(&mut private, workflows)?;
    }
    Ok(private)
}

/// Removes Quorate's own action if that action has started this scan. It is running already, and its repository is often private.
pub(crate) fn skip_running(items: &mut Vec<Item>) {
    let Ok(running) = std::env::var("QUORATE_RUNNING_ACTION") else { return };
    let is_running = |item: &mut Item| item.entry.action().is_some_and(|action| action.written() == running);
    if items.extract_if(.., is_running).count() > 0 {
        super::tell(&[format!("{running} was not checked, because it is the action that runs this scan")]);
    }
}
