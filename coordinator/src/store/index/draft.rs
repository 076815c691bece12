//! The rows of one batch while it is put together. Look-ups see them before the index has them.

use std::collections::HashMap;

use super::key::RowKey;
use super::{Index, IndexError, Rows, VALUE_BYTES_MAX};

/// Size of one value of a posting list. A batch rewrites the last value only.
pub(super) const POSTING_BYTES: usize = 1024;

/// Length of the value's number, which follows the prefix in the key.
pub(crate) const CHUNK_NUMBER_BYTES: usize = 4;

/// Whether a posting list had entries before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum List {
    New,
    Longer,
}

/// Rows to be written together, over an index.
pub(crate) struct IndexDraft<'i> {
    index: &'i Index,
    writes: Rows,
    /// The last values of posting lists that grow, by prefix.
    tails: HashMap<Vec<u8>, Tail>,
}

struct Tail {
    chunk: u32,
    value: Vec<u8>,
}

impl<'i> IndexDraft<'i> {
    pub(crate) fn new(index: &'i Index) -> Self {
        Self { index, writes: Rows::new(), tails: HashMap::new() }
    }

    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        match self.writes.get(&RowKey::from(key)) {
            Some(written) => Ok(written.clone()),
            None => self.index.get(key),
        }
    }

    pub(crate) fn contains(&self, key: &[u8]) -> Result<bool, IndexError> {
        match self.writes.get(&RowKey::from(key)) {
            Some(written) => Ok(written.is_some()),
            None => self.index.contains(key),
        }
    }

    pub(crate) fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        debug_assert!(value.len() <= VALUE_BYTES_MAX, "no row is longer than a block");
        self.writes.insert(key.into(), Some(value));
    }

    pub(crate) fn remove(&mut self, key: Vec<u8>) {
        self.writes.insert(key.into(), None);
    }

    /// Appends `bytes` to a row. A missing row counts as empty.
    pub(crate) fn extend(&mut self, key: Vec<u8>, bytes: &[u8]) -> Result<(), IndexError> {
        let key = RowKey::from(key);
        if let Some(Some(value)) = self.writes.get_mut(&key) {
            value.extend_from_slice(bytes);
            return Ok(());
        }
        let mut value = self.get(&key)?.unwrap_or_default();
        value.extend_from_slice(bytes);
        self.writes.insert(key, Some(value));
        Ok(())
    }

    /// Appends `entry` to the posting list `prefix`. All entries of a list have one length. Look-ups in the draft do not see it.
    pub(crate) fn append(&mut self, prefix: &[u8], entry: &[u8]) -> Result<List, IndexError> {
        let tail = if let Some(tail) = self.tails.get_mut(prefix) {
            tail
        } else {
            let tail = self.tail(prefix)?;
            self.tails.entry(prefix.to_vec()).or_insert(tail)
        };
        let list = if tail.chunk == 0 && tail.value.is_empty() { List::New } else { List::Longer };
        if tail.value.len() + entry.len() > POSTING_BYTES {
            let full = std::mem::take(&mut tail.value);
            self.writes.insert(chunk_key(prefix, tail.chunk).into(), Some(full));
            tail.chunk += 1;
        }
        tail.value.extend_from_slice(entry);
        Ok(list)
    }

    fn tail(&self, prefix: &[u8]) -> Result<Tail, IndexError> {
        let Some((key, value)) = self.index.0.last(prefix)? else { return Ok(Tail { chunk: 0, value: Vec::new() }) };
        let number = key.last_chunk::<CHUNK_NUMBER_BYTES>().ok_or(IndexError::Row("posting"))?;
        Ok(Tail { chunk: u32::from_be_bytes(*number), value })
    }

    /// Ends the draft, and returns its rows.
    pub(crate) fn into_rows(mut self) -> Rows {
        let tails = self.tails.into_iter().map(|(prefix, tail)| (chunk_key(&prefix, tail.chunk).into(), Some(tail.value)));
        self.writes.extend(tails);
        self.writes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.writes.is_empty() && self.tails.is_empty()
    }
}

pub(super) fn chunk_key(prefix: &[u8], chunk: u32) -> Vec<u8> {
    [prefix, &chunk.to_be_bytes()].concat()
}
