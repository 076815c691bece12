//! Evidence: provenances, reports of differences and environment inventories, stored by SHA-256.
//!
//! A file is accepted only if a result in the log names it. A provenance must also be signed by the node that signed the result.
//! A file is durable before it is indexed.

use std::io;
use std::sync::atomic::Ordering;

use quorate_proto::dsse::{DsseError, Envelope};
use quorate_proto::provenance::{BLOB_BYTES_MAX, Provenance};
use quorate_proto::statement::Statement;
use quorate_proto::{Digest, NodeId};

use super::files::blob_name;
use super::index::{Index, IndexDraft, IndexError, Order};
use super::objects::FailedPut;
use super::rows::{self, Role};
use super::{Store, StoreError, Writer, terms};

/// Results of one node that may name one file as their provenance. An honest node names each file once.
const NAMINGS_OF_A_NODE_MAX: usize = 64;

/// Namings of one file that are looked through, by any nodes. Each costs a hash.
const NAMINGS_READ_MAX: usize = 65_536;

/// The reason why a file is not accepted.
#[derive(Debug, thiserror::Error)]
pub enum BlobRefused {
    /// Too large.
    #[error("the file has {0} bytes, the limit is {BLOB_BYTES_MAX}")]
    TooLarge(usize),
    /// No result in the log names it.
    #[error("no known result names {0}")]
    Unnamed(Digest),
    /// A result names it as its provenance, but another node signed it.
    #[error("{0} is not a provenance by the node that names it")]
    ForeignProvenance(Digest),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl BlobRefused {
    /// The name for counters.
    pub fn name(&self) -> &'static str {
        match self {
            Self::TooLarge(_) => "oversized-blob",
            Self::Unnamed(_) => "unnamed-blob",
            Self::ForeignProvenance(_) => "foreign-provenance",
            Self::Store(_) => "unavailable",
        }
    }
}

/// A row that says which result names a file, and for what.
pub(super) struct Naming {
    key: Vec<u8>,
    /// The result, if the file is a provenance.
    pub(super) leaf: u64,
    pub(super) role: Role,
    /// The node that names it as a provenance.
    node: Option<NodeId>,
    pub(super) indexed: bool,
}

/// The answer of the index about a file, without the writer.
#[derive(Debug)]
pub(crate) enum Glance {
    /// It is stored and indexed.
    Held(Digest),
    /// The writer has to store or index it.
    Wanted,
}

impl Store {
    /// The bytes of a file, if it is stored.
    pub fn blob(&self, digest: &Digest) -> io::Result<Option<Vec<u8>>> {
        self.objects.get(&blob_name(digest))
    }

    /// Whether a file is stored.
    pub fn holds_blob(&self, digest: &Digest) -> bool {
        self.objects.holds(&blob_name(digest), &|| self.is_blob_indexed(digest))
    }

    /// Whether a result names a file, and the file is no longer wanted.
    fn is_blob_indexed(&self, digest: &Digest) -> bool {
        let is_named = || matches!(self.index.scan(&rows::naming_prefix(*digest), Order::Ascending).next(), Some(Ok(_)));
        matches!(self.index.contains(&rows::wanted(*digest)), Ok(false)) && is_named()
    }

    /// Files that results name and that are not indexed. Each call starts at another place, so that files that nobody has do not
    /// keep the others from being asked for.
    pub fn wanted_blobs(&self, limit: usize) -> Result<Vec<Digest>, StoreError> {
        /// 2⁶⁴ over the golden ratio: its multiples are spread evenly over the keys.
        const STEP: u64 = 0x9e37_79b9_7f4a_7c15;
        let turn = self.wanted_turn.fetch_add(STEP, Ordering::Relaxed);
        let middle = [rows::WANTED_PREFIX, &turn.to_be_bytes()].concat();
        let end = [rows::WANTED_PREFIX, &[0xff; 33]].concat();
        let behind = self.index.range(middle.clone(), end, Order::Ascending);
        let before = self.index.range(rows::WANTED_PREFIX.to_vec(), middle, Order::Ascending);
        behind.chain(before).take(limit).map(|row| Ok(rows::digest_at_end(&row?.0)?)).collect()
    }

    /// Looks a file up without the writer, which has no time for files that nobody names.
    pub(crate) fn glance(&self, bytes: &[u8]) -> Result<Glance, BlobRefused> {
        if bytes.len() > BLOB_BYTES_MAX {
            return Err(BlobRefused::TooLarge(bytes.len()));
        }
        let digest = Digest::of(bytes);
        if self.index.scan(&rows::naming_prefix(digest), Order::Ascending).next().is_none() {
            return Err(BlobRefused::Unnamed(digest));
        }
        let waited_for = self.index.contains(&rows::wanted(digest)).map_err(StoreError::from)?;
        Ok(if !waited_for && self.holds_blob(&digest) { Glance::Held(digest) } else { Glance::Wanted })
    }

    /// The namings of a file. As a report or an environment it has one naming for all results. As a provenance it has those of the
    /// node that signed it, so that namings of others cannot crowd them out.
    fn namings(&self, digest: Digest, bytes: &[u8]) -> Result<Vec<Naming>, StoreError> {
        let mut namings = Vec::new();
        for role in [Role::Report, Role::Environment] {
            let key = rows::role_naming(digest, role);
            if let Some(value) = self.index.get(&key)? {
                namings.push(read_naming(key, &value)?);
            }
        }
        let Ok(envelope) = Envelope::parse(bytes, BLOB_BYTES_MAX) else { return Ok(namings) };
        let mut author = None;
        let mut own = 0;
        for row in
            self.index.range(rows::naming(digest, 0), rows::role_naming(digest, Role::Environment), Order::Ascending).take(NAMINGS_READ_MAX)
        {
            let (key, value) = row?;
            let naming = read_naming(key, &value)?;
            if author != naming.node {
                match naming.node.map(|node| envelope.verify(&node)) {
                    Some(Ok(())) => author = naming.node,
                    // Another node's naming. The key id alone shows it, without a signature check.
                    Some(Err(DsseError::KeyId { .. })) => continue,
                    // A forged signature costs one check, however often its node names the file.
                    _ => break,
                }
            }
            own += 1;
            namings.push(naming);
            if own == NAMINGS_OF_A_NODE_MAX {
                break;
            }
        }
        Ok(namings)
    }

    /// Stores a file durably, and adds its index rows to `rows`.
    fn keep_blob(&self, bytes: &[u8], rows: &mut IndexDraft<'_>) -> Result<Digest, BlobRefused> {
        if bytes.len() > BLOB_BYTES_MAX {
            return Err(BlobRefused::TooLarge(bytes.len()));
        }
        let digest = Digest::of(bytes);
        if self.index.scan(&rows::naming_prefix(digest), Order::Ascending).next().is_none() {
            return Err(BlobRefused::Unnamed(digest));
        }
        let namings = self.namings(digest, bytes)?;
        let mut holds = false;
        for naming in namings.iter().filter(|naming| !naming.indexed) {
            holds |= Self::index_naming(digest, naming, bytes, rows)?;
        }
        if !holds && !namings.iter().any(|naming| naming.indexed) {
            return Err(BlobRefused::ForeignProvenance(digest));
        }
        if !self.holds_blob(&digest) {
            self.objects.put(&self.disk, &blob_name(&digest), bytes).map_err(StoreError::io("keeping a file"))?;
        }
        rows.remove(rows::wanted(digest));
        Ok(digest)
    }

    /// Asks for the rows that indexing a file will read.
    fn rehearse_blob(&self, bytes: &[u8], index: &Index) {
        let digest = Digest::of(bytes);
        let mut rows = IndexDraft::new(index);
        for naming in self.namings(digest, bytes).iter().flatten().filter(|naming| !naming.indexed) {
            let _ = Self::index_naming(digest, naming, bytes, &mut rows);
        }
    }

    /// Indexes a file for one naming. Returns whether the file is what the result says.
    fn index_naming(digest: Digest, naming: &Naming, bytes: &[u8], rows: &mut IndexDraft<'_>) -> Result<bool, StoreError> {
        match naming.role {
            Role::Report => terms::index_report(rows, digest, bytes),
            Role::Environment => terms::index_inventory(rows, digest, bytes),
            Role::Provenance => match provenance_in(bytes) {
                Some(provenance) => terms::index_provenance(rows, naming.leaf, &provenance)?,
                None => return Ok(false),
            },
        }
        rows.put(naming.key.clone(), rows::naming_value(naming.role, naming.node, true));
        Ok(true)
    }
}

pub(super) fn read_naming(key: Vec<u8>, value: &[u8]) -> Result<Naming, StoreError> {
    let malformed = || IndexError::Row("naming");
    let leaf = u64::from_be_bytes(*key.last_chunk::<8>().ok_or_else(malformed)?);
    let (role, indexed) = (Role::read(value)?, value.get(1) == Some(&1));
    let node = if role == Role::Provenance { Some(rows::node_at_end(value)?) } else { None };
    Ok(Naming { key, leaf, role, node, indexed })
}

/// The provenance in an envelope whose signature [`Store::namings`] has checked.
pub(crate) fn provenance_in(bytes: &[u8]) -> Option<Provenance> {
    let envelope = Envelope::parse(bytes, BLOB_BYTES_MAX).ok()?;
    Statement::<Provenance>::parse(envelope.payload()).ok().map(|statement| statement.predicate)
}

impl Writer {
    /// Stores and indexes files. Returns one outcome for each. After an error the caller must [`recover`](Self::recover).
    pub(crate) fn keep_blobs(&self, blobs: &[Vec<u8>]) -> Result<Vec<Result<Digest, BlobRefused>>, StoreError> {
        let index = self.store.prepared(|index| blobs.iter().for_each(|bytes| self.store.rehearse_blob(bytes, index)))?;
        let mut rows = IndexDraft::new(&index);
        let mut outcomes = Vec::with_capacity(blobs.len());
        for bytes in blobs {
            match self.store.keep_blob(bytes, &mut rows) {
                Err(BlobRefused::Store(error)) if self.store.objects.rules().failed_put == FailedPut::StopsWriter => return Err(error),
                outcome => outcomes.push(outcome),
            }
        }
        if !rows.is_empty() {
            // A crash may lose these rows. The file is durable, and its row among the wanted ones brings them back.
            self.add_rows(rows.into_rows())?;
        }
        Ok(outcomes)
    }

    /// Indexes stored files that are still listed as wanted: after a rebuild, or a crash between storing and indexing. Returns
    /// their number.
    pub fn adopt_blobs(&mut self) -> Result<usize, StoreError> {
        let mut adopted = 0;
        for digest in self.store.wanted_blobs(usize::MAX)? {
            let held = self.store.blob(&digest).map_err(StoreError::io("reading a file"))?;
            if let Some(bytes) = held.filter(|bytes| Digest::of(bytes) == digest) {
                adopted += self.keep_blobs(&[bytes])?.iter().filter(|outcome| outcome.is_ok()).count();
                self.settle_if_due()?;
            }
        }
        Ok(adopted)
    }
}
