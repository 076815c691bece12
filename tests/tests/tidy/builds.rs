//! Checks the settings that keep builds short, because a mistake in them would otherwise go unnoticed.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::{cargo, tracked};

/// Lists the crates that these kinds of dependencies reach, each with its features.
fn crates_with_features(edges: &str) -> BTreeSet<String> {
    let options = ["tree", "--workspace", "--no-default-features", "--prefix=none", "--format={p} {f}", "--edges", edges];
    cargo(&options).lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn the_tests_turn_on_no_feature_that_the_programs_lack() {
    let of_programs = crates_with_features("normal,build");
    let of_tests = crates_with_features("normal,build,dev");
    let changed: Vec<_> = of_programs.difference(&of_tests).collect();
    assert!(
        changed.is_empty(),
        "the tests give these crates more features, so `tests/run` would compile them and all their users twice. \
         Turn the features off, or on in deploy/devnet/Cargo.toml too: {changed:#?}"
    );
}

#[test]
fn a_crate_without_a_test_executable_has_no_unit_test() {
    let metadata: Value = serde_json::from_str(&cargo(&["metadata", "--no-deps", "--format-version=1"])).unwrap();
    let files = tracked(".rs");
    let mut checked = 0;
    for package in metadata["packages"].as_array().unwrap() {
        let targets = package["targets"].as_array().unwrap();
        let is_tested = |kind: &str| targets.iter().any(|target| target["kind"][0] == kind && target["test"] == true);
        for target in targets.iter().filter(|target| target["test"] == false) {
            let source = Path::new(target["src_path"].as_str().unwrap());
            let own = match target["kind"][0].as_str().unwrap() {
                // The other files of the folder belong to the library.
                "bin" if is_tested("lib") => source,
                "bin" | "lib" => source.parent().unwrap(),
                _ => continue,
            };
            for file in files.iter().filter(|file| file.starts_with(own)) {
                let has_tests = fs::read_to_string(file).unwrap().contains("#[cfg(test)]");
                assert!(!has_tests, "the tests in {} never run: remove `test = false` from its Cargo.toml", file.display());
                checked += 1;
            }
        }
    }
    assert!(checked > 0, "no target has `test = false` any more, so remove this test");
}
