//! The example configuration, held against the type that reads it.

use quorate_coordinator::config::Config;
use quorate_tests::example::{missing_keys, other_defaults};

const EXAMPLE: &str = include_str!("../../coordinator.example.toml");

#[test]
fn the_example_names_every_key_with_its_default() {
    assert_eq!(missing_keys::<Config>(EXAMPLE), Vec::<String>::new());
    // Their default is not a fixed value. Their comments describe it.
    let described = ["address", "mesh", "mesh.key_file", "statement_key_file", "tls", "witnesses"];
    let values: Vec<_> = other_defaults::<Config>(EXAMPLE)
        .into_iter()
        .filter(|key| !described.contains(&key.as_str()) && !key.starts_with("shared"))
        .collect();
    assert_eq!(values, Vec::<String>::new());
}

#[test]
fn every_key_of_the_example_has_a_comment() {
    let is_header = |line: &str| line.trim_start_matches("# ").starts_with('[');
    let mut before = "";
    for line in EXAMPLE.lines() {
        let key = line.trim_start_matches("# ").split_once(" = ").map(|(key, _)| key).filter(|key| !key.contains([' ', '`']));
        if let Some(key) = key {
            let is_comment = before.starts_with('#') && !before.contains(" = ") && !is_header(before);
            assert!(is_comment, "`{key}` has no comment above it");
        }
        before = line;
    }
}
