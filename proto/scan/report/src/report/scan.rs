//! The report of a scan. It starts with the decision about each package, says why, shows the code, and ends with the result.
//!
//! This module decides what the report says. [`terminal`] and [`markdown`] lay it out.

mod actions;
mod hosts;
mod markdown;
mod network;
mod summary;
mod terminal;

use quorate_proto::action::CommitId;
use quorate_proto::{Digest, Purl};
use quorate_tally::passage::Tolerance;
use serde::Serialize;

use super::{Report, by_urgency};
use crate::assessment::{Assessment, OsvCheck, Prose, SignalStrength};
use crate::row::{Outcome, Row};
use crate::state::RowState;
use crate::text::{count, short_commit};

/// The most unexplained files of one package that are named.
const NAMED_FILES_MAX: usize = 200;

/// The decision about a package, the most urgent first. It agrees with the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Decision {
    Fail,
    Hold,
    Error,
    Pass,
    /// The package is not installed, is a directory of the project, or is in a private scope that the settings skip.
    Skipped,
}

/// One package of a scan. Its JSON has the members of all three parts.
#[derive(Clone, Copy, Serialize)]
pub(super) struct Scanned<'a> {
    #[serde(flatten)]
    row: &'a Row,
    status: Decision,
    #[serde(flatten)]
    assessment: &'a Assessment,
    /// The lines that this package stands for, once equal mentions have been merged.
    #[serde(skip)]
    places: &'a [String],
}

impl Report {
    /// Makes the report of a scan. The rows have been put [under](Row::under) the same `tolerance`.
    pub fn of_scan(mut packages: Vec<(Row, Assessment)>, tolerance: Tolerance<'_>, policy: Digest) -> Self {
        packages.sort_by(|one, other| by_urgency(&one.0, &other.0));
        let (rows, assessments) = packages.into_iter().unzip();
        Self { assessments: Some(assessments), ..Self::under(rows, tolerance, policy) }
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
        let packages = self.packages.iter().zip(&self.failing).zip(self.assessments.iter().flatten());
        let mut scanned: Vec<_> =
            packages.map(|((row, fails), assessment)| Scanned { row, status: decision(row, *fails), assessment, places: &[] }).collect();
        scanned.sort_by_key(|package| package.status);
        scanned
    }
}

fn decision(row: &Row, fails: bool) -> Decision {
    match row.kind() {
        _ if row.outcome == Outcome::Violated => Decision::Fail,
        Some(RowState::NotLookedAt | RowState::NotRead | RowState::Unknown) if fails => Decision::Error,
        _ if fails => Decision::Hold,
        Some(RowState::NotInstalled | RowState::Path | RowState::Private) => Decision::Skipped,
        _ => Decision::Pass,
    }
}

impl Scanned<'_> {
    /// Returns the first word of the package's entry, or `None` if the package needs no entry of its own.
    fn label(self) -> Option<&'static str> {
        let has_warning = self.assessment.signals.iter().any(|signal| signal.strength == SignalStrength::Warning);
        match self.status {
            Decision::Fail => Some("FAIL"),
            Decision::Hold => Some("HOLD"),
            Decision::Error => Some("ERROR"),
            Decision::Pass if self.assessment.newly_accepted_in.is_some() => Some("PASS"),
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
        self.row.package.parse().ok()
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
            text = text.then(if place == 0 { "Also unexplained: " } else { ", " }).quoting(*path);
        }
        match (named.is_empty(), others) {
            (true, 0) => None,
            (true, _) => Some(Prose::new(format!("Not shown: {}.", count(others, "other changed file")))),
            (false, 0) => Some(text.then(".")),
            (false, _) => Some(text.then(format!(". Not shown: {}.", count(others, "other changed file")))),
        }
    }

    fn accept_command(self) -> Option<String> {
        self.row.review.as_ref()?.accept.clone().filter(|_| self.status < Decision::Pass)
    }
}
