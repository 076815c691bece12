//! Stores copies of registries' pages, with the headers that let a server confirm them (`ETag`, `Last-Modified`).
//!
//! There is one file for each page and user, in the cache's folder `derived`: a header line in JSON, then the page. No signed
//! digest covers a page. So a copy counts only if nobody but this user could write it, and if its header fits both the
//! address and the bytes. [`Currency`] decides how long a copy may be used.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use bytes::Bytes;
use quorate_proto::{Digest, Timestamp};
use reqwest::header::{ETAG, HeaderMap, LAST_MODIFIED};
use serde::{Deserialize, Serialize};
use url::Url;

use super::Body;
use crate::RegistryError;
use crate::cache::{Cache, Currency, Reuse};

/// Longest `ETag` or `Last-Modified` that is stored and sent back.
const VALIDATOR_BYTES_MAX: usize = 1024;
/// Most bytes of all copies together, because a build can request many large pages. The copies that were used longest ago
/// are deleted first.
const COPIES_BYTES_MAX: u64 = 4 << 30;
/// Bytes to write before the size of all copies is checked again.
const UNTRIMMED_BYTES_MAX: u64 = 256 << 20;
const PREFIX: &str = "document-";

/// The stored copies, and whether they may be used.
#[derive(Clone, Debug)]
pub(super) struct Copies {
    cache: Cache,
    reuse: Reuse,
    /// Start of this run. With [`Reuse::Anew`], older copies are ignored.
    begun_at: Timestamp,
    /// Bytes that were written since the last check.
    untrimmed_bytes: Arc<AtomicU64>,
}

/// A stored copy of a page.
#[derive(Clone, Debug)]
pub(super) struct Document {
    header: Header,
    bytes: Bytes,
}

/// The header line of a copy.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Header {
    /// Identifies the request. It is checked on reading, because other users of the cache could rename the file.
    of: Digest,
    /// The address that answered, after redirects.
    url: Url,
    /// The HTTP status, if the page does not exist.
    absent: Option<u16>,
    digest: Digest,
    validators: Validators,
    checked_at: Timestamp,
}

/// The headers by which a server recognises an unchanged page.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Validators {
    pub(super) etag: Option<String>,
    pub(super) last_modified: Option<String>,
}

/// Identifies a request. The `Accept` header is part of it, because one address may serve several formats.
pub(super) fn name(url: &Url, accept: &str) -> Digest {
    Digest::of(format!("{accept}\n{url}").as_bytes())
}

impl Validators {
    /// Takes the validators from an answer.
    pub(super) fn of(headers: &HeaderMap) -> Self {
        let text = |name| {
            let text = headers.get(name).and_then(|value| value.to_str().ok());
            text.filter(|text| text.len() <= VALIDATOR_BYTES_MAX).map(str::to_owned)
        };
        Self { etag: text(ETAG), last_modified: text(LAST_MODIFIED) }
    }

    /// Whether there is no validator.
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Document {
    /// Makes a copy of a page that was just received.
    pub(super) fn new(of: Digest, body: &Body, validators: Validators, checked_at: Timestamp) -> Self {
        let header = Header { of, url: body.url.clone(), absent: None, digest: Digest::of(&body.bytes), validators, checked_at };
        Self { header, bytes: body.bytes.clone() }
    }

    /// Records that a page does not exist.
    pub(super) fn absent(of: Digest, url: &Url, status: u16, checked_at: Timestamp) -> Self {
        let (digest, validators) = (Digest::of(b""), Validators::default());
        Self { header: Header { of, url: url.clone(), absent: Some(status), digest, validators, checked_at }, bytes: Bytes::new() }
    }

    /// The validators for asking the server whether the page has changed.
    pub(super) fn validators(&self) -> Option<&Validators> {
        Some(&self.header.validators).filter(|validators| self.header.absent.is_none() && !validators.is_empty())
    }

    /// Records that the server confirmed the copy at `checked_at`.
    pub(super) fn confirmed(self, checked_at: Timestamp) -> Self {
        Self { header: Header { checked_at, ..self.header }, ..self }
    }

    /// The answer to a request for `url`.
    pub(super) fn answer(self, url: &Url) -> Result<Body, RegistryError> {
        match self.header.absent {
            Some(status) => Err(RegistryError::NotFound { url: Box::new(url.clone()), status }),
            None => Ok(Body { url: self.header.url, bytes: self.bytes }),
        }
    }

    fn from_bytes(bytes: &Bytes, of: Digest) -> Option<Self> {
        let end = bytes.iter().position(|byte| *byte == b'\n')?;
        let header: Header = serde_json::from_slice(&bytes[..end]).ok()?;
        let bytes = bytes.slice(end + 1..);
        (header.of == of && header.digest == Digest::of(&bytes)).then_some(Self { header, bytes })
    }
}

impl Copies {
    pub(super) fn new(cache: Cache, reuse: Reuse) -> Self {
        // Starting at the limit makes the first write check the copies of earlier runs.
        let untrimmed_bytes = Arc::new(AtomicU64::new(UNTRIMMED_BYTES_MAX));
        Self { cache, reuse, begun_at: Timestamp::from(SystemTime::now()), untrimmed_bytes }
    }

    /// Reads a copy, if it may be used. Blocks the thread.
    pub(super) fn get(&self, of: Digest) -> Option<Document> {
        let document = Document::from_bytes(&self.cache.own_derived_bytes(&file_name(of))?.into(), of)?;
        (self.reuse == Reuse::Kept || document.header.checked_at >= self.begun_at).then_some(document)
    }

    /// Stores a copy. Logs a failure but does not report it, because the page can be requested again. Blocks the thread.
    pub(super) fn put(&self, document: &Document) {
        let put = serde_json::to_vec(&document.header)
            .map_err(std::io::Error::other)
            .and_then(|header| self.cache.put_own_derived(&file_name(document.header.of), &[&header, b"\n", &document.bytes]))
            .and_then(|()| self.trim(document.bytes.len() as u64));
        if let Err(error) = put {
            tracing::warn!(%error, url = %document.header.url, "cannot store a copy of a registry page; it will be requested again");
        }
    }

    fn trim(&self, written_bytes: u64) -> std::io::Result<()> {
        if self.untrimmed_bytes.fetch_add(written_bytes, Ordering::Relaxed) + written_bytes < UNTRIMMED_BYTES_MAX {
            return Ok(());
        }
        self.untrimmed_bytes.store(0, Ordering::Relaxed);
        self.cache.trim_derived(PREFIX, COPIES_BYTES_MAX)
    }

    /// Deletes a copy. Blocks the thread.
    pub(super) fn forget(&self, of: Digest) {
        let _ = std::fs::remove_file(self.cache.derived(&file_name(of)));
    }

    /// Whether a copy may be used without asking the server.
    pub(super) fn serves(&self, document: &Document, currency: Currency, now: Timestamp) -> bool {
        let checked_at = document.header.checked_at;
        match (self.reuse, document.header.absent) {
            // `get` returned only copies of this run, so the page was requested a moment ago.
            (Reuse::Anew, _) => currency != Currency::Now,
            (Reuse::Kept, None) => currency.allows(checked_at, now),
            (Reuse::Kept, Some(_)) => currency.allows_absence(checked_at, now),
        }
    }

    /// Whether a file that was written at `written_at` may be used.
    pub(super) fn takes_file(&self, written_at: SystemTime) -> bool {
        self.reuse == Reuse::Kept || Timestamp::from(written_at) >= self.begun_at
    }
}

fn file_name(of: Digest) -> String {
    format!("{PREFIX}{}-{}", crate::owner::user_id(), of.to_hex())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_damaged_or_renamed_copy_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let copies = Copies::new(Cache::open(folder.path()).unwrap(), Reuse::Kept);
        let url: Url = "https://registry.example/simple/demo/".parse().unwrap();
        let (of, other) = (name(&url, "a"), name(&url, "b"));
        let body = Body { url: url.clone(), bytes: Bytes::from_static(b"one\ntwo") };
        let document =
            Document::new(of, &body, Validators { etag: Some("\"1\"".to_owned()), last_modified: None }, Timestamp::from_unix_seconds(5));
        copies.put(&document);
        let held = copies.get(of).unwrap();
        assert_eq!((held.validators(), &held.clone().answer(&url).unwrap().bytes), (document.validators(), &body.bytes));
        let path = |of| copies.cache.derived(&file_name(of));
        std::fs::copy(path(of), path(other)).unwrap();
        assert!(copies.get(other).is_none());
        let bytes = std::fs::read(path(of)).unwrap();
        std::fs::write(path(of), [&bytes[..bytes.len() - 1], b"x"].concat()).unwrap();
        assert!(copies.get(of).is_none());
        std::fs::write(path(of), &bytes).unwrap();
        assert!(copies.get(of).is_some());
        let anew = Copies::new(copies.cache.clone(), Reuse::Anew);
        assert!(anew.get(of).is_none());
    }
}
