//! Exit codes.

use std::process::ExitCode;

use quorate_report::Report;
use quorate_tally::Disposition;

/// The outcome of a command. Of several artifacts the greatest value decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Exit {
    /// The policy is met, nothing differs, or nothing is affected.
    Met,
    /// There is too little evidence for an answer.
    NotEnoughEvidence,
    /// The policy is violated, files differ, or something is affected.
    Violated,
    /// The arguments are wrong, or the command failed.
    Failed,
}

impl Exit {
    /// The exit code of the process.
    pub(crate) const fn code(self) -> u8 {
        match self {
            Self::Met => 0,
            Self::Violated => 1,
            Self::Failed => 2,
            Self::NotEnoughEvidence => 3,
        }
    }

    /// The exit code that a report asks for.
    pub(crate) fn of_report(report: &Report) -> Self {
        let outcomes = [Self::Met, Self::NotEnoughEvidence, Self::Violated];
        outcomes.into_iter().find(|exit| exit.code() == report.exit()).unwrap_or(Self::Failed)
    }
}

impl From<Disposition> for Exit {
    fn from(disposition: Disposition) -> Self {
        match disposition {
            Disposition::Met => Self::Met,
            Disposition::Violated => Self::Violated,
            Disposition::NotEnoughEvidence => Self::NotEnoughEvidence,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}
