//! The queue as the running node sees it: which job is next, and which result waits to be signed.
//!
//! The files have everything; this is only the order, in some hundred bytes for each job. A queue may hold a million jobs, so no
//! round reads all of it: what waits since before the start is read in parts, while builds go on already, and new files are noticed.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_engine::finding::Finding;
use quorate_engine::pipeline::{Job, KINDS};
use quorate_proto::Timestamp;
use quorate_tally::crew::{Release, Standby};

use super::changes::{Change, Unreported};
use super::line::Line;
use super::news::News;
use super::{
    Arrival, Claim, Completed, Failure, Files, JobId, Jobs, Lane, Pending, Queue, QueueError, Retry, Sourceless, State, extension, remove,
};

/// How long one round reads old files. Signals and new results wait for as long.
const PART: Duration = Duration::from_millis(100);

/// How often the folder is read again if new files cannot be noticed.
const AGAIN_EVERY: Duration = Duration::from_mins(1);

/// The jobs of a running node, with the time when each was added.
#[derive(Debug)]
pub struct Backlog {
    queue: Queue,
    news: Option<News>,
    /// What is left to read of the folder.
    unread: Option<Files>,
    opened: Instant,
    line: Line,
    unreported: Unreported,
    /// Jobs that failed, await their source or stand by, by the end of their pause.
    resting: BTreeMap<(Timestamp, JobId), Timestamp>,
    /// The resting jobs that await their source or stand by, with the end of their pause. They are never overdue.
    idle: HashMap<JobId, Timestamp>,
    /// The jobs that stand by, for each release.
    standby: HashMap<Release, Vec<JobId>>,
    building: HashMap<JobId, Timestamp>,
    built: HashMap<JobId, Timestamp>,
    rejected: HashSet<JobId>,
    /// The rejected jobs from change feeds, by the time when each was added.
    rejected_from_feeds: BTreeSet<(Timestamp, JobId)>,
}

/// How many jobs there are.
#[derive(Clone, Debug, Default)]
pub struct Counts {
    /// Jobs by [`State::name`].
    pub states: [(&'static str, usize); State::NAMES.len()],
    /// Ready jobs by [`Lane::name`] and the type of their package.
    pub ready: Vec<([&'static str; 2], usize)>,
    /// When the oldest job was added. For a job that failed and could be built again: since when.
    pub oldest: Option<Timestamp>,
}

impl Backlog {
    /// Only for the process that holds the data folder. Reads a small folder whole.
    pub fn open(queue: Queue, now: Timestamp) -> Result<Self, QueueError> {
        let news = News::of(&queue.dir).inspect_err(|error| {
            tracing::warn!(%error, "new jobs are noticed after a minute, and not at once: raise the limit `fs.inotify.max_user_instances`");
        });
        let mut backlog = Self {
            news: news.ok(),
            unread: Some(queue.files()?),
            queue,
            opened: Instant::now(),
            line: Line::default(),
            unreported: Unreported::default(),
            resting: BTreeMap::new(),
            idle: HashMap::new(),
            standby: HashMap::new(),
            building: HashMap::new(),
            built: HashMap::new(),
            rejected: HashSet::new(),
            rejected_from_feeds: BTreeSet::new(),
        };
        backlog.read_on(now)?;
        Ok(backlog)
    }

    /// Takes in new jobs, those whose pause has ended, and a part of those from before the start.
    pub fn refresh(&mut self, now: Timestamp) -> Result<(), QueueError> {
        while let Some(first) = self.resting.first_entry().filter(|first| first.key().0 <= now) {
            let ((_, id), _) = first.remove_entry();
            self.place(&self.queue.path(id, "job"), now)?;
        }
        match self.news.as_mut().map(News::read) {
            Some(Ok(files)) => files.iter().try_for_each(|path| self.place(path, now))?,
            None if self.unread.is_some() || self.opened.elapsed() < AGAIN_EVERY => {}
            Some(Err(_)) | None => (self.unread, self.opened) = (Some(self.queue.files()?), Instant::now()),
        }
        self.read_on(now)
    }

    fn read_on(&mut self, now: Timestamp) -> Result<(), QueueError> {
        let begin = Instant::now();
        while begin.elapsed() < PART
            && let Some(files) = &mut self.unread
        {
            match files.next() {
                Some(path) => self.read(&path?, now)?,
                None => self.unread = None,
            }
        }
        Ok(())
    }

    /// Reads a file of the folder. What a killed node left of a job that is done, or has begun anew, is removed.
    fn read(&mut self, path: &Path, now: Timestamp) -> Result<(), QueueError> {
        let has_job = || path.with_extension("job").exists();
        match extension(path) {
            Some("job") => self.place(path, now)?,
            Some("staged" | "retry") if !has_job() => remove(path)?,
            Some("rejected") if has_job() => remove(path)?,
            Some("rejected") => Queue::rejection(path)?.into_iter().for_each(|job| self.note_rejected(&job)),
            _ => {}
        }
        Ok(())
    }

    /// Finds the place of a job. It may be there already, or may have moved up.
    fn place(&mut self, path: &Path, now: Timestamp) -> Result<(), QueueError> {
        let job = self.queue.job(path, now).or_else(QueueError::unless_forbidden)?;
        let Some(job) = job.filter(|job| !self.building.contains_key(&job.id)) else { return Ok(()) };
        let (id, added, ticket) = (job.id, job.added, job.ticket());
        if self.rejected.remove(&id) {
            remove(&self.queue.path(id, "rejected"))?;
        }
        if let Some(until) = self.idle.remove(&id) {
            self.resting.remove(&(until, id));
        }
        if job.standby().is_some() {
            let jobs = self.standby.entry(Release::of(&job.job.package)).or_default();
            jobs.extend((!jobs.contains(&id)).then_some(id));
        }
        self.unreported.note(id, Some(&job));
        match job.state {
            State::Resting { until } => {
                self.resting.insert((until, id), added);
                self.idle.extend((job.awaits_source() || job.standby().is_some()).then_some((id, until)));
            }
            State::Staged => drop(self.built.insert(id, added)),
            State::Ready | State::Building | State::Rejected => {
                if self.line.put(ticket) {
                    self.unreported.arrivals.extend(Arrival::of(&job, now));
                }
            }
        }
        Ok(())
    }

    /// Claims the next job for a build.
    pub fn claim_next(&mut self, now: Timestamp) -> Result<Option<(Claim, Job)>, QueueError> {
        Ok(self.next(now)?.map(|(claim, pending)| (claim, pending.job)))
    }

    fn next(&mut self, now: Timestamp) -> Result<Option<(Claim, Pending)>, QueueError> {
        while let Some(ticket) = self.line.take() {
            let (id, path) = (ticket.id, self.queue.path(ticket.id, "job"));
            // A job that moved up may be in the line twice for a moment.
            if self.building.contains_key(&id) || self.built.contains_key(&id) {
                continue;
            }
            match self.queue.claim(id)? {
                Some(claim) => {
                    let job = self.queue.job(&path, now)?;
                    if let Some(job) = job.filter(|job| job.retry.as_ref().is_none_or(|retry| retry.not_before <= now)) {
                        self.building.insert(id, job.added);
                        self.unlist(Release::of(&job.job.package), id);
                        return Ok(Some((claim, job)));
                    }
                }
                // Another process looks at the file at this moment.
                None if path.exists() => {
                    self.line.put(ticket);
                    return Ok(None);
                }
                None => {}
            }
        }
        Ok(None)
    }

    fn unlist(&mut self, release: Release, id: JobId) {
        if let Entry::Occupied(mut jobs) = self.standby.entry(release) {
            jobs.get_mut().retain(|other| *other != id);
            if jobs.get().is_empty() {
                jobs.remove();
            }
        }
    }

    /// Reads a job that is claimed.
    pub fn claimed(&self, claim: &Claim, now: Timestamp) -> Result<Option<Pending>, QueueError> {
        self.queue.job(&self.queue.path(claim.id, "job"), now)
    }

    /// Leaves a claimed job to other operators for some time.
    pub fn stand_by(&mut self, claim: Claim, standby: Standby, until: Timestamp, now: Timestamp) -> Result<(), QueueError> {
        let id = claim.id;
        self.queue.pause(id, &Retry::standing_by(standby, until))?;
        drop(claim);
        self.leave(id);
        self.place(&self.queue.path(id, "job"), now)
    }

    /// The releases for which jobs stand by.
    pub fn standing_by(&self) -> impl ExactSizeIterator<Item = Release> {
        self.standby.keys().copied()
    }

    /// Ends the pause of the jobs that stand by for a release. They get back their first place in the line.
    pub fn call(&mut self, release: Release, now: Timestamp) -> Result<(), QueueError> {
        for id in self.standby.remove(&release).unwrap_or_default() {
            remove(&self.queue.path(id, "retry"))?;
            self.place(&self.queue.path(id, "job"), now)?;
        }
        Ok(())
    }

    /// The jobs whose result waits to be signed, with the time when each was added, the oldest first.
    pub fn built(&self) -> Vec<(Timestamp, JobId)> {
        let mut built: Vec<_> = self.built.iter().map(|(id, added)| (*added, *id)).collect();
        built.sort_unstable();
        built
    }

    /// Stores the outcome of a build durably. From here on the job is signed, and not built again.
    pub async fn stage(&mut self, id: JobId, finding: Finding) -> Result<(), QueueError> {
        let queue = self.queue.clone();
        // An outcome may be large, and the disk slow.
        tokio::task::spawn_blocking(move || queue.stage(id, &finding)).await.expect("storing an outcome does not panic")?;
        self.built.extend(self.building.remove_entry(&id));
        Ok(())
    }

    /// Returns the outcome of a job. If it is damaged, the job is built again.
    pub fn staged(&mut self, id: JobId, now: Timestamp) -> Result<Option<Finding>, QueueError> {
        let finding = self.queue.staged(id)?;
        if finding.is_none() {
            self.built.remove(&id);
            self.place(&self.queue.path(id, "job"), now)?;
        }
        Ok(finding)
    }

    /// See [`Queue::postpone`].
    pub fn postpone(&mut self, id: JobId, reason: String, now: Timestamp) -> Result<Timestamp, QueueError> {
        let until = self.queue.postpone(id, reason, now)?;
        self.rest(id, until, now);
        Ok(until)
    }

    /// See [`Queue::deny`].
    pub fn deny(&mut self, id: JobId, reason: String, now: Timestamp) -> Result<Option<Timestamp>, QueueError> {
        self.fail(id, &Failure::Denied(reason), now)
    }

    fn fail(&mut self, id: JobId, failure: &Failure, now: Timestamp) -> Result<Option<Timestamp>, QueueError> {
        let job = self.queue.job(&self.queue.path(id, "job"), now)?;
        let until = self.queue.fail(id, failure, now)?;
        match (until, job) {
            (Some(until), job) => {
                self.rest(id, until, now);
                let retry = self.queue.failures(id)?;
                self.unreported.note(id, job.map(|job| Pending { retry, state: State::Resting { until }, ..job }).as_ref());
            }
            (None, Some(job)) => self.give_up(&job),
            (None, None) => self.finish(id)?,
        }
        Ok(until)
    }

    /// See [`Queue::reject`].
    pub fn reject(&mut self, id: JobId, reason: String, now: Timestamp) -> Result<(), QueueError> {
        self.fail(id, &Failure::Final(reason), now).map(drop)
    }

    /// See [`Queue::finish`].
    pub fn finish(&mut self, id: JobId) -> Result<(), QueueError> {
        if self.leave(id).is_none()
            && let Some(waiting) = self.queue.job(&self.queue.path(id, "job"), Timestamp::from_unix_seconds(0))?
        {
            self.unplace(&waiting);
        }
        self.unreported.note(id, None);
        self.queue.finish(id)
    }

    /// Keeps a signed job for another search for its source, or finishes it if none is due any more.
    pub fn revisit(&mut self, id: JobId, finding: &Sourceless, now: Timestamp) -> Result<(), QueueError> {
        let path = self.queue.path(id, "job");
        let Some((retry, job)) = self.queue.job(&path, now)?.and_then(|job| Some((finding.retry(&job)?, job))) else {
            return self.finish(id);
        };
        self.line.remove(job.ticket());
        self.queue.pause(id, &retry)?;
        // After a crash here, the staged finding is no news to the feed, and leads to this function again.
        remove(&self.queue.path(id, "staged"))?;
        self.leave(id);
        self.place(&path, now)
    }

    fn rest(&mut self, id: JobId, until: Timestamp, now: Timestamp) {
        let added = self.leave(id).unwrap_or(now);
        self.resting.insert((until, id), added);
    }

    fn give_up(&mut self, job: &Pending) {
        self.unplace(job);
        self.unreported.note(job.id, None);
        self.note_rejected(job);
    }

    /// Takes a job out of every list, whether it was being built or was waiting.
    fn unplace(&mut self, job: &Pending) {
        self.leave(job.id);
        self.line.remove(job.ticket());
        self.resting.remove(&(job.turn(), job.id));
        self.idle.remove(&job.id);
        self.unlist(Release::of(&job.job.package), job.id);
    }

    fn note_rejected(&mut self, job: &Pending) {
        self.rejected.insert(job.id);
        self.rejected_from_feeds.extend((job.lane == Lane::Feed).then_some((job.added, job.id)));
    }

    fn leave(&mut self, id: JobId) -> Option<Timestamp> {
        self.building.remove(&id).or(self.built.remove(&id))
    }

    /// Counts the jobs. Takes some milliseconds for each hundred thousand that wait after a failure.
    pub fn counts(&self) -> Counts {
        let places = Lane::ALL.into_iter().flat_map(|lane| KINDS.iter().map(move |kind| (lane, *kind)));
        let ready: Vec<_> = places.map(|(lane, kind)| ([lane.name(), kind], self.line.count(lane, kind))).collect();
        let waiting = ready.iter().map(|(_, count)| count).sum();
        let numbers = [waiting, self.building.len(), self.built.len(), self.resting.len(), self.rejected.len()];
        let mut number = numbers.into_iter();
        let states = State::NAMES.map(|state| (state, number.next().unwrap_or_default()));
        let failed = self.resting.iter().filter(|((_, id), _)| !self.idle.contains_key(id)).map(|(_, added)| added);
        let others = self.building.values().chain(self.built.values()).chain(failed).copied();
        Counts { states, ready, oldest: others.chain(self.line.oldest()).min() }
    }
}

impl Jobs for Backlog {
    fn move_pauses(&mut self, seconds: i64, now: Timestamp) -> Result<(), QueueError> {
        self.queue.move_pauses(crate::clock::Jump { seconds, now })?;
        for (until, id) in self.resting.keys().copied().collect::<Vec<_>>() {
            self.resting.remove(&(until, id));
            self.place(&self.queue.path(id, "job"), now)?;
        }
        Ok(())
    }

    fn refresh(&mut self, now: Timestamp) -> Result<(), QueueError> {
        Self::refresh(self, now)
    }

    fn claim(&mut self, now: Timestamp) -> Result<Option<(Claim, Pending)>, QueueError> {
        self.next(now)
    }

    fn arrivals(&mut self) -> Vec<Arrival> {
        std::mem::take(&mut self.unreported).arrivals
    }

    fn claim_early(&mut self, id: JobId, now: Timestamp) -> Result<Option<(Claim, Pending)>, QueueError> {
        let job = self.queue.job(&self.queue.path(id, "job"), now)?;
        let is_ready = job.as_ref().is_some_and(|job| job.state == State::Ready) && !self.building.contains_key(&id);
        let claim = if is_ready { self.queue.claim(id)? } else { None };
        let (claim, job) = match (claim, job) {
            (Some(claim), Some(job)) => (claim, job),
            (_, job) => {
                // Another process may be looking at the file at this moment, or the clock was set back into the job's pause.
                self.unreported.arrivals.extend(job.as_ref().filter(|_| is_ready).and_then(|job| Arrival::of(job, now)));
                self.unreported.note(id, job.as_ref());
                return self.place(&self.queue.path(id, "job"), now).map(|()| None);
            }
        };
        self.line.remove(job.ticket());
        self.building.insert(id, job.added);
        self.unlist(Release::of(&job.job.package), id);
        Ok(Some((claim, job)))
    }

    fn give_back(&mut self, claim: &Claim, now: Timestamp) -> Result<(), QueueError> {
        if self.building.remove(&claim.id).is_some() {
            let job = self.claimed(claim, now)?;
            self.unreported.note(claim.id, job.as_ref());
            if let Some(job) = job {
                self.line.put(job.ticket());
            }
        }
        Ok(())
    }

    fn complete(&mut self, claim: &Claim, outcome: Result<&Finding, &Failure>, now: Timestamp) -> Result<Completed, QueueError> {
        if !self.building.contains_key(&claim.id) {
            return Ok(Completed::TooLate);
        }
        match outcome {
            Ok(finding) => {
                self.queue.stage(claim.id, finding)?;
                self.built.extend(self.building.remove_entry(&claim.id));
                Ok(Completed::Staged)
            }
            Err(failure) => Ok(self.fail(claim.id, failure, now)?.map_or(Completed::Rejected, Completed::Postponed)),
        }
    }

    fn stand_by(&mut self, claim: Claim, standby: Standby, until: Timestamp, now: Timestamp) -> Result<(), QueueError> {
        Self::stand_by(self, claim, standby, until, now)
    }

    fn call(&mut self, releases: Option<&[Release]>, now: Timestamp) -> Result<usize, QueueError> {
        let waiting = self.standby.len();
        let releases = releases.map_or_else(|| self.standing_by().take(super::jobs::CALLED_MAX).collect(), <[Release]>::to_vec);
        releases.into_iter().try_for_each(|release| Self::call(self, release, now))?;
        Ok(waiting.saturating_sub(self.standby.len()))
    }

    fn built(&mut self) -> Result<Vec<(Timestamp, JobId)>, QueueError> {
        Ok(Self::built(self))
    }

    fn staged(&mut self, id: JobId, now: Timestamp) -> Result<Option<Finding>, QueueError> {
        Self::staged(self, id, now)
    }

    fn reject(&mut self, id: JobId, reason: String, now: Timestamp) -> Result<(), QueueError> {
        Self::reject(self, id, reason, now)
    }

    fn finish(&mut self, id: JobId) -> Result<(), QueueError> {
        Self::finish(self, id)
    }

    fn revisit(&mut self, id: JobId, finding: &Sourceless, now: Timestamp) -> Result<(), QueueError> {
        Self::revisit(self, id, finding, now)
    }

    fn counts(&mut self) -> Result<Counts, QueueError> {
        Ok(Self::counts(self))
    }

    fn changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.unreported).changes
    }

    fn forget_rejected_from_feeds(&mut self, count_max: usize) -> Result<(), QueueError> {
        while self.rejected_from_feeds.len() > count_max
            && let Some((_, id)) = self.rejected_from_feeds.pop_first()
        {
            if self.rejected.remove(&id) {
                remove(&self.queue.path(id, "rejected"))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
