//! Packs a tarball or wheel for which the repository has no recipe, from contents that are all accounted for.
//!
//! The published file gives only names and executable bits. The usual comparison then shows whatever else it has: links,
//! names that occur twice, or bytes outside of its members.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Cursor, Write as _};
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_inspect::tarball;
use zip::write::SimpleFileOptions;

/// The contents by the names of their members.
pub type Contents = BTreeMap<String, Vec<u8>>;

/// Packs a wheel like the one at `published`.
pub fn wheel(published: &Path, contents: &Contents) -> io::Result<Vec<u8>> {
    let mut original = zip::ZipArchive::new(File::open(published)?)?;
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in contents {
        let is_program = original.by_name(name).is_ok_and(|member| member.unix_mode().is_some_and(is_executable));
        zip.start_file(name.as_str(), SimpleFileOptions::DEFAULT.unix_permissions(mode(is_program)))?;
        zip.write_all(content)?;
    }
    Ok(zip.finish()?.into_inner())
}

/// Packs a tarball like the one at `published`.
pub fn tarball(published: &Path, contents: &Contents) -> io::Result<Vec<u8>> {
    let mut programs = BTreeSet::new();
    let walked = tarball::walk(published, "published.tgz", |entry| {
        programs.extend(entry.header().mode().is_ok_and(is_executable).then(|| entry.path_bytes().into_owned()));
        Ok(())
    });
    walked.map_err(io::Error::other)?;
    let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (name, content) in contents {
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        header.set_mode(mode(programs.contains(name.as_bytes())));
        tar.append_data(&mut header, name, content.as_slice())?;
    }
    tar.into_inner()?.finish()
}

fn is_executable(mode: u32) -> bool {
    mode & 0o111 != 0
}

fn mode(is_program: bool) -> u32 {
    if is_program { 0o755 } else { 0o644 }
}
