//! Inspects a GitHub Action, which has no published file: its release is a commit. Implements `docs/spec/action-comparison.md`.
//!
//! - [`repository`] lists the branches and tags, and compares the tags with those that this machine remembers.
//! - [`resolve`] finds the commit and the version that a reference means.
//! - [`comparison`] finds the files that run and the previous release, and asks the judge.
//! - [`history`] compares the release with the previous one, for the risk signals.
//! - [`moved`] reports the moves of tags that a comparison would miss.
//! - [`changes`] compares two commits for a reviewer.

mod advances;
mod changes;
mod comparison;
mod history;
mod moved;
mod repository;
mod resolve;
#[cfg(test)]
mod tests;

use futures::future::BoxFuture;
use quorate_proto::action::{ActionName, ActionRef, CommitId};
use quorate_proto::{Digest, FileName, Purl};
pub use quorate_rules::actions::code::{ActionCode, ActionKind, Doubt};
pub use quorate_rules::actions::comment::CommentStanding;
pub use quorate_rules::actions::tags::TagMove;

use super::Inspector;
use crate::error::InspectError;
use crate::git::{batch, scope};
pub use crate::inspection::ActionRelease;
use crate::memory::tags::TagMemory;
use crate::release::ChoiceError;
pub use comparison::ActionComparison;
use repository::ActionRepository;
pub use repository::ReferenceKind;
pub use resolve::Resolution;

/// The version tags that a repository has now.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TagListing {
    /// Whether this machine had listed the repository's tags before. If not, it cannot see moves.
    pub had_memory: bool,
    /// The full and the moving tags, the highest version first.
    pub tags: Vec<ListedTag>,
}

/// A version tag.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ListedTag {
    /// The tag's name.
    pub name: String,
    /// The commit that it points to.
    pub commit: CommitId,
    /// The remembered commit, if the tag has moved from there in a way that is not permitted.
    pub moved_from: Option<CommitId>,
}

impl Inspector {
    /// Returns the store in which this machine remembers the version tags of an action's repository.
    pub fn tag_memory(&self, package: &Purl) -> TagMemory {
        TagMemory::in_folder(&self.memory_folder, &self.services.cache, package)
    }

    /// Lists the version tags of an action's repository, and remembers the new ones.
    pub fn action_tags<'a>(&'a self, package: &'a Purl) -> BoxFuture<'a, Result<TagListing, InspectError>> {
        Box::pin(async move {
            let name = action_name(package, None)?;
            let repository = self.in_job(package, Box::pin(ActionRepository::open(self, &name))).await?;
            let mut tags = Vec::new();
            for (tag, commit) in repository.tags.current().highest_first() {
                let moved_from = repository.tags.move_to(tag.name(), commit).and_then(|moved| moved.from);
                tags.push(ListedTag { name: tag.name().to_owned(), commit: commit.clone(), moved_from });
            }
            Ok(TagListing { had_memory: repository.had_memory, tags })
        })
    }

    pub(super) async fn newest_action_version(&self, package: &Purl) -> Result<String, InspectError> {
        let name = action_name(package, None)?;
        let repository = self.in_job(package, Box::pin(ActionRepository::open(self, &name))).await?;
        let newest = repository.tags.newest().map(str::to_owned);
        newest.ok_or_else(|| problem(&name, "its repository has no tag with a full version, so name a commit, tag or branch"))
    }

    pub(super) async fn action_digest(&self, package: &Purl, file: Option<&FileName>) -> Option<Digest> {
        let reference = action_reference(package, file).ok()?;
        let repository = self.in_job(package, Box::pin(ActionRepository::open(self, reference.name()))).await.ok()?;
        let (commit, _) = repository.target_of(reference.reference())?;
        Some(reference.name().digest(&commit))
    }

    /// Runs `work` as a part of the current job, or else as a job of its own.
    async fn in_job<T>(&self, package: &Purl, work: BoxFuture<'_, Result<T, InspectError>>) -> Result<T, InspectError> {
        if scope::began().is_some() {
            return work.await;
        }
        let job = async {
            let scope = self.scope(package);
            let result = scope.run(work).await?;
            scope.check_copies().map_err(InspectError::disk("reading the copy of a repository"))?;
            Ok(result)
        };
        batch::within(self.batch.as_ref(), job).await
    }
}

fn action_name(package: &Purl, file: Option<&FileName>) -> Result<ActionName, InspectError> {
    let reason = "it does not name an action, which is `pkg:github/OWNER/REPOSITORY` with the file `action` or `action+DIRECTORY`";
    ActionName::of(package, file).ok_or_else(|| problem(package, reason))
}

fn action_reference(package: &Purl, file: Option<&FileName>) -> Result<ActionRef, InspectError> {
    let no_version = || InspectError::list(package)(ChoiceError::NoVersion(Box::new(package.clone())).into());
    ActionRef::new(action_name(package, file)?, package.version().ok_or_else(no_version)?).map_err(|error| problem(package, error))
}

/// Returns an error that is caused by the action or by its name, and not by an outage.
fn problem(action: impl std::fmt::Display, reason: impl std::fmt::Display) -> InspectError {
    InspectError::Action { action: action.to_string(), reason: reason.to_string() }
}
