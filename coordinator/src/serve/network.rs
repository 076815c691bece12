//! Routes by which nodes and consumers follow the network: its policy with a proof, and its watch list.

use std::sync::{Arc, PoisonError};
use std::time::SystemTime;

use axum::Json;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use quorate_proto::beacon::Beacon;
use quorate_proto::network::{Network, WatchList, WatchListError};
use quorate_proto::{Digest, Timestamp};
use serde_json::{Value, json};

use crate::serve::site::{ApiError, App};
use crate::store::state::WATCH_LIST;
use crate::store::state::watch_list::Stored;
use crate::store::{Store, StoreError};

pub(super) async fn network(State(app): State<App>) -> Result<Json<Network>, ApiError> {
    let digest = app.policy.digest();
    let read = move |store: &Store| {
        // A removal may bring back the bytes of an earlier policy, whose old leaf does not show that it is in force.
        let proof = store.leaf_if_last_policy(digest)?.map_or(Ok(None), |leaf| store.proof(leaf))?;
        Ok((proof.map(|proof| proof.to_string()), signed_list(store)?.map(|list| Digest::of(&list))))
    };
    let (proof, watch_list) = app.read(read).await?;
    Ok(Json(Network { log: app.vkey.clone(), policy: app.policy.text().to_owned(), proof, watch_list, beacon: Some(beacon(&app)) }))
}

/// Today's beacon, which is computed once.
fn beacon(app: &App) -> Beacon {
    let (now, mut known) = (Timestamp::from(SystemTime::now()), app.beacon.lock().unwrap_or_else(PoisonError::into_inner));
    known.take_if(|known| known.day != Beacon::day_of(now));
    *known.get_or_insert_with(|| Beacon::of(&app.log_key, now))
}

pub(super) async fn watch_list(State(app): State<App>) -> Result<Response, ApiError> {
    let list = app.read(signed_list).await?.ok_or_else(|| ApiError::not_found("this network has no watch list"))?;
    Ok(([(header::CONTENT_TYPE, "application/json")], list).into_response())
}

/// Takes back a list that a node holds. Anybody may send one, because only the log's key can sign it.
pub(super) async fn take_back(State(app): State<App>, body: Bytes) -> Result<Json<Value>, ApiError> {
    let _permit = app.limits.calls.acquire().await.map_err(|_| ApiError::unavailable())?;
    let (site, digest) = (Arc::clone(&app), Digest::of(&body));
    let take = move |store: &Store| {
        let list = WatchList::verify(&body, &site.log_key.signer_id())?;
        // One key may sign for several logs.
        if site.vkey.split('+').next() != Some(&list.origin) {
            return Err(ApiError::new(StatusCode::BAD_REQUEST, "contradiction", "the watch list is that of another log"));
        }
        Stored::take_back(&store.state(), &site.log_key, &list, &body).map_err(|error| {
            tracing::error!("a node's watch list cannot be taken back: {error:#}");
            ApiError::internal()
        })
    };
    let is_news = app.read(move |store| Ok(take(store))).await??;
    if is_news {
        tracing::warn!("a node has handed back a watch list that was lost, as after a restore: `quorate-coordinator watch list` prints it");
    }
    Ok(Json(json!({ "outcome": if is_news { "accepted" } else { "duplicate" }, "digest": digest })))
}

impl From<WatchListError> for ApiError {
    fn from(error: WatchListError) -> Self {
        let name = match &error {
            WatchListError::Envelope(cause) => cause.name(),
            WatchListError::Statement(cause) => cause.name(),
        };
        Self::new(StatusCode::BAD_REQUEST, name, error.to_string())
    }
}

fn signed_list(store: &Store) -> Result<Option<Vec<u8>>, StoreError> {
    store.state().get(WATCH_LIST).map_err(|source| StoreError::Io { activity: "reading the watch list", source })
}
