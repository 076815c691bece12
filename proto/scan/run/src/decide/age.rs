//! Tells a finding that may be a fresh hijack from one that is probably an old packaging mistake. SPEC decision: Old findings.
//!
//! No rule about files can tell the two apart, because both releases really differ from their repositories.

use quorate_proto::track_record::Weight;
use quorate_report::{Outcome, PackageResult, Reason, RowState, SignalStrength};
use quorate_tally::State;
use quorate_tally::conclusion::Caveat;

use super::Criteria;
use crate::collect::findings::CheckedFile;
use crate::collect::package::PackageFacts;
use crate::collect::tenure::Tenure;
use crate::settings::options::Mode;

/// What age says about a failure, about a hold that time does not end, or about a young release with a strong risk signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FindingAge {
    /// The release is not known to be older than every cooldown, so it must be accepted on its own.
    Young,
    /// The release is old, but such a finding blocks at any age.
    Lasting,
    /// The finding would be old if the project had committed the entry of its lock file.
    Uncommitted,
    /// The finding is probably a packaging mistake, but no hash shows that the project uses these files, or the command is strict.
    LikelyMistake,
    /// The project already uses the release, which is probably a packaging mistake.
    Old,
}

impl FindingAge {
    /// Returns `None` if the package has no such finding.
    pub(super) fn of(facts: &PackageFacts<'_>, result: &PackageResult, criteria: &Criteria<'_>) -> Option<Self> {
        let RowState::Verdict(state) = result.state() else { return None };
        let never_expires = result.details.departure == Some(Weight::Downgraded) || result.details.caveat >= Some(Caveat::TooDifferent);
        let is_held = result.outcome() == Outcome::NotEnoughEvidence;
        if result.outcome() != Outcome::Violated && !(is_held && never_expires) {
            let mut strengths = facts.files.iter().flat_map(CheckedFile::signals).map(|signal| criteria.signal_rules.strength(signal));
            let has_strong_signal = strengths.any(|strength| matches!(strength, SignalStrength::Strong | SignalStrength::Downgrade));
            return (is_held && has_strong_signal && facts.tenure == Tenure::Young).then_some(Self::Young);
        }
        let is_about_files =
            |reason: &Reason| matches!(reason, Reason::Verdict { .. } | Reason::SignalInOtherFile(_) | Reason::FileNotInstalled(_));
        let is_of_comparison = matches!(state, State::Suspect | State::Unverified | State::Unbuildable)
            && result.reasons().iter().all(is_about_files)
            && !facts.has_outside_finding;
        // Nobody else installs a private package, so its age shows nothing.
        let is_public = facts.entry().privacy().is_none() && !facts.is_action();
        Some(match facts.tenure {
            Tenure::Young => Self::Young,
            _ if criteria.is_of_change || !is_of_comparison || !is_public => Self::Lasting,
            Tenure::Committed if criteria.mode == Mode::Scan => Self::Old,
            Tenure::Uncommitted => Self::Uncommitted,
            Tenure::Unpinned | Tenure::Committed => Self::LikelyMistake,
        })
    }
}
