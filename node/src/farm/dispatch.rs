//! Decides who builds which job, and how often. A machine without I/O: the caller brings the time.

mod comparisons;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use comparisons::FirstComparison;
use quorate_engine::finding::Finding;
use quorate_engine::pipeline::ComparisonDetails;
use quorate_engine::pipeline::Job;
use quorate_proto::Purl;
use serde::{Deserialize, Serialize};

use super::opinions::{Record, Ruling, Stance, UNCONFIRMED, belongs, rule};
use super::stage::{Stage, accuses_unbuilt};
use super::{Delivery, Remembered, Task};
use crate::queue::{Failure, JobId};

/// Most jobs that wait for a builder. With more, no new one is claimed.
const OPEN_MAX: usize = 256;

/// Builds of one job that may end without a finding, before it is postponed. Its build may be what kills the workers.
const LOST_MAX: usize = 5;

/// Longest reason of a failure, in characters.
const REASON_MAX: usize = 2_000;

/// Who builds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Builder {
    /// The signing node. It needs no second opinion.
    Own,
    Worker(String),
}

/// A job that is put out.
#[derive(Debug)]
pub(super) struct Offer {
    pub(super) id: JobId,
    pub(super) task: Task,
    pub(super) stage: Stage,
    /// Whether it is examined again even without an accusation.
    pub(super) is_checked: bool,
}

/// A job that needs no further builder.
#[derive(Debug)]
pub(crate) struct Settled {
    pub(crate) id: JobId,
    pub(crate) job: Job,
    pub(crate) builder: Option<Builder>,
    /// Whether an account has left the job undecided. Then only its comparison is signed, and the job waits for its build.
    pub(crate) is_undecided: bool,
    /// Its `remembered` is empty unless the node may believe it.
    pub(crate) delivery: Delivery,
}

/// What a worker does.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Activity {
    /// Whether it was heard within the time of a lease.
    pub connected: bool,
    /// Its leases.
    pub building: usize,
    /// Its findings since the node has started.
    pub findings: u64,
    /// Those that others have outvoted, or that did not belong to their job.
    pub alone: u64,
}

/// The state of the workers, and what they have done since the node has started.
#[derive(Clone, Debug, Default)]
pub struct Figures {
    /// By name.
    pub workers: BTreeMap<String, Activity>,
    /// Leases that ran out.
    pub leases_lost: u64,
    /// Jobs that were to be built again, by [`Self::CHECKS`].
    pub checks: BTreeMap<&'static str, u64>,
}

impl Figures {
    /// How a check can end.
    pub const CHECKS: [&str; 4] = ["agreed", "outvoted", "unrepeatable", "unconfirmed"];
}

#[derive(Debug)]
pub(super) struct Dispatch {
    lease_for: Duration,
    builds_itself: bool,
    last_fence: u64,
    /// Jobs that wait for a builder, in the order in which they came.
    open: Vec<Case>,
    leases: BTreeMap<u64, Lease>,
    workers: BTreeMap<String, Worker>,
    settled: Vec<Settled>,
    /// Workers that are shut out, each with the reason.
    banned: BTreeMap<String, String>,
    figures: Figures,
}

#[derive(Debug)]
struct Case {
    id: JobId,
    task: Arc<Task>,
    /// The least that its next builder has to do.
    stage: Stage,
    /// Whether it is built again even without an accusation.
    is_checked: bool,
    opinions: Vec<Opinion>,
    /// A worker's source comparison that waits for a second builder.
    first_comparison: Option<FirstComparison>,
    /// Builders that have failed at it.
    failed: BTreeSet<Builder>,
    lost: usize,
    /// When a builder that may take it was there last.
    hopeful_at: Instant,
}

#[derive(Debug)]
struct Opinion {
    builder: Builder,
    finding: Finding,
    remembered: Remembered,
    comparison: Option<ComparisonDetails>,
}

#[derive(Debug)]
struct Lease {
    case: Case,
    builder: Builder,
    stage: Stage,
    renewed_at: Instant,
}

#[derive(Debug)]
struct Worker {
    heard_at: Instant,
    record: Record,
    activity: Activity,
}

impl Case {
    fn is_for(&self, builder: &Builder) -> bool {
        let has_file = *builder == Builder::Own || self.task.job().artifact_path.is_none();
        let has_compared = self.first_comparison.as_ref().is_some_and(|first| first.builder == *builder);
        has_file && !has_compared && !self.failed.contains(builder) && self.opinions.iter().all(|opinion| opinion.builder != *builder)
    }

    /// Whether it fits a place for accounts or for builds. A build can confirm an account too.
    fn fits(&self, stage: Stage) -> bool {
        self.stage == stage || (stage == Stage::Build && !self.opinions.is_empty())
    }

    /// The only opinion, if its finding may be signed without a second build.
    fn sufficient_opinion(&self) -> Option<&Opinion> {
        let [only] = &self.opinions[..] else { return None };
        let needs_check = self.is_checked || Stance::of(&only.finding) == Stance::Accuses;
        (only.builder == Builder::Own || !needs_check).then_some(only)
    }

    /// Whether the node may remember the release that this opinion names. Later builds trust it, so a single worker may only
    /// update a release in a repository that the node knows. Where there are several builds, two must name the same release.
    fn may_remember(&self, opinion: &Opinion) -> bool {
        match &self.opinions[..] {
            [_] => !opinion.remembered.is_news(&self.task.remembered()),
            all => all.iter().any(|other| other.builder != opinion.builder && other.remembered.agrees_with(&opinion.remembered)),
        }
    }
}

impl Dispatch {
    pub(super) fn new(lease_for: Duration, builds_itself: bool, last_fence: u64) -> Self {
        let (open, settled, figures) = (Vec::new(), Vec::new(), Figures::default());
        let (leases, workers, banned) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        Self { lease_for, builds_itself, last_fence, open, leases, workers, settled, banned, figures }
    }

    /// Whether so many waiting workers need one more job.
    pub(super) fn wants_job(&self, stage: Stage, waiting: usize) -> bool {
        let untried = self.open.iter().filter(|case| case.stage == stage && case.opinions.is_empty() && case.failed.is_empty());
        self.open.len() < OPEN_MAX && untried.count() < waiting
    }

    pub(super) fn offer(&mut self, Offer { id, task, stage, is_checked }: Offer, now: Instant) {
        let task = Arc::new(task);
        self.open.push(Case {
            id,
            task,
            stage,
            is_checked,
            opinions: Vec::new(),
            first_comparison: None,
            failed: BTreeSet::new(),
            lost: 0,
            hopeful_at: now,
        });
    }

    /// Gives a job to a builder. Second builds come first, because an alert may wait for them.
    pub(super) fn lease(&mut self, builder: &Builder, stage: Stage, now: Instant) -> Option<(u64, JobId, Arc<Task>)> {
        if !self.hear(builder, now) {
            return None;
        }
        let fitting = self.open.iter().enumerate().filter(|(_, case)| case.is_for(builder) && case.fits(stage));
        let (at, _) = fitting.min_by_key(|(_, case)| case.opinions.is_empty())?;
        let case = self.open.remove(at);
        self.last_fence += 1;
        let leased = (self.last_fence, case.id, Arc::clone(&case.task));
        self.leases.insert(self.last_fence, Lease { case, builder: builder.clone(), stage, renewed_at: now });
        Some(leased)
    }

    /// Returns whether the builder still has the lease.
    pub(super) fn renew(&mut self, builder: &Builder, fence: u64, now: Instant) -> bool {
        self.hear(builder, now);
        self.leases.get_mut(&fence).filter(|lease| lease.builder == *builder).map(|lease| lease.renewed_at = now).is_some()
    }

    /// Returns the task of a lease that the builder still has.
    pub(super) fn leased_task(&self, builder: &Builder, fence: u64) -> Option<Arc<Task>> {
        self.leases.get(&fence).filter(|lease| lease.builder == *builder).map(|lease| Arc::clone(&lease.case.task))
    }

    /// Ends a lease. Returns whether the builder still had it.
    pub(super) fn hand_in(&mut self, builder: &Builder, fence: u64, delivery: Option<Delivery>, now: Instant) -> bool {
        let Some(Lease { case, stage, .. }) = self.renew(builder, fence, now).then(|| self.leases.remove(&fence)).flatten() else {
            return false;
        };
        let mut case = Case { hopeful_at: now, ..case };
        match delivery {
            None => self.open.push(case),
            Some(delivery) if stage == Stage::Account && delivery.outcome.as_ref().is_ok_and(Finding::lacks_build) => {
                if case.opinions.is_empty() {
                    self.take_comparison(case, builder, delivery, now);
                } else {
                    self.open.push(Case { stage: Stage::Build, ..case });
                }
            }
            Some(Delivery { outcome: Ok(finding), remembered, comparison })
                if *builder == Builder::Own || belongs(&finding, case.task.job()) =>
            {
                if let Some(worker) = self.worker(builder) {
                    worker.activity.findings += 1;
                }
                if case.opinions.is_empty() && accuses_unbuilt(&finding) {
                    case.stage = Stage::Account;
                }
                case.opinions.push(Opinion { builder: builder.clone(), finding, remembered, comparison });
                self.judge(case, now);
            }
            Some(Delivery { outcome: Err(failure), .. }) if case.opinions.is_empty() => {
                let failure = match builder {
                    Builder::Own => failure,
                    Builder::Worker(name) => of_worker(name, &failure),
                };
                self.end(&case, Delivery::of(Err(failure)));
            }
            Some(Delivery { outcome, .. }) => {
                let package = case.task.job().package.clone();
                case.failed.insert(builder.clone());
                self.lose(case);
                if outcome.is_ok() {
                    self.dispute(builder, Some(&package));
                }
            }
        }
        true
    }

    /// Ends one of the node's own leases and forgets its job, unless other builders have already worked on it.
    pub(super) fn withdraw(&mut self, fence: u64) -> bool {
        let is_alone = self.leases.get(&fence).is_some_and(|lease| lease.builder == Builder::Own && lease.case.opinions.is_empty());
        is_alone && self.leases.remove(&fence).is_some()
    }

    fn judge(&mut self, case: Case, now: Instant) {
        if let Some(only) = case.sufficient_opinion() {
            // A new repository is worth a second build. Without another builder the finding is signed, and nothing is remembered.
            let is_awaited = !case.may_remember(only) && self.connected(now).iter().any(|builder| case.is_for(builder));
            return if is_awaited { self.open.push(case) } else { self.sign(case, 0) };
        }
        let findings: Vec<_> = case.opinions.iter().map(|opinion| &opinion.finding).collect();
        let (check, sign, alone) = match rule(&findings) {
            Ruling::Again => return self.open.push(case),
            Ruling::Agreed => ("agreed", 0, None),
            Ruling::Outvoted { sign, alone } => ("outvoted", sign, Some(alone)),
            Ruling::Unrepeatable { sign } => ("unrepeatable", sign, None),
        };
        *self.figures.checks.entry(check).or_default() += 1;
        for (at, opinion) in case.opinions.iter().enumerate().filter(|_| alone.is_some()) {
            self.dispute(&opinion.builder, Some(&case.task.job().package).filter(|_| alone == Some(at)));
        }
        self.sign(case, sign);
    }

    /// Records a disagreement, and shuts the worker out if that was one too many.
    fn dispute(&mut self, builder: &Builder, alone_on: Option<&Purl>) {
        let (Builder::Worker(name), Some(worker)) = (builder, self.worker(builder)) else { return };
        if let Some(package) = alone_on {
            tracing::warn!(worker = name, %package, "a worker is alone with its finding, which is not signed");
            worker.activity.alone += 1;
        }
        if let Some(reason) = worker.record.add(alone_on) {
            self.banned.insert(name.clone(), reason);
            self.dismiss(name);
        }
    }

    /// Forgets a worker. Its leases end, and what it has handed in counts no longer.
    fn dismiss(&mut self, name: &str) {
        let builder = Builder::Worker(name.to_owned());
        self.workers.remove(name);
        self.open.extend(self.leases.extract_if(.., |_, lease| lease.builder == builder).map(|(_, lease)| lease.case));
        for case in self.open.iter_mut().chain(self.leases.values_mut().map(|lease| &mut lease.case)) {
            case.is_checked |= case.opinions.iter().any(|opinion| opinion.builder == builder);
            case.opinions.retain(|opinion| opinion.builder != builder);
        }
    }

    /// Takes over the list of workers: those that are not admitted are dismissed. Returns those that it still has to shut out.
    pub(super) fn admit(&mut self, is_admitted: impl Fn(&str) -> bool) -> Vec<(String, String)> {
        let gone: Vec<_> = self.workers.keys().filter(|name| !is_admitted(name)).cloned().collect();
        for name in gone {
            self.dismiss(&name);
        }
        self.banned.retain(|name, _| is_admitted(name));
        self.banned.clone().into_iter().collect()
    }

    /// Ends leases that ran out, and jobs for which no builder comes.
    pub(super) fn tick(&mut self, now: Instant) {
        let is_over = |lease: &Lease| lease.builder != Builder::Own && now.duration_since(lease.renewed_at) > self.lease_for;
        for (_, Lease { case, builder, .. }) in self.leases.extract_if(.., |_, lease| is_over(lease)).collect::<Vec<_>>() {
            tracing::warn!(%builder, package = %case.task.job().package, "a worker has fallen silent: its job goes to another one");
            self.figures.leases_lost += 1;
            self.lose(Case { hopeful_at: now, ..case });
        }
        let builders = self.connected(now);
        for case in self.open.iter_mut().filter(|case| builders.iter().any(|builder| case.is_for(builder))) {
            case.hopeful_at = now;
        }
        for case in self.open.extract_if(.., |case| now.duration_since(case.hopeful_at) > self.lease_for).collect::<Vec<_>>() {
            self.give_up(case, "no other builder is connected");
        }
    }

    /// The builders that were heard within the time of a lease, and the node if it builds.
    fn connected(&self, now: Instant) -> Vec<Builder> {
        let workers = self.workers.iter().filter(|(_, worker)| now.duration_since(worker.heard_at) <= self.lease_for);
        workers.map(|(name, _)| Builder::Worker(name.clone())).chain(self.builds_itself.then_some(Builder::Own)).collect()
    }

    fn lose(&mut self, case: Case) {
        if case.lost + 1 < LOST_MAX {
            self.open.push(Case { lost: case.lost + 1, ..case });
        } else {
            self.give_up(case, "several builds of it have ended without a finding");
        }
    }

    /// Settles a job that gets no further build.
    fn give_up(&mut self, case: Case, why: &str) {
        if case.sufficient_opinion().is_some() {
            return self.sign(case, 0);
        }
        let own = case.opinions.iter().position(|opinion| opinion.builder == Builder::Own);
        let is_alike = matches!(&case.opinions[..], [first, second] if Stance::of(&first.finding) == Stance::of(&second.finding));
        if let Some(sign) = own.or(is_alike.then_some(0)) {
            *self.figures.checks.entry("unrepeatable").or_default() += 1;
            return self.sign(case, sign);
        }
        let found = case.opinions.iter().map(|opinion| format!("{} found `{}`", opinion.builder, opinion.finding.outcome.class()));
        let reason = match found.collect::<Vec<_>>().join(", ") {
            found if found.is_empty() && case.task.job().artifact_path.is_some() => {
                "its file is on the node, which builds nothing".to_owned()
            }
            found if found.is_empty() => why.to_owned(),
            found => {
                *self.figures.checks.entry("unconfirmed").or_default() += 1;
                format!("{UNCONFIRMED}: {found}, and {why}; add a worker, or let the node build")
            }
        };
        self.end(&case, Delivery::of(Err(Failure::Temporary(reason))));
    }

    fn sign(&mut self, mut case: Case, at: usize) {
        let may_remember = case.may_remember(&case.opinions[at]);
        let Opinion { builder, finding, remembered, comparison } = case.opinions.swap_remove(at);
        let delivery =
            Delivery { outcome: Ok(finding), remembered: if may_remember { remembered } else { Remembered::default() }, comparison };
        self.settled.push(Settled { id: case.id, job: case.task.job().clone(), builder: Some(builder), is_undecided: false, delivery });
    }

    /// Settles a job without a rebuild attestation to sign.
    fn end(&mut self, case: &Case, delivery: Delivery) {
        let is_undecided = delivery.outcome.is_ok() || (case.stage == Stage::Account && case.opinions.is_empty());
        let job = case.task.job().clone();
        self.settled.push(Settled { id: case.id, job, builder: None, is_undecided, delivery });
    }

    pub(super) fn take_settled(&mut self) -> Vec<Settled> {
        std::mem::take(&mut self.settled)
    }

    /// Notes that a builder is there. Returns false if it is shut out.
    fn hear(&mut self, builder: &Builder, now: Instant) -> bool {
        let Builder::Worker(name) = builder else { return true };
        if self.banned.contains_key(name) {
            return false;
        }
        let new = || Worker { heard_at: now, record: Record::default(), activity: Activity::default() };
        self.workers.entry(name.clone()).or_insert_with(new).heard_at = now;
        true
    }

    fn worker(&mut self, builder: &Builder) -> Option<&mut Worker> {
        let Builder::Worker(name) = builder else { return None };
        self.workers.get_mut(name)
    }

    pub(super) fn figures(&self, now: Instant) -> Figures {
        let activity = |worker: &Worker| Activity { connected: now.duration_since(worker.heard_at) <= self.lease_for, ..worker.activity };
        let mut workers: BTreeMap<_, _> = self.workers.iter().map(|(name, worker)| (name.clone(), activity(worker))).collect();
        for lease in self.leases.values() {
            if let Builder::Worker(name) = &lease.builder {
                workers.entry(name.clone()).or_default().building += 1;
            }
        }
        Figures { workers, ..self.figures.clone() }
    }
}

impl std::fmt::Display for Builder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Own => f.write_str("the node"),
            Self::Worker(name) => write!(f, "worker {name}"),
        }
    }
}

/// The failure that a worker reports. Its word alone gives up no job.
fn of_worker(name: &str, failure: &Failure) -> Failure {
    let reason = format!("worker {name}: {}", failure.reason().chars().take(REASON_MAX).collect::<String>());
    match failure {
        Failure::Temporary(_) => Failure::Temporary(reason),
        Failure::Denied(_) | Failure::Final(_) => Failure::Denied(reason),
    }
}

#[cfg(test)]
mod tests;
