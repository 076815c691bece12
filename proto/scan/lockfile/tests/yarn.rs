//! Lock files from which Yarn 1 installs more than their entries.
#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_lockfile::read;

#[test]
fn a_dependency_without_an_entry_in_yarn_1_is_not_read() {
    let others = "\"@c/d@1 || 2\", \"@c/d@^1.0.0\", e@:\n  version \"1.0.0\"\n";
    for (dependency, is_locked) in [
        (r#""@c/d" "^1.0.0""#, true),
        (r#""@c/d" "1 || 2""#, true),
        (r#"e """#, true),
        (r#"own "file:../own""#, true),
        (r#""@c/d" "^1.0.1""#, false),
        (r#""@c/d" "https://other.example/d.tgz""#, false),
        (r#"f "^1.0.0""#, false),
    ] {
        for list in ["dependencies", "optionalDependencies"] {
            let lock = format!("# yarn lockfile v1\n\na@1:\n  version \"1.0.0\"\n  {list}:\n    {dependency}\n\n{others}");
            let lines: Vec<_> = read("yarn.lock", lock.as_bytes()).unwrap().faults.iter().map(|fault| fault.line).collect();
            assert_eq!(lines, if is_locked { Vec::new() } else { vec![6] }, "{dependency}");
        }
    }
}
