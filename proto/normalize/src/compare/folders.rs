//! Finds the entries of folders that only one archive has, and that unpacking the other archive creates too.
//!
//! SPEC normal-form: Directory entries.

use std::collections::BTreeSet;

use crate::pairing::Pairing;
use crate::reading::{Format, Kind, Member};

/// Removes such entries from `pairing`, and returns their names.
pub(super) fn take_implied<'r>(pairing: &mut Pairing<'r, '_>, format: Format) -> BTreeSet<&'r [u8]> {
    let mut implied = BTreeSet::new();
    // dpkg records the folders of a package, and Java looks them up in a jar.
    if matches!(format, Format::Jar | Format::Other) {
        return implied;
    }
    let shared = pairing.both.iter().filter(|pair| pair.published.kind == Kind::File && pair.rebuilt.kind == Kind::File);
    let files: Vec<&[u8]> = shared.map(|pair| &*pair.published.name).collect();
    for members in [&mut pairing.only_published, &mut pairing.only_rebuilt] {
        implied.extend(members.extract_if(.., |member| is_implied(member, &files)).map(|member| &*member.name));
    }
    implied
}

/// `files` are sorted.
fn is_implied(member: &Member<'_>, files: &[&[u8]]) -> bool {
    if member.kind != Kind::Directory || !member.has_folder_mode || member.content.summary.size > 0 {
        return false;
    }
    let prefix = [&*member.name, b"/".as_slice()].concat();
    let first = files.partition_point(|file| *file < prefix.as_slice());
    files.get(first).is_some_and(|file| file.starts_with(&prefix))
}
