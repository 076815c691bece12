//! Tests which package a tag belongs to.

use super::*;

/// Describes a package as `manifest's path`, `name` and how its version relates to the wanted one.
fn package(manifest: &str, name: &str, version: DeclaredVersion) -> Component {
    let (directory, file) = crate::git::package::split(manifest);
    let names = vec![name.to_owned()];
    Component { ecosystem: Ecosystem::of(file), directory: Some(directory.to_owned()), names, aliases: Vec::new(), version }
}

fn dynamic(manifest: &str, name: &str) -> Component {
    package(manifest, name, DeclaredVersion::Dynamic)
}

/// Returns the owner of the first tag. The first package is the wanted one.
fn owner(packages: &[Component], tags: &[&str]) -> Owner {
    let all: Vec<_> = tags.iter().filter_map(|tag| TagName::parse(tag)).collect();
    let directories = BTreeSet::from(["site/docs".to_owned()]);
    Components { wanted: packages[0].clone(), siblings: packages[1..].to_vec(), directories }.owner(all[0], &all)
}

fn is_refused(packages: &[Component], tags: &[&str]) -> bool {
    matches!(owner(packages, tags), Owner::Other(_))
}

#[test]
fn a_tag_belongs_to_the_package_that_it_describes_best() {
    let packages = [
        (dynamic("sdk/js/package.json", "@demo/client"), &["js/v1.2", "sdk/js@1.2", "node-v1.2", "@demo/client@1.2", "client-js-v1.2"][..]),
        (dynamic("sdk/python/pyproject.toml", "demo-client"), &["python-v1.2", "py-1.2", "sdk/python/v1.2", "python/client@1.2"]),
        (dynamic("crates/base/Cargo.toml", "demo-core"), &["demo-core-v1.2", "crates/base/v1.2", "base-v1.2", "rust-v1.2"]),
        (dynamic("libs/other/go.mod", "core"), &["core-v1.2", "release/core/1.2", "libs/other/v1.2", "go/v1.2"]),
    ];
    for (wanted, _) in &packages {
        let siblings = packages.iter().map(|(package, _)| package).filter(|package| package.directory != wanted.directory);
        let all: Vec<_> = [wanted].into_iter().chain(siblings).cloned().collect();
        for (package, tags) in &packages {
            for tag in *tags {
                let is_own = package.directory == wanted.directory;
                assert!(if is_own { owner(&all, &[tag]) == Owner::Wanted } else { is_refused(&all, &[tag]) }, "{tag} {wanted:?}");
            }
        }
    }
}

#[test]
fn a_short_name_counts_only_if_it_is_nobody_elses() {
    let own = dynamic("packages/a/package.json", "demo-core");
    assert_eq!(owner(&[own.clone(), dynamic("packages/b/package.json", "demo-core-extra")], &["core-v1.2.3"]), Owner::Wanted);
    for (manifest, name) in
        [("b/package.json", "core"), ("b/package.json", "@demo/core"), ("core/setup.py", "b"), ("b/package.json", "b-core")]
    {
        assert!(is_refused(&[own.clone(), dynamic(manifest, name)], &["core-v1.2.3"]), "{manifest} {name}");
    }
    let with_version = package("a/package.json", "demo-core", DeclaredVersion::Wanted);
    assert!(is_refused(&[with_version, dynamic("b/package.json", "core")], &["core-v1.2.3"]));
    assert!(is_refused(&[dynamic("a/Cargo.toml", "demo-python"), dynamic("pyproject.toml", "demo")], &["python-v1.2.3"]));
}

#[test]
fn a_shared_tag_counts_until_the_package_has_tags_of_its_own() {
    let nested = [dynamic("packages/core/package.json", "demo-core"), dynamic("package.json", "demo")];
    assert_eq!(owner(&nested, &["v1.2.3", "v1.2.2", "demo@1.0.0"]), Owner::Wanted);
    assert_eq!(owner(&nested, &["v1.2.3", "core-v1.3.0"]), Owner::Wanted, "a release from before the package's own tags");
    assert!(is_refused(&nested, &["v1.2.3", "v1.2.2", "core-v1.0.0"]));
    assert!(is_refused(&nested, &["js/v1.2.3", "core-v1.0.0"]));
    assert!(is_refused(&nested[..1], &["v1.2.3", "core-v1.0.0"]));
    let namesakes = [dynamic("pyproject.toml", "demo"), dynamic("package.json", "demo")];
    assert_eq!(owner(&namesakes, &["demo@1.2.3", "v1.0.0"]), Owner::Wanted);
    assert!(is_refused(&namesakes, &["demo@1.2.3", "demo@1.2.2", "python-v1.0.0"]));
}

#[test]
fn the_main_package_can_drop_its_prefix() {
    let packages = [dynamic("pyproject.toml", "demo"), dynamic("examples/a/setup.py", "example")];
    assert_eq!(owner(&packages[..1], &["v1.2.3", "demo-1.2.2"]), Owner::Wanted);
    assert_eq!(owner(&packages, &["v1.2.3", "v1.2.2", "demo-0.1"]), Owner::Wanted);
    assert!(is_refused(&packages, &["v1.2.3", "demo-1.2.2", "v0.1"]));
}

#[test]
fn manifests_decide_who_shares_a_tag() {
    let root = package("package.json", "demo", DeclaredVersion::Wanted);
    let nested = |version| [package("core/package.json", "demo-core", version), root.clone()];
    assert_eq!(owner(&nested(DeclaredVersion::Wanted), &["v1.2.3", "core-v1.0.0"]), Owner::Wanted);
    assert_eq!(owner(&nested(DeclaredVersion::Dynamic), &["v1.2.3"]), Owner::Wanted);
    assert!(is_refused(&nested(DeclaredVersion::Other), &["v1.2.3"]));
}

#[test]
fn an_unknown_prefix_is_presumed_only_if_it_can_mean_nothing_else() {
    let packages = [dynamic("package.json", "demo"), dynamic("tools/setup.py", "other")];
    assert_eq!(owner(&packages[..1], &["frontend-v1.2.3"]), Owner::Presumed);
    assert_eq!(owner(&packages, &["sdk/js@1.2.3"]), Owner::Presumed);
    assert!(is_refused(&packages, &["frontend-v1.2.3"]));
    for tag in ["docs-v1.2.3", "python/v1.2.3", "@other/thing@1.2.3"] {
        assert!(is_refused(&packages[..1], &[tag]), "{tag}");
    }
}
