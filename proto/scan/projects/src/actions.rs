//! Recognizes workflows and action manifests, and follows them to the local actions and workflows that they use.

use std::collections::{BTreeSet, VecDeque};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use quorate_lockfile::Entry;
use quorate_lockfile::actions::{self, LOCK_PATH, LockedActions, MANIFEST_NAMES, NESTING_MAX, UseTarget};
use quorate_lockfile::project::{Item, Open, Refusal};

use crate::git::nearest_checkout;
use crate::open_regular;
use crate::read::is_missing;
use crate::search::Root;

/// The most local actions and workflows that one file may lead to.
const LOCAL_FILES_MAX: usize = 1000;

/// The kind of a file that uses actions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ActionFile {
    Workflow,
    Manifest,
}

/// A workflow or manifest, with the search that found it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ActionSource {
    pub(crate) kind: ActionFile,
    /// The path that the user named.
    pub(crate) root: PathBuf,
    /// The patterns of `--exclude`, which also apply to the local actions that the file uses.
    pub(crate) excluded: Vec<String>,
}

/// A file that has been opened but not yet parsed.
struct Pending {
    path: PathBuf,
    kind: ActionFile,
    bytes: Vec<u8>,
    depth: usize,
}

impl ActionFile {
    /// Returns the kind that a file has according to its path.
    pub(crate) fn by_path(path: &Path) -> Option<Self> {
        if !is_yaml(path) {
            None
        } else if workflow_repository(path).is_some() {
            Some(Self::Workflow)
        } else {
            path.file_stem().is_some_and(|stem| stem.eq_ignore_ascii_case("action")).then_some(Self::Manifest)
        }
    }

    /// Returns the kind of a file that the user named. Such a file may be a copy or a template in any directory.
    pub(crate) fn of_named(path: &Path) -> Option<Self> {
        Self::by_path(path).or_else(|| {
            let bytes = is_yaml(path).then(|| open_regular(path))?.ok()?;
            actions::is_workflow(&bytes).then_some(Self::Workflow)
        })
    }

    /// Returns the kind of a file below the directory `root`. GitHub only runs the workflows at the top of a repository, so those in a
    /// subdirectory of a checkout, such as vendored ones, do not count unless the user named that subdirectory.
    pub(crate) fn of_found(path: &Path, root: &Path) -> Option<Self> {
        let is_top = |repository: &Path| {
            let is_in_checkout = || real(root).is_some_and(|root| nearest_checkout(&root).is_some());
            root.starts_with(repository) || repository.join(".git").exists() || !is_in_checkout()
        };
        Self::by_path(path).filter(|_| workflow_repository(path).is_none_or(is_top))
    }
}

impl ActionSource {
    /// Returns what the file at `path` uses, with each local action or workflow replaced by what that uses in turn.
    pub(crate) fn items(&self, path: &Path, bytes: Vec<u8>, open: Open<'_>) -> Vec<Item> {
        let repository = repository_of(path);
        let root = Root::new(&self.root, &self.excluded).ok();
        let mut items = Vec::new();
        let lock_file = repository.join(LOCK_PATH);
        let locked = locked_actions(path, &lock_file, open).unwrap_or_else(|reason| {
            items.push(Item::unread(&lock_file, Some(1), reason));
            LockedActions::default()
        });
        let mut seen = BTreeSet::from([path.to_owned()]);
        let mut pending = VecDeque::from([Pending { path: path.to_owned(), kind: self.kind, bytes, depth: 0 }]);
        while let Some(file) = pending.pop_front() {
            for entry in file.entries(&repository) {
                let Some((kind, candidates)) = local_files(&entry, &repository) else {
                    items.push(entry.locked_by(&locked).map_or_else(|| Item::of(&file.path, entry), |pinned| Item::of(&lock_file, pinned)));
                    continue;
                };
                if candidates.iter().any(|path| seen.contains(path)) {
                    continue;
                }
                let is_excluded = |path: &Path| root.as_ref().is_some_and(|root| root.excludes(path));
                let mut opened = candidates.iter().map(|path| (path, open(path)));
                match opened.find(|(_, bytes)| !bytes.as_ref().is_err_and(is_missing)) {
                    Some((path, _)) if is_excluded(path) => {}
                    None if candidates.iter().any(|path| is_excluded(path)) => {}
                    None => items.push(Item::of(&file.path, entry)),
                    Some((path, Err(error))) => items.push(
                        Refusal::of(&error).map_or_else(|| Item::unread(path, None, error.to_string()), |refusal| refusal.item(path)),
                    ),
                    Some(_) if file.depth == NESTING_MAX || seen.len() > LOCAL_FILES_MAX => {
                        let reason = format!("local actions are followed through at most {NESTING_MAX} levels and {LOCAL_FILES_MAX} files");
                        items.push(Item::unread(&file.path, entry.line, reason));
                    }
                    Some((path, Ok(bytes))) => {
                        seen.insert(path.clone());
                        pending.push_back(Pending { path: path.clone(), kind, bytes, depth: file.depth + 1 });
                    }
                }
            }
        }
        items
    }
}

impl Pending {
    fn entries(&self, repository: &Path) -> Vec<Entry> {
        let definition = match self.kind {
            ActionFile::Workflow => actions::read_workflow(&self.bytes),
            ActionFile::Manifest => actions::read_manifest(&self.bytes),
        };
        let directory = self.path.parent().unwrap_or(&self.path);
        let names = directory.strip_prefix(repository).unwrap_or(directory).iter().filter(|name| *name != ".");
        actions::entries(definition, &names.map(OsStr::to_string_lossy).collect::<Vec<_>>().join("/"))
    }
}

/// Returns the commits that the repository's lock file has for the file at `path`, if that is a workflow.
fn locked_actions(path: &Path, lock_file: &Path, open: Open<'_>) -> Result<LockedActions, String> {
    match workflow_repository(path).map(|_| open(lock_file)) {
        Some(Ok(bytes)) => LockedActions::read(&bytes, &path.file_name().unwrap_or_default().to_string_lossy()),
        Some(Err(error)) if !is_missing(&error) => Err(error.to_string()),
        _ => Ok(LockedActions::default()),
    }
}

/// Returns the files that may define the local action or workflow of an entry. Returns `None` if the entry is not local.
///
/// A path that begins with `..` is a place on the runner, so the repository has no such action. For all others, `open` applies the
/// [boundary](crate::boundary).
fn local_files(entry: &Entry, repository: &Path) -> Option<(ActionFile, Vec<PathBuf>)> {
    // An entry without a line stands for the image of the action that is being read.
    let action = entry.action().filter(|_| entry.line.is_some())?;
    let (UseTarget::Local(relative) | UseTarget::Sibling(relative)) = action.target() else { return None };
    if Path::new(relative).starts_with("..") {
        return None;
    }
    let path = repository.join(relative);
    if matches!(action.target(), UseTarget::Sibling(_)) && is_yaml(&path) {
        return Some((ActionFile::Workflow, vec![path]));
    }
    Some((ActionFile::Manifest, MANIFEST_NAMES.iter().map(|name| path.join(name)).collect()))
}

/// Returns the directory in which the local paths of a file start. It is spelled like `file`, so that reports show short paths.
pub(crate) fn repository_of(file: &Path) -> PathBuf {
    if let Some(repository) = workflow_repository(file) {
        return repository.to_owned();
    }
    let directory = file.parent().unwrap_or(file);
    if let Some(top) = directory.ancestors().find(|directory| directory.join(".git").exists()) {
        return top.to_owned();
    }
    // The path is relative to a subdirectory of the checkout, or there is no checkout.
    let levels = real(directory).and_then(|real| Some(real.strip_prefix(nearest_checkout(&real)?).ok()?.iter().count()));
    let fallback = || directory.ancestors().find(|directory| directory.join(".github").exists()).unwrap_or(directory).to_owned();
    levels.map_or_else(fallback, |levels| directory.iter().chain(std::iter::repeat_n(OsStr::new(".."), levels)).collect())
}

/// Returns the directory that contains `.github/workflows`, if `file` is directly in there.
fn workflow_repository(file: &Path) -> Option<&Path> {
    file.parent().filter(|directory| directory.ends_with(".github/workflows"))?.parent()?.parent()
}

fn real(directory: &Path) -> Option<PathBuf> {
    Path::new(".").join(directory).canonicalize().ok()
}

fn is_yaml(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("yml") || extension.eq_ignore_ascii_case("yaml"))
}
