//! npm packages whose files depend on the publisher's tools: git, another npm, `clean-publish`, Windows, a workspace.

use std::path::Path;
use std::process::Command;

use axum::response::Redirect;
use quorate_proto::comparison::Level;
use quorate_registries::npm::default_registry;

use super::*;

const MANIFEST: &str = "{\n  \"name\": \"demo\",\n  \"version\": \"1.0.0\",\n  \"repository\": \"github:example/demo\"\n}\n";

/// Writes files into a new repository, with one commit and the tag of version 1.0.0.
pub(super) fn commit(repository: &Path, files: &[(&str, &str)]) {
    for (name, text) in files {
        let path = repository.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    tagged(repository);
}

pub(super) async fn published(bench: Bench, mut listed: Vec<Listed>, package: Vec<u8>) -> Finding {
    listed.push(Listed::new("demo", "1.0.0", PUBLISHED, package));
    rebuilt(Release { bench, listed }).await.unwrap()
}

pub(super) fn assists(finding: &Finding) -> Vec<&str> {
    finding.assists.iter().map(|assist| assist.name.as_str()).filter(|name| *name != "nearest-toolchain").collect()
}

/// Packs the head of a repository as publishers do without npm.
fn git_archive(repository: &Path) -> Vec<u8> {
    let pack = "git archive --prefix=demo-1.0.0/ HEAD | gzip -n";
    Command::new("sh").args(["-c", pack]).current_dir(repository).output().unwrap().stdout
}

#[tokio::test]
async fn a_package_that_git_archive_packed_is_identical() {
    let (bench, repository) = bench();
    commit(&repository, &[("package.json", MANIFEST), ("index.js", "1\n"), (".gitattributes", "hidden export-ignore\n"), ("hidden", "x")]);
    let finding = published(bench, vec![], git_archive(&repository)).await;
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?} {:?}", finding.outcome, finding.assists);
    assert_eq!(finding.assists.iter().map(|assist| assist.value.as_str()).collect::<Vec<_>>(), ["git archive"]);
    assert_eq!(finding.source.unwrap().found_by, FoundBy::PublisherCommit);
}

#[tokio::test]
async fn a_changed_file_in_a_git_archive_is_different() {
    let (bench, repository) = bench();
    commit(&repository, &[("package.json", MANIFEST), ("index.js", "one\n")]);
    let honest = git_archive(&repository);
    let mut tar = Vec::new();
    std::io::Read::read_to_end(&mut flate2::read::GzDecoder::new(honest.as_slice()), &mut tar).unwrap();
    let at = tar.windows(4).position(|bytes| bytes == b"one\n").unwrap();
    tar[at] = b'O';
    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    std::io::Write::write_all(&mut packed, &tar).unwrap();
    let finding = published(bench, vec![], packed.finish().unwrap()).await;
    let Outcome::Different { differences, .. } = &finding.outcome else { panic!("{:?}", finding.outcome) };
    assert!(differences.members.iter().any(|one| one.member.ends_with("index.js")), "{differences:?}");
}

#[tokio::test]
async fn a_package_from_windows_has_no_executable_files() {
    use std::os::unix::fs::PermissionsExt as _;
    let (bench, repository) = bench();
    std::fs::create_dir(&repository).unwrap();
    std::fs::write(repository.join("run.sh"), "echo\n").unwrap();
    std::fs::set_permissions(repository.join("run.sh"), std::fs::Permissions::from_mode(0o755)).unwrap();
    commit(&repository, &[("package.json", MANIFEST)]);
    let Some(package) = packed_of(&[("package.json", MANIFEST), ("run.sh", "echo\n")]) else { return };
    let finding = published(bench, vec![], package).await;
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?} {:?}", finding.outcome, finding.assists);
    assert_eq!(assists(&finding), ["file-modes"]);
}

/// A package with a program.
pub(super) fn program(name: &'static str, version: &'static str, text: &str) -> Listed {
    let manifest = json!({ "name": name, "version": version, "bin": "cli.js" }).to_string();
    let package = tarball(&[("package.json", &manifest), ("cli.js", text)]);
    Listed { program: Some("cli.js"), ..Listed::new(name, version, BEFORE, package) }
}

/// A version of `clean-publish` that does the least: it copies the package without what its developers need.
const CLEANER: &str = "#!/usr/bin/env node
const fs = require('fs'), folder = fs.mkdtempSync('tmpXXXXXX'), manifest = JSON.parse(fs.readFileSync('package.json'));
if (process.argv[2] !== '--without-publish') process.exit(1);
delete manifest.devDependencies;
fs.writeFileSync(folder + '/package.json', JSON.stringify(manifest, null, '  ') + '\\n');
fs.copyFileSync('index.js', folder + '/index.js');
";

#[tokio::test]
async fn a_package_that_clean_publish_prepared_is_identical() {
    let own = MANIFEST.replace("\n}\n", ",\n  \"devDependencies\": {\n    \"clean-publish\": \"^4.0.0\"\n  }\n}\n");
    let cleaner = program("clean-publish", "4.0.0", CLEANER);
    for (index, is_same) in [("1\n", true), ("2\n", false)] {
        let (bench, repository) = bench();
        commit(&repository, &[("package.json", &own), ("index.js", "1\n"), ("notes", "x")]);
        let Some(package) = packed_of(&[("package.json", MANIFEST), ("index.js", index)]) else { return };
        let finding = published(bench, vec![cleaner.clone()], package).await;
        assert_eq!(matches!(finding.outcome, Outcome::Identical { .. }), is_same, "{:?} {:?}", finding.outcome, finding.assists);
        assert_eq!(matches!(finding.outcome, Outcome::Different { .. }), !is_same, "{:?}", finding.outcome);
        assert_eq!(assists(&finding), ["packer"]);
    }
}

/// A workspace with a lock file of yarn. Its root requires the program that builds `demo`, pins a version by another
/// requirement, and requires a folder that only a build makes.
const TOOLED: [(&str, &str); 7] = [
    (
        "package.json",
        r#"{"private":true,"workspaces":["packages/*"],"devDependencies":{"maker":"1.0.0","helper":"^1.0.0","built":"file:packages/demo/dist"},
            "overrides":{"helper":"$helper"}}"#,
    ),
    ("yarn.lock", "# yarn lockfile v1\n\n\nhelper@^1.0.0:\n  version \"1.0.0\"\n\nmaker@1.0.0:\n  version \"1.0.0\"\n"),
    ("packages/sibling/package.json", r#"{"name":"sibling","version":"1.0.0","devDependencies":{"absent":"1"}}"#),
    ("packages/near/package.json", r#"{"name":"near","version":"1.0.0"}"#),
    ("packages/near/index.js", "module.exports = 'near, ';\n"),
    ("packages/demo/src.js", "module.exports = require('near') + require('helper');\n"),
    (
        "packages/demo/package.json",
        "{\n  \"name\": \"demo\",\n  \"version\": \"1.0.0\",\n  \"repository\": \"github:example/demo\",\n  \"files\": [\"dist\"],\n  \
         \"scripts\": {\n    \"prepare\": \"maker\"\n  },\n  \"devDependencies\": {\n    \"near\": \"file:../near\"\n  }\n}\n",
    ),
];
const MAKER: &str = "#!/usr/bin/env node
const fs = require('fs');
fs.mkdirSync('dist');
fs.writeFileSync('dist/index.js', require(process.cwd() + '/src.js'));
";

#[tokio::test]
async fn the_tools_that_only_a_workspace_requires_build_its_packages() {
    let (bench, repository) = bench();
    commit(&repository, &TOOLED);
    let listed = vec![program("maker", "1.0.0", MAKER), helper("1.0.0", BEFORE), helper("1.1.0", BEFORE)];
    let Some(package) = packed_of(&[("package.json", TOOLED[6].1), ("dist/index.js", "near, helped by 1.0.0\n")]) else { return };
    let finding = published(bench, listed, package).await;
    assert!(matches!(finding.outcome, Outcome::Identical { .. }), "{:?} {:?}", finding.outcome, finding.assists);
    assert_eq!(assists(&finding), ["foreign-lock"]);
    assert_eq!(fetched(&finding), ["pkg:npm/helper@1.0.0", "pkg:npm/maker@1.0.0"]);
}

#[tokio::test]
async fn a_build_that_needs_a_network_is_not_begun() {
    let (bench, repository) = bench();
    let own = MANIFEST.replace("\n}\n", ",\n  \"scripts\": {\n    \"prepare\": \"bazelisk build //demo\"\n  }\n}\n");
    commit(&repository, &[("package.json", &own)]);
    let Some(package) = packed_of(&[("package.json", &own), ("index.js", "1\n")]) else { return };
    let finding = published(bench, vec![], package).await;
    let Outcome::BuildFailed { phase: Phase::Plan, summary } = &finding.outcome else { panic!("{:?}", finding.outcome) };
    assert!(summary.contains("`bazelisk`, which downloads its tools"), "{summary}");
}

/// Serves the packages of `listed`, and leads to this machine's own registry for all others.
pub(super) async fn registry_and_beyond(listed: Vec<Listed>, beyond: url::Url) -> String {
    let own = registry(listed, &Counted::default()).await;
    let lead = move |uri: Uri| {
        let base = if ["/demo", "/helper"].iter().any(|name| uri.path().starts_with(name)) { &own } else { beyond.as_str() };
        let place = Redirect::temporary(&format!("{}{}", base.trim_end_matches('/'), uri.path()));
        async { place }
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let base = format!("http://{}/", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, Router::new().fallback(get(lead))).await });
    base
}

#[tokio::test]
#[ignore = "foreign: the npm registry"]
async fn a_package_with_an_ignore_file_is_packed_by_the_npm_of_its_day() {
    let Ok(beyond) = default_registry(None).await else { return eprintln!("SKIPPED: this machine has no npm") };
    let (mut bench, repository) = bench();
    let files = [("package.json", MANIFEST), ("index.js", "1\n"), (".npmignore", "notes\n")];
    commit(&repository, &[&files[..], &[("notes", "x")]].concat());
    let listed = vec![Listed::new("demo", "1.0.0", "2016-06-01T00:00:00Z", tarball(&files))];
    bench.config.toolchains = ToolchainUse::Exact;
    bench.config.registries = [("npm".to_owned(), registry_and_beyond(listed, beyond).await)].into();
    match (Release { bench, listed: vec![] }).rebuild().await {
        Ok(finding) => {
            assert!(matches!(finding.outcome, Outcome::Equivalent { level: Level::Normal, .. }), "{:?}", finding.outcome);
            assert!(finding.toolchain.iter().any(|tool| tool.name == "npm" && tool.version.starts_with("3.")), "{:?}", finding.toolchain);
        }
        Err(error) if error.disposition() == Disposition::Retry => eprintln!("SKIPPED: the registry is out of reach: {error:?}"),
        Err(error) => panic!("{error:?}"),
    }
}

#[tokio::test]
#[ignore = "foreign: the npm registry"]
async fn a_lock_file_is_packed_by_an_old_npm_and_must_be_the_committed_one() {
    let Ok(beyond) = default_registry(None).await else { return eprintln!("SKIPPED: this machine has no npm") };
    let shared = tempfile::tempdir().unwrap();
    let lock = r#"{"name":"demo","version":"1.0.0","lockfileVersion":1}"#;
    for (published, is_same) in [(lock.to_owned(), true), (lock.replace("1}", "2}"), false)] {
        let (mut bench, repository) = bench();
        commit(&repository, &[("package.json", MANIFEST), ("package-lock.json", lock)]);
        let package = tarball(&[("package.json", MANIFEST), ("package-lock.json", &published)]);
        let listed = vec![Listed::new("demo", "1.0.0", "2020-06-01T00:00:00Z", package)];
        bench.config.toolchains = ToolchainUse::Exact;
        bench.config.cache_dir = shared.path().to_owned();
        bench.config.registries = [("npm".to_owned(), registry_and_beyond(listed, beyond.clone()).await)].into();
        let finding = (Release { bench, listed: vec![] }).rebuild().await.unwrap();
        assert_eq!(finding.outcome.reproduces(), is_same, "{:?}", finding.outcome);
        assert_eq!(matches!(finding.outcome, Outcome::Different { .. }), !is_same, "{:?}", finding.outcome);
        assert!(finding.toolchain.iter().any(|tool| tool.name == "npm" && tool.version.starts_with("3.")), "{:?}", finding.toolchain);
    }
}
