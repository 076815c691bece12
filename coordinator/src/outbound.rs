//! The HTTP client that asks witnesses and calls webhooks.

use std::time::Duration;

use reqwest::{Client, Response, Url};

/// Sets up a client without redirects. A proxy from the environment is not used for this machine's own loopback addresses, which
/// it could not reach.
pub(crate) fn client(url: &Url, timeout: Duration) -> reqwest::Result<Client> {
    let is_loopback = |host: &str| host.trim_matches(['[', ']']).parse::<std::net::IpAddr>().is_ok_and(|address| address.is_loopback());
    let loopback = url.host_str().is_some_and(|host| host == "localhost" || is_loopback(host));
    let builder = || {
        let builder = Client::builder()
            .user_agent(concat!("quorate-coordinator/", env!("CARGO_PKG_VERSION")))
            // The owner chose the address. A redirect could lead anywhere.
            .redirect(reqwest::redirect::Policy::none())
            .timeout(timeout);
        if loopback { builder.no_proxy() } else { builder }
    };
    match builder().build() {
        // Fails on a machine without CA certificates. Plain HTTP needs none.
        Err(_) if url.scheme() == "http" => builder().tls_certs_only([]).build(),
        client => client,
    }
}

/// Reads the whole body of a response. Returns `None` if the transfer fails, or if the body is longer than `bytes_max`.
pub(crate) async fn read_body(mut response: Response, bytes_max: usize) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.ok()? {
        if body.len() + chunk.len() > bytes_max {
            return None;
        }
        body.extend_from_slice(&chunk);
    }
    Some(body)
}

#[cfg(test)]
mod tests {
    use quorate_tlog::note::NOTE_BYTES_MAX;

    use super::*;

    fn response(chunks: Vec<std::io::Result<Vec<u8>>>) -> Response {
        axum::http::Response::new(reqwest::Body::wrap_stream(futures::stream::iter(chunks))).into()
    }

    #[tokio::test]
    async fn a_checkpoint_that_arrives_in_several_chunks_is_read_whole() {
        let chunks = vec![Ok(b"origin\n".to_vec()), Ok(b"12\n".to_vec())];
        assert_eq!(read_body(response(chunks), NOTE_BYTES_MAX).await.as_deref(), Some(b"origin\n12\n".as_slice()));
    }

    #[tokio::test]
    async fn an_oversized_or_interrupted_body_is_not_an_answer() {
        assert!(read_body(response(vec![Ok(vec![0; NOTE_BYTES_MAX]), Ok(vec![0])]), NOTE_BYTES_MAX).await.is_none());
        assert!(read_body(response(vec![Ok(vec![0]), Err(std::io::ErrorKind::ConnectionReset.into())]), NOTE_BYTES_MAX).await.is_none());
    }
}
