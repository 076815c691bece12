//! `GET /metrics`: the figures for Prometheus.

use std::time::Duration;

use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::Response;
use prometheus_client::encoding::text::encode_registry;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::coverage;
use super::health::Problem;
use crate::attendance::Shortage;
use crate::metrics::Part;
use crate::serve::site::{ApiError, App};
use crate::store::backup::Lag;
use crate::store::shared::Shared;

/// The longest wait for the coverage figures. The other metrics are most needed when the store is slow or away.
const COVERAGE_WITHIN: Duration = Duration::from_secs(2);

pub(super) async fn metrics(State(app): State<App>, headers: HeaderMap) -> Result<Response, ApiError> {
    look(&app);
    let mut text = String::new();
    encode_registry(&mut text, app.counters()).map_err(|_| ApiError::internal())?;
    if let Ok(Ok(figures)) = tokio::time::timeout(COVERAGE_WITHIN, coverage::load(&app)).await {
        let mut registry = Registry::default();
        coverage::register(&figures, &mut registry);
        encode_registry(&mut text, &registry).map_err(|_| ApiError::internal())?;
    }
    encode_registry(&mut text, &of_operators(&app)).map_err(|_| ApiError::internal())?;
    if let Some(shared) = app.store().shared() {
        encode_registry(&mut text, &of_front_end(shared)).map_err(|_| ApiError::internal())?;
    }
    if let Some(lag) = app.store().backup().lag(app.store().log().published().head.size) {
        encode_registry(&mut text, &of_backup(lag)).map_err(|_| ApiError::internal())?;
    }
    if let Some(mesh) = app.mesh.get() {
        text.push_str(&mesh.open_metrics());
    }
    Ok(quorate_listen::metrics(&headers, text))
}

fn of_operators(app: &App) -> Registry {
    let (mut registry, active) = (Registry::default(), Gauge::<i64>::default());
    active.set(i64::try_from(app.roll_call.latest().active).unwrap_or(i64::MAX));
    registry.register("quorate_active_operators", "Operators of the policy who have a working node", active);
    registry
}

/// The figures that only a front end of a shared store has.
fn of_front_end(shared: &Shared) -> Registry {
    let (mut registry, sequences, takeovers) = (Registry::default(), Gauge::<i64>::default(), Counter::<u64>::default());
    sequences.set(shared.is_sequencing().into());
    takeovers.inc_by(shared.seen().takeovers);
    registry.register("quorate_sequencer", "1 if this front end sequences", sequences);
    registry.register("quorate_takeovers", "Times that the lease has gone to another process, restarts included", takeovers);
    registry
}

/// The figures that exist while a continuous backup is enabled.
fn of_backup(lag: Lag) -> Registry {
    let gauge = |value: u64| {
        let gauge = Gauge::<i64>::default();
        gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
        gauge
    };
    let missed = Counter::<u64>::default();
    missed.inc_by(lag.missed);
    let mut registry = Registry::default();
    registry.register("quorate_backup_lag_entries", "Published entries that the backup has not confirmed", gauge(lag.entries));
    registry.register("quorate_backup_lag_seconds", "Age of the newest state that the backup has confirmed", gauge(lag.time.as_secs()));
    registry.register("quorate_backup_missed_checkpoints", "Checkpoints that were published before the backup had them", missed);
    registry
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
    let shortages = app.roll_call.latest().shortages;
    for part in Shortage::PARTS {
        metrics.problems.get_or_create(&Part { part }).set(shortages.iter().any(|shortage| shortage.part == part).into());
    }
}
