//! Reads the metadata that shows how a wheel or source distribution was built, such as its build tool, repository and timestamps.

use std::fs;
use std::io::{Cursor, Read};
use std::ops::ControlFlow;
use std::path::Path;

use flate2::read::GzDecoder;
use quorate_rules::packaging::pypi::is_source_label;
use zip::ZipArchive;

use super::Target;
use super::names::Names;
use super::scm::ScmNotes;
use super::setuptools::{self, Traces};
use crate::git::address::repository;
use crate::registry::zip_time::unix_seconds;
use crate::tarball::{self, entry_name, top_file_name};

/// The maximum number of bytes to read from an archive.
const ARCHIVE_BYTES_MAX: u64 = 512 << 20;
/// The maximum number of bytes to read from one file in an archive.
const MEMBER_BYTES_MAX: u64 = 8 << 20;
/// The maximum number of entries in a wheel.
const MEMBERS_MAX: usize = 100_000;
/// The maximum number of files in a wheel that are searched for the output of setuptools-scm.
const NOTES_MAX: usize = 32;

/// Facts about how a published file was made.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    /// The `Generator:` field of a wheel, such as `flit 3.10.1`.
    pub generator: Option<String>,
    /// The possible URLs of the source repository, most likely first.
    pub repositories: Vec<String>,
    /// The range of setuptools versions that could have written the metadata, such as `>=57,<62`.
    pub setuptools: Option<String>,
    /// A range of older setuptools versions, such as `<41.4`. It is tried if a rebuild with a version from the `setuptools` field does not
    /// reproduce the published metadata.
    pub setuptools_hint: Option<&'static str>,
    /// The parts of the paths inside the archive that depend on the publisher's tools, such as the name of the top-level directory.
    pub names: Names,
    /// The modification time that all entries share, in Unix seconds, or `None` if their times differ.
    pub uniform_time: Option<i64>,
    /// The `Requires-Python` field.
    pub requires_python: Option<String>,
    /// The paths of the `.gz` files in a wheel.
    pub compressed: Vec<String>,
    /// What setuptools-scm recorded about the publisher's git checkout.
    pub scm: ScmNotes,
}

/// Reasons why a published file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum FactsError {
    /// The file could not be read from disk.
    #[error("reading the published file failed")]
    Disk(#[source] std::io::Error),
    /// The file is not a valid archive of the kind that its name indicates.
    #[error("the published file is not a valid {0}")]
    Malformed(&'static str),
}

/// Reads the facts of a published file.
pub fn read_facts(path: &Path, target: Target) -> Result<Metadata, FactsError> {
    let file = fs::File::open(path).map_err(FactsError::Disk)?;
    match target {
        Target::Wheel => {
            wheel_facts(&tarball::content(file, ARCHIVE_BYTES_MAX).map_err(FactsError::Disk)?).ok_or(FactsError::Malformed("wheel"))
        }
        Target::SourceDistribution => sdist_facts(GzDecoder::new(file)).ok_or(FactsError::Malformed("source distribution")),
    }
}

/// Returns the names and contents of the files in the wheel at `path`, or `None` if the wheel cannot be read.
///
/// Reading stops at `count_max` files or at `bytes_max` bytes in total. Files that cannot be decompressed are skipped.
pub fn wheel_members(path: &Path, count_max: usize, bytes_max: u64) -> Option<Vec<(String, Vec<u8>)>> {
    members_of(&tarball::content(fs::File::open(path).ok()?, ARCHIVE_BYTES_MAX).ok()?, count_max, bytes_max)
}

/// Returns the names and contents of the files in an in-memory wheel, with the limits that [`wheel_members`] describes.
pub fn members_of(bytes: &[u8], count_max: usize, bytes_max: u64) -> Option<Vec<(String, Vec<u8>)>> {
    let mut left = bytes_max;
    let mut members = Vec::new();
    let (mut zip, names) = open_wheel(bytes)?;
    for (index, name) in names.into_iter().enumerate().filter(|(_, name)| !name.ends_with('/')).take(count_max) {
        let Some(content) = content(&mut zip, index) else { continue };
        let Some(rest) = left.checked_sub(content.len() as u64) else { break };
        left = rest;
        members.push((name, content));
    }
    Some(members)
}

/// Reads the facts of a wheel.
pub fn wheel_facts(bytes: &[u8]) -> Option<Metadata> {
    let (mut zip, names) = open_wheel(bytes)?;
    let times: Vec<_> = (0..zip.len()).map(|index| zip.by_index_data(index).ok()?.last_modified()).collect();
    let first = *times.first()?;
    let mut scm = ScmNotes::default();
    for (index, path) in names.iter().enumerate().filter(|(_, path)| ScmNotes::may_be_in(path)).take(NOTES_MAX) {
        scm.see(path, &content(&mut zip, index).unwrap_or_default());
    }
    let dist_info = || names.iter().map(|name| name.split_once('/').filter(|(dir, _)| dir.ends_with(".dist-info")).map(|(_, file)| file));
    let mut in_dist_info = |name: &str| {
        let content = content(&mut zip, dist_info().position(|file| file == Some(name))?)?;
        Some(String::from_utf8_lossy(&content).into_owned())
    };
    let metadata = in_dist_info("METADATA").unwrap_or_default();
    let has_licence = dist_info().flatten().any(setuptools::is_licence);
    Some(Metadata {
        generator: in_dist_info("WHEEL").and_then(|text| fields(&text, "generator").next()),
        repositories: repositories(&metadata),
        setuptools: setuptools::bounds(Traces {
            metadata: &metadata,
            entry_points: in_dist_info("entry_points.txt").as_deref(),
            target: Target::Wheel,
            has_licence,
        }),
        setuptools_hint: setuptools::hint(&metadata),
        names: Names::of_wheel(names.iter().map(String::as_str)),
        uniform_time: first.filter(|_| times.iter().all(|time| *time == first)).and_then(unix_seconds),
        requires_python: requires_python(&metadata),
        compressed: names.iter().filter(|name| Path::new(name).extension().is_some_and(|ending| ending == "gz")).cloned().collect(),
        scm,
    })
}

/// The runtime requirements of a wheel.
#[derive(Debug)]
pub struct WheelNeeds {
    /// The wheel's `Requires-Python` field.
    pub python: Option<String>,
    /// The values of the wheel's `Requires-Dist` fields.
    pub projects: Vec<String>,
}

/// Reads the requirements of a wheel. Returns `None` unless the wheel has exactly one readable `METADATA` file.
pub fn wheel_needs(path: &Path) -> Option<WheelNeeds> {
    let metadata = wheel_metadata(path)?;
    Some(WheelNeeds { python: requires_python(&metadata), projects: fields(&metadata, "requires-dist").collect() })
}

/// Returns the text of a wheel's `METADATA` file, or `None` unless the wheel has exactly one and it is readable.
pub(crate) fn wheel_metadata(path: &Path) -> Option<String> {
    let bytes = fs::read(path).ok()?;
    let (mut zip, names) = open_wheel(&bytes)?;
    let is_metadata = |name: &str| name.split_once('/').is_some_and(|(dir, file)| dir.ends_with(".dist-info") && file == "METADATA");
    let found: Vec<_> = (0..names.len()).filter(|index| is_metadata(&names[*index])).collect();
    let [index] = found[..] else { return None };
    String::from_utf8(content(&mut zip, index)?).ok()
}

fn requires_python(metadata: &str) -> Option<String> {
    fields(metadata, "requires-python").next().filter(|text| text.len() <= 200 && text.is_ascii())
}

type Wheel<'a> = ZipArchive<Cursor<&'a [u8]>>;

/// Opens a wheel and lists the names of its entries. This does not check for manipulated archives, which the comparison detects later.
fn open_wheel(bytes: &[u8]) -> Option<(Wheel<'_>, Vec<String>)> {
    let zip = ZipArchive::new(Cursor::new(bytes)).ok().filter(|zip| zip.len() <= MEMBERS_MAX)?;
    let names = zip.file_names_raw().map(|name| String::from_utf8_lossy(name).into_owned()).collect();
    Some((zip, names))
}

fn content(zip: &mut Wheel<'_>, index: usize) -> Option<Vec<u8>> {
    tarball::content(zip.by_index(index).ok()?, MEMBER_BYTES_MAX).ok()
}

/// Reads the facts of a source distribution from its uncompressed tar.
pub fn sdist_facts(tar: impl Read) -> Option<Metadata> {
    let mut metadata = Metadata::default();
    let mut times = std::collections::BTreeSet::new();

    let (mut has_licence, mut own) = (false, None);
    let walked = tarball::read_entries(tar, ARCHIVE_BYTES_MAX, |entry| {
        if times.len() < 2 {
            times.insert(entry.header().mtime()?);
        }
        let path = entry_name(entry);
        metadata.names.see_in_source_distribution(&path);
        if top_file_name(&path) == Some("PKG-INFO") {
            let text = String::from_utf8_lossy(&tarball::content(entry, MEMBER_BYTES_MAX)?).into_owned();
            metadata.repositories = repositories(&text);
            own = Some(text);
        } else if ScmNotes::may_be_in(&path) {
            metadata.scm.see(&path, &tarball::content(entry, MEMBER_BYTES_MAX)?);
        }
        has_licence |= top_file_name(&path).is_some_and(setuptools::is_licence);
        Ok(ControlFlow::Continue(()))
    });
    walked.ok()?;
    let own = own.unwrap_or_default();
    metadata.requires_python = requires_python(&own);
    // Entry points are not used here, because a source distribution keeps them in a directory whose name differs from tool to tool.
    metadata.setuptools =
        setuptools::bounds(Traces { metadata: &own, entry_points: None, target: Target::SourceDistribution, has_licence });
    metadata.setuptools_hint = setuptools::hint(&own);
    metadata.uniform_time = times.first().filter(|_| times.len() == 1).and_then(|time| i64::try_from(*time).ok());
    Some(metadata)
}

/// Returns every value of the field `name` in the RFC 822 style header of `text`. Field names are case-insensitive.
pub(crate) fn fields<'a>(text: &'a str, name: &'a str) -> impl Iterator<Item = String> + 'a {
    let header = text.lines().take_while(|line| !line.is_empty());
    header.filter_map(move |line| {
        let (key, value) = line.split_once(':')?;
        key.eq_ignore_ascii_case(name).then(|| value.trim().to_owned())
    })
}

/// Returns the repository URLs in a package's metadata: links labelled as source code first, then the home page, then all others.
fn repositories(metadata: &str) -> Vec<String> {
    let mut ranked = Vec::new();
    for url in fields(metadata, "project-url") {
        let Some((label, url)) = url.split_once(',') else { continue };
        let label: String = label.to_lowercase().chars().filter(char::is_ascii_alphanumeric).collect();
        let rank = match label.as_str() {
            label if is_source_label(label) => 0,
            "homepage" | "home" => 1,
            _ => 2,
        };
        ranked.push((rank, url.trim().to_owned()));
    }
    ranked.extend(fields(metadata, "home-page").map(|url| (1, url)));
    ranked.extend(fields(metadata, "download-url").map(|url| (2, url)));
    ranked.sort_by_key(|(rank, _)| *rank);
    let mut seen = std::collections::BTreeSet::new();
    ranked.into_iter().filter_map(|(_, url)| repository(&url)).filter(|url| seen.insert(url.to_lowercase())).collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use std::io::Write as _;

    fn wheel(times: [u16; 2]) -> Vec<u8> {
        let mut writer = zip::ZipWriter::new(Cursor::new(Vec::new()));
        let contents = [
            "Wheel-Version: 1.0\nGenerator: flit 3.10.1\n",
            "Name: demo\nProject-URL: Source, https://github.com/o/demo/\n\nGenerator: no\n",
        ];
        for ((name, year), text) in ["WHEEL", "METADATA"].into_iter().zip(times).zip(contents) {
            let time = zip::DateTime::from_date_and_time(year, 12, 21, 18, 38, 40).unwrap();
            let options = zip::write::SimpleFileOptions::default().last_modified_time(time);
            writer.start_file(format!("demo-1.0.dist-info/{name}"), options).unwrap();
            writer.write_all(text.as_bytes()).unwrap();
        }
        writer.finish().unwrap().into_inner()
    }

    #[test]
    fn a_wheel_names_its_generator_its_repository_and_its_time() {
        let metadata = wheel_facts(&wheel([2024, 2024])).unwrap();
        assert_eq!(metadata.generator.as_deref(), Some("flit 3.10.1"));
        assert_eq!(metadata.repositories, ["https://github.com/o/demo"]);
        assert_eq!(metadata.uniform_time, Some(1_734_806_320));
        assert_eq!(wheel_facts(&wheel([2024, 2023])).unwrap().uniform_time, None);
    }

    #[test]
    fn a_long_name_of_megabytes_ends_the_reading_of_facts() {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::GNULongName);
        header.set_size(3 << 20);
        header.set_cksum();
        let mut builder = tar::Builder::new(flate2::write::GzEncoder::new(tempfile::tempfile().unwrap(), flate2::Compression::fast()));
        builder.append(&header, std::io::repeat(b'a').take(3 << 20)).unwrap();
        let mut file = builder.into_inner().unwrap().finish().unwrap();
        std::io::Seek::rewind(&mut file).unwrap();
        assert_eq!(sdist_facts(GzDecoder::new(file)), None);
    }

    #[test]
    fn a_hole_of_exabytes_ends_the_reading_of_facts() {
        let mut header = tar::Header::new_gnu();
        let fields = header.as_gnu_mut().unwrap();
        let size = [0x80, 0, 0, 0, 0x40, 0, 0, 0, 0, 0, 0, 0];
        (fields.realsize, fields.sparse[0].offset, fields.sparse[0].numbytes) = (size, size, *b"00000000000\0");
        header.set_entry_type(tar::EntryType::GNUSparse);
        header.set_path("demo-1.0/a").unwrap();
        header.set_size(0);
        header.set_cksum();
        let mut builder = tar::Builder::new(Vec::new());
        builder.append(&header, std::io::empty()).unwrap();
        assert_eq!(sdist_facts(builder.into_inner().unwrap().as_slice()), None);
    }

    #[test]
    fn bytes_that_are_no_wheel_are_refused() {
        assert_eq!(wheel_facts(b"PK"), None);
        let whole = wheel([2024, 2024]);
        for cut in 0..whole.len() {
            let _ = wheel_facts(&whole[..cut]);
        }
    }

    #[test]
    fn a_folded_licence_with_blank_lines_does_not_end_the_header() {
        let text = "License: Copyright\n        \n        All rights\nProject-URL: source, https://github.com/o/demo\n\nProject-URL: source, https://github.com/o/no\n";
        assert_eq!(repositories(text), ["https://github.com/o/demo"]);
    }

    #[test]
    fn the_address_labelled_as_source_comes_first() {
        let text = "Home-page: https://example.org\nProject-URL: Documentation, https://github.com/o/docs/wiki\nProject-URL: Source Code, https://github.com/o/real.git\nProject-URL: Funding, https://github.com/sponsors/o\n";
        assert_eq!(repositories(text), ["https://github.com/o/real", "https://github.com/o/docs"]);
        assert_eq!(repository("https://github.com/-upload/x"), None);
        assert_eq!(repository("https://gitlab.attacker.example/o/x"), None);
        assert_eq!(repository("https://gitlab.gnome.org/o/x").as_deref(), Some("https://gitlab.gnome.org/o/x"));
    }

    #[test]
    fn members_of_a_wheel_are_read_within_limits() {
        let sizes = |count_max, bytes_max| -> Vec<_> {
            members_of(&wheel([2024, 2024]), count_max, bytes_max).unwrap().iter().map(|(_, content)| content.len()).collect()
        };
        assert_eq!(sizes(9, 1000), [42, 74]);
        assert_eq!(sizes(1, 1000), [42]);
        assert_eq!(sizes(9, 100), [42]);
    }
}
