//! Stores a full entry bundle as a gzip file from which one entry can be read without decompressing the others.
//!
//! The layout is that of `dictzip`: the data is compressed in independent chunks, and the header's extra field lists their sizes.

use std::fs::File;
use std::io::{self, BufReader, Read as _, Write as _};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;

use flate2::bufread::{DeflateDecoder, GzDecoder};
use flate2::write::DeflateEncoder;
use flate2::{Compression, Crc};
use quorate_tlog::BundlePath;
use quorate_tlog::bundle::BUNDLE_BYTES_MAX;

/// The size of a chunk before compression. Its compressed size then always fits into 16 bits.
const CHUNK_BYTES: usize = 58_315;
/// A gzip header with an extra field, and without a time or an operating system.
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 4, 0, 0, 0, 0, 0, 255];
/// The bytes of the extra field before the sizes: its ID, its length, its version, the size of a chunk, and the number of chunks.
const FIELD_BYTES: usize = 10;
/// An empty last block.
const END: [u8; 2] = [3, 0];
/// Higher levels gain little on attestations, and the log's writer waits for this.
const LEVEL: Compression = Compression::new(3);

/// Returns the name of the compressed file, if `name` is that of a full entry bundle.
pub(super) fn name_of(name: &str) -> Option<String> {
    name.parse::<BundlePath>().is_ok_and(|path| path.width().is_full()).then(|| format!("{name}.gz"))
}

pub(super) fn compress(bundle: &[u8]) -> io::Result<Vec<u8>> {
    let mut chunks = Vec::new();
    for chunk in bundle.chunks(CHUNK_BYTES) {
        let mut encoder = DeflateEncoder::new(Vec::new(), LEVEL);
        encoder.write_all(chunk)?;
        chunks.push(encoder.flush_finish()?);
    }
    let field_bytes = FIELD_BYTES + 2 * chunks.len();
    let field = [field_bytes, u16::from_le_bytes(*b"RA").into(), field_bytes - 4, 1, CHUNK_BYTES, chunks.len()];
    let mut file = HEADER.to_vec();
    for number in field.into_iter().chain(chunks.iter().map(Vec::len)) {
        file.extend(u16::try_from(number).map_err(io::Error::other)?.to_le_bytes());
    }
    let mut checksum = Crc::new();
    checksum.update(bundle);
    Ok([&file[..], &chunks.concat(), &END, &checksum.sum().to_le_bytes(), &checksum.amount().to_le_bytes()].concat())
}

pub(super) fn read(file: File) -> io::Result<Vec<u8>> {
    let mut bundle = Vec::new();
    GzDecoder::new(BufReader::new(file)).take(BUNDLE_BYTES_MAX as u64 + 1).read_to_end(&mut bundle)?;
    Ok(bundle)
}

/// Returns the size of the bundle before compression, which the last four bytes of a gzip file state.
pub(super) fn plain_size(file: &File) -> io::Result<u64> {
    let mut size = [0; 4];
    file.read_exact_at(&mut size, file.metadata()?.len().saturating_sub(4))?;
    Ok(u32::from_le_bytes(size).into())
}

/// Reads a range of the bundle's bytes. A file that `gzip` has written lists no chunks, and is read from its start.
pub(super) fn read_range(file: File, range: Range<u32>) -> io::Result<Vec<u8>> {
    let decoder = GzDecoder::new(BufReader::new(file));
    let header = decoder.header().ok_or_else(|| io::Error::other("a compressed entry bundle has no gzip header"))?;
    let sizes = header.extra().filter(|field| field.starts_with(b"RA")).and_then(|field| field.get(FIELD_BYTES..)).unwrap_or_default();
    let skipped = sizes.as_chunks::<2>().0.iter().take(range.start as usize / CHUNK_BYTES);
    let start = range.start as usize - skipped.len() * CHUNK_BYTES;
    let offset = skipped.map(|size| i64::from(u16::from_le_bytes(*size))).sum();
    let mut data = decoder.into_inner();
    data.seek_relative(offset)?;
    let mut bytes = vec![0; start + range.len()];
    DeflateDecoder::new(data).read_exact(&mut bytes)?;
    Ok(bytes.split_off(start))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::Digest;

    use super::*;

    #[test]
    fn gzip_reads_our_files_and_any_range_can_be_read_from_ours_and_from_those_of_gzip() {
        let random = (0..4000_u32).flat_map(|number| *Digest::of(&number.to_be_bytes()).as_bytes());
        let bundle: Vec<_> = random.chain(b"an entry".repeat(20_000)).collect();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("000.gz");
        std::fs::write(&path, compress(&bundle).unwrap()).unwrap();
        for command in ["true", "gzip -d 000.gz && gzip 000"] {
            assert!(std::process::Command::new("sh").args(["-c", command]).current_dir(&directory).status().unwrap().success());
            let open = || File::open(&path).unwrap();
            assert_eq!(read(open()).unwrap(), bundle);
            assert_eq!(plain_size(&open()).unwrap(), bundle.len() as u64);
            for range in [0..1, 58_314..58_316, 58_315..60_000, 116_000..180_000, 287_000..288_000] {
                assert_eq!(read_range(open(), range.clone()).unwrap(), bundle[range.start as usize..range.end as usize]);
            }
            assert!(read_range(open(), 287_000..288_001).is_err());
        }
    }
}
