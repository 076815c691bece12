//! The report of a scan. It starts with the decision about each package, says why, shows the code, and ends with the result.
//!
//! This module decides what the report says. [`terminal`] and [`markdown`] lay it out.

mod actions;
mod hosts;
mod markdown;
mod network;
mod summary;
mod terminal;

use std::cmp::Reverse;

use quorate_proto::action::CommitId;
use quorate_proto::{Digest, Purl};
use serde::Serialize;

use super::{Report, by_urgency};
use crate::advice::Decision;
use crate::assessment::{Assessment, OsvCheck, Prose, SignalStrength};
use crate::row::{Outcome, Row};
use crate::state::RowState;
use crate::text::{count, short_commit};

/// The most unexplained files of one package that are named.
const NAMED_FILES_MAX: usize = 200;

/// One package of a scan. Its JSON has the members of the row and of the assessment.
#[derive(Clone, Copy, Serialize)]
pub(super) struct Scanned<'a> {
    #[serde(flatten)]
    row: &'a Row,
    #[serde(skip)]
    status: Decision,
    #[serde(flatten)]
    assessment: &'a Assessment,
    /// The lines that this package stands for, once equal mentions have been merged.
    #[serde(skip)]
    places: &'a [String],
}

impl Report {
    /// Makes the report of a scan under the policy with this digest.
    pub fn of_scan(mut packages: Vec<(Row, Assessment)>, policy: Digest) -> Self {
        packages.sort_by(|one, other| by_urgency(&one.0, &other.0));
        let (rows, assessments) = packages.into_iter().map(|(row, assessment)| ((row, assessment.status), assessment)).unzip();
        Self { assessments: Some(assessments), ..Self::of_decisions(rows, policy) }
    }

    /// Makes the report of a scan that had no package to check.
    pub fn of_empty_scan() -> Self {
        Self { assessments: Some(Vec::new()), ..Self::of_nothing() }
    }

    /// Says whether the packages were checked against OSV's malware records.
    #[must_use]
    pub fn with_osv(self, osv: Option<OsvCheck>) -> Self {
        Self { osv, ..self }
    }

    /// Says which publishers the scan trusts, and whether their files could be used.
    #[must_use]
    pub fn with_trust(self, trust: Option<crate::TrustCheck>) -> Self {
        Self { trust, ..self }
    }

    /// Returns the packages of a scan, ordered by their decision.
    pub(super) fn scanned(&self) -> Vec<Scanned<'_>> {
        let packages = self.packages.iter().zip(self.assessments.iter().flatten());
        let mut scanned: Vec<_> =
            packages.map(|(row, assessment)| Scanned { row, status: assessment.status, assessment, places: &[] }).collect();
        scanned.sort_by_key(|package| Reverse(package.status));
        scanned
    }
}

/// Returns the sentence above the entries of `number` old findings.
fn old_findings_heading(number: usize) -> String {
    format!(
        "Likely packaging mistakes: {} that the project already uses, and that nobody has withdrawn for over 14 days",
        count(number, "release")
    )
}

impl Scanned<'_> {
    /// Returns the first word of the package's entry, or `None` if the package needs no entry of its own.
    fn label(self) -> Option<&'static str> {
        let has_warning = self.assessment.signals.iter().any(|signal| signal.strength == SignalStrength::Warning);
        match self.status {
            Decision::Fail | Decision::Hold | Decision::Error | Decision::Warn => Some(self.status.label()),
            Decision::Pass if self.assessment.newly_accepted_in.is_some() => Some("WARN"),
            Decision::Pass if self.row.is_accepted && !self.assessment.explanation.is_empty() => Some("WARN"),
            Decision::Pass if has_warning || self.row.outcome == Outcome::NotEnoughEvidence => Some("WARN"),
            Decision::Pass | Decision::Skipped => None,
        }
    }

    /// Returns the package's name as its users write it, such as `@types/node`.
    fn name(self) -> String {
        let of_action = self.assessment.action.as_ref().map(|action| action.name.clone());
        of_action.or_else(|| Some(self.purl()?.path())).unwrap_or_else(|| self.row.package.clone())
    }

    fn version(self) -> Option<String> {
        self.purl()?.version().map(|version| self.shortened(version))
    }

    /// Shortens the version of an action that is a commit ID.
    fn shortened(self, version: &str) -> String {
        if self.assessment.action.is_some() && version.parse::<CommitId>().is_ok() { short_commit(version) } else { version.to_owned() }
    }

    fn name_at_version(self) -> String {
        self.version().map_or_else(|| self.name(), |version| format!("{}@{version}", self.name()))
    }

    /// Returns the version, after those that the project had pinned: `1.2.0 → 1.2.1`.
    fn versions(self) -> Prose {
        let Some(version) = self.version() else { return Prose::default() };
        let before: Vec<_> = self.row.before.iter().map(|before| self.shortened(before)).collect();
        if before.iter().all(|before| *before == version) {
            return Prose::default().quoting(version);
        }
        Prose::default().quoting(before.join(", ")).then(" → ").quoting(version)
    }

    /// Returns the registry and the place in the dependency file: `npm, package-lock.json:3`. Empty if that is the entry's name already.
    fn place(self) -> String {
        match self.purl() {
            _ if self.assessment.action.is_some() => format!("action, {}", actions::place_list(self.places)),
            Some(purl) => format!("{}, {}", purl.package_type(), self.row.place()),
            None if self.row.is(RowState::NotRead) => String::new(),
            None => self.row.place(),
        }
    }

    fn purl(self) -> Option<Purl> {
        self.assessment.package.clone()
    }

    /// Returns the sentence that marks a finding which the scanned change accepts itself.
    fn acceptance(self) -> Option<Prose> {
        let file = self.assessment.newly_accepted_in.as_ref()?;
        Some(Prose::new("Newly accepted: this change accepts the following finding in ").quoting(file).then("."))
    }

    /// Returns a sentence about the changed files whose lines are not shown. It names the unexplained ones, because an attacker could
    /// otherwise choose what a reviewer learns about.
    fn files_not_shown(self) -> Option<Prose> {
        let named: Vec<_> = self.assessment.files.iter().filter(|file| file.note.is_empty()).map(|file| file.path.as_str()).collect();
        let others = self.assessment.files_left_out + named.len().saturating_sub(NAMED_FILES_MAX);
        let mut text = Prose::default();
        for (place, path) in named.iter().take(NAMED_FILES_MAX).enumerate() {
            text = text.then(if place == 0 { "Not in the source, and not shown: " } else { ", " }).quoting(*path);
        }
        match (named.is_empty(), others) {
            (true, 0) => None,
            (true, _) => Some(Prose::new(format!("The full diff has {}.", count(others, "other changed file")))),
            (false, 0) => Some(text.then(".")),
            (false, _) => Some(text.then(format!(". The full diff has {}.", count(others, "other changed file")))),
        }
    }

    fn accept_command(self) -> Option<String> {
        self.row.review.as_ref()?.accept.clone().filter(|_| self.status.stops() && self.assessment.finding_id.is_none())
    }

    fn finding_id(self) -> Option<Prose> {
        Some(Prose::new("Finding ID: ").quoting(self.assessment.finding_id.as_ref()?))
    }
}
