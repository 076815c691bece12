//! Decides whether the attestations of a network's operators can replace the inspection of a release.
//!
//! Their source comparisons can if they are about the very bytes that would be installed, and if each file passes with them. Any other
//! release is inspected, because its report needs the code.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::Context as _;
use quorate_inspect::inspector::changes::FileOrigin;
use quorate_proto::Digest;
use quorate_proto::track_record::Weight;
use quorate_report::NetworkSource;
use quorate_report::text::count;
use quorate_tally::comparisons::{ComparisonAnswer, ComparisonVerdict};
use quorate_tally::conclusion::{Conclusion, Details};
use quorate_tally::passage::Permission;
use quorate_tally::{Disposition, State};

use super::Task;
use crate::collect::code::CheckedCode;
use crate::collect::findings::{CheckedFile, CheckedRelease, Findings};
use crate::collect::pins::{self, PinMatch};
use crate::select::files::{self, ChosenFile};
use crate::settings::options::ScanOptions;
use crate::work::runner::Runner;

impl Task {
    /// Returns the `tasks` that the attestations do not settle, in their order. Adds the results of the others to `findings`.
    ///
    /// A registry is asked only if the dependency files do not say which bytes would be installed. No git host is asked.
    pub(in crate::collect::comparisons) async fn unattested(
        mut tasks: Vec<Self>,
        options: &ScanOptions,
        findings: &mut Findings,
    ) -> anyhow::Result<Vec<Self>> {
        let candidates: Vec<_> = tasks.iter().filter(|task| task.may_be_attested()).cloned().collect();
        let Some(first) = candidates.first() else { return Ok(tasks) };
        let _in_use = first.cache.lock_for_use().context("locking the cache")?;
        let time_limit = options.time_limit();
        // After an error the task goes on as any other, so that its inspection reports the error.
        let running = candidates.into_iter().map(|task| async move {
            let release = tokio::time::timeout(time_limit, task.attested_release()).await.ok()??;
            Some((task.package, release))
        });
        Runner::default().each(running, options.comparisons_at_once(), |ended| findings.extend(ended)).await?;
        tasks.retain(|task| !findings.contains_key(&task.package));
        Ok(tasks)
    }

    fn may_be_attested(&self) -> bool {
        !self.undisputed().is_empty() || !(self.failure.is_some() || self.known.network.conclusions(&self.package).is_empty())
    }

    /// Returns the comparisons that may replace an inspection. There are none if the user wants every package inspected in full.
    fn undisputed(&self) -> Vec<&ComparisonVerdict> {
        let may_replace = self.known.project.standards.settled_before().is_some();
        if may_replace { self.known.network.undisputed(&self.package, self.failure.as_ref()) } else { Vec::new() }
    }

    async fn attested_release(&self) -> Option<CheckedRelease> {
        let mut release = CheckedRelease::default();
        let verdicts = self.undisputed();
        let given = self.known.decided_digests(&self.package);
        for digest in self.installed_digests(&verdicts, &given, &mut release).await?.difference(&given) {
            let verdict = verdicts.iter().find(|verdict| verdict.artifact.digest == *digest)?;
            release.files.push(self.attested_file(verdict)?);
        }
        Some(release)
    }

    /// Returns the digests of the files that would be installed, or `None` if one of them is not known. `release` gets the names of Python files.
    ///
    /// `given` are the files that have a verdict from rebuilds.
    async fn installed_digests(
        &self,
        verdicts: &[&ComparisonVerdict],
        given: &BTreeSet<Digest>,
        release: &mut CheckedRelease,
    ) -> Option<BTreeSet<Digest>> {
        if let Some(chosen) = files::without_index(&self.package, &self.entries).ok()? {
            let mut digests = BTreeSet::new();
            for file in chosen {
                digests.insert(self.installed_digest(file, verdicts, given).await?);
            }
            return Some(digests);
        }
        release.names = verdicts.iter().map(|verdict| (verdict.artifact.digest, verdict.artifact.slot.file.to_string())).collect();
        let is_known = |digest: &Digest| given.contains(digest) || verdicts.iter().any(|verdict| verdict.artifact.digest == *digest);
        // Only the index knows the names of the other pinned files, whether one is unusual, and whether the release has gained a file.
        let may_be_unusual = self.other_wheels(release).iter().any(|digest| !is_known(digest));
        if files::may_have_unpinned(&self.entries) || !self.installed(release).iter().all(is_known) || may_be_unusual {
            self.choose_files(release).await.ok()?;
        }
        Some(self.installed(release)).filter(|installed| !installed.is_empty())
    }

    /// Returns the pinned files that may be wheels for other machines. There are none with a pack, because it is meant to work offline.
    fn other_wheels(&self, release: &CheckedRelease) -> Vec<Digest> {
        let may_count = self.known.counts_unusual_files && self.known.network.source() == Some(NetworkSource::Network);
        let apart = self.entries.iter().filter(|_| may_count).flat_map(|entry| self.known.choice(entry, &[], release).apart);
        apart.filter(|(_, name)| name.as_ref().is_none_or(|name| !name.ends_with(".tar.gz"))).map(|(digest, _)| digest).collect()
    }

    async fn installed_digest(&self, file: ChosenFile, verdicts: &[&ComparisonVerdict], given: &BTreeSet<Digest>) -> Option<Digest> {
        let is_named = |verdict: &ComparisonVerdict| match &file {
            Some(name) => verdict.artifact.slot.file == *name,
            None => self.package.has_one_file(),
        };
        let pin_match = |verdict: &ComparisonVerdict| pins::compare_file(&self.entries, verdict.artifact.digest, &verdict.checksums);
        if let Some(pinned) = verdicts.iter().find(|verdict| is_named(verdict) && pin_match(verdict) == PinMatch::Same) {
            return Some(pinned.artifact.digest);
        }
        // This downloads the file, so that the report can compare it with the pinned checksums.
        let published = self.inspector.published_digest(&self.package, file).await?;
        let is_allowed = |verdict: &&ComparisonVerdict| verdict.artifact.digest == published && pin_match(verdict) != PinMatch::Different;
        (given.contains(&published) || verdicts.iter().any(is_allowed)).then_some(published)
    }

    /// Returns the result that follows from a quorum's comparisons, unless the decision or the report needs the file's changes.
    fn attested_file(&self, verdict: &ComparisonVerdict) -> Option<CheckedFile> {
        let standards = &self.known.project.standards;
        let is_checked = verdict.undisputed()? == ComparisonAnswer::Checked;
        if !is_checked && self.known.pinned_before(&self.package).is_some() {
            return None;
        }
        let public_since = verdict.public_since?;
        // As in an inspection, the risk signals of a settled release are left out.
        let has_signals = !verdict.signals.is_empty() && standards.settled_before().is_none_or(|settled| public_since >= settled);
        let finding = if is_checked { "its commit contains all of its code" } else { "it has code that only a rebuild can check" };
        let conclusion = Conclusion {
            artifact: verdict.artifact.clone(),
            state: State::Unverified,
            disposition: Disposition::NotEnoughEvidence,
            published: Some(public_since),
            reason: format!("{} compared it with its source: {finding}", count(verdict.votes.len(), "operator")),
            details: Details { departure: has_signals.then_some(Weight::Notable), public_since: Some(public_since), ..Details::default() },
        };
        let worst = if is_checked { FileOrigin::Commit } else { FileOrigin::Generated };
        let code = CheckedCode::of_origin(worst);
        let file = CheckedFile { code: Some(Arc::new(code)), ..CheckedFile::of_others(conclusion) };
        (self.known.outlook(&self.package, &file, &self.cache).permission == Permission::Pass).then_some(file)
    }
}
