//! Examines files before their upload, as a node will after it. The ecosystems add them to their registry's real pages.

use std::path::Path;

use quorate_proto::{Digest, PackageType};
use quorate_registries::RegistryError;
use quorate_registries::cache::digest_of_file;

use super::{Engine, Job, Progress, RebuildError, now};
use crate::ecosystem::{Ecosystem, ListError};
use crate::ecosystems::cargo::Crates;
use crate::ecosystems::npm::Npm;
use crate::ecosystems::pypi::Pypi;
use crate::finding::Finding;
use crate::release::unpublished::{Identity, Unpublished, UnpublishedError};
use crate::release::{ARTIFACT_BYTES_MAX, ChoiceError};
use crate::resolve::git::{VersionRule, tags};

/// An engine that treats some files as uploaded, and remembers no release. Its findings must not be signed.
#[derive(Debug)]
pub struct Rehearsal {
    engine: Engine,
}

/// What a registry has in the place of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Place {
    /// It does not know the package.
    NoPackage {
        /// The page that does not exist.
        page: String,
    },
    /// It has the package, and no such file.
    Free,
    /// It has a file of this release and name, with this digest.
    Taken(Digest),
}

impl Unpublished {
    /// Reads which release a file is. It counts as uploaded now.
    pub fn read(path: &Path) -> Result<Self, UnpublishedError> {
        let identify = match path.extension().and_then(|ending| ending.to_str()) {
            Some("whl" | "gz") => Pypi::identify,
            Some("tgz") => Npm::identify,
            Some("crate") => Crates::identify,
            _ => return Err(UnpublishedError::Kind),
        };
        let (digest, size_bytes) = digest_of_file(path)?;
        let Identity { package, file } = identify(path)?;
        Ok(Self { package, file, path: std::path::absolute(path)?, digest, size_bytes, published_at: now() })
    }

    /// The tag among these that a node takes for the release's.
    pub fn tag_among<'a>(&self, all: &'a [String]) -> Option<&'a str> {
        let rule = if self.package.kind() == Some(PackageType::Pypi) { VersionRule::Pep440 } else { VersionRule::Semver };
        let names = [self.package.path(), self.package.name().to_owned()];
        tags::matching(all.iter().map(String::as_str), &names, self.package.version()?, rule).first().copied()
    }

    fn job(&self) -> Job {
        // Registries differ in their names for a release's only file.
        let file = Some(self.file.clone()).filter(|_| !self.package.has_one_file());
        Job { file, artifact_path: Some(self.path.clone()), ..Job::of(self.package.clone()) }
    }
}

impl Rehearsal {
    /// Asks the registries for the place of each file, and adds the files that they lack.
    pub async fn begin(mut engine: Engine, files: &[Unpublished]) -> Result<(Self, Vec<Place>), RebuildError> {
        let mut places = Vec::new();
        for file in files {
            let place = match file.package.kind() {
                Some(PackageType::Pypi) => Box::pin(place(&engine.pypi, file)).await,
                Some(PackageType::Npm) => Box::pin(place(&engine.npm, file)).await,
                Some(PackageType::Cargo) => Box::pin(place(&engine.cargo, file)).await,
                _ => return Err(RebuildError::Ecosystem(Box::new(file.package.clone()))),
            };
            places.push(place.map_err(|source| RebuildError::List { package: Box::new(file.package.clone()), source })?);
        }
        let lacking = |kind| {
            let lacking = files.iter().zip(&places).filter(|(_, place)| !matches!(place, Place::Taken(_)));
            lacking.map(|(file, _)| file).filter(|file| file.package.kind() == Some(kind)).cloned().collect()
        };
        engine.pypi.unpublished = lacking(PackageType::Pypi);
        engine.npm.unpublished = lacking(PackageType::Npm);
        engine.cargo.unpublished = lacking(PackageType::Cargo);
        engine.remembers = false;
        Ok((Self { engine }, places))
    }

    /// Examines one of the files.
    pub async fn examine(&self, file: &Unpublished, progress: &dyn Progress) -> Result<Finding, RebuildError> {
        self.engine.rebuild(&file.job(), progress).await
    }

    /// The cache. It has the rebuilt file of a finding under its digest.
    pub fn cache(&self) -> &quorate_registries::cache::Cache {
        self.engine.cache()
    }
}

async fn place(ecosystem: &impl Ecosystem, file: &Unpublished) -> Result<Place, ListError> {
    let listed = match ecosystem.list(&file.package, file.job().file.as_ref()).await {
        Ok(listed) => listed,
        Err(ListError::Choice(ChoiceError::UnknownVersion { .. } | ChoiceError::UnknownFile { .. })) => return Ok(Place::Free),
        Err(ListError::Registry(RegistryError::NotFound { url, .. })) => return Ok(Place::NoPackage { page: url.to_string() }),
        Err(error) => return Err(error),
    };
    match listed.view.index_checksum {
        Some(digest) => Ok(Place::Taken(digest)),
        None => Ok(Place::Taken(ecosystem.download(&listed, ARTIFACT_BYTES_MAX).await?.digest)),
    }
}
