//! Reads who made commits, how commits descend from each other, and which files they change. None of this requires blobs.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_proto::Digest;
use quorate_rules::git::People;
pub use quorate_rules::git::{Authored, ChangedFile, Identity};

use super::command::{Call, words};
use super::history::OWN;
use super::{GitError, Repository, or_nothing};
use crate::recent::Recent;

/// The `git log` format for [`Authored`], one line per commit. Fields are truncated so that a single commit cannot flood the output.
const AUTHORED: &str =
    "--format=%H%x00%P%x00%<(200,trunc)%an%x00%<(200,trunc)%ae%x00%<(200,trunc)%cn%x00%<(200,trunc)%ce%x00%<(400,trunc)%s";
/// Options that make git list changed files with their blob IDs.
const RAW: [&str; 5] = ["--raw", "-z", "--no-abbrev", "--no-renames", "--ignore-submodules=none"];

/// A cache of the results of [`Repository::people`].
static PEOPLE: Recent<Arc<People>> = Recent::new(4 << 20);

/// A change that one commit made to one file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edit {
    /// The commit ID.
    pub commit: String,
    /// The commit time, in Unix seconds.
    pub committed_at: i64,
    /// The file's path, and its blob IDs before and after the commit.
    pub file: ChangedFile,
}

/// A range of commits: those that are reachable from `tip` but not from any of `bases`.
#[derive(Clone, Copy, Debug)]
pub struct Span<'a> {
    /// The newest commit in the range.
    pub tip: &'a str,
    /// The commits whose history is excluded. Commits that do not exist in the repository are ignored.
    pub bases: &'a [&'a str],
    /// The maximum number of commits to list, starting from the newest.
    pub count_max: usize,
}

impl Repository {
    /// Lists the commits in `span` with their authors and committers. `options` are extra `git log` options that filter the commits.
    pub async fn authored(&self, span: Span<'_>, options: &[&str]) -> Result<Vec<Authored>, GitError> {
        let text = self.walk(span, &[&[AUTHORED], options].concat(), &[]).await?;
        Ok(text.lines().filter_map(authored).collect())
    }

    /// Returns the IDs of the commits in `span` that change a file under `folder`.
    pub async fn touching(&self, span: Span<'_>, folder: &str) -> Result<BTreeSet<String>, GitError> {
        let text = self.walk(span, &["--format=%H"], &[&format!(":(literal){folder}")]).await?;
        Ok(text.lines().map(str::to_owned).collect())
    }

    /// Lists the changes in `span` to files that match `pathspecs`, child commits before their parents.
    ///
    /// A merge commit is compared with its first parent.
    pub async fn edits(&self, span: Span<'_>, pathspecs: &[&str]) -> Result<Vec<Edit>, GitError> {
        let options = ["--format=%H %ct", "--full-history", "--date-order", "--root", "--diff-merges=first-parent"];
        Ok(edits_in(&self.walk(span, &[&options[..], &RAW].concat(), pathspecs).await?))
    }

    /// Lists the files that differ between two commits.
    pub async fn changed_files(&self, from: &str, to: &str) -> Result<Vec<ChangedFile>, GitError> {
        let text = self.git(&[&["diff-tree", "-r"], &RAW[..], &["--end-of-options", from, to, "--"]].concat()).await?;
        Ok(edits_in(&text).into_iter().map(|edit| edit.file).collect())
    }

    /// Returns the email addresses of the authors and committers of the newest `count_max` commits reachable from `tips`.
    pub async fn mails(&self, tips: &[&str], count_max: usize) -> Result<Arc<BTreeSet<String>>, GitError> {
        Ok(Arc::new(self.people(tips, count_max).await?.addresses().clone()))
    }

    /// Returns the authors and committers of the newest `count_max` commits reachable from `tips`.
    pub(crate) async fn people(&self, tips: &[&str], count_max: usize) -> Result<Arc<People>, GitError> {
        let question = Digest::of(format!("{:?}", (&self.git_dir, tips, count_max)).as_bytes());
        if let Some(people) = PEOPLE.get(question) {
            return Ok(people);
        }
        let mut people = People::default();
        if !tips.is_empty() {
            let options = ["log", "--format=%an%x00%ae%n%cn%x00%ce", &format!("--max-count={count_max}"), "--end-of-options"];
            let text = self.git(&[&options, tips, &["--"]].concat()).await?;
            for (name, mail) in text.lines().collect::<BTreeSet<_>>().into_iter().filter_map(|line| line.split_once('\0')) {
                people.insert(&Identity::new(name, mail));
            }
        }
        let people = Arc::new(people);
        PEOPLE.keep(question, Arc::clone(&people), people.size_bytes());
        Ok(people)
    }

    /// Returns the merge base of two commits, or `None` if they are unrelated or one of them does not exist.
    pub async fn merge_base(&self, one: &str, other: &str) -> Result<Option<String>, GitError> {
        or_nothing(self.git(&["merge-base", "--end-of-options", one, other]).await.map(|text| Some(text.trim().to_owned())))
    }

    /// Returns whether `ancestor` is `commit` itself or one of its ancestors.
    pub async fn descends(&self, commit: &str, ancestor: &str) -> Result<bool, GitError> {
        Ok(self.merge_base(commit, ancestor).await?.as_deref() == Some(ancestor))
    }

    /// Returns the name of a branch that contains `commit`, if any. Pull request and merge request refs are ignored.
    pub async fn branch_with(&self, commit: &str) -> Result<Option<String>, GitError> {
        let own: Vec<_> = OWN.into_iter().filter(|option| *option != "--tags").collect();
        let names = [&["rev-parse", "--symbolic"], &own[..]].concat();
        let having = ["for-each-ref", "--format=%(refname:lstrip=2)", &format!("--contains={commit}"), "refs/heads", "refs/remotes"];
        let (names, having) = tokio::try_join!(self.git(&names), self.git(&having))?;
        let names: BTreeSet<_> = names.lines().collect();
        let branch = having.lines().find(|name| names.contains(name) && !name.ends_with("/HEAD"));
        Ok(branch.map(|name| name.strip_prefix("origin/").unwrap_or(name).to_owned()))
    }

    async fn walk(&self, span: Span<'_>, options: &[&str], pathspecs: &[&str]) -> Result<String, GitError> {
        let count = format!("--max-count={}", span.count_max);
        let bases: Vec<_> = span.bases.iter().map(|base| format!("^{base}")).collect();
        let bases: Vec<_> = bases.iter().map(String::as_str).collect();
        let args =
            [&["log", "--no-color", "--ignore-missing", &count], options, &["--end-of-options", span.tip], &bases, &["--"], pathspecs];
        Call::new(&words(&args.concat())).within(&self.git_dir).text().await
    }
}

/// Parses a line in the format [`AUTHORED`].
fn authored(line: &str) -> Option<Authored> {
    let mut fields = line.split('\0');
    Some(Authored {
        id: fields.next()?.to_owned(),
        parents: fields.next()?.split_whitespace().map(str::to_owned).collect(),
        author: Identity::new(fields.next()?, fields.next()?),
        committer: Identity::new(fields.next()?, fields.next()?),
        subject: fields.next()?.trim().to_owned(),
    })
}

/// Parses the NUL-terminated records of `git log --raw -z`.
///
/// A record is either a `commit time` header, or `:mode mode object object status` followed by a record with the path.
fn edits_in(text: &str) -> Vec<Edit> {
    let (mut records, mut edits) = (text.split('\0'), Vec::new());
    let (mut commit, mut committed_at) = ("", 0);
    while let Some(record) = records.next().map(str::trim_start) {
        if record.starts_with(':') {
            let mut ids = record.split(' ').skip(2).map(|id| id.bytes().any(|digit| digit != b'0').then(|| id.to_owned()));
            let path = records.next().unwrap_or_default().to_owned();
            let file = ChangedFile { path, before: ids.next().flatten(), after: ids.next().flatten() };
            edits.push(Edit { commit: commit.to_owned(), committed_at, file });
        } else if let Some((id, time)) = record.split_once(' ') {
            (commit, committed_at) = (id, time.parse().unwrap_or_default());
        }
    }
    edits
}
