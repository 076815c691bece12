//! Remembers which files a rebuild on this machine has flagged, so that a later scan without that rebuild still fails them.
//!
//! Only findings are kept here. A rebuild that clears a file never lets a scan without rebuilds pass. See "Findings of rebuilds" in
//! `docs/spec/cache.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use quorate_lockfile::target::Names;
use quorate_proto::account::{Account, Conclusion as Answer};
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::result::{Outcome, RebuildResult};
use quorate_proto::{ArtifactId, Digest, Purl};
use quorate_registries::cache::Cache;
use quorate_registries::cache::limit::FLAGGED_PREFIX;
use quorate_report::Look;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::local::{self, LocalFinding};
use quorate_tally::{Disposition, Policy};
use serde::{Deserialize, Serialize};

use crate::code::CheckedCode;
use crate::cooldown::now;
use crate::facts::FactCache;
use crate::findings::{Evidence, Findings};
use crate::project::Project;

/// The version of the stored format. Entries of other versions have other names, so they are never read.
const FORMAT: u32 = 1;

/// The rebuild that has flagged a file, with its evidence files.
#[derive(Serialize, Deserialize)]
struct FlaggingRebuild {
    result: RebuildResult,
    report: Option<String>,
    differences: Option<String>,
}

/// The findings of the current run, in which each file that an earlier rebuild has flagged has the result of that rebuild.
pub(crate) struct WithFlagged<'a> {
    current: &'a dyn Findings,
    flagged: BTreeMap<ArtifactId, (Conclusion, Evidence)>,
}

/// Stores a rebuild that flags a file, or removes the stored one if this later rebuild does not flag the file.
///
/// A build that produced nothing changes nothing, because an attacker can make a build fail.
pub fn record(cache: &Cache, artifact: &ArtifactId, result: RebuildResult, evidence: &Evidence) -> io::Result<()> {
    let stored = FlaggingRebuild::read(cache, artifact.digest);
    if result.outcome.rebuilt().is_none() || stored.as_ref().is_some_and(|stored| stored.result.finished_at > result.finished_at) {
        return Ok(());
    }
    let text = |json: &Vec<u8>| String::from_utf8_lossy(json).into_owned();
    let rebuild =
        FlaggingRebuild { result, report: evidence.report.as_ref().map(text), differences: evidence.differences.as_ref().map(text) };
    if rebuild.flags(artifact) {
        cache.put_own_derived(&name(artifact.digest), &[&serde_json::to_vec(&rebuild)?])
    } else if stored.is_some() {
        std::fs::remove_file(cache.derived(&name(artifact.digest)))
    } else {
        Ok(())
    }
}

/// Returns whether an earlier rebuild has flagged the file with this digest.
pub(crate) fn is_flagged(cache: &Cache, digest: Digest) -> bool {
    FlaggingRebuild::read(cache, digest).is_some()
}

fn name(digest: Digest) -> String {
    format!("{FLAGGED_PREFIX}{FORMAT}-{}-{}", quorate_registries::owner::user_id(), digest.to_hex())
}

impl FlaggingRebuild {
    fn read(cache: &Cache, digest: Digest) -> Option<Self> {
        serde_json::from_slice(&cache.own_derived_bytes(&name(digest))?).ok()
    }

    /// Returns whether the result has a finding that only a build can make. Every scan looks for a missing commit, and checks a Go
    /// module, by itself.
    fn flags(&self, artifact: &ArtifactId) -> bool {
        let lacks_commit = |account: &Account| account.conclusion.accuses() && account.conclusion.awaits_commit();
        let needs_no_build = self.result.account.as_deref().is_some_and(|account| lacks_commit(account) || account.sum.is_some());
        // A bundle with code that no source produces is held, not failed, if the previous release differs too. That hold must last as well.
        let is_too_different = self.result.account.as_deref().is_some_and(|account| account.conclusion == Answer::TooDifferent);
        let holds_bundle = is_too_different && artifact.slot.package.is_action();
        matches!(self.result.outcome, Outcome::Different { .. })
            && !needs_no_build
            && (holds_bundle || self.conclude(artifact, &Policy::without_operators(), &[]).disposition == Disposition::Violated)
    }

    fn conclude(&self, artifact: &ArtifactId, policy: &Policy, vouches: &[Arc<VerifiedDeclaration>]) -> Conclusion {
        let RebuildResult { registry, outcome, source, anomalies, account, finished_at, .. } = &self.result;
        let no_comparison = Account::default();
        let account = account.as_deref().unwrap_or(&no_comparison);
        let finding = LocalFinding { artifact, registry, outcome, source: source.as_ref(), anomalies, account, first_seen: *finished_at };
        local::conclude(finding, policy, vouches, now())
    }

    fn into_evidence(self) -> Evidence {
        let Self { result, report, differences } = self;
        let evidence = Evidence::of_result(result, report.map(String::into_bytes), differences.map(String::into_bytes));
        Evidence { is_remembered: true, ..evidence }
    }
}

impl<'a> WithFlagged<'a> {
    pub(crate) fn of(current: &'a dyn Findings, project: &Project, cache: &Cache) -> Self {
        let mut flagged = BTreeMap::new();
        for package in project.packages().keys() {
            for file in current.conclusions(package).into_iter().filter(|file| file.disposition != Disposition::Violated) {
                let Some(rebuild) = FlaggingRebuild::read(cache, file.artifact.digest) else { continue };
                // If the current run has used that very rebuild, its own rules have decided.
                if current.evidence(package, file.artifact.digest).is_none_or(|evidence| evidence.outcome != rebuild.result.outcome) {
                    let conclusion = rebuild.conclude(&file.artifact, &project.advice.policy, &project.advice.vouches);
                    flagged.insert(file.artifact, (conclusion, rebuild.into_evidence()));
                }
            }
        }
        Self { current, flagged }
    }

    fn stored_evidence(&self, digest: Digest) -> Option<&Evidence> {
        self.flagged.iter().find(|(artifact, _)| artifact.digest == digest).map(|(_, (_, evidence))| evidence)
    }
}

impl Findings for WithFlagged<'_> {
    fn conclusions(&self, package: &Purl) -> Vec<Conclusion> {
        let replaced = |file: Conclusion| self.flagged.get(&file.artifact).map_or(file, |(conclusion, _)| conclusion.clone());
        self.current.conclusions(package).into_iter().map(replaced).collect()
    }

    fn evidence(&self, package: &Purl, digest: Digest) -> Option<Evidence> {
        self.stored_evidence(digest).cloned().or_else(|| self.current.evidence(package, digest))
    }

    fn file_names(&self, package: &Purl) -> Names {
        self.current.file_names(package)
    }

    fn look(&self, package: &Purl, digest: Digest) -> Option<Look> {
        self.current.look(package, digest).filter(|_| self.stored_evidence(digest).is_none())
    }

    fn code(&self, package: &Purl, digest: Digest) -> Option<Arc<CheckedCode>> {
        self.current.code(package, digest).filter(|_| self.stored_evidence(digest).is_none())
    }

    fn checksums(&self, package: &Purl, digest: Digest) -> Option<&BTreeSet<String>> {
        self.current.checksums(package, digest)
    }

    fn fact_cache(&self) -> Option<&FactCache> {
        self.current.fact_cache()
    }
}
