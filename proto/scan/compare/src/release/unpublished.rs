//! A local package file that its maintainer wants to check before publishing it.

use std::fs::File;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use quorate_proto::{Digest, FileName, PackageType, Purl, Timestamp};
use quorate_registries::{Download, RegistryError};

use super::ARTIFACT_BYTES_MAX;
use crate::git::{VersionRule, tags};
use crate::tarball::{content, entry_name, read_entries, top_file_name};

/// The maximum number of decompressed bytes to read while searching an archive for its manifest.
const ARCHIVE_BYTES_MAX: u64 = 4 * ARTIFACT_BYTES_MAX;
/// The maximum number of bytes to read from a manifest.
const MANIFEST_BYTES_MAX: u64 = 8 << 20;

/// A local wheel, source distribution, npm tarball or crate that has not been published yet.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Unpublished {
    /// The package URL of the release, built from the name and version in the file's manifest.
    pub package: Purl,
    /// The file name that the registry will use for the file.
    pub file: FileName,
    /// The absolute path of the file.
    pub path: PathBuf,
    /// The SHA-256 of the file.
    pub digest: Digest,
    /// The size of the file in bytes.
    pub size_bytes: u64,
    /// The time at which the file is assumed to have been uploaded.
    pub published_at: Timestamp,
}

/// The package URL and the file name that the registry will give a file, both derived from the file's manifest.
pub(crate) struct Identity {
    pub(crate) package: Purl,
    pub(crate) file: FileName,
}

/// The reason why a local file is not a package that can be published.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UnpublishedError {
    /// The file's name does not have a supported extension.
    #[error("it is not a wheel (.whl), source distribution (.tar.gz), npm tarball (.tgz) or crate (.crate)")]
    Kind,
    /// The file is missing, or is not a valid archive.
    #[error("it cannot be read")]
    Unreadable(#[from] io::Error),
    /// The archive has no manifest with a valid name and version. Holds the manifest's file name, such as `package.json`.
    #[error("it has no {0} with a valid name and version")]
    Manifest(&'static str),
    /// The file's name does not match the name and version in its manifest. Holds the manifest's name and version.
    #[error("its metadata is that of {0}, and its file name must say the same: build it again, and do not rename it")]
    Misnamed(String),
}

impl Unpublished {
    /// Returns the git tag in `all` that a node would choose as this release's tag, if any matches.
    pub fn tag_among<'a>(&self, all: &'a [String]) -> Option<&'a str> {
        let rule = if self.package.kind() == Some(PackageType::Pypi) { VersionRule::Pep440 } else { VersionRule::Semver };
        let names = [self.package.path(), self.package.name().to_owned()];
        tags::matching(all.iter().map(String::as_str), &names, self.package.version()?, rule).first().copied()
    }

    /// Returns whether the file is a release of `package`, ignoring the versions of both.
    pub(crate) fn is_of(&self, package: &Purl) -> bool {
        self.package.without_version() == package.without_version()
    }

    /// Presents the local file as a [`Download`], for code that expects a file from the registry.
    pub(crate) fn download(&self) -> Download {
        Download { path: self.path.clone(), digest: self.digest, size_bytes: self.size_bytes }
    }
}

/// Returns `page`, the registry's response for a package. If that response is "not found" and `empty` is given, returns `empty` instead.
///
/// This lets a maintainer check a first release. Only "not found" is replaced: any other error does not show that the package is new.
pub(crate) fn page_or<T>(page: Result<T, RegistryError>, empty: Option<T>) -> Result<T, RegistryError> {
    match (page, empty) {
        (Err(RegistryError::NotFound { .. }), Some(empty)) => Ok(empty),
        (page, _) => page,
    }
}

/// Reads the file `name` from the top-level directory of a gzipped tar archive, for example `demo-1.0/PKG-INFO`. Returns `None` if the
/// archive has no such file.
pub(crate) fn top_member(path: &Path, name: &str) -> io::Result<Option<String>> {
    let mut found = None;
    read_entries(GzDecoder::new(File::open(path)?), ARCHIVE_BYTES_MAX, |entry| {
        if top_file_name(&entry_name(entry)) != Some(name) {
            return Ok(ControlFlow::Continue(()));
        }
        found = Some(String::from_utf8_lossy(&content(entry, MANIFEST_BYTES_MAX)?).into_owned());
        Ok(ControlFlow::Break(()))
    })?;
    Ok(found)
}
