//! Finds and opens the dependency files that people name, and those of their folders.
//!
//! In scope: the search, the limit on a file's size, the `boundary` of a project, that every file which is found ends as items, the
//! `changes` since a git revision, and what the project's git history says about a file.
//! Out of scope: the formats, which are those of [`quorate_lockfile`].
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod actions;
mod beyond;
mod boundary;
mod builds;
mod cargo;
mod changes;
mod checkout;
mod coverage;
mod directories;
mod earlier;
mod exclusion;
mod git;
mod history;
mod ignored;
mod linked;
mod locks;
mod manifest;
mod names;
mod outdated;
mod read;
mod removals;
mod review;
mod scopes;
mod search;
pub mod settings;
mod sparse;
mod tracked;
mod unlocked;
mod unpinned;
mod vendored;
mod workspace;

use std::io;
use std::path::{Path, PathBuf};

use quorate_lockfile::project::{self, Item, Open, Project, ProjectError, Refusal};
use quorate_lockfile::{Format, Reading, Source, patches};
use quorate_proto::Digest;

use actions::{ActionFile, ActionSource};
use boundary::Boundary;
pub use boundary::check_named;
pub use cargo::CargoChange;
pub use changes::{Changes, EarlierVersions, changes};
pub use exclusion::Exclusion;
pub use git::GitError;
pub use history::{check_revision, first_pinned, read_at};
pub use search::{Search, SearchError, find};
use sparse::Sparse;
pub use vendored::{Vendored, named_by_file};

const OLD_GO_MOD: &str = "before Go 1.17, go.mod leaves out indirect dependencies, and go.sum is missing or outdated: run `go mod tidy`";

/// A dependency file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct File {
    /// Its path.
    pub path: PathBuf,
    origin: Origin,
    /// It limits this file, unless the user named it, and all files that this one leads to.
    boundary: Boundary,
    /// This is set for a workflow and for the manifest of an action.
    actions: Option<ActionSource>,
    sparse: Sparse,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// The user named it. If it cannot be read, the command fails.
    Named,
    /// It is in a folder that the user named. If it cannot be read, it becomes an item that says so.
    Found,
    /// It has dependencies, but is known not to tell which releases are installed.
    Unreadable(&'static str),
}

/// Why the files of a project could not be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The search failed.
    #[error(transparent)]
    Search(#[from] SearchError),
    /// A file that the user named is of no use.
    #[error(transparent)]
    Project(#[from] ProjectError),
    /// The revision of `--since` cannot be read.
    #[error(transparent)]
    Git(#[from] GitError),
}

/// Reads these files and the dependency files of these folders, or of the current one. `excluded` has patterns of `.gitignore`.
///
/// Go's own release is left out: nobody fetches or rebuilds it as a package.
pub fn project(paths: &[PathBuf], excluded: &[String]) -> Result<Project, Error> {
    Search::new(paths, excluded).project()
}

impl Search<'_> {
    /// Reads the files that the search finds, as [`project`](project()) does.
    pub fn project(self) -> Result<Project, Error> {
        let items = self.find()?.iter().map(File::items).collect::<Result<Vec<_>, _>>()?;
        Ok(items.into_iter().flatten().filter(|item| !item.entry.is_toolchain()).collect())
    }
}

/// Whether a path has the name of a dependency file.
pub fn is_dependency_file(path: &Path) -> bool {
    names::kind(path).is_some()
}

/// Reads a file that the user has named, after a look at its size. It may be anywhere, unless a link leads there out of a repository.
pub fn open(path: &Path) -> io::Result<Vec<u8>> {
    check_named(path)?;
    read::read(path)
}

/// Reads a file that a project leads to, unless it is outside of that project.
///
/// `start` is the file that includes it, or the directory in which it has a fixed name such as `quorate.toml`.
pub fn open_from(start: &Path, path: &Path) -> io::Result<Vec<u8>> {
    Boundary::around(start).open(path)
}

/// Like [`open`], for a file that is read before or besides its items. A pipe can be read only once.
fn open_regular(path: &Path) -> io::Result<Vec<u8>> {
    check_named(path)?;
    read::read_regular(path)
}

impl File {
    fn new(path: PathBuf, origin: Origin, boundary: Boundary) -> Self {
        Self { path, origin, boundary, actions: None, sparse: Sparse::default() }
    }

    /// Returns whether this is a workflow or the manifest of an action. Such a file has [items](Self::items), but no reading.
    pub const fn has_actions(&self) -> bool {
        self.actions.is_some()
    }

    /// What the file itself says. `None` if it is known not to tell which releases are installed.
    pub fn reading(&self) -> Result<Option<Reading>, ProjectError> {
        self.reading_from(&|path| self.open(path))
    }

    /// The packages of the file and of those that it includes, the release of Go that it asks for, and all that was not read.
    pub fn items(&self) -> Result<Vec<Item>, ProjectError> {
        let open = |path: &Path| self.open(path);
        let mut items = self.items_from(&open)?;
        let unread = patches::mark(&self.path, &mut items, &open);
        items.extend(unread);
        Ok(items)
    }

    /// Opens this file, or one that it needs.
    fn open(&self, path: &Path) -> io::Result<Vec<u8>> {
        let opened = if self.origin == Origin::Named && path == self.path { open(path) } else { self.boundary.open(path) };
        self.sparse.or_from_git(path, opened)
    }

    /// Returns the digest by which a reviewer accepts this file, or one that it needs. Line ends do not count, because git converts them.
    fn digest_of(&self, path: &Path) -> Option<Digest> {
        // A pipe can be read only once.
        let content = if path.exists() && !path.is_file() { return None } else { self.open(path) };
        let content = content.or_else(|error| if read::is_missing(&error) { Ok(Vec::new()) } else { Err(error) }).ok()?;
        Some(Digest::of(quorate_lockfile::decode(&content).as_deref().map_or(&content, str::as_bytes)))
    }

    fn reading_from(&self, open: Open<'_>) -> Result<Option<Reading>, ProjectError> {
        if matches!(self.origin, Origin::Unreadable(_)) || self.has_actions() {
            return Ok(None);
        }
        project::parse(&self.path, &self.bytes_from(open)?).map(Some)
    }

    fn bytes_from(&self, open: Open<'_>) -> Result<Vec<u8>, ProjectError> {
        open(&self.path).map_err(|source| ProjectError::Io { path: self.path.clone(), source })
    }

    fn actions_from(&self, source: &ActionSource, open: Open<'_>) -> Result<Vec<Item>, ProjectError> {
        let bytes = self.bytes_from(open)?;
        let is_of_another_tool =
            self.origin == Origin::Found && source.kind == ActionFile::Manifest && !quorate_lockfile::actions::may_be_manifest(&bytes);
        Ok(if is_of_another_tool { Vec::new() } else { source.items(&self.path, bytes, open) })
    }

    fn items_from(&self, open: Open<'_>) -> Result<Vec<Item>, ProjectError> {
        let items = match &self.actions {
            Some(source) => self.actions_from(source, open).map(Some),
            None => self.reading_from(open).and_then(|reading| reading.map(|it| self.items_in(it, open)).transpose()),
        };
        match (items.or_else(|error| error.into_refused().map(|item| Some(vec![item]))), self.origin) {
            (_, Origin::Unreadable(reason)) => {
                let refusal = self.boundary.check(&self.path).err().and_then(|error| Refusal::of(&error));
                Ok(vec![refusal.map_or_else(|| Item::unread(&self.path, Some(1), reason.to_owned()), |refusal| refusal.item(&self.path))])
            }
            (Err(error), Origin::Found) => Ok(vec![Item::unread(&self.path, None, self.reason(&error))]),
            (items, _) => items.map(Option::unwrap_or_default),
        }
    }

    fn items_in(&self, mut reading: Reading, open: Open<'_>) -> Result<Vec<Item>, ProjectError> {
        // The search has found the members, each with its sums.
        if reading.format == Format::GoWork && self.path.ends_with(workspace::NAME) {
            reading.includes.clear();
        }
        let is_go_module = reading.format == Format::GoMod;
        let toolchain = std::mem::take(&mut reading.toolchain);
        let mut items = project::installation(self.path.clone(), reading, open)?;
        scopes::mark(&self.path, &mut items, &self.sparse);
        items.extend(toolchain.into_iter().map(|entry| Item::of(&self.path, entry)));
        Ok(if is_go_module { self.with_sums(items, open) } else { items })
    }

    /// Reconciles the modules of a `go.mod` with the `go.sum` beside it, which alone tells which of them are downloaded.
    ///
    /// A search reads the `go.sum` as a file of its own. If the user names a `go.mod` that is not complete, its `go.sum` is added here.
    fn with_sums(&self, mut items: Vec<Item>, open: Open<'_>) -> Vec<Item> {
        let is_named = self.origin == Origin::Named;
        if self.path.extension().is_none_or(|extension| extension != "mod") {
            return items;
        }
        let text = open(&self.path).ok().and_then(|bytes| quorate_lockfile::decode(&bytes));
        let is_complete = text.is_some_and(|text| quorate_lockfile::go_lists_indirect_modules(&text));
        if is_named && is_complete {
            return items;
        }
        let sums = Self::new(self.path.with_extension("sum"), Origin::Found, self.boundary.clone()).items_from(open).unwrap_or_default();
        let sums: Vec<_> = sums.into_iter().filter(|item| item.entry.unread.is_none() || item.entry.line.is_some()).collect();
        let summed: std::collections::HashSet<_> = sums.iter().filter_map(|item| item.entry.purl.as_ref()).collect();
        items.retain(|item| item.entry.purl.as_ref().is_none_or(|purl| !summed.contains(purl)));
        if !is_complete && items.iter().any(|item| item.entry.source == Some(Source::Registry) && !item.entry.is_toolchain()) {
            items.push(Item::unread(&self.path, Some(1), OLD_GO_MOD.to_owned()));
        }
        items.extend(sums.into_iter().filter(|_| is_named));
        items
    }

    /// Returns another file of the same project.
    fn at(&self, path: &Path) -> Self {
        Self { path: path.to_owned(), origin: Origin::Found, ..self.clone() }
    }

    fn beside(&self, name: &str) -> Self {
        Self::new(self.path.with_file_name(name), Origin::Found, self.boundary.clone())
    }

    fn reason(&self, error: &ProjectError) -> String {
        match error {
            ProjectError::Unreadable { path, source } if *path == self.path => format!("it {source}"),
            ProjectError::Io { path, source } if *path == self.path => source.to_string(),
            ProjectError::Unreadable { source, .. } => format!("{error} {source}"),
            ProjectError::Io { source, .. } => format!("{error}: {source}"),
            other => other.to_string(),
        }
    }
}
