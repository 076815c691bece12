//! The register of the embedded index, in sled: the size and root of the committed log, and which folder has the rows.

use std::fs;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use quorate_proto::format::FormatError;
use quorate_tlog::{Hash, TreeHead};

use crate::store::formats::INDEX;
use crate::store::index::{IndexError, Rung};
use crate::store::log::unverified_head;

/// Memory that sled may use: it holds a few short values.
const CACHE_BYTES: u64 = 1024 * 1024;

/// Time that sled may need to release its file after the last handle is dropped.
const RELEASE_MAX: Duration = Duration::from_secs(2);
const RELEASE_STEP: Duration = Duration::from_millis(5);

/// Size (8) and root (32) of the committed log. The compare-and-swap is on this key.
const HEAD_KEY: &[u8] = b"m/head";

/// The number in the name of the folder of rows.
const GENERATION_KEY: &[u8] = b"m/generation";

/// The index's version. It is written last, so that an index without it is incomplete.
pub(super) const FORMAT_KEY: &[u8] = b"m/format";

/// Keys up to version 11: the signed checkpoint, the size of the log that had rows on disk, and the list of their files.
const EARLIER_KEYS: [&[u8]; 3] = [b"m/checkpoint", b"m/folded", b"m/rows"];

/// The first version whose register this release reads.
const READ_SINCE: u32 = 7;

pub(super) struct SledRegister {
    pub(super) database: sled::Db,
}

impl SledRegister {
    /// Opens the register. One that cannot be opened is moved aside and replaced by an empty one; one of a newer release is
    /// left as it is, and refused.
    pub(super) fn open(path: &Path) -> Result<(Self, Rung), IndexError> {
        if path.exists() {
            let opened = open_caught(path).map(|database| (database, Rung::Whole)).or_else(|reason| {
                tracing::warn!(%reason, "the index does not open; trying without its snapshot");
                if move_snapshots_aside(path).map_err(|error| error.to_string())? {
                    return open_caught(path).map(|database| (database, Rung::WithoutSnapshot));
                }
                Err(reason)
            });
            if let Ok((database, rung)) = opened {
                match version(&database, path)? {
                    Some(version) if version == INDEX.version => return Ok((Self { database }, rung)),
                    Some(READ_SINCE..) => return Ok((Self { database }, Rung::EarlierRows)),
                    // The first start was interrupted before it had written anything.
                    None if database.is_empty() => return Ok((Self { database }, Rung::Rebuild)),
                    _ => {}
                }
            }
            move_aside(path).map_err(IndexError::Io)?;
        }
        Ok((Self { database: configuration(path).open().map_err(IndexError::Sled)? }, Rung::Rebuild))
    }

    /// Opens a register for `check`: it must be whole, and nothing in it is changed.
    pub(super) fn open_as_it_is(path: &Path) -> Result<Self, IndexError> {
        if !path.exists() {
            return Err(IndexError::Incomplete(path.to_path_buf()));
        }
        let database = open_caught(path).map_err(|reason| IndexError::Io(io::Error::other(reason)))?;
        match version(&database, path)? {
            Some(READ_SINCE..) => Ok(Self { database }),
            _ => Err(IndexError::Incomplete(path.to_path_buf())),
        }
    }

    /// Size and root of the committed log.
    pub(super) fn head(&self) -> Result<TreeHead, IndexError> {
        let of_head = |head: &[u8]| {
            let (size, root) = head.split_first_chunk()?;
            Some(TreeHead { size: u64::from_be_bytes(*size), root: Hash::from_bytes(root.try_into().ok()?) })
        };
        let head = match (self.get(HEAD_KEY)?, self.get(EARLIER_KEYS[0])?) {
            (Some(head), _) => of_head(&head),
            (None, Some(note)) if !note.is_empty() => unverified_head(&note),
            (None, _) => Some(TreeHead::empty()),
        };
        head.ok_or(IndexError::Row("head"))
    }

    /// Puts `new` in the place of `old` durably, or changes nothing. The folder's lock makes this the only writer.
    pub(super) fn swap(&self, old: TreeHead, new: TreeHead) -> Result<(), IndexError> {
        if self.head()? != old {
            return Err(IndexError::CheckpointMoved);
        }
        self.database.insert(HEAD_KEY, encode(new)).and_then(|_| self.database.flush()).map(drop).map_err(IndexError::Sled)
    }

    /// The number of the folder of rows. An earlier release has none.
    pub(super) fn generation(&self) -> Result<Option<u64>, IndexError> {
        self.number(GENERATION_KEY)
    }

    /// The size of the log up to which an earlier release had rows on disk.
    pub(super) fn earlier_folded(&self) -> Result<u64, IndexError> {
        Ok(self.number(EARLIER_KEYS[1])?.unwrap_or_default())
    }

    /// Makes a folder of rows count, for the log of `head`. Atomic and durable.
    pub(super) fn declare(&self, generation: u64, head: TreeHead) -> Result<(), IndexError> {
        let mut batch = sled::Batch::default();
        for key in EARLIER_KEYS {
            batch.remove(key);
        }
        batch.insert(HEAD_KEY, encode(head));
        batch.insert(GENERATION_KEY, &generation.to_be_bytes());
        batch.insert(FORMAT_KEY, INDEX.marker().into_bytes());
        self.database.apply_batch(batch).and_then(|()| self.database.flush()).map(drop).map_err(IndexError::Sled)
    }

    fn number(&self, key: &[u8]) -> Result<Option<u64>, IndexError> {
        self.get(key)?.map(|value| value[..].try_into().map(u64::from_be_bytes).map_err(|_| IndexError::Row("register"))).transpose()
    }

    fn get(&self, key: &[u8]) -> Result<Option<sled::IVec>, IndexError> {
        self.database.get(key).map_err(IndexError::Sled)
    }
}

fn encode(head: TreeHead) -> Vec<u8> {
    [head.size.to_be_bytes().as_slice(), head.root.as_bytes()].concat()
}

/// The version of an index. `None`: it is incomplete, or damaged.
fn version(database: &sled::Db, path: &Path) -> Result<Option<u32>, IndexError> {
    let marker = database.get(FORMAT_KEY).map_err(IndexError::Sled)?;
    let Some(Ok(marker)) = marker.as_deref().map(std::str::from_utf8) else { return Ok(None) };
    match INDEX.read(marker) {
        Ok(version) => Ok(Some(version)),
        Err(FormatError::Foreign { .. }) => Ok(None),
        // It is not rebuilt, though the log would allow that: a later release may keep something here that the log does not
        // have, as the committed checkpoint is today.
        Err(source) => Err(IndexError::Format { path: path.to_path_buf(), source }),
    }
}

fn configuration(path: &Path) -> sled::Config {
    // Without a timer: the commit rule says when the database is flushed.
    sled::Config::new().path(path).cache_capacity(CACHE_BYTES).flush_every_ms(None)
}

/// Opens sled. Version 0.34 panics on some damaged files instead of failing, and releases its file a moment after its last
/// handle is dropped. The folder's lock keeps other processes out, so a lock on the file is such a leftover.
fn open_caught(path: &Path) -> Result<sled::Db, String> {
    let until = Instant::now() + RELEASE_MAX;
    loop {
        match catch_unwind(AssertUnwindSafe(|| configuration(path).open())) {
            Ok(Err(sled::Error::Io(error))) if is_held(&error) && Instant::now() < until => thread::sleep(RELEASE_STEP),
            Ok(outcome) => return outcome.map_err(|error| error.to_string()),
            Err(_) => return Err("sled panicked".to_owned()),
        }
    }
}

/// Whether another handle has the database. Sled says so in the text of the error alone.
fn is_held(error: &io::Error) -> bool {
    error.to_string().contains("could not acquire lock")
}

/// Moves snapshots aside. Returns whether there was one: without it sled reads its whole log, and nothing is lost.
fn move_snapshots_aside(path: &Path) -> io::Result<bool> {
    let aside = free_name(path, "snapshots");
    let mut moved = false;
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("snap.") {
            fs::create_dir_all(&aside)?;
            fs::rename(entry.path(), aside.join(entry.file_name()))?;
            moved = true;
        }
    }
    Ok(moved)
}

fn move_aside(path: &Path) -> io::Result<()> {
    let aside = free_name(path, "damaged");
    tracing::warn!(to = %aside.display(), "moving the index aside; a new one is made from the log");
    fs::rename(path, aside)
}

fn free_name(path: &Path, what: &str) -> PathBuf {
    let name = |n: u32| path.with_extension(format!("{what}-{n}"));
    (0..u32::MAX).map(name).find(|candidate| !candidate.exists()).unwrap_or_else(|| name(u32::MAX))
}
