//! Waits for the first operator of a new coordinator, whose policy has none yet.
//!
//! Such a policy is not valid, so there is nothing to count. Only invitations are answered. When somebody has joined, the coordinator
//! starts again with a policy.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use axum::Router;
use axum::http::StatusCode;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};
use tokio::net::TcpListener;

use super::{Ended, Ready, announce, stop_signal};
use crate::config::Config;
use crate::members::joining::Joining;
use crate::serve::site::ApiError;
use crate::serve::{answer_join, limit};
use crate::store::files::Paths;
use crate::store::state::InForce;

const WAITING: &str = "no operator has joined this coordinator yet";

/// Answers invitations until somebody has joined. `vkey` is the log's public key.
pub(super) async fn run(config: &Config, vkey: &str, in_force: InForce, policy: Vec<u8>) -> anyhow::Result<Ended> {
    let told_to_stop = stop_signal()?;
    let tls = config.load_tls()?;
    let listener = TcpListener::bind(config.listen).await.with_context(|| format!("listening on {}", config.listen))?;
    let http = config.url_of(listener.local_addr().context("reading the listening address")?);
    let (joining, changed) = Joining::with(in_force.clone(), config, &[]);
    let paths = Paths::new(&config.data_dir);
    std::fs::create_dir_all(paths.root()).context("making the data folder")?;
    let _announced = announce(&paths, &Ready { http, mesh: Vec::new(), vkey, pid: std::process::id() })?;
    tracing::info!("the policy has no operator yet: `quorate-coordinator invite` prints an invitation for the first one");
    let mut ended = Ended::Told;
    let stop = async {
        tokio::select! {
            Ok(()) = changed => ended = Ended::PolicyChanged,
            () = in_force.changed(policy) => ended = Ended::PolicyChanged,
            () = told_to_stop => {}
        }
    };
    let timeout = Duration::from_secs(config.limits.request_seconds.max(1));
    quorate_listen::serve_with(tls, listener, router(joining, timeout), quorate_listen::Limits::default(), stop).await;
    Ok(ended)
}

fn router(joining: Joining, timeout: Duration) -> Router {
    let waits = async || ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", WAITING);
    // Status 200, because a load balancer must let the first operator through.
    let health = Router::new().route("/healthz", get("ok")).route("/readyz", get(WAITING));
    let routes = health.route("/api/v1/join", post(answer_join)).fallback(waits);
    routes.layer(from_fn_with_state(timeout, limit)).with_state(Arc::new(joining))
}
