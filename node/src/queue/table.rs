//! The queue in PostgreSQL: one row for each job. The files remain the way in, so jobs can be added while the database is away.
//!
//! A claim is a lease with a fence, a random number. Only a statement that has the fence changes a job that is being built.
//! The node keeps a copy of each job, so a database from a backup loses none.

mod copies;
mod moving;

use std::collections::HashSet;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant, SystemTime};

use quorate_engine::finding::Finding;
use quorate_engine::pipeline::KINDS;
use quorate_postgres::{Database, Row, Schema, Settings};
use quorate_proto::{Digest, Timestamp};
use quorate_tally::crew::{Release, Standby};
use serde::de::DeserializeOwned;

use super::changes::{Change, Unreported};
use super::failures::RETRY;
use super::jobs::CALLED_MAX;
use super::{
    Arrival, Claim, Completed, Counts, Failure, Hold, JobId, Jobs, Lane, Pending, Queue, QueueError, Retry, STAGED, Sourceless, State,
    Stored,
};
use crate::stored;

/// `state` is a [`State::name`]. `since` is the place in the line, and `due` the end of a lease or pause. `release` is set while a job
/// stands by. Job, retry and finding are the JSON of the files.
const SCHEMA: Schema = Schema {
    name: "quorate-queue",
    version: 1,
    tables: "create table quorate_jobs (
            id bytea primary key, job bytea not null, lane smallint not null, kind text not null, state text not null,
            added timestamptz not null, since timestamptz not null, due timestamptz, fence bigint, release bytea, retry bytea, finding bytea
        ) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000);
        alter table quorate_jobs alter finding set storage external;
        create index on quorate_jobs (lane, kind, since, id) where state = 'ready';
        create index on quorate_jobs (state, due) where state <> 'ready';
        create index on quorate_jobs (release) where release is not null",
};

/// What [`pending`] reads.
const COLUMNS: &str = "id, job, lane, state, added, due, retry";

/// Ends a statement that need not wait for the disk. If a crash undoes it, a job is claimed or finished once more.
const UNHURRIED: &str = "set_config('synchronous_commit', 'off', true)";

/// Begins a statement that claims a job until the time `$1`.
const CLAIM: &str = "update quorate_jobs set state = 'building', fence = (random() * 9e18)::bigint, due = $1, release = null";

/// How long a claim lasts after the node has ended.
const LEASE: Duration = Duration::from_secs(20);

/// Counting reads every row. It takes at most one part in this many of the node's time.
const COUNTING_SHARE: u32 = 100;

/// The jobs of a running node in a database.
#[derive(Debug)]
pub struct Table {
    database: Database,
    /// The settings, until the database has answered for the first time.
    unopened: Option<Settings>,
    queue: Queue,
    leases: Vec<(JobId, Weak<i64>)>,
    unreported: Unreported,
    /// The second in which leases were renewed last.
    renewed: Option<Timestamp>,
    /// Names the table that was compared with the copies last.
    incarnation: Option<String>,
    /// For each lane, the type of package that had the last turn.
    turns: [String; Lane::ALL.len()],
    /// The last count, and when the next one is due.
    counted: Option<(Counts, Instant)>,
}

impl Table {
    /// All jobs, those that were given up too.
    pub(super) fn all(&self, now: Timestamp) -> Result<Vec<Pending>, QueueError> {
        let statement = format!("select {COLUMNS} from quorate_jobs order by since desc");
        let rows = self.database.with(Duration::from_mins(5), async |client| client.query_typed(&statement, &[]).await)?;
        Ok(rows.iter().filter_map(|row| pending(row, now)).collect())
    }

    fn job(&self, id: JobId, now: Timestamp) -> Result<Option<Pending>, QueueError> {
        let rows = self.database.query(&format!("select {COLUMNS} from quorate_jobs where id = $1"), &[&id.bytes()])?;
        Ok(rows.first().and_then(|row| pending(row, now)))
    }

    /// Pauses a job, or gives it up if `retry` is an error. Returns whether the fence fits: a job without a claim has none.
    fn rest(&mut self, job: Pending, fence: Option<i64>, retry: Result<Retry, Retry>) -> Result<bool, QueueError> {
        let (state, retry) = retry.map_or_else(|last| ("rejected", last), |retry| ("waiting", retry));
        let (due, text) = (SystemTime::from(retry.not_before), stored::encode(RETRY, &retry));
        let job = Pending { retry: Some(retry), ..job };
        let statement = "update quorate_jobs set state = $3, due = $4, since = $5, retry = $6, release = $7, fence = null, finding = null
            where id = $1 and fence is not distinct from $2";
        let (since, release) = (SystemTime::from(job.ticket().since), release_of(&job));
        let fits = self.database.execute(statement, &[&job.id.bytes(), &fence, &state, &due, &since, &text, &release])? == 1;
        let job = Pending { state: State::Resting { until: job.turn() }, ..job };
        if fits {
            self.unreported.note(job.id, Some(&job).filter(|_| state == "waiting"));
        }
        Ok(fits)
    }

    /// Reports the jobs in these rows. One that is claimed is reported when its lease ends.
    fn arrive(&mut self, rows: &[Row], now: Timestamp) {
        for job in rows.iter().filter_map(|row| pending(row, now)).filter(|job| job.state != State::Building) {
            self.unreported.arrivals.extend(Arrival::of(&job, now).filter(|_| job.state == State::Ready));
            self.unreported.note(job.id, Some(&job));
        }
    }

    /// Reports the present state of one job.
    fn report(&mut self, id: JobId, now: Timestamp) -> Result<(), QueueError> {
        let job = self.job(id, now)?;
        self.unreported.note(id, job.as_ref().filter(|job| job.state != State::Building));
        Ok(())
    }

    /// Reports all waiting jobs, which is necessary whenever the table may have changed unseen.
    fn recall(&mut self, now: Timestamp) -> Result<(), QueueError> {
        let statement =
            format!("select {COLUMNS} from quorate_jobs where state in ('ready', 'waiting') and id > $1 order by id limit 5000");
        let mut after = Vec::<u8>::new();
        loop {
            let rows = self.database.query(&statement, &[&after])?;
            self.arrive(&rows, now);
            let Some(last) = rows.last() else { return Ok(()) };
            after = last.get("id");
        }
    }

    /// Keeps the lease in a row alive, for as long as the claim exists.
    fn hold(&mut self, row: &Row, job: Pending) -> (Claim, Pending) {
        let fence = Arc::new(row.get("fence"));
        self.leases.push((job.id, Arc::downgrade(&fence)));
        (Claim { id: job.id, hold: Hold::Lease(fence) }, job)
    }

    /// Lanes and types of packages, in the order in which they are looked at.
    fn order(&self) -> (Vec<i16>, Vec<&'static str>) {
        let of_lane = |lane: Lane| {
            let (had, have_not): (Vec<_>, Vec<_>) = [""].iter().chain(KINDS).partition(|kind| ***kind <= *self.turns[lane as usize]);
            have_not.into_iter().chain(had).map(move |kind: &&'static str| (lane as i16, *kind))
        };
        Lane::ALL.into_iter().flat_map(of_lane).unzip()
    }
}

impl Jobs for Table {
    fn move_pauses(&mut self, seconds: i64, now: Timestamp) -> Result<(), QueueError> {
        self.begin(now)?;
        // The last condition is that of `Jump::adjust`.
        let statement = "update quorate_jobs set due = due + $2::bigint * interval '1 second', since = least(since, $1::timestamptz)
            where state in ('waiting', 'building') and (due > $1::timestamptz) = ($2::bigint < 0)";
        self.database.execute(statement, &[&SystemTime::from(now), &seconds])?;
        Ok(())
    }

    fn refresh(&mut self, now: Timestamp) -> Result<(), QueueError> {
        self.begin(now)?;
        if self.renewed != Some(now.whole_seconds()) {
            self.make_whole(now)?;
            self.leases.retain(|(_, fence)| fence.strong_count() > 0);
            let (ids, fences): (Vec<_>, Vec<_>) =
                self.leases.iter().filter_map(|(id, fence)| Some((id.bytes(), *fence.upgrade()?))).unzip();
            let (time, end) = (SystemTime::from(now), SystemTime::from(now.plus(LEASE)));
            let renew = format!("update quorate_jobs set due = $3 where id = any($1) and fence = any($2) returning {UNHURRIED}");
            self.database.execute(&renew, &[&ids, &fences, &end])?;
            let wake = "update quorate_jobs set state = 'ready', fence = null where state in ('waiting', 'building') and due <= $1";
            let woken = self.database.query(&format!("{wake} returning {COLUMNS}"), &[&time])?;
            self.arrive(&woken, now);
            self.renewed = Some(now.whole_seconds());
        }
        self.take_in_files(now)
    }

    fn claim(&mut self, now: Timestamp) -> Result<Option<(Claim, Pending)>, QueueError> {
        let statement = format!(
            "{CLAIM} where id = (
                select next.id from unnest($2::smallint[], $3::text[]) with ordinality as turn (lane, kind, number), lateral (
                    select id from quorate_jobs where state = 'ready' and lane = turn.lane and kind = turn.kind
                    order by since, id limit 1 for update skip locked
                ) next order by number limit 1
            ) returning {COLUMNS}, kind, fence, {UNHURRIED}"
        );
        loop {
            let (lanes, kinds) = self.order();
            let Some(row) = self.database.query(&statement, &[&SystemTime::from(now.plus(LEASE)), &lanes, &kinds])?.pop() else {
                return Ok(None);
            };
            let Some(job) = pending(&row, now) else {
                tracing::warn!("a job in the database is damaged: setting it aside as rejected");
                self.database.execute("update quorate_jobs set state = 'rejected' where id = $1", &[&row.get::<_, &[u8]>("id")])?;
                continue;
            };
            self.turns[job.lane as usize] = row.get("kind");
            return Ok(Some(self.hold(&row, job)));
        }
    }

    fn arrivals(&mut self) -> Vec<Arrival> {
        std::mem::take(&mut self.unreported).arrivals
    }

    fn claim_early(&mut self, id: JobId, now: Timestamp) -> Result<Option<(Claim, Pending)>, QueueError> {
        let statement = format!("{CLAIM} where id = $2 and state = 'ready' returning {COLUMNS}, fence, {UNHURRIED}");
        let row = self.database.query(&statement, &[&SystemTime::from(now.plus(LEASE)), &id.bytes()])?.pop();
        let claimed = row.and_then(|row| Some(self.hold(&row, pending(&row, now)?)));
        if claimed.is_none() {
            self.report(id, now)?;
        }
        Ok(claimed)
    }

    fn give_back(&mut self, claim: &Claim, now: Timestamp) -> Result<(), QueueError> {
        let Hold::Lease(fence) = &claim.hold else { return Ok(()) };
        let statement = format!("update quorate_jobs set state = 'ready', fence = null where id = $1 and fence = $2 returning {UNHURRIED}");
        self.database.execute(&statement, &[&claim.id.bytes(), &**fence])?;
        self.report(claim.id, now)
    }

    fn complete(&mut self, claim: &Claim, outcome: Result<&Finding, &Failure>, now: Timestamp) -> Result<Completed, QueueError> {
        let Hold::Lease(fence) = &claim.hold else { return Ok(Completed::TooLate) };
        let (fits, completed) = match outcome {
            Ok(finding) => {
                let stage = "update quorate_jobs set state = 'built', fence = null, finding = $3 where id = $1 and fence = $2";
                (self.database.execute(stage, &[&claim.id.bytes(), &**fence, &stored::encode(STAGED, finding)])? == 1, Completed::Staged)
            }
            Err(failure) => {
                let Some(job) = self.job(claim.id, now)? else { return Ok(Completed::TooLate) };
                let retry = failure.after(Some(&job), now);
                let completed = retry.as_ref().map_or(Completed::Rejected, |retry| Completed::Postponed(retry.not_before));
                (self.rest(job, Some(**fence), retry)?, completed)
            }
        };
        if fits { Ok(completed) } else { self.report(claim.id, now).map(|()| Completed::TooLate) }
    }

    fn stand_by(&mut self, claim: Claim, standby: Standby, until: Timestamp, now: Timestamp) -> Result<(), QueueError> {
        let (Some(job), Hold::Lease(fence)) = (self.job(claim.id, now)?, claim.hold) else { return Ok(()) };
        self.rest(job, Some(*fence), Ok(Retry::standing_by(standby, until))).map(drop)
    }

    fn call(&mut self, releases: Option<&[Release]>, now: Timestamp) -> Result<usize, QueueError> {
        let chosen = match releases {
            Some(_) => "release = any($1)".to_owned(),
            None => format!("release is not null and $1::bytea[] is null limit {CALLED_MAX}"),
        };
        let statement = format!(
            "update quorate_jobs set state = 'ready', since = added, retry = null, release = null
            where id = any(array(select id from quorate_jobs where {chosen})) returning {COLUMNS}"
        );
        let releases = releases.map(|releases| releases.iter().map(Release::as_bytes).collect::<Vec<_>>());
        let rows = self.database.query(&statement, &[&releases])?;
        self.arrive(&rows, now);
        let called: HashSet<_> = rows.iter().filter_map(|row| Some(Release::of(&pending(row, now)?.job.package))).collect();
        Ok(called.len())
    }

    fn built(&mut self) -> Result<Vec<(Timestamp, JobId)>, QueueError> {
        let rows = self.database.query("select added, id from quorate_jobs where state = 'built' order by added, id", &[])?;
        Ok(rows.iter().filter_map(|row| Some((row.get::<_, SystemTime>(0).into(), id_of(row)?))).collect())
    }

    fn staged(&mut self, id: JobId, now: Timestamp) -> Result<Option<Finding>, QueueError> {
        let rows = self.database.query("select finding from quorate_jobs where id = $1 and state = 'built'", &[&id.bytes()])?;
        let Some(row) = rows.first() else { return Ok(None) };
        let finding = json(row, "finding");
        if finding.is_none() {
            tracing::warn!(job = %id, "staged outcome is damaged: building again");
            self.database.execute("update quorate_jobs set state = 'ready', finding = null where id = $1", &[&id.bytes()])?;
            self.report(id, now)?;
        }
        Ok(finding)
    }

    fn reject(&mut self, id: JobId, reason: String, now: Timestamp) -> Result<(), QueueError> {
        let Some(job) = self.job(id, now)? else { return Ok(()) };
        let last = Failure::Final(reason).after(Some(&job), now);
        self.rest(job, None, last).map(drop)
    }

    fn finish(&mut self, id: JobId) -> Result<(), QueueError> {
        super::remove(&self.copy_of(id))?;
        self.database.execute(&format!("delete from quorate_jobs where id = $1 returning {UNHURRIED}"), &[&id.bytes()])?;
        self.unreported.note(id, None);
        Ok(())
    }

    fn revisit(&mut self, id: JobId, finding: &Sourceless, now: Timestamp) -> Result<(), QueueError> {
        let Some((retry, job)) = self.job(id, now)?.and_then(|job| Some((finding.retry(&job)?, job))) else { return self.finish(id) };
        self.rest(job, None, Ok(retry)).map(drop)
    }

    fn counts(&mut self) -> Result<Counts, QueueError> {
        let began = Instant::now();
        if let Some((counts, _)) = self.counted.as_ref().filter(|(_, due)| began < *due) {
            return Ok(counts.clone());
        }
        // Jobs that await their source keep their place, and they are never overdue. Nor are those that stand by.
        let statement = "select state, lane, kind, count(*), min(case when state = 'ready' then since when state = 'rejected' then null
                when state <> 'waiting' or (release is null and since > added) then added end)
            from quorate_jobs group by 1, 2, 3";
        let rows = self.database.query(statement, &[])?;
        let sum = |is_meant: &dyn Fn(&Row) -> bool| rows.iter().filter(|row| is_meant(row)).map(|row| number(row, 3)).sum();
        let places = Lane::ALL.into_iter().flat_map(|lane| KINDS.iter().map(move |kind| (lane, *kind)));
        let ready = |(lane, kind): (Lane, &'static str)| {
            ([lane.name(), kind], sum(&|row| (row.get(0), row.get(1), row.get(2)) == ("ready", lane as i16, kind)))
        };
        let counts = Counts {
            states: State::NAMES.map(|state| (state, sum(&|row| row.get::<_, &str>(0) == state))),
            ready: places.map(ready).collect(),
            oldest: rows.iter().filter_map(|row| row.get::<_, Option<SystemTime>>(4)).min().map(Timestamp::from),
        };
        self.counted = Some((counts.clone(), began + began.elapsed() * COUNTING_SHARE));
        Ok(counts)
    }

    fn changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.unreported).changes
    }

    fn report_all_again(&mut self) {
        self.incarnation = None;
    }

    fn forget_rejected_from_feeds(&mut self, count_max: usize) -> Result<(), QueueError> {
        let statement =
            format!("select id from quorate_jobs where lane = $1 and state = 'rejected' order by added desc offset {count_max}");
        let rows = self.database.query(&statement, &[&(Lane::Feed as i16)])?;
        rows.iter().filter_map(id_of).try_for_each(|id| self.finish(id))
    }
}

impl JobId {
    fn bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

/// Reads a row with [`COLUMNS`]. `None` if it is damaged.
fn pending(row: &Row, now: Timestamp) -> Option<Pending> {
    let due = row.get::<_, Option<SystemTime>>("due").map(Timestamp::from).filter(|due| *due > now);
    let state = match (row.get("state"), due) {
        ("built", _) => State::Staged,
        ("rejected", _) => State::Rejected,
        ("building", Some(_)) => State::Building,
        ("waiting", Some(until)) => State::Resting { until },
        _ => State::Ready,
    };
    let lane = *Lane::ALL.get(usize::try_from(row.get::<_, i16>("lane")).ok()?)?;
    let added = row.get::<_, SystemTime>("added").into();
    let Stored { job, released_at, .. } = json(row, "job")?;
    Some(Pending { id: id_of(row)?, job, added, released_at, lane, retry: json(row, "retry"), state })
}

fn id_of(row: &Row) -> Option<JobId> {
    Some(JobId(Digest::from_bytes(row.get::<_, &[u8]>("id").try_into().ok()?)))
}

fn json<T: DeserializeOwned>(row: &Row, column: &str) -> Option<T> {
    serde_json::from_slice(row.get::<_, Option<&[u8]>>(column)?).ok()
}

fn number(row: &Row, column: usize) -> usize {
    usize::try_from(row.get::<_, i64>(column)).unwrap_or_default()
}

fn release_of(job: &Pending) -> Option<Vec<u8>> {
    job.standby().map(|_| Release::of(&job.job.package).as_bytes().to_vec())
}
