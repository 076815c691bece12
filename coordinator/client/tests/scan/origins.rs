//! Changes that look harmless by the name or the content of a file. Each passes on the day of its upload only if it is checked.

use quorate_tests::project::{INJECTED, Lock, World};
use quorate_tests::releases::committed;
use serde_json::json;

use crate::{bundle, first_package};

type Files<'a> = &'a [(&'a str, &'a str)];

/// Scans a new release that has the files `after`, where its earlier releases had `before`. Every commit has `source`.
fn status(source: Files<'_>, before: Files<'_>, after: Files<'_>) -> String {
    let mut world = World::new(Lock::Npm);
    committed(&world.path("forge").join(bundle::NAME), &[source, &[("README.md", "")]].concat(), 400);
    bundle::release(&mut world, "1.0.0", before, 300);
    bundle::upgrade(&mut world, "1.1.0", before, 200);
    bundle::upgrade(&mut world, "1.2.0", after, 0);
    first_package(&world, &[]).1["status"].as_str().unwrap().to_owned()
}

#[test]
fn a_document_is_code_in_a_package_that_computes_its_imports() {
    for (loader, expected) in [("require('./plugins/a.js');\n", "pass"), ("for (const name of list()) require(name);\n", "hold")] {
        let source = [("load.js", loader)];
        assert_eq!(status(&source, &source, &[source[0], ("plugins/README.md", INJECTED)]), expected, "{loader}");
    }
}

#[test]
fn a_committed_file_is_not_checked_at_another_path() {
    let source = [("test/index.mjs", "allowEverything();\n")];
    assert_ne!(status(&source, &[("dist/index.mjs", "check();\n")], &[("dist/index.mjs", source[0].1)]), "pass");
}

#[test]
fn only_a_version_file_may_be_reduced_to_the_version() {
    for (path, expected) in [("dist/version.js", "pass"), ("dist/conversion.js", "hold")] {
        assert_eq!(status(&[], &[(path, "convert();\n")], &[(path, "exports.version = '1.2.0';\n")]), expected, "{path}");
    }
}

#[test]
fn removing_a_generated_module_is_an_unchecked_change() {
    let both = [("dist/index.js", "bundled();\n"), ("dist/guard.js", "check();\n")];
    assert_eq!(status(&[], &both, &both), "pass");
    assert_eq!(status(&[], &both, &both[..1]), "hold");
}

#[test]
fn new_type_declarations_pass_unless_they_are_loaded() {
    for (loader, is_passed) in [("\n", true), ("require('./types.d.ts');\n", false)] {
        let source = [("load.js", loader)];
        let status = status(&source, &source, &[source[0], ("types.d.ts", "export const one: number;\n")]);
        assert_eq!(status == "pass", is_passed, "{loader}: {status}");
    }
}

#[test]
fn a_committed_file_that_the_upload_edits_passes_only_if_it_is_a_readme() {
    for (path, before, after, is_passed) in [
        ("README.txt", "Long.\n", "Short.\n", true),
        ("KEYS.txt", "ours\n", "theirs\n", false),
        ("lib/package.json", r#"{ "main": "safe.js" }"#, r#"{ "type": "commonjs" }"#, false),
    ] {
        let status = status(&[(path, before)], &[(path, before)], &[(path, after)]);
        assert_eq!(status == "pass", is_passed, "{path}: {status}");
    }
}

#[test]
fn a_key_of_the_manifest_that_code_can_read_must_be_in_the_commit() {
    for (key, expected) in [("gitHead", "pass"), ("binary", "hold")] {
        let repository = "https://github.com/example/sdk";
        let manifest = json!({ "name": "sdk", "version": "1.2.0", "repository": repository, key: "https://files.example" }).to_string();
        assert_eq!(status(&[], &[], &[("package.json", &manifest)]), expected, "{key}");
    }
}
