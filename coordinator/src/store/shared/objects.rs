//! The object store of a shared store: the bucket. Other front ends learn of a new checkpoint through the register.

use std::fmt;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use quorate_durable::found;

use super::{CHECKPOINTS, Shared};
use crate::store::StoreError;
use crate::store::files::{Disk, Point, Publication};
use crate::store::log::unverified_head;
use crate::store::objects::{BatchFiles, FailedPut, LateVerdict, ObjectRules, Objects, PutTime, missing};
use crate::store::state::away;

const RULES: ObjectRules = ObjectRules {
    // So a database from a backup loses nothing that was acknowledged.
    put_time: PutTime::BeforeAcknowledgement,
    // The index answers whether the bucket has a file, so it must not get the rows of one that is missing.
    failed_put: FailedPut::StopsWriter,
    publication_wait_ms: 2_000,
    // The bucket may be away for long.
    late_verdict: LateVerdict::Unavailable,
};

pub(in crate::store) struct SharedObjects {
    shared: Arc<Shared>,
    publication: Publication,
}

impl SharedObjects {
    pub(in crate::store) fn new(shared: &Arc<Shared>, publication: Publication) -> Self {
        Self { shared: Arc::clone(shared), publication }
    }
}

impl Objects for SharedObjects {
    fn rules(&self) -> ObjectRules {
        RULES
    }

    fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(self.shared.bucket.get(name)?.map(Vec::from))
    }

    fn put(&self, disk: &Disk, name: &str, bytes: &[u8]) -> io::Result<()> {
        disk.at(Point::Blob, || self.shared.bucket.put(name, bytes.to_vec()))
    }

    fn holds(&self, _name: &str, is_indexed: &dyn Fn() -> bool) -> bool {
        is_indexed()
    }

    fn get_log_file(&self, name: &str) -> io::Result<Bytes> {
        self.shared.bucket.cached(&format!("log/{name}"))?.ok_or_else(|| missing(format!("the bucket lacks `log/{name}`")))
    }

    fn get_log_range(&self, name: &str, range: Range<u32>) -> io::Result<Vec<u8>> {
        let bundle = self.get_log_file(name)?;
        bundle.get(range.start as usize..range.end as usize).map(<[u8]>::to_vec).ok_or_else(|| missing(name.to_owned()))
    }

    /// Prefers the published file. Other partial files in the bucket may be of a batch that a restore has undone.
    fn get_log_file_or_wider(&self, name: &str, published: Option<&str>) -> io::Result<Bytes> {
        let name = published.unwrap_or(name);
        let Some((full, _)) = name.split_once(".p/") else { return self.get_log_file(name) };
        match found(self.get_log_file(name))? {
            Some(bytes) => Ok(bytes),
            None => self.get_log_file(full),
        }
    }

    fn prefetch(&self, names: &mut dyn Iterator<Item = String>) {
        self.shared.bucket.prefetch(names.map(|name| format!("log/{name}")));
    }

    fn put_batches(&self, disk: &Disk, batches: &[BatchFiles<'_>], note: &Bytes) -> Result<(), StoreError> {
        let Some(first) = batches.first() else { return Ok(()) };
        let last = &batches[batches.len() - 1];
        let bucket = &self.shared.bucket;
        let files = batches.iter().flat_map(|batch| batch.files);
        let files: Vec<_> = files.map(|(name, bytes)| (format!("log/{name}"), Bytes::copy_from_slice(bytes))).collect();
        let checkpoint = CHECKPOINTS[usize::from(self.publication == Publication::Witnessed)];
        let write = || {
            // Other bytes under the same name are of a batch that was never published, and that a restore has undone.
            bucket.create(&files, || self.shared.renew().map_err(away))?;
            bucket.advance(checkpoint, note, |held| match unverified_head(held) {
                Some(head) if head.size <= first.start => Ok(true),
                head if head == Some(last.head) => Ok(false),
                _ => Err(io::Error::other("another front end has published since")),
            })
        };
        disk.at(Point::Publish, write).map_err(StoreError::io("publishing a batch"))?;
        bucket.remove_partials(files.into_iter().map(|(name, _)| name).filter(|name| !name.contains(".p/")).collect());
        self.shared.announce(note)
    }

    /// Leaves a larger checkpoint in the bucket as it is.
    fn put_cosigned(&self, disk: &Disk, size: u64, note: &Bytes) -> io::Result<()> {
        let shared = &self.shared;
        disk.at(Point::Show, || {
            shared.bucket.advance(CHECKPOINTS[0], note, |held| Ok(unverified_head(held).is_none_or(|head| head.size <= size)))?;
            let statement = "update quorate_register set shown = $2 where holder = $1";
            shared.database.execute(statement, &[&shared.name, &&note[..]]).map(drop).map_err(away)
        })
    }
}

impl fmt::Debug for SharedObjects {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.shared.bucket.fmt(f)
    }
}
