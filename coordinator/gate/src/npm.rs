//! npm packages, for npm, pnpm and Yarn.
//!
//! | address | answer |
//! |---|---|
//! | `NAME` | the package's document, with addresses of this gate |
//! | `NAME/VERSION`, `NAME/TAG`, `-/package/NAME/dist-tags` | a part of that document, for Corepack and `npm dist-tag ls` |
//! | `-/ping`, `-/v1/search`, `-/npm/v1/keys`, `-/npm/v1/attestations/…` | the registry's own answer |
//! | `NAME/-/FILE.tgz` | the tarball |
//! | `-/npm/v1/security/…` | what the registry knows about weaknesses, for `npm audit` |

mod audit;
mod document;

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path, RawQuery, State};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use quorate_proto::{FileName, PackageType, Purl};
use quorate_registries::RegistryError;
use quorate_registries::address::below;
use quorate_registries::cache::Currency;
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument::{Entry, Packument};
use quorate_registries::npm::registry::Registry;
use quorate_registries::private::is_declared;
use tokio::task::spawn_blocking;
use url::Url;

use crate::decide::Offer;
use crate::files::Origin;
use crate::gate::{Asked, Gate};
use crate::held::{self, Pinned};
use crate::index::answer;
use crate::refusal::{failed, missing, refused, unavailable};
use document::Part;

/// The shorter form of a document, which is enough for an installation.
const SHORT: &str = "application/vnd.npm.install-v1+json";

/// The questions of `npm audit`, `pnpm audit` and `yarn npm audit`. Others could change something at the registry.
const QUESTIONS: [&str; 3] = ["advisories/bulk", "audits", "audits/quick"];
const SECURITY: &str = "-/npm/v1/security/";
/// What clients read at a registry besides packages. `-/whoami` would tell the gate's own login.
const PAGES: [&str; 3] = ["-/ping", "-/v1/search", "-/npm/v1/keys"];
const ATTESTATIONS: &str = "-/npm/v1/attestations/";
const ANSWER_BYTES_MAX: u64 = 64 << 20;

#[derive(Clone)]
struct Npm {
    gate: Arc<Gate>,
    registry: Registry,
}

/// The routes below the address of the gate's npm registry.
pub(crate) fn routes(gate: Arc<Gate>, registry: Url) -> Router {
    let registry = Registry::new(gate.http.clone(), registry);
    let security = post(audit).layer(DefaultBodyLimit::max(audit::REQUEST_BYTES_MAX));
    let routes = Router::new().route(held::PATH, post(held));
    routes.route(&format!("/{SECURITY}{{*path}}"), security).route("/{*path}", get(package)).with_state(Npm { gate, registry })
}

/// Passes a question of `npm audit` on to the registry that the gate stands for, without the private packages.
async fn audit(State(npm): State<Npm>, Path(path): Path<String>, question: Bytes) -> Response {
    let url = below(npm.registry.base(), &format!("{SECURITY}{path}")).filter(|_| QUESTIONS.contains(&&*path));
    let Some(url) = url else { return missing("the gate passes on no such question") };
    let public = spawn_blocking(move || audit::without_private(&question, |name| is_declared(PackageType::Npm, name)));
    let question = match public.await.expect("reading does not panic") {
        Ok(question) => question,
        Err(reason) => return refused(reason),
    };
    let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
    match npm.gate.http.ask(&url, headers, Bytes::from(question), ANSWER_BYTES_MAX).await {
        Ok((status, _)) if status.is_redirection() => failed("the registry leads this question to another address"),
        Ok((status, answer)) => (status, [(header::CONTENT_TYPE, "application/json")], answer).into_response(),
        Err(error) => unavailable(&error),
    }
}

async fn held(State(npm): State<Npm>, Json(asked): Json<Vec<Pinned>>) -> Json<Vec<String>> {
    let npm = &npm;
    held::answer(&npm.gate, asked, |release| async move { npm.offer_of(&release).await.into_iter().collect() }).await
}

async fn package(State(npm): State<Npm>, Path(path): Path<String>, RawQuery(query): RawQuery, asked: Asked) -> Response {
    let attested = path.strip_prefix(ATTESTATIONS).and_then(|release| audit::name_in(release).parse::<PackageName>().ok());
    let registry = attested.map_or_else(|| npm.registry.clone(), |name| npm.registry.for_name(&name));
    if let Some(mut url) = below(registry.base(), &path).filter(|_| PAGES.contains(&&*path) || path.starts_with(ATTESTATIONS)) {
        url.set_query(query.as_deref());
        if url.query_pairs().any(|(_, text)| audit::names_any(&text, |name| is_declared(PackageType::Npm, name))) {
            return refused("this search names a private package: ask its own registry, with --registry");
        }
        return npm.gate.through(&url).await;
    }
    let tagged = path.strip_prefix("-/package/").and_then(|rest| rest.strip_suffix("/dist-tags"));
    let whole = tagged.unwrap_or(&path);
    let (name, rest) = whole.split_at(whole.match_indices('/').nth(usize::from(whole.starts_with('@'))).map_or(whole.len(), |(at, _)| at));
    let Some(name) = name.parse::<PackageName>().ok().filter(|_| name != "-") else {
        return missing("the gate has packages only, and this is not the name of one: ask the registry itself, with --registry");
    };
    let answered = match (rest.strip_prefix("/-/"), rest.trim_start_matches('/')) {
        (Some(file), _) => npm.tarball(&name, file, asked).await,
        _ if tagged.is_some() => npm.document(&name, Part::Tags, &asked).await,
        (None, "") => npm.document(&name, Part::Whole, &asked).await,
        (None, version) => npm.document(&name, Part::Version(version.to_owned()), &asked).await,
    };
    answered.unwrap_or_else(|error| unavailable(&error))
}

impl Npm {
    async fn offer_of(&self, release: &Purl) -> Option<Offer> {
        let (name, version) = (PackageName::of(release).ok()?, release.version()?);
        let listed = self.registry.for_name(&name).packument(&name, Currency::Latest).await.ok()?;
        offer(&listed, &name, version, listed.versions.get(version)?)
    }

    async fn document(&self, name: &PackageName, part: Part, asked: &Asked) -> Result<Response, RegistryError> {
        let (bytes, listed) = self.registry.for_name(name).document(name, Currency::Latest).await?;
        let offers: Vec<Offer> = listed.versions.iter().filter_map(|(version, entry)| offer(&listed, name, version, entry)).collect();
        let refusals = match name.package() {
            Some(package) => self.gate.refusals(&package, &offers).await,
            None => Vec::new(),
        };
        let refused =
            offers.iter().zip(refusals).filter_map(|(offer, refusal)| Some((offer.package.version()?.to_owned(), refusal?))).collect();
        let view = document::View { files: format!("{}/npm/{name}/-/", asked.base()), refused, is_short: asked.accepts(SHORT) };
        let marked = spawn_blocking(move || part.of(view.of(&bytes)?)).await.expect("writing does not panic");
        let kind = if asked.accepts(SHORT) { SHORT } else { "application/json" };
        // It was read before, so only members that no client reads can be malformed.
        Ok(marked.map_or_else(
            |error| failed(&format!("the registry's document of {name} is not valid: {error}")),
            |text| text.map_or_else(|| missing("the registry lists no such version or tag"), |text| answer(&asked.headers, kind, text)),
        ))
    }

    async fn tarball(&self, name: &PackageName, file: &str, asked: Asked) -> Result<Response, RegistryError> {
        let listed = self.registry.for_name(name).packument(name, Currency::Latest).await?;
        let found = listed.versions.iter().find_map(|(version, entry)| {
            let url = listed.tarball(entry)?;
            (document::file_in(url.as_str()) == file).then_some((version, entry, url))
        });
        let Some((version, entry, url)) = found else { return Ok(missing(&format!("the registry lists no file {file} of {name}"))) };
        let Some(offer) = offer(&listed, name, version, entry) else { return Ok(missing("this version has no valid name")) };
        Ok(self.gate.file(offer, Origin { url, integrity: entry.integrity() }, asked).await)
    }
}

fn offer(listed: &Packument, name: &PackageName, version: &str, entry: &Entry) -> Option<Offer> {
    let file: FileName = document::file_in(listed.tarball(entry)?.as_str()).parse().ok()?;
    Some(Offer { package: name.purl(version)?, file, digest: None, published: listed.times.get(version).copied() })
}
