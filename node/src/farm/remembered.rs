//! What the node remembers of a package, release file or image, as it travels to a worker and back.

use std::io;

use quorate_engine::account::memory::{Memory, Origin, OriginMemory, Precedent};
use quorate_inspect::memory::tags::{KnownTags, TagMemory};
use quorate_proto::Timestamp;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The latest release with a commit. A package has a precedent, and a release file or image has an origin.
#[derive(Clone, Debug, Default)]
pub(crate) struct Remembered {
    pub(crate) precedent: Option<Precedent>,
    pub(crate) origin: Option<Origin>,
}

/// The places on disk for one job's [`Remembered`].
pub(crate) struct Places<'a> {
    pub(crate) precedent: Memory<'a>,
    pub(crate) origin: OriginMemory<'a>,
    /// `None` unless the job is about an action.
    pub(crate) tags: Option<TagMemory>,
}

impl Remembered {
    /// Whether it changes what later releases are checked against: the repository, or the worth of the provenance.
    pub(super) fn is_news(&self, known: &Self) -> bool {
        let is_known_precedent = |new: &Precedent| known.precedent.as_ref().is_some_and(|old| old.repository == new.repository);
        let is_known_origin =
            |new: &Origin| known.origin.as_ref().is_some_and(|old| old.repository == new.repository && old.provenance == new.provenance);
        !(self.precedent.iter().all(is_known_precedent) && self.origin.iter().all(is_known_origin))
    }

    /// Whether both are the same in every detail.
    pub(super) fn agrees_with(&self, other: &Self) -> bool {
        let as_json = |remembered: &Self| serde_json::to_value(&remembered.precedent).ok();
        self.origin == other.origin && as_json(self) == as_json(other)
    }
}

impl Places<'_> {
    pub(crate) fn read(&self) -> io::Result<Remembered> {
        Ok(Remembered { precedent: self.precedent.read()?, origin: self.origin.read()? })
    }

    pub(crate) fn read_tags(&self) -> io::Result<Option<KnownTags>> {
        self.tags.as_ref().map_or(Ok(None), TagMemory::read)
    }

    /// Gives a worker the node's memory of tags. It never travels back, because a worker could otherwise fake or hide a move.
    pub(crate) fn replace_tags(&self, tags: Option<&KnownTags>) -> io::Result<()> {
        self.tags.as_ref().map_or(Ok(()), |memory| memory.replace(tags))
    }

    /// Remembers exactly this, whatever was remembered before.
    pub(crate) fn replace(&self, remembered: &Remembered) -> io::Result<()> {
        self.precedent.replace(remembered.precedent.as_ref())?;
        self.origin.replace(remembered.origin.as_ref())
    }

    /// Remembers a release, unless a later one is remembered. Skips a release from the future, which would never be replaced.
    pub(crate) fn keep(&self, remembered: &Remembered, now: Timestamp) -> io::Result<()> {
        if let Some(precedent) = remembered.precedent.as_ref().filter(|precedent| precedent.published_at <= Some(now)) {
            self.precedent.keep(precedent)?;
        }
        match remembered.origin.as_ref().filter(|origin| origin.committed_at <= Some(now.unix_seconds())) {
            Some(origin) => self.origin.keep(origin),
            None => Ok(()),
        }
    }
}

/// Writes the member `origin` or `tags` of a message.
pub(super) fn encode_memory(memory: Option<&impl Serialize>) -> Vec<u8> {
    memory.map_or_default(|memory| serde_json::to_vec(memory).expect("a memory holds only texts and numbers"))
}

/// Reads the member `origin` or `tags` of a message.
pub(super) fn decode_memory<T: DeserializeOwned>(bytes: &[u8]) -> serde_json::Result<Option<T>> {
    (!bytes.is_empty()).then(|| serde_json::from_slice(bytes)).transpose()
}
