//! Finds the commit whose files match a published Go module: first by the version's tag or pseudo-version, and then by file contents.

use std::collections::{BTreeSet, HashMap};

use quorate_proto::result::FoundBy;

use super::archive::{Archive, CONTENTS_BYTES_MAX, File};
use super::files::{self, MANIFEST};
use super::module::{Module, Revision};
use crate::git::{PublishedMember, Revisions};
use crate::repository::{Commit, Entry, GitError, Tag};

/// The maximum number of rounds in which `by_content` looks for more commits that contain the module's files.
const ROUNDS_MAX: usize = 4;
/// The maximum number of published files for which one round of `by_content` looks up the commits that add or remove their content.
const CONTENTS_MAX: usize = 3;

/// A search for a module's commit in one repository.
pub(super) struct Search<'a> {
    pub(super) module: &'a Module,
    pub(super) archive: &'a Archive,
    pub(super) revisions: &'a Revisions,
    /// The module's directory, without a major version subdirectory such as `v2`.
    pub(super) folder: &'a str,
}

/// The result of comparing one commit with the files of the published module.
pub(super) struct Compared<'a> {
    pub(super) commit: Commit,
    pub(super) found_by: FoundBy,
    pub(super) tag: Option<&'a Tag>,
    /// The module's directory in the commit with a trailing slash, or an empty string for the repository's root.
    pub(super) base: String,
    /// The files that Go would pack from this commit, as tuples of: the file's full name in the zip, its git tree entry, and the matching
    /// file in the published zip (`None` if that file is missing or has different content).
    pub(super) files: Vec<(String, Entry, Option<&'a File>)>,
    /// The published files that are missing from the commit or have different content there.
    pub(super) lacking: Vec<&'a File>,
}

impl Compared<'_> {
    /// Measures how much the commit differs from the published module. `(0, 0)` is an exact match.
    ///
    /// The first number counts the published files without a match in the commit, and the second counts the commit's files without a match
    /// in the module. Tuples compare in order, so one unmatched published file outweighs any number of extra files in the commit.
    pub(super) fn distance(&self) -> (usize, usize) {
        (self.lacking.len(), self.files.iter().filter(|(.., equal)| equal.is_none()).count())
    }

    pub(super) fn is_equal(&self) -> bool {
        self.distance() == (0, 0)
    }
}

impl<'a> Search<'a> {
    /// Compares the module with the commit that its tag or pseudo-version points to. Returns `None` if that tag or commit does not exist.
    pub(super) async fn named(&self) -> Result<Option<Compared<'a>>, GitError> {
        let (commit, by, tag) = match self.module.revision() {
            Revision::Commit(digits) => (self.revisions.own_commit(digits).await?, FoundBy::PublisherCommit, None),
            Revision::Tag(version) => {
                let Some(tag) = self.tag_of(version) else { return Ok(None) };
                (self.revisions.tagged(tag).await?, FoundBy::Tag, Some(tag))
            }
        };
        let Some(commit) = commit else { return Ok(None) };
        Ok(Some(Compared { tag, ..self.compare(commit, by).await? }))
    }

    /// Searches all branches and tags for the commit that is most similar to the module. Returns `None` if it finds no commit that is more
    /// similar than `best`, the best match so far.
    ///
    /// The search starts with the commits made at `time`, the commit time that the proxy reports. Each later round adds the commits that
    /// add or remove the content of a published file that is still unmatched.
    pub(super) async fn by_content(&self, best: Option<&Compared<'a>>, time: Option<i64>) -> Result<Option<Compared<'a>>, GitError> {
        let (mut nearest, mut seen) = (None::<Compared<'a>>, BTreeSet::new());
        let mut commits = if let Some(time) = time { self.revisions.made_at(time).await? } else { Vec::new() };
        for round in 0..=ROUNDS_MAX {
            for id in std::mem::take(&mut commits).into_iter().filter(|id| seen.insert(id.clone())) {
                let one = self.compare(self.revisions.repository().commit(&id).await?, FoundBy::Content).await?;
                if one.is_equal() {
                    return Ok(Some(one));
                } else if nearest.as_ref().or(best).is_none_or(|best| one.distance() < best.distance()) {
                    nearest = Some(one);
                }
            }
            let lacking = nearest.as_ref().or(best).map_or_else(|| self.archive.files.iter().collect(), |best| best.lacking.clone());
            let blobs: Vec<_> = lacking.iter().map(|file| &*file.blob).filter(|blob| round < ROUNDS_MAX && !seen.contains(*blob)).collect();
            for blob in self.revisions.holding(&blobs).await?.into_iter().take(CONTENTS_MAX) {
                commits.extend(self.revisions.changing(&blob).await?);
                seen.insert(blob);
            }
        }
        Ok(nearest)
    }

    /// Returns the git tag for `version`. For a module in a subdirectory, the tag is `DIRECTORY/VERSION`.
    pub(super) fn tag_of(&self, version: &str) -> Option<&'a Tag> {
        let wanted = (self.folder, version.trim_end_matches("+incompatible"));
        self.revisions.tags.iter().find(|tag| tag.name.rsplit_once('/').unwrap_or(("", &tag.name)) == wanted)
    }

    /// Compares the files of `commit` with the published module.
    ///
    /// Files are compared by git blob ID, so their contents usually do not have to be fetched. The exceptions are a `go.mod` that differs
    /// and files that `.gitattributes` may convert.
    pub(super) async fn compare(&self, commit: Commit, found_by: FoundBy) -> Result<Compared<'a>, GitError> {
        let entries = self.revisions.repository().entries(&commit.id).await?;
        let (base, prefix) = (files::base(&entries, self.folder, self.module.split_major().1), self.module.prefix());
        let published: HashMap<_, _> = self.archive.files.iter().map(|file| (&*file.name, file)).collect();
        let manifest = match entries.iter().find(|entry| entry.path.strip_prefix(&base) == Some(MANIFEST)) {
            Some(own) => match published.get(&*format!("{prefix}{MANIFEST}")).filter(|file| self.archive.is_blob(file, &own.id)) {
                Some(file) => self.archive.content(file),
                None => self.revisions.content(&own.id, CONTENTS_BYTES_MAX).await?.unwrap_or_default(),
            },
            None => Vec::new(),
        };
        let named = |(path, entry): (String, Entry)| {
            let name = format!("{prefix}{path}");
            let equal = published.get(&*name).copied().filter(|file| self.archive.is_blob(file, &entry.id));
            (name, entry, equal)
        };
        let mut files: Vec<_> = files::of_module(&entries, &base, &String::from_utf8_lossy(&manifest)).into_iter().map(named).collect();
        let differing = files.iter_mut().filter(|(.., equal)| equal.is_none());
        let converted = differing.filter_map(|(name, entry, equal)| Some((*published.get(&**name)?, &*entry, equal)));
        if entries.iter().any(|entry| entry.path.ends_with(".gitattributes")) {
            self.convert(&commit, converted.filter(|(file, entry, _)| self.may_be_converted(file, entry)).collect()).await?;
        }
        let equal: BTreeSet<_> = files.iter().filter_map(|(.., equal)| Some(&equal.as_ref()?.name)).collect();
        let lacking = self.archive.files.iter().filter(|file| !equal.contains(&file.name) && !file.name.ends_with('/')).collect();
        Ok(Compared { commit, found_by, tag: None, base, files, lacking })
    }

    /// Returns whether the published `file` could be the commit's `entry` after a `.gitattributes` conversion: `eol`, `ident` or
    /// `working-tree-encoding`.
    fn may_be_converted(&self, file: &File, entry: &Entry) -> bool {
        let content = self.archive.content(file);
        let has = |text: &[u8]| memchr::memmem::find(&content, text).is_some();
        PublishedMember::of("", &content, false).lf_blob.as_ref() == Some(&entry.id) || has(b"$Id: ") || has(b"\n\0") || has(b"\0\n")
    }

    /// Checks out `files` with the commit's `.gitattributes` applied, and marks each file as equal if the result matches the published
    /// file.
    async fn convert(&self, commit: &Commit, files: Vec<(&'a File, &Entry, &mut Option<&'a File>)>) -> Result<(), GitError> {
        if files.is_empty() {
            return Ok(());
        }
        self.revisions.complete(commit).await?;
        let paths: Vec<_> = files.iter().map(|(_, entry, _)| entry.path.as_str()).collect();
        let digests = self.revisions.repository().checked_out_digests(&commit.id, &paths).await?;
        for (file, entry, equal) in files {
            *equal = (digests.get(&entry.path) == Some(&file.digest)).then_some(file);
        }
        Ok(())
    }
}
