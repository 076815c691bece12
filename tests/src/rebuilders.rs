//! Rebuilders outside of this network: attestations as rebuilderd and OSS Rebuild sign them.

use data_encoding::{BASE64, HEXLOWER};
use quorate_proto::{ArtifactId, Digest, RebuilderKey, SecretKey};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, KeyPair as _};

/// Signs a link, with which rebuilderd says that it rebuilt the published bytes.
pub fn link(key: &SecretKey, artifact: &ArtifactId) -> String {
    let (file, sha256) = (&artifact.slot.file, artifact.digest.to_hex());
    let (name, products) = (format!(r#""name":"rebuild {file}""#), format!(r#""products":{{"{file}":{{"sha256":"{sha256}"}}}}"#));
    // Signed with sorted members, and written in another order.
    let signed = format!(r#"{{"_type":"link","byproducts":{{}},"command":[],"environment":null,"materials":{{}},{name},{products}}}"#);
    let signature = HEXLOWER.encode(&key.sign(signed.as_bytes()));
    let written = format!(r#"{{"_type":"link",{name},"materials":{{}},{products},"environment":null,"byproducts":{{}},"command":[]}}"#);
    format!(r#"{{"signatures":[{{"keyid":"{}","sig":"{signature}"}}],"signed":{written}}}"#, Digest::of(b"key").to_hex())
}

/// A service like OSS Rebuild, with a new key.
#[derive(Debug)]
pub struct OssRebuild(EcdsaKeyPair);

impl OssRebuild {
    /// Makes a service.
    ///
    /// # Panics
    /// If the system has no random numbers.
    #[expect(clippy::new_without_default, reason = "each one has another key")]
    pub fn new() -> Self {
        let (algorithm, random) = (&ECDSA_P256_SHA256_ASN1_SIGNING, SystemRandom::new());
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).expect("random numbers");
        Self(EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).expect("a new key"))
    }

    /// Its public key.
    ///
    /// # Panics
    /// Never.
    pub fn key(&self) -> RebuilderKey {
        RebuilderKey::P256(self.0.public_key().as_ref()[1..].try_into().expect("two coordinates"))
    }

    /// The attestation bundle about a published file: the comparison with the file that was rebuilt, and the build.
    pub fn bundle(&self, artifact: &ArtifactId, rebuilt: Digest) -> String {
        self.bundle_as("application/vnd.in-toto+json", artifact, rebuilt)
    }

    /// The same, signed with this payload type.
    pub fn bundle_as(&self, kind: &str, artifact: &ArtifactId, rebuilt: Digest) -> String {
        let (file, published, rebuilt) = (&artifact.slot.file, artifact.digest.to_hex(), rebuilt.to_hex());
        let address = format!("https://registry.example/files/{file}");
        let of_kind = |kind: &str| format!(r#""buildType":"https://docs.oss-rebuild.dev/builds/{kind}@v0.1""#);
        let subject = |name: &str, digest: &str| format!(r#""subject":[{{"name":"{name}","digest":{{"sha256":"{digest}"}}}}]"#);
        let compared = format!(
            r#"{},"externalParameters":{{"candidate":"rebuild/{file}","target":"{address}"}},"resolvedDependencies":[{{"digest":{{"sha256":"{rebuilt}"}},"name":"rebuild/{file}"}},{{"digest":{{"sha256":"{published}"}},"name":"{address}"}}]"#,
            of_kind("ArtifactEquivalence")
        );
        let built = format!(r#"{},"externalParameters":{{"artifact":"{file}"}},"resolvedDependencies":[]"#, of_kind("Rebuild"));
        [(subject(file.as_str(), &published), compared), (subject(&format!("rebuild/{file}"), &rebuilt), built)]
            .map(|(subject, definition)| self.sign(kind, &subject, &definition) + "\n")
            .concat()
    }

    fn sign(&self, kind: &str, subject: &str, definition: &str) -> String {
        let payload = format!(
            r#"{{"_type":"https://in-toto.io/Statement/v1","predicateType":"https://slsa.dev/provenance/v1",{subject},"predicate":{{"buildDefinition":{{{definition}}}}}}}"#
        );
        let message = format!("DSSEv1 {} {kind} {} {payload}", kind.len(), payload.len());
        let signature = self.0.sign(&SystemRandom::new(), message.as_bytes()).expect("random numbers");
        let (payload, signature) = (BASE64.encode(payload.as_bytes()), BASE64.encode(signature.as_ref()));
        format!(r#"{{"payloadType":"{kind}","payload":"{payload}","signatures":[{{"keyid":"","sig":"{signature}"}}]}}"#)
    }
}
