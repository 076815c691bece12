//! A verdict as a Sigstore bundle, for tools that know this format. Implements `docs/spec/bundle.md`, section 6.
//!
//! The bundle has the coordinator's SLSA summary, signed by the log's key. It has no evidence: whoever takes it trusts the coordinator.

use anyhow::{Context as _, ensure};
use quorate_proto::NodeId;
use quorate_proto::bundle::Bundle;
use quorate_proto::dsse::Envelope;
use quorate_proto::statement::Statement;
use quorate_tally::{Verdict, VerdictSummary};
use quorate_tlog::VerifierKey;
use quorate_verify::claim::Claim;
use quorate_verify::session::Session;
use serde_json::{Value, json};

/// Fetches the summary of the verdict in a verified bundle, and makes a Sigstore bundle of it.
pub(super) async fn fetch(session: &Session, bundle: &Bundle) -> anyhow::Result<Vec<u8>> {
    let key = session.trust.named_log()?.key();
    let summary = session.server.summary(&bundle.artifact).await?;
    let summary = summary.context("the coordinator is too old to write verdicts for other tools: ask its operator to update it")?;
    let verdict = Claim::of_bundle(bundle).verdict(&bundle.artifact).map_err(anyhow::Error::msg)?;
    let envelope = check(&summary, &verdict, key).context("reading the coordinator's summary")?;
    wrap(&envelope)
}

/// Checks that the log's key has signed this very verdict.
fn check(summary: &[u8], verdict: &Verdict, key: &VerifierKey) -> anyhow::Result<Envelope> {
    // Its size was limited when it was fetched.
    let envelope = Envelope::parse(summary, summary.len())?;
    envelope.verify(&NodeId::from_bytes(*key.public())?)?;
    let summary = Statement::<VerdictSummary>::parse(envelope.payload())?.predicate;
    ensure!(summary.verdict == *verdict, "it has another verdict than the log: run the command again, there may be a newer one");
    Ok(envelope)
}

/// Writes the protobuf JSON of `dev.sigstore.bundle.v1.Bundle`, version 0.3.
fn wrap(envelope: &Envelope) -> anyhow::Result<Vec<u8>> {
    let mut dsse: Value = serde_json::from_slice(envelope.bytes())?;
    // Verifiers in Go refuse every key id here but an SSH fingerprint. It is optional, and the hint names the key.
    dsse["signatures"] = json!([{"sig": dsse["signatures"][0]["sig"]}]);
    let bundle = json!({
        "mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json",
        "verificationMaterial": {"publicKey": {"hint": envelope.key_id()}},
        "dsseEnvelope": dsse,
    });
    Ok(serde_json::to_vec(&bundle)?)
}
