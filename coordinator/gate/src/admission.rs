//! A Kubernetes webhook with the gate's rules: it pins the tags of pods to digests, and refuses images. SPEC image-audits: Admission.
//!
//! `tags` finds digests, `audits` keeps what images contain, `rules` decides about that, and `review` speaks with the API server.
//! `secrets` reads a pod's pull secrets, `keyring` finds the logins in them, and `pull` uses those.

mod audits;
mod keyring;
mod pull;
mod review;
mod rules;
mod secrets;
mod tags;

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::HeaderMap;
use axum::routing::{get, post};
use quorate_images::Wanted;
use quorate_images::contents::Auditor;
use quorate_images::published::Sources;
use quorate_listen::{Limits, Tls};
use quorate_registries::cache::Cache;
use quorate_tally::Policy;
use quorate_tally::policy::{GateMode, GateRules};
use tokio::net::TcpListener;

use crate::gate::Rebuild;
use crate::journal::Journal;
use crate::judge::Judge;
use audits::Audits;
pub use secrets::PullSecrets;

/// Largest request: an object of 3 MiB, and its former state.
const REQUEST_BYTES_MAX: usize = 8 << 20;
/// The pause between two looks at the size of the folder.
const TIDY_EVERY: Duration = Duration::from_mins(10);

/// What a webhook needs besides the policy.
#[derive(Debug)]
pub struct Settings {
    /// The registries of the packages in images.
    pub sources: Sources,
    /// The platforms of the cluster.
    pub wanted: Wanted,
    /// Most bytes of audits and downloads.
    pub bytes_max: u64,
    /// Whether code that belongs to no package is held back. Otherwise it passes with a warning.
    pub is_strict: bool,
}

/// The state of a running webhook.
pub struct Admission {
    policy: Policy,
    rules: GateRules,
    judge: Box<dyn Judge>,
    rebuild: Rebuild,
    journal: Journal,
    audits: Audits,
    pull_secrets: OnceLock<PullSecrets>,
    bytes_max: u64,
    is_strict: bool,
}

impl Admission {
    /// A webhook that keeps its audits and decisions in `folder`.
    pub fn open(folder: &Path, settings: Settings, policy: &Policy, judge: Box<dyn Judge>, rebuild: Rebuild) -> anyhow::Result<Arc<Self>> {
        Self::open_in_mode(folder, settings, policy, judge, rebuild, policy.gate().mode)
    }

    /// Like [`Self::open`], with `mode` in place of the policy's.
    pub fn open_in_mode(
        folder: &Path,
        settings: Settings,
        policy: &Policy,
        judge: Box<dyn Judge>,
        rebuild: Rebuild,
        mode: GateMode,
    ) -> anyhow::Result<Arc<Self>> {
        let rules = GateRules { mode, ..policy.gate() };
        let (Settings { sources, wanted, bytes_max, is_strict }, cache) = (settings, Cache::open(folder.join("cache"))?);
        let audits = Audits::new(Auditor::new(sources, cache.clone(), wanted, None)?, cache, folder.join("private"))?;
        let journal = Journal::open(&folder.join("decisions.jsonl"))?;
        Ok(Arc::new(Self {
            policy: policy.clone(),
            rules,
            judge,
            rebuild,
            journal,
            audits,
            pull_secrets: OnceLock::new(),
            bytes_max,
            is_strict,
        }))
    }

    /// Makes the webhook use the pull secrets of pods. Only the first call counts.
    pub fn use_pull_secrets(&self, secrets: PullSecrets) {
        let _ = self.pull_secrets.set(secrets);
    }

    /// Answers the API server until `end`.
    pub async fn serve(self: Arc<Self>, listener: TcpListener, tls: Tls, end: impl Future<Output = ()>) {
        let (cache, bytes_max) = (self.audits.cache.clone(), self.bytes_max);
        tokio::spawn(async move {
            loop {
                let cache = cache.clone();
                if let Ok(Err(error)) = tokio::task::spawn_blocking(move || cache.trim(bytes_max)).await {
                    tracing::warn!(%error, "old downloads cannot be removed");
                }
                tokio::time::sleep(TIDY_EVERY).await;
            }
        });
        let metrics =
            async |State(own): State<Arc<Self>>, asked: HeaderMap| crate::status::figures(&own.journal, own.judge.as_ref(), &asked);
        let routes = Router::new()
            .route("/mutate", post(review::mutate))
            .route("/validate", post(review::validate))
            .route("/metrics", get(metrics))
            .route("/healthz", get(async || "ok"))
            .layer(DefaultBodyLimit::max(REQUEST_BYTES_MAX));
        quorate_listen::serve_with(Some(tls), listener, routes.with_state(self), Limits::default(), end).await;
    }
}
