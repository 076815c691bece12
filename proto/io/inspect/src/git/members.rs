//! Reads the members of a published tar, so that the search can compare them with commits.

use std::io::Read as _;
use std::path::Path;

use super::{MEMBERS_MAX, PublishedMember};
use crate::tarball;

/// Largest published member to compare, and the limit for all members together, in bytes.
const MEMBER_BYTES_MAX: u64 = 16 << 20;
pub const MEMBERS_BYTES_MAX: u64 = 256 << 20;

/// The files below the top folder, as far as the limits allow. An unreadable archive has none. `name` tells the compression.
pub fn tar_members(path: &Path, name: &str) -> Vec<PublishedMember> {
    let (mut members, mut left) = (Vec::new(), MEMBERS_BYTES_MAX);
    let walked = tarball::walk(path, name, |entry| {
        let fits = members.len() < MEMBERS_MAX && entry.size() <= MEMBER_BYTES_MAX.min(left);
        if let Some(inside) = tarball::below_top(&tarball::entry_name(entry)).filter(|_| fits && entry.header().entry_type().is_file()) {
            left -= entry.size();
            let mut content = Vec::new();
            entry.take(MEMBER_BYTES_MAX).read_to_end(&mut content)?;
            let executable = entry.header().mode().is_ok_and(|mode| mode & 0o100 != 0);
            members.push(PublishedMember::of(inside, &content, executable));
        }
        Ok(())
    });
    walked.map(|()| members).unwrap_or_default()
}
