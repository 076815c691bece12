//! Runs one watch machine: sends its requests, writes its files and waits for it.
//!
//! There is one task per registry. It makes no decisions. The machine sets the order of writes: jobs, keys, cursor.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_engine::changes::listing::{Artifact, Key};
use quorate_engine::changes::problem::{Kind, Problem};
use quorate_engine::changes::wire::Wire;
use quorate_engine::pipeline::Job;
use quorate_proto::{ArtifactId, ArtifactSlot, Purl, Timestamp};
use tokio::task::{self, JoinSet, spawn_blocking};
use tokio::time::Instant;

use super::board::Post;
use super::machine::{Detail, Effect, Event, Follow, Machine, Report, Saved};
use super::source::Source;
use super::status::explain;
use super::store::Store;
use crate::clock::Reading;
use crate::queue::{Lane, Queue};

/// Tells whether the node has already signed a result for this file.
pub type IsSigned = Arc<dyn Fn(&ArtifactId) -> bool + Send + Sync>;

/// The parts of the node that all its watches use.
#[derive(Clone)]
pub(super) struct Shared {
    pub(super) wire: Wire,
    pub(super) queue: Queue,
    pub(super) is_signed: IsSigned,
}

/// The task of one watched registry.
pub(super) struct Actor {
    source: Arc<Source>,
    wire: Wire,
    machine: Machine,
    /// `None` while another thread writes to it.
    store: Option<Store>,
    queue: Queue,
    is_signed: IsSigned,
    post: Post,
    asked: JoinSet<Answered>,
    questions: HashMap<task::Id, Effect>,
    /// The validator of each listed package's page, once its files are in the queue. A page must not count as unchanged before that.
    validators: HashMap<Purl, String>,
    arrived: HashMap<Purl, String>,
    /// The end of the machine's pause.
    wake: Option<Instant>,
    /// The clocks at the start, or after the last jump. The machine's deadlines refer to them.
    reference: Reading,
    /// The time of the event that the machine has handled last.
    handled_at: Timestamp,
}

struct Answered {
    event: Event,
    validator: Option<(Purl, String)>,
    /// Remarks about entries of the feed.
    remarks: Vec<String>,
    /// The time that the registry has stated in its answer to a poll.
    registry_time: Option<Timestamp>,
}

impl From<Event> for Answered {
    fn from(event: Event) -> Self {
        Self { event, validator: None, remarks: Vec::new(), registry_time: None }
    }
}

/// The settings on which a poll depends.
#[derive(Clone, Copy)]
struct Polling {
    follow: Follow,
    every: Duration,
}

impl Actor {
    /// `start` has the time with which the machine was created.
    pub(super) fn new(source: Source, machine: Machine, store: Store, post: Post, shared: &Shared, start: Reading) -> Self {
        Self {
            source: Arc::new(source),
            wire: shared.wire.clone(),
            machine,
            store: Some(store),
            queue: shared.queue.clone(),
            is_signed: IsSigned::clone(&shared.is_signed),
            post,
            asked: JoinSet::new(),
            questions: HashMap::new(),
            validators: HashMap::new(),
            arrived: HashMap::new(),
            wake: None,
            reference: start,
            handled_at: start.wall,
        }
    }

    /// Runs until the task is dropped.
    pub(super) async fn run(mut self) {
        self.forget_old_keys();
        self.post.show(self.machine.saved(), self.handled_at);
        let mut events = VecDeque::from([Event::Wake]);
        loop {
            while let Some(event) = events.pop_front() {
                self.read_clocks();
                for effect in self.machine.handle(event, self.handled_at) {
                    events.extend(self.perform(effect).await);
                }
            }
            events.push_back(self.next().await);
        }
    }

    fn read_clocks(&mut self) {
        let reading = Reading::now();
        if let Some(jump) = reading.jump_since(self.reference) {
            self.machine.follow_jump(jump);
            self.reference = reading;
        }
        self.handled_at = reading.wall;
    }

    /// Waits for the next answer or for the end of a pause.
    async fn next(&mut self) -> Event {
        loop {
            tokio::select! {
                Some(answer) = self.asked.join_next_with_id() => {
                    if let Some(event) = self.answered(answer) {
                        return event;
                    }
                }
                () = tokio::time::sleep_until(self.wake.unwrap_or_else(Instant::now)), if self.wake.is_some() => {
                    self.wake = None;
                    return Event::Wake;
                }
                else => return Event::Wake,
            }
        }
    }

    fn answered(&mut self, answer: Result<(task::Id, Answered), task::JoinError>) -> Option<Event> {
        match answer {
            Ok((id, answered)) => {
                self.questions.remove(&id);
                self.arrived.extend(answered.validator);
                if let Some(time) = answered.registry_time {
                    self.machine.set_registry_time(time);
                }
                for report in self.machine.note_entries(answered.remarks, now()) {
                    self.log(&report);
                }
                Some(answered.event)
            }
            Err(error) => {
                let question = self.questions.remove(&error.id())?;
                Event::failed(&question, Problem::malformed(format!("reading the answer failed: {error}")))
            }
        }
    }

    async fn perform(&mut self, effect: Effect) -> Option<Event> {
        match effect {
            Effect::Poll { .. } | Effect::Look { .. } => {
                self.post.note_request();
                self.ask(effect);
                None
            }
            Effect::Queue { package, artifacts, remember } => {
                let outcome = self.queue(artifacts, remember).await;
                if let (Some(package), Ok(())) = (&package, &outcome) {
                    self.validators.extend(self.arrived.remove_entry(package));
                }
                Some(Event::Queued { package, outcome })
            }
            Effect::Save(saved) => Some(Event::Saved(self.save(*saved).await)),
            Effect::Sleep { until } => {
                if !self.machine.has_work() {
                    self.post.note_request();
                }
                self.post.show(self.machine.saved(), self.handled_at);
                let pause = SystemTime::from(until).duration_since(self.handled_at.into()).unwrap_or_default();
                self.wake = Some(Instant::now() + pause);
                None
            }
            Effect::Report(report) => {
                self.log(&report);
                None
            }
        }
    }

    fn ask(&mut self, effect: Effect) {
        let (source, wire, question) = (Arc::clone(&self.source), self.wire.clone(), effect.clone());
        let validator = match &effect {
            Effect::Look { package, .. } => self.validators.get(package).cloned(),
            _ => None,
        };
        let polling = Polling { follow: self.machine.settings().follow, every: self.machine.settings().every };
        let handle = self.asked.spawn(async move { answer(&source, &wire, question, polling, validator).await });
        self.questions.insert(handle.id(), effect);
    }

    /// Stores the jobs first, then the keys that mark them as done. A crash in between only repeats some jobs.
    async fn queue(&mut self, artifacts: Vec<Artifact>, remember: Vec<Key>) -> Result<(), Problem> {
        if artifacts.is_empty() && remember.is_empty() {
            return Ok(());
        }
        let (queue, is_signed) = (self.queue.clone(), Arc::clone(&self.is_signed));
        let lane = |artifact: &Artifact| if self.machine.lists(artifact) { Lane::Watched } else { Lane::Feed };
        // Where the registry has no times, a new file was released a moment ago.
        let released_at = |artifact: &Artifact| artifact.published_at.or_else(|| (!self.machine.is_backlog(artifact)).then(now));
        let is_passing = |artifact: &&Artifact| lane(artifact) == Lane::Feed && artifact.published_at.is_some();
        let passing: HashSet<_> = artifacts.iter().filter(is_passing).map(Artifact::key).collect();
        let (passing, lasting): (Vec<_>, Vec<_>) = remember.into_iter().partition(|key| passing.contains(key));
        let dated = |artifact: Artifact| (lane(&artifact), Artifact { published_at: released_at(&artifact), ..artifact });
        let artifacts: Vec<_> = artifacts.into_iter().map(dated).collect();
        // The start of a generation of keys is compared with upload times.
        let time = self.machine.registry_time().unwrap_or(self.handled_at);
        self.write(move |store| {
            for (lane, artifact) in artifacts {
                enqueue(&queue, &is_signed, artifact, lane)?;
            }
            store.remember(&lasting).and_then(|()| store.remember_for_now(&passing, time)).map_err(|error| disk(&error))
        })
        .await?;
        self.forget_old_keys();
        Ok(())
    }

    fn forget_old_keys(&mut self) {
        if let Some((keys, horizon)) = self.store.as_mut().map(Store::take_forgotten) {
            self.machine.forget(&keys, horizon);
        }
    }

    async fn save(&mut self, saved: Saved) -> Result<(), Problem> {
        if self.machine.settings().follow == Follow::Feed {
            self.post.note_start(saved.began);
        }
        self.write(move |store| store.save(&saved).map_err(|error| disk(&error))).await
    }

    /// Writes on a thread for blocking work.
    async fn write(&mut self, work: impl FnOnce(&mut Store) -> Result<(), Problem> + Send + 'static) -> Result<(), Problem> {
        let lost = || Problem::new(Kind::Disk, "the watch's files were closed after an internal error");
        let mut store = self.store.take().ok_or_else(lost)?;
        let written = spawn_blocking(move || {
            let outcome = work(&mut store);
            (store, outcome)
        })
        .await;
        let (store, outcome) = written.map_err(|_| lost())?;
        self.store = Some(store);
        outcome
    }

    fn log(&self, report: &Report) {
        let name = self.source.watched().name();
        let registry = name.as_str();
        match report {
            Report::Failing(problem) => {
                tracing::warn!(registry, problem = problem.words, "watch: polling fails; trying again at growing intervals");
            }
            Report::Recovered => tracing::info!(registry, "watch: polling works again"),
            Report::Remark(words) => tracing::warn!(registry, "watch: {words}"),
            // Many registries have no feed.
            Report::WithoutFeed(problem) if matches!(problem.kind, Kind::Absent | Kind::Malformed) => {
                tracing::info!(registry, problem = problem.words, "watch: no feed was found, so listed packages are polled");
            }
            Report::WithoutFeed(problem) => {
                tracing::warn!(registry, problem = problem.words, "watch: the feed fails, so listed packages are polled");
            }
            Report::WithFeed => tracing::info!(registry, "watch: the feed announces listed packages again"),
        }
    }
}

/// Adds a file to the queue, unless the node has already signed a result for its digest.
fn enqueue(queue: &Queue, is_signed: &IsSigned, artifact: Artifact, lane: Lane) -> Result<(), Problem> {
    let digest = artifact.digest();
    let slot = ArtifactSlot { package: artifact.package, file: artifact.file };
    let job = Job { file: Some(slot.file.clone()), ..Job::of(slot.package.clone()) };
    if digest.is_some_and(|digest| is_signed(&ArtifactId { slot, digest })) {
        return Ok(());
    }
    let (id, enqueued) = queue.enqueue_released(&job, lane, artifact.published_at).map_err(|error| disk(&error))?;
    tracing::info!(package = %job.package, file = ?job.file, job = %id, ?enqueued, "watch: new file queued");
    Ok(())
}

async fn answer(source: &Source, wire: &Wire, question: Effect, polling: Polling, validator: Option<String>) -> Answered {
    match question {
        Effect::Look { round, package, detail } => {
            let (listing, validator) = match source.look(wire, &package, detail, validator).await {
                Ok(Some((listing, validator))) => (Ok(Some(listing)), validator.map(|validator| (package.clone(), validator))),
                Ok(None) => (Ok(None), None),
                Err(problem) => (Err(problem), None),
            };
            // Only brief requests are conditional, and they are only for listed packages.
            let validator = validator.filter(|_| detail == Detail::Brief);
            Answered { validator, ..Event::Looked { round, package, listing }.into() }
        }
        Effect::Poll { since } => {
            let wire = wire.for_one_server();
            match source.read(polling.follow, polling.every, &wire, since.as_ref()).await {
                Ok(reading) => {
                    let event = Event::Polled(Ok(Box::new(reading.page)));
                    Answered { remarks: reading.remarks, registry_time: wire.server_time(), ..event.into() }
                }
                Err(problem) => Event::Polled(Err(problem)).into(),
            }
        }
        _ => Event::Wake.into(),
    }
}

fn disk(error: &dyn std::error::Error) -> Problem {
    Problem::new(Kind::Disk, explain(error))
}

pub(super) fn now() -> Timestamp {
    Timestamp::from(SystemTime::now())
}
