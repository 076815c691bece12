//! Rebuilds npm packages from a registry and a repository made in the test, with this machine's own npm.

mod actions;
mod caches;
mod history;
mod inputs;
mod programs;
mod publisher;
mod saving;
mod steps;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use data_encoding::BASE64;
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_node::attest::Finding;
use quorate_node::ecosystem::ToolchainUse;
use quorate_node::pipeline::{Disposition, Engine, Job, RebuildError, Silent};
use quorate_proto::order::way::Way;
use quorate_proto::result::{FoundBy, Outcome, Phase};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha512};
use tokio::net::TcpListener;

use super::Bench;
use super::again::ONE_LOOK;
use super::counted::{Counted, damage};
use super::release::git;

/// The release's publication time. One version of `helper` is older, and one is newer.
const PUBLISHED: &str = "2024-06-01T00:00:00Z";
const BEFORE: &str = "2024-01-01T00:00:00Z";
const AFTER: &str = "2024-07-01T00:00:00Z";

const BUILD: &str =
    "const fs = require('fs'); fs.mkdirSync('dist', { recursive: true }); fs.writeFileSync('dist/index.js', require('helper'));";

/// A version on the registry.
#[derive(Clone)]
struct Listed {
    package: &'static str,
    version: &'static str,
    time: &'static str,
    bytes: Vec<u8>,
    integrity: String,
    status: u16,
    /// The file that is installed as a program with the package's name.
    program: Option<&'static str>,
    /// The dependencies in the registry's entry.
    dependencies: Value,
    /// The scripts in the registry's entry.
    scripts: Value,
    /// The commit in the registry's entry.
    commit: Option<String>,
    /// The provenance in the registry's entry.
    attestations: Value,
}

impl Listed {
    fn new(package: &'static str, version: &'static str, time: &'static str, bytes: Vec<u8>) -> Self {
        let integrity = format!("sha512-{}", BASE64.encode(&Sha512::digest(&bytes)));
        Self {
            package,
            version,
            time,
            bytes,
            integrity,
            status: 200,
            program: None,
            dependencies: Value::Null,
            scripts: Value::Null,
            commit: None,
            attestations: Value::Null,
        }
    }
}

async fn registry(listed: Vec<Listed>, counted: &Counted) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let base = format!("http://{}/", listener.local_addr().unwrap());
    let router = Router::new().fallback(get(answer)).with_state(Arc::new((base.clone(), listed)));
    let router = counted.layer(router);
    tokio::spawn(async move { axum::serve(listener, router).await });
    base
}

async fn answer(State(state): State<Arc<(String, Vec<Listed>)>>, uri: Uri) -> Response {
    let (base, listed) = &*state;
    let path = uri.path().trim_start_matches('/');
    if let Some(found) = listed.iter().find(|one| path == format!("{0}/-/{0}-{1}.tgz", one.package, one.version)) {
        return (StatusCode::from_u16(found.status).unwrap(), found.bytes.clone()).into_response();
    }
    let (mut versions, mut times) = (serde_json::Map::new(), BTreeMap::new());
    for one in listed.iter().filter(|one| one.package == path) {
        let tarball = format!("{base}{0}/-/{0}-{1}.tgz", one.package, one.version);
        versions.insert(
            one.version.to_owned(),
            json!({
                "bin": one.program, "dependencies": one.dependencies, "scripts": one.scripts, "gitHead": one.commit,
                "dist": { "tarball": tarball, "integrity": one.integrity, "attestations": one.attestations },
            }),
        );
        times.insert(one.version, one.time);
    }
    if versions.is_empty() {
        return StatusCode::NOT_FOUND.into_response();
    }
    json!({ "name": path, "versions": versions, "time": times }).to_string().into_response()
}

fn helper(version: &'static str, time: &'static str) -> Listed {
    let manifest = json!({ "name": "helper", "version": version }).to_string();
    let files = [("package.json", manifest.as_str()), ("index.js", &format!("module.exports = 'helped by {version}\\n';\n"))];
    Listed::new("helper", version, time, tarball(&files))
}

/// Serves `helper` 1.0.0 to the build of another type of package.
pub(super) async fn helper_registry() -> String {
    registry(vec![helper("1.0.0", BEFORE)], &Counted::default()).await
}

/// Packs files without npm.
fn tarball(files: &[(&str, &str)]) -> Vec<u8> {
    let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (name, text) in files {
        let mut header = tar::Header::new_ustar();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        tar.append_data(&mut header, format!("package/{name}"), text.as_bytes()).unwrap();
    }
    tar.into_inner().unwrap().finish().unwrap()
}

/// A checkout of `demo` 1.0.0, with or without a lock file.
fn checkout(folder: &Path, lock: Option<&Listed>) {
    let manifest = json!({
        "name": "demo", "version": "1.0.0", "files": ["dist"], "scripts": { "prepare": "node build.js" },
        "devDependencies": { "helper": "^1.0.0" }, "repository": "github:example/demo",
    });
    std::fs::create_dir(folder).unwrap();
    std::fs::write(folder.join("package.json"), serde_json::to_string_pretty(&manifest).unwrap()).unwrap();
    std::fs::write(folder.join("build.js"), BUILD).unwrap();
    if let Some(pinned) = lock {
        let resolved = format!("https://registry.example/helper/-/helper-{}.tgz", pinned.version);
        let entry = json!({ "version": pinned.version, "resolved": resolved, "integrity": pinned.integrity, "dev": true });
        let root = json!({ "name": "demo", "version": "1.0.0", "devDependencies": { "helper": "^1.0.0" } });
        let lock = json!({ "name": "demo", "version": "1.0.0", "lockfileVersion": 3, "requires": true, "packages": { "": root, "node_modules/helper": entry } });
        std::fs::write(folder.join("package-lock.json"), lock.to_string()).unwrap();
    }
    tagged(folder);
}

/// Makes a repository in a folder, with one commit and the tag of version 1.0.0.
fn tagged(folder: &Path) {
    git(folder, &["init", "--quiet"]);
    git(folder, &["add", "."]);
    git(folder, &["-c", "user.name=t", "-c", "user.email=t@example.org", "commit", "--quiet", "-m", "one"]);
    git(folder, &["tag", "v1.0.0"]);
}

/// Packs a checkout like the publisher, with `built` in `dist`.
fn packed(checkout: &Path, built: &str) -> Option<Vec<u8>> {
    let manifest = std::fs::read_to_string(checkout.join("package.json")).unwrap();
    packed_of(&[("package.json", &manifest), ("dist/index.js", built)])
}

/// Packs a folder with these files, with npm.
fn packed_of(files: &[(&str, &str)]) -> Option<Vec<u8>> {
    let folder = tempfile::tempdir().unwrap();
    let [made, npm_home] = [folder.path().join("made"), folder.path().join("home")];
    for (name, text) in files {
        std::fs::create_dir_all(made.join(name).parent().unwrap()).unwrap();
        std::fs::write(made.join(name), text).unwrap();
    }
    let mut npm = Command::new("npm");
    npm.args(["pack", "--ignore-scripts", "--silent"])
        .current_dir(&made)
        .env("npm_config_cache", &npm_home)
        .env("npm_config_userconfig", "/dev/null");
    let Ok(output) = npm.output() else {
        eprintln!("SKIPPED: this machine has no npm");
        return None;
    };
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Some(std::fs::read(made.join("demo-1.0.0.tgz")).unwrap())
}

struct Release {
    bench: Bench,
    listed: Vec<Listed>,
}

/// A bench with this machine's own tools, and the folder for the repository of `demo`.
fn bench() -> (Bench, PathBuf) {
    let mut bench = Bench::new(None);
    bench.config.toolchains = ToolchainUse::Machine;
    bench.config.git.mirrors = vec![format!("https://github.com/={}/{{owner}}+{{name}}", bench.folder.path().display()).parse().unwrap()];
    let repository = bench.folder.path().join("example+demo");
    (bench, repository)
}

/// A release whose published `dist/index.js` is `built`.
fn release(built: &str, pinned: Option<&Listed>, helpers: Vec<Listed>) -> Option<Release> {
    let (bench, repository) = bench();
    checkout(&repository, pinned);
    let mut listed = helpers;
    listed.push(Listed::new("demo", "1.0.0", PUBLISHED, packed(&repository, built)?));
    Some(Release { bench, listed })
}

async fn rebuilt(mut release: Release) -> Result<Finding, RebuildError> {
    release.publish().await;
    release.rebuild().await
}

impl Release {
    async fn publish(&mut self) -> Counted {
        let counted = Counted::default();
        let base = registry(std::mem::take(&mut self.listed), &counted).await;
        self.bench.config.registries = [("npm".to_owned(), base)].into();
        counted
    }

    async fn rebuild(&self) -> Result<Finding, RebuildError> {
        self.rebuild_in(Way::default()).await
    }

    async fn rebuild_in(&self, way: Way) -> Result<Finding, RebuildError> {
        let job = Job { way, ..Job::of("pkg:npm/demo@1.0.0".parse().unwrap()) };
        Engine::new(self.bench.config.clone()).unwrap().rebuild(&job, &Silent).await
    }
}

fn fetched(finding: &Finding) -> Vec<String> {
    let provenance = &finding.provenance.as_ref().unwrap().predicate;
    let dependencies = &provenance.build_definition.resolved_dependencies;
    dependencies.iter().filter_map(|one| one.uri.clone()).filter(|uri| uri.starts_with("pkg:npm/")).collect()
}

#[tokio::test]
async fn a_package_that_its_commit_makes_again_is_identical() {
    let helpers = vec![helper("1.0.0", BEFORE), helper("1.1.0", AFTER)];
    let Some(release) = release("helped by 1.0.0\n", Some(&helpers[0].clone()), helpers) else { return };
    let finding = rebuilt(release).await.unwrap();
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?} {:?}", finding.outcome, finding.assists);
    assert_eq!(finding.source.as_ref().unwrap().found_by, FoundBy::Tag);
    assert_eq!(fetched(&finding), ["pkg:npm/helper@1.0.0"]);
    assert_eq!(finding.assists.iter().map(|assist| assist.name.as_str()).collect::<Vec<_>>(), ["nearest-toolchain"]);
    let provenance = serde_json::to_value(&finding.provenance.unwrap().predicate).unwrap();
    assert_eq!(provenance["buildDefinition"]["buildType"], "urn:quorate:build/npm/v1");
    assert_eq!(provenance["buildDefinition"]["internalParameters"]["scripts"], json!(["prepare"]));
    assert_ne!(provenance["buildDefinition"]["internalParameters"]["packedWith"], Value::Null);
}

#[tokio::test]
async fn without_a_lock_file_newer_versions_are_hidden() {
    let helpers = vec![helper("1.0.0", BEFORE), helper("1.1.0", AFTER)];
    let Some(release) = release("helped by 1.0.0\n", None, helpers) else { return };
    let finding = rebuilt(release).await.unwrap();
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?} {:?}", finding.outcome, finding.assists);
    assert_eq!(fetched(&finding), ["pkg:npm/helper@1.0.0"]);
}

#[tokio::test]
async fn an_ordered_build_with_todays_tools_sees_newer_versions() {
    let helpers = vec![helper("1.0.0", BEFORE), helper("1.1.0", AFTER)];
    let Some(mut release) = release("helped by 1.1.0\n", None, helpers) else { return };
    release.publish().await;
    let way = Way { newest_tools: true, ..Way::default() };
    let finding = release.rebuild_in(way).await.unwrap();
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?} {:?}", finding.outcome, finding.assists);
    assert_eq!(fetched(&finding), ["pkg:npm/helper@1.1.0"]);
}

#[tokio::test]
async fn a_pinned_version_is_served_even_if_the_registry_states_a_later_time() {
    let helpers = vec![helper("1.0.0", AFTER), helper("1.1.0", AFTER)];
    let Some(release) = release("helped by 1.0.0\n", Some(&helpers[0].clone()), helpers) else { return };
    let finding = rebuilt(release).await.unwrap();
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?} {:?}", finding.outcome, finding.assists);
}

#[tokio::test]
async fn a_backdoor_in_what_was_built_is_different_and_named() {
    let helpers = vec![helper("1.0.0", BEFORE)];
    let Some(release) = release("helped by 1.0.0\nrequire('child_process')", Some(&helpers[0].clone()), helpers) else { return };
    let finding = rebuilt(release).await.unwrap();
    let Outcome::Different { differences, .. } = &finding.outcome else { panic!("{:?}", finding.outcome) };
    assert_eq!(differences.members.iter().map(|one| one.member.as_str()).collect::<Vec<_>>(), ["package/dist/index.js"]);
}

#[tokio::test]
async fn a_tarball_with_a_wrong_checksum_says_nothing_about_the_release() {
    let helpers = vec![helper("1.0.0", BEFORE)];
    let Some(mut release) = release("x", None, helpers) else { return };
    let listed = release.listed.last_mut().unwrap();
    listed.integrity = format!("sha512-{}", BASE64.encode(&Sha512::digest(b"other")));
    let error = rebuilt(release).await.unwrap_err();
    assert_eq!(error.disposition(), Disposition::Retry, "{error:?}");
    assert!(std::error::Error::source(&error).unwrap().to_string().contains("does not have the sha512 digest"), "{error:?}");
}

#[tokio::test]
async fn a_missing_tarball_has_no_digest_and_its_job_is_rejected() {
    let Some(mut release) = release("x", None, vec![helper("1.0.0", BEFORE)]) else { return };
    release.listed.last_mut().unwrap().status = 404;
    let error = rebuilt(release).await.unwrap_err();
    assert_eq!(error.disposition(), Disposition::Reject, "{error:?}");
    assert!(std::error::Error::source(&error).unwrap().to_string().contains("does not exist"), "{error:?}");
}

#[tokio::test]
async fn a_requirement_of_other_bytes_than_the_lock_pins_is_not_built_with() {
    let pinned = helper("1.0.0", BEFORE);
    let mut other = helper("1.1.0", BEFORE);
    other.version = "1.0.0";
    let Some(release) = release("helped by 1.0.0\n", Some(&pinned), vec![other]) else { return };
    // The registry lists other bytes than it served when the lock file was made. That says nothing about `demo`.
    let error = rebuilt(release).await.unwrap_err();
    assert!(error.disposition() == Disposition::Retry && error.is_contradiction(), "{error:?}");
}

#[tokio::test]
async fn a_registry_that_fails_for_a_package_is_not_a_build_that_fails() {
    let mut helpers = vec![helper("1.0.0", BEFORE)];
    helpers[0].status = 500;
    let Some(release) = release("helped by 1.0.0\n", Some(&helpers[0].clone()), helpers) else { return };
    let error = rebuilt(release).await.unwrap_err();
    assert_eq!(error.disposition(), Disposition::Retry, "{error:?}");
}

#[tokio::test]
async fn a_second_rebuild_only_asks_whether_pages_have_changed() {
    let helpers = vec![helper("1.0.0", BEFORE), helper("1.1.0", AFTER)];
    for pinned in [Some(helpers[0].clone()), None] {
        let Some(mut release) = release("helped by 1.0.0\n", pinned.as_ref(), helpers.clone()) else { return };
        let counted = release.publish().await;
        let first = release.rebuild().await.unwrap();
        assert!(matches!(first.outcome, Outcome::Identical { .. }), "{:?}", first.outcome);
        assert_eq!(first.fetched.requests, counted.asked().len() as u64);
        let second = release.rebuild().await.unwrap();
        assert_eq!(second.published, first.published);
        assert_eq!(counted.asked(), [("/demo".to_owned(), 304)]);
        assert_eq!(second.fetched, ONE_LOOK);
        damage(&release.bench.config.cache_dir);
        let third = release.rebuild().await.unwrap();
        assert!(matches!(third.outcome, Outcome::Identical { .. }), "{:?}", third.outcome);
        let asked = counted.asked();
        assert!(["/demo/-/demo-1.0.0.tgz", "/helper/-/helper-1.0.0.tgz"].iter().all(|path| asked.contains(&((*path).to_owned(), 200))));
    }
}

#[tokio::test]
async fn a_changed_checksum_is_noticed_although_everything_is_cached() {
    let Some(mut release) = release("helped by 1.0.0\n", None, vec![helper("1.0.0", BEFORE)]) else { return };
    let integrity = release.listed.last().unwrap().integrity.clone();
    let counted = release.publish().await;
    release.rebuild().await.unwrap();
    counted.edit("/demo", &integrity, &format!("sha512-{}", BASE64.encode(&Sha512::digest(b"other"))));
    let error = release.rebuild().await.unwrap_err();
    assert_eq!(error.disposition(), Disposition::Retry, "{error:?}");
}

/// The files of a workspace of pnpm, whose own script builds its packages.
const WORKSPACE: [(&str, &str); 8] = [
    (
        "package.json",
        r#"{"private":true,"scripts":{"build":"node build.js"},"devDependencies":{"helper":"^1.0.0","far":"git+https://forge.example/far.git"}}"#,
    ),
    ("pnpm-workspace.yaml", "packages:\n  # all\n  - 'packages/*'\n"),
    ("LICENSE", "Do what you like.\n"),
    (
        "build.js",
        "const fs = require('fs'), sibling = require.resolve('sibling', { paths: ['packages/demo'] });\n\
         fs.mkdirSync('packages/demo/dist');\nfs.writeFileSync('packages/demo/dist/index.js', require(sibling) + require('helper'));\n",
    ),
    ("packages/sibling/package.json", r#"{"name":"sibling","version":"1.0.0","main":"index.js"}"#),
    ("packages/sibling/index.js", "module.exports = 'beside, ';\n"),
    (
        "packages/demo/package.json",
        "{\n  \"name\": \"demo\",\n  \"version\": \"1.0.0\",\n  \"repository\": \"github:example/demo\",\n  \"files\": [\"dist\"],\n  \
         \"devDependencies\": {\n    \"sibling\": \"workspace:*\"\n  }\n}\n",
    ),
    ("packages/demo/index.d.ts", "not published\n"),
];

#[tokio::test]
async fn a_package_of_a_workspace_is_built_and_packed_as_its_publisher_did() {
    let (bench, repository) = bench();
    for (name, text) in WORKSPACE {
        let path = repository.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    tagged(&repository);
    let commit = git(&repository, &["rev-parse", "HEAD"]);
    let stamped = WORKSPACE[6].1.replace("  }\n}\n", &format!("  }},\n  \"gitHead\": \"{commit}\"\n}}\n"));
    let published = [("package.json", stamped.as_str()), ("dist/index.js", "beside, helped by 1.0.0\n"), WORKSPACE[2]];
    let Some(packed) = packed_of(&published) else { return };
    let listed = vec![helper("1.0.0", BEFORE), Listed::new("demo", "1.0.0", PUBLISHED, packed)];
    let finding = rebuilt(Release { bench, listed }).await.unwrap();
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?} {:?}", finding.outcome, finding.assists);
    let mut assists = finding.assists.iter().map(|assist| assist.name.as_str()).collect::<Vec<_>>();
    assists.sort_unstable();
    assert_eq!(assists, ["git-head", "left-out-requirements", "nearest-toolchain", "workspace-licence", "workspace-script"]);
    assert_eq!(fetched(&finding), ["pkg:npm/helper@1.0.0"]);
}

/// Rebuilds `demo` from a repository with these files. The published package has others.
async fn rebuilt_from(source: &[(&str, &str)], published: &[(&str, &str)], helpers: Vec<Listed>) -> Option<Finding> {
    let (bench, repository) = bench();
    for (name, text) in source {
        let path = repository.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    tagged(&repository);
    let mut listed = helpers;
    listed.push(Listed::new("demo", "1.0.0", PUBLISHED, packed_of(published)?));
    Some(rebuilt(Release { bench, listed }).await.unwrap())
}

/// A manifest of `demo` with more fields, as npm writes it.
fn manifest(more: &Value) -> String {
    let mut manifest = json!({ "name": "demo", "repository": "github:example/demo", "version": "1.0.0" });
    manifest.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    serde_json::to_string_pretty(&manifest).unwrap() + "\n"
}

/// Whether the rebuilt file is the published one, and whether an assist of this name helped.
fn judged(finding: &Finding, name: &str) -> (bool, bool) {
    (matches!(finding.outcome, Outcome::Identical { .. }), finding.assists.iter().any(|assist| assist.name == name))
}

#[tokio::test]
async fn a_requirement_by_folder_is_published_as_the_version_in_it() {
    let requiring = |range: &str| manifest(&json!({ "dependencies": { "sibling": range } }));
    let by_folder = requiring("file:../sibling");
    let source = [
        ("package.json", r#"{"private":true}"#),
        ("lerna.json", r#"{"packages":["packages/*"]}"#),
        ("packages/sibling/package.json", r#"{"name":"sibling","version":"2.1.0"}"#),
        ("packages/demo/package.json", by_folder.as_str()),
        ("packages/demo/index.js", "1\n"),
    ];
    for (range, is_equal) in [("^2.1.0", true), ("^2.1.1", false), ("npm:other@^2.1.0", false)] {
        let by_version = requiring(range);
        let published = [("package.json", by_version.as_str()), ("index.js", "1\n")];
        let Some(finding) = rebuilt_from(&source, &published, Vec::new()).await else { return };
        assert_eq!(judged(&finding, "workspace-ranges"), (is_equal, is_equal), "{range} {:?}", finding.outcome);
    }
}

#[tokio::test]
async fn a_built_folder_is_packed_with_the_manifest_of_its_project() {
    let build =
        "const fs = require('fs'); fs.mkdirSync('lib'); fs.writeFileSync('lib/index.js', '1\\n'); fs.writeFileSync('lib/b.js', '2\\n');";
    let developers = json!({ "main": "lib/index.js", "scripts": { "build": "node build.js" }, "devDependencies": { "helper": "^1.0.0" } });
    let developers = manifest(&developers);
    let source = [("package.json", developers.as_str()), ("build.js", build)];
    let installing = json!({ "main": "index.js", "scripts": { "postinstall": "node b.js" } });
    for (more, is_equal) in [(json!({ "main": "index.js" }), true), (json!({ "main": "b.js" }), false), (installing, false)] {
        let text = manifest(&more);
        let published = [("package.json", text.as_str()), ("index.js", "1\n"), ("b.js", "2\n")];
        let Some(finding) = rebuilt_from(&source, &published, vec![helper("1.0.0", BEFORE)]).await else { return };
        assert_eq!(judged(&finding, "packed-folder").0, is_equal, "{more} {:?}", finding.outcome);
    }
}

#[tokio::test]
async fn each_requirement_gets_the_version_that_yarn_chose_for_it() {
    let building = json!({ "files": ["dist"], "scripts": { "prepare": "node build.js" }, "devDependencies": { "helper": "^1.0.0" } });
    let lock = "helper@^1.0.0:\n  version \"1.0.0\"\n\nhelper@^1.1.0:\n  version \"1.1.0\"\n";
    let building = manifest(&building);
    let source = [("package.json", building.as_str()), ("build.js", BUILD), ("yarn.lock", lock)];
    let helpers = vec![helper("1.0.0", BEFORE), helper("1.1.0", BEFORE)];
    let published = [("package.json", source[0].1), ("dist/index.js", "helped by 1.0.0\n")];
    let Some(finding) = rebuilt_from(&source, &published, helpers).await else { return };
    assert_eq!(judged(&finding, "foreign-lock"), (true, true), "{:?}", finding.outcome);
}

/// npm up to 11.6 downloads even a locked package that nothing requires. The machine's npm may be newer, so this reads the lock file.
#[test]
fn a_locked_archive_from_outside_the_registry_is_left_out() {
    let (folder, far) = (tempfile::tempdir().unwrap(), "https://forge.example/far/tarball/v1");
    let near = json!({ "resolved": "https://registry.example/near/-/near-1.0.0.tgz", "dependencies": { "far": far } });
    let lock = json!({ "packages": { "node_modules/near": near, "node_modules/far": { "resolved": far } } });
    let (script, path) = (folder.path().join("manifests.js"), folder.path().join("package-lock.json"));
    std::fs::write(&script, include_str!("../../../engine/src/executor/npm/scripts/manifests.js")).unwrap();
    std::fs::write(&path, lock.to_string()).unwrap();
    assert!(Command::new("node").arg(script).arg("change").current_dir(&folder).status().unwrap().success());
    let changed: serde_json::Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    assert_eq!(changed["packages"].as_object().unwrap().keys().collect::<Vec<_>>(), ["node_modules/near"]);
}
