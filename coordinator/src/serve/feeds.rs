//! Serves alerts over HTTP: a [`stream`] of new ones, and two feeds of those [`in_force`], [`atom`] and [`osv`].
//!
//! `docs/spec/alerts.md`.

mod atom;
mod in_force;
mod osv;
mod stream;

use axum::Router;
use axum::routing::get;

use super::site::App;

/// The routes of feeds and streams.
pub(super) fn routes() -> Router<App> {
    Router::new()
        .route("/api/v1/watch", get(stream::watch))
        .route("/api/v1/alerts.atom", get(atom::feed))
        .route("/api/v1/osv/{ecosystem}/all.zip", get(osv::database))
}
