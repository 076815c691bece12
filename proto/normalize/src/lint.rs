//! The lint of names and links, the same for every container.
//!
//! Finds names that could be written outside of the target folder, that tools read in different ways, or that collide
//! on a file system that ignores case or accents. The check for collisions is coarse on purpose: a false alarm appears
//! on both sides of a comparison, so it changes nothing.
//! Members with the same place are added as harmless, because that depends on their contents: see [`Structure`](crate::Structure).
//! SPEC normal-form: Names and links.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

use quorate_proto::comparison::AnomalyKind;

use crate::names;
use crate::reading::{Findings, Kind, Member, Reading};

/// How an archive is unpacked, as far as that changes what a name means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// Into a folder.
    Folder,
    /// Into a folder, without the first part of each name, as npm does.
    StrippedFolder,
    /// Into the root of a system, where absolute links are normal.
    Root,
}

/// The deepest path whose parents are all checked. Honest archives have no deeper one, and the lint would need
/// quadratic time for it.
const PARTS_MAX: usize = 64;

/// Adds a finding for each fault in the names and links of all members.
pub(crate) fn members(reading: &mut Reading<'_>, target: Target) {
    let Reading { members, findings, .. } = reading;
    for member in members.iter() {
        lint_name(&member.name, findings);
        lint_type(member, findings);
    }
    lint_duplicates(members, findings);
    lint_collisions(members, findings);
    lint_links(members, target, findings);
    if target == Target::StrippedFolder {
        lint_stripped(members, findings);
    }
}

/// Finds members that collide once the first part of their names is dropped.
fn lint_stripped(members: &[Member<'_>], findings: &mut Findings) {
    let mut places: HashMap<&[u8], &[u8]> = HashMap::new();
    for member in members.iter().filter(|member| member.kind != Kind::Directory) {
        let first = member.name.iter().position(|&byte| byte == b'/').map_or(0, |at| at + 1);
        let place = member.name.get(first..).unwrap_or_default();
        if *places.entry(place).or_insert(&*member.name) != &*member.name {
            let detail = "the same as another member but for the first part of the name, which npm drops";
            findings.add_harmless(AnomalyKind::CollidingName, Some(&member.name), detail);
        }
    }
}

fn lint_name(name: &[u8], findings: &mut Findings) {
    let mut add = |kind, detail: &str| findings.add(kind, Some(name), detail);
    if let Some(fault) = malformation(name) {
        add(AnomalyKind::MalformedName, fault);
    }
    if name.first() == Some(&b'/') {
        add(AnomalyKind::PathEscape, "absolute name");
    }
    if has_drive(name) {
        add(AnomalyKind::PathEscape, "name with a drive letter");
    }
    if name.split(|&byte| byte == b'/').count() > PARTS_MAX {
        add(AnomalyKind::AbsurdSize, "more parts than any honest name has");
    }
    // Windows accepts the backslash as a separator, too.
    let parts = || name.split(|&byte| byte == b'/' || byte == b'\\');
    if parts().any(|part| part == b"..") {
        add(AnomalyKind::PathEscape, "`..` in the name");
    }
    if parts().any(|part| part == b".") || name.split(|&byte| byte == b'/').skip(1).any(<[u8]>::is_empty) {
        findings.add_harmless(AnomalyKind::NonCanonical, Some(name), "`.` or an empty part in the name");
    }
}

fn malformation(name: &[u8]) -> Option<&'static str> {
    if name.is_empty() {
        return Some("empty name");
    }
    let Ok(text) = std::str::from_utf8(name) else {
        return Some("name that is not UTF-8");
    };
    if text.contains('\\') {
        return Some("backslash in the name");
    }
    text.contains(names::is_hidden).then_some("NUL, control or invisible character in the name")
}

fn has_drive(name: &[u8]) -> bool {
    matches!(name, [letter, b':', ..] if letter.is_ascii_alphabetic())
}

fn lint_type(member: &Member<'_>, findings: &mut Findings) {
    if member.kind == Kind::Special {
        // Java's tools write such a mode for directories.
        let add = if member.name.ends_with(b"/") { Findings::add_harmless } else { Findings::add };
        add(findings, AnomalyKind::SpecialFile, Some(&member.name), "device, FIFO or socket");
    }
}

fn lint_duplicates(members: &[Member<'_>], findings: &mut Findings) {
    let mut seen = HashSet::with_capacity(members.len());
    for member in members {
        if !seen.insert(&*member.name) {
            findings.add_harmless(AnomalyKind::DuplicateName, Some(&member.name), "name of an earlier member");
        }
    }
}

/// Finds names and parent folders that differ but fold to the same key, and files that are parents of other members.
fn lint_collisions(members: &[Member<'_>], findings: &mut Findings) {
    let mut leaves: Vec<(&[u8], Kind)> = members.iter().map(|member| (&*member.name, member.kind)).collect();
    // Where a name occurs twice the last member wins, as when unpacking. The stable sort keeps it last.
    leaves.sort_by_key(|(name, _)| *name);
    let obstacles: HashMap<&[u8], Kind> = last_of_each(&leaves).filter(|(_, kind)| *kind != Kind::Directory).collect();
    let mut spellings: HashMap<Cow<'_, [u8]>, &[u8]> = HashMap::with_capacity(leaves.len());
    let mut before: &[u8] = &[];
    for (path, _) in last_of_each(&leaves) {
        // Parents that the previous name shares were checked with it.
        for prefix in prefixes(path).filter(|prefix| !is_parent(prefix, before)) {
            let spelling = spellings.entry(names::fold(prefix)).or_insert(prefix);
            if *spelling != prefix {
                let detail = "folds to the same name as another member or its parent";
                findings.add_harmless(AnomalyKind::CollidingName, Some(prefix), detail);
                *spelling = prefix;
            }
        }
        for parent in prefixes(path).filter(|prefix| prefix.len() < path.len()) {
            lint_parent(path, obstacles.get(parent), findings);
        }
        before = path;
    }
}

/// Returns the last of each run of equal names.
fn last_of_each<'l, 'n>(leaves: &'l [(&'n [u8], Kind)]) -> impl Iterator<Item = (&'n [u8], Kind)> + use<'l, 'n> {
    leaves.iter().enumerate().filter(|(at, (name, _))| leaves.get(at + 1).is_none_or(|(next, _)| next != name)).map(|(_, leaf)| *leaf)
}

fn is_parent(prefix: &[u8], path: &[u8]) -> bool {
    path.get(prefix.len()) == Some(&b'/') && path.starts_with(prefix)
}

fn lint_parent(path: &[u8], parent: Option<&Kind>, findings: &mut Findings) {
    match parent {
        None | Some(Kind::Directory) => {}
        Some(Kind::Symlink | Kind::Hardlink) => {
            findings.add(AnomalyKind::EscapingLink, Some(path), "written through a link of the archive");
        }
        Some(Kind::File | Kind::Special | Kind::Archive) => {
            findings.add(AnomalyKind::CollidingName, Some(path), "its parent is a file");
        }
    }
}

/// Returns `a`, `a/b` and `a/b/c` for `a/b/c`: at most the first [`PARTS_MAX`], and the full path.
fn prefixes(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    let ends = path.iter().enumerate().filter(|(_, byte)| **byte == b'/').map(|(at, _)| at).take(PARTS_MAX);
    ends.chain([path.len()]).filter_map(|end| path.get(..end)).filter(|prefix| !prefix.is_empty())
}

fn lint_links(members: &[Member<'_>], target_folder: Target, findings: &mut Findings) {
    let mut earlier: HashSet<&[u8]> = HashSet::new();
    let has_hardlinks = members.iter().any(|member| member.kind == Kind::Hardlink);
    for member in members {
        if let Some(target) = &member.link {
            let fault = match member.kind {
                Kind::Hardlink => (!earlier.contains(&**target)).then_some("hard link to no earlier member"),
                _ if target_folder == Target::Root && target.first() == Some(&b'/') => None,
                _ => symlink_fault(&member.name, target),
            };
            if let Some(fault) = fault {
                findings.add(AnomalyKind::EscapingLink, Some(&member.name), fault);
            }
            if let Some(fault) = malformation(target) {
                findings.add(AnomalyKind::MalformedName, Some(&member.name), format!("link target: {fault}"));
            }
        }
        if has_hardlinks {
            earlier.insert(&member.name);
        }
    }
}

/// Checks the target of a symbolic link. It may start with as many `..` as the link has parents. A `..` further on is
/// a fault, because its meaning depends on whether the part before it is a link itself.
fn symlink_fault(name: &[u8], target: &[u8]) -> Option<&'static str> {
    if target.first() == Some(&b'/') || has_drive(target) {
        return Some("absolute link target");
    }
    let depth = name.split(|&byte| byte == b'/').count().saturating_sub(1);
    let parts: Vec<&[u8]> = target.split(|&byte| byte == b'/').collect();
    let climbs = parts.iter().take_while(|part| **part == b"..").count();
    if climbs > depth {
        return Some("link target outside of the archive");
    }
    parts.iter().skip(climbs).any(|part| *part == b"..").then_some("`..` after a name in a link target")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_target_outside_of_the_archive_is_a_fault() {
        assert_eq!(symlink_fault(b"a/b/link", b"../../c"), None);
        assert!(symlink_fault(b"a/b/link", b"../../../c").is_some());
        assert!(symlink_fault(b"link", b"/etc/passwd").is_some());
        assert!(symlink_fault(b"a/b/link", b"c/../../../..").is_some());
    }
}
