//! Unpacks gzip, zstd, xz and bzip2 by their first bytes, as container runtimes do, whatever a media type says.

use std::io::{self, BufRead, Read};

use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{FrameDecoder, StreamingDecoder};

const GZIP: &[u8] = b"\x1f\x8b";
const ZSTD: &[u8] = b"\x28\xb5\x2f\xfd";
const XZ: &[u8] = b"\xfd7zXZ\0";

/// Largest window or dictionary of a stream, in bytes.
const WINDOW_BYTES_MAX: u32 = 128 << 20;

pub(crate) fn is_compressed(head: &[u8]) -> bool {
    // A zstd stream may begin with a frame that is skipped.
    [GZIP, ZSTD, XZ].iter().any(|magic| head.starts_with(magic)) || matches!(head, [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..]) || is_bzip2(head)
}

/// The mark of the first block counts too, because the name of a tar file's first entry may begin with `BZh`.
fn is_bzip2(head: &[u8]) -> bool {
    matches!(head, [b'B', b'Z', b'h', b'1'..=b'9', block @ ..] if block.starts_with(b"1AY&SY"))
}

pub(crate) fn unpacked<'r>(mut packed: impl BufRead + 'r) -> io::Result<Box<dyn Read + 'r>> {
    Ok(match packed.fill_buf()? {
        head if head.starts_with(GZIP) => Box::new(flate2::bufread::MultiGzDecoder::new(packed)),
        head if head.starts_with(XZ) => Box::new(lzma_rust2::XzReader::new_mem_limit(packed, true, WINDOW_BYTES_MAX >> 10)),
        head if is_bzip2(head) => Box::new(bzip2::bufread::MultiBzDecoder::new(packed)),
        head if is_compressed(head) => Box::new(Frames::Between(packed)),
        _ => Box::new(packed),
    })
}

/// All frames of a zstd stream. `zstd:chunked` has one for each file, and its index in frames that are skipped.
enum Frames<R: Read> {
    Between(R),
    Within(Box<StreamingDecoder<R, FrameDecoder>>),
    Ended,
}

impl<R: BufRead> Read for Frames<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        loop {
            if let Self::Within(frame) = self {
                let count = frame.read(into)?;
                if count > 0 || into.is_empty() {
                    return Ok(count);
                }
            }
            *self = match std::mem::replace(self, Self::Ended) {
                Self::Within(frame) => Self::Between(frame.into_inner()),
                Self::Between(packed) => Self::next(packed)?,
                Self::Ended => return Ok(0),
            };
        }
    }
}

impl<R: BufRead> Frames<R> {
    fn next(mut packed: R) -> io::Result<Self> {
        match packed.fill_buf()?.first() {
            None => Ok(Self::Ended),
            Some(0x50..=0x5f) => match FrameDecoder::new().init(&mut packed) {
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame { length, .. })) => {
                    io::copy(&mut packed.by_ref().take(length.into()), &mut io::sink())?;
                    Ok(Self::Between(packed))
                }
                _ => Err(io::Error::other("the zstd stream is damaged")),
            },
            Some(_) => Ok(Self::Within(Box::new(
                StreamingDecoder::new_with_max_window_size(packed, WINDOW_BYTES_MAX.into()).map_err(io::Error::other)?,
            ))),
        }
    }
}
