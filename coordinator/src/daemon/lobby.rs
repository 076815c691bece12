//! Waits for the first operator of a new coordinator, whose policy has none yet.
//!
//! Such a policy is not valid, so there is nothing to count. Only invitations, monitoring and the page for joining are answered. When
//! somebody has joined, the coordinator opens its store, and answers everything else on the same listener.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::from_fn_with_state;
use axum::response::IntoResponse as _;
use axum::routing::{get, post};

use super::reload::PolicyWatcher;
use super::server::{Ready, Server};
use crate::config::Config;
use crate::members::joining::Joining;
use crate::serve::dashboard::{Welcome, is_for_people};
use crate::serve::site::ApiError;
use crate::serve::{answer_join, limit};
use crate::store::PolicyText;
use crate::store::files::Paths;
use crate::store::state::InForce;

const WAITING: &str = "no operator has joined this coordinator yet";

/// Answers invitations until the policy has an operator, and returns that policy. `None`: the process was told to stop.
/// `vkey` is the log's public key.
pub(super) async fn run(
    config: &Config,
    vkey: &str,
    in_force: InForce,
    policy: Vec<u8>,
    server: &mut Server,
) -> anyhow::Result<Option<PolicyText>> {
    let paths = Paths::new(&config.data_dir);
    std::fs::create_dir_all(paths.root()).context("making the data directory")?;
    let (joining, _) = Joining::with(in_force.clone(), config, &[]);
    let welcome = Welcome { state: in_force.state.clone(), address: server.public_address(config), vkey: vkey.to_owned() };
    server.answer_with(router(joining, welcome, Duration::from_secs(config.limits.request_seconds.max(1))));
    let ready = Ready { http: server.url.clone(), mesh: Vec::new(), vkey, pid: std::process::id() };
    server.announce(&paths, &ready)?;
    tracing::info!("the policy has no operator yet: `quorate-coordinator invite` prints an invitation for the first one");
    let mut watcher = PolicyWatcher::new(in_force, policy);
    loop {
        let changed = tokio::select! {
            changed = watcher.changed() => changed,
            () = &mut server.told_to_stop => return Ok(None),
        };
        if changed.as_ref().is_ok_and(|policy| PolicyText::with_anybody(policy).is_some()) {
            continue;
        }
        match changed.and_then(PolicyText::parse) {
            Ok(policy) => return Ok(Some(policy)),
            Err(error) => watcher.log_refusal(&error),
        }
    }
}

fn router(joining: Joining, welcome: Welcome, timeout: Duration) -> Router {
    let waits = async move |request: Request| {
        if matches!(request.uri().path(), "/" | "/join") || is_for_people(&request) {
            welcome.page().await
        } else {
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", WAITING).into_response()
        }
    };
    // Status 200, because a load balancer must let the first operator through.
    let health = Router::new().route("/healthz", get("ok")).route("/readyz", get(WAITING));
    // There is nothing to count yet, but Prometheus must not report the coordinator as down.
    let metrics = async |headers: HeaderMap| quorate_listen::metrics(&headers, String::new());
    let routes = health.route("/metrics", get(metrics)).route("/api/v1/join", post(answer_join)).fallback(waits);
    routes.layer(from_fn_with_state(timeout, limit)).with_state(Arc::new(joining))
}
