//! Pairs the members of two files: by path, or by kind where names vary, as those of hashed bundles do.

use std::collections::{HashMap, HashSet};

use crate::account::inventory::{Inventory, Member};
use crate::account::kinds::extension;

/// Most members of one kind that are searched for a similar name.
const SPARE_MAX: usize = 512;

/// Finds the member of a file that stands for one of another file.
#[derive(Debug)]
pub(super) struct Counterparts<'a> {
    by_key: HashMap<&'a str, &'a Member>,
    /// The members whose path the other file lacks, by folder and extension.
    spare: HashMap<(&'a str, &'a str), Vec<&'a Member>>,
}

impl<'a> Counterparts<'a> {
    /// Prepares to look in `file` for the members of `other`.
    pub(super) fn of(file: &'a Inventory, other: &Inventory) -> Self {
        let taken: HashSet<_> = other.members.iter().map(|member| &*member.key).collect();
        let mut spare: HashMap<_, Vec<_>> = HashMap::new();
        for member in file.members.iter().filter(|member| !taken.contains(&*member.key)) {
            spare.entry(kind(member)).or_default().push(member);
        }
        Self { by_key: file.members.iter().map(|member| (&*member.key, member)).collect(), spare }
    }

    /// The member with the same path, or else the spare one of that kind with the same content or the most similar name.
    pub(super) fn find(&self, member: &'a Member) -> Option<&'a Member> {
        let likeness = |other: &&Member| {
            let shared = other.key.bytes().zip(member.key.bytes()).take_while(|(one, other)| one == other).count();
            (other.packed.digest == member.packed.digest, shared, usize::MAX - other.content().len().abs_diff(member.content().len()))
        };
        let similar = || self.spare.get(&kind(member))?.iter().take(SPARE_MAX).copied().max_by_key(likeness);
        self.by_key.get(&*member.key).copied().or_else(similar)
    }
}

/// The first folder of a member's path; empty for a file at the top.
pub(super) fn top(member: &Member) -> &str {
    member.key.split_once('/').map_or("", |(top, _)| top)
}

fn kind(member: &Member) -> (&str, &str) {
    (member.key.rsplit_once('/').map_or("", |(folder, _)| folder), extension(&member.key))
}
