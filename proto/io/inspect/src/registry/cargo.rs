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

use super::no_release;
use super::{ListError, Listed, Registry};
use crate::release::unpublished::Unpublished;
use crate::release::{ChoiceError, Release};
use crate::services::Services;
use release::{Facts, archive};

/// Largest archive to download only to read its repository address.
const NEWEST_BYTES_MAX: u64 = 16 << 20;

/// Longest download address that a result can hold, in bytes.
const URL_BYTES_MAX: usize = 2000;

/// Reads the cargo registry that a package URL names, or else the default one.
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
    /// The registry that lists the version.
    pub fn client(&self) -> &Client {
        &self.registry
    }

    /// When the version was uploaded, if the index says so.
    pub fn published_at(&self) -> Option<Timestamp> {
        self.line.published_at
    }
}

impl CrateRegistry {
    /// Creates the reader, without making any request.
    pub fn new(services: Arc<Services>) -> Self {
        Self { services, index: Arc::default(), unpublished: Arc::default() }
    }

    /// Treats these files as if they had been uploaded, so that a maintainer can check them before publishing.
    pub fn assume_published(&mut self, files: Vec<Unpublished>) {
        self.unpublished = files.into();
    }

    /// The version that a package client installs if none is asked for.
    pub(crate) async fn newest_version(&self, package: &Purl) -> Result<String, ListError> {
        let lines = self.lines(&self.client_for(package).await?, package, Currency::Now).await?;
        let versions = lines.into_iter().filter(|line| !line.is_yanked).map(|line| line.version);
        versions
            .max_by_key(|version| (version.pre.is_empty(), version.clone()))
            .map(|version| version.to_string())
            .ok_or_else(|| no_release(package))
    }

    /// The default registry.
    pub async fn usual(&self) -> Result<Client, address::AddressError> {
        let configured = self.services.configured(PackageType::Cargo);
        let index = self.index.get_or_try_init(|| default_index(configured)).await?;
        Ok(Client::new(self.services.http.clone(), index.clone()))
    }

    /// The registry that the package URL names, else the default one.
    pub async fn client_for(&self, package: &Purl) -> Result<Client, address::AddressError> {
        match package.qualifier("repository_url") {
            Some(text) => Ok(Client::new(self.services.http.clone(), sparse(text, "the package URL")?)),
            None => self.usual().await,
        }
    }

    /// Repository addresses in the newest release of the crate. Empty if the registry fails: the build goes on without.
    async fn later_repositories(&self, release: &Release<Facts>) -> Vec<String> {
        let Some(line) = &release.facts.newest else { return Vec::new() };
        let Ok(registry) = self.client_for(&release.package).await else { return Vec::new() };
        let Ok(download) = registry.download(line, NEWEST_BYTES_MAX, &self.services.cache).await else { return Vec::new() };
        let read = tokio::task::spawn_blocking(move || archive::read(&download.path)).await;
        read.ok().and_then(Result::ok).unwrap_or_default().repositories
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
        // A result that names a longer address would be invalid.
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
        let path = download.path.clone();
        let read = tokio::task::spawn_blocking(move || archive::read(&path)).await;
        // An unreadable archive gives no hints, but the rebuild can still be tried.
        let published = read.ok().and_then(Result::ok).unwrap_or_default();
        Facts { name: line.name, version: line.version, published, cargos: Vec::new(), held: BTreeSet::new(), newest }
    }
}
