//! The coordinator's routes for many releases at once. Nothing in their answers is verified yet.

use quorate_proto::{ArtifactId, Purl};
use serde::{Deserialize, Serialize};

use super::{LIST_BYTES_MAX, Server, ServerError, http};

/// The most questions that a coordinator takes in one request.
pub(crate) const QUESTIONS_MAX: usize = 100;

/// The largest answer, in bytes. A coordinator stops after 4 MiB of envelopes, but always completes the first release.
const ANSWER_BYTES_MAX: usize = 64 << 20;

#[derive(Serialize)]
struct Request<'a> {
    questions: &'a [String],
    proofs: bool,
}

/// The answers to the first questions of a request.
#[derive(Debug, Deserialize)]
pub(crate) struct LookupPage {
    pub(crate) certificates: Vec<String>,
    pub(crate) answers: Vec<LookupRow>,
}

/// The answer to one question.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct LookupRow {
    /// The files that have a rebuild attestation.
    pub(crate) rebuilt: Vec<ArtifactId>,
    pub(crate) comparisons: Vec<ComparisonRow>,
    /// Whether the coordinator has left out files or comparisons.
    pub(crate) truncated: bool,
}

/// A comparison attestation.
#[derive(Debug, Deserialize)]
pub(crate) struct ComparisonRow {
    /// The position of the node's certificate in [`LookupPage::certificates`].
    pub(crate) certificate: usize,
    pub(crate) envelope: String,
    /// The `.tlog-proof` that it is in the log.
    pub(crate) proof: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
struct ReleaseList {
    releases: Vec<Purl>,
    next: Option<Purl>,
}

impl Server {
    /// Asks about releases and digests. The page answers at least one of them. Returns `None` if the server lacks the route.
    pub(crate) async fn look_up(&self, questions: &[String], proofs: bool) -> Result<Option<LookupPage>, ServerError> {
        let url = self.url(&["api", "v1", "lookup"]);
        let response = http::send(&url, || self.http.post(url.clone()).json(&Request { questions, proofs })).await?;
        let body = match response.status().as_u16() {
            200 => http::body(&url, response, ANSWER_BYTES_MAX).await?,
            404 | 405 => return Ok(None),
            status => return Err(ServerError::Status { url, status }),
        };
        let page = serde_json::from_slice(&body).and_then(|page: LookupPage| match page.answers.len() {
            count if (1..=questions.len()).contains(&count) => Ok(page),
            count => Err(serde::de::Error::custom(format!("it has {count} answers to {} questions", questions.len()))),
        });
        page.map(Some).map_err(|source| ServerError::Malformed { url, source })
    }

    /// Lists the releases that have a source comparison. Returns `None` if there are more than `count_max`.
    pub async fn compared_releases(&self, count_max: usize) -> Result<Option<Vec<Purl>>, ServerError> {
        let mut releases = Vec::new();
        let mut after: Option<Purl> = None;
        while releases.len() <= count_max {
            let mut url = self.url(&["api", "v1", "compared-releases"]);
            url.query_pairs_mut().extend_pairs(after.map(|after| ("after", after.to_string())));
            let page: ReleaseList = self.json(url, LIST_BYTES_MAX).await?.unwrap_or_default();
            // Without this condition, a server could send empty pages for ever.
            after = page.next.filter(|_| !page.releases.is_empty());
            releases.extend(page.releases);
            if after.is_none() {
                break;
            }
        }
        Ok((releases.len() <= count_max).then_some(releases))
    }
}
