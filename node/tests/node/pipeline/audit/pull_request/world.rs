//! Registries of four ecosystems on one port of loopback, the repositories of their packages, and a project that locks them.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use axum::extract::State;
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Response};
use data_encoding::BASE64;
use quorate_proto::{Digest, ModuleSum};
use quorate_tests::images::{gzip, tar, zip};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha512};

use crate::pipeline::audit::{Home, said};
use crate::pipeline::history::{ago, committed};
use crate::pipeline::release::{git, wheel_of};

/// Files by path. An empty one stands for a registry that is down.
type Files = Arc<Mutex<BTreeMap<String, Vec<u8>>>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lock {
    Uv,
    Npm,
    Pnpm,
    Cargo,
    Go,
}

/// A release as lock files pin it.
#[derive(Clone)]
pub(super) struct Pin {
    pub(super) name: &'static str,
    pub(super) version: &'static str,
    pub(super) checksum: String,
}

pub(super) struct World {
    pub(super) home: Home,
    lock: Lock,
    url: String,
    files: Files,
    /// The entries of each package's page.
    listed: BTreeMap<&'static str, Vec<Value>>,
}

async fn answer(State(files): State<Files>, uri: Uri) -> Response {
    let kind = if uri.path().starts_with("/simple/") { "application/vnd.pypi.simple.v1+json" } else { "application/octet-stream" };
    match files.lock().unwrap().get(&uri.path()[1..]) {
        Some(bytes) if bytes.is_empty() => StatusCode::TOO_MANY_REQUESTS.into_response(),
        Some(bytes) => ([(header::CONTENT_TYPE, kind)], bytes.clone()).into_response(),
        None => StatusCode::NOT_FOUND.into_response(),
    }
}

impl World {
    /// The machine has no program but git.
    pub(super) async fn new(lock: Lock) -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (url, files) = (format!("http://{}", listener.local_addr().unwrap()), Files::default());
        let router = axum::Router::new().fallback(answer).with_state(Arc::clone(&files));
        tokio::spawn(async { axum::serve(listener, router).await });
        let world = Self { home: Home::new(), lock, url, files, listed: BTreeMap::new() };
        world.put("cargo/config.json", json!({ "dl": format!("{}/cargo/crates", world.url) }).to_string());
        let paths = std::env::split_paths(&std::env::var_os("PATH").unwrap()).collect::<Vec<_>>();
        std::fs::create_dir(world.path("bin")).unwrap();
        let program = paths.iter().map(|folder| folder.join("git")).find(|program| program.exists()).unwrap();
        std::os::unix::fs::symlink(program, world.path("bin/git")).unwrap();
        world
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    pub(super) fn put(&self, path: &str, bytes: impl Into<Vec<u8>>) {
        self.files.lock().unwrap().insert(path.to_owned(), bytes.into());
    }

    /// The manifest and the one module of a package.
    fn source(&self, name: &str, version: &str, code: &str) -> [(String, String); 2] {
        let repository = format!("https://github.com/example/{name}");
        let table = format!("name = \"{name}\"\nversion = \"{version}\"\n");
        let files = match self.lock {
            Lock::Uv => [("pyproject.toml".to_owned(), format!("[project]\n{table}")), (format!("{name}/__init__.py"), String::new())],
            Lock::Npm | Lock::Pnpm => {
                let manifest = json!({ "name": name, "version": version, "repository": repository });
                [("package.json".to_owned(), manifest.to_string()), ("index.js".to_owned(), String::new())]
            }
            Lock::Cargo => [
                ("Cargo.toml".to_owned(), format!("[package]\n{table}repository = \"{repository}\"\n")),
                ("src/lib.rs".to_owned(), String::new()),
            ],
            Lock::Go => [("go.mod".to_owned(), format!("module github.com/example/{name}\n")), ("main.go".to_owned(), String::new())],
        };
        let [manifest, (module, _)] = files;
        [manifest, (module, code.to_owned())]
    }

    /// Commits and tags a version with this code.
    pub(super) fn tag(&self, name: &str, version: &str, code: &str, days: i64) {
        let repository = self.path("forge").join(name);
        committed(&repository, &self.source(name, version, code), days + 1);
        git(&repository, &["tag", &format!("v{version}")]);
    }

    /// Tags and publishes a version.
    pub(super) fn release(&mut self, name: &'static str, version: &'static str, days: i64) -> Pin {
        let code = format!("reviewed(\"{name} {version}\");\n");
        self.tag(name, version, &code, days);
        self.upload(name, version, &code, days)
    }

    pub(super) fn upload(&mut self, name: &'static str, version: &'static str, code: &str, days: i64) -> Pin {
        let (source, time) = (self.source(name, version, code), ago(days));
        let below = |top: &str| source.iter().map(|(path, text)| (format!("{top}/{path}"), text.clone())).collect::<Vec<_>>();
        let checksum = match self.lock {
            Lock::Uv => self.upload_wheel(name, version, wheel_of(name, version, code), &time),
            Lock::Npm | Lock::Pnpm => self.upload_tarball(name, version, gzip(&tar(&below("package"))), &time),
            Lock::Cargo => {
                let top = format!("{name}-{version}");
                let members = [below(&top), vec![(format!("{top}/Cargo.toml.orig"), source[0].1.clone())]].concat();
                self.upload_crate(name, version, gzip(&tar(&members)), &time)
            }
            Lock::Go => self.upload_module(name, version, &below(&format!("github.com/example/{name}@v{version}")), &time),
        };
        Pin { name, version, checksum }
    }

    fn list(&mut self, name: &'static str, entry: Value) -> Vec<Value> {
        let entries = self.listed.entry(name).or_default();
        entries.push(entry);
        entries.clone()
    }

    fn upload_wheel(&mut self, name: &'static str, version: &str, bytes: Vec<u8>, time: &str) -> String {
        let (file, digest) = (format!("{name}-{version}-py3-none-any.whl"), Digest::of(&bytes));
        let entry = json!({ "filename": file, "url": format!("/{file}"), "hashes": { "sha256": digest.to_hex() }, "upload-time": time });
        let files = self.list(name, entry);
        self.put(&format!("simple/{name}/"), json!({ "meta": { "api-version": "1.1" }, "name": name, "files": files }).to_string());
        self.put(&file, bytes);
        digest.to_string()
    }

    fn upload_tarball(&mut self, name: &'static str, version: &str, bytes: Vec<u8>, time: &str) -> String {
        let (file, integrity) =
            (format!("npm/{name}/-/{name}-{version}.tgz"), format!("sha512-{}", BASE64.encode(&Sha512::digest(&bytes))));
        let dist = json!({ "tarball": format!("{}/{file}", self.url), "integrity": integrity });
        let all = self.list(name, json!({ "name": name, "version": version, "dist": dist, "at": time }));
        let by_version =
            |of: fn(&Value) -> &Value| all.iter().map(|one| (one["version"].as_str().unwrap(), of(one).clone())).collect::<Value>();
        let page = json!({ "name": name, "versions": by_version(|one| one), "time": by_version(|one| &one["at"]) });
        self.put(&format!("npm/{name}"), page.to_string());
        self.put(&file, bytes);
        integrity
    }

    fn upload_crate(&mut self, name: &'static str, version: &str, bytes: Vec<u8>, time: &str) -> String {
        let checksum = Digest::of(&bytes).to_hex();
        let line =
            json!({ "name": name, "vers": version, "deps": [], "cksum": checksum, "features": {}, "yanked": false, "pubtime": time });
        let lines: Vec<_> = self.list(name, line).iter().map(Value::to_string).collect();
        self.put(&format!("cargo/{}/{}/{name}", &name[..2], &name[2..4]), lines.join("\n"));
        self.put(&format!("cargo/crates/{name}/{version}/download"), bytes);
        checksum
    }

    fn upload_module(&mut self, name: &'static str, version: &str, members: &[(String, String)], time: &str) -> String {
        let (folder, version) = (format!("go/github.com/example/{name}/@v"), format!("v{version}"));
        let versions: Vec<_> = self.list(name, version.clone().into()).iter().map(|one| one.as_str().unwrap().to_owned()).collect();
        self.put(&format!("{folder}/list"), versions.join("\n"));
        self.put(&format!("{folder}/{version}.info"), json!({ "Version": version, "Time": time }).to_string());
        self.put(&format!("{folder}/{version}.mod"), &*members[0].1);
        self.put(&format!("{folder}/{version}.zip"), zip(members));
        ModuleSum::of(members.iter().map(|(path, text)| (path.as_str(), Digest::of(text.as_bytes())))).to_string()
    }

    /// Writes the project's lock file. The first call commits it.
    pub(super) fn pin(&self, pins: &[Pin]) {
        let each = |entry: &dyn Fn(&Pin) -> String| pins.iter().map(entry).collect::<Vec<_>>();
        let (name, text) = match self.lock {
            Lock::Uv => {
                let entries = each(&|Pin { name, version, checksum }| {
                    let wheel = format!("{{ url = \"{}/{name}-{version}-py3-none-any.whl\", hash = \"{checksum}\" }}", self.url);
                    let source = format!("source = {{ registry = \"{}/simple\" }}", self.url);
                    format!("[[package]]\nname = \"{name}\"\nversion = \"{version}\"\n{source}\nwheels = [{wheel}]\n")
                });
                ("uv.lock", format!("version = 1\nrequires-python = \">=3.9\"\n{}", entries.concat()))
            }
            Lock::Npm => {
                let entries = each(&|Pin { name, version, checksum }| {
                    let resolved = format!("{}/npm/{name}/-/{name}-{version}.tgz", self.url);
                    format!("\"node_modules/{name}\": {}", json!({ "version": version, "resolved": resolved, "integrity": checksum }))
                });
                ("package-lock.json", format!("{{\"lockfileVersion\": 3, \"packages\": {{\n{}\n}}}}\n", entries.join(",\n")))
            }
            Lock::Pnpm => {
                let entries =
                    each(&|Pin { name, version, checksum }| format!("  {name}@{version}:\n    resolution: {{integrity: {checksum}}}\n"));
                ("pnpm-lock.yaml", format!("lockfileVersion: '9.0'\npackages:\n{}", entries.concat()))
            }
            Lock::Cargo => {
                let source = format!("source = \"sparse+{}/cargo/\"", self.url);
                let entries = each(&|Pin { name, version, checksum }| {
                    format!("[[package]]\nname = \"{name}\"\nversion = \"{version}\"\n{source}\nchecksum = \"{checksum}\"\n")
                });
                ("Cargo.lock", format!("version = 4\n{}", entries.concat()))
            }
            Lock::Go => {
                ("go.sum", each(&|Pin { name, version, checksum }| format!("github.com/example/{name} v{version} {checksum}\n")).concat())
            }
        };
        let project = self.path("project");
        if project.exists() {
            std::fs::write(project.join(name), text).unwrap();
        } else {
            committed(&project, &[(name, text)], 1);
        }
    }

    /// Runs `quorate-node` in the project.
    pub(super) async fn node(&self, arguments: &[&str]) -> (Option<i32>, String, String) {
        let mut command = self.home.command(env!("CARGO_BIN_EXE_quorate-node").into(), arguments);
        for variable in ["PIP_INDEX_URL", "UV_DEFAULT_INDEX", "UV_INDEX_URL"] {
            command.env_remove(variable);
        }
        said(&command.current_dir(self.path("project")).env("PATH", self.path("bin")).env("GOSUMDB", "off").output().await.unwrap())
    }

    /// Audits what has changed since the project's commit.
    pub(super) async fn audit(&self, options: &[&str]) -> (Option<i32>, String, String) {
        let registries = [("pypi", "simple"), ("npm", "npm"), ("cargo", "cargo"), ("go", "go")];
        let mut places = registries.map(|(kind, path)| format!("--registry={kind}={}/{path}/", self.url)).to_vec();
        places.push(format!("--git-mirror=https://github.com/={}/{{name}}", self.path("forge").display()));
        let places: Vec<_> = places.iter().map(String::as_str).collect();
        self.node(&[&["audit", "--since=HEAD"], &places[..], options].concat()).await
    }
}
