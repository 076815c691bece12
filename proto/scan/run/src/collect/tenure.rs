//! Finds out how long a package's files have been public, and whether the project uses them already. SPEC decision: Old findings.

use quorate_lockfile::Entry;
use quorate_proto::result::Outcome;
use quorate_proto::track_record::Weight;
use quorate_tally::conclusion::{Caveat, Conclusion};

use super::findings::{CheckedFile, Evidence, Method};
use super::known::KnownProject;
use crate::clock::age;

/// How settled a package is. Each variant after the first implies that the files are older than every cooldown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tenure {
    /// A file is younger than the longest cooldown, or its registry states no upload time.
    Young,
    /// No hash pins the files, so the installer may take others, or the project has no git history.
    Unpinned,
    /// A hash pins the files, but the project's last commit is not known to have that entry.
    Uncommitted,
    /// The project's last commit pins the files.
    Committed,
}

impl Tenure {
    /// Returns what the registry and the entry show. Only the project's history can show that an entry is committed.
    pub(super) fn of(entry: &Entry, files: &[CheckedFile], known: &KnownProject) -> Self {
        let cooldown = known.project.standards.longest_cooldown();
        let is_old = |file: &CheckedFile| file.conclusion.published.is_some_and(|published| age(published) > cooldown);
        if files.is_empty() || !files.iter().all(is_old) {
            Self::Young
        } else if entry.has_hash() {
            Self::Uncommitted
        } else {
            Self::Unpinned
        }
    }
}

/// Returns whether a finding about the files comes from a rebuild or from other people, and not only from this machine's comparison.
pub(super) fn has_outside_finding(files: &[CheckedFile], known: &KnownProject) -> bool {
    let is_downgraded = |file: &Conclusion| file.details.departure == Some(Weight::Downgraded);
    let objects = |file: &Conclusion| file.is_against() || (file.details.caveat == Some(Caveat::TooDifferent) && !is_downgraded(file));
    let is_compared = |evidence: &Evidence| match evidence.method {
        Method::Comparison => true,
        Method::Rebuild => !matches!(evidence.outcome, Outcome::Different { .. }),
        Method::RememberedRebuild => false,
    };
    files.iter().any(|file| {
        let (own, package) = (&file.conclusion, &file.conclusion.artifact.slot.package);
        let is_own_finding = (own.is_against() || is_downgraded(own)) && file.evidence.as_ref().is_some_and(is_compared);
        ((objects(own) || is_downgraded(own)) && !is_own_finding)
            || known.network.conclusions(package).iter().any(objects)
            || known.network.objection(package, file.digest()).is_some()
    })
}
