//! Lets a comparison fetch only the files that it reads. It compares all other files by their object IDs.
//!
//! A commit that is found inside [`within`] may lack files, so it must not be read or checked out after that scope has ended.

#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;

use quorate_rules::contents::PackagingRules;
use quorate_rules::contents::file_kinds::file_name;

use super::blobs::Blobs;
use crate::repository::{Entry, GitError, Repository};

/// All files of a commit that has at most this many are fetched at once, because further requests would cost more.
const FEW_FILES_MAX: usize = 200;

tokio::task_local! {
    static CURRENT: OnDemand;
}

struct OnDemand {
    packaging: &'static dyn PackagingRules,
    /// The cached clones that may lack files, by their paths.
    clones: RefCell<BTreeMap<PathBuf, Blobs>>,
}

/// Runs the `comparison` of a package that has these packaging rules.
pub(crate) fn within<F: Future>(packaging: &'static dyn PackagingRules, comparison: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(OnDemand { packaging, clones: RefCell::default() }, comparison)
}

pub(super) fn is_active() -> bool {
    CURRENT.try_with(|_| ()).is_ok()
}

/// Makes the files of `commits` readable. Inside [`within`], this fetches only those that almost every comparison reads.
///
/// The caller must hold the clone's lock.
pub(super) async fn prepare(blobs: &Blobs, commits: &[&str]) -> Result<(), GitError> {
    if !blobs.is_partial() {
        return Ok(());
    }
    let packaging = CURRENT.try_with(|current| {
        current.clones.borrow_mut().insert(blobs.repository.path().to_owned(), blobs.clone());
        current.packaging
    });
    let narrow = |files: &mut Vec<Entry>| {
        if let Ok(packaging) = packaging
            && files.len() > FEW_FILES_MAX
        {
            files.retain(|file| is_usually_read(file, packaging));
        }
    };
    blobs.fetch_files(commits, narrow).await
}

/// Git reads `.gitattributes` and `.gitmodules` by itself, so they must be among these files. The others only save a request.
fn is_usually_read(file: &Entry, packaging: &dyn PackagingRules) -> bool {
    let name = file_name(&file.path);
    name.starts_with(".git") || name == "Makefile" || packaging.is_source_manifest(name)
}

/// Fetches those of the blobs `ids` that [`prepare`] has left out. The caller must not hold the clone's lock.
pub(super) async fn fetch(repository: &Repository, ids: &[&str]) -> Result<(), GitError> {
    let Some(blobs) = clone_at(repository) else { return Ok(()) };
    let _lock = blobs.lock().await?;
    blobs.fetch(ids).await
}

/// Works like [`fetch`] for the files of `commits` that `is_wanted` selects.
pub(super) async fn fetch_files(repository: &Repository, commits: &[&str], is_wanted: impl Fn(&Entry) -> bool) -> Result<(), GitError> {
    let Some(blobs) = clone_at(repository) else { return Ok(()) };
    let _lock = blobs.lock().await?;
    blobs.fetch_files(commits, |files| files.retain(&is_wanted)).await
}

fn clone_at(repository: &Repository) -> Option<Blobs> {
    CURRENT.try_with(|current| current.clones.borrow().get(repository.path()).cloned()).ok()?
}
