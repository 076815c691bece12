//! Inspects a Go module. Go creates a module's zip file by copying files from a commit, so the module can be fully checked without a build.

use std::path::PathBuf;

use futures::future::BoxFuture;
use quorate_proto::result::{Outcome, SOURCE_EVIDENCE_CHARS_MAX};
use quorate_proto::{Digest, ModuleSum};
use quorate_rules::contents::Contents;
use quorate_rules::judge::case::{Case, RebuildFacts, Signals};
use quorate_rules::judge::source_status::CommitPresence;
use quorate_rules::judge::{Judgement, Withheld, judge};
use quorate_rules::packaging::go;
use quorate_rules::report::draft::AccountDraft;
use quorate_rules::upgrade::checks::FileChecks;

use super::Inspector;
use crate::error::InspectError;
use crate::inspection::{Inspection, Published};
use crate::rebuilt::{self, Comparison};
use crate::registry::go::{Facts, ModuleProxy, Recorded};
use crate::release::Release;
use crate::source::Candidate;

/// The inspection of a Go module, with the data that a node needs to sign a rebuild attestation for it.
#[derive(Debug)]
pub struct ModuleInspection {
    /// The result of the inspection.
    pub inspection: Inspection,
    /// The zip file recreated from the module's commit. `None` if the module has no commit, or if it contradicts the checksum database.
    pub zip: Option<RebuiltZip>,
}

/// A module zip file recreated from a commit in the way that Go creates it. The file is stored in the cache under its digest.
#[derive(Debug)]
pub struct RebuiltZip {
    /// The commit that the zip file was created from.
    pub commit: Candidate,
    /// The SHA-256 of the zip file.
    pub digest: Digest,
    /// The size of the zip file.
    pub size_bytes: u64,
    /// The result of comparing the published module with this zip file.
    pub comparison: Comparison,
}

impl Inspector {
    /// Compares a Go module with its commit and with Go's checksum database.
    pub fn inspect_module<'a>(
        &'a self,
        proxy: &'a ModuleProxy,
        release: &'a Release<Facts>,
    ) -> BoxFuture<'a, Result<ModuleInspection, InspectError>> {
        Box::pin(async move {
            match release.facts.sum() {
                Ok(sum) => self.inspect_readable_module(proxy, release, sum).await,
                Err(reason) => {
                    let outcome = Outcome::ArtifactUnavailable { summary: format!("the zip cannot be read: {reason}") };
                    Ok(ModuleInspection { inspection: Inspection::of(release, outcome), zip: None })
                }
            }
        })
    }

    /// Inspects a Go module, and finds the origin of each of its files.
    pub(super) async fn inspect_module_files(&self, release: Release<Facts>) -> Result<Inspection, InspectError> {
        let ModuleInspection { inspection, zip } = self.inspect_module(&self.go, &release).await?;
        let differing_zip = zip.filter(|_| !inspection.outcome.reproduces()).and_then(|zip| self.services.cache.get(zip.digest));
        let commit = match differing_zip {
            Some(path) => Some(module_contents(path, release.package.version().unwrap_or_default()).await?),
            None => None,
        };
        let checks = FileChecks::of_module(&inspection.outcome, commit.as_ref());
        Ok(Inspection { checks, published: Some(Published::Module(release.path, Box::new(release.facts.listing))), ..inspection })
    }

    async fn inspect_readable_module(
        &self,
        proxy: &ModuleProxy,
        release: &Release<Facts>,
        sum: ModuleSum,
    ) -> Result<ModuleInspection, InspectError> {
        let recorded = proxy.recorded(&release.facts, &self.memory_folder).await.map_err(InspectError::registry(&release.package))?;
        let (sum_entry, other_sum, remark) = match recorded {
            Recorded::Sum(recorded, entry) if recorded == sum => (Some(entry), None, String::new()),
            Recorded::Sum(other, _) => (None, Some(other), format!("; the checksum database has {other}")),
            Recorded::Nothing(why) => (None, None, format!("; {why}")),
        };
        let mut comparison = Box::pin(proxy.compare_with_repository(release, self.pinned.as_deref())).await?;
        let mut case = Case {
            is_hidden: comparison.obstacle.is_some(),
            has_other_sum: other_sum.is_some(),
            track: Signals::of(comparison.draft.track_record.as_ref()),
            ..comparison.case
        };
        let mut zip = None;
        let ruling = loop {
            match judge(&case) {
                Judgement::Rules(ruling) => break ruling,
                Judgement::Waits => return Err(InspectError::Hidden(comparison.obstacle.unwrap_or_default())),
                Judgement::Needs(_) => {
                    let (commit, bytes) = comparison.rebuilt.take().expect("the judge only needs the zip file, of a module with a commit");
                    let zip = zip.insert(self.compare_zip(release, with_remark(commit, &remark), &bytes).await?);
                    let facts = RebuildFacts::of(&zip.comparison.outcome, Some(zip.commit.source.kind));
                    case.rebuild = Some(RebuildFacts { has_anomalies: !zip.comparison.anomalies.is_empty(), ..facts });
                }
            }
        };

        let reason = match other_sum.filter(|_| ruling.withheld == Some(Withheld::OtherSum)) {
            Some(other) => format!("its sum is {sum}, but the checksum database has {other}"),
            None => format!("git: {}{remark}", comparison.reason),
        };
        let withheld = ruling.withheld_outcome(|| reason.clone());
        let mut inspection = Inspection::of(release, withheld.clone().unwrap_or(Outcome::SourceUnavailable { summary: reason }));
        inspection.is_repository_unread = case.source_status.presence == CommitPresence::Unsearched;
        if ruling.withheld == Some(Withheld::OtherSum) {
            return Ok(ModuleInspection { inspection, zip: None });
        }
        if let Some(RebuiltZip { commit, comparison, .. }) = &zip {
            inspection.source = Some(commit.source.clone());
            inspection.anomalies.clone_from(&comparison.anomalies);
            inspection.differences = comparison.report.clone().filter(|_| withheld.is_none());
            inspection.outcome = withheld.unwrap_or_else(|| comparison.outcome.clone());
        }
        let (account, report) = AccountDraft { sum: Some(sum), sum_entry, ..comparison.draft }.ruled(ruling).account(ruling.signed());
        Ok(ModuleInspection { inspection: Inspection { account: Some(account), report, ..inspection }, zip })
    }

    async fn compare_zip(&self, release: &Release<Facts>, commit: Candidate, bytes: &[u8]) -> Result<RebuiltZip, InspectError> {
        let (digest, _) = self.services.cache.put(bytes).map_err(InspectError::disk("storing the module's zip"))?;
        let comparison = rebuilt::compare_cached(&self.services.cache, &release.with_facts(()), digest).await?;
        Ok(RebuiltZip { commit, digest, size_bytes: bytes.len() as u64, comparison })
    }
}

/// Lists the files in a module's zip file.
pub(super) async fn module_contents(zip: PathBuf, version: &str) -> Result<Contents, InspectError> {
    let version = version.to_owned();
    let read = tokio::task::spawn_blocking(move || Ok(go::contents(&std::fs::read(zip)?, &version))).await;
    read.map_err(std::io::Error::other).flatten().map_err(InspectError::disk("listing the files of a module"))
}

/// Appends `remark`, which explains why the checksum database does not confirm the module, to the commit's evidence text.
fn with_remark(mut commit: Candidate, remark: &str) -> Candidate {
    let evidence = commit.source.evidence.take().unwrap_or_default() + remark;
    commit.source.evidence = Some(evidence.chars().take(SOURCE_EVIDENCE_CHARS_MAX).collect());
    commit
}
