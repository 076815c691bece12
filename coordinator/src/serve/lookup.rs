//! Routes for many releases at once: their rebuilt files and their signed source comparisons. Clients verify and count these themselves.

use axum::Json;
use axum::body::Bytes;
use axum::extract::{Query, State};
use axum::response::Response;
use quorate_proto::{ArtifactId, Digest, Purl};
use serde::{Deserialize, Serialize};

use super::artifacts::{PACKAGE_ARTIFACTS_MAX, json_body};
use super::json::envelope_text;
use super::lists::limited;
use crate::serve::site::{ApiError, App, Parsed};
use crate::store::{Budget, LoggedComparison, Store, StoreError};

/// The largest request, in bytes.
pub(super) const REQUEST_BYTES_MAX: usize = 256 << 10;

/// The most questions in one request.
const QUESTIONS_MAX: usize = 100;

/// The bytes of envelopes after which no further question is answered. The client asks again for the rest.
const ENVELOPE_BYTES_MAX: usize = 4 << 20;

/// The most releases in one page of the list, which is also the default.
const RELEASES_MAX: usize = 1_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Request {
    questions: Vec<String>,
    #[serde(default)]
    proofs: bool,
}

enum Question {
    Release(Purl),
    Digest(Digest),
}

#[derive(Default, Serialize)]
struct Answers {
    certificates: Vec<String>,
    answers: Vec<Answer>,
}

#[derive(Serialize)]
struct Answer {
    rebuilt: Vec<ArtifactId>,
    comparisons: Vec<ComparisonRow>,
    truncated: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ComparisonRow {
    /// The position of the node's certificate in [`Answers::certificates`].
    certificate: usize,
    envelope: String,
    log_index: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    proof: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ListQuery {
    after: Option<Purl>,
    limit: Option<usize>,
}

#[derive(Serialize)]
pub(super) struct ReleaseList {
    releases: Vec<Purl>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<Purl>,
}

/// Answers the first questions of a request, and at least one.
pub(super) async fn look_up(State(app): State<App>, body: Bytes) -> Result<Response, ApiError> {
    let Request { questions, proofs } = serde_json::from_slice(&body).map_err(|error| ApiError::query(error.to_string()))?;
    if questions.len() > QUESTIONS_MAX {
        return Err(ApiError::query(format!("the request has {} questions: send at most {QUESTIONS_MAX} at once", questions.len())));
    }
    let questions = questions.iter().enumerate().map(|(number, text)| {
        let refusal = || ApiError::query(format!("`questions[{number}]` must be a package URL with a version, or a `sha256:` digest"));
        Question::parse(text).ok_or_else(refusal)
    });
    let questions: Vec<_> = questions.collect::<Result<_, _>>()?;
    let render = move |store: &Store| {
        let answers = Answers::of(store, &questions, proofs)?;
        Ok(serde_json::to_vec(&answers).expect("an answer holds nothing that JSON cannot say"))
    };
    Ok(json_body(app.read(render).await?.into()))
}

/// Lists the releases that have a source comparison.
pub(super) async fn compared_releases(State(app): State<App>, query: Parsed<ListQuery>) -> Result<Json<ReleaseList>, ApiError> {
    let Query(ListQuery { after, limit }) = query?;
    let limit = limited(limit, RELEASES_MAX, RELEASES_MAX)?;
    let releases = app.read(move |store| store.compared_releases(after.as_ref(), limit)).await?;
    let next = releases.last().filter(|_| releases.len() == limit).cloned();
    Ok(Json(ReleaseList { releases, next }))
}

impl Question {
    fn parse(text: &str) -> Option<Self> {
        let release = text.parse::<Purl>().ok().filter(|purl| purl.version().is_some());
        release.map(Self::Release).or_else(|| text.parse().ok().map(Self::Digest))
    }
}

impl Answers {
    fn of(store: &Store, questions: &[Question], with_proofs: bool) -> Result<Self, StoreError> {
        let releases = questions.iter().filter_map(|question| match question {
            Question::Release(release) => Some(release.clone()),
            Question::Digest(_) => None,
        });
        let mut compared = store.comparisons_of_all(&releases.collect::<Vec<_>>(), ENVELOPE_BYTES_MAX)?.into_iter();
        let mut all = Self::default();
        for question in questions {
            let answer = match question {
                Question::Digest(digest) => Answer { rebuilt: store.artifacts(*digest, None)?, comparisons: Vec::new(), truncated: false },
                Question::Release(release) => {
                    let Some(found) = compared.next() else { break };
                    let (rebuilt, has_more) = store.artifacts_of(release, PACKAGE_ARTIFACTS_MAX, &Budget::default())?;
                    let rows = found.comparisons.iter().map(|comparison| all.row(store, comparison, with_proofs));
                    Answer { rebuilt, comparisons: rows.collect::<Result<_, _>>()?, truncated: found.truncated || has_more }
                }
            };
            all.answers.push(answer);
        }
        Ok(all)
    }

    /// Renders a comparison, and adds its certificate unless the answer has it already.
    fn row(&mut self, store: &Store, comparison: &LoggedComparison, with_proof: bool) -> Result<ComparisonRow, StoreError> {
        let LoggedComparison { log_index, item, .. } = comparison;
        let known = self.certificates.iter().position(|certificate| certificate.as_bytes() == item.certificate);
        let certificate = known.unwrap_or_else(|| {
            self.certificates.push(envelope_text(&item.certificate));
            self.certificates.len() - 1
        });
        let proof = if with_proof { store.proof(*log_index)?.map(|proof| proof.to_string()) } else { None };
        Ok(ComparisonRow { certificate, envelope: envelope_text(&item.envelope), log_index: *log_index, proof })
    }
}
