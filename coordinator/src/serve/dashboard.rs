//! The dashboard: HTML pages without scripts or external files.
//!
//! Texts in results can be hostile. maud escapes them, and [`words`] shortens them and removes control characters. They never
//! become links. The only stylesheet is part of the page, and the Content-Security-Policy allows it by its hash.
//!
//! Pages ignore query parameters that they do not know, because mail programs and chats add their own to links.

mod advice;
mod advised;
mod artifact;
mod artifact_data;
mod chooser;
mod comparisons;
mod coverage;
mod declared;
mod diff;
mod dissent;
mod evidence;
mod git_links;
mod home;
mod incidents;
mod inputs;
mod layout;
mod listed;
mod network;
mod operator;
mod operators;
mod package;
mod package_data;
mod proof;
mod registries;
mod search;
mod typed;
mod words;

use std::sync::LazyLock;
use std::time::SystemTime;

use axum::Router;
use axum::extract::{Path, Query, Request, State};
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::get;
use data_encoding::BASE64;
use maud::Html;
use quorate_proto::{Digest, Purl, Timestamp};
use serde::Deserialize;

use crate::serve::site::{ApiError, App, Parsed, SlotQuery, pick};
use crate::verdicts::built_with::BuiltWith;
use advised::Advised;
use comparisons::Comparisons;
use layout::{Frame, message};

/// The usual qualifiers by which results tell packages of one name apart.
const QUALIFIERS: [&str; 4] = ["arch", "classifier", "repository_url", "type"];

static STYLE: &str = include_str!("dashboard/style.css");

static POLICY: LazyLock<HeaderValue> = LazyLock::new(|| {
    let hash = BASE64.encode(Digest::of(STYLE.as_bytes()).as_bytes());
    let policy = format!(
        "default-src 'none'; style-src 'sha256-{hash}'; img-src data:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
    );
    HeaderValue::from_str(&policy).expect("base64 fits a header")
});

/// The routes of all pages.
pub(crate) fn routes() -> Router<App> {
    Router::new()
        .route("/", get(home))
        .route("/search", get(search))
        .route("/package/{*purl}", get(package))
        .route("/artifact/{digest}", get(artifact))
        .route("/operators", get(operators))
        .route("/operator/{operator}", get(operator))
        .route("/incidents", get(incidents))
        .route("/registries", get(registries))
        .route("/coverage", get(coverage))
        .route("/network", get(network))
}

/// The page `/`: artifacts that need attention, then the newest verdicts.
async fn home(State(app): State<App>, query: Parsed<home::HomeQuery>) -> Response {
    let query = match query.map_err(ApiError::from).and_then(|Query(query)| query.check()) {
        Ok(query) => query,
        Err(error) => return failure(&app, &error),
    };
    let operators = app.policy.enrolled().len();
    match app.read_with_policy(move |store, policy| home::Home::load(store, policy, &query)).await {
        Ok(home) => page(&app, StatusCode::OK, "Verdicts", &home.render(app.policy.threshold(), operators)),
        Err(error) => failure(&app, &error),
    }
}

/// The page `/search`: an exact match, similar names, or a choice.
async fn search(State(app): State<App>, query: Parsed<search::SearchQuery>) -> Response {
    let text = match query {
        Ok(Query(query)) => query.text(),
        Err(error) => return failure(&app, &error.into()),
    };
    let found = match app.read_with_policy(move |store, policy| search::Search::load(store, policy, text)).await {
        Ok(found) => found,
        Err(error) => return failure(&app, &error),
    };
    match found.only() {
        Some(path) => Redirect::to(&path).into_response(),
        None => page_with(&app, StatusCode::OK, "Search", &found.text, &found.render()),
    }
}

/// The page `/package/{purl}`: the releases of a package. The address ends in the package URL as it is written everywhere.
async fn package(State(app): State<App>, address: Uri) -> Response {
    let text = address.path().trim_start_matches("/package/").trim_start_matches("pkg:");
    let with = |qualifiers: &str| format!("pkg:{text}?{qualifiers}").trim_end_matches('?').parse::<Purl>();
    let query = address.query().unwrap_or_default();
    let is_known = |pair: &&str| pair.split_once('=').is_some_and(|(name, _)| QUALIFIERS.contains(&name));
    let Ok(known) = with(&query.split('&').filter(is_known).collect::<Vec<_>>().join("&")) else {
        return failure(&app, &ApiError::not_found("the URL of a package page must end in a package URL, such as pkg:pypi/click"));
    };
    let whole = with(query).ok().filter(|whole| *whole != known);
    let read = app.read_with_policy(move |store, policy| {
        // Another parameter counts as a qualifier only if some result has it.
        let exact =
            whole.map(|whole| package_data::Package::load(store, policy, whole)).transpose()?.filter(|found| !found.releases.is_empty());
        let found = exact.map_or_else(|| package_data::Package::load(store, policy, known), Ok)?;
        let comparisons = Comparisons::load(store, policy, &found.asked)?;
        let advised = Advised::about(store, policy, |one| one.concerns(&found.asked));
        let builds = if advised.is_empty() { found.built_with(store)? } else { BuiltWith::of_package(store, &found.asked)? };
        Ok((advised, comparisons, found, builds))
    });
    match read.await {
        Ok((advised, comparisons, found, builds)) if !found.releases.is_empty() || !comparisons.is_empty() => {
            page(&app, StatusCode::OK, &found.title(), &found.render(&advised, &comparisons, builds.as_ref()))
        }
        Ok((advised, _, found, builds)) if !advised.is_empty() => {
            page(&app, StatusCode::OK, &found.title(), &advised.page(&found.title(), builds.as_ref()))
        }
        Ok((_, _, found, _)) => {
            let hint = format!("no operator has checked {}: search for a similar name above", found.asked);
            failure(&app, &ApiError::not_found(hint))
        }
        Err(error) => failure(&app, &error),
    }
}

/// The page `/artifact/{digest}`: one verdict with its evidence.
async fn artifact(State(app): State<App>, Path(text): Path<String>, query: Parsed<ArtifactQuery>) -> Response {
    match load_artifact(&app, &text, query).await {
        Ok(Found::One(found)) => page(&app, StatusCode::OK, &found.title(), &found.render(&app)),
        Ok(Found::Advised(advised, builds)) => {
            page(&app, StatusCode::OK, "A compromised file", &advised.page("A compromised file", builds.as_ref()))
        }
        Ok(Found::Several(chooser)) => page(&app, StatusCode::OK, "One file, several packages", &chooser.render()),
        Err(error) => failure(&app, &error),
    }
}

/// The parameters of a [`SlotQuery`], among any others.
#[derive(Deserialize)]
struct ArtifactQuery {
    package: Option<String>,
    file: Option<String>,
}

/// The page for a digest: one artifact, a choice of several, or the advisories about a file without results.
enum Found {
    One(Box<artifact_data::ArtifactData>),
    Several(chooser::Chooser),
    Advised(Advised, Option<BuiltWith>),
}

async fn load_artifact(app: &App, text: &str, query: Parsed<ArtifactQuery>) -> Result<Found, ApiError> {
    let Query(ArtifactQuery { package, file }) = query?;
    let slot = SlotQuery { package, file }.slot()?;
    let digest: Digest = text.parse().map_err(|_| ApiError::not_found("the URL of a file page must end in `sha256:` and 64 hex digits"))?;
    let artifacts = app.read(move |store| store.artifacts(digest, slot.as_ref())).await?;
    if artifacts.is_empty() {
        let advised =
            app.read_with_policy(move |store, policy| Ok(Advised::about(store, policy, |one| one.digest() == Some(digest)))).await?;
        if !advised.is_empty() {
            return Ok(Found::Advised(advised, app.read(move |store| BuiltWith::of_file(store, digest)).await?));
        }
    }
    if artifacts.len() > 1 {
        return app.read_with_policy(move |store, policy| chooser::Chooser::load(store, policy, artifacts)).await.map(Found::Several);
    }
    let artifact = pick(artifacts)?;
    app.read(move |store| artifact_data::ArtifactData::load(store, artifact)).await.map(|page| Found::One(Box::new(page)))
}

/// The page `/operators`: the operators that can vote.
async fn operators(State(app): State<App>) -> Response {
    match app.read_with_policy(operators::Operators::load).await {
        Ok(found) => page(&app, StatusCode::OK, "Operators", &found.render()),
        Err(error) => failure(&app, &error),
    }
}

/// The page `/operator/{operator}`: the record of one operator. The address ends in its key or in its name.
async fn operator(State(app): State<App>, Path(text): Path<String>) -> Response {
    let unknown = || ApiError::not_found("no operator has this key or name");
    let Some(key) = app.policy.named(&text).or_else(|| text.parse().ok()) else { return failure(&app, &unknown()) };
    match app.read_with_policy(move |store, policy| operator::Operator::load(store, policy, key)).await {
        Ok(Some(found)) => page(&app, StatusCode::OK, &format!("Operator {}", found.name), &found.render(&app.policy, now())),
        Ok(None) => failure(&app, &unknown()),
        Err(error) => failure(&app, &error),
    }
}

/// The page `/incidents`: what needs attention now.
async fn incidents(State(app): State<App>) -> Response {
    match app.read_with_policy(incidents::Incidents::load).await {
        Ok(found) => page(&app, StatusCode::OK, "Incidents", &found.render(&app.policy, now())),
        Err(error) => failure(&app, &error),
    }
}

/// The page `/registries`: files that registries showed differently to different nodes.
async fn registries(State(app): State<App>) -> Response {
    match app.read_with_policy(registries::Registries::load).await {
        Ok(found) => page(&app, StatusCode::OK, "Registries", &found.render()),
        Err(error) => failure(&app, &error),
    }
}

/// The page `/coverage`: the share of new releases that were compared and rebuilt.
async fn coverage(State(app): State<App>) -> Response {
    match super::coverage::load(&app).await {
        Ok(found) => page(&app, StatusCode::OK, "Coverage", &coverage::render(&found, app.ingest.logs_comparisons())),
        Err(error) => failure(&app, &error),
    }
}

/// The page `/network`: the log, its witnesses, and the nodes.
async fn network(State(app): State<App>) -> Response {
    match app.read_with_policy(network::Network::load).await {
        Ok(found) => page(&app, StatusCode::OK, "Health of the network", &found.render(now())),
        Err(error) => failure(&app, &error),
    }
}

/// Answers a request for an address that does not exist. Browsers get a page, programs get JSON.
pub async fn not_found(State(app): State<App>, request: Request) -> Response {
    let accepted = request.headers().get(header::ACCEPT).and_then(|formats| formats.to_str().ok()).unwrap_or_default();
    let error = ApiError::not_found("there is no page at this address");
    let is_for_people = accepted.contains("text/html") && !request.uri().path().starts_with("/api/");
    if is_for_people { failure(&app, &error) } else { error.into_response() }
}

fn now() -> Timestamp {
    Timestamp::from(SystemTime::now())
}

fn failure(app: &App, error: &ApiError) -> Response {
    let title = if error.status() == StatusCode::NOT_FOUND { "Not found" } else { "This page cannot be shown" };
    page(app, error.status(), title, &message(title, error.hint()))
}

fn page(app: &App, status: StatusCode, title: &str, body: &Html) -> Response {
    page_with(app, status, title, "", body)
}

/// Renders a page with a text in its search field.
fn page_with(app: &App, status: StatusCode, title: &str, search: &str, body: &Html) -> Response {
    let frame = Frame { title, search, style: STYLE, log_size: app.store().log().published().head.size, vkey: &app.vkey };
    let html = frame.render(body).into_string();
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8")),
        (header::CONTENT_SECURITY_POLICY, POLICY.clone()),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-cache")),
    ];
    (status, headers, html).into_response()
}
