//! The HTTP server: the JSON API, the log's files, the dashboard and gRPC, all on one port.
//!
//! Decides routes, limits and headers. `docs/reference/routes.md`.
//!
//! [`site`] has the state that all handlers share. Every other module answers a group of routes.

mod artifacts;
mod backup;
mod coverage;
pub mod dashboard;
mod declarations;
mod evidence;
mod feeds;
mod grpc;
mod health;
mod join;
mod json;
mod lists;
mod logged;
mod lookup;
mod metrics;
mod network;
mod openapi;
mod operators;
pub mod orders;
mod outside;
mod rebuilderd;
mod reports;
pub mod site;
pub(crate) mod survey;
mod tags;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use quorate_proto::declaration::DECLARATION_BYTES_MAX;
use quorate_proto::network::WATCH_LIST_BYTES_MAX;
use tower_http::compression::CompressionLayer;

use site::{ApiError, App, PROBLEM};

pub(crate) use join::answer as answer_join;

/// Longest query string, in bytes.
const QUERY_BYTES_MAX: usize = 4_096;

/// Builds the router with all routes.
pub fn router(app: &App) -> Router {
    let of_log = Router::new()
        .route("/api/v1/verdicts", get(lists::verdicts))
        .route("/api/v1/artifacts/{digest}", get(artifacts::artifacts))
        .route("/api/v1/artifacts/{digest}/results", get(artifacts::results))
        .route("/api/v1/artifacts/{digest}/bundle", get(artifacts::bundle))
        .route("/api/v1/artifacts/{digest}/summary", get(artifacts::summary))
        .route("/api/v1/packages", get(artifacts::packages))
        .route("/api/v1/operators", get(operators::operators))
        .route("/api/v1/drills", get(operators::drills))
        .route("/api/v1/declarations", get(declarations::list).post(declarations::declare))
        .route("/api/v1/outside-results", get(outside::list))
        .layer(DefaultBodyLimit::max(DECLARATION_BYTES_MAX))
        .route("/api/v1/policy", get(evidence::policy))
        .merge(rebuilderd::routes())
        .layer(from_fn_with_state(Arc::clone(app), tags::of_log));
    let of_address = Router::new()
        .route("/api/v1/blobs/{digest}", get(evidence::blob))
        .route("/tile/{*path}", get(evidence::tile))
        .layer(from_fn(tags::of_address));
    let changing = Router::new()
        .route("/api/v1/affected", get(lists::affected))
        .route("/api/v1/known", get(lists::known))
        .route("/api/v1/coverage", get(coverage::coverage))
        .route("/api/v1/network", get(network::network))
        .route("/api/v1/watch-list", get(network::watch_list).post(network::take_back).layer(DefaultBodyLimit::max(WATCH_LIST_BYTES_MAX)))
        .route("/api/v1/join", post(join::join))
        .layer(DefaultBodyLimit::max(DECLARATION_BYTES_MAX))
        .route("/api/v1/lookup", post(lookup::look_up).layer(DefaultBodyLimit::max(lookup::REQUEST_BYTES_MAX)))
        .route("/api/v1/compared-releases", get(lookup::compared_releases))
        .route("/api/v1/openapi.json", get(openapi::document))
        .route("/checkpoint", get(evidence::checkpoint))
        .route("/metrics", get(metrics::metrics))
        .route("/healthz", get(health::healthz))
        .route("/readyz", get(health::readyz));
    let others = dashboard::routes().merge(feeds::routes()).merge(orders::routes()).merge(reports::routes());
    let compressed = of_log.merge(of_address).merge(changing).merge(others).layer(CompressionLayer::new());
    // The one look-up that every client makes for every file. It has no layers of its own, because they would slow it down.
    let fast = Router::new().route("/api/v1/artifacts/{digest}/verdict", get(artifacts::verdict));
    let refused = async || ApiError::new(StatusCode::METHOD_NOT_ALLOWED, "method-not-allowed", "this address does not support this method");
    let all = compressed.merge(fast).merge(backup::routes()).fallback(dashboard::not_found).method_not_allowed_fallback(refused);
    // gRPC has its own limits, because a stream of verdicts may last longer than any answer here.
    all.layer(from_fn_with_state(app.request_timeout, limit)).with_state(Arc::clone(app)).merge(grpc::routes(app))
}

/// Refuses long queries, gives up slow answers, and adds security headers.
pub(crate) async fn limit(State(timeout): State<Duration>, request: Request, next: Next) -> Response {
    if request.uri().query().is_some_and(|query| query.len() > QUERY_BYTES_MAX) {
        return ApiError::new(StatusCode::URI_TOO_LONG, "oversized", "the query is longer than 4,096 bytes").into_response();
    }
    let is_read = request.method().is_safe();
    let takes_problems =
        request.headers().get_all(header::ACCEPT).iter().any(|accept| accept.to_str().is_ok_and(|it| it.contains(PROBLEM)));
    let answer = tokio::time::timeout(timeout, next.run(request)).await;
    let mut response = answer.unwrap_or_else(|_| {
        ApiError::new(StatusCode::REQUEST_TIMEOUT, "timeout", "the answer took too long: ask for less").into_response()
    });
    let headers = response.headers_mut();
    if !takes_problems && headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind == PROBLEM) {
        // Clients that know errors as plain JSON may look at the type.
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    }
    for (name, value) in HARDENING {
        // A page's own Content-Security-Policy stays in place.
        headers.entry(name).or_insert(value);
    }
    if is_read {
        // Pages of other sites may read what everybody can read.
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    }
    response
}

/// Security headers of every answer. Dashboard pages set their own Content-Security-Policy. All other answers are data, which
/// a browser must not run or frame.
const HARDENING: [(HeaderName, HeaderValue); 5] = [
    (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    (header::X_FRAME_OPTIONS, HeaderValue::from_static("DENY")),
    (header::REFERRER_POLICY, HeaderValue::from_static("no-referrer")),
    (header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("default-src 'none'; frame-ancestors 'none'")),
    (HeaderName::from_static("cross-origin-opener-policy"), HeaderValue::from_static("same-origin")),
];
