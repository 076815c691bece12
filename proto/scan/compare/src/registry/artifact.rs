//! A downloaded package of any ecosystem.
//!
//! [`Artifact`] erases the registry's type, so that the source comparison is written and compiled once instead of once per ecosystem.

use std::path::Path;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use quorate_normalize::Structure;
use quorate_proto::{FileName, Purl};
use quorate_registries::attestation::Attestation;
use quorate_registries::private::is_hidden_from;
use quorate_rules::contents::{Contents, Field, PackagingRules};
use quorate_rules::releases::{NameAge, OtherRelease, ReleaseList};
use tokio::sync::OnceCell;

use super::fetch::release_in;
use super::{KnownVersions, ListError, Listed, PackageRegistry};
use crate::error::InspectError;
use crate::git::Wanted;
use crate::git::order::cached_blob_ids;
use crate::release::{ARTIFACT_BYTES_MAX, Release};
use crate::source::{Candidate, ResolveError};

/// A downloaded package, together with the registry that it came from. Cloning it is cheap.
#[derive(Clone)]
pub struct Artifact {
    /// The release's package URL and downloaded file, without the ecosystem-specific data.
    pub release: Arc<Release<()>>,
    /// The ecosystem's rules for which files its packaging tools generate, and which code runs at installation.
    pub packaging: &'static dyn PackagingRules,
    pub(crate) stamps_version: bool,
    pub(crate) registry: Arc<dyn InRegistry>,
}

/// The methods of [`PackageRegistry`] for one downloaded release, in a form that can be used as a trait object.
pub(crate) trait InRegistry: Send + Sync {
    fn repositories(&self) -> &[String];
    fn attestation(&self) -> Option<&Attestation>;
    fn entry_fields<'a>(&'a self, published: &'a Contents) -> BoxFuture<'a, Result<Vec<Field>, ListError>>;
    fn always_lists_releases(&self) -> bool;
    fn history<'a>(&'a self, known: KnownVersions<'a>) -> BoxFuture<'a, Result<ReleaseList<Box<dyn ListedFile>>, ListError>>;
    fn age_of<'a>(&'a self, dependency: &'a Field) -> BoxFuture<'a, Result<NameAge, ListError>>;
    fn install_scripts_of<'a>(&'a self, published: &'a Contents, dependency: &'a Field) -> BoxFuture<'a, Result<Vec<String>, ListError>>;
    fn wanted(&self) -> BoxFuture<'_, Result<Wanted<'_>, ResolveError>>;
    fn wanted_without_members(&self) -> BoxFuture<'_, Wanted<'_>>;
    fn commits(&self) -> BoxFuture<'_, Result<Vec<Candidate>, ResolveError>>;
}

/// A file of another release of the same package, which the registry lists but which has not been downloaded yet.
pub(crate) trait ListedFile: Send + Sync {
    fn name(&self) -> &FileName;
    fn is_attested(&self) -> bool;
    fn attestation(&self) -> Option<Attestation>;
    /// Downloads this file as the release `package`. Returns `None` if the registry no longer serves it.
    fn download(&self, package: Purl) -> BoxFuture<'_, Result<Option<Artifact>, InspectError>>;
}

impl Artifact {
    /// Wraps a downloaded release together with the registry that it came from.
    pub fn new<R: PackageRegistry>(registry: &R, release: Release<R::Facts>) -> Self {
        Self {
            release: Arc::new(release.with_facts(())),
            packaging: R::PACKAGING,
            stamps_version: R::STAMPS_VERSION,
            registry: Arc::new(Downloaded { registry: registry.clone(), release }),
        }
    }
}

struct Downloaded<R: PackageRegistry> {
    registry: R,
    release: Release<R::Facts>,
}

impl<R: PackageRegistry> InRegistry for Downloaded<R> {
    fn repositories(&self) -> &[String] {
        R::repositories(&self.release.facts)
    }

    fn attestation(&self) -> Option<&Attestation> {
        R::attestation(&self.release.facts)
    }

    fn entry_fields<'a>(&'a self, published: &'a Contents) -> BoxFuture<'a, Result<Vec<Field>, ListError>> {
        self.registry.entry_fields(&self.release, published).boxed()
    }

    fn always_lists_releases(&self) -> bool {
        R::ALWAYS_LISTS_RELEASES
    }

    fn history<'a>(&'a self, known: KnownVersions<'a>) -> BoxFuture<'a, Result<ReleaseList<Box<dyn ListedFile>>, ListError>> {
        let erase = |OtherRelease { version, order, is_prerelease, published_at, file }| {
            let file: Box<dyn ListedFile> =
                Box::new(NotDownloaded { registry: self.registry.clone(), listed: file, downloaded: OnceCell::new() });
            OtherRelease { version, order, is_prerelease, published_at, file }
        };
        Box::pin(async move {
            let ReleaseList { others, is_prerelease, has_deleted } = self.registry.history_with(&self.release, known).await?;
            Ok(ReleaseList { others: others.into_iter().map(erase).collect(), is_prerelease, has_deleted })
        })
    }

    fn age_of<'a>(&'a self, dependency: &'a Field) -> BoxFuture<'a, Result<NameAge, ListError>> {
        if is_hidden_from(&self.release.package, &dependency.name) {
            return std::future::ready(Ok(NameAge::Unlisted)).boxed();
        }
        self.registry.age_of(&self.release, dependency).boxed()
    }

    fn install_scripts_of<'a>(&'a self, published: &'a Contents, dependency: &'a Field) -> BoxFuture<'a, Result<Vec<String>, ListError>> {
        if is_hidden_from(&self.release.package, &dependency.name) {
            return std::future::ready(Ok(Vec::new())).boxed();
        }
        self.registry.install_scripts_of(&self.release, published, dependency).boxed()
    }

    fn wanted(&self) -> BoxFuture<'_, Result<Wanted<'_>, ResolveError>> {
        self.registry.wanted(&self.release).boxed()
    }

    fn wanted_without_members(&self) -> BoxFuture<'_, Wanted<'_>> {
        self.registry.wanted_without_members(&self.release).boxed()
    }

    fn commits(&self) -> BoxFuture<'_, Result<Vec<Candidate>, ResolveError>> {
        self.registry.commits(&self.release).boxed()
    }
}

struct NotDownloaded<R: PackageRegistry> {
    registry: R,
    listed: Listed<R::Listing>,
    /// The result of the first download, because several rules ask for the same release.
    downloaded: OnceCell<Option<Artifact>>,
}

impl<R: PackageRegistry> ListedFile for NotDownloaded<R> {
    fn name(&self) -> &FileName {
        &self.listed.file
    }

    fn is_attested(&self) -> bool {
        R::is_attested(&self.listed.listing)
    }

    fn attestation(&self) -> Option<Attestation> {
        R::listed_attestation(&self.listed.listing)
    }

    fn download(&self, package: Purl) -> BoxFuture<'_, Result<Option<Artifact>, InspectError>> {
        let Self { registry, listed, downloaded } = self;
        let download = async move {
            match registry.download(listed, ARTIFACT_BYTES_MAX).await {
                Ok(download) => Ok(Some(Artifact::new(registry, release_in(registry, package, listed.clone(), download).await))),
                Err(error) if error.is_temporary() && !error.is_contradiction() => Err(InspectError::registry(&package)(error)),
                Err(_) => Ok(None),
            }
        };
        Box::pin(async move { downloaded.get_or_try_init(|| download).await.cloned() })
    }
}

/// Lists the files of a published package, and adds the metadata that only the registry's entry for the package has.
pub async fn contents_of(artifact: &Artifact) -> Result<Contents, InspectError> {
    Ok(contents_with_structure(artifact).await?.0)
}

/// Works like [`contents_of`], and also returns the structure of the package's archive.
pub(crate) async fn contents_with_structure(artifact: &Artifact) -> Result<(Contents, Structure), InspectError> {
    let release = &artifact.release;
    let (contents, structure) =
        read(&release.path, &release.file, release.package.version().unwrap_or_default(), artifact.packaging).await?;
    let entry = artifact.registry.entry_fields(&contents).await.map_err(InspectError::list(&release.package))?;
    Ok((contents.with_entry(&entry), structure))
}

/// Lists the files of the package at `path`.
pub async fn read_contents(
    path: &Path,
    file: &FileName,
    version: &str,
    packaging: &'static dyn PackagingRules,
) -> Result<Contents, InspectError> {
    Ok(read(path, file, version, packaging).await?.0)
}

async fn read(
    path: &Path,
    file: &FileName,
    version: &str,
    packaging: &'static dyn PackagingRules,
) -> Result<(Contents, Structure), InspectError> {
    let path = path.to_owned();
    let file = file.clone();
    let version = version.to_owned();
    let read = tokio::task::spawn_blocking(move || {
        Ok(Contents::with_structure(&std::fs::read(path)?, file.as_str(), &version, packaging, cached_blob_ids))
    })
    .await;
    read.map_err(std::io::Error::other).flatten().map_err(InspectError::disk("listing the files of a package"))
}
