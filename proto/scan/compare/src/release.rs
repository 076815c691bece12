//! A published file of a release, together with the facts that it reveals about how it was built.
//!
//! A rebuild uses these facts only as hints for choosing the toolchain. They do not have to be trusted, because the rebuilt file is
//! compared with the published file in the end.

pub mod unpublished;

use std::path::PathBuf;

use quorate_proto::order::way::BuildOverrides;
use quorate_proto::result::RegistryView;
use quorate_proto::{Digest, FileName, Purl};

use crate::definition::Settings;

/// The maximum size of a published file that a node rebuilds, in bytes.
pub const ARTIFACT_BYTES_MAX: u64 = 256 << 20;

/// The package URL qualifier that selects one file of a release.
const FILE_NAME: &str = "file_name";

/// A release whose published file has been downloaded. `F` holds the ecosystem-specific facts.
#[derive(Clone, Debug)]
pub struct Release<F> {
    /// The package URL of the release.
    pub package: Purl,
    /// The published file's name.
    pub file: FileName,
    /// The SHA-256 of the published file.
    pub digest: Digest,
    /// The local path of the downloaded file.
    pub path: PathBuf,
    /// The file's URL, size, checksum and publication time, as the registry reported them.
    pub registry: RegistryView,
    /// Values to use instead of the build settings that the node would infer. They come from a reviewed build definition file or from a
    /// rebuild request, and are usually empty.
    pub settings: Settings,
    /// The changes to the default build that a rebuild request asks for, if any.
    pub way: BuildOverrides,
    /// The facts read from the published file and from the registry's metadata.
    pub facts: F,
}

/// The reason why a package URL does not resolve to a file in the registry.
#[derive(Debug, thiserror::Error)]
pub enum ChoiceError {
    /// The package URL has no valid project name.
    #[error("{0} does not name a valid project")]
    NoProject(Box<Purl>),
    /// The package URL has no valid version.
    #[error("{0} has no valid version: add one, such as `@1.0.0`, or `@v1.0.0` for Go")]
    NoVersion(Box<Purl>),
    /// The package URL's `file_name` qualifier is not a valid file name.
    #[error("the qualifier `file_name` of {package} is not a valid file name")]
    InvalidFile {
        /// The package URL that was requested.
        package: Box<Purl>,
    },
    /// The package URL's `file_name` qualifier conflicts with a file name that was given separately.
    #[error("the qualifier `file_name` of {package} names another file than {wanted}: leave one of them out")]
    TwoFiles {
        /// The package URL that was requested.
        package: Box<Purl>,
        /// The file name that was given separately.
        wanted: FileName,
    },
    /// The index lists no file of this version.
    #[error("{package} has no files on {index}")]
    UnknownVersion {
        /// The package URL that was requested.
        package: Box<Purl>,
        /// The URL of the registry that was queried.
        index: String,
    },
    /// The index lists this version but not this file.
    #[error("{package} has no file {file}; it has: {known}")]
    UnknownFile {
        /// The package URL that was requested.
        package: Box<Purl>,
        /// The requested file.
        file: FileName,
        /// The names of the files that this version has, separated by commas.
        known: String,
    },
}

/// Returns the package URL of `version` of the same package as `own`, in the same registry. Returns `None` if that URL is invalid.
pub fn release_of(own: &Purl, version: &str) -> Option<Purl> {
    let package = Purl::of(own.package_type(), &own.path(), Some(version)).ok()?;
    Some(own.qualifier("repository_url").into_iter().fold(package, Purl::in_repository))
}

impl<F> Release<F> {
    /// Returns a copy of this release with its facts replaced by `facts`.
    pub fn with_facts<G>(&self, facts: G) -> Release<G> {
        Release {
            package: self.package.clone(),
            file: self.file.clone(),
            digest: self.digest,
            path: self.path.clone(),
            registry: self.registry.clone(),
            settings: self.settings.clone(),
            way: self.way.clone(),
            facts,
        }
    }
}

/// Splits the `file_name` qualifier off a package URL, and returns the remaining URL and the selected file.
///
/// `wanted` is a file name that was given separately, and it is an error if the qualifier names a different file. The qualifier is removed
/// because the attestations of different nodes only count towards the same quorum if they have identical package URLs.
pub fn chosen_file(package: &Purl, wanted: Option<FileName>) -> Result<(Purl, Option<FileName>), ChoiceError> {
    let Some(text) = package.qualifier(FILE_NAME) else { return Ok((package.clone(), wanted)) };
    let chosen: FileName = text.parse().map_err(|_| ChoiceError::InvalidFile { package: Box::new(package.clone()) })?;
    if let Some(wanted) = wanted.filter(|wanted| *wanted != chosen) {
        return Err(ChoiceError::TwoFiles { package: Box::new(package.clone()), wanted });
    }
    Ok((package.clone().without_qualifier(FILE_NAME), Some(chosen)))
}
