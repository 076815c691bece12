//! Reads trees, blobs and commits from a repository in batches.
//!
//! One git process returns many objects, so the cost depends on the requested objects and not on the size of the repository. Tree
//! listings use NUL-terminated records.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::Digest;
pub use quorate_rules::git::{Entry, EntryKind};

use super::command::{Call, GitError, words};
use super::memo::Reading;
use super::readers::{CONTENTS, SIZES};
use super::{Repository, fits};
use crate::recent::Recent;

/// A commit from `git log`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Logged {
    /// The commit ID.
    pub id: String,
    /// The commit time, in Unix seconds.
    pub committed_at: i64,
    /// The ID of the commit's first parent, or `None` for a root commit.
    pub parent: Option<String>,
}

/// Maximum total size in bytes of the objects that one call reads.
const OBJECTS_BYTES_MAX: u64 = 48 << 20;

/// Up to this many objects are read without asking for their sizes first, which saves a process.
const FEW_OBJECTS_MAX: usize = 16;

const LOG: [&str; 8] =
    ["log", "--no-show-signature", "--no-color", "--no-ext-diff", "--no-textconv", "--no-renames", "--format=%H %ct %P", "-s"];

/// A cache of the output of recent `git log` commands.
static SEARCHES: Recent<Arc<str>> = Recent::new(16 << 20);

impl Repository {
    /// Lists every file of a commit.
    pub async fn entries(&self, commit: &str) -> Result<Vec<Entry>, GitError> {
        let args = ["--literal-pathspecs", "ls-tree", "-r", "-z", "--full-tree", "--end-of-options", commit];
        let args = [&args[..], self.folder().as_slice()].concat();
        let listing = self.read(Reading { args: &args, input: "", objects: &[commit] }).await?;
        let entries = listed(&String::from_utf8_lossy(&listing));
        fits::entries(entries.len())?;
        Ok(entries)
    }

    /// Returns the sizes of objects, with `None` for those that the repository does not have.
    pub async fn sizes(&self, ids: &[&str]) -> Result<Vec<Option<u64>>, GitError> {
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let answer = self.cat_file(SIZES, ids).await?;
        let mut sizes: Vec<_> = String::from_utf8_lossy(&answer).lines().map(|line| line.parse().ok()).collect();
        sizes.resize(ids.len(), None);
        Ok(sizes)
    }

    /// Reads the objects with these `ids`, in the same order.
    ///
    /// An element is `None` if the object is missing, is larger than `limit` bytes, or would take the total above 48 MiB.
    pub async fn objects(&self, ids: &[&str], limit: u64) -> Result<Vec<Option<Vec<u8>>>, GitError> {
        let mut left = OBJECTS_BYTES_MAX;
        let mut admit = |size: u64| {
            let fits = size <= limit.min(left);
            left -= if fits { size } else { 0 };
            fits
        };
        if ids.len() <= FEW_OBJECTS_MAX {
            match self.contents(ids).await {
                Ok(all) => return Ok(all.into_iter().map(|content| content.filter(|content| admit(content.len() as u64))).collect()),
                Err(GitError::TooLarge { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        let is_taken: Vec<bool> = self.sizes(ids).await?.into_iter().map(|size| size.is_some_and(&mut admit)).collect();
        let taken: Vec<&str> = ids.iter().zip(&is_taken).filter(|(_, taken)| **taken).map(|(id, _)| *id).collect();
        let mut contents = self.contents(&taken).await?.into_iter();
        Ok(is_taken.into_iter().map(|taken| taken.then(|| contents.next().flatten()).flatten()).collect())
    }

    /// Reads objects of any size. Fails if git's output exceeds its limit.
    async fn contents(&self, ids: &[&str]) -> Result<Vec<Option<Vec<u8>>>, GitError> {
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let answer = self.cat_file(CONTENTS, ids).await?;
        let mut rest = &answer[..];
        Ok(ids.iter().map(|_| next_object(&mut rest)).collect())
    }

    async fn cat_file(&self, format: &str, ids: &[&str]) -> Result<Arc<[u8]>, GitError> {
        self.read(Reading { args: &["cat-file", format, "--buffer"], input: &lines(ids), objects: ids }).await
    }

    /// Reads one object. Returns `None` if it is missing or has more than `limit` bytes.
    pub async fn object(&self, id: &str, limit: u64) -> Result<Option<Vec<u8>>, GitError> {
        Ok(self.objects(&[id], limit).await?.pop().flatten())
    }

    /// Runs `git log` with `args` and the time limit `limit`.
    pub async fn log(&self, args: &[&str], limit: Duration) -> Result<Vec<Logged>, GitError> {
        Ok(logged(&self.search(&[&LOG[..], args].concat(), "", limit).await?))
    }

    /// Works like [`Self::log`] for any number of `commits`.
    pub(crate) async fn log_of(&self, commits: &[&str], args: &[&str], limit: Duration) -> Result<Vec<Logged>, GitError> {
        if commits.is_empty() {
            return Ok(Vec::new());
        }
        Ok(logged(&self.search(&[&LOG[..], &["--stdin"], args].concat(), &lines(commits), limit).await?))
    }

    /// Runs a git command that searches the history. Its output is cached for as long as the history is unchanged.
    pub(super) async fn search(&self, args: &[&str], input: &str, limit: Duration) -> Result<Arc<str>, GitError> {
        // Include `HEAD` and `shallow` in the cache key, because a shallow clone can gain history without any branch or tag changing.
        let [head, shallow] = ["HEAD", "shallow"].map(|name| std::fs::read(self.git_dir.join(name)).ok());
        let question = Digest::of(format!("{:?}{input}", (&self.git_dir, args, self.references().await?, head, shallow)).as_bytes());
        if let Some(text) = SEARCHES.get(question) {
            return Ok(text);
        }
        let text: Arc<str> = Call::new(&words(args)).within(&self.git_dir).input(input.as_bytes()).limit(limit).text().await?.into();
        SEARCHES.keep(question, Arc::clone(&text), text.len());
        Ok(text)
    }

    /// Returns all refs with their object IDs, one per line. Callers can compare two results to detect a change.
    pub async fn references(&self) -> Result<String, GitError> {
        self.list_refs(&["for-each-ref", "--format=%(objectname) %(refname)"]).await
    }

    /// Returns the URL of the `origin` remote, if the repository has one.
    pub async fn origin(&self) -> Option<String> {
        let text = Call::new(&words(&["config", "--local", "--get", "remote.origin.url"])).within(&self.git_dir).text().await.ok()?;
        Some(text.trim().to_owned()).filter(|url| !url.is_empty())
    }
}

fn lines(ids: &[&str]) -> String {
    ids.iter().flat_map(|id| [id, "\n"]).collect()
}

/// Parses the next object from the output of `git cat-file --batch=%(objectsize)`, and advances `rest` past it.
///
/// A record is either `size LF content LF` or `name missing LF`. Returns `None` for a missing object or a malformed record.
pub fn next_object(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let end = rest.iter().position(|byte| *byte == b'\n')?;
    let size: Option<usize> = std::str::from_utf8(&rest[..end]).ok()?.parse().ok();
    *rest = &rest[end + 1..];
    let size = size?;
    let content = rest.get(..size)?.to_vec();
    *rest = rest.get(size + 1..)?;
    Some(content)
}

/// Parses the output of `ls-tree -r -z`.
pub fn listed(listing: &str) -> Vec<Entry> {
    listing.split_terminator('\0').filter_map(entry).collect()
}

/// Parses a record: `mode type object<TAB>path`.
fn entry(record: &str) -> Option<Entry> {
    let (fields, path) = record.split_once('\t')?;
    let mut fields = fields.split(' ');
    let (mode, _, id) = (fields.next()?, fields.next()?, fields.next()?);
    let kind = match mode {
        "100755" => EntryKind::Executable,
        "120000" => EntryKind::Link,
        "160000" => EntryKind::Submodule,
        _ => EntryKind::File,
    };
    Some(Entry { kind, id: id.to_owned(), path: path.to_owned() })
}

/// Parses the output of `log --format='%H %ct %P'`.
pub fn logged(text: &str) -> Vec<Logged> {
    text.lines().filter_map(commit).collect()
}

fn commit(line: &str) -> Option<Logged> {
    let mut words = line.split_whitespace();
    Some(Logged { id: words.next()?.to_owned(), committed_at: words.next()?.parse().ok()?, parent: words.next().map(str::to_owned) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_with_a_wrong_length_gives_nothing() {
        let mut rest = &b"3\nabc\n0\n\nx missing\n99\nab\n"[..];
        assert_eq!(next_object(&mut rest).as_deref(), Some(&b"abc"[..]));
        assert_eq!(next_object(&mut rest).as_deref(), Some(&b""[..]));
        assert_eq!(next_object(&mut rest), None);
        assert_eq!(next_object(&mut rest), None);
    }
}
