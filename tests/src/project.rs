//! A project to scan: its lock file, the registries of four ecosystems on one loopback port, and the repositories of their packages.
//!
//! Everything here works on Linux, macOS and Windows, because the tests of `quorate scan` run on all three.
#![expect(clippy::unwrap_used, reason = "tests")]

mod server;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use data_encoding::BASE64;
use quorate_proto::{Digest, ModuleSum};
use ring::digest::{SHA512, digest};
use serde_json::{Value, json};

use crate::images::{gzip, tar, zip};
use crate::releases::{ago, committed, git, packed, wheel_files};
pub use server::{Reply, Server};

/// The user's settings that would change the result of a scan.
const SETTINGS: [&str; 14] = [
    "PIP_INDEX_URL",
    "QUORATE_CACHE_DIR",
    "QUORATE_CACHE_LIMIT",
    "QUORATE_CONFIG",
    "QUORATE_GIT_TOKENS",
    "QUORATE_POLICY",
    "QUORATE_SERVER",
    "QUORATE_TUF",
    "RUST_LOG",
    "UV_DEFAULT_INDEX",
    "UV_INDEX_URL",
    "XDG_CACHE_HOME",
    "XDG_CONFIG_HOME",
    "XDG_DATA_HOME",
];

/// The line that [`World::hijack`] adds to a release.
pub const INJECTED: &str = "never_reviewed();";

/// The exit code of a program, its standard output and its standard error.
pub type Said = (Option<i32>, String, String);

/// The format of the project's lock file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lock {
    /// `uv.lock`
    Uv,
    /// `package-lock.json`
    Npm,
    /// `pnpm-lock.yaml`
    Pnpm,
    /// `Cargo.lock`
    Cargo,
    /// `go.sum`
    Go,
}

impl Lock {
    /// Every format.
    pub const ALL: [Self; 5] = [Self::Uv, Self::Npm, Self::Pnpm, Self::Cargo, Self::Go];
}

/// A release as lock files pin it.
#[derive(Clone, Debug)]
pub struct Pin {
    /// The package.
    pub name: &'static str,
    /// Its version.
    pub version: &'static str,
    /// The hash, in the notation of the lock file.
    pub checksum: String,
}

/// A user's home directory. It contains the project in `project`, and the repository of each package below `forge`.
#[derive(Debug)]
pub struct World {
    home: tempfile::TempDir,
    lock: Lock,
    /// The registries.
    pub server: Server,
    /// The entries of each package's page.
    listed: BTreeMap<&'static str, Vec<Value>>,
}

impl World {
    /// Starts empty registries.
    pub fn new(lock: Lock) -> Self {
        let world = Self { home: tempfile::tempdir().unwrap(), lock, server: Server::start(), listed: BTreeMap::new() };
        world.put("cargo/config.json", json!({ "dl": format!("{}/cargo/crates", world.server.url) }).to_string());
        #[cfg(unix)]
        {
            let search_path = std::env::var_os("PATH").unwrap();
            let git = std::env::split_paths(&search_path).map(|directory| directory.join("git")).find(|path| path.exists()).unwrap();
            std::fs::create_dir(world.path("bin")).unwrap();
            std::os::unix::fs::symlink(git, world.path("bin/git")).unwrap();
        }
        world
    }

    /// A project that has committed version 1.0.0 of three packages, and whose working tree upgrades the first two to 1.2.0.
    pub fn upgraded(lock: Lock) -> (Self, Vec<Pin>) {
        let mut world = Self::new(lock);
        let mut pins = ["alpha", "bravo", "charlie"].map(|name| world.release(name, "1.0.0", 300)).to_vec();
        world.pin(&pins);
        for pin in &mut pins[..2] {
            world.release(pin.name, "1.1.0", 200);
            *pin = world.release(pin.name, "1.2.0", 100);
        }
        world.pin(&pins);
        (world, pins)
    }

    /// Publishes and pins `bravo` 1.2.1, which has a tag, and one line that the tag lacks.
    pub fn hijack(&mut self, pins: &mut [Pin]) {
        self.tag("bravo", "1.2.1", "fixed();\n", 2);
        pins[1] = self.upload("bravo", "1.2.1", &format!("fixed();\n{INJECTED}\n"), 2);
        self.pin(pins);
    }

    /// A path in the home directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// Writes a file in the home directory.
    pub fn write(&self, name: &str, text: &str) {
        std::fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        std::fs::write(self.path(name), text).unwrap();
    }

    fn put(&self, path: &str, bytes: impl Into<Vec<u8>>) {
        self.server.set(path, Reply::Bytes(bytes.into()));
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
    pub fn tag(&self, name: &str, version: &str, code: &str, days: i64) {
        let repository = self.path("forge").join(name);
        committed(&repository, &self.source(name, version, code), days + 1);
        git(&repository, &["tag", &format!("v{version}")]);
    }

    /// Tags and publishes a version.
    pub fn release(&mut self, name: &'static str, version: &'static str, days: i64) -> Pin {
        let code = format!("reviewed(\"{name} {version}\");\n");
        self.tag(name, version, &code, days);
        self.upload(name, version, &code, days)
    }

    /// Publishes a version with this code, `days` days ago.
    pub fn upload(&mut self, name: &'static str, version: &'static str, code: &str, days: i64) -> Pin {
        self.upload_with(name, version, code, &[], days)
    }

    /// Like [`Self::upload`], with further files as paths and texts. A text replaces the file of its path, or is appended to it in a wheel.
    pub fn upload_with(&mut self, name: &'static str, version: &'static str, code: &str, more: &[(String, String)], days: i64) -> Pin {
        let mut source = self.source(name, version, code).to_vec();
        for (path, text) in more {
            match source.iter_mut().find(|(own, _)| own == path) {
                Some((_, own)) => own.clone_from(text),
                None => source.push((path.clone(), text.clone())),
            }
        }
        let time = ago(days);
        let below = |top: &str| source.iter().map(|(path, text)| (format!("{top}/{path}"), text.clone())).collect::<Vec<_>>();
        let checksum = match self.lock {
            Lock::Uv => {
                let mut files: BTreeMap<_, _> = wheel_files(name, version, code).into_iter().collect();
                for (path, text) in more {
                    files.entry(path.clone()).or_default().push_str(text);
                }
                self.upload_wheel(name, version, packed(files.into_iter().collect()), &time)
            }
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

    /// Leaves a package's releases so far out of its next listing. Their files are still served.
    pub fn unlist(&mut self, name: &str) {
        self.listed.remove(name);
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
            (format!("npm/{name}/-/{name}-{version}.tgz"), format!("sha512-{}", BASE64.encode(digest(&SHA512, &bytes).as_ref())));
        let dist = json!({ "tarball": format!("{}/{file}", self.server.url), "integrity": integrity });
        let all = self.list(name, json!({ "name": name, "version": version, "dist": dist, "at": time }));
        let by_version =
            |of: fn(&Value) -> &Value| all.iter().map(|one| (one["version"].as_str().unwrap(), of(one).clone())).collect::<Value>();
        let tags = json!({ "latest": version });
        let page = json!({ "name": name, "dist-tags": tags, "versions": by_version(|one| one), "time": by_version(|one| &one["at"]) });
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
    pub fn pin(&self, pins: &[Pin]) {
        let each = |entry: &dyn Fn(&Pin) -> String| pins.iter().map(entry).collect::<Vec<_>>();
        let (name, text) = match self.lock {
            Lock::Uv => {
                let entries = each(&|Pin { name, version, checksum }| {
                    let wheel = format!("{{ url = \"{}/{name}-{version}-py3-none-any.whl\", hash = \"{checksum}\" }}", self.server.url);
                    let source = format!("source = {{ registry = \"{}/simple\" }}", self.server.url);
                    format!("[[package]]\nname = \"{name}\"\nversion = \"{version}\"\n{source}\nwheels = [{wheel}]\n")
                });
                ("uv.lock", format!("version = 1\nrequires-python = \">=3.9\"\n{}", entries.concat()))
            }
            Lock::Npm => {
                let entries = each(&|Pin { name, version, checksum }| {
                    let resolved = format!("{}/npm/{name}/-/{name}-{version}.tgz", self.server.url);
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
                let source = format!("source = \"sparse+{}/cargo/\"", self.server.url);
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

    /// The options that lead a scan to these registries and repositories.
    pub fn locations(&self) -> Vec<String> {
        let registries = [("pypi", "simple"), ("npm", "npm"), ("cargo", "cargo"), ("go", "go")];
        let mut options = registries.map(|(kind, path)| format!("--registry={kind}={}/{path}/", self.server.url)).to_vec();
        options.push(format!("--git-mirror=https://github.com/={}/{{name}}", self.path("forge").display()));
        options
    }

    /// Prepares to run a program in the project. On Unix, git is the only other program in its `PATH`.
    pub fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = Command::new(program.as_ref());
        command.current_dir(self.path("project")).env("HOME", self.home.path()).env("USERPROFILE", self.home.path());
        command.envs([("USER", "alice"), ("QUORATE_GIT_DIRECT", "never"), ("QUORATE_OSV", "off"), ("GOSUMDB", "off")]);
        for variable in SETTINGS {
            command.env_remove(variable);
        }
        if cfg!(unix) {
            command.env("PATH", self.path("bin"));
        }
        command
    }
}

/// Runs a command to its end.
pub fn run(command: &mut Command) -> Said {
    let output = command.output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

/// Returns the value for `--accept` of the first finding in a scan's report: in the command of a hold, or the ID of a failure.
pub fn first_finding(report: &str) -> &str {
    let line = report.lines().find(|line| line.contains("--accept '") || line.contains("Finding ID: "));
    line.and_then(|line| line.split('\'').nth(1)).unwrap_or_else(|| panic!("{report}"))
}
