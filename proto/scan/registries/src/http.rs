//! HTTP client with limits on size, time and redirects. Retries temporary failures.
//!
//! It avoids requests where it can. A file with a known digest comes from the cache, which checks the digest each time. A
//! page comes from its stored copy if that is recent enough ([`Currency`]), or if the server confirms that the page has not
//! changed.
//!
//! Whatever stands between the node and the registry must not look like the registry: a web page in place of data, a cut
//! file and a refusal are errors that pass ([`RegistryError::is_temporary`]).

pub mod authorities;
mod checked;
pub mod client;
pub mod date;
mod document;
pub mod limiter;
pub(crate) mod proxies;
pub mod rest;
mod retry;
pub mod served;

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use quorate_proto::{Digest, Timestamp};
use reqwest::header::{ACCEPT_ENCODING, HeaderMap, IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED};
use reqwest::{Client, RequestBuilder, Response, StatusCode};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use url::Url;

use crate::cache::{Arrived, Cache, Currency, Reuse};
use crate::secret::stripped;
use crate::{RegistryError, apt, traffic};
use client::{authorized, client, staying, trusting};
use document::{Copies, Document, Validators};
pub use retry::try_again;
use retry::{FailedAttempt, repeated};

/// Longest time for a whole answer.
const ANSWER_MAX: Duration = Duration::from_mins(30);
/// Longest wait for an answer if there is a copy that serves without it.
const PATIENCE: Duration = Duration::from_secs(5);
/// Longest time for the answer to a client's question.
const QUESTION_MAX: Duration = Duration::from_mins(1);
const NOT_MODIFIED: u16 = 304;

/// Clients for the hosts of apt's archives that have their own certificate authority. No other host can use it.
static OF_ARCHIVES: LazyLock<BTreeMap<String, Client>> = LazyLock::new(|| {
    let client = |(host, authority): (String, PathBuf)| match trusting(ANSWER_MAX, &authority) {
        Ok(client) => Some((host, client)),
        Err(error) => {
            tracing::warn!(%host, file = %authority.display(), "the certificate authority in apt's settings cannot be used: {error}");
            None
        }
    };
    apt::authorities().into_iter().filter_map(client).collect()
});

/// An HTTP client. Cheap to clone. Takes proxies and certificates from the usual environment variables.
#[derive(Clone, Debug)]
pub struct Http {
    client: Client,
    copies: Option<Copies>,
}

/// An answer that fits into memory.
#[derive(Clone, Debug)]
pub struct Body {
    /// The address that answered, after redirects. Relative addresses in the page refer to it.
    pub url: Url,
    /// The content.
    pub bytes: Bytes,
}

/// A file in the cache.
#[derive(Clone, Debug)]
pub struct Download {
    /// Its path.
    pub path: PathBuf,
    /// SHA-256 of its bytes.
    pub digest: Digest,
    /// Its size.
    pub size_bytes: u64,
}

impl Download {
    /// Keeps a file that was checked.
    pub(crate) fn of(arrived: Arrived, cache: &Cache) -> std::io::Result<Self> {
        let (digest, size_bytes) = (arrived.digest, arrived.size_bytes);
        Ok(Self { path: cache.keep(arrived)?, digest, size_bytes })
    }
}

/// The outcome of a request for a page.
enum Reply {
    Content(Body, Validators),
    Unchanged,
}

impl Http {
    /// Makes a client that stores no pages.
    pub fn new() -> Result<Self, reqwest::Error> {
        Ok(Self { client: client(ANSWER_MAX)?, copies: None })
    }

    /// Makes the client store pages in `cache`.
    #[must_use]
    pub fn keeping(self, cache: Cache, reuse: Reuse) -> Self {
        Self { copies: Some(Copies::new(cache, reuse)), ..self }
    }

    /// Returns a page, from the server or from a stored copy that `currency` allows.
    pub async fn bytes(&self, url: &Url, accept: &str, currency: Currency, limit: u64) -> Result<Body, RegistryError> {
        let of = document::name(url, accept);
        let held = self.on_copies(move |copies| copies.get(of)).await.flatten();
        let now = Timestamp::from(SystemTime::now());
        if let (Some(copies), Some(held)) = (&self.copies, &held)
            && copies.serves(held, currency, now)
        {
            return limited(held.clone().answer(url)?, url, limit);
        }
        let validators = held.as_ref().and_then(Document::validators);
        let request = repeated(url, || self.request_once(url, accept, validators, limit));
        let reply = match self.copy_in_need(held.as_ref(), currency, now) {
            Some(copy) => match timeout(PATIENCE, request).await {
                Ok(reply) if !reply.as_ref().is_err_and(RegistryError::is_temporary) => reply,
                _ => {
                    tracing::warn!(%url, "the registry does not answer: using the last copy of its page");
                    return limited(copy.clone().answer(url)?, url, limit);
                }
            },
            None => request.await,
        };
        let document = match (reply, held) {
            (Ok(Reply::Content(body, validators)), _) => Document::new(of, &body, validators, now),
            (Ok(Reply::Unchanged), Some(held)) => held.confirmed(now),
            (Ok(Reply::Unchanged), None) => return Err(RegistryError::Status { url: boxed(url), status: NOT_MODIFIED }),
            (Err(RegistryError::NotFound { status, .. }), _) => Document::absent(of, url, status, now),
            (Err(error), _) => return Err(error),
        };
        let kept = document.clone();
        self.on_copies(move |copies| copies.put(&kept)).await;
        limited(document.answer(url)?, url, limit)
    }

    /// Returns a file that never changes once it exists. A stored copy is used, but never a stored "not found".
    pub async fn lasting(&self, url: &Url, limit: u64) -> Result<Bytes, RegistryError> {
        let answer = self.bytes(url, "*/*", Currency::Within(Duration::from_hours(30 * 24)), limit).await;
        if matches!(answer, Err(RegistryError::NotFound { .. })) {
            self.forget(url, "*/*").await;
        }
        Ok(answer?.bytes)
    }

    /// Begins to download a file, for callers that pass it on while it arrives. They must check it.
    pub async fn open(&self, url: &Url, limit: u64) -> Result<Response, RegistryError> {
        repeated(url, || async { self.open_once(url, limit).await.map_err(FailedAttempt::once_in_node) }).await
    }

    /// The `Last-Modified` of a file, without its content.
    pub async fn modified_at(&self, url: &Url) -> Result<Option<Timestamp>, RegistryError> {
        let response = repeated(url, || async { self.head_once(url).await.map_err(FailedAttempt::once_in_node) }).await?;
        Ok(response.headers().get(LAST_MODIFIED).and_then(|value| date::rfc2822(value.to_str().ok()?)))
    }

    /// Sends a client's question to a registry, and returns the answer with its status. A redirect is not followed: the question is for
    /// this registry only.
    pub async fn ask(&self, url: &Url, headers: HeaderMap, question: Bytes, limit: u64) -> Result<(StatusCode, Bytes), RegistryError> {
        let unreachable = |error: reqwest::Error| RegistryError::Unreachable { url: boxed(url), source: error.without_url() };
        // It is asked once for an installation, so no client is kept for it.
        let client = staying(QUESTION_MAX).map_err(unreachable)?;
        let request = authorized(client.post(url.clone()).headers(headers), url).body(question);
        traffic::request();
        let response = request.send().await.map_err(unreachable)?;
        Ok((response.status(), whole(response, url, limit).await?.into()))
    }

    /// Deletes the stored copy of a page that is not usable, so that the next request asks the server again.
    pub async fn forget(&self, url: &Url, accept: &str) {
        let of = document::name(url, accept);
        self.on_copies(move |copies| copies.forget(of)).await;
    }

    /// Makes the error for a page that cannot be parsed, and deletes its stored copy.
    pub async fn unreadable(&self, url: Url, accept: &str, reason: String) -> RegistryError {
        self.forget(&url, accept).await;
        RegistryError::Unreadable { url: boxed(&url), reason }
    }

    /// Finds a file in the cache by its digest.
    pub async fn held(&self, digest: Digest, cache: &Cache) -> Option<Download> {
        let (copies, cache) = (self.copies.clone(), cache.clone());
        let look = move || {
            let (path, size_bytes) = cache.get_sized(digest)?;
            let written_at = path.metadata().and_then(|meta| meta.modified()).ok()?;
            let is_taken = copies.is_none_or(|copies| copies.takes_file(written_at));
            is_taken.then_some(Download { path, digest, size_bytes })
        };
        spawn_blocking(look).await.ok().flatten()
    }

    /// Downloads a file into the cache, unless it is there already. Stores nothing if the digest is not `expected`.
    pub async fn download(&self, url: &Url, expected: Option<Digest>, limit: u64, cache: &Cache) -> Result<Download, RegistryError> {
        if let Some(expected) = expected
            && let Some(held) = self.held(expected, cache).await
        {
            return if held.size_bytes > limit { Err(RegistryError::TooLarge { url: boxed(url), limit }) } else { Ok(held) };
        }
        let shared = expected.map(|digest| format!("sha256-{}", digest.to_hex()));
        if let Some(name) = &shared
            && let Some(arrived) = cache.borrow(name, limit).await.filter(|arrived| Some(arrived.digest) == expected)
        {
            return Download::of(arrived, cache).map_err(disk(url));
        }
        let arrived = repeated(url, || self.download_once(url, limit, cache)).await?;
        let digest = arrived.digest;
        if expected != Some(digest) {
            let path = arrived.path().to_owned();
            let fault = spawn_blocking(move || served::fault(&path)).await;
            if let Some(reason) = fault.map_err(std::io::Error::other).flatten().map_err(disk(url))? {
                return Err(RegistryError::Unreadable { url: boxed(url), reason: reason.to_owned() });
            }
        }
        if let Some(expected) = expected.filter(|expected| *expected != digest) {
            return Err(RegistryError::Checksum { url: boxed(url), expected, got: digest });
        }
        if let Some(name) = &shared {
            cache.lend(name, arrived.path()).await;
        }
        Download::of(arrived, cache).map_err(disk(url))
    }

    /// The copy that serves if the server does not answer.
    fn copy_in_need<'d>(&self, held: Option<&'d Document>, currency: Currency, now: Timestamp) -> Option<&'d Document> {
        let (copies, in_need) = (self.copies.as_ref()?, currency.without_answer()?);
        held.filter(|held| copies.serves(held, in_need, now))
    }

    /// Runs blocking work on the stored copies in a thread for it. A page can have many megabytes.
    async fn on_copies<T: Send + 'static>(&self, work: impl FnOnce(&Copies) -> T + Send + 'static) -> Option<T> {
        let copies = self.copies.clone()?;
        spawn_blocking(move || work(&copies)).await.ok()
    }

    async fn open_once(&self, url: &Url, limit: u64) -> Result<Response, FailedAttempt> {
        send(self.get(url).header("accept", "*/*").header(ACCEPT_ENCODING, "identity"), url, limit).await
    }

    async fn head_once(&self, url: &Url) -> Result<Response, FailedAttempt> {
        match send(self.client_for(url).head(url.clone()).header("accept", "*/*"), url, u64::MAX).await {
            // Some servers know no `HEAD`, and the signature of a redirect may be valid only for `GET`.
            Err(FailedAttempt { error: RegistryError::Status { status: 403 | 405 | 501, .. }, .. }) => self.open_once(url, u64::MAX).await,
            answer => answer,
        }
    }

    async fn request_once(&self, url: &Url, accept: &str, validators: Option<&Validators>, limit: u64) -> Result<Reply, FailedAttempt> {
        let mut request = self.get(url).header("accept", accept).header(ACCEPT_ENCODING, "gzip");
        let Validators { etag, last_modified } = validators.cloned().unwrap_or_default();
        for (name, value) in [(IF_NONE_MATCH, etag), (IF_MODIFIED_SINCE, last_modified)] {
            if let Some(value) = value {
                request = request.header(name, value);
            }
        }
        let response = send(request, url, limit).await?;
        if response.status().as_u16() == NOT_MODIFIED {
            traffic::unchanged();
            return Ok(Reply::Unchanged);
        }
        let (last, validators) = (stripped(response.url().clone()), Validators::of(response.headers()));
        let encoding = served::encoding(response.headers());
        let bytes = whole(response, url, limit).await?;
        let unreadable = |reason: String| RegistryError::Unreadable { url: boxed(url), reason };
        let bytes = served::unpacked(bytes, encoding.as_deref(), limit).map_err(|error| unreadable(error.to_string()))?;
        if served::is_web_page(&bytes) && !accept.contains("html") {
            return Err(unreadable("the answer is a web page".to_owned()).into());
        }
        Ok(Reply::Content(Body { url: last, bytes: bytes.into() }, validators))
    }

    async fn download_once(&self, url: &Url, limit: u64, cache: &Cache) -> Result<Arrived, FailedAttempt> {
        let response = self.open_once(url, limit).await?;
        let is_packed = served::encoding(response.headers()).is_some_and(|encoding| encoding.ends_with("gzip"));
        let mut incoming = cache.incoming().map_err(disk(url))?;
        stream(response, url, limit, |chunk| incoming.write(chunk).map_err(disk(url))).await?;
        let arrived = incoming.finish().map_err(disk(url))?;
        if !is_packed {
            return Ok(arrived);
        }
        let cache = cache.clone();
        let unpacked = spawn_blocking(move || unpacked(arrived, limit, &cache)).await;
        Ok(unpacked.map_err(std::io::Error::other).flatten().map_err(disk(url))?)
    }

    fn get(&self, url: &Url) -> RequestBuilder {
        self.client_for(url).get(url.clone())
    }

    fn client_for(&self, url: &Url) -> Client {
        let own = url.host_str().filter(|_| url.scheme() == "https").and_then(|host| OF_ARCHIVES.get(host));
        proxies::client_for(url).unwrap_or_else(|| own.unwrap_or(&self.client).clone())
    }
}

async fn send(request: RequestBuilder, url: &Url, limit: u64) -> Result<Response, FailedAttempt> {
    traffic::request();
    let sent = authorized(request, url).send().await;
    // An error's own address may be that of a redirect, with a signature in it.
    let response = sent.map_err(|error| RegistryError::Unreachable { url: boxed(url), source: error.without_url() })?;
    let status = response.status();
    match status.as_u16() {
        NOT_MODIFIED => Ok(response),
        // Only these say that the page does not exist. Any other error may be temporary.
        404 | 410 => Err(RegistryError::NotFound { url: boxed(url), status: status.as_u16() }.into()),
        _ if !status.is_success() => {
            let now = Timestamp::from(SystemTime::now());
            rest::keep(url, &response, now);
            let retry_after = rest::asked_for(response.headers(), now).map(|until| rest::wait_until(until, now));
            Err(FailedAttempt::new(RegistryError::Status { url: boxed(url), status: status.as_u16() }, retry_after))
        }
        _ if response.content_length().is_some_and(|length| length > limit) => {
            Err(RegistryError::TooLarge { url: boxed(url), limit }.into())
        }
        _ => Ok(response),
    }
}

/// Replaces a file that a server compressed for transport by the published file in it. Blocks the thread.
fn unpacked(arrived: Arrived, limit: u64, cache: &Cache) -> std::io::Result<Arrived> {
    let Some(inside) = served::inside(arrived.path()) else { return Ok(arrived) };
    let (mut inside, mut incoming, mut chunk) = (inside.take(limit), cache.incoming()?, vec![0; 64 << 10]);
    loop {
        match inside.read(&mut chunk)? {
            0 => return incoming.finish(),
            count => incoming.write(&chunk[..count])?,
        }
    }
}

async fn whole(response: Response, url: &Url, limit: u64) -> Result<Vec<u8>, RegistryError> {
    let mut bytes = Vec::new();
    stream(response, url, limit, |chunk| {
        bytes.extend_from_slice(chunk);
        Ok(())
    })
    .await?;
    Ok(bytes)
}

async fn stream(
    mut response: Response,
    url: &Url,
    limit: u64,
    mut take: impl FnMut(&[u8]) -> Result<(), RegistryError>,
) -> Result<(), RegistryError> {
    let mut got = 0;
    loop {
        // The server had already answered with a status, so a broken answer is the registry's fault and not the network's.
        let chunk = response.chunk().await.map_err(|_| RegistryError::Truncated { url: boxed(url), got })?;
        let Some(chunk) = chunk else { return Ok(()) };
        got += chunk.len() as u64;
        traffic::bytes(chunk.len() as u64);
        if got > limit {
            return Err(RegistryError::TooLarge { url: boxed(url), limit });
        }
        take(&chunk)?;
    }
}

/// Applies the limit to a stored copy, which may have been made with a higher one.
fn limited(body: Body, url: &Url, limit: u64) -> Result<Body, RegistryError> {
    if body.bytes.len() as u64 > limit { Err(RegistryError::TooLarge { url: boxed(url), limit }) } else { Ok(body) }
}

fn disk(url: &Url) -> impl FnOnce(std::io::Error) -> RegistryError + use<> {
    let url = boxed(url);
    move |source| RegistryError::Disk { url, source }
}

fn boxed(url: &Url) -> Box<Url> {
    Box::new(stripped(url.clone()))
}
