//! Looks into zip files: jars, wheels, eggs, and Yarn's store. Their index is at the end, so each is copied to a nameless temporary file.

use std::io::{self, Read, Seek, Write as _};

use quorate_proto::{PackageType, Purl};
use serde_json::Value;
use tempfile::SpooledTempFile;

use super::{Holding, Inside};
use crate::layer::{TEXT_BYTES_MAX, digest_of, has_code_name};

/// Largest archive that stays in memory.
const MEMORY_BYTES_MAX: usize = 8 << 20;
/// Most bytes of one file, and most that are unpacked of it.
const BYTES_MAX: u64 = 2 << 30;
/// Most levels of archives.
const DEPTH_MAX: usize = 4;
/// Most things that one file holds.
const HOLDINGS_MAX: usize = 20_000;
/// The endings of archives of Java, and of those that are known to hold packages.
const JARS: [&str; 6] = ["jar", "war", "ear", "aar", "hpi", "jpi"];
const OTHERS: [&str; 3] = ["whl", "egg", "pex"];

/// The copy of a file that may be a zip file.
pub(crate) struct Spool {
    name: String,
    /// `None` if the file is too large.
    copy: Option<SpooledTempFile>,
}

/// A look into one file of an image.
struct Walk {
    inside: Inside,
    bytes_left: u64,
}

impl Spool {
    /// `None` if the file is no zip file. Any script may have the members of one after it.
    pub(crate) fn begin(name: &str, head: &[u8], size: u64) -> Option<Self> {
        let is_zip = head.starts_with(b"PK\x03\x04") || head.starts_with(b"#!");
        is_zip.then(|| Self { name: name.to_owned(), copy: (size <= BYTES_MAX).then(|| SpooledTempFile::new(MEMORY_BYTES_MAX)) })
    }

    pub(crate) fn feed(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.copy.as_mut().map_or(Ok(()), |copy| copy.write_all(bytes))
    }

    pub(crate) fn finish(self) -> Inside {
        let mut walk = Walk { inside: Inside::default(), bytes_left: BYTES_MAX };
        match self.copy {
            Some(copy) => walk.archive(copy, &self.name, "", 1),
            None => walk.not_read("", "it has more than 2 GiB"),
        }
        walk.inside
    }
}

impl Walk {
    fn archive(&mut self, file: SpooledTempFile, name: &str, place: &str, depth: usize) {
        match self.members(file, place, depth) {
            Ok(false) if JARS.contains(&&*ending(name)) => self.inside.holdings.push((place.to_owned(), Holding::NamelessJar)),
            Ok(_) => {}
            // It is a plain script, or a damaged zip file, as test data has them. Nothing loads packages from those.
            Err(zip::result::ZipError::InvalidArchive(_)) if !holds_packages(name) => self.inside.has_code = true,
            Err(error) => self.not_read(place, &error.to_string()),
        }
    }

    /// Returns whether the archive names a release of its own.
    fn members(&mut self, file: impl Read + Seek, place: &str, depth: usize) -> zip::result::ZipResult<bool> {
        let (mut zip, mut is_named) = (zip::ZipArchive::new(io::BufReader::new(file))?, false);
        for number in 0..zip.len() {
            if self.inside.holdings.len() > HOLDINGS_MAX {
                return Err(io::Error::other(format!("it holds more than {HOLDINGS_MAX} packages")).into());
            }
            let name = String::from_utf8_lossy(zip.by_index_raw(number)?.name_raw()).into_owned();
            self.inside.has_code |= has_code_name(&name);
            let inner = format!("{place}!/{name}");
            if let Some(read) = reader_of(&name) {
                let mut text = Vec::new();
                self.unpack(zip.by_index(number)?, &mut text, TEXT_BYTES_MAX)?;
                let release = read(String::from_utf8_lossy(&text).trim_start_matches('\u{feff}'));
                is_named |= release.is_some();
                self.inside.holdings.extend(release.map(|release| (inner, Holding::Release(release))));
            } else if holds_packages(&name) || ending(&name) == "zip" {
                self.inner(zip.by_index(number)?, &name, &inner, depth)?;
            }
        }
        Ok(is_named)
    }

    fn inner(&mut self, member: impl Read, name: &str, place: &str, depth: usize) -> io::Result<()> {
        let mut copy = SpooledTempFile::new(MEMORY_BYTES_MAX);
        if self.unpack(member, &mut copy, BYTES_MAX)? == 0 {
            return Ok(());
        }
        copy.rewind()?;
        self.inside.holdings.push((place.to_owned(), Holding::Archive(digest_of(&mut copy)?)));
        if depth < DEPTH_MAX {
            self.archive(copy, name, place, depth + 1);
        } else {
            self.not_read(place, &format!("it lies within {DEPTH_MAX} archives"));
        }
        Ok(())
    }

    fn unpack(&mut self, member: impl Read, into: &mut impl io::Write, bytes_max: u64) -> io::Result<u64> {
        let bytes_max = bytes_max.min(self.bytes_left);
        let count = io::copy(&mut member.take(bytes_max + 1), into)?;
        self.bytes_left = self.bytes_left.saturating_sub(count);
        if count > bytes_max { Err(io::Error::other(format!("a member unpacks to more than {bytes_max} bytes"))) } else { Ok(count) }
    }

    fn not_read(&mut self, place: &str, reason: &str) {
        self.inside.has_code = true;
        self.inside.holdings.push((place.to_owned(), Holding::NotRead(format!("the archive cannot be searched: {reason}"))));
    }
}

fn ending(name: &str) -> String {
    name.rsplit_once('.').map(|(_, ending)| ending.to_ascii_lowercase()).unwrap_or_default()
}

fn holds_packages(name: &str) -> bool {
    let ending = ending(name);
    JARS.contains(&&*ending) || OTHERS.contains(&&*ending)
}

/// The function that reads a member, if such members name a release.
fn reader_of(path: &str) -> Option<fn(&str) -> Option<Purl>> {
    let (folder, name) = path.rsplit_once('/')?;
    let is_package = |(_, own): (&str, &str)| own.matches('/').count() == usize::from(own.starts_with('@'));
    match name {
        "pom.properties" if folder.contains("META-INF/maven/") => Some(maven),
        "package.json" if folder.rsplit_once("node_modules/").is_some_and(is_package) => Some(npm),
        "METADATA" | "PKG-INFO" if folder.to_ascii_lowercase().ends_with("-info") => Some(python),
        _ => None,
    }
}

/// The value of the first line `KEY=VALUE` or `KEY: VALUE`.
fn field<'t>(text: &'t str, key: &str) -> Option<&'t str> {
    text.lines().filter_map(|line| line.split_once(['=', ':'])).find(|(own, _)| own.trim() == key).map(|(_, value)| value.trim())
}

pub(super) fn maven(text: &str) -> Option<Purl> {
    Purl::of("maven", &format!("{}/{}", field(text, "groupId")?, field(text, "artifactId")?), Some(field(text, "version")?)).ok()
}

fn npm(text: &str) -> Option<Purl> {
    let manifest: Value = serde_json::from_str(text).ok()?;
    PackageType::Npm.purl(manifest["name"].as_str()?, Some(manifest["version"].as_str()?)).ok()
}

pub(super) fn python(text: &str) -> Option<Purl> {
    Purl::pypi(field(text, "Name")?, field(text, "Version")?).ok()
}
