//! The HTTP client for every request to a server that the user has named.
//!
//! A busy coordinator refuses a question, and says with `Retry-After` when to ask again. The answer then comes later, and the
//! caller does not notice.

use std::time::{Duration, Instant};

use reqwest::header::RETRY_AFTER;
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, RequestBuilder, Response, StatusCode};
use url::{Host, Url};

use super::ServerError;

/// Time limit for connecting.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Longest time for which a busy server is asked again and again.
const BUSY_MAX: Duration = Duration::from_mins(1);

/// A client for the server at `base`. `limits` sets the time limits for answers.
pub fn client(base: &Url, limits: impl Fn(ClientBuilder) -> ClientBuilder) -> Result<Client, ServerError> {
    let builder = || {
        let builder = Client::builder()
            .user_agent(concat!("quorate/", env!("CARGO_PKG_VERSION")))
            // A redirect could lead to a host that the user did not choose.
            .redirect(Policy::none())
            .connect_timeout(CONNECT_TIMEOUT);
        // A proxy from the environment could not reach this machine's own addresses.
        limits(if is_loopback(base) { builder.no_proxy() } else { builder })
    };
    let client = match builder().build() {
        // A fresh machine may have no CA certificates. Plain HTTP works without them.
        Err(_) if base.scheme() == "http" => builder().tls_certs_only([]).build(),
        client => client,
    };
    client.map_err(ServerError::Setup)
}

/// Sends a request, again if the server is busy.
pub async fn send(url: &Url, request: impl Fn() -> RequestBuilder) -> Result<Response, ServerError> {
    let began = Instant::now();
    loop {
        let sent = request().send().await;
        let response = sent.map_err(|source| ServerError::Unreachable { url: url.clone(), source: source.without_url() })?;
        match pause(&response).filter(|pause| began.elapsed().saturating_add(*pause) <= BUSY_MAX) {
            Some(pause) => tokio::time::sleep(pause).await,
            None => return Ok(response),
        }
    }
}

/// The body of an answer, if it is not too long.
pub async fn body(url: &Url, mut response: Response, limit: usize) -> Result<Vec<u8>, ServerError> {
    let unreachable = |source: reqwest::Error| ServerError::Unreachable { url: url.clone(), source: source.without_url() };
    let mut body = Vec::new();
    while let Some(piece) = response.chunk().await.map_err(unreachable)? {
        // Checked for each piece: a hostile server could send data without an end, and `Content-Length` may be wrong.
        if body.len() + piece.len() > limit {
            return Err(ServerError::TooLarge { url: url.clone(), limit });
        }
        body.extend_from_slice(&piece);
    }
    Ok(body)
}

/// How long to wait before the same request, if the server is only busy.
fn pause(response: &Response) -> Option<Duration> {
    let is_busy = matches!(response.status(), StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS);
    let seconds = response.headers().get(RETRY_AFTER).filter(|_| is_busy)?.to_str().ok()?.parse().ok()?;
    Some(Duration::from_secs(seconds))
}

fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    }
}
