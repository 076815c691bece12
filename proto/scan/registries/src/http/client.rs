//! Makes the HTTP clients for registries, which say who runs this node.

use std::io;
use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

use reqwest::{Certificate, Client, ClientBuilder, Proxy, RequestBuilder, redirect};
use url::Url;

use crate::secret;

const CONNECT_MAX: Duration = Duration::from_secs(20);
/// Longest pause within an answer.
const SILENCE_MAX: Duration = Duration::from_mins(1);
/// How long an unused connection is kept. A coordinator closes one after 30 seconds, and a request at that moment would fail.
const IDLE_MAX: Duration = Duration::from_secs(20);
const REDIRECTS_MAX: usize = 5;

/// The address by which registries can reach the operator.
static CONTACT: OnceLock<String> = OnceLock::new();

/// Sets the contact for the `User-Agent` header of all clients that are made from now on. Only the first call counts.
pub fn introduce(contact: &str) {
    // A process runs one node, so a second contact would be the same one.
    let _ = CONTACT.set(contact.to_owned());
}

/// Makes a client. Takes proxies and certificates from the usual environment variables.
pub fn client(answer_max: Duration) -> Result<Client, reqwest::Error> {
    builder(answer_max).build()
}

/// Makes a client that trusts the certificate authorities in a file, too.
pub(super) fn trusting(answer_max: Duration, authorities: &Path) -> io::Result<Client> {
    let certificates =
        Certificate::from_pem_bundle(quorate_lockfile::decode_file(std::fs::read(authorities)?)?.as_bytes()).map_err(io::Error::other)?;
    builder(answer_max).tls_certs_merge(certificates).build().map_err(io::Error::other)
}

/// Makes a client that uses `proxy` instead of the one that the environment names.
pub(super) fn through(answer_max: Duration, proxy: Proxy) -> Result<Client, reqwest::Error> {
    builder(answer_max).proxy(proxy).build()
}

/// Makes a client that follows no redirects.
pub(super) fn staying(answer_max: Duration) -> Result<Client, reqwest::Error> {
    builder(answer_max).redirect(redirect::Policy::none()).build()
}

fn builder(answer_max: Duration) -> ClientBuilder {
    Client::builder()
        .user_agent(agent(CONTACT.get().map(String::as_str)))
        .tls_certs_merge(super::authorities::added())
        .connect_timeout(CONNECT_MAX)
        .read_timeout(SILENCE_MAX)
        .pool_idle_timeout(IDLE_MAX)
        .timeout(answer_max)
        // The address of a private registry is no business of the host that it leads to.
        .referer(false)
        .redirect(redirect::Policy::limited(REDIRECTS_MAX))
}

fn agent(contact: Option<&str>) -> String {
    let program = concat!("quorate-node/", env!("CARGO_PKG_VERSION"));
    contact.map_or_else(|| program.to_owned(), |contact| format!("{program} ({contact})"))
}

/// Adds the password or token for this address. The client removes it if a redirect leads to another host.
pub fn authorized(request: RequestBuilder, url: &Url) -> RequestBuilder {
    match secret::header(url) {
        Some(header) => request.header(reqwest::header::AUTHORIZATION, header),
        None => request,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_user_agent_has_the_operators_contact() {
        assert!(agent(None).starts_with("quorate-node/") && !agent(None).contains('('));
        assert!(agent(Some("ops@node.example")).ends_with(" (ops@node.example)"));
    }
}
