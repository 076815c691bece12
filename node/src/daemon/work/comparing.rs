//! Signs and publishes source comparisons.

use std::collections::VecDeque;
use std::sync::Arc;

use quorate_proto::source_comparison::{CodeStatus, ComparedFiles, ComparisonFindings, ComparisonSigner, VerifiedComparison};
use quorate_proto::{ArtifactId, Digest};
use quorate_schedule::BuildNeed;
use quorate_tally::comparisons::ComparisonAnswer;
use quorate_tally::word::objects;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::{WARN_EVERY, Work, now};
use crate::attest::{Finding, builder};
use crate::comparisons::{Journal, Ranking, Record, gist};
use crate::daemon::DaemonError;
use crate::farm::{Delivery, is_suspicious};
use crate::queue::JobId;

/// No comparison begins while this many wait for their signature.
const UNSIGNED_MAX: usize = 128;

/// The state of the node's comparisons.
pub(in crate::daemon) struct Comparing {
    journal: Journal,
    /// Notified of new attestations in the journal.
    signed: Arc<Notify>,
    /// Whether a coordinator takes the attestations, so that a full journal gets room again.
    is_submitted: bool,
    unsigned: VecDeque<Unsigned>,
    warned_at: Option<Instant>,
}

/// A comparison that waits for its signature.
#[derive(Clone)]
struct Unsigned {
    ranking: Ranking,
    gist: Digest,
    artifact: ArtifactId,
    findings: ComparisonFindings,
}

/// Returns how much a rebuild could add to a comparison.
pub(super) fn need_after(delivery: &Delivery) -> BuildNeed {
    match (&delivery.outcome, delivery.compared()) {
        (Err(_), _) => BuildNeed::Unknown,
        (Ok(finding), _) if is_suspicious(finding) => BuildNeed::Flagged,
        (Ok(_), Some((_, findings))) => need_of(&findings),
        // Without findings, as for a Debian package, all of the code is unchecked.
        (Ok(_), None) => BuildNeed::UncheckedChanges,
    }
}

/// Even a change that nothing loads counts if it leaves the file unchecked, because only a rebuild ends its cooldown.
fn need_of(findings: &ComparisonFindings) -> BuildNeed {
    if findings.is_flagged() {
        BuildNeed::Flagged
    } else if findings.is_checked() || findings.account.changes.is_empty() {
        BuildNeed::Optional
    } else {
        BuildNeed::UncheckedChanges
    }
}

/// Restates a rebuild as a comparison, so that a reader from whom the rebuild is withheld still learns what it has found.
///
/// A finding that only holds the release calls no file unexplained. Its conclusion or its trust downgrade flags the comparison.
pub(super) fn restated(finding: &Finding) -> ComparisonFindings {
    let has_new_code = finding.outcome.rebuilt().is_some() && objects(&finding.outcome, finding.account.as_deref());
    let files = ComparedFiles::new(if has_new_code { CodeStatus::Unexplained } else { CodeStatus::Unchecked });
    let mut findings = ComparisonFindings::new(finding.registry.clone(), finding.account.as_deref().cloned().unwrap_or_default(), files);
    findings.source.clone_from(&finding.source);
    findings
}

impl Comparing {
    pub(in crate::daemon) fn new(journal: Journal, is_submitted: bool, signed: Arc<Notify>) -> Self {
        Self { journal, signed, is_submitted, unsigned: VecDeque::new(), warned_at: None }
    }

    /// Queues a comparison for signing, unless it waits already.
    pub(super) fn add(&mut self, ranking: Ranking, artifact: ArtifactId, findings: ComparisonFindings) {
        let gist = gist(&artifact, &findings);
        if self.unsigned.iter().rfind(|unsigned| unsigned.ranking.job == ranking.job).is_none_or(|latest| latest.gist != gist) {
            self.unsigned.push_back(Unsigned { ranking, gist, artifact, findings });
        }
    }

    pub(super) fn is_unsigned(&self, job: JobId) -> bool {
        self.unsigned.iter().any(|unsigned| unsigned.ranking.job == job)
    }

    pub(super) fn has_room(&self) -> bool {
        self.unsigned.len() < UNSIGNED_MAX
    }

    fn warn(&mut self, reason: &str) {
        if self.warned_at.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
            self.warned_at = Some(Instant::now());
            tracing::error!(journal = %self.journal.dir().display(), "no comparison is signed, because {reason}");
        }
    }
}

impl Work {
    /// Signs the comparisons that wait, stores them in the journal, and publishes them. Rebuilds go on if the journal fails.
    pub(super) async fn sign_comparisons(&mut self) -> Result<(), DaemonError> {
        self.results.journal_has(self.comparing.journal.size_bytes());
        while let Some(unsigned) = self.comparing.unsigned.front().cloned()
            && self.sign_comparison(unsigned).await?
        {
            self.comparing.unsigned.pop_front();
        }
        Ok(())
    }

    /// Returns false if the comparison must be tried again later.
    async fn sign_comparison(&mut self, unsigned: Unsigned) -> Result<bool, DaemonError> {
        let Unsigned { ranking, gist, artifact, findings } = unsigned;
        let file = artifact.clone();
        // A comparison cannot see what the rebuild has found, so it must not replace that finding.
        let is_overruled = !findings.is_flagged() && self.on_feeds(move |feeds| Ok(feeds.rebuild_objects_to(&file))).await?;
        if is_overruled || self.comparing.journal.has(ranking.job, gist) {
            return Ok(true);
        }
        if self.comparing.journal.is_full() {
            self.comparing.warn("the journal is full of comparisons that no log has: check `coordinator.submit`");
            return Ok(!self.comparing.is_submitted);
        }
        let now = now().whole_seconds();
        let Some(certificate) = self.certificate(now) else { return Ok(false) };
        let answer = ComparisonAnswer::of(&findings).name();
        let operator = self.identity.operator();
        let envelope = ComparisonSigner::new(self.identity.key(), operator, &builder(), now).sign(&artifact, findings);
        let text = |envelope: &[u8]| String::from_utf8_lossy(envelope).into_owned();
        let record = Record { ranking, gist, certificate: text(&certificate), envelope: text(envelope.bytes()) };
        let item = record.item();
        // A publisher or a worker can cause findings that no peer accepts, and such an attestation would stay in the journal forever.
        if let Err(error) = VerifiedComparison::verify_item(&item, &[operator].into()) {
            tracing::error!(package = %artifact.slot.package, error = &error as &dyn std::error::Error, "a comparison is not valid");
            return Ok(true);
        }
        let journal = self.comparing.journal.clone();
        if let Err(error) = tokio::task::spawn_blocking(move || journal.append(&record)).await.map_err(|_| DaemonError::Task)? {
            self.comparing.warn(&format!("the journal cannot be written: {error}"));
            return Ok(false);
        }
        tracing::info!(artifact = %artifact.slot.file, package = %artifact.slot.package, answer, "comparison signed");
        self.results.count_comparison(answer);
        self.mesh.publish_comparison(&item);
        self.comparing.signed.notify_one();
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::account::{Conclusion, Effect};
    use quorate_proto::source_comparison::CodeStatus;
    use quorate_tests::accounts::account;
    use quorate_tests::compared::findings;

    use super::*;

    #[test]
    fn a_new_unchecked_file_needs_a_rebuild_even_if_nothing_loads_it() {
        let need = |status, changes: &[_]| {
            let mut findings = findings(status);
            findings.account = account(Conclusion::NoObjection, changes);
            need_of(&findings)
        };
        let stray = [(Effect::Data, "shop/table_gen.py")];
        assert_eq!(need(CodeStatus::Unchecked, &stray), BuildNeed::UncheckedChanges);
        assert_eq!([need(CodeStatus::Checked, &stray), need(CodeStatus::Unchecked, &[])], [BuildNeed::Optional; 2]);
    }
}
