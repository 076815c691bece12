//! Crates, over cargo's sparse protocol.
//!
//! | address | answer |
//! |---|---|
//! | `config.json` | leads cargo's downloads to this gate |
//! | `se/rd/serde` | the versions of a crate |
//! | `files/NAME/VERSION/download` | the crate |

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use quorate_proto::PackageType;
use quorate_registries::RegistryError;
use quorate_registries::cache::Currency;
use quorate_registries::cargo::index::{CrateName, Line, Registry};
use quorate_registries::integrity::Integrity;
use quorate_registries::private::registry_of;
use serde_json::json;
use url::Url;

use crate::decide::Offer;
use crate::files::Origin;
use crate::gate::{Asked, Gate};
use crate::held::{self, Pinned};
use crate::index::answer;
use crate::refusal::{missing, unavailable};

#[derive(Clone)]
struct Crates {
    gate: Arc<Gate>,
    registry: Arc<Registry>,
}

/// The routes below the address of the gate's crate index.
pub(crate) fn routes(gate: Arc<Gate>, index: Url) -> Router {
    let registry = Arc::new(Registry::new(gate.http.clone(), index));
    let routes = Router::new().route("/config.json", get(config)).route("/files/{name}/{version}/download", get(file));
    routes.route(held::PATH, post(held)).route("/{*path}", get(versions)).with_state(Crates { gate, registry })
}

async fn held(State(crates): State<Crates>, Json(asked): Json<Vec<Pinned>>) -> Json<Vec<String>> {
    let crates = &crates;
    let offers = |release: quorate_proto::Purl| async move {
        let Ok(name) = release.name().parse() else { return Vec::new() };
        crates.lines(&name).await.unwrap_or_default().iter().filter_map(offer).filter(|offer| offer.package == release).collect()
    };
    held::answer(&crates.gate, asked, offers).await
}

async fn config(asked: Asked) -> Response {
    let config = json!({ "dl": format!("{}/cargo/files", asked.base()) });
    answer(&asked.headers, "application/json", config.to_string().into_bytes())
}

async fn versions(State(crates): State<Crates>, Path(path): Path<String>, asked: Asked) -> Response {
    let name = path.rsplit('/').next().and_then(|name| name.parse::<CrateName>().ok()).filter(|name| name.index_path() == path);
    let Some(name) = name else { return missing("this is not the address of a crate") };
    match crates.marked(&name).await {
        Ok(text) => answer(&asked.headers, "text/plain", text.into_bytes()),
        Err(error) => unavailable(&error),
    }
}

async fn file(State(crates): State<Crates>, Path((name, version)): Path<(String, String)>, asked: Asked) -> Response {
    let Ok(name) = name.parse::<CrateName>() else { return missing("this is not the name of a crate") };
    match crates.find(&name, &version).await {
        Ok(Some((offer, origin))) => crates.gate.file(offer, origin, asked).await,
        Ok(None) => missing(&format!("the registry lists no version {version} of {name}")),
        Err(error) => unavailable(&error),
    }
}

impl Crates {
    fn registry_of(&self, name: &CrateName) -> Arc<Registry> {
        let own = registry_of(PackageType::Cargo, name.as_str());
        own.map_or_else(|| Arc::clone(&self.registry), |index| Arc::new(Registry::new(self.gate.http.clone(), index)))
    }

    async fn lines(&self, name: &CrateName) -> Result<Vec<Line>, RegistryError> {
        self.registry_of(name).lines(name, Currency::Latest).await
    }

    /// The crate's versions, of which those are yanked that would be refused: cargo then chooses another one.
    async fn marked(&self, name: &CrateName) -> Result<String, RegistryError> {
        let lines = self.lines(name).await?;
        let offers: Vec<Offer> = lines.iter().filter_map(offer).collect();
        let package = PackageType::Cargo.purl(name.as_str(), None).expect("a valid name");
        let refusals = self.gate.refusals(&package, &offers).await;
        let refused: Vec<_> =
            offers.iter().zip(refusals).filter(|(_, refusal)| refusal.is_some()).map(|(offer, _)| &offer.digest).collect();
        let text = |line: &Line| line.with_yanked(line.is_yanked || refused.contains(&&Some(line.checksum)));
        Ok(lines.iter().map(|line| text(line) + "\n").collect())
    }

    async fn find(&self, name: &CrateName, version: &str) -> Result<Option<(Offer, Origin)>, RegistryError> {
        let lines = self.lines(name).await?;
        let found = lines.iter().find(|line| line.version.to_string() == version);
        let Some((line, offer)) = found.and_then(|line| Some((line, offer(line)?))) else { return Ok(None) };
        Ok(Some((offer, Origin { url: self.registry_of(name).address(line).await?, integrity: Integrity::sha256(line.checksum) })))
    }
}

fn offer(line: &Line) -> Option<Offer> {
    let package = PackageType::Cargo.purl(&line.name, Some(&line.version.to_string())).ok()?;
    Some(Offer { package, file: line.file_name()?, digest: Some(line.checksum), published: line.published_at })
}
