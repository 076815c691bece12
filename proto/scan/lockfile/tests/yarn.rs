//! Lock files from which Yarn 1 installs more than their entries.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::io;
use std::path::Path;

use quorate_lockfile::project::installation;
use quorate_lockfile::{patches, read};
use serde_json::{Value, json};

/// Gives each entry an address, without which Yarn ignores its version.
fn resolved(lock: &str) -> String {
    let blocks = lock
        .split_inclusive('\n')
        .map(|line| if line.starts_with("  version") { format!("{line}  resolved x.tgz\n") } else { line.into() });
    blocks.collect::<String>().replace("x.tgz", "\"https://registry.example/a.tgz\"")
}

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
            let lines: Vec<_> = read("yarn.lock", resolved(&lock).as_bytes()).unwrap().faults.iter().map(|fault| fault.line).collect();
            assert_eq!(lines, if is_locked { Vec::new() } else { vec![7] }, "{dependency}");
        }
    }
}

/// Returns the lines that are not read in a project whose lock file answers `@s/leaf@^2.0.0` with version 1.0.0.
///
/// The paths to that request are `top/middle` and `top/side/middle`.
fn ignored_lines(manifest: &Value) -> Vec<usize> {
    let lock = "\"@s/leaf@1.0.0\", \"@s/leaf@^2.0.0\":\n  version \"1.0.0\"\n\
        middle@1:\n  version \"1.0.0\"\n  dependencies:\n    \"@s/leaf\" \"^2.0.0\"\n    side \"1\"\n\
        side@1:\n  version \"1.0.0\"\n  dependencies:\n    middle \"1\"\n\
        top@1:\n  version \"1.0.0\"\n  dependencies:\n    middle \"1\"\n    side \"1\"\n";
    unread_lines(lock, manifest)
}

fn unread_lines(lock: &str, manifest: &Value) -> Vec<usize> {
    let (path, lock) = (Path::new("yarn.lock"), &*resolved(lock));
    let open = |file: &Path| match file.to_str().unwrap() {
        "yarn.lock" => Ok(lock.into()),
        "package.json" => Ok(manifest.to_string().into_bytes()),
        _ => Err(io::ErrorKind::NotFound.into()),
    };
    let mut items = installation(path.to_owned(), read("yarn.lock", lock.as_bytes()).unwrap(), &open).unwrap();
    patches::mark(path, &mut items, &open).iter().map(|item| item.entry.line.unwrap()).collect()
}

#[test]
fn a_version_outside_of_its_range_in_yarn_1_is_not_read() {
    for (version, range, is_ignored) in [
        ("1.1.0", "^1.0.0", false),
        ("1.1.0", "1.0.0 - 1.2", false),
        ("1.1.0", "", false),
        ("1.1.0", "latest", false),
        ("1.1.0", "npm:other@2", false),
        ("1.1.0-rc.2", ">=1.1.0-rc.1", false),
        ("1.1.0", "^1.2.0", true),
        ("1.1.0", "v1.2.0", true),
        ("1.1.0", "1.0.0 || >1.1", true),
        ("1.1.0-rc.2", "*", true),
    ] {
        let lock = format!("a@{version}, \"a@{range}\":\n  version \"{version}\"\n");
        assert_eq!(unread_lines(&lock, &json!({})).len(), usize::from(is_ignored), "{version} {range}");
    }
}

#[test]
fn a_resolution_excuses_a_range_only_if_it_applies_on_every_path() {
    for (pattern, applies, applies_with_workspaces) in [
        ("@s/leaf", true, true),
        ("**/@s/leaf", true, true),
        ("**/middle/@s/leaf", true, false),
        ("top/**/@s/leaf", true, false),
        ("**/top/**/middle/@s/leaf", true, false),
        ("top/middle/@s/leaf", false, false),
        ("**/side/**/@s/leaf", false, false),
        ("middle/@s/leaf", false, false),
        ("absent/**/@s/leaf", false, false),
    ] {
        let mut manifest = json!({ "dependencies": { "top": "1" }, "resolutions": { pattern: "1.0.0" } });
        assert_eq!(ignored_lines(&manifest).is_empty(), applies, "{pattern}");
        manifest["workspaces"] = json!(["packages/*"]);
        assert_eq!(ignored_lines(&manifest).is_empty(), applies_with_workspaces, "{pattern}");
    }
}

#[test]
fn a_resolution_needs_an_entry_that_matches_it_and_does_not_apply_to_a_direct_dependency() {
    for manifest in [
        json!({ "resolutions": { "@s/leaf": "^1.0.0" } }),
        json!({ "resolutions": { "@s/leaf": "^2.0.0" } }),
        json!({ "resolutions": { "@s/leaf": "1.0.0" }, "dependencies": { "@s/leaf": "^2.0.0" } }),
    ] {
        assert_eq!(ignored_lines(&manifest), [1], "{manifest}");
    }
}
