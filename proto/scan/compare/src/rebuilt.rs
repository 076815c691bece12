//! Compares a published file with its rebuild, and summarizes the outcome for a rebuild attestation.

use std::path::Path;

use quorate_normalize::{CompareError, Input, Limits, MemberDifference};
use quorate_proto::Digest;
use quorate_proto::comparison::{Anomaly, Executable, Level};
use quorate_proto::provenance::BLOB_BYTES_MAX;
use quorate_proto::result::{
    ANOMALIES_LISTED_MAX, DIFFERENCES_LISTED_MAX, DifferenceList, NotAttemptedReason, Outcome, Phase, RebuiltFile,
};
use quorate_registries::cache::Cache;
use quorate_rules::report::clip;

use crate::error::InspectError;
use crate::release::Release;

/// The result of comparing a published file with its rebuild.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// The outcome to record in the rebuild attestation.
    pub outcome: Outcome,
    /// The structural faults found in the archives, truncated to the number that a rebuild attestation can list.
    pub anomalies: Vec<Anomaly>,
    /// The full report as JSON, if the files differ. `outcome` contains the digest of this report.
    pub report: Option<Vec<u8>>,
}

/// Compares a release's published file with the rebuilt file that is stored in the cache under the digest `rebuilt`.
pub async fn compare_cached(cache: &Cache, release: &Release<()>, rebuilt: Digest) -> Result<Comparison, InspectError> {
    let release = release.clone();
    let rebuilt = cache.get(rebuilt);
    let task = tokio::task::spawn_blocking(move || {
        compare(&release.path, release.digest, &rebuilt.ok_or(std::io::ErrorKind::NotFound)?, release.file.as_str())
    });
    task.await.map_err(std::io::Error::other).flatten().map_err(InspectError::disk("comparing the files"))
}

/// Compares the files at two paths. Blocks the thread, and reads both files into memory.
///
/// `digest` is the expected digest of the published file. A mismatch is an error, because the attestation would otherwise describe a
/// different file than the one that it names.
pub fn compare(published: &Path, digest: Digest, rebuilt: &Path, file_name: &str) -> std::io::Result<Comparison> {
    let (published, rebuilt) = (std::fs::read(published)?, std::fs::read(rebuilt)?);
    if Digest::of(&published) != digest {
        return Err(std::io::Error::other("the published file was changed on this machine after its download"));
    }
    let input = Input { published: &published, rebuilt: &rebuilt, file_name };
    Ok(match quorate_normalize::compare(&input, &Limits::default()) {
        Ok(comparison) => summarized(comparison),
        Err(CompareError::UnreadableRebuilt { anomalies }) => Comparison {
            outcome: Outcome::BuildFailed { phase: Phase::Build, summary: "the build made a file that cannot be read".to_owned() },
            anomalies: listed(anomalies),
            report: None,
        },
        Err(CompareError::Limit { .. }) => {
            let outcome = Outcome::NotAttempted { reason: NotAttemptedReason::TooLarge };
            Comparison { outcome, anomalies: Vec::new(), report: None }
        }
    })
}

/// The maximum length of a file's path in a rebuild attestation, in bytes. The report has the full path.
const MEMBER_BYTES_MAX: usize = 1 << 10;

fn summarized(comparison: quorate_normalize::Comparison) -> Comparison {
    let side = &comparison.rebuilt;
    let rebuilt = RebuiltFile { digest: side.digest, size_bytes: side.size_bytes, normal: side.shared() };
    let published_normal = comparison.published.shared();
    let mut report = None;
    let outcome = match (comparison.level, published_normal) {
        (Level::Byte, _) => Outcome::Identical { rebuilt },
        (level @ (Level::Stream | Level::Normal | Level::Manifest), Some(normal)) if rebuilt.normal == Some(normal) => {
            Outcome::Equivalent { rebuilt, published_normal: normal, level, passes: comparison.passes.clone() }
        }
        _ => {
            let bytes = report_bytes(&comparison);
            let differences = DifferenceList {
                count: u32::try_from(comparison.differences.len()).unwrap_or(u32::MAX),
                members: code_first(&comparison.differences),
                report: Some(Digest::of(&bytes)),
            };
            report = Some(bytes);
            Outcome::Different { rebuilt, published_normal, differences }
        }
    };
    Comparison { outcome, anomalies: listed(comparison.anomalies), report }
}

fn listed(mut anomalies: Vec<Anomaly>) -> Vec<Anomaly> {
    anomalies.truncate(ANOMALIES_LISTED_MAX);
    anomalies
}

/// Selects the differences to list in a rebuild attestation. Files with executable code come first, because they matter most.
fn code_first(differences: &[MemberDifference]) -> Vec<quorate_proto::comparison::Difference> {
    let mut members: Vec<_> = differences.iter().map(|difference| difference.difference.clone()).collect();
    for difference in &mut members {
        clip(&mut difference.member, MEMBER_BYTES_MAX);
    }
    members.sort_by(|a, b| (a.executable != Executable::Code, &a.member).cmp(&(b.executable != Executable::Code, &b.member)));
    members.truncate(DIFFERENCES_LISTED_MAX);
    members
}

/// Encodes the comparison report as JSON. If the report is too large, the diffs are dropped first, and then entries of its lists.
fn report_bytes(comparison: &quorate_normalize::Comparison) -> Vec<u8> {
    let mut report = comparison.clone();
    let mut bytes = to_json(&report);
    if bytes.len() > BLOB_BYTES_MAX {
        report.differences.iter_mut().for_each(|difference| difference.detail = None);
        bytes = to_json(&report);
    }
    while bytes.len() > BLOB_BYTES_MAX {
        report.differences.truncate(report.differences.len() / 2);
        report.anomalies.truncate(report.anomalies.len() / 2);
        bytes = to_json(&report);
    }
    bytes
}

fn to_json(comparison: &quorate_normalize::Comparison) -> Vec<u8> {
    serde_json::to_vec(comparison).expect("a comparison holds nothing that JSON cannot say")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_published_file_that_changed_on_disk_is_not_compared() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a");
        std::fs::write(&path, b"swapped").unwrap();
        assert!(compare(&path, Digest::of(b"published"), &path, "a-1.tar.gz").is_err());
    }
}
