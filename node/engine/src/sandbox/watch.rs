//! Watchdogs for limits that the kernel does not enforce: memory without a control group, and the growth of read-write
//! binds.

use std::collections::HashSet;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::{cgroup, tree};

const MEMORY_PERIOD: Duration = Duration::from_millis(100);
const DISK_PERIOD: Duration = Duration::from_millis(250);
/// Pause after measuring the disk, as a multiple of the time that it took. So it uses at most a twentieth of one core.
const DISK_SHARE: u32 = 20;

/// Smallest size that a file counts with. An empty file has no bytes but uses an inode, and inodes run out first.
const INODE_BYTES: u64 = 4096;

/// Returns when the run uses more than its memory limit.
pub(super) async fn memory(root: u32, cgroup: &cgroup::Run, max: u64) {
    // Files in memory that no process maps count for no process. Only the machine's total shows them. Other programs can
    // raise it too: a wrong alarm is better than a missed one.
    let before = tree::shared_bytes();
    loop {
        sleep(MEMORY_PERIOD).await;
        let over = if cgroup.memory_force().is_some() {
            cgroup.memory_was_exceeded()
        } else {
            let used = move || tree::memory_bytes(&tree::members(root)).max(tree::shared_bytes().saturating_sub(before));
            spawn_blocking(used).await.is_ok_and(|used| used > max)
        };
        if over {
            return;
        }
    }
}

/// The read-write binds, with their size before the run.
#[derive(Debug)]
pub(super) struct Disk {
    dirs: Vec<PathBuf>,
    devices: HashSet<u64>,
    before: Used,
    /// How long that measurement took.
    took: Duration,
    growth_max: u64,
}

#[derive(Clone, Copy, Debug)]
struct Used {
    /// Bytes that a walk through the folders finds.
    files: u64,
    /// Used bytes of the whole file systems, including those of other programs.
    whole: u64,
    /// False if a folder could not be read. A command can cause that to hide files.
    is_complete: bool,
}

impl Disk {
    /// Measures the binds before a run. Blocks the thread.
    pub(super) fn before(dirs: Vec<PathBuf>, growth_max: u64) -> Self {
        let devices = dirs.iter().filter_map(|dir| fs::metadata(dir).ok()).map(|data| data.dev()).collect();
        let start = Instant::now();
        Self { before: used(&dirs), took: start.elapsed(), dirs, devices, growth_max }
    }

    /// Whether the binds grew by more than the limit. Blocks the thread.
    pub(super) fn is_over(&self, processes: &[u32]) -> bool {
        if self.dirs.is_empty() {
            return false;
        }
        let now = used(&self.dirs);
        let unlinked = tree::unlinked_bytes(processes, &self.devices);
        let growth = now.files.saturating_sub(self.before.files).saturating_add(unlinked);
        // If a folder is unreadable, use the growth of the whole file system: a wrong alarm is better than a missed one.
        let blind = !now.is_complete && now.whole.saturating_sub(self.before.whole) > self.growth_max;
        growth > self.growth_max || blind
    }
}

/// Returns when the binds grew by more than the limit.
pub(super) async fn disk(root: u32, disk: Arc<Disk>) {
    if disk.dirs.is_empty() {
        return std::future::pending().await;
    }
    // The folders were measured just now, so the first look waits as long as the later ones.
    let mut took = disk.took;
    loop {
        sleep(DISK_PERIOD.max(took * DISK_SHARE)).await;
        let disk = Arc::clone(&disk);
        let look = move || {
            let start = Instant::now();
            (disk.is_over(&tree::members(root)), start.elapsed())
        };
        took = match spawn_blocking(look).await {
            Ok((true, _)) => return,
            Ok((false, took)) => took,
            Err(_) => Duration::ZERO,
        };
    }
}

fn used(dirs: &[PathBuf]) -> Used {
    let mut total = Used { files: 0, whole: 0, is_complete: true };
    for dir in dirs {
        walk(dir, &mut total);
        if let Ok(system) = rustix::fs::statvfs(dir) {
            total.whole += (system.f_blocks - system.f_bfree) * system.f_frsize;
        }
    }
    total
}

fn walk(dir: &Path, total: &mut Used) {
    let mut links = HashSet::new();
    let mut rest = vec![dir.to_owned()];
    while let Some(dir) = rest.pop() {
        let entries = match fs::read_dir(&dir) {
            Ok(entries) => entries,
            Err(error) => {
                // A folder that was deleted meanwhile hides nothing.
                total.is_complete &= matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory);
                continue;
            }
        };
        for entry in entries.flatten() {
            let Ok(data) = entry.metadata() else { continue };
            if data.is_dir() {
                rest.push(entry.path());
            }
            // Hard links share their blocks, so a file with several names counts once.
            if data.is_dir() || data.nlink() < 2 || links.insert((data.dev(), data.ino())) {
                total.files += (data.blocks() * 512).max(INODE_BYTES);
            }
        }
    }
}
