//! Answers somebody who has submitted a declaration or an outside result.

use std::time::Duration;

use axum::Json;
use axum::http::StatusCode;
use quorate_gossip::Accepted;
use quorate_proto::Digest;
use serde::Serialize;

use super::site::{ApiError, App};
use crate::ingest::door::Refused;
use crate::peers::others::WAITING;

/// How long a request waits for a coordinator that has just started, and how often it looks meanwhile.
const START_WAIT: Duration = Duration::from_secs(3);
const LOOK_EVERY: Duration = Duration::from_millis(50);

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Logged {
    pub outcome: &'static str,
    pub digest: Digest,
    pub log_index: u64,
}

/// Logs a verified declaration or outside result.
pub(super) async fn log(app: &App, digest: Digest, bytes: &[u8]) -> Result<Json<Logged>, ApiError> {
    let start = async {
        while app.confirmed.get().is_none() {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    };
    let waiting =
        |_| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", format!("the coordinator waits for a peer, so {WAITING}"));
    tokio::time::timeout(START_WAIT, start).await.map_err(waiting)?;
    let logged = app.ingest.log_declaration(bytes.to_vec()).await;
    let (log_index, accepted) = logged.map_err(|error| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", error.to_string()))?;
    let outcome = if accepted == Accepted::New { "accepted" } else { "duplicate" };
    Ok(Json(Logged { outcome, digest, log_index }))
}

pub(super) fn refuse(app: &App, refused: &Refused) -> ApiError {
    app.ingest.metrics().reject(refused.name);
    refused.clone().into()
}
