//! Collects the state of the running watches, for the node's health, its log and the stored [`Summary`].

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use quorate_proto::{Purl, Timestamp};

use super::machine::Saved;
use super::pulse::{Failure, Pulse};
use super::settings::Kind;
use super::source::Plan;
use super::store::Watched;
use super::summary::{Followed, Summary};

/// Most packages that one warning or status names.
const NAMED_MAX: usize = 20;

/// Whether one watch sees its registry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Health {
    /// The type of its packages.
    pub kind: Kind,
    /// The registry's address, without a password, and the suite of a Debian archive. Empty while it is not found.
    pub address: String,
    /// Why releases are missed now.
    pub failing: Option<String>,
    /// How long its polls have failed, also before a restart.
    pub failed_for: Duration,
    /// The number of listed packages that the registry lacks. An archive's count at its first suite.
    pub missing: usize,
}

/// The state of all watches. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct Board(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    data_dir: PathBuf,
    summary: Summary,
    /// How long a watch may go without a request.
    patience: Duration,
    /// Stands for each watch that has not reported anything yet.
    start: Pulse,
    pulses: BTreeMap<Watched, Pulse>,
    /// The watches of GitHub Actions, by repository.
    repositories: BTreeMap<Purl, Pulse>,
    missing: BTreeMap<Watched, BTreeSet<Purl>>,
    /// The packages that each registry lacks, in the order of the summary.
    lacking: Vec<BTreeSet<Purl>>,
}

/// The place of one registry on the board.
#[derive(Clone, Debug)]
pub(super) struct Row {
    board: Board,
    number: usize,
}

/// The place of one watch on the board.
#[derive(Debug)]
pub(super) struct Post {
    row: Row,
    watched: Watched,
}

impl Board {
    pub(super) fn new(data_dir: &Path, summary: Summary, patience: Duration) -> Self {
        let lacking = vec![BTreeSet::new(); summary.registries.len()];
        let state = State {
            data_dir: data_dir.to_owned(),
            summary,
            patience,
            start: Pulse::start(),
            pulses: BTreeMap::new(),
            repositories: BTreeMap::new(),
            missing: BTreeMap::new(),
            lacking,
        };
        state.store();
        Self(Arc::new(Mutex::new(state)))
    }

    /// The place of the summary's registry with this number.
    pub(super) fn row(&self, number: usize) -> Row {
        Row { board: self.clone(), number }
    }

    /// The registries in which the network's list does not count.
    pub(super) fn private(&self) -> BTreeSet<Kind> {
        self.state().summary.private.clone()
    }

    pub(super) fn health(&self) -> Vec<Health> {
        let state = self.state();
        let mut all = Vec::new();
        for (registry, lacking) in state.summary.registries.iter().zip(&state.lacking) {
            let mut missing = lacking.len();
            let mut add = |address: String, failure: Option<Failure>| {
                let failed_for = failure.as_ref().map_or(Duration::ZERO, Failure::lasted);
                let failing = failure.map(|failure| failure.reason);
                all.push(Health { kind: registry.kind, address, failing, failed_for, missing: std::mem::take(&mut missing) });
            };
            if registry.watches.is_none() {
                let lost = registry.error.clone().map(|error| Failure::new(error, Duration::ZERO));
                add(String::new(), lost.or_else(|| state.check(&state.start)));
            }
            for watched in registry.watches() {
                add(watched.place(), state.check(state.pulses.get(watched).unwrap_or(&state.start)));
            }
        }
        all
    }

    /// Records that the watch of an action's repository has started or has polled, with its failure if it has one.
    pub(super) fn show_repository(&self, repository: &Purl, failure: Option<Failure>) {
        self.state().repositories.insert(repository.clone(), Pulse { failure, ..Pulse::start() });
    }

    /// The repositories of actions whose watch fails or has stalled.
    pub(super) fn failing_repositories(&self) -> Vec<(Purl, Failure)> {
        let state = self.state();
        state.repositories.iter().filter_map(|(repository, pulse)| Some((repository.clone(), state.check(pulse)?))).collect()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn check(&self, pulse: &Pulse) -> Option<Failure> {
        pulse.check(self.patience, Instant::now())
    }

    fn pulse(&mut self, watched: &Watched) -> &mut Pulse {
        self.pulses.entry(watched.clone()).or_insert_with(Pulse::start)
    }

    fn store(&self) {
        if let Err(error) = self.summary.write(&self.data_dir) {
            tracing::warn!(%error, "watch: cannot store what is followed, so `watch status` is out of date");
        }
    }
}

impl Row {
    /// Records why the registry's address is not found.
    pub(super) fn lost(&self, error: String) {
        self.change(|summary| summary.registries[self.number].error = Some(error));
    }

    /// Records that the network's list does not count in this registry.
    pub(super) fn private(&self, kind: Kind) {
        self.change(|summary| summary.private.extend([kind]));
    }

    /// Records the watches that follow a plan.
    pub(super) fn found(&self, plan: &Plan, watches: Vec<Watched>) {
        self.change(|summary| summary.registries[self.number] = Followed { watches: Some(watches), ..Followed::of(plan) });
    }

    pub(super) fn post(&self, watched: Watched) -> Post {
        Post { row: self.clone(), watched }
    }

    fn change(&self, change: impl FnOnce(&mut Summary)) {
        let mut state = self.board.state();
        change(&mut state.summary);
        state.store();
    }
}

impl Post {
    /// Records that the watch does not run.
    pub(super) fn fail(&self, reason: String) {
        self.row.board.state().pulse(&self.watched).failure = Some(Failure::new(reason, Duration::ZERO));
    }

    /// Records that the watch makes a request.
    pub(super) fn note_request(&self) {
        self.row.board.state().pulse(&self.watched).requested_at = Instant::now();
    }

    /// Records that the registry is followed whole since `began` at the latest. Otherwise the next start would drop the cursor of a
    /// watch whose start the registry's clock has moved back.
    pub(super) fn note_start(&self, began: Timestamp) {
        let mut state = self.row.board.state();
        let kind = state.summary.registries[self.row.number].kind;
        if let Some(since) = state.summary.whole_since.get_mut(&kind).filter(|since| **since > began) {
            *since = began;
            state.store();
        }
    }

    /// Records the state of a running watch, and warns of listed packages that the registry is newly seen to lack.
    pub(super) fn show(&self, saved: &Saved, now: Timestamp) {
        let mut state = self.row.board.state();
        let seconds = saved.failing_since.and_then(|since| u64::try_from(now.unix_seconds() - since.unix_seconds()).ok());
        let lasted = Duration::from_secs(seconds.unwrap_or(0));
        state.pulse(&self.watched).failure = saved.problem.as_ref().map(|problem| Failure::new(problem.words.clone(), lasted));
        if state.missing.get(&self.watched) == Some(&saved.missing) {
            return;
        }
        state.missing.insert(self.watched.clone(), saved.missing.clone());
        let lacking = state.summary.registries[self.row.number].lacking(|watched| state.missing.get(watched));
        let new = &lacking - &state.lacking[self.row.number];
        if !new.is_empty() {
            tracing::warn!(registry = self.watched.address, "watch: {}", lack(&new));
        }
        state.lacking[self.row.number] = lacking;
    }
}

/// Names listed packages that a registry lacks.
pub(super) fn lack(packages: &BTreeSet<Purl>) -> String {
    let named: Vec<_> = packages.iter().take(NAMED_MAX).map(Purl::to_string).collect();
    let more = if packages.len() > NAMED_MAX { format!(" and {} more", packages.len() - NAMED_MAX) } else { String::new() };
    format!("the registry lacks {}{more}: check the spelling in the watch list", named.join(", "))
}
