//! `quorate policy update --roots` against a TUF repository on loopback, and what a node then verifies under that policy.

use data_encoding::HEXLOWER;
use quorate_inspect::provenance::{RootRefresh, TufRepository};
use quorate_proto::attested::{Attested, Standing};
use quorate_proto::{Digest, SecretKey};
use quorate_provenance::{Subject, Trust, examine};
use quorate_tally::Policy;
use quorate_tests::sigstore::{NPM, digest, sample};
use serde_json::{Value, json};

use super::Publisher;

const LATER: &str = "2999-01-01T00:00:00Z";

/// A TUF repository with consistent snapshots, as Sigstore's. One key has all roles, and a seed stands for that key.
struct Repository(Publisher);

fn key(seed: u8) -> (String, Value) {
    let public = HEXLOWER.encode(SecretKey::from_seed(&[seed; 32]).signer_id().as_bytes());
    let key = json!({ "keytype": "ed25519", "keyval": { "public": public }, "scheme": "ed25519" });
    (Digest::of(key.to_string().as_bytes()).to_hex(), key)
}

impl Repository {
    /// Writes the metadata of a role. JSON with sorted keys and no spaces is canonical.
    fn sign(&self, role: &str, version: u64, mut signed: Value, seeds: &[u8]) {
        signed["_type"] = role.into();
        signed["spec_version"] = "1.0".into();
        signed["version"] = version.into();
        signed.as_object_mut().unwrap().entry("expires").or_insert(LATER.into());
        let signature = |seed: &u8| {
            let bytes = SecretKey::from_seed(&[*seed; 32]).sign(signed.to_string().as_bytes());
            json!({ "keyid": key(*seed).0, "sig": HEXLOWER.encode(&bytes) })
        };
        let signatures: Vec<_> = seeds.iter().map(signature).collect();
        let prefix = if role == "timestamp" { String::new() } else { format!("{version}.") };
        self.0.site.write(&format!("registry/{prefix}{role}.json"), json!({ "signed": signed, "signatures": signatures }).to_string());
    }

    /// Gives all roles to the last of the keys that sign.
    fn rotate(&self, version: u64, seeds: &[u8]) {
        let (id, key) = key(*seeds.last().unwrap());
        let role = json!({ "keyids": [id], "threshold": 1 });
        let roles = json!({ "root": role, "targets": role, "snapshot": role, "timestamp": role });
        self.sign("root", version, json!({ "consistent_snapshot": true, "keys": { id: key }, "roles": roles }), seeds);
    }

    /// Publishes a trust root, and returns the name of its file.
    fn publish(&self, version: u64, root: &Value, seed: u8) -> String {
        let text = root.to_string();
        let sha256 = Digest::of(text.as_bytes()).to_hex();
        let target = json!({ "length": text.len(), "hashes": { "sha256": sha256 } });
        self.sign("targets", version, json!({ "targets": { "trusted_root.json": target } }), &[seed]);
        self.sign("snapshot", version, json!({ "meta": { "targets.json": { "version": version } } }), &[seed]);
        self.sign("timestamp", version, json!({ "meta": { "snapshot.json": { "version": version } } }), &[seed]);
        let file = format!("registry/targets/{sha256}.trusted_root.json");
        self.0.site.write(&file, text);
        file
    }

    /// The exit code, and all output.
    async fn update(&self, options: &[&str]) -> (i32, String) {
        let (site, folder) = (&self.0.site, std::path::Path::new(env!("CARGO_BIN_EXE_quorate-node")).parent().unwrap());
        let mut command = tokio::process::Command::new(quorate_tests::programs::program(folder, "quorate"));
        command.args(["policy", "update", "--roots", "--policy=policy.toml", "--tuf-root=registry/1.root.json", "--tuf-mirror", &site.url]);
        command.args(options).current_dir(site.path("")).env("XDG_CACHE_HOME", site.path("cache")).stdin(std::process::Stdio::null());
        let ended = command.output().await.unwrap();
        (ended.status.code().unwrap(), String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap())
    }

    async fn is_refused(&self, reason: &str) {
        let before = self.policy().digest();
        let (code, said) = self.update(&["--yes"]).await;
        assert!(code == 2 && said.contains(reason) && self.policy().digest() == before, "{reason}: {code}: {said}");
    }

    fn policy(&self) -> Policy {
        Policy::parse(&std::fs::read_to_string(self.0.site.path("policy.toml")).unwrap()).unwrap()
    }

    /// A real attestation, as a node with this policy sees it.
    fn attested(&self) -> Attested {
        let (bundle, trust) = (sample(NPM), Trust::of(&self.policy().signers()).unwrap());
        examine(&[bundle.to_string()], Subject { name: "tool", digests: &[digest(&bundle)] }, &trust).unwrap().attested
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn trust_roots_follow_their_repository_through_a_rotation_and_nothing_unverified_reaches_the_policy() {
    let repository = Repository(Publisher::new().await);
    let current = sample("trusted_roots/public-good.json");
    let mut older = current.clone();
    older["certificateAuthorities"].as_array_mut().unwrap().pop();
    repository.rotate(1, &[1]);
    repository.publish(1, &older, 1);
    let (code, said) = repository.update(&[]).await;
    assert!(code == 3 && said.contains("- certificate authority ") && repository.policy().signers().roots.is_empty(), "{code}: {said}");
    assert_eq!(repository.update(&["--yes"]).await.0, 0);
    let signers = repository.policy().signers();
    assert_eq!((signers.roots.len(), signers.key.len()), (2, 1), "the root of the other instance and the builder's key stay");
    let hint = repository.attested();
    assert!(hint.state == Standing::Hint && hint.detail.contains("unknown trust root") && hint.detail.contains("--roots"), "{hint:?}");

    // A new key counts only if the former one has signed it too.
    let target = repository.publish(2, &current, 2);
    repository.rotate(2, &[2]);
    repository.is_refused("signature threshold not met").await;
    repository.rotate(2, &[1, 2]);
    repository.0.site.write(&target, current.to_string().replacen("2022", "2021", 1));
    repository.is_refused("integrity check failed").await;
    let expired = json!({ "expires": "2020-01-01T00:00:00Z", "meta": { "snapshot.json": { "version": 2 } } });
    repository.sign("timestamp", 3, expired, &[2]);
    repository.is_refused("timestamp metadata expired").await;

    repository.publish(4, &current, 2);
    let (code, said) = repository.update(&["--yes"]).await;
    assert!(code == 0 && said.contains("+ certificate authority ") && said.contains("restart the node"), "{code}: {said}");
    assert_eq!(repository.attested().state, Standing::Verified);
    assert!(repository.update(&[]).await.1.contains("your trust roots are current"));
    repository.publish(3, &older, 2);
    repository.is_refused("rollback").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scan_refreshes_its_trust_roots_once_and_keeps_them_if_the_answer_does_not_verify() {
    let repository = Repository(Publisher::new().await);
    let mut newer = sample("trusted_roots/public-good.json");
    newer["tlogs"][0]["baseUrl"] = "https://log.example".into();
    repository.rotate(1, &[1]);
    repository.publish(1, &newer, 1);
    let first_root = std::fs::read(repository.0.site.path("registry/1.root.json")).unwrap();
    let new_refresh = || RootRefresh::new(Some(TufRepository::at(repository.0.site.url.clone(), Some(first_root.clone()))));
    let new_logs = |roots: &[String]| (roots.len(), roots.iter().filter(|root| root.contains("log.example")).count());

    let refresh = new_refresh();
    assert_eq!(new_logs(refresh.roots().await), (2, 1));
    repository.publish(2, &newer, 2);
    assert_eq!(new_logs(refresh.roots().await), (2, 1));
    assert_eq!(new_logs(new_refresh().roots().await), (2, 0));
}
