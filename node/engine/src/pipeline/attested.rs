//! Verifies the publisher's provenance of a file, and holds it against the finding. SPEC provenance.

use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use data_encoding::HEXLOWER;
use quorate_proto::Digest;
use quorate_proto::account::Conclusion;
use quorate_proto::attested::{Attested, Signers, Standing};
use quorate_proto::result::{Assist, Outcome};
use quorate_provenance::{Claim, Subject, Trust, TrustError, examine};
use quorate_registries::attestation::Attestation;
use sha2::{Digest as _, Sha512};

use super::Engine;
use crate::finding::Finding;
use crate::release::Release;

/// The name of the assist that reports a contradiction.
const CONTRADICTED: &str = "attestation-contradicted";

static PINNED: LazyLock<Trust> = LazyLock::new(|| Trust::of(&Signers::default()).expect("the pinned trust roots are valid"));

/// The signers of a policy, once there are any.
#[derive(Debug, Default)]
pub(super) struct Accepted(Mutex<Option<(Signers, Arc<Trust>)>>);

impl Engine {
    /// Replaces the signers whose provenance verifies. After an error, the ones before stay.
    pub fn accept_signers(&self, signers: &Signers) -> Result<(), TrustError> {
        let mut accepted = self.signers.0.lock().unwrap_or_else(PoisonError::into_inner);
        if *signers == Signers::default() {
            *accepted = None;
        } else if accepted.as_ref().is_none_or(|(known, _)| known != signers) {
            *accepted = Some((signers.clone(), Arc::new(Trust::of(signers)?)));
        }
        Ok(())
    }

    /// Reads and verifies the best provenance of a file in these documents.
    pub fn claim(&self, documents: &[impl AsRef<[u8]>], subject: Subject<'_>) -> Option<Claim> {
        let accepted = self.signers.0.lock().unwrap_or_else(PoisonError::into_inner).as_ref().map(|(_, trust)| Arc::clone(trust));
        documents.first().and_then(|_| examine(documents, subject, accepted.as_deref().unwrap_or_else(|| &PINNED)))
    }

    /// Adds the provenance in a package registry to a finding. An ordered or defined build may differ without its fault.
    pub(super) async fn held_against<F>(
        &self,
        attestation: Option<&Attestation>,
        release: &Release<F>,
        is_usual: bool,
        finding: Finding,
    ) -> Finding {
        let Some(attestation) = attestation else { return finding };
        // The search has just read the page, so it is in the cache.
        let document = attestation.document(&self.context.http).await.ok().flatten();
        let digests = subject_digests(&release.path, release.digest).await;
        let claim = self.claim(document.as_slice(), Subject { name: release.file.as_str(), digests: &digests });
        let claim = match (claim, finding.account.as_ref().and_then(|account| account.repository.as_ref())) {
            (Some(claim), Some(own)) => Some(claim.of_repository(own)),
            (claim, _) => claim,
        };
        let detail = "the registry lists it, but did not serve it".to_owned();
        let unserved = Attested { state: Standing::Hint, detail, repository: None, commit: None, contradicted: false };
        with_provenance(claim.map_or(unserved, |claim| claim.attested), is_usual, finding)
    }
}

/// The digests by which provenance may name a file: its SHA-256, and the SHA-512 that npm uses.
pub async fn subject_digests(path: &Path, sha256: Digest) -> Vec<String> {
    let sha512 = tokio::fs::read(path).await.map(|bytes| HEXLOWER.encode(&Sha512::digest(bytes)));
    [sha256.to_hex()].into_iter().chain(sha512).collect()
}

/// Records provenance in a finding, and whether the attested commit was built and gave another file.
pub(super) fn with_provenance(mut attested: Attested, is_usual: bool, mut finding: Finding) -> Finding {
    let conclusion = finding.account.as_ref().map(|account| account.conclusion).unwrap_or_default();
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
