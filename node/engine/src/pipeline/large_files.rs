//! Replaces the pointers of Git LFS in a source tree by the published members that they name. A pointer has the SHA-256 of its
//! content, so such a member is the source's own file.

use std::path::{Path, PathBuf};
use std::{fs, io};

use quorate_inspect::tarball::UNPACKED_BYTES_MAX;
use quorate_normalize::Limits;
use quorate_proto::Digest;
use quorate_rules::git::lfs;

/// Largest pointer, and most bytes of published contents that are held.
const POINTER_BYTES_MAX: u64 = 200;
const HELD_BYTES_MAX: u64 = 512 << 20;

/// Fills in the contents that the published file has. No code of the tree may have run yet.
pub(super) fn fill(tree: &Path, published: &Path, name: &str) -> io::Result<()> {
    let pointers = pointers(tree)?;
    if pointers.is_empty() {
        return Ok(());
    }
    let members = quorate_normalize::members(&fs::read(published)?, name, &Limits::default(), HELD_BYTES_MAX).unwrap_or_default();
    let mut left = UNPACKED_BYTES_MAX;
    for (path, digest) in pointers {
        let Some(content) = members.all.iter().find(|member| member.digest == digest).and_then(|member| member.content.as_ref()) else {
            continue;
        };
        let Some(rest) = left.checked_sub(content.len() as u64) else { break };
        left = rest;
        fs::write(path, content)?;
    }
    Ok(())
}

fn pointers(tree: &Path) -> io::Result<Vec<(PathBuf, Digest)>> {
    let (mut found, mut folders) = (Vec::new(), vec![tree.to_owned()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let kind = entry.file_type()?;
            if kind.is_dir() {
                folders.push(entry.path());
            } else if kind.is_file() && entry.metadata()?.len() <= POINTER_BYTES_MAX {
                found.extend(lfs::pointer(&fs::read(entry.path())?).map(|(digest, _)| (entry.path(), digest)));
            }
        }
    }
    Ok(found)
}
