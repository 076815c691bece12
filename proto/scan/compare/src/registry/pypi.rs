//! Reads Python package indexes such as PyPI.

mod history;
pub mod index;
pub mod listing;
pub mod manifest;
pub mod release;
mod scripts;
pub mod search;
mod unpublished;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use pep440_rs::Version;
use quorate_proto::result::NotAttemptedReason;
use quorate_proto::{FileName, PackageType, Purl, Timestamp};
use quorate_registries::cache::Currency;
use quorate_registries::pypi::file_name::Distribution;
use quorate_registries::pypi::simple::PublishedFile;
use quorate_registries::pypi::{Indexes, default_index};
use quorate_registries::{Download, RegistryError, address};
use tokio::sync::OnceCell;

use super::{ListError, Listed, Registry, hints, no_release};
use crate::release::unpublished::Unpublished;
use crate::release::{ARTIFACT_BYTES_MAX, Release};
use crate::services::Services;
use release::{Facts, Metadata, Target};

/// The maximum size, in bytes, of an extra file that is downloaded only to help find the source of the file under inspection.
pub const ASIDE_BYTES_MAX: u64 = 16 << 20;

/// A client for Python package indexes. It uses the index that a package URL names, or the default index if the URL names none.
#[derive(Clone, Debug)]
pub struct PypiIndex {
    services: Arc<Services>,
    indexes: Arc<OnceCell<Indexes>>,
    unpublished: Arc<[Unpublished]>,
}

/// A published file from a project's index page, together with the related files that help to find its source.
#[derive(Clone, Debug)]
pub struct Listing {
    file: PublishedFile,
    version: Version,
    source_distribution: Option<PublishedFile>,
    wheel: Option<PublishedFile>,
    newest: Option<PublishedFile>,
    first_uploaded_at: Option<Timestamp>,
}

impl PypiIndex {
    /// Creates the client, without making any request.
    pub fn new(services: Arc<Services>) -> Self {
        Self { services, indexes: Arc::default(), unpublished: Arc::default() }
    }

    /// Treats these files as if they had been uploaded, so that a maintainer can check them before publishing.
    pub fn assume_published(&mut self, files: Vec<Unpublished>) {
        self.unpublished = files.into();
    }

    /// Returns a client for the index that the package URL names, or for the default indexes if it names none.
    pub async fn index_for(&self, package: &Purl) -> Result<index::Registry, address::AddressError> {
        let indexes = match address::named_by(package) {
            Some(named) => named?.into(),
            None => self.default_index().await?,
        };
        Ok(index::Registry::of(self.services.http.clone(), indexes))
    }

    /// Returns the indexes that this machine uses for packages whose URL names no index. They are looked up once and then cached.
    pub async fn default_index(&self) -> Result<Indexes, address::AddressError> {
        let configured = self.services.configured(PackageType::Pypi);
        let found = self.indexes.get_or_try_init(|| default_index(configured, &self.services.python)).await;
        Ok(found?.clone())
    }

    /// Returns the highest version, preferring stable versions to pre-releases. It is used when no version is requested.
    ///
    /// Unlike an installer, this does not skip yanked versions.
    pub(crate) async fn newest_version(&self, package: &Purl) -> Result<String, ListError> {
        let project = self.project(package, Currency::Now).await?;
        let versions = project.files.iter().filter_map(|file| Some(Distribution::parse(&file.name)?.version));
        versions
            .max_by_key(|version| (!version.any_prerelease(), version.clone()))
            .map(|version| version.to_string())
            .ok_or_else(|| no_release(package))
    }

    /// Returns the `Generator` field of `wheel`, the wheel that was published together with a source distribution.
    ///
    /// A source distribution does not record which tool built it, so the wheel's tool serves as a hint. Returns `None` if there is no wheel
    /// or the download fails.
    async fn generator_beside(&self, wheel: Option<&PublishedFile>) -> Option<String> {
        let download = self.get(wheel?, ARTIFACT_BYTES_MAX).await.ok()?;
        metadata(download.path, Target::Wheel).await.generator
    }

    /// Returns the repository URLs in the metadata of the project's newest release. The list is empty if there is no later release or the
    /// download fails.
    async fn later_repositories(&self, release: &Release<Facts>) -> Vec<String> {
        let Some(file) = &release.facts.newest else { return Vec::new() };
        let Ok(target) = release::target_of(&file.name) else { return Vec::new() };
        match self.get(file, ASIDE_BYTES_MAX).await {
            Ok(download) => metadata(download.path, target).await.repositories,
            Err(_) => Vec::new(),
        }
    }

    /// Returns the local files whose contents are used to identify the release's commit: the inspected file and, if available, the
    /// release's source distribution.
    async fn telling(&self, release: &Release<Facts>) -> Result<Vec<(PathBuf, FileName)>, RegistryError> {
        let mut files = vec![(release.path.clone(), release.file.clone())];
        if let Some(file) = &release.facts.source_distribution {
            match self.get(file, ASIDE_BYTES_MAX).await {
                Ok(download) => files.push((download.path, file.name.clone())),
                // Return a temporary failure so that it is retried: without the source distribution, the search could pick a different
                // commit.
                Err(error) if error.is_temporary() => return Err(error),
                Err(_) => {}
            }
        }
        Ok(files)
    }
}

impl Registry for PypiIndex {
    type Listing = Listing;
    type Facts = Facts;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Listing>, ListError> {
        let registry = self.index_for(package).await?;
        let observed_at = Timestamp::from(SystemTime::now());
        let project = self.project(package, Currency::Now).await?;
        let files = release::files_of(&project, package)?;
        let file = release::choose(&files, wanted, package, registry.index().as_str())?;
        let refusal = release::target_of(&file.name).err().or(is_too_large(file).then_some(NotAttemptedReason::TooLarge));
        let source_distribution = release::source_distribution(&files, &file.name);
        let wheel = release::sibling_wheel(&files, &file.name);
        let version = release::version_of(package)?;
        let newest = release::newest(&project, &version, ASIDE_BYTES_MAX);
        let first_uploaded_at = files.iter().filter_map(|file| file.uploaded_at).min().map(Timestamp::whole_seconds);
        Ok(Listed {
            file: file.name.clone(),
            view: release::registry_view(file, file.size_bytes.unwrap_or_default(), observed_at),
            refusal,
            listing: Listing { file: file.clone(), version, source_distribution, wheel, newest, first_uploaded_at },
        })
    }

    async fn download(&self, listed: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        self.get(&listed.listing.file, limit).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        let target = release::target_of(&listed.file).unwrap_or(Target::Wheel);
        let mut metadata = metadata(download.path.clone(), target).await;
        if target == Target::SourceDistribution {
            metadata.generator = self.generator_beside(listed.listing.wheel.as_ref()).await;
        }
        let Listing { file, version, source_distribution, newest, first_uploaded_at, .. } = listed.listing;
        let attestation = release::attestation(&file);
        Facts { version, target, metadata, source_distribution, newest, attestation, first_uploaded_at }
    }
}

impl Listing {
    /// Returns whether the file's size, as listed by the index, exceeds [`ARTIFACT_BYTES_MAX`].
    pub fn is_too_large(&self) -> bool {
        is_too_large(&self.file)
    }
}

fn is_too_large(file: &PublishedFile) -> bool {
    file.size_bytes.is_some_and(|size| size > ARTIFACT_BYTES_MAX)
}

async fn metadata(path: PathBuf, target: Target) -> Metadata {
    hints(&path, move |path| release::read_facts(path, target)).await
}
