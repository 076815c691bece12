//! Runs the git command line on local and remote repositories.
//!
//! [`command`] runs git safely, [`objects`] reads objects in batches, [`remote`] fetches from git hosts, and [`answer`] interprets
//! their error messages.

#[cfg(target_os = "linux")]
pub mod adopt;
pub mod ancestry;
pub mod answer;
pub mod command;
mod damage;
pub(crate) mod exchange;
#[cfg(target_os = "linux")]
mod export;
mod filters;
pub mod history;
pub(crate) mod memo;
pub mod objects;
mod readers;
pub mod remote;
pub mod submodules;
#[cfg(target_os = "linux")]
mod tip;
mod user_config;

use std::path::{Path, PathBuf};

pub use command::GitError;
use command::{Call, words};
use memo::Reading;
pub use objects::{Entry, EntryKind, Logged};

/// A local repository, identified by its git directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repository {
    git_dir: PathBuf,
    /// The only directory whose files are listed, if the rest of the repository is of no interest.
    folder: Option<String>,
}

/// A tag and its commit.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tag {
    /// The name, without `refs/tags/`.
    pub name: String,
    /// The ID of the object that the ref points to: the tag object of an annotated tag, or the commit of a lightweight tag.
    pub object: String,
    /// The ID of the tagged commit. In unusual repositories, this can be another kind of object, such as a tree or a blob.
    pub commit: String,
}

/// The metadata of a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    /// The commit ID.
    pub id: String,
    /// The ID of the commit's tree.
    pub tree: String,
    /// The commit time, in Unix seconds.
    pub committed_at: i64,
}

impl Repository {
    /// Opens the bare repository or the work tree with a `.git` directory at `path`. Returns `None` if there is neither.
    pub fn open(path: &Path) -> Option<Self> {
        let inner = path.join(".git");
        let git_dir = if inner.is_dir() { inner } else { path.to_owned() };
        (git_dir.join("HEAD").is_file() && git_dir.join("objects").is_dir()).then_some(Self { git_dir, folder: None })
    }

    /// Returns the path of the git directory.
    pub fn path(&self) -> &Path {
        &self.git_dir
    }

    /// Returns a view of this repository in which each commit has only the files in `folder`, so that no other file has to be fetched.
    pub(crate) fn limited_to(self, folder: String) -> Self {
        Self { folder: Some(folder), ..self }
    }

    /// Returns the directory that this view is limited to.
    pub(crate) fn folder(&self) -> Option<&str> {
        self.folder.as_deref()
    }

    /// Lists all tags.
    pub async fn tags(&self) -> Result<Vec<Tag>, GitError> {
        let format = "--format=%(refname) %(objectname) %(*objectname)";
        let text = self.list_refs(&["for-each-ref", format, "refs/tags"]).await?;
        Ok(tags_in(&text))
    }

    /// Reads the metadata of the commit that `revision` resolves to, dereferencing tags.
    pub async fn commit(&self, revision: &str) -> Result<Commit, GitError> {
        let peeled = format!("{revision}^{{commit}}");
        // `git show` would look for renamed files, and fail in a clone that lacks their contents.
        let args = ["log", "--max-count=1", "--no-show-signature", "--format=%H %T %ct", "--end-of-options", &peeled];
        let answer = self.read(Reading { args: &args, input: "", objects: &[revision] }).await?;
        let text = String::from_utf8_lossy(&answer);
        let mut words = text.split_whitespace();
        let parsed = (|| Some((words.next()?, words.next()?, words.next()?.parse().ok()?)))();
        let (id, tree, committed_at) =
            parsed.ok_or_else(|| GitError::Failed { command: "log".to_owned(), message: format!("unexpected output {text:?}") })?;
        Ok(Commit { id: id.to_owned(), tree: tree.to_owned(), committed_at })
    }

    async fn git(&self, args: &[&str]) -> Result<String, GitError> {
        Call::new(&words(args)).within(&self.git_dir).text().await
    }
}

/// Checks that a git tree stays within the same size limits that apply to unpacked archives.
pub mod fits {
    use crate::repository::GitError;
    use crate::tarball::{ENTRIES_MAX, UNPACKED_BYTES_MAX};

    fn too_large(what: &'static str, limit: u64) -> GitError {
        GitError::TooLarge { command: "ls-tree".to_owned(), what, limit }
    }

    /// Returns an error if a tree with `count` entries has too many files.
    pub fn entries(count: usize) -> Result<(), GitError> {
        if count > ENTRIES_MAX { Err(too_large("entries", ENTRIES_MAX as u64)) } else { Ok(()) }
    }

    /// Returns the error for a tree whose total file size exceeds the limit.
    pub fn too_many_bytes() -> GitError {
        too_large("bytes", UNPACKED_BYTES_MAX)
    }

    /// Checks the output of `git ls-tree -r -l -z` against the limits, and returns the tree's total size in bytes.
    ///
    /// This rejects an oversized tree before any file is written.
    pub fn listing(listing: &str) -> Result<u64, GitError> {
        entries(listing.split_terminator('\0').take(ENTRIES_MAX + 1).count())?;
        // Each record is `mode type object size<TAB>path`. The size of a submodule is a hyphen.
        let size = |entry: &str| entry.split('\t').next()?.split_whitespace().nth(3)?.parse::<u64>().ok();
        let bytes = listing.split_terminator('\0').filter_map(size).fold(0_u64, u64::saturating_add);
        if bytes > UNPACKED_BYTES_MAX { Err(too_many_bytes()) } else { Ok(bytes) }
    }
}

/// Turns a permanent failure of git, such as a missing commit, into an empty answer. A temporary failure stays an error.
pub(crate) fn or_nothing<T: Default>(answer: Result<T, GitError>) -> Result<T, GitError> {
    match answer {
        Err(error) if !error.is_temporary() => Ok(T::default()),
        answer => answer,
    }
}

/// Parses the output of `for-each-ref --format='%(refname) %(objectname) %(*objectname)'`.
pub fn tags_in(text: &str) -> Vec<Tag> {
    text.lines().filter_map(tag_of_line).collect()
}

fn tag_of_line(line: &str) -> Option<Tag> {
    let mut words = line.split(' ');
    let name = words.next()?.strip_prefix("refs/tags/")?.to_owned();
    let (object, peeled) = (words.next()?, words.next().unwrap_or_default());
    let commit = if peeled.is_empty() { object } else { peeled }.to_owned();
    Some(Tag { name, object: object.to_owned(), commit })
}

/// Returns the output of `git version`. Callers use this to check that git is installed.
pub async fn version() -> Result<String, GitError> {
    Call::new(&words(&["version"])).text().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tarball::{ENTRIES_MAX, UNPACKED_BYTES_MAX};

    #[test]
    fn a_commit_that_would_fill_the_disk_is_rejected_by_its_listing() {
        let blob = |size: &str, name: &str| format!("100644 blob 0000000000000000000000000000000000000000 {size:>7}\t{name}\0");
        assert!(fits::listing(&(blob("12", "a") + &blob("-", "b"))).is_ok());
        let half = (UNPACKED_BYTES_MAX / 2 + 1).to_string();
        let two = blob(&half, "a") + &blob(&half, "a b\tc");
        assert!(matches!(fits::listing(&two), Err(GitError::TooLarge { what: "bytes", .. })));
        let many = blob("1", "a").repeat(ENTRIES_MAX + 1);
        assert!(matches!(fits::listing(&many), Err(GitError::TooLarge { what: "entries", .. })));
    }
}
