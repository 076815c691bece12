//! Sends HTTP requests to registries, with limits for size and time.
//!
//! A failed request is not repeated here. The watch machine decides when to try again, with the time that a server asks
//! for. Watches and builds share the pauses of hosts.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use quorate_proto::{Digest, Timestamp};
use quorate_registries::secret::stripped;
use reqwest::header::{ACCEPT_ENCODING, HeaderMap};
use reqwest::{Client, Response};
use url::Url;

use super::problem::{Kind, Problem};
use crate::proxy::describe;
use quorate_registries::http::client::{authorized, client};
use quorate_registries::http::date::rfc2822;
pub use quorate_registries::http::rest::{RETRY_AFTER_MAX, retry_after};
use quorate_registries::http::{rest, served};

/// Longest time for a whole answer.
const ANSWER_MAX: Duration = Duration::from_mins(10);
/// The `Accept` header for a file that is checked by its digest.
const FILE: &str = "*/*";
/// How old a `Last-Modified` must be to stand for a document. It has whole seconds, so it would hide a second change in the same one.
const MODIFIED_AGE_MIN: Duration = Duration::from_mins(1);

/// An HTTP client. Cheap to clone. Proxies and certificates come from the usual environment variables.
#[derive(Clone, Debug)]
pub struct Wire {
    client: Client,
    /// The last answer of each feed that is one document.
    feeds: Arc<Mutex<HashMap<Url, Body>>>,
    /// The time that the last answer has stated.
    server_time: Arc<Mutex<Option<Timestamp>>>,
}

/// A request.
#[derive(Clone, Debug)]
pub struct Ask {
    /// The address.
    pub url: Url,
    /// The `Accept` header.
    pub accept: &'static str,
    /// Largest answer, in bytes.
    pub limit: u64,
    /// The validator of the last answer. If nothing changed since, the server sends no document.
    pub validator: Option<String>,
    /// The XML body of a POST request. `None` for a GET request.
    pub post: Option<String>,
}

/// The answer to a request.
#[derive(Clone, Debug)]
pub enum Answer {
    /// A document.
    Body(Body),
    /// Nothing has changed since the last answer.
    Unchanged,
}

/// A document from a registry.
#[derive(Clone, Debug)]
pub struct Body {
    /// The address after redirects. Relative addresses in the document refer to it.
    pub url: Url,
    /// Its bytes.
    pub bytes: Vec<u8>,
    /// Its `ETag`, or else its `Last-Modified`.
    pub validator: Option<String>,
    /// The value of `X-PyPI-Last-Serial`.
    pub serial: Option<u64>,
}

impl Ask {
    /// A plain GET request.
    pub fn get(url: Url, accept: &'static str, limit: u64) -> Self {
        Self { url, accept, limit, validator: None, post: None }
    }
}

impl Wire {
    /// Creates a client for registries.
    pub fn new() -> Result<Self, reqwest::Error> {
        Ok(Self { client: client(ANSWER_MAX)?, feeds: Arc::default(), server_time: Arc::default() })
    }

    /// Returns a clone whose [`Self::server_time`] comes only from its own requests.
    #[must_use]
    pub fn for_one_server(&self) -> Self {
        Self { server_time: Arc::default(), ..self.clone() }
    }

    /// The server's time at its last answer, from the header `Date`. It does not depend on this machine's clock.
    pub fn server_time(&self) -> Option<Timestamp> {
        *self.server_time.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a request and reads the whole answer.
    pub async fn ask(&self, ask: &Ask) -> Result<Answer, Problem> {
        if let Some(until) = rest::until(&ask.url, Timestamp::from(SystemTime::now())) {
            let words = format!("{} was not requested: its host asked for a pause", ask.url);
            return Err(Problem { not_before: Some(until), ..Problem::new(Kind::Passing, words) });
        }
        let request = match &ask.post {
            Some(body) => self.client.post(ask.url.clone()).header("content-type", "text/xml").body(body.clone()),
            None => self.client.get(ask.url.clone()),
        };
        // Files are checked by digest, so they must arrive as they are.
        let encoding = if ask.accept == FILE { "identity" } else { "gzip" };
        let request = authorized(request, &ask.url).header("accept", ask.accept).header(ACCEPT_ENCODING, encoding);
        let request = match &ask.validator {
            Some(validator) if rfc2822(validator).is_some() => request.header("if-modified-since", validator),
            Some(validator) => request.header("if-none-match", validator),
            None => request,
        };
        let response = request.send().await.map_err(|error| Problem::new(Kind::Passing, chain(&ask.url, error)))?;
        *self.server_time.lock().unwrap_or_else(PoisonError::into_inner) = stated_time(response.headers());
        if response.status().as_u16() == 304 && ask.validator.is_some() {
            return Ok(Answer::Unchanged);
        }
        refuse(&ask.url, &response, Timestamp::from(SystemTime::now()))?;
        body(response, ask).await.map(Answer::Body)
    }

    /// Sends a request that must be answered with a document.
    pub async fn body(&self, ask: &Ask) -> Result<Body, Problem> {
        match self.ask(ask).await? {
            Answer::Body(body) => Ok(body),
            Answer::Unchanged => Err(Problem::malformed(format!("{} answered `not modified` to a request without an ETag", ask.url))),
        }
    }

    /// Fetches a feed that is one document. The server sends it only if it changed since the last call.
    pub(crate) async fn feed(&self, ask: Ask) -> Result<Body, Problem> {
        let last = self.feeds().get(&ask.url).cloned();
        let ask = Ask { validator: last.as_ref().and_then(|last| last.validator.clone()), ..ask };
        match (self.ask(&ask).await?, last) {
            (Answer::Body(body), _) => {
                self.feeds().insert(ask.url, body.clone());
                Ok(body)
            }
            (Answer::Unchanged, last) => last.ok_or_else(|| Problem::malformed(format!("{} sent no document", ask.url))),
        }
    }

    fn feeds(&self) -> MutexGuard<'_, HashMap<Url, Body>> {
        self.feeds.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Downloads a file of known size and digest.
    pub async fn file(&self, url: Url, size_bytes: u64, digest: Digest) -> Result<Vec<u8>, Problem> {
        let body = self.body(&Ask::get(url, FILE, size_bytes)).await?;
        let got = Digest::of(&body.bytes);
        if got == digest {
            Ok(body.bytes)
        } else {
            Err(Problem::new(Kind::Untrusted, format!("{} has digest {got}, its index says {digest}", body.url)))
        }
    }
}

/// Turns an error status into a problem.
fn refuse(url: &Url, response: &Response, now: Timestamp) -> Result<(), Problem> {
    let status = response.status().as_u16();
    if response.status().is_success() {
        return Ok(());
    }
    // Static file servers answer 405 for files that do not exist, or 501 for any POST request.
    if matches!(status, 404 | 405 | 410 | 451 | 501) {
        return Err(Problem::new(Kind::Absent, format!("{url} does not exist (status {status})")));
    }
    let not_before = rest::keep(url, response, now);
    Err(Problem { not_before, ..Problem::new(Kind::Passing, format!("{url} answered with status {status}")) })
}

async fn body(mut response: Response, ask: &Ask) -> Result<Body, Problem> {
    let validator = validator(response.headers()).map(str::to_owned);
    let serial = header(response.headers(), "x-pypi-last-serial").and_then(|text| text.parse().ok());
    let encoding = served::encoding(response.headers());
    let url = stripped(response.url().clone());
    let too_large = || Problem::malformed(format!("{url} has more than {} bytes", ask.limit));
    if response.content_length().is_some_and(|length| length > ask.limit) {
        return Err(too_large());
    }
    let mut bytes = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(|error| Problem::new(Kind::Passing, chain(&ask.url, error)))? {
        if (bytes.len() + chunk.len()) as u64 > ask.limit {
            return Err(too_large());
        }
        quorate_registries::traffic::other_bytes(chunk.len() as u64);
        bytes.extend_from_slice(&chunk);
    }
    if ask.accept != FILE {
        let cut = |error: std::io::Error| Problem::new(Kind::Passing, format!("{url} cannot be unpacked: {error}"));
        bytes = served::unpacked(bytes, encoding.as_deref(), ask.limit).map_err(cut)?;
        if bytes.len() as u64 > ask.limit {
            return Err(too_large());
        }
    }
    Ok(Body { url, bytes, validator, serial })
}

fn stated_time(headers: &HeaderMap) -> Option<Timestamp> {
    header(headers, "date").and_then(rfc2822)
}

fn validator(headers: &HeaderMap) -> Option<&str> {
    let time = |name| header(headers, name).and_then(rfc2822);
    let is_settled = time("last-modified").zip(time("date")).is_some_and(|(modified, now)| modified.plus(MODIFIED_AGE_MIN) <= now);
    header(headers, "etag").or_else(|| header(headers, "last-modified").filter(|_| is_settled))
}

fn header<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

fn chain(url: &Url, error: reqwest::Error) -> String {
    // `without_url`: the address is already at the start of the text.
    format!("{url}: {}", describe(&error.without_url()))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use reqwest::header::{DATE, ETAG, LAST_MODIFIED};

    use super::*;

    #[test]
    fn a_date_stands_for_a_page_without_an_etag_once_it_is_a_minute_old() {
        let (now, earlier) = ("Sat, 11 Oct 2025 09:01:00 GMT", "Sat, 11 Oct 2025 09:00:00 GMT");
        for (etag, modified, expected) in [(Some("\"a\""), earlier, Some("\"a\"")), (None, earlier, Some(earlier)), (None, now, None)] {
            let all = [(DATE, now), (LAST_MODIFIED, modified)].into_iter().chain(etag.map(|etag| (ETAG, etag)));
            let headers: HeaderMap = all.map(|(name, value)| (name, value.parse().unwrap())).collect();
            assert_eq!(validator(&headers), expected);
        }
    }
}
