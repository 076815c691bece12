//! Downloads a publisher's file. The host is not trusted, so the size, the time and the redirects are all limited.

use std::error::Error;
use std::time::Duration;

use quorate_proto::{OperatorId, Timestamp};
use reqwest::{Client, Response, redirect};
use url::Url;

use crate::FILE_BYTES_MAX;
use crate::error::ReadError;
use crate::folder_url::{FolderUrl, is_loopback};
use crate::header::{Expected, HEADER_BYTES_MAX, Header};
use crate::publication::Publication;

const REDIRECTS_MAX: usize = 5;
/// The time limit for connecting, and for each pause within the answer.
const SILENCE_MAX: Duration = Duration::from_secs(10);
const DOWNLOAD_MAX: Duration = Duration::from_mins(2);

/// A download whose header is verified.
struct Download {
    response: Response,
    bytes: Vec<u8>,
    expected: Expected,
    signed_at: Timestamp,
}

/// Downloads and verifies a publisher's file. `seen` is the time of the newest file of this publisher that the caller has seen.
pub async fn fetch(url: &FolderUrl, key: OperatorId, seen: Option<Timestamp>, now: Timestamp) -> Result<Publication, ReadError> {
    Download::start(url, Expected { key: Some(key), seen, now }).await?.finish().await
}

/// Like [`fetch`], but stops after the header and returns `None` if the file is the one that the caller has seen.
pub async fn fetch_if_newer(
    url: &FolderUrl,
    key: OperatorId,
    seen: Option<Timestamp>,
    now: Timestamp,
) -> Result<Option<Publication>, ReadError> {
    let download = Download::start(url, Expected { key: Some(key), seen, now }).await?;
    if Some(download.signed_at) == seen { Ok(None) } else { download.finish().await.map(Some) }
}

/// Like [`fetch`], but under the key that the file itself names. Whoever controls the host can make such a file.
pub async fn fetch_with_own_key(url: &FolderUrl, now: Timestamp) -> Result<Publication, ReadError> {
    Download::start(url, Expected { key: None, seen: None, now }).await?.finish().await
}

impl Download {
    async fn start(url: &FolderUrl, expected: Expected) -> Result<Self, ReadError> {
        let url = url.file();
        let mut response = client(&url).map_err(unreachable)?.get(url).send().await.map_err(unreachable)?;
        match response.status().as_u16() {
            200 => {}
            status @ (401 | 403 | 404 | 410) => return Err(ReadError::Missing { status }),
            status => return Err(ReadError::Unreachable(format!("the host answered with status {status}"))),
        }
        if response.content_length().is_some_and(|length| length > FILE_BYTES_MAX as u64) {
            return Err(ReadError::Oversized);
        }
        let mut bytes = Vec::new();
        read_beyond(&mut response, &mut bytes, HEADER_BYTES_MAX).await?;
        let signed_at = Header::verify(&bytes, expected)?.signed_at;
        Ok(Self { response, bytes, expected, signed_at })
    }

    async fn finish(mut self) -> Result<Publication, ReadError> {
        read_beyond(&mut self.response, &mut self.bytes, FILE_BYTES_MAX).await?;
        // A large file has thousands of signatures.
        let verified = tokio::task::spawn_blocking(move || Publication::read(self.bytes, self.expected)).await;
        verified.map_err(|_| ReadError::Unreachable("its verification was interrupted".to_owned()))?
    }
}

/// Appends the body to `bytes`, until it ends or there are more than `length` bytes.
async fn read_beyond(response: &mut Response, bytes: &mut Vec<u8>, length: usize) -> Result<(), ReadError> {
    while bytes.len() <= length
        && let Some(chunk) = response.chunk().await.map_err(unreachable)?
    {
        bytes.extend_from_slice(&chunk);
    }
    Ok(())
}

fn client(url: &Url) -> reqwest::Result<Client> {
    let is_local = is_loopback(url);
    let builder = || {
        let redirects = redirect::Policy::custom(move |attempt| {
            if attempt.previous().len() > REDIRECTS_MAX {
                attempt.error("too many redirects")
            } else if may_follow(is_local, attempt.url()) {
                attempt.follow()
            } else {
                attempt.error("a redirect leads to plain http or to this machine")
            }
        });
        let builder = Client::builder()
            .user_agent(concat!("quorate/", env!("CARGO_PKG_VERSION")))
            .referer(false)
            .redirect(redirects)
            .connect_timeout(SILENCE_MAX)
            .read_timeout(SILENCE_MAX)
            .timeout(DOWNLOAD_MAX);
        // A proxy cannot reach this machine's loopback addresses.
        if is_local { builder.no_proxy() } else { builder }
    };
    match builder().build() {
        // That fails on a machine without CA certificates, which plain http does not need.
        Err(_) if url.scheme() == "http" => builder().tls_certs_only([]).build(),
        client => client,
    }
}

/// Returns whether a redirect may lead to `target`. Only a publisher on loopback may redirect to loopback.
fn may_follow(is_local: bool, target: &Url) -> bool {
    if is_loopback(target) { is_local } else { target.scheme() == "https" }
}

fn unreachable(error: reqwest::Error) -> ReadError {
    if error.is_timeout() {
        return ReadError::Unreachable("the host is too slow".to_owned());
    }
    let error = error.without_url();
    let mut cause: &dyn Error = &error;
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    // An error about a certificate quotes names that the host has chosen.
    ReadError::Unreachable(cause.to_string().chars().filter(|c| c.is_ascii() && !c.is_control()).take(200).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_host_cannot_redirect_to_plain_http_or_to_this_machine() {
        for (is_local, target, expected) in [
            (false, "https://cdn.example/", true),
            (false, "http://cdn.example/", false),
            (false, "http://127.0.0.1/", false),
            (false, "https://localhost/", false),
            (true, "http://127.0.0.1/", true),
            (true, "http://cdn.example/", false),
        ] {
            assert_eq!(may_follow(is_local, &target.parse().expect("a URL")), expected, "{target}");
        }
    }
}
