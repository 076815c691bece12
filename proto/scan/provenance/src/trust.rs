//! Checks signatures: those of Sigstore against trust roots, and others against the keys of builders.

use data_encoding::HEXLOWER;
use quorate_proto::attested::Signers;
use sigstore_verify::crypto::VerificationKey;
use sigstore_verify::trust_root::{SIGSTORE_GITHUB_TRUSTED_ROOT, SIGSTORE_PRODUCTION_TRUSTED_ROOT, SigstoreInstance, TrustedRoot};
use sigstore_verify::types::{ArtifactDigest, Bundle, DerPublicKey, HashAlgorithm, SignatureBytes, pae};
use sigstore_verify::{CertificateError, Error, TimestampError, TransparencyLogError, VerificationPolicy, Verifier};

use crate::envelope::{Envelope, IN_TOTO};
use crate::statement::Origin;

/// The instances that count unless a policy names others, with the roots that the library ships.
pub(crate) const PINNED: [(SigstoreInstance, &str); 2] =
    [(SigstoreInstance::PublicGood, SIGSTORE_PRODUCTION_TRUSTED_ROOT), (SigstoreInstance::GitHub, SIGSTORE_GITHUB_TRUSTED_ROOT)];

/// The reason for a bundle whose authority or log is in none of the roots.
pub(crate) const UNKNOWN_ROOT: &str = "it is signed under an unknown trust root: the node's roots may be out of date, \
    and `quorate trust update --roots` refreshes them";

/// Trust roots and keys, ready for use.
pub struct Trust {
    roots: Vec<(Verifier, VerificationPolicy)>,
    keys: Vec<(String, VerificationKey)>,
}

/// Why signers cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    /// A trust root is not valid.
    #[error("a Sigstore trust root is not valid: {0}; use a file of `cosign trusted-root create` or `gh attestation trusted-root`")]
    Root(String),
    /// A key is not valid.
    #[error("the provenance key `{0}` is no public key in PEM: {1}")]
    Key(String, String),
}

impl std::fmt::Debug for Trust {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} trust roots and {} keys", self.roots.len(), self.keys.len())
    }
}

impl Trust {
    /// Without roots of their own, the signers have those of Sigstore's public instance and of GitHub.
    pub fn of(signers: &Signers) -> Result<Self, TrustError> {
        let roots = roots_of(signers)?.iter().map(root).collect::<Result<_, _>>()?;
        let key = |pem: &str| VerificationKey::from_spki(&DerPublicKey::from_pem(pem.trim()).map_err(text)?).map_err(text);
        let keys =
            signers.key.iter().map(|one| Ok((one.name.clone(), key(&one.pem).map_err(|why| TrustError::Key(one.name.clone(), why))?)));
        Ok(Self { roots, keys: keys.collect::<Result<_, _>>()? })
    }

    /// Returns the signer and the source in its certificate, or why the envelope does not verify for the file with this digest.
    /// A key has no certificate, and vouches for the source in the statement.
    pub(crate) fn verify(&self, envelope: &Envelope, digest: &str) -> Result<(String, Option<Origin>), String> {
        let signed = pae(IN_TOTO, &envelope.payload().unwrap_or_default());
        let has_signed =
            |key: &VerificationKey| envelope.signatures().any(|bytes| key.verify(&signed, &SignatureBytes::new(bytes)).is_ok());
        if let Some((name, _)) = self.keys.iter().find(|(_, key)| has_signed(key)) {
            return Ok((format!("the key `{name}`"), None));
        }
        if envelope.certificate().is_none() {
            return Err("no key in the policy's `[provenance]` has signed it".to_owned());
        }
        let bundle = Bundle::from_json(&envelope.0.to_string()).map_err(|error| format!("it is no valid Sigstore bundle: {error}"))?;
        let bytes = HEXLOWER.decode(digest.as_bytes()).map_err(text)?;
        let algorithm = if bytes.len() == 64 { HashAlgorithm::Sha2512 } else { HashAlgorithm::Sha2256 };
        let file = ArtifactDigest::new(algorithm, bytes).map_err(text)?;
        let mut first_fault = None;
        for (verifier, policy) in &self.roots {
            match verifier.verify(file.clone(), &bundle, policy) {
                Ok(verified) => {
                    let origin =
                        verified.certificate().and_then(Origin::of_certificate).ok_or("its signer is no workflow of a repository")?;
                    return Ok((verified.identity().map_or("a workflow", |signer| signer.as_str()).to_owned(), Some(origin)));
                }
                Err(error) if is_of_other_root(&error, &bundle) => {}
                Err(error) => drop(first_fault.get_or_insert(error)),
            }
        }
        Err(first_fault.map_or_else(|| UNKNOWN_ROOT.to_owned(), |error| format!("its signature does not verify: {error}")))
    }
}

/// Whether a root lacks an authority or log that the bundle needs. Every other fault would remain with a newer root.
fn is_of_other_root(error: &Error, bundle: &Bundle) -> bool {
    let material = &bundle.verification_material;
    match error {
        Error::Certificate(CertificateError::ChainInvalid(_) | CertificateError::NoValidAuthority { .. } | CertificateError::Sct(_))
        | Error::TransparencyLog(TransparencyLogError::UnknownLog { .. } | TransparencyLogError::LogKeyNotValidAt { .. })
        | Error::Timestamp(TimestampError::Invalid(_) | TimestampError::OutsideAuthorityValidity { .. }) => true,
        // A root with logs refuses the bundles of an instance without any.
        Error::Bundle(_) => material.tlog_entries.is_empty() && !material.timestamp_verification_data.rfc3161_timestamps.is_empty(),
        _ => false,
    }
}

/// The roots of the signers, else the pinned ones.
pub(crate) fn roots_of(signers: &Signers) -> Result<Vec<TrustedRoot>, TrustError> {
    let pinned = PINNED.into_iter().map(|(_, json)| json).filter(|_| signers.roots.is_empty());
    let mut roots = Vec::new();
    for json in pinned.chain(signers.roots.iter().map(String::as_str)) {
        // One text may have a root in each line.
        for value in serde_json::Deserializer::from_str(json).into_iter::<serde_json::Value>() {
            let root = value.map_err(text).and_then(|value| TrustedRoot::from_json(&value.to_string()).map_err(text));
            roots.push(root.map_err(TrustError::Root)?);
        }
    }
    Ok(roots)
}

/// An instance without logs, such as GitHub's, proves the time of a signature by signed timestamps alone.
pub(crate) fn root(root: &TrustedRoot) -> Result<(Verifier, VerificationPolicy), TrustError> {
    let mut policy = VerificationPolicy::any_identity();
    if root.tlogs.is_empty() {
        policy = policy.skip_tlog_unsafe();
    }
    if root.ctlogs.is_empty() {
        policy = policy.skip_sct();
    }
    Ok((Verifier::new(root).map_err(|error| TrustError::Root(error.to_string()))?, policy))
}

#[expect(clippy::needless_pass_by_value, reason = "it is for `map_err`")]
fn text(error: impl ToString) -> String {
    error.to_string()
}
