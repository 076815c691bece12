//! Verdicts of a running coordinator, verified by tools for SLSA and Sigstore.

use std::fs;

use serde_json::Value;

use crate::bench::Judge;
use crate::network::{Network, ORIGIN, Release, text};
use crate::programs::quorate;

#[test]
#[ignore = "foreign: judges"]
fn tools_for_slsa_and_sigstore_accept_a_verdict_and_refuse_a_changed_one() {
    let mut network = Network::new(3);
    network.start_nodes();
    let witnesses = network.cosigners();
    network.start_coordinator(&witnesses, 2);
    let release = Release::new("summed");
    network.release(&release);
    network.bundle(&release);

    let (server, policy, digest) = (network.address(), network.policy(), release.digest().to_string());
    let (key, good) = (network.path("log.pem"), network.path("summed.sigstore.json"));
    let (key, good) = (text(&key), text(&good));
    let (code, said) = quorate(&["policy", "key", "--policy", &policy, "-o", key]);
    assert_eq!(code, 0, "{said}");
    let to_sigstore = ["bundle", &digest, "--format", "sigstore", "--server", &server, "--policy", &policy, "-o", good];
    let (code, said) = quorate(&to_sigstore);
    assert_eq!(code, 0, "{said}");

    // The same bundle with one changed character in its payload.
    let mut changed: Value = serde_json::from_slice(&fs::read(good).unwrap()).unwrap();
    let payload = changed["dsseEnvelope"]["payload"].as_str().unwrap().to_owned();
    let last = if payload.as_bytes()[60] == b'A' { "B" } else { "A" };
    changed["dsseEnvelope"]["payload"] = [&payload[..60], last, &payload[61..]].concat().into();
    let bad = network.write("changed.sigstore.json", &changed.to_string());
    let bad = text(&bad);

    let hex = release.digest().to_hex();
    if let Some(judge) = Judge::SigstoreGo.summon() {
        judge.accepts(&[good, key, &hex]);
        judge.refuses(&[bad, key, &hex]);
        judge.refuses(&[good, key, &Release::new("another").digest().to_hex()]);
    }
    if let Some(judge) = Judge::SigstoreVerify.summon() {
        judge.accepts(&[good, key]);
        judge.refuses(&[bad, key]);
    }
    if let Some(judge) = Judge::SlsaVerifier.summon() {
        let envelope = |bundle: &str| {
            let bundle: Value = serde_json::from_slice(&fs::read(bundle).unwrap()).unwrap();
            text(&network.write("summary.json", &bundle["dsseEnvelope"].to_string())).to_owned()
        };
        let verifier = format!("urn:quorate:coordinator:{ORIGIN}");
        let verify = |bundle: &str, level: &str| {
            let about = ["--subject-digest", &digest, "--resource-uri", &release.package, "--verifier-id", &verifier];
            let trusted = ["--attestation-path", &envelope(bundle), "--public-key-path", key, "--verified-level", level];
            judge.asked(&[&["verify-vsa"], &about[..], &trusted[..]].concat())
        };
        let said = verify(good, "QUORATE_REPRODUCED");
        assert!(said.accepts, "{}", said.words);
        assert!(!verify(good, "SLSA_BUILD_LEVEL_1").accepts);
        assert!(!verify(bad, "QUORATE_REPRODUCED").accepts);
    }
}
