//! Gives listed members a digest that a later release has too, if it differs only in its version. Vouches compare it. Does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Digest;
use quorate_proto::account::Change;
use quorate_proto::result::Outcome;

use crate::contents::{Field, OWN_VERSION, PackageFile, Role};
use crate::origins::{Evidence, FileOrigins};

/// The [digests](quorate_proto::account::Account::unstamped) for the published contents of these changes and of the outcome's differences.
pub fn unstamped(evidence: &Evidence<'_>, origins: &FileOrigins, changes: &[Change], outcome: &Outcome) -> BTreeMap<Digest, Digest> {
    let differences = if let Outcome::Different { differences, .. } = outcome { &differences.members[..] } else { &[] };
    let listed: BTreeSet<_> = changes.iter().map(|one| one.published).chain(differences.iter().filter_map(|one| one.published)).collect();
    let mut found: BTreeMap<Digest, Option<Digest>> = BTreeMap::new();
    for member in evidence.published.members.iter().filter(|member| listed.contains(&member.packed.digest)) {
        let own = Some(of_manifest(evidence, origins, member).unwrap_or(member.unstamped));
        // Members with one content and different roles must not stand for each other.
        found.entry(member.packed.digest).and_modify(|known| *known = known.filter(|_| *known == own)).or_insert(own);
    }
    found.into_iter().filter_map(|(content, own)| Some((content, own.filter(|own| *own != content)?))).collect()
}

/// A manifest changes with every release, so only its unexplained part counts: the fields, and the lines that differ from the rebuild.
fn of_manifest(evidence: &Evidence<'_>, origins: &FileOrigins, member: &PackageFile) -> Option<Digest> {
    if !matches!(member.role, Role::Manifest(_) | Role::Metadata) {
        return None;
    }
    let version = &evidence.published.version;
    let made = evidence.rebuilt.map(|rebuilt| rebuilt.members.iter().find(|made| made.key == member.key));
    let is_open = |field: &&Field| match made {
        Some(made) => made.is_none_or(|made| !made.fields().contains(field)),
        None => origins.open.iter().any(|open| open.change.member == member.packed.name && open.is_about(field)),
    };
    let fields: BTreeSet<_> = member.fields().iter().filter(is_open).map(|field| field.unstamped(version)).collect();
    // For each line, how many more copies the published manifest has.
    let mut lines: BTreeMap<String, i64> = BTreeMap::new();
    for (content, step) in made.into_iter().flat_map(|made| [(member.content(), 1), (made.map_or(&[][..], PackageFile::content), -1)]) {
        for line in std::str::from_utf8(content).ok()?.split('\n') {
            *lines.entry(line.replace(version, OWN_VERSION)).or_default() += step;
        }
    }
    lines.retain(|_, more| *more != 0);
    // A difference in the order alone is not described by the lines.
    let is_described = !fields.is_empty() || !lines.is_empty();
    // The first byte is not valid UTF-8, so no text has this digest.
    is_described.then(|| Digest::of(&[&[0xff], &serde_json::to_vec(&(fields, lines)).expect("plain data")[..]].concat()))
}
