//! The HTTP server of a running coordinator. Its listener and connections stay open while the policy, and so the routes, change.

use std::path::PathBuf;

use anyhow::Context as _;
use axum::Router;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use quorate_durable::{Access, Draft, Flush};
use quorate_listen::{Limits, Switch, stop_signal};
use serde::Serialize;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::GRACE;
use crate::config::Config;
use crate::store::files::Paths;

/// The content of `ready.json`.
#[derive(Debug, Serialize)]
pub(super) struct Ready<'a> {
    pub(super) http: String,
    pub(super) mesh: Vec<String>,
    pub(super) vkey: &'a str,
    pub(super) pid: u32,
}

/// Removes `ready.json` when it is dropped, so that it stands there only while somebody listens.
struct Announced(PathBuf);

impl Drop for Announced {
    fn drop(&mut self) {
        // It may be gone already. After a kill the next start removes it.
        let _ = std::fs::remove_file(&self.0);
    }
}

pub(super) struct Server {
    /// The address for clients.
    pub(super) url: String,
    pub(super) routes: Switch,
    /// Resolves at the first SIGTERM or SIGINT.
    pub(super) told_to_stop: BoxFuture<'static, ()>,
    announced: Option<Announced>,
    /// Keeps the listener open until it is dropped.
    accepting: Option<oneshot::Sender<()>>,
    /// Lets the server answer. Connections wait until then.
    start: Option<oneshot::Sender<()>>,
    serving: JoinHandle<()>,
}

impl Server {
    /// Returns the URL that the dashboard gives to visitors, or a placeholder if the configuration does not tell it.
    pub(super) fn public_address(&self, config: &Config) -> String {
        match &config.address {
            Some(address) => address.trim_end_matches('/').to_owned(),
            None if config.listen.ip().is_unspecified() => "COORDINATOR_URL".to_owned(),
            None => self.url.clone(),
        }
    }

    /// Listens, and catches signals from now on: whoever reads `ready.json` may stop the process at once.
    pub(super) async fn bind(config: &Config) -> anyhow::Result<Self> {
        let tls = config.load_tls()?;
        let listener = TcpListener::bind(config.listen).await.with_context(|| format!("listening on {}", config.listen))?;
        let url = config.url_of(listener.local_addr().context("reading the listening address")?);
        let told_to_stop = stop_signal().context("listening for signals")?.boxed();
        let routes = Switch::new(Router::new());
        let served = routes.router();
        let limits = Limits { connections_max: config.limits.connections_max, ..Limits::default() };
        let (start, started) = oneshot::channel();
        let (accepting, stopped) = oneshot::channel::<()>();
        let serving = tokio::spawn(async move {
            if started.await.is_ok() {
                quorate_listen::serve_with(tls, listener, served, limits, async { drop(stopped.await) }).await;
            }
        });
        Ok(Self { url, routes, told_to_stop, announced: None, accepting: Some(accepting), start: Some(start), serving })
    }

    /// Answers all further requests with these routes.
    pub(super) fn answer_with(&mut self, routes: Router) {
        self.routes.set(routes);
        if let Some(start) = self.start.take() {
            // Fails only if the runtime is shutting down.
            let _ = start.send(());
        }
    }

    /// Writes `ready.json`. Readers see the whole file or none.
    pub(super) fn announce(&mut self, paths: &Paths, ready: &Ready<'_>) -> anyhow::Result<()> {
        tracing::info!(http = %ready.http, mesh = ?ready.mesh, "ready");
        let path = paths.ready();
        let json = serde_json::to_vec(ready)?;
        let draft = Draft::named(&path.with_extension("json.new"), Access::Umask);
        draft.and_then(|draft| draft.write(&json)?.replace(&path, Flush::Nothing)).context("writing ready.json")?;
        self.announced.get_or_insert_with(|| Announced(path));
        Ok(())
    }

    /// Withdraws the announcement, and closes the listener.
    pub(super) fn stop_accepting(&mut self) {
        self.announced = None;
        self.accepting = None;
    }

    /// Closes the listener, and gives open requests some time to end.
    pub(super) async fn stop(mut self) {
        self.stop_accepting();
        if tokio::time::timeout(GRACE, &mut self.serving).await.is_err() {
            self.serving.abort();
        }
    }
}
