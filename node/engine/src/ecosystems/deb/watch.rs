//! Watches a suite of a Debian archive through its signed `InRelease` file and the package indexes that it names.
//!
//! A release file is refused if no key of the keyring signed it, or if its `Valid-Until` has passed. The watch machine
//! refuses one that is older than the last accepted one.

use std::collections::BTreeMap;
use std::io::{BufRead, Write as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use quorate_proto::{Digest, Purl, Timestamp};
use tokio::task::spawn_blocking;
use url::Url;

use crate::changes::listing::{Artifact, Currency, Listing, Page, Position};
use crate::changes::problem::{Kind, Problem};
use crate::changes::wire::{Ask, Wire};
use crate::debian_archive::index::{self, Binary};
use crate::debian_archive::release::{Named, ReleaseFile};
use crate::debian_archive::signature::{self, SignatureError};

const IN_RELEASE_BYTES_MAX: u64 = 8 << 20;

/// One suite to watch.
#[derive(Clone, Debug)]
pub struct Debian {
    /// The archive's base address, ending in a slash.
    pub archive: Url,
    /// The name of the suite.
    pub suite: String,
    /// Components to read, such as `main`.
    pub components: Vec<String>,
    /// Architectures to read.
    pub architectures: Vec<String>,
    /// The keys that may sign it.
    pub keyring: PathBuf,
    /// Namespace of the package URLs, such as `debian`.
    pub namespace: String,
    /// The `repository_url` for package URLs, if this is not the default archive.
    pub repository: Option<String>,
    /// Packages to watch by name.
    pub listed: Vec<Purl>,
    /// Whether to watch all other packages too.
    pub extent: Extent,
}

/// Selects which packages of an index to watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// All packages.
    All,
    /// Only listed packages.
    Listed,
}

impl Debian {
    /// Fetches all packages of the suite; none if the suite did not change since `since`.
    pub async fn poll(&self, wire: &Wire, since: Option<&Position>) -> Result<Page, Problem> {
        let url = self.address(&format!("dists/{}/InRelease", self.suite))?;
        let body = wire.feed(Ask::get(url.clone(), "text/plain, */*", IN_RELEASE_BYTES_MAX)).await?;
        let text = signed_text(&body.bytes, &self.keyring, &url).await?;
        let release = ReleaseFile::parse(&text).map_err(|reason| Problem::malformed(format!("{url}: {reason}")))?;
        let now = Timestamp::from(SystemTime::now());
        if let Some(until) = release.valid_until.filter(|until| *until < now) {
            return Err(Problem::new(Kind::Untrusted, format!("{url} was valid until {}", until.to_minute())));
        }
        let date = u64::try_from(release.date.unix_seconds()).unwrap_or(0);
        let next = Position { number: date, token: Digest::of(text.as_bytes()).to_hex() };
        // An older release file needs no reading: the watch machine refuses it because of its date.
        let is_known = since.is_some_and(|since| since.token == next.token || since.number > next.number);
        let found = if is_known { Vec::new() } else { self.packages(wire, &release).await? };
        Ok(Page { found, ..Page::ending_at(next) })
    }

    async fn packages(&self, wire: &Wire, release: &ReleaseFile) -> Result<Vec<(Purl, Listing)>, Problem> {
        let mut found: BTreeMap<Purl, Listing> = BTreeMap::new();
        for component in &self.components {
            for architecture in &self.architectures {
                let folder = format!("{component}/binary-{architecture}");
                let named = release.packages(&folder).ok_or_else(|| {
                    Problem::malformed(format!("suite {} has no index {folder}/Packages in a supported format and size", self.suite))
                })?;
                let bytes = self.index(wire, release, &folder, &named).await?;
                let (this, named) = (self.clone(), named.name.clone());
                let read = spawn_blocking(move || this.read(&bytes, &named)).await;
                for (package, artifact) in read.map_err(|error| Problem::new(Kind::Passing, error.to_string()))?? {
                    found.entry(package).or_default().artifacts.push(artifact);
                }
            }
        }
        Ok(found.into_iter().collect())
    }

    /// Fetches an index by its digest, if the archive supports that: a file with that name never changes.
    async fn index(&self, wire: &Wire, release: &ReleaseFile, folder: &str, named: &Named) -> Result<Vec<u8>, Problem> {
        let dists = format!("dists/{}/{folder}", self.suite);
        if release.has_hashes {
            let url = self.address(&format!("{dists}/by-hash/SHA256/{}", named.digest.to_hex()))?;
            match wire.file(url, named.size_bytes, named.digest).await {
                Err(problem) if problem.kind == Kind::Absent => {}
                answer => return answer,
            }
        }
        wire.file(self.address(&format!("{dists}/{}", named.name))?, named.size_bytes, named.digest).await
    }

    fn read(&self, bytes: &[u8], name: &str) -> Result<Vec<(Purl, Artifact)>, Problem> {
        let listed = artifacts(index::unpacked(bytes, name), &self.namespace, self.repository.as_deref());
        let mut all = Vec::new();
        for artifact in listed.map_err(|reason| Problem::malformed(format!("{name} of {}: {reason}", self.suite)))? {
            let own = artifact.package.without_version();
            let before = all.len();
            all.extend(self.listed.iter().filter(|listed| is_of(listed, &own)).map(|listed| (listed.clone(), artifact.clone())));
            if all.len() == before && self.extent == Extent::All {
                all.push((own, artifact));
            }
        }
        Ok(all)
    }

    fn address(&self, path: &str) -> Result<Url, Problem> {
        self.archive.join(path).map_err(|error| Problem::malformed(format!("{}: {error}", self.archive)))
    }
}

/// Whether a package of the index is the listed one. The architecture counts only if the list names one.
fn is_of(listed: &Purl, own: &Purl) -> bool {
    let same = |key: &str| listed.qualifier(key).is_none_or(|value| own.qualifier(key) == Some(value));
    listed.name() == own.name() && listed.namespace() == own.namespace() && same("arch")
}

/// The files in a `Packages` index. One unreadable entry makes the whole index an error.
pub fn artifacts(text: impl BufRead, namespace: &str, repository: Option<&str>) -> Result<Vec<Artifact>, String> {
    let binaries = index::all_in(text).map_err(|error| error.to_string())?;
    let artifact = |binary: &Binary| {
        artifact(binary, namespace, repository)
            .ok_or_else(|| format!("{:.200} {:.200} is not a valid package", binary.package, binary.version))
    };
    binaries.iter().map(artifact).collect()
}

fn artifact(binary: &Binary, namespace: &str, repository: Option<&str>) -> Option<Artifact> {
    let Binary { package: name, version, architecture, path, digest, .. } = binary;
    let is_word = |text: &String| !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphanumeric() || b"+-.:~_".contains(&b));
    if ![name, version, architecture].into_iter().all(is_word) {
        return None;
    }
    let version = version.replace('+', "%2B").replace(':', "%3A").replace('~', "%7E");
    let package: Purl = format!("pkg:deb/{namespace}/{}@{version}?arch={architecture}", name.replace('+', "%2B")).parse().ok()?;
    Some(Artifact {
        package: repository.map_or(package.clone(), |url| package.in_repository(url)),
        file: path.rsplit('/').next()?.parse().ok()?,
        checksum: format!("sha256:{}", digest.to_hex()),
        published_at: None,
        currency: Currency::Current,
    })
}

/// Checks the signature and returns only the text that it covers.
async fn signed_text(bytes: &[u8], keyring: &Path, url: &Url) -> Result<String, Problem> {
    let here =
        |error: std::io::Error| Problem::new(Kind::Disk, format!("the signature of {url} cannot be checked on this machine: {error}"));
    let mut file = tempfile::NamedTempFile::new().map_err(here)?;
    file.write_all(bytes).map_err(here)?;
    signature::signed_text(file.path(), keyring).await.map_err(|error| match error {
        SignatureError::Host(error) => here(error),
        SignatureError::NotText => Problem::malformed(format!("{url}: {error}")),
        SignatureError::Unsigned { .. } => Problem::new(Kind::Untrusted, format!("{url}: {error}")),
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn an_index_lists_one_file_per_package_version_and_architecture() {
        let hex = Digest::of(b"x").to_hex();
        let stanza = |name: &str| {
            format!(
                "Package: {name}\nVersion: 1:2.0+b1~x\nArchitecture: all\nDescription: d\n more: text\nFilename: pool/main/d/demo_2.0_all.deb\nSize: 7\nSHA256: {hex}\n\n"
            )
        };
        let all = artifacts((stanza("demo") + &stanza("g++")).as_bytes(), "debian", None).unwrap();
        assert_eq!(all[0].package.version(), Some("1:2.0+b1~x"));
        assert_eq!((all[0].package.qualifier("arch"), all[0].file.as_str()), (Some("all"), "demo_2.0_all.deb"));
        assert_eq!(all[1].package.name(), "g++");
        for wrong in [stanza("demo").replace("SHA256", "SHA1"), stanza("a b"), stanza("demo").replace(&hex, "00")] {
            assert!(artifacts(wrong.as_bytes(), "debian", None).is_err(), "{wrong}");
        }
    }
}
