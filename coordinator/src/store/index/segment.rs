//! One file of index rows, sorted by key. It is written once and never changed.
//!
//! Everything behind the first line is covered by checksums, so that a damaged disk cannot change an answer.
//! `docs/spec/coordinator-storage.md`, section "Files of rows".

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_durable::found;
use quorate_proto::format::FormatError;

use super::filter::{Filter, hash_of};
use super::{IndexError, Order};
use crate::store::formats::{ROWS, split_version};

/// The first line of version 1.
const MAGIC: &[u8; 15] = b"quorate-rows/1\n";

/// Size limit of a block, the unit of reading. Only a single larger row exceeds it.
const BLOCK_BYTES: usize = 4096;

/// The lengths of key and value, before each row.
const LENGTHS_BYTES: usize = 4;

/// Stands in the place of a value's length, and says that the row is removed.
const REMOVED: u16 = u16::MAX;

/// Start of the list of blocks (8), start of the filter (8), CRC-32 of everything from the list on (4).
const TRAILER_BYTES: usize = 20;

/// Key and value. No value: the row is removed, and older files must not bring it back.
pub(super) type Entry = (Vec<u8>, Option<Vec<u8>>);

type EntryRef<'b> = (&'b [u8], Option<&'b [u8]>);

/// An open file of rows.
#[derive(Debug)]
pub(super) struct Segment {
    number: u64,
    path: PathBuf,
    file: File,
    blocks: Vec<Block>,
    filter: Filter,
    /// Where the blocks end.
    bytes: u64,
}

/// The position of a block. Its rows have keys at or above the fence, and below the fence of the next block.
#[derive(Debug)]
struct Block {
    fence: Box<[u8]>,
    at: u64,
    length: u32,
    crc: u32,
}

/// The parts of a file behind its blocks.
struct Lists {
    blocks: Vec<Block>,
    filter: Filter,
    /// Where the blocks end.
    at: u64,
}

impl Segment {
    /// Opens a file and reads the list of its blocks. The blocks are read when they are needed, or by [`Self::verify`].
    pub(super) fn open(path: &Path, number: u64) -> Result<Self, IndexError> {
        let damaged = |what: &str| IndexError::Damaged { file: path.to_path_buf(), what: what.to_owned() };
        let Some(file) = found(File::open(path)).map_err(IndexError::Io)? else { return Err(damaged("it is missing")) };
        let mut first = [0; MAGIC.len()];
        file.read_exact_at(&mut first, 0).map_err(|_| damaged("its first line cannot be read"))?;
        match split_version(&ROWS, &first) {
            Ok(_) => {}
            Err(FormatError::Foreign { .. }) => return Err(damaged("its first line is not that of a file of rows")),
            Err(source) => return Err(IndexError::Format { path: path.to_path_buf(), source }),
        }
        let lists = read_lists(&file).map_err(|error| damaged(&format!("its list of blocks cannot be read ({error})")))?;
        let Lists { blocks, filter, at: bytes } = lists.ok_or_else(|| damaged("its list of blocks does not match its checksum"))?;
        Ok(Self { number, path: path.to_path_buf(), file, blocks, filter, bytes })
    }

    /// Reads every block, and fails at the first that is damaged. Cost: the whole file is read.
    pub(super) fn verify(&self) -> Result<(), IndexError> {
        (0..self.blocks.len()).try_for_each(|block| self.read(block).map(drop))
    }

    /// The number that it is named for.
    pub(super) fn number(&self) -> u64 {
        self.number
    }

    /// Size of its blocks: about that of the file.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The row of a key. `None`: this file does not have it, an older one may.
    pub(super) fn get(&self, key: &[u8], hash: u64) -> Result<Option<Entry>, IndexError> {
        if !self.filter.may_hold(hash) {
            return Ok(None);
        }
        let Some(block) = self.block_of(key) else { return Ok(None) };
        for row in rows_in(&self.read(block)?) {
            let (held, value) = row?;
            if held >= key {
                return Ok((held == key).then(|| (held.to_vec(), value.map(<[u8]>::to_vec))));
            }
        }
        Ok(None)
    }

    /// Rows with keys in `from .. to`.
    pub(super) fn range(
        self: Arc<Self>,
        from: Vec<u8>,
        to: Option<Vec<u8>>,
        order: Order,
    ) -> impl Iterator<Item = Result<Entry, IndexError>> + use<> {
        let mut blocks = self.blocks_between(&from, to.as_deref());
        let mut rows = Vec::new().into_iter();
        std::iter::from_fn(move || {
            loop {
                if let Some(row) = rows.next() {
                    return Some(Ok(row));
                }
                let block = match order {
                    Order::Ascending => blocks.next()?,
                    Order::Descending => blocks.next_back()?,
                };
                match self.read(block).and_then(|bytes| cut_out(&bytes, &from, to.as_deref(), order)) {
                    Ok(found) => rows = found.into_iter(),
                    Err(error) => {
                        blocks = 0..0;
                        return Some(Err(error));
                    }
                }
            }
        })
    }

    fn blocks_between(&self, from: &[u8], to: Option<&[u8]>) -> Range<usize> {
        let end = to.map_or(self.blocks.len(), |to| self.blocks.partition_point(|block| *block.fence < *to));
        self.block_of(from).unwrap_or(0)..end
    }

    /// The block that a key belongs to; none in an empty file.
    fn block_of(&self, key: &[u8]) -> Option<usize> {
        self.blocks.partition_point(|block| *block.fence <= *key).checked_sub(1)
    }

    fn read(&self, number: usize) -> Result<Vec<u8>, IndexError> {
        let block = &self.blocks[number];
        let mut bytes = vec![0; block.length as usize];
        let what = match self.file.read_exact_at(&mut bytes, block.at) {
            Ok(()) if crc32fast::hash(&bytes) == block.crc => return Ok(bytes),
            Ok(()) => "does not match its checksum".to_owned(),
            // A bad sector is damage too: the log has what stood there.
            Err(error) => format!("cannot be read ({error})"),
        };
        Err(IndexError::Damaged { file: self.path.clone(), what: format!("block {} of {} {what}", number + 1, self.blocks.len()) })
    }
}

/// Reads what stands behind the blocks. `None`: it is damaged.
fn read_lists(file: &File) -> io::Result<Option<Lists>> {
    let length = file.metadata()?.len();
    let Some(trailer_at) = length.checked_sub(TRAILER_BYTES as u64) else { return Ok(None) };
    let mut trailer = [0; TRAILER_BYTES];
    file.read_exact_at(&mut trailer, trailer_at)?;
    let (numbers, crc) = trailer.split_at(TRAILER_BYTES - 4);
    let &[blocks_at, filter_at] = numbers.as_chunks::<8>().0 else { return Ok(None) };
    let [blocks_at, filter_at] = [blocks_at, filter_at].map(u64::from_be_bytes);
    // Before the checksum is known to be right these numbers may be anything: they decide how much is read.
    if !(MAGIC.len() as u64..=filter_at).contains(&blocks_at) || filter_at > trailer_at {
        return Ok(None);
    }
    let mut lists = vec![0; usize::try_from(length - 4 - blocks_at).map_err(io::Error::other)?];
    file.read_exact_at(&mut lists, blocks_at)?;
    if crc32fast::hash(&lists).to_be_bytes() != *crc {
        return Ok(None);
    }
    lists.truncate(lists.len() - numbers.len());
    let (blocks, filter) = lists.split_at(usize::try_from(filter_at - blocks_at).map_err(io::Error::other)?);
    Ok(read_blocks(blocks).map(|blocks| Lists { blocks, filter: Filter::from_bytes(filter), at: blocks_at }))
}

/// Writes a file of rows, which must be pushed in the order of their keys.
pub(super) struct Builder {
    out: BufWriter<File>,
    at: u64,
    fence: Vec<u8>,
    block: Vec<u8>,
    last: Vec<u8>,
    blocks: Vec<Block>,
    hashes: Vec<u64>,
}

impl Builder {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let mut out = BufWriter::with_capacity(1 << 18, File::create(path)?);
        out.write_all(MAGIC)?;
        Ok(Self {
            out,
            at: MAGIC.len() as u64,
            fence: Vec::new(),
            block: Vec::with_capacity(BLOCK_BYTES),
            last: Vec::new(),
            blocks: Vec::new(),
            hashes: Vec::new(),
        })
    }

    pub(super) fn push(&mut self, key: &[u8], value: Option<&[u8]>) -> io::Result<()> {
        let bytes = value.unwrap_or_default();
        if !self.block.is_empty() && self.block.len() + LENGTHS_BYTES + key.len() + bytes.len() > BLOCK_BYTES {
            self.cut()?;
            self.fence = fence_between(&self.last, key).to_vec();
        }
        let length = |bytes: &[u8]| u16::try_from(bytes.len()).expect("keys and values are bounded where they are put together");
        self.block.extend_from_slice(&length(key).to_be_bytes());
        self.block.extend_from_slice(&value.map_or(REMOVED, length).to_be_bytes());
        self.block.extend_from_slice(key);
        self.block.extend_from_slice(bytes);
        self.hashes.push(hash_of(key));
        self.last.clear();
        self.last.extend_from_slice(key);
        Ok(())
    }

    fn cut(&mut self) -> io::Result<()> {
        let length = u32::try_from(self.block.len()).expect("a block is little more than a row");
        let fence = std::mem::take(&mut self.fence).into();
        self.blocks.push(Block { fence, at: self.at, length, crc: crc32fast::hash(&self.block) });
        self.out.write_all(&self.block)?;
        self.at += u64::from(length);
        self.block.clear();
        Ok(())
    }

    /// Returns once the content is on disk. The caller syncs the folder, which holds the file's name.
    pub(super) fn finish(mut self) -> io::Result<()> {
        if !self.block.is_empty() {
            self.cut()?;
        }
        let mut lists = Vec::new();
        for block in &self.blocks {
            let length = u16::try_from(block.fence.len()).expect("a fence is the beginning of a key");
            lists.extend_from_slice(&length.to_be_bytes());
            lists.extend_from_slice(&block.fence);
            lists.extend_from_slice(&block.length.to_be_bytes());
            lists.extend_from_slice(&block.crc.to_be_bytes());
        }
        let filter_at = self.at + lists.len() as u64;
        lists.extend_from_slice(Filter::of(&self.hashes).as_bytes());
        lists.extend_from_slice(&self.at.to_be_bytes());
        lists.extend_from_slice(&filter_at.to_be_bytes());
        let crc = crc32fast::hash(&lists);
        lists.extend_from_slice(&crc.to_be_bytes());
        self.out.write_all(&lists)?;
        self.out.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()
    }
}

/// Reads the list of blocks. For each: length of the fence (2), fence, length of the block (4), its CRC-32 (4).
fn read_blocks(mut bytes: &[u8]) -> Option<Vec<Block>> {
    let mut blocks = Vec::new();
    let mut at = MAGIC.len() as u64;
    while !bytes.is_empty() {
        let (length, rest) = bytes.split_first_chunk::<2>()?;
        let (fence, rest) = rest.split_at_checked(usize::from(u16::from_be_bytes(*length)))?;
        let (length, rest) = rest.split_first_chunk::<4>()?;
        let (crc, rest) = rest.split_first_chunk::<4>()?;
        let (length, crc) = (u32::from_be_bytes(*length), u32::from_be_bytes(*crc));
        blocks.push(Block { fence: fence.into(), at, length, crc });
        at += u64::from(length);
        bytes = rest;
    }
    Some(blocks)
}

/// Reads the rows of a block. For each: length of the key (2), length of the value (2), key, value.
fn rows_in(block: &[u8]) -> impl Iterator<Item = Result<EntryRef<'_>, IndexError>> {
    let mut rest = block;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let row = split_row(rest);
        rest = row.map_or(&[][..], |(_, rest)| rest);
        Some(row.map(|(row, _)| row).ok_or(IndexError::Row("segment")))
    })
}

fn split_row(bytes: &[u8]) -> Option<(EntryRef<'_>, &[u8])> {
    let ([a, b, c, d], rest) = bytes.split_first_chunk::<LENGTHS_BYTES>()?;
    let (key, rest) = rest.split_at_checked(usize::from(u16::from_be_bytes([*a, *b])))?;
    match u16::from_be_bytes([*c, *d]) {
        REMOVED => Some(((key, None), rest)),
        length => rest.split_at_checked(usize::from(length)).map(|(value, rest)| ((key, Some(value)), rest)),
    }
}

/// The rows of a block with keys in `from .. to`.
fn cut_out(block: &[u8], from: &[u8], to: Option<&[u8]>, order: Order) -> Result<Vec<Entry>, IndexError> {
    let outside = |key: &[u8]| key < from || to.is_some_and(|to| key >= to);
    let rows = rows_in(block).filter(|row| !row.as_ref().is_ok_and(|(key, _)| outside(key)));
    let rows = rows.map(|row| row.map(|(key, value)| (key.to_vec(), value.map(<[u8]>::to_vec))));
    let mut rows = rows.collect::<Result<Vec<_>, _>>()?;
    if order == Order::Descending {
        rows.reverse();
    }
    Ok(rows)
}

/// Returns the shortest beginning of `key` that is above `last`. Short fences keep the list of blocks small.
fn fence_between<'k>(last: &[u8], key: &'k [u8]) -> &'k [u8] {
    let common = last.iter().zip(key).take_while(|(a, b)| a == b).count();
    &key[..(common + 1).min(key.len())]
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_file_with_a_flipped_bit_is_refused_when_it_is_opened_or_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("1");
        let mut builder = Builder::create(&path).unwrap();
        for number in 0..300_u32 {
            builder.push(&number.to_be_bytes(), (number % 3 != 0).then_some(&[7; 40])).unwrap();
        }
        builder.finish().unwrap();
        let all = |path: &Path| -> Result<Vec<Entry>, IndexError> {
            Arc::new(Segment::open(path, 1)?).range(Vec::new(), None, Order::Ascending).collect()
        };
        assert_eq!(all(&path).unwrap().len(), 300);
        let bytes = std::fs::read(&path).unwrap();
        for at in (0..bytes.len()).step_by(97) {
            let mut damaged = bytes.clone();
            damaged[at] ^= 4;
            std::fs::write(&path, damaged).unwrap();
            assert!(all(&path).is_err(), "bit flipped at {at}");
        }
        for length in (0..bytes.len()).step_by(101) {
            std::fs::write(&path, &bytes[..length]).unwrap();
            assert!(all(&path).is_err(), "cut at {length}");
        }
    }

    #[test]
    fn files_of_rows_are_written_as_commit_af580ee_wrote_them() {
        let folder = tempfile::tempdir().unwrap();
        let rows = crate::store::old_data::unpacked(folder.path()).index().join("rows");
        for old in std::fs::read_dir(&rows).unwrap().map(|entry| entry.unwrap().path()) {
            let new = folder.path().join("new");
            let mut builder = Builder::create(&new).unwrap();
            for row in Arc::new(Segment::open(&old, 1).unwrap()).range(Vec::new(), None, Order::Ascending) {
                let (key, value) = row.unwrap();
                builder.push(&key, value.as_deref()).unwrap();
            }
            builder.finish().unwrap();
            assert!(std::fs::read(&new).unwrap() == std::fs::read(&old).unwrap(), "{}", old.display());
        }
    }

    #[test]
    fn a_block_that_is_cut_is_an_error_and_no_panic() {
        let block = [0, 3, 0, 5, b'k', b'e', b'y', b'v', b'a', b'l', b'u', b'e'];
        assert_eq!(rows_in(&block).count(), 1);
        for cut in 1..block.len() {
            assert!(rows_in(&block[..cut]).any(|row| row.is_err()), "cut at {cut}");
        }
    }
}
