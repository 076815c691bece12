//! The object store of the embedded store: plain files in the data folder.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use quorate_durable::found;

use super::compressed;
use super::publisher::Publisher;
use crate::store::StoreError;
use crate::store::files::{Disk, Paths, Point};
use crate::store::objects::{BatchFiles, FailedPut, LateVerdict, ObjectRules, Objects, PutTime, missing};

const RULES: ObjectRules = ObjectRules {
    // Stage files can bring back the files of every batch that is not settled.
    put_time: PutTime::AfterAcknowledgement,
    failed_put: FailedPut::RefusesFile,
    publication_wait_ms: 250,
    late_verdict: LateVerdict::Missing,
};

#[derive(Debug)]
pub(in crate::store) struct Folder {
    pub(super) paths: Paths,
    log: PathBuf,
    /// Only the writer's thread uses it.
    publisher: Mutex<Publisher>,
}

impl Folder {
    pub(super) fn new(paths: &Paths) -> Self {
        Self { paths: paths.clone(), log: paths.log(), publisher: Mutex::default() }
    }

    /// Opens the compressed form of a file, if it has one.
    fn compressed(&self, name: &str) -> io::Result<Option<File>> {
        compressed::name_of(name).map_or(Ok(None), |name| found(File::open(self.log.join(name))))
    }

    pub(super) fn publisher(&self) -> MutexGuard<'_, Publisher> {
        self.publisher.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Objects for Folder {
    fn rules(&self) -> ObjectRules {
        RULES
    }

    fn get(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        found(fs::read(self.paths.root().join(name)))
    }

    fn put(&self, disk: &Disk, name: &str, bytes: &[u8]) -> io::Result<()> {
        disk.write_durable(Point::Blob, &self.paths.root().join(name), bytes)
    }

    fn holds(&self, name: &str, _is_indexed: &dyn Fn() -> bool) -> bool {
        self.paths.root().join(name).is_file()
    }

    fn get_log_file(&self, name: &str) -> io::Result<Bytes> {
        match self.compressed(name)? {
            Some(file) => compressed::read(file).map_err(|error| unreadable_bundle(name, &error)).map(Bytes::from),
            None => fs::read(self.log.join(name)).map(Bytes::from),
        }
    }

    fn get_log_range(&self, name: &str, range: Range<u32>) -> io::Result<Vec<u8>> {
        if let Some(file) = self.compressed(name)? {
            return compressed::read_range(file, range).map_err(|error| unreadable_bundle(name, &error));
        }
        let mut bytes = vec![0; range.len()];
        File::open(self.log.join(name))?.read_exact_at(&mut bytes, u64::from(range.start))?;
        Ok(bytes)
    }

    fn get_log_file_or_wider(&self, name: &str, _published: Option<&str>) -> io::Result<Bytes> {
        let Some((full, _)) = name.split_once(".p/") else { return self.get_log_file(name) };
        if let Some(bytes) = found(self.get_log_file(name))? {
            return Ok(bytes);
        }
        let partials = self.log.join(format!("{full}.p"));
        // The widest one may be replaced between the look and the read. Each repetition needs another batch in between.
        for _ in 0..3 {
            if let Some(bytes) = found(self.get_log_file(full))? {
                return Ok(bytes);
            }
            if let Some(widest) = widest_in(&partials)?
                && let Ok(bytes) = fs::read(partials.join(widest.to_string()))
            {
                return Ok(bytes.into());
            }
        }
        Err(missing(name.to_owned()))
    }

    /// Local files are read when they are needed.
    fn prefetch(&self, _names: &mut dyn Iterator<Item = String>) {}

    fn put_batches(&self, disk: &Disk, batches: &[BatchFiles<'_>], note: &Bytes) -> Result<(), StoreError> {
        self.publisher().publish(disk, &self.paths, batches, note).map_err(StoreError::io("publishing a batch"))
    }

    fn put_cosigned(&self, disk: &Disk, _size: u64, note: &Bytes) -> io::Result<()> {
        disk.write_atomic(Point::Show, &self.paths.checkpoint(), note)
    }
}

fn unreadable_bundle(name: &str, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("`log/{name}.gz` cannot be decompressed ({error}): restore it from a backup or a mirror"))
}

fn widest_in(folder: &Path) -> io::Result<Option<u16>> {
    let Some(entries) = found(fs::read_dir(folder))? else { return Ok(None) };
    let mut widest = None;
    for entry in entries {
        let width = entry?.file_name().to_string_lossy().parse::<u16>().ok();
        widest = widest.max(width);
    }
    Ok(widest)
}
