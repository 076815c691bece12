//! Replaces the routes of a running server, without closing its listener or its connections.

use axum::Router;
use axum::extract::Request;
use tokio::sync::watch;
use tower::ServiceExt as _;

/// Routes that can be replaced. A request is answered by the routes that were current when it arrived. Clones share the routes.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Switch(watch::Sender<Router>);

impl Switch {
    /// Starts with these routes.
    pub fn new(routes: Router) -> Self {
        Self(watch::Sender::new(prepared(routes)))
    }

    /// Sends all later requests to these routes, also those on connections that are open already.
    pub fn set(&self, routes: Router) {
        drop(self.0.send_replace(prepared(routes)));
    }

    /// Returns the router to serve.
    pub fn router(&self) -> Router {
        let current = self.0.subscribe();
        Router::new().fallback(move |request: Request| {
            let routes = current.borrow().clone();
            routes.oneshot(request)
        })
    }
}

/// Turns handlers into services once. Otherwise axum would do that for each request.
fn prepared(routes: Router) -> Router {
    routes.with_state(())
}
