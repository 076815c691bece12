//! Files of keys: the permanent one of a watch, and the generations of keys that a watch of a whole registry forgets again.
//!
//! A file from a change feed needs its key only for some days. After that, its upload time shows that the watch has handled it.
//! A file can therefore be skipped if its registry first shows it more than a week after its upload.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_durable as durable;
use quorate_engine::changes::listing::{KEY_BYTES, Key};
use quorate_proto::Timestamp;

/// The least age at which a generation ends. A registry that shows a file later than this after its upload could get it skipped.
const GENERATION_AGE_MIN: Duration = Duration::from_hours(7 * 24);
/// The least number of keys with which a generation ends, so that a quiet registry or a jump of the clock forgets nothing.
const GENERATION_KEYS_MIN: u64 = 100_000;

/// A file to which keys are appended.
#[derive(Debug)]
pub(super) struct KeyFile {
    path: PathBuf,
    file: File,
    count: u64,
}

/// The latest keys of files from a change feed. Each generation is a file `STEM.recent-START`, with its start in Unix time.
#[derive(Debug)]
pub(super) struct RecentKeys {
    /// The path of the watch's files, without an extension.
    stem: PathBuf,
    /// The generations with their starts, the oldest first.
    generations: Vec<(Timestamp, KeyFile)>,
}

impl KeyFile {
    /// Opens or creates the file, and returns its keys. An incomplete key at the end is cut off.
    pub(super) fn open(path: &Path) -> io::Result<(Self, Vec<Key>)> {
        let file = OpenOptions::new().create(true).append(true).read(true).open(path)?;
        let bytes = fs::read(path)?;
        let (keys, rest) = bytes.as_chunks::<KEY_BYTES>();
        if !rest.is_empty() {
            file.set_len((bytes.len() - rest.len()) as u64)?;
            file.sync_data()?;
        }
        Ok((Self { path: path.to_owned(), file, count: keys.len() as u64 }, keys.iter().map(|bytes| Key::from_bytes(*bytes)).collect()))
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Stores keys durably. After a failure, the next call first cuts the file to its last good length.
    pub(super) fn append(&mut self, keys: &[Key]) -> io::Result<()> {
        if keys.is_empty() {
            return Ok(());
        }
        let bytes: Vec<u8> = keys.iter().flat_map(|key| *key.as_bytes()).collect();
        self.file.set_len(self.count * KEY_BYTES as u64)?;
        self.file.write_all(&bytes)?;
        self.file.sync_data()?;
        self.count += keys.len() as u64;
        Ok(())
    }
}

impl RecentKeys {
    /// Opens all generations, and returns their keys.
    pub(super) fn open(stem: &Path) -> io::Result<(Self, Vec<Key>)> {
        let mut generations = Vec::new();
        let mut all = Vec::new();
        for entry in fs::read_dir(durable::parent(stem))? {
            let path = entry?.path();
            let start = path.extension().and_then(|extension| extension.to_str()?.strip_prefix("recent-")?.parse().ok());
            if let Some(start) = start.filter(|_| path.with_extension("") == stem) {
                let (file, keys) = KeyFile::open(&path)?;
                generations.push((Timestamp::from_unix_seconds(start), file));
                all.extend(keys);
            }
        }
        generations.sort_by_key(|(start, _)| *start);
        Ok((Self { stem: stem.to_owned(), generations }, all))
    }

    /// Returns the time before which keys may have been forgotten. That is the start of the generation before the current one.
    pub(super) fn horizon(&self) -> Option<Timestamp> {
        self.generations.iter().rev().nth(1).map(|(start, _)| *start)
    }

    /// Stores keys durably, and returns the keys of the generations that were removed.
    pub(super) fn append(&mut self, keys: &[Key], now: Timestamp) -> io::Result<Vec<Key>> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let has_ended = |(start, file): &(Timestamp, KeyFile)| file.count >= GENERATION_KEYS_MIN && start.plus(GENERATION_AGE_MIN) <= now;
        if self.generations.last().is_none_or(has_ended) {
            let (file, _) = KeyFile::open(&self.stem.with_extension(format!("recent-{}", now.unix_seconds())))?;
            durable::sync_dir(durable::parent(&self.stem))?;
            self.generations.push((now.whole_seconds(), file));
        }
        self.generations.last_mut().expect("a generation has just been begun if there was none").1.append(keys)?;
        let mut forgotten = Vec::new();
        while let [(_, oldest), _, _, ..] = &self.generations[..] {
            forgotten.extend(KeyFile::open(oldest.path())?.1);
            fs::remove_file(oldest.path())?;
            self.generations.remove(0);
        }
        Ok(forgotten)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn day(number: i64) -> Timestamp {
        Timestamp::from_unix_seconds(number * 86_400)
    }

    fn keys(byte: u8, count: u64) -> Vec<Key> {
        (0..count).map(|_| Key::from_bytes([byte; KEY_BYTES])).collect()
    }

    #[test]
    fn keys_are_forgotten_only_after_a_whole_generation_that_is_both_old_and_large() {
        let dir = tempfile::tempdir().unwrap();
        let stem = dir.path().join("npm-0");
        let (mut recent, _) = RecentKeys::open(&stem).unwrap();
        let large = GENERATION_KEYS_MIN;
        for (byte, count, at) in [(1, large, 1), (1, large, 7), (2, 1, 8), (2, large, 400)] {
            assert_eq!(recent.append(&keys(byte, count), day(at)).unwrap(), []);
        }
        assert_eq!(recent.append(&keys(3, 1), day(401)).unwrap(), keys(1, 2 * large));

        let (reopened, kept) = RecentKeys::open(&stem).unwrap();
        assert_eq!((kept.len() as u64, reopened.horizon()), (large + 2, Some(day(8))));
        assert_eq!(RecentKeys::open(&dir.path().join("npm-1")).unwrap().1, []);
    }
}
