//! Finds the published files into which a build or a release tool may have written the version or the date.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use memchr::memmem;
use quorate_registries::npm::packument::word;

use super::Project;

/// The maximum number of such files, and the size of the largest one.
const FILES_MAX: usize = 256;
const FILE_BYTES_MAX: u64 = 32 << 20;
/// The maximum number of unpacked bytes that are searched.
const SEARCHED_BYTES_MAX: u64 = 512 << 20;

/// Returns the manifest's placeholder for the version, if it is distinctive enough to be searched for, as `0.0.0-development` is.
pub(crate) fn placeholder(project: &Project) -> Option<&str> {
    let is_plain = |text: &&str| text.chars().all(|letter| letter.is_ascii_alphanumeric() || ".-".contains(letter));
    word(&project.manifest["version"]).filter(|text| project.is_placeholder && text.starts_with("0.0.0-")).filter(is_plain)
}

/// Returns the files of the `tarball` that contain the `stamp`, and not the `placeholder` for it.
pub(super) fn files(tarball: &Path, placeholder: Option<&str>, stamp: &str) -> io::Result<Vec<String>> {
    let mut archive = tar::Archive::new(MultiGzDecoder::new(File::open(tarball)?).take(SEARCHED_BYTES_MAX));
    let mut names = Vec::new();
    for entry in archive.entries()? {
        let (entry, mut content) = (entry?, Vec::new());
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        entry.take(FILE_BYTES_MAX).read_to_end(&mut content)?;
        let has = |text: &str| memmem::find(&content, text.as_bytes()).is_some();
        let name = path.split_once('/').map(|(_, name)| name).filter(|name| *name != "package.json");
        names.extend(name.filter(|_| names.len() < FILES_MAX && has(stamp) && !placeholder.is_some_and(has)).map(str::to_owned));
    }
    Ok(names)
}
