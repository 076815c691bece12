//! Reads an npm registry: package documents and tarballs.
//!
//! Mirrors drop fields, and some report wrong times. So only names, versions and the address of the tarball are
//! required. Every tarball is checked against all checksums in the document.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_proto::Digest;
use url::Url;

use crate::address::{below, with_slash};
use crate::cache::{Cache, Currency};
use crate::integrity::Integrity;
use crate::npm::PackageName;
use crate::npm::SCOPES;
use crate::npm::packument::{self, Packument};
use crate::{Download, Http, RegistryError};

/// Largest package document, in bytes.
pub const PACKUMENT_BYTES_MAX: u64 = 96 << 20;

/// Asks for the full document. The abbreviated one has no publication times.
const ACCEPT: &str = "application/json";

type Parser = fn(&[u8], &Url) -> Result<Packument, String>;

/// One registry, and those of this machine's scopes.
#[derive(Clone, Debug)]
pub struct Registry {
    http: Http,
    base: Url,
    scopes: BTreeMap<String, Url>,
}

impl Registry {
    /// Creates a client for the registry at `base`.
    pub fn new(http: Http, base: Url) -> Self {
        Self { http, base: with_slash(base), scopes: SCOPES.clone() }
    }

    /// Requests the packages of this scope from the registry itself, for a package URL that names the registry.
    #[must_use]
    pub fn with_scope(mut self, scope: &str) -> Self {
        self.scopes.remove(scope.trim_start_matches('@'));
        self
    }

    /// Returns the client for the registry of a private name, or else this client.
    #[must_use]
    pub fn for_name(&self, name: &PackageName) -> Self {
        let own = crate::private::registry_of(quorate_proto::PackageType::Npm, name.as_str());
        own.map_or_else(|| self.clone(), |base| Self { http: self.http.clone(), base, scopes: BTreeMap::new() })
    }

    /// The base address, ending in a slash.
    pub fn base(&self) -> &Url {
        &self.base
    }

    /// The HTTP client.
    pub fn http(&self) -> &Http {
        &self.http
    }

    /// Fetches the document of a package.
    pub async fn packument(&self, name: &PackageName, currency: Currency) -> Result<Packument, RegistryError> {
        Ok(self.document(name, currency).await?.1)
    }

    /// Fetches the document of a package, and returns it as it is, too.
    pub async fn document(&self, name: &PackageName, currency: Currency) -> Result<(Bytes, Packument), RegistryError> {
        self.read(name, currency, packument::parse).await
    }

    /// Fetches only the versions of a package with their upload times. The entries of the versions are empty.
    pub async fn outline(&self, name: &PackageName, currency: Currency) -> Result<Packument, RegistryError> {
        Ok(self.read(name, currency, packument::parse_outline).await?.1)
    }

    async fn read(&self, name: &PackageName, currency: Currency, parse: Parser) -> Result<(Bytes, Packument), RegistryError> {
        let url = join(self.base_of(name), &name.encoded())?;
        let body = self.http.bytes(&url, ACCEPT, currency, PACKUMENT_BYTES_MAX).await?;
        let bytes = body.bytes.clone();
        let parsed = tokio::task::spawn_blocking(move || parse(&body.bytes, &body.url)).await;
        let parsed = parsed.unwrap_or_else(|error| Err(error.to_string()));
        match parsed {
            Ok(packument) if packument.name.as_deref() == Some(name.as_str()) => Ok((bytes, packument)),
            // An error message is JSON too.
            Ok(_) => Err(self.http.unreadable(url, ACCEPT, format!("it does not describe {name}")).await),
            Err(reason) => Err(self.http.unreadable(url, ACCEPT, reason).await),
        }
    }

    /// The address where registries usually serve a tarball.
    pub fn usual_tarball(&self, name: &PackageName, file: &str) -> Result<Url, RegistryError> {
        join(self.base_of(name), &format!("{name}/-/{file}"))
    }

    /// Downloads a tarball and checks it against all its checksums.
    pub async fn download(&self, url: &Url, integrity: &Integrity, limit: u64, cache: &Cache) -> Result<Download, RegistryError> {
        // A lock file can give one package the checksum of another, so a cached tarball counts only for the path that served it.
        let family = format!("npm-{}", Digest::of(url.path().as_bytes()).to_hex());
        self.http.download_checked(url, integrity, &family, limit, cache).await
    }

    fn base_of(&self, name: &PackageName) -> &Url {
        name.scope().and_then(|scope| self.scopes.get(scope)).unwrap_or(&self.base)
    }
}

fn join(base: &Url, path: &str) -> Result<Url, RegistryError> {
    below(base, path).ok_or_else(|| RegistryError::Malformed {
        url: Box::new(base.clone()),
        reason: format!("`{path}` does not give an address below the registry"),
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn addresses_stay_below_the_registry() {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let registry = Registry::new(Http::new().unwrap(), "http://registry.example/npm".parse().unwrap());
        let scoped: PackageName = "@scope/name".parse().unwrap();
        assert_eq!(join(registry.base_of(&scoped), &scoped.encoded()).unwrap().as_str(), "http://registry.example/npm/@scope%2Fname");
        assert_eq!(
            registry.usual_tarball(&scoped, "name-1.0.0.tgz").unwrap().as_str(),
            "http://registry.example/npm/@scope/name/-/name-1.0.0.tgz"
        );
        for path in ["../x", "/x", "http://other.example/", "//other.example/x"] {
            assert!(join(registry.base(), path).is_err(), "{path}");
        }
        let own: Url = "http://own.example/".parse().unwrap();
        let registry = Registry { scopes: [("scope".to_owned(), own.clone())].into(), ..registry };
        assert_eq!((registry.base_of(&scoped), registry.base_of(&"name".parse().unwrap())), (&own, registry.base()));
        assert_eq!(registry.clone().with_scope("@scope").base_of(&scoped), registry.base());
    }
}
