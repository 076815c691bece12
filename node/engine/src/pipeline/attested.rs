//! Verifies the publisher's provenance of a file, and holds it against the finding. SPEC provenance.

use quorate_inspect::memory::Origin;
use quorate_inspect::release::Release;
use quorate_proto::account::Conclusion;
use quorate_proto::attested::{Attested, Signers, Standing};
use quorate_proto::result::{Assist, Outcome};
use quorate_provenance::{Claim, Subject, TrustError};
use quorate_registries::attestation::Attestation;

use super::{Engine, RebuildError};
use crate::finding::Finding;

/// The name of the assist that reports a contradiction.
const CONTRADICTED: &str = "attestation-contradicted";

impl Engine {
    /// Replaces the signers whose provenance verifies. After an error, the ones before stay.
    pub fn accept_signers(&self, signers: &Signers) -> Result<(), TrustError> {
        self.inspector.accept_signers(signers)
    }

    /// Reads and verifies the best provenance of a file in these documents.
    pub fn claim(&self, documents: &[impl AsRef<[u8]>], subject: Subject<'_>) -> Option<Claim> {
        self.inspector.claim_for(documents, subject, None)
    }

    /// Adds the provenance in a package registry to a finding. An ordered or defined build may differ without its fault.
    pub(super) async fn held_against<F>(
        &self,
        attestation: Option<&Attestation>,
        release: &Release<F>,
        is_usual: bool,
        finding: Finding,
    ) -> Result<Finding, RebuildError> {
        let Some(attestation) = attestation else { return Ok(finding) };
        let account = finding.account.as_deref();
        let own = self
            .inspector
            .provenance_of(attestation, &release.with_facts(()), account.and_then(|account| account.repository.as_deref()))
            .await?;
        let dropped = account.and_then(|account| account.attested.as_ref());
        let attested = dropped.into_iter().fold(own, after_verified);
        Ok(with_provenance(attested, is_usual, finding))
    }
}

/// The record of a release file's or image's provenance, given the earlier release that the node remembers.
pub(super) fn since_origin(earlier: Option<&Origin>, own: Option<Attested>) -> Option<Attested> {
    let Some(earlier) = earlier else { return own };
    let dropped = Attested::dropped(&earlier.version);
    match (earlier.provenance, own) {
        (Some(Standing::Verified), Some(own)) => Some(after_verified(own, &dropped)),
        (Some(_), None) => Some(dropped),
        (_, own) => own,
    }
}

/// The record of a release whose predecessor had verified provenance. A hint counts as `dropped`, because anybody can write one.
fn after_verified(own: Attested, dropped: &Attested) -> Attested {
    // A contradiction is signed, and raises a flag of its own.
    if own.state == Standing::Verified || own.contradicted {
        return own;
    }
    Attested { state: Standing::Dropped, detail: format!("{} that verifies: {}", dropped.detail, own.detail), ..own }
}

/// Records provenance in a finding, and whether the attested commit was built and gave another file.
pub(super) fn with_provenance(mut attested: Attested, is_usual: bool, mut finding: Finding) -> Finding {
    let conclusion = finding.account.as_ref().map_or_default(|account| account.conclusion);
    if let Some(commit) = attested.commit.as_deref().filter(|_| is_usual) {
        let is_source = finding.source.as_ref().is_some_and(|source| source.commit.as_deref() == Some(commit));
        let differs = is_source && matches!(finding.outcome, Outcome::Different { .. });
        // A better source was found after this one.
        let differed = finding.assists.iter().any(|assist| assist.name == "weaker-source" && assist.value.contains(commit));
        // A difference that the account puts down to the node's own build contradicts nobody.
        attested.contradicted |=
            (differs && (conclusion.accuses() || conclusion == Conclusion::NoObjection)) || (differed && finding.outcome.reproduces());
        if differs || differed {
            let reason = "the publisher's provenance names this commit, but its build gives another file".to_owned();
            finding.assists.push(Assist { name: CONTRADICTED.to_owned(), value: commit.to_owned(), reason });
        }
    }
    if attested.contradicted {
        tracing::warn!(package = %finding.package, file = %finding.file, "the published file is not what its provenance says");
    }
    if let Some(account) = &mut finding.account {
        account.attested = Some(attested);
    }
    finding
}
