//! Verifies the provenance that publishers attach to their packages. The rules are specified in `docs/spec/provenance.md`.

mod roots;

use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use data_encoding::HEXLOWER;
use quorate_proto::attested::{Attested, Signers, Standing};
use quorate_proto::{Digest, Purl};
use quorate_provenance::{Claim, Subject, Trust, TrustError, examine_for};
use quorate_registries::Http;
use quorate_registries::attestation::Attestation;
use quorate_rules::releases::ReleaseList;
use sha2::{Digest as _, Sha512};

use crate::error::{InspectError, describe};
use crate::registry::{Artifact, ListedFile};
use crate::release::Release;
pub use quorate_provenance::TufRepository;
pub use roots::RootRefresh;

static PINNED: LazyLock<Trust> = LazyLock::new(|| Trust::of(&Signers::default()).expect("the pinned trust roots are valid"));

/// Fetches provenance, and verifies it against the trusted signers.
#[derive(Debug)]
pub(crate) struct Verifier {
    http: Http,
    /// The signers that a policy trusts. Without a policy, the built-in trust roots apply.
    signers: Mutex<Option<(Signers, Arc<Trust>)>>,
}

impl Verifier {
    pub(crate) fn new(http: Http) -> Self {
        Self { http, signers: Mutex::default() }
    }

    pub(crate) fn accept_signers(&self, signers: &Signers) -> Result<(), TrustError> {
        let mut accepted = self.signers.lock().unwrap_or_else(PoisonError::into_inner);
        if *signers == Signers::default() {
            *accepted = None;
        } else if accepted.as_ref().is_none_or(|(known, _)| known != signers) {
            *accepted = Some((signers.clone(), Arc::new(Trust::of(signers)?)));
        }
        Ok(())
    }

    pub(crate) fn claim_for(&self, documents: &[impl AsRef<[u8]>], subject: Subject<'_>, repository: Option<&str>) -> Option<Claim> {
        let accepted = self.signers.lock().unwrap_or_else(PoisonError::into_inner).as_ref().map(|(_, trust)| Arc::clone(trust));
        documents.first().and_then(|_| examine_for(documents, subject, accepted.as_deref().unwrap_or_else(|| &PINNED), repository))
    }

    /// Verifies one provenance document. If it is signed under an unknown trust root, verifies it again with refreshed roots.
    ///
    /// Roots are refreshed only in a process that has installed a [`RootRefresh`], and never if a policy names its own roots.
    async fn current_claim(&self, document: &[u8], subject: Subject<'_>, repository: Option<&str>) -> Claim {
        let claim = self.claim_for(&[document], subject, repository).expect("a document always gives a claim");
        let Some(refresh) = RootRefresh::installed().filter(|_| claim.has_unknown_root()) else { return claim };
        let accepted = self.signers.lock().unwrap_or_else(PoisonError::into_inner).as_ref().map(|(signers, _)| signers.clone());
        let signers = accepted.unwrap_or_default();
        if !signers.roots.is_empty() {
            return claim;
        }
        let trust = Trust::of(&Signers { roots: refresh.roots().await.to_vec(), ..signers });
        trust.ok().and_then(|trust| examine_for(&[document], subject, &trust, repository)).unwrap_or(claim)
    }

    pub(crate) async fn provenance_of(
        &self,
        attestation: &Attestation,
        release: &Release<()>,
        repository: Option<&str>,
    ) -> Result<Attested, InspectError> {
        Ok(match self.listed_document(attestation, &release.package).await? {
            Ok(document) => {
                let digests = subject_digests(&release.path, release.digest).await;
                let subject = Subject { name: release.file.as_str(), digests: &digests };
                self.current_claim(&document, subject, repository).await.attested
            }
            Err(detail) => Attested { state: Standing::Hint, detail, repository: None, commit: None, contradicted: false },
        })
    }

    /// Downloads the provenance document that a registry lists.
    ///
    /// The inner error explains why the document is permanently unavailable. The outer error is a temporary failure, so the job is retried.
    async fn listed_document(&self, attestation: &Attestation, package: &Purl) -> Result<Result<Vec<u8>, String>, InspectError> {
        match attestation.document(&self.http).await {
            Ok(Some(document)) => Ok(Ok(document.into())),
            Ok(None) => Ok(Err("the registry lists it, but did not serve it".to_owned())),
            Err(source) if source.is_temporary() => Err(InspectError::Registry { package: Box::new(package.clone()), source }),
            Err(error) => Ok(Err(describe(&error))),
        }
    }

    /// Returns a "provenance was dropped" record if the previous release had provenance.
    ///
    /// If this release lists provenance too, the record is returned only if the previous release's provenance verifies. The caller then
    /// discards the record if this release's provenance also verifies. `established` holds the URLs of the repositories that earlier
    /// releases came from.
    pub(crate) async fn dropped_provenance(
        &self,
        artifact: &Artifact,
        releases: &ReleaseList<Box<dyn ListedFile>>,
        established: &[String],
    ) -> Result<Option<Attested>, InspectError> {
        let release = &artifact.release;
        let predecessors = releases.predecessors(release.registry.published_at);
        let Some(before) = predecessors.first().filter(|before| before.file.is_attested()) else { return Ok(None) };
        let dropped = Attested::dropped(&before.version);
        if artifact.registry.attestation().is_none() {
            return Ok(Some(dropped));
        }
        let Some(attestation) = before.file.attestation() else { return Ok(None) };
        let Ok(document) = self.listed_document(&attestation, &release.package).await? else { return Ok(None) };
        let subject = Subject { name: before.file.name().as_str(), digests: &[attestation.digest] };
        let mut repositories: Vec<_> = established.iter().map(|repository| Some(repository.as_str())).collect();
        if repositories.is_empty() {
            repositories.push(None);
        }
        for repository in repositories {
            if self.current_claim(&document, subject, repository).await.attested.state == Standing::Verified {
                return Ok(Some(dropped));
            }
        }
        Ok(None)
    }
}

/// Returns the hex digests by which provenance may identify a file: its SHA-256, and the SHA-512 that npm uses.
pub async fn subject_digests(path: &Path, sha256: Digest) -> Vec<String> {
    let sha512 = tokio::fs::read(path).await.map(|bytes| HEXLOWER.encode(&Sha512::digest(bytes)));
    [sha256.to_hex()].into_iter().chain(sha512).collect()
}
