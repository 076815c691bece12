//! Searches folders for dependency files. Implements `docs/spec/cli.md`, section "Files and folders".

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use ignore::WalkBuilder;
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use quorate_lockfile::project::NAMES;

use crate::names::{Family, Kind, is_no_project, kind};
use crate::{File, Origin, open_regular};

const FOREIGN: &str = "files of this format cannot be read: audit a bill of materials in its place, and pass --exclude";
const NO_LOCK: &str = "it has dependencies, but no lock file pins them: make one, or pass --exclude";

/// Why a folder could not be searched.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// A folder has no file with a known name.
    #[error("{} has no lock file: name one", if .0 == Path::new(".") { "this folder".to_owned() } else { format!("`{}`", .0.display()) })]
    NoFile(PathBuf),
    /// A pattern is not valid.
    #[error("a pattern of --exclude is not valid")]
    Pattern(#[source] ignore::Error),
}

/// The files among `paths`, and the dependency files at any depth of the folders among them. Without paths, those of the current folder.
pub fn find(paths: &[PathBuf], excluded: &[String]) -> Result<Vec<File>, SearchError> {
    let here = [PathBuf::from(".")];
    let (mut files, roots) = (Vec::new(), if paths.is_empty() { &here } else { paths });
    for path in roots {
        if !path.is_dir() {
            files.push(File { path: path.clone(), origin: Origin::Named });
            continue;
        }
        let mut patterns = GitignoreBuilder::new(path);
        excluded.iter().try_for_each(|pattern| patterns.add_line(None, pattern).map(drop)).map_err(SearchError::Pattern)?;
        let patterns = patterns.build().map_err(SearchError::Pattern)?;
        let mut found = walk(path, patterns.clone());
        // Libraries keep their own lock file out of git, and it is still the one that is meant.
        let usual = NAMES.iter().map(|name| path.join(name)).filter(|path| path.exists() && !patterns.matched(path, false).is_ignore());
        found.extend(usual.filter(|_| paths.is_empty()));
        files.extend(sorted_out(&found));
    }
    if files.is_empty() { Err(SearchError::NoFile(roots[0].clone())) } else { Ok(files) }
}

/// The dependency files below a folder, and the folders that could not be listed.
fn walk(folder: &Path, excluded: Gitignore) -> BTreeSet<PathBuf> {
    let mut builder = WalkBuilder::new(folder);
    // Only the project's own rules count, so that every machine reads the same files.
    builder.standard_filters(false).git_ignore(true).require_git(false).filter_entry(move |entry| {
        let is_folder = entry.file_type().is_some_and(|kind| kind.is_dir());
        let is_left_out = excluded.matched(entry.path(), is_folder).is_ignore() || (is_folder && is_no_project(entry.path()));
        !is_left_out
    });
    let found = builder.build().filter_map(|entry| match entry {
        Ok(entry) => (kind(entry.path()).is_some() && !entry.path().is_dir()).then(|| entry.into_path()),
        Err(error) => Some(path_of(&error).unwrap_or(folder).to_owned()),
    });
    found.collect()
}

fn path_of(error: &ignore::Error) -> Option<&Path> {
    match error {
        ignore::Error::WithPath { path, .. } => Some(path),
        ignore::Error::WithDepth { err, .. } => path_of(err),
        _ => None,
    }
}

/// Leaves out the manifests that a lock file stands for.
fn sorted_out(paths: &BTreeSet<PathBuf>) -> Vec<File> {
    let mut locked: BTreeSet<(Family, &Path)> = BTreeSet::new();
    for path in paths {
        let Some(Kind::Lock(Some(family))) = kind(path) else { continue };
        // `requirements/base.txt` and `gradle/dependency-locks/compile.lockfile` belong to a folder above.
        let is_own = |folder: &&Path| !["requirements", "gradle", "dependency-locks"].iter().any(|name| folder.ends_with(name));
        locked.extend(path.ancestors().skip(1).find(is_own).map(|folder| (family, folder)));
    }
    let origin = |path: &PathBuf| match kind(path) {
        Some(Kind::Manifest(family, _)) if path.ancestors().any(|folder| locked.contains(&(family, folder))) => None,
        Some(Kind::Manifest(_, marks)) => has_dependencies(path, marks).then_some(Origin::Unreadable(NO_LOCK)),
        Some(Kind::Foreign) => Some(Origin::Unreadable(FOREIGN)),
        Some(Kind::Lock(_)) => Some(Origin::Found),
        None => Some(Origin::Unreadable("the folder cannot be listed")),
    };
    paths.iter().filter_map(|path| Some(File { origin: origin(path)?, path: path.clone() })).collect()
}

fn has_dependencies(manifest: &Path, marks: &[&str]) -> bool {
    let text = open_regular(manifest).ok().and_then(|bytes| quorate_lockfile::decode(&bytes));
    text.map(|text| text.replace(char::is_whitespace, "")).is_none_or(|text| marks.iter().any(|mark| text.contains(mark)))
}
