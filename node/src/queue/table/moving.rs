//! Moves jobs from the files into the database, and back when the node no longer has one.

use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use quorate_durable as durable;
use quorate_postgres::{Database, DatabaseError, Settings};
use quorate_proto::Timestamp;
use quorate_proto::format::Format;
use serde::{Deserialize, Serialize};

use super::{COLUMNS, RETRY, SCHEMA, Table, Unreported, release_of};
use crate::queue::{Arrival, JOB, Jobs as _, Pending, Queue, QueueError, State, Stored, extension, read, read_json, remove};
use crate::stored;

/// The file `queue.postgres` in the data folder. It says where the jobs are, for commands that have no configuration.
const POINTER: Format = Format { name: "quorate-queue-database", version: 1 };

/// How long one round moves files.
const PART: Duration = Duration::from_millis(100);

#[derive(Serialize, Deserialize)]
struct Pointer {
    postgres: Settings,
}

impl Table {
    /// Opens the database of a queue. Only for the process that holds the data folder. If it is away, each refresh tries again.
    pub fn open(queue: Queue, settings: &Settings) -> Result<Self, QueueError> {
        let mut table = Self { unopened: Some(settings.clone()), ..Self::of(queue, Database::new(settings)?) };
        match table.begin(SystemTime::now().into()) {
            Ok(()) | Err(QueueError::Database(DatabaseError::Away { .. })) => Ok(table),
            Err(error) => Err(error),
        }
    }

    /// Makes the database the place of the jobs, unless it is that already.
    pub(super) fn begin(&mut self, now: Timestamp) -> Result<(), QueueError> {
        let Some(postgres) = self.unopened.clone() else {
            return Ok(());
        };
        self.database.create(SCHEMA)?;
        self.make_whole(now)?;
        let path = pointer_path(&self.queue);
        durable::replace(&path, &stored::encode(POINTER, &Pointer { postgres })).map_err(|source| QueueError::Io { path, source })?;
        self.unopened = None;
        Ok(())
    }

    /// The database that the node has used last, if it has one.
    pub(in crate::queue) fn in_use(queue: &Queue) -> Result<Option<Self>, QueueError> {
        let pointer = read_json::<Pointer>(POINTER, &pointer_path(queue))?;
        pointer.map(|pointer| Ok(Self::of(queue.clone(), Database::open(&pointer.postgres, SCHEMA)?))).transpose()
    }

    fn of(queue: Queue, database: Database) -> Self {
        let turns = Default::default();
        Self {
            database,
            unopened: None,
            queue,
            leases: Vec::new(),
            unreported: Unreported::default(),
            renewed: None,
            incarnation: None,
            turns,
            counted: None,
        }
    }

    /// Moves a part of the files into the database. A file becomes a copy once its row is durable.
    pub(super) fn take_in_files(&mut self, now: Timestamp) -> Result<(), QueueError> {
        let began = Instant::now();
        for path in self.queue.files()?.take_while(|_| began.elapsed() < PART) {
            let path = path?;
            let job = match extension(&path) {
                Some("job") => self.queue.job(&path, now),
                _ => Queue::rejection(&path),
            };
            if let Some(job) = job.or_else(QueueError::unless_forbidden)? {
                let has_begun = self.add(&job, now)?;
                self.keep_copy(job.id, has_begun)?;
                self.queue.finish(job.id)?;
                remove(&self.queue.path(job.id, "rejected"))?;
            }
        }
        Ok(())
    }

    /// Adds a job by the rules of [`Queue::enqueue`]. Returns false if an earlier row goes on.
    fn add(&mut self, job: &Pending, now: Timestamp) -> Result<bool, QueueError> {
        let (id, lane) = (job.id.bytes(), job.lane as i16);
        let before = self.job(job.id, now)?;
        if before.as_ref().is_some_and(|before| before.state != State::Rejected && !before.begins_anew_in(job.lane)) {
            let statement = format!("update quorate_jobs set lane = $2 where id = $1 and lane > $2 returning {COLUMNS}");
            let moved = self.database.query(&statement, &[&id, &lane])?;
            self.arrive(&moved, now);
            return Ok(false);
        }
        let job = &Pending { released_at: job.released_at.or(before.and_then(|before| before.released_at)), ..job.clone() };
        let statement = "insert into quorate_jobs values ($1, $2, $3, $4, $5, $6, $7, $8, null, $9, $10, $11) on conflict (id) do update
            set (job, lane, state, added, since, due, fence, release, retry, finding) = ($2, $3, $5, $6, $7, $8, null, $9, $10, $11)";
        let (ticket, text) =
            (job.ticket(), stored::encode(JOB, &Stored { job: job.job.clone(), lane: job.lane, released_at: job.released_at }));
        let [added, since] = [job.added, ticket.since].map(SystemTime::from);
        let due = SystemTime::from(job.retry.as_ref().map_or(now, |retry| retry.not_before));
        let retry = job.retry.as_ref().map(|retry| stored::encode(RETRY, retry));
        let (state, finding) = (job.state.name(), read(&self.queue.path(job.id, "staged"))?);
        self.database
            .execute(statement, &[&id, &text, &lane, &ticket.kind, &state, &added, &since, &due, &release_of(job), &retry, &finding])?;
        self.unreported.arrivals.extend(Arrival::of(job, now));
        // The row is read back, because the database rounds its time, and another time would count as a new turn.
        self.report(job.id, now)?;
        Ok(true)
    }

    /// Moves all jobs back into the files. After a crash it goes on from there.
    pub(in crate::queue) fn close(mut self, now: Timestamp) -> Result<(), QueueError> {
        self.make_whole(now)?;
        let mut jobs = self.all(now)?;
        tracing::info!(jobs = jobs.len(), "the configuration has no database any more: moving its jobs back into files");
        jobs.sort_by_key(|job| job.added);
        for job in jobs {
            self.queue.enqueue_released(&job.job, job.lane, job.released_at)?;
            match (job.state, job.retry) {
                (State::Rejected, Some(last)) => self.queue.give_up(job.id, last)?,
                (State::Staged, _) => self.staged(job.id, now)?.map_or(Ok(()), |finding| self.queue.stage(job.id, &finding))?,
                (_, Some(retry)) => drop(self.queue.pause(job.id, &retry)?),
                (_, None) => {}
            }
            self.finish(job.id)?;
        }
        let path = self.copies();
        std::fs::remove_dir_all(&path).map_err(|source| QueueError::Io { path, source })?;
        remove(&pointer_path(&self.queue))
    }
}

fn pointer_path(queue: &Queue) -> PathBuf {
    queue.dir.with_extension("postgres")
}
