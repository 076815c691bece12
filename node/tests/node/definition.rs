//! Checks build definitions with the real command.

use std::process::Command;

/// Returns the exit code and all output of `definition check` for a definition that has this recipe.
fn check(name: &str, tools: &str) -> (Option<i32>, String) {
    let dir = tempfile::tempdir().unwrap();
    let text = format!("version: 2\npackage: pkg:npm/demo\nversions: '>=1'\nreason: a test\nrecipe: |\n  version = 1\n  {tools}\n");
    std::fs::write(dir.path().join(name), text).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate-node"));
    let output = command.current_dir(&dir).args(["definition", "check", name, "--no-debian", "--cache-dir", "cache"]).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn a_definition_that_nodes_would_ignore_gets_a_warning() {
    for (name, is_ignored) in [("demo.yaml", false), ("demo.yml", true)] {
        let (code, text) = check(name, "tools.node = '22'");
        assert_eq!((code, text.contains("the recipe is valid"), text.contains("nodes ignore")), (Some(0), true, is_ignored), "{text}");
    }
}

#[test]
fn an_error_in_the_recipe_names_the_line_of_the_definition() {
    let (code, text) = check("demo.yaml", "tools.node = '22.11'");
    assert!(code != Some(0) && text.contains("line 7: node needs a major version"), "{text}");
}
