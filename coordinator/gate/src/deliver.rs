//! Sends a file to a package client: whole or in part, as it arrives, its end only when it is known to be right.

use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::Response;
use futures::future::{BoxFuture, Shared};
use futures::stream;
use quorate_proto::Digest;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::files::{Flow, Progress};

/// Bytes at the end that are withheld until the file is known to be right.
const TAIL_BYTES: u64 = 64 << 10;

/// Bytes that are read at once.
const CHUNK_BYTES: u64 = 256 << 10;

/// Files up to this size are sent when they are whole. A client then shows why a file is refused, and not that its connection broke.
const SMALL_BYTES: u64 = 1 << 20;

/// Longest wait for a small file.
const WAIT_MAX: Duration = Duration::from_secs(5);

const UNFINISHED: &str = "the gate stopped during the download: try again";

/// Says why the file may not be sent. It is awaited once the file is whole.
pub(crate) type Check = Shared<BoxFuture<'static, Option<Stop>>>;

/// Why a file is not sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// It may not be installed.
    Refused(String),
    /// It did not arrive.
    Failed(String),
}

/// A client's share of a file.
struct Sending<F> {
    flow: Flow,
    check: Check,
    rest: Range<u64>,
    refused: F,
}

/// The answer with the file, or with the range of it that the client asks for. `refused` is told if the file is found to be wrong later.
pub(crate) async fn deliver(
    mut flow: Flow,
    check: Check,
    headers: &HeaderMap,
    refused: impl FnMut(&str) + Send + 'static,
) -> Result<Response, Stop> {
    let mut response = Response::new(Body::empty());
    let wanted = headers.get(header::RANGE).and_then(|range| range.to_str().ok()).map(str::to_owned);
    let size_bytes = match flow.size_bytes {
        Some(size_bytes) => {
            if size_bytes <= SMALL_BYTES
                && let Ok(ended) = timeout(WAIT_MAX, whole(&mut flow, &check)).await
            {
                ended?;
            }
            size_bytes
        }
        None => whole(&mut flow, &check).await?,
    };
    let range = wanted.and_then(|text| range(&text, size_bytes));
    let fields = response.headers_mut();
    fields.insert(header::ACCEPT_RANGES, header::HeaderValue::from_static("bytes"));
    fields.insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/octet-stream"));
    let rest = range.clone().unwrap_or(0..size_bytes);
    fields.insert(header::CONTENT_LENGTH, (rest.end - rest.start).into());
    if let Some(range) = range {
        let text = format!("bytes {}-{}/{size_bytes}", range.start, range.end - 1);
        fields.insert(header::CONTENT_RANGE, text.parse().expect("digits"));
        *response.status_mut() = StatusCode::PARTIAL_CONTENT;
    }
    let sending = Sending { flow, check, rest, refused };
    *response.body_mut() = Body::from_stream(stream::unfold(Some(sending), next));
    Ok(response)
}

/// Waits for the end of a download, and returns the file's digest if it has arrived intact.
pub(crate) async fn final_digest(flow: &mut Flow) -> Option<Digest> {
    if let Progress::Whole { digest, .. } = end_of(flow).await { Some(digest) } else { None }
}

async fn end_of(flow: &mut Flow) -> Progress {
    let ended = flow.progress.wait_for(|progress| !matches!(progress, Progress::Arriving(_))).await;
    ended.map_or_else(|_| Progress::Failed(UNFINISHED.to_owned()), |progress| progress.clone())
}

/// Waits until the file is whole, and returns its size.
async fn whole(flow: &mut Flow, check: &Check) -> Result<u64, Stop> {
    sendable(end_of(flow).await, check).await
}

/// Returns where the part ends that may be sent.
async fn sendable(progress: Progress, check: &Check) -> Result<u64, Stop> {
    match progress {
        Progress::Arriving(there) => Ok(there.saturating_sub(TAIL_BYTES)),
        Progress::Whole { size_bytes, .. } => check.clone().await.map_or(Ok(size_bytes), Err),
        Progress::Wrong(reason) => Err(Stop::Refused(reason)),
        Progress::Failed(reason) => Err(Stop::Failed(reason)),
    }
}

/// Reads `bytes=0-99`, `bytes=100-` or `bytes=-100`. Anything else is answered with the whole file, as HTTP allows.
fn range(text: &str, size_bytes: u64) -> Option<Range<u64>> {
    let (first, last) = text.strip_prefix("bytes=")?.split_once('-')?;
    let range = match (first.parse::<u64>().ok(), last.parse::<u64>().ok()) {
        (Some(first), Some(last)) => first..last.saturating_add(1).min(size_bytes),
        (Some(first), None) if last.is_empty() => first..size_bytes,
        (None, Some(count)) if first.is_empty() => size_bytes.saturating_sub(count)..size_bytes,
        _ => return None,
    };
    (range.start < range.end).then_some(range)
}

/// The next bytes. An error cuts the connection, so that the client sees that the file is not whole.
async fn next<F: FnMut(&str)>(sending: Option<Sending<F>>) -> Option<(io::Result<Bytes>, Option<Sending<F>>)> {
    let mut sending = sending?;
    if sending.rest.is_empty() {
        return None;
    }
    let until = match sending.allowed().await {
        Ok(until) => until.min(sending.rest.start + CHUNK_BYTES).min(sending.rest.end),
        Err(Stop::Refused(reason)) => {
            (sending.refused)(&reason);
            return Some((Err(io::Error::other(reason)), None));
        }
        Err(Stop::Failed(reason)) => return Some((Err(io::Error::other(reason)), None)),
    };
    let (file, from) = (sending.flow.file.clone(), sending.rest.start);
    let read = spawn_blocking(move || {
        let mut bytes = vec![0; usize::try_from(until - from).map_err(io::Error::other)?];
        file.read_exact_at(&mut bytes, from)?;
        Ok(Bytes::from(bytes))
    });
    let bytes = read.await.map_err(io::Error::other).flatten();
    sending.rest.start = until;
    let more = bytes.is_ok().then_some(sending);
    Some((bytes, more))
}

impl<F> Sending<F> {
    /// Waits until more than what was sent may be sent, and returns where that ends.
    async fn allowed(&mut self) -> Result<u64, Stop> {
        loop {
            let progress = self.flow.progress.borrow_and_update().clone();
            let end = sendable(progress, &self.check).await?;
            if end > self.rest.start {
                return Ok(end);
            }
            if self.flow.progress.changed().await.is_err() {
                return Err(Stop::Failed(UNFINISHED.to_owned()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_read_as_http_defines_them() {
        for (text, expected) in [
            ("bytes=0-9", Some(0..10)),
            ("bytes=90-", Some(90..100)),
            ("bytes=-10", Some(90..100)),
            ("bytes=-1000", Some(0..100)),
            ("bytes=50-1000", Some(50..100)),
            ("bytes=100-", None),
            ("bytes=0-1,5-6", None),
            ("bytes=9-1", None),
            ("lines=0-9", None),
        ] {
            assert_eq!(range(text, 100), expected, "{text}");
        }
    }
}
