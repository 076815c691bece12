//! The rows of the embedded index on disk, in fjall.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use fjall::config::{PartitioningPolicy, PinningPolicy};
use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode};

use crate::store::index::{IndexError, Order, Row, Rows};

/// Key of the log size up to which rows are here. It stands behind all rows.
const FOLDED_KEY: &[u8] = b"\xfffolded";

/// Memory for blocks, and for rows that came through the journal.
const CACHE_BYTES: u64 = 32 << 20;
const MEMTABLE_BYTES: u64 = 8 << 20;

/// From this many rows on, a write skips the journal and makes a table. For fewer, compacting the table would cost too much.
const BULK_ROWS: usize = 16_384;

/// One folder of fjall.
pub(super) struct Tables {
    rows: Keyspace,
    database: Database,
    pub(super) folder: PathBuf,
}

impl Tables {
    /// Opens the folder, or creates it.
    pub(super) fn open(folder: &Path) -> Result<Self, IndexError> {
        let failed = |error| failure(folder, error);
        let database = Database::builder(folder).cache_size(CACHE_BYTES).worker_threads(1).open().map_err(failed)?;
        // Most look-ups are for keys that do not exist, so the filters stay in memory.
        let options = || {
            KeyspaceCreateOptions::default()
                .max_memtable_size(MEMTABLE_BYTES)
                .filter_block_pinning_policy(PinningPolicy::all(true))
                .index_block_pinning_policy(PinningPolicy::all(true))
                .filter_block_partitioning_policy(PartitioningPolicy::all(false))
                .index_block_partitioning_policy(PartitioningPolicy::all(false))
        };
        Ok(Self { rows: database.keyspace("rows", options).map_err(failed)?, database, folder: folder.to_owned() })
    }

    /// Opens a folder after it has read every block. Otherwise damage would be met only by the question that needs that block.
    pub(super) fn verified(folder: &Path) -> Result<Self, IndexError> {
        let damaged = |what: &str| IndexError::Damaged { file: folder.to_owned(), what: what.to_owned() };
        let read_all = || {
            let tables = folder.is_dir().then(|| Self::open(folder)).ok_or_else(|| damaged("it is missing"))??;
            tables.rows.iter().try_for_each(|row| row.key().map(drop)).map_err(|error| failure(folder, error))?;
            tables.get(FOLDED_KEY)?.map(drop).ok_or_else(|| damaged("it is empty"))
        };
        match catch_unwind(AssertUnwindSafe(read_all)) {
            Ok(Ok(())) => Self::open(folder),
            Ok(Err(IndexError::Io(error))) if error.kind() != std::io::ErrorKind::PermissionDenied => Err(damaged(&error.to_string())),
            Ok(Err(error)) => Err(error),
            Err(_) => Err(damaged("reading it has crashed")),
        }
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        Ok(self.rows.get(key).map_err(|error| failure(&self.folder, error))?.map(|value| value.to_vec()))
    }

    pub(super) fn range(&self, from: &[u8], to: &[u8], order: Order) -> impl Iterator<Item = Result<Row, IndexError>> {
        let mut rows = self.rows.range(from..to);
        let rows = std::iter::from_fn(move || if order == Order::Ascending { rows.next() } else { rows.next_back() });
        rows.map(|row| row.into_inner().map(|(key, value)| (key.to_vec(), value.to_vec())).map_err(|error| failure(&self.folder, error)))
    }

    /// Size of the log up to which the rows are here.
    pub(super) fn folded(&self) -> Result<u64, IndexError> {
        self.get(FOLDED_KEY)?.map_or(Ok(0), |value| value.try_into().map(u64::from_be_bytes).map_err(|_| IndexError::Row("folded size")))
    }

    /// Makes the rows of the leaves before `size` durable, together with that number, or none of them.
    pub(super) fn write(&self, rows: &Rows, size: u64) -> Result<(), IndexError> {
        let size = size.to_be_bytes();
        let all = rows.iter().map(|(key, value)| (&**key, value.as_deref())).chain([(FOLDED_KEY, Some(size.as_slice()))]);
        let write = || {
            if rows.len() < BULK_ROWS && self.rows.approximate_len() > 0 {
                let mut batch = self.database.batch().durability(Some(PersistMode::SyncAll));
                all.for_each(|(key, value)| match value {
                    Some(value) => batch.insert(&self.rows, key, value),
                    None => batch.remove(&self.rows, key),
                });
                return batch.commit();
            }
            // Fails if a compaction has.
            self.database.persist(PersistMode::Buffer)?;
            let mut table = self.rows.start_ingestion()?;
            for (key, value) in all {
                match value {
                    Some(value) => table.write(key, value)?,
                    None => table.write_tombstone(key)?,
                }
            }
            table.finish()
        };
        write().map_err(|error| failure(&self.folder, error))
    }
}

/// After any error but one of the system, these files are of no more use.
fn failure(folder: &Path, error: fjall::Error) -> IndexError {
    match error {
        fjall::Error::Io(error) | fjall::Error::Storage(fjall::LsmError::Io(error)) if error.raw_os_error().is_some() => {
            IndexError::Io(error)
        }
        other => IndexError::Damaged { file: folder.to_owned(), what: format!("{other:?}") },
    }
}
