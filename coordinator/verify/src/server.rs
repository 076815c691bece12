//! The HTTP client for a coordinator. `docs/reference/routes.md` describes the routes.
//!
//! The coordinator is not trusted: answers are limited in size and time, redirects are not followed, and callers verify
//! all content.

pub mod http;
pub(crate) mod lookup;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::bundle::{BUNDLE_BYTES_MAX, BundleError};
use quorate_proto::network::{NETWORK_BYTES_MAX, Network};
use quorate_proto::provenance::BLOB_BYTES_MAX;
use quorate_proto::verified::FeedItem;
use quorate_proto::{ArtifactId, Digest, NodeId, Purl, SignerId};
use quorate_report::text::visible;
use quorate_tally::State;
use quorate_tally::policy::POLICY_BYTES_MAX;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::sync::OnceCell;
use url::Url;

use crate::kept::{self, Finding, KeptFindings, Kind};

/// Largest list that is accepted, in bytes.
const LIST_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Verdicts per page. A page stays far below the size limit.
const VERDICTS_PER_PAGE: usize = 200;

/// Declarations that are asked for: as many as a coordinator lists at once.
pub(crate) const DECLARATIONS_MAX: usize = 500;

/// Largest answer with one verdict, in bytes. It contains the verdict twice: signed, and as plain JSON.
const VERDICT_BYTES_MAX: usize = 512 * 1024;

/// Largest answer to a submitted declaration or order, in bytes.
pub const REFUSAL_BYTES_MAX: usize = 64 * 1024;

/// Questions that a coordinator's index is asked at the same time. It answers only a few long ones at once.
pub const QUESTIONS_AT_ONCE: usize = 4;

/// Time limit for silence within an answer.
const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// Time limit for a whole answer.
const ANSWER_TIMEOUT: Duration = Duration::from_mins(1);

/// A coordinator, or a server of static log files.
#[derive(Clone, Debug)]
pub struct Server {
    base: Url,
    http: reqwest::Client,
    /// Found out at the first answer that could mean two things.
    is_coordinator: Arc<OnceCell<bool>>,
    pub(crate) kept: KeptFindings,
}

/// A request without a usable answer.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the fields")]
pub enum ServerError {
    /// The address is not a URL.
    #[error("`{0}` is not a valid http or https URL")]
    Address(String),
    /// The system refused to set up the client.
    #[error("setting up the HTTP client")]
    Setup(#[source] reqwest::Error),
    /// The connection failed or broke off.
    #[error("no answer from {url}")]
    Unreachable {
        url: Url,
        #[source]
        source: reqwest::Error,
    },
    /// The status code says that the request failed.
    #[error("{url} answered with status {status}")]
    Status { url: Url, status: u16 },
    /// The coordinator refused a declaration or an order.
    #[error("the coordinator refused the {what} as `{error}`: {detail}")]
    Refused {
        /// What was submitted.
        what: &'static str,
        /// Machine-readable reason.
        error: String,
        /// Explanation for people.
        detail: String,
    },
    /// The answer exceeds its size limit.
    #[error("{url} answered with more than {limit} bytes")]
    TooLarge { url: Url, limit: usize },
    /// Something else than a coordinator has answered.
    #[error("{url} was answered by something that is no coordinator")]
    NoCoordinator { url: Url },
    /// The answer is not the expected JSON.
    #[error("the answer from {url} cannot be read")]
    Malformed {
        url: Url,
        #[source]
        source: serde_json::Error,
    },
    /// The answer is not a valid bundle.
    #[error("reading the coordinator's bundle")]
    Bundle(#[from] BundleError),
    /// The list of declarations does not advance.
    #[error("the coordinator's pages of declarations repeat themselves")]
    RepeatedPages,
    /// The list of declarations exceeds this limit.
    #[error("the coordinator lists more than {0} declarations")]
    TooManyDeclarations(usize),
}

/// Answer of `artifacts/{digest}` and `packages`.
#[derive(Debug, Default, Deserialize)]
pub struct ArtifactList {
    /// One artifact per slot. The coordinator's opinions beside them are ignored.
    pub artifacts: Vec<ArtifactId>,
    /// Whether the list was cut.
    #[serde(default)]
    pub truncated: bool,
}

impl ArtifactList {
    fn with_kept(mut list: Option<Self>, findings: Vec<Finding>) -> Option<Self> {
        if !findings.is_empty() {
            kept::complete(&mut list.get_or_insert_default().artifacts, findings);
        }
        list
    }
}

/// Answer of `packages`, with the coordinator's opinions.
#[derive(Debug, Default, Deserialize)]
struct StateList {
    artifacts: Vec<StateRow>,
}

#[derive(Debug, Deserialize)]
struct StateRow {
    #[serde(flatten)]
    artifact: ArtifactId,
    state: Option<State>,
}

/// Answer of `verdicts`.
#[derive(Debug, Default, Deserialize)]
pub struct VerdictList {
    /// One per artifact, newest first.
    pub verdicts: Vec<ArtifactId>,
    /// Start of the next page.
    pub next: Option<u64>,
}

/// Answer of `artifacts/{digest}/verdict`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct VerdictAnswer {
    /// The signed envelope, byte for byte.
    pub(crate) envelope: String,
    /// The index in the log, as the coordinator claims.
    pub(crate) log_index: Option<u64>,
}

/// Answer of `artifacts/{digest}/results`.
#[derive(Debug, Deserialize)]
pub struct ResultsAnswer {
    /// Results about the slot.
    pub results: Vec<ItemAnswer>,
    /// Commitments to rebuild the slot.
    #[serde(default)]
    pub commitments: Vec<ItemAnswer>,
    /// Build witnesses' checks of the results.
    #[serde(default)]
    pub checks: Vec<ItemAnswer>,
    /// Envelopes of declarations about the slot.
    #[serde(default)]
    pub declarations: Vec<String>,
    /// Pairs of items that prove an equivocation.
    #[serde(default)]
    pub equivocations: Vec<[ItemAnswer; 2]>,
}

/// A feed item as text.
#[derive(Clone, Debug, Deserialize)]
pub struct ItemAnswer {
    certificate: String,
    envelope: String,
}

/// Answer of `operators`.
#[derive(Debug, Deserialize)]
struct OperatorList {
    operators: Vec<OperatorRow>,
}

/// An operator of the coordinator's policy.
#[derive(Debug, Deserialize)]
pub struct OperatorRow {
    /// Its name in that policy.
    pub name: String,
    /// Its root key.
    pub operator: SignerId,
    /// Its known nodes.
    pub nodes: Vec<NodeRow>,
}

/// A node of an operator.
#[derive(Debug, Deserialize)]
pub struct NodeRow {
    /// The node's key.
    pub node: NodeId,
    /// Number of entries in its feed.
    pub entries: u64,
}

/// Answer of `declarations`.
#[derive(Debug, Default, Deserialize)]
pub struct DeclarationList {
    declarations: Vec<DeclarationRow>,
    /// Start of the next page.
    pub next: Option<u64>,
}

impl DeclarationList {
    /// The envelopes, newest first.
    pub(crate) fn envelopes(&self) -> impl Iterator<Item = &[u8]> {
        self.declarations.iter().map(|row| row.envelope.as_bytes())
    }
}

#[derive(Debug, Deserialize)]
struct DeclarationRow {
    envelope: String,
}

/// Answer of `declarations` to a submitted declaration.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DeclaredAnswer {
    /// The index in the log, as the coordinator claims.
    pub log_index: u64,
}

/// The body of an error.
#[derive(Debug, Deserialize)]
pub struct RefusalAnswer {
    error: String,
    /// Explanation for people.
    pub hint: String,
}

/// Answer of `affected`.
#[derive(Debug, Deserialize)]
pub struct AffectedAnswer {
    /// Results that the coordinator's index found.
    pub affected: Vec<AffectedRow>,
    /// Whether the list was cut.
    #[serde(default)]
    pub truncated: bool,
    /// Start of the next page.
    pub next: Option<u64>,
}

/// Kinds of names that a coordinator looks up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KnownKind {
    /// A tool of a build.
    Tool,
    /// A package URL.
    Package,
    /// The host of a registry.
    Registry,
}

impl std::fmt::Display for KnownKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Tool => "tool",
            Self::Package => "package",
            Self::Registry => "registry",
        })
    }
}

/// Answer of `known`.
#[derive(Debug, Deserialize)]
pub struct KnownAnswer {
    /// Whether any evidence has this name.
    pub known: bool,
    /// The versions of the name in the evidence.
    pub versions: Vec<String>,
    /// Similar names, if this one is not known.
    pub nearest: Vec<String>,
    /// Whether there may be more versions.
    pub truncated: bool,
}

/// Names a result that may be affected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct AffectedRow {
    /// The subject of the result.
    pub artifact: ArtifactId,
    /// Digest of the result's envelope.
    pub result: Digest,
}

impl From<ItemAnswer> for FeedItem {
    fn from(item: ItemAnswer) -> Self {
        Self { certificate: item.certificate.into_bytes(), envelope: item.envelope.into_bytes() }
    }
}

impl Server {
    /// The coordinator at `address`.
    pub fn at(address: &str) -> Result<Self, ServerError> {
        let base = Url::parse(address).ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
        let base = base.ok_or_else(|| ServerError::Address(address.to_owned()))?;
        let http = http::client(&base, |client| client.read_timeout(READ_TIMEOUT).timeout(ANSWER_TIMEOUT))?;
        Ok(Self { http, base, is_coordinator: Arc::default(), kept: KeptFindings::default() })
    }

    /// Keeps verified findings below `directory`, so that they still count if the coordinator later leaves them out.
    ///
    /// `warn` is called if a file there cannot be read or written.
    #[must_use]
    pub fn keeping_findings(self, directory: &Path, warn: fn(&Path, &std::io::Error)) -> Self {
        Self { kept: KeptFindings::below(directory, warn), ..self }
    }

    /// The artifacts with this digest.
    pub async fn artifacts(&self, digest: &Digest) -> Result<Option<ArtifactList>, ServerError> {
        let list = self.json(self.url(&["api", "v1", "artifacts", &digest.to_string()]), LIST_BYTES_MAX).await?;
        Ok(ArtifactList::with_kept(list, self.kept.of_bytes(*digest)))
    }

    /// The artifacts for which an operator has signed this sum.
    pub async fn artifacts_with_sum(&self, sum: quorate_proto::ModuleSum) -> Result<Option<ArtifactList>, ServerError> {
        self.json(self.url(&["api", "v1", "artifacts", &sum.to_string()]), LIST_BYTES_MAX).await
    }

    /// The artifacts of a package.
    pub async fn package(&self, purl: &Purl) -> Result<Option<ArtifactList>, ServerError> {
        Ok(ArtifactList::with_kept(self.packages(purl).await?, self.kept.of_package(Kind::Rebuild, purl)))
    }

    /// The artifacts of a package, with the states that the coordinator gives them.
    pub async fn states(&self, purl: &Purl) -> Result<Vec<(ArtifactId, Option<State>)>, ServerError> {
        let list: StateList = self.packages(purl).await?.unwrap_or_default();
        Ok(list.artifacts.into_iter().map(|row| (row.artifact, row.state)).collect())
    }

    async fn packages<T: DeserializeOwned>(&self, purl: &Purl) -> Result<Option<T>, ServerError> {
        let mut url = self.url(&["api", "v1", "packages"]);
        url.query_pairs_mut().append_pair("purl", &purl.to_string());
        self.json(url, LIST_BYTES_MAX).await
    }

    /// One page of the artifacts that have a verdict.
    pub async fn verdicts(&self, before: Option<u64>) -> Result<VerdictList, ServerError> {
        let mut url = self.url(&["api", "v1", "verdicts"]);
        url.query_pairs_mut().append_pair("limit", &VERDICTS_PER_PAGE.to_string());
        if let Some(before) = before {
            url.query_pairs_mut().append_pair("before", &before.to_string());
        }
        Ok(self.json(url, LIST_BYTES_MAX).await?.unwrap_or_default())
    }

    /// The coordinator's verdict on an artifact.
    pub(crate) async fn verdict(&self, artifact: &ArtifactId) -> Result<Option<VerdictAnswer>, ServerError> {
        self.json(self.artifact_url(artifact, "verdict"), VERDICT_BYTES_MAX).await
    }

    /// The results about the artifact's slot.
    pub async fn results(&self, artifact: &ArtifactId) -> Result<Option<ResultsAnswer>, ServerError> {
        self.json(self.artifact_url(artifact, "results"), BUNDLE_BYTES_MAX).await
    }

    /// The bundle about an artifact, as bytes.
    pub async fn bundle(&self, artifact: &ArtifactId) -> Result<Option<Vec<u8>>, ServerError> {
        self.bytes(self.artifact_url(artifact, "bundle"), BUNDLE_BYTES_MAX).await
    }

    /// The verdict on an artifact for other people's tools, as a signed envelope. `None` also if the coordinator is too old for it.
    pub async fn summary(&self, artifact: &ArtifactId) -> Result<Option<Vec<u8>>, ServerError> {
        self.bytes(self.artifact_url(artifact, "summary"), VERDICT_BYTES_MAX).await
    }

    /// Results that match all of these query parameters.
    pub async fn affected(&self, query: &[(&str, String)]) -> Result<AffectedAnswer, ServerError> {
        let mut url = self.url(&["api", "v1", "affected"]);
        url.query_pairs_mut().extend_pairs(query);
        let answer = self.json(url, LIST_BYTES_MAX).await?;
        Ok(answer.unwrap_or(AffectedAnswer { affected: Vec::new(), truncated: false, next: None }))
    }

    /// Whether the index knows a name, and in which versions. `None`: the coordinator is too old to say so.
    pub async fn known(&self, kind: KnownKind, name: &str) -> Result<Option<KnownAnswer>, ServerError> {
        let mut url = self.url(&["api", "v1", "known"]);
        let parameter = match kind {
            KnownKind::Tool => "tool",
            KnownKind::Package => "purl",
            KnownKind::Registry => "registry",
        };
        url.query_pairs_mut().append_pair(parameter, name);
        self.json(url, LIST_BYTES_MAX).await
    }

    /// The coordinator's policy.
    pub async fn policy(&self) -> Result<Option<Vec<u8>>, ServerError> {
        self.bytes(self.url(&["api", "v1", "policy"]), POLICY_BYTES_MAX).await
    }

    /// A policy of the log. Older coordinators answer with their current one.
    pub async fn logged_policy(&self, digest: &Digest) -> Result<Option<Vec<u8>>, ServerError> {
        let mut url = self.url(&["api", "v1", "policy"]);
        url.query_pairs_mut().append_pair("digest", &digest.to_string());
        self.bytes(url, POLICY_BYTES_MAX).await
    }

    /// The coordinator's policy with its log. `None` from older coordinators.
    pub async fn network(&self) -> Result<Option<Network>, ServerError> {
        self.json(self.url(&["api", "v1", "network"]), NETWORK_BYTES_MAX).await
    }

    /// The file with this digest. A file with other content counts as missing.
    pub async fn blob(&self, digest: &Digest) -> Result<Option<Vec<u8>>, ServerError> {
        let bytes = self.bytes(self.url(&["api", "v1", "blobs", &digest.to_string()]), BLOB_BYTES_MAX).await?;
        // The digest comes from a signed statement, so this check is what makes the file trustworthy.
        Ok(bytes.filter(|bytes| Digest::of(bytes) == *digest))
    }

    /// A file of the log, or of a witness, by its path. Any static file server may have them.
    pub async fn log_file(&self, path: &str, limit: usize) -> Result<Option<Vec<u8>>, ServerError> {
        self.file(self.url(&path.split('/').collect::<Vec<_>>()), limit).await
    }

    /// The operators of the coordinator's policy.
    pub async fn operators(&self) -> Result<Option<Vec<OperatorRow>>, ServerError> {
        let list: Option<OperatorList> = self.json(self.url(&["api", "v1", "operators"]), LIST_BYTES_MAX).await?;
        Ok(list.map(|list| list.operators))
    }

    /// Envelopes of the newest declarations.
    pub async fn declarations(&self) -> Result<Vec<Vec<u8>>, ServerError> {
        Ok(self.declaration_page(None, DECLARATIONS_MAX).await?.envelopes().map(<[u8]>::to_vec).collect())
    }

    /// One page of the declarations.
    pub(crate) async fn declaration_page(&self, before: Option<u64>, limit: usize) -> Result<DeclarationList, ServerError> {
        let mut url = self.url(&["api", "v1", "declarations"]);
        url.query_pairs_mut().append_pair("limit", &limit.to_string());
        url.query_pairs_mut().extend_pairs(before.map(|before| ("before", before.to_string())));
        Ok(self.json(url, BUNDLE_BYTES_MAX).await?.unwrap_or_default())
    }

    /// Submits a declaration.
    pub async fn declare(&self, envelope: &[u8]) -> Result<DeclaredAnswer, ServerError> {
        let url = self.url(&["api", "v1", "declarations"]);
        let answer = self.submit(&url, "declaration", envelope).await?;
        serde_json::from_slice(&answer).map_err(|source| ServerError::Malformed { url, source })
    }

    /// Submits an order for rebuilds.
    pub async fn order(&self, envelope: &[u8]) -> Result<(), ServerError> {
        self.submit(&self.url(&["api", "v1", "orders"]), "order", envelope).await.map(drop)
    }

    /// Submits a signed envelope. Returns the body of the answer.
    async fn submit(&self, url: &Url, what: &'static str, envelope: &[u8]) -> Result<Vec<u8>, ServerError> {
        let response = http::send(url, || self.http.post(url.clone()).body(envelope.to_vec())).await?;
        let status = response.status().as_u16();
        let body = http::body(url, response, REFUSAL_BYTES_MAX).await?;
        if status == 200 {
            return Ok(body);
        }
        if status == 404 && !self.is_coordinator().await? {
            return Err(ServerError::NoCoordinator { url: url.clone() });
        }
        // An error without this body comes from something else, such as a proxy. Its status is all that is known.
        match serde_json::from_slice::<RefusalAnswer>(&body) {
            Ok(RefusalAnswer { error, hint }) => Err(ServerError::Refused { what, error: visible(&error), detail: visible(&hint) }),
            Err(_) => Err(ServerError::Status { url: url.clone(), status }),
        }
    }

    /// The URL of a path on this server.
    pub fn url(&self, segments: &[&str]) -> Url {
        let mut url = self.base.clone();
        // Otherwise a query in the configured address would become part of every request.
        url.set_query(None);
        url.set_fragment(None);
        if let Ok(mut path) = url.path_segments_mut() {
            // An address with a final slash has an empty last segment.
            path.pop_if_empty().extend(segments);
        }
        url
    }

    fn artifact_url(&self, artifact: &ArtifactId, part: &str) -> Url {
        let mut url = self.url(&["api", "v1", "artifacts", &artifact.digest.to_string(), part]);
        let slot = &artifact.slot;
        url.query_pairs_mut().append_pair("package", &slot.package.to_string()).append_pair("file", slot.file.as_str());
        url
    }

    /// A coordinator's JSON answer of at most `limit` bytes. `None` for status 404.
    pub async fn json<T: DeserializeOwned>(&self, url: Url, limit: usize) -> Result<Option<T>, ServerError> {
        let bytes = self.bytes(url.clone(), limit).await?;
        bytes.map(|bytes| serde_json::from_slice(&bytes)).transpose().map_err(|source| ServerError::Malformed { url, source })
    }

    /// The body of a coordinator's answer. `None` for status 404.
    pub async fn bytes(&self, url: Url, limit: usize) -> Result<Option<Vec<u8>>, ServerError> {
        let answer = self.file(url.clone(), limit).await?;
        // Every web server says 404 about a path that it does not have. Only that of a coordinator means that nothing is known.
        if answer.is_none() && !self.is_coordinator().await? { Err(ServerError::NoCoordinator { url }) } else { Ok(answer) }
    }

    /// Whether the address is that of a coordinator. Every one shows its policy.
    async fn is_coordinator(&self) -> Result<bool, ServerError> {
        let url = self.url(&["api", "v1", "policy"]);
        let look = || async { Ok(self.get(&url).await?.status().as_u16() == 200) };
        self.is_coordinator.get_or_try_init(look).await.copied()
    }

    /// The body of any web server's answer. `None` for status 404.
    async fn file(&self, url: Url, limit: usize) -> Result<Option<Vec<u8>>, ServerError> {
        let response = self.get(&url).await?;
        match response.status().as_u16() {
            200 => http::body(&url, response, limit).await.map(Some),
            404 => Ok(None),
            status => Err(ServerError::Status { url, status }),
        }
    }

    async fn get(&self, url: &Url) -> Result<reqwest::Response, ServerError> {
        http::send(url, || self.http.get(url.clone())).await
    }
}
