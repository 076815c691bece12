//! Runs the source comparison for the files of one release, and derives a conclusion for each file.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate_inspect::{Inspection, Inspector};
use quorate_lockfile::Entry;
use quorate_lockfile::target::Names;
use quorate_proto::account::Account;
use quorate_proto::track_record::TrackRecord;
use quorate_proto::{Digest, Purl};
use quorate_registries::cache::Cache;
use quorate_report::Look;
use quorate_tally::State;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::local::{self, LocalFinding};

use super::compared::ComparedRelease;
use crate::cooldown::{first_seen, now};
use crate::failure::{Failure, PackageProblem, out_of_time};
use crate::files::{self, ChosenFile};
use crate::findings::{CheckedFile, Evidence};
use crate::given::Given;
use crate::progress::Line;
use crate::project::Project;
use crate::upgrades::Upgrade;

/// The task of checking one release.
pub(super) struct Task {
    pub(super) project: Arc<Project>,
    pub(super) given: Arc<Given>,
    pub(super) inspector: Inspector,
    pub(super) cache: Cache,
    pub(super) package: Purl,
    /// All entries of dependency files that name the release.
    pub(super) entries: Vec<Entry>,
}

impl Task {
    /// Returns whether the task can be skipped, because every file that would be installed already has a verdict.
    ///
    /// Such a verdict comes from the offline verdict database or from an earlier rebuild.
    pub(super) fn is_settled(&self) -> bool {
        let known = self.given.with(&self.package, Vec::new());
        self.is_given(&self.installed(&Names::default()))
            && !files::may_have_unpinned(&self.entries)
            && !self.project.lacks_bytes(&self.package, &known, &self.cache)
    }

    /// Compares the release's files until all are done, a comparison fails, or `time_limit` is reached.
    ///
    /// `_line` is held only to keep the package in the progress display until the task ends.
    pub(super) async fn run(self, time_limit: Duration, _line: Line) -> ComparedRelease {
        let mut release = ComparedRelease { package: self.package.clone(), names: Names::default(), files: Vec::new(), failure: None };
        let ended = tokio::time::timeout(time_limit, self.compare_files(&mut release)).await;
        let error = ended.unwrap_or_else(|_| Err(out_of_time(time_limit))).err();
        ComparedRelease { failure: error.as_ref().map(Failure::of), ..release }
    }

    async fn compare_files(&self, release: &mut ComparedRelease) -> anyhow::Result<()> {
        let pinned = self.project.pinned_before(&self.package);
        let inspector = self.inspector.clone().upgrading_from(self.project.upgraded_from(&self.package));
        let upgrade = Upgrade { inspector: &inspector, cache: &self.cache, standards: &self.project.standards, pinned };
        for file in self.choose_files(&mut release.names).await? {
            let inspection = inspector.inspect(&self.package, file).await?;
            files::require_available(&inspection.outcome)?;
            let not_compared = || PackageProblem("it could not be compared with its source, so only a rebuild can check it".to_owned());
            let conclusion = self.conclude(&inspection, inspection.account.as_ref().ok_or_else(not_compared)?);
            let file = CheckedFile { conclusion, evidence: Some(Evidence::of(&inspection)), code: None };
            // The conclusion is kept even if the time limit ends the next step.
            release.files.push(file.clone());
            let code = upgrade.check(&inspection, &file).await;
            release.files.last_mut().expect("a file has just been added").code = Some(Arc::new(code));
        }
        Ok(())
    }

    /// Chooses the files that would be installed and have no verdict yet. Fills in `names` if the registry is asked for its list.
    async fn choose_files(&self, names: &mut Names) -> anyhow::Result<Vec<ChosenFile>> {
        if let Some(chosen) = files::without_index(&self.package, &self.entries)? {
            return Ok(chosen);
        }
        let listed = self.inspector.python_files(&self.package).await?;
        *names = listed.iter().map(|(name, digest)| (*digest, name.to_string())).collect();
        Ok(files::among_listed(listed, &self.entries, &self.installed(names), |digests| self.is_given(digests))?)
    }

    fn installed(&self, names: &Names) -> BTreeSet<Digest> {
        let known = self.given.with(&self.package, Vec::new());
        files::installed(&self.entries, |entry| self.project.choice_among(entry, &known, names))
    }

    /// Returns whether every file in `pinned` already has a verdict. If `pinned` is empty, a verdict on any file of the release is enough.
    fn is_given(&self, pinned: &BTreeSet<Digest>) -> bool {
        let given = self.given.digests(&self.package);
        !given.is_empty() && pinned.is_subset(&given)
    }

    fn conclude(&self, inspection: &Inspection, account: &Account) -> Conclusion {
        let Inspection { artifact, registry, outcome, source, anomalies, .. } = inspection;
        let now = now();
        let first_seen = if registry.published_at.is_none() { first_seen(&self.cache, artifact.digest) } else { now };
        let finding = LocalFinding { artifact, registry, outcome, source: source.as_ref(), anomalies, account, first_seen };
        let conclusion = local::conclude(finding, &self.project.advice.policy, &self.project.advice.vouches, now);
        if conclusion.state != State::Unverified || account.conclusion.accuses() {
            return conclusion;
        }
        Conclusion { reason: summary(self.package.version().unwrap_or_default(), account), ..conclusion }
    }
}

/// Returns a one-line summary that says how much of a release's code was found in its commit, and then lists the release's risk signals.
fn summary(version: &str, account: &Account) -> String {
    let mut clauses = vec![format!("{version} has {}", Look::of(account).meaning())];
    clauses.extend(account.track_record.iter().flat_map(TrackRecord::clauses));
    clauses.join("; ")
}
