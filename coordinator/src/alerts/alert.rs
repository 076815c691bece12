//! The JSON of a verdict in streams and messages: a row of `GET /api/v1/verdicts`, with the history behind the alarm.

use quorate_proto::ArtifactId;
use reqwest::Url;
use serde_json::{Value, json};

use crate::store::VerdictView;
use crate::verdicts::advisories::Bulletin;
use crate::verdicts::row::{ArtifactRow, RowVerdict};

/// The address of an artifact's page, from that of the dashboard on.
pub(crate) fn page_of(artifact: &ArtifactId) -> String {
    let slot = [("package", artifact.slot.package.to_string()), ("file", artifact.slot.file.to_string())];
    // The host is cut off again.
    let url = Url::parse_with_params("http://host", slot).expect("a constant host");
    format!("artifact/{}?{}", artifact.digest, url.query().unwrap_or_default())
}

/// The alert about a verdict, with the advisories behind it.
pub(crate) fn alert(view: &VerdictView, advisories: &[Bulletin]) -> Value {
    let verdict = RowVerdict { advisories: advisories.to_vec(), history: view.verdict.history, ..view.into() };
    json!(ArtifactRow { artifact: view.verdict.artifact.clone(), verdict: Some(verdict) })
}
