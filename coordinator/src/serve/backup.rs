//! The routes for copies of the log: the public access list, and those of the continuous backup. `docs/spec/storage.md`.
//!
//! The backup's routes need its token. They do not share the limit on reads with other clients, because the writer waits for them.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use quorate_proto::Digest;
use quorate_tlog::{BundlePath, Hash, TreeHead};
use serde::Deserialize;
use serde_json::json;

use crate::backup::settings::note_confirmed;
use crate::serve::site::{ApiError, App};
use crate::store::backup::Holding;
use crate::store::{Store, StoreError};

/// How long an answer waits for a new checkpoint, if the backup has the newest one.
const HOLD_MAX: Duration = Duration::from_secs(1);

/// What the backup has stored durably.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    size: u64,
    root: Digest,
    access_list: Digest,
}

pub(super) fn routes() -> Router<App> {
    Router::new()
        .route("/access-list", get(access_list))
        .route("/api/v1/backup", post(exchange).layer(axum::extract::DefaultBodyLimit::max(1024)))
        .route("/api/v1/backup/tile/entries/{*path}", get(bundle))
}

async fn access_list(State(app): State<App>) -> Result<Response, ApiError> {
    let reading = |source| StoreError::Io { activity: "reading the access list", source };
    let list = app.read(move |store| store.access_lists().published().map_err(reading)).await?;
    let list = list.ok_or_else(|| ApiError::not_found("the coordinator has not written an access list"))?;
    Ok(([(header::CONTENT_TYPE, "text/plain; charset=utf-8"), (header::CACHE_CONTROL, "no-store")], list).into_response())
}

/// Takes the backup's report, and answers with the newest checkpoint and access list.
async fn exchange(State(app): State<App>, headers: HeaderMap, body: Bytes) -> Result<Response, ApiError> {
    authorize(&app, &headers)?;
    let report: Report =
        serde_json::from_slice(&body).map_err(|_| ApiError::query("the body must have `size`, `root` and `accessList`"))?;
    let head = TreeHead { size: report.size, root: Hash::from_bytes(*report.root.as_bytes()) };
    let store = app.store();
    let mut offers = store.backup().offers();
    let is_confirmed = store.backup().confirm(Holding { head, access_list: report.access_list });
    let read_list = move |store: &Store| {
        let list = store.access_lists().published()?.unwrap_or_default();
        if is_confirmed && Digest::of(&list) == report.access_list {
            note_confirmed(&store.state(), &list)?;
        }
        Ok(list)
    };
    let list = blocking(&app, read_list).await?;
    let access_list = Digest::of(&list);
    if is_confirmed && access_list == report.access_list && store.checkpoint_for_backup().head == head {
        // After a timeout the backup gets the same answer again, and its next report shows that it is alive.
        let _ = tokio::time::timeout(HOLD_MAX.min(app.request_timeout / 2), offers.changed()).await;
    }
    let newest = store.checkpoint_for_backup();
    store.backup().note_sent(Holding { head: newest.head, access_list });
    Ok(Json(json!({"checkpoint": String::from_utf8_lossy(&newest.note), "accessList": String::from_utf8_lossy(&list)})).into_response())
}

/// Serves an entry bundle, even if its checkpoint is not published yet.
async fn bundle(State(app): State<App>, headers: HeaderMap, Path(path): Path<String>) -> Result<Response, ApiError> {
    authorize(&app, &headers)?;
    let size = app.store().checkpoint_for_backup().head.size;
    let is_in_log = |path: &BundlePath| BundlePath::in_tree(path.index(), size).is_some_and(|widest| widest.width() >= path.width());
    let path = format!("tile/entries/{path}").parse().ok().filter(is_in_log);
    let path = path.ok_or_else(|| ApiError::not_found("the log has no such entry bundle"))?;
    let bytes = blocking(&app, move |store| Ok(store.log().bundle_on_disk(&path)?.encode())).await?;
    Ok(([(header::CONTENT_TYPE, "application/octet-stream"), (header::CACHE_CONTROL, "no-store")], bytes).into_response())
}

fn authorize(app: &App, headers: &HeaderMap) -> Result<(), ApiError> {
    let token = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.strip_prefix("Bearer "));
    if token.is_some_and(|token| app.store().backup().accepts(token)) {
        return Ok(());
    }
    Err(ApiError::new(StatusCode::FORBIDDEN, "invalid-token", "send the token that `quorate-coordinator backup enable` prints"))
}

async fn blocking(app: &App, read: impl FnOnce(&Store) -> io::Result<Vec<u8>> + Send + 'static) -> Result<Vec<u8>, ApiError> {
    let store = Arc::clone(app.store());
    let read = tokio::task::spawn_blocking(move || read(&store)).await.map_err(|_| ApiError::internal())?;
    read.map_err(|source| StoreError::Io { activity: "answering the backup", source }.into())
}
