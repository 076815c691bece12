//! One published file of a release, and what it tells about its build.
//!
//! The published bytes only help to choose the toolchain. They may lie, because the rebuilt file is compared in the end.

pub mod unpublished;

use std::path::PathBuf;

use quorate_proto::order::way::BuildOverrides;
use quorate_proto::result::RegistryView;
use quorate_proto::{Digest, FileName, Purl};

use crate::definition::Settings;

/// Largest published file that the node rebuilds, in bytes.
pub const ARTIFACT_BYTES_MAX: u64 = 256 << 20;

/// The qualifier that chooses one file of a release.
const FILE_NAME: &str = "file_name";

/// A release whose published file is on this machine.
#[derive(Clone, Debug)]
pub struct Release<F> {
    /// The release.
    pub package: Purl,
    /// The published file's name.
    pub file: FileName,
    /// SHA-256 of the published bytes.
    pub digest: Digest,
    /// The path of the published bytes.
    pub path: PathBuf,
    /// The registry's entry, as the node saw it.
    pub registry: RegistryView,
    /// Values from a reviewed definition or an order. Usually empty.
    pub settings: Settings,
    /// How the build differs from the usual one, if somebody ordered that.
    pub way: BuildOverrides,
    /// Facts from the published bytes and the registry's page.
    pub facts: F,
}

/// Why the registry has no file for a package URL.
#[derive(Debug, thiserror::Error)]
pub enum ChoiceError {
    /// The package URL has no valid project name.
    #[error("{0} does not name a valid project")]
    NoProject(Box<Purl>),
    /// The package URL has no valid version.
    #[error("{0} has no valid version: add one, such as `@1.0.0`, or `@v1.0.0` for Go")]
    NoVersion(Box<Purl>),
    /// The package URL chooses a file by a text that is not a file name.
    #[error("the qualifier `file_name` of {package} is not a valid file name")]
    InvalidFile {
        /// The release.
        package: Box<Purl>,
    },
    /// The package URL and the request name different files.
    #[error("the qualifier `file_name` of {package} names another file than {wanted}: leave one of them out")]
    TwoFiles {
        /// The release.
        package: Box<Purl>,
        /// The file that was asked for besides.
        wanted: FileName,
    },
    /// The index lists no file of this version.
    #[error("{package} has no files on {index}")]
    UnknownVersion {
        /// The release.
        package: Box<Purl>,
        /// The registry that was asked.
        index: String,
    },
    /// The index lists this version but not this file.
    #[error("{package} has no file {file}; it has: {known}")]
    UnknownFile {
        /// The release.
        package: Box<Purl>,
        /// The requested file.
        file: FileName,
        /// The files of this version.
        known: String,
    },
}

/// Another release of the same package in the same registry.
pub fn release_of(own: &Purl, version: &str) -> Option<Purl> {
    let package = Purl::of(own.package_type(), &own.path(), Some(version)).ok()?;
    Some(own.qualifier("repository_url").into_iter().fold(package, Purl::in_repository))
}

impl<F> Release<F> {
    /// The same release with other facts.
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

/// Moves the qualifier `file_name` of a package URL into the choice of a file. `wanted` is a file that was asked for in another way.
///
/// The qualifier is removed, because attestations only count together if they name the release in the same way.
pub fn chosen_file(package: &Purl, wanted: Option<FileName>) -> Result<(Purl, Option<FileName>), ChoiceError> {
    let Some(text) = package.qualifier(FILE_NAME) else { return Ok((package.clone(), wanted)) };
    let chosen: FileName = text.parse().map_err(|_| ChoiceError::InvalidFile { package: Box::new(package.clone()) })?;
    if let Some(wanted) = wanted.filter(|wanted| *wanted != chosen) {
        return Err(ChoiceError::TwoFiles { package: Box::new(package.clone()), wanted });
    }
    Ok((package.clone().without_qualifier(FILE_NAME), Some(chosen)))
}
