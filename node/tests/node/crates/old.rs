//! Crates from before cargo recorded the commit and a lock file, rebuilt with this machine's own cargo.

use std::io::Read as _;

use quorate_proto::comparison::Level;
use quorate_proto::result::Outcome;

use super::{World, workspace};

/// Files that old versions of cargo did not write.
const NEWER: [&str; 2] = [".cargo_vcs_info.json", "Cargo.lock"];

/// Packs the members again, as `change` returns them. `None` leaves one out.
fn repacked(packed: &[u8], header: fn(&str) -> tar::Header, change: impl Fn(&str, String) -> Option<String>) -> Vec<u8> {
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(packed));
    let mut builder = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best()));
    for entry in archive.entries().unwrap() {
        let mut entry = entry.unwrap();
        let path = entry.path().unwrap().into_owned();
        let name = path.strip_prefix("demo-1.0.0").unwrap().to_str().unwrap();
        let mut content = String::new();
        entry.read_to_string(&mut content).unwrap();
        let Some(content) = change(name, content) else { continue };
        let mut header = header(name);
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        builder.append_data(&mut header, &path, content.as_bytes()).unwrap();
    }
    builder.into_inner().unwrap().finish().unwrap()
}

/// A header as cargo wrote it until 1.44: with the times of the publisher's files.
fn old_header(name: &str) -> tar::Header {
    let mut header = tar::Header::new_ustar();
    header.set_mtime(if name == "Cargo.toml" { 0 } else { 1_510_255_746 });
    header
}

/// A member as cargo 1.29 wrote it.
fn old_member(name: &str, content: String) -> Option<String> {
    let is_newer = |line: &&str| line.starts_with("auto") || line.starts_with("build = ") || line.starts_with("# See Cargo.toml.orig");
    match name {
        "Cargo.toml" => Some(content.split_inclusive('\n').filter(|line| !is_newer(line)).collect()),
        name => Some(content).filter(|_| !NEWER.contains(&name)),
    }
}

#[tokio::test]
async fn an_old_crate_is_equivalent_without_a_commit_and_a_lock_file() {
    let world = World::published(workspace(), |packed| repacked(&packed, old_header, old_member)).await;
    let finding = world.rebuild().await;
    assert!(matches!(finding.outcome, Outcome::Equivalent { level: Level::Manifest, .. }), "{:?}", finding.outcome);
    let assists: Vec<_> = finding.assists.iter().map(|assist| assist.name.as_str()).collect();
    assert_eq!(assists, ["exclude-lockfile", "exclude-commit"]);
}

#[tokio::test]
async fn an_old_crate_with_other_code_is_different() {
    let changed = |name: &str, content| old_member(name, content).map(|content| content.replace("{ 1 }", "{ 2 }"));
    let finding = World::published(workspace(), |packed| repacked(&packed, old_header, changed)).await.rebuild().await;
    let Outcome::Different { differences, .. } = &finding.outcome else { panic!("{:?}", finding.outcome) };
    let members: Vec<_> = differences.members.iter().map(|difference| difference.member.as_str()).collect();
    assert_eq!(members, ["demo-1.0.0/src/lib.rs"]);
}
