//! The access list: fingerprints of the receivers and invitations that are in force. `docs/spec/storage.md`.
//!
//! It is kept twice: with the coordinator's state, and with the public files of the log. After a restore, the second copy is the newer one.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use quorate_proto::Digest;
use quorate_proto::format::{Format, FormatError};

use super::Store;
use super::shared::Shared;
use super::state::{PUBLISHED_ACCESS_LIST, State};

const FORMAT: Format = Format { name: "quorate-access-list", version: 1 };

/// One version of the list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AccessList {
    /// Grows with each change.
    pub(crate) serial: u64,
    pub(crate) fingerprints: BTreeSet<Digest>,
}

/// The places of both copies.
#[derive(Clone)]
pub(crate) struct AccessLists {
    pub(crate) state: State,
    shared: Option<Arc<Shared>>,
}

impl AccessList {
    /// Reads a list. Returns `None` if it is damaged, because the caller then acts as if there were none.
    pub(crate) fn parse(bytes: &[u8]) -> io::Result<Option<Self>> {
        let text = String::from_utf8_lossy(bytes);
        let mut lines = text.lines();
        match FORMAT.read(lines.next().unwrap_or_default()) {
            Ok(_) => {}
            Err(newer @ FormatError::Newer { .. }) => return Err(io::Error::other(newer)),
            Err(_) => return Ok(None),
        }
        let serial = lines.next().and_then(|line| line.parse().ok());
        let fingerprints: Option<BTreeSet<Digest>> = lines.map(|line| line.parse().ok()).collect();
        Ok(serial.zip(fingerprints).map(|(serial, fingerprints)| Self { serial, fingerprints }))
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let header = [FORMAT.marker(), self.serial.to_string()];
        let lines: Vec<_> = header.into_iter().chain(self.fingerprints.iter().map(ToString::to_string)).collect();
        (lines.join("\n") + "\n").into_bytes()
    }
}

impl AccessLists {
    pub(crate) fn in_folder(state: State) -> Self {
        Self { state, shared: None }
    }

    pub(crate) fn in_shared(shared: Arc<Shared>) -> Self {
        Self { state: shared.state(), shared: Some(shared) }
    }

    /// Whether the log is in a bucket, which outlasts the coordinator's machines.
    pub(crate) fn is_remote(&self) -> bool {
        self.shared.is_some()
    }

    /// The bytes of the copy that belongs to the log.
    pub(crate) fn published(&self) -> io::Result<Option<Vec<u8>>> {
        match &self.shared {
            Some(shared) => Ok(shared.bucket.get(PUBLISHED_ACCESS_LIST)?.map(Vec::from)),
            None => self.state.get(PUBLISHED_ACCESS_LIST),
        }
    }

    /// Replaces that copy, which was `old`. Returns false if another process was faster.
    pub(crate) fn publish(&self, old: Option<&[u8]>, new: Vec<u8>) -> io::Result<bool> {
        match &self.shared {
            Some(shared) => shared.bucket.put(PUBLISHED_ACCESS_LIST, new).map(|()| true),
            None => self.state.swap(PUBLISHED_ACCESS_LIST, old, &new),
        }
    }
}

impl Store {
    /// The places of the access list.
    pub(crate) fn access_lists(&self) -> AccessLists {
        self.shared().map_or_else(|| AccessLists::in_folder(self.state()), |shared| AccessLists::in_shared(Arc::clone(shared)))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_damaged_list_counts_as_none_and_a_newer_one_is_refused() {
        let list = AccessList { serial: 7, fingerprints: [Digest::of(b"a"), Digest::of(b"b")].into() };
        let bytes = list.encode();
        assert_eq!(AccessList::parse(&bytes).unwrap(), Some(list));
        for damaged in [&bytes[..bytes.len() - 9], b"", b"<html>", b"quorate-access-list/1\n", b"\xff"] {
            assert_eq!(AccessList::parse(damaged).unwrap(), None);
        }
        assert!(AccessList::parse(b"quorate-access-list/2\n").is_err());
    }
}
