//! Notices that the disk under a run is full or broken. The end of such a run says nothing about its command.
//!
//! Only the kernel is asked. A command can print "No space left on device" whenever it likes.

use std::convert::Infallible;
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::io::Errno;

use super::{Command, Exit, Mode, SandboxError};

/// Tools remove their files when a write fails, so the disk is watched during the run.
const PERIOD: Duration = Duration::from_millis(20);

/// A command that fails with less room may have met a full disk between two looks.
const SCARCE_BYTES: u64 = 64 << 20;

/// With less room even a success is in doubt, because scripts overlook failed writes.
const FULL_BYTES: u64 = 1 << 20;

/// The room that a free inode counts as: 1024 of them are scarce.
const INODE_BYTES: u64 = 64 << 10;

/// The folders that a run writes to, each with the least room that it had.
#[derive(Debug)]
pub(super) struct Space(Vec<(PathBuf, u64)>);

impl Space {
    pub(super) fn of(command: &Command) -> Self {
        let writable = command.binds.iter().filter(|bind| bind.mode == Mode::ReadWrite);
        Self(writable.map(|bind| (bind.host.clone(), u64::MAX)).collect())
    }

    /// Keeps looking until the future is dropped.
    pub(super) async fn watch(&mut self) -> Infallible {
        loop {
            self.look();
            tokio::time::sleep(PERIOD).await;
        }
    }

    /// Returns an error if the disk may have decided how the run ended.
    pub(super) fn check(mut self, exit: Exit) -> Result<(), SandboxError> {
        self.look();
        self.0.iter().try_for_each(|(dir, least)| {
            let health = match exit {
                // The command had all the room that it is allowed.
                Exit::DiskExceeded => Ok(()),
                Exit::Code(0) if *least >= FULL_BYTES => Ok(()),
                _ if *least < SCARCE_BYTES => Err(io::Error::new(ErrorKind::StorageFull, "the disk is full, or nearly full")),
                _ => try_write(dir),
            };
            health.map_err(SandboxError::host(format!("writing to {}", dir.display())))
        })
    }

    fn look(&mut self) {
        for (dir, least) in &mut self.0 {
            let Ok(system) = rustix::fs::statvfs(&*dir) else { continue };
            // A file system without a fixed number of blocks or inodes reports a total of 0.
            let bytes = (system.f_blocks > 0).then(|| system.f_bavail.saturating_mul(system.f_frsize));
            let inodes = (system.f_files > 0).then(|| system.f_favail.saturating_mul(INODE_BYTES));
            *least = bytes.into_iter().chain(inodes).fold(*least, u64::min);
        }
    }
}

/// Returns only errors of the disk. A command can cause others, for example by changing the folder's mode.
fn try_write(dir: &Path) -> io::Result<()> {
    let is_of_disk = |error: &io::Error| {
        matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::ReadOnlyFilesystem)
            || Errno::from_io_error(error) == Some(Errno::IO)
    };
    let written = tempfile::tempfile_in(dir).and_then(|mut file| file.write_all(&[0; 4096]));
    written.err().filter(is_of_disk).map_or(Ok(()), Err)
}
