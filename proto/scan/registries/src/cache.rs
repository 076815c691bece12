//! Stores downloads by their digests. Several node processes may share one cache.
//!
//! A file gets its name by an atomic rename, when it is complete and its digest is known. It is hashed again at every use, and
//! a damaged file counts as missing. Locks prevent processes from deriving the same file at the same time.

pub mod currency;
mod files;
pub mod limit;
pub mod memory;
pub mod parts;
mod site;

use std::fs::{self, File, TryLockError};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use quorate_durable::{Access, Draft, Flush};
use quorate_proto::{Digest, Timestamp};
use sha2::{Digest as _, Sha256};

use crate::owner;

pub use currency::{Currency, Reuse};

/// The lock that builds hold together.
const IN_USE: &str = "in-use";

/// A folder of files named by their digests.
#[derive(Clone, Debug)]
pub struct Cache {
    root: PathBuf,
    /// A folder that other machines use too.
    site: Option<PathBuf>,
}

/// A file that is being written to the cache.
#[derive(Debug)]
pub struct Incoming {
    file: Draft,
    hasher: Sha256,
    size_bytes: u64,
}

/// A complete file without a name.
#[derive(Debug)]
pub struct Arrived {
    file: Draft,
    /// SHA-256 of the content.
    pub digest: Digest,
    /// Size of the content.
    pub size_bytes: u64,
}

/// A lock between processes, held until it is dropped.
#[derive(Debug)]
pub struct CacheLock {
    _file: File,
}

impl Cache {
    /// Opens the cache at `root`, and creates its folders.
    pub fn open(root: impl Into<PathBuf>) -> io::Result<Self> {
        // Some programs that get a path from here run in other folders.
        let root = std::path::absolute(root.into())?;
        for folder in ["sha256", "incoming", "derived", "locks"] {
            fs::create_dir_all(root.join(folder))?;
        }
        Ok(Self { root, site: None })
    }

    /// The path of the file with this digest, if it exists and is undamaged.
    pub fn get(&self, digest: Digest) -> Option<PathBuf> {
        self.get_sized(digest).map(|(path, _)| path)
    }

    /// The same, with the file's size.
    pub fn get_sized(&self, digest: Digest) -> Option<(PathBuf, u64)> {
        let path = self.path(digest);
        match digest_of_file(&path) {
            Ok((got, size_bytes)) if got == digest => {
                let _ = files::record_use(&path);
                Some((path, size_bytes))
            }
            Ok(_) => {
                tracing::warn!(%digest, "cached file is damaged: removing it");
                let _ = fs::remove_file(&path);
                None
            }
            Err(_) => None,
        }
    }

    /// Begins to write a file.
    pub fn incoming(&self) -> io::Result<Incoming> {
        Ok(Incoming { file: self.draft()?, hasher: Sha256::new(), size_bytes: 0 })
    }

    /// Stores bytes. Returns their digest and path.
    pub fn put(&self, bytes: &[u8]) -> io::Result<(Digest, PathBuf)> {
        let mut incoming = self.incoming()?;
        incoming.write(bytes)?;
        let arrived = incoming.finish()?;
        Ok((arrived.digest, self.keep(arrived)?))
    }

    /// Gives a complete file the name of its digest.
    pub fn keep(&self, arrived: Arrived) -> io::Result<PathBuf> {
        let path = self.path(arrived.digest);
        match place(arrived.file, &path) {
            // Windows may refuse to replace a file that another process has open. An intact file there has the same content.
            Err(error) => self.get(arrived.digest).ok_or(error),
            Ok(()) => Ok(path),
        }
    }

    /// The path of a derived file. The caller makes sure that names are unique.
    ///
    /// Build names from a fixed prefix and [`Digest::to_hex`], because Windows and macOS ignore letter case, and Windows forbids
    /// characters such as `:`. The same holds for the names of locks.
    pub fn derived(&self, name: &str) -> PathBuf {
        self.root.join("derived").join(name)
    }

    /// The folder of toolchains, which has one folder for each kind.
    pub fn toolchains(&self) -> PathBuf {
        self.derived("toolchains")
    }

    /// The text of a derived file, if no other user could have written it. No digest protects derived files.
    pub fn own_derived(&self, name: &str) -> Option<String> {
        String::from_utf8(self.own_derived_bytes(name)?).ok()
    }

    /// The bytes of a derived file, under the same condition.
    pub fn own_derived_bytes(&self, name: &str) -> Option<Vec<u8>> {
        let mut file = files::open_regular(&self.derived(name)).ok()?;
        let metadata = file.metadata().ok()?;
        let is_own = owner::is_own(&metadata) && !owner::is_writable_by_others(&metadata);
        let mut bytes = Vec::new();
        is_own.then(|| file.read_to_end(&mut bytes)).and_then(Result::ok)?;
        Some(bytes)
    }

    /// Writes a derived file, which appears only when it is complete.
    pub fn put_derived(&self, name: &str, bytes: &[u8]) -> io::Result<PathBuf> {
        let path = self.derived(name);
        place(self.draft()?.write(bytes)?, &path)?;
        Ok(path)
    }

    /// Writes a derived file that only this user can read.
    pub fn put_own_derived(&self, name: &str, parts: &[&[u8]]) -> io::Result<()> {
        parts.iter().try_fold(self.draft()?, |draft, part| draft.write(part))?.replace(&self.derived(name), Flush::Nothing)
    }

    /// Returns when this machine first saw a file, and records the current time if the file is new.
    ///
    /// If the registry states no upload time, the file's cooldown starts at this time.
    pub fn first_seen(&self, digest: Digest) -> Timestamp {
        let name = format!("seen-{}", digest.to_hex());
        self.own_derived(&name).and_then(|text| text.parse().ok()).unwrap_or_else(|| {
            let now = Timestamp::from(SystemTime::now()).whole_seconds();
            // A write error is ignored, because its only effect is that the cooldown starts again with the next scan.
            let _ = self.put_own_derived(&name, &[now.to_string().as_bytes()]);
            now
        })
    }

    /// Removes the oldest derived files whose names begin with `prefix`, until the others have at most `bytes_max` bytes together.
    pub fn trim_derived(&self, prefix: &str, bytes_max: u64) -> io::Result<()> {
        let mut files = Vec::new();
        for entry in fs::read_dir(self.derived(""))? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(prefix) {
                // Another process may have removed it meanwhile.
                let Ok(meta) = entry.metadata() else { continue };
                files.push((meta.modified()?, meta.len(), entry.path()));
            }
        }
        files.sort_by(|a, b| b.cmp(a));
        let mut bytes = 0;
        for (_, size_bytes, path) in files {
            bytes += size_bytes;
            if bytes > bytes_max {
                let _ = fs::remove_file(path);
            }
        }
        Ok(())
    }

    /// Protects everything in the cache from removal, together with other users. Blocks while files are removed.
    pub fn lock_for_use(&self) -> io::Result<CacheLock> {
        self.lock_shared(IN_USE)
    }

    /// Takes the whole cache, if nobody uses it.
    pub fn try_lock_all(&self) -> io::Result<Option<CacheLock>> {
        self.try_lock(IN_USE)
    }

    /// Takes the lock `name` exclusively. Blocks, so async tasks must not call it.
    pub fn lock(&self, name: &str) -> io::Result<CacheLock> {
        let file = self.open_lock(name)?;
        file.lock()?;
        // The time only decides what is trimmed first, and only the owner of the lock file may set it.
        let _ = file.set_modified(SystemTime::now());
        Ok(CacheLock { _file: file })
    }

    /// Takes the lock `name` together with other readers, and updates its time of use. Blocks, so async tasks must not call it.
    pub fn lock_shared(&self, name: &str) -> io::Result<CacheLock> {
        let file = self.open_lock(name)?;
        file.lock_shared()?;
        file.set_modified(SystemTime::now())?;
        Ok(CacheLock { _file: file })
    }

    /// Takes the lock `name` exclusively if it is free. Does not update its time of use.
    pub fn try_lock(&self, name: &str) -> io::Result<Option<CacheLock>> {
        let file = self.open_lock(name)?;
        match file.try_lock() {
            Ok(()) => Ok(Some(CacheLock { _file: file })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    /// When [`Cache::lock_shared`] last took the lock `name`. Returns the Unix epoch if it never did.
    pub fn locked_at(&self, name: &str) -> SystemTime {
        let modified = fs::metadata(self.root.join("locks").join(name)).and_then(|data| data.modified());
        modified.unwrap_or(SystemTime::UNIX_EPOCH)
    }

    /// Opens a lock file without truncating it, because on Windows a lock also forbids changes to the file's content.
    fn open_lock(&self, name: &str) -> io::Result<File> {
        File::options().write(true).create(true).truncate(false).open(self.root.join("locks").join(name))
    }

    fn draft(&self) -> io::Result<Draft> {
        Draft::new(&self.root.join("incoming"), Access::Private)
    }

    fn path(&self, digest: Digest) -> PathBuf {
        self.root.join("sha256").join(digest.to_hex())
    }
}

impl Arrived {
    /// The path of the file until it is kept or dropped.
    pub fn path(&self) -> &Path {
        self.file.path()
    }
}

impl Incoming {
    /// Appends bytes.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.file().write_all(bytes)?;
        self.hasher.update(bytes);
        self.size_bytes += bytes.len() as u64;
        Ok(())
    }

    /// Opens the file for those who read it while it grows.
    pub fn reader(&self) -> io::Result<File> {
        self.file.reopen()
    }

    /// The number of bytes so far.
    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Completes the file.
    pub fn finish(self) -> io::Result<Arrived> {
        let digest = Digest::from_bytes(self.hasher.finalize().into());
        Ok(Arrived { file: self.file, digest, size_bytes: self.size_bytes })
    }
}

fn place(file: Draft, path: &Path) -> io::Result<()> {
    owner::make_readable_by_all(file.file())?;
    file.replace(path, Flush::Nothing)
}

/// SHA-256 and size of a file.
pub fn digest_of_file(path: &Path) -> io::Result<(Digest, u64)> {
    digest_of(File::open(path)?)
}

/// SHA-256 and size of everything that `content` yields.
pub fn digest_of(mut content: impl Read) -> io::Result<(Digest, u64)> {
    let mut hasher = Sha256::new();
    let mut buffer = vec![0; 128 << 10];
    let mut size_bytes = 0;
    loop {
        let count = content.read(&mut buffer)?;
        if count == 0 {
            return Ok((Digest::from_bytes(hasher.finalize().into()), size_bytes));
        }
        hasher.update(&buffer[..count]);
        size_bytes += count as u64;
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_damaged_file_counts_as_missing() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let (digest, path) = cache.put(b"content").unwrap();
        assert_eq!(cache.get(digest).as_deref(), Some(path.as_path()));
        fs::write(&path, b"contend").unwrap();
        assert_eq!(cache.get(digest), None);
        assert!(!path.exists());
    }

    #[test]
    fn paths_are_absolute_although_the_cache_was_named_by_a_relative_one() {
        let dir = tempfile::tempdir_in(".").unwrap();
        let cache = Cache::open(dir.path().file_name().unwrap()).unwrap();
        assert!(cache.derived("a").is_absolute());
    }

    #[test]
    fn the_oldest_derived_files_are_removed_first() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        for (age_seconds, name) in ["document-new", "document-old", "other"].iter().enumerate() {
            cache.put_own_derived(name, &[b"te", b"xt"]).unwrap();
            let then = SystemTime::now() - std::time::Duration::from_secs(age_seconds as u64);
            File::options().write(true).open(cache.derived(name)).unwrap().set_modified(then).unwrap();
        }
        cache.trim_derived("document-", 7).unwrap();
        let texts = ["document-new", "document-old", "other"].map(|name| cache.own_derived(name).is_some());
        assert_eq!(texts, [true, false, true]);
    }

    #[test]
    fn a_file_can_be_stored_again_while_it_is_being_read() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let (digest, path) = cache.put(b"content").unwrap();
        let reader = File::open(&path).unwrap();
        assert_eq!(cache.put(b"content").unwrap(), (digest, path));
        assert_eq!(digest_of(reader).unwrap().0, digest);
        assert_eq!(fs::read_dir(dir.path().join("incoming")).unwrap().count(), 0);
    }

    #[test]
    fn trimming_keeps_the_file_that_was_used_last() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let [used, unused] = [(b"old", 2), (b"new", 1)].map(|(content, age_hours)| {
            let (digest, path) = cache.put(content).unwrap();
            let then = SystemTime::now() - std::time::Duration::from_hours(age_hours);
            File::options().write(true).open(path).unwrap().set_times(fs::FileTimes::new().set_accessed(then).set_modified(then)).unwrap();
            digest
        });
        files::record_use(&cache.path(used)).unwrap();
        cache.trim(3).unwrap();
        assert!(cache.get(used).is_some());
        assert!(cache.get(unused).is_none());
    }

    #[test]
    fn shared_locks_exclude_only_an_exclusive_lock() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let first = cache.lock_for_use().unwrap();
        let second = cache.lock_for_use().unwrap();
        assert!(cache.locked_at(IN_USE) > SystemTime::UNIX_EPOCH);
        drop(first);
        assert!(cache.try_lock_all().unwrap().is_none());
        let _exclusive = cache.lock("other").unwrap();
        assert!(cache.try_lock("other").unwrap().is_none());
        drop(second);
        // Blocks for a moment if another test is starting a program, which inherits the open lock file until it has started.
        drop(cache.lock(IN_USE).unwrap());
        assert!(cache.try_lock("free").unwrap().is_some());
    }

    #[test]
    fn the_memory_folder_keeps_its_files_when_the_cache_is_emptied() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        cache.put_own_derived(&format!("sumdb-{}-ab", owner::user_id()), &[b"earlier"]).unwrap();
        let memory = memory::MemoryFolder::open_in_cache(&cache).unwrap();
        memory.write("note", b"first").unwrap();
        memory.write("note", b"second").unwrap();
        cache.trim(0).unwrap();
        assert_eq!(memory.read("note").unwrap().unwrap(), b"second");
        assert_eq!(memory.read("sumdb-ab").unwrap().unwrap(), b"earlier");
    }

    #[cfg(unix)]
    #[test]
    fn a_derived_file_that_another_user_could_have_written_is_not_used() {
        use std::os::unix::fs::PermissionsExt as _;
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let path = cache.put_derived("a", b"text").unwrap();
        assert_eq!(cache.own_derived("a").as_deref(), Some("text"));
        std::os::unix::fs::symlink(&path, cache.derived("b")).unwrap();
        assert_eq!(cache.own_derived("b"), None);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o666)).unwrap();
        assert_eq!(cache.own_derived("a"), None);
    }
}
