//! The HTTP client that asks witnesses and calls webhooks.

use std::time::Duration;

use reqwest::{Client, Url};

/// Sets up a client without redirects. A proxy from the environment is not used for this machine's own loopback addresses, which
/// it could not reach.
pub(crate) fn client(url: &Url, timeout: Duration) -> reqwest::Result<Client> {
    let loopback = url.host_str().is_some_and(|host| host == "localhost" || host == "[::1]" || host.starts_with("127."));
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
