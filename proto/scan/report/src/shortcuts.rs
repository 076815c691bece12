//! Makes rows from verdicts in one step, for callers that apply no further rules.

use quorate_lockfile::Entry;
use quorate_lockfile::target::Choice;
use quorate_proto::Digest;
use quorate_tally::conclusion::Details;

use crate::reason::Reason;
use crate::result::PackageResult;
use crate::row::{Outcome, Row};
use crate::state::RowState;
use crate::verdicts::{self, Facts};

/// The verdict on one file of a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileVerdict {
    /// SHA-256 of the published file.
    pub digest: Digest,
    /// The verdict's state.
    pub state: String,
    /// What the policy says about it.
    pub outcome: Outcome,
    /// The numbers behind it, or another explanation.
    pub reason: String,
    /// What the state does not say.
    pub details: Details,
}

impl Row {
    /// Makes the row of a package from all files that may be installed.
    pub fn of(file: &str, entry: &Entry, facts: Facts<'_>) -> Self {
        Self::of_choice(file, entry, facts, &Choice::of_all(entry))
    }

    /// Makes the row of a package from the files that a target installs: see [`Facts::weigh`].
    pub fn of_choice(file: &str, entry: &Entry, facts: Facts<'_>, choice: &Choice) -> Self {
        facts.weigh(file, entry, choice).row(file, entry)
    }

    /// Makes the row of an entry that nobody can be asked about: see [`Reason::outside`].
    pub fn outside(file: &str, entry: &Entry) -> Option<Self> {
        Reason::outside(entry).map(|reason| PackageResult::new(entry, reason).row(file, entry))
    }

    /// Makes the row of a package if `published` is known to be the only file of its release, and the entry pins another one.
    pub fn other_bytes(file: &str, entry: &Entry, published: Digest) -> Option<Self> {
        verdicts::other_bytes(entry, published).map(|result| result.row(file, entry))
    }

    /// Makes the row of a package from the verdicts on its files. The worst one decides.
    pub fn judge(file: &str, entry: &Entry, verdicts: Vec<FileVerdict>) -> Self {
        let typed = |verdict: FileVerdict| {
            let FileVerdict { digest, state, outcome, reason: explanation, details } = verdict;
            let state = RowState::named(&state).unwrap_or(RowState::Unknown);
            let mut result = PackageResult::new(entry, Reason::Verdict { state, outcome, explanation });
            result.details = details;
            (digest, result)
        };
        verdicts::of_files(entry, &Choice::of_all(entry), &verdicts.into_iter().map(typed).collect::<Vec<_>>()).row(file, entry)
    }

    /// Returns this row, unless `addressed` speaks against the release whose file name ends the entry's URL or path.
    #[must_use]
    pub fn or_addressed(self, addressed: Self) -> Self {
        let is_bad = addressed.outcome == Outcome::Violated && !addressed.kind().is_some_and(RowState::is_undecided);
        if self.outcome == Outcome::Violated || !is_bad {
            return self;
        }
        Self { reason: Reason::NamedByLocation(self.package).sentence(&addressed.reason), ..addressed }
    }
}
