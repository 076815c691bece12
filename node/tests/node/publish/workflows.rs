//! Runs the publishing workflows against real registry servers. Only GitHub's own actions have stand-ins.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_tests::ci::{Job, Runner, Used, Values};

use super::project::{Kind, OWNER, Project, STRANGER, write};
use crate::pipeline::release::git;
use crate::watch::cache::{installed, run};
use crate::watch::cargo::Cargo;
use crate::watch::npm::Npm;
use crate::watch::pypi::Pypi;

const NODE: &str = env!("CARGO_BIN_EXE_quorate-node");
/// Each job needs the one before it.
const JOBS: [&str; 3] = ["build", "check", "publish"];
const CLEAN: Push<'_> = Push { repository: "example+demo", version: "1.0.0", left_over: None };

/// A project with one of the workflows, and its registry.
struct Service {
    project: Project,
    /// The address from which nodes read.
    registry: String,
    /// The package's page below that address.
    page: &'static str,
    /// The folders of the programs that jobs find first.
    programs: Vec<(&'static str, PathBuf)>,
    /// The variables of all jobs.
    variables: Vec<(&'static str, String)>,
    /// The variables that let the last job upload.
    credentials: Vec<(&'static str, String)>,
}

/// The push that starts a workflow.
#[derive(Clone, Copy)]
struct Push<'a> {
    /// The repository that the jobs check out.
    repository: &'a str,
    version: &'a str,
    /// A file that appears in the build's checkout.
    left_over: Option<&'a str>,
}

fn file_of(kind: Kind) -> String {
    format!("deploy/github/publish-{}.yml", kind.name())
}

fn copy_files(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
    }
}

impl Service {
    /// Runs the jobs until one fails. Returns the last one with its name.
    fn workflow(&self, push: Push<'_>) -> (&'static str, Job) {
        let artifact = tempfile::tempdir().unwrap();
        let mut jobs = JOBS.into_iter().map(|name| (name, self.job(name, push, artifact.path())));
        jobs.find(|(name, job)| job.code != 0 || *name == "publish").unwrap()
    }

    fn job(&self, name: &str, push: Push<'_>, artifact: &Path) -> Job {
        let (workspace, tag) = (tempfile::tempdir().unwrap(), format!("v{}", push.version));
        let stand_in = |used: &Used| {
            match used.action.as_str() {
                "actions/checkout" => {
                    let address = format!("file://{}", self.project.path(push.repository).display());
                    git(workspace.path(), &["clone", "--quiet", "--depth=1", "--branch", &tag, &address, "."]);
                    if let Some(file) = push.left_over.filter(|_| name == "build") {
                        write(&workspace.path().join(file), "exit(1)\n");
                    }
                }
                "actions/upload-artifact" => copy_files(Path::new(&used.with["path"]), artifact),
                "actions/download-artifact" => copy_files(artifact, Path::new(&used.with["path"])),
                "actions/setup-python" | "actions/setup-node" | "rust-lang/crates-io-auth-action" => {}
                other => panic!("{other} has no stand-in"),
            }
            Values::new()
        };
        let quorate = quorate_tests::programs::program(Path::new(NODE).parent().unwrap(), "quorate");
        let ours = quorate.parent().unwrap();
        let first = self.programs.iter().find(|(job, _)| *job == name).map_or(ours, |(_, folder)| folder);
        let mut runner = Runner::new(workspace.path(), ours)
            .variable("PATH", &format!("{}:{}", first.display(), std::env::var("PATH").unwrap()))
            .variable("QUORATE_CACHE_DIR", &self.project.path("cache").to_string_lossy())
            .context("github.ref_name", &tag)
            .context("vars.QUORATE_CHECK_OPTIONS", &self.project.options(&self.registry).join(" "));
        for (variable, value) in self.variables.iter().chain(self.credentials.iter().filter(|_| name == "publish")) {
            runner = runner.variable(variable, value);
        }
        runner.stand_in(stand_in).workflow(&file_of(self.project.kind), name)
    }

    /// The exit code and the words of a node. It shares the cache of the checks, so it would see whatever they left there.
    fn rebuild(&self, version: &str) -> (Option<i32>, String) {
        let mut command = Command::new(NODE);
        command.args(["rebuild", &self.project.kind.package(version)]).args(self.project.options(&self.registry));
        let output = command.env("QUORATE_CACHE_DIR", self.project.path("cache")).output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }

    fn assert_published(&self) {
        self.project.tag(CLEAN.version, OWNER);
        self.project.push(OWNER, &["main", "--tags"]);
        let (name, job) = self.workflow(CLEAN);
        assert_eq!((name, job.code), ("publish", 0), "{}", job.log);
        let (code, said) = self.rebuild(CLEAN.version);
        assert_eq!(code, Some(0), "{said}");
    }

    fn assert_stopped(&self, push: Push<'_>, remedy: &str) {
        let (name, job) = self.workflow(push);
        assert!(name == "check" && job.log.contains(remedy), "{name}, {remedy}: {}", job.log);
        let page = run(Command::new("curl").args(["--fail", "--noproxy", "*", &format!("{}{}", self.registry, self.page)])).unwrap();
        assert!(page.contains("1.0.0") && !page.contains(push.version), "{page}");
    }

    /// Publishes a clean 1.0.0, and then tries three faulty releases.
    fn publishes_only_what_nodes_verify(&self) {
        let project = &self.project;
        self.assert_published();

        let push = Push { version: "1.1.0", ..CLEAN };
        project.tag("1.1.0", OWNER);
        project.push(OWNER, &["main"]);
        self.assert_stopped(Push { repository: "clone", ..push }, "git push https://github.com/example/demo v1.1.0");
        project.push(OWNER, &["v1.1.0"]);
        let (extra, top) = (project.kind.extra(), if project.kind == Kind::Npm { "package/" } else { "" });
        self.assert_stopped(Push { left_over: Some(extra), ..push }, &format!("remove or commit {top}{extra}"));

        project.tag("1.2.0", STRANGER);
        project.push(STRANGER, &["main", "v1.2.0"]);
        let of_fork = Push { repository: "stranger+demo", version: "1.2.0", ..push };
        self.assert_stopped(of_fork, "name the established repository https://github.com/example/demo");
    }
}

#[test]
fn each_job_needs_the_one_before_and_only_the_last_can_get_a_token() {
    for kind in [Kind::Pypi, Kind::Npm, Kind::Cargo] {
        let text = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(file_of(kind))).unwrap();
        let (before, _) = text.split_once("\n  publish:\n    needs: check\n").unwrap();
        assert!(before.contains("\n  check:\n    needs: build\n") && before.contains("\npermissions:\n  contents: read\n\n"), "{kind:?}");
        for word in ["id-token", "secrets.", "environment:"] {
            assert!(!before.contains(word), "{kind:?}: {word}");
        }
        assert!(!text.contains("continue-on-error") && !text.contains(" if: "), "{kind:?}");
    }
}

#[test]
#[ignore = "foreign: devpi"]
fn the_workflow_for_python_publishes_only_what_nodes_verify() {
    let Some(devpi) = Pypi::start() else { return };
    let build = installed("build-1", |folder| {
        run(Command::new("python3").args(["-m", "venv"]).arg(folder))?;
        run(Command::new(folder.join("bin/pip")).args(["install", "--quiet", "build<2"])).map(drop)
    });
    let Some(build) = build else { return };
    let registry = devpi.server.url("root/dev/+simple/");
    let service = Service {
        project: Project::new(Kind::Pypi, ""),
        page: "demo/",
        programs: vec![("build", build.join("bin")), ("publish", devpi.tools.clone())],
        variables: vec![("PIP_INDEX_URL", registry.clone()), ("PIP_CONFIG_FILE", "/dev/null".to_owned())],
        credentials: vec![
            ("TWINE_REPOSITORY_URL", devpi.server.url("root/dev/")),
            ("TWINE_USERNAME", "root".to_owned()),
            ("TWINE_PASSWORD", "none".to_owned()),
        ],
        registry,
    };
    service.publishes_only_what_nodes_verify();
}

#[test]
#[ignore = "foreign: verdaccio"]
fn the_workflow_for_npm_publishes_only_what_nodes_verify() {
    let Some(verdaccio) = Npm::start() else { return };
    let (project, registry) = (Project::new(Kind::Npm, ""), verdaccio.server.url(""));
    let settings = project.path("npmrc");
    write(&settings, &format!("{}:_authToken=\"none\"\n", registry.trim_start_matches("http:")));
    let service = Service {
        project,
        page: "@team%2Fdemo",
        programs: Vec::new(),
        variables: vec![("npm_config_registry", registry.clone())],
        credentials: vec![("npm_config_userconfig", settings.display().to_string())],
        registry,
    };
    service.publishes_only_what_nodes_verify();

    // A backport does not become `latest`.
    service.project.git(&["switch", "--quiet", "--create", "0.x", "v1.0.0"]);
    service.project.tag("0.9.1", OWNER);
    service.project.push(OWNER, &["0.x", "v0.9.1"]);
    let (push, artifact) = (Push { version: "0.9.1", ..CLEAN }, tempfile::tempdir().unwrap());
    for name in ["build", "publish"] {
        let job = service.job(name, push, artifact.path());
        assert_eq!(job.code, 0, "{}", job.log);
    }
    let page = run(Command::new("curl").args(["--fail", "--noproxy", "*", &format!("{}{}", service.registry, service.page)])).unwrap();
    let page: serde_json::Value = serde_json::from_str(&page).unwrap();
    assert_eq!(page["dist-tags"], serde_json::json!({ "latest": "1.0.0", "backport": "0.9.1" }));
}

#[test]
#[ignore = "foreign: cargo-http-registry"]
fn the_workflow_for_crates_publishes_a_release_that_nodes_verify() {
    let Some(server) = Cargo::start() else { return };
    let rustup = std::env::var_os("RUSTUP_HOME").map_or_else(|| std::env::home_dir().unwrap().join(".rustup"), PathBuf::from);
    let mut variables = vec![
        ("RUSTUP_HOME", rustup.display().to_string()),
        ("RUSTUP_AUTO_INSTALL", "0".to_owned()),
        ("CARGO_REGISTRY_DEFAULT", "local".to_owned()),
        ("CARGO_REGISTRIES_LOCAL_INDEX", server.server.url("git")),
        ("CARGO_NET_GIT_FETCH_WITH_CLI", "true".to_owned()),
    ];
    variables.extend(std::env::var("RUSTUP_TOOLCHAIN").map(|name| ("RUSTUP_TOOLCHAIN", name)));
    let service = Service {
        project: Project::new(Kind::Cargo, ""),
        registry: server.server.url("crates/"),
        page: "de/mo/demo",
        programs: Vec::new(),
        variables,
        credentials: vec![("CARGO_REGISTRIES_LOCAL_TOKEN", "none".to_owned())],
    };
    // This server answers with an error for a crate that it does not know, so the first release is published by hand.
    service.project.tag("0.9.0", OWNER);
    service.project.push(OWNER, &["main", "v0.9.0"]);
    let mut cargo = Command::new("cargo");
    cargo.args(["publish", "--no-verify", "--target-dir"]).arg(service.project.path("target")).current_dir(service.project.source());
    cargo.env("CARGO_HOME", service.project.path("home"));
    run(cargo.envs(service.variables.iter().chain(&service.credentials).cloned())).unwrap();
    service.assert_published();
}
