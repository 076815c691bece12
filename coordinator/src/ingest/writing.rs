//! The writer's thread: groups requests into batches, makes them durable, answers, and publishes them.
//!
//! Decides when a batch ends and when it is published. After a failed write it recovers the store once, and stops the process if
//! that fails too.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant, SystemTime};

use quorate_gossip::Accepted;
use quorate_proto::Digest;
use quorate_traces::Span;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::allowance::Allowances;
use super::request::{PolicyChange, Request, Round};
use super::under_way::UnderWay;
use crate::ingest::untallied::Untallied;
use crate::ingest::views::Views;
use crate::metrics::Metrics;
use crate::store::batch::{Batch, Effects};
use crate::store::rows::SlotKey;
use crate::store::writer::Durable;
use crate::store::{AdmittedComparison, BlobRefused, StoreError, Writer};

/// Largest number of items in a batch. A batch waits for the disk three times whatever its size, so large ones are cheaper.
const BATCH_ITEMS_MAX: usize = 4_000;

/// Shortest and longest time that a batch waits for items that are still being verified.
///
/// It waits twice as long as the previous batch took to write. Under load this gives few large batches, which leave more time for
/// verifying. It does not wait if no items are being verified.
const GROUP_MIN: Duration = Duration::from_millis(5);
const GROUP_MAX: Duration = Duration::from_millis(50);

/// Longest delay between acknowledging and publishing a batch, and largest number of batches that wait in memory.
///
/// Under load several batches are published together. Each publication writes partial tiles and a checkpoint that the next one
/// replaces, and creating and removing files is the slowest part for a file system.
const PUBLISH_WITHIN: Duration = Duration::from_millis(250);
const PUBLISH_BATCHES: usize = 4;

/// Time without requests after which published files are synced and stage files removed.
const SETTLE_AFTER: Duration = Duration::from_millis(500);

/// The parts of the coordinator that the writer informs after each batch.
pub struct Watchers {
    /// The queue of the tally.
    pub untallied: Arc<Untallied>,
    /// The cache of rendered verdicts, and their stream.
    pub views: Arc<Views>,
    /// The policy that verdicts are made under.
    pub policy: Digest,
}

pub(super) struct Actor {
    pub(super) writer: Writer,
    pub(super) watchers: Watchers,
    /// The policy that is put in force before anything else is written.
    pub(super) policy: Option<Vec<u8>>,
    pub(super) policy_changes: mpsc::Receiver<PolicyChange>,
    metrics: Metrics,
    pub(super) runtime: Handle,
    under_way: Arc<AtomicUsize>,
    /// Time that the next batch waits for items.
    group_for: Duration,
    unpublished: Unpublished,
    allowances: Allowances,
}

/// Batches that are durable and acknowledged, but not published yet.
#[derive(Default)]
struct Unpublished {
    batches: Vec<Durable>,
    since: Option<Instant>,
}

pub(super) enum Next {
    Request(Request),
    Quiet,
    Closed,
}

impl Actor {
    pub(super) fn new(
        writer: Writer,
        watchers: Watchers,
        metrics: Metrics,
        runtime: Handle,
        under_way: Arc<AtomicUsize>,
        policy_changes: mpsc::Receiver<PolicyChange>,
    ) -> Self {
        Self {
            writer,
            watchers,
            policy: None,
            policy_changes,
            metrics,
            runtime,
            under_way,
            group_for: GROUP_MIN,
            unpublished: Unpublished::default(),
            allowances: Allowances::default(),
        }
    }

    /// Writes what is requested, once `start` says so. If its sender is dropped instead, nothing is ever written.
    pub(super) fn run(
        mut self,
        mut queue: mpsc::Receiver<Request>,
        start: oneshot::Receiver<()>,
        policy: Option<Vec<u8>>,
    ) -> Result<(), StoreError> {
        self.policy = policy;
        if !self.begin(&mut queue, start)? {
            return Ok(());
        }
        loop {
            let changed = self.take_policy_change().map(|_change| self.log_changed_policy());
            if let Some(Err(error)) = changed
                && !self.take_up_again(&error.chain(), &mut queue)?
            {
                return Ok(());
            }
            let done = match self.next(&mut queue, self.unpublished.left().unwrap_or(SETTLE_AFTER)) {
                Next::Closed => {
                    self.publish()?;
                    return self.writer.settle();
                }
                Next::Quiet if self.unpublished.left().is_some() => self.publish(),
                Next::Quiet => self.writer.settle_aside(),
                Next::Request(first) => {
                    let mut batch = self.gather(first, &mut queue);
                    // The tally repeats a dropped round under the policy in force.
                    batch.retain(|request| !request.is_round_of_other_policy(self.watchers.policy));
                    let items: usize = batch.iter().map(weight).sum();
                    self.metrics.batch_items.observe(f64::from(u32::try_from(items).unwrap_or(u32::MAX)));
                    let began = Instant::now();
                    let written = self.write(batch, items);
                    self.group_for = (began.elapsed() * 2).clamp(GROUP_MIN, GROUP_MAX);
                    written
                }
            };
            if let Err(error) = done
                && !self.take_up_again(&error.chain(), &mut queue)?
            {
                return Ok(());
            }
        }
    }

    pub(super) fn next(&self, queue: &mut mpsc::Receiver<Request>, wait: Duration) -> Next {
        match self.runtime.block_on(async { timeout(wait, queue.recv()).await }) {
            Ok(Some(request)) => Next::Request(request),
            Ok(None) => Next::Closed,
            Err(_) => Next::Quiet,
        }
    }

    pub(super) fn gather(&self, first: Request, queue: &mut mpsc::Receiver<Request>) -> Vec<Request> {
        let until = Instant::now() + self.group_for;
        let mut items = weight(&first);
        let mut batch = vec![first];
        while items < BATCH_ITEMS_MAX {
            let next = match queue.try_recv() {
                Ok(request) => Next::Request(request),
                Err(_) if self.under_way.load(Ordering::Relaxed) <= items => break,
                Err(_) => self.next(queue, until.saturating_duration_since(Instant::now())),
            };
            let Next::Request(request) = next else { break };
            items += weight(&request);
            batch.push(request);
        }
        batch
    }

    /// Writes one batch: decides on each item, commits, acknowledges, and publishes now or with a later batch.
    ///
    /// The commit is one atomic step before all acknowledgements. After an error either no item was acknowledged, or all were and
    /// are durable.
    fn write(&mut self, requests: Vec<Request>, weight: usize) -> Result<(), StoreError> {
        let began = Instant::now();
        let mut items = Vec::new();
        let mut done = Vec::new();
        let mut blobs = Vec::new();
        let mut drills = Vec::new();
        let mut declarations = Vec::new();
        let index = self.writer.store().prepared(|index| rehearse(self.writer.batch_on(index), &requests))?;
        let mut batch = self.writer.batch_on(&index);
        for request in requests {
            match request {
                Request::Items(admitted, under_way, answer) => {
                    let outcomes = admitted.into_iter().map(|item| batch.offer(item)).collect::<Result<Vec<_>, _>>()?;
                    items.push((outcomes, under_way, answer));
                }
                Request::Comparisons(admitted, under_way, answer) => {
                    items.push((offer_comparisons(&mut batch, admitted, &mut self.allowances)?, under_way, answer));
                }
                Request::Tallied { round: Round { verdicts, marks, is_recounting, .. }, tallied, done: answer } => {
                    self.metrics.verdicts.inc_by(verdicts.len() as u64);
                    verdicts.into_iter().try_for_each(|verdict| batch.verdict(verdict))?;
                    for changes in marks {
                        batch.marks(changes);
                    }
                    // The row names no policy until the recount has ended, so that a restart repeats it.
                    batch.tallied(tallied, if is_recounting { Digest::of(b"") } else { self.watchers.policy });
                    done.push(((), answer));
                }
                Request::Blobs(files, answer) => blobs.push((files, answer)),
                Request::Drill(envelope, answer) => drills.push((batch.drill(envelope)?, answer)),
                Request::Declaration(envelope, answer) => declarations.push((batch.declaration(envelope)?, answer)),
            }
        }
        if batch.is_empty() {
            // Without a swap, nothing else would tell a sequencer that another one has gone on with the log.
            if !items.is_empty() {
                self.writer.confirm()?;
            }
            answer_all(items);
        } else {
            let parts = batch.into_parts();
            let durable = self.writer.commit(parts)?;
            self.metrics.commit_seconds.observe(began.elapsed().as_secs_f64());
            // Read before the answers are sent: until then the batch's own items are counted as submitted too.
            let more_to_come = self.under_way.load(Ordering::Relaxed) > weight;
            answer_all(items);
            if self.unpublished.batches.is_empty() {
                // Must come before the new size is published. A tally at that size could otherwise claim to cover these results.
                self.watchers.untallied.hold(durable.start());
            }
            self.unpublished.add(durable);
            let is_awaited = !done.is_empty() || !drills.is_empty() || !declarations.is_empty();
            if !more_to_come || is_awaited || self.writer.puts_files_at_commit() || self.unpublished.is_due() {
                self.publish()?;
            }
        }
        // Sent after publication: the next round compares its verdicts with the published ones.
        send_all(done);
        send_all(drills);
        send_all(declarations);
        if !blobs.is_empty() {
            // Files are stored only if a published result names them, and it may be in this batch.
            self.publish()?;
        }
        blobs.into_iter().try_for_each(|(files, answer)| self.keep(&files, answer))
    }

    /// Publishes all durable batches.
    pub(super) fn publish(&mut self) -> Result<(), StoreError> {
        let Unpublished { batches, since } = std::mem::take(&mut self.unpublished);
        if batches.is_empty() {
            return Ok(());
        }
        let effects = self.writer.publish(batches)?;
        if quorate_traces::is_on() {
            trace(&effects, since.map_or(Duration::ZERO, |since| since.elapsed()));
        }
        self.tell(effects)
    }

    fn keep(&mut self, files: &[Vec<u8>], answer: oneshot::Sender<Vec<Option<Digest>>>) -> Result<(), StoreError> {
        let outcomes = self.writer.keep_blobs(files)?;
        let taken = outcomes.into_iter().map(|outcome| match outcome {
            Ok(digest) => {
                self.metrics.blobs.inc();
                Some(digest)
            }
            Err(refused) => {
                refuse_blob(&self.metrics, &refused);
                None
            }
        });
        // Fails only if the caller has gone away.
        let _ = answer.send(taken.collect());
        self.writer.settle_if_due()
    }

    /// Informs the tally, the cache and the watchers about published batches.
    fn tell(&self, effects: Vec<Effects>) -> Result<(), StoreError> {
        let mut touched = BTreeMap::new();
        for effects in effects {
            for node in &effects.caught {
                tracing::warn!(%node, "a node has signed two histories: its votes no longer count");
            }
            // Its operator loses its votes everywhere, so all slots with its results are tallied again.
            let exposed = self.writer.slots_beside(&effects.exposed)?;
            for (slot, leaf) in effects.dirty.into_iter().chain(exposed) {
                touched.entry(slot).or_insert(leaf);
            }
            let artifacts = effects.statements.iter().map(|(_, statement)| statement.artifact().digest);
            self.watchers.views.forget(artifacts.chain(effects.verdicts.iter().map(|(artifact, ..)| artifact.digest)));
            self.watchers.views.announce(self.writer.store(), effects.verdicts.iter().map(|(_, _, row)| row.leaf));
            effects.verdicts.iter().for_each(|(_, before, verdict)| self.metrics.published(before.as_ref(), verdict));
            self.metrics.departed(effects.departure_alerts);
            for (_, entry) in &effects.commitments {
                let commitment = entry.commitment();
                self.watchers.untallied.later(SlotKey::of(&commitment.slot()), commitment.promise.reveal_by);
            }
        }
        self.watchers.untallied.release(touched);
        Ok(())
    }

    /// Recovers the store after a failed write. The files on disk decide what is in the log. This contradicts no client, because
    /// only durable items were acknowledged. Returns false if the process stops meanwhile.
    fn take_up_again(&mut self, cause: &str, queue: &mut mpsc::Receiver<Request>) -> Result<bool, StoreError> {
        tracing::error!(cause, "writing a batch failed; recovering the store");
        // These batches are on disk, and the recovery publishes them.
        self.unpublished = Unpublished::default();
        self.metrics.recoveries.inc();
        self.begin_again(cause, queue)
    }
}

/// Hands the tally everything that is due now or later. Returns the number of slots that are due now.
pub(crate) fn resume_tally(writer: &Writer, untallied: &Untallied, policy: Digest) -> Result<usize, StoreError> {
    let store = writer.store();
    let (from, is_current) = store.tallied(policy)?;
    if !is_current {
        untallied.begin_recount();
    }
    let open = writer.untallied_from(from)?;
    let due = open.len();
    untallied.release(open);
    for (slot, until) in [store.open_commitments()?, store.grace_times()?, store.vouched_slots()?].concat() {
        untallied.later(slot, until);
    }
    Ok(due)
}

/// Adds comparisons to a batch, as far as their operators' allowances permit.
fn offer_comparisons(
    batch: &mut Batch<'_>,
    items: Vec<AdmittedComparison>,
    allowances: &mut Allowances,
) -> Result<Vec<Accepted>, StoreError> {
    let now = Instant::now();
    let mut exhausted = None;
    let mut has_room = |item: &AdmittedComparison| {
        let operator = item.comparison.operator();
        // The certificate counts too, because an operator can make the log take a new one with each comparison.
        let is_allowed = allowances.spend(operator, item.envelope.len() + item.certificate.bytes().len(), now);
        if !is_allowed {
            exhausted = Some(operator);
        }
        is_allowed
    };
    let outcomes = items.into_iter().map(|item| batch.offer_comparison(item, &mut has_room)).collect();
    if let Some(operator) = exhausted {
        tracing::warn!(%operator, "an operator has used up its daily allowance of comparisons: its nodes must submit them again later");
    }
    outcomes
}

fn send_all<T>(answers: Vec<(T, oneshot::Sender<T>)>) {
    for (value, answer) in answers {
        // Fails only if the caller has gone away.
        let _ = answer.send(value);
    }
}

/// Plays requests through, so that the index learns which rows they read. The real batch reports what fails.
fn rehearse(mut batch: Batch<'_>, requests: &[Request]) {
    for request in requests {
        match request {
            Request::Items(items, ..) => items.iter().for_each(|item| drop(batch.offer(item.clone()))),
            Request::Comparisons(items, ..) => items.iter().for_each(|item| drop(batch.offer_comparison(item.clone(), |_| true))),
            Request::Tallied { round, .. } => round.verdicts.iter().for_each(|verdict| drop(batch.verdict(verdict.clone()))),
            Request::Blobs(..) | Request::Drill(..) | Request::Declaration(..) => {}
        }
    }
}

impl Unpublished {
    fn add(&mut self, durable: Durable) {
        self.batches.push(durable);
        self.since.get_or_insert_with(Instant::now);
    }

    /// Time until the oldest batch must be published. `None` if no batch waits.
    fn left(&self) -> Option<Duration> {
        self.since.map(|since| PUBLISH_WITHIN.saturating_sub(since.elapsed()))
    }

    fn is_due(&self) -> bool {
        self.batches.len() >= PUBLISH_BATCHES || self.left().is_some_and(|left| left.is_zero())
    }
}

/// Adds new results to the traces of their artifacts. `took` is the time since they were durable.
fn trace(effects: &[Effects], took: Duration) {
    let end = SystemTime::now();
    for (leaf, result) in effects.iter().flat_map(|effects| &effects.statements) {
        let artifact = result.artifact();
        let span = Span::new("received", end - took, end).with("quorate.package", &artifact.slot.package);
        span.with("quorate.operator", &result.operator()).with("quorate.log_index", leaf).send(artifact.digest.as_bytes());
    }
}

fn weight(request: &Request) -> usize {
    match request {
        Request::Items(items, ..) => items.len(),
        Request::Comparisons(items, ..) => items.len(),
        Request::Tallied { round, .. } => round.verdicts.len(),
        Request::Blobs(blobs, _) => blobs.len(),
        Request::Drill(..) | Request::Declaration(..) => 1,
    }
}

pub(super) fn answer_all(items: Vec<(Vec<Accepted>, UnderWay, oneshot::Sender<Vec<Accepted>>)>) {
    for (outcomes, _under_way, answer) in items {
        // Fails only if the caller has gone away. It submits again, and gets `Duplicate`.
        let _ = answer.send(outcomes);
    }
}

pub(super) fn refuse_blob(metrics: &Metrics, refused: &BlobRefused) {
    metrics.reject(refused.name());
    tracing::debug!(%refused, "evidence refused");
}
