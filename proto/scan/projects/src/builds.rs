//! Finds the changed files from which a Python package's build may compute its requirements.
//!
//! A build is a program, so the scan cannot know what it reads. Every file of a local dependency counts. A project's own directory has all
//! of its work, so there and outside of the package only the data files count that the build seems to name.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_lockfile::decode;

use crate::File;
use crate::git::GitError;
use crate::manifest::{mentions, parse};
use crate::names::{Family, Kind, kind};
use crate::review::States;
use crate::sparse::absolute;
use crate::tracked::Tracked;

const SCRIPTS: [&str; 4] = ["setup.py", "setup.cfg", "hatch_build.py", "pdm_build.py"];
/// The extensions of code and documentation, which builds name for the package's version and description.
const NOT_DATA: [&str; 3] = ["py", "md", "rst"];

/// Returns the changed inputs of the build beside `manifest`, by their paths from the top of the checkout.
///
/// `locks` are the lock files of the project that installs the package. They do not count, because the scan checks their packages.
pub(crate) fn changed_inputs(manifest: &File, locks: &[PathBuf], states: States<'_>) -> Result<Vec<(PathBuf, File)>, GitError> {
    let directory = absolute(&manifest.path).unwrap_or_default().with_file_name("");
    let locks: Vec<_> = locks.iter().filter_map(|lock| absolute(lock)).collect();
    let is_dependency = locks.iter().all(|lock| !lock.starts_with(&directory));
    let read = |name: &str| manifest.open(&directory.join(name)).ok();
    let pyproject = directory.join("pyproject.toml");
    let top = states.folder.top();
    let [settings, earlier] =
        [manifest.open(&pyproject), top.open(&pyproject)].map(|bytes| Some(parse(&pyproject, &bytes.ok()?)?.build_settings()));
    let has_other_settings = settings != earlier;
    let text: String = SCRIPTS.iter().filter_map(|name| decode(&read(name)?)).chain(settings).collect();
    let is_input = |path: &PathBuf| {
        let is_of_build = SCRIPTS.iter().any(|name| *path == directory.join(name)) || (has_other_settings && *path == pyproject);
        !locks.contains(path) && (is_of_build || (is_dependency && path.starts_with(&directory)) || is_named(path, &directory, &text))
    };
    let mut paths: BTreeSet<_> = top.all_files()?.into_iter().collect();
    paths.extend(Tracked::around(&directory)?.files);
    let inputs = paths.into_iter().filter(|path| is_input(path) && !path.is_dir() && !path.ends_with(".quorate-accepted"));
    let changed = inputs.filter(|path| !top.has_same(path, &manifest.open(path)));
    Ok(changed.map(|path| (path.strip_prefix(top.path()).unwrap_or(&path).to_owned(), manifest.at(&path))).collect())
}

/// Returns whether the `text` of the build in `directory` may lead to a data file or to another package's manifest.
///
/// A file's extension is enough, because builds put names together, as in `f"{extra}.txt"`.
fn is_named(path: &Path, directory: &Path, text: &str) -> bool {
    let has_name_of = |path: &Path| path.file_name().is_some_and(|name| mentions(text, &name.to_string_lossy()));
    let mut way = path.ancestors().skip(1).take_while(|above| !directory.starts_with(above)).peekable();
    let is_of_other_package = way.peek().is_some() && kind(path) == Some(Kind::Manifest(Family::Python));
    let is_data = match path.extension().map(std::ffi::OsStr::to_string_lossy) {
        Some(extension) => !NOT_DATA.contains(&&*extension) && text.contains(&format!(".{extension}")),
        None => has_name_of(path),
    };
    (is_data || is_of_other_package) && way.all(has_name_of)
}
