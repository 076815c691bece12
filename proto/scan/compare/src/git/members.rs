//! Reads the files in a published tarball, so that the search can compare them with commits.

use std::path::Path;

use super::{MEMBERS_MAX, PublishedMember};
use crate::tarball;

/// Maximum size in bytes of a single published file to compare.
const MEMBER_BYTES_MAX: u64 = 16 << 20;
/// Maximum total size in bytes of the published files that are compared with a commit.
pub const MEMBERS_BYTES_MAX: u64 = 256 << 20;

/// Returns the regular files under the tarball's top-level directory, skipping any that exceed the size or count limits.
///
/// The file name `name` determines the compression format. Returns an empty list if the archive cannot be read.
pub fn tar_members(path: &Path, name: &str) -> Vec<PublishedMember> {
    let (mut members, mut left) = (Vec::new(), MEMBERS_BYTES_MAX);
    let walked = tarball::walk(path, name, |entry| {
        let fits = members.len() < MEMBERS_MAX && entry.size() <= MEMBER_BYTES_MAX.min(left);
        if let Some(inside) = tarball::below_top(&tarball::entry_name(entry)).filter(|_| fits && entry.header().entry_type().is_file()) {
            left -= entry.size();
            let content = tarball::content(&mut *entry, MEMBER_BYTES_MAX)?;
            let executable = entry.header().mode().is_ok_and(|mode| mode & 0o100 != 0);
            members.push(PublishedMember::of(inside, &content, executable));
        }
        Ok(())
    });
    walked.map_or_default(|()| members)
}
