//! Keeps the disk in order: removes the folders of killed builds, and keeps the cache and the feeds of others below their limits.
//!
//! No build may lose a file that it uses. So every build locks the cache together with the others, and files are removed only
//! while no build runs. The size is measured after jobs, with pauses. If it is above the limit, no further build begins: the running
//! ones end, and then files are removed. Comparisons go on meanwhile, because they must not wait for a build.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{LazyLock, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use quorate_engine::build_dir::BuildDir;
use quorate_engine::pipeline::EngineConfig;
use quorate_engine::sandbox::remove_tree;
use quorate_registries::cache::memory::MemoryFolder;
use quorate_registries::cache::parts::surplus;
use quorate_registries::cache::{Cache, CacheLock};
use tokio::task::spawn_blocking;

use crate::farm::Stage;
use crate::feed::Feeds;

/// The lock of whoever is about to remove files.
const ENTRANCE: &str = "entrance";

/// The pause between two attempts to take a lock.
const TRY_EVERY: Duration = Duration::from_secs(1);

/// The builds of this process that have locked the cache.
static BUILDS: AtomicUsize = AtomicUsize::new(0);

/// The pause after measuring the cache is this many times as long as the measuring, which visits every file.
const PAUSE_FACTOR: u32 = 100;
const PAUSE_MAX: Duration = Duration::from_mins(5);

/// Sends a cache and its limit to the thread that trims it.
///
/// One thread does that, because the allocator keeps the memory for the list of all files in every thread that has made one.
static TRIMMER: LazyLock<mpsc::SyncSender<(Cache, u64)>> = LazyLock::new(|| {
    let (sender, requests) = mpsc::sync_channel(1);
    thread::spawn(move || {
        for (cache, bytes_max) in requests {
            match make_room(&cache, bytes_max) {
                Ok(measuring) => thread::sleep(PAUSE_MAX.min(measuring * PAUSE_FACTOR)),
                Err(error) => tracing::warn!(%error, "cannot keep the cache below `build.cache_bytes_max`"),
            }
        }
    });
    sender
});

/// Protects the cache from removal, until it is dropped.
pub(super) struct InUse {
    _lock: CacheLock,
    stage: Stage,
}

impl Drop for InUse {
    fn drop(&mut self) {
        BUILDS.fetch_sub(usize::from(self.stage == Stage::Build), Ordering::SeqCst);
    }
}

/// Tidies up after an earlier process. Creates no cache. A worker has no `data_dir`.
pub(super) async fn tidy(config: EngineConfig, data_dir: Option<PathBuf>, cache_bytes_max: u64) {
    let EngineConfig { work_dir, cache_dir, .. } = config;
    let swept = spawn_blocking(move || if work_dir.is_dir() { BuildDir::remove_abandoned(&work_dir) } else { Ok(()) });
    if let Err(error) = swept.await.unwrap_or_else(|error| Err(io::Error::other(error))) {
        tracing::warn!(%error, "cannot remove the directories of killed builds");
    }
    if cache_dir.is_dir()
        && let Ok(cache) = Cache::open(cache_dir)
    {
        // Earlier programs kept the memory among the files that are trimmed, so it is carried over first.
        match open_memory(cache.clone(), data_dir).await {
            Ok(_) => request_trim(cache, cache_bytes_max),
            Err(error) => tracing::warn!(%error, "cannot open the memory of earlier releases"),
        }
    }
}

async fn open_memory(cache: Cache, data_dir: Option<PathBuf>) -> io::Result<MemoryFolder> {
    let open = move || match data_dir {
        Some(data_dir) => MemoryFolder::open_in_data(&data_dir, &cache),
        None => MemoryFolder::open_in_cache(&cache),
    };
    spawn_blocking(open).await.map_err(io::Error::other)?
}

/// Keeps the feeds and evidence of other nodes below their limit, for as long as the node runs.
pub(super) async fn limit_others(feeds: Feeds, bytes_max: u64) {
    loop {
        let feeds = feeds.clone();
        let pause = match spawn_blocking(move || feeds.trim(bytes_max)).await {
            Ok(Err(error)) => {
                tracing::warn!(error = &error as &dyn std::error::Error, "cannot keep the feeds of others below `mesh.others_bytes_max`");
                Duration::from_mins(1)
            }
            Ok(Ok(())) | Err(_) => TRY_EVERY,
        };
        tokio::time::sleep(pause).await;
    }
}

/// Has the cache trimmed to its limit in the background.
pub(super) fn request_trim(cache: Cache, bytes_max: u64) {
    // A request that is already waiting covers this one.
    let _ = TRIMMER.try_send((cache, bytes_max));
}

/// Removes what exceeds the limit of the cache, as soon as no build runs. Returns how long it took to measure the cache.
fn make_room(cache: &Cache, bytes_max: u64) -> io::Result<Duration> {
    let began = Instant::now();
    let fits = cache.size_bytes()? <= bytes_max;
    let measuring = began.elapsed();
    if !fits {
        let _closed = taken(|| cache.try_lock(ENTRANCE))?;
        let _alone = taken(|| cache.try_lock_all())?;
        surplus(cache.parts()?, bytes_max).iter().try_for_each(|part| remove(&part.path))?;
    }
    Ok(measuring)
}

/// Locks the cache as soon as nobody is about to remove files. An account passes while a build runs, because nothing is removed then.
pub(super) async fn enter(cache: &Cache, stage: Stage) -> io::Result<InUse> {
    loop {
        let open = cache.try_lock(ENTRANCE)?;
        if open.is_some() || (stage == Stage::Account && BUILDS.load(Ordering::SeqCst) > 0) {
            // Only who holds the entrance takes the cache alone. So this blocks only if the last build ends at this very moment.
            let lock = cache.lock_for_use()?;
            BUILDS.fetch_add(usize::from(stage == Stage::Build), Ordering::SeqCst);
            return Ok(InUse { _lock: lock, stage });
        }
        tokio::time::sleep(TRY_EVERY).await;
    }
}

/// Waits for a lock.
fn taken(try_lock: impl Fn() -> io::Result<Option<CacheLock>>) -> io::Result<CacheLock> {
    loop {
        match try_lock()? {
            Some(lock) => return Ok(lock),
            None => thread::sleep(TRY_EVERY),
        }
    }
}

/// Renames a folder before it removes it: a crash must not leave a part of it under its name.
fn remove(path: &Path) -> io::Result<()> {
    let mut partial = path.as_os_str().to_owned();
    partial.push(".partial");
    let partial = Path::new(&partial);
    if path.is_dir() && path.extension().is_none_or(|ending| ending != "partial") {
        remove_tree(partial)?;
        std::fs::rename(path, partial)?;
        return remove_tree(partial);
    }
    remove_tree(path)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use std::fs::{self, File, FileTimes};
    use std::time::SystemTime;

    use futures::FutureExt as _;

    /// A cache with three parts of 100 bytes, used one, two and four hours ago.
    fn cache(root: &Path) -> (Cache, [std::path::PathBuf; 3]) {
        let cache = Cache::open(root).unwrap();
        let (_, download) = cache.put(&[1; 100]).unwrap();
        let toolchain = cache.derived("toolchains/node/1.0.0");
        fs::create_dir_all(&toolchain).unwrap();
        fs::write(toolchain.join("toolchain.json"), [2; 100]).unwrap();
        let index = cache.put_derived("index", &[3; 100]).unwrap();
        for (hours, path) in (1..).zip([&download, &toolchain.join("toolchain.json"), &toolchain, &index]) {
            let then = SystemTime::now() - Duration::from_hours(hours);
            File::open(path).unwrap().set_times(FileTimes::new().set_accessed(then).set_modified(then)).unwrap();
        }
        (cache, [download, toolchain, index])
    }

    #[test]
    fn what_was_not_used_for_the_longest_time_makes_room() {
        let dir = tempfile::tempdir().unwrap();
        let (cache, parts) = cache(dir.path());
        let folder_bytes = parts[1].metadata().unwrap().len();
        let are_there = || parts.each_ref().map(|path| path.exists());
        assert_eq!(cache.size_bytes().unwrap(), 300 + folder_bytes);
        make_room(&cache, 300 + folder_bytes).unwrap();
        assert_eq!(are_there(), [true; 3]);
        make_room(&cache, 299 + folder_bytes).unwrap();
        assert_eq!(are_there(), [true, true, false]);
        make_room(&cache, 100).unwrap();
        assert_eq!(are_there(), [true, false, false]);
        make_room(&cache, 0).unwrap();
        assert_eq!(cache.parts().unwrap(), []);
    }

    #[tokio::test]
    async fn nothing_is_removed_while_a_build_uses_the_cache_and_no_other_one_begins() {
        let dir = tempfile::tempdir().unwrap();
        let (cache, parts) = cache(dir.path());
        let building = enter(&cache, Stage::Build).await.unwrap();
        let trimmed = cache.clone();
        let room = spawn_blocking(move || make_room(&trimmed, 0).unwrap());
        while cache.try_lock(ENTRANCE).unwrap().is_some() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert!(enter(&cache, Stage::Build).now_or_never().is_none() && parts.iter().all(|path| path.exists()));
        assert!(enter(&cache, Stage::Account).now_or_never().is_some(), "an account waits for no build");
        drop(building);
        room.await.unwrap();
        assert!(enter(&cache, Stage::Build).now_or_never().is_some() && !parts.iter().any(|path| path.exists()));
    }
}
