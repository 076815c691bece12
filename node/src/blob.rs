//! Stores evidence by its digest: provenance, difference reports and environment inventories.
//!
//! The path of a file is `DIR/<first two hex digits>/<64 hex digits>`. The digest is checked at every read. A damaged file is
//! removed, and fetched again from a peer.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use quorate_durable as durable;
use quorate_proto::Digest;
use quorate_proto::provenance::BLOB_BYTES_MAX;

/// A folder of files that are named by their digests.
#[derive(Clone, Debug)]
pub struct BlobStore {
    dir: PathBuf,
}

/// Why a file cannot be stored or read.
#[derive(Debug, thiserror::Error)]
pub enum BlobError {
    /// The file is larger than any that peers send.
    #[error("evidence file has {got} bytes, the limit is {BLOB_BYTES_MAX}")]
    TooLarge {
        /// Size of the file.
        got: usize,
    },
    /// The disk failed.
    #[error("content store `{path}`")]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

impl BlobStore {
    /// Opens the folder, and creates it if it is missing.
    pub fn open(dir: &Path) -> Result<Self, BlobError> {
        fs::create_dir_all(dir).map_err(|source| BlobError::Io { path: dir.to_owned(), source })?;
        Ok(Self { dir: dir.to_owned() })
    }

    /// Stores `bytes` durably, and returns their digest.
    pub fn put(&self, bytes: &[u8]) -> Result<Digest, BlobError> {
        if bytes.len() > BLOB_BYTES_MAX {
            return Err(BlobError::TooLarge { got: bytes.len() });
        }
        let digest = Digest::of(bytes);
        if self.get(digest)?.is_none() {
            self.write(&self.path(digest), bytes)?;
        }
        Ok(digest)
    }

    fn write(&self, path: &Path, bytes: &[u8]) -> Result<(), BlobError> {
        let failed = |source| BlobError::Io { path: path.to_owned(), source };
        if let Some(entry) = path.parent().filter(|entry| !entry.exists()) {
            fs::create_dir_all(entry).and_then(|()| durable::sync_dir(&self.dir)).map_err(failed)?;
        }
        durable::replace(path, bytes).map_err(failed)
    }

    /// Returns the file with this digest, if it exists and is undamaged.
    pub fn get(&self, digest: Digest) -> Result<Option<Vec<u8>>, BlobError> {
        let path = self.path(digest);
        let found = durable::found(fs::read(&path)).map_err(|source| BlobError::Io { path: path.clone(), source })?;
        let Some(bytes) = found else { return Ok(None) };
        if Digest::of(&bytes) == digest {
            return Ok(Some(bytes));
        }
        tracing::warn!(%digest, "evidence file is damaged: removing it");
        fs::remove_file(&path).map_err(|source| BlobError::Io { path, source })?;
        Ok(None)
    }

    /// Whether the file with this digest exists. Its content is not checked.
    pub fn has(&self, digest: Digest) -> bool {
        self.path(digest).exists()
    }

    /// The size of the file with this digest, if it exists.
    pub(crate) fn size(&self, digest: Digest) -> Option<u64> {
        fs::metadata(self.path(digest)).ok().map(|metadata| metadata.len())
    }

    /// Removes the file with this digest, if it exists.
    pub(crate) fn remove(&self, digest: Digest) -> Result<(), BlobError> {
        let path = self.path(digest);
        durable::found(fs::remove_file(&path)).map(drop).map_err(|source| BlobError::Io { path, source })
    }

    fn path(&self, digest: Digest) -> PathBuf {
        let hex = digest.to_hex();
        self.dir.join(&hex[..2]).join(hex)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_file_comes_back_by_its_digest_and_a_damaged_one_does_not() {
        let dir = tempfile::tempdir().unwrap();
        let store = BlobStore::open(dir.path()).unwrap();
        let digest = store.put(b"provenance").unwrap();
        assert_eq!(store.get(digest).unwrap().as_deref(), Some(&b"provenance"[..]));
        fs::write(store.path(digest), b"pr0venance").unwrap();
        assert_eq!(store.get(digest).unwrap(), None);
        assert!(!store.has(digest), "a peer has to send it again");
        assert_eq!(store.put(b"provenance").unwrap(), digest);
        assert!(store.has(digest));
    }

    #[test]
    fn a_file_that_is_too_large_for_peers_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let store = BlobStore::open(dir.path()).unwrap();
        assert!(matches!(store.put(&vec![0; BLOB_BYTES_MAX + 1]), Err(BlobError::TooLarge { .. })));
    }
}
