//! Compares Go modules with their source repositories, as specified in `docs/spec/build-types.md`, section "Go modules".
//!
//! A module's zip is only a selection of a commit's files, so nothing is built and no code runs.

mod archive;
mod comparison;
mod database;
mod files;
mod history;
pub mod module;
mod page;
mod place;
mod requirements;
mod search;
#[cfg(test)]
mod tests;
mod versions;

use std::fmt;
use std::sync::Arc;
use std::time::SystemTime;

use futures::future::BoxFuture;
use quorate_proto::result::RegistryView;
use quorate_proto::{FileName, Purl};
use quorate_registries::address::{self, AddressError, with_slash};
use quorate_registries::go::{Settings, assigned, default_proxy};
use quorate_registries::{Download, RegistryError};
use tokio::sync::OnceCell;
use url::Url;

use super::no_release;
use crate::registry::{ListError, Listed, Registry};
use crate::release::ChoiceError;
use crate::services::Services;
use archive::Archive;
pub use comparison::{UNREAD_HISTORY, has_unread_history};
pub(crate) use database::Recorded;
use module::Module;

/// The maximum size of a metadata response, such as a version list or an `.info` file, in bytes.
pub const PAGE_BYTES_MAX: u64 = 1 << 20;

/// A callback that fetches the text of Go's `go.env` file on a machine where Go is not installed. It returns `None` if the file is
/// unavailable.
pub type GoEnvSource = Arc<dyn Fn() -> BoxFuture<'static, Option<String>> + Send + Sync>;

/// A client for Go module proxies. It uses the proxy that a package URL names, or the default proxy if the URL names none.
#[derive(Clone)]
pub struct ModuleProxy {
    services: Arc<Services>,
    proxy: Arc<OnceCell<Url>>,
    settings: Arc<OnceCell<Settings>>,
    go_env_source: Option<GoEnvSource>,
    /// The text of Go's `go.env`, fetched on first use.
    go_env: Arc<OnceCell<String>>,
}

impl fmt::Debug for ModuleProxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ModuleProxy").field("proxy", &self.proxy).finish_non_exhaustive()
    }
}

/// A module version and its location on a proxy.
#[derive(Clone, Debug)]
pub struct Listing {
    module: Module,
    proxy: Url,
    zip: Url,
}

/// The facts about a downloaded module version.
#[derive(Debug)]
pub struct Facts {
    pub(crate) listing: Listing,
    /// The parsed zip, or the reason why it cannot be read.
    archive: Result<Archive, String>,
}

impl ModuleProxy {
    /// Creates the client, without making any request. `go_env_source` supplies Go's default settings if Go is not installed.
    pub fn new(services: Arc<Services>, go_env_source: Option<GoEnvSource>) -> Self {
        Self { services, proxy: Arc::default(), settings: Arc::default(), go_env_source, go_env: Arc::default() }
    }

    /// Returns the URL of the proxy for the module `path`. Fails for a private module unless the package URL names a proxy, because a
    /// private module's name must not be sent to the default proxy.
    async fn proxy_for(&self, package: &Purl, path: &str) -> Result<Url, ListError> {
        let proxy = match address::named_by(package) {
            Some(named) => named?,
            None if self.settings().await.uses_proxy(path) => self.proxy.get_or_try_init(|| self.usual_proxy()).await?.clone(),
            None => return Err(ListError::Private(path.to_owned())),
        };
        Ok(with_slash(proxy))
    }

    /// Returns the highest tagged version, preferring stable versions to pre-releases, as Go does when no version is requested.
    pub(crate) async fn newest_version(&self, package: &Purl) -> Result<String, ListError> {
        let path = module::path_of(package).ok_or_else(|| ChoiceError::NoProject(Box::new(package.clone())))?;
        let versions = self.versions(&path, &self.proxy_for(package, &path).await?).await?;
        versions
            .into_iter()
            .max_by_key(|version| version.pre.is_empty())
            .map(|version| format!("v{version}"))
            .ok_or_else(|| no_release(package))
    }

    async fn usual_proxy(&self) -> Result<Url, AddressError> {
        match default_proxy(crate::services::go_proxy(&self.services.registries)).await {
            // Use Go's built-in default only if Go is not installed and `GOPROXY` is unset. A user who has turned the proxy off does not
            // want the default.
            Err(unknown @ AddressError::Unknown { .. }) if self.is_without_go().await => {
                let list = self.default_of("GOPROXY").await.ok_or(unknown)?;
                address::parse(list.split([',', '|']).next().unwrap_or_default(), "Go's defaults")
            }
            found => found,
        }
    }

    async fn settings(&self) -> &Settings {
        self.settings.get_or_init(Settings::of_this_machine).await
    }

    async fn is_without_go(&self) -> bool {
        self.settings().await.database.is_empty() && std::env::var_os("GOPROXY").is_none()
    }

    /// Returns Go's default value for a setting such as `GOPROXY`. Quorate has no built-in registry URLs, so it reads the value from Go's
    /// own `go.env`.
    async fn default_of(&self, variable: &str) -> Option<String> {
        let source = self.go_env_source.as_ref()?;
        let text = self.go_env.get_or_try_init(async || source().await.ok_or(())).await.ok()?;
        assigned(text, variable).map(str::to_owned)
    }
}

impl Registry for ModuleProxy {
    type Listing = Listing;
    type Facts = Facts;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Listing>, ListError> {
        let module = Module::of(package)?;
        let proxy = self.proxy_for(package, &module.path).await?;
        let invalid = || ChoiceError::NoVersion(Box::new(package.clone()));
        let (file, zip) = (module.file_name().ok_or_else(invalid)?, module.on(&proxy, "zip").ok_or_else(invalid)?);
        if let Some(wanted) = wanted.filter(|wanted| **wanted != file) {
            return Err(
                ChoiceError::UnknownFile { package: Box::new(package.clone()), file: wanted.clone(), known: file.to_string() }.into()
            );
        }
        let listing = Listing { module, proxy, zip };
        listing.info(&self.services).await?;
        // `published_at` stays unset: the time in `.info` is the commit time, which the commit's author can choose freely.
        let (url, observed_at) = (listing.zip.to_string(), SystemTime::now().into());
        let view = RegistryView { url, size_bytes: 0, index_checksum: None, published_at: None, observed_at };
        Ok(Listed { file, view, refusal: None, listing })
    }

    async fn download(&self, listed: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        self.services.http.download(&listed.listing.zip, None, limit, &self.services.cache).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        let path = download.path.clone();
        let read = tokio::task::spawn_blocking(move || Archive::read(&path)).await;
        Facts { listing: listed.listing, archive: read.map_err(std::io::Error::other).flatten().map_err(|error| error.to_string()) }
    }
}

/// The proxy's `.info` response for a version. Its values are unverified, so they are only used as hints.
#[derive(Debug, Default, serde::Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Info {
    time: Option<quorate_proto::Timestamp>,
    origin: Option<Origin>,
}

#[derive(Debug, Default, serde::Deserialize)]
#[serde(default)]
struct Origin {
    #[serde(rename = "URL")]
    url: String,
    #[serde(rename = "Subdir")]
    folder: String,
    #[serde(rename = "Hash")]
    commit: String,
}

impl Listing {
    /// Returns the location of `module` on `proxy`, or `None` if it has no valid URL.
    fn of(module: Module, proxy: &Url) -> Option<Self> {
        Some(Self { zip: module.on(proxy, "zip")?, module, proxy: proxy.clone() })
    }

    async fn info(&self, services: &Services) -> Result<Info, RegistryError> {
        let Some(url) = self.module.on(&self.proxy, "info") else { return Ok(Info::default()) };
        Ok(serde_json::from_slice(&services.http.lasting(&url, PAGE_BYTES_MAX).await?).unwrap_or_default())
    }
}

impl Facts {
    /// Returns the module's `h1:` checksum, or the reason why its zip cannot be read.
    pub(crate) fn sum(&self) -> Result<quorate_proto::ModuleSum, &String> {
        self.archive.as_ref().map(Archive::sum)
    }
}
