//! Crates that were packed from another tree than a plain copy of the released commit.

use std::path::Path;

use quorate_node::attest::Finding;
use quorate_proto::comparison::Level;
use quorate_proto::result::Outcome;

use super::{MANIFEST, World, git, workspace};

/// Commits all changes as the release.
pub(super) fn release(tree: &Path) {
    git(tree, &["add", "--all"]);
    git(tree, &["commit", "--quiet", "--message=release"]);
    git(tree, &["tag", "--force", "v1.0.0"]);
}

/// Rebuilds the crate of a tree. It must be equivalent, with these assists.
async fn assert_equivalent(folder: tempfile::TempDir, assists: &[&str]) {
    let finding = World::published(folder, |packed| packed).await.rebuild().await;
    assert!(matches!(finding.outcome, Outcome::Equivalent { .. }), "{:?}", finding.outcome);
    assert_eq!(finding.assists.iter().map(|assist| assist.name.as_str()).collect::<Vec<_>>(), assists);
}

/// The node compresses a crate again if it changes one of cargo's own files, and its compressor may be another than cargo's.
pub(super) fn assert_same_stream(finding: &Finding) {
    assert!(matches!(finding.outcome.level(), Some(Level::Byte | Level::Stream)), "{:?}", finding.outcome);
}

#[tokio::test]
async fn files_of_a_submodule_belong_to_the_crate() {
    let folder = workspace();
    let (tree, part) = (folder.path().join("o+demo"), folder.path().join("o+part"));
    std::fs::create_dir(&part).unwrap();
    std::fs::write(part.join("part.c"), "int part;\n").unwrap();
    git(&part, &["init", "--quiet"]);
    release(&part);
    git(&tree, &["clone", "--quiet", "../o+part", "crates/demo/part"]);
    std::fs::write(tree.join(".gitmodules"), "[submodule \"part\"]\n\tpath = crates/demo/part\n\turl = ../part.git\n").unwrap();
    release(&tree);
    let finding = World::published(folder, |packed| packed).await.rebuild().await;
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?}", finding.outcome);
    assert!(finding.assists.is_empty(), "{:?}", finding.assists);
}

#[tokio::test]
async fn a_crate_may_have_been_packed_without_its_dev_dependencies() {
    let folder = workspace();
    let tree = folder.path().join("o+demo");
    std::fs::write(tree.join("crates/demo/Cargo.toml"), format!("{MANIFEST}\n[dev-dependencies]\nleaf = \"1\"\n")).unwrap();
    release(&tree);
    std::fs::write(tree.join("crates/demo/Cargo.toml"), MANIFEST).unwrap();
    assert_equivalent(folder, &["no-dev-dependencies"]).await;
}

#[tokio::test]
async fn a_crate_may_name_a_commit_that_was_rewritten_later() {
    let folder = workspace();
    let tree = folder.path().join("o+demo");
    let world = World::published(folder, |packed| packed).await;
    git(&tree, &["commit", "--quiet", "--amend", "--message=rewritten"]);
    git(&tree, &["tag", "--force", "v1.0.0"]);
    git(&tree, &["reflog", "expire", "--expire=now", "--all"]);
    git(&tree, &["gc", "--quiet", "--prune=now"]);
    let finding = world.rebuild().await;
    assert_same_stream(&finding);
    let assists: Vec<_> = finding.assists.iter().map(|assist| (assist.name.as_str(), assist.value.as_str())).collect();
    assert_eq!(assists, [("published-commit", world.commit.as_str())]);
    assert_ne!(finding.source.unwrap().commit, Some(world.commit));
}

/// Publishes a crate from a tree whose version was raised but not committed. The release commits that, with this code.
async fn published_before_its_commit(committed: &str) -> (World, Finding) {
    let folder = workspace();
    let tree = folder.path().join("o+demo");
    let manifest = std::fs::read_to_string(tree.join("Cargo.toml")).unwrap();
    std::fs::write(tree.join("Cargo.toml"), manifest.replace("1.0.0", "0.9.0")).unwrap();
    release(&tree);
    std::fs::write(tree.join("Cargo.toml"), manifest).unwrap();
    std::fs::write(tree.join("crates/demo/src/lib.rs"), "pub fn two() {}\n").unwrap();
    let world = World::published(folder, |packed| packed).await;
    std::fs::write(tree.join("crates/demo/src/lib.rs"), committed).unwrap();
    release(&tree);
    let finding = world.rebuild().await;
    (world, finding)
}

#[tokio::test]
async fn a_crate_of_a_dirty_tree_matches_only_a_commit_with_all_its_changes() {
    let (world, finding) = published_before_its_commit("pub fn two() {}\n").await;
    assert_same_stream(&finding);
    let assists: Vec<_> = finding.assists.iter().map(|assist| (assist.name.as_str(), assist.value.as_str())).collect();
    assert_eq!(assists, [("published-commit", world.commit.as_str())]);
    let (_, finding) = published_before_its_commit("pub fn three() {}\n").await;
    let Outcome::Different { differences, .. } = &finding.outcome else { panic!("{:?}", finding.outcome) };
    assert_eq!(differences.members.iter().map(|one| one.member.as_str()).collect::<Vec<_>>(), ["demo-1.0.0/src/lib.rs"]);
}
