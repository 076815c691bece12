//! The two ways to examine a job, and what the finding of the shorter one is worth. Pure.

use quorate_engine::finding::Finding;
use quorate_proto::result::Outcome;
use quorate_proto::track_record::TrackRecord;

/// Accounts that a machine makes at the same time, beside its builds. Each spends most of its time waiting for a registry or a git host.
pub(crate) const ACCOUNTS_MAX: usize = 4;

/// How far a job is examined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// As far as it goes without a build.
    Account,
    /// To the end.
    Build,
}

impl std::fmt::Display for Stage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Account => "account",
            Self::Build => "build",
        })
    }
}

/// Whether the finding of a build looks like an accusation that needed none, so that an account may confirm it.
pub(super) fn accuses_unbuilt(finding: &Finding) -> bool {
    let accuses = finding.account.as_ref().is_some_and(|account| account.conclusion.accuses());
    accuses && matches!(finding.outcome, Outcome::SourceUnavailable { .. })
}

/// Whether an account that lacks its build would raise an alert if the build explained nothing.
pub(crate) fn is_suspicious(finding: &Finding) -> bool {
    let Some(account) = &finding.account else { return false };
    account.conclusion.accuses() || account.track_record.as_ref().is_some_and(TrackRecord::alerts)
}
