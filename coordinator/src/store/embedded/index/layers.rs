//! The rows of the embedded index, in memory and on disk. Readers see them as one.
//!
//! Rows of the latest batches are *fresh*: in memory only, and derived again from stage files after a crash. From time to time they
//! are *frozen*, and then *folded* into the tables while new ones gather. One thread writes and one folds.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::tables::Tables;
use crate::store::files::{Disk, Point};
use crate::store::index::RowKey;
use crate::store::index::{CommitError, IndexError, Order, Row, Rows, Source};

/// A key with its value, or with `None` if its row is removed.
type Change = (Vec<u8>, Option<Vec<u8>>);

#[derive(Default)]
pub(crate) struct Layers {
    held: RwLock<Held>,
    /// The tables, once damage was met in them. Only new ones clear it.
    damaged: Mutex<Option<PathBuf>>,
}

#[derive(Default)]
struct Held {
    fresh: Rows,
    frozen: Arc<Rows>,
    /// `None` until the rows are derived from the log.
    tables: Option<Arc<Tables>>,
}

impl Layers {
    pub(super) fn over(tables: Tables) -> Self {
        Self { held: RwLock::new(Held { tables: Some(Arc::new(tables)), ..Held::default() }), damaged: Mutex::default() }
    }

    /// Adds fresh rows. They have to follow from files that stay until they are folded.
    pub(crate) fn add(&self, rows: Rows) {
        self.write().fresh.extend(rows);
    }

    /// Number of fresh rows.
    pub(crate) fn fresh_rows(&self) -> usize {
        self.read().fresh.len()
    }

    /// Whether all rows are on disk.
    pub(crate) fn is_folded(&self) -> bool {
        let held = self.read();
        held.fresh.is_empty() && held.frozen.is_empty()
    }

    /// Size of the log up to which rows are on disk. `None` without tables.
    pub(crate) fn folded(&self) -> Result<Option<u64>, IndexError> {
        self.noting(self.tables().map(|tables| tables.folded()).transpose())
    }

    /// Sets the fresh rows aside, for [`Self::fold`]. Those that an earlier fold has failed with are among them.
    pub(crate) fn freeze(&self) {
        let mut held = self.write();
        let fresh = std::mem::take(&mut held.fresh);
        if held.frozen.is_empty() {
            held.frozen = Arc::new(fresh);
        } else {
            Arc::make_mut(&mut held.frozen).extend(fresh);
        }
    }

    /// Makes the frozen rows durable: those of all leaves before `size`.
    pub(crate) fn fold(&self, disk: &Disk, size: u64) -> Result<(), CommitError> {
        let frozen = Arc::clone(&self.read().frozen);
        let write = || self.noting(self.tables().ok_or(IndexError::Row("tables"))?.write(&frozen, size));
        disk.at(Point::Fold, || write().map_err(std::io::Error::other)).map_err(CommitError)?;
        // They are freed after the lock is.
        let folded = std::mem::take(&mut self.write().frozen);
        drop(folded);
        Ok(())
    }

    /// The tables, if damage was met in them. Their rows cannot be read until the log has given them again.
    pub(crate) fn damaged(&self) -> Option<PathBuf> {
        self.damage().clone()
    }

    /// Remembers damage on its way to the caller, so that the writer can derive the rows again.
    pub(super) fn noting<T>(&self, outcome: Result<T, IndexError>) -> Result<T, IndexError> {
        if let Err(IndexError::Damaged { file, .. }) = &outcome {
            self.damage().get_or_insert_with(|| file.clone());
        }
        outcome
    }

    /// Puts the folded rows of `other` in the place of all rows. Readers see either all old ones or all new ones.
    pub(super) fn replace(&self, other: &Self) {
        let mut held = self.write();
        *held = Held { tables: other.tables(), ..Held::default() };
        *self.damage() = None;
    }

    pub(super) fn tables(&self) -> Option<Arc<Tables>> {
        self.read().tables.clone()
    }

    // Nothing under these locks can panic half-way through a change.
    fn read(&self) -> RwLockReadGuard<'_, Held> {
        self.held.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Held> {
        self.held.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn damage(&self) -> MutexGuard<'_, Option<PathBuf>> {
        self.damaged.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Under the lock each row is in memory, on disk, or in both: a fold removes rows from memory last.
impl Source for Layers {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        let (held, row) = (self.read(), RowKey::from(key));
        if let Some(value) = held.fresh.get(&row).or_else(|| held.frozen.get(&row)) {
            return Ok(value.clone());
        }
        self.noting(held.tables.as_ref().map_or(Ok(None), |tables| tables.get(key)))
    }

    fn page(&self, from: &[u8], to: &[u8], order: Order, limit: usize) -> Result<Vec<Row>, IndexError> {
        let held = self.read();
        let [fresh, frozen] = [&held.fresh, &*held.frozen].map(|rows| {
            let mut rows = rows.range(RowKey::from(from)..RowKey::from(to));
            let rows = std::iter::from_fn(move || if order == Order::Ascending { rows.next() } else { rows.next_back() });
            rows.map(|(key, value)| Ok((key.to_vec(), value.clone())))
        });
        let on_disk = held.tables.iter().flat_map(|tables| tables.range(from, to, order));
        let changes = merged(fresh, merged(frozen, on_disk.map(|row| row.map(|(key, value)| (key, Some(value)))), order), order);
        self.noting(changes.filter_map(|row| row.map(|(key, value)| Some((key, value?))).transpose()).take(limit).collect())
    }
}

/// Reads two sorted lists as one. Of rows with one key, the later one counts.
fn merged(
    later: impl Iterator<Item = Result<Change, IndexError>>,
    earlier: impl Iterator<Item = Result<Change, IndexError>>,
    order: Order,
) -> impl Iterator<Item = Result<Change, IndexError>> {
    let (mut later, mut earlier) = (later.peekable(), earlier.peekable());
    std::iter::from_fn(move || match (later.peek(), earlier.peek()) {
        (Some(Ok((new, _))), Some(Ok((old, _)))) if new == old => earlier.next().and_then(|_| later.next()),
        (Some(Ok((new, _))), Some(Ok((old, _)))) if (new < old) == (order == Order::Ascending) => later.next(),
        (Some(Err(_)), _) | (_, None) => later.next(),
        _ => earlier.next(),
    })
}
