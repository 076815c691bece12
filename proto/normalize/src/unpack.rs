//! Decompresses deflate streams, and hashes contents while they are read.
//!
//! Only the first bytes of a content are kept, or all of them on request. Knows nothing of the formats around a stream.

use std::cell::Cell;
use std::collections::BTreeSet;

use flate2::{Decompress, FlushDecompress, Status};
use quorate_proto::Digest;
use sha2::{Digest as _, Sha256};

use crate::manifest;
use crate::reading::{Content, End, Format, HEAD_BYTES, Outcome, Summary};

/// Number of first bytes that are searched for a NUL, which marks a binary content.
const TEXT_PROBE_BYTES: u64 = 8 << 10;

/// Size of the buffer that decompression writes to. It is large enough to make the cost per call negligible, and small
/// enough for the second-level cache.
pub(crate) const BUFFER_BYTES: usize = 64 << 10;

/// Selects the members whose contents are held in memory.
#[derive(Clone, Copy)]
pub(crate) enum Hold<'n> {
    /// The generated files of a package format, each up to this many bytes.
    Manifests(Format, u64),
    /// The members with these names, each up to this many bytes. Readers may skip all other contents.
    Only(&'n BTreeSet<Vec<u8>>, u64),
    /// Every member of a tar or zip archive that fits into the number of bytes that are left.
    All(&'n Cell<u64>),
}

impl Hold<'_> {
    /// Returns how many bytes to hold of a member, or `None` if it is not selected.
    pub(crate) fn bytes_max(&self, name: &[u8]) -> Option<u64> {
        match self {
            Self::Manifests(format, max) => manifest::generated(*format, name).map(|_| *max),
            Self::Only(names, max) => names.contains(name).then_some(*max),
            Self::All(_) => None,
        }
    }

    /// Works like [`Self::bytes_max`] for a member that declares its `size`, and counts that size as used.
    pub(crate) fn reserve(&self, name: &[u8], size: u64) -> Option<u64> {
        let Self::All(left) = self else { return self.bytes_max(name) };
        left.set(left.get().checked_sub(size)?);
        Some(size)
    }

    /// Returns whether the content of a member may be skipped.
    pub(crate) fn skips(&self, name: &[u8]) -> bool {
        matches!(self, Self::Only(names, _) if !names.contains(name))
    }
}

/// Receives a content in pieces, and hashes it.
pub(crate) struct Sink {
    sha: Sha256,
    size: u64,
    head: [u8; HEAD_BYTES],
    has_nul: bool,
    held: Option<Vec<u8>>,
    held_max: u64,
}

impl Sink {
    pub(crate) fn new(held_max: Option<u64>) -> Self {
        Self {
            sha: Sha256::new(),
            size: 0,
            head: [0; HEAD_BYTES],
            has_nul: false,
            held: held_max.map(|_| Vec::new()),
            held_max: held_max.unwrap_or(0),
        }
    }

    pub(crate) fn write(&mut self, piece: &[u8]) {
        self.sha.update(piece);
        if self.size < TEXT_PROBE_BYTES {
            let from = usize::try_from(self.size).unwrap_or(usize::MAX);
            self.head.iter_mut().skip(from).zip(piece).for_each(|(place, byte)| *place = *byte);
            self.has_nul |= piece.contains(&0);
        }
        self.size = self.size.saturating_add(crate::fields::len64(piece));
        if self.size > self.held_max {
            self.held = None;
        } else if let Some(held) = &mut self.held {
            held.extend_from_slice(piece);
        }
    }

    pub(crate) fn finish(self) -> Content {
        let digest = Digest::from_bytes(self.sha.finalize().into());
        Content {
            summary: Summary { size: self.size, digest },
            head: self.head,
            held: self.held.map(Vec::into_boxed_slice),
            is_binary: self.has_nul,
            is_read: true,
        }
    }
}

/// A deflate decoder with its buffer, reused for many streams.
pub(crate) struct Inflater {
    engine: Decompress,
    buffer: Vec<u8>,
}

impl Inflater {
    pub(crate) fn new() -> Self {
        Self { engine: Decompress::new(false), buffer: vec![0; BUFFER_BYTES] }
    }

    /// Decompresses `data` into `sink`, and stops once more than `produced_max` bytes come out.
    pub(crate) fn run(&mut self, data: &[u8], produced_max: u64, sink: &mut Sink) -> Outcome {
        self.engine.reset(false);
        let mut crc = crc32fast::Hasher::new();
        let mut produced: u64 = 0;
        let end = loop {
            let step = step(&mut self.engine, data, &mut self.buffer);
            let piece = self.buffer.get(..step.produced).unwrap_or_default();
            if produced.saturating_add(crate::fields::len64(piece)) > produced_max {
                break End::TooLong;
            }
            produced += crate::fields::len64(piece);
            crc.update(piece);
            sink.write(piece);
            if let Some(end) = step.end {
                break end;
            }
        };
        Outcome { end, consumed_bytes: self.engine.total_in(), produced_bytes: produced, crc: crc.finalize() }
    }
}

/// The result of one call of a decoder.
pub(crate) struct Step {
    pub(crate) produced: usize,
    pub(crate) end: Option<End>,
}

/// Continues to decompress `data`, until `buffer` is full or the stream ends.
pub(crate) fn step(engine: &mut Decompress, data: &[u8], buffer: &mut [u8]) -> Step {
    let (in_before, out_before) = (engine.total_in(), engine.total_out());
    let rest = crate::fields::span(data, in_before, crate::fields::len64(data));
    let status = engine.decompress(rest, buffer, FlushDecompress::None);
    let produced_bytes = engine.total_out().saturating_sub(out_before);
    let produced = usize::try_from(produced_bytes).unwrap_or(0).min(buffer.len());
    // The decoder reports no error if it needs more input. Without this check a truncated stream would cause an endless loop.
    let stuck = engine.total_in() == in_before && produced == 0;
    let end = match status {
        Ok(Status::StreamEnd) => Some(End::Finished),
        Err(_) => Some(End::Malformed),
        Ok(_) if stuck => Some(End::Truncated),
        Ok(_) => None,
    };
    Step { produced, end }
}
