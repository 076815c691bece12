//! Submodules: each comes from its own repository, and one that cannot be had is reported.

use std::fs;

use quorate_node::resolve::{Candidate, Lack};

use super::World;

/// Adds a submodule to the repository's next commit.
fn add(world: &World, path: &str, commit: &str) {
    world.git(&["update-index", "--add", "--cacheinfo", &format!("160000,{commit},{path}")]);
}

/// The tree of a candidate, as a build gets it.
fn laid_out(candidate: &Candidate) -> tempfile::TempDir {
    let tree = tempfile::tempdir().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(candidate.lay_out(tree.path())).unwrap();
    tree
}

/// A release with the submodule `lib/part`, in which `inner` is another one. Both name their repositories by relative addresses.
/// `lib/lost` has no repository.
fn nested() -> World {
    let mut world = World::new();
    let inner = world.commit(&[("text", "inner")]);
    fs::rename(world.repository(), world.dir.path().join("owner+inner")).unwrap();
    let module = |path: &str, url: &str| format!("[submodule \"{path}\"]\n\tpath = {path}\n\turl = {url}\n");
    world.begin();
    world.commit(&[("text", "part"), (".gitmodules", &module("inner", "../inner.git"))]);
    add(&world, "inner", &inner);
    world.git(&["commit", "--quiet", "--message=submodule"]);
    let part = world.git(&["rev-parse", "HEAD"]);
    fs::rename(world.repository(), world.dir.path().join("owner+part")).unwrap();
    world.begin();
    let modules = module("lib/part", "git@github.com:owner/part.git") + &module("lib/lost", "../lost.git");
    world.commit(&[("manifest", "demo 1.2.3"), (".gitmodules", &modules)]);
    add(&world, "lib/part", &part);
    add(&world, "lib/lost", &inner);
    world.git(&["commit", "--quiet", "--message=submodules"]);
    world.git(&["tag", "v1.2.3"]);
    world
}

#[test]
fn a_submodule_comes_from_its_own_mirror_with_those_inside_of_it() {
    let world = nested();
    let found = world.find_with(&world.access(), |_| ()).unwrap();
    assert_eq!(found[0].lacks, [Lack::Submodule("lib/lost".to_owned())]);
    let evidence = found[0].source.evidence.clone().unwrap();
    assert!(evidence.contains("submodule lib/part is from https://github.com/owner/part"), "{evidence}");
    let tree = laid_out(&found[0]);
    assert_eq!(fs::read_to_string(tree.path().join("lib/part/text")).unwrap(), "part");
    assert_eq!(fs::read_to_string(tree.path().join("lib/part/inner/text")).unwrap(), "inner");
}

#[test]
fn a_submodule_is_copied_from_its_forge() {
    let world = nested();
    for name in ["part", "inner"] {
        let config = world.dir.path().join(format!("owner+{name}/.git/config"));
        let text = fs::read_to_string(&config).unwrap() + "[uploadpack]\n\tallowAnySHA1InWant = true\n";
        fs::write(config, text).unwrap();
    }
    let found = world.find_with(&world.forge(), |_| ()).unwrap();
    assert_eq!(found[0].lacks, [Lack::Submodule("lib/lost".to_owned())]);
    assert_eq!(fs::read_to_string(laid_out(&found[0]).path().join("lib/part/inner/text")).unwrap(), "inner");
}

#[test]
fn a_submodule_does_not_leave_the_tree_through_a_link() {
    let mut world = nested();
    let outside = world.dir.path().join("outside");
    fs::create_dir(&outside).unwrap();
    let mut found = world.find_with(&world.access(), |_| ()).unwrap();
    std::os::unix::fs::symlink(&outside, world.repository().join("lib")).unwrap();
    let linked = world.commit(&[]);
    let quorate_node::resolve::Material::Commit { commit, .. } = &mut found[0].material else { panic!("a commit") };
    *commit = linked;
    let tree = tempfile::tempdir().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let error = runtime.block_on(found[0].lay_out(tree.path())).unwrap_err();
    assert!(error.to_string().contains("lib/part"), "{error}");
    assert_eq!(fs::read_dir(outside).unwrap().count(), 0);
}
