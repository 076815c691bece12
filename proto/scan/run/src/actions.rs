//! Resolves a project's GitHub Actions to commits, and adds what they use in turn. Implements "Scans" in `docs/spec/actions.md`.
//!
//! A resolved action is like a line of a lock file with a version and a hash, so the rest of a scan treats it like any other package.
//! What remains special is the reference itself. Its problems are found here in every scan, so no verdict or stored fact can hide them.

pub(crate) mod clock;
mod findings;
mod follow;
mod references;

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use futures::future::LocalBoxFuture;
use quorate_inspect::Inspector;
use quorate_lockfile::PrivateScopes;
use quorate_lockfile::project::Item;
use quorate_report::{Outcome, Row, RowState};

use crate::concurrent::Runner;
use crate::failure::{Failure, require_git};
use crate::options::{DEFAULT_COMPARISONS_MIN, SourceOptions};
use crate::settings::withheld;
use crate::workspace::Workspace;
pub(crate) use findings::{Problem, chain, has_other_finding, is_from_fork, with_problems, with_reference, withhold_pin};
use follow::Tree;
pub(crate) use references::References;

/// The time limit for resolving one reference, in commands that have no `--time-limit`.
const TIME_LIMIT: Duration = Duration::from_mins(10);

/// A project's dependencies after its actions have been resolved.
#[non_exhaustive]
pub struct Resolved {
    /// The dependencies in their order. Each action is followed by what it uses, with the file and line of its own `uses:` key.
    pub items: Vec<Item>,
    pub(crate) references: References,
}

/// The means to resolve actions.
pub(crate) struct Resolver<'a> {
    /// An inspector whose requests are in one batch, so that each repository is listed once.
    pub(crate) inspector: Inspector,
    pub(crate) private: &'a PrivateScopes,
    pub(crate) time_limit: Duration,
    pub(crate) at_once: usize,
}

/// Resolves the actions among `items` for a command other than a scan. A failing host is no error: see [`Resolved::failure`].
///
/// Actions that a `[[private]]` table in reach lists are not looked up.
pub fn resolve(items: Vec<Item>, sources: &SourceOptions) -> LocalBoxFuture<'_, anyhow::Result<Resolved>> {
    Box::pin(async move {
        if !has_actions(&items) {
            return Ok(Resolved::without_actions(items));
        }
        sources.make_interactive()?;
        let mut private = PrivateScopes::default();
        withheld::add(&mut private, items.iter().filter(|item| item.entry.action().is_some()).map(|item| Path::new(&item.file)))?;
        let workspace = Workspace::open(sources, &())?;
        let _in_use = workspace.cache.lock_for_use().context("locking the cache")?;
        let inspector = workspace.inspector.clone();
        Resolver { inspector, private: &private, time_limit: TIME_LIMIT, at_once: DEFAULT_COMPARISONS_MIN }.resolve(items).await
    })
}

pub(crate) fn has_actions(items: &[Item]) -> bool {
    items.iter().any(|item| item.entry.action().is_some())
}

impl Resolver<'_> {
    /// Resolves the project's own references, then those that they use, and so on. Each level is resolved concurrently.
    pub(crate) async fn resolve(&self, items: Vec<Item>) -> anyhow::Result<Resolved> {
        let mut trees: Vec<_> = items.into_iter().map(|item| Tree::new(item, self.private)).collect();
        if trees.iter().any(|tree| tree.pending().next().is_some()) {
            require_git().await?;
        }
        let mut references = References::default();
        let mut runner = Runner::default();
        while trees.iter().any(|tree| tree.pending().next().is_some()) {
            references.look_up(trees.iter().flat_map(Tree::pending), self, &mut runner).await?;
            for tree in &mut trees {
                tree.advance(&references, self.private)?;
            }
        }
        Ok(Resolved { items: trees.into_iter().flat_map(Tree::into_items).collect(), references })
    }
}

impl Resolved {
    pub(crate) fn without_actions(items: Vec<Item>) -> Self {
        Self { items, references: References::default() }
    }

    /// Returns why an action could not be resolved. What such an action uses is not known.
    pub fn failure(&self, item: &Item) -> Option<&Failure> {
        self.references.failure(&item.entry)
    }

    /// Adds what resolving has found to the row of an action. The row of any other dependency stays as it is.
    ///
    /// Problems of the reference, such as a moved tag, are applied only if the command `judges_references`.
    pub fn complete(&self, item: &Item, row: Row, judges_references: bool) -> Row {
        let entry = &item.entry;
        let mut row = self.references.with_failure(row, entry);
        if entry.action().is_some() && entry.privacy().is_some() && row.outcome != Outcome::Violated {
            let reason = "a [[private]] table lists it, so its repository was not read".to_owned();
            row = row.restated(RowState::OtherHost, Outcome::NotEnoughEvidence, reason);
        }
        let problems = if judges_references { self.references.problems(entry) } else { Vec::new() };
        with_reference(with_problems(row, entry, &problems), entry, &problems)
    }
}
