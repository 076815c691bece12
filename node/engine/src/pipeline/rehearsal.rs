//! Examines files before their upload, as a node will after it. The ecosystems add them to their registry's real pages.

use quorate_inspect::release::unpublished::Unpublished;
use quorate_inspect::release::{ARTIFACT_BYTES_MAX, ChoiceError};
use quorate_proto::{Digest, PackageType};
use quorate_registries::RegistryError;

use super::{Engine, Job, Progress, RebuildError};
use crate::ecosystem::{Ecosystem, ListError};
use crate::finding::Finding;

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

/// The job that examines an unpublished file.
fn job_for(unpublished: &Unpublished) -> Job {
    // Registries differ in their names for a release's only file.
    let file = Some(unpublished.file.clone()).filter(|_| !unpublished.package.has_one_file());
    Job { file, artifact_path: Some(unpublished.path.clone()), ..Job::of(unpublished.package.clone()) }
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
        engine.pypi.reader.assume_published(lacking(PackageType::Pypi));
        engine.npm.assume_published(lacking(PackageType::Npm)).await;
        engine.cargo.reader.assume_published(lacking(PackageType::Cargo));
        engine.inspector = engine.inspector.without_remembering();
        engine.is_rehearsal = true;
        Ok((Self { engine }, places))
    }

    /// Examines one of the files.
    pub async fn examine(&self, file: &Unpublished, progress: &dyn Progress) -> Result<Finding, RebuildError> {
        self.engine.rebuild(&job_for(file), progress).await
    }

    /// The cache. It has the rebuilt file of a finding under its digest.
    pub fn cache(&self) -> &quorate_registries::cache::Cache {
        self.engine.cache()
    }
}

async fn place(ecosystem: &impl Ecosystem, file: &Unpublished) -> Result<Place, ListError> {
    let listed = match ecosystem.list(&file.package, job_for(file).file.as_ref()).await {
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
