//! Measures how well a commit matches a published archive, by counting the published files that exist in the commit's tree.
//!
//! Files must be identical except for line endings. This needs no build and does no I/O.

use std::collections::HashSet;
use std::time::Duration;

use quorate_proto::Digest;
use quorate_rules::contents::file_kinds::is_inert;
use quorate_rules::git::blob::BlobIds;
pub use quorate_rules::git::blob::blob_id;

use crate::recent::Recent;
use crate::repository::Entry;

/// A file in the published archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedMember {
    /// The file's path, relative to the archive's top-level directory.
    pub path: String,
    /// The git blob ID of the content: the hex SHA-1 of `blob <length>`, a NUL and the bytes.
    pub blob: String,
    /// The blob ID that the content has with LF line endings. Set only if the file was published with CRLF, as git on Windows writes it.
    pub lf_blob: Option<String>,
    /// The blob ID of the Git LFS pointer file for the content.
    pub lfs_blob: String,
    /// Whether the file is executable.
    pub executable: bool,
}

impl PublishedMember {
    /// Returns whether one of these blobs has the file's content, apart from line endings.
    pub(crate) fn is_among(&self, ids: &HashSet<&str>) -> bool {
        [&self.blob].into_iter().chain(&self.lf_blob).any(|id| ids.contains(id.as_str()))
    }
}

/// The blob ID of an empty file. Almost every repository contains one, so a match proves nothing.
pub(super) const EMPTY_BLOB: &str = "e69de29bb2d1d6434b8b29ae775ad8c2e48c5391";
/// Source directory prefixes that packaging tools strip from file paths.
const LAYOUTS: [&str; 4] = ["", "src/", "lib/", "src/main/java/"];

/// A cache of blob IDs, keyed by the content's SHA-256.
///
/// The cache pays off because most files recur unchanged in the previous releases that are also checked.
static BLOB_IDS: Recent<BlobIds> = Recent::brief(8 << 20, Duration::from_mins(3));

/// Works like [`BlobIds::of`], with a cache.
pub(crate) fn cached_blob_ids(content: &[u8], digest: Digest) -> BlobIds {
    BLOB_IDS.get(digest).unwrap_or_else(|| {
        let ids = BlobIds::of(content, digest);
        BLOB_IDS.keep(digest, ids.clone(), 3 * EMPTY_BLOB.len());
        ids
    })
}

impl PublishedMember {
    /// Describes a published file, computing its blob IDs from `content`.
    pub fn of(path: impl Into<String>, content: &[u8], executable: bool) -> Self {
        let ids = cached_blob_ids(content, Digest::of(content));
        Self { path: path.into(), blob: ids.exact, lf_blob: ids.with_lf, lfs_blob: ids.lfs_pointer, executable }
    }

    /// Returns the blob ID under which a repository most likely stores this file: the LF variant, if there is one.
    pub(super) fn stored_blob(&self) -> &String {
        self.lf_blob.as_ref().unwrap_or(&self.blob)
    }
}

/// How well a commit's tree matches the published files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Fit {
    /// The number of published files whose content exists anywhere in the tree.
    pub(super) matched: usize,
    /// The number of published files that were compared. Empty files are not compared.
    pub(super) of: usize,
    /// The blob IDs of published files whose path exists in the tree with different content.
    pub(super) changed: Vec<String>,
    /// The paths of the files in `changed`.
    changed_paths: Vec<String>,
    /// The blob IDs of published files for which the tree has neither the content nor the path.
    pub(super) absent: Vec<String>,
}

/// Compares the published files with the `entries` of a tree. `directory` is the package's directory in that tree.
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
            fit.changed_paths.push(member.path.clone());
        } else {
            fit.absent.push(member.stored_blob().clone());
        }
    }
    fit
}

impl Fit {
    /// Returns whether no published file differs from the file at its path in the tree, and at least one matches if any were compared.
    pub(super) fn is_whole(&self) -> bool {
        self.changed.is_empty() && self.has_match()
    }

    /// Returns whether at least one file matches, or none were compared.
    fn has_match(&self) -> bool {
        self.matched > 0 || self.of == 0
    }

    /// Returns whether the only files that differ are documents, or `manifests` at the top of the package.
    pub(super) fn has_same_code(&self, manifests: &[&str]) -> bool {
        let may_be_rewritten = |path: &String| manifests.contains(&path.as_str()) || is_inert(path, b"");
        self.changed_paths.iter().all(may_be_rewritten) && self.has_match()
    }

    /// Returns whether more files match than differ. A single matching file, such as a licence, proves nothing if others differ.
    pub(super) fn is_telling(&self) -> bool {
        self.matched > self.changed.len()
    }

    /// Returns the tolerance for ranking: another commit that matches up to this many files fewer than this one ranks as equally good.
    ///
    /// This is zero if no file differs. Otherwise it is 5% of the matches and at least one, because files that were modified before
    /// publishing match no commit.
    pub(super) fn slack(&self) -> usize {
        if self.is_whole() { 0 } else { (self.matched / 20).max(1) }
    }

    /// Describes how many published files the commit matches, for the report. Returns `None` if no files were compared.
    pub(super) fn words(&self) -> Option<String> {
        (self.of > 0).then(|| format!("matched {} of {} members", self.matched, self.of))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::EntryKind;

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
        // `changed` holds the ID of the LF variant, because that is the blob that the history search can find in git.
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
