//! Routes by which nodes and consumers follow the network: its policy with a proof, and its watch list.

use std::sync::PoisonError;
use std::time::SystemTime;

use axum::Json;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use quorate_proto::beacon::Beacon;
use quorate_proto::network::Network;
use quorate_proto::{Digest, Timestamp};

use crate::serve::site::{ApiError, App};
use crate::store::state::WATCH_LIST;
use crate::store::{Store, StoreError};

pub(super) async fn network(State(app): State<App>) -> Result<Json<Network>, ApiError> {
    let digest = app.policy.digest();
    let read = move |store: &Store| {
        let proof = store.policy_leaf(digest)?.map_or(Ok(None), |leaf| store.proof(leaf))?;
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

fn signed_list(store: &Store) -> Result<Option<Vec<u8>>, StoreError> {
    store.state().get(WATCH_LIST).map_err(|source| StoreError::Io { activity: "reading the watch list", source })
}
