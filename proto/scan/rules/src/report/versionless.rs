//! Computes digests of reported files that ignore the release's version. Does no I/O.
//!
//! Signed approvals compare these digests, so that approving a file also covers later releases in which only the version differs.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::Digest;
use quorate_proto::account::Change;
use quorate_proto::result::Outcome;

use crate::contents::{Field, OWN_VERSION, PackageFile, Role};
use crate::origins::{Evidence, FileOrigins};

/// Returns the [version-independent digests](quorate_proto::account::Account::unstamped) of the reported files.
///
/// The reported files are the published files that `changes` lists, and those that differ from the rebuild according to `outcome`.
pub fn unstamped(evidence: &Evidence<'_>, origins: &FileOrigins, changes: &[Change], outcome: &Outcome) -> BTreeMap<Digest, Digest> {
    let differences = if let Outcome::Different { differences, .. } = outcome { &differences.members[..] } else { &[] };
    let listed: BTreeSet<_> = changes.iter().map(|one| one.published).chain(differences.iter().filter_map(|one| one.published)).collect();
    let mut found: BTreeMap<Digest, Option<Digest>> = BTreeMap::new();
    for member in evidence.published.members.iter().filter(|member| listed.contains(&member.packed.digest)) {
        let own = Some(of_manifest(evidence, origins, member).unwrap_or(member.unstamped));
        // Two files with the same content can get different version-independent digests, for example if only one is a manifest. Neither
        // digest is kept then, so that approving one file does not approve the other.
        found.entry(member.packed.digest).and_modify(|known| *known = known.filter(|_| *known == own)).or_insert(own);
    }
    found.into_iter().filter_map(|(content, own)| Some((content, own.filter(|own| *own != content)?))).collect()
}

/// Returns a digest of the unexplained part of a manifest: its unexplained fields, and the lines that differ from the rebuild.
///
/// The rest is left out because a manifest changes with every release. Returns `None` for files that are neither manifests nor metadata.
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
    // For each line, count how many more times it occurs in the published manifest than in the rebuilt manifest.
    let mut lines: BTreeMap<String, i64> = BTreeMap::new();
    for (content, step) in made.into_iter().flat_map(|made| [(member.content(), 1), (made.map_or(&[][..], PackageFile::content), -1)]) {
        for line in std::str::from_utf8(content).ok()?.split('\n') {
            *lines.entry(line.replace(version, OWN_VERSION)).or_default() += step;
        }
    }
    lines.retain(|_, more| *more != 0);
    // If only the order of the lines differs, the counts are all zero and do not describe the difference, so no digest is returned.
    let is_described = !fields.is_empty() || !lines.is_empty();
    // The leading byte `0xff` is not valid UTF-8, so this digest cannot collide with the digest of a text file.
    is_described.then(|| Digest::of(&[&[0xff], &serde_json::to_vec(&(fields, lines)).expect("plain data")[..]].concat()))
}
