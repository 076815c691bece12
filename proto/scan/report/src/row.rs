//! One line of a report. It is only the shape of the output: scans and audits decide on a [`PackageResult`](crate::PackageResult).

mod words;

use std::collections::BTreeSet;

use quorate_lockfile::Entry;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_tally::Disposition;
use quorate_tally::conclusion::Details;
use quorate_tally::cooldown::CooldownFacts;
use quorate_tally::decision::Decision;
use quorate_tally::passage::{Clause, FileAge, FileCase, Passage, Permission, Tolerance, decide_passage};
use quorate_tally::policy::GateRules;
use serde::{Deserialize, Serialize};

use crate::review::{Look, Review};
use crate::state::RowState;
use crate::substitute::Substitute;

/// One line of the report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The dependency file.
    pub file: String,
    /// The line in it. Absent if the row is about the whole file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<usize>,
    /// The package, or else the place that was not read.
    pub package: String,
    /// The text of its [`RowState`]. Decide on [`Row::kind`].
    pub state: String,
    /// What the line means for the exit code.
    pub outcome: Outcome,
    /// Why.
    pub reason: String,
    /// The kinds of source, the severity, and what holds the package back.
    #[serde(flatten)]
    pub details: Details,
    /// Whether a risk signal or a cooldown holds the package now.
    #[serde(skip)]
    pub is_held: bool,
    /// A verified file that can be installed in place of one that is not verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instead: Option<Substitute>,
    /// The pinned files that the target does not install.
    #[serde(rename = "otherFiles", default, skip_serializing_if = "Vec::is_empty")]
    pub other_files: Vec<OtherFile>,
    /// The versions that the package had at the revision of `--since`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub before: Vec<String>,
    /// What its account shows, if the package was only looked at.
    #[serde(default, skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub look: Option<Look>,
    /// The files that are accused, depart from earlier ones, or are in an image and in no package. A baseline accepts only these bytes.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub digests: BTreeSet<Digest>,
    /// Whether a review accepts it, or a baseline although something speaks against it.
    #[serde(rename = "accepted", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_accepted: bool,
    /// The evidence, if the audit has any.
    #[serde(default, skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub review: Option<Box<Review>>,
}

/// A pinned file that the target does not install.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherFile {
    /// Its name, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Its SHA-256.
    pub digest: Digest,
    /// The verdict's state, or `unknown`.
    pub state: String,
}

/// What a line means for the exit code. The worst one decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The policy is met.
    Met,
    /// The project's own folder, or accepted by the baseline.
    Ignored,
    /// Too few results, but the package is old enough for the user.
    Warning,
    /// Too few results.
    NotEnoughEvidence,
    /// The policy is violated.
    Violated,
}

impl From<Disposition> for Outcome {
    fn from(disposition: Disposition) -> Self {
        match disposition {
            Disposition::Met => Self::Met,
            Disposition::NotEnoughEvidence => Self::NotEnoughEvidence,
            Disposition::Violated => Self::Violated,
        }
    }
}

impl OtherFile {
    /// Its name, or else its digest.
    pub(crate) fn label(&self) -> String {
        self.name.clone().unwrap_or_else(|| self.digest.to_string())
    }
}

impl Outcome {
    /// The exit code of a program that ends with this outcome.
    pub const fn code(self) -> u8 {
        match self {
            Self::Met | Self::Ignored | Self::Warning => 0,
            Self::Violated => 1,
            Self::NotEnoughEvidence => 3,
        }
    }

    /// Returns what the policy says about a package with this outcome, or `None` if the package is ignored or only gets a warning.
    pub const fn disposition(self) -> Option<Disposition> {
        match self {
            Self::Met => Some(Disposition::Met),
            Self::NotEnoughEvidence => Some(Disposition::NotEnoughEvidence),
            Self::Violated => Some(Disposition::Violated),
            Self::Ignored | Self::Warning => None,
        }
    }

    /// A package that passes as unknown still lacks evidence, and only the exit code accepts it.
    pub(crate) fn of_passage(passage: &Passage) -> Self {
        match passage.permission {
            Permission::Pass if passage.passes_as_unknown() => Self::NotEnoughEvidence,
            Permission::Pass if passage.clause == Clause::OldEnough => Self::Warning,
            _ => passage.disposition().into(),
        }
    }

    /// Returns whether something speaks against a package with this outcome, besides a lack of evidence.
    pub(crate) fn is_finding(self, is_held: bool, details: &Details) -> bool {
        self == Self::Violated || is_held || !details.may_pass_as_unknown()
    }
}

impl Row {
    /// Whether operators could not verify the package, and nothing else is wrong with it.
    pub fn is_unverified_as_usual(&self) -> bool {
        self.kind().is_some_and(|state| state.is_merely_unverified(&self.details))
    }

    /// The line of one file, as the policy has decided about it.
    pub fn of_decision(file: &str, entry: &Entry, decision: &Decision) -> Self {
        let state = RowState::of_ground(decision.ground);
        let row = Self::in_state(file, entry, state, decision.disposition.into(), decision.reason.clone());
        Self { details: decision.details.clone(), ..row }
    }

    /// The row's state. `None` for a text that this release does not know.
    pub fn kind(&self) -> Option<RowState> {
        RowState::named(&self.state)
    }

    /// Whether the row has this state.
    pub fn is(&self, state: RowState) -> bool {
        self.kind() == Some(state)
    }

    /// Whether it is about a file in an image, and not about a package.
    pub(crate) fn is_of_file(&self) -> bool {
        self.kind().is_some_and(RowState::is_of_file)
    }

    /// `FILE:LINE`.
    pub fn place(&self) -> String {
        self.line.map_or_else(|| self.file.clone(), |line| format!("{}:{line}", self.file))
    }

    /// The order of rows with one outcome.
    pub(crate) fn order(&self) -> impl Ord {
        (&self.state, Some(&self.package).filter(|_| !self.is(RowState::NotRead)), &self.file, self.line)
    }

    /// Decides about the package by its age and the audit's options.
    #[must_use]
    pub fn under(self, tolerance: Tolerance<'_>, age: FileAge) -> Self {
        match self.passage(tolerance, age, None) {
            Some(passage) => self.showing(&passage),
            None => self,
        }
    }

    /// Decides about the package as [`under`](Self::under) does, with `--min-age` as the only option. `latest` is the latest time of
    /// publication that is old enough.
    #[must_use]
    pub fn by_age(self, published: Option<Timestamp>, latest: Timestamp) -> Self {
        self.under(Tolerance::of_check(&GateRules::default(), latest).with_min_age(latest), published.into())
    }

    /// Whether the package passes, waits or is blocked. `None` if the row is ignored or only a warning, so that nothing is left to decide.
    pub fn passage(&self, tolerance: Tolerance<'_>, age: FileAge, cooldown: Option<&CooldownFacts>) -> Option<Passage> {
        let gap = self.kind().and_then(RowState::gap);
        Some(decide_passage(
            FileCase::new(self.outcome.disposition()?, &self.details, age).with_gap(gap).with_cooldown(cooldown),
            tolerance,
        ))
    }

    /// Shows an answer in the row.
    #[must_use]
    pub fn showing(self, passage: &Passage) -> Self {
        Self { outcome: Outcome::of_passage(passage), reason: passage.explain(&self.reason), is_held: passage.is_hold(), ..self }
    }

    /// The same package in another state.
    #[must_use]
    pub fn restated(self, state: RowState, outcome: Outcome, reason: String) -> Self {
        Self { state: state.name().to_owned(), outcome, reason, ..self }
    }

    /// A line about the package that `entry` names in `file`.
    pub fn in_state(file: &str, entry: &Entry, state: RowState, outcome: Outcome, reason: String) -> Self {
        Self::new(file, entry, state.name(), outcome, reason)
    }

    /// As [`in_state`](Self::in_state), with the state as text.
    pub fn new(file: &str, entry: &Entry, state: &str, outcome: Outcome, reason: String) -> Self {
        Self {
            file: file.to_owned(),
            line: entry.line,
            package: name_of(entry),
            state: state.to_owned(),
            outcome,
            reason,
            details: Details::default(),
            is_held: false,
            instead: None,
            other_files: Vec::new(),
            before: Vec::new(),
            look: None,
            digests: BTreeSet::new(),
            is_accepted: false,
            review: None,
        }
    }

    /// The line of a package that a list of bad releases has.
    pub fn listed(file: &str, entry: &Entry, reason: String) -> Self {
        Self::in_state(file, entry, RowState::Listed, Outcome::Violated, reason)
    }

    /// The line of a package that such a list may have.
    pub fn unclear(file: &str, entry: &Entry, reason: String) -> Self {
        Self::in_state(file, entry, RowState::Unclear, Outcome::NotEnoughEvidence, reason)
    }
}

/// Returns an entry's package URL, or else its name or location.
pub(crate) fn name_of(entry: &Entry) -> String {
    entry.purl.as_ref().map(Purl::to_string).or_else(|| entry.name.clone()).or_else(|| entry.location.clone()).unwrap_or_default()
}
