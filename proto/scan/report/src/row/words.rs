//! The words for people about one row.

use quorate_proto::track_record::Weight;
use quorate_tally::State;

use super::{Outcome, Row};
use crate::advice::Decision;
use crate::state::RowState;
use crate::status::{Status, weight_in_words};
use crate::text::plain;

impl Row {
    /// How the package stands. `None` if the row judges no package.
    pub(crate) fn status(&self) -> Option<Status> {
        use RowState::{Base, Listed, NotInstalled, NotRead, OtherBytes, Own, Path, Unclear, Verdict};
        Some(match self.kind().unwrap_or(RowState::Unknown) {
            NotInstalled | Path | NotRead | Listed | Unclear | Own | Base => return None,
            state if state.is_of_file() => return None,
            Verdict(State::Compromised | State::Suspect | State::Contested) | OtherBytes => Status::Suspect,
            _ if self.details.departure == Some(Weight::Downgraded) => Status::NotVerified,
            _ if self.is_held => Status::Waiting,
            Verdict(State::Pending) => Status::Waiting,
            state if state.is_verified() && self.outcome == Outcome::Met => Status::Verified,
            _ => Status::NotVerified,
        })
    }

    /// Returns the decision in a report without assessments. `fails` says whether the row makes the command fail.
    pub(crate) fn decision(&self, fails: bool) -> Decision {
        match self.outcome {
            _ if !fails && (self.is(RowState::NotInstalled) || self.is(RowState::Path)) => Decision::Skipped,
            _ if !fails => Decision::Pass,
            Outcome::Violated => Decision::Fail,
            _ if self.is(RowState::NotRead) => Decision::Error,
            _ => Decision::Hold,
        }
    }

    /// Returns whether a report must list the row: it does not pass, or passes with a remark.
    pub(crate) fn is_trouble(&self) -> bool {
        match self.outcome {
            Outcome::Met => self.details.caveat.is_some() || self.instead.is_some(),
            Outcome::Ignored => false,
            // A package that a source comparison passes by its age needs no remark.
            Outcome::Warning => self.look.is_none() || self.is_warned_finding(),
            Outcome::NotEnoughEvidence | Outcome::Violated => true,
        }
    }

    /// Returns whether the row has an old finding about which the settings only warn.
    pub(crate) fn is_warned_finding(&self) -> bool {
        self.outcome == Outcome::Warning && (self.is_held || self.is(RowState::Verdict(State::Suspect)))
    }

    /// The status with its most telling detail: `suspect (critical)`, `waiting (risk signal)`, `not verified (unknown)`.
    pub(crate) fn standing(&self) -> String {
        let Some(status) = self.status() else { return self.state.clone() };
        let detail = match (self.kind(), self.details.departure) {
            (Some(RowState::Verdict(State::Suspect)), _) => self.details.severity.map(quorate_tally::Severity::name),
            (_, Some(weight)) if self.is_held => Some(weight_in_words(weight)),
            (Some(RowState::Verdict(State::Unverified)), _) => None,
            _ => Some(self.state.as_str()),
        };
        detail.map_or_else(|| status.to_string(), |detail| format!("{status} ({detail})"))
    }

    /// The reason, and the file to install instead. Publishers wrote parts of the text.
    pub(crate) fn reason_with_advice(&self) -> String {
        let prefix = if self.is_warned_finding() { "old finding: " } else { self.acceptance_prefix() };
        let reason = format!("{prefix}{}", self.reason);
        match &self.instead {
            Some(instead) => format!("{reason}; {}", instead.advice()),
            None => reason,
        }
    }

    /// Returns the word that comes before the reason if a reviewer has accepted the finding.
    pub(crate) const fn acceptance_prefix(&self) -> &'static str {
        if self.is_accepted { "accepted: " } else { "" }
    }

    /// ` [source: git]`, if a source was found.
    pub(crate) fn source_suffix(&self) -> String {
        if self.details.sources.is_empty() { String::new() } else { format!(" [source: {}]", self.details.source()) }
    }

    /// `a.whl, b.tar.gz`: the pinned files that the target does not install.
    pub(crate) fn other_labels(&self) -> String {
        self.other_files.iter().map(|file| plain(&file.label())).collect::<Vec<_>>().join(", ")
    }
}
