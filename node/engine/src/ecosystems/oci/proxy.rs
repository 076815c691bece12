//! Serves pip, npm, Go and apt to the steps of one image, on one port, and records every file.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use quorate_proto::{Digest, PackageType, Timestamp};
use quorate_registries::RegistryError;
use quorate_registries::address::with_slash;
use url::Url;

use crate::debian_archive::address::archives;
use crate::ecosystem::Context;
use crate::ecosystems::deb::release::package_url;
use crate::ecosystems::npm::proxy::{PORT, Scope};
use crate::ecosystems::npm::{self, Npm};
use crate::ecosystems::pypi::{self, Pypi};
use crate::proxy::{FetchedFile, Recorder, ServeError, describe, stream_of};

/// An image is no package, so nothing is hidden from its build. The proxies still want a name.
const NOBODY: &str = "quorate-withholds-nothing";

/// The registries of a build. One that this machine lacks is not served.
#[derive(Clone, Debug)]
pub(crate) struct Registries {
    pypi: Option<pypi::proxy::TimeMachine>,
    npm: Option<npm::proxy::TimeMachine>,
    go: Result<Url, String>,
    context: Context,
}

struct Apt {
    /// The main archive, and that of security updates.
    archives: [Option<Url>; 2],
    context: Context,
    recorder: Recorder,
}

/// The variables that lead package clients to the proxy.
pub(super) fn variables() -> Vec<(&'static str, String)> {
    let at = |path: &str| format!("http://127.0.0.1:{PORT}{path}");
    let fixed = [
        ("no_proxy", "127.0.0.1,localhost"),
        ("PIP_DISABLE_PIP_VERSION_CHECK", "1"),
        ("NPM_CONFIG_AUDIT", "false"),
        ("NPM_CONFIG_UPDATE_NOTIFIER", "false"),
        ("NPM_CONFIG_REPLACE_REGISTRY_HOST", "always"),
        // Go refuses a module that is not in `go.sum`.
        ("GOSUMDB", "off"),
    ];
    let places = [
        ("http_proxy", ""),
        ("PIP_INDEX_URL", "/simple/"),
        ("UV_DEFAULT_INDEX", "/simple/"),
        ("NPM_CONFIG_REGISTRY", "/"),
        ("GOPROXY", "/-/go"),
    ];
    places.map(|(name, path)| (name, at(path))).into_iter().chain(fixed.map(|(name, value)| (name, value.to_owned()))).collect()
}

impl Registries {
    /// PyPI and npm as they were at `cutoff`. Debian's archive has no past.
    pub(crate) async fn at(cutoff: Timestamp, context: &Context, python: &Pypi, node: &Npm) -> Self {
        let (cutoff, digest, http, cache) = (Some(cutoff), Digest::of(NOBODY.as_bytes()), &context.http, &context.cache);
        let pypi = async {
            let registries = python.registries(&PackageType::Pypi.purl(NOBODY, None).ok()?).await.ok()?;
            let withheld = pypi::proxy::Withheld {
                project: NOBODY.parse().ok()?,
                version: "0".parse().ok()?,
                digest,
                uploaded_at: None,
                others: Vec::new(),
            };
            Some(pypi::proxy::TimeMachine { registries, cutoff, withheld, http: http.clone(), cache: cache.clone() })
        };
        let npm = async {
            let registry = node.reader.client_for(&PackageType::Npm.purl(NOBODY, None).ok()?).await.ok()?;
            let withheld =
                npm::proxy::Withheld { name: NOBODY.parse().ok()?, version: semver::Version::new(0, 0, 0), digest, others: Vec::new() };
            Some(npm::proxy::TimeMachine {
                registry,
                cutoff,
                pins: [].into(),
                choices: [].into(),
                scope: Scope::All,
                withheld,
                cache: cache.clone(),
            })
        };
        let (pypi, npm, go) = tokio::join!(pypi, npm, quorate_registries::go::default_proxy(context.go_proxy()));
        Self { pypi, npm, go: go.map(with_slash).map_err(|error| describe(&error)), context: context.clone() }
    }

    pub(super) fn routes(self, recorder: Recorder) -> Router {
        let Self { pypi, npm, go, context } = self;
        let python = pypi.map_or_default(|machine| machine.routes(recorder.clone()));
        let node = npm.map_or_default(|machine| machine.routes(recorder.clone()));
        let modules = crate::executor::proxies::go::routes(go, context.http.clone(), recorder.clone());
        let archives = archives(context.registries.get(PackageType::Deb.as_str()).map(String::as_str), &context.deb);
        python.merge(node).nest_service("/-/go", modules).layer(from_fn_with_state(Arc::new(Apt { archives, context, recorder }), proxied))
    }
}

/// Answers what apt asks of any host from this machine's archives. apt itself checks their signatures.
async fn proxied(State(apt): State<Arc<Apt>>, request: Request, next: Next) -> Response {
    if request.uri().host().is_none_or(|host| host == "127.0.0.1") {
        return next.run(request).await;
    }
    let Some(url) = apt.address(request.uri().path()).filter(|_| request.method() == Method::GET) else {
        return StatusCode::FORBIDDEN.into_response();
    };
    apt.recorder.answer("apt", "application/octet-stream", apt.bring(url).await)
}

impl Apt {
    fn address(&self, path: &str) -> Option<Url> {
        let (archive, path) = path.strip_prefix('/')?.split_once('/')?;
        let archive = self.archives[["debian", "debian-security"].iter().position(|name| *name == archive)?].clone().map(with_slash)?;
        let url = archive.join(path).ok().filter(|_| path.starts_with("dists/") || path.starts_with("pool/"))?;
        (url.as_str().starts_with(archive.as_str()) && !path.to_ascii_lowercase().contains("%2f")).then_some(url)
    }

    async fn bring(&self, url: Url) -> Result<Option<Response>, ServeError> {
        let download = match self.context.http.download(&url, None, self.recorder.bytes_left(), &self.context.cache).await {
            Err(RegistryError::NotFound { .. }) => return Ok(None),
            download => download?,
        };
        let name = url.path().rsplit('/').next().unwrap_or_default().replace("%2b", "+").replace("%7e", "~");
        let (project, version, uri) = match name.strip_suffix(".deb").map(|stem| stem.split('_').collect::<Vec<_>>()).as_deref() {
            Some([package, version, architecture]) => {
                ((*package).to_owned(), (*version).to_owned(), package_url(package, version, architecture))
            }
            _ => ("debian-archive".to_owned(), String::new(), url.to_string()),
        };
        let Ok(name) = name.parse() else { return Ok(None) };
        let (file, size_bytes) = (tokio::fs::File::open(&download.path).await?, download.size_bytes);
        self.recorder
            .hand_out(url.as_str(), FetchedFile { name, project, version, uri, url: url.clone(), digest: download.digest, size_bytes })?;
        Ok(Some(([("content-length", size_bytes)], stream_of(file)).into_response()))
    }
}
