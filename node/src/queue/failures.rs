//! Failed jobs: when they are tried again, and when they are given up.

use std::cmp::Reverse;
use std::path::Path;

use quorate_durable as durable;
use quorate_engine::pipeline::Job;
use quorate_proto::Timestamp;
use quorate_proto::format::Format;
use quorate_schedule::pauses::{after_failure, between};
use quorate_tally::crew::Standby;
use serde::{Deserialize, Serialize};

use super::{JobId, Lane, Pending, Queue, QueueError, State, extension, read_json};
use crate::clock::Jump;
use crate::stored;

/// The newest versions of the files.
pub(super) const RETRY: Format = Format { name: "quorate-retry", version: 2 };
const REJECTED: Format = Format { name: "quorate-rejected", version: 1 };

/// How often a registry may deny a release or contradict itself, before the job is given up. With the pauses between the attempts
/// this takes a day: longer than any index or mirror lags behind.
const DENIALS_MAX: u32 = 30;

/// The failed attempts of a job: the content of a `.retry` file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Retry {
    /// Their number. It is 0 for a job that [awaits its source](Pending::awaits_source) or stands by.
    pub attempts: u32,
    /// How many of them were denials: see [`Queue::deny`].
    #[serde(default, skip_serializing_if = "is_zero")]
    pub denials: u32,
    /// The time of the next attempt.
    pub not_before: Timestamp,
    /// Why the last one failed.
    pub reason: String,
    /// What the job waits for, if it is the share of other operators.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby: Option<Standby>,
}

/// Why a build gave no finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Failure {
    /// A retry may succeed.
    Temporary(String),
    /// The registry says that the release or the file does not exist, or serves it wrongly. It may lag behind its own feed.
    Denied(String),
    /// The job itself cannot be understood.
    Final(String),
}

impl Failure {
    /// What went wrong.
    pub fn reason(&self) -> &str {
        let (Self::Temporary(reason) | Self::Denied(reason) | Self::Final(reason)) = self;
        reason
    }

    /// The failures of a job after this one. They are an error if the job is given up.
    pub(super) fn after(&self, job: Option<&Pending>, now: Timestamp) -> Result<Retry, Retry> {
        let before = job.and_then(|job| job.retry.as_ref());
        let (attempts, denials) = before.map_or((0, 0), |before| (before.attempts, before.denials));
        // A young release is examined soon after a forge's pause has ended, or a mirror has caught up.
        let released_at = job.and_then(|job| job.released_at).filter(|_| matches!(self, Self::Temporary(_)));
        let not_before = now.plus(after_failure(attempts, released_at.map(|at| between(at, now))));
        let failed = Retry { attempts: attempts.saturating_add(1), denials, not_before, reason: self.reason().to_owned(), standby: None };
        match self {
            Self::Temporary(_) => Ok(failed),
            Self::Denied(_) if denials < DENIALS_MAX => Ok(Retry { denials: denials + 1, ..failed }),
            Self::Denied(_) | Self::Final(_) => Err(failed),
        }
    }
}

impl Retry {
    /// The pause of a job that is left to other operators.
    pub(super) fn standing_by(standby: Standby, until: Timestamp) -> Self {
        let reason = match standby {
            Standby::Turn => "it is the turn of other operators; after this pause the node builds, unless they have reached a quorum",
            Standby::Dissent => "other operators have reached a quorum; this node builds if anybody dissents",
        };
        Self { attempts: 0, denials: 0, not_before: until, reason: reason.to_owned(), standby: Some(standby) }
    }
}

/// A job that was given up: the content of a `.rejected` file. Earlier releases stored only the reason, as text.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Rejected {
    job: Job,
    added: Timestamp,
    #[serde(default)]
    lane: Lane,
    #[serde(flatten)]
    last: Retry,
}

impl Queue {
    /// Returns the jobs that were given up, the last one first.
    pub fn rejected(&self) -> Result<Vec<Pending>, QueueError> {
        let read = self.files()?.map(|path| Self::rejection(&path?)).collect::<Result<Vec<_>, _>>()?;
        let mut rejected: Vec<_> = read.into_iter().flatten().collect();
        rejected.sort_by_key(|job| (Reverse(job.retry.as_ref().map(|last| last.not_before)), job.id));
        Ok(rejected)
    }

    /// Reads the job that was given up in a file. Returns `None` if it has begun anew, or if this is another file.
    pub(super) fn rejection(path: &Path) -> Result<Option<Pending>, QueueError> {
        if extension(path) != Some("rejected") || path.with_extension("job").exists() {
            return Ok(None);
        }
        let read = read_json::<Rejected>(REJECTED, path)?;
        Ok(read.map(|Rejected { job, added, lane, last }| Pending {
            id: JobId::of(&job),
            job,
            added,
            released_at: None,
            lane,
            retry: Some(last),
            state: State::Rejected,
        }))
    }

    /// Returns the failures of a job so far, if there are any.
    pub(super) fn failures(&self, id: JobId) -> Result<Option<Retry>, QueueError> {
        read_json(RETRY, &self.path(id, "retry"))
    }

    /// Pauses a job after a temporary failure, longer each time. Returns the end of the pause.
    pub fn postpone(&self, id: JobId, reason: String, now: Timestamp) -> Result<Timestamp, QueueError> {
        Ok(self.fail(id, &Failure::Temporary(reason), now)?.unwrap_or(now))
    }

    /// Pauses a job after a registry denied that it has the release, or contradicted itself. Returns the end of the pause, or
    /// `None` if that has happened so often that the job is given up.
    pub fn deny(&self, id: JobId, reason: String, now: Timestamp) -> Result<Option<Timestamp>, QueueError> {
        self.fail(id, &Failure::Denied(reason), now)
    }

    /// Gives up a job that can never be done.
    pub fn reject(&self, id: JobId, reason: String, now: Timestamp) -> Result<(), QueueError> {
        self.fail(id, &Failure::Final(reason), now).map(drop)
    }

    /// Pauses a job or gives it up. Returns the end of the pause.
    pub(super) fn fail(&self, id: JobId, failure: &Failure, now: Timestamp) -> Result<Option<Timestamp>, QueueError> {
        match failure.after(self.job(&self.path(id, "job"), now)?.as_ref(), now) {
            Ok(retry) => self.pause(id, &retry).map(Some),
            Err(last) => self.give_up(id, last).map(|()| None),
        }
    }

    pub(super) fn pause(&self, id: JobId, retry: &Retry) -> Result<Timestamp, QueueError> {
        let path = self.path(id, "retry");
        durable::replace(&path, &stored::encode(RETRY, retry)).map_err(|source| QueueError::Io { path, source })?;
        Ok(retry.not_before)
    }

    /// Moves the end of every stored pause by a jump of the system clock.
    pub(super) fn move_pauses(&self, jump: Jump) -> Result<(), QueueError> {
        // The names are collected first, because a directory may list a replaced file again.
        let paths = self.files()?.collect::<Result<Vec<_>, _>>()?;
        for path in paths.into_iter().filter(|path| extension(path) == Some("retry")) {
            // A file that cannot be read is reported when its job is read.
            let Some(retry) = read_json::<Retry>(RETRY, &path).ok().flatten() else { continue };
            let not_before = jump.adjust(retry.not_before);
            if not_before != retry.not_before {
                let moved = stored::encode(RETRY, &Retry { not_before, ..retry });
                durable::replace(&path, &moved).map_err(|source| QueueError::Io { path, source })?;
            }
        }
        Ok(())
    }

    pub(super) fn give_up(&self, id: JobId, last: Retry) -> Result<(), QueueError> {
        if let Some(Pending { job, added, lane, .. }) = self.job(&self.path(id, "job"), last.not_before)? {
            let path = self.path(id, "rejected");
            let rejected = stored::encode(REJECTED, &Rejected { job, added, lane, last });
            durable::replace(&path, &rejected).map_err(|source| QueueError::Io { path, source })?;
        }
        self.finish(id)
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(number: &u32) -> bool {
    *number == 0
}
