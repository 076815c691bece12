//! Chooses where to make a root: in memory, if there is enough. dpkg waits for the disk after each package, which takes
//! most of the time on a disk.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use rustix::fs::{StatVfsMountFlags, statvfs};

use crate::sandbox::Scratch;

/// The file system in memory.
const MEMORY: &str = "/dev/shm";
const PREFIX: &str = "quorate-root-";
/// The space that must be free. A root needs half a gigabyte, and up to two with many build requirements. A larger one
/// is made on the disk.
const ENOUGH: Room = Room { files_bytes: 4 << 30, memory_bytes: 8 << 30 };

/// Free space.
struct Room {
    /// For files.
    files_bytes: u64,
    /// In memory. Builds need it as well.
    memory_bytes: u64,
}

/// Makes a folder in memory; `None` if there is not enough space.
pub(super) fn in_memory() -> Option<Scratch> {
    below(Path::new(MEMORY), &ENOUGH)
}

fn below(parent: &Path, enough: &Room) -> Option<Scratch> {
    // This comes first, because it frees the space of killed processes.
    let scratch = Scratch::below(parent, PREFIX).ok()?;
    room(parent).filter(|room| room.files_bytes >= enough.files_bytes && room.memory_bytes >= enough.memory_bytes)?;
    // The new system has other users than this one. They must be able to enter the folder.
    fs::set_permissions(scratch.path(), fs::Permissions::from_mode(0o711)).ok()?;
    Some(scratch)
}

/// Measures the free space; `None` if programs cannot run there, because packages run their own scripts.
fn room(parent: &Path) -> Option<Room> {
    let system = statvfs(parent).ok().filter(|system| !system.f_flag.contains(StatVfsMountFlags::NOEXEC))?;
    let memory = fs::read_to_string("/proc/meminfo").ok()?;
    let available = memory.lines().find_map(|line| line.strip_prefix("MemAvailable:"))?.trim().strip_suffix(" kB")?;
    Some(Room { files_bytes: system.f_bavail.saturating_mul(system.f_frsize), memory_bytes: available.parse::<u64>().ok()? << 10 })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn folders_of_killed_processes_are_removed_and_used_ones_stay() {
        let dir = tempfile::tempdir().unwrap();
        let some = Room { files_bytes: 1, memory_bytes: 1 };
        let first = below(dir.path(), &some).unwrap();
        fs::create_dir_all(first.path().join("root/etc")).unwrap();
        let [left, other] = ["quorate-root-left", "other"].map(|name| dir.path().join(name));
        fs::create_dir_all(left.join("root/etc")).unwrap();
        fs::create_dir(&other).unwrap();
        let second = below(dir.path(), &some).unwrap();
        assert!(!left.exists() && other.exists() && first.path().join("root/etc").exists() && second.path().exists());
        drop((first, second));
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn the_disk_is_used_if_memory_is_short() {
        let dir = tempfile::tempdir().unwrap();
        for enough in [Room { files_bytes: u64::MAX, memory_bytes: 1 }, Room { files_bytes: 1, memory_bytes: u64::MAX }] {
            assert!(below(dir.path(), &enough).is_none());
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
