//! Compiles a small Go program of npm and Python packages, with this machine's own Go and a module proxy on loopback.
//! One release workflow runs a program in Rust.

use std::io::{Cursor, Write as _};

use data_encoding::BASE64URL_NOPAD;
use quorate_proto::Digest;

use super::*;
use crate::pipeline::history::{ago, answer, committed};
use crate::pipeline::index::{Answer, Index};
use crate::pipeline::release::wheel_files;

const MAIN: &str =
    "package main\n\nimport \"lib.example/word\"\n\nvar version, server string\n\nfunc main() { println(word.Word, version, server) }\n";
const MAKEFILE: &str = "all:\n\tgo build -trimpath -ldflags \"-s -w -X main.version=$(VERSION)\" ./cmd/demo\n";
const NAME: &str = "demo-darwin-arm64";

type Members = Vec<(String, Vec<u8>)>;

/// A repository with a Go program, and its publisher.
struct Project {
    bench: Bench,
    repository: PathBuf,
    proxy: String,
}

fn zipped(members: &Members) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in members {
        zip.start_file(name.as_str(), zip::write::SimpleFileOptions::default().unix_permissions(mode(name))).unwrap();
        zip.write_all(content).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

fn mode(name: &str) -> u32 {
    if name.ends_with("/demo") { 0o755 } else { 0o644 }
}

fn package(manifest: &Value, program: &[u8]) -> Vec<u8> {
    let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
    for (name, content) in [("package/package.json", manifest.to_string().as_bytes()), ("package/bin/demo", program)] {
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        header.set_mode(mode(name));
        tar.append_data(&mut header, name, content).unwrap();
    }
    tar.into_inner().unwrap().finish().unwrap()
}

fn manifest(name: &str, version: &str) -> Value {
    json!({ "name": name, "version": version, "repository": "github:example/demo", "bin": { "demo": "bin/demo" } })
}

fn wheel(version: &str, code: &str, program: Vec<u8>) -> Answer {
    let mut members: Members = wheel_files("demo", version, code).into_iter().map(|(name, text)| (name, text.into())).collect();
    members.push((format!("demo-{version}.data/scripts/demo"), program));
    let line = |(name, content): &(String, Vec<u8>)| {
        format!("{name},sha256={},{}\n", BASE64URL_NOPAD.encode(Digest::of(content).as_bytes()), content.len())
    };
    let record = format!("demo-{version}.dist-info/RECORD");
    let text = members.iter().map(line).collect::<String>() + &record + ",,\n";
    members.push((record, text.into()));
    Answer::Bytes(zipped(&members))
}

async fn module_proxy() -> String {
    let files = [("go.mod", "module lib.example/word\n"), ("word.go", "package word\n\nconst Word = \"honest\"\n")];
    let zip = zipped(&files.map(|(name, text)| (format!("lib.example/word@v1.0.0/{name}"), text.into())).into());
    let router = Router::new()
        .route("/lib.example/word/@v/v1.0.0.mod", get(move || async move { files[0].1 }))
        .route("/lib.example/word/@v/v1.0.0.zip", get(move || async move { zip }));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await });
    address
}

impl Project {
    async fn new() -> Self {
        let (mut bench, repository) = bench();
        bench.config.limits.wall = std::time::Duration::from_mins(10);
        let project = Self { bench, repository, proxy: module_proxy().await };
        let module = "module app.example/demo\n\ngo 1.18\n\nrequire lib.example/word v1.0.0\n";
        committed(&project.repository, &[("go.mod", module), ("cmd/demo/main.go", MAIN), ("Makefile", MAKEFILE)], 200);
        project.go(&["mod", "tidy"]).await;
        project
    }

    async fn go(&self, arguments: &[&str]) {
        let mut go = tokio::process::Command::new("go");
        go.args(arguments).current_dir(&self.repository).env("GOPROXY", &self.proxy).env("GOPATH", self.bench.folder.path().join("go"));
        go.envs([("GOSUMDB", "off"), ("GOFLAGS", "-modcacherw"), ("GOOS", "darwin"), ("GOARCH", "arm64"), ("CGO_ENABLED", "0")]);
        let output = go.output().await.expect("these tests need Go");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    /// Commits and tags a version, and compiles it with more linker flags.
    async fn release(&self, (version, days): (&str, i64), files: &[(&str, String)], flags: &str) -> Vec<u8> {
        committed(&self.repository, files, days + 1);
        git(&self.repository, &["tag", &format!("v{version}")]);
        let program = self.bench.folder.path().join("program");
        let ldflags = format!("-ldflags=-s -w -X main.version={version}{flags}");
        self.go(&["build", "-trimpath", &ldflags, "-o", program.to_str().unwrap(), "./cmd/demo"]).await;
        std::fs::read(program).unwrap()
    }

    async fn rebuild(&mut self, (kind, registry): (&str, &str), package: &str) -> Finding {
        self.bench.config.registries =
            [(kind, registry), ("go", self.proxy.as_str())].map(|(kind, url)| (kind.to_owned(), url.to_owned())).into();
        self.bench.rebuild_package(&format!("pkg:{kind}/{package}")).await.unwrap()
    }
}

fn has_assist(finding: &Finding, name: &str) -> bool {
    finding.assists.iter().any(|assist| assist.name == name)
}

#[tokio::test]
async fn a_program_with_a_variable_that_only_the_uploader_set_is_accused_and_so_is_an_install_script() {
    let (mut project, mut listed) = (Project::new().await, Vec::new());
    for (version, days, flags, scripts) in [
        ("1.0.0", 90, "", json!({})),
        ("1.1.0", 5, " -X main.server=other.example", json!({})),
        ("1.2.0", 4, "", json!({ "postinstall": "bin/demo" })),
    ] {
        // Release tools write the manifest of the platform's package.
        let program = project.release((version, days), &[("package.json", manifest("demo", version).to_string())], flags).await;
        let mut manifest = manifest(NAME, version);
        manifest["scripts"] = scripts;
        listed.push(Listed::new(NAME, version, ago(days).leak(), package(&manifest, &program)));
    }
    let registry = registry(listed, &Counted::default()).await;
    let changed = project.rebuild(("npm", &registry), &format!("{NAME}@1.1.0")).await;
    assert_eq!(answer(&changed), "unexplained-code, changed code demo", "{:?}", changed.outcome);
    assert!(changed.account.unwrap().predecessor.unwrap().control.is_some());
    let scripted = project.rebuild(("npm", &registry), &format!("{NAME}@1.2.0")).await;
    assert_eq!(answer(&scripted), "unexplained-code, install script postinstall, generated code demo");
}

#[tokio::test]
async fn npm_packs_a_compiled_program_if_the_commit_has_the_manifest() {
    let (mut project, manifest) = (Project::new().await, manifest(NAME, "1.0.0"));
    let program = project.release(("1.0.0", 90), &[("npm/package.json", manifest.to_string())], "").await;
    let registry = registry(vec![Listed::new(NAME, "1.0.0", ago(90).leak(), package(&manifest, &program))], &Counted::default()).await;
    let finding = project.rebuild(("npm", &registry), &format!("{NAME}@1.0.0")).await;
    assert_eq!(answer(&finding), "reproduced", "{:?}", finding.outcome);
    assert!(has_assist(&finding, "go-program") && !has_assist(&finding, "packed-by-node"), "{:?}", finding.assists);
    let inputs = &finding.provenance.as_ref().unwrap().predicate.build_definition.resolved_dependencies;
    assert!(inputs.iter().any(|one| one.uri.as_deref() == Some("pkg:golang/lib.example/word@v1.0.0") && one.digest.is_some()));
    assert!(finding.toolchain.iter().any(|tool| tool.name == "go" && tool.digest.is_some()));
}

#[tokio::test]
async fn a_wheel_is_verified_only_with_the_compiled_program_and_the_committed_code() {
    let (mut project, mut index) = (Project::new().await, Index::new(Vec::new()));
    for (version, days, code, word) in [("1.0", 90, "x = 1\n", "honest"), ("1.1", 5, "x = 1\n", "hidden"), ("1.2", 4, "x = 2\n", "honest")]
    {
        let manifest = format!("[project]\nname = 'demo'\nversion = '{version}'\n");
        let mut program =
            project.release((version, days), &[("pyproject.toml", manifest), ("demo/__init__.py", "x = 1\n".into())], "").await;
        let at = program.windows(6).position(|bytes| bytes == b"honest").unwrap();
        program[at..at + 6].copy_from_slice(word.as_bytes());
        index.add(&format!("demo-{version}-py3-none-macosx_11_0_arm64.whl"), &ago(days), wheel(version, code, program));
    }
    let index = index.start().await.url();
    let honest = project.rebuild(("pypi", &index), "demo@1.0").await;
    assert_eq!(answer(&honest), "reproduced", "{:?}", honest.outcome);
    assert!(has_assist(&honest, "packed-by-node"));
    // An account alone compiles nothing, and does not end with the wheel's platform as the reason.
    let accounted = Engine::new(project.bench.config.clone()).unwrap().account(&Job::of(honest.package.clone())).await.unwrap();
    assert_eq!(accounted.outcome, Outcome::NotAttempted { reason: quorate_proto::result::NotAttemptedReason::UnsupportedKind });
    assert_eq!(answer(&project.rebuild(("pypi", &index), "demo@1.1").await), "unexplained-code, changed code demo");
    assert_eq!(
        answer(&project.rebuild(("pypi", &index), "demo@1.2").await),
        "unexplained-code, changed code __init__.py, generated code demo"
    );
}

#[tokio::test]
async fn the_files_of_a_release_share_a_build_cache_and_a_second_build_has_its_own() {
    let mut project = Project::new().await;
    let makefile = MAKEFILE.to_owned() + &MAKEFILE.replace("all", "other").replace("cmd/demo", "cmd/other");
    let files = [("package.json", manifest("demo", "1.0.0").to_string()), ("cmd/other/main.go", MAIN.to_owned()), ("Makefile", makefile)];
    let first = project.release(("1.0.0", 90), &files, "").await;
    let path = project.bench.folder.path().join("other");
    project.go(&["build", "-trimpath", "-ldflags=-s -w -X main.version=1.0.0", "-o", path.to_str().unwrap(), "./cmd/other"]).await;
    let programs = [(NAME, first), ("demo-darwin-universal", std::fs::read(path).unwrap())];
    let listed =
        programs.iter().map(|(name, program)| Listed::new(name, "1.0.0", ago(90).leak(), package(&manifest(name, "1.0.0"), program)));
    let registry = registry(listed.collect(), &Counted::default()).await;
    project.bench.config.registries = [("npm".to_owned(), registry), ("go".to_owned(), project.proxy.clone())].into();
    let engine = Engine::new(project.bench.config.clone()).unwrap();
    for (name, is_shared) in [(programs[0].0, false), (programs[1].0, true), (programs[0].0, false)] {
        let started = std::time::SystemTime::now();
        let finding = engine.rebuild(&Job::of(format!("pkg:npm/{name}@1.0.0").parse().unwrap()), &Silent).await.unwrap();
        assert_eq!(answer(&finding), "reproduced", "{:?}", finding.outcome);
        let kept = std::fs::read_dir(&project.bench.config.work_dir).unwrap().flatten();
        // Go writes this file when it begins a cache. A replaced cache may not be deleted yet, so the newest one counts.
        let begun = kept.filter_map(|folder| folder.path().join("tools/cache/README").metadata().and_then(|file| file.modified()).ok());
        assert_eq!(begun.max().unwrap() < started, is_shared, "{name}");
    }
}

#[tokio::test]
async fn a_release_workflow_gets_go_and_its_modules() {
    let mut project = Project::new().await;
    let steps = "{ uses: actions/setup-go@v5, with: { go-version: stable } }, run: go run ./cmd/demo 2> word.txt, run: npm publish";
    let own = json!({ "name": "demo", "version": "1.0.0", "repository": "github:example/demo", "files": ["word.txt"] }).to_string();
    let workflow = format!("jobs: {{ out: {{ steps: [{steps}] }} }}");
    committed(&project.repository, &[("package.json", own.as_str()), (".github/workflows/release.yml", &workflow)], 91);
    git(&project.repository, &["tag", "v1.0.0"]);
    let package = tarball(&[("package.json", &own), ("word.txt", "honest  \n")]);
    let registry = registry(vec![Listed::new("demo", "1.0.0", ago(90).leak(), package)], &Counted::default()).await;
    let finding = project.rebuild(("npm", &registry), "demo@1.0.0").await;
    assert!(finding.outcome.reproduces() && has_assist(&finding, "workflow-go"), "{:?} {:?}", finding.outcome, finding.assists);
    let inputs = &finding.provenance.as_ref().unwrap().predicate.build_definition.resolved_dependencies;
    assert!(inputs.iter().any(|one| one.uri.as_deref() == Some("pkg:golang/lib.example/word@v1.0.0")));
    assert!(finding.toolchain.iter().any(|tool| tool.name == "go"));
}

#[tokio::test]
async fn a_release_workflow_gets_cargo_and_its_crates() {
    let (mut bench, repository) = bench();
    bench.config.limits.wall = std::time::Duration::from_mins(10);
    let manifest = |name: &str, more: &str| format!("[package]\nname = '{name}'\nversion = '1.0.0'\nedition = '2021'\n{more}");
    let mut library = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
    for (name, text) in [("Cargo.toml", manifest("word", "")), ("src/lib.rs", "pub const WORD: &str = \"honest\";".to_owned())] {
        let mut header = tar::Header::new_ustar();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        library.append_data(&mut header, format!("word-1.0.0/{name}"), text.as_bytes()).unwrap();
    }
    let library = library.into_inner().unwrap().finish().unwrap();
    let line =
        json!({ "name": "word", "vers": "1.0.0", "deps": [], "features": {}, "cksum": Digest::of(&library).to_hex(), "pubtime": ago(99) });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let crates = format!("http://{}", listener.local_addr().unwrap());
    let config = json!({ "dl": format!("{crates}/files") });
    let router = Router::new()
        .route("/config.json", get(move || async move { config.to_string() }))
        .route("/wo/rd/word", get(move || async move { line.to_string() }))
        .route("/files/word/1.0.0/download", get(move || async move { library }));
    tokio::spawn(async move { axum::serve(listener, router).await });

    let own = json!({ "name": "demo", "version": "1.0.0", "repository": "github:example/demo", "files": ["word.txt"] }).to_string();
    let files = [
        ("package.json", own.as_str()),
        (".github/workflows/release.yml", "jobs: { out: { steps: [run: cargo run -q > word.txt, run: npm publish] } }"),
        ("Cargo.toml", &manifest("demo", "[dependencies]\nword = '1'\n")),
        ("src/main.rs", "fn main() { println!(\"{}\", word::WORD) }"),
    ];
    committed(&repository, &files, 91);
    git(&repository, &["tag", "v1.0.0"]);
    let package = tarball(&[("package.json", &own), ("word.txt", "honest\n")]);
    let registry = registry(vec![Listed::new("demo", "1.0.0", ago(90).leak(), package)], &Counted::default()).await;
    bench.config.registries = [("npm".to_owned(), registry), ("cargo".to_owned(), format!("sparse+{crates}/"))].into();
    let finding = bench.rebuild_package("pkg:npm/demo@1.0.0").await.unwrap();
    assert!(finding.outcome.reproduces() && has_assist(&finding, "workflow-cargo"), "{:?} {:?}", finding.outcome, finding.assists);
    let inputs = &finding.provenance.as_ref().unwrap().predicate.build_definition.resolved_dependencies;
    assert!(inputs.iter().any(|one| one.uri.as_deref() == Some("pkg:cargo/word@1.0.0") && one.digest.is_some()));
    assert!(finding.toolchain.iter().any(|tool| tool.name == "rustc"));
}
