//! Answers somebody who has submitted a declaration or an outside result.

use axum::Json;
use axum::http::StatusCode;
use quorate_gossip::Accepted;
use quorate_proto::Digest;
use serde::Serialize;

use super::site::{ApiError, App};
use crate::ingest::door::Refused;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Logged {
    pub outcome: &'static str,
    pub digest: Digest,
    pub log_index: u64,
}

/// Logs a verified declaration or outside result.
pub(super) async fn log(app: &App, digest: Digest, bytes: &[u8]) -> Result<Json<Logged>, ApiError> {
    let logged = app.ingest.log_declaration(bytes.to_vec()).await;
    let (log_index, accepted) = logged.map_err(|error| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", error.to_string()))?;
    let outcome = if accepted == Accepted::New { "accepted" } else { "duplicate" };
    Ok(Json(Logged { outcome, digest, log_index }))
}

pub(super) fn refuse(app: &App, refused: &Refused) -> ApiError {
    app.ingest.metrics().reject(refused.name);
    refused.clone().into()
}
