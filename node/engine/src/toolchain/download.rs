//! Downloads Rust, Go, Java and Python from conda-forge. Every package must have the SHA-256 that the channel's list states.
//!
//! Only the unpacked files stay in the cache, and an excerpt of the list for each toolchain.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;
use std::time::{Duration, SystemTime};

use quorate_inspect::checkout::tree::reset_modes;
use quorate_proto::result::Tool;
use quorate_proto::{Digest, Timestamp};
use quorate_registries::address::{AddressError, below};
use quorate_registries::cache::{Arrived, Cache, Currency};
use quorate_registries::{Http, RegistryError, traffic};
use rattler_conda_types::Subdir;
use url::Url;

use super::choice::{Product, is_release_of, numbers};
use super::index::{self, Package};
use super::package::{self, Place};
use super::{FILES, How, Kind, Provenance, Toolchain, ToolchainCache, channel};

/// The key of a mirror among the configured registries.
pub const REGISTRY: &str = "conda";
/// How long an excerpt of the list is used.
const EXCERPT: Currency = Currency::Within(Duration::from_hours(24));
/// Largest list, packed or not, and largest package.
const LIST_BYTES_MAX: u64 = 2 << 30;
const PACKAGE_BYTES_MAX: u64 = 1 << 30;

/// Gets toolchains from the cache or from the channel. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Downloads {
    http: Http,
    cache: Cache,
    mirror: Option<String>,
}

/// Why a toolchain is not available.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    /// The channel has no such version for this machine.
    #[error("conda-forge has no {kind} {version} for this machine")]
    NotOffered {
        /// The tool.
        kind: Kind,
        /// The wanted version.
        version: String,
    },
    /// The address of the channel is not valid.
    #[error("cannot find the address of conda-forge")]
    Address(#[from] AddressError),
    /// The channel failed.
    #[error("cannot download from conda-forge; name a mirror with `--registry conda=URL` or in `[registry.conda]`")]
    Channel(#[from] RegistryError),
    /// A package is damaged, or the disk failed.
    #[error("cannot unpack a toolchain into the cache")]
    Unpack(#[from] io::Error),
}

impl Downloads {
    /// `mirror` is the address of a copy of conda-forge. Without it, the machine's conda configuration or the default counts.
    pub fn new(http: Http, cache: Cache, mirror: Option<String>) -> Self {
        Self { http, cache, mirror }
    }

    /// Gets cargo, Go, Java or Python in a version such as `3.12.4`. For `3.12` any cached patch release will do, else the newest.
    ///
    /// A download goes on when the caller stops waiting, so that the next caller finds the toolchain.
    pub async fn get(&self, kind: Kind, version: &str) -> Result<Toolchain, DownloadError> {
        let product = Product::of(kind).ok_or_else(|| DownloadError::NotOffered { kind, version: version.to_owned() })?;
        self.in_background(kind, product, version).await
    }

    /// Gets cargo together with its rustc, in a version such as `1.95.0`.
    pub(crate) async fn rust(&self, version: &str) -> Result<Toolchain, DownloadError> {
        self.in_background(Kind::Cargo, Product::Rust, version).await
    }

    async fn in_background(&self, kind: Kind, product: Product, version: &str) -> Result<Toolchain, DownloadError> {
        let (this, version) = (self.clone(), version.to_owned());
        let task = traffic::within(traffic::current(), async move { this.cached_or_new(kind, product, &version).await });
        tokio::spawn(task).await.map_err(io::Error::other)?
    }

    /// The same as [`Self::get`], without a download.
    pub async fn cached(&self, kind: Kind, version: &str) -> Option<Toolchain> {
        self.cached_product(kind, Product::of(kind)?, version).await
    }

    async fn cached_product(&self, kind: Kind, product: Product, version: &str) -> Option<Toolchain> {
        let toolchains = ToolchainCache::new(&self.cache);
        let names = toolchains.versions(kind);
        let versions = names.iter().filter_map(|name| name.strip_suffix(product.mark()));
        let name = versions.filter(|own| is_release_of(own, version)).max_by_key(|own| numbers(own))?.to_owned() + product.mark();
        blocking(move || Ok(toolchains.get(kind, &name))).await.ok().flatten()
    }

    async fn cached_or_new(&self, kind: Kind, product: Product, version: &str) -> Result<Toolchain, DownloadError> {
        let not_offered = || DownloadError::NotOffered { kind, version: version.to_owned() };
        let subdir = Subdir::current().ok_or_else(not_offered)?;
        if let Some(toolchain) = self.cached_product(kind, product, version).await {
            return Ok(toolchain);
        }
        let toolchains = ToolchainCache::new(&self.cache);
        let _lock = blocking(move || toolchains.lock(kind.name())).await?;
        // Another process may have finished it while this one waited for the lock.
        if let Some(toolchain) = self.cached_product(kind, product, version).await {
            return Ok(toolchain);
        }
        let mut packages = Vec::new();
        for (part, subdir) in [(product, subdir)].into_iter().chain(product.common_part().map(|part| (part, Subdir::NoArch))) {
            let folder = file_in(&channel::address(self.mirror.as_deref())?, &format!("{subdir}/"))?;
            let excerpt = self.excerpt(&folder, part).await?;
            for package in part.choose(&excerpt, version).ok_or_else(not_offered)? {
                packages.push((package.clone(), file_in(&folder, &package.file)?));
            }
        }
        tracing::info!(%kind, version = packages[0].0.version, "downloading a toolchain");
        self.install(kind, product, &packages).await
    }

    /// `packages` begins with that of the program. Each comes with its address.
    async fn install(&self, kind: Kind, product: Product, packages: &[(Package, Url)]) -> Result<Toolchain, DownloadError> {
        let (toolchains, (program, address)) = (ToolchainCache::new(&self.cache), &packages[0]);
        let stored_as = format!("{}{}", program.version, product.mark());
        let later = toolchains.folder_of(kind, &stored_as).ok_or_else(|| io::Error::other("the version is too long"))?.join(FILES);
        let staging = toolchains.stage()?;
        let mut tools = Vec::new();
        for (package, url) in packages {
            let digest = digest_of(package, url)?;
            let download = self.http.download(url, Some(digest), PACKAGE_BYTES_MAX, &self.cache).await?;
            let (name, place) = (package.file.clone(), Place { now: staging.folder(), later: later.clone() });
            blocking(move || package::unpack(&download.path, &name, product, &place).and_then(|()| fs::remove_file(&download.path)))
                .await?;
            tools.push(Tool { name: package.name.clone(), version: package.version.clone(), digest: Some(digest) });
        }
        if !staging.folder().join("bin").join(kind.name()).is_file() {
            return Err(DownloadError::NotOffered { kind, version: program.version.clone() });
        }
        // A mirror's address may be private, so the record names the package instead.
        let Package { name, version, build, .. } = program;
        let uri = format!("pkg:conda/{name}@{version}?build={build}&channel={}", channel::NAME);
        let digest = digest_of(program, address)?;
        let provenance = Provenance { how: How::Unpacked, uri, digest, built_with: tools.split_off(1), replaced: Vec::new() };
        Ok(blocking(move || reset_modes(&staging.folder()).and_then(|()| toolchains.keep(staging, kind, &stored_as, provenance))).await?)
    }

    /// The builds of a program and of its libraries.
    async fn excerpt(&self, folder: &Url, product: Product) -> Result<Vec<Package>, DownloadError> {
        let user = rustix::process::geteuid().as_raw();
        let name = format!("conda-{}-{user}-{}", product.package(), Digest::of(folder.as_str().as_bytes()).to_hex());
        let now = Timestamp::from(SystemTime::now());
        let stored = self.cache.own_derived_bytes(&name).and_then(|bytes| serde_json::from_slice::<(Timestamp, Vec<Package>)>(&bytes).ok());
        if let Some((_, packages)) = stored.filter(|(read_at, _)| EXCERPT.allows(*read_at, now)) {
            return Ok(packages);
        }
        let mut url = file_in(folder, "repodata.json.zst")?;
        let list = match self.list(&url).await {
            Err(DownloadError::Channel(RegistryError::NotFound { .. })) => {
                url = file_in(folder, "repodata.json")?;
                self.list(&url).await?
            }
            other => other?,
        };
        let read = blocking(move || excerpt_of(list.path(), product)).await;
        let packages = read.map_err(|error| RegistryError::Unreadable { url: Box::new(url), reason: error.to_string() })?;
        self.cache.put_own_derived(&name, &[&serde_json::to_vec(&(now, &packages)).map_err(io::Error::other)?])?;
        Ok(packages)
    }

    /// Downloads the list into a file that is deleted when it is dropped.
    async fn list(&self, url: &Url) -> Result<Arrived, DownloadError> {
        let (mut response, mut file) = (self.http.open(url, LIST_BYTES_MAX).await?, self.cache.incoming()?);
        let url = || Box::new(url.clone());
        while let Some(chunk) = response.chunk().await.map_err(|_| RegistryError::Truncated { url: url(), got: file.size_bytes() })? {
            traffic::bytes(chunk.len() as u64);
            file.write(&chunk)?;
            if file.size_bytes() > LIST_BYTES_MAX {
                return Err(RegistryError::TooLarge { url: url(), limit: LIST_BYTES_MAX }.into());
            }
        }
        Ok(file.finish()?)
    }
}

/// Reads the list twice if the program has libraries, because only the first reading tells their names.
fn excerpt_of(list: &Path, product: Product) -> io::Result<Vec<Package>> {
    const ZSTD: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
    let mut head = [0; 4];
    File::open(list)?.read_exact(&mut head)?;
    let open = || -> io::Result<Box<dyn io::Read>> {
        let file = File::open(list)?;
        Ok(if head == ZSTD { Box::new(package::zstd(file)?.take(LIST_BYTES_MAX)) } else { Box::new(file) })
    };
    let programs = index::read(open()?, &[product.package()].into())?;
    let names = product.libraries(&programs);
    let libraries = if names.is_empty() { Vec::new() } else { index::read(open()?, &names)? };
    Ok([programs, libraries].concat())
}

fn file_in(folder: &Url, name: &str) -> Result<Url, RegistryError> {
    below(folder, name).ok_or_else(|| RegistryError::Malformed { url: Box::new(folder.clone()), reason: format!("{name:?} is not in it") })
}

fn digest_of(package: &Package, url: &Url) -> Result<Digest, RegistryError> {
    let malformed = |_| RegistryError::Malformed { url: Box::new(url.clone()), reason: "its SHA-256 in the list is not valid".to_owned() };
    Digest::from_hex(package.sha256.as_deref().unwrap_or_default()).map_err(malformed)
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}
