//! A release whose publisher has attested its commit, as PEP 740 defines it.

use std::fs;
use std::path::Path;

use data_encoding::BASE64;
use quorate_node::attest::Finding;
use quorate_node::pipeline::{Engine, Job, Silent};
use quorate_proto::result::{FoundBy, Outcome};
use serde_json::json;

use super::release::{COMMITTED, COPY, commit, git, wheel};
use super::server::{Fault, Scope, Server};
use super::{config, honest};

const LATER: &str = "2024-05-02T00:00:00Z";

/// Commits the source of a wheel with this code.
fn committed(repository: &Path, code: &str, at: &str) -> String {
    let build = "[build-system]\nrequires = []\nbuild-backend = \"backend\"\nbackend-path = [\".\"]\n";
    let manifest = format!("{build}[project]\nname = \"demo\"\nversion = \"1.0\"\n");
    fs::create_dir_all(repository.join("demo")).unwrap();
    for (path, content) in [("pyproject.toml", manifest.as_bytes()), ("backend.py", COPY.as_bytes()), ("payload.bin", &wheel(code))] {
        fs::write(repository.join(path), content).unwrap();
    }
    fs::write(repository.join("demo/__init__.py"), code).unwrap();
    fs::write(repository.join("date"), at).unwrap();
    commit(repository, at)
}

/// An extension of a signing certificate: its number below 1.3.6.1.4.1.57264.1, and its text.
fn extension(number: u64, text: &str) -> rcgen::CustomExtension {
    let content = [&[12, u8::try_from(text.len()).unwrap()], text.as_bytes()].concat();
    rcgen::CustomExtension::from_oid_content(&[1, 3, 6, 1, 4, 1, 57264, 1, number], content)
}

/// Rebuilds a wheel with `x = 1`. The attested commit has `attested`, and a later one with the tag of the version has `x = 1`.
async fn rebuilt(attested: &str) -> (Finding, String) {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let (mut release, folder) = (honest::pypi(), tempfile::tempdir().unwrap());
    let repository = folder.path().join("example+demo");
    fs::create_dir(&repository).unwrap();
    git(&repository, &["init", "--quiet"]);
    let first = committed(&repository, attested, COMMITTED);
    committed(&repository, "x = 1\n", LATER);
    git(&repository, &["tag", "v1.0"]);
    let mut asked = rcgen::CertificateParams::default();
    asked.custom_extensions = vec![extension(12, "https://github.com/example/demo"), extension(13, &first)];
    let certificate = asked.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap().der().to_vec();
    let statement = json!({ "predicateType": "https://registry.example/attestations/publish/v1", "subject": [{ "digest": { "sha256": release.published.to_hex() } }] }).to_string();
    let attestation = json!({
        "verification_material": { "certificate": BASE64.encode(&certificate) },
        "envelope": { "statement": BASE64.encode(statement.as_bytes()) },
    });
    let document = json!({ "version": 1, "attestation_bundles": [{ "attestations": [attestation] }] });
    release.files.insert("integrity/demo".to_owned(), document.to_string().into_bytes());
    let page = release.files.get_mut("simple/demo/").unwrap();
    *page = String::from_utf8(page.clone()).unwrap().replace("\"hashes\"", "\"provenance\":\"/integrity/demo\",\"hashes\"").into_bytes();
    let server = Server::start(release.files.clone(), Fault::None, Scope::All, None).await;
    let mut config = config(folder.path(), &release, &server.url(""), None);
    config.git.mirrors = vec![format!("https://github.com/={}/{{owner}}+{{name}}", folder.path().display()).parse().unwrap()];
    let job = Job::of(release.package.parse().unwrap());
    (Box::pin(Engine::new(config).unwrap().rebuild(&job, &Silent)).await.unwrap(), first)
}

fn is_contradicted(finding: &Finding) -> bool {
    let attested = finding.account.as_ref().unwrap().attested.as_ref().unwrap();
    // Nobody has issued its certificate.
    assert!(attested.line().starts_with("only a hint"), "{attested:?}");
    assert_eq!(attested.contradicted, finding.assists.iter().any(|assist| assist.name == "attestation-contradicted"));
    attested.contradicted
}

#[tokio::test]
async fn the_attested_commit_is_built_first() {
    let (finding, attested) = rebuilt("x = 1\n").await;
    assert!(matches!(finding.outcome, Outcome::Identical { .. }) && !is_contradicted(&finding), "{finding:?}");
    let source = finding.source.unwrap();
    assert_eq!((source.commit, source.found_by), (Some(attested), FoundBy::PublisherCommit));
}

#[tokio::test]
async fn a_file_from_another_commit_than_the_attested_one_is_reported() {
    let (finding, attested) = rebuilt("x = 2\n").await;
    assert!(matches!(finding.outcome, Outcome::Identical { .. }) && is_contradicted(&finding), "{finding:?}");
    assert_ne!(finding.source.unwrap().commit, Some(attested));
}
