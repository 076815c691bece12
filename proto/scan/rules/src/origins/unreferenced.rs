//! Finds stray files: files that no commit contains, but that nothing in the package refers to or loads. Does no I/O.

use std::collections::BTreeSet;

use super::Evidence;
use crate::contents::file_kinds::{is_compiled, is_for_a_tool, module_name};
use crate::contents::{Loading, PackageFile, Role};
use crate::loading::references::{self, Referrer};

/// The maximum number of files that are checked for references, because each needs a search through all other files.
///
/// If there are more, all of them are assumed to be referenced.
const CANDIDATES_MAX: usize = 256;

/// Returns those of the file indices in `places` whose files nothing in the package refers to or loads.
///
/// The result is empty unless the commit was identified by the release's version, for example through its tag.
pub(crate) fn among(evidence: &Evidence<'_>, places: &BTreeSet<usize>) -> BTreeSet<usize> {
    let members = &evidence.published.members;
    // A file whose content was not kept in memory could refer to any other file.
    let is_all_read = members.iter().all(|member| member.packed.content.is_some());
    if !evidence.tree.is_versioned || !is_all_read || places.len() > CANDIDATES_MAX {
        return BTreeSet::new();
    }
    let candidates: BTreeSet<_> = places.iter().copied().filter(|place| may_be_stray(evidence, &members[*place])).collect();
    let unreached = references::unreached(evidence.published, evidence.packer, with_neighbours(evidence, &candidates), &Referrer::reaches);
    &unreached & &candidates
}

/// Adds the other files of each directory that has a candidate and no build target.
///
/// The commit may have their content, but they load nothing unless something reaches them first.
fn with_neighbours(evidence: &Evidence<'_>, candidates: &BTreeSet<usize>) -> BTreeSet<usize> {
    let members = &evidence.published.members;
    let loading = |place: usize| evidence.packer.loading(evidence.published, &members[place]);
    let top = |place: usize| members[place].path.split('/').next();
    let folders: BTreeSet<_> = candidates.iter().copied().filter(|place| loading(*place) == Loading::ByDirectory).map(top).collect();
    let neighbours = (0..members.len()).filter(|place| folders.contains(&top(*place)) && loading(*place) != Loading::Unknown);
    neighbours.take(CANDIDATES_MAX).chain(candidates.iter().copied()).collect()
}

/// Returns whether `member` is harmless if nothing refers to it.
///
/// The commit must have no file at its path, unless that only configures a development tool. No tool may load a file of its kind
/// automatically, and it must not hide another module.
fn may_be_stray(evidence: &Evidence<'_>, member: &PackageFile) -> bool {
    let may_hide = |other: &PackageFile| is_same_module(other, member) && !is_committed_package(evidence, other, member);
    let is_alike = |other: &&PackageFile| other.path.eq_ignore_ascii_case(&member.path) || may_hide(other);
    let committed = evidence.tree.originals.get(&member.path).and_then(Option::as_deref).unwrap_or_default();
    member.role == Role::Plain
        && !is_compiled(&member.path, member.content())
        && !member.path.split('/').any(|part| part == ".." || part.eq_ignore_ascii_case("node_modules") || part.contains('\\'))
        && (!evidence.tree.has_path(&member.path) || [committed, member.content()].iter().all(|text| is_for_a_tool(&member.path, text)))
        && evidence.packer.loading(evidence.published, member) != Loading::Unknown
        && evidence.published.members.iter().filter(is_alike).count() == 1
}

/// Returns whether both files have the same import name, ignoring case.
fn is_same_module(one: &PackageFile, other: &PackageFile) -> bool {
    module_name(&one.path).zip(module_name(&other.path)).is_some_and(|(one, other)| one.eq_ignore_ascii_case(other))
}

/// Returns whether `package` is a committed `a/__init__.py` and `module` is `a.py`. Python then always imports the package.
fn is_committed_package(evidence: &Evidence<'_>, package: &PackageFile, module: &PackageFile) -> bool {
    let name = package.path.strip_suffix("/__init__.py");
    name.is_some() && name == module.path.strip_suffix(".py") && evidence.tree.has_in_place(package)
}
