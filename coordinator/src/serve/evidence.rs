//! Routes that serve files byte for byte: evidence, the policy and the log.

use std::io;

use axum::extract::{Path, Query, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use quorate_tlog::{BundlePath, TilePath};

use crate::serve::site::{self, ApiError, App, Parsed};
use crate::store::leaves::LeafReader;
use crate::store::{Store, StoreError};

const IMMUTABLE: HeaderValue = HeaderValue::from_static("public, max-age=31536000, immutable");
const AN_HOUR: HeaderValue = HeaderValue::from_static("public, max-age=3600");
const BYTES: HeaderValue = HeaderValue::from_static("application/octet-stream");
const TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");

pub(super) async fn blob(State(app): State<App>, Path(text): Path<String>) -> Result<Response, ApiError> {
    let digest = site::digest(&text)?;
    let read = |source| StoreError::Io { activity: "reading a file", source };
    let bytes = app.read(move |store: &Store| store.blob(&digest).map_err(read)).await?;
    let bytes = bytes.ok_or_else(|| ApiError::not_found("no stored result refers to this file, or the coordinator does not have it"))?;
    Ok(([(header::CONTENT_TYPE, BYTES), (header::CACHE_CONTROL, IMMUTABLE)], bytes).into_response())
}

/// The query for an earlier policy of the log.
#[derive(serde::Deserialize)]
pub(super) struct PolicyQuery {
    digest: Option<String>,
}

pub(super) async fn policy(State(app): State<App>, query: Parsed<PolicyQuery>) -> Result<Response, ApiError> {
    let Query(query) = query?;
    let bytes = match query.digest.as_deref().map(site::digest).transpose()?.filter(|digest| *digest != app.policy.digest()) {
        Some(digest) => {
            app.read(move |store| store.policy(digest)).await?.ok_or_else(|| ApiError::not_found("the log has no such policy"))?.into()
        }
        None => app.policy_bytes.clone(),
    };
    Ok(([(header::CONTENT_TYPE, "application/toml")], bytes).into_response())
}

pub(super) async fn checkpoint(State(app): State<App>) -> Result<Response, ApiError> {
    let note = app.store().log().shown().note;
    if note.is_empty() {
        return Err(ApiError::not_found("the witnesses have not cosigned a checkpoint yet"));
    }
    // Never cached: to a client, an old checkpoint looks like a log that hides its newest entries.
    Ok(([(header::CONTENT_TYPE, TEXT), (header::CACHE_CONTROL, HeaderValue::from_static("no-store"))], note).into_response())
}

pub(super) async fn tile(State(app): State<App>, Path(path): Path<String>) -> Result<Response, ApiError> {
    let path = format!("tile/{path}");
    // A partial tile is removed once the full one replaces it, which never changes.
    let cached = if path.contains(".p/") { AN_HOUR } else { IMMUTABLE };
    let bytes = app.read(move |store| Ok(log_file(store.log(), &path))).await??;
    Ok(([(header::CONTENT_TYPE, BYTES), (header::CACHE_CONTROL, cached)], bytes).into_response())
}

/// Reads a tile or an entry bundle by its C2SP path.
pub(super) fn log_file(log: &LeafReader, path: &str) -> Result<Vec<u8>, ApiError> {
    let malformed = |error: quorate_tlog::tile::TileError| ApiError::new(StatusCode::BAD_REQUEST, "malformed-path", error.to_string());
    let bytes = if path.starts_with("tile/entries/") {
        log.bundle(&path.parse::<BundlePath>().map_err(malformed)?)
    } else {
        log.tile(&path.parse::<TilePath>().map_err(malformed)?)
    };
    bytes.map_err(|error| {
        if error.kind() == io::ErrorKind::NotFound {
            return ApiError::not_found("the log has fewer entries than this path needs");
        }
        tracing::error!(error = &error as &dyn std::error::Error, path, "reading the log failed");
        ApiError::internal()
    })
}
