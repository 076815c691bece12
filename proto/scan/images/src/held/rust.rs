//! Reads the list of crates that `cargo auditable` puts into a program: JSON in zlib, in the ELF section `.dep-v0`.
//!
//! That section is not loaded, so linkers put it behind the program's data. Only this tail of a program is copied, and it is short
//! in most programs. The crate `auditable-info` would need each whole program in memory.

use std::io::{self, Read, Seek, SeekFrom};

use quorate_proto::{PackageType, Purl};
use serde::Deserialize;

use super::unidentified::Candidate;

const SECTION: &[u8] = b".dep-v0\0";
/// Most bytes of a table, and of the unpacked list.
const BYTES_MAX: u64 = 8 << 20;
/// `PT_LOAD` and `PF_W`.
const LOADED: u64 = 1;
const WRITABLE: u64 = 2;

#[derive(Deserialize)]
struct List {
    packages: Vec<Crate>,
}

#[derive(Deserialize)]
struct Crate {
    name: String,
    version: String,
    source: String,
}

/// The crates that a program lists.
pub(super) struct Crates {
    pub(super) published: Vec<Purl>,
    /// Those that were built from a directory or a git repository.
    pub(super) others: Vec<Candidate>,
}

/// A field of a header: its offset and width in a file of 32 bits, and in one of 64 bits.
type Field = [(usize, usize); 2];

const SEGMENTS: Field = [(28, 4), (32, 8)];
const SECTIONS: Field = [(32, 4), (40, 8)];
const SEGMENT_BYTES: Field = [(42, 2), (54, 2)];
const SEGMENT_COUNT: Field = [(44, 2), (56, 2)];
const SECTION_BYTES: Field = [(46, 2), (58, 2)];
const SECTION_COUNT: Field = [(48, 2), (60, 2)];
const NAMES_SECTION: Field = [(50, 2), (62, 2)];
const SEGMENT_TYPE: Field = [(0, 4), (0, 4)];
const SEGMENT_FLAGS: Field = [(24, 4), (4, 4)];
const SEGMENT_OFFSET: Field = [(4, 4), (8, 8)];
const SEGMENT_SIZE: Field = [(16, 4), (32, 8)];
const SECTION_NAME: Field = [(0, 4), (0, 4)];
const SECTION_OFFSET: Field = [(16, 4), (24, 8)];
const SECTION_SIZE: Field = [(20, 4), (32, 8)];

/// The first bytes of a program.
#[derive(Clone, Copy)]
struct Elf<'h>(&'h [u8]);

/// The offset from which [`crates`] needs the bytes of a program.
pub(super) fn tail_start(head: &[u8]) -> u64 {
    let elf = Elf(head);
    match elf.number(head, SECTIONS) {
        None | Some(0) => u64::MAX,
        // Go's linker and patchelf may put the table of sections before the data.
        Some(table) => elf.end_of_data().filter(|end| *end <= table).unwrap_or(0),
    }
}

/// The crates of a program. `None` if it lacks the section.
pub(super) fn crates(head: &[u8], mut tail: impl Read + Seek) -> io::Result<Option<Crates>> {
    let (elf, start) = (Elf(head), tail_start(head));
    let mut read = |offset: u64, size: u64| {
        let mut bytes = vec![0; usize::try_from(size).ok().filter(|_| size <= BYTES_MAX)?];
        tail.seek(SeekFrom::Start(offset.checked_sub(start)?)).and_then(|_| tail.read_exact(&mut bytes)).ok()?;
        Some(bytes)
    };
    let Some((offset, size)) = elf.list_section(&mut read) else { return Ok(None) };
    let list = read(offset, size).and_then(|packed| {
        serde_json::from_reader::<_, List>(io::BufReader::new(flate2::bufread::ZlibDecoder::new(&packed[..]).take(BYTES_MAX))).ok()
    });
    let damaged = || io::Error::other("its list of crates is damaged, misplaced, or has more than 8 MiB");
    let (others, published): (Vec<_>, Vec<_>) =
        list.ok_or_else(damaged)?.packages.into_iter().partition(|one| matches!(&*one.source, "local" | "git"));
    let published: Result<_, _> = published.iter().map(|one| PackageType::Cargo.purl(&one.name, Some(&one.version))).collect();
    let others = others.iter().map(|one| Candidate::new(&one.name, Some(&one.version))).collect();
    Ok(Some(Crates { published: published.map_err(|_| damaged())?, others }))
}

impl Elf<'_> {
    /// The end of the first segment that is writable.
    fn end_of_data(self) -> Option<u64> {
        let segments = self.0.get(self.index(self.0, SEGMENTS)?..)?.chunks(self.index(self.0, SEGMENT_BYTES)?.max(1));
        let is_data = |segment: &&[u8]| {
            self.number(segment, SEGMENT_TYPE) == Some(LOADED) && self.number(segment, SEGMENT_FLAGS).is_some_and(|it| it & WRITABLE != 0)
        };
        let data = segments.take(self.index(self.0, SEGMENT_COUNT)?).find(is_data)?;
        self.number(data, SEGMENT_OFFSET)?.checked_add(self.number(data, SEGMENT_SIZE)?)
    }

    /// The offset and size of the list.
    fn list_section(self, read: &mut impl FnMut(u64, u64) -> Option<Vec<u8>>) -> Option<(u64, u64)> {
        let table = read(self.number(self.0, SECTIONS)?, self.number(self.0, SECTION_BYTES)? * self.number(self.0, SECTION_COUNT)?)?;
        let mut sections = table.chunks(self.index(self.0, SECTION_BYTES)?.max(1));
        let extent = |section| Some((self.number(section, SECTION_OFFSET)?, self.number(section, SECTION_SIZE)?));
        let (offset, size) = extent(sections.clone().nth(self.index(self.0, NAMES_SECTION)?)?)?;
        let names = read(offset, size)?;
        let name = |section| names.get(self.index(section, SECTION_NAME)?..);
        extent(sections.find(|section| name(section).is_some_and(|name| name.starts_with(SECTION)))?)
    }

    fn number(self, header: &[u8], field: Field) -> Option<u64> {
        let (is_wide, is_big_endian) = (*self.0.get(4)? == 2, *self.0.get(5)? == 2);
        let (offset, width) = field[usize::from(is_wide)];
        let (bytes, append) = (header.get(offset..offset + width)?.iter(), |number: u64, byte: &u8| number << 8 | u64::from(*byte));
        Some(if is_big_endian { bytes.fold(0, append) } else { bytes.rev().fold(0, append) })
    }

    fn index(self, header: &[u8], field: Field) -> Option<usize> {
        usize::try_from(self.number(header, field)?).ok()
    }
}
