//! Whether the coordinator does its work, for supervisors and Prometheus.

use std::sync::atomic::Ordering;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};

use crate::serve::site::{ApiError, App, Site};

const REFUSED_POLICY: &str = "the changed policy file cannot be used, so the previous policy stays in force: see the process log\n";

/// What keeps the coordinator from its work.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum Problem {
    #[error("the index is damaged and is made again from the log: wait")]
    Index,
    #[error("clients get no checkpoint: too few witnesses have cosigned the first one")]
    Checkpoint,
    #[error("{}", crate::peers::others::WAITING)]
    Unconfirmed,
    #[error("the database or the bucket does not answer, or the database is read-only or catches up after a restore: see the process log")]
    Store,
    #[error("no front end sequences, so no result is accepted: their process logs say why")]
    Sequencer,
    #[error("{}", crate::alerts::news::BACKUP_LAGS)]
    Backup,
    #[error("no verdict has been logged for five minutes although results wait, so no alert goes out: see the process log")]
    Tally,
}

impl Problem {
    pub(super) const ALL: [Self; 7] =
        [Self::Index, Self::Checkpoint, Self::Unconfirmed, Self::Store, Self::Sequencer, Self::Tally, Self::Backup];

    /// The part of the coordinator that needs attention.
    pub(super) fn part(self) -> &'static str {
        match self {
            Self::Index => "index",
            Self::Checkpoint => "checkpoint",
            Self::Unconfirmed => "history",
            Self::Store => "store",
            Self::Sequencer => "sequencer",
            Self::Backup => "backup",
            Self::Tally => "tally",
        }
    }

    pub(super) fn is_in(self, app: &Site) -> bool {
        let store = app.store();
        match self {
            Self::Unconfirmed => app.confirmed.get().is_none(),
            Self::Backup => store.backup().alarm().borrow().is_some_and(|alarm| alarm.is_raised),
            Self::Index => store.damaged().is_some(),
            Self::Store => store.is_stale(),
            Self::Tally => app.untallied.is_stalled(std::time::Instant::now()),
            Self::Sequencer => store.shared().is_some_and(|shared| shared.seen().sequencer.is_none()),
            Self::Checkpoint => store.log().shown().note.is_empty() && store.log().follow_witnessed().is_some(),
        }
    }
}

/// Answers `ok` while every question can be answered. The process ends by itself when its writer does.
pub(super) async fn healthz(State(app): State<App>) -> Result<&'static str, ApiError> {
    if Problem::Index.is_in(&app) { Err(ApiError::rebuilding()) } else { Ok("ok") }
}

/// Answers `ready`, or one problem per line. A coordinator that waits for others has status 200: a load balancer must still let
/// readers and peers through. So does one whose operators are too few, because their nodes must be able to come back.
pub(super) async fn readyz(State(app): State<App>) -> Response {
    let problems: Vec<_> = Problem::ALL.into_iter().filter(|problem| problem.is_in(&app)).collect();
    let shortages = app.roll_call.latest().shortages.into_iter().map(|shortage| shortage.text);
    let lines: Vec<_> = problems.iter().map(ToString::to_string).chain(shortages).map(|line| line + "\n").collect();
    match problems[..] {
        [] if app.is_policy_refused.load(Ordering::Relaxed) => REFUSED_POLICY.into_response(),
        [] if has_pending_policy(&app).await => "the policy has changed, and takes effect in a moment\n".into_response(),
        [] if lines.is_empty() => "ready".into_response(),
        _ if problems
            .iter()
            .all(|problem| matches!(problem, Problem::Unconfirmed | Problem::Sequencer | Problem::Tally | Problem::Backup)) =>
        {
            lines.concat().into_response()
        }
        _ => (StatusCode::SERVICE_UNAVAILABLE, lines.concat()).into_response(),
    }
}

/// Whether another policy waits to take effect, such as the log's after a restore. The coordinator stays in service meanwhile.
async fn has_pending_policy(app: &App) -> bool {
    let running = app.policy_bytes.clone();
    app.read(move |store| Ok(store.is_policy_replaced(&running).unwrap_or(false))).await.unwrap_or(false)
}
