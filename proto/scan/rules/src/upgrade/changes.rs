//! Compares the files of a release with those of an earlier release, and sorts the changes for a reviewer.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};

use quorate_proto::Digest;
use quorate_proto::track_record::{Departure, DepartureKind};

use super::checks::FileChecks;
use super::{FileOrigin, FileStatus};
use crate::contents::file_kinds::file_name;
use crate::contents::{Contents, Field, PackageFile, Role, words};
use crate::packaging::{self, Settings};
use crate::signals::subject;
use crate::syntax::{self, VersionChange};

/// A release, with the origin of each of its files.
#[derive(Clone, Copy)]
pub struct CheckedRelease<'a> {
    /// The files of the published package.
    pub published: &'a Contents,
    /// Their origins.
    pub checks: &'a FileChecks,
    /// The release's risk signals.
    pub signals: &'a [Departure],
}

/// The files of an earlier release, indexed by path.
pub struct EarlierFiles<'a> {
    version: &'a str,
    by_path: HashMap<&'a str, &'a PackageFile>,
    by_key: HashMap<&'a str, &'a PackageFile>,
    /// The settings of each manifest, by its path and its content.
    settings: HashMap<(&'a str, Digest), Settings>,
}

/// A file that a reviewer may want to read.
#[derive(Clone, Copy)]
pub struct FileChange<'a> {
    /// The file's path without the package's top-level directory.
    pub path: &'a str,
    /// The file's full name in the archive.
    pub name: &'a str,
    /// Where the file comes from. `None` if the release no longer has the file.
    pub origin: Option<FileOrigin>,
    /// Whether a risk signal is about this file.
    pub has_signal: bool,
    /// Whether the file has changed since the base. If it has not, it is listed because it changed shortly before.
    pub is_new_since_base: bool,
    /// What the file is compared with.
    pub compared_with: ComparedWith<'a>,
    /// The content to compare with. `None` if there was no such file.
    pub before: Option<&'a [u8]>,
    /// The published content. `None` if the file was removed, or was too large to keep in memory.
    pub after: Option<&'a [u8]>,
}

/// The other side of a file's diff.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComparedWith<'a> {
    /// The file in the release's commit.
    Commit,
    /// The release with this version.
    Release(&'a str),
    /// Nothing, because no earlier release has other content.
    Nothing,
}

impl<'a> EarlierFiles<'a> {
    /// Indexes the files of an earlier release.
    pub fn of(contents: &'a Contents) -> Self {
        let manifests = contents.members.iter().filter(|file| matches!(file.role, Role::Manifest(_)));
        Self {
            version: &contents.version,
            by_path: contents.members.iter().map(|file| (file.path.as_str(), file)).collect(),
            by_key: contents.members.iter().map(|file| (file.key.as_str(), file)).collect(),
            settings: manifests.map(|file| ((file.path.as_str(), file.packed.digest), packaging::settings(file))).collect(),
        }
    }

    /// Returns the file with the same path. A path may contain the version of its release.
    fn counterpart(&self, file: &PackageFile) -> Option<&'a PackageFile> {
        self.by_path.get(file.path.as_str()).or_else(|| self.by_key.get(file.key.as_str())).copied()
    }

    fn has_same_bytes(&self, file: &PackageFile) -> bool {
        self.counterpart(file).is_some_and(|earlier| earlier.packed.digest == file.packed.digest)
    }
}

impl<'a> CheckedRelease<'a> {
    /// Returns whether `earlier` has all the unchecked code of this release, so that none of that code is new.
    ///
    /// Removed code counts as a change, because nothing has checked that the build no longer generates it.
    pub fn has_no_unchecked_change_since(self, earlier: &EarlierFiles<'_>) -> bool {
        let is_unchecked = |file: &&PackageFile| self.checks.origin_of(file).status() >= FileStatus::Unchecked;
        self.published.members.iter().filter(is_unchecked).all(|file| self.has_same_code(file, earlier))
            && !self.lacking(earlier).any(PackageFile::is_code)
    }

    /// Returns the files of `earlier` that this release lacks.
    fn lacking<'e>(self, earlier: &EarlierFiles<'e>) -> impl Iterator<Item = &'e PackageFile> {
        let kept: HashSet<_> = self.published.members.iter().flat_map(|file| [&file.path, &file.key]).collect();
        earlier.by_path.values().copied().filter(move |file| !kept.contains(&file.path) && !kept.contains(&file.key))
    }

    /// Lists the files that have changed since `base`, the most urgent first. Without a base, every file counts as added.
    ///
    /// An attacker can upload a payload twice, so that the base has it too. Unexplained files are therefore always listed. Unchecked
    /// files and the subjects of risk signals are also listed if they have changed since `older`, a release before the base.
    pub fn changes(self, base: Option<&EarlierFiles<'a>>, older: Option<&EarlierFiles<'a>>) -> Vec<FileChange<'a>> {
        let scripts = self.published.fields().filter(|field| field.effect.runs_unasked());
        let script_words: HashSet<_> = scripts.flat_map(|script| words(&script.value)).collect();
        let has_signal = |file: &PackageFile| self.signals.iter().any(|signal| is_about(signal, file, &script_words));
        let mut changes: Vec<_> =
            self.published.members.iter().filter_map(|file| self.change(file, has_signal(file), base, older)).collect();
        changes.extend(base.into_iter().flat_map(|base| self.removed(base)));
        changes.sort_by_cached_key(FileChange::urgency);
        changes
    }

    fn change(
        self,
        file: &'a PackageFile,
        has_signal: bool,
        base: Option<&EarlierFiles<'a>>,
        older: Option<&EarlierFiles<'a>>,
    ) -> Option<FileChange<'a>> {
        let origin = self.checks.origin_of(file);
        let differs_from = |earlier: &&EarlierFiles<'a>| match origin.status() {
            FileStatus::Unchecked if !has_signal => !self.has_same_code(file, earlier),
            _ => !earlier.has_same_bytes(file),
        };
        let is_new_since_base = base.is_none_or(|base| differs_from(&base));
        let older = older.filter(|_| has_signal || origin.status() >= FileStatus::Unchecked);
        let earlier = base.filter(differs_from).or(older.filter(differs_from));

        // A diff against the commit shows exactly the injected lines, without the honest changes to the same file.
        let committed = self.checks.committed(file);
        let (compared_with, before) = match (committed, earlier) {
            (Some(committed), _) if origin == FileOrigin::Unexplained => (ComparedWith::Commit, Some(committed)),
            (_, Some(earlier)) => (ComparedWith::Release(earlier.version), earlier.counterpart(file).map(PackageFile::content)),
            (_, None) if is_new_since_base || origin == FileOrigin::Unexplained => (ComparedWith::Nothing, None),
            (_, None) => return None,
        };
        let after = file.packed.content.as_deref();
        let name = &file.packed.name;
        Some(FileChange { path: &file.path, name, origin: Some(origin), has_signal, is_new_since_base, compared_with, before, after })
    }

    fn removed(self, base: &EarlierFiles<'a>) -> Vec<FileChange<'a>> {
        let change = |file: &'a PackageFile| FileChange {
            path: &file.path,
            name: &file.packed.name,
            origin: None,
            has_signal: self.signals.iter().any(|signal| signal.subject.as_ref() == Some(&file.key)),
            is_new_since_base: true,
            compared_with: ComparedWith::Release(base.version),
            before: Some(file.content()),
            after: None,
        };
        self.lacking(base).map(change).collect()
    }

    /// Returns whether `earlier` has a file with the same path and the same code. Only the stated version may differ.
    fn has_same_code(self, file: &PackageFile, earlier: &EarlierFiles<'_>) -> bool {
        let Some(other) = earlier.counterpart(file) else { return false };
        let version = &self.published.version;
        if let (Role::Manifest(_), Role::Manifest(fields)) = (&file.role, &other.role) {
            let known: BTreeSet<_> = fields.iter().flat_map(|field| [field.clone(), field.unstamped(earlier.version)]).collect();
            let is_known = |field: &Field| known.contains(field) || known.contains(&field.unstamped(version));
            let own = packaging::settings(file);
            let before = &earlier.settings[&(other.path.as_str(), other.packed.digest)];
            let is_kept = |key: &String| {
                own.get(key) == before.get(key)
                    || own.get(key) == before.get(key).map(|value| value.replace(earlier.version, version)).as_ref()
            };
            return self.checks.undeclared(file).iter().all(is_known) && self.checks.differing_settings(file).all(is_kept);
        }
        let change = VersionChange { before: Some(earlier.version), after: version };
        let is_restamped = || syntax::differs_only_in_version(&file.path, other.content(), file.content(), change);
        file.packed.digest == other.packed.digest || (file.unstamped == other.unstamped && is_restamped())
    }
}

/// Returns whether a reviewer must read `file` to judge `signal`. `script_words` are the words of the package's install scripts.
fn is_about(signal: &Departure, file: &PackageFile, script_words: &HashSet<&str>) -> bool {
    subject::is_about(signal, file) || (signal.kind == DepartureKind::InstallScript && script_words.contains(file_name(&file.path)))
}

impl FileChange<'_> {
    /// Returns how far the file has been checked. `None` if it was removed.
    pub fn status(&self) -> Option<FileStatus> {
        self.origin.map(FileOrigin::status)
    }

    /// Returns a key that is lowest for the change that a reviewer should read first.
    ///
    /// Small changes come before large ones, because an injected statement is small and a reviewer can read it. Among unexplained files,
    /// changed ones come before added ones, because added code runs only if other code loads it.
    fn urgency(&self) -> impl Ord + use<> {
        let is_unexplained = self.status() == Some(FileStatus::Unexplained);
        let is_added = is_unexplained && self.before.is_none();
        (!is_unexplained, !self.has_signal, Reverse(self.status()), !self.is_new_since_base, is_added, self.size(), self.path.to_owned())
    }

    /// Estimates the size of the change in bytes, without computing a diff.
    fn size(&self) -> usize {
        fn pieces(content: Option<&[u8]>) -> HashSet<&[u8]> {
            content.unwrap_or_default().split(|byte| b"\n;{}".contains(byte)).collect()
        }
        pieces(self.before).symmetric_difference(&pieces(self.after)).map(|piece| piece.len()).sum()
    }
}
