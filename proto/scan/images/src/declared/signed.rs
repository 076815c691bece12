//! A signed audit: a person states which parts of an image the team's declarations account for. SPEC image-audits: Signed audits.
//!
//! In scope: the statement, and the signature of the key that it names. Each policy decides whether that key counts.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::dsse::Envelope;
use quorate_proto::statement::{Predicate, Statement, Subject};
use quorate_proto::{Digest, Purl, SecretKey, SignerId, Timestamp};
use serde::{Deserialize, Serialize};

use super::{Whose, is_declarable};
use crate::ImageError;
use crate::contents::{Contents, Oddity};
use crate::image::DOCUMENT_BYTES_MAX;

/// An audit with a valid signature of the key that it names.
#[derive(Clone, Debug)]
pub struct SignedAudit {
    image: Digest,
    audit: Audit,
    envelope: Envelope,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Audit {
    signer: SignerId,
    signed_at: Timestamp,
    files: BTreeMap<String, Whose>,
    packages: Vec<DeclaredPackage>,
    /// The bytecode that the auditor's Python gave for its source. A webhook has no Python.
    recomputed: BTreeSet<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct DeclaredPackage {
    package: Purl,
    path: String,
    whose: Whose,
}

impl Predicate for Audit {
    const TYPE: &'static str = "urn:quorate:image-audit/v1";

    fn check(&self, subject: &[Subject]) -> Result<(), String> {
        if subject.len() == 1 { Ok(()) } else { Err("the subject is not one image".to_owned()) }
    }
}

impl SignedAudit {
    /// Signs what the declarations account for in an image.
    pub fn sign(contents: &Contents, key: &SecretKey, now: Timestamp) -> Result<Self, ImageError> {
        let packages = contents.declared.packages.iter().filter_map(|(place, whose)| {
            let one = contents.packages.get(*place)?;
            Some(DeclaredPackage { package: one.package.clone(), path: one.path.clone(), whose: *whose })
        });
        let audit = Audit {
            signer: key.signer_id(),
            signed_at: now.whole_seconds(),
            files: contents.declared.files.clone(),
            packages: packages.collect(),
            recomputed: contents.recomputed.clone(),
        };
        let payload = Statement::new(vec![Subject::new("image", contents.digest)], audit.clone()).to_payload();
        let envelope = Envelope::sign(payload, key);
        ImageError::limit(envelope.bytes().len() as u64, DOCUMENT_BYTES_MAX, "bytes in its signed audit")?;
        Ok(Self { image: contents.digest, audit, envelope })
    }

    /// `None` unless these bytes are an audit of this image, signed by the key that they name.
    pub fn verify(bytes: &[u8], image: Digest) -> Option<Self> {
        let envelope = Envelope::parse(bytes, usize::try_from(DOCUMENT_BYTES_MAX).ok()?).ok()?;
        let Statement::<Audit> { subject, predicate: audit, .. } = Statement::parse(envelope.payload()).ok()?;
        envelope.verify(&audit.signer).ok()?;
        (subject.first()?.digest.sha256 == image).then_some(Self { image, audit, envelope })
    }

    /// The digest of the image's manifest.
    pub fn image(&self) -> Digest {
        self.image
    }

    /// The key that signed.
    pub fn signer(&self) -> SignerId {
        self.audit.signer
    }

    /// The time of signing, by the signer's clock.
    pub fn signed_at(&self) -> Timestamp {
        self.audit.signed_at
    }

    /// The exact bytes.
    pub fn bytes(&self) -> &[u8] {
        self.envelope.bytes()
    }

    /// Adds its declarations to the contents of its image. Like any declaration, it covers no changed file and no compared package.
    pub fn apply(&self, contents: &mut Contents) {
        let (audit, before) = (&self.audit, contents.findings.len());
        contents.findings.retain(|finding| finding.oddity != Oddity::NotChecked || !audit.recomputed.contains(&finding.path));
        contents.counts.recomputed += (before - contents.findings.len()) as u64;
        for finding in contents.findings.iter().filter(|finding| is_declarable(finding)) {
            if let Some(whose) = audit.files.get(&finding.path) {
                contents.declared.files.entry(finding.path.clone()).or_insert(*whose);
            }
        }
        for (place, package) in contents.packages.iter().enumerate().filter(|(_, package)| package.published.is_err()) {
            if let Some(declared) = audit.packages.iter().find(|one| one.package == package.package && one.path == package.path) {
                contents.declared.packages.entry(place).or_insert(declared.whose);
            }
        }
    }
}
