//! Finds signed statements in the forms in which they are published, and brings each into that of a Sigstore bundle.

use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use serde_json::{Value, json};
use sigstore_verify::crypto::parse_certificate_info;
use sigstore_verify::types::DerCertificate;

use crate::DOCUMENT_BYTES_MAX;
use crate::statement::Origin;

/// The payload type of in-toto statements.
pub(crate) const IN_TOTO: &str = "application/vnd.in-toto+json";

/// Most envelopes of a document that are read.
const ENVELOPES_MAX: usize = 64;

/// A Sigstore bundle with a DSSE envelope. Its verification material may be missing.
#[derive(Debug)]
pub(crate) struct Envelope(pub(crate) Value);

/// The envelopes in JSON or JSON Lines.
pub(crate) fn all_in(document: &[u8]) -> Vec<Envelope> {
    if document.len() as u64 > DOCUMENT_BYTES_MAX {
        return Vec::new();
    }
    let text = document.strip_prefix(b"\xef\xbb\xbf").unwrap_or(document);
    let values = serde_json::Deserializer::from_slice(text).into_iter::<Value>().map_while(Result::ok);
    values.flat_map(|value| bundles(&value)).take(ENVELOPES_MAX).map(Envelope).collect()
}

fn bundles(value: &Value) -> Vec<Value> {
    let lists = [value, &value["attestation_bundles"], &value["attestations"]];
    if let Some(list) = lists.into_iter().find_map(Value::as_array) {
        return list.iter().take(ENVELOPES_MAX).flat_map(bundles).collect();
    }
    let [own, wrapped, python, bare] = ["dsseEnvelope", "bundle", "envelope", "payload"].map(|key| value.get(key));
    match (own, wrapped, python, bare) {
        (Some(_), ..) => vec![value.clone()],
        (_, Some(bundle), ..) => bundles(bundle),
        (_, _, Some(envelope), _) => vec![of_python(envelope, &value["verification_material"])],
        (.., Some(_)) => vec![of_bare(value)],
        _ => Vec::new(),
    }
}

/// An attestation of PEP 740.
fn of_python(envelope: &Value, material: &Value) -> Value {
    json!({
        "mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json",
        "verificationMaterial": { "certificate": { "rawBytes": material["certificate"] }, "tlogEntries": material["transparency_entries"] },
        "dsseEnvelope": { "payload": envelope["statement"], "payloadType": IN_TOTO, "signatures": [{ "sig": envelope["signature"] }] },
    })
}

/// A DSSE envelope by itself. cosign keeps its certificate and log entry in the `annotations` of its layer.
fn of_bare(bare: &Value) -> Value {
    let annotation = |name: &str| bare["annotations"][format!("dev.sigstore.cosign/{name}")].as_str();
    let signatures = bare["signatures"].as_array().into_iter().flatten();
    let signatures: Vec<_> = signatures.map(|signature| json!({ "sig": signature["sig"] })).collect();
    let mut bundle = json!({
        "mediaType": "application/vnd.dev.sigstore.bundle+json;version=0.1",
        "dsseEnvelope": { "payload": bare["payload"], "payloadType": bare["payloadType"], "signatures": signatures },
    });
    if let Some(pem) = annotation("certificate").or(bare["signatures"][0]["cert"].as_str()).filter(|pem| !pem.is_empty()) {
        let der: String = pem.lines().skip(1).take_while(|line| !line.starts_with('-')).collect();
        let entries = Vec::from_iter(annotation("bundle").and_then(log_entry));
        bundle["verificationMaterial"] =
            json!({ "x509CertificateChain": { "certificates": [{ "rawBytes": der }] }, "tlogEntries": entries });
    }
    bundle
}

fn log_entry(text: &str) -> Option<Value> {
    let promise: Value = serde_json::from_str(text).ok()?;
    let entry = &promise["Payload"];
    let body: Value = serde_json::from_slice(&decoded(&entry["body"])?).ok()?;
    Some(json!({
        "logIndex": entry["logIndex"].to_string(),
        "logId": { "keyId": BASE64.encode(&HEXLOWER_PERMISSIVE.decode(entry["logID"].as_str()?.as_bytes()).ok()?) },
        "kindVersion": { "kind": body["kind"], "version": body["apiVersion"] },
        "integratedTime": entry["integratedTime"].to_string(),
        "inclusionPromise": { "signedEntryTimestamp": promise["SignedEntryTimestamp"] },
        "canonicalizedBody": entry["body"],
    }))
}

fn decoded(text: &Value) -> Option<Vec<u8>> {
    BASE64.decode(text.as_str()?.as_bytes()).ok()
}

impl Envelope {
    /// The signed bytes, if they are said to be an in-toto statement.
    pub(crate) fn payload(&self) -> Option<Vec<u8>> {
        let envelope = &self.0["dsseEnvelope"];
        decoded(&envelope["payload"]).filter(|_| envelope["payloadType"] == IN_TOTO)
    }

    pub(crate) fn signatures(&self) -> impl Iterator<Item = Vec<u8>> {
        self.0["dsseEnvelope"]["signatures"].as_array().into_iter().flatten().take(ENVELOPES_MAX).filter_map(|one| decoded(&one["sig"]))
    }

    pub(crate) fn certificate(&self) -> Option<Vec<u8>> {
        let material = &self.0["verificationMaterial"];
        decoded(&material["certificate"]["rawBytes"]).or_else(|| decoded(&material["x509CertificateChain"]["certificates"][0]["rawBytes"]))
    }

    /// The source that the certificate names, whoever has issued it.
    pub(crate) fn certified(&self) -> Option<Origin> {
        Origin::of_certificate(&parse_certificate_info(&DerCertificate::new(self.certificate()?)).ok()?)
    }
}
