//! Notes the tags that have recently moved in a permitted way, such as `v4` to a newer release.
//!
//! The memory of tags follows such a move at once. Without a note, only the first command to list the tags would see it.

use std::io;

use quorate_proto::action::{ActionName, CommitId};
use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::Cache;
use quorate_rules::actions::tags::KnownTags;
use quorate_rules::releases::SETTLED;

use crate::notes::now;

/// Notes each tag that has another commit `after` an update of the memory than `before` it.
pub(super) fn note(cache: &Cache, name: &ActionName, before: &KnownTags, after: &KnownTags) -> io::Result<()> {
    for (tag, commit) in before.changed_in(after) {
        // After a second move, the first commit is still the last one that a project has used for long.
        let from = recent(cache, name, tag).unwrap_or_else(|| commit.clone());
        cache.put_own_derived(&entry_name(name, tag), &[format!("{} {from}", now()).as_bytes()])?;
    }
    Ok(())
}

/// Returns the commit that a tag has left, if this machine noticed that in the last 14 days.
pub(super) fn recent(cache: &Cache, name: &ActionName, tag: &str) -> Option<CommitId> {
    let note = cache.own_derived(&entry_name(name, tag))?;
    let (time, from) = note.split_once(' ')?;
    from.parse().ok().filter(|_| time.parse().is_ok_and(|time: Timestamp| now() < time.plus(SETTLED)))
}

fn entry_name(name: &ActionName, tag: &str) -> String {
    format!("seen-move-{}", Digest::of(format!("{} {tag}", name.package()).as_bytes()).to_hex())
}
