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
mod badge;
mod chart;
mod chooser;
mod comparisons;
mod coverage;
mod declared;
mod diff;
mod dissent;
mod evidence;
mod git_links;
mod incidents;
mod inputs;
mod join;
mod layout;
mod listed;
mod maintainers;
mod network;
mod operator;
mod operators;
mod overview;
mod package;
mod proof;
mod registries;
mod release;
mod review;
mod search;
mod typed;
mod verdict_list;
mod words;

use std::sync::{Arc, LazyLock};
use std::time::SystemTime;

use axum::Router;
use axum::extract::{Path, Query, Request, State};
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::get;
use data_encoding::BASE64;
use maud::Html;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_tally::Policy;
use serde::Deserialize;

use crate::serve::site::{ApiError, App, Parsed, SlotQuery, pick};
use crate::store::state::State as StoredState;
use crate::store::{Store, StoreError};
use crate::verdicts::built_with::BuiltWith;
use crate::verdicts::release::{Release, ReleaseReader};
use advised::Advised;
use join::Owner;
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
        .route("/verdicts", get(verdicts))
        .route("/join", get(join))
        .route("/badge/{*purl}", get(badge))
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

/// The page `/`. With the parameters of `/verdicts`, it is that page, because older links have them.
async fn home(State(app): State<App>, query: Parsed<verdict_list::VerdictQuery>) -> Response {
    if !query.as_ref().is_ok_and(|Query(query)| query.is_empty()) {
        return verdicts(State(app), query).await;
    }
    let survey = app.surveyor.latest();
    match app.read_with_policy(move |store, policy| overview::Overview::load(store, policy, survey, now())).await {
        Ok(overview) => page(&app, StatusCode::OK, "Overview", &overview.render()),
        Err(error) => failure(&app, &error),
    }
}

/// The page `/verdicts`: the newest verdicts on rebuilt files.
async fn verdicts(State(app): State<App>, query: Parsed<verdict_list::VerdictQuery>) -> Response {
    let query = match query.map_err(ApiError::from).and_then(|Query(query)| query.check()) {
        Ok(query) => query,
        Err(error) => return failure(&app, &error),
    };
    match app.read_with_policy(move |store, policy| verdict_list::VerdictList::load(store, policy, &query)).await {
        Ok(list) => page(&app, StatusCode::OK, "Verdicts", &list.render()),
        Err(error) => failure(&app, &error),
    }
}

/// The page `/join`: how to take part.
async fn join(State(app): State<App>) -> Response {
    match read_with_owner(&app, |_, _| Ok(())).await {
        Ok(((), owner)) => page(&app, StatusCode::OK, "Join", &join::render(&owner, Some(&app.policy))),
        Err(error) => failure(&app, &error),
    }
}

/// The only page of a coordinator that has no operator yet.
#[derive(Clone)]
pub(crate) struct Welcome {
    pub(crate) state: StoredState,
    pub(crate) address: String,
    pub(crate) vkey: String,
}

impl Welcome {
    pub(crate) async fn page(self) -> Response {
        let Self { state, address, vkey } = self;
        let Ok(Ok(owner)) = tokio::task::spawn_blocking(move || Owner::load(&state, address, Arc::default())).await else {
            return ApiError::internal().into_response();
        };
        respond(StatusCode::OK, &Frame { title: "Join", search: "", style: STYLE, log_size: 0, vkey: &vkey }, &join::render(&owner, None))
    }
}

/// The image `/badge/{purl}`.
async fn badge(State(app): State<App>, address: Uri) -> Response {
    let Ok(package) = format!("pkg:{}", address.path().trim_start_matches("/badge/").trim_start_matches("pkg:")).parse::<Purl>() else {
        return failure(&app, &ApiError::not_found("the URL of a badge must end in a package URL, such as pkg:pypi/click"));
    };
    match app.read_with_policy(move |store, policy| ReleaseReader::new(store, policy, now()).newest(&package)).await {
        Ok(newest) => {
            let headers = [(header::CONTENT_TYPE, "image/svg+xml"), (header::CACHE_CONTROL, "max-age=300")];
            (headers, [(header::CONTENT_SECURITY_POLICY, POLICY.clone())], badge::render(&newest).into_string()).into_response()
        }
        Err(error) => failure(&app, &error),
    }
}

/// The page `/search`: an exact match, similar names, or a choice.
async fn search(State(app): State<App>, query: Parsed<search::SearchQuery>) -> Response {
    let text = match query {
        Ok(Query(query)) => query.text(),
        Err(error) => return failure(&app, &error.into()),
    };
    let (found, owner) = match read_with_owner(&app, move |store, policy| search::Search::load(store, policy, text)).await {
        Ok(found) => found,
        Err(error) => return failure(&app, &error),
    };
    match found.only() {
        Some(path) => Redirect::to(&path).into_response(),
        None => page_with(&app, StatusCode::OK, "Search", &found.text, &found.render(&owner)),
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
    let read = read_with_owner(&app, move |store, policy| {
        // Another parameter counts as a qualifier only if some result has it.
        let load = |package| package::Package::load(store, policy, package, now());
        whole.map(load).transpose()?.filter(package::Package::has_releases).map_or_else(|| load(known), Ok)
    });
    match read.await {
        Ok((found, owner)) if found.is_unknown() => {
            page(&app, StatusCode::NOT_FOUND, "Not checked", &maintainers::unknown(&found.asked, &owner))
        }
        Ok((found, owner)) => page(&app, StatusCode::OK, &found.title(), &found.render(&owner)),
        Err(error) => failure(&app, &error),
    }
}

/// The page `/artifact/{digest}`: one verdict with its evidence.
async fn artifact(State(app): State<App>, Path(text): Path<String>, query: Parsed<ArtifactQuery>) -> Response {
    match load_artifact(&app, &text, query).await {
        Ok(Found::One(found, release, owner)) => {
            page(&app, StatusCode::OK, &found.title(), &found.render(&app, release.as_deref(), &owner))
        }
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
    One(Box<artifact_data::ArtifactData>, Option<Box<Release>>, Owner),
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
    let read = read_with_owner(app, move |store, policy| {
        let release = ReleaseReader::new(store, policy, now()).read(&artifact.slot.package)?;
        Ok((artifact_data::ArtifactData::load(store, artifact)?, release))
    });
    read.await.map(|((page, release), owner)| Found::One(Box::new(page), release.map(Box::new), owner))
}

/// The page `/operators`: the operators that can vote.
async fn operators(State(app): State<App>) -> Response {
    let survey = app.surveyor.latest();
    match app.read_with_policy(move |store, policy| operators::Operators::load(store, policy, survey.as_deref(), now())).await {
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
    let error = ApiError::not_found("there is no page at this address");
    if is_for_people(&request) { failure(&app, &error) } else { error.into_response() }
}

/// Returns whether a browser asks for a page.
pub(crate) fn is_for_people(request: &Request) -> bool {
    let accepted = request.headers().get(header::ACCEPT).and_then(|formats| formats.to_str().ok()).unwrap_or_default();
    accepted.contains("text/html") && !request.uri().path().starts_with("/api/")
}

/// Reads the data of a page that also names the owner.
async fn read_with_owner<T: Send + 'static>(
    app: &App,
    read: impl FnOnce(&Store, &Policy) -> Result<T, StoreError> + Send + 'static,
) -> Result<(T, Owner), ApiError> {
    let (address, list) = (app.address.get().cloned().unwrap_or_default(), app.roll_call.watch_list().unwrap_or_default());
    let owner = |store: &Store| {
        Owner::load(&store.state(), address, list).map_err(|source| StoreError::Io { activity: "reading the contact", source })
    };
    app.read_with_policy(move |store, policy| Ok((read(store, policy)?, owner(store)?))).await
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
    respond(status, &frame, body)
}

fn respond(status: StatusCode, frame: &Frame<'_>, body: &Html) -> Response {
    let html = frame.render(body).into_string();
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8")),
        (header::CONTENT_SECURITY_POLICY, POLICY.clone()),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-cache")),
    ];
    (status, headers, html).into_response()
}
