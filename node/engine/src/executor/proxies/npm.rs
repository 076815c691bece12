//! Serves an npm registry as it was at a given moment.
//!
//! Versions published at or after that moment are hidden, and `dist-tags` are adjusted. Versions in the source's lock
//! file are always shown: a mirror may report wrong times, but a checksum in the source is older than the artifact.
//! The release that is being rebuilt is always hidden.

mod view;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use quorate_proto::{Digest, FileName, Purl, Timestamp};
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::integrity::Integrity;
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument;
use quorate_registries::npm::packument::Packument;
use quorate_registries::npm::registry::Registry;
use quorate_registries::{Download, RegistryError};
use semver::Version;
use url::Url;

use crate::executor::npm_lock::{Choices, Pins};
use crate::proxy::{FetchedFile, Recorder, ServeError, stream_of};
use crate::without;
use view::visible;

/// The proxy's port inside the sandbox.
pub const PORT: u16 = 4873;
/// Longest request path to answer, in bytes.
const PATH_BYTES_MAX: usize = 1024;

/// A registry as it was before a moment.
#[derive(Clone, Debug)]
pub struct TimeMachine {
    /// The registry.
    pub registry: Registry,
    /// The moment. Versions published at or after it are hidden. `None` shows the registry of today.
    pub cutoff: Option<Timestamp>,
    /// Versions in the source's lock file.
    pub pins: Pins,
    /// The version of each requirement, if the lock file states it.
    pub choices: Choices,
    /// Which versions of a pinned package to show.
    pub scope: Scope,
    /// The release to hide at any moment.
    pub withheld: Withheld,
    /// The cache for downloads.
    pub cache: Cache,
}

/// Selects which versions of a pinned package are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The pinned ones and those from before the moment.
    All,
    /// Only the pinned ones. Needed if npm cannot read the lock file.
    Pinned,
}

/// The release that is being rebuilt. A build that could download it would prove nothing.
#[derive(Clone, Debug)]
pub struct Withheld {
    /// Its package. This version and later ones are hidden.
    pub name: PackageName,
    /// Its version.
    pub version: Version,
    /// Its digest. A file with this digest is hidden under every name.
    pub digest: Digest,
    /// Releases of other packages to hide, because the build must go without them.
    pub others: Vec<Purl>,
}

#[derive(Debug)]
struct Shared {
    machine: TimeMachine,
    recorder: Recorder,
}

/// The object that a path names.
#[derive(Debug, PartialEq, Eq)]
enum Asked {
    Package(PackageName),
    Tarball(PackageName, String),
}

/// A tarball that the build may download.
struct Offer {
    url: Url,
    integrity: Integrity,
}

impl TimeMachine {
    /// HTTP routes for the recording proxy.
    pub fn routes(self, recorder: Recorder) -> Router {
        Router::new().fallback(get(answer)).with_state(Arc::new(Shared { machine: self, recorder }))
    }
}

impl Withheld {
    /// Whether a file that another build has fetched is hidden from this one.
    pub(crate) fn covers(&self, file: &FetchedFile) -> bool {
        let release = file.project.parse().ok().zip(packument::version(&file.version));
        file.digest == self.digest || release.is_none_or(|(name, version)| self.hides(&name, &version))
    }

    fn hides(&self, name: &PackageName, version: &Version) -> bool {
        let is_other = without::named(&self.others, name.as_str(), version).is_some();
        (*name == self.name && *version >= self.version) || is_other
    }
}

async fn answer(State(shared): State<Arc<Shared>>, uri: Uri) -> Response {
    match asked(uri.path()) {
        Some(Asked::Package(name)) => shared.recorder.answer(name.as_str(), "application/json", shared.package(&name).await),
        Some(Asked::Tarball(name, version)) => {
            shared.recorder.answer(name.as_str(), "application/octet-stream", shared.tarball(&name, &version).await)
        }
        None => StatusCode::NOT_FOUND.into_response(),
    }
}

/// Parses the paths `/name`, `/@scope%2Fname` and `/name/-/name-1.0.0.tgz`.
fn asked(path: &str) -> Option<Asked> {
    let path = path.strip_prefix('/').filter(|path| path.len() <= PATH_BYTES_MAX)?;
    let path = path.replace("%2f", "/").replace("%2F", "/").replace("%40", "@");
    let Some((name, file)) = path.split_once("/-/") else { return path.parse().ok().map(Asked::Package) };
    let name: PackageName = name.parse().ok()?;
    let file = file.replace("%2B", "+").replace("%2b", "+");
    let version = file.strip_prefix(name.bare())?.strip_prefix('-')?.strip_suffix(".tgz")?;
    let version = packument::version(version)?.to_string();
    Some(Asked::Tarball(name, version))
}

impl Shared {
    async fn package(&self, name: &PackageName) -> Result<Option<String>, ServeError> {
        let _permit = self.recorder.ask(name.as_str()).await?;
        let Some(packument) = self.known(name).await? else { return Ok(None) };
        let visible = visible(name, &packument, &self.machine);
        self.recorder.offer(name.as_str(), visible.versions.len(), !visible.is_unfiltered)?;
        Ok(Some(view::render(name, &packument, &visible, &self.machine.choices)))
    }

    /// Fetches the document of a package. If a cached copy has no times or lacks a pinned version, it is fetched again.
    async fn known(&self, name: &PackageName) -> Result<Option<Packument>, ServeError> {
        let machine = &self.machine;
        let then = self.document(name, Currency::before(machine.cutoff)).await?;
        let tells = |packument: &Packument| {
            let is_pinned = |version| packument.versions.contains_key(version);
            !packument.times.is_empty() && machine.pins.get(name).is_none_or(|pins| pins.keys().all(is_pinned))
        };
        match then {
            Some(packument) if machine.cutoff.is_some() && !tells(&packument) => self.document(name, Currency::Now).await,
            then => Ok(then),
        }
    }

    async fn document(&self, name: &PackageName, currency: Currency) -> Result<Option<Packument>, ServeError> {
        match self.machine.registry.packument(name, currency).await {
            Ok(packument) => Ok(Some(packument)),
            Err(RegistryError::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    async fn tarball(&self, name: &PackageName, version: &str) -> Result<Option<Body>, ServeError> {
        let machine = &self.machine;
        if packument::version(version).is_none_or(|version| machine.withheld.hides(name, &version)) {
            return Ok(None);
        }
        if let Some(offer) = self.pinned(name, version)? {
            match self.bring(name, version, &offer).await {
                // This registry uses other addresses. The package document names the right one.
                Err(ServeError::Registry(RegistryError::NotFound { .. })) => {}
                brought => return brought,
            }
        }
        let packument = {
            let _permit = self.recorder.ask(name.as_str()).await?;
            self.known(name).await?
        };
        let Some(packument) = packument else { return Ok(None) };
        let is_visible = visible(name, &packument, machine).versions.contains(&version);
        let entry = packument.versions.get(version).filter(|_| is_visible);
        let Some((entry, url)) = entry.and_then(|entry| Some((entry, packument.tarball(entry)?))) else { return Ok(None) };
        self.bring(name, version, &Offer { url, integrity: entry.integrity() }).await
    }

    /// The tarball of a pinned version. Its checksum is in the lock file, so no package document is needed.
    fn pinned(&self, name: &PackageName, version: &str) -> Result<Option<Offer>, ServeError> {
        let pin = self.machine.pins.get(name).and_then(|versions| versions.get(version)?.as_deref());
        let Some(integrity) = pin.map(|text| Integrity::parse(text, None)).filter(|integrity| !integrity.is_empty()) else {
            return Ok(None);
        };
        let url = self.machine.registry.usual_tarball(name, &format!("{}-{version}.tgz", name.bare()))?;
        Ok(Some(Offer { url, integrity }))
    }

    async fn bring(&self, name: &PackageName, version: &str, offer: &Offer) -> Result<Option<Body>, ServeError> {
        let machine = &self.machine;
        if offer.integrity.is_empty() {
            return Ok(None);
        }
        let download = machine.registry.download(&offer.url, &offer.integrity, self.recorder.bytes_left(), &machine.cache).await?;
        let Download { path, digest, size_bytes } = download;
        let file: Option<FileName> = format!("{}-{version}.tgz", name.flat()).parse().ok();
        // The same bytes may be published under another name.
        let Some(file) = file.filter(|_| digest != machine.withheld.digest) else { return Ok(None) };
        let opened = tokio::fs::File::open(&path).await?;
        let uri = name.purl(version).map_or_else(|| offer.url.to_string(), |purl| purl.to_string());
        let project = name.to_string();
        let fetched = FetchedFile { name: file, project, version: version.to_owned(), uri, url: offer.url.clone(), digest, size_bytes };
        self.recorder.hand_out(&format!("{name}@{version}"), fetched)?;
        Ok(Some(stream_of(opened)))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_path_asks_for_a_package_or_one_of_its_tarballs() {
        let name = |text: &str| text.parse::<PackageName>().unwrap();
        assert_eq!(asked("/a"), Some(Asked::Package(name("a"))));
        for path in ["/@s%2fa", "/@s%2Fa", "/%40s%2Fa", "/@s/a"] {
            assert_eq!(asked(path), Some(Asked::Package(name("@s/a"))), "{path}");
        }
        assert_eq!(asked("/@s/a/-/a-1.0.0-rc.1.tgz"), Some(Asked::Tarball(name("@s/a"), "1.0.0-rc.1".to_owned())));
        for path in ["/", "/-/npm/v1/security/audits", "/a/-/b-1.0.0.tgz", "/a/-/a-x.tgz", "/http://x/y", "/../x", "/a/latest", "/a%00"] {
            assert_eq!(asked(path), None, "{path}");
        }
    }
}
