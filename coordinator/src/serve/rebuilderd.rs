//! The read-only part of rebuilderd's interface that its clients use, over this coordinator's verdicts.
//!
//! `debian-repro-status`, `rebuildctl` and `repro-threshold` take a coordinator for one rebuilder. They know Debian packages by
//! name, version and architecture. See `GET /api/v0/pkgs/list` in `docs/reference/routes.md`.

mod board;
mod link;
mod package;
mod report;

use axum::extract::rejection::PathRejection;
use axum::extract::{Extension, Path, Query, State};
use axum::response::Response;
use axum::routing::get;
use axum::{Json, Router};
use quorate_proto::{PackageType, Purl};
use quorate_tally::Policy;
use serde::{Deserialize, Serialize};

use super::artifacts::json_body;
use super::lists::limited;
use crate::serve::site::{ApiError, App, Parsed, Site};
use crate::store::{Budget, Store, StoreError, VerdictView};
use board::Board;
use link::{SignedLink, public_key};
use package::{BinaryPackage, Package, PkgRelease, Status, Wanted};

/// Number of packages on a page: by default, and at most.
const PAGE_DEFAULT: usize = 1_000;
const PAGE_MAX: usize = 1_000;

/// Largest number of files that are read for a question about one name.
const FILES_MAX: usize = 500;

/// The routes that clients of rebuilderd use.
pub(crate) fn routes() -> Router<App> {
    Router::new()
        .route("/api/v0/pkgs/list", get(releases))
        .route("/api/v1/packages/binary", get(packages))
        .route("/api/v1/builds/{build}/log", get(log))
        .route("/api/v1/builds/{build}/artifacts/{artifact}/diffoscope", get(differences))
        .route("/api/v1/builds/{build}/artifacts/{artifact}/attestation", get(attestation))
        .route("/api/v1/meta/public-keys", get(public_keys))
        .route("/api/v1/queue", get(nothing))
        .route("/api/v1/workers", get(nothing))
        .layer(Extension(Board::default()))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ReleasesQuery {
    name: Option<String>,
    status: Option<Status>,
    distro: Option<String>,
    suite: Option<String>,
    architecture: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PackagesQuery {
    name: Option<String>,
    version: Option<String>,
    distribution: Option<String>,
    component: Option<String>,
    architecture: Option<String>,
    limit: Option<usize>,
    after: Option<u64>,
    /// Pages are always sorted by name. Clients ask for it all the same.
    #[serde(rename = "sort")]
    _sort: Option<Sort>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Sort {
    Name,
}

#[derive(Serialize)]
struct Page<T> {
    total: usize,
    records: Vec<T>,
}

#[derive(Serialize)]
struct PublicKeys {
    current: [String; 1],
}

type Numbers = Result<Path<(u64, u64)>, PathRejection>;

/// All Debian packages at once, for version 0 of the interface.
async fn releases(State(app): State<App>, Extension(board): Extension<Board>, query: Parsed<ReleasesQuery>) -> Result<Response, ApiError> {
    let Query(ReleasesQuery { name, status, distro, suite, architecture }) = query?;
    let wanted = Wanted { name, version: None, distribution: distro, component: suite, architecture };
    let list = find(&app, &board, wanted, move |found| {
        let found = found.into_iter().filter(|package| status.is_none_or(|status| status == package.status));
        rendered(&found.map(PkgRelease::from).collect::<Vec<_>>())
    });
    Ok(json_body(list.await?.into()))
}

/// A page of Debian packages, for version 1 of the interface.
async fn packages(State(app): State<App>, Extension(board): Extension<Board>, query: Parsed<PackagesQuery>) -> Result<Response, ApiError> {
    let Query(PackagesQuery { name, version, distribution, component, architecture, limit, after, .. }) = query?;
    let limit = limited(limit, PAGE_DEFAULT, PAGE_MAX)?;
    let last = match after {
        Some(number) => Some(numbered_package(&app, number).await?),
        None => None,
    };
    let page = find(&app, &board, Wanted { name, version, distribution, component, architecture }, move |found| {
        let total = found.len();
        let rest = found.into_iter().skip_while(|package| last.as_ref().is_some_and(|last| package.place <= last.place));
        rendered(&Page { total, records: rest.take(limit).map(BinaryPackage::from).collect() })
    });
    Ok(json_body(page.await?.into()))
}

fn rendered(answer: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(answer).expect("packages hold nothing that JSON cannot say")
}

/// Finds packages, and renders them sorted by name. One name is looked up in the index; all names together come from the board.
async fn find(
    app: &Site,
    board: &Board,
    wanted: Wanted,
    render: impl FnOnce(Vec<&Package>) -> Vec<u8> + Send + 'static,
) -> Result<Vec<u8>, ApiError> {
    let Some(name) = &wanted.name else {
        return board.read(app, move |packages| render(packages.values().filter(|package| wanted.has(package)).collect())).await;
    };
    let distribution = wanted.distribution.as_deref().unwrap_or("debian");
    let purl = Purl::of(PackageType::Deb.as_str(), &format!("{distribution}/{name}"), wanted.version.as_deref());
    let purl = purl.map_err(|error| ApiError::query(error.to_string()))?;
    app.read_with_policy(move |store, policy| {
        let found = named(store, policy, &purl)?;
        let mut found: Vec<_> = found.iter().filter(|package| wanted.has(package)).collect();
        found.sort_by(|a, b| a.place.cmp(&b.place));
        Ok(render(found))
    })
    .await
}

fn named(store: &Store, policy: &Policy, purl: &Purl) -> Result<Vec<Package>, StoreError> {
    let mut found = Vec::new();
    for file in store.artifacts_of(purl, FILES_MAX, &Budget::default())?.0 {
        found.extend(store.verdict(&file)?.as_ref().and_then(|view| Package::of(policy, view)));
    }
    Ok(found)
}

/// What each operator got, as text.
async fn log(State(app): State<App>, build: Result<Path<u64>, PathRejection>) -> Result<String, ApiError> {
    let Path(build) = build.map_err(|_| unknown())?;
    let view = newest(&app, build).await?;
    app.read(move |store| report::of(store, &view)).await
}

/// The same text: it lists the differences, too.
async fn differences(State(app): State<App>, numbers: Numbers) -> Result<String, ApiError> {
    let view = newest(&app, number(numbers)?).await?;
    app.read(move |store| report::of(store, &view)).await
}

/// The word of this coordinator that a file was reproduced.
async fn attestation(State(app): State<App>, numbers: Numbers) -> Result<Json<SignedLink>, ApiError> {
    let view = newest(&app, number(numbers)?).await?;
    Ok(Json(SignedLink::of(&app.policy, &view.verdict, &app.log_key)))
}

async fn public_keys(State(app): State<App>) -> Json<PublicKeys> {
    Json(PublicKeys { current: [public_key(&app.log_key)] })
}

/// The coordinator builds nothing itself, so it has neither workers nor a queue.
async fn nothing() -> Json<Page<()>> {
    Json(Page { total: 0, records: Vec::new() })
}

/// The number of a verdict: its place in the log. For rebuilderd's clients it is a build with one artifact, and both have this number.
fn number(numbers: Numbers) -> Result<u64, ApiError> {
    numbers.ok().and_then(|Path((build, artifact))| (build == artifact).then_some(build)).ok_or_else(unknown)
}

/// The newest verdict on the artifact that the verdict with this number is about.
async fn newest(app: &Site, number: u64) -> Result<VerdictView, ApiError> {
    let found = app.read(move |store| match numbered(store, number)? {
        Some(view) => store.verdict(&view.verdict.artifact),
        None => Ok(None),
    });
    found.await?.ok_or_else(unknown)
}

/// The package that a verdict is about. The log knows it still when there is a newer verdict with another number.
async fn numbered_package(app: &Site, number: u64) -> Result<Package, ApiError> {
    let view = app.read(move |store| numbered(store, number)).await?;
    view.as_ref().and_then(|view| Package::of(&app.policy, view)).ok_or_else(unknown)
}

fn numbered(store: &Store, number: u64) -> Result<Option<VerdictView>, StoreError> {
    if number >= store.log().published().head.size {
        return Ok(None);
    }
    match store.verdict_at(number) {
        // Another kind of entry.
        Err(StoreError::Leaf(_)) => Ok(None),
        found => found.map(Some),
    }
}

fn unknown() -> ApiError {
    ApiError::not_found("no verdict has this number")
}
