//! Reads Maven repositories. The rules are specified in `docs/spec/build-types.md`, section "Maven".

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

/// A client for Maven repositories. It uses the repository that a package URL names, or the default repository if the URL names none.
#[derive(Clone, Debug)]
pub struct MavenRepository {
    services: Arc<Services>,
    repository: Arc<OnceCell<Url>>,
}

/// One file of a release in a Maven repository.
#[derive(Clone, Debug)]
pub struct Listing {
    /// The Maven repository that serves the file.
    pub repository: Repository,
    /// The release's group, artifact ID and version.
    pub release: Coordinates,
    /// The part of the file's name after the version, such as `-sources.jar`.
    pub ending: String,
    /// The metadata from the release's POM and its parents. It is fetched no later than the download, so that a repository failure is
    /// reported as an error instead of appearing as missing metadata.
    description: Arc<OnceCell<Description>>,
}

/// Facts about how a published file was made.
#[derive(Clone, Debug)]
pub struct Facts {
    /// The file's location in the Maven repository.
    pub listing: Listing,
    /// The metadata from the release's POM and its parent POMs.
    pub description: Description,
    /// The facts that were read from the published file.
    pub published: Published,
    /// For the main jar, the entries in its POM that make Maven download more for the jar's users, such as dependencies. Empty for other
    /// files.
    fields: Vec<Field>,
}

/// The kinds of file in a Maven release that can be rebuilt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The main jar, which contains the compiled classes.
    Jar,
    /// The `-sources.jar`, which contains the source files.
    Sources,
    /// The `.pom` file.
    Pom,
}

impl MavenRepository {
    /// Creates the client, without making any request.
    pub fn new(services: Arc<Services>) -> Self {
        Self { services, repository: Arc::default() }
    }

    /// Returns the highest version, preferring stable versions to pre-releases. It is used when no version is requested.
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
    /// Returns the kind of this file, or `None` if files of its kind are not rebuilt.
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
        let named = || Some(package.qualifier("classifier").map_or_default(|it| format!("-{it}"))).filter(|it| !it.is_empty());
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
    // The Maven release plugin names the tag after the top-level module, so the parents' names are possible tag prefixes too.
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
