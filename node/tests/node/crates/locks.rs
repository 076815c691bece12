//! Crates of a workspace whose lock file is not committed, and older than the release.

use std::io::Read as _;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use quorate_proto::Digest;

use super::trees::{assert_same_stream, release};
use super::*;

const LOCK: &str = "demo-1.0.0/Cargo.lock";
/// Between the publisher's lock file and the release.
const MEANWHILE: &str = "2024-05-15T00:00:00Z";

fn twig(version: &str, published: &str) -> Crate {
    Crate { name: "twig".to_owned(), dependencies: vec![format!("leaf ^{version}")], ..leaf(version, published) }
}

/// Rebuilds a crate with `leaf` 1.0.0 in its lock file, whose text `publish` may change. Another member of the workspace needs `twig`,
/// and the version that the node finds raises `leaf`.
async fn rebuilt(publish: impl Fn(String) -> String) -> Finding {
    let folder = workspace();
    let other = folder.path().join("o+demo/crates/other");
    std::fs::create_dir_all(other.join("src")).unwrap();
    std::fs::write(other.join("src/lib.rs"), "").unwrap();
    std::fs::write(other.join("Cargo.toml"), "[package]\nname = \"other\"\nversion = \"0.1.0\"\n[dependencies]\ntwig = \"1\"\n").unwrap();
    release(&folder.path().join("o+demo"));
    let then = vec![leaf("1.0.0", BEFORE), twig("1.0.0", BEFORE)];
    let now = vec![leaf("1.0.0", BEFORE), leaf("1.1.0", MEANWHILE), leaf("1.2.0", AFTER), twig("1.1.0", MEANWHILE)];
    World::published_among(folder, [then, now], |packed| with_lock(&packed, publish)).await.rebuild().await
}

fn with_lock(packed: &[u8], change: impl Fn(String) -> String) -> Vec<u8> {
    let mut changed = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for entry in tar::Archive::new(GzDecoder::new(packed)).entries().unwrap() {
        let (mut entry, mut text) = (entry.unwrap(), String::new());
        entry.read_to_string(&mut text).unwrap();
        let text = if entry.path().unwrap() == Path::new(LOCK) { change(text) } else { text };
        let mut header = entry.header().clone();
        header.set_size(text.len() as u64);
        header.set_cksum();
        changed.append(&header, text.as_bytes()).unwrap();
    }
    changed.into_inner().unwrap().finish().unwrap()
}

#[tokio::test]
async fn a_version_that_the_workspace_would_raise_stays_as_published() {
    let finding = rebuilt(|lock| lock).await;
    assert_same_stream(&finding);
    assert_eq!(finding.assists.iter().map(|assist| assist.name.as_str()).collect::<Vec<_>>(), ["published-lock"]);
}

#[tokio::test]
async fn a_lock_file_that_cargo_would_not_write_is_a_difference() {
    let (own, other) = (Digest::of(b"leaf").to_hex(), Digest::of(b"other").to_hex());
    for (from, to) in [
        (own.as_str(), other.as_str()),
        ("name = \"leaf\"\nversion = \"1.0.0\"", "name = \"leaf\"\nversion = \"1.2.0\""),
        ("source = \"registry+", "source = \"registry+https://registry.example/?"),
        ("[[package]]", "[[package]]\nname = \"added\"\nversion = \"1.0.0\"\n\n[[package]]"),
        ("editing.\n", "editing.\n# payload\n"),
    ] {
        let finding = rebuilt(|lock| lock.replacen(from, to, 1)).await;
        let Outcome::Different { differences, .. } = &finding.outcome else { panic!("{to}: {:?}", finding.outcome) };
        assert_eq!(differences.members.iter().map(|one| one.member.as_str()).collect::<Vec<_>>(), [LOCK], "{to}");
    }
}
