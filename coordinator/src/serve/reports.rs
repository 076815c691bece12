//! The routes by which nodes report their state, and by which volunteers join and are listed. `docs/spec/reports.md`.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use quorate_proto::invitation::{JOIN_BYTES_MAX, Join, Joined, Token};
use quorate_proto::node_report::sample::ReportAnswer;
use quorate_proto::node_report::{NodeReport, REPORT_BYTES_MAX};
use quorate_proto::verified::CLOCK_SKEW_MAX;
use quorate_proto::{OperatorId, Timestamp};
use serde::Serialize;

use crate::attendance::reports;
use crate::ingest::door::{Refused, TOO_MANY};
use crate::members::joining;
use crate::members::volunteers::{self, Credit, Refusal, Volunteer, calls};
use crate::serve::site::{ApiError, App};
use crate::store::{Store, StoreError};

/// How long a volunteer's request waits for its turn.
const TURN_WAIT: Duration = Duration::from_secs(5);

#[derive(Serialize)]
struct VolunteerList {
    /// Whether strangers may join.
    open: bool,
    volunteers: Vec<VolunteerRow>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct VolunteerRow {
    name: String,
    operator: OperatorId,
    joined_at: Timestamp,
    last_report: Option<Timestamp>,
    #[serde(flatten)]
    credit: Credit,
}

pub(super) fn routes() -> Router<App> {
    Router::new()
        .route("/api/v1/reports", post(report).layer(DefaultBodyLimit::max(REPORT_BYTES_MAX)))
        .route("/api/v1/volunteers", get(list).post(join).layer(DefaultBodyLimit::max(JOIN_BYTES_MAX)))
}

async fn report(State(app): State<App>, body: Bytes) -> Result<Json<ReportAnswer>, ApiError> {
    let (report, now) = (NodeReport::verify(&body).map_err(Refused::from)?, Timestamp::from(SystemTime::now()));
    if report.signed_at > now.plus(CLOCK_SKEW_MAX) || now > report.signed_at.plus(CLOCK_SKEW_MAX) {
        let hint = format!("the report is from {}, but it is {} here: set the node's clock", report.signed_at.to_minute(), now.to_minute());
        return Err(ApiError::new(StatusCode::BAD_REQUEST, "stale-report", hint));
    }
    let mut answer = ReportAnswer::default();
    if !app.policy.enrolled().contains(&report.operator) {
        in_turn(&app, move |store| volunteers::take_report(store, &report, now)).await?;
        return Ok(Json(answer));
    }
    let keep = move |store: &Store| {
        let state = store.state();
        let calls =
            reports::keep(&state, &report, now).and_then(|is_new| is_new.then(|| calls::after(&state, report.calls_after)).transpose());
        calls.map_err(|source| StoreError::Io { activity: "keeping a node's report", source })
    };
    let repeated = || ApiError::new(StatusCode::BAD_REQUEST, "stale-report", "this node has sent a newer report");
    answer.calls = app.read(keep).await?.ok_or_else(repeated)?;
    Ok(Json(answer))
}

async fn join(State(app): State<App>, body: Bytes) -> Result<Json<Joined>, ApiError> {
    let join = Join::verify(&body).map_err(joining::Refusal::from)?;
    // Otherwise whoever has seen a request to join with an invitation could send it here.
    if join.token != Token::OF_VOLUNTEERS {
        return Err(ApiError::new(StatusCode::BAD_REQUEST, "contradiction", "a volunteer's token consists of zeros"));
    }
    let mesh = app.joining.get().ok_or_else(ApiError::unavailable)?.mesh().to_vec();
    let policy = Arc::clone(&app.policy);
    in_turn(&app, move |store| volunteers::join(&store.state(), &policy, &join, SystemTime::now().into())).await?;
    Ok(Json(Joined { policy: app.policy.text().to_owned(), mesh }))
}

async fn list(State(app): State<App>) -> Result<Json<VolunteerList>, ApiError> {
    let read = |store: &Store| {
        let state = store.state();
        let (open, all) = (volunteers::is_open(&state)?, volunteers::all(&state)?);
        Ok(VolunteerList { open, volunteers: all.into_iter().map(VolunteerRow::from).collect() })
    };
    app.read_long(move |store| read(store).map_err(|source| StoreError::Io { activity: "reading the volunteers", source })).await.map(Json)
}

/// Serves strangers one at a time, so that all of them together take no more of the disk and of the threads than one client.
async fn in_turn(app: &App, work: impl FnOnce(&Store) -> Result<(), Refusal> + Send + 'static) -> Result<(), ApiError> {
    let turn = tokio::time::timeout(TURN_WAIT, Arc::clone(&app.limits.volunteers).acquire_owned()).await;
    let turn = turn.ok().and_then(Result::ok).ok_or_else(ApiError::unavailable)?;
    let outcome = app.read(move |store| {
        // The turn lasts until the work ends, even if the client has gone.
        let _turn = turn;
        Ok(work(store))
    });
    Ok(outcome.await??)
}

impl From<Volunteer> for VolunteerRow {
    fn from(Volunteer { name, operator, joined_at, report, credit, .. }: Volunteer) -> Self {
        Self { name, operator, joined_at, last_report: report.map(|report| report.received_at), credit }
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        let (status, name) = match refusal {
            Refusal::Store(source) => return StoreError::Io { activity: "keeping a volunteer's record", source }.into(),
            Refusal::Closed | Refusal::Full => (StatusCode::FORBIDDEN, "no-volunteers"),
            Refusal::NameTaken(_) | Refusal::KeyTaken(_) => (StatusCode::CONFLICT, "name-taken"),
            Refusal::Unknown => (StatusCode::FORBIDDEN, "unknown-operator"),
            Refusal::TooSoon => (StatusCode::TOO_MANY_REQUESTS, TOO_MANY),
        };
        Self::new(status, name, refusal.to_string())
    }
}
