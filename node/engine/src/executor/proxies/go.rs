//! Serves Go modules to a build, and records them. Go itself checks each file against the repository's `go.sum`, so no date
//! has to be kept to.

use std::path::Path;
use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use quorate_proto::Digest;
use quorate_proto::result::Phase;
use quorate_registries::Http;
use quorate_registries::address::{AddressError, below, parse, with_slash};
use quorate_registries::go::{assigned, default_proxy, unescaped};
use url::Url;

use crate::build_dir::{BuildDir, BuildError, Task};
use crate::ecosystem::Context;
use crate::fetch::Inputs;
use crate::proxy::{FetchedFile, Proxy, Recorder, ServeError, describe};
use crate::sandbox::Network;

/// The proxy's port inside the sandbox.
pub(crate) const PORT: u16 = 3141;
/// Go's own limit for a module.
const MODULE_BYTES_MAX: u64 = 500 << 20;

struct Modules {
    /// Only a build that needs a module needs the address.
    upstream: Result<Url, String>,
    http: Http,
    recorder: Recorder,
}

/// Runs a command that downloads modules with the Go in `root`, and records them.
pub(crate) async fn fetch(
    context: &Context,
    root: &Path,
    build_dir: &BuildDir,
    task: impl FnOnce(Network) -> Task,
) -> Result<Inputs, BuildError> {
    let upstream = upstream(context, root).await;
    let upstream = upstream.map_err(|error| format!("{}; name a module proxy with `--registry go=URL`", describe(&error)));
    let proxy = Proxy::start(|recorder| routes(upstream, context.http.clone(), recorder))?;
    let finished = build_dir.run(task(proxy.network(PORT))).await?;
    Inputs::served(&proxy, build_dir, Phase::Fetch, &finished)
}

/// The configured proxy, else that of this machine's Go, else the default of the Go in `root`.
async fn upstream(context: &Context, root: &Path) -> Result<Url, AddressError> {
    let found = default_proxy(context.go_proxy()).await;
    let Err(error @ AddressError::Unknown { .. }) = found else { return found.map(with_slash) };
    let defaults = std::fs::read_to_string(root.join("go.env")).unwrap_or_default();
    let list = std::env::var("GOPROXY").ok().or_else(|| assigned(&defaults, "GOPROXY").map(str::to_owned));
    parse(list.ok_or(error)?.split([',', '|']).next().unwrap_or_default(), "Go's configuration").map(with_slash)
}

pub(crate) fn routes(upstream: Result<Url, String>, http: Http, recorder: Recorder) -> Router {
    Router::new().fallback(answer).with_state(Arc::new(Modules { upstream, http, recorder }))
}

async fn answer(State(modules): State<Arc<Modules>>, uri: Uri) -> Response {
    let (module, file) = uri.path().trim_start_matches('/').split_once("/@v/").unwrap_or_default();
    modules.recorder.answer(module, "application/octet-stream", modules.file(module, file).await)
}

impl Modules {
    async fn file(&self, module: &str, file: &str) -> Result<Option<Bytes>, ServeError> {
        let Some((version, ending @ ("mod" | "zip"))) = file.rsplit_once('.') else { return Ok(None) };
        let upstream = self.upstream.as_ref().map_err(|reason| std::io::Error::other(reason.clone()))?;
        let path = format!("{module}/@v/{file}");
        let (Some(url), Ok(name)) = (below(upstream, &path), path.replace("/@v/", "@").replace('/', "_").parse()) else { return Ok(None) };
        let _permit = self.recorder.ask(module).await?;
        let bytes = self.http.lasting(&url, self.recorder.bytes_left().min(MODULE_BYTES_MAX)).await?;
        let [project, version] = [module, version].map(|text| unescaped(&text.replace("%21", "!")));
        let uri = format!("pkg:golang/{project}@{version}");
        // Go reads the manifests of many versions that it does not use.
        let version = if ending == "zip" { version } else { String::new() };
        let fetched = FetchedFile { name, project, version, uri, url, digest: Digest::of(&bytes), size_bytes: bytes.len() as u64 };
        self.recorder.hand_out(&path, fetched)?;
        Ok(Some(bytes))
    }
}
