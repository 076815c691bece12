//! Builds the report row for each package from everything that the scan knows about the package.

use std::collections::BTreeSet;

use quorate_lockfile::project::Item;
use quorate_proto::Digest;
use quorate_proto::Purl;
use quorate_registries::cache::Cache;
use quorate_report::{Facts, Outcome, Row, RowState};
use quorate_tally::conclusion::Conclusion;
use quorate_tally::decision::Question;
use quorate_tally::passage::{FileAge, Tolerance};
use quorate_tally::{Disposition, State};

use super::accepted::Acceptance;
use super::{pins, review};
use crate::failure::Failures;
use crate::findings::Findings;
use crate::project::Project;

/// The inputs that are shared by all rows of a report.
pub(crate) struct Rows<'a> {
    pub(crate) project: &'a Project,
    pub(crate) findings: &'a dyn Findings,
    pub(crate) cache: &'a Cache,
    /// The command that the user has run.
    pub(crate) command: &'a str,
    /// The user's policy and its advisories.
    pub(crate) facts: Facts<'a>,
    pub(crate) tolerance: Tolerance<'a>,
    pub(crate) failures: &'a Failures,
    /// Whether a dependency on a local archive fails the scan. Unlike a local directory, an archive cannot be reviewed in a diff.
    pub(crate) holds_archives: bool,
}

impl Rows<'_> {
    /// Builds the row for a package, including its review details, and applies `.quorate-accepted` to the row.
    pub(crate) fn of(&self, item: &Item) -> Row {
        let (mut row, files) = self.decided(item);
        let checked = || item.entry.purl.iter().flat_map(|package| files.iter().map(move |digest| (package, *digest)));
        let results: Vec<_> = checked().filter_map(|(package, digest)| self.findings.evidence(package, digest)).collect();
        let mut review = review::of(&results, row.outcome);
        if item.entry.patched {
            review.unchecked = Some("the project patches it, and the patch was not examined".to_owned());
        }
        if matches!(row.kind(), Some(RowState::Verdict(state)) if state.is_undecided()) {
            row.look = checked().filter_map(|(package, digest)| self.findings.look(package, digest)).max();
        }
        match Acceptance::of(&row, &item.entry, &files) {
            Some(line) if self.project.accepted.has(&line) => (row.outcome, row.is_accepted) = (Outcome::Ignored, true),
            line => review.accept = line.map(|line| line.command(self.command)),
        }
        Row { review: Some(Box::new(review)), ..row }
    }

    /// Builds the row for a package, without the diffs and risk signals that reviewers see. Also returns the digests of the published files
    /// that the row covers.
    fn decided(&self, item @ Item { file, entry }: &Item) -> (Row, BTreeSet<Digest>) {
        let facts = self.facts;
        let known = entry.purl.as_ref().map(|package| self.conclusions(package)).unwrap_or_default();
        let choice = self.project.choice(entry, self.findings);
        let with_results = Facts { known: &known, ..facts };
        let mut row = Row::of_choice(file, entry, with_results, &choice);
        if let Some(addressed) = entry.addressed().filter(|_| entry.sha256().is_empty()) {
            row = row.or_addressed(Row::of(file, &addressed, facts));
        }
        if let Some(path) = entry.location.as_deref().filter(|path| self.holds_archives && row.is(RowState::Path) && is_archive(path)) {
            row = row.restated(RowState::Url, Outcome::NotEnoughEvidence, format!("comes from the archive {path}, which was not examined"));
        }
        if Row::outside(file, entry).is_some() {
            return (row.under(self.tolerance, FileAge::NotConsidered), BTreeSet::new());
        }
        // Keep the files for the target platform. Also keep any other file that violates the policy, because it blocks the whole release.
        let is_judged = |digest: &Digest, disposition| !choice.apart.contains_key(digest) || disposition == Disposition::Violated;
        let pinned = entry.sha256();
        let files = known.iter().filter(|file| is_judged(&file.artifact.digest, file.disposition)).map(|file| file.artifact.digest);
        let files = files.filter(|digest| pinned.is_empty() || pinned.contains(digest)).collect();
        let row = self.with_failure(self.with_pins(row, item, &files), item);
        // If no file was checked, ignore the package's age: an upload time in a lock file must not let an unchecked package pass.
        let age = if files.is_empty() { FileAge::NotConsidered } else { with_results.published(entry, &choice).into() };
        (row.under(self.tolerance, age), files)
    }

    /// Returns the conclusions for a release's files, after applying the user's options and the advisories.
    fn conclusions(&self, package: &Purl) -> Vec<Conclusion> {
        let mut known = self.findings.conclusions(package);
        for file in &mut known {
            let digest = file.artifact.digest;
            // Apply `--allow-unverified`, except to a file that was checked on this machine without a source comparison, because such a
            // check says nothing about the file.
            if self.findings.evidence(package, digest).is_none_or(|evidence| evidence.account.is_some()) {
                file.disposition = self.tolerance.disposition_of(file);
            }
            // Check every file against the advisories, because one compromised file also blocks the other files of its release.
            let question = Question { package: Some(&file.artifact.slot.package), digest: Some(digest), file: None };
            if let Some(advisory) = self.facts.advisories.against(self.facts.policy, question).first() {
                file.state = State::Compromised;
                file.disposition = Disposition::Violated;
                file.reason = advisory.to_string();
            }
        }
        known
    }

    /// Blocks an npm package if the checksum in its lock file does not match the file that the registry publishes.
    ///
    /// The package also fails if its checksum has changed and could not be compared with the published file.
    fn with_pins(&self, row: Row, Item { entry, .. }: &Item, files: &BTreeSet<Digest>) -> Row {
        let is_compared =
            pins::has_only_others(entry) && row.outcome != Outcome::Violated && matches!(row.kind(), Some(RowState::Verdict(_)));
        let Some(published) = files.first().filter(|_| is_compared) else { return row };
        match pins::are_kept(entry, *published, self.cache) {
            Some(false) => row.restated(RowState::OtherBytes, Outcome::Violated, format!("not the published file: that is {published}")),
            None if entry.purl.as_ref().is_some_and(|package| self.project.repinned.contains(package)) => {
                let reason = "its checksum has changed, and the published file could not be compared with it".to_owned();
                row.restated(RowState::NotLookedAt, Outcome::NotEnoughEvidence, reason)
            }
            Some(true) | None => row,
        }
    }

    /// If the row lacks evidence and the latest attempt to check its package failed, adds that failure to the row's reason.
    fn with_failure(&self, row: Row, Item { entry, .. }: &Item) -> Row {
        let failure = entry.purl.as_ref().and_then(|package| self.failures.get(package));
        let Some(failure) = failure.filter(|_| row.outcome == Outcome::NotEnoughEvidence) else { return row };
        let is_unknown = row.is(RowState::Unknown) && row.details.caveat.is_none();
        let reason = if is_unknown { failure.text.clone() } else { format!("{}; last try: {}", row.reason, failure.text) };
        if failure.is_outage && (is_unknown || row.is(RowState::Partly)) {
            row.restated(RowState::NotLookedAt, Outcome::NotEnoughEvidence, reason)
        } else {
            Row { reason, ..row }
        }
    }
}

fn is_archive(path: &str) -> bool {
    let name = path.split(['#', '(']).next().unwrap_or_default().to_ascii_lowercase();
    [".tgz", ".tar", ".tar.gz", ".tar.bz2", ".tar.xz", ".whl", ".zip", ".egg"].iter().any(|ending| name.ends_with(ending))
}
