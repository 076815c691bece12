//! Unpacks a conda package, and writes the folder in which it will be used into the files that name their own place.
//!
//! Runs nothing of the package: its link scripts are ignored.

use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use memchr::memmem;
use quorate_inspect::tarball::meter::Meter;
use quorate_inspect::tarball::{ENTRIES_MAX, UNPACKED_BYTES_MAX};
use rattler_conda_types::package::{FileMode, PathsJson};

use super::choice::Product;

/// The window of zstd's highest level.
const WINDOW_BYTES_MAX: u64 = 128 << 20;
/// The list of a package's files, which says which of them name their own place.
const PATHS: &str = "info/paths.json";
const PATHS_BYTES_MAX: u64 = 64 << 20;

/// Where a package is unpacked.
pub(super) struct Place {
    /// The folder to fill.
    pub(super) now: PathBuf,
    /// The path that this folder will have.
    pub(super) later: PathBuf,
}

/// Unpacks zstd with limited memory.
pub(super) fn zstd(packed: impl Read) -> io::Result<impl Read> {
    ruzstd::decoding::StreamingDecoder::new_with_max_window_size(BufReader::new(packed), WINDOW_BYTES_MAX).map_err(io::Error::other)
}

/// Unpacks the files that `product` needs. The ending of `name` tells the format.
pub(super) fn unpack(archive: &Path, name: &str, product: Product, place: &Place) -> io::Result<()> {
    let file = File::open(archive)?;
    let mut paths = Vec::new();
    if name.ends_with(".tar.bz2") {
        unpack_tar(&mut bzip2::read::MultiBzDecoder::new(file), product, &place.now, &mut paths)?;
    } else {
        let mut zip = zip::ZipArchive::new(BufReader::new(file))?;
        for index in 0..zip.len() {
            let member = zip.by_index(index)?;
            if member.name_raw().ends_with(b".tar.zst") {
                unpack_tar(&mut zstd(member)?, product, &place.now, &mut paths)?;
            }
        }
    }
    if paths.is_empty() { Ok(()) } else { relocate(&serde_json::from_slice(&paths)?, place) }
}

/// Puts the content of [`PATHS`] into `paths`.
fn unpack_tar(tar: &mut dyn Read, product: Product, into: &Path, paths: &mut Vec<u8>) -> io::Result<()> {
    let (reader, meter) = Meter::before(tar, UNPACKED_BYTES_MAX);
    let mut archive = tar::Archive::new(reader);
    let mut entries = archive.entries()?;
    for _ in 0..ENTRIES_MAX {
        meter.headers();
        let Some(mut entry) = entries.next().transpose()? else { return Ok(()) };
        meter.content(entry.size())?;
        let path = entry.path()?.into_owned();
        if path == Path::new(PATHS) && product.only_file().is_none() {
            entry.by_ref().take(PATHS_BYTES_MAX).read_to_end(paths)?;
        } else if product.needs(&path) && !entry.header().entry_type().is_dir() && !entry.unpack_in(into)? {
            return Err(io::Error::other(format!("the path {} leads out of the package", path.display())));
        }
        if product.only_file() == Some(&path) {
            return Ok(());
        }
        io::copy(&mut entry, &mut io::sink())?;
    }
    Err(io::Error::other(format!("the package has more than {ENTRIES_MAX} files")))
}

fn relocate(paths: &PathsJson, place: &Place) -> io::Result<()> {
    let root = place.now.canonicalize()?;
    for entry in &paths.paths {
        let Some(marked) = entry.prefix_placeholder.as_ref().filter(|marked| !marked.placeholder.is_empty()) else { continue };
        let path = root.join(&entry.relative_path);
        // A file may have been left out. No link is followed.
        if !path.starts_with(&root) || !path.canonicalize().is_ok_and(|real| real == path && real.is_file()) {
            continue;
        }
        let modified = path.metadata()?.modified()?;
        let (old, new) = (marked.placeholder.as_bytes(), place.later.as_os_str().as_bytes());
        let content = match marked.file_mode {
            FileMode::Text => replaced(&fs::read(&path)?, old, new),
            FileMode::Binary => replaced_in_place(fs::read(&path)?, old, new)?,
        };
        // The file may be read-only, or share its content with another name.
        let permissions = path.metadata()?.permissions();
        fs::remove_file(&path)?;
        fs::write(&path, content)?;
        File::open(&path)?.set_modified(modified)?;
        fs::set_permissions(&path, permissions)?;
    }
    Ok(())
}

fn replaced(content: &[u8], old: &[u8], new: &[u8]) -> Vec<u8> {
    let (mut result, mut done) = (Vec::with_capacity(content.len()), 0);
    for at in memmem::find_iter(content, old) {
        result.extend_from_slice(&content[done..at]);
        result.extend_from_slice(new);
        done = at + old.len();
    }
    result.extend_from_slice(&content[done..]);
    result
}

/// Keeps every offset of a program: each changed C string is filled up with zeros.
fn replaced_in_place(mut content: Vec<u8>, old: &[u8], new: &[u8]) -> io::Result<Vec<u8>> {
    if new.len() > old.len() {
        return Err(io::Error::other(format!(
            "the toolchain's folder has a path of more than {} bytes: use a shorter cache path",
            old.len()
        )));
    }
    let mut done = 0;
    while let Some(start) = memmem::find(&content[done..], old).map(|at| done + at) {
        done = memchr::memchr(0, &content[start + old.len()..]).map_or(content.len(), |at| start + old.len() + at);
        let mut text = replaced(&content[start..done], old, new);
        text.resize(done - start, 0);
        content[start..done].copy_from_slice(&text);
    }
    Ok(content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_keeps_its_offsets_when_its_folder_is_replaced() {
        let program = || b"x\0/long/a:/long/b\0y/long".to_vec();
        assert_eq!(replaced_in_place(program(), b"/long", b"/c").ok(), Some(b"x\0/c/a:/c/b\0\0\0\0\0\0\0y/c\0\0\0".to_vec()));
        assert!(replaced_in_place(program(), b"/long", b"/longer").is_err());
    }
}
