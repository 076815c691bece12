//! Resolves the local directories that manifests name, as members of a workspace or as dependencies.

use std::io;
use std::path::{Component, Path, PathBuf};

use quorate_lockfile::project::{Item, Refusal};

use crate::exclusion::matcher;
use crate::read::is_missing;

/// The most manifests that are followed for one project. Symbolic links can give a few directories any number of paths.
pub(crate) const MANIFESTS_MAX: usize = 5_000;

/// Returns the item for a manifest that leads to more than [`MANIFESTS_MAX`] others. Nobody can accept it, because no digest covers them.
pub(crate) fn too_many(manifest: &Path) -> Item {
    let reason = format!("it leads to more than {MANIFESTS_MAX} local packages, which is too many to compare: scan only its lock file");
    Item::unread(manifest, Some(1), reason)
}

/// Returns whether a file is missing or outside of the repository, where no change can edit it.
pub(crate) fn is_absent(content: &io::Result<Vec<u8>>) -> bool {
    content.as_ref().is_err_and(|error| is_missing(error) || Refusal::of(error).is_some())
}

/// Returns a directory that the manifest at `path` names. Like the clients, it removes `..` without following links.
///
/// The result still begins with `project`, because an earlier revision is read relative to the searched directory.
pub(crate) fn beside(project: &Path, path: &Path, directory: &str) -> PathBuf {
    project.join(without_dots(&path.strip_prefix(project).unwrap_or(path).with_file_name("").join(directory.replace('\\', "/"))))
}

/// Removes `.` from a path, and each `..` together with the directory before it.
pub(crate) fn without_dots(path: &Path) -> PathBuf {
    let mut inner = PathBuf::new();
    for part in path.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir if inner.file_name().is_some() => _ = inner.pop(),
            _ => inner.push(part),
        }
    }
    inner
}

/// Returns those of the `others` whose directories match the `patterns` of a manifest.
pub(crate) fn matching<'p, 't>(
    manifest: &Path,
    patterns: impl Iterator<Item = &'t str>,
    others: impl Iterator<Item = &'p Path>,
) -> Vec<&'p Path> {
    let patterns: Vec<_> = patterns.map(anchored).collect();
    let Some(patterns) = matcher(Path::new(""), &patterns).ok().filter(|patterns| !patterns.is_empty()) else { return Vec::new() };
    let directory_of = |other: &'p Path| other.strip_prefix(manifest.parent()?).ok()?.parent();
    others.filter(|other| directory_of(other).is_some_and(|inner| patterns.matched(inner, true).is_ignore())).collect()
}

/// Converts a pattern such as `./packages/*` or `!packages/old` into a line of a `.gitignore` file that matches the same directories.
fn anchored(pattern: &str) -> String {
    let (negation, pattern) = pattern.strip_prefix('!').map_or(("", pattern), |rest| ("!", rest));
    let mut parts = Vec::new();
    for part in pattern.split(['/', '\\']) {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => _ = parts.pop(),
            _ => parts.push(part),
        }
    }
    format!("{negation}/{}", parts.join("/"))
}
