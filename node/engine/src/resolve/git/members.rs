//! Reads the members of a published tar, so that the search can compare them with commits.

use std::io::Read as _;
use std::path::Path;

use super::{MEMBERS_MAX, PublishedMember};
use crate::source::unpack;

/// Largest published member to compare, and the limit for all members together, in bytes.
const MEMBER_BYTES_MAX: u64 = 16 << 20;
pub(crate) const MEMBERS_BYTES_MAX: u64 = 256 << 20;

/// The files below the top folder, as far as the limits allow. An unreadable archive has none. `name` tells the compression.
pub(crate) fn tar_members(path: &Path, name: &str) -> Vec<PublishedMember> {
    let (mut members, mut left) = (Vec::new(), MEMBERS_BYTES_MAX);
    let walked = unpack::walk(path, name, |entry| {
        let fits = members.len() < MEMBERS_MAX && entry.size() <= MEMBER_BYTES_MAX.min(left);
        if let Some(inside) = unpack::below_top(&entry.path()?).filter(|_| fits && entry.header().entry_type().is_file()) {
            left -= entry.size();
            let mut content = Vec::new();
            entry.take(MEMBER_BYTES_MAX).read_to_end(&mut content)?;
            let executable = entry.header().mode().is_ok_and(|mode| mode & 0o100 != 0);
            members.push(PublishedMember::of(inside.to_string_lossy(), &content, executable));
        }
        Ok(())
    });
    walked.map(|()| members).unwrap_or_default()
}
