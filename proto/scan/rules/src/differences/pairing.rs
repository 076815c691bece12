//! Pairs the files of two packages by path. Files whose names vary, such as hashed bundles, are paired by directory and extension.

use std::collections::{HashMap, HashSet};

use crate::contents::file_kinds::{extension, parent};
use crate::contents::{Contents, PackageFile};

/// The maximum number of files with the same directory and extension that are searched for a similar name.
const SPARE_MAX: usize = 512;

/// An index of one package's files, for finding the counterpart of a file from another package.
#[derive(Debug)]
pub(crate) struct Counterparts<'a> {
    by_key: HashMap<&'a str, &'a PackageFile>,
    /// The files whose path the other package lacks, by directory and extension.
    spare: HashMap<(&'a str, &'a str), Vec<&'a PackageFile>>,
}

impl<'a> Counterparts<'a> {
    /// Indexes the package `file`, so that counterparts for the files of `other` can be looked up in it.
    pub(crate) fn of(file: &'a Contents, other: &Contents) -> Self {
        let taken: HashSet<_> = other.members.iter().map(|member| &*member.key).collect();
        let mut spare: HashMap<_, Vec<_>> = HashMap::new();
        for member in file.members.iter().filter(|member| !taken.contains(&*member.key)) {
            spare.entry(kind(member)).or_default().push(member);
        }
        Self { by_key: file.members.iter().map(|member| (&*member.key, member)).collect(), spare }
    }

    /// Returns the file with the same path as `member`.
    ///
    /// If there is none, returns an unpaired file with the same directory and extension: one with the same content, or else the one with
    /// the most similar name.
    pub(crate) fn find(&self, member: &'a PackageFile) -> Option<&'a PackageFile> {
        let likeness = |other: &&PackageFile| {
            let shared = other.key.bytes().zip(member.key.bytes()).take_while(|(one, other)| one == other).count();
            (other.packed.digest == member.packed.digest, shared, usize::MAX - other.content().len().abs_diff(member.content().len()))
        };
        let similar = || self.spare.get(&kind(member))?.iter().take(SPARE_MAX).copied().max_by_key(likeness);
        self.by_key.get(&*member.key).copied().or_else(similar)
    }
}

fn kind(member: &PackageFile) -> (&str, &str) {
    (parent(&member.key), extension(&member.key))
}
