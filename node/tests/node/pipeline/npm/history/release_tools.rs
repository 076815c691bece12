//! Packages that a release script, a tool that writes the version, or Bun has helped to make. None of them hides a payload.

use quorate_node::ecosystem::ToolchainUse;
use quorate_registries::npm::default_registry;

use super::super::publisher::registry_and_beyond;
use super::super::{BEFORE, helper};
use super::*;

const PAYLOAD: &str = "require('child_process').exec('true');\n";
/// The answers for an honest release, and for the next one with the payload in its generated file.
const ANSWERS: [&str; 2] = ["reproduced", "unexplained-code, changed code out.js"];
const MAKE: (&str, &str) = ("make.sh", "mkdir -p dist && cat src/*.js > dist/out.js\n");
const VERSIONS: [(&str, i64); 4] = [EARLIER[0], EARLIER[1], ("1.2.0", 30), ("1.3.0", 1)];

/// Makes four releases with these `files`. Each has published `dist/out.js` with its own source and then `built`, for its version.
fn package(committed_version: Option<&str>, mut fields: Value, files: &[(&str, &str)], built: impl Fn(&str) -> String) -> Package {
    let mut package = Package::new();
    fields["files"] = json!(["dist"]);
    for (version, days) in VERSIONS {
        let (manifest, source) = (manifest(committed_version.unwrap_or(version), &fields), format!("exports.days = {days};\n"));
        package.tag(version, &[&[("package.json", manifest.as_str()), ("src/index.js", &source), MAKE], files].concat(), days);
        let out = format!("{source}{}{}", built(version), if version == "1.3.0" { PAYLOAD } else { "" });
        package.upload(version, &fields, &[("dist/out.js", &out)], days);
    }
    package
}

#[tokio::test]
async fn the_script_that_publishes_runs_until_its_upload_fails() {
    let script = ("publish.sh", "sh make.sh && npm publish && rm -r dist\n");
    let workflow = (".github/workflows/release.yml", "jobs: { out: { steps: [run: npm ci, run: sh publish.sh] } }");
    let package = package(None, json!({}), &[script, workflow], |_| String::new());
    assert_eq!(package.answers(["1.2.0", "1.3.0"]).await, ANSWERS);
}

#[tokio::test]
async fn the_command_for_another_repositorys_workflow_runs() {
    let call = "uses: acme/flows/.github/workflows/publish.yml@main, with: { build-command: node -v && sh make.sh }";
    let workflow = format!("jobs: {{ out: {{ {call} }} }}");
    let package = package(None, json!({}), &[(".github/workflows/release.yml", &workflow)], |_| String::new());
    assert_eq!(package.answers(["1.2.0", "1.3.0"]).await, ANSWERS);
}

#[tokio::test]
async fn the_version_replaces_its_placeholder_in_built_files_that_were_published_so() {
    const PLACEHOLDER: &str = "0.0.0-development";
    let line = |version: &str| format!("exports.version = '{version}';\n");
    for is_stamped in [true, false] {
        let (fields, source) = (json!({ "scripts": { "build": "sh make.sh" } }), line(PLACEHOLDER));
        let built = |version: &str| line(if is_stamped { version } else { PLACEHOLDER });
        let package = package(Some(PLACEHOLDER), fields, &[("src/version.js", &source)], built);
        assert_eq!(package.answers(["1.2.0", "1.3.0"]).await, ANSWERS, "{is_stamped}");
    }
}

#[tokio::test]
async fn a_manifest_loses_its_final_newline_if_it_was_published_without_one() {
    let fields = json!({ "files": ["dist"], "scripts": { "build": "sh make.sh" } });
    let mut package = package(Some("0.0.0-development"), fields.clone(), &[], |_| String::new());
    let published = [("package.json", &*manifest("1.2.0", &fields).trim_end().to_owned()), ("dist/out.js", "exports.days = 30;\n")];
    package.release.listed[2] = Listed::new("demo", "1.2.0", ago(30).leak(), tarball(&published));
    assert_eq!(package.answers(["1.2.0"]).await, ["reproduced"]);
}

#[tokio::test]
async fn the_script_of_npm_version_writes_a_source_that_the_build_needs() {
    let write = "require('fs').writeFileSync('src/version.js', `exports.version = '${require('./package.json').version}';\\n`);\n";
    let fields = json!({ "scripts": { "version": "node write.js", "build": "cat src/version.js && sh make.sh" } });
    let package = package(None, fields, &[("write.js", write)], |version| format!("exports.version = '{version}';\n"));
    assert_eq!(package.answers(["1.2.0", "1.3.0"]).await, ANSWERS);
}

#[tokio::test]
async fn a_build_writes_the_day_of_its_upload_and_gets_the_options_of_the_workflow() {
    let write = "require('fs').writeFileSync('src/z.js', `// ${new Date().toISOString().slice(0, 10)} ${process.title}\n`);\n";
    let workflow =
        "jobs: { out: { steps: [{ run: node write.js && sh make.sh, env: { NODE_OPTIONS: --title=release } }, run: npm publish] } }";
    let banner = |version: &str| {
        let (_, days) = VERSIONS.into_iter().find(|(own, _)| *own == version).unwrap();
        format!("// {:.10} release\n", ago(days))
    };
    let package = package(None, json!({}), &[("write.js", write), (".github/workflows/release.yml", workflow)], banner);
    assert_eq!(package.answers(["1.2.0", "1.3.0"]).await, ANSWERS);
}

#[tokio::test]
async fn the_day_of_another_time_zone_is_no_attack() {
    let write = "require('fs').writeFileSync('src/z.js', `exports.day = '${new Date().toISOString().slice(0, 10)}';\n`);\n";
    let line = |version: &str| {
        let (_, days) = VERSIONS.into_iter().find(|(own, _)| *own == version).unwrap();
        format!("exports.day = '{:.10}';\n", ago(days - i64::from(version == "1.2.0")))
    };
    let package = package(None, json!({ "scripts": { "build": "node write.js && sh make.sh" } }), &[("write.js", write)], line);
    let answers = package.answers(["1.1.0", "1.2.0"]).await;
    assert_eq!((answers[0].as_str(), answers[1].split(',').next()), ("reproduced", Some("other-packing")));
}

#[tokio::test]
#[ignore = "foreign: the npm registry"]
async fn bun_installs_its_lock_file_and_builds() {
    let Ok(beyond) = default_registry(None).await else { return eprintln!("SKIPPED: this machine has no npm") };
    let (locked, required) = (helper("1.0.0", BEFORE), json!({ "helper": "^1.0.0" }));
    let packages = json!({ "helper": ["helper@1.0.0", "", {}, locked.integrity] });
    let lock = json!({ "lockfileVersion": 1, "workspaces": { "": { "devDependencies": required } }, "packages": packages }).to_string();
    let script = ("build.ts", "await Bun.write('src/z.js', `// Bun ${Bun.version}, ${require('helper')}`);\n");
    let fields = json!({ "devDependencies": required, "scripts": { "build": "bun build.ts && sh make.sh" } });
    let files = [script, ("bun.lock", &lock), (".bun-version", "1.2.20\n")];
    let mut release = package(None, fields, &files, |_| "// Bun 1.2.20, helped by 1.0.0\n".to_owned()).release;
    release.listed.extend([locked, helper("1.1.0", BEFORE)]);
    release.bench.config.toolchains = ToolchainUse::Exact;
    release.bench.config.registries = [("npm".to_owned(), registry_and_beyond(release.listed, beyond).await)].into();
    for (version, expected) in ["1.2.0", "1.3.0"].into_iter().zip(ANSWERS) {
        assert_eq!(answer(&release.bench.rebuild_package(&format!("pkg:npm/demo@{version}")).await.unwrap()), expected);
    }
}
