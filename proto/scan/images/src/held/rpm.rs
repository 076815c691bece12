//! Reads the packages in rpm's database. Each of its three formats stores one header per package.
//!
//! The readers only follow pages to these headers, so no database engine opens a stranger's file. Each gives `None` for a damaged one.

mod berkeley;
mod ndb;
mod sqlite;

use std::io::{self, Read, Seek, SeekFrom};

use quorate_proto::Purl;
use tempfile::SpooledTempFile;

use super::Holding;
use crate::Tree;

const FOLDERS: [&str; 3] = ["var/lib/rpm", "usr/lib/sysimage/rpm", "usr/share/rpm"];
const FILES: [&str; 3] = ["rpmdb.sqlite", "Packages", "Packages.db"];
/// The namespace until the image's `os-release` is known, and if that names no distribution.
const UNKNOWN: &str = "unknown";
/// Largest header. That of a kernel's sources has about 5 MiB.
const HEADER_BYTES_MAX: usize = 32 << 20;
const PACKAGES_MAX: usize = 20_000;
/// Longest name or version.
const TEXT_BYTES_MAX: usize = 512;

/// The tags of a header.
const NAME: usize = 1000;
const VERSION: usize = 1001;
const RELEASE: usize = 1002;
const EPOCH: usize = 1003;
const SOURCE: usize = 1044;

/// A database that is being read.
struct Database {
    file: SpooledTempFile,
    /// The bytes that may still be read. This ends a circle of pages.
    bytes_left: u64,
    packages: Vec<Purl>,
}

pub(super) fn is_database(path: &str) -> bool {
    path.rsplit_once('/').is_some_and(|(folder, name)| FILES.contains(&name) && FOLDERS.contains(&folder))
}

pub(super) fn has_database(tree: &Tree) -> bool {
    FOLDERS.iter().any(|folder| FILES.iter().any(|name| tree.file(&format!("{folder}/{name}")).is_some()))
}

/// The package in a line of an rpm manifest, and its source package. The line has ten columns, or is `NAME-VERSION-RELEASE.ARCH`.
pub(super) fn in_manifest(line: &str) -> Option<Vec<Purl>> {
    let columns: Vec<_> = line.trim_end().split('\t').collect();
    let epoch = columns.get(8).copied().filter(|epoch| epoch.parse::<u32>().is_ok_and(|epoch| epoch > 0));
    let named = |name: &str, version: &str| release(&format!("{UNKNOWN}/{name}"), version, epoch);
    let own = match columns[..] {
        [name, version, ..] => named(name, version)?,
        [file] if file.starts_with("gpg-pubkey-") => return Some(Vec::new()),
        _ => source(&format!("{}.rpm", line.trim())).and_then(|(name, version)| named(name, version))?,
    };
    let built_from = columns.get(9).and_then(|file| source(file)).and_then(|(name, version)| named(name, version));
    let built_from = built_from.filter(|other| *other != own);
    Some([own].into_iter().chain(built_from).collect())
}

/// The packages of a database. Each is named under its source package too, as advisories may name it.
pub(super) fn packages(mut file: SpooledTempFile) -> io::Result<Vec<Purl>> {
    let bytes_left = file.seek(SeekFrom::End(0))? * 2;
    let mut database = Database { file, bytes_left, packages: Vec::new() };
    let read = database.read(0, 100).and_then(|head| match &head[..] {
        head if head.starts_with(sqlite::MAGIC) => sqlite::read(&mut database, head),
        head if head.starts_with(ndb::MAGIC) => ndb::read(&mut database, head),
        head if head[12..].starts_with(berkeley::MAGIC) => berkeley::read(&mut database, head),
        _ => None,
    });
    read.ok_or(io::ErrorKind::InvalidData)?;
    database.packages.sort();
    database.packages.dedup();
    Ok(database.packages)
}

/// The files with packages that [`packages`] has not seen: a database behind a link to another place, and a log of changes.
pub(super) fn unread(tree: &Tree) -> Vec<&str> {
    let file = |folder, name| tree.file(&format!("{folder}/{name}"));
    let databases = FOLDERS.into_iter().flat_map(|folder| FILES.into_iter().filter_map(move |name| file(folder, name)));
    let unseen = databases.filter(|(_, content)| !content.inside.as_ref().is_some_and(|inside| inside.is_record));
    let logs = FOLDERS.into_iter().filter_map(|folder| file(folder, "rpmdb.sqlite-wal")).filter(|(_, content)| content.size_bytes > 0);
    let mut all: Vec<_> = unseen.chain(logs).map(|(path, _)| path).collect();
    all.sort_unstable();
    all.dedup();
    all
}

/// Gives a package of rpm the image's distribution. Anything else stays as it is.
pub(super) fn in_distribution(holding: &Holding, distribution: Option<&str>) -> Holding {
    let renamed = match (holding, distribution) {
        (Holding::Release(own), Some(distribution)) if own.package_type() == "rpm" => {
            own.version().and_then(|version| release(&format!("{distribution}/{}", own.name()), version, own.qualifier("epoch")))
        }
        _ => None,
    };
    renamed.map_or_else(|| holding.clone(), Holding::Release)
}

fn release(path: &str, version: &str, epoch: Option<&str>) -> Option<Purl> {
    let release = Purl::of("rpm", path, Some(version)).ok()?;
    Some(match epoch {
        Some(epoch) => release.with_qualifier("epoch", epoch),
        None => release,
    })
}

impl Database {
    fn read(&mut self, offset: usize, size: usize) -> Option<Vec<u8>> {
        self.bytes_left = self.bytes_left.checked_sub(size as u64).filter(|_| size <= HEADER_BYTES_MAX)?;
        let mut bytes = vec![0; size];
        self.file.seek(SeekFrom::Start(offset as u64)).and_then(|_| self.file.read_exact(&mut bytes)).ok()?;
        Some(bytes)
    }

    /// Adds the package of a header: two counts, an index with 16 bytes per tag, and the values.
    fn add(&mut self, header: &[u8]) -> Option<()> {
        let (index, values) = header.get(8..)?.split_at_checked(big_endian(header, 0, 4)?.checked_mul(16)?)?;
        let value = |tag| values.get(big_endian(index.chunks(16).find(|entry| big_endian(entry, 0, 4) == Some(tag))?, 8, 4)?..);
        let text = |tag| std::ffi::CStr::from_bytes_until_nul(value(tag)?).ok()?.to_str().ok().filter(|text| text.len() <= TEXT_BYTES_MAX);
        let (name, version) = (text(NAME)?, format!("{}-{}", text(VERSION)?, text(RELEASE)?));
        // rpm stores the keys that it trusts as packages.
        if name == "gpg-pubkey" {
            return Some(());
        }
        let epoch = value(EPOCH).and_then(|bytes| big_endian(bytes, 0, 4)).filter(|epoch| *epoch > 0).map(|epoch| epoch.to_string());
        let named = |name: &str, version: &str| release(&format!("{UNKNOWN}/{name}"), version, epoch.as_deref());
        self.packages.push(named(name, &version)?);
        self.packages.extend(text(SOURCE).and_then(source).and_then(|(name, version)| named(name, version)));
        (self.packages.len() <= 2 * PACKAGES_MAX).then_some(())
    }
}

/// The name and the version in `NAME-VERSION-RELEASE.src.rpm`.
fn source(file: &str) -> Option<(&str, &str)> {
    let (stem, _) = file.strip_suffix(".rpm")?.rsplit_once('.')?;
    let (at, _) = stem.rmatch_indices('-').nth(1)?;
    Some((&stem[..at], &stem[at + 1..]))
}

fn big_endian(bytes: &[u8], offset: usize, width: usize) -> Option<usize> {
    Some(bytes.get(offset..)?.get(..width)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
}

fn little_endian(bytes: &[u8], offset: usize, width: usize) -> Option<usize> {
    Some(bytes.get(offset..)?.get(..width)?.iter().rev().fold(0, |number, byte| number << 8 | usize::from(*byte)))
}
