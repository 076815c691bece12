//! The typed result for one package, and the one function that turns it into a row of a report.

use std::collections::BTreeSet;

use quorate_lockfile::Entry;
use quorate_lockfile::actions::ActionUse;
use quorate_proto::{Digest, Purl};
use quorate_tally::State;
use quorate_tally::conclusion::{Caveat, Details};
use quorate_tally::passage::Passage;

use crate::action::ReferenceFinding;
use crate::reason::Reason;
use crate::row::{OtherFile, Outcome, Row, name_of};
use crate::state::RowState;
use crate::substitute::Substitute;

/// The result for one package. Its state, its outcome and its sentence all follow from its reasons.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PackageResult {
    /// The release that the result is about, if the dependency file names one.
    pub package: Option<Purl>,
    /// The reasons, each building on those before it. There is always at least one.
    reasons: Vec<Reason>,
    /// The kinds of source, the severity, and what holds the package back.
    pub details: Details,
    /// The files that are flagged or have a risk signal. A baseline accepts only these bytes.
    pub digests: BTreeSet<Digest>,
    /// A verified file that can be installed in place of one that is not verified.
    pub instead: Option<Substitute>,
    /// The pinned files that the target does not install.
    pub other_files: Vec<OtherFile>,
    /// The effect of the package's age and of the user's settings. `None` until they are applied, and for a package that is skipped.
    pub passage: Option<Passage>,
    /// What lets the package pass in spite of its reasons.
    pub accepted_by: Option<AcceptedBy>,
}

/// The place where somebody has accepted a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AcceptedBy {
    /// A line of `.quorate-accepted`.
    Review,
    /// The earlier report that `--baseline` names.
    Baseline,
}

impl PackageResult {
    /// Begins the result for an entry with its first reason.
    pub fn new(entry: &Entry, reason: Reason) -> Self {
        Self {
            package: entry.purl.clone(),
            reasons: vec![reason],
            details: Details::default(),
            digests: BTreeSet::new(),
            instead: None,
            other_files: Vec::new(),
            passage: None,
            accepted_by: None,
        }
    }

    /// Adds a reason that builds on the earlier ones.
    pub fn add(&mut self, reason: Reason) {
        self.reasons.push(reason);
    }

    /// Returns the reasons in the order in which they were added.
    pub fn reasons(&self) -> &[Reason] {
        &self.reasons
    }

    /// Returns the state that follows from the reasons.
    pub fn state(&self) -> RowState {
        self.reasons.iter().fold(RowState::Unknown, |earlier, reason| reason.state(earlier))
    }

    /// Returns the outcome that follows from the reasons and the passage. An acceptance does not change it.
    pub fn outcome(&self) -> Outcome {
        let by_reasons = || self.reasons.iter().fold(Outcome::Met, |earlier, reason| reason.outcome(earlier));
        self.passage.as_ref().map_or_else(by_reasons, Outcome::of_passage)
    }

    /// Returns whether an advisory or a malware record names the package.
    pub fn is_compromised(&self) -> bool {
        self.state() == RowState::Verdict(State::Compromised)
    }

    /// Returns whether operators could not verify the package, and nothing else is wrong with it.
    pub fn is_merely_unverified(&self) -> bool {
        self.state().is_merely_unverified(&self.details)
    }

    /// Returns whether an acceptance covers a finding, as opposed to a mere lack of evidence that a baseline already had.
    pub fn has_accepted_finding(&self) -> bool {
        self.accepted_by.is_some_and(|by| by == AcceptedBy::Review || self.outcome().is_finding(self.is_held(), &self.details))
    }

    /// Returns the problems of the reference to an action.
    pub fn problems(&self) -> &[ReferenceFinding] {
        let problems = self.reasons.iter().find_map(|reason| if let Reason::Reference(problems) = reason { Some(problems) } else { None });
        problems.map_or(&[], Vec::as_slice)
    }

    /// Returns whether the result for an action with [problems](Self::problems) says something about the commit that they do not.
    pub fn has_finding_besides_reference(&self) -> bool {
        match self.state() {
            RowState::Verdict(State::Compromised) => true,
            _ if self.reasons.iter().any(Reason::is_fork_commit) => false,
            RowState::Verdict(_) => self.outcome() == Outcome::Violated || self.details.caveat >= Some(Caveat::Accused),
            _ => true,
        }
    }

    /// Returns the reasons in one sentence, with the words about a cooldown or an age.
    pub fn sentence(&self) -> String {
        let sentence = sentence_of(&self.reasons);
        self.passage.as_ref().map(|passage| passage.explain(&sentence)).unwrap_or(sentence)
    }

    /// Returns the package's name in a report.
    pub fn name(&self, entry: &Entry) -> String {
        self.package.as_ref().map_or_else(|| name_of(entry), Purl::to_string)
    }

    /// Makes the row for the package that `entry` names in `file`.
    pub fn row(&self, file: &str, entry: &Entry) -> Row {
        let outcome = if self.accepted_by.is_some() { Outcome::Ignored } else { self.outcome() };
        let row = Row::in_state(file, entry, self.state(), outcome, self.sentence_with_reference(entry));
        Row {
            package: if self.state() == RowState::NotRead { row.place() } else { self.name(entry) },
            details: self.details.clone(),
            is_held: self.is_held(),
            instead: self.instead.clone(),
            other_files: self.other_files.clone(),
            digests: self.digests.clone(),
            is_accepted: self.has_accepted_finding(),
            ..row
        }
    }

    fn is_held(&self) -> bool {
        self.passage.as_ref().is_some_and(Passage::is_hold)
    }

    /// Puts the problems of a reference first. A nested action also gets its chain, because the row's line has only the first link.
    fn sentence_with_reference(&self, entry: &Entry) -> String {
        let problems: Vec<_> = self.problems().iter().map(|problem| problem.message.for_terminal()).collect();
        let sentence = match problems.join(" ").trim_end_matches('.') {
            "" => self.sentence(),
            problems if self.has_finding_besides_reference() => format!("{problems}; {}", self.sentence()),
            problems => problems.to_owned(),
        };
        entry.action().and_then(chain).map(|chain| format!("through {chain}: {sentence}")).unwrap_or(sentence)
    }
}

/// Returns the sentence that follows from a list of reasons.
pub fn sentence_of(reasons: &[Reason]) -> String {
    reasons.iter().fold(String::new(), |earlier, reason| reason.sentence(&earlier))
}

/// Returns the actions through which the project uses a nested one, such as `a/b@v1 → c/d@v2`.
pub fn chain(action: &ActionUse) -> Option<String> {
    let links: Vec<_> = action.used_by().iter().map(ToString::to_string).collect();
    (!links.is_empty()).then(|| links.join(" → "))
}
