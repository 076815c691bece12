//! The shared store: register, index and state in PostgreSQL, tiles and evidence in a bucket.
//!
//! Any number of front ends `follow` it, and the one with the `lease` sequences. The lease only saves work: what forbids a second
//! history is the compare-and-swap in [`Shared::commit`], before which nothing is signed.
//! `docs/spec/storage.md`, section "Shared store".

mod bucket;
mod follow;
mod lease;
pub(crate) mod moving;
mod objects;
mod register;
mod table;
mod takeover;

use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use quorate_postgres::{Database, DatabaseError, Schema, Settings};
use quorate_tlog::TreeHead;
use serde::Deserialize;

use super::StoreError;
use super::files::{Disk, Paths, Point};
use super::log::{LogKey, unverified_head};
use super::state::State;
use bucket::Bucket;
pub use bucket::BucketSection;
use lease::Seen;
use lease::Standing;
pub(super) use objects::SharedObjects;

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
    /// The database. Its replication must be synchronous.
    pub postgres: Settings,
    /// An S3-compatible bucket that supports conditional writes.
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
        let lot = getrandom::u64().map_err(|error| StoreError::io("getting random bytes")(io::Error::other(error.to_string())))?;
        let bucket = Bucket::open(&section.bucket, lot).map_err(StoreError::io("opening the bucket"))?;
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let name = format!("{}/{lot:016x}", host.trim());
        Ok(Arc::new(Self { database, bucket, name, standing: Mutex::default(), is_behind: AtomicBool::new(false) }))
    }

    pub(crate) fn state(&self) -> State {
        State::Table(self.database.clone())
    }

    /// Checks that a front end may use this store with its data folder and key, and marks the folder.
    pub(super) fn admit(&self, paths: &Paths, disk: &Disk, key: &LogKey) -> Result<(), StoreError> {
        let is_marked = paths.shared().exists();
        self.look()?.refuse_moved()?;
        if !is_marked && paths.index().exists() {
            return Err(StoreError::Elsewhere(format!(
                "`{}` has a log of its own: run `quorate-coordinator move --to shared`, or use an empty data directory",
                paths.root().display()
            )));
        }
        self.bind(&key.signer.verifier().to_string())?;
        if !is_marked {
            disk.write_durable(Point::Format, &paths.shared(), b"").map_err(StoreError::io("marking the data directory"))?;
        }
        Ok(())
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

    /// Tells the other front ends about a checkpoint that is in the bucket.
    fn announce(&self, note: &[u8]) -> Result<(), StoreError> {
        let epoch = self.standing().epoch;
        // The next sequencer finds the checkpoint in the bucket, so this need not wait for the disk.
        let statement = "update quorate_register set note = $3 where holder = $1 and epoch = $2
            returning set_config('synchronous_commit', 'off', true)";
        let changed = self.database.execute(statement, &[&self.name, &epoch, &note])?;
        if changed == 1 { Ok(()) } else { Err(super::index::IndexError::CheckpointMoved.into()) }
    }
}
