//! The outcome of a rebuild, before anybody has signed it. It can be stored, or sent to the process that signs.

use std::collections::BTreeMap;

pub use quorate_inspect::registry::go::UNREAD_HISTORY;
use quorate_proto::account::Account;
use quorate_proto::build_witness::Intermediates;
use quorate_proto::commitment::answer_digest;
use quorate_proto::comparison::Anomaly;
use quorate_proto::provenance::Provenance;
use quorate_proto::result::{Assist, Builder, Environment, Outcome, RegistryView, Source, Tool};
use quorate_proto::statement::Subject;
use quorate_proto::{ArtifactId, ArtifactSlot, Digest, FileName, Purl, Timestamp};
use quorate_registries::traffic::Fetched;
use serde::{Deserialize, Serialize};

/// The content of a result, without the parts that its signer adds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// Name of the published file.
    pub file: FileName,
    /// SHA-256 of the published file. If the file is unavailable, the digest in the registry's index.
    pub published: Digest,
    /// The release.
    pub package: Purl,
    /// The registry's statements about the file.
    pub registry: RegistryView,
    /// The source of the rebuild.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Source>,
    /// The outcome of the comparison, or why there was none.
    pub outcome: Outcome,
    /// How the file stands to its repository and to earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<Box<Account>>,
    /// Structural faults of the archives.
    pub anomalies: Vec<Anomaly>,
    /// Inputs of the rebuild that the source does not contain.
    pub assists: Vec<Assist>,
    /// Attempts to escape from the sandbox.
    pub violations: Vec<String>,
    /// Build tools, ordered by name.
    pub toolchain: Vec<Tool>,
    /// The build environment.
    pub environment: Environment,
    /// The intermediates of the build. The result contains only digests of them that are salted with the node's key.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "secret")]
    pub intermediates: Option<Intermediates>,
    /// When the rebuild began.
    pub started_at: Timestamp,
    /// When the rebuild ended. The result has the time of its signature instead.
    pub finished_at: Timestamp,
    /// The inputs of the rebuilt file, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provenance: Option<FoundProvenance>,
    /// The files that the result names by digest: the inventory of the environment, and the report of the differences.
    #[serde(with = "texts")]
    pub blobs: Vec<Vec<u8>>,
    /// Seconds for each phase. For people, and not part of the result.
    pub seconds: BTreeMap<String, f64>,
    /// Downloads of the rebuild. For people, and not part of the result.
    #[serde(default)]
    pub fetched: Fetched,
    /// All attempts in their order, each with its outcome. For people, and not part of the result.
    #[serde(default)]
    pub attempts: Vec<serde_json::Value>,
}

/// A provenance that is not signed yet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FoundProvenance {
    /// The rebuilt files.
    pub subject: Vec<Subject>,
    /// Their inputs. The signature adds the builder's id.
    pub predicate: Provenance,
}

/// Signs findings. The engine's user implements it, so that keys and envelopes stay out of this crate.
pub trait Attest {
    /// The key that signs.
    type Key;
    /// A signed finding.
    type Signed;

    /// Signs `finding` with `key`.
    fn attest(self, finding: Finding, key: &Self::Key) -> Self::Signed;
}

impl Finding {
    /// The artifact that was rebuilt.
    pub fn artifact(&self) -> ArtifactId {
        ArtifactId { slot: ArtifactSlot { package: self.package.clone(), file: self.file.clone() }, digest: self.published }
    }

    /// The digest that a commitment to this finding binds.
    pub fn outcome(&self) -> Digest {
        answer_digest(self.published, &self.outcome, self.account.as_deref())
    }

    /// Whether [`Engine::account`](crate::pipeline::Engine::account) has stopped where the judge asked for a build. Such a finding must not
    /// be signed, because the build could clear what it accuses. Any other finding of an account is exactly that of a rebuild.
    pub fn lacks_build(&self) -> bool {
        self.outcome == Outcome::NotAttempted { reason: quorate_proto::result::NotAttemptedReason::UnsupportedKind }
    }

    /// Hands the finding to `attester` for its signature.
    pub fn sign<A: Attest>(self, key: &A::Key, attester: A) -> A::Signed {
        attester.attest(self, key)
    }
}

/// Name and version of this program.
pub fn builder() -> Builder {
    Builder { name: "quorate-node".to_owned(), version: env!("CARGO_PKG_VERSION").to_owned() }
}

/// Stores intermediates as the base64 of their concatenated digests.
mod secret {
    use quorate_proto::Digest;
    use quorate_proto::build_witness::{Intermediate, Intermediates};
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

    #[expect(clippy::ref_option, reason = "what serde hands over")]
    pub(super) fn serialize<S: Serializer>(left: &Option<Intermediates>, serializer: S) -> Result<S::Ok, S::Error> {
        let bytes = |left: &Intermediates| left.as_slice().iter().flat_map(|one| *one.digest().as_bytes()).collect::<Vec<u8>>();
        left.as_ref().map(|left| data_encoding::BASE64.encode(&bytes(left))).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Intermediates>, D::Error> {
        let Some(text) = Option::<String>::deserialize(deserializer)? else { return Ok(None) };
        let bytes = data_encoding::BASE64.decode(text.as_bytes()).map_err(de::Error::custom)?;
        let (digests, rest) = bytes.as_chunks::<32>();
        if !rest.is_empty() {
            return Err(de::Error::custom("not whole digests"));
        }
        let all = digests.iter().map(|digest| Intermediate::from_digest(Digest::from_bytes(*digest)));
        Intermediates::new(all).map(Some).map_err(de::Error::custom)
    }
}

/// Stores evidence files as base64.
mod texts {
    use serde::{Deserialize, Deserializer, Serializer, de};

    pub(super) fn serialize<S: Serializer>(blobs: &[Vec<u8>], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(blobs.iter().map(|blob| data_encoding::BASE64.encode(blob)))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Vec<u8>>, D::Error> {
        let texts = Vec::<String>::deserialize(deserializer)?;
        texts.iter().map(|text| data_encoding::BASE64.decode(text.as_bytes()).map_err(de::Error::custom)).collect()
    }
}
