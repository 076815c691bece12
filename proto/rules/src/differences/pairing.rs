//! Pairs the members of two files: by path, or by kind where names vary, as those of hashed bundles do.

use std::collections::{HashMap, HashSet};

use crate::contents::file_kinds::extension;
use crate::contents::{Contents, PackageFile};

/// Most members of one kind that are searched for a similar name.
const SPARE_MAX: usize = 512;

/// Finds the member of a file that stands for one of another file.
#[derive(Debug)]
pub(crate) struct Counterparts<'a> {
    by_key: HashMap<&'a str, &'a PackageFile>,
    /// The members whose path the other file lacks, by folder and extension.
    spare: HashMap<(&'a str, &'a str), Vec<&'a PackageFile>>,
}

impl<'a> Counterparts<'a> {
    /// Prepares to look in `file` for the members of `other`.
    pub(crate) fn of(file: &'a Contents, other: &Contents) -> Self {
        let taken: HashSet<_> = other.members.iter().map(|member| &*member.key).collect();
        let mut spare: HashMap<_, Vec<_>> = HashMap::new();
        for member in file.members.iter().filter(|member| !taken.contains(&*member.key)) {
            spare.entry(kind(member)).or_default().push(member);
        }
        Self { by_key: file.members.iter().map(|member| (&*member.key, member)).collect(), spare }
    }

    /// The member with the same path, or else the spare one of that kind with the same content or the most similar name.
    pub(crate) fn find(&self, member: &'a PackageFile) -> Option<&'a PackageFile> {
        let likeness = |other: &&PackageFile| {
            let shared = other.key.bytes().zip(member.key.bytes()).take_while(|(one, other)| one == other).count();
            (other.packed.digest == member.packed.digest, shared, usize::MAX - other.content().len().abs_diff(member.content().len()))
        };
        let similar = || self.spare.get(&kind(member))?.iter().take(SPARE_MAX).copied().max_by_key(likeness);
        self.by_key.get(&*member.key).copied().or_else(similar)
    }
}

/// The first folder of a member's path; empty for a file at the top.
pub(crate) fn top(member: &PackageFile) -> &str {
    member.key.split_once('/').map_or("", |(top, _)| top)
}

fn kind(member: &PackageFile) -> (&str, &str) {
    (member.key.rsplit_once('/').map_or("", |(folder, _)| folder), extension(&member.key))
}
