//! Remembers which files a rebuild on this machine has flagged, so that a later scan without that rebuild still fails them.
//!
//! Only findings are kept here. A rebuild that clears a file never lets a scan without rebuilds pass. See "Client" in
//! `docs/spec/storage.md`.

use std::io;
use std::sync::Arc;

use quorate_proto::account::{Account, Conclusion as Answer};
use quorate_proto::declaration::VerifiedDeclaration;
use quorate_proto::result::uncounted::LEFT_OUT_PART;
use quorate_proto::result::{Outcome, RebuildResult};
use quorate_proto::{ArtifactId, Digest};
use quorate_registries::cache::Cache;
use quorate_registries::cache::limit::FLAGGED_PREFIX;
use quorate_tally::conclusion::Conclusion;
use quorate_tally::local::{self, LocalFinding};
use quorate_tally::{Disposition, Policy};
use serde::{Deserialize, Serialize};

use super::findings::{Evidence, Findings, Method};
use crate::clock::now;
use crate::settings::advice::Advice;

/// The version of the stored format. Entries of other versions have other names, so they are never read.
const FORMAT: u32 = 1;

/// The rebuild that has flagged a file, with its evidence files.
#[derive(Serialize, Deserialize)]
struct FlaggingRebuild {
    result: RebuildResult,
    report: Option<String>,
    differences: Option<String>,
}

/// Gives each file that an earlier rebuild has flagged the result of that rebuild, unless the file fails anyway.
pub(super) fn apply(findings: &mut Findings, advice: &Advice, cache: &Cache) {
    let files = findings.values_mut().flat_map(|release| &mut release.files);
    for file in files.filter(|file| file.conclusion.disposition != Disposition::Violated) {
        let Some(rebuild) = FlaggingRebuild::read(cache, file.digest()) else { continue };
        // If the current run has used that very rebuild, its own rules have decided.
        if file.evidence.as_ref().is_none_or(|evidence| evidence.outcome != rebuild.result.outcome) {
            file.conclusion = rebuild.conclude(&file.conclusion.artifact, &advice.policy, &advice.vouches);
            file.evidence = Some(rebuild.into_evidence());
            file.code = None;
        }
    }
}

/// Stores a rebuild that flags a file, or removes the stored one if this later rebuild does not flag the file.
///
/// A build that produced nothing changes nothing, because an attacker can make a build fail.
pub fn record(cache: &Cache, artifact: &ArtifactId, result: RebuildResult, evidence: &Evidence) -> io::Result<()> {
    let stored = FlaggingRebuild::read(cache, artifact.digest);
    if result.outcome.rebuilt().is_none() || stored.as_ref().is_some_and(|stored| stored.result.finished_at > result.finished_at) {
        return Ok(());
    }
    let rebuild = FlaggingRebuild { result, report: evidence.report.clone(), differences: evidence.differences.clone() };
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
        // Code that no source produces is held, not failed, if an action's previous release differs too, or if the rebuild went without a
        // new part of the release workflow. Those holds must last as well.
        let is_too_different = self.result.account.as_deref().is_some_and(|account| account.conclusion == Answer::TooDifferent);
        let went_without_part = self.result.assists.iter().any(|assist| assist.name == LEFT_OUT_PART);
        let holds_code = is_too_different && (artifact.slot.package.is_action() || went_without_part);
        matches!(self.result.outcome, Outcome::Different { .. })
            && !needs_no_build
            && (holds_code || self.conclude(artifact, &Policy::without_operators(), &[]).disposition == Disposition::Violated)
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
        Evidence { report, differences, method: Method::RememberedRebuild, ..Evidence::of_result(result, None, None) }
    }
}
