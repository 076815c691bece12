//! The recipes that the planner prints for small projects. Nothing is built.
#![expect(clippy::unwrap_used, reason = "tests")]

use quorate_inspect::registry::npm::release::Archive;
use serde_json::{Value, json};

use super::*;
use crate::ecosystems::npm::attempts;
use crate::ecosystems::npm::source::{SourceFiles, find};
use crate::recipe::WrittenRecipe;

const PNPM_LOCK: (&str, &str) = ("pnpm-lock.yaml", "lockfileVersion: '9.0'\n");

/// Prints the first recipe for `demo` 1.0.0, whose manifest has these `fields`, and whose source lacks the `missing` published files.
fn printed(fields: &Value, files: &[(&str, &str)], missing: &[&str]) -> String {
    let mut manifest = json!({ "name": "demo", "version": "1.0.0" });
    manifest.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let tree = tempfile::tempdir().unwrap();
    for (path, text) in [("package.json", manifest.to_string().as_str())].iter().chain(files) {
        std::fs::create_dir_all(tree.path().join(path).parent().unwrap()).unwrap();
        std::fs::write(tree.path().join(path), text).unwrap();
    }
    let facts = Facts {
        name: "demo".parse().unwrap(),
        version: "1.0.0".parse().unwrap(),
        git_head: None,
        npm_version: "10.8.2".parse().ok(),
        node_version: "22.6.0".parse().ok(),
        repositories: Vec::new(),
        later_repository: None,
        directory: None,
        attestation: None,
        only_indexed: Vec::new(),
        archive: Archive { manifest_text: manifest.to_string().into(), manifest, has_npm_times: true, ..Archive::default() },
    };
    let (folder, project) = find(tree.path(), &facts.name, &facts.version, None).unwrap();
    let files = SourceFiles { missing: missing.iter().map(|path| (*path).to_owned()).collect(), ..SourceFiles::default() };
    let (commit, checkout, bun) = (Some("1".repeat(40)), Some("/home/runner/work/demo/demo".into()), bun::version(tree.path(), &project));
    let source = Source { project, folder, files, commit, checkout, bun, ..Source::default() };
    let settings = Settings::new();
    let (date, toolchains) = (Some(1_725_000_000), ToolchainUse::Exact);
    let evidence = Evidence { facts: &facts, source: &source, settings: &settings, date, zlib: None, toolchains };
    let recipe = plan(evidence, attempts::next(evidence, &[]).unwrap()).unwrap().0.recipe;
    let text = recipe.to_toml();
    assert_eq!(WrittenRecipe::parse(text.as_bytes()).unwrap().over(recipe.clone()), Ok(recipe), "people can run a printed recipe");
    text
}

#[test]
fn a_package_whose_files_are_all_committed_is_only_packed() {
    let expected = r#"version = 1
from-upload = []
install = []
build = []

[source]
git = "none"

[tools]
node = "22.6.0"
npm = "10.8.2"

[output]
uses = "npm/pack"
directory = "."
"#;
    assert_eq!(printed(&json!({ "scripts": { "test": "node test.js" }, "devDependencies": { "tap": "1" } }), &[], &[]), expected);
}

#[test]
fn the_scripts_of_npm_publish_run_in_the_directory_of_a_checkout() {
    let scripts = json!({ "build": "tsc", "test": "tap", "prepublishOnly": "npm test && npm run build" });
    let expected = r#"version = 1
from-upload = ["file-list"]

[source]
path = "/home/runner/work/demo/demo"

[tools]
node = "22.6.0"
npm = "10.8.2"

[[install]]
uses = "npm/install"
directory = "."
versions = "date"

[[build]]
run = "npm run --silent build"

[output]
uses = "npm/pack"
directory = "."
"#;
    assert_eq!(printed(&json!({ "scripts": scripts, "devDependencies": { "typescript": "5" } }), &[], &["dist/index.js"]), expected);
}

#[test]
fn a_release_workflow_comes_first_with_the_package_manager_of_the_project() {
    let workflow = "jobs: { out: { env: { MODE: lean }, steps: [run: pnpm install, run: pnpm run bundle, run: npm publish] } }";
    let fields = json!({ "packageManager": "pnpm@9.7.0", "scripts": { "bundle": "rollup -c" }, "devDependencies": { "rollup": "4" } });
    let expected = r#"version = 1
from-upload = ["file-list"]

[source]
path = "/home/runner/work/demo/demo"
github-variables = true

[tools]
node = "22.6.0"
npm = "10.8.2"
pnpm = "9.7.0"

[env]
MODE = "lean"

[[install]]
uses = "pnpm/install"
directory = "."
versions = "lock"

[[build]]
run = "pnpm run bundle"
optional = true

[build.env]
MODE = "lean"

[output]
uses = "npm/pack"
directory = "."
"#;
    assert_eq!(printed(&fields, &[PNPM_LOCK, (".github/workflows/release.yml", workflow)], &["dist/index.js"]), expected);
}
