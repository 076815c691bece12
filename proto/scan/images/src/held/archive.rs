//! Looks into a file while its bytes pass by, and into the archives and programs within it.
//!
//! A tar file is read as a stream. A zip file has its index at the end, so it is copied: a small one into memory, and a large one
//! to a nameless temporary file.

use std::cell::Cell;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write as _};
use std::rc::Rc;

use quorate_proto::Purl;
use quorate_proto::machine_code::MachineCode;
use tempfile::SpooledTempFile;
use zip::result::{ZipError, ZipResult};

use super::java::has_jar_name;
use super::members::Members;
use super::opaque::{self, Marked};
use super::records::Member;
use super::unidentified::{ANY, CARGO, GO, Known, Unidentified};
use super::{Holding, Inside, go, needs_text, rpm, rust, system};
use crate::codec;
use crate::installed::is_npm_directory;
use crate::layer::{HEADERS_BYTES_MAX, Hashed, PATH_BYTES_MAX, TEXT_BYTES_MAX, has_code_name, is_of_unix};

/// Largest copy that stays in memory.
const MEMORY_BYTES_MAX: usize = 8 << 20;
/// Most bytes of one copy, and most that are unpacked of one file.
const BYTES_MAX: u64 = 2 << 30;
/// The first bytes, which tell the format. They have room for a tar header, and for the first segments of a program.
const HEAD_BYTES: u64 = 1 << 10;
/// The last bytes of a zip file, in which its end record begins: the record itself and the longest comment.
const ZIP_END_BYTES: u64 = 22 + 0xffff;
/// Most levels of archives.
const DEPTH_MAX: usize = 4;
/// Most things that one file holds.
const HOLDINGS_MAX: usize = 20_000;
/// The endings of the zip files besides jars that are known to hold packages, and of tar files.
const OTHERS: [&str; 3] = ["whl", "egg", "pex"];
const TARS: [&str; 8] = ["tar", "tgz", "tbz", "tbz2", "txz", "tzst", "crate", "gem"];
/// The endings that may follow `.tar`. `codec` reads the first four.
const COMPRESSIONS: [&str; 10] = ["gz", "bz2", "xz", "zst", "br", "lz", "lz4", "lzma", "lzo", "z"];

const DAMAGED: &str = "the archive is damaged";

/// A look into one file of an image.
struct Walk {
    inside: Inside,
    /// The bytes that may still be unpacked.
    bytes_left: Rc<Cell<u64>>,
    /// Why a copy could not be written. That is no fault of the image.
    failure: Option<io::Error>,
}

/// Where a file is.
#[derive(Clone, Copy)]
struct Spot<'s> {
    /// Its path in the image, or in the archive that has it.
    name: &'s str,
    /// Its place within the image's file.
    place: &'s str,
    /// The number of archives around it.
    depth: usize,
}

/// What a file has turned out to be.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    Zip,
    Tar,
    Program,
    Other,
}

/// A stream that fails once it has used up an allowance.
struct Limited<R> {
    inner: R,
    left: Rc<Cell<u64>>,
    complaint: &'static str,
}

/// What a file holds. Reads only as much of it as that takes. An error means that this machine has no room for a copy.
pub(crate) fn inside(path: &str, file: &mut dyn Read) -> io::Result<Option<Inside>> {
    let mut walk = Walk { inside: Inside::default(), bytes_left: Rc::new(Cell::new(BYTES_MAX)), failure: None };
    if rpm::is_database(path) {
        let packages = walk.copy(file).and_then(rpm::packages);
        let holdings = packages.map_or(vec![Holding::ForeignDatabase], |all| all.into_iter().map(Holding::Release).collect());
        for holding in holdings {
            walk.add("", holding);
        }
        walk.inside.is_record = true;
    } else if system::is_chisel_manifest(path) {
        if let Err(error) = system::chisel_packages(file).and_then(|packages| walk.add_releases("", packages)) {
            walk.add_unread("", &error.to_string());
        }
        walk.inside.is_record = true;
    } else {
        walk.inside.is_tar = walk.file(file, Spot { name: path, place: "", depth: 0 }) == Format::Tar;
    }
    match walk.failure {
        Some(error) => {
            Err(io::Error::new(error.kind(), format!("cannot write a temporary file; set TMPDIR to a folder with room: {error}")))
        }
        None => Ok(Some(walk.inside).filter(|inside| *inside != Inside::default())),
    }
}

impl Walk {
    fn file(&mut self, file: &mut dyn Read, spot: Spot<'_>) -> Format {
        let mut format = Format::Other;
        let searched = head_of(file).and_then(|head| {
            let mut whole = head.as_slice().chain(file);
            let may_be_tar = is_tar(&head) || codec::is_compressed(&head) || has_tar_name(spot.name);
            match &head[..] {
                [] => Ok(()),
                _ if is_of_unix(&head) => {
                    format = Format::Program;
                    self.program(&head, &mut whole, spot)
                }
                _ if begins_zip(&head) || (!may_be_tar && has_zip_name(spot.name)) => {
                    let mut copy = self.copy(&mut whole)?;
                    let is_needed = holds_packages(spot.name) && (begins_zip(&head) || spot.depth > 0);
                    // Nothing loads packages from a damaged zip file, as test data has them, so it is only unidentified.
                    let end = end_of(&mut copy)?;
                    if !is_needed && memchr::memmem::rfind(&end, b"PK\x05\x06").is_none() {
                        self.inside.has_code |= head.starts_with(b"PK");
                        if !head.starts_with(b"#!") {
                            self.add_unread(spot.place, DAMAGED);
                        } else if end.contains(&0) {
                            self.add_unread(spot.place, "the script has binary data after it, as a self-extracting archive does");
                        }
                        return Ok(());
                    }
                    format = Format::Zip;
                    self.zip(copy, spot)
                }
                _ if may_be_tar => {
                    let Some((mut unpacked, inner)) = self.unpacked(BufReader::new(whole), spot.name)? else {
                        if !opaque::is_compressed_text(spot.name) {
                            self.add_unread(spot.place, DAMAGED);
                        }
                        return Ok(());
                    };
                    format = inner;
                    // Nothing loads code from a tar file or a compressed one, or from an archive within them.
                    let has_code = self.inside.has_code;
                    let searched = if inner == Format::Tar { self.tar(unpacked, spot) } else { self.compressed(&mut unpacked, spot) };
                    self.inside.has_code = has_code;
                    searched
                }
                // Programs for Windows and macOS cannot run in the image, but it may ship them. Data may begin as they do.
                _ if matches!(MachineCode::of(&head), Some(MachineCode::Pe | MachineCode::MachO)) && ending(spot.name) != "class" => {
                    self.program(&head, &mut whole, spot)
                }
                _ => {
                    self.inside.unidentified.extend(opaque::archive(&head, spot.name, spot.place));
                    Ok(())
                }
            }
        });
        if let Err(error) = searched {
            self.inside.has_code |= format == Format::Zip;
            self.add(spot.place, Holding::NotRead(format!("the file cannot be searched: {error}")));
        }
        format
    }

    fn program(&mut self, head: &[u8], file: &mut dyn Read, spot: Spot<'_>) -> io::Result<()> {
        // Only ELF has a section with crates.
        let is_elf = MachineCode::of(head) == Some(MachineCode::Elf);
        let (mut modules, start) = (go::Search::default(), if is_elf { rust::tail_start(head) } else { u64::MAX });
        let mut marked = Marked::new(file);
        let mut file = BufReader::with_capacity(64 << 10, modules.watching(&mut marked));
        io::copy(&mut file.by_ref().take(start), &mut io::sink())?;
        let tail = self.copy(&mut file);
        drop(file);
        for module in modules.found {
            self.add(spot.place, module);
        }
        let crates = if is_elf { rust::crates(head, tail?)? } else { None };
        let listed: Vec<_> = modules.has_list.then_some(GO).into_iter().chain(crates.is_some().then_some(CARGO)).collect();
        self.add_unidentified(spot.place, modules.unidentified);
        self.add_unidentified(spot.place, marked.finish(head, &listed));
        let Some(rust::Crates { published, others }) = crates else { return Ok(()) };
        if !others.is_empty() {
            let reason = "the program has crates that were built from a directory or a git repository";
            self.inside.unidentified.push(Unidentified::new(spot.place, reason, CARGO, Known::one_of(others)));
        }
        self.add_releases(spot.place, published)
    }

    fn zip(&mut self, copy: SpooledTempFile, spot: Spot<'_>) -> io::Result<()> {
        spot.check_depth()?;
        match self.zip_members(copy, spot) {
            Ok(false) if has_jar_name(spot.name) => self.add(spot.place, Holding::NamelessJar),
            Ok(_) => {}
            Err(ZipError::InvalidArchive(_)) if !holds_packages(spot.name) => {
                self.inside.has_code = true;
                self.add_unread(spot.place, DAMAGED);
            }
            Err(ZipError::Io(error)) => return Err(error),
            Err(error) => return Err(io::Error::other(error)),
        }
        Ok(())
    }

    /// Returns whether the archive names a release of its own.
    fn zip_members(&mut self, file: impl Read + Seek, spot: Spot<'_>) -> ZipResult<bool> {
        let (mut zip, mut is_named) = (zip::ZipArchive::new(BufReader::new(file))?, false);
        let mut members = Members::default();
        let mut has_unread_member = false;
        for number in 0..zip.len() {
            let name = String::from_utf8_lossy(zip.by_index_raw(number)?.name_raw()).into_owned();
            self.inside.has_code |= has_code_name(&name);
            let record = Member::at(&name);
            if !name.ends_with('/') {
                members.see(&name);
            }
            // Classes hold no other packages, and a jar has thousands.
            if ending(&name) == "class" {
                continue;
            }
            match zip.by_index(number) {
                Ok(member) => is_named |= self.member(&mut self.metered(member), &name, record, spot, &mut members)?,
                Err(error) if record.is_some() || has_zip_name(&name) || has_tar_name(&name) || holds_packages(spot.name) => {
                    return Err(error);
                }
                // Test data has members that are encrypted, or packed in rare ways.
                Err(_) => has_unread_member = true,
            }
        }
        if has_unread_member {
            self.add_unread(spot.place, "a member is encrypted, or compressed in a way that is not supported");
        }
        self.conclude(&members, spot)?;
        Ok(is_named)
    }

    /// Adds what only the whole of an archive tells.
    fn conclude(&mut self, members: &Members, archive: Spot<'_>) -> io::Result<()> {
        for (name, release) in members.releases_of_poms() {
            self.add_releases(&format!("{}!/{name}", archive.place), vec![release])?;
        }
        let (unidentified, jar) = members.finish(archive.name);
        self.add_unidentified(archive.place, unidentified);
        self.inside.jars.extend(jar.map(|jar| (archive.place.to_owned(), jar)));
        Ok(())
    }

    /// The unpacked bytes of a file, and whether they or its name say that it is a tar file. `None` for another file that is damaged.
    fn unpacked<'r>(&self, file: impl BufRead + 'r, name: &str) -> io::Result<Option<(impl Read + 'r, Format)>> {
        let mut unpacked = self.metered(codec::unpacked(file)?);
        match head_of(&mut unpacked) {
            Ok(head) => {
                let format = if is_tar(&head) || has_tar_name(name) { Format::Tar } else { Format::Other };
                Ok(Some((io::Cursor::new(head).chain(unpacked), format)))
            }
            Err(error) if has_tar_name(name) || self.bytes_left.get() == 0 => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// Looks into the one file that a compressed file has, such as `server.gz`.
    fn compressed(&mut self, unpacked: &mut dyn Read, spot: Spot<'_>) -> io::Result<()> {
        spot.check_depth()?;
        let name = spot.name.rsplit('/').next().unwrap_or_default();
        self.member(unpacked, name.rsplit_once('.').map_or(name, |(stem, _)| stem), None, spot, &mut Members::default()).map(drop)
    }

    fn tar(&mut self, stream: impl Read, spot: Spot<'_>) -> io::Result<()> {
        spot.check_depth()?;
        // The library reads long names into memory.
        let allowed = Rc::new(Cell::new(HEADERS_BYTES_MAX));
        let mut tar = tar::Archive::new(Limited { inner: stream, left: Rc::clone(&allowed), complaint: "a header has more than 1 MiB" });
        // The library's own complaints quote the bytes.
        let plain = |error: io::Error| match error.get_ref() {
            Some(cause) if !cause.is::<Exhausted>() => {
                io::Error::other("it is damaged, or packed in another way than gzip, bzip2, xz or zstd")
            }
            _ => error,
        };
        let mut members = Members::default();
        for entry in tar.entries()? {
            let mut entry = entry.map_err(plain)?;
            allowed.set(entry.size().saturating_add(HEADERS_BYTES_MAX));
            let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            let record = Member::in_tar(&name).or_else(|| Member::in_tar(name.strip_prefix("./")?));
            // The holes of a sparse file are not in the stream.
            let holes = if entry.header().entry_type().is_gnu_sparse() { entry.size() } else { 0 };
            self.bytes_left.set(self.bytes_left.get().checked_sub(holes).ok_or_else(|| io::Error::other(TOO_LARGE))?);
            match entry.header().entry_type() {
                tar::EntryType::Directory => {}
                // Links within archives are not followed, so one that may stand for a package counts as a directory without metadata.
                tar::EntryType::Symlink if is_npm_directory(&name) => members.see(&format!("{name}/")),
                _ => members.see(&name),
            }
            self.member(&mut entry, &name, record, spot, &mut members)?;
            io::copy(&mut entry, &mut io::sink())?;
            allowed.set(HEADERS_BYTES_MAX);
        }
        self.conclude(&members, spot)
    }

    /// Returns whether the member is a record that names a release.
    fn member(
        &mut self,
        member: &mut dyn Read,
        name: &str,
        record: Option<Member>,
        archive: Spot<'_>,
        members: &mut Members,
    ) -> io::Result<bool> {
        if name.len() > PATH_BYTES_MAX {
            return Err(io::Error::other("the name of a member has more than 4096 bytes"));
        }
        let place = format!("{}!/{name}", archive.place);
        let mut bytes = Vec::new();
        if record.is_some() || needs_text(name) {
            (&mut *member).take(TEXT_BYTES_MAX + 1).read_to_end(&mut bytes)?;
        }
        if needs_text(name) || (record.is_some() && name.ends_with(".egg-info")) {
            members.keep_text(name, &bytes);
        }
        if let Some(record) = record {
            if bytes.len() as u64 > TEXT_BYTES_MAX {
                return Err(io::Error::other("the record of a package has more than 16 MiB"));
            }
            let releases = record.releases(&bytes);
            let is_named = !releases.is_empty();
            if is_named {
                members.mark_identified(name);
            }
            return self.add_releases(&place, releases).map(|()| is_named);
        }
        let mut member = Hashed::new(bytes.as_slice().chain(member));
        if self.file(&mut member, Spot { name, place: &place, depth: archive.depth + 1 }) != Format::Other {
            self.add(&place, Holding::Archive(member.finish(&mut [0; 8 << 10])?.0));
        }
        self.check_room(0).map(|()| false)
    }

    fn copy(&mut self, file: &mut dyn Read) -> io::Result<SpooledTempFile> {
        let file = Limited { inner: file, left: Rc::new(Cell::new(BYTES_MAX)), complaint: "it has more than 2 GiB" };
        let (mut file, mut copy) = (BufReader::with_capacity(64 << 10, file), SpooledTempFile::new(MEMORY_BYTES_MAX));
        while let piece @ [_, ..] = file.fill_buf()? {
            let count = piece.len();
            copy.write_all(piece).map_err(|error| self.failure.insert(error).kind())?;
            file.consume(count);
        }
        Ok(copy)
    }

    fn metered<R>(&self, inner: R) -> Limited<R> {
        Limited { inner, left: Rc::clone(&self.bytes_left), complaint: TOO_LARGE.0 }
    }

    fn add_releases(&mut self, place: &str, releases: Vec<Purl>) -> io::Result<()> {
        self.check_room(releases.len())?;
        for release in releases {
            self.add(place, Holding::Release(release));
        }
        Ok(())
    }

    fn check_room(&self, more: usize) -> io::Result<()> {
        let is_full = self.inside.holdings.len().max(self.inside.unidentified.len()) + more > HOLDINGS_MAX;
        if is_full { Err(io::Error::other(format!("it holds more than {HOLDINGS_MAX} packages"))) } else { Ok(()) }
    }

    fn add_unidentified(&mut self, place: &str, all: Vec<Unidentified>) {
        self.inside.unidentified.extend(all.into_iter().map(|one| one.within(place)));
    }

    fn add_unread(&mut self, place: &str, reason: &str) {
        self.inside.unidentified.push(Unidentified::unread(place, reason, ANY));
    }

    fn add(&mut self, place: &str, holding: Holding) {
        self.inside.holdings.push((place.to_owned(), holding));
    }
}

impl Spot<'_> {
    fn check_depth(self) -> io::Result<()> {
        if self.depth < DEPTH_MAX { Ok(()) } else { Err(io::Error::other(format!("it lies within {DEPTH_MAX} archives"))) }
    }
}

/// The complaint of a stream that is past its limit.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Exhausted(&'static str);

const TOO_LARGE: Exhausted = Exhausted("it unpacks to more than 2 GiB");

impl<R: Read> Read for Limited<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(into)?;
        let left = self.left.get().checked_sub(count as u64);
        self.left.set(left.unwrap_or(0));
        left.map(|_| count).ok_or_else(|| io::Error::other(Exhausted(self.complaint)))
    }
}

fn head_of(file: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::with_capacity(2 << 10);
    file.take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok(head)
}

/// Any script may have the members of a zip file after it.
fn begins_zip(head: &[u8]) -> bool {
    head.starts_with(b"PK\x03\x04") || head.starts_with(b"#!")
}

/// The last bytes of a copy that was just written.
fn end_of(copy: &mut SpooledTempFile) -> io::Result<Vec<u8>> {
    let (size, mut end) = (copy.stream_position()?, Vec::new());
    copy.seek(SeekFrom::Start(size.saturating_sub(ZIP_END_BYTES)))?;
    copy.read_to_end(&mut end)?;
    Ok(end)
}

fn is_tar(head: &[u8]) -> bool {
    matches!(head.get(257..263), Some(b"ustar\0" | b"ustar "))
}

fn ending(name: &str) -> String {
    name.rsplit_once('.').map_or_default(|(_, ending)| ending.to_ascii_lowercase())
}

fn has_tar_name(name: &str) -> bool {
    let last = ending(name);
    TARS.contains(&&*last) || (COMPRESSIONS.contains(&&*last) && ending(&name[..name.len() - last.len() - 1]) == "tar")
}

fn has_zip_name(name: &str) -> bool {
    holds_packages(name) || ending(name) == "zip"
}

fn holds_packages(name: &str) -> bool {
    has_jar_name(name) || OTHERS.contains(&&*ending(name))
}
