//! Finds the files that belong to a Go workspace.

use std::io;
use std::path::{Component, Path, PathBuf};

use quorate_lockfile::project::{self, Open, Refusal};

pub(crate) const NAME: &str = "go.work";
pub(crate) const SUMS: &str = "go.work.sum";

/// The sums of a `go.work`, and the `go.mod` and `go.sum` of its members. Empty for any other file.
pub(crate) fn files(path: &Path, open: Open<'_>) -> Vec<PathBuf> {
    let sums = path.ends_with(NAME).then(|| path.with_file_name(SUMS)).filter(|sums| exists(sums, open));
    members(path, open).iter().flat_map(|member| of_member(path, member, open)).chain(sums).collect()
}

/// The files of the members that a search below the folder of `go.work` does not reach.
pub(crate) fn files_outside(path: &Path, open: Open<'_>) -> Vec<PathBuf> {
    // A search follows no link, so it would never report a member whose link leads out of the project.
    let is_refused = |member: &Path| open(&path.with_file_name("").join(member)).is_err_and(|error| Refusal::of(&error).is_some());
    let is_outside =
        |member: &&PathBuf| member.has_root() || member.components().any(|part| part == Component::ParentDir) || is_refused(member);
    members(path, open).iter().filter(is_outside).flat_map(|member| of_member(path, member, open)).collect()
}

/// The `go.mod` of each member, from the folder of `go.work`. If that file cannot be read, its own item says so.
fn members(path: &Path, open: Open<'_>) -> Vec<PathBuf> {
    let reading = path.ends_with(NAME).then(|| project::parse(path, &open(path).ok()?).ok()).flatten();
    reading.into_iter().flat_map(|reading| reading.includes).map(|include| include.path.into()).collect()
}

fn of_member(workspace: &Path, member: &Path, open: Open<'_>) -> Vec<PathBuf> {
    let module = workspace.with_file_name("").join(member);
    let sums = Some(module.with_file_name("go.sum")).filter(|sums| exists(sums, open));
    [module].into_iter().chain(sums).collect()
}

fn exists(path: &Path, open: Open<'_>) -> bool {
    !open(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}
