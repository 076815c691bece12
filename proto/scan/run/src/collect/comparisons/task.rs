//! Runs the source comparison for the files of one release, and derives a conclusion for each file.

mod attested;
mod reuse;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate_inspect::Inspector;
use quorate_inspect::registry::pypi::listing::PythonListing;
use quorate_lockfile::Entry;
use quorate_proto::account::Account;
use quorate_proto::{Digest, FileName, Purl};
use quorate_registries::cache::Cache;
use quorate_report::Look;
use quorate_tally::State;
use quorate_tally::local::{self, LocalFinding};

use crate::clock::now;
use crate::collect::fact_cache::{FactCache, FileFacts};
use crate::collect::findings::{CheckedFile, CheckedRelease};
use crate::collect::known::KnownProject;
use crate::collect::pins;
use crate::collect::upgrades::Upgrade;
use crate::select::files::{self, ChosenFile};
use crate::work::failure::{Failure, PackageProblem, out_of_time};
use crate::work::progress::Line;

/// The task of checking one release.
#[derive(Clone)]
pub(super) struct Task {
    pub(super) known: Arc<KnownProject>,
    pub(super) facts: Arc<FactCache>,
    pub(super) inspector: Inspector,
    pub(super) cache: Cache,
    pub(super) package: Purl,
    /// All entries of dependency files that name the release.
    pub(super) entries: Vec<Entry>,
    /// Why the release's comparison on this machine has failed, if it has been tried already.
    pub(super) failure: Option<Failure>,
}

impl Task {
    /// Returns whether the task can be skipped, because every file that would be installed already has a verdict.
    ///
    /// Such a verdict comes from a coordinator, from the offline verdict database or from an earlier rebuild.
    pub(super) fn has_verdicts(&self) -> bool {
        let known = self.known.conclusions(&self.package, Vec::new());
        self.is_given(&self.installed(&CheckedRelease::default()))
            && !files::may_have_unpinned(&self.entries)
            && !self.known.lacks_bytes(&self.package, &known, &self.cache)
    }

    /// Compares the release's files until all are done, a comparison fails, or `time_limit` is reached.
    ///
    /// `_line` is held only to keep the package in the progress display until the task ends.
    pub(super) async fn run(self, time_limit: Duration, _line: Line) -> CheckedRelease {
        let mut release = CheckedRelease::default();
        let ended = tokio::time::timeout(time_limit, self.compare_files(&mut release)).await;
        let error = ended.unwrap_or_else(|_| Err(out_of_time(time_limit))).err();
        release.failure = error.as_ref().map(Failure::of);
        release
    }

    async fn compare_files(&self, release: &mut CheckedRelease) -> anyhow::Result<()> {
        let stored = self.stored_facts();
        for file in self.choose_files(release).await? {
            if let Some(checked) = self.recall_file(&stored, &file, &release.names).await {
                release.files.push(checked);
                continue;
            }
            release.inspections += 1;
            match self.inspect(&file, release).await.inspect_err(|_| self.facts.forget(&self.package, &file))? {
                Some(facts) if self.passing(&facts).is_some() => self.facts.store(&self.package, release, facts),
                _ => self.facts.forget(&self.package, &file),
            }
        }
        Ok(())
    }

    /// Inspects one file, adds its result to `release`, and returns the facts that the result follows from.
    ///
    /// Returns `None` if the release's repository could not be read. Those facts must not be stored, because it may be back at any time.
    async fn inspect(&self, chosen: &ChosenFile, release: &mut CheckedRelease) -> anyhow::Result<Option<FileFacts>> {
        let began_at = now();
        let upgraded_from = self.known.upgraded_from(&self.package);
        let settled_before = self.known.project.standards.settled_before();
        let inspector = self.inspector.clone().upgrading_from(upgraded_from.clone()).skipping_signals_before(settled_before);
        let inspection = inspector.inspect(&self.package, chosen.clone()).await?;
        files::require_available(&inspection.outcome)?;
        let not_compared = || PackageProblem("it could not be compared with its source, so only a rebuild can check it".to_owned());
        let mut facts = FileFacts::of(&inspection, chosen.clone(), upgraded_from, began_at).ok_or_else(not_compared)?;
        facts.checksums = pins::matching(&self.entries, facts.artifact.digest, &self.cache);
        let file = self.conclude(&facts);
        // The conclusion is kept even if the time limit ends the next step.
        release.files.push(file.clone());
        let code = self.upgrade(&inspector).check(&inspection, &file).await;
        facts.worst = code.worst;
        release.files.last_mut().expect("a file has just been added").code = Some(Arc::new(code));
        Ok((!inspection.is_repository_unread).then_some(facts))
    }

    fn upgrade<'a>(&'a self, inspector: &'a Inspector) -> Upgrade<'a> {
        Upgrade { inspector, cache: &self.cache, known: &self.known, package: &self.package }
    }

    /// Chooses the files that would be installed and have no verdict yet. If the registry is asked for its list, `release` gets it.
    async fn choose_files(&self, release: &mut CheckedRelease) -> anyhow::Result<Vec<ChosenFile>> {
        if let Some(chosen) = files::without_index(&self.package, &self.entries)? {
            return Ok(chosen);
        }
        let PythonListing { files: listed, local_version, unusual } = self.inspector.python_listing(&self.package).await?;
        if let Some(local) = local_version.filter(|_| files::may_have_unpinned(&self.entries)) {
            return Err(PackageProblem(format!("installers take its index's version {local} instead: pin that version, or a hash")).into());
        }
        release.unusual = unusual;
        self.choose_listed(listed, release)
    }

    /// Chooses among the files that a Python index has `listed`, and adds their names to `release`.
    fn choose_listed(&self, listed: Vec<(FileName, Digest)>, release: &mut CheckedRelease) -> anyhow::Result<Vec<ChosenFile>> {
        release.names = listed.iter().map(|(name, digest)| (*digest, name.to_string())).collect();
        Ok(files::among_listed(listed, &self.entries, &self.installed(release), |digests| self.is_given(digests))?)
    }

    fn installed(&self, release: &CheckedRelease) -> BTreeSet<Digest> {
        let known = self.known.conclusions(&self.package, Vec::new());
        files::installed(&self.entries, |entry| self.known.choice(entry, &known, release))
    }

    /// Returns whether every file in `pinned` already has a verdict. If `pinned` is empty, a verdict on any file of the release is enough.
    fn is_given(&self, pinned: &BTreeSet<Digest>) -> bool {
        let given = self.known.decided_digests(&self.package);
        !given.is_empty() && pinned.is_subset(&given)
    }

    /// Derives a file's conclusion from its facts, under the user's current policy and approvals.
    fn conclude(&self, facts: &FileFacts) -> CheckedFile {
        let FileFacts { artifact, registry, outcome, source, anomalies, account, .. } = facts;
        let now = now();
        let first_seen = if registry.published_at.is_none() { self.cache.first_seen(artifact.digest) } else { now };
        let finding = LocalFinding { artifact, registry, outcome, source: source.as_ref(), anomalies, account, first_seen };
        let mut conclusion = local::conclude(finding, &self.known.project.advice.policy, &self.known.project.advice.vouches, now);
        if conclusion.state == State::Unverified && !account.conclusion.accuses() {
            conclusion.reason = summary(&self.package, account);
        }
        CheckedFile { checksums: Some(facts.checksums.clone()), ..CheckedFile::new(conclusion, Some(facts.evidence())) }
    }
}

/// Returns a one-line summary that says how much of a release's code was found in its commit, and then lists the release's risk signals.
fn summary(package: &Purl, account: &Account) -> String {
    let version = package.version().unwrap_or_default();
    let mut clauses = vec![format!("{version} has {}", Look::of(account).meaning())];
    clauses.extend(account.track_record.iter().flat_map(|record| record.clauses_about(package)));
    clauses.join("; ")
}
