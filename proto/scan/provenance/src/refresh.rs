//! Fetches current trust roots by TUF. This is the only module of the crate that uses a network. SPEC provenance, "Trust roots".

use std::collections::BTreeSet;

use quorate_proto::attested::Signers;
use sigstore_verify::trust_root::reqwest::Client;
use sigstore_verify::trust_root::{SigstoreInstance, TrustedRoot, TufBootstrap, TufConfig};

use crate::trust::{PINNED, TrustError, root, roots_of};

/// A TUF repository with the trust root of one Sigstore instance.
#[derive(Clone, Debug)]
pub struct TufRepository {
    address: String,
    first_root: Vec<u8>,
    uses_cache: bool,
}

/// The trust roots of a policy, one for each Sigstore instance.
#[derive(Clone, Debug)]
pub struct Roots(Vec<TrustedRoot>);

/// The reason why trust roots were not refreshed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RefreshError {
    /// The repository did not answer, or its answer did not verify.
    #[error("the TUF repository {address} gave no trust root that verifies")]
    Repository {
        /// Its address.
        address: String,
        /// The cause.
        #[source]
        source: Box<sigstore_verify::trust_root::Error>,
    },
    /// The root cannot be used.
    #[error(transparent)]
    Trust(#[from] TrustError),
}

impl TufRepository {
    /// A mirror, or the repository of a private instance. Without a first `root.json`, that of the public instance counts.
    pub fn at(address: String, first_root: Option<Vec<u8>>) -> Self {
        Self { address, first_root: first_root.unwrap_or_else(|| SigstoreInstance::PublicGood.tuf_root().to_vec()), uses_cache: true }
    }

    /// Keeps no metadata in the user's cache folder. Only the expiry of the metadata then limits a return to an earlier version.
    #[must_use]
    pub fn without_cache(self) -> Self {
        Self { uses_cache: false, ..self }
    }
}

impl Roots {
    /// The roots in force: those of the signers, else the pinned ones.
    pub fn of(signers: &Signers) -> Result<Self, TrustError> {
        roots_of(signers).map(Self)
    }

    /// The repositories of the pinned instances that are among these roots.
    pub fn repositories(&self) -> Vec<TufRepository> {
        let is_trusted = |text| TrustedRoot::from_json(text).is_ok_and(|pinned| self.0.iter().any(|own| is_same_instance(own, &pinned)));
        let instances = PINNED.into_iter().filter(|(_, text)| is_trusted(text));
        instances.map(|(instance, _)| TufRepository::at(instance.tuf_url().to_owned(), Some(instance.tuf_root().to_vec()))).collect()
    }

    /// Fetches the root of a repository. It replaces the roots of the same instance, and the others stay.
    ///
    /// The library keeps verified metadata in the user's cache folder, and so refuses a return to an earlier version.
    pub async fn refresh(&mut self, repository: &TufRepository, client: &Client) -> Result<(), RefreshError> {
        let TufRepository { address, first_root, uses_cache } = repository;
        let config = TufConfig::custom(address, TufBootstrap::trusted(first_root)).with_http_client(client.clone());
        let config = if *uses_cache { config } else { config.without_cache() };
        let failed = |source| RefreshError::Repository { address: address.clone(), source: Box::new(source) };
        let new = TrustedRoot::from_tuf(config).await.map_err(failed)?;
        root(&new)?;
        if new.certificate_authorities.is_empty() {
            return Err(TrustError::Root(format!("that of {address} has no certificate authority")).into());
        }
        let place = self.0.iter().position(|own| is_same_instance(own, &new)).unwrap_or(self.0.len());
        self.0.retain(|own| !is_same_instance(own, &new));
        self.0.insert(place, new);
        Ok(())
    }

    /// The roots as JSON, for `provenance.roots` of a policy.
    pub fn texts(&self) -> Vec<String> {
        self.0.iter().map(|root| serde_json::to_string(root).expect("a root was read from JSON")).collect()
    }

    /// One line for each authority and log, with its time of validity and a digest of all that the root says about it.
    pub fn parts(&self) -> Vec<String> {
        let kinds = [
            ("certificateAuthorities", "certificate authority"),
            ("timestampAuthorities", "timestamp authority"),
            ("tlogs", "transparency log"),
            ("ctlogs", "certificate log"),
        ];
        let mut lines = Vec::new();
        for root in self.0.iter().map(|root| serde_json::json!(root)) {
            for (key, kind) in kinds {
                lines.extend(root[key].as_array().into_iter().flatten().map(|part| format!("{kind} {}", describe(part))));
            }
        }
        lines
    }
}

fn describe(part: &serde_json::Value) -> String {
    let name = part["uri"].as_str().or(part["baseUrl"].as_str()).unwrap_or("without a name");
    let validity = part.get("validFor").unwrap_or(&part["publicKey"]["validFor"]);
    let [from, until] =
        [("start", "from"), ("end", "until")].map(|(key, word)| validity[key].as_str().map_or_default(|time| format!(" {word} {time}")));
    format!("{name}{from}{until} ({})", quorate_proto::Digest::of(part.to_string().as_bytes()))
}

/// An instance keeps the address of its certificate authority when it changes its keys.
fn is_same_instance(one: &TrustedRoot, other: &TrustedRoot) -> bool {
    let addresses =
        |root: &TrustedRoot| root.certificate_authorities.iter().map(|authority| authority.uri.clone()).collect::<BTreeSet<_>>();
    !addresses(one).is_disjoint(&addresses(other))
}
