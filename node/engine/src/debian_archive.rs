//! Reads a Debian archive. Every file is checked by a chain of digests that begins with a signature.
//!
//! 1. `gpgv` checks `InRelease` against a keyring.
//! 2. `InRelease` has the SHA-256 of the indexes, `Packages.xz` and `Sources.xz`.
//! 3. The indexes have the SHA-256 of all packages.
//!
//! Dates are not checked: mirrors are often late, and the digests in an old signed index are still correct.
//! [`address`] chooses the archive. [`release`] and [`index`] read the text of its files.

pub mod address;
pub mod debian;
pub mod index;
pub mod release;
pub mod signature;
pub mod snapshot;
pub mod sources_index;
pub mod upstream_sources;

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use quorate_proto::Digest;
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::http::served::is_message;
use quorate_registries::{Http, RegistryError};
use url::Url;

use release::ReleaseFile;
use signature::{SIGNATURE_END, SIGNED, SignatureError, signed_text};

const ACCEPT: &str = "*/*";
const IN_RELEASE_BYTES_MAX: u64 = 8 << 20;
/// Largest compressed index, in bytes.
const INDEX_BYTES_MAX: u64 = 128 << 20;
/// Accepts a release file from the cache that is less than an hour old.
pub const OF_THE_HOUR: Currency = Currency::Within(Duration::from_hours(1));

/// One suite of an archive, and the keys that may sign it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suite {
    /// The archive's base address.
    pub archive: Url,
    /// The suite, such as `bookworm-updates`.
    pub name: String,
    /// The only keys that may sign the suite.
    pub keyring: PathBuf,
}

/// A release file with a valid signature.
#[derive(Clone, Debug)]
pub struct Signed {
    /// The address of the file.
    pub url: Url,
    /// The whole file, with its signature.
    pub bytes: Vec<u8>,
    /// The part that the signature covers.
    pub release: ReleaseFile,
}

impl Suite {
    /// Makes the address of a file from its path in the archive.
    pub fn address(&self, path: &str) -> Result<Url, RegistryError> {
        // A `%` in a file name is literal. Without escaping, servers would decode it.
        let text = format!("{}/{}", self.archive.as_str().trim_end_matches('/'), path.replace('%', "%25"));
        let malformed = |reason: String| RegistryError::Malformed { url: Box::new(self.archive.clone()), reason };
        if path.split('/').any(|part| part.is_empty() || part == "..") {
            return Err(malformed(format!("`{path}` is not a valid path in an archive")));
        }
        text.parse().map_err(|error| malformed(format!("`{path}`: {error}")))
    }

    /// Fetches the release file and checks its signature.
    pub async fn signed(&self, http: &Http, currency: Currency) -> Result<Signed, RegistryError> {
        let url = self.address(&format!("dists/{}/InRelease", self.name))?;
        let bytes = http.bytes(&url, ACCEPT, currency, IN_RELEASE_BYTES_MAX).await?.bytes.to_vec();
        let file = tempfile::NamedTempFile::new().map_err(disk(&url))?;
        fs::write(file.path(), &bytes).map_err(disk(&url))?;
        let malformed = |reason: String| RegistryError::Malformed { url: Box::new(url.clone()), reason };
        let is_cut =
            bytes.starts_with(SIGNED.as_bytes()) && !bytes.windows(SIGNATURE_END.len()).any(|line| line == SIGNATURE_END.as_bytes());
        let broken = if is_cut { "it ends before its signature" } else { "it is an error message" };
        let text = signed_text(file.path(), &self.keyring).await.map_err(|error| match error {
            SignatureError::Host(source) => disk(&url)(source),
            _ if is_cut || is_message(&bytes) => RegistryError::Unreadable { url: Box::new(url.clone()), reason: broken.to_owned() },
            error => malformed(error.to_string()),
        });
        match text.and_then(|text| ReleaseFile::parse(&text).map_err(malformed)) {
            Ok(release) => Ok(Signed { url, bytes, release }),
            Err(error) => {
                // Do not keep a bad copy in the cache: every later read would fail too.
                http.forget(&url, ACCEPT).await;
                Err(error)
            }
        }
    }

    /// Fetches an index, such as `main/source/Sources.xz`, and checks its digest.
    ///
    /// The address contains the digest, so the file cannot change between two requests. If the mirror does not support
    /// such addresses, the index is fetched by its name.
    pub async fn index(&self, signed: &Signed, name: &str, http: &Http, cache: &Cache) -> Result<(Digest, PathBuf), RegistryError> {
        let missing =
            || RegistryError::Malformed { url: Box::new(signed.url.clone()), reason: format!("the release file lists no {name}") };
        let digest = signed.release.digest(name).ok_or_else(missing)?;
        if let Some(path) = cache.get(digest) {
            return Ok((digest, path));
        }
        let folder = name.rsplit_once('/').map_or("", |(folder, _)| folder);
        let url = self.address(&format!("dists/{}/{folder}/by-hash/SHA256/{}", self.name, digest.to_hex()))?;
        let download = match http.download(&url, Some(digest), INDEX_BYTES_MAX, cache).await {
            Err(RegistryError::NotFound { .. }) => {
                let url = self.address(&format!("dists/{}/{name}", self.name))?;
                http.download(&url, Some(digest), INDEX_BYTES_MAX, cache).await
            }
            other => other,
        };
        Ok((digest, download?.path))
    }
}

fn disk(url: &Url) -> impl FnOnce(std::io::Error) -> RegistryError + use<> {
    let url = Box::new(url.clone());
    move |source| RegistryError::Disk { url, source }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_path_that_leaves_the_archive_is_refused() {
        let suite =
            Suite { archive: "http://debian.example/debian/".parse().unwrap(), name: "bookworm".to_owned(), keyring: PathBuf::new() };
        assert_eq!(suite.address("pool/main/a~1+b.deb").unwrap().as_str(), "http://debian.example/debian/pool/main/a~1+b.deb");
        for path in ["../x", "pool/../../x", "/pool", "pool//x"] {
            assert!(suite.address(path).is_err(), "{path}");
        }
    }
}
