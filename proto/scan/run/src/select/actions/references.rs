//! Asks the inspector where each reference leads, and keeps the answers.

use std::collections::{BTreeMap, BTreeSet};

use quorate_inspect::Inspector;
use quorate_inspect::inspector::action::Resolution;
use quorate_lockfile::Entry;
use quorate_lockfile::actions::ActionUse;
use quorate_proto::action::{ActionRef, CommitId};
use quorate_report::ActionReport;

use super::findings::{Problem, Reference};
use crate::settings::options::ScanOptions;
use crate::work::failure::{Failure, out_of_time};
use crate::work::progress::Progress;
use crate::work::runner::Runner;

/// What decides the answer about a `uses:` key.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Question {
    pub(crate) reference: ActionRef,
    /// The version that the comment names.
    pub(crate) comment: Option<String>,
}

/// Where a reference leads.
pub(crate) struct Answer {
    pub(crate) resolution: Resolution,
    /// The tag that leads to the commit, if a quorum of the network's operators has seen it at another commit first.
    pub(crate) moved_in_network: Option<String>,
    /// Whether this machine or the network knows where the tags pointed earlier.
    pub(crate) can_see_moves: bool,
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
        inspector: &Inspector,
        options: &ScanOptions,
        runner: &mut Runner,
    ) -> anyhow::Result<()> {
        let pending: BTreeSet<_> = actions.filter_map(Question::of).filter(|question| !self.0.contains_key(question)).collect();
        let time_limit = options.time_limit();
        let start = |question: Question, progress: &Progress| {
            let line = progress.line(&question.reference.name().package());
            let inspector = inspector.clone();
            async move {
                let _line = line;
                let ended = tokio::time::timeout(time_limit, question.ask(&inspector)).await;
                ended.unwrap_or_else(|_| Err(out_of_time(time_limit))).map_err(|error| Failure::of(&error))
            }
        };
        let ended = |question: &Question, answer: Result<Answer, Failure>| {
            let failure = answer.as_ref().err().cloned();
            self.0.insert(question.clone(), answer);
            failure
        };
        runner.each_with_retry(Vec::from_iter(pending), options.comparisons_at_once(), start, ended).await
    }

    /// Returns the references that have been resolved, so that the caller can add what a network knows about their tags.
    pub(crate) fn resolved_mut(&mut self) -> impl Iterator<Item = (&Question, &mut Answer)> {
        self.0.iter_mut().filter_map(|(question, answer)| Some((question, answer.as_mut().ok()?)))
    }

    fn answer(&self, entry: &Entry) -> Option<&Result<Answer, Failure>> {
        self.0.get(&Question::of(entry.action()?)?)
    }

    pub(crate) fn resolution(&self, entry: &Entry) -> Option<&Resolution> {
        Some(&self.answer(entry)?.as_ref().ok()?.resolution)
    }

    /// Returns why an action could not be resolved. What such an action uses is not known.
    pub(crate) fn failure(&self, entry: &Entry) -> Option<&Failure> {
        self.answer(entry)?.as_ref().err()
    }

    /// Returns whether an action's tag has moved, even in a permitted way.
    pub(crate) fn has_moved(&self, entry: &Entry) -> bool {
        let has_moved = |answer: &Answer| {
            answer.resolution.moved.is_some() || answer.resolution.advanced_from.is_some() || answer.moved_in_network.is_some()
        };
        self.answer(entry).is_some_and(|answer| answer.as_ref().is_ok_and(has_moved))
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
        self.reference(entry).map_or_default(Reference::problems)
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
        report.findings = self.reference(entry).map_or_default(Reference::findings);
        Some(report)
    }
}
