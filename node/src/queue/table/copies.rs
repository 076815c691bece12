//! Keeps the file of each job in the table until the job is done, so that an older database loses none.
//!
//! A watch announces a file once, and an order names a release once. So a job that a restored table lacks can only come from here.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use quorate_durable as durable;
use quorate_proto::{Digest, Timestamp};

use super::{Table, id_of};
use crate::queue::{JobId, QueueError, remove};

/// Changes when the table is made again, and when another server process answers: after a restore or a failover.
const INCARNATION: &str = "select concat_ws(' ', pg_postmaster_start_time(), pg_relation_filenode('quorate_jobs'),
    (select oid from pg_database where datname = current_database()))";

/// Time limit for reading all rows.
const READ_MAX: Duration = Duration::from_mins(5);

/// Most rows that one statement names.
const PART_ROWS: usize = 5000;

/// The database keeps times less exactly than files do.
const ROUNDING: Duration = Duration::from_millis(1);

impl Table {
    /// Compares the table with the copies, unless it is still the one that was compared last.
    pub(super) fn make_whole(&mut self, now: Timestamp) -> Result<(), QueueError> {
        let incarnation = self.database.query(INCARNATION, &[])?.first().map(|row| row.get(0));
        if incarnation != self.incarnation {
            self.compare()?;
            self.recall(now)?;
            self.incarnation = incarnation;
        }
        Ok(())
    }

    /// Turns a job's file into its copy. The copy of an earlier file stays, unless this one `has_begun` the row.
    pub(super) fn keep_copy(&self, id: JobId, has_begun: bool) -> Result<(), QueueError> {
        let (file, copy) = (self.queue.path(id, "job"), self.copy_of(id));
        if has_begun || !copy.exists() { durable::found(fs::rename(file, &copy)).map(drop).map_err(failed(&copy)) } else { Ok(()) }
    }

    pub(super) fn copy_of(&self, id: JobId) -> PathBuf {
        self.copies().join(id.to_string())
    }

    pub(super) fn copies(&self) -> PathBuf {
        self.queue.dir.with_extension("copies")
    }

    /// Queues each copy again that is newer than its row, or has none.
    fn compare(&self) -> Result<(), QueueError> {
        let folder = self.copies();
        let had_copies = folder.exists();
        durable::private_dir(&folder).map_err(failed(&folder))?;
        let rows = self.database.with(READ_MAX, async |client| client.query_typed("select id, added from quorate_jobs", &[]).await)?;
        let mut rows: HashMap<_, SystemTime> = rows.into_iter().filter_map(|row| Some((id_of(&row)?, row.get("added")))).collect();
        let mut lost = 0_usize;
        for entry in fs::read_dir(&folder).map_err(failed(&folder))? {
            let copy = entry.map_err(failed(&folder))?.path();
            let Some(id) = copy.file_name().and_then(|name| Digest::from_hex(name.to_str()?).ok()).map(JobId) else {
                continue;
            };
            let added = fs::metadata(&copy).and_then(|metadata| metadata.modified()).map_err(failed(&copy))?;
            if rows.remove(&id).is_none_or(|in_row| in_row + ROUNDING < added) {
                lost += 1;
                let file = self.queue.path(id, "job");
                if file.exists() { remove(&copy) } else { fs::rename(&copy, file).map_err(failed(&copy)) }?;
            }
        }
        if lost > 0 {
            tracing::warn!(jobs = lost, "the queue's database lacks jobs, as after a restore: they are queued again");
        }
        let ids: Vec<_> = rows.keys().map(JobId::bytes).collect();
        for ids in ids.chunks(PART_ROWS) {
            if had_copies {
                // These jobs were done after the backup. An old finding must not be signed over a later one.
                let again = "update quorate_jobs set state = 'ready', finding = null where id = any($1) and state = 'built'";
                self.database.execute(again, &[&ids])?;
            }
            self.copy_rows(ids)?;
        }
        Ok(())
    }

    /// Writes the copies of rows that have none. Those of an earlier release are among them.
    fn copy_rows(&self, ids: &[&[u8]]) -> Result<(), QueueError> {
        let statement = "select id, job, added from quorate_jobs where id = any($1) and state <> 'rejected'";
        for row in self.database.query(statement, &[&ids])? {
            let Some(copy) = id_of(&row).map(|id| self.copy_of(id)) else {
                continue;
            };
            let write = |mut file: File| file.write_all(row.get("job")).and_then(|()| file.set_modified(row.get("added")));
            File::create(&copy).and_then(write).map_err(failed(&copy))?;
        }
        Ok(())
    }
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> QueueError {
    move |source| QueueError::Io { path: path.to_owned(), source }
}
