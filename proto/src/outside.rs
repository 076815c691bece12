//! Outside results: what a rebuilder outside of this network has signed about one published file.
//!
//! Everybody can check the rebuilder's own signature, so nobody has to trust who brought it. Two kinds are read:
//!
//! | service | attestation | signed bytes |
//! |---|---|---|
//! | rebuilderd | an in-toto link whose product is the rebuilt file | canonical JSON |
//! | OSS Rebuild | a provenance that compares the rebuilt file with the published one | those of a DSSE envelope |
//!
//! An outside result has the signed bytes and one signature, and nothing that the rebuilder did not sign. Otherwise anybody could write
//! into a log what they like, and give one attestation many digests.
//!
//! Both services sign only agreement with the registry. So an outside result is never a difference.
//!
//! In scope: the formats and the signature. Out of scope: whether the key counts (the policy decides), and how much (the tally).
//! Implements `docs/spec/declarations.md`, section "Outside results".

use std::collections::BTreeMap;

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::format::{Format, FormatError};
use crate::provenance::Provenance;
use crate::rebuilder::{RebuilderKey, RebuilderKeyError};
use crate::statement::{DigestSet, Predicate, Statement, Subject};
use crate::{ArtifactId, Digest, FileName, base64, dsse};

/// Largest outside result, in bytes.
pub const OUTSIDE_BYTES_MAX: usize = 12 * 1024;

const FORMAT: Format = Format { name: "quorate-outside-result", version: 1 };

/// Build type of the provenance in which OSS Rebuild compares two files.
const COMPARISON: &str = "https://docs.oss-rebuild.dev/builds/ArtifactEquivalence@v0.1";

/// How the rebuilt file agrees with the published one. The better answer comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Agreement {
    /// It has the same bytes.
    Identical,
    /// It has the same contents, by the rebuilder's own rules.
    Equivalent,
}

/// What a rebuilder has signed about a published file. Only [`Self::verify`] makes one, and [`Self::from_own_log`] makes it again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutsideResult {
    id: Digest,
    rebuilder: RebuilderKey,
    file: FileName,
    digest: Digest,
    agreement: Agreement,
}

/// The reason why an outside result is refused.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum OutsideError {
    /// Too large.
    #[error("outside result has {got} bytes, limit {OUTSIDE_BYTES_MAX}")]
    TooLarge {
        /// Bytes given.
        got: usize,
    },
    /// Of a later release, or something else.
    #[error(transparent)]
    Format(FormatError),
    /// The second line is not a key in its text form.
    #[error(transparent)]
    Key(#[from] RebuilderKeyError),
    /// Another text than [`OutsideResult::assemble`] writes.
    #[error("outside result is not in canonical form")]
    NotCanonical,
    /// Not signed with the key.
    #[error("the attestation has no valid signature of {0}")]
    Signature(RebuilderKey),
    /// It is about something else than one published file.
    #[error("the attestation does not say that one published file was rebuilt")]
    SaysNothing,
}

impl OutsideError {
    /// A short stable name, for counters and for the wire.
    pub fn name(&self) -> &'static str {
        match self {
            Self::TooLarge { .. } => "oversized",
            Self::Format(_) | Self::Key(_) | Self::NotCanonical => "malformed-envelope",
            Self::Signature(_) => "bad-signature",
            Self::SaysNothing => "malformed-statement",
        }
    }
}

impl OutsideResult {
    /// Takes out of an attestation, as the service publishes it, what the key has signed. If that is nothing, [`Self::verify`] refuses
    /// the text for its signature.
    pub fn assemble(rebuilder: &RebuilderKey, attestation: &str) -> Vec<u8> {
        let Attestation { message, signatures } = Attestation::parse(attestation).unwrap_or_default();
        let valid = signatures.into_iter().find(|signature| rebuilder.verify(&message, signature).is_ok());
        written(rebuilder, &valid.unwrap_or_default(), &message)
    }

    /// Whether these bytes are meant as an outside result, and not as an envelope.
    pub fn is_meant(bytes: &[u8]) -> bool {
        bytes.starts_with(FORMAT.name.as_bytes())
    }

    /// Verifies an outside result. Order of the checks: size, form, signature, statement.
    pub fn verify(bytes: &[u8]) -> Result<Self, OutsideError> {
        let (rebuilder, signature, message) = parts(bytes)?;
        rebuilder.verify(message, &signature).map_err(|_| OutsideError::Signature(rebuilder))?;
        Self::says(bytes, rebuilder, message)
    }

    /// Reads an outside result again that the caller verified before writing it into its own log. The signature is not checked.
    pub fn from_own_log(bytes: &[u8]) -> Result<Self, OutsideError> {
        let (rebuilder, _, message) = parts(bytes)?;
        Self::says(bytes, rebuilder, message)
    }

    fn says(bytes: &[u8], rebuilder: RebuilderKey, message: &[u8]) -> Result<Self, OutsideError> {
        let (file, digest, agreement) = said(message).ok_or(OutsideError::SaysNothing)?;
        Ok(Self { id: Digest::of(bytes), rebuilder, file, digest, agreement })
    }

    /// SHA-256 of the exact bytes. Verdicts refer to the outside result by it.
    pub fn id(&self) -> Digest {
        self.id
    }

    /// The key that signed the attestation.
    pub fn rebuilder(&self) -> &RebuilderKey {
        &self.rebuilder
    }

    /// The name of the published file.
    pub fn file(&self) -> &FileName {
        &self.file
    }

    /// SHA-256 of the published file.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// How the rebuilt file agrees with it.
    pub fn agreement(&self) -> Agreement {
        self.agreement
    }

    /// Whether it is about this artifact. Attestations name a file and its bytes, and no package URL.
    pub fn is_about(&self, artifact: &ArtifactId) -> bool {
        self.digest == artifact.digest && self.file == artifact.slot.file
    }
}

/// Splits an outside result into key, signature and signed bytes.
fn parts(bytes: &[u8]) -> Result<(RebuilderKey, Vec<u8>, &[u8]), OutsideError> {
    if bytes.len() > OUTSIDE_BYTES_MAX {
        return Err(OutsideError::TooLarge { got: bytes.len() });
    }
    let mut lines = std::str::from_utf8(bytes).map_err(|_| OutsideError::NotCanonical)?.splitn(4, '\n');
    let [marker, key, signature, message] = std::array::from_fn(|_| lines.next().unwrap_or_default());
    FORMAT.read(marker).map_err(OutsideError::Format)?;
    let rebuilder: RebuilderKey = key.parse()?;
    let (signature, message) = (HEXLOWER.decode(signature.as_bytes()).map_err(|_| OutsideError::NotCanonical)?, message.as_bytes());
    // Writing the parts again and comparing all bytes is the simplest complete test of the canonical form.
    if written(&rebuilder, &signature, message) != bytes {
        return Err(OutsideError::NotCanonical);
    }
    Ok((rebuilder, signature, message))
}

fn written(rebuilder: &RebuilderKey, signature: &[u8], message: &[u8]) -> Vec<u8> {
    let head = format!("{}\n{rebuilder}\n{}\n", FORMAT.marker(), HEXLOWER.encode(signature));
    [head.as_bytes(), message].concat()
}

/// The payload types of attestations. OSS Rebuild signed the second one until September 2025.
const PAYLOAD_TYPES: [&str; 2] = [dsse::IN_TOTO_JSON, "https://in-toto.io/Statement/v1"];

/// The signed bytes of an attestation, and the signatures beside them.
#[derive(Default)]
struct Attestation {
    message: Vec<u8>,
    signatures: Vec<Vec<u8>>,
}

impl Attestation {
    /// Reads a link with signatures in hex, or a DSSE envelope.
    fn parse(text: &str) -> Option<Self> {
        let json: Value = serde_json::from_str(text).ok()?;
        let signatures = json.get("signatures")?.as_array()?.iter().filter_map(|one| one.get("sig")?.as_str());
        if let Some(link) = json.get("signed") {
            let signatures = signatures.filter_map(|hex| HEXLOWER.decode(hex.as_bytes()).ok()).collect();
            return Some(Self { message: canonical(link.clone()), signatures });
        }
        let signatures = signatures.filter_map(|text| base64::decode(text.as_bytes())).collect();
        let payload = base64::decode(json.get("payload")?.as_str()?.as_bytes())?;
        let payload_type = json.get("payloadType").and_then(Value::as_str).filter(|named| PAYLOAD_TYPES.contains(named));
        Some(Self { message: dsse::signed_bytes(payload_type.unwrap_or(PAYLOAD_TYPES[0]), &payload), signatures })
    }
}

/// Writes JSON without white space and with sorted members, as signatures over links need it.
fn canonical(mut json: Value) -> Vec<u8> {
    json.sort_all_objects();
    serde_json::to_vec(&json).expect("JSON that was read can be written")
}

type Said = (FileName, Digest, Agreement);

/// Reads signed bytes. Those of a DSSE envelope have a few words before the JSON.
fn said(message: &[u8]) -> Option<Said> {
    let json = &message[message.iter().position(|byte| *byte == b'{')?..];
    if PAYLOAD_TYPES.iter().any(|payload_type| dsse::signed_bytes(payload_type, json) == message) {
        of_provenance(json)
    } else {
        of_link(message)
    }
}

#[derive(Deserialize)]
struct Link {
    #[serde(rename = "_type")]
    kind: String,
    name: String,
    products: BTreeMap<String, DigestSet>,
}

/// Rebuilderd signs a link once the rebuilt file has the published bytes. The file is its only product.
fn of_link(message: &[u8]) -> Option<Said> {
    let json: Value = serde_json::from_slice(message).ok()?;
    let Link { kind, name, products } = Link::deserialize(&json).ok()?;
    let (file, digest) = products.first_key_value().filter(|_| products.len() == 1)?;
    // JSON with a member twice has no canonical form, and readers would disagree about it.
    let is_rebuild = kind == "link" && name.strip_prefix("rebuild ") == Some(file) && canonical(json) == message;
    is_rebuild.then_some((file.parse().ok()?, digest.sha256, Agreement::Identical))
}

/// The predicate in which OSS Rebuild compares two files.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Comparison {
    build_definition: Compared,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Compared {
    build_type: String,
    /// The rebuilt file, and the published one with its address as name.
    resolved_dependencies: [Subject; 2],
}

impl Predicate for Comparison {
    const TYPE: &'static str = Provenance::TYPE;

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        let Compared { build_type, resolved_dependencies: [rebuilt, published] } = &self.build_definition;
        let is_published = matches!(subject, [file] if file.digest == published.digest);
        let compares = build_type == COMPARISON && rebuilt.name.starts_with("rebuild/") && is_published;
        if compares { Ok(()) } else { Err("it does not compare a rebuilt file with its subject".to_owned()) }
    }
}

/// OSS Rebuild signs a comparison once both files are equal, at least in its own normal form.
fn of_provenance(payload: &[u8]) -> Option<Said> {
    let Statement { subject, predicate, .. } = Statement::<Comparison>::parse(payload).ok()?;
    let [rebuilt, published] = predicate.build_definition.resolved_dependencies;
    let agreement = if rebuilt.digest == published.digest { Agreement::Identical } else { Agreement::Equivalent };
    let name = served_name(&subject.first()?.name, &published.name);
    Some((name.parse().ok()?, published.digest.sha256, agreement))
}

/// The name under which the registry serves the file. For npm packages with a scope the subject has another one. Some registries
/// have addresses that end in no file name.
fn served_name<'n>(subject: &'n str, address: &'n str) -> &'n str {
    let ending = |name: &'n str| name.rsplit_once('.').map(|(_, ending)| ending);
    let last = address.rsplit('/').next().filter(|last| ending(last).is_some() && ending(last) == ending(subject));
    last.filter(|last| !last.contains(['%', '?'])).unwrap_or(subject)
}
