//! Reports the state of all watches: what they follow, position, last poll and problems. Reads their files, so the node need not run.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io;
use std::path::Path;
use std::time::Duration;

use quorate_engine::changes::problem::{self, Problem};
use quorate_engine::doctor::{Finding, Weight};
use quorate_proto::{Purl, Timestamp};
use quorate_registries::maven::FOLLOW_WARNING;
use quorate_report::text::{count, plain};
use serde_json::{Value, json};

use super::actions::RepositoryState;
use super::actor::now;
use super::board::lack;
use super::pulse::stored_stall;
use super::settings::{Kind, refusal};
use super::store::{self, StateFile, StoreError, Watched};
use super::summary::{Followed, Summary};
use crate::migrate;

/// The version of the JSON format.
const SCHEMA: &str = "quorate-watch-status/v1";

/// The state of all watches in a data folder.
#[derive(Debug)]
pub struct Status {
    watches: Vec<Result<StateFile, StoreError>>,
    repositories: Vec<RepositoryState>,
    /// An earlier release stored none.
    summary: Option<Summary>,
}

impl Status {
    /// Reads the files of all watches.
    pub fn read(data_dir: &Path) -> io::Result<Self> {
        migrate::check(data_dir).map_err(io::Error::other)?;
        let mut status = Self {
            watches: store::read_all(data_dir)?,
            repositories: RepositoryState::read_all(data_dir)?,
            summary: Summary::read(data_dir),
        };
        status.note_stalls(now());
        Ok(status)
    }

    /// Gives a problem to each watch that should be running, but whose last poll is several intervals ago.
    fn note_stalls(&mut self, now: Timestamp) {
        let Some(summary) = &mut self.summary else { return };
        let Some(patience) = summary.patience_seconds.map(Duration::from_secs) else { return };
        let stall = |polled_at: Option<Timestamp>| stored_stall(polled_at?, patience, now);
        for file in self.watches.iter_mut().flatten().filter(|file| summary.registry_of(&file.watched).is_some()) {
            let stalled = stall(file.state.polled_at).map(|words| Problem::new(problem::Kind::Passing, words));
            file.state.problem = file.state.problem.take().or(stalled);
        }
        // A watch has no file until its first poll has ended.
        let has_file = |watched: &Watched| self.watches.iter().any(|file| file.as_ref().map_or(true, |file| file.watched == *watched));
        for registry in summary.registries.iter_mut().filter(|registry| !registry.watches().iter().all(has_file)) {
            registry.error = registry.error.take().or(stall(summary.started_at));
        }
        for state in &mut self.repositories {
            state.problem = state.problem.take().or(stall(state.polled_at));
        }
    }

    /// Whether every registry was found, and the last poll of every watch succeeded and is recent.
    pub fn is_well(&self) -> bool {
        self.repositories.iter().all(|state| state.problem.is_none())
            && self.lost().next().is_none()
            && self.watches.iter().all(|watch| watch.as_ref().is_ok_and(|file| self.is_ok(file)))
    }

    /// Writes the state as text.
    pub fn render_human(&self) -> String {
        let mut text = String::new();
        // Writing to a string cannot fail.
        for watch in &self.watches {
            let _ = match watch {
                Ok(file) if self.is_stopped(file) => writeln!(text, "stopped  {}", file.watched.name()),
                Ok(file) => describe(&mut text, file, &self.scope(file)),
                Err(error) => writeln!(text, "failing  {}", explain(error)),
            };
        }
        for (kind, error) in self.lost() {
            let _ = writeln!(text, "failing  {kind}: {error}");
        }
        for state in &self.repositories {
            let _ = describe_repository(&mut text, state);
        }
        if text.is_empty() {
            text.push_str("nothing is watched yet\n");
        }
        for note in self.notes() {
            let _ = writeln!(text, "note     {note}");
        }
        text
    }

    /// Writes the state as JSON.
    pub fn render_json(&self) -> String {
        let stored = self.watches.iter().map(|watch| match watch {
            Ok(file) => self.view(file),
            Err(error) => json!({ "ok": false, "damaged": error.path(), "error": explain(error) }),
        });
        let stored = stored.chain(self.repositories.iter().map(repository_view));
        let watches: Vec<_> = stored.chain(self.lost().map(|(kind, error)| json!({ "kind": kind, "ok": false, "error": error }))).collect();
        let refused: Vec<_> = self.summary.iter().flat_map(|summary| &summary.refused).collect();
        let private: Vec<_> = self.summary.iter().flat_map(|summary| &summary.private).collect();
        json!({ "schema": SCHEMA, "ok": self.is_well(), "watches": watches, "notAllowed": refused, "private": private }).to_string()
    }

    /// One finding per watch for `doctor`.
    pub fn findings(&self) -> Vec<Finding> {
        let stored = self.watches.iter().filter_map(|watch| match watch {
            Ok(file) if self.is_stopped(file) => None,
            Ok(file) => {
                let (name, lacking) = (file.watched.name(), Some(self.lacking(file)).filter(|lacking| !lacking.is_empty()));
                let problem = file.state.problem.as_ref().map(|problem| problem.words.clone()).or_else(|| lacking.as_ref().map(lack));
                Some(problem.map_or_else(|| Ok(name.clone()), |problem| Err(format!("{name}: {problem}"))))
            }
            Err(error) => Some(Err(explain(error))),
        });
        let stored = stored.chain(self.repositories.iter().map(|state| match &state.problem {
            Some(problem) => Err(format!("{}: {problem}", state.repository)),
            None => Ok(state.repository.to_string()),
        }));
        let finding =
            |found| Finding { need: "watch", weight: Weight::Optional, found, install: None, why: "finds new releases automatically" };
        stored.chain(self.lost().map(|(kind, error)| Err(format!("{kind}: {error}")))).map(finding).collect()
    }

    fn view(&self, file: &StateFile) -> Value {
        let (watched, state, registry) = (&file.watched, &file.state, self.registry_of(file));
        json!({
            "kind": watched.kind, "address": watched.address, "suite": watched.suite,
            "ok": self.is_ok(file), "cursor": state.position, "began": state.began,
            "polledAt": state.polled_at, "succeededAt": state.succeeded_at, "failures": state.failures,
            "problem": state.problem, "queued": state.queued, "owed": state.owed.len(), "remarks": state.remarks,
            "stopped": self.is_stopped(file), "whole": registry.map(|registry| registry.is_whole),
            "listed": registry.map(|registry| registry.listed), "missing": self.lacking(file), "feedProblem": state.feed_problem,
            "feed": state.feed_address, "heardAt": state.heard_at,
        })
    }

    /// Lines about the packages that a watch follows.
    fn scope(&self, file: &StateFile) -> Vec<String> {
        let Some(registry) = self.registry_of(file) else { return Vec::new() };
        let whole = if registry.is_whole { "the whole registry, and " } else { "" };
        let polled = file.state.feed_problem.as_ref().filter(|problem| !registry.is_whole && file.state.problem.as_ref() != Some(*problem));
        let lines = [
            Some(format!("follows {whole}{}", count(registry.listed, "listed package"))),
            (registry.is_whole && registry.kind == Kind::Maven).then(|| format!("warning: {FOLLOW_WARNING}")),
            file.state
                .feed_address
                .as_ref()
                .zip(file.state.heard_at)
                .map(|(feed, at)| format!("feed {feed}, with news until {}", at.to_minute())),
            polled.map(|problem| format!("they are polled, without a feed: {}", problem.words)),
            Some(self.lacking(file)).filter(|lacking| !lacking.is_empty()).as_ref().map(lack),
        ];
        lines.into_iter().flatten().collect()
    }

    /// Lines about the wishes of the network that are not followed.
    fn notes(&self) -> Vec<String> {
        let Some(summary) = &self.summary else { return Vec::new() };
        let private = summary.private.iter().copied().map(super::unfollowed::in_private_registry);
        Some(&summary.refused).filter(|refused| !refused.is_empty()).map(refusal).into_iter().chain(private).collect()
    }

    /// The kinds of the registries whose address is not found, each with the reason.
    fn lost(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let registries = self.summary.iter().flat_map(|summary| &summary.registries);
        registries.filter_map(|registry| Some((registry.kind.as_str(), registry.error.as_deref()?)))
    }

    fn registry_of(&self, file: &StateFile) -> Option<&Followed> {
        self.summary.as_ref()?.registry_of(&file.watched)
    }

    /// Whether the files are those of a watch that the node no longer runs.
    fn is_stopped(&self, file: &StateFile) -> bool {
        self.summary.is_some() && self.registry_of(file).is_none()
    }

    fn is_ok(&self, file: &StateFile) -> bool {
        file.state.problem.is_none() || self.is_stopped(file)
    }

    fn lacking(&self, file: &StateFile) -> BTreeSet<Purl> {
        let missing =
            |watched: &Watched| self.watches.iter().flatten().find(|file| file.watched == *watched).map(|file| &file.state.missing);
        self.registry_of(file).map_or_default(|registry| registry.lacking(missing))
    }
}

/// An error and its cause in one line.
pub(super) fn explain(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

fn repository_view(state: &RepositoryState) -> Value {
    json!({
        "kind": state.repository.package_type(), "address": state.repository, "ok": state.problem.is_none(),
        "polledAt": state.polled_at, "succeededAt": state.succeeded_at, "failures": state.failures,
        "error": state.problem, "movedTags": state.moved,
    })
}

fn describe_repository(text: &mut String, state: &RepositoryState) -> std::fmt::Result {
    writeln!(text, "{}  {}", if state.problem.is_none() { "ok     " } else { "failing" }, state.repository)?;
    writeln!(text, "         last poll {}, last without a problem {}", time(state.polled_at), time(state.succeeded_at))?;
    if let Some(problem) = &state.problem {
        writeln!(text, "         {} failures: {problem}", state.failures)?;
    }
    if !state.moved.is_empty() {
        writeln!(text, "         moved tags: {}", plain(&state.moved.join(", ")))?;
    }
    Ok(())
}

fn time(at: Option<Timestamp>) -> String {
    at.map_or_else(|| "never".to_owned(), Timestamp::to_minute)
}

fn describe(text: &mut String, file: &StateFile, scope: &[String]) -> std::fmt::Result {
    let state = &file.state;
    let word = if state.problem.is_none() { "ok     " } else { "failing" };
    writeln!(text, "{word}  {}", file.watched.name())?;
    for line in scope {
        writeln!(text, "         {line}")?;
    }
    let (queued, postponed) = (count(usize::try_from(state.queued).unwrap_or(usize::MAX), "file"), count(state.owed.len(), "package"));
    writeln!(text, "         since {}: {queued} queued, {postponed} postponed", state.began.to_minute())?;
    if let Some(position) = &state.position {
        writeln!(text, "         position in the feed: {:.40}", position.token)?;
    }
    writeln!(text, "         last poll {}, last without a problem {}", time(state.polled_at), time(state.succeeded_at))?;
    if let Some(problem) = &state.problem {
        let hold = problem.not_before.map_or_else(String::new, |at| format!("; not before {}", at.to_next_minute()));
        writeln!(text, "         {} failures: {}{hold}", state.failures, problem.words)?;
    }
    for remark in &state.remarks {
        writeln!(text, "         {}: {}", remark.at.to_minute(), remark.words)?;
    }
    Ok(())
}
