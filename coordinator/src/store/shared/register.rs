//! The register of a shared store: one row in PostgreSQL, which is swapped together with the rows of the index.

use std::io;
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use quorate_tlog::TreeHead;

use super::Shared;
use crate::store::files::{Disk, Point};
use crate::store::index::{CommitError, Index, Rows};
use crate::store::log::unverified_head;
use crate::store::register::{Register, Settle, Swap};
use crate::store::stage::Stage;
use crate::store::state::away;
use crate::store::{Census, StoreError};

impl Register for Shared {
    /// The bucket counts too, because the database may come from a backup.
    fn load(&self, _published: u64) -> Result<u64, StoreError> {
        let in_database = self.look()?.size;
        let in_bucket = unverified_head(&self.newest_note()?).map_or(0, |head| head.size);
        Ok(in_database.max(in_bucket))
    }

    /// The swap writes the leaves.
    fn stage(&self, _disk: &Disk, _stage: &Stage) -> Result<(), StoreError> {
        Ok(())
    }

    fn swap(&self, disk: &Disk, swap: Swap<'_>) -> Result<(), StoreError> {
        Ok(self.commit(disk, [swap.old, swap.new], Some(swap.stage), &swap.rows, &swap.census)?)
    }

    fn add_rows(&self, disk: &Disk, head: TreeHead, rows: Rows) -> Result<(), StoreError> {
        Ok(disk.at(Point::Fold, || self.compare_and_swap([head, head], None, &rows, None)).map_err(CommitError)?)
    }

    fn confirm(&self) -> Result<(), StoreError> {
        self.renew()
    }

    fn prepared(&self, rehearse: &dyn Fn(&Index)) -> Result<Index, StoreError> {
        Ok(self.fetch_rehearsed(rehearse)?)
    }

    /// Rows and files are durable before a batch is acknowledged, so nothing is left to settle.
    fn settle(&self, _urgency: Settle, _size: u64) -> Result<(), StoreError> {
        Ok(())
    }

    fn refuse_doubt(&self) -> Result<(), StoreError> {
        self.refuse_doubtful_lease()
    }

    /// The rows are not in files of this process.
    fn damaged(&self) -> Option<PathBuf> {
        None
    }

    /// True if this process has not been up to date with the register lately, or the database was restored.
    fn is_stale(&self) -> bool {
        self.is_behind.load(Ordering::Relaxed) || self.standing().is_silent()
    }

    fn close(&self) {
        self.release();
    }
}

impl Shared {
    /// Swaps size and root, and writes the leaves and rows of the batch. It is one statement, so a process that is paused holds no lock.
    pub(super) fn commit(
        &self,
        disk: &Disk,
        heads: [TreeHead; 2],
        stage: Option<&Stage>,
        rows: &Rows,
        census: &Census,
    ) -> Result<(), CommitError> {
        let write = || {
            let mut leaves = Vec::new();
            stage.map_or(Ok(()), |stage| stage.encode(&mut leaves))?;
            self.compare_and_swap(heads, stage.map(|_| &leaves[..]), rows, Some(&serde_json::to_vec(census)?))
        };
        disk.at(Point::Stage, || disk.at(Point::Commit, write)).map_err(CommitError)?;
        self.standing().committed = heads[1].size;
        Ok(())
    }

    fn compare_and_swap(&self, [old, new]: [TreeHead; 2], stage: Option<&[u8]>, rows: &Rows, census: Option<&[u8]>) -> io::Result<()> {
        let statement = "with swapped as (
                update quorate_register set size = $5, root = $6, stage = coalesce($7, stage), census = coalesce($8, census)
                where holder = $1 and epoch = $2 and size = $3 and root = $4 returning 1
            ), written as (
                insert into quorate_rows select key, value from swapped, unnest($9::bytea[], $10::bytea[]) as new (key, value)
                on conflict (key) do update set value = excluded.value
            ), removed as (
                delete from quorate_rows where key = any($11) and exists (select from swapped)
            ) select from swapped";
        let (keys, values): (Vec<&[u8]>, Vec<&[u8]>) = rows.iter().filter_map(|(key, value)| Some((&**key, value.as_deref()?))).unzip();
        let removed: Vec<&[u8]> = rows.iter().filter(|(_, value)| value.is_none()).map(|(key, _)| &**key).collect();
        let [from, to] = [old, new].map(|head| head.size.cast_signed());
        let [old, new] = [&old, &new].map(|head| &head.root.as_bytes()[..]);
        let epoch = self.standing().epoch;
        let swapped =
            self.database.query(statement, &[&self.name, &epoch, &from, &old, &to, &new, &stage, &census, &keys, &values, &removed]);
        if swapped.map_err(away)?.is_empty() {
            Err(io::Error::other("the register has changed: another front end sequences, or it was restored"))
        } else {
            Ok(())
        }
    }
}
