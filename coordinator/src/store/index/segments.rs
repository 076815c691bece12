//! The index rows on disk: a few files, each sorted by key. Of rows with one key, that of the newest file counts.
//!
//! New rows go into one new file, whose cost does not depend on how many rows there are already. The sled database lists
//! the files that count, so that a new file counts together with the log size that it reaches. Several files of about
//! one size are merged into one: a row is written again each time that the whole has grown fourfold.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use super::filter::hash_of;
use super::merge::{Merged, Source};
use super::segment::{Builder, Segment};
use super::{FOLDED_KEY, IndexError, Order, Rows};

/// Sled key of the list of files that count: their numbers, the newest first.
const SEGMENTS_KEY: &[u8] = b"m/rows";

/// Number of files of one size that are merged.
const FILES_OF_ONE_SIZE: usize = 4;

/// All files below this size count as being of one size.
const SMALL_BYTES: u64 = 8 * 1024 * 1024;

/// An entry of the sled database that is written together with the list of files.
pub(super) type SledEntry = (&'static [u8], Vec<u8>);

/// Files that count, the newest first.
pub(super) type Files = Arc<Vec<Arc<Segment>>>;

/// The files of an open index.
#[derive(Debug)]
pub(super) struct Segments {
    folder: PathBuf,
    /// Holds the list of files. `None` during a rebuild: the new files do not count until [`Self::replace`].
    database: Option<sled::Db>,
    files: RwLock<Files>,
    /// Number of the next new file. A rebuild takes its numbers from here too, so that no file is written twice.
    next: Arc<AtomicU64>,
    /// Held while the list of files changes.
    changing: Mutex<()>,
    /// The first damaged file that a reader has met. Only a rebuild clears it.
    damaged: Mutex<Option<PathBuf>>,
}

impl Segments {
    /// Opens the files that count. Fails at the first that is damaged.
    pub(super) fn open(folder: &Path, database: &sled::Db) -> Result<Self, IndexError> {
        let segments = Self::without_files(folder, database)?;
        let numbers = listed(database)?.into_iter();
        let files = numbers.map(|number| Segment::open(&segments.path(number), number).map(Arc::new)).collect::<Result<Vec<_>, _>>()?;
        segments.show(Arc::new(files));
        Ok(segments)
    }

    /// Opens none of the files, because they are damaged or there are none. They stay until [`Self::replace`].
    pub(super) fn without_files(folder: &Path, database: &sled::Db) -> Result<Self, IndexError> {
        let next = listed(database)?.into_iter().max().map_or(0, |newest| newest + 1);
        Ok(Self::new(folder.to_path_buf(), Some(database.clone()), Arc::new(AtomicU64::new(next))))
    }

    fn new(folder: PathBuf, database: Option<sled::Db>, next: Arc<AtomicU64>) -> Self {
        Self { folder, database, files: RwLock::default(), next, changing: Mutex::default(), damaged: Mutex::default() }
    }

    /// An empty set of files in the same folder, to be filled by a rebuild while readers go on with `self`.
    pub(super) fn beside(&self) -> Self {
        Self::new(self.folder.clone(), None, Arc::clone(&self.next))
    }

    /// Reads all files, and fails at the first damaged block.
    pub(super) fn verify(&self) -> Result<(), IndexError> {
        self.files().iter().try_for_each(|file| file.verify())
    }

    /// The first damaged file that was met.
    pub(super) fn damaged(&self) -> Option<PathBuf> {
        lock(&self.damaged).clone()
    }

    /// Remembers damage on its way to the caller, so that the writer can rebuild the rows.
    pub(super) fn noting<T>(&self, outcome: Result<T, IndexError>) -> Result<T, IndexError> {
        if let Err(IndexError::Damaged { file, .. }) = &outcome {
            lock(&self.damaged).get_or_insert_with(|| file.clone());
        }
        outcome
    }

    /// Removes files that do not count: leftovers of an interrupted merge, fold or rebuild.
    pub(super) fn remove_leftovers(&self) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        let counting: BTreeSet<_> = self.files().iter().map(|file| file.number().to_string()).collect();
        for entry in fs::read_dir(&self.folder)? {
            let entry = entry?;
            if !counting.contains(&*entry.file_name().to_string_lossy()) {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    /// The files that count now.
    pub(super) fn files(&self) -> Files {
        Arc::clone(&self.files.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// The row of a key.
    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        let hash = hash_of(key);
        for file in self.files().iter() {
            if let Some((_, value)) = self.noting(file.get(key, hash))? {
                return Ok(value);
            }
        }
        Ok(None)
    }

    /// Writes rows into a new file and makes it count, together with the log size `folded`. Readers see it after
    /// [`Self::show`].
    pub(super) fn fold(&self, rows: &Rows, folded: u64) -> Result<Files, IndexError> {
        let _changing = lock(&self.changing);
        let mut files = Vec::clone(&self.files());
        if !rows.is_empty() {
            let rows = rows.iter().map(|(key, value)| Ok((&**key, value.as_deref())));
            files.insert(0, self.write(rows)?);
        }
        self.declare(&files, &[(FOLDED_KEY, folded.to_be_bytes().to_vec())])?;
        Ok(Arc::new(files))
    }

    /// Makes all files of `rebuilt` count in place of the present ones, in one atomic write with `entries`. Readers see
    /// them after [`Self::show`], and then the old files may be removed.
    pub(super) fn replace(&self, rebuilt: &Self, entries: &[SledEntry]) -> Result<Files, IndexError> {
        let _changing = lock(&self.changing);
        let files = rebuilt.files();
        self.declare(&files, entries)?;
        Ok(files)
    }

    /// Forgets damage, once the damaged files are out of use.
    pub(super) fn forget_damage(&self) {
        *lock(&self.damaged) = None;
    }

    /// Shows files to readers.
    pub(super) fn show(&self, files: Files) {
        *self.files.write().unwrap_or_else(PoisonError::into_inner) = files;
    }

    /// Merges files until no [`FILES_OF_ONE_SIZE`] of one size are left.
    pub(super) fn merge(&self) -> Result<(), IndexError> {
        self.noting(self.merge_files())
    }

    fn merge_files(&self) -> Result<(), IndexError> {
        let _changing = lock(&self.changing);
        while let Some(count) = due(&self.files().iter().map(|file| file.bytes()).collect::<Vec<_>>()) {
            let files = self.files();
            let (merging, older) = files.split_at(count);
            let sources = merging.iter().map(|file| -> Source<'_> { Box::new(Arc::clone(file).range(Vec::new(), None, Order::Ascending)) });
            // A removal hides the row in older files. Where there is none, the removal is no longer needed.
            let rows = Merged::new(sources, Order::Ascending)?
                .filter(|row| !older.is_empty() || row.as_ref().map_or(true, |(_, value)| value.is_some()));
            let merged = self.write(rows)?;
            let files: Vec<_> = std::iter::once(merged).chain(older.iter().cloned()).collect();
            self.declare(&files, &[])?;
            self.show(Arc::new(files));
            // Readers that are still at work hold the files open: on Unix they can read on.
            merging.iter().try_for_each(|file| fs::remove_file(self.path(file.number()))).map_err(IndexError::Io)?;
        }
        Ok(())
    }

    fn write<K: AsRef<[u8]>, V: AsRef<[u8]>>(
        &self,
        rows: impl Iterator<Item = Result<(K, Option<V>), IndexError>>,
    ) -> Result<Arc<Segment>, IndexError> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let path = self.path(number);
        let mut builder = Builder::create(&path).map_err(IndexError::Io)?;
        for row in rows {
            let (key, value) = row?;
            builder.push(key.as_ref(), value.as_ref().map(AsRef::as_ref)).map_err(IndexError::Io)?;
        }
        builder.finish().and_then(|()| quorate_durable::sync_dir(&self.folder)).map_err(IndexError::Io)?;
        Segment::open(&path, number).map(Arc::new)
    }

    /// Makes these files count, together with other entries of the database. Once this returns, a restart uses them.
    fn declare(&self, files: &[Arc<Segment>], entries: &[SledEntry]) -> Result<(), IndexError> {
        let Some(database) = &self.database else { return Ok(()) };
        let mut batch = sled::Batch::default();
        let numbers: Vec<u8> = files.iter().flat_map(|file| file.number().to_be_bytes()).collect();
        batch.insert(SEGMENTS_KEY, numbers);
        for (key, value) in entries {
            batch.insert(*key, value.as_slice());
        }
        database.apply_batch(batch).map_err(IndexError::Sled)?;
        database.flush().map(drop).map_err(IndexError::Sled)
    }

    fn path(&self, number: u64) -> PathBuf {
        self.folder.join(number.to_string())
    }
}

/// The numbers of the files that count.
fn listed(database: &sled::Db) -> Result<Vec<u64>, IndexError> {
    let list = database.get(SEGMENTS_KEY).map_err(IndexError::Sled)?.unwrap_or_default();
    let (numbers, []) = list.as_chunks::<8>() else { return Err(IndexError::Row("list of files")) };
    Ok(numbers.iter().map(|number| u64::from_be_bytes(*number)).collect())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Nothing under these locks can panic half-way through a change.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Counts the newest files that are to be merged now.
fn due(bytes: &[u64]) -> Option<usize> {
    let size = |bytes: u64| (bytes / SMALL_BYTES).max(1).ilog(FILES_OF_ONE_SIZE as u64);
    let mut count = 0;
    let mut due = None;
    for at in 0..bytes.len() {
        let is_larger = at > 0 && size(bytes[at]) > size(bytes[at - 1]);
        count = if is_larger { 1 } else { count + 1 };
        if count >= FILES_OF_ONE_SIZE {
            due = Some(at + 1);
        }
    }
    due
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    fn segments(folder: &std::path::Path) -> Segments {
        let database = sled::Config::new().temporary(true).flush_every_ms(None).open().unwrap();
        let segments = Segments::open(folder, &database).unwrap();
        segments.remove_leftovers().unwrap();
        segments
    }

    fn key() -> impl Strategy<Value = Vec<u8>> {
        prop_oneof![
            prop::collection::vec(any::<u8>(), 0..4),
            prop::collection::vec(0..2_u8, 0..12),
            prop::collection::vec(Just(0xff), 0..4)
        ]
    }

    fn change() -> impl Strategy<Value = (Vec<u8>, Option<Vec<u8>>)> {
        let value = prop::option::weighted(0.7, (any::<u8>(), 0..1_500_usize).prop_map(|(byte, length)| vec![byte; length]));
        (key(), value)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn files_say_what_a_sorted_map_says(
            folds in prop::collection::vec(prop::collection::vec(change(), 1..40), 1..9),
            asked in prop::collection::vec((key(), prop::option::of(key())), 1..8),
        ) {
            let folder = tempfile::tempdir().unwrap();
            let (segments, mut model) = (segments(folder.path()), BTreeMap::new());
            for fold in folds {
                let rows: Rows = fold.into_iter().map(|(key, value)| (key.into(), value)).collect();
                segments.show(segments.fold(&rows, 1).unwrap());
                segments.merge().unwrap();
                for (key, value) in rows {
                    match value {
                        Some(value) => model.insert(key.to_vec(), value),
                        None => model.remove(&*key),
                    };
                }
            }
            prop_assert!(segments.files().len() < FILES_OF_ONE_SIZE);
            let again = Segments::open(&segments.folder, segments.database.as_ref().unwrap()).unwrap();
            for (from, to) in asked {
                prop_assert_eq!(again.get(&from).unwrap(), model.get(&from).cloned());
                let mut expected: Vec<_> = model.iter().filter(|(key, _)| **key >= from && to.as_ref().is_none_or(|to| *key < to)).collect();
                let found = |order| {
                    let files = again.files();
                    let sources = files.iter().map(|file| -> Source<'_> { Box::new(Arc::clone(file).range(from.clone(), to.clone(), order)) });
                    let rows = Merged::new(sources, order).unwrap().collect::<Result<Vec<_>, _>>().unwrap();
                    rows.into_iter().filter_map(|(key, value)| Some((key, value?))).collect::<Vec<_>>()
                };
                prop_assert!(found(Order::Ascending).iter().map(|(key, value)| (key, value)).eq(expected.iter().copied()));
                expected.reverse();
                prop_assert!(found(Order::Descending).iter().map(|(key, value)| (key, value)).eq(expected));
            }
        }
    }

    #[test]
    fn files_are_merged_when_four_of_one_size_have_come_together() {
        let mib = |sizes: &[u64]| due(&sizes.iter().map(|size| size << 20).collect::<Vec<_>>());
        assert_eq!(mib(&[]), None);
        assert_eq!(mib(&[5, 5, 5]), None);
        assert_eq!(mib(&[5, 1, 5, 9]), Some(4));
        assert_eq!(mib(&[5, 5, 40, 40, 40]), None);
        assert_eq!(mib(&[5, 40, 40, 40, 40, 300]), Some(5));
        assert_eq!(mib(&[5, 5, 5, 5, 40, 40, 300]), Some(4));
    }

    #[test]
    fn what_an_interrupted_merge_left_behind_is_removed() {
        let folder = tempfile::tempdir().unwrap();
        let segments = segments(folder.path());
        segments.show(segments.fold(&Rows::from([(b"k".as_slice().into(), Some(Vec::new()))]), 1).unwrap());
        fs::write(folder.path().join("7"), b"half a file").unwrap();
        let again = Segments::open(&segments.folder, segments.database.as_ref().unwrap()).unwrap();
        again.remove_leftovers().unwrap();
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
        assert_eq!(again.get(b"k").unwrap(), Some(Vec::new()));
    }
}
