//! Reads npm registries.

mod history;
pub mod release;
mod scripts;
pub mod search;
mod unpublished;

use std::sync::Arc;
use std::time::SystemTime;

use quorate_proto::result::{NotAttemptedReason, Tool};
use quorate_proto::{FileName, PackageType, Purl, Timestamp};
use quorate_registries::address::{self, AddressError};
use quorate_registries::cache::Currency;
use quorate_registries::npm::default_registry;
use quorate_registries::npm::registry::Registry as Client;
use quorate_registries::{Download, RegistryError};
use tokio::sync::OnceCell;
use url::Url;

use super::{ListError, Listed, Registry, hints, no_release};
use crate::release::unpublished::Unpublished;
use crate::services::Services;
use release::{Facts, Published};

/// A client for npm registries. It uses the registry that a package URL names, or the default registry if the URL names none.
#[derive(Clone, Debug)]
pub struct NpmRegistry {
    services: Arc<Services>,
    registry: Arc<OnceCell<Url>>,
    unpublished: Arc<[Unpublished]>,
    /// The versions of Node.js and npm that will upload the unpublished files.
    uploader_tools: Arc<[Tool]>,
}

impl NpmRegistry {
    /// Creates the client, without making any request.
    pub fn new(services: Arc<Services>) -> Self {
        Self { services, registry: Arc::default(), unpublished: Arc::default(), uploader_tools: Arc::default() }
    }

    /// Treats `files` as if they had been uploaded, so that a maintainer can check them before publishing. `tools` gives the versions of
    /// Node.js and npm that will upload them.
    pub fn assume_published(&mut self, files: Vec<Unpublished>, tools: Vec<Tool>) {
        self.unpublished = files.into();
        self.uploader_tools = tools.into();
    }

    /// Returns the version with the `latest` dist-tag, which npm installs when no version is requested.
    pub(crate) async fn newest_version(&self, package: &Purl) -> Result<String, ListError> {
        self.packument(package, Currency::Now).await?.tags.remove("latest").ok_or_else(|| no_release(package))
    }

    /// Returns when a release was uploaded, or `None` if the registry lists it without a time.
    pub(crate) async fn upload_time(&self, package: &Purl) -> Result<Option<Timestamp>, ListError> {
        let outline = self.client_for(package).await?.outline(&release::name_of(package)?, Currency::Now).await?;
        let version = release::version_of(package)?.to_string();
        outline.versions.get(&version).ok_or_else(|| no_release(package))?;
        Ok(outline.times.get(&version).copied().map(Timestamp::whole_seconds))
    }

    /// Returns a client for the registry that the package URL names, or for the default registry if it names none.
    pub async fn client_for(&self, package: &Purl) -> Result<Client, AddressError> {
        let http = self.services.http.clone();
        match address::named_by(package) {
            Some(named) => Ok(Client::new(http, named?).with_scope(&package.namespace())),
            None => Ok(Client::new(http, self.default_registry().await?)),
        }
    }

    /// Returns the URL of the registry that this machine uses for packages whose URL names no registry.
    pub async fn default_registry(&self) -> Result<Url, AddressError> {
        let configured = self.services.configured(PackageType::Npm);
        Ok(self.registry.get_or_try_init(|| default_registry(configured)).await?.clone())
    }
}

impl Registry for NpmRegistry {
    type Listing = Published;
    type Facts = Facts;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Published>, ListError> {
        let registry = self.client_for(package).await?;
        let observed_at = Timestamp::from(SystemTime::now());
        let packument = self.packument(package, Currency::Now).await?;
        let published = release::choose(&packument, wanted, package, registry.base().as_str())?;
        let view = release::registry_view(&published, observed_at);
        let refusal = published.entry.integrity().is_empty().then_some(NotAttemptedReason::UnsupportedKind);
        Ok(Listed { file: published.file.clone(), view, refusal, listing: published })
    }

    async fn download(&self, listed: &Listed<Published>, limit: u64) -> Result<Download, RegistryError> {
        let published = &listed.listing;
        if let Some(own) = self.unpublished.iter().find(|own| own.file == listed.file && own.package.path() == published.name.as_str()) {
            return Ok(own.download());
        }
        let registry = Client::new(self.services.http.clone(), published.tarball.clone());
        registry.download(&published.tarball, &published.entry.integrity(), limit, &self.services.cache).await
    }

    async fn facts(&self, listed: Listed<Published>, download: &Download) -> Facts {
        let archive = hints(&download.path, release::read_archive).await;
        let name = listed.listing.name.clone();
        release::facts(name, &listed.listing, archive)
    }

    async fn facts_for_comparison(&self, listed: Listed<Published>, download: &Download) -> Facts {
        let archive = hints(&download.path, release::read_description).await;
        release::facts(listed.listing.name.clone(), &listed.listing, archive)
    }
}
