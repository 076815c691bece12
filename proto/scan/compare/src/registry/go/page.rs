//! Fetches the web page whose `go-import` meta tag names a module's repository. SPEC build-types: Go modules.

use std::time::Duration;

use quorate_proto::Timestamp;
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::http::client::client;
use quorate_registries::{Http, RegistryError, traffic};
use url::Url;

use super::PAGE_BYTES_MAX;
use crate::notes::Note;

/// The timeout for fetching the body of a page that has an HTTP error status.
const ANSWER_MAX: Duration = Duration::from_mins(1);

/// Fetches the page at `url` and parses it with `parse`. As in Go, the body is parsed even if the response has an error status.
///
/// Returns `None` if `parse` finds nothing or the request fails permanently. A temporary failure is returned as an error, so that the
/// caller retries, until the page has been failing for a day. After that, the result is `None` too.
pub(super) async fn read<T>(
    url: &Url,
    http: &Http,
    cache: &Cache,
    now: Timestamp,
    parse: impl Fn(&str) -> Option<T>,
) -> Result<Option<T>, RegistryError> {
    let answer = match http.bytes(url, "text/html", Currency::Latest, PAGE_BYTES_MAX).await {
        Ok(page) => Ok(parse(&String::from_utf8_lossy(&page.bytes))),
        // The host is rate limiting us, so do not send a second request for the body.
        Err(error @ RegistryError::Status { status: 429, .. }) => Err(error),
        Err(error @ (RegistryError::NotFound { .. } | RegistryError::Status { .. })) => match error_page(url).await {
            Ok(text) => match parse(&text) {
                None if error.is_temporary() => Err(error),
                found => Ok(found),
            },
            Err(source) => Err(RegistryError::Unreachable { url: Box::new(url.clone()), source }),
        },
        Err(error) if error.is_temporary() => Err(error),
        Err(_) => Ok(None),
    };
    let failures = Note::of(cache, "denied", url.as_str());
    if answer.is_ok() {
        failures.remove();
    } else if failures.count_refusal(now) {
        return Ok(None);
    }
    answer
}

/// Fetches about the first `PAGE_BYTES_MAX` bytes of a page, whatever its status is. This bypasses [`Http`], which discards the bodies of
/// error responses.
async fn error_page(url: &Url) -> Result<String, reqwest::Error> {
    traffic::request();
    let mut response = client(ANSWER_MAX)?.get(url.clone()).send().await?;
    let mut page = Vec::new();
    while (page.len() as u64) < PAGE_BYTES_MAX
        && let Some(chunk) = response.chunk().await?
    {
        page.extend_from_slice(&chunk);
    }
    Ok(String::from_utf8_lossy(&page).into_owned())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use axum::http::{StatusCode, Uri};

    use super::*;

    #[tokio::test]
    async fn a_page_counts_with_any_status_and_is_given_up_after_a_day() {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let base = format!("http://{}", listener.local_addr().unwrap());
        // The server takes the status from the path and echoes the path as the body: `/404/text` returns status 404.
        let answer = |uri: Uri| async move { (uri.path()[1..4].parse::<StatusCode>().unwrap(), uri.path().to_owned()) };
        tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(answer)).await });
        let folder = tempfile::tempdir().unwrap();
        let (http, cache) = (Http::new().unwrap(), Cache::open(folder.path()).unwrap());
        for (path, hour, expected) in [
            ("404/tag", 0, "found"),
            ("403/tag", 0, "found"),
            ("404/other", 0, "none"),
            ("403/other", 0, "waits"),
            ("403/other", 1, "waits"),
            ("403/other", 2, "waits"),
            ("403/other", 23, "waits"),
            ("403/other", 24, "none"),
            // Two isolated failures that are two days apart do not count as a failure that has lasted for a day.
            ("401/other", 0, "waits"),
            ("401/other", 48, "waits"),
        ] {
            let (url, now) = (format!("{base}/{path}").parse().unwrap(), Timestamp::from_unix_seconds(hour * 3600));
            let found = read(&url, &http, &cache, now, |text| text.contains("tag").then_some("found")).await;
            assert_eq!(found.map_or("waits", |found| found.unwrap_or("none")), expected, "{path} {hour}");
        }
    }
}
