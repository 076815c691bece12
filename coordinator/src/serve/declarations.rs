//! The route for declarations: accepts signed ones, and lists all of them.

use std::sync::Arc;
use std::time::SystemTime;

use axum::Json;
use axum::body::Bytes;
use axum::extract::{Query, State};
use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::outside::OutsideResult;
use quorate_proto::{Digest, Timestamp};
use quorate_tally::{Declarations, Policy};
use serde::{Deserialize, Serialize};

use super::json::envelope_text;
use super::lists::limited;
use super::logged::{Logged, log, refuse};
use super::outside;
use crate::ingest::door::{check_signer_limit, declaration};
use crate::serve::site::{ApiError, App, Parsed};
use crate::store::Store;

/// Number of declarations in an answer: by default, and at most.
const LISTED_DEFAULT: usize = 50;
const LISTED_MAX: usize = 500;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ListQuery {
    limit: Option<usize>,
    before: Option<u64>,
}

#[derive(Serialize)]
pub(super) struct List {
    declarations: Vec<Row>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<u64>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    log_index: u64,
    digest: Digest,
    /// The signer, as the policy names it.
    name: String,
    /// Whether the policy trusts the signer for this kind of declaration.
    heard: bool,
    /// Log entry that takes it back.
    #[serde(skip_serializing_if = "Option::is_none")]
    retracted: Option<u64>,
    declaration: Declaration,
    envelope: String,
}

/// Accepts one envelope or outside result as the body. Answers once the published log has it.
pub(super) async fn declare(State(app): State<App>, body: Bytes) -> Result<Json<Logged>, ApiError> {
    let _permit = app.limits.calls.acquire().await.map_err(|_| ApiError::unavailable())?;
    if OutsideResult::is_meant(&body) {
        return outside::accept(&app, &body).await;
    }
    let now = Timestamp::from(SystemTime::now());
    let declared = declaration(&body, &app.policy, now).map_err(|refused| refuse(&app, &refused))?;
    check_signer_limit(&declared, &app.store().declarations()).map_err(|refused| refuse(&app, &refused))?;
    log(&app, declared.digest(), declared.bytes()).await
}

/// Lists declarations, the newest first.
pub(super) async fn list(State(app): State<App>, query: Parsed<ListQuery>) -> Result<Json<List>, ApiError> {
    let Query(query) = query?;
    let limit = limited(query.limit, LISTED_DEFAULT, LISTED_MAX)?;
    let before = query.before.unwrap_or(u64::MAX);
    let policy = Arc::clone(&app.policy);
    let read = move |store: &Store| Ok(List::of(&store.declarations(), &policy, before.min(store.log().published().head.size), limit));
    app.read(read).await.map(Json)
}

impl List {
    /// Declarations before log entry `end`.
    fn of(known: &Declarations, policy: &Policy, end: u64, limit: usize) -> Self {
        let mut listed = known.all().rev().skip_while(|(leaf, _)| *leaf >= end);
        let declarations: Vec<_> = listed.by_ref().take(limit).map(|(leaf, declared)| Row::of(known, policy, leaf, declared)).collect();
        let next = listed.next().and(declarations.last()).map(|row| row.log_index);
        Self { declarations, next }
    }
}

impl Row {
    fn of(known: &Declarations, policy: &Policy, log_index: u64, declared: &VerifiedDeclaration) -> Self {
        Self {
            log_index,
            digest: declared.digest(),
            name: policy.name_of_signer(&declared.signer()),
            heard: policy.hears(declared.declaration()),
            retracted: known.retracted_at(declared),
            declaration: declared.declaration().clone(),
            envelope: envelope_text(declared.bytes()),
        }
    }
}
