//! Real bundles, which the Sigstore library ships with its sources, and statements of a builder with its own key.

#![expect(clippy::unwrap_used, reason = "tests")]

use std::sync::LazyLock;

use data_encoding::BASE64;
use proptest::prelude::*;
use quorate_proto::Digest;
use quorate_proto::attested::{Attested, BuilderKey, Signers, Standing};
use quorate_provenance::{Claim, Roots, Subject, Trust, examine, examine_for};
use quorate_tests::images::Chains;
use quorate_tests::sigstore::{NPM, digest, sample, statement};
use serde_json::{Value, json};

const REPOSITORY: &str = "https://forge.example/team/tool";

static PINNED: LazyLock<Trust> = LazyLock::new(|| Trust::of(&Signers::default()).unwrap());

#[expect(clippy::needless_pass_by_value, reason = "texts and values alike")]
fn claim(document: impl ToString, digest: &str, trust: &Trust) -> Claim {
    examine(&[document.to_string()], Subject { name: "tool", digests: &[digest.to_owned()] }, trust).unwrap()
}

fn assert_hint(attested: &Attested, words: &str) {
    assert!(attested.state == Standing::Hint && attested.line().contains(words), "{attested:?}");
}

#[test]
fn real_bundles_verify_in_every_wrapping() {
    let bundle = sample(NPM);
    let (listed, lines) =
        (json!({ "attestations": [{ "bundle": {} }, { "bundle": bundle }] }), format!("\u{feff}{{}}\r\n\r\n{bundle}\r\n"));
    for document in [bundle.to_string(), listed.to_string(), lines] {
        let attested = claim(document, &digest(&bundle), &PINNED).attested;
        assert!(attested.state == Standing::Verified && attested.detail.contains("/.github/workflows/"), "{attested:?}");
    }
    let attested = claim(sample(NPM), &digest(&sample(NPM)), &PINNED).attested;
    assert_eq!(attested.repository.as_deref(), Some("https://github.com/sigstore/sigstore-js"));
    assert_eq!(attested.commit.as_deref(), Some("f0b49a04e5a62250e0f60fb128004a73110fe311"));
}

#[test]
fn a_wrong_file_signer_or_predicate_type_never_verifies() {
    let (bundle, own) = (sample(NPM), digest(&sample(NPM)));
    assert_hint(&claim(&bundle, &"0".repeat(128), &PINNED).attested, "another file");
    assert_hint(&claim(&bundle, &own, &PINNED).of_repository(REPOSITORY).attested, "another repository");
    let other_root = Signers { roots: vec![sample("trusted_roots/scaffolding.json").to_string()], ..Signers::default() };
    assert_hint(&claim(&bundle, &own, &Trust::of(&other_root).unwrap()).attested, "unknown trust root");
    assert!(claim(&bundle, &own, &Trust::of(&other_root).unwrap()).has_unknown_root());
    let (mut forged, mut changed) = (bundle.clone(), statement(&bundle));
    changed["subject"][0]["digest"]["sha512"] = json!("0".repeat(128));
    forged["dsseEnvelope"]["payload"] = json!(BASE64.encode(changed.to_string().as_bytes()));
    assert_hint(&claim(&forged, &"0".repeat(128), &PINNED).attested, "does not verify");
    let mut unlogged = bundle;
    unlogged["verificationMaterial"]["tlogEntries"] = json!([]);
    assert_hint(&claim(&unlogged, &own, &PINNED).attested, "does not verify");
    let of_person = sample("bundles/dsse.sigstore.json");
    assert_hint(&claim(&of_person, &digest(&of_person), &PINNED).attested, "no workflow of a repository");
    let other_type = sample("bundles/conda-attestation.sigstore.json");
    assert_hint(&claim(&other_type, &digest(&other_type), &PINNED).attested, "is no provenance");
}

#[test]
fn a_bundle_of_a_newer_authority_names_the_remedy_and_verifies_under_roots_as_a_policy_stores_them() {
    let (bundle, own) = (sample(NPM), digest(&sample(NPM)));
    let pinned = Roots::of(&Signers::default()).unwrap();
    let under = |roots: Vec<String>| claim(&bundle, &own, &Trust::of(&Signers { roots, ..Signers::default() }).unwrap()).attested;
    assert_eq!(under(pinned.texts()).state, Standing::Verified);
    let mut older: Value = serde_json::from_str(&pinned.texts()[0]).unwrap();
    older["certificateAuthorities"].as_array_mut().unwrap().pop();
    assert_hint(&under(vec![older.to_string(), pinned.texts().remove(1)]), "`quorate trust update --roots`");
    // Only the instances that a policy trusts are refreshed.
    let asked = |root: Value| Roots::of(&Signers { roots: vec![root.to_string()], ..Signers::default() }).unwrap().repositories().len();
    assert_eq!([pinned.repositories().len(), asked(older), asked(sample("trusted_roots/scaffolding.json"))], [2, 1, 0]);
}

#[test]
fn a_builder_verifies_only_with_its_key_in_the_policy() {
    let (chains, file, commit) = (Chains::default(), Digest::of(b"tool"), "a".repeat(40));
    let trust =
        Trust::of(&Signers { key: vec![BuilderKey { name: "chains".to_owned(), pem: chains.pem() }], ..Signers::default() }).unwrap();
    let mut said = Chains::statement(("tool", file), REPOSITORY, &commit);
    let of =
        |signer: &Chains, said: &Value, file: Digest| claim(String::from_utf8(signer.sign(said)).unwrap(), &file.to_hex(), &trust).attested;
    assert_eq!(of(&chains, &said, file).line(), format!("verified, signed by the key `chains`; it names {REPOSITORY} at {commit}"));
    assert_hint(&of(&Chains::default(), &said, file), "no key in the policy");
    // Only the builder's own word on a file of this name is contradicted by other bytes.
    assert_eq!([&chains, &Chains::default()].map(|signer| of(signer, &said, Digest::of(b"other")).contradicted), [true, false]);
    said["predicateType"] = json!("https://slsa.dev/provenance/v0.2");
    said["predicate"] = json!({ "materials": [{ "uri": format!("git+{REPOSITORY}@refs/tags/v1"), "digest": { "sha1": commit } }] });
    assert_eq!((of(&chains, &said, file).state, of(&chains, &said, file).repository), (Standing::Verified, Some(REPOSITORY.to_owned())));
    said["predicateType"] = json!("https://spdx.dev/Document");
    assert_hint(&of(&chains, &said, file), "is no provenance");
}

#[test]
fn tektons_pipeline_is_not_taken_for_the_source() {
    const PIPELINES: &str = "https://forge.example/team/pipelines";
    const OTHER: &str = "https://forge.example/team/other";
    let (chains, file, commit) = (Chains::default(), Digest::of(b"tool"), "a".repeat(40));
    let key = BuilderKey { name: "chains".to_owned(), pem: chains.pem() };
    let trust = Trust::of(&Signers { key: vec![key], ..Signers::default() }).unwrap();
    let source = |version: &str, inputs: &[(Option<&str>, &str)], own: Option<&str>| {
        let input =
            |(name, address): &(_, &str)| json!({ "name": name, "uri": format!("git+{address}.git"), "digest": { "sha1": commit } });
        let inputs: Vec<_> = inputs.iter().map(input).collect();
        let mut said = Chains::statement(("tool", file), REPOSITORY, &commit);
        said["predicateType"] = json!(format!("https://slsa.dev/provenance/{version}"));
        said["predicate"] =
            if version == "v1" { json!({ "buildDefinition": { "resolvedDependencies": inputs } }) } else { json!({ "materials": inputs }) };
        let claim = examine_for(&[chains.sign(&said)], Subject { name: "tool", digests: &[file.to_hex()] }, &trust, own).unwrap();
        assert_eq!(claim.attested.state, Standing::Verified);
        claim.attested.repository
    };
    let expected = Some(REPOSITORY.to_owned());
    assert_eq!(source("v0.2", &[(None, PIPELINES), (None, REPOSITORY)], None), expected);
    assert_eq!(source("v0.2", &[(None, PIPELINES), (None, REPOSITORY), (None, OTHER)], Some(REPOSITORY)), expected);
    assert_eq!(source("v1", &[(None, OTHER), (Some("inputs/result"), REPOSITORY)], None), expected);
    assert_eq!(source("v1", &[(Some("stepAction/clone"), PIPELINES), (None, REPOSITORY), (None, OTHER)], None), expected);
    assert_eq!(source("v1", &[(Some("pipeline"), PIPELINES)], None), None);
}

#[test]
fn signers_that_cannot_be_used_are_named() {
    let key = Signers { key: vec![BuilderKey { name: "ci".to_owned(), pem: "key".to_owned() }], ..Signers::default() };
    assert!(Trust::of(&key).unwrap_err().to_string().contains("`ci`"));
    assert!(Trust::of(&Signers { roots: vec!["{}".to_owned()], ..Signers::default() }).unwrap_err().to_string().contains("trust root"));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, rng_seed: prop::test_runner::RngSeed::Fixed(31), ..ProptestConfig::default() })]

    #[test]
    fn no_changed_bundle_verifies_for_another_source(place in any::<prop::sample::Index>(), byte in 0x20..0x7f_u8) {
        let (bundle, own) = (sample(NPM), digest(&sample(NPM)));
        let mut bytes = bundle.to_string().into_bytes();
        *place.get_mut(&mut bytes) = byte;
        let changed = claim(String::from_utf8_lossy(&bytes), &own, &PINNED);
        prop_assert!(changed.attested.state == Standing::Hint || changed == claim(&bundle, &own, &PINNED));
    }
}
