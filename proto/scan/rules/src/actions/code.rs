//! Finds the files that an action runs, and says which of them nobody can check by reading the commit. SPEC action-comparison.
//!
//! The names in the commit's tree decide as much as possible, so that a bundle need not be downloaded. [`ActionCode::of`] asks for the
//! contents that it needs, and the caller fetches them and asks again.

mod kinds;
mod output;
#[cfg(test)]
mod tests;
mod trace;
mod tree;

use std::collections::{BTreeMap, BTreeSet};

use quorate_lockfile::actions::{Definition, Runs};
use quorate_proto::Digest;
use quorate_proto::account::{Change, Effect, Origins};

use crate::git::Entry;
use crate::report::CHANGES_MAX;
pub use output::BranchChanges;
use trace::Trace;

/// The size of the largest file whose content the rules need, in bytes.
pub const CONTENT_BYTES_MAX: u64 = 16 << 20;

/// The contents of files by their blob IDs. `None` marks a blob that the repository lacks, or that is too large.
pub type Blobs = BTreeMap<String, Option<Vec<u8>>>;

/// How the runner starts an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ActionKind {
    /// Node.js runs committed files.
    JavaScript,
    /// The action is a list of steps.
    Composite,
    /// The action runs a container image.
    Image,
    /// The action names code that is part of the runner.
    Plugin,
    /// A reusable workflow.
    Workflow,
}

/// An action as its commit has it.
#[derive(Clone, Copy, Debug)]
pub struct CommittedAction<'a> {
    entries: &'a [Entry],
    file: &'a Entry,
    definition: &'a Definition,
    previous: Option<&'a ActionCode>,
}

/// The files that an action runs. Paths are relative to the root of the repository.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ActionCode {
    /// How the runner starts the action.
    pub kind: ActionKind,
    /// The files that `runs.main`, `runs.pre` and `runs.post` name.
    pub entry_points: Vec<String>,
    /// Every file that runs or may be loaded. A rebuild must reproduce all of them.
    pub runs: Vec<Entry>,
    /// The files of `runs` that a build has generated, or may have. A rebuild deletes them first.
    pub generated: Vec<Entry>,
    /// What is unchecked for a reason that no rebuild can remove.
    pub doubts: Vec<Doubt>,
}

/// A file that leads to code which neither the commit nor a rebuild can confirm.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Doubt {
    /// The file's path.
    pub path: String,
    /// What is wrong with the file, as a clause such as "it is a symbolic link".
    pub reason: &'static str,
    /// The file's blob ID.
    blob: String,
}

impl<'a> CommittedAction<'a> {
    /// Describes the action that `file` defines. `entries` is the whole tree, and `definition` is the parsed content of `file`.
    pub fn new(entries: &'a [Entry], file: &'a Entry, definition: &'a Definition) -> Self {
        Self { entries, file, definition, previous: None }
    }

    /// Adds what the previous release ran. An attacker can remove every sign of a build from the new commit, but not from that release.
    #[must_use]
    pub fn after(self, previous: Option<&'a ActionCode>) -> Self {
        Self { previous, ..self }
    }

    /// Returns how the runner starts the action.
    pub fn kind(self) -> ActionKind {
        match self.definition.runs {
            Some(Runs::Node { .. }) => ActionKind::JavaScript,
            Some(Runs::Composite) => ActionKind::Composite,
            Some(Runs::Plugin(_)) => ActionKind::Plugin,
            None if self.file.path.starts_with(".github/workflows/") => ActionKind::Workflow,
            // Without a manifest, the runner builds the `Dockerfile` in the action's directory.
            _ => ActionKind::Image,
        }
    }
}

impl ActionCode {
    /// Finds the files that an action runs. Fails with the IDs of the blobs that must be added to `blobs` first.
    pub fn of(action: CommittedAction<'_>, blobs: &Blobs) -> Result<Self, BTreeSet<String>> {
        Trace::new(action, blobs).run()
    }

    /// Returns whether the commit shows everything that the action runs, apart from the other actions that it uses.
    pub fn is_checked(&self) -> bool {
        self.generated.is_empty() && self.doubts.is_empty()
    }

    /// Returns whether a rebuild could check what the commit does not show.
    pub fn can_be_rebuilt(&self) -> bool {
        !self.generated.is_empty() && self.doubts.is_empty()
    }

    /// Lists the unchecked files by path, each with its blob ID.
    pub fn unchecked(&self) -> BTreeMap<&str, &str> {
        let generated = self.generated.iter().map(|file| (file.path.as_str(), file.id.as_str()));
        generated.chain(self.doubts.iter().map(|doubt| (doubt.path.as_str(), doubt.blob.as_str()))).collect()
    }

    /// Lists the unchecked files for the report of a source comparison.
    pub fn changes(&self) -> Vec<Change> {
        let unchecked = self.unchecked().into_iter().take(CHANGES_MAX);
        unchecked
            .map(|(path, id)| Change { effect: Effect::Generated, member: path.to_owned(), field: None, published: file_digest(id) })
            .collect()
    }

    /// Counts the checked and the unchecked files.
    pub fn origins(&self) -> Origins {
        let unchecked = self.unchecked();
        let checked = self.runs.iter().filter(|file| !unchecked.contains_key(file.path.as_str())).count();
        let [source, unexplained] = [checked, unchecked.len()].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
        Origins { source, unexplained, ..Origins::default() }
    }
}

/// Returns the digest that stands for a file of an action in signed results. It follows from the blob ID, so it needs no content.
pub fn file_digest(blob_id: &str) -> Digest {
    Digest::of(format!("blob {blob_id}").as_bytes())
}
