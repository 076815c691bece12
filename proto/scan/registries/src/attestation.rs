//! Fetches the provenance of a published file: PEP 740 for Python, provenance for npm. [`quorate_provenance`] reads and verifies it.

use std::time::Duration;

use bytes::Bytes;
use quorate_provenance::{DOCUMENT_BYTES_MAX, unverified_source};
use serde_json::Value;
use url::Url;

use crate::cache::Currency;
use crate::{Http, RegistryError};

const ACCEPT: &str = "application/vnd.pypi.integrity.v1+json, application/json; q=0.9";
/// Attestations of a published file hardly ever change.
const AGE_MAX: Duration = Duration::from_hours(24);

/// The members by which a document is known: the lists of npm and PyPI, a Sigstore bundle, a bare envelope, and a bare statement.
const DOCUMENT_KEYS: [&str; 5] = ["attestations", "attestation_bundles", "dsseEnvelope", "payload", "predicateType"];

/// Where the attestations of a published file are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attestation {
    /// Their address.
    pub url: Url,
    /// The SHA-256 or SHA-512 of the file, in hex.
    pub digest: String,
}

/// The source that a publisher has attested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attested {
    /// The address of the repository.
    pub repository: String,
    /// The commit, in hex.
    pub commit: String,
}

impl Attestation {
    /// Fetches them. `None` if the registry does not have them. A cut answer or an error message is a temporary error.
    pub async fn document(&self, http: &Http) -> Result<Option<Bytes>, RegistryError> {
        match http.bytes(&self.url, ACCEPT, Currency::Within(AGE_MAX), DOCUMENT_BYTES_MAX).await {
            Ok(body) => match fault(&body.bytes) {
                Some(reason) => Err(http.unreadable(self.url.clone(), ACCEPT, reason).await),
                None => Ok(Some(body.bytes)),
            },
            Err(RegistryError::NotFound { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads the source from them, as a hint: no signature is checked. `None` if they name no commit for this file.
    pub async fn source(&self, http: &Http) -> Result<Option<Attested>, RegistryError> {
        let named = self.document(http).await?.and_then(|document| unverified_source(&document, &self.digest));
        Ok(named.map(|(repository, commit)| Attested { repository, commit }))
    }
}

/// Why an answer with status 200 is not the registry's document. That is one JSON object with a list of attestations, or with one.
fn fault(answer: &[u8]) -> Option<String> {
    match serde_json::from_slice::<Value>(answer.strip_prefix(b"\xef\xbb\xbf").unwrap_or(answer)) {
        Ok(document) if DOCUMENT_KEYS.iter().any(|key| document.get(key).is_some()) => None,
        Ok(_) => Some("the answer has no attestations, and may be an error message".to_owned()),
        Err(error) => Some(format!("the answer is not complete JSON: {error}")),
    }
}
