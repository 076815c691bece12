//! A file that its maintainer is about to publish.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use flate2::read::GzDecoder;
use quorate_proto::PackageType;
use quorate_proto::{Digest, FileName, Purl, Timestamp};
use quorate_registries::cache::digest_of_file;
use quorate_registries::{Download, RegistryError};

use super::ARTIFACT_BYTES_MAX;
use crate::git::{VersionRule, tags};
use crate::registry::cargo::CrateRegistry;
use crate::registry::npm::NpmRegistry;
use crate::registry::pypi::PypiIndex;
use crate::tarball::meter::Meter;
use crate::tarball::{entry_name, top_file_name};

/// Most unpacked bytes to search for a manifest.
const ARCHIVE_BYTES_MAX: u64 = 4 * ARTIFACT_BYTES_MAX;
/// Most bytes to read of a manifest.
const MANIFEST_BYTES_MAX: u64 = 8 << 20;

/// A wheel, source distribution, npm tarball or crate on this machine.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Unpublished {
    /// The release that its manifest names.
    pub package: Purl,
    /// The name that a registry gives it.
    pub file: FileName,
    /// Its absolute path.
    pub path: PathBuf,
    /// SHA-256 of its bytes.
    pub digest: Digest,
    /// Its size.
    pub size_bytes: u64,
    /// The time that counts as that of its upload.
    pub published_at: Timestamp,
}

/// What a file says about itself.
pub(crate) struct Identity {
    pub(crate) package: Purl,
    pub(crate) file: FileName,
}

/// Why a file cannot be published.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UnpublishedError {
    /// Its name has none of the known endings.
    #[error("it is not a wheel (.whl), source distribution (.tar.gz), npm tarball (.tgz) or crate (.crate)")]
    Kind,
    /// It is missing, or is not a valid archive.
    #[error("it cannot be read")]
    Unreadable(#[from] io::Error),
    /// It lacks the manifest of its kind.
    #[error("it has no {0} with a valid name and version")]
    Manifest(&'static str),
    /// Its name is not that of the release in its manifest.
    #[error("its metadata is that of {0}, and its file name must say the same: build it again, and do not rename it")]
    Misnamed(String),
}

impl Unpublished {
    /// Reads which release a file is. It counts as uploaded now.
    pub fn read(path: &Path) -> Result<Self, UnpublishedError> {
        let identify = match path.extension().and_then(|ending| ending.to_str()) {
            Some("whl" | "gz") => PypiIndex::identify,
            Some("tgz") => NpmRegistry::identify,
            Some("crate") => CrateRegistry::identify,
            _ => return Err(UnpublishedError::Kind),
        };
        let (digest, size_bytes) = digest_of_file(path)?;
        let Identity { package, file } = identify(path)?;
        Ok(Self { package, file, path: std::path::absolute(path)?, digest, size_bytes, published_at: SystemTime::now().into() })
    }

    /// The tag among these that a node takes for the release's.
    pub fn tag_among<'a>(&self, all: &'a [String]) -> Option<&'a str> {
        let rule = if self.package.kind() == Some(PackageType::Pypi) { VersionRule::Pep440 } else { VersionRule::Semver };
        let names = [self.package.path(), self.package.name().to_owned()];
        tags::matching(all.iter().map(String::as_str), &names, self.package.version()?, rule).first().copied()
    }

    /// Whether the file belongs to this package, in any version.
    pub(crate) fn is_of(&self, package: &Purl) -> bool {
        self.package.without_version() == package.without_version()
    }

    /// The file in the place of a download.
    pub(crate) fn download(&self) -> Download {
        Download { path: self.path.clone(), digest: self.digest, size_bytes: self.size_bytes }
    }
}

/// The registry's page of a package, or the `empty` one that a first upload makes. Only "not found" means that there is no page.
pub(crate) fn page_or<T>(page: Result<T, RegistryError>, empty: Option<T>) -> Result<T, RegistryError> {
    match (page, empty) {
        (Err(RegistryError::NotFound { .. }), Some(empty)) => Ok(empty),
        (page, _) => page,
    }
}

/// Reads the member `name` of the top folder in a compressed tar.
pub(crate) fn top_member(path: &Path, name: &str) -> io::Result<Option<String>> {
    let (reader, meter) = Meter::before(GzDecoder::new(File::open(path)?).take(ARCHIVE_BYTES_MAX), ARCHIVE_BYTES_MAX);
    let mut archive = tar::Archive::new(reader);
    let mut entries = archive.entries()?;
    loop {
        meter.headers();
        let Some(mut entry) = entries.next().transpose()? else { return Ok(None) };
        meter.content(entry.size())?;
        if top_file_name(&entry_name(&entry)) == Some(name) {
            let mut bytes = Vec::new();
            entry.take(MANIFEST_BYTES_MAX).read_to_end(&mut bytes)?;
            return Ok(Some(String::from_utf8_lossy(&bytes).into_owned()));
        }
        io::copy(&mut entry, &mut io::sink())?;
    }
}
