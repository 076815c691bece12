//! Compares two rebuilds of the same release. Content that varies between them is nondeterministic, and so is no evidence of tampering.

use std::collections::HashSet;

use super::text;
use super::text::pieces;
use crate::contents::PackageFile;

/// Returns whether a published file differs from the first rebuild only where the second rebuild differs from the first too.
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
    // Each line or statement that only the published file has must replace one that varies between the two rebuilds. Anything beyond that
    // was inserted, and is still new code.
    replaced.iter().all(|piece| !second.contains(*piece)) && own <= replaced.len()
}
