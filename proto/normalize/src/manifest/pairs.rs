//! Generated files whose canonical form depends on both archives.

use super::record::Record;
use super::{Generated, file_list, is_dist_info, known, python, vcs_info};
use crate::pairing::Pairing;
use crate::pass::Pass;
use crate::reading::{Format, Member, Reading, Summary};

/// Two members that say the same, with the form that stands for both.
struct Equal {
    published_index: u32,
    rebuilt_index: u32,
    canonical: Summary,
}

/// Canonicalises files that differ, as far as the two archives together allow it. Then frees the contents, except
/// for `RECORD`, which [`list_nested`] needs.
pub(crate) fn reconcile<'a>(published: &mut Reading<'a>, rebuilt: &mut Reading<'a>, format: Format) {
    match format {
        Format::Crate => reconcile_vcs_info(published, rebuilt, format),
        Format::Wheel | Format::Sdist => {
            reconcile_metadata([&mut *published, &mut *rebuilt], format, Pass::ScmFileList);
            reconcile_metadata([&mut *published, &mut *rebuilt], format, Pass::PythonMetadata);
        }
        Format::Npm | Format::Jar | Format::Other => {}
    }
    for member in published.members.iter_mut().chain(&mut rebuilt.members).filter(|member| known(format, member) != Some(Generated::Record))
    {
        member.content.held = None;
    }
}

/// Canonicalises the `RECORD` of two wheels again, if it lists nested archives that were found to be equal.
pub(crate) fn list_nested(readings: [&mut Reading<'_>; 2], format: Format) {
    for reading in readings {
        if format == Format::Wheel && reading.members.iter().any(|member| member.manifest_pass() == Some(Pass::NestedArchive)) {
            list_again(reading, Pass::NestedArchive);
        }
    }
}

/// Canonicalises `.cargo_vcs_info.json`, of which only what both files state counts.
fn reconcile_vcs_info<'a>(published: &mut Reading<'a>, rebuilt: &mut Reading<'a>, format: Format) {
    let is_vcs_info = |member: &&mut Member<'_>| known(format, member) == Some(Generated::VcsInfo);
    let (one, other) = (published.members.iter_mut().find(is_vcs_info), rebuilt.members.iter_mut().find(is_vcs_info));
    let (Some(one), Some(other)) = (one, other) else { return };
    let contents = one.content.held.as_deref().zip(other.content.held.as_deref());
    let Some(canonical) = contents.and_then(|(one, other)| vcs_info::common(one, other)) else { return };
    for member in [one, other] {
        member.set_manifest(Summary::of(&canonical), Pass::CrateVcsInfo);
    }
}

/// Canonicalises Python's metadata where it says the same in another way. All other files keep the forms that they have,
/// because results that were signed earlier contain digests of those.
fn reconcile_metadata([published, rebuilt]: [&mut Reading<'_>; 2], format: Format, pass: Pass) {
    let equal = equal_metadata([&*published, &*rebuilt], format, pass);
    for Equal { published_index, rebuilt_index, canonical } in &equal {
        for (reading, index) in [(&mut *published, published_index), (&mut *rebuilt, rebuilt_index)] {
            if let Some(member) = usize::try_from(*index).ok().and_then(|index| reading.members.get_mut(index)) {
                member.set_manifest(*canonical, pass);
            }
        }
    }
    if format == Format::Wheel && !equal.is_empty() {
        list_again(published, pass);
        list_again(rebuilt, pass);
    }
}

fn equal_metadata([published, rebuilt]: [&Reading<'_>; 2], format: Format, pass: Pass) -> Vec<Equal> {
    let canonical = |member: &Member<'_>| match (pass, known(format, member)?) {
        (Pass::ScmFileList, Generated::FileList) => file_list::canonical(member.content.held.as_deref()?),
        (Pass::PythonMetadata, generated) => python::canonical(generated, member.content.held.as_deref()?),
        _ => None,
    };
    let pairing = Pairing::of(published, rebuilt);
    let differing = pairing.both.iter().filter(|pair| pair.published.manifest() != pair.rebuilt.manifest());
    let equal = differing.filter_map(|pair| {
        let form = canonical(pair.published)?;
        let is_equal = canonical(pair.rebuilt)? == form;
        let (published_index, rebuilt_index) = (pair.published_index, pair.rebuilt_index);
        is_equal.then(|| Equal { published_index, rebuilt_index, canonical: Summary::of(&form) })
    });
    equal.collect()
}

/// Canonicalises `RECORD` again, because it lists the canonical forms of the other files.
fn list_again(reading: &mut Reading<'_>, pass: Pass) {
    let Some(at) = reading.members.iter().position(|member| is_dist_info(&member.name, b"RECORD")) else { return };
    let content = reading.members.get(at).and_then(|member| member.content.held.as_deref());
    let Some(record) = content.and_then(|content| Record::parse(content).ok()) else { return };
    let manifest = Summary::of(&record.canonical_with(&reading.members));
    if let Some(member) = reading.members.get_mut(at) {
        member.set_manifest(manifest, pass);
    }
}
