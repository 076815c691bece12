//! Asks the inspector where each reference leads, and keeps the answers.

use std::collections::{BTreeMap, BTreeSet};

use quorate_inspect::Inspector;
use quorate_inspect::inspector::action::Resolution;
use quorate_lockfile::Entry;
use quorate_lockfile::actions::ActionUse;
use quorate_proto::action::{ActionRef, CommitId, VersionTag};
use quorate_report::{ActionReport, Outcome, Row, RowState};

use super::Resolver;
use super::findings::{Problem, Reference};
use crate::concurrent::Runner;
use crate::failure::{Failure, out_of_time, prepare_retry};
use crate::network::Network;
use crate::network::moves::moving_tag;
use crate::progress::Progress;

/// What decides the answer about a `uses:` key.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Question {
    reference: ActionRef,
    /// The version that the comment names.
    comment: Option<String>,
}

struct Answer {
    resolution: Resolution,
    /// The tag that leads to the commit, if a quorum of the network's operators has seen it at another commit first.
    moved_in_network: Option<String>,
    /// Whether this machine or the network knows where the tags pointed earlier.
    can_see_moves: bool,
}

/// The answers about all references of a project.
#[derive(Default)]
pub(crate) struct References(BTreeMap<Question, Result<Answer, Failure>>);

impl Question {
    fn of(action: &ActionUse) -> Option<Self> {
        Some(Self { reference: action.reference()?.clone(), comment: action.comment().map(str::to_owned) })
    }

    async fn ask(&self, inspector: &Inspector) -> anyhow::Result<Answer> {
        let resolution = inspector.resolve_action(&self.reference, self.comment.as_deref()).await?;
        if !resolution.is_reachable {
            // A mirror that is out of date may lack the commit too. Only the judge tells the two cases apart, and fails in that one.
            let slot = &resolution.artifact.slot;
            inspector.inspect(&slot.package, Some(slot.file.clone())).await?;
        }
        Ok(Answer { can_see_moves: resolution.had_memory, moved_in_network: None, resolution })
    }
}

impl References {
    /// Resolves those of `actions` that have no answer yet. One that fails because of an outage is tried once more, after all others.
    pub(super) async fn look_up<'a>(
        &mut self,
        actions: impl Iterator<Item = &'a ActionUse>,
        resolver: &Resolver<'_>,
        runner: &mut Runner,
    ) -> anyhow::Result<()> {
        let mut pending: BTreeSet<_> = actions.filter_map(Question::of).filter(|question| !self.0.contains_key(question)).collect();
        let progress = Progress::begin(pending.len(), 0);
        for is_last_try in [false, true] {
            let running = std::mem::take(&mut pending).into_iter().map(|question| {
                let line = progress.line(&question.reference.name().package());
                let inspector = resolver.inspector.clone();
                let time_limit = resolver.time_limit;
                async move {
                    let _line = line;
                    let ended = tokio::time::timeout(time_limit, question.ask(&inspector)).await;
                    (question, ended.unwrap_or_else(|_| Err(out_of_time(time_limit))).map_err(|error| Failure::of(&error)))
                }
            });
            let mut causes = Vec::new();
            let ended = |ended: (Question, Result<Answer, Failure>)| match ended {
                (question, Err(failure)) if !is_last_try && failure.is_worth_retrying() => {
                    pending.insert(question);
                    causes.push(failure);
                }
                (question, answer) => {
                    self.0.insert(question, answer);
                    progress.accounted(None);
                }
            };
            runner.each(running, resolver.at_once, ended).await?;
            prepare_retry(&causes, &progress).await;
        }
        Ok(())
    }

    /// Uses the results of a network or a pack as a memory of where version tags pointed.
    pub(crate) fn compare_with(&mut self, network: &Network) {
        for (question, answer) in &mut self.0 {
            let Ok(answer) = answer else { continue };
            let Resolution { artifact, version, commit, lagging_tag, .. } = &answer.resolution;
            let earlier = network.untainted_digests(&artifact.slot);
            answer.can_see_moves |= !earlier.is_empty();
            let full_tag = VersionTag::of(version);
            let has_other_commit = earlier.iter().any(|digest| *digest != artifact.digest);
            let has_moved = |tag: &VersionTag<'_>| network.has_seen_move(question.reference.name(), tag.name(), commit);
            // A publisher may move `v4` before it pushes the full tag. The network keeps that finding, although the release has settled it.
            // An older release settles nothing, because an attacker can roll the tag back to one that is vulnerable.
            let is_unsettled = |line: &VersionTag<'_>| lagging_tag.is_some() || !full_tag.is_some_and(|release| line.covers(release));
            let moving_tag = moving_tag(&question.reference, question.comment.as_deref()).filter(is_unsettled);
            let moved = full_tag.filter(|tag| has_other_commit || has_moved(tag)).or_else(|| moving_tag.filter(has_moved));
            answer.can_see_moves |= moved.is_some();
            answer.moved_in_network = moved.map(|tag| tag.name().to_owned());
        }
    }

    fn answer(&self, entry: &Entry) -> Option<&Result<Answer, Failure>> {
        self.0.get(&Question::of(entry.action()?)?)
    }

    pub(super) fn resolution(&self, entry: &Entry) -> Option<&Resolution> {
        Some(&self.answer(entry)?.as_ref().ok()?.resolution)
    }

    pub(crate) fn failure(&self, entry: &Entry) -> Option<&Failure> {
        self.answer(entry)?.as_ref().err()
    }

    /// Returns the commit that an action's tag pointed to before it moved.
    pub(crate) fn moved_from(&self, entry: &Entry) -> Option<&CommitId> {
        self.resolution(entry)?.moved.as_ref()?.from.as_ref()
    }

    fn reference<'a>(&'a self, entry: &'a Entry) -> Option<Reference<'a>> {
        let answer = self.answer(entry)?.as_ref().ok()?;
        Some(Reference { action: entry.action()?, resolution: &answer.resolution, moved_in_network: answer.moved_in_network.as_deref() })
    }

    /// Returns the problems that stop an action, whatever is known about its commit.
    pub(crate) fn problems(&self, entry: &Entry) -> Vec<Problem> {
        self.reference(entry).map(Reference::problems).unwrap_or_default()
    }

    /// Describes the reference of an action for a report. Returns `None` for a package.
    pub(crate) fn report(&self, entry: &Entry) -> Option<ActionReport> {
        let action = entry.action()?;
        let mut report = ActionReport::default();
        report.name = entry.name.clone().unwrap_or_default();
        action.written().clone_into(&mut report.uses);
        report.commit = action.commit().map(ToString::to_string);
        report.used_by = action.used_by().iter().map(ToString::to_string).collect();
        report.cannot_see_moves = self.answer(entry).is_some_and(|answer| answer.as_ref().is_ok_and(|answer| !answer.can_see_moves));
        report.findings = self.reference(entry).map(Reference::findings).unwrap_or_default();
        Some(report)
    }

    /// Makes an action that could not be resolved an error. A verdict on its commit says nothing about its reference, or about what it uses.
    pub(crate) fn with_failure(&self, row: Row, entry: &Entry) -> Row {
        let Some(failure) = self.failure(entry).filter(|_| row.outcome != Outcome::Violated) else { return row };
        let state = if failure.is_outage { RowState::NotLookedAt } else { RowState::Unknown };
        row.restated(state, Outcome::NotEnoughEvidence, failure.text.clone())
    }
}
