//! Finds the artifact that a request is about.
//!
//! One digest can be published in several slots. Then the request must name the slot too.

use axum::http::StatusCode;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, FileName, Purl};
use serde::Deserialize;

use super::ApiError;

/// The query parameters that name a slot.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SlotQuery {
    pub package: Option<String>,
    pub file: Option<String>,
}

impl SlotQuery {
    /// The slot, if one is named.
    pub(crate) fn slot(&self) -> Result<Option<ArtifactSlot>, ApiError> {
        match (&self.package, &self.file) {
            (None, None) => Ok(None),
            (Some(package), Some(file)) => {
                let package: Purl = package.parse().map_err(|error| ApiError::query(format!("package: {error}")))?;
                let file: FileName = file.parse().map_err(|error| ApiError::query(format!("file: {error}")))?;
                Ok(Some(ArtifactSlot { package, file }))
            }
            _ => Err(ApiError::query("`package` and `file` belong together: give both or neither")),
        }
    }
}

/// Parses a digest from a request.
pub(crate) fn digest(text: &str) -> Result<Digest, ApiError> {
    text.parse()
        .map_err(|error: quorate_proto::digest::DigestError| ApiError::new(StatusCode::BAD_REQUEST, "malformed-digest", error.to_string()))
}

/// Returns the only candidate. Several candidates are an error that asks for the slot.
pub(crate) fn pick(mut candidates: Vec<ArtifactId>) -> Result<ArtifactId, ApiError> {
    match (candidates.pop(), candidates.len()) {
        (Some(artifact), 0) => Ok(artifact),
        (Some(_), _) => {
            Err(ApiError::new(StatusCode::CONFLICT, "ambiguous", "this digest is published in several slots: give `package` and `file`"))
        }
        (None, _) => Err(ApiError::not_found("there is no result about this artifact")),
    }
}
