//! Measures how well a commit fits the published file: which published files exist in its tree. Only their line endings may
//! differ. Needs no build and does no I/O.

use std::collections::HashSet;
use std::time::Duration;

use quorate_proto::Digest;
use quorate_rules::git::blob::BlobIds;
pub use quorate_rules::git::blob::blob_id;

use crate::git::repository::Entry;
use crate::recent::Recent;

/// A member of the published archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedMember {
    /// Its path below the archive's top folder.
    pub path: String,
    /// Git's object name of its content: the SHA-1 of `blob <length>`, a NUL and the bytes, in hex.
    pub blob: String,
    /// The object name of the same text with LF, if it was published with CR LF. Git on Windows writes texts so.
    pub lf_blob: Option<String>,
    /// The object name of the Git LFS pointer to its content.
    pub lfs_blob: String,
    /// Whether it is executable.
    pub executable: bool,
}

/// Git's object name of an empty file. Almost every repository has one, so it proves nothing.
pub(super) const EMPTY_BLOB: &str = "e69de29bb2d1d6434b8b29ae775ad8c2e48c5391";
/// Folders that packaging tools remove from the start of a path.
const LAYOUTS: [&str; 4] = ["", "src/", "lib/", "src/main/java/"];

/// The object names of recent contents, by SHA-256, which is much faster to compute. Most members recur in each predecessor.
static NAMES: Recent<PublishedMember> = Recent::brief(32 << 20, Duration::from_mins(3));

impl PublishedMember {
    /// Makes a member from its content.
    pub fn of(path: impl Into<String>, content: &[u8], executable: bool) -> Self {
        let digest = Digest::of(content);
        let names = NAMES.get(digest).unwrap_or_else(|| {
            let ids = BlobIds::of(content, digest);
            let names = Self { path: String::new(), blob: ids.exact, lf_blob: ids.with_lf, lfs_blob: ids.lfs_pointer, executable: false };
            NAMES.keep(digest, names.clone(), 3 * EMPTY_BLOB.len());
            names
        });
        Self { path: path.into(), executable, ..names }
    }

    /// The object name that a repository most likely has.
    pub(super) fn stored_blob(&self) -> &String {
        self.lf_blob.as_ref().unwrap_or(&self.blob)
    }
}

/// The match between a commit's tree and the published members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Fit {
    /// Number of members whose content exists in the tree.
    pub(super) matched: usize,
    /// Number of members that were compared. Empty files are left out.
    pub(super) of: usize,
    /// Contents of members whose path exists in the tree with other content.
    pub(super) changed: Vec<String>,
    /// Contents of members that the tree does not have.
    pub(super) absent: Vec<String>,
}

/// Compares published members with a tree. The package is in `directory`.
pub(super) fn fit(members: &[PublishedMember], entries: &[Entry], directory: &str) -> Fit {
    let ids: HashSet<&str> = entries.iter().map(|entry| entry.id.as_str()).collect();
    let paths: HashSet<&str> = entries.iter().map(|entry| entry.path.as_str()).collect();
    let base = if directory.is_empty() { String::new() } else { format!("{directory}/") };
    let mut fit = Fit::default();
    for member in members.iter().filter(|member| member.blob != EMPTY_BLOB) {
        fit.of += 1;
        if [&member.blob, member.stored_blob(), &member.lfs_blob].iter().any(|id| ids.contains(id.as_str())) {
            fit.matched += 1;
        } else if LAYOUTS.iter().any(|layout| paths.contains(format!("{base}{layout}{}", member.path).as_str())) {
            fit.changed.push(member.stored_blob().clone());
        } else {
            fit.absent.push(member.stored_blob().clone());
        }
    }
    fit
}

impl Fit {
    /// Whether every published file that exists in the tree has the same content there.
    pub(super) fn is_whole(&self) -> bool {
        self.changed.is_empty() && (self.matched > 0 || self.of == 0)
    }

    /// Whether more files are equal than changed. One equal file, such as a licence, proves nothing.
    pub(super) fn is_telling(&self) -> bool {
        self.matched > self.changed.len()
    }

    /// The number of members that another commit may lack and still count as an equal fit. Zero if this commit explains
    /// everything. Otherwise 5 %, because files that were changed before publishing match no commit.
    pub(super) fn slack(&self) -> usize {
        if self.is_whole() { 0 } else { (self.matched / 20).max(1) }
    }

    /// A short text for the result.
    pub(super) fn words(&self) -> Option<String> {
        (self.of > 0).then(|| format!("matched {} of {} members", self.matched, self.of))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::git::repository::EntryKind;

    #[test]
    fn contents_are_named_as_git_names_them() {
        assert_eq!(blob_id(b""), EMPTY_BLOB);
        assert_eq!(blob_id(b"what is up, doc?"), "bd9dbf5aae1a3862dd1526723246b20206e5fc37");
    }

    #[test]
    fn a_text_that_was_published_with_cr_lf_matches_its_blob() {
        let entry = |path: &str, content: &[u8]| Entry { kind: EntryKind::File, id: blob_id(content), path: path.to_owned() };
        let entries = [entry("a.py", b"a\nb\n"), entry("b.py", b"b\r\n"), entry("c.py", b"c\n")];
        let members = [("a.py", "a\r\nb\r\n"), ("b.py", "b\r\n"), ("c.py", "d\r\n"), ("e.py", "a\r\nb\n")]
            .map(|(path, content)| PublishedMember::of(path, content.as_bytes(), false));
        let fit = fit(&members, &entries, "");
        assert_eq!((fit.matched, fit.of), (2, 4));
        // The search through the history asks for the blob that git has.
        assert_eq!(fit.changed, [blob_id(b"d\n")]);
    }

    #[test]
    fn changed_files_and_generated_files_are_counted_apart() {
        let entry = |path: &str, content: &[u8]| Entry { kind: EntryKind::File, id: blob_id(content), path: path.to_owned() };
        let entries = [entry("pkg/src/demo/a.py", b"a"), entry("pkg/setup.py", b"old"), entry("pkg/LICENSE", b"licence")];
        let members = [("demo/a.py", "a"), ("setup.py", "new"), ("PKG-INFO", "generated"), ("demo/LICENSE", "licence"), ("demo/e.py", "")]
            .map(|(path, content)| PublishedMember::of(path, content.as_bytes(), false));
        let fit = fit(&members, &entries, "pkg");
        assert_eq!((fit.matched, fit.of), (2, 4));
        assert_eq!((fit.changed.clone(), fit.absent.clone()), (vec![blob_id(b"new")], vec![blob_id(b"generated")]));
        assert!(!fit.is_whole() && fit.is_telling());
        assert_eq!(fit.words().as_deref(), Some("matched 2 of 4 members"));
    }
}
