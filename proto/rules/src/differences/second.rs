//! Compares two rebuilds of one release. What differs between them proves nothing about the published file.

use std::collections::HashSet;

use super::text;
use super::text::pieces;
use crate::contents::PackageFile;

/// Whether a published member differs from its rebuild only where a second rebuild does too.
pub(crate) fn differs_only_where_builds_do(published: &PackageFile, first: &PackageFile, second: &PackageFile) -> bool {
    if first.packed.digest == second.packed.digest {
        return false;
    }
    let [Some(published), Some(first), Some(second)] =
        [published, first, second].map(|member| Some(pieces(text(member)?).collect::<HashSet<_>>()))
    else {
        return true;
    };
    let replaced: HashSet<_> = first.difference(&published).collect();
    let own = published.iter().filter(|piece| !first.contains(*piece) && !second.contains(*piece)).count();
    // A piece of its own must take the place of a varying one. An inserted one stays new.
    replaced.iter().all(|piece| !second.contains(*piece)) && own <= replaced.len()
}
