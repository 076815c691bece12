//! Sends the node's report to its coordinator: regularly, and soon after a change. `docs/spec/reports.md`.

use std::time::Duration;

use futures::FutureExt as _;
use quorate_proto::node_report::sample::{Call, RESULTS_MAX, ReportAnswer, SampleOutcome};
use quorate_proto::node_report::{Backlog, LISTED_MAX, NodeState, REPORT_EVERY, TEXT_CHARS_MAX, VOLUNTEER_PAUSE};
use quorate_registries::Http;
use quorate_schedule::Role;
use reqwest::StatusCode;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use serde::Deserialize;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use url::Url;

use super::work::Work;
use crate::queue::JobId;

/// The shortest time between two reports of a voter.
const VOTER_PAUSE: Duration = Duration::from_secs(2);

const ANSWER_BYTES_MAX: u64 = 1 << 20;

pub(super) struct Reporter {
    http: Http,
    url: Url,
    role: Role,
    /// When the latest request has ended.
    ended_at: Option<Instant>,
    /// The state in the latest report that the coordinator has taken, without its backlog. `None` after a failure.
    known: Option<NodeState>,
    under_way: Option<Request>,
    calls_after: u64,
    calls: mpsc::UnboundedSender<Vec<Call>>,
    /// Why the coordinator has refused the latest report.
    refusal: Option<String>,
}

struct Request {
    state: NodeState,
    jobs: Vec<JobId>,
    answer: JoinHandle<Result<ReportAnswer, Unreported>>,
}

enum Unreported {
    /// The coordinator is away or busy, or its release has no reports.
    ForNow(String),
    Refused(String),
}

#[derive(Deserialize)]
struct Problem {
    hint: String,
}

/// Makes a text fit into a report.
pub(super) fn as_line(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).take(TEXT_CHARS_MAX).collect()
}

impl Reporter {
    /// `calls` gets the calls in the coordinator's answers.
    pub(super) fn new(coordinator: &str, role: Role, calls: mpsc::UnboundedSender<Vec<Call>>) -> anyhow::Result<Self> {
        let url = Url::parse(&format!("{}/api/v1/reports", coordinator.trim_end_matches('/')))?;
        Ok(Self { http: Http::new()?, url, role, ended_at: None, known: None, under_way: None, calls_after: 0, calls, refusal: None })
    }

    /// Returns why the coordinator refuses a volunteer, whose work is then in vain.
    pub(super) fn refusal(&self) -> Option<String> {
        self.refusal.clone().filter(|_| self.role == Role::Volunteer)
    }

    /// Takes the answer to the latest report, and sends the next one if it is due. Call it about once a second.
    pub(super) fn follow(&mut self, work: &mut Work, mut state: NodeState) {
        if let Some(request) = self.under_way.take_if(|request| request.answer.is_finished()) {
            self.end(request, work);
        }
        let silence = self.ended_at.map_or(Duration::MAX, |at| at.elapsed());
        let pause = if self.role == Role::Voter && self.known.is_some() { VOTER_PAUSE } else { VOLUNTEER_PAUSE };
        if self.under_way.is_some() || silence < pause {
            return;
        }
        state.declined.truncate(LISTED_MAX);
        let (jobs, results): (Vec<_>, Vec<_>) = work.unreported().into_iter().unzip();
        let is_urgent = results.len() == RESULTS_MAX || results.iter().any(|result| result.outcome == SampleOutcome::Mismatch);
        let mut report = work.report(state.clone());
        state.backlog = Backlog::default();
        if silence < REPORT_EVERY && !is_urgent && self.known.as_ref() == Some(&state) {
            return;
        }
        (report.calls_after, report.results) = (self.calls_after, results);
        if let Some(body) = work.sign_report(report) {
            self.under_way = Some(Request { state, jobs, answer: tokio::spawn(send(self.http.clone(), self.url.clone(), body)) });
        }
    }

    fn end(&mut self, Request { state, jobs, answer }: Request, work: &mut Work) {
        (self.ended_at, self.known) = (Some(Instant::now()), None);
        match answer.now_or_never().and_then(Result::ok) {
            Some(Ok(ReportAnswer { calls, .. })) => {
                (self.known, self.refusal) = (Some(state), None);
                work.acknowledge(jobs);
                if let Some(last) = calls.last() {
                    self.calls_after = last.serial;
                    // Nobody listens on a volunteer.
                    let _ = self.calls.send(calls);
                }
            }
            Some(Err(Unreported::Refused(reason))) => {
                if self.refusal.replace(reason.clone()).is_none() {
                    tracing::warn!(reason, "the coordinator refuses the node's report");
                }
            }
            Some(Err(Unreported::ForNow(reason))) if self.role == Role::Volunteer => {
                tracing::warn!(reason, "the coordinator has not taken the node's results; trying again soon");
            }
            // The task that submits a voter's results reports a coordinator that does not answer.
            Some(Err(Unreported::ForNow(_))) | None => {}
        }
    }
}

async fn send(http: Http, url: Url, body: Vec<u8>) -> Result<ReportAnswer, Unreported> {
    let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
    let answer = http.ask(&url, headers, body.into(), ANSWER_BYTES_MAX).await;
    let (status, bytes) = answer.map_err(|error| Unreported::ForNow(error.to_string()))?;
    let hint = || serde_json::from_slice::<Problem>(&bytes).map_or_else(|_| format!("status {status}"), |problem| as_line(&problem.hint));
    match status {
        StatusCode::OK => serde_json::from_slice(&bytes).map_err(|error| Unreported::ForNow(error.to_string())),
        StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN => Err(Unreported::Refused(hint())),
        _ => Err(Unreported::ForNow(hint())),
    }
}
