//! File ownership, for caches that several users of one machine may share.
//!
//! No digest protects the derived files of a cache, so they are trusted only if no other user could have written them. On Unix, the
//! owner and the mode of a file decide that. On Windows the cache is in the user's profile, which other users cannot write to, so every
//! file counts as the user's own. Access control lists are not inspected: do not put a cache in a shared directory on Windows.

#[cfg(unix)]
pub use unix::user_id;
#[cfg(unix)]
pub(crate) use unix::{is_own, is_writable_by_others, make_readable_by_all};
#[cfg(windows)]
pub use windows::user_id;
#[cfg(windows)]
pub(crate) use windows::{is_own, is_writable_by_others, make_readable_by_all};

#[cfg(unix)]
mod unix {
    use std::fs::{File, Metadata, Permissions};
    use std::io;
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};

    /// The number that keeps this user's files apart from those of other users in a cache: the effective user ID.
    pub fn user_id() -> u32 {
        rustix::process::geteuid().as_raw()
    }

    pub(crate) fn is_own(metadata: &Metadata) -> bool {
        metadata.uid() == user_id()
    }

    pub(crate) fn is_writable_by_others(metadata: &Metadata) -> bool {
        metadata.mode() & 0o022 != 0
    }

    pub(crate) fn make_readable_by_all(file: &File) -> io::Result<()> {
        file.set_permissions(Permissions::from_mode(0o644))
    }
}

#[cfg(windows)]
mod windows {
    use std::fs::{File, Metadata};
    use std::io;

    /// The number in the names of this user's files in a cache. It is a constant, because each user has a cache of their own.
    pub fn user_id() -> u32 {
        0
    }

    pub(crate) fn is_own(_: &Metadata) -> bool {
        true
    }

    pub(crate) fn is_writable_by_others(_: &Metadata) -> bool {
        false
    }

    /// Changes nothing, because a new file inherits the permissions of its directory.
    #[expect(clippy::unnecessary_wraps, reason = "the same function can fail on Unix")]
    pub(crate) fn make_readable_by_all(_: &File) -> io::Result<()> {
        Ok(())
    }
}
