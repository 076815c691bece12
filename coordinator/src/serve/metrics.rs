//! `GET /metrics`: the figures for Prometheus.

use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::Response;
use prometheus_client::encoding::text::encode_registry;

use super::health::Problem;
use crate::metrics::Part;
use crate::site::{ApiError, App};

pub(super) async fn metrics(State(app): State<App>, headers: HeaderMap) -> Result<Response, ApiError> {
    look(&app);
    let mut text = String::new();
    encode_registry(&mut text, &app.registry).map_err(|_| ApiError::internal())?;
    if let Some(mesh) = app.mesh.get() {
        text.push_str(&mesh.open_metrics());
    }
    Ok(quorate_listen::metrics(&headers, text))
}

/// Reads the figures that the store knows at any time.
fn look(app: &App) {
    let (store, metrics) = (app.store(), app.ingest.metrics());
    let size = |size: u64| i64::try_from(size).unwrap_or(i64::MAX);
    metrics.log_size.set(size(store.log().published().head.size));
    if store.log().follow_witnessed().is_some() {
        metrics.witnessed_size.set(size(store.log().shown().head.size));
    }
    for problem in Problem::ALL {
        metrics.problems.get_or_create(&Part { part: problem.part() }).set(problem.is_in(app).into());
    }
}
