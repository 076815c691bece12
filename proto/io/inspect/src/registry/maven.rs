//! Reads Maven repositories. The rules are specified in `docs/spec/build-maven.md`.

mod history;
pub mod jar;
pub mod repository;
mod search;

use std::sync::Arc;
use std::time::SystemTime;

use quorate_proto::result::{NotAttemptedReason, RegistryView};
use quorate_proto::{FileName, PackageType, Purl};
use quorate_registries::address::{self, AddressError, with_slash};
use quorate_registries::maven::default_repository;
use quorate_registries::{Download, RegistryError};
use quorate_rules::contents::Field;
use quorate_rules::packaging::maven::pom::Coordinates;
use tokio::sync::OnceCell;
use url::Url;

use super::no_release;
use super::{ListError, Listed, Registry};
use crate::git::Wanted;
use crate::release::{ChoiceError, Release};
use crate::services::Services;
use jar::Published;
use repository::{Description, Repository};

/// Reads the Maven repository that a package URL names, or else the default one.
#[derive(Clone, Debug)]
pub struct MavenRepository {
    services: Arc<Services>,
    repository: Arc<OnceCell<Url>>,
}

/// One file of a release in a repository.
#[derive(Clone, Debug)]
pub struct Listing {
    pub repository: Repository,
    pub release: Coordinates,
    /// What the file's name has behind the version, such as `-sources.jar`.
    pub ending: String,
    /// Read together with the file, so that a failing repository is an error and no lack of facts.
    description: Arc<OnceCell<Description>>,
}

/// Facts about how a published file was made.
#[derive(Clone, Debug)]
pub struct Facts {
    pub listing: Listing,
    pub description: Description,
    pub published: Published,
    /// What the POM beside a jar makes its users fetch.
    fields: Vec<Field>,
}

/// What a file is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Jar,
    Sources,
    Pom,
}

impl MavenRepository {
    /// Creates the reader, without making any request.
    pub fn new(services: Arc<Services>) -> Self {
        Self { services, repository: Arc::default() }
    }

    /// The version that a package client installs if none is asked for.
    pub(crate) async fn newest_version(&self, package: &Purl) -> Result<String, ListError> {
        let artifact = repository::artifact_of(package).ok_or_else(|| ChoiceError::NoProject(Box::new(package.clone())))?;
        let versions = self.repository(package).await?.versions(&artifact).await?;
        versions.into_iter().max_by_key(|version| !repository::is_prerelease(version)).ok_or_else(|| no_release(package))
    }

    async fn repository(&self, package: &Purl) -> Result<Repository, AddressError> {
        let configured = self.services.configured(PackageType::Maven);
        let base = match address::named_by(package) {
            Some(named) => named?,
            None => self.repository.get_or_try_init(|| default_repository(configured)).await?.clone(),
        };
        Ok(Repository { base: with_slash(base), http: self.services.http.clone() })
    }
}

impl Listing {
    /// `None` for a file that is not rebuilt.
    pub fn part(&self) -> Option<Part> {
        [(".jar", Part::Jar), ("-sources.jar", Part::Sources), (".pom", Part::Pom)]
            .into_iter()
            .find(|(own, _)| *own == self.ending)
            .map(|it| it.1)
    }

    async fn description(&self) -> Result<&Description, RegistryError> {
        self.description.get_or_try_init(|| self.repository.describe(&self.release)).await
    }

    fn listed(self) -> Option<Listed<Self>> {
        let (file, url) =
            (self.release.file(&self.ending).parse().ok()?, self.repository.address(&self.release, &self.ending)?.to_string());
        let view = RegistryView { url, size_bytes: 0, index_checksum: None, published_at: None, observed_at: SystemTime::now().into() };
        Some(Listed { file, view, refusal: None, listing: self })
    }
}

impl Registry for MavenRepository {
    type Listing = Listing;
    type Facts = Facts;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Listing>, ListError> {
        let (repository, release) = (self.repository(package).await?, repository::release_of(package)?);
        let description = repository.describe(&release).await?;
        let named = || Some(package.qualifier("classifier").map(|it| format!("-{it}")).unwrap_or_default()).filter(|it| !it.is_empty());
        let usual = format!("{}.{}", named().unwrap_or_default(), package.qualifier("type").unwrap_or(description.pom.extension()));
        let ending = match wanted {
            Some(file) => {
                file.as_str().strip_prefix(&release.file("")).filter(|ending| ending.starts_with(['.', '-'])).ok_or_else(|| {
                    ChoiceError::UnknownFile { package: Box::new(package.clone()), file: file.clone(), known: release.file(&usual) }
                })?
            }
            None => &usual,
        };
        let published_at = repository.uploaded_at(&release, ending).await?;
        let listing = Listing { repository, release, ending: ending.to_owned(), description: Arc::new(description.into()) };
        let listed = listing.listed().ok_or_else(|| ChoiceError::InvalidFile { package: Box::new(package.clone()) })?;
        Ok(Listed { view: RegistryView { published_at, ..listed.view }, ..listed })
    }

    fn canonical_name(&self, package: &Purl) -> Purl {
        package.clone().without_qualifier("classifier").without_qualifier("type")
    }

    async fn download(&self, Listed { listing, .. }: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        listing.description().await?;
        listing.repository.download(&listing.release, &listing.ending, limit, &self.services.cache).await
    }

    async fn facts(&self, Listed { listing, .. }: Listed<Listing>, download: &Download) -> Facts {
        let (path, description) = (download.path.clone(), listing.description.get().cloned().unwrap_or_default());
        let (part, stamp) = (listing.part(), description.output_timestamp);
        let published = tokio::task::spawn_blocking(move || Published::read(&path, part, stamp)).await.unwrap_or_default();
        let fields = if part == Some(Part::Jar) { description.pom.fields.clone() } else { Vec::new() };
        Facts { listing, description, published, fields }
    }

    fn refusal(facts: &Facts) -> Option<NotAttemptedReason> {
        facts.listing.part().is_none().then_some(NotAttemptedReason::UnsupportedKind)
    }
}

fn wanted(release: &Release<Facts>) -> Wanted<'_> {
    let Facts { listing, description, published, .. } = &release.facts;
    let artifacts = [&listing.release.artifact].into_iter().chain(&description.parents);
    let projects = description.repositories.iter().filter_map(|address| address.rsplit('/').next());
    // The release plugin names a tag after the topmost module.
    let names = artifacts.map(String::as_str).chain(projects).chain(["v"]).map(str::to_owned);
    Wanted {
        repositories: &description.repositories,
        directory: None,
        commit: None,
        names: names.collect(),
        version: listing.release.version.clone(),
        published_at: release.registry.published_at,
        members: published.members.clone(),
        versions: crate::git::VersionRule::Semver,
        manifest: &listing.release,
        settings: &release.settings,
    }
}
