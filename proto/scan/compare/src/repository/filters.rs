//! Applies a commit's `.gitattributes` to some of its files, without writing any of the commit's file names to disk.
//!
//! Git itself reads the attributes from a temporary index, so nested files, macros and patterns work as they do in a checkout.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::PathBuf;

use quorate_proto::Digest;
use quorate_registries::cache::digest_of_file;
use quorate_rules::git::attributes::{CheckedOutFile, Checkouts};
use quorate_rules::git::export_subst::{CommitFields, PLACEHOLDERS};
use tempfile::TempDir;

use super::command::{Call, words};
use super::{GitError, Repository, fits};

/// The settings with which git on Windows converts the line endings of text files.
pub(super) const WINDOWS: [&str; 4] = ["-c", "core.autocrlf=true", "-c", "core.eol=crlf"];
/// The attributes that change a file's content on checkout or export.
const REWRITING: [&str; 4] = ["export-subst", "ident", "working-tree-encoding", "eol"];
/// Maximum total size in bytes of the checked-out files that one call keeps in memory.
const CHECKOUTS_BYTES_MAX: u64 = 48 << 20;

/// A temporary index that holds the tree of one commit.
struct Index<'a> {
    repository: &'a Repository,
    scratch: TempDir,
}

fn failed(source: std::io::Error) -> GitError {
    GitError::Run { command: "checkout-index".to_owned(), source }
}

impl<'a> Index<'a> {
    async fn of(repository: &'a Repository, commit: &str) -> Result<Self, GitError> {
        let index = Self { repository, scratch: tempfile::tempdir().map_err(failed)? };
        std::fs::create_dir(index.work_tree()).map_err(failed)?;
        index.git(&["read-tree", commit], &[]).await?;
        Ok(index)
    }

    fn work_tree(&self) -> PathBuf {
        self.scratch.path().join("files")
    }

    /// Runs git with this index and an empty work tree, and passes `paths` on its standard input.
    async fn git(&self, args: &[&str], paths: &[&str]) -> Result<String, GitError> {
        let file = self.scratch.path().join("index");
        let envs = [("GIT_INDEX_FILE", file.as_os_str())];
        let work_tree = self.work_tree();
        let place = [OsStr::new("-C"), work_tree.as_os_str(), OsStr::new("--work-tree"), work_tree.as_os_str()];
        let args = [&place[..], &words(args)].concat();
        let input = paths.join("\0");
        Call::new(&args).within(&self.repository.git_dir).envs(&envs).input(input.as_bytes()).text().await
    }

    /// Returns those of the attributes `names` that are set or have a value, for each of `paths` that has any.
    async fn attributes(&self, names: &[&str], paths: &[&str]) -> Result<BTreeMap<String, BTreeSet<String>>, GitError> {
        let answer = self.git(&[&["check-attr", "--cached", "-z", "--stdin"][..], names].concat(), paths).await?;
        let mut attributes: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        let mut fields = answer.split_terminator('\0');
        while let (Some(path), Some(name), Some(value)) = (fields.next(), fields.next(), fields.next()) {
            if !matches!(value, "unspecified" | "unset") {
                attributes.entry(path.to_owned()).or_default().insert(name.to_owned());
            }
        }
        Ok(attributes)
    }

    /// Checks out `paths` into temporary files whose names git chooses, and returns those files by path.
    async fn check_out(&self, settings: &[&str], paths: &[&str]) -> Result<BTreeMap<String, PathBuf>, GitError> {
        let written = self.git(&[settings, &["checkout-index", "--temp", "-z", "--stdin"]].concat(), paths).await?;
        let files = written.split_terminator('\0').filter_map(|line| line.split_once('\t'));
        Ok(files.map(|(temporary, path)| (path.to_owned(), self.work_tree().join(temporary))).collect())
    }
}

impl Repository {
    /// Returns the SHA-256 that each file in `paths` would have after a checkout, keyed by path.
    ///
    /// Attributes such as `eol` and `ident` can make a checked-out file differ from its blob. The repository must have the blobs of
    /// `paths` and of the commit's `.gitattributes` files.
    pub(crate) async fn checked_out_digests(&self, commit: &str, paths: &[&str]) -> Result<BTreeMap<String, Digest>, GitError> {
        self.check_size(commit).await?;
        let index = Index::of(self, commit).await?;
        let mut digests = BTreeMap::new();
        for (path, temporary) in index.check_out(&[], paths).await? {
            let (digest, _) = digest_of_file(&temporary).map_err(failed)?;
            digests.insert(path, digest);
        }
        Ok(digests)
    }

    /// Returns those of `paths` that an attribute rewrites, as a checkout writes them on Unix and on Windows.
    ///
    /// Files with the attribute `filter` are left out, because a mirror's configuration could name a program for git to run on them.
    pub(crate) async fn checkouts(&self, commit: &str, paths: &[&str]) -> Result<Checkouts, GitError> {
        let index = Index::of(self, commit).await?;
        let mut attributes = index.attributes(&[&REWRITING[..], &["filter"]].concat(), paths).await?;
        attributes.retain(|_, names| !names.contains("filter"));
        let mut checkouts = Checkouts::default();
        if attributes.is_empty() {
            return Ok(checkouts);
        }
        self.check_size(commit).await?;
        let paths: Vec<&str> = attributes.keys().map(String::as_str).collect();
        let mut files = Vec::from_iter(index.check_out(&[], &paths).await?);
        files.extend(index.check_out(&WINDOWS, &paths).await?);
        let mut bytes_left = CHECKOUTS_BYTES_MAX;
        for (path, temporary) in files {
            let Some(left) = bytes_left.checked_sub(temporary.metadata().map_err(failed)?.len()) else { continue };
            bytes_left = left;
            let is_export_subst = attributes.get(&path).is_some_and(|names| names.contains("export-subst"));
            let file = checkouts.files.entry(path).or_insert(CheckedOutFile { contents: Vec::new(), is_export_subst });
            file.contents.push(std::fs::read(temporary).map_err(failed)?);
        }
        if checkouts.files.values().any(|file| file.is_export_subst) {
            checkouts.commit = self.commit_fields(commit).await?;
        }
        Ok(checkouts)
    }

    /// Returns those of `paths` that `git archive` leaves out, because they or one of their directories have the attribute `export-ignore`.
    pub(crate) async fn export_ignored(&self, commit: &str, paths: &[&str]) -> Result<BTreeSet<String>, GitError> {
        let asked: BTreeSet<&str> = paths.iter().copied().flat_map(with_directories).collect();
        let asked = Vec::from_iter(asked);
        let ignored = Index::of(self, commit).await?.attributes(&["export-ignore"], &asked).await?;
        let is_ignored = |path: &&str| with_directories(path).any(|path| ignored.contains_key(path));
        Ok(paths.iter().copied().filter(is_ignored).map(str::to_owned).collect())
    }

    /// Reads the values that `export-subst` can insert. The format is fixed, because a repository's own formats could make git run gpg.
    async fn commit_fields(&self, commit: &str) -> Result<CommitFields, GitError> {
        let format: String = PLACEHOLDERS.iter().flat_map(|placeholder| ["%", placeholder, "%x00"]).collect();
        let format = format!("--format={format}%D%x00");
        let mailmap = format!("mailmap.blob={commit}:.mailmap");
        let args = ["-c", &mailmap, "log", "--max-count=1", "--no-show-signature", "--decorate=short", &format, "--end-of-options", commit];
        let answer = self.git(&args).await?;
        let mut fields = answer.split('\0').map(str::to_owned);
        let mut values: BTreeMap<_, _> = PLACEHOLDERS.into_iter().zip(&mut fields).collect();
        // In a shallow clone git shows no parents, but the commit object still names them.
        let object = self.git(&["cat-file", "commit", commit]).await?;
        let parents: Vec<_> = object.lines().skip(1).map_while(|line| line.strip_prefix("parent ")).collect();
        values.insert("P", parents.join(" "));
        Ok(CommitFields { values, refs: fields.next().unwrap_or_default() })
    }

    /// Fails if the commit's files are too many or too large to write to disk.
    async fn check_size(&self, commit: &str) -> Result<(), GitError> {
        fits::listing(&self.git(&["ls-tree", "-r", "-l", "-z", "--full-tree", "--end-of-options", commit]).await?).map(drop)
    }
}

/// Returns the directories above `path`, each with the trailing slash that marks a directory for git, and then `path` itself.
fn with_directories(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(at, _)| &path[..=at]).chain([path])
}
