//! Takes a Go module to its finding. Its version is a tag, so it has no uploader and needs no build.

use quorate_proto::account::{Account, Conclusion};
use quorate_proto::result::{Outcome, SOURCE_EVIDENCE_CHARS_MAX};

use super::fallback::{Target, Trial};
use super::judge::Judged;
use super::record::Record;
use super::{Engine, RebuildError, Step, now};
use crate::account::report::attach;
use crate::ecosystem::assist;
use crate::ecosystems::golang::{Held, Modules, Recorded};
use crate::finding::Finding;
use crate::rebuild::Built;
use crate::resolve::{LaidOut, SourceTier};

impl Judged for Modules {
    const ACCOUNTS_UNBUILT: bool = true;

    async fn judge(engine: &Engine, target: &Target<'_, Self>, record: &mut Record) -> Result<Finding, RebuildError> {
        let Target { ecosystem, release, progress, .. } = *target;
        let unavailable = |record: &Record, summary| Ok(record.unbuilt(release, Outcome::ArtifactUnavailable { summary }));
        let sum = match release.facts.sum() {
            Ok(sum) => sum,
            Err(reason) => return unavailable(record, format!("the zip cannot be read: {reason}")),
        };
        let failed = |source| RebuildError::Registry { package: Box::new(release.package.clone()), source };
        let recorded = ecosystem.recorded(&release.facts).await.map_err(failed)?;
        record.lap("release");
        progress.step(Step::Resolve, SourceTier::Git.name());
        let Held { mut account, report, rebuilt, reason, obstacle } = Box::pin(ecosystem.hold(release)).await?;
        record.lap("account");
        if let Some(obstacle) = obstacle {
            return Err(RebuildError::Waiting(obstacle));
        }
        let (sum_entry, remark) = match recorded {
            Recorded::Sum(recorded, entry) if recorded == sum => (Some(entry), String::new()),
            Recorded::Sum(other, _) if account.conclusion.accuses() => (None, format!("; the checksum database has {other}")),
            Recorded::Sum(other, _) => return unavailable(record, format!("its sum is {sum}, but the checksum database has {other}")),
            Recorded::Nothing(why) => (None, format!("; {why}")),
        };
        let unproven = || Outcome::SourceUnavailable { summary: format!("git: {reason}{remark}") };
        let mut finding = match rebuilt {
            Some((mut candidate, zip)) => {
                let evidence = candidate.source.evidence.take().unwrap_or_default() + &remark;
                candidate.source.evidence = Some(evidence.chars().take(SOURCE_EVIDENCE_CHARS_MAX).collect());
                let (digest, _) = engine.cache().put(&zip).map_err(RebuildError::disk("storing the module's zip"))?;
                let reason = "members that equal the commit's files keep their published deflate streams: only Go compresses as Go does";
                let assists = vec![assist("compressed-streams", "as published", reason)];
                let built = Built { name: release.file.clone(), digest, size_bytes: zip.len() as u64, violations: Vec::new(), assists };
                let compared = engine.compared(release, &built).await?;
                let laid_out = LaidOut { folder: candidate.directory.clone().unwrap_or_default(), manifest: (), time: None };
                record.finding_of(release, Trial::of(&candidate, &laid_out).compared(built, compared), &[], now())
            }
            None => record.unbuilt(release, unproven()),
        };
        record.lap("compare");
        if finding.outcome.reproduces() && !account.conclusion.admits_a_match() {
            finding = Finding { outcome: unproven(), provenance: None, ..finding };
        } else if account.conclusion == Conclusion::NoObjection && !finding.outcome.reproduces() && finding.anomalies.is_empty() {
            account.conclusion = Conclusion::OtherPacking;
        }
        finding.blobs.extend(attach(&mut account, report));
        Ok(Finding { account: Some(Box::new(Account { sum: Some(sum), sum_entry, ..account })), ..finding })
    }
}
