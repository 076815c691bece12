//! Outside results: the attestations of other rebuilders, with real signatures.

use std::path::PathBuf;

use quorate_proto::outside::{OUTSIDE_BYTES_MAX, OutsideError, OutsideResult};
use quorate_proto::{RebuilderKey, SecretKey};
use quorate_tests::artifact;
use quorate_tests::rebuilders::{OssRebuild, link};
use serde_json::{Value, json};

fn vectors() -> Value {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../tests/vectors/outside-results.json");
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

#[test]
fn an_outside_result_has_only_what_its_rebuilder_signed() {
    for row in vectors()["attestations"].as_array().unwrap() {
        let [key, attestation, text] = ["rebuilder", "attestation", "text"].map(|member| row[member].as_str().unwrap());
        let assembled = OutsideResult::assemble(&key.parse().unwrap(), attestation);
        assert_eq!(String::from_utf8(assembled).unwrap(), text, "{}", row["what"]);
    }
}

#[test]
fn outside_results_say_what_the_vectors_say() {
    for row in vectors()["vectors"].as_array().unwrap() {
        let read = match OutsideResult::verify(row["text"].as_str().unwrap().as_bytes()) {
            Ok(result) => json!({
                "what": row["what"], "text": row["text"], "id": result.id(), "rebuilder": result.rebuilder(), "file": result.file(),
                "digest": result.digest(), "agreement": result.agreement(),
            }),
            Err(error) => json!({ "what": row["what"], "text": row["text"], "error": error.name() }),
        };
        assert_eq!(read, *row);
    }
}

#[test]
fn keys_are_read_as_the_services_publish_them() {
    for row in vectors()["keys"].as_array().unwrap() {
        let key: RebuilderKey = row["pem"].as_str().unwrap().parse().unwrap();
        assert_eq!(json!(key), row["key"], "{}", row["what"]);
        assert_eq!(key.to_string().parse(), Ok(key));
    }
    for text in ["", "p256:00", "ed25519:00", "-----BEGIN PUBLIC KEY-----\nMCwwBwYDK2VwBQ==\n-----END PUBLIC KEY-----"] {
        assert!(text.parse::<RebuilderKey>().is_err(), "{text}");
    }
}

#[test]
fn an_attestation_counts_for_the_named_file_with_these_bytes_only() {
    let (click, key) = (artifact("click", "8.1.8", b"click"), SecretKey::from_seed(&[7; 32]));
    let of_link = OutsideResult::assemble(&RebuilderKey::Ed25519(key.signer_id()), &link(&key, &click));
    let service = OssRebuild::new();
    let bundle = service.bundle(&click, click.digest);
    let [comparison, build] = bundle.lines().collect::<Vec<_>>()[..] else { panic!("{bundle}") };
    let of_service = OutsideResult::assemble(&service.key(), comparison);
    for bytes in [of_link, of_service] {
        let result = OutsideResult::verify(&bytes).unwrap();
        assert!(OutsideResult::is_meant(&bytes) && result.is_about(&click));
        assert_eq!(OutsideResult::from_own_log(&bytes), Ok(result.clone()));
        assert!(!result.is_about(&artifact("click", "8.1.7", b"click")), "the bytes of an earlier release under a new name");
        assert!(!result.is_about(&artifact("click", "8.1.8", b"other")));
    }
    let of_build = OutsideResult::verify(&OutsideResult::assemble(&service.key(), build));
    assert_eq!(of_build, Err(OutsideError::SaysNothing));
    assert_eq!(OutsideResult::verify(&vec![b'a'; OUTSIDE_BYTES_MAX + 1]).unwrap_err().name(), "oversized");
}

#[test]
fn older_attestations_of_oss_rebuild_count_and_those_of_other_types_do_not() {
    let (click, service) = (artifact("click", "8.1.8", b"click"), OssRebuild::new());
    let counts = |kind: &str| {
        let bundle = service.bundle_as(kind, &click, click.digest);
        let bytes = OutsideResult::assemble(&service.key(), bundle.lines().next().unwrap());
        OutsideResult::verify(&bytes).is_ok_and(|result| result.is_about(&click))
    };
    assert!(counts("https://in-toto.io/Statement/v1") && !counts("application/json"));
}
