//! Applies a commit's `.gitattributes` to some of its files, without writing any of the commit's file names to disk.

use std::collections::BTreeMap;
use std::ffi::OsStr;

use quorate_proto::Digest;
use quorate_registries::cache::digest_of_file;

use super::command::{Call, words};
use super::{GitError, Repository, fits};

impl Repository {
    /// Returns the SHA-256 that each file in `paths` would have after a checkout, keyed by path.
    ///
    /// Attributes such as `eol` and `ident` can make a checked-out file differ from its blob. Git writes the contents to temporary
    /// files whose names it chooses itself. The repository must have the blobs of `paths` and of the commit's `.gitattributes` files.
    pub(crate) async fn checked_out_digests(&self, commit: &str, paths: &[&str]) -> Result<BTreeMap<String, Digest>, GitError> {
        let failed = |source| GitError::Run { command: "checkout-index".to_owned(), source };
        fits::listing(&self.git(&["ls-tree", "-r", "-l", "-z", "--full-tree", "--end-of-options", commit]).await?)?;
        let scratch = tempfile::tempdir().map_err(failed)?;
        let index = scratch.path().join("index");
        let work_tree = scratch.path().join("files");
        std::fs::create_dir(&work_tree).map_err(failed)?;
        let envs = [("GIT_INDEX_FILE", index.as_os_str())];
        Call::new(&words(&["read-tree", commit])).within(&self.git_dir).envs(&envs).text().await?;

        let place = [OsStr::new("-C"), work_tree.as_os_str(), OsStr::new("--work-tree"), work_tree.as_os_str()];
        let args = [&place[..], &words(&["checkout-index", "--temp", "-z", "--stdin"])].concat();
        let input = paths.join("\0");
        let written = Call::new(&args).within(&self.git_dir).envs(&envs).input(input.as_bytes()).text().await?;

        let mut digests = BTreeMap::new();
        for (temporary, path) in written.split_terminator('\0').filter_map(|line| line.split_once('\t')) {
            let (digest, _) = digest_of_file(&work_tree.join(temporary)).map_err(failed)?;
            digests.insert(path.to_owned(), digest);
        }
        Ok(digests)
    }
}
