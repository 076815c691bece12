//! Runs git against a loopback host that refuses some requests, as an interactive command does.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::error::{InspectError, host_problem};
use axum::http::StatusCode;
use quorate_registries::http::limiter::HostProblem;

use super::*;

/// Starts a git host that answers the first `refusals` requests with `refusal`. Returns its URL and the number of requests so far.
async fn serve(refusal: StatusCode, refusals: usize, retry_after: &'static str) -> (String, Arc<AtomicUsize>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let requests = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&requests);
    let answer = move || {
        let status = if counted.fetch_add(1, Ordering::SeqCst) < refusals { refusal } else { StatusCode::OK };
        let headers = [("content-type", "application/x-git-upload-pack-advertisement"), ("retry-after", retry_after)];
        std::future::ready((status, headers, "000eversion 2\n0000"))
    };
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
    (url, requests)
}

async fn greet(url: &str) -> Result<(), GitError> {
    let dir = tempfile::tempdir().unwrap();
    let host = Host { is_interactive: true, ..Host::of(url, &Cache::open(dir.path()).unwrap()).unwrap() };
    host.send(None, || remote::greet(url)).await.map_err(|failure| failure.error)
}

#[tokio::test]
async fn a_short_rate_limit_is_waited_out() {
    for retry_after in ["", "1"] {
        let (url, requests) = serve(StatusCode::TOO_MANY_REQUESTS, 2, retry_after).await;
        greet(&format!("{url}/owner/name")).await.unwrap();
        assert_eq!(requests.load(Ordering::SeqCst), 3);
    }
}

#[tokio::test]
async fn a_long_rate_limit_fails_other_repositories_without_a_request() {
    let (url, requests) = serve(StatusCode::TOO_MANY_REQUESTS, 1, "3600").await;
    for name in ["first", "second"] {
        let error = greet(&format!("{url}/owner/{name}")).await.unwrap_err();
        let problem = host_problem(&InspectError::from(error)).unwrap();
        assert_eq!(problem, HostProblem::new(&url, "limits anonymous requests (HTTP 429)", "Try again in 60 minutes."));
    }
    assert_eq!(requests.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn an_anonymous_request_that_is_denied_is_repeated_eight_times() {
    for (refusals, is_served) in [(8, true), (9, false)] {
        let (url, requests) = serve(StatusCode::UNAUTHORIZED, refusals, "").await;
        assert_eq!((greet(&format!("{url}/owner/name")).await.is_ok(), requests.load(Ordering::SeqCst)), (is_served, 9));
    }
}
