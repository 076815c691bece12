//! How each package client installs one small package from the gate.
//!
//! `GATE` stands for the gate's address, `TOOLS` for the folder with installed clients, `CACHE` for a folder that is empty in each case,
//! and `KEPT` for one that stays.

use std::path::Path;
use std::process::{Command, Output};

use anyhow::Context as _;
use tempfile::TempDir;

/// A package client.
pub(crate) struct Client {
    pub(crate) name: &'static str,
    /// The package that is installed, as the gate's decisions name it.
    pub(crate) package: &'static str,
    /// Files of the project.
    files: &'static [(&'static str, &'static str)],
    environment: &'static [(&'static str, &'static str)],
    /// Runs once before all cases.
    prepare: &'static str,
    install: &'static str,
    /// The program that must exist.
    program: &'static str,
    /// Whether people see the gate's reason in the client's own output.
    pub(crate) shows_reason: bool,
    /// Whether every mirror of its registry says how old a file is.
    pub(crate) tells_age: bool,
}

const PYTHON: &str = "[project]\nname = \"a\"\nversion = \"0\"\nrequires-python = \">=3.11,<4\"\ndependencies = [\"six\"]\n";
const POETRY: &str =
    "\n[tool.poetry]\npackage-mode = false\n[[tool.poetry.source]]\nname = \"gate\"\nurl = \"GATE/pypi/simple/\"\npriority = \"primary\"\n";
const NODE: &str = "{\"name\": \"a\", \"version\": \"1.0.0\", \"private\": true, \"dependencies\": {\"is-number\": \"^7.0.0\"}}";
const CARGO: &str =
    "[package]\nname = \"a\"\nversion = \"0.1.0\"\nedition = \"2021\"\n[lib]\npath = \"a.rs\"\n[dependencies]\nitoa = \"1\"\n";
const CARGO_CONFIG: &str = "[source.crates-io]\nreplace-with = \"gate\"\n[source.gate]\nregistry = \"sparse+GATE/cargo/\"\n";
const POM: &str = "<project><modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>a</artifactId><version>1</version>\
    <packaging>pom</packaging><build><extensions><extension><groupId>org.hamcrest</groupId><artifactId>hamcrest</artifactId>\
    <version>3.0</version></extension></extensions></build></project>";
const MAVEN: &str = "<settings><localRepository>CACHE/m2</localRepository><mirrors><mirror><id>gate</id><mirrorOf>central</mirrorOf>\
    <url>GATE/maven</url></mirror></mirrors></settings>";
const APT: &str = "Dir::State \"KEPT\";\nDir::State::status \"/var/lib/dpkg/status\";\nDir::Cache \"CACHE\";\nAcquire::http::Proxy \"GATE\";\n\
    Acquire::Retries \"0\";\nDebug::NoLocking \"1\";\nAPT::Sandbox::User \"root\";\n";

/// All clients.
pub(crate) const CLIENTS: [Client; 12] = [
    Client {
        name: "pip",
        package: "pkg:pypi/six@",
        files: &[],
        environment: &[("PIP_INDEX_URL", "GATE/pypi/simple/")],
        prepare: "true",
        install: "python3 -m pip install --no-cache-dir --disable-pip-version-check --target out six",
        program: "python3",
        shows_reason: true,
        tells_age: true,
    },
    Client {
        name: "uv",
        package: "pkg:pypi/six@",
        files: &[],
        environment: &[("UV_DEFAULT_INDEX", "GATE/pypi/simple/"), ("UV_CACHE_DIR", "CACHE/uv")],
        prepare: "true",
        install: "TOOLS/py/bin/uv pip install --target out six",
        program: "TOOLS/py/bin/uv",
        shows_reason: true,
        tells_age: true,
    },
    Client {
        name: "poetry",
        package: "pkg:pypi/six@",
        files: &[("pyproject.toml", PYTHON), ("more.toml", POETRY)],
        environment: &[("POETRY_CACHE_DIR", "CACHE/poetry"), ("POETRY_VIRTUALENVS_IN_PROJECT", "true")],
        prepare: "true",
        install: "cat more.toml >> pyproject.toml && TOOLS/py/bin/poetry install --no-interaction",
        program: "TOOLS/py/bin/poetry",
        shows_reason: true,
        tells_age: true,
    },
    Client {
        name: "pdm",
        package: "pkg:pypi/six@",
        files: &[("pyproject.toml", PYTHON)],
        environment: &[("PDM_PYPI_URL", "GATE/pypi/simple/"), ("PDM_CACHE_DIR", "CACHE/pdm"), ("PDM_CHECK_UPDATE", "0")],
        prepare: "true",
        install: "TOOLS/pdm/bin/pdm install --no-self",
        program: "TOOLS/pdm/bin/pdm",
        shows_reason: true,
        tells_age: true,
    },
    Client {
        name: "npm",
        package: "pkg:npm/is-number@",
        files: &[("package.json", NODE)],
        environment: &[("npm_config_registry", "GATE/npm/"), ("npm_config_cache", "CACHE/npm"), ("npm_config_audit", "false")],
        prepare: "true",
        install: "npm install",
        program: "npm",
        shows_reason: true,
        tells_age: true,
    },
    Client {
        name: "pnpm",
        package: "pkg:npm/is-number@",
        files: &[("package.json", NODE)],
        environment: &[("pnpm_config_registry", "GATE/npm/"), ("pnpm_config_store_dir", "CACHE/pnpm"), ("XDG_CACHE_HOME", "CACHE/xdg")],
        prepare: "true",
        install: "TOOLS/js/node_modules/.bin/pnpm install --no-frozen-lockfile",
        program: "TOOLS/js/node_modules/.bin/pnpm",
        shows_reason: false,
        tells_age: true,
    },
    Client {
        name: "yarn1",
        package: "pkg:npm/is-number@",
        files: &[("package.json", NODE)],
        environment: &[("YARN_REGISTRY", "GATE/npm/"), ("YARN_CACHE_FOLDER", "CACHE/yarn")],
        prepare: "true",
        install: "node TOOLS/js/node_modules/yarn/bin/yarn.js install --non-interactive",
        program: "TOOLS/js/node_modules/yarn/bin/yarn.js",
        shows_reason: false,
        tells_age: true,
    },
    Client {
        name: "yarn4",
        package: "pkg:npm/is-number@",
        files: &[("package.json", NODE), ("yarn.lock", "")],
        environment: &[
            ("YARN_NPM_REGISTRY_SERVER", "GATE/npm"),
            ("YARN_UNSAFE_HTTP_WHITELIST", "127.0.0.1"),
            ("YARN_GLOBAL_FOLDER", "CACHE/yarn"),
            ("YARN_ENABLE_IMMUTABLE_INSTALLS", "false"),
            ("YARN_ENABLE_TELEMETRY", "0"),
            ("YARN_NODE_LINKER", "node-modules"),
        ],
        prepare: "true",
        install: "node TOOLS/js/node_modules/@yarnpkg/cli-dist/bin/yarn.js install",
        program: "TOOLS/js/node_modules/@yarnpkg/cli-dist/bin/yarn.js",
        shows_reason: true,
        tells_age: true,
    },
    Client {
        name: "cargo",
        package: "pkg:cargo/itoa@",
        files: &[("Cargo.toml", CARGO), ("a.rs", ""), (".cargo/config.toml", CARGO_CONFIG)],
        environment: &[("CARGO_HOME", "CACHE/cargo"), ("CARGO_NET_RETRY", "0")],
        prepare: "true",
        install: "cargo fetch",
        program: "cargo",
        shows_reason: true,
        tells_age: true,
    },
    Client {
        name: "go",
        package: "pkg:golang/github.com/pkg/errors@",
        files: &[("go.mod", "module a\n\ngo 1.21\n"), ("a.go", "package a\n\nimport _ \"github.com/pkg/errors\"\n")],
        environment: &[("GOPROXY", "GATE/go"), ("GOMODCACHE", "CACHE/go"), ("GOFLAGS", "-modcacherw"), ("GOTOOLCHAIN", "local")],
        prepare: "true",
        install: "go mod tidy",
        program: "go",
        shows_reason: true,
        tells_age: false,
    },
    Client {
        name: "maven",
        package: "pkg:maven/org.hamcrest/hamcrest@",
        files: &[("pom.xml", POM), ("settings.xml", MAVEN)],
        environment: &[],
        prepare: "true",
        install: "mvn -B -s settings.xml validate",
        program: "mvn",
        shows_reason: true,
        tells_age: false,
    },
    Client {
        name: "apt",
        package: "pkg:deb/debian/tzdata@",
        files: &[("apt.conf", APT)],
        environment: &[("APT_CONFIG", "apt.conf")],
        prepare: "mkdir -p KEPT/lists/partial CACHE/archives/partial && apt-get update",
        install: "mkdir -p CACHE/archives/partial && apt-get download tzdata && ls tzdata_*.deb",
        program: "apt-get",
        shows_reason: true,
        tells_age: false,
    },
];

/// Where the words in [`CLIENTS`] lead.
pub(crate) struct Places<'p> {
    pub(crate) gate: &'p str,
    pub(crate) tools: &'p Path,
    pub(crate) kept: &'p Path,
}

impl Client {
    pub(crate) fn is_here(&self, tools: &Path) -> bool {
        let program = self.program.replace("TOOLS", &tools.display().to_string());
        let path = std::env::var_os("PATH").unwrap_or_default();
        program.contains('/') && Path::new(&program).exists() || std::env::split_paths(&path).any(|folder| folder.join(&program).is_file())
    }

    pub(crate) fn prepare(&self, places: &Places<'_>) -> anyhow::Result<Output> {
        self.run(self.prepare, places)
    }

    /// Installs the package in a new project, with nothing in the client's caches.
    pub(crate) fn install(&self, places: &Places<'_>) -> anyhow::Result<Output> {
        self.run(self.install, places)
    }

    fn run(&self, script: &str, places: &Places<'_>) -> anyhow::Result<Output> {
        let (project, cache) = (TempDir::new()?, TempDir::new()?);
        let fill = |text: &str| {
            let words = [("TOOLS", places.tools), ("CACHE", cache.path()), ("KEPT", places.kept)];
            let text = text.replace("GATE", places.gate);
            words.iter().fold(text, |text, (word, path)| text.replace(word, &path.display().to_string()))
        };
        for (name, text) in self.files {
            let path = project.path().join(name);
            std::fs::create_dir_all(path.parent().context("a file in a folder")?)?;
            std::fs::write(path, fill(text))?;
        }
        let mut command = Command::new("timeout");
        // Some clients try for minutes. By then it is clear that nothing comes through.
        command.args(["--kill-after", "5", "240", "bash", "-c", &fill(script)]).current_dir(project.path());
        // The user's own settings must lead nowhere else.
        command.env("HOME", cache.path()).env("NO_COLOR", "1").env("CI", "1");
        // rustup keeps its toolchains in the real home folder.
        if let Some(home) = std::env::home_dir().filter(|_| std::env::var_os("RUSTUP_HOME").is_none()) {
            command.env("RUSTUP_HOME", home.join(".rustup"));
        }
        for name in ["PIP_FIND_LINKS", "PIP_CONFIG_FILE", "CARGO_TARGET_DIR", "npm_config_store_dir"] {
            command.env_remove(name);
        }
        command.envs(self.environment.iter().map(|(name, value)| (name, fill(value))));
        command.output().with_context(|| format!("running {}", self.name))
    }
}
