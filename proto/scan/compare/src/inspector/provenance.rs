//! Lets the inspector's callers choose the trusted signers, and verify provenance with them.

use quorate_proto::attested::{Attested, Signers};
use quorate_provenance::{Claim, Subject, TrustError};
use quorate_registries::attestation::Attestation;

use super::Inspector;
use crate::error::InspectError;
use crate::release::Release;

impl Inspector {
    /// Sets the signers whose provenance is trusted. If this fails, the previous signers remain in effect.
    pub fn accept_signers(&self, signers: &Signers) -> Result<(), TrustError> {
        self.verifier.accept_signers(signers)
    }

    /// Verifies the provenance `documents` against the file `subject`, and returns the best result among them. Returns `None` if
    /// `documents` is empty.
    ///
    /// `repository` is the URL of the package's repository, if it is known.
    pub fn claim_for(&self, documents: &[impl AsRef<[u8]>], subject: Subject<'_>, repository: Option<&str>) -> Option<Claim> {
        self.verifier.claim_for(documents, subject, repository)
    }

    /// Verifies the provenance that a registry lists for a file.
    pub async fn provenance_of(
        &self,
        attestation: &Attestation,
        release: &Release<()>,
        repository: Option<&str>,
    ) -> Result<Attested, InspectError> {
        self.verifier.provenance_of(attestation, release, repository).await
    }
}
