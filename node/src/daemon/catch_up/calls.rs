//! One mismatch calls everybody. Each operator builds its own sample, so only this gives a lone finding its quorum.

use std::path::Path;
use std::time::Duration;

use quorate_proto::format::Format;
use quorate_proto::network::WatchList;
use quorate_proto::node_report::sample::Call;
use quorate_registries::Http;
use quorate_schedule::CallLimit;
use quorate_schedule::pauses::{AGE_MAX, between};
use quorate_tally::State;
use serde::{Deserialize, Serialize};

use super::{CatchUp, PAGE_VERDICTS, Progress, Reason, Row, Wanted};
use crate::daemon::work::now;
use crate::queue::JobId;

const FORMAT: Format = Format { name: "quorate-calls", version: 1 };

/// The verdicts in the first page, which usually has all new ones.
const NEWEST_VERDICTS: usize = 50;

/// The verdicts of this time are read again after a start, because the scheduler has forgotten which of its jobs were called.
const REPEATED: Duration = Duration::from_hours(24);

pub(super) struct Calls {
    cursor: Progress<Cursor>,
    is_first_read: bool,
    of_voters: CallLimit<JobId>,
    /// The coordinator has the same limit, but a node does not rely on that.
    of_volunteers: CallLimit<JobId>,
}

/// The file `calls.json`: the log index of the newest verdict that was read.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Cursor {
    index: u64,
}

impl Calls {
    pub(super) fn open(data_dir: &Path) -> Self {
        let cursor = Progress::open(FORMAT, data_dir.join("calls.json"));
        Self { cursor, is_first_read: true, of_voters: CallLimit::default(), of_volunteers: CallLimit::default() }
    }

    /// Returns whether the node follows a call for an unlisted file today.
    pub(super) fn admits(&mut self, id: JobId, reason: Reason) -> bool {
        let limit = if reason == Reason::VolunteerMismatch { &mut self.of_volunteers } else { &mut self.of_voters };
        limit.admits(id, now())
    }

    fn is_unread(&self, row: &Row) -> bool {
        let age = between(row.time_verified, now());
        self.cursor.value.map_or(age < AGE_MAX, |cursor| row.log_index > cursor.index || (self.is_first_read && age < REPEATED))
    }
}

impl CatchUp {
    /// Queues the files whose verdict has become `pending` since the last call, however many other verdicts have followed.
    pub(super) async fn follow_verdicts(&self, http: &Http, list: &WatchList, calls: &mut Calls) -> anyhow::Result<()> {
        let mut page = self.page(http, &format!("limit={NEWEST_VERDICTS}"), None).await?;
        let Some(index) = page.verdicts.first().map(|row| row.log_index) else { return Ok(()) };
        let mut before = u64::MAX;
        loop {
            let has_reached_end = page.verdicts.last().is_some_and(|row| !calls.is_unread(row));
            let pending = page.verdicts.into_iter().filter(|row| calls.is_unread(row) && row.state == State::Pending.name());
            let chosen = self.choose(pending.filter_map(|row| row.wanted(false)).collect(), list).await;
            self.queue(chosen, calls).await?;
            // A server whose pages do not advance would keep the node here.
            let Some(next) = page.next.filter(|next| *next < before && !has_reached_end) else { break };
            before = next;
            page = self.page(http, &format!("limit={PAGE_VERDICTS}"), Some(before)).await?;
        }
        calls.cursor.set(Cursor { index });
        calls.is_first_read = false;
        Ok(())
    }

    pub(super) async fn follow_volunteers(&self, new: Vec<Call>, list: &WatchList, calls: &mut Calls) {
        let wanted = new.into_iter().map(|call| Wanted { artifact: call.artifact, reason: Reason::VolunteerMismatch });
        let chosen = self.choose(wanted.collect(), list).await;
        if let Err(error) = self.queue(chosen, calls).await {
            tracing::error!("a file with a volunteer's mismatch cannot be queued: {error:#}");
        }
    }
}
