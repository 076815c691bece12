//! `GET /api/v1/coverage`: how many new releases a quorum has compared and rebuilt. The dashboard and the metrics show the same figures.

use std::sync::Arc;
use std::time::SystemTime;

use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::site::{ApiError, App};
use crate::store::Coverage;

type Gauges = Family<Vec<(&'static str, &'static str)>, Gauge>;

pub(super) async fn coverage(State(app): State<App>) -> Result<Response, ApiError> {
    Ok(Json(load(&app).await?.as_ref()).into_response())
}

/// Returns the present figures.
pub(super) async fn load(app: &App) -> Result<Arc<Coverage>, ApiError> {
    let policy = Arc::clone(&app.policy);
    app.read_long(move |store| store.coverage(&policy, SystemTime::now().into())).await
}

/// Adds the figures to the metrics.
pub(super) fn register(coverage: &Coverage, registry: &mut Registry) {
    let reported = Gauges::default();
    let covered = Gauges::default();
    let delays = Gauges::default();
    for figures in &coverage.registries {
        let of_registry = ("registry", figures.registry.as_str());
        reported.get_or_create(&vec![of_registry]).set(figures.reported.into());
        for (work, done) in [("compared", &figures.compared), ("rebuilt", &figures.rebuilt)] {
            covered.get_or_create(&vec![of_registry, ("work", work)]).set(done.releases.into());
            for (percentile, seconds) in [("50", done.median_delay_seconds), ("95", done.p95_delay_seconds)] {
                let Some(seconds) = seconds else { continue };
                delays.get_or_create(&vec![of_registry, ("work", work), ("percentile", percentile)]).set(seconds.into());
            }
        }
    }
    registry.register("quorate_reported_releases", "Releases of the last 24 hours that any operator has reported", reported);
    registry.register("quorate_covered_releases", "Releases of the last 24 hours that a quorum has compared or rebuilt", covered);
    registry.register("quorate_coverage_delay_seconds", "Seconds from the upload of these releases until their quorum", delays);
}
