//! Finds the commit whose files are those of a published module: by its tag or pseudo-version, and else by its contents.

use std::collections::{BTreeSet, HashMap};

use quorate_proto::result::FoundBy;

use super::archive::{Archive, CONTENTS_BYTES_MAX, File};
use super::files::{self, MANIFEST};
use super::module::{Module, Revision};
use crate::git::repository::{Commit, Entry, GitError, Tag};
use crate::git::{PublishedMember, Revisions};

/// Most rounds of the search by content, and the contents that one round looks for.
const ROUNDS_MAX: usize = 4;
const CONTENTS_MAX: usize = 3;

/// The search in one repository.
pub(super) struct Search<'a> {
    pub(super) module: &'a Module,
    pub(super) archive: &'a Archive,
    pub(super) revisions: &'a Revisions,
    /// The module's folder, without one for the major version.
    pub(super) folder: &'a str,
}

/// A commit, held against the published files.
pub(super) struct Compared<'a> {
    pub(super) commit: Commit,
    pub(super) found_by: FoundBy,
    pub(super) tag: Option<&'a Tag>,
    /// The module's folder with a slash at its end, or empty.
    pub(super) base: String,
    /// The module's files in the commit, each with its full name and with the published file if that is equal.
    pub(super) files: Vec<(String, Entry, Option<&'a File>)>,
    /// The published files that it lacks, or has with another content.
    pub(super) lacking: Vec<&'a File>,
}

impl Compared<'_> {
    /// Zero if the commit gives exactly the published files. Lacking one weighs more than any number of further ones.
    pub(super) fn distance(&self) -> (usize, usize) {
        (self.lacking.len(), self.files.iter().filter(|(.., equal)| equal.is_none()).count())
    }

    pub(super) fn is_equal(&self) -> bool {
        self.distance() == (0, 0)
    }
}

impl<'a> Search<'a> {
    /// The commit that the version names.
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

    /// The nearest commit of a branch or tag, if it is nearer than `best`. `time` is that of the commit, as the proxy says.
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

    /// The tag of a version in the module's folder.
    pub(super) fn tag_of(&self, version: &str) -> Option<&'a Tag> {
        let wanted = (self.folder, version.trim_end_matches("+incompatible"));
        self.revisions.tags.iter().find(|tag| tag.name.rsplit_once('/').unwrap_or(("", &tag.name)) == wanted)
    }

    /// Compares by git's names of the contents, which needs none of them.
    pub(super) async fn compare(&self, commit: Commit, found_by: FoundBy) -> Result<Compared<'a>, GitError> {
        let entries = self.revisions.repository().entries(&commit.id).await?;
        let (base, prefix) = (files::base(&entries, self.folder, self.module.split_major().1), self.module.prefix());
        let published: HashMap<_, _> = self.archive.files.iter().map(|file| (&*file.name, file)).collect();
        let manifest = match entries.iter().find(|entry| entry.path.strip_prefix(&base) == Some(MANIFEST)) {
            Some(own) => match published.get(&*format!("{prefix}{MANIFEST}")).filter(|file| file.blob == own.id) {
                Some(file) => self.archive.content(file),
                None => self.revisions.content(&own.id, CONTENTS_BYTES_MAX).await?.unwrap_or_default(),
            },
            None => Vec::new(),
        };
        let named = |(path, entry): (String, Entry)| {
            let name = format!("{prefix}{path}");
            let equal = published.get(&*name).copied().filter(|file| file.blob == entry.id);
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

    /// Whether attributes may have made the published file of the commit's: by `eol`, `ident` or an encoding.
    fn may_be_converted(&self, file: &File, entry: &Entry) -> bool {
        let content = self.archive.content(file);
        let has = |text: &[u8]| memchr::memmem::find(&content, text).is_some();
        PublishedMember::of("", &content, false).lf_blob.as_ref() == Some(&entry.id) || has(b"$Id: ") || has(b"\n\0") || has(b"\0\n")
    }

    /// Marks the files as equal that git writes out as they were published.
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
