//! Runs the source comparison for the files of one release, and derives a conclusion for each file.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_inspect::{Inspection, Inspector};
use quorate_lockfile::Entry;
use quorate_lockfile::target::Names;
use quorate_proto::account::Account;
use quorate_proto::track_record::TrackRecord;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_registries::cache::Cache;
use quorate_report::Look;
use quorate_tally::State;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::local::{self, LocalFinding};

use super::compared::ComparedRelease;
use crate::failure::{Failure, PackageProblem, out_of_time};
use crate::files::{self, ChosenFile};
use crate::findings::Evidence;
use crate::given::Given;
use crate::progress::Line;
use crate::project::Project;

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
        for file in self.choose_files(&mut release.names).await? {
            let inspection = self.inspector.inspect(&self.package, file).await?;
            files::require_available(&inspection.outcome)?;
            let not_compared = || PackageProblem("it could not be compared with its source, so only a rebuild can check it".to_owned());
            let conclusion = self.conclude(&inspection, inspection.account.as_ref().ok_or_else(not_compared)?);
            let Inspection { outcome, source, account, report, differences, .. } = inspection;
            release.files.push((conclusion, Evidence { outcome, source, account, report, differences }));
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
        let now = Timestamp::from(SystemTime::now()).whole_seconds();
        let needs_own_clock = registry.published_at.is_none() && account.departure().is_some();
        let first_seen = if needs_own_clock { self.first_seen(artifact.digest, now) } else { now };
        let finding = LocalFinding { artifact, registry, outcome, source: source.as_ref(), anomalies, account, first_seen };
        let conclusion = local::conclude(finding, &self.project.advice.policy, &self.project.advice.vouches, now);
        if conclusion.state != State::Unverified || account.conclusion.accuses() {
            return conclusion;
        }
        Conclusion { reason: summary(self.package.version().unwrap_or_default(), account), ..conclusion }
    }

    /// Returns when this machine first saw a file, and records `now` if the file is new.
    ///
    /// If the registry states no upload time, the file's cooldown starts at this time.
    fn first_seen(&self, digest: Digest, now: Timestamp) -> Timestamp {
        let name = format!("seen-{}", digest.to_hex());
        self.cache.own_derived(&name).and_then(|text| text.parse().ok()).unwrap_or_else(|| {
            // A write error is ignored, because its only effect is that the cooldown starts again with the next scan.
            let _ = self.cache.put_own_derived(&name, &[now.to_string().as_bytes()]);
            now
        })
    }
}

/// Returns a one-line summary that says how much of a release's code was found in its commit, and then lists the release's risk signals.
fn summary(version: &str, account: &Account) -> String {
    let mut clauses = vec![format!("{version} has {}", Look::of(account).meaning())];
    clauses.extend(account.track_record.iter().flat_map(TrackRecord::clauses));
    clauses.join("; ")
}
