//! Types for the commits and archives that a release may have been built from. A search returns the most trustworthy first.
//!
//! A source can come from three places, called tiers: the project's repository, a signed Debian source archive, and the published source
//! distribution. The next tier is tried only if the earlier tiers did not reproduce the file.
//!
//! Cheap checks (right package, right version) come before any build. The rebuild attestation records *how* the source was found.

pub mod miss;

use std::path::PathBuf;

use quorate_proto::result::{FoundBy, Source, SourceKind};
use quorate_proto::{Digest, FileName};
use quorate_registries::RegistryError;

use crate::repository::{GitError, Repository};
use crate::tarball::{self, UnpackError};

/// The maximum size of a source archive, in bytes.
pub const SOURCE_BYTES_MAX: u64 = 512 << 20;

/// A place to look for a release's source. The variants are ordered from most to least trustworthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceTier {
    /// A commit of the project's repository.
    Git,
    /// A Debian source archive.
    Debian,
    /// A source that the registry publishes beside the artifact: a source distribution or a signed source package.
    Index,
}

/// The former name of [`SourceTier`].
pub use SourceTier as Rung;

impl SourceTier {
    /// Returns a short name to show to users.
    pub fn name(self) -> &'static str {
        match self {
            Self::Git => "git",
            Self::Debian => "Debian source archive",
            Self::Index => "published source",
        }
    }
}

/// A commit or archive that a release may have been built from.
#[derive(Clone, Debug)]
pub struct Candidate {
    /// The description of the source that is recorded in a rebuild attestation.
    pub source: Source,
    /// Where the source's files are on this machine.
    pub material: Material,
    /// The time of the commit or archive in Unix seconds, if it is known.
    pub time: Option<i64>,
    /// The URL that the source was actually fetched from, such as a mirror, if it differs from the URL in `source`.
    pub fetched_from: Option<String>,
    /// The package's directory within the source, if the search found it. An empty path means the root directory.
    pub directory: Option<PathBuf>,
    /// Parts that the source references but does not contain.
    pub lacks: Vec<Lack>,
}

impl Candidate {
    /// Describes a downloaded source, which is identified by its digest instead of by a commit.
    pub fn downloaded(kind: SourceKind, uri: String, digest: Digest, found_by: FoundBy, material: Material) -> Self {
        let digest = Some(digest);
        let source = Source {
            kind,
            uri,
            commit: None,
            tree: None,
            reference: None,
            directory: None,
            digest,
            found_by,
            evidence: None,
            signature: None,
        };
        Self { source, material, time: None, fetched_from: None, directory: None, lacks: Vec::new() }
    }

    /// Returns whether only one directory of the commit was fetched, as for an `@types` package.
    pub(crate) fn is_one_folder(&self) -> bool {
        matches!(&self.material, Material::Commit { repository, .. } if repository.folder().is_some())
    }
}

/// A part that a source references but does not contain.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Lack {
    /// The submodule at this path is missing. Its files are in another repository.
    #[error("submodule {0} is missing")]
    Submodule(String),
    /// The content of the file at this path is missing, because it is stored in Git LFS.
    #[error("large-file content of {0} is missing")]
    LargeFile(String),
    /// The repository lists a file at this path, but does not have its content.
    #[error("the repository lacks the content of {0}")]
    Content(String),
}

impl Lack {
    /// Prefixes the path of the missing part with the directory `path`. For example, `a.bin` below `vendor` becomes `vendor/a.bin`.
    pub(crate) fn below(self, path: &str) -> Self {
        let below = |inner| format!("{path}/{inner}");
        match self {
            Self::Submodule(inner) => Self::Submodule(below(inner)),
            Self::LargeFile(inner) => Self::LargeFile(below(inner)),
            Self::Content(inner) => Self::Content(below(inner)),
        }
    }
}

/// Where the files of a commit or source archive are on this machine.
#[derive(Clone, Debug)]
pub enum Material {
    /// A commit of a repository on this machine.
    Commit {
        /// The repository.
        repository: Repository,
        /// The commit.
        commit: String,
        /// The submodules of the commit that could be fetched. Each submodule is listed before the submodules nested in it.
        submodules: Vec<Submodule>,
    },
    /// An archive on this machine.
    Archive {
        /// The path of the archive.
        path: PathBuf,
        /// The archive's file name, whose extension determines the compression format.
        name: String,
    },
    /// Named files that the build itself unpacks, such as the parts of a Debian source package.
    Files(Vec<(FileName, PathBuf)>),
}

/// A submodule whose commit is available locally.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Submodule {
    /// The submodule's path, relative to the root of the release's tree.
    pub path: String,
    /// The local repository that contains the submodule's commit.
    pub repository: Repository,
    /// The commit that the parent repository pins the submodule to.
    pub commit: String,
}

/// A commit or source archive whose files have been written to a directory.
#[derive(Clone, Debug)]
pub struct LaidOut<M> {
    /// The package's directory, relative to the root of the source tree. Empty if the package is at the root.
    pub folder: PathBuf,
    /// Facts about the package, from its manifests.
    pub manifest: M,
    /// The time of the commit or archive in Unix seconds, if it is known.
    pub time: Option<i64>,
}

/// Why no usable source was found for a release, or why a commit or archive that was found cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ResolveError {
    /// There is no source. The text says why.
    #[error("{0}")]
    None(String),
    /// None of the repositories has the source. The value lists the reason for each repository.
    #[error(transparent)]
    Missing(miss::Misses),
    /// The source could not be downloaded.
    #[error("cannot download the source")]
    Registry(#[from] RegistryError),
    /// An index lists the source, but the registry does not serve it.
    #[error("the registry does not have the source that it lists")]
    Absent(#[source] RegistryError),
    /// Git failed.
    #[error("cannot read the source repository")]
    Git(#[from] GitError),
    /// An archive could not be unpacked.
    #[error("cannot unpack the source archive")]
    Unpack(#[from] UnpackError),
    /// The source does not belong to this release.
    #[error("the source does not fit the release")]
    Manifest(#[from] ManifestError),
    /// A signed Debian index is invalid or cannot be read.
    #[error("cannot use Debian's source index")]
    Debian(#[from] DebianError),
    /// The source could not be written to disk.
    #[error("cannot write the source to disk")]
    Disk(#[from] std::io::Error),
}

impl ResolveError {
    /// Converts the error from downloading a source that an index lists. "Not found" becomes [`Self::Absent`].
    pub fn of_listed(error: RegistryError) -> Self {
        if matches!(error, RegistryError::NotFound { .. }) { Self::Absent(error) } else { Self::Registry(error) }
    }

    /// Returns whether a registry contradicts its own index: see [`RegistryError::is_contradiction`].
    pub fn is_contradiction(&self) -> bool {
        matches!(self, Self::Registry(error) | Self::Absent(error) if error.is_contradiction())
    }

    /// Returns whether the network, a registry or this machine is at fault, so that a retry may succeed.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Absent(_) | Self::Disk(_) => true,
            Self::Registry(error) => error.is_temporary(),
            Self::Git(error) => error.is_temporary(),
            Self::Unpack(error) => error.is_ours(),
            Self::Manifest(ManifestError::Io(_, error)) => tarball::is_ours(error),
            Self::None(_) | Self::Missing(_) | Self::Manifest(_) | Self::Debian(_) => false,
        }
    }

    /// Chooses which of two errors to report. A temporary error is preferred, because a retry might still find a source.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        if other.is_temporary() && !self.is_temporary() { other } else { self }
    }
}

/// Why the manifest of a Python package cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    /// A manifest could not be read.
    #[error("cannot read {0} of the source")]
    Io(&'static str, #[source] std::io::Error),
    /// `pyproject.toml` is not valid TOML, or has values of a wrong type.
    #[error("pyproject.toml is not valid: {0}")]
    Malformed(String),
    /// The source belongs to another package.
    #[error("the source belongs to package {got}, not {expected}")]
    OtherPackage {
        /// The name in the source.
        got: String,
        /// The name that was asked for.
        expected: String,
    },
    /// The source's manifest states a different version than the release.
    #[error("the source has version {got}, not {expected}")]
    OtherVersion {
        /// The version in the source.
        got: String,
        /// The version that was asked for.
        expected: pep440_rs::Version,
    },
    /// The source has no Python package.
    #[error("the source contains no Python package")]
    NoPackage,
}

/// Reasons why Debian's archive cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DebianError {
    /// This machine has no Debian mirror configured, or lacks Debian's archive keys.
    #[error("{0}")]
    Absent(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_temporary_error_wins_over_a_final_one() {
        let none = || ResolveError::None("none".to_owned());
        let full = || ResolveError::Disk(std::io::ErrorKind::StorageFull.into());
        let broken = ResolveError::Unpack(UnpackError::Io(std::io::Error::other("corrupt")));
        assert!(full().is_temporary() && none().or(full()).is_temporary() && full().or(none()).is_temporary());
        assert!(!none().is_temporary() && !broken.is_temporary() && !none().or(broken).is_temporary());
    }
}
