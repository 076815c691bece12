//! The client for a coordinator's backup routes, which serve each checkpoint before it is published. `docs/spec/storage.md`.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use quorate_proto::Digest;
use quorate_tlog::TreeHead;
use quorate_verify::Server;
use quorate_verify::server::{ServerError, http};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use reqwest::{Client, RequestBuilder};
use serde::Deserialize;
use serde_json::json;
use url::Url;

/// The largest access list, in bytes. That is room for over 50,000 receivers and invitations.
pub(crate) const ACCESS_LIST_BYTES_MAX: usize = 8 << 20;

/// The time limit for silence, so that a connection to a machine that has died is replaced soon.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// A coordinator, as its backup sees it.
#[derive(Clone, Debug)]
pub(crate) struct BackupClient {
    server: Server,
    client: Client,
    authorization: HeaderValue,
}

/// The newest state of the coordinator. The caller verifies the checkpoint.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct News {
    pub(crate) checkpoint: String,
    pub(crate) access_list: String,
}

impl BackupClient {
    pub(crate) fn new(server: Server, token_file: &Path) -> anyhow::Result<Self> {
        let text = std::fs::read(token_file).and_then(quorate_lockfile::decode_file);
        let text = text.with_context(|| format!("reading `{}`", token_file.display()))?;
        let token = text.trim();
        let is_valid = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_alphanumeric());
        ensure!(is_valid, "`{}` must hold only the line that `quorate-coordinator backup enable` prints", token_file.display());
        let mut authorization = HeaderValue::from_str(&format!("Bearer {token}"))?;
        authorization.set_sensitive(true);
        let client = http::client(&server.url(&[]), |client| client.read_timeout(READ_TIMEOUT))?;
        Ok(Self { server, client, authorization })
    }

    /// Confirms what the copy has stored durably, and waits for the coordinator's newest state.
    pub(crate) async fn exchange(&self, head: &TreeHead, access_list: Digest) -> anyhow::Result<News> {
        let url = self.server.url(&["api", "v1", "backup"]);
        let report = json!({"size": head.size, "root": Digest::from_bytes(*head.root.as_bytes()), "accessList": access_list});
        let request = self.client.post(url.clone()).header(CONTENT_TYPE, "application/json").body(report.to_string());
        let answer = self.send(&url, request, 2 * ACCESS_LIST_BYTES_MAX).await?;
        let answer = answer.with_context(|| format!("{url} does not exist: check the URL, or upgrade the coordinator"))?;
        Ok(serde_json::from_slice(&answer).map_err(|source| ServerError::Malformed { url, source })?)
    }

    /// An entry bundle by its path in the log. `None` if it does not exist.
    pub(crate) async fn file(&self, path: &str, limit: usize) -> anyhow::Result<Option<Vec<u8>>> {
        let segments: Vec<_> = ["api", "v1", "backup"].into_iter().chain(path.split('/')).collect();
        let url = self.server.url(&segments);
        self.send(&url, self.client.get(url.clone()), limit).await
    }

    /// Sends a request once, because the caller retries sooner than a busy server would ask it to.
    async fn send(&self, url: &Url, request: RequestBuilder, limit: usize) -> anyhow::Result<Option<Vec<u8>>> {
        let sent = request.header(AUTHORIZATION, self.authorization.clone()).send().await;
        let response = sent.map_err(|source| ServerError::Unreachable { url: url.clone(), source: source.without_url() })?;
        match response.status().as_u16() {
            200 => Ok(Some(http::body(url, response, limit).await?)),
            403 => bail!("the coordinator refuses the token: `quorate-coordinator backup enable` prints the right one"),
            404 => Ok(None),
            status => Err(ServerError::Status { url: url.clone(), status }.into()),
        }
    }
}
