//! Reads cargo registries such as crates.io.

mod history;
pub mod release;
pub mod search;
mod unpublished;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::SystemTime;

use quorate_proto::result::NotAttemptedReason;
use quorate_proto::{FileName, PackageType, Purl, Timestamp};
use quorate_registries::cache::Currency;
use quorate_registries::cargo::index::{Line, Registry as Client};
use quorate_registries::cargo::{default_index, sparse};
use quorate_registries::{Download, RegistryError, address};
use tokio::sync::OnceCell;
use url::Url;

use super::{ListError, Listed, Registry, hints, no_release};
use crate::release::unpublished::Unpublished;
use crate::release::{ChoiceError, Release};
use crate::services::Services;
use release::{Facts, archive};

/// The download size limit, in bytes, for a crate's newest release, which is fetched only to read its repository URL.
const NEWEST_BYTES_MAX: u64 = 16 << 20;

/// The maximum length of a download URL in a rebuild attestation, in bytes.
const URL_BYTES_MAX: usize = 2000;

/// A client for cargo registries. It uses the registry that a package URL names, or the default registry if the URL names none.
#[derive(Clone, Debug)]
pub struct CrateRegistry {
    services: Arc<Services>,
    index: Arc<OnceCell<Url>>,
    unpublished: Arc<[Unpublished]>,
}

/// The index entry of one crate version.
#[derive(Clone, Debug)]
pub struct Listing {
    line: Line,
    newest: Option<Line>,
    registry: Arc<Client>,
}

impl Listing {
    /// Returns the client for the registry that lists this version.
    pub fn client(&self) -> &Client {
        &self.registry
    }

    /// Returns the time at which the version was published, if the index records it.
    pub fn published_at(&self) -> Option<Timestamp> {
        self.line.published_at
    }
}

impl CrateRegistry {
    /// Creates the client, without making any request.
    pub fn new(services: Arc<Services>) -> Self {
        Self { services, index: Arc::default(), unpublished: Arc::default() }
    }

    /// Treats these files as if they had been uploaded, so that a maintainer can check them before publishing.
    pub fn assume_published(&mut self, files: Vec<Unpublished>) {
        self.unpublished = files.into();
    }

    /// Returns the highest version that is not yanked, preferring stable versions to pre-releases, as cargo does when no version is
    /// requested.
    pub(crate) async fn newest_version(&self, package: &Purl) -> Result<String, ListError> {
        let lines = self.lines(&self.client_for(package).await?, package, Currency::Now).await?;
        let versions = lines.into_iter().filter(|line| !line.is_yanked).map(|line| line.version);
        versions
            .max_by_key(|version| (version.pre.is_empty(), version.clone()))
            .map(|version| version.to_string())
            .ok_or_else(|| no_release(package))
    }

    pub(crate) async fn index_line(&self, package: &Purl) -> Result<String, ListError> {
        let registry = self.client_for(package).await?;
        let lines = self.lines(&registry, package, Currency::Now).await?;
        Ok(release::choose(&lines, package, registry.index().as_str())?.text.clone())
    }

    /// Returns a client for this machine's default cargo registry.
    pub async fn usual(&self) -> Result<Client, address::AddressError> {
        let configured = self.services.configured(PackageType::Cargo);
        let index = self.index.get_or_try_init(|| default_index(configured)).await?;
        Ok(Client::new(self.services.http.clone(), index.clone()))
    }

    /// Returns a client for the registry that the package URL names, or for the default registry if it names none.
    pub async fn client_for(&self, package: &Purl) -> Result<Client, address::AddressError> {
        match package.qualifier("repository_url") {
            Some(text) => Ok(Client::new(self.services.http.clone(), sparse(text, "the package URL")?)),
            None => self.usual().await,
        }
    }

    /// Returns the repository URLs in the crate's newest release. Returns an empty list if there is no later release or the download fails,
    /// because the search for the commit can continue without these URLs.
    async fn later_repositories(&self, release: &Release<Facts>) -> Vec<String> {
        let Some(line) = &release.facts.newest else { return Vec::new() };
        let Ok(registry) = self.client_for(&release.package).await else { return Vec::new() };
        let Ok(download) = registry.download(line, NEWEST_BYTES_MAX, &self.services.cache).await else { return Vec::new() };
        hints(&download.path, archive::read).await.repositories
    }
}

impl Registry for CrateRegistry {
    type Listing = Listing;
    type Facts = Facts;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Listing>, ListError> {
        let registry = self.client_for(package).await?;
        let observed_at = Timestamp::from(SystemTime::now());
        let lines = self.lines(&registry, package, Currency::Now).await?;
        let line = release::choose(&lines, package, registry.index().as_str())?.clone();
        let no_name = || ChoiceError::NoVersion(Box::new(package.clone()));
        let file = line.file_name().ok_or_else(no_name)?;
        if let Some(wanted) = wanted.filter(|wanted| **wanted != file) {
            let unknown = ChoiceError::UnknownFile { package: Box::new(package.clone()), file: wanted.clone(), known: file.to_string() };
            return Err(unknown.into());
        }
        let url = registry.address(&line).await?;
        // Do not rebuild a crate whose URL is too long, because an attestation that contains the URL would be invalid.
        let refusal = (url.as_str().len() > URL_BYTES_MAX).then_some(NotAttemptedReason::UnsupportedKind);
        let view = release::registry_view(&line, url.to_string(), observed_at);
        Ok(Listed { file, view, refusal, listing: Listing { newest: release::newest(&lines, &line), line, registry: Arc::new(registry) } })
    }

    async fn download(&self, listed: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        let Listing { line, registry, .. } = &listed.listing;
        if let Some(own) = self.unpublished.iter().find(|own| own.digest == line.checksum) {
            return Ok(own.download());
        }
        registry.download(line, limit, &self.services.cache).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        let Listing { line, newest, .. } = listed.listing;
        let published = hints(&download.path, archive::read).await;
        Facts { name: line.name, version: line.version, published, cargos: Vec::new(), held: BTreeSet::new(), newest }
    }
}
