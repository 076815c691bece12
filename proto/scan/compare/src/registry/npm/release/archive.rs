//! Inspects an npm tarball's gzip header, tar headers, `package.json` and files for clues to how it was packed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::ops::ControlFlow;
use std::path::Path;

use flate2::read::MultiGzDecoder;
use quorate_proto::Digest;
use quorate_registries::cache::digest_of;
pub use quorate_rules::packaging::npm::manifest;
use serde_json::Value;

use crate::git::address::repository;
use crate::tarball::commit_id::commit_in;
use crate::tarball::{content, entry_name, read_entries};

/// The maximum number of decompressed bytes to read from a tarball.
const ARCHIVE_BYTES_MAX: u64 = 512 << 20;
/// The maximum number of bytes to parse from `package.json` or the README.
const MANIFEST_BYTES_MAX: u64 = 4 << 20;
/// The maximum number of links in a README that are checked for repository URLs.
const LINKS_MAX: usize = 1000;
/// The maximum number of files that are recorded for one tarball.
const MEMBERS_MAX: usize = 50_000;
/// The maximum size of a pax global header that is read, in bytes. The one that `git archive` writes has 52 bytes.
const GLOBAL_BYTES_MAX: u64 = 64 << 10;
/// The time that npm writes for every file since version 6: 1985-10-26T08:15:00Z.
const NPM_TIME: u64 = 499_162_500;
/// The time that yarn writes for every file since version 2: 1984-06-22T21:50:00Z.
const YARN_TIME: u64 = 456_789_000;

/// The facts that were read from a published tarball.
#[derive(Clone, Debug, Default, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Archive {
    /// The gzip header.
    pub gzip: GzipHeader,
    /// Whether all files have the fixed time that npm writes.
    pub has_npm_times: bool,
    /// Whether all files have the fixed time that yarn 2 and later write.
    pub has_yarn_times: bool,
    /// Whether the tarball has a separate entry for its top-level directory, which yarn 1 writes.
    pub has_top_entry: bool,
    /// The parsed `package.json`, or null if the tarball has no valid one.
    pub manifest: Value,
    /// The bytes of `package.json`.
    pub manifest_text: Vec<u8>,
    /// The repositories that the README links to, in order of appearance.
    pub linked: Vec<String>,
    /// The files, by their paths in the package.
    pub members: BTreeMap<String, Member>,
    /// Whether any file in the tarball is executable.
    pub has_executables: bool,
    /// The name of the top-level directory. npm names it `package`.
    pub top: String,
    /// The commit hash from the pax global header, which is present if `git archive` created the tarball.
    pub commit: Option<String>,
}

/// Fields of a gzip header that differ between compressors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GzipHeader {
    /// The compression level in the header's `XFL` byte: 2 for the strongest compression, 4 for the fastest, and 0 for any other.
    pub extra_flags: u8,
    /// The operating system: 3 is Unix, 19 is Darwin, 255 is unknown.
    pub system: u8,
}

/// A file in a tarball.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member {
    /// The file's size in bytes.
    pub size_bytes: u64,
    /// The SHA-256 of the file's content.
    pub digest: Digest,
}

impl GzipHeader {
    /// Returns whether the tarball was compressed at level 9, which npm uses since version 7, instead of at zlib's default level.
    pub fn is_strongest(self) -> bool {
        self.extra_flags == 2
    }

    /// Returns whether the header names an operating system other than Unix or "unknown", which means that it was not written on Linux.
    pub fn is_foreign(self) -> bool {
        !matches!(self.system, 3 | 255)
    }
}

/// Reads the facts from the gzipped tarball at `path`.
pub fn read_archive(path: &Path) -> io::Result<Archive> {
    let mut header = [0; 10];
    File::open(path)?.read_exact(&mut header)?;
    let gzip = GzipHeader { extra_flags: header[8], system: header[9] };
    Ok(Archive { gzip, ..read_members(MultiGzDecoder::new(File::open(path)?))? })
}

/// Reads the facts from an already decompressed tar stream. The `gzip` field of the result keeps its default value.
pub fn read_members(tar: impl Read) -> io::Result<Archive> {
    let mut members = BTreeMap::new();
    let archive = read_files(tar, &mut |path, content| {
        let (digest, size_bytes) = digest_of(content)?;
        members.insert(path.to_owned(), Member { size_bytes, digest });
        Ok(())
    })?;
    Ok(Archive { members, ..archive })
}

/// Works like [`read_archive`], but leaves `gzip` and `members` empty, because hashing the files takes most of the time.
pub(crate) fn read_description(path: &Path) -> io::Result<Archive> {
    read_files(MultiGzDecoder::new(File::open(path)?), &mut |_, _| Ok(()))
}

/// Reads all facts except `gzip` and `members`, and passes each file to `visit`.
fn read_files(tar: impl Read, visit: &mut dyn FnMut(&str, &mut dyn Read) -> io::Result<()>) -> io::Result<Archive> {
    let mut archive = Archive::default();
    let mut paths = BTreeSet::new();
    let mut times = BTreeSet::new();
    read_entries(tar, ARCHIVE_BYTES_MAX, |entry| {
        if entry.header().entry_type().is_pax_global_extensions() && entry.size() <= GLOBAL_BYTES_MAX {
            let commit = commit_in(&content(entry, GLOBAL_BYTES_MAX)?);
            archive.commit = archive.commit.take().or(commit);
            return Ok(ControlFlow::Continue(()));
        }
        // Collect at most two distinct modification times, because two already prove that the files do not all have npm's or yarn's fixed
        // time.
        if times.len() < 2 {
            times.insert(entry.header().mtime().unwrap_or_default());
        }
        let name = entry_name(entry);
        archive.has_top_entry |= name == "package";
        // Strip the top-level directory whatever its name is: npm names it `package`, but other tools use other names.
        let inside = name.split_once('/').map(|(_, inside)| inside).filter(|inside| !inside.is_empty() && !inside.ends_with('/'));
        if let Some((top, _)) = name.split_once('/').filter(|_| archive.top.is_empty()) {
            top.clone_into(&mut archive.top);
        }
        if let Some(inside) = inside.filter(|_| entry.header().entry_type().is_file() && paths.len() < MEMBERS_MAX) {
            let mut text = Vec::new();
            if inside == "package.json" {
                text = content(&mut *entry, MANIFEST_BYTES_MAX)?;
                archive.manifest = manifest(&text);
                archive.manifest_text.clone_from(&text);
            } else if inside.eq_ignore_ascii_case("readme.md") {
                text = content(&mut *entry, MANIFEST_BYTES_MAX)?;
                archive.linked = linked(&String::from_utf8_lossy(&text));
            }
            archive.has_executables |= entry.header().mode().is_ok_and(|mode| mode & 0o111 != 0);
            visit(inside, &mut text.as_slice().chain(entry))?;
            paths.insert(inside.to_owned());
        }
        Ok(ControlFlow::Continue(()))
    })?;
    archive.has_npm_times = times.len() == 1 && times.contains(&NPM_TIME);
    archive.has_yarn_times = times.len() == 1 && times.contains(&YARN_TIME);
    Ok(archive)
}

/// Returns the repositories that `text` links to, without duplicates.
fn linked(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for (at, _) in text.match_indices("https://").take(LINKS_MAX) {
        let address = text[at..].split(|c: char| c.is_whitespace() || "()<>[]\"'`,;".contains(c)).next();
        found.extend(address.and_then(repository).filter(|address| !found.contains(address)));
    }
    found
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use flate2::{Compression, GzBuilder};

    fn tarball(mtime: u64, files: &[(&str, &str)]) -> Vec<u8> {
        let encoder = GzBuilder::new().operating_system(255).write(Vec::new(), Compression::best());
        let mut builder = tar::Builder::new(encoder);
        for (name, text) in files {
            let mut header = tar::Header::new_ustar();
            header.set_size(text.len() as u64);
            header.set_mtime(mtime);
            header.set_mode(0o644);
            builder.append_data(&mut header, name, text.as_bytes()).unwrap();
        }
        builder.into_inner().unwrap().finish().unwrap()
    }

    fn read(bytes: &[u8]) -> io::Result<Archive> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        let archive = read_archive(file.path());
        let described = archive.as_ref().map(|full| Archive { gzip: GzipHeader::default(), members: BTreeMap::new(), ..full.clone() });
        assert_eq!(read_description(file.path()).ok(), described.ok());
        archive
    }

    #[test]
    fn a_tarball_shows_its_compressor_its_manifest_and_its_files() {
        let files = [("package/package.json", "\u{feff}{\"name\":\"demo\",\"scripts\":{\"prepare\":\"x\"}}"), ("package/lib/a.js", "1")];
        let archive = read(&tarball(NPM_TIME, &files)).unwrap();
        assert!(archive.gzip.is_strongest() && !archive.gzip.is_foreign() && archive.has_npm_times);
        assert_eq!(archive.manifest["scripts"]["prepare"], "x");
        assert_eq!(archive.members.keys().collect::<Vec<_>>(), ["lib/a.js", "package.json"]);
        assert!(!read(&tarball(5, &files)).unwrap().has_npm_times);
    }

    #[test]
    fn links_in_a_readme_name_repositories_once() {
        let text =
            "[a](https://github.com/o/a/blob/main/LICENSE) <https://github.com/o/b> https://example.org/o/c \"https://github.com/o/a\"";
        let archive = read(&tarball(1, &[("package/README.md", text)])).unwrap();
        assert_eq!(archive.linked, ["https://github.com/o/a", "https://github.com/o/b"]);
    }

    #[test]
    fn the_header_of_git_archive_names_the_commit() {
        let read = |comment: &str| {
            let mut builder = tar::Builder::new(Vec::new());
            let record = format!("{} comment={comment}\n", comment.len() + 12);
            let mut header = tar::Header::new_ustar();
            header.set_entry_type(tar::EntryType::XGlobalHeader);
            header.set_size(record.len() as u64);
            builder.append_data(&mut header, "pax_global_header", record.as_bytes()).unwrap();
            let mut header = tar::Header::new_ustar();
            header.set_size(2);
            builder.append_data(&mut header, "demo-1.0.0/package.json", "{}".as_bytes()).unwrap();
            let archive = read_members(builder.into_inner().unwrap().as_slice()).unwrap();
            assert_eq!((archive.top.as_str(), archive.members.len()), ("demo-1.0.0", 1));
            archive.commit
        };
        let commit = "1c71c6ae3a27794e54d3cf0e1c97c25222237706";
        assert_eq!(read(commit).as_deref(), Some(commit));
        assert_eq!(read(&"x".repeat(40)), None);
    }

    #[test]
    fn a_truncated_tarball_does_not_panic() {
        let whole = tarball(1, &[("package/package.json", "{}"), ("package/a", "text")]);
        for cut in 0..whole.len() {
            let read = read(&whole[..cut]);
            assert!(cut > whole.len() / 2 || read.is_err(), "{cut}");
        }
    }

    #[test]
    fn a_large_file_outside_of_the_folder_hides_nothing() {
        let large = "x".repeat(3 << 20);
        let archive = read(&tarball(1, &[("readme", &large), ("package/package.json", "{\"name\":\"demo\"}")])).unwrap();
        assert_eq!(archive.manifest["name"], "demo");
    }

    #[test]
    fn a_hole_of_exabytes_is_refused_before_it_is_read_through() {
        let mut header = tar::Header::new_gnu();
        let fields = header.as_gnu_mut().unwrap();
        let size = [0x80, 0, 0, 0, 0x40, 0, 0, 0, 0, 0, 0, 0];
        (fields.realsize, fields.sparse[0].offset, fields.sparse[0].numbytes) = (size, size, *b"00000000000\0");
        header.set_entry_type(tar::EntryType::GNUSparse);
        header.set_path("package/a").unwrap();
        header.set_size(0);
        header.set_cksum();
        let mut builder = tar::Builder::new(Vec::new());
        builder.append(&header, io::empty()).unwrap();
        assert!(read_members(builder.into_inner().unwrap().as_slice()).is_err());
    }

    #[test]
    fn a_manifest_that_is_not_an_object_is_ignored() {
        for text in ["", "[]", "7", "{", "\"x\""] {
            assert!(manifest(text.as_bytes()).is_null(), "{text}");
        }
    }
}
