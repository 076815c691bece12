//! Answers questions about a project's own history: its branches and tags. Needs commits and trees, and no file contents.

use std::collections::BTreeSet;
use std::time::Duration;

use super::command::{Call, words};
use super::{Commit, GitError, Repository};

/// Selects the project's own branches and tags. Copies of forges also have strangers' proposals, under other names.
pub const OWN: [&str; 7] = [
    "--branches",
    "--tags",
    "--exclude=*/pr/[0-9]*",
    "--exclude=*/pull/[0-9]*",
    "--exclude=pull/[0-9]*",
    "--exclude=*/merge-requests/[0-9]*",
    "--remotes",
];

impl Repository {
    /// The people and subjects of a commit and of its 20,000 newest ancestors, a line for each.
    pub(crate) async fn people_and_subjects(&self, commit: &str) -> Result<String, GitError> {
        self.git(&["log", "--max-count=20000", "--format=%an %ae %cn %ce %s", commit, "--"]).await
    }

    /// Whether the history of `tips` has this commit, or one with the same tree, as after a squash or a rebase.
    pub async fn contains(&self, tips: &[&str], commit: &Commit) -> Result<bool, GitError> {
        if tips.is_empty() {
            return Ok(false);
        }
        let outside = self.git(&[&["rev-list", "--max-count=1", &commit.id, "--not"], tips, &["--"]].concat()).await?;
        if outside.is_empty() {
            return Ok(true);
        }
        let trees = self.git(&[&["log", "--format=%T"], tips, &["--"]].concat()).await?;
        Ok(trees.lines().any(|tree| tree == commit.tree))
    }

    /// Lists the file contents of the project's own history, whether this copy has them or not. Each line is `~` and an object name.
    pub async fn own_blobs(&self) -> Result<String, GitError> {
        self.git(&[&["rev-list", "--objects", "--quiet", "--filter=blob:none", "--filter-print-omitted"][..], &OWN].concat()).await
    }

    /// Lists the file contents before and after each change that `git log` selects with these arguments.
    pub async fn changed_blobs(&self, args: &[&str], limit: Duration) -> Result<BTreeSet<String>, GitError> {
        let all = [&["log", "--raw", "-c", "--no-abbrev", "--no-renames", "--format="], args].concat();
        let text = Call::new(&words(&all)).within(&self.git_dir).limit(limit).text().await?;
        // `:mode mode object object status<TAB>path`, with more columns for a merge. 160000 is the mode of a submodule.
        let records = text.lines().filter_map(|line| Some(line.split_once('\t')?.0.trim_start_matches(':').split(' ')));
        let fields = records.filter(|fields| fields.clone().all(|field| field != "160000")).flatten();
        Ok(fields.filter(|field| field.len() >= 40 && field.bytes().any(|digit| digit != b'0')).map(str::to_owned).collect())
    }

    /// Reads a commit's metadata. Returns `None` if the revision leads to no commit.
    pub async fn find_commit(&self, revision: &str) -> Result<Option<Commit>, GitError> {
        match self.commit(revision).await {
            Err(error) if !error.is_temporary() => Ok(None),
            commit => commit.map(Some),
        }
    }
}
