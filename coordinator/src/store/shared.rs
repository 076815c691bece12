//! The shared store: register, index and state in PostgreSQL, tiles and evidence in a bucket.
//!
//! Any number of front ends `follow` it, and the one with the `lease` sequences. The lease only saves work: what forbids a second
//! history is the compare-and-swap in [`Shared::commit`], before which nothing is signed.
//! `docs/spec/coordinator-storage.md`, section "Shared store".

mod bucket;
mod follow;
mod lease;
pub(crate) mod moving;
mod table;
mod takeover;

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use quorate_postgres::{Database, DatabaseError, Schema, Settings};
use quorate_tlog::TreeHead;
use serde::Deserialize;

use super::files::{Disk, Point, Publication};
use super::index::{CommitError, Rows};
use super::leaves::Shown;
use super::log::{Grown, unverified_head};
use super::stage::Stage;
use super::state::{State, away};
use super::{Census, Store, StoreError};
pub(crate) use bucket::Bucket;
pub use bucket::BucketSection;
pub(crate) use lease::Seen;
use lease::Standing;

/// The register has one row. `stage` is the last batch, until the next one: the bucket may lack it. `note` is the newest checkpoint
/// in the bucket, and `shown` the newest cosigned one.
const SCHEMA: Schema = Schema {
    name: "quorate-coordinator",
    version: 1,
    tables: "create table quorate_register (
            one boolean primary key default true check (one), vkey text, status text not null default 'live',
            size bigint not null default 0, root bytea, stage bytea, census bytea, note bytea, shown bytea,
            holder text, epoch bigint not null default 0, until timestamptz not null default 'epoch', takeovers bigint not null default 0
        ) with (fillfactor = 10);
        alter table quorate_register alter stage set storage external;
        insert into quorate_register default values;
        create table quorate_rows (key bytea primary key, value bytea not null) with (fillfactor = 90);
        create table quorate_state (name text primary key, value bytea not null);
        create unlogged table quorate_inbox (
            id bigint primary key default (random() * 9e18)::bigint, at timestamptz not null default now(), request bytea, answer bytea
        );
        alter table quorate_inbox alter request set storage external",
};

/// The published checkpoint in the bucket, and the one that waits for witnesses.
const CHECKPOINTS: [&str; 2] = ["log/checkpoint", "checkpoint.waiting"];

/// The section `[shared]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SharedSection {
    /// The database.
    pub postgres: Settings,
    /// The bucket.
    pub bucket: BucketSection,
}

/// A shared store, as one process uses it.
pub(crate) struct Shared {
    pub(crate) database: Database,
    pub(crate) bucket: Bucket,
    /// Names this process in the register.
    pub(crate) name: String,
    standing: Mutex<Standing>,
    /// Whether the database has less of the log than was published: it comes from a backup.
    is_behind: AtomicBool,
}

impl SharedSection {
    /// Connects to the database alone.
    pub(crate) fn state(&self) -> Result<State, DatabaseError> {
        Database::open(&self.postgres, SCHEMA).map(State::Table)
    }
}

impl Shared {
    /// Connects to both services, and tries them.
    pub(crate) fn open(section: &SharedSection) -> Result<Arc<Self>, StoreError> {
        let database = Database::open(&section.postgres, SCHEMA)?;
        let bucket = Bucket::open(&section.bucket).map_err(StoreError::io("opening the bucket"))?;
        let lot = getrandom::u64().map_err(|error| StoreError::io("getting random bytes")(io::Error::other(error.to_string())))?;
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let name = format!("{}/{lot:016x}", host.trim());
        Ok(Arc::new(Self { database, bucket, name, standing: Mutex::default(), is_behind: AtomicBool::new(false) }))
    }

    pub(crate) fn state(&self) -> State {
        State::Table(self.database.clone())
    }

    /// Makes the database that of one log, or refuses another one.
    fn bind(&self, vkey: &str) -> Result<(), StoreError> {
        let statement = "update quorate_register set vkey = coalesce(vkey, $1), root = coalesce(root, $2) returning vkey";
        match self
            .database
            .query(statement, &[&vkey, &TreeHead::empty().root.as_bytes().as_slice()])?
            .first()
            .map(|row| row.get::<_, &str>(0))
        {
            Some(held) if held == vkey => Ok(()),
            held => Err(StoreError::Resume(format!(
                "the database has the log `{}`, but the configuration makes it `{vkey}`: give all front ends the same `log.origin` and \
                 `log.key_file`",
                held.unwrap_or_default()
            ))),
        }
    }

    /// The newest checkpoint in the bucket. Empty if there is none.
    fn newest_note(&self) -> Result<Bytes, StoreError> {
        let notes = CHECKPOINTS.map(|name| self.bucket.get(name)).into_iter().collect::<Result<Vec<_>, _>>();
        // One that cannot be read must not count as none.
        let size = |note: &Bytes| unverified_head(note).map_or(u64::MAX, |head| head.size);
        Ok(notes.map_err(StoreError::io("reading the checkpoint"))?.into_iter().flatten().max_by_key(size).unwrap_or_default())
    }

    /// The size of the log at this moment.
    pub(crate) fn size(&self) -> Result<u64, StoreError> {
        Ok(self.look()?.size.max(unverified_head(&self.newest_note()?).map_or(0, |head| head.size)))
    }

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
            self.swap(heads, stage.map(|_| &leaves[..]), rows, Some(&serde_json::to_vec(census)?))
        };
        disk.at(Point::Stage, || disk.at(Point::Commit, write)).map_err(CommitError)?;
        self.standing().committed = heads[1].size;
        Ok(())
    }

    /// Writes rows, if the log still ends at `head`.
    pub(super) fn add_rows(&self, disk: &Disk, head: TreeHead, rows: &Rows) -> Result<(), CommitError> {
        disk.at(Point::Fold, || self.swap([head, head], None, rows, None)).map_err(CommitError)
    }

    fn swap(&self, [old, new]: [TreeHead; 2], stage: Option<&[u8]>, rows: &Rows, census: Option<&[u8]>) -> io::Result<()> {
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
        let ([from, to], [old, new]) = ([old, new].map(|head| head.size.cast_signed()), [&old, &new].map(|head| &head.root.as_bytes()[..]));
        let epoch = self.standing().epoch;
        let swapped =
            self.database.query(statement, &[&self.name, &epoch, &from, &old, &to, &new, &stage, &census, &keys, &values, &removed]);
        if swapped.map_err(away)?.is_empty() {
            Err(io::Error::other("the register has changed: another front end sequences, or it was restored"))
        } else {
            Ok(())
        }
    }

    /// Puts the files of a committed batch into the bucket, then its checkpoint, and tells the other front ends.
    pub(super) fn publish(&self, store: &Store, start: u64, grown: &Grown, note: &Bytes) -> Result<(), StoreError> {
        let files: Vec<_> = grown.files.iter().map(|(name, bytes)| (format!("log/{name}"), Bytes::copy_from_slice(bytes))).collect();
        let name = CHECKPOINTS[usize::from(store.paths.publication() == Publication::Witnessed)];
        let write = || {
            // Other bytes under the same name are of a batch that was never published, and that a restore has undone.
            self.bucket.create(&files, || self.renew().map_err(away))?;
            self.bucket.advance(name, note, |held| match unverified_head(held) {
                Some(head) if head.size <= start => Ok(true),
                head if head == Some(grown.log.head()) => Ok(false),
                _ => Err(io::Error::other("another front end has published since")),
            })
        };
        store.disk.at(Point::Publish, write).map_err(StoreError::io("publishing a batch"))?;
        self.bucket.remove_partials(files.into_iter().map(|(name, _)| name).filter(|name| !name.contains(".p/")).collect());
        self.announce(note)
    }

    fn announce(&self, note: &[u8]) -> Result<(), StoreError> {
        let epoch = self.standing().epoch;
        // The next sequencer finds the checkpoint in the bucket, so this need not wait for the disk.
        let statement = "update quorate_register set note = $3 where holder = $1 and epoch = $2
            returning set_config('synchronous_commit', 'off', true)";
        let changed = self.database.execute(statement, &[&self.name, &epoch, &note])?;
        if changed == 1 { Ok(()) } else { Err(super::index::IndexError::CheckpointMoved.into()) }
    }

    /// Publishes a cosigned checkpoint, unless a larger one is published.
    pub(super) fn show(&self, shown: &Shown) -> io::Result<()> {
        self.bucket
            .advance(CHECKPOINTS[0], &shown.note, |held| Ok(unverified_head(held).is_none_or(|head| head.size <= shown.head.size)))?;
        let statement = "update quorate_register set shown = $2 where holder = $1";
        self.database.execute(statement, &[&self.name, &&shown.note[..]]).map(drop).map_err(away)
    }

    /// Whether answers could be out of date: this process has not reached both services lately, or the database was restored.
    pub(crate) fn is_stale(&self) -> bool {
        self.is_behind.load(Ordering::Relaxed) || self.standing().is_silent()
    }
}
