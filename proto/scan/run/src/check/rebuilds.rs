//! `quorate scan --rebuild`: chooses the packages that a rebuild could settle, and combines their rebuilds with the source comparisons.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_lockfile::target::Names;
use quorate_proto::result::Outcome as Built;
use quorate_proto::track_record::Weight;
use quorate_proto::{Digest, Purl};
use quorate_report::{Look, Outcome, Report};
use quorate_tally::conclusion::Conclusion;
use quorate_tally::{Disposition, State};

use super::Scan;
use super::compared::Compared;
use crate::code::CheckedCode;
use crate::failure::Failures;
use crate::findings::{CheckedFile, Evidence, Findings};
use crate::flagged::is_flagged;
use crate::options::Invocation;
use crate::project::{Checked, Packages};
use crate::publishers::Objection;
use crate::rows::Decided;

/// The results of source comparisons, and of the rebuilds that followed for some packages.
struct Combined<'a> {
    compared: &'a Compared,
    rebuilt: &'a dyn Findings,
    /// The packages whose rebuild did not finish because of an outage.
    interrupted: BTreeSet<&'a Purl>,
}

impl Scan {
    /// Returns all packages that the target installs.
    pub fn packages(&self) -> Packages {
        self.project.packages_to_check(&self.compared)
    }

    /// Returns the packages that a rebuild could clear, and the upgrades in whose unchecked changes it could find a payload.
    pub fn worth_rebuilding(&self) -> Packages {
        let rows = self.project.rows(self.checked());
        let is_of_change = self.project.standards.since().is_some();
        let was_flagged = |file: &CheckedFile| is_flagged(&self.workspace.cache, file.conclusion.artifact.digest);
        let is_worthy = |decided: Decided| could_be_settled(&decided, is_of_change) || decided.files.iter().any(was_flagged);
        let worthy = self.project.items.iter().filter(|item| is_worthy(rows.decide(item)));
        let worthy: BTreeSet<_> = worthy.filter_map(|item| item.entry.purl.as_ref()).collect();
        // A rebuild can also take its source from Debian, and supports packages that a source comparison does not.
        let lacks_comparison = |package: &Purl| self.failures.get(package).is_some_and(|failure| !failure.is_outage);
        self.packages().into_iter().filter(|(package, _)| worthy.contains(package) || lacks_comparison(package)).collect()
    }

    /// Counts the packages outside `selected` that pass because their cooldown is over, with unchecked code that a rebuild could check.
    pub fn count_passed_unchecked(&self, selected: &Packages) -> usize {
        let rows = self.project.rows(self.checked());
        let passes_unchecked = |decided: Decided| {
            decided.row.outcome < Outcome::NotEnoughEvidence && buildable_files(&decided).any(CheckedFile::has_unchecked_code)
        };
        let passed = self.project.items.iter().filter(|item| passes_unchecked(rows.decide(item)));
        let passed = passed.filter_map(|item| item.entry.purl.as_ref()).filter(|package| !selected.contains_key(package));
        passed.collect::<BTreeSet<_>>().len()
    }

    /// Builds the report from the source comparisons and from `rebuilt`, the results of rebuilds.
    pub async fn report_with(&self, invocation: Invocation<'_>, rebuilt: Checked<'_>) -> anyhow::Result<Report> {
        let interrupted = rebuilt.failures.iter().filter(|(_, failure)| failure.is_outage).map(|(package, _)| package).collect();
        let findings = Combined { compared: &self.compared, rebuilt: rebuilt.findings, interrupted };
        let is_unsettled = |(package, _): &(&Purl, _)| rebuilt.findings.conclusions(package).is_empty();
        let failures = self.failures.iter().filter(is_unsettled).chain(rebuilt.failures);
        let failures: Failures = failures.map(|(package, failure)| (package.clone(), failure.clone())).collect();
        let checked = Checked { findings: &findings, failures: &failures, ..rebuilt };
        self.finish(invocation, checked).await
    }
}

/// Returns whether a rebuild could clear a package that does not pass, or could find a payload in the unchecked changes of an upgrade.
fn could_be_settled(decided: &Decided, is_of_change: bool) -> bool {
    let is_stopped = decided.row.outcome >= Outcome::NotEnoughEvidence;
    buildable_files(decided).any(|file| {
        // An action's base is named by a tag or a comment, which may lead to another commit now, so all its unchecked code counts as new.
        let has_unchecked_changes =
            if file.is_action() { file.has_unchecked_code() } else { file.code.as_ref().is_none_or(|code| code.has_unchecked_changes()) };
        let is_downgraded = file.conclusion.details.departure == Some(Weight::Downgraded);
        is_downgraded || (has_unchecked_changes && (is_stopped || is_of_change))
    })
}

/// Returns the files of a package about which a rebuild could tell more.
fn buildable_files(decided: &Decided) -> impl Iterator<Item = &CheckedFile> {
    // What a quorum of trusted publishers has rebuilt is settled, for or against the package.
    let is_open = |file: &&CheckedFile| {
        decided.imported.objection() != Some(Objection::Quorum) && !decided.imported.verified.contains(&file.conclusion.artifact.digest)
    };
    decided.files.iter().filter(is_open).filter(|file| {
        // Any other outcome means that the comparison is final: the package needs no build, or has no source to build.
        // A file that has code but no evidence was compared by the operators of a network.
        let awaits_build = file.evidence.as_ref().map_or(file.code.is_some(), |own| matches!(own.outcome, Built::NotAttempted { .. }));
        awaits_build && file.code.as_ref().is_none_or(|code| code.action_doubt.is_none())
    })
}

impl Combined<'_> {
    /// Returns the evidence of a file's rebuild, if that replaces the source comparison.
    ///
    /// A build that produced no package clears nothing, because an attacker can make a build fail.
    fn rebuild(&self, package: &Purl, digest: Digest) -> Option<Evidence> {
        let evidence = self.rebuilt.evidence(package, digest)?;
        let gravity = |evidence: &Evidence| evidence.account.as_ref().map(|account| (account.conclusion.accuses(), account.departure()));
        let compared = self.compared.own_file(package, digest).and_then(|file| file.evidence.as_ref());
        let is_milder = compared.is_some_and(|compared| gravity(&evidence) < gravity(compared));
        (evidence.outcome.rebuilt().is_some() || !is_milder).then_some(evidence)
    }

    /// Returns the conclusion of a file's rebuild. As in any scan, a finding gets no grace time.
    fn without_grace(&self, package: &Purl, conclusion: Conclusion) -> Option<Conclusion> {
        let account = self.rebuild(package, conclusion.artifact.digest)?.account;
        if conclusion.state == State::Pending && account.is_some_and(|account| account.conclusion.accuses()) {
            return Some(Conclusion { state: State::Suspect, disposition: Disposition::Violated, ..conclusion });
        }
        Some(conclusion)
    }
}

impl Findings for Combined<'_> {
    fn conclusions(&self, package: &Purl) -> Vec<Conclusion> {
        let mut all: Vec<_> = self.rebuilt.conclusions(package).into_iter().filter_map(|one| self.without_grace(package, one)).collect();
        for compared in self.compared.conclusions(package) {
            // A package must not pass on its comparison if the rebuild that the user asked for did not happen.
            let still_counts = !self.interrupted.contains(package) || compared.disposition == Disposition::Violated;
            if still_counts && all.iter().all(|rebuilt| rebuilt.artifact.digest != compared.artifact.digest) {
                all.push(compared);
            }
        }
        all
    }

    fn evidence(&self, package: &Purl, digest: Digest) -> Option<Evidence> {
        self.rebuild(package, digest).or_else(|| self.compared.evidence(package, digest))
    }

    fn file_names(&self, package: &Purl) -> Names {
        self.compared.file_names(package)
    }

    fn checksums(&self, package: &Purl, digest: Digest) -> Option<&BTreeSet<String>> {
        self.compared.checksums(package, digest)
    }

    fn look(&self, package: &Purl, digest: Digest) -> Option<Look> {
        self.compared.look(package, digest).filter(|_| self.rebuild(package, digest).is_none())
    }

    fn code(&self, package: &Purl, digest: Digest) -> Option<Arc<CheckedCode>> {
        let has_new_evidence =
            self.rebuild(package, digest).is_some_and(|evidence| !matches!(evidence.outcome, Built::NotAttempted { .. }));
        self.compared.code(package, digest).filter(|_| !has_new_evidence)
    }
}
