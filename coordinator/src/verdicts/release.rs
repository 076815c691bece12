//! Reads what the network knows about a release, from rebuilds and from comparisons, and decides about it.

mod newest;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_proto::declaration::{Declaration, VerifiedDeclaration};
use quorate_proto::verified::VerifiedStatement;
use quorate_proto::version::list_order;
use quorate_proto::{ArtifactId, Purl, Timestamp};
use quorate_report::advice::Decision;
use quorate_tally::advisories::Advisories;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::cooldown::{CooldownFacts, KnownFiles};
use quorate_tally::file_comparisons::FileComparisons;
use quorate_tally::passage::{Basis, Clause, ReleasePassage, decide_release};
use quorate_tally::{Flag, Policy, State};

use super::answer::newest_results;
use crate::store::rows::unqualified;
use crate::store::{Budget, LoggedComparison, Store, StoreError, VerdictView};
pub(crate) use newest::Newest;

/// The most rebuilt files that are read of a release, and the most rebuilt or compared releases that are listed of a package.
const FILES_READ_MAX: usize = 1_000;
const RELEASES_READ_MAX: usize = 1_000;

/// Reads releases under one policy, and decides about them as of one time.
pub(crate) struct ReleaseReader<'r> {
    store: &'r Store,
    policy: &'r Policy,
    advisories: Advisories,
    /// The declarations that can exclude a comparison from the count.
    exclusions: Vec<Arc<VerifiedDeclaration>>,
    now: Timestamp,
}

/// The releases of a package that the network knows.
pub(crate) struct Versions {
    /// The newest is first.
    pub(crate) releases: Vec<Purl>,
    package: Purl,
    /// Whether some are missing. The store does not sort versions, so the newest may be among them.
    pub(crate) is_truncated: bool,
}

/// A release with its evidence and its decision.
pub(crate) struct Release {
    pub(crate) package: Purl,
    pub(crate) rebuilt: Vec<RebuiltFile>,
    pub(crate) compared: Vec<FileComparisons>,
    pub(crate) answer: ReleasePassage,
    /// Whether every file with a rebuild attestation was read and has a verdict.
    is_complete: bool,
}

/// A file with a verdict from rebuilds.
pub(crate) struct RebuiltFile {
    pub(crate) view: VerdictView,
    /// The results behind its votes, the newest first.
    pub(crate) results: Vec<Arc<VerifiedStatement>>,
}

impl<'r> ReleaseReader<'r> {
    pub(crate) fn new(store: &'r Store, policy: &'r Policy, now: Timestamp) -> Self {
        let declarations = store.declarations();
        let all = || declarations.all().map(|(_, declared)| declared);
        let excludes =
            |one: &&Arc<VerifiedDeclaration>| matches!(one.declaration(), Declaration::Revocation(_) | Declaration::Retraction(_));
        let advisories = Advisories::among(policy, all().map(Arc::as_ref));
        Self { store, policy, advisories, exclusions: all().filter(excludes).cloned().collect(), now }
    }

    /// Lists the releases that were rebuilt, compared or named by an advisory. They keep the qualifiers of `package`.
    pub(crate) fn versions_of(&self, package: &Purl) -> Result<Versions, StoreError> {
        let package = package.without_version();
        let (mut releases, mut is_truncated) = self.store.rebuilt_releases_of(&package, RELEASES_READ_MAX)?;
        // The list of compared releases does not tell registries apart.
        if !is_qualified(&package) {
            releases = releases.into_iter().map(|release| unqualified(&release).parse().unwrap_or(release)).collect();
            let compared = self.store.compared_releases_of(&package, RELEASES_READ_MAX + 1)?;
            is_truncated |= compared.len() > RELEASES_READ_MAX;
            releases.extend(compared);
            releases.extend(self.advisories.releases_of(self.policy, &package));
        }
        let by_version: BTreeMap<_, _> = releases.into_iter().map(|release| (version(&release).to_owned(), release)).collect();
        let mut releases: Vec<_> = by_version.into_values().collect();
        releases.sort_by(|one, other| list_order(package.version_order(), version(other), version(one)));
        Ok(Versions { releases, package, is_truncated })
    }

    /// Reads a release. Returns `None` if no evidence about it counts.
    pub(crate) fn read(&self, release: &Purl) -> Result<Option<Release>, StoreError> {
        Ok(self.read_counted(release)?.0)
    }

    /// Also returns whether every file with a rebuild attestation was read and has a verdict.
    fn read_counted(&self, release: &Purl) -> Result<(Option<Release>, bool), StoreError> {
        let (files, is_truncated) = self.store.artifacts_of(release, FILES_READ_MAX, &Budget::default())?;
        let (mut rebuilt, mut known, mut is_complete) = (Vec::new(), KnownFiles::default(), !is_truncated);
        for file in files {
            let view = self.store.verdict(&file)?;
            is_complete &= view.is_some();
            let Some(view) = view.filter(|view| !view.verdict.flags.contains(&Flag::Drill)) else { continue };
            let mut results = newest_results(self.store, &view, usize::MAX)?;
            let mut conclusion = Conclusion::of(self.policy, &view.verdict, results.iter().map(Arc::as_ref));
            // Without an upload time, a cooldown starts with the verdict.
            conclusion.published.get_or_insert(view.time);
            known
                .cooldowns
                .insert(file, CooldownFacts::of_verdict(self.policy, &view.verdict, &conclusion, results.iter().map(Arc::as_ref)));
            known.conclusions.push(conclusion);
            results.retain(|result| view.verdict.votes.iter().any(|vote| vote.results.contains(&result.digest())));
            rebuilt.push(RebuiltFile { view, results });
        }
        rebuilt.sort_by(|one, other| one.artifact().cmp(other.artifact()));
        let compared = self.comparisons(release)?;
        let answer = decide_release(self.policy, &self.advisories, release, &known, &compared, self.now);
        Ok((answer.map(|answer| Release { package: release.clone(), rebuilt, compared, answer, is_complete }), is_complete))
    }

    fn comparisons(&self, release: &Purl) -> Result<Vec<FileComparisons>, StoreError> {
        let verify = |logged: LoggedComparison| Ok((logged.verify()?.logged_at(logged.log_index), logged.item));
        let signed = self.store.comparisons_of(release)?.comparisons.into_iter().map(verify).collect::<Result<_, StoreError>>()?;
        let mut files = FileComparisons::count_as_of(self.policy, signed, &self.exclusions, Some(self.now));
        files.retain(|file| !is_qualified(release) || file.verdict.artifact.slot.is_of(release));
        Ok(files)
    }
}

fn is_qualified(package: &Purl) -> bool {
    unqualified(package) != package.to_string()
}

fn version(release: &Purl) -> &str {
    release.version().unwrap_or_default()
}

impl RebuiltFile {
    pub(crate) fn artifact(&self) -> &ArtifactId {
        &self.view.verdict.artifact
    }
}

impl Release {
    /// Returns the decision. A release is held while one of its files has no verdict yet.
    pub(crate) fn decision(&self) -> Decision {
        Decision::from(self.answer.passage.permission).max(if self.is_complete { Decision::Pass } else { Decision::Hold })
    }

    /// Returns whether it passes, and a quorum's rebuilds match all of its files. An approval is no match.
    pub(crate) fn is_matched(&self) -> bool {
        let is_approved = self.rebuilt.iter().any(|file| file.view.verdict.state == State::Explained);
        self.decision() == Decision::Pass && self.answer.basis == Basis::Verified && !is_approved
    }

    /// Returns whether its maintainer can improve the decision. A verified release without a risk signal only waits for its cooldown.
    pub(crate) fn needs_maintainer(&self) -> bool {
        self.answer.basis != Basis::Verified || self.answer.passage.clause == Clause::Departure
    }

    /// Returns whether a quorum, or an advisory, has flagged it.
    pub(crate) fn is_flagged(&self) -> bool {
        let is_flagged_in_comparisons = self.worst_compared().is_some_and(|file| file.verdict.holds_file());
        self.decision() == Decision::Fail || (self.answer.basis == Basis::FlaggedByComparisons && is_flagged_in_comparisons)
    }

    /// Returns whether comparisons decide, in place of a verdict from rebuilds.
    pub(crate) const fn rests_on_comparisons(&self) -> bool {
        matches!(self.answer.basis, Basis::Compared | Basis::FlaggedByComparisons)
    }

    /// Returns the verdict on the file that decides.
    pub(crate) fn worst_rebuilt(&self) -> Option<&RebuiltFile> {
        self.rebuilt.iter().find(|file| Some(file.artifact()) == self.answer.file.as_ref())
    }

    /// Returns the comparisons of the file that decides.
    pub(crate) fn worst_compared(&self) -> Option<&FileComparisons> {
        self.compared.iter().find(|file| Some(&file.verdict.artifact) == self.answer.file.as_ref())
    }

    /// Returns the median of the upload times that the operators state, so that one operator cannot choose it.
    pub(crate) fn uploaded(&self) -> Option<Timestamp> {
        let of_results = self.rebuilt.iter().flat_map(|file| &file.results).map(|result| &result.result().registry);
        let of_comparisons = self.compared.iter().flat_map(|file| &file.comparisons).map(|comparison| &comparison.findings().registry);
        let mut times: Vec<_> = of_results.chain(of_comparisons).filter_map(|registry| registry.published_at).collect();
        times.sort_unstable();
        times.get(times.len() / 2).copied()
    }

    /// Returns how many attestations were read for it.
    pub(crate) fn attestations(&self) -> usize {
        let of_rebuilds = self.rebuilt.iter().map(|file| file.results.len());
        of_rebuilds.chain(self.compared.iter().map(|file| file.comparisons.len())).sum()
    }
}
