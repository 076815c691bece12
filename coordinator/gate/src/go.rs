//! Go modules, over the protocol of `GOPROXY`.
//!
//! | address | answer |
//! |---|---|
//! | `MODULE/@v/list` | the versions that pass, because Go has no mark for the others |
//! | `MODULE/@v/VERSION.zip` | the module |
//! | anything else | the proxy's own answer: times, requirements, and the database of checksums |

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::future::join_all;
use quorate_proto::{Purl, Timestamp};
use quorate_registries::RegistryError;
use quorate_registries::address::{below, with_slash};
use quorate_registries::cache::Currency;
use quorate_registries::go::unescaped;
use quorate_registries::integrity::Integrity;
use quorate_registries::private::{covers, registry_of};
use semver::Version;
use serde::Deserialize;
use url::Url;

use crate::decide::Offer;
use crate::files::Origin;
use crate::gate::{Asked, Gate};
use crate::held::{self, Pinned};
use crate::index::answer;
use crate::refusal::{missing, unavailable};

const TEXT: &str = "text/plain; charset=utf-8";
const PAGE_BYTES_MAX: u64 = 16 << 20;

/// The newest versions whose age is looked up for a list. Go takes the newest one.
const AGES: usize = 5;

#[derive(Clone)]
struct Modules {
    gate: Arc<Gate>,
    proxy: Url,
}

/// A version's file `.info`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Info {
    time: Timestamp,
}

/// The routes below the address of the gate's module proxy.
pub(crate) fn routes(gate: Arc<Gate>, proxy: Url) -> Router {
    Router::new().route(held::PATH, post(held)).route("/{*path}", get(any)).with_state(Modules { gate, proxy: with_slash(proxy) })
}

async fn held(State(modules): State<Modules>, Json(asked): Json<Vec<Pinned>>) -> Json<Vec<String>> {
    let offers = |release: Purl| {
        let module = format!("{}/{}", release.namespace(), release.name());
        std::future::ready(release.version().and_then(|version| offer(&module, version)).into_iter().collect())
    };
    held::answer(&modules.gate, asked, offers).await
}

async fn any(State(mut modules): State<Modules>, Path(path): Path<String>, asked: Asked) -> Response {
    let looked_up = path.strip_prefix("sumdb/").and_then(|rest| rest.split_once("/lookup/")).map(|(_, release)| release);
    let module = looked_up.unwrap_or(&path).split('@').next().unwrap_or_default();
    match registry_of(quorate_proto::PackageType::Golang, &unescaped(module)) {
        Some(_) if looked_up.is_some() => return missing("this module is private: add it to GONOSUMDB"),
        Some(own) => modules.proxy = own,
        None => {}
    }
    let Some(url) = below(&modules.proxy, &path) else { return missing("this is not the address of a module") };
    let answered = match path.split_once("/@v/") {
        Some((module, "list")) => modules.list(module, &url, &asked).await,
        Some((module, file)) if let Some(version) = file.strip_suffix(".zip") => modules.zip(module, version, url, asked).await,
        Some((module, file)) if let Some(offer) = private_manifest(module, file) => Ok(modules.gate.description(offer, &url, &asked).await),
        _ => Ok(modules.gate.page(&url, TEXT, &asked).await),
    };
    answered.unwrap_or_else(|error| unavailable(&error))
}

impl Modules {
    async fn zip(&self, module: &str, version: &str, url: Url, asked: Asked) -> Result<Response, RegistryError> {
        let Some(offer) = offer(module, &unescaped(version)) else { return Ok(missing("this is not a version of a module")) };
        // The time in `.info` is that of the commit, which its author chooses. The age counts from when the proxy or the gate got it.
        let made_at = self.time(module, version).await;
        // The proxy has no checksums. Go compares the module with its database.
        Ok(self.gate.file_made_at(made_at, offer, Origin { url, integrity: Integrity::default() }, asked).await)
    }

    async fn list(&self, module: &str, url: &Url, asked: &Asked) -> Result<Response, RegistryError> {
        let body = self.gate.http.bytes(url, "*/*", Currency::Latest, PAGE_BYTES_MAX).await?;
        let text = String::from_utf8_lossy(&body.bytes);
        let mut versions: Vec<&str> = text.split_whitespace().collect();
        versions.sort_by_cached_key(|version| std::cmp::Reverse(Version::parse(version.trim_start_matches('v')).ok()));
        let times = join_all(versions.iter().take(AGES).map(|version| self.time(module, version))).await;
        let offers = versions.iter().filter_map(|version| offer(module, version));
        let offers: Vec<Offer> =
            offers.zip(times.into_iter().chain(std::iter::repeat(None))).map(|(offer, published)| Offer { published, ..offer }).collect();
        let Ok(package) = Purl::of("golang", &unescaped(module), None) else { return Ok(missing("this is not the name of a module")) };
        let refusals = self.gate.refusals(&package, &offers).await;
        let passing = offers.iter().zip(refusals).filter(|(_, refusal)| refusal.is_none()).filter_map(|(offer, _)| offer.package.version());
        Ok(answer(&asked.headers, TEXT, passing.flat_map(|version| [version, "\n"]).collect::<String>().into_bytes()))
    }

    /// When the commit of a version says that it was made. The version is no older than that.
    async fn time(&self, module: &str, version: &str) -> Option<Timestamp> {
        let url = below(&self.proxy, &format!("{module}/@v/{version}.info"))?;
        let body = self.gate.http.bytes(&url, "application/json", Currency::Latest, PAGE_BYTES_MAX).await.ok()?;
        serde_json::from_slice(&body.bytes).ok().map(|info: Info| info.time)
    }
}

/// Go checks a public module's `.mod` file against its checksum database, which knows no private module.
fn private_manifest(module: &str, file: &str) -> Option<Offer> {
    let release = offer(module, &unescaped(file.strip_suffix(".mod")?)).filter(|offer| covers(&offer.package))?;
    Some(Offer { file: unescaped(file).parse().ok()?, ..release })
}

fn offer(module: &str, version: &str) -> Option<Offer> {
    let package = Purl::of("golang", &unescaped(module), Some(version)).ok()?;
    Some(Offer { package, file: format!("{version}.zip").parse().ok()?, digest: None, published: None })
}
