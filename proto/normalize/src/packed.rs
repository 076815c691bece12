//! Compressed streams: gzip, xz, zstd and bzip2. Each is decompressed piece by piece.
//!
//! A file must hold exactly one stream. A second stream, padding, skippable frames and trailing bytes are findings. One
//! pass per format drops how the contents were compressed. SPEC normal-form: Compressed streams.

use quorate_proto::comparison::AnomalyKind;

use crate::fields::{len64, span};
use crate::limits::{LimitError, Limits, Quantity, is_absurd};
use crate::reading::{Codec, End, Reading, describe};
use crate::unpack::{BUFFER_BYTES, Step};

mod bzip2;
mod gzip;
mod xz;
mod zstd;

/// A compressed stream that is being read.
pub(crate) struct PackedStream<'a> {
    codec: Codec,
    decoder: Box<dyn Decoder<'a> + 'a>,
    buffer: Vec<u8>,
    /// The part of the buffer that was not returned yet.
    ready: std::ops::Range<usize>,
    produced_bytes: u64,
    produced_max: u64,
    end: Option<End>,
    absurd: bool,
}

/// Decompresses the stream of one format. Created after the header was read.
trait Decoder<'a> {
    /// Decompresses into `buffer`, until it is full or the stream ends.
    fn step(&mut self, buffer: &mut [u8]) -> Step;

    /// Returns how many bytes of the file were read.
    fn consumed(&self) -> u64;

    /// Checks the checksums and sizes at the end of the stream. Returns `None` if they are cut off.
    fn close(&mut self, produced_bytes: u64, reading: &mut Reading<'a>) -> Option<()>;
}

impl<'a> PackedStream<'a> {
    /// Reads the header. If it is not valid, returns `None` and adds a finding.
    pub(crate) fn open(codec: Codec, bytes: &'a [u8], limits: &Limits, reading: &mut Reading<'a>) -> Option<Self> {
        let decoder: Option<Box<dyn Decoder<'a> + 'a>> = match codec {
            Codec::Gzip => gzip::Gzip::open(bytes, reading).map(|decoder| Box::new(decoder) as _),
            Codec::Xz => xz::Xz::open(bytes).map(|decoder| Box::new(decoder) as _),
            Codec::Zstd => zstd::Zstd::open(bytes, reading).map(|decoder| Box::new(decoder) as _),
            Codec::Bzip2 => bzip2::Bzip2::open(bytes).map(|decoder| Box::new(decoder) as _),
        };
        let Some(decoder) = decoder else {
            reading.broken(AnomalyKind::Truncated, None, format!("not a {} header", codec.word()));
            return None;
        };
        let buffer = vec![0; BUFFER_BYTES];
        let produced_max = limits.total_bytes_max;
        Some(Self { codec, decoder, buffer, ready: 0..0, produced_bytes: 0, produced_max, end: None, absurd: false })
    }

    /// Returns the next bytes, at most `len_max`. An empty slice marks the end.
    pub(crate) fn chunk(&mut self, len_max: usize) -> Result<&[u8], LimitError> {
        while self.ready.is_empty() && self.end.is_none() {
            self.fill()?;
        }
        let end = self.ready.end.min(self.ready.start.saturating_add(len_max));
        let piece = self.ready.start..end;
        self.ready.start = end;
        Ok(self.buffer.get(piece).unwrap_or_default())
    }

    fn fill(&mut self) -> Result<(), LimitError> {
        let step = self.decoder.step(&mut self.buffer);
        let produced = step.produced.min(self.buffer.len());
        self.produced_bytes = self.produced_bytes.saturating_add(u64::try_from(produced).unwrap_or(u64::MAX));
        self.ready = 0..produced;
        self.end = step.end;
        let consumed = self.decoder.consumed();
        // Stop at once: a bomb of some kilobytes could otherwise occupy the decoder for hours.
        if is_absurd(self.produced_bytes, consumed) {
            self.absurd = true;
            self.end = Some(End::TooLong);
        }
        Quantity::TotalBytes.check(consumed, self.produced_bytes, self.produced_max)
    }

    /// Checks how the stream ended, and which bytes of the file follow it. Must be called after the last chunk.
    pub(crate) fn close(mut self, bytes: &'a [u8], reading: &mut Reading<'a>) {
        let (word, at) = (self.codec.word(), self.decoder.consumed());
        let (kind, detail) = match self.end {
            _ if self.absurd => (AnomalyKind::AbsurdSize, format!("{word} stream inflates beyond any honest ratio")),
            Some(End::Finished) => {
                if self.decoder.close(self.produced_bytes, reading).is_some() {
                    let rest = span(bytes, self.decoder.consumed(), len64(bytes));
                    lint_rest(self.codec, rest, reading);
                    return;
                }
                (AnomalyKind::Truncated, format!("{word} trailer cut off"))
            }
            Some(End::Unsupported) => {
                (AnomalyKind::UnsupportedFeature, format!("{word} stream that needs too much memory, or a dictionary"))
            }
            _ => {
                let what = if self.codec == Codec::Gzip { "deflate" } else { word };
                (AnomalyKind::Truncated, format!("{what} stream cannot be read from offset {at}"))
            }
        };
        reading.broken(kind, None, detail);
    }
}

/// Adds a finding for bytes behind the stream.
fn lint_rest(codec: Codec, rest: &[u8], reading: &mut Reading<'_>) {
    if rest.is_empty() {
        return;
    }
    let word = codec.word();
    let next = match codec {
        Codec::Gzip | Codec::Bzip2 => rest,
        // The format allows zero padding between streams, so readers would find a second stream behind it.
        Codec::Xz => without_leading_zeros(rest),
        Codec::Zstd => zstd::skip_skippable(rest),
    };
    let (kind, what) = if next.starts_with(codec.magic()) {
        reading.partial();
        (AnomalyKind::ExtraStream, format!("another {word} stream follows"))
    } else {
        (AnomalyKind::TrailingData, format!("data after the {word} stream"))
    };
    let detail = format!("{what}: {}", describe(rest));
    // BSD tar fills its last block with zeros, from which no reader can unpack anything.
    if without_leading_zeros(rest).is_empty() {
        reading.findings.add_harmless(kind, None, detail);
    } else {
        reading.findings.add(kind, None, detail);
    }
}

fn without_leading_zeros(bytes: &[u8]) -> &[u8] {
    let start = bytes.iter().position(|&byte| byte != 0).unwrap_or(bytes.len());
    bytes.get(start..).unwrap_or_default()
}
