//! Writes the files of a commit to a directory. Only rebuilds need this, so the module is compiled only on Linux.

use std::ffi::OsStr;
use std::path::Path;

use super::command::{Call, words};
use super::filters::WINDOWS;
use super::{GitError, Repository, fits};
use crate::tree;

impl Repository {
    /// Writes the files of `commit` into the empty directory `into`.
    ///
    /// Files whose blobs are missing from the repository are skipped, and submodules are left empty. Unlike `git archive`, this ignores
    /// the `export-ignore` and `export-subst` attributes.
    ///
    /// Fails if the files total more than `bytes_left` bytes. Otherwise returns `bytes_left` minus their size.
    pub async fn export(&self, commit: &str, into: &Path, bytes_left: u64) -> Result<u64, GitError> {
        self.export_with(&[], commit, into, bytes_left).await
    }

    /// Writes the files of `commit` like [`Self::export`], but with CRLF line endings, as git on Windows would check them out.
    pub async fn export_with_crlf(&self, commit: &str, into: &Path, bytes_left: u64) -> Result<u64, GitError> {
        self.export_with(&WINDOWS, commit, into, bytes_left).await
    }

    async fn export_with(&self, settings: &[&str], commit: &str, into: &Path, bytes_left: u64) -> Result<u64, GitError> {
        let listing = self.git(&["ls-tree", "-r", "-l", "-z", "--full-tree", "--end-of-options", commit]).await?;
        let bytes_left = bytes_left.checked_sub(fits::listing(&listing)?).ok_or_else(fits::too_many_bytes)?;
        let scratch = tempfile::tempdir().map_err(|source| GitError::Run { command: "read-tree".to_owned(), source })?;
        let index = scratch.path().join("index");
        let envs = [("GIT_INDEX_FILE", index.as_os_str())];
        Call::new(&words(&["read-tree", commit])).within(&self.git_dir).envs(&envs).text().await?;
        let missing = left_out(&listing);
        if !missing.is_empty() {
            let args = words(&["update-index", "-z", "--index-info"]);
            Call::new(&args).within(&self.git_dir).envs(&envs).input(missing.as_bytes()).text().await?;
        }
        let checkout = ["--work-tree".as_ref(), into.as_os_str(), OsStr::new("checkout-index"), "--all".as_ref(), "--quiet".as_ref()];
        Call::new(&[&words(settings)[..], &checkout].concat()).within(&self.git_dir).envs(&envs).text().await?;
        tree::reset_modes(into).map_err(|source| GitError::Run { command: "checkout-index".to_owned(), source })?;
        Ok(bytes_left)
    }
}

/// Builds the `git update-index` input that removes the entries whose blobs are missing from the repository.
///
/// For a missing blob, `git ls-tree -l` prints `BAD` instead of a size.
fn left_out(listing: &str) -> String {
    let entry = |entry: &str| {
        let (fields, path) = entry.split_once('\t')?;
        let is_missing = fields.split_whitespace().nth(3) == Some("BAD");
        is_missing.then(|| format!("0 {}\t{path}\0", "0".repeat(40)))
    };
    listing.split_terminator('\0').filter_map(entry).collect()
}
