//! Queries a project's own history, i.e. the commits on its branches and tags. The queries need commits and trees, but no blobs.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Commit, GitError, Repository, or_nothing};

/// Revision arguments that select the project's own branches and tags.
///
/// Pull request and merge request refs are excluded, because a clone may contain them and anyone can create them.
pub const OWN: [&str; 7] = [
    "--branches",
    "--tags",
    "--exclude=*/pr/[0-9]*",
    "--exclude=*/pull/[0-9]*",
    "--exclude=pull/[0-9]*",
    "--exclude=*/merge-requests/[0-9]*",
    "--remotes",
];
/// The most commits of branches, merged into one history, among which the nearest is chosen.
const BRANCH_POINTS_MAX: usize = 200;

/// A commit that has changed files.
pub(crate) struct Change {
    pub(crate) commit: String,
    /// The commit time, in Unix seconds.
    pub(crate) committed_at: i64,
    /// The IDs of the files before and after the commit.
    pub(crate) blobs: Vec<String>,
}

impl Repository {
    /// Returns the author, committer and subject of up to 20,000 commits, starting at `commit` and going back, one line per commit.
    pub(crate) async fn people_and_subjects(&self, commit: &str) -> Result<String, GitError> {
        self.git(&["log", "--max-count=20000", "--format=%an %ae %cn %ce %s", commit, "--"]).await
    }

    /// Returns whether the history of `tips` contains `commit`, or a commit with the same tree, as a squash or rebase can produce.
    pub async fn contains(&self, tips: &[&str], commit: &Commit) -> Result<bool, GitError> {
        if tips.is_empty() {
            return Ok(false);
        }
        if self.reaches(tips, &commit.id).await? {
            return Ok(true);
        }
        let trees = self.git(&[&["log", "--format=%T"], tips, &["--"]].concat()).await?;
        Ok(trees.lines().any(|tree| tree == commit.tree))
    }

    /// Returns whether the history of `tips` contains exactly the commit `id`.
    pub(crate) async fn reaches(&self, tips: &[&str], id: &str) -> Result<bool, GitError> {
        Ok(self.git(&[&["rev-list", "--max-count=1", id, "--not"], tips, &["--"]].concat()).await?.is_empty())
    }

    /// Returns the nearest ancestor of the commit `id` that is on a branch. Returns `None` if it has none, or is itself on a branch.
    pub(crate) async fn branch_point(&self, id: &str) -> Result<Option<String>, GitError> {
        let branches: Vec<_> = OWN.into_iter().filter(|option| *option != "--tags").collect();
        let outside = self.git(&[&["rev-list", "--boundary", id, "--not"], &branches[..], &["--"]].concat()).await?;
        let points: Vec<_> = outside.lines().filter_map(|line| line.strip_prefix('-')).take(BRANCH_POINTS_MAX).collect();
        if points.is_empty() {
            return Ok(None);
        }
        let nearest = self.git(&[&["rev-list", "--date-order", "--max-count=1"], &points[..], &["--"]].concat()).await?;
        Ok(nearest.lines().next().map(str::to_owned))
    }

    /// Returns the names of the tags that point to the commit `id` or to one of its ancestors.
    pub(crate) async fn tags_in_history(&self, id: &str) -> Result<BTreeSet<String>, GitError> {
        let names = self.git(&["for-each-ref", "--format=%(refname:lstrip=2)", &format!("--merged={id}"), "refs/tags"]).await?;
        Ok(names.lines().map(str::to_owned).collect())
    }

    /// Lists every blob in the project's own history, including blobs that have not been fetched. Each line is `~` and a blob ID.
    pub async fn own_blobs(&self) -> Result<String, GitError> {
        self.git(&[&["rev-list", "--objects", "--quiet", "--filter=blob:none", "--filter-print-omitted"][..], &OWN].concat()).await
    }

    /// Returns the IDs of the old and new blobs of every change that `git log` selects with `args`.
    pub async fn changed_blobs(&self, args: &[&str], limit: Duration) -> Result<BTreeSet<String>, GitError> {
        Ok(self.changes(args, limit).await?.into_iter().flat_map(|change| change.blobs).collect())
    }

    /// Returns the commits that `git log` selects with `args`, in its order, without those that change no file.
    pub(crate) async fn changes(&self, args: &[&str], limit: Duration) -> Result<Vec<Change>, GitError> {
        let all = [&["log", "--raw", "-c", "--no-abbrev", "--no-renames", "--format=%x00%H %ct"], args].concat();
        Ok(self.search(&all, "", limit).await?.split('\0').filter_map(change).collect())
    }

    /// Reads a commit's metadata. Returns `None` if `revision` does not resolve to a commit.
    pub async fn find_commit(&self, revision: &str) -> Result<Option<Commit>, GitError> {
        or_nothing(self.commit(revision).await.map(Some))
    }
}

/// Parses one commit of `git log --raw --format='%H %ct'`. Returns `None` if it changes no file.
fn change(text: &str) -> Option<Change> {
    let mut lines = text.lines();
    let (commit, time) = lines.next()?.split_once(' ')?;
    // Each line is `:mode mode object object status<TAB>path`, with more columns for a merge. Mode 160000 is a submodule.
    let records = lines.filter_map(|line| Some(line.split_once('\t')?.0.trim_start_matches(':').split(' ')));
    let fields = records.filter(|fields| fields.clone().all(|field| field != "160000")).flatten();
    let blobs = fields.filter(|field| field.len() >= 40 && field.bytes().any(|digit| digit != b'0')).map(str::to_owned).collect();
    Some(Change { commit: commit.to_owned(), committed_at: time.parse().ok()?, blobs }).filter(|change| !change.blobs.is_empty())
}
