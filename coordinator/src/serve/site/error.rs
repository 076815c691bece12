//! Errors of the API: a status, a name from a closed list for programs, and a hint for people.
//!
//! Over HTTP they are problem details (RFC 9457), which have members of their own for the same facts.

use axum::Json;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use crate::ingest::door::{Refused, TOO_MANY, UNHEARD};
use crate::store::StoreError;
use crate::store::index::IndexError;
use crate::verdicts::filter::MalformedFilter;

/// An error for a client, over HTTP or gRPC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    status: StatusCode,
    name: &'static str,
    hint: String,
}

/// The query of a request. `?` turns a malformed one into an [`ApiError`].
pub(crate) type Parsed<T> = Result<Query<T>, QueryRejection>;

/// The type of problem details.
pub(crate) const PROBLEM: &str = "application/problem+json";

/// Seconds after which a client may ask a busy coordinator again.
const RETRY_AFTER: HeaderValue = HeaderValue::from_static("1");

#[derive(Serialize)]
struct Problem<'a> {
    #[serde(rename = "type")]
    kind: String,
    title: String,
    status: u16,
    detail: &'a str,
    error: &'static str,
    hint: &'a str,
}

impl ApiError {
    /// An error with this status, name and hint.
    pub fn new(status: StatusCode, name: &'static str, hint: impl Into<String>) -> Self {
        Self { status, name, hint: hint.into() }
    }

    /// Nothing is known by this name.
    pub fn not_found(hint: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, "not-found", hint)
    }

    /// The query is malformed.
    pub fn query(hint: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "malformed-query", hint)
    }

    /// Too many requests arrive at once.
    pub fn unavailable() -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", "the coordinator is busy: try again in a moment")
    }

    /// A file of index rows is damaged. The writer derives its rows from the log again.
    pub fn rebuilding() -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", "the index is damaged and is made again from the log; ask again later")
    }

    /// The database or the bucket of a shared store cannot be used.
    pub(crate) fn away() -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", "the coordinator cannot use its store at the moment; ask again later")
    }

    /// The answer is larger than clients accept.
    pub fn too_large() -> Self {
        Self::new(StatusCode::INSUFFICIENT_STORAGE, "too-large", "the evidence about this file is larger than clients accept")
    }

    /// The coordinator's own store failed.
    pub fn internal() -> Self {
        let hint = "the coordinator could not read its store: its operator finds the reason in the process log";
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", hint)
    }

    /// The HTTP status.
    pub fn status(&self) -> StatusCode {
        self.status
    }

    /// The hint for people.
    pub fn hint(&self) -> &str {
        &self.hint
    }
}

impl From<QueryRejection> for ApiError {
    fn from(error: QueryRejection) -> Self {
        Self::query(error.body_text())
    }
}

impl From<MalformedFilter> for ApiError {
    fn from(error: MalformedFilter) -> Self {
        Self::query(error.to_string())
    }
}

impl From<Refused> for ApiError {
    fn from(refused: Refused) -> Self {
        let status = match refused.name {
            UNHEARD => StatusCode::FORBIDDEN,
            TOO_MANY => StatusCode::TOO_MANY_REQUESTS,
            _ => StatusCode::BAD_REQUEST,
        };
        Self::new(status, refused.name, refused.detail)
    }
}

impl From<StoreError> for ApiError {
    fn from(error: StoreError) -> Self {
        // Logged here and not sent: the text names files of this machine.
        tracing::error!(error = &error as &dyn std::error::Error, "reading the store for an answer failed");
        match error {
            StoreError::Index(IndexError::Damaged { .. }) => Self::rebuilding(),
            StoreError::Index(IndexError::Database(_)) | StoreError::Unpublished(_) => Self::away(),
            StoreError::Io { source, .. } if source.kind() == std::io::ErrorKind::NotConnected => Self::away(),
            _ => Self::internal(),
        }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let problem = Problem {
            kind: format!("urn:quorate:error:{}", self.name),
            title: self.name.replace('-', " "),
            status: self.status.as_u16(),
            detail: &self.hint,
            error: self.name,
            hint: &self.hint,
        };
        let mut response = (self.status, Json(problem)).into_response();
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(PROBLEM));
        if self.status == StatusCode::SERVICE_UNAVAILABLE {
            headers.insert(header::RETRY_AFTER, RETRY_AFTER);
        }
        response
    }
}

impl From<ApiError> for tonic::Status {
    fn from(error: ApiError) -> Self {
        match error.status {
            StatusCode::NOT_FOUND => Self::not_found(error.hint),
            StatusCode::BAD_REQUEST => Self::invalid_argument(error.hint),
            StatusCode::CONFLICT => Self::failed_precondition(error.hint),
            StatusCode::SERVICE_UNAVAILABLE => Self::unavailable(error.hint),
            _ => Self::internal(error.hint),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_coordinator_says_when_to_come_back() {
        assert_eq!(ApiError::unavailable().into_response().headers()[header::RETRY_AFTER], "1");
        assert!(!ApiError::not_found("nothing").into_response().headers().contains_key(header::RETRY_AFTER));
    }
}
