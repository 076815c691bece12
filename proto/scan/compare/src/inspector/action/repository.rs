//! Opens an action's repository, updates the memory of its tags, and reads the action at a commit.

use std::collections::BTreeMap;

use quorate_lockfile::actions::{Definition, MANIFEST_NAMES, read_manifest, read_workflow};
use quorate_proto::action::{ActionName, CommitId};
use quorate_rules::actions::code::{ActionCode, Blobs, CONTENT_BYTES_MAX, CommittedAction};
use quorate_rules::actions::tags::{KnownTags, Tags};

use super::{advances, problem};
use crate::error::InspectError;
use crate::git::{Miss, Reach, Revisions, batch};
use crate::inspector::Inspector;
use crate::repository::{Commit, Entry, EntryKind};
use crate::source::ResolveError;

/// The repository of an action. Its cached clone stays locked until this value is dropped.
pub(super) struct ActionRepository<'a> {
    pub(super) inspector: &'a Inspector,
    pub(super) name: &'a ActionName,
    pub(super) revisions: Revisions,
    pub(super) tags: Tags,
    pub(super) had_memory: bool,
    branches: BTreeMap<String, String>,
}

/// What the part of a reference after the `@` names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReferenceKind {
    /// A commit or a tag object, by its full ID.
    Commit,
    /// A tag.
    Tag,
    /// A branch.
    Branch,
}

/// An action at one commit, with its manifest parsed.
pub(super) struct Manifested {
    pub(super) commit: Commit,
    pub(super) entries: Vec<Entry>,
    /// The manifest, the reusable workflow or the Dockerfile.
    pub(super) file: Entry,
    pub(super) definition: Definition,
    blobs: Blobs,
}

impl<'a> ActionRepository<'a> {
    pub(super) async fn open(inspector: &'a Inspector, name: &'a ActionName) -> Result<Self, InspectError> {
        let services = &inspector.services;
        let revisions =
            services.git.current_revisions(&name.repository_url(), &services.cache).await.map_err(|error| unopened(name, error))?;
        let (tags, is_known) = Box::pin(observe(inspector, name, &revisions)).await?;
        let had_memory = batch::was_known_before(name.repository(), is_known);
        Ok(Self { inspector, name, branches: revisions.branches().await?, revisions, tags, had_memory })
    }

    /// Returns the commit that a reference means. As on GitHub, a tag hides a branch of the same name.
    pub(super) fn target_of(&self, reference: &str) -> Option<(CommitId, ReferenceKind)> {
        let tags = &self.revisions.tags;
        if let Ok(pin) = reference.parse::<CommitId>() {
            let peeled = tags.iter().find(|tag| tag.object == pin.as_str()).and_then(|tag| tag.commit.parse().ok());
            return Some((peeled.unwrap_or(pin), ReferenceKind::Commit));
        }
        let tag = tags.iter().find(|tag| tag.name == reference.strip_prefix("refs/tags/").unwrap_or(reference));
        let branch = self.branches.get(reference.strip_prefix("refs/heads/").unwrap_or(reference));
        let (id, kind) = tag.map(|tag| (&tag.commit, ReferenceKind::Tag)).or(branch.map(|id| (id, ReferenceKind::Branch)))?;
        Some((id.parse().ok()?, kind))
    }

    pub(super) fn is_branch_tip(&self, commit: &CommitId) -> bool {
        self.branches.values().any(|tip| tip == commit.as_str())
    }

    /// Says what has `commit` in its history. The listing answers that for the tip of a branch, so the history is not fetched then.
    pub(super) async fn reach(&self, commit: &CommitId) -> Result<Reach, InspectError> {
        Ok(if self.is_branch_tip(commit) { Reach::Branch } else { self.revisions.reach(commit.as_str()).await? })
    }

    /// Describes the mirror from which the repository is read, if that may lack a commit or tag only because it is out of date.
    pub(super) fn outdated_mirror(&self) -> Option<String> {
        let address = self.name.repository_url();
        let has_ended = self.inspector.services.git.ends_before(&address, None);
        has_ended.then(|| format!("mirror-ends: the mirror of {address} may end before the release"))
    }

    /// Reads the action at `commit`. Fails with [`InspectError::Action`] if the commit has no such action, or it cannot be read.
    pub(super) async fn read(&self, commit: &CommitId) -> Result<Manifested, InspectError> {
        let unreadable = |reason: String| problem(format!("{}@{commit}", self.name), reason);
        let found = self.revisions.fetched(commit.as_str()).await?;
        let commit = found.ok_or_else(|| unreadable("the git host does not send this commit".to_owned()))?;
        let entries = self.revisions.repository().entries(&commit.id).await?;
        let paths = self.defining_paths();
        let file = paths.iter().find_map(|path| entries.iter().find(|entry| entry.path == *path));
        let file = file.ok_or_else(|| unreadable(format!("the commit has no file {}", paths[0])))?.clone();
        if matches!(file.kind, EntryKind::Link | EntryKind::Submodule) {
            return Err(unreadable(format!("{} is a symbolic link or a submodule, which is not followed", file.path)));
        }
        if file.path.to_ascii_lowercase().ends_with("dockerfile") {
            return Ok(Manifested { commit, entries, file, definition: Definition::default(), blobs: Blobs::new() });
        }
        let content = self.revisions.content(&file.id, CONTENT_BYTES_MAX).await?;
        let content = content.ok_or_else(|| unreadable(format!("{} is too large, or the mirror lacks its content", file.path)))?;
        let definition = if self.name.is_workflow() { read_workflow(&content) } else { read_manifest(&content) };
        if definition.runs.is_none() && !self.name.is_workflow() {
            let faults: Vec<_> = definition.faults.iter().map(|fault| fault.reason.as_str()).collect();
            return Err(unreadable(format!("{} cannot be read: {}", file.path, faults.join("; "))));
        }
        let blobs = Blobs::from([(file.id.clone(), Some(content))]);
        Ok(Manifested { commit, entries, file, definition, blobs })
    }

    /// Finds the files that an action runs, and fetches only the contents that the rules ask for.
    pub(super) async fn code(&self, action: &Manifested, previous: Option<&ActionCode>) -> Result<ActionCode, InspectError> {
        let mut blobs = action.blobs.clone();
        loop {
            let wanted = match ActionCode::of(action.committed().after(previous), &blobs) {
                Ok(code) => return Ok(code),
                Err(wanted) => wanted,
            };
            let ids: Vec<_> = wanted.iter().map(String::as_str).collect();
            let contents = self.revisions.contents(&ids, CONTENT_BYTES_MAX).await?;
            blobs.extend(wanted.into_iter().zip(contents));
        }
    }

    /// Lists the paths at which the runner looks for the action, in its order.
    fn defining_paths(&self) -> Vec<String> {
        let path = self.name.path();
        if self.name.is_workflow() {
            return vec![path.to_owned()];
        }
        let names = MANIFEST_NAMES.into_iter().chain(["Dockerfile", "dockerfile"]);
        names.map(|name| if path.is_empty() { name.to_owned() } else { format!("{path}/{name}") }).collect()
    }
}

impl Manifested {
    pub(super) fn committed(&self) -> CommittedAction<'_> {
        CommittedAction::new(&self.entries, &self.file, &self.definition)
    }
}

/// Compares the listed tags with the remembered ones, and stores the result. Also returns whether there was a memory.
async fn observe(inspector: &Inspector, name: &ActionName, revisions: &Revisions) -> Result<(Tags, bool), InspectError> {
    let usable = revisions.tags.iter().filter(|tag| name.release(&tag.name).is_ok());
    let current = KnownTags::of(usable.filter_map(|tag| Some((tag.name.clone(), tag.commit.parse().ok()?))));
    let memory = inspector.tag_memory(&name.package());
    loop {
        let known = memory.read().map_err(InspectError::disk("reading the remembered tags"))?;
        let is_known = known.is_some();
        let mut tags = Tags::observe(current.clone(), known.clone().unwrap_or_default()).map_err(|error| problem(name, error))?;
        for moved in tags.moves_without_releases() {
            let from = moved.from.as_ref().map_or("", CommitId::as_str);
            if revisions.reach(moved.to.as_str()).await? == Reach::Branch && revisions.descends(moved.to.as_str(), from).await? {
                tags.permit(&moved);
            }
        }
        if !inspector.remembers {
            return Ok((tags, is_known));
        }
        if let Some(known) = &known {
            advances::note(&inspector.services.cache, name, known, tags.remembered()).map_err(InspectError::disk("noting a moved tag"))?;
        }
        let memory = memory.clone();
        let remembered = tags.remembered().clone();
        let stored = tokio::task::spawn_blocking(move || memory.update(known.as_ref(), &remembered)).await;
        if stored.map_err(std::io::Error::other).flatten().map_err(InspectError::disk("remembering the tags"))? {
            return Ok((tags, is_known));
        }
    }
}

/// Tells a repository that is missing from one that this machine's settings hide, and from an outage.
fn unopened(name: &ActionName, error: ResolveError) -> InspectError {
    match error {
        ResolveError::Missing(misses) if misses.0.iter().any(Miss::lacks_mirror) => InspectError::Hidden(misses.to_string()),
        ResolveError::Missing(misses) => problem(name, misses),
        other => other.into(),
    }
}
