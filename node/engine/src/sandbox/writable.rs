//! Makes the build user the owner of a folder tree. Changes links themselves and does not follow them.

use std::fs;
use std::io;
use std::os::unix::fs::lchown;
use std::path::Path;

use super::BuildUser;

pub(super) fn give_to(user: BuildUser, path: &Path) -> io::Result<()> {
    let mut rest = vec![(path.to_owned(), fs::symlink_metadata(path)?.file_type())];
    while let Some((path, kind)) = rest.pop() {
        // `lchown` changes a link itself. `chown` would change its target, which may be any file of the host.
        match lchown(&path, Some(user.uid), Some(user.gid)) {
            // Only a build makes paths that are too long for the kernel, and the build user owns those already.
            Err(error) if error.kind() == io::ErrorKind::InvalidFilename => continue,
            outcome => outcome?,
        }
        if kind.is_dir() {
            for entry in fs::read_dir(&path)? {
                let entry = entry?;
                rest.push((entry.path(), entry.file_type()?));
            }
        }
    }
    Ok(())
}
