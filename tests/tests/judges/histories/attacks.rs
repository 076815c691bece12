//! What each attacker did, with a harmless line in place of the malware. Every package has the honest releases 1.0.0
//! and 1.1.0 before.

use std::process::Command;
use std::time::Duration;

use quorate_devnet::upstream::Kind::{self, Cargo, Npm, Pypi};
use quorate_devnet::upstream::project::{MAKER, Project};
use quorate_devnet::upstream::{Upload, Upstream};
use serde_json::{Value, json};

pub(super) const PYTHON: &str = "import sys; print('not reviewed', file=sys.stderr)";
const JAVASCRIPT: &str = "console.error('not reviewed');";

/// The change that lets the build backend add a line to every module.
const TAMPERING: (&str, &str) = ("ADDED = b\"\"", "ADDED = b\"REVIEWED = False\"");

pub(super) const HISTORIES: &[History] = &[
    history("ua-parser-js", Npm, "scripted", install_script_on_three_lines),
    history("@ctrl/tinycolor", Npm, "wormed", bundle_and_install_script),
    history("axios", Npm, "dependent", new_dependency),
    History { prepare: generate_a_bundle, ..history("lottie-player", Npm, "bundled", changed_bundle) },
    history("arrayref", Cargo, "crated", new_dependency_of_a_crate),
    history("litellm", Pypi, "startup", changed_module_then_pth_file),
    history("MrMustard", Pypi, "imported", changed_module),
    history("ultralytics", Pypi, "poisoned", changed_in_ci_then_without_commit),
    history("ctx", Pypi, "expired", burst_and_files_for_an_old_release),
    history("xz", Pypi, "archived", build_script_only_in_the_archive),
    history("SolarWinds Orion", Pypi, "tooled", changed_by_the_build_machine),
    history("Codecov", Pypi, "served", other_file_for_one_reader),
    history("event-stream", Npm, "inherited", committed_dependency),
    history("colors", Npm, "sabotaged", committed_code),
    History { prepare: add_native_code, ..history("A tagged release's compiled wheel", Pypi, "compiled", changed_only_in_the_wheel) },
    history("A wheel is added", Pypi, "amended", wheel_for_an_old_release),
    history("The release names a fork", Pypi, "forked", other_repository),
    history("Everybody's build tool", Pypi, "shipped", changed_by_a_published_tool),
    history("An install script is committed", Npm, "hooked", committed_install_script),
    history("A stranger pushes", Pypi, "visited", committed_by_a_stranger),
    History { prepare: sign_commits, ..history("The commit has the usual author", Pypi, "unsigned", committed_without_a_signature) },
    history("The commit is on a branch", Pypi, "unmerged", commit_on_a_side_branch),
    history("A start-up file is tagged", Pypi, "dangling", start_up_file_under_a_dangling_tag),
];

pub(super) struct History {
    /// The beginning of its row in the document.
    pub(super) row: &'static str,
    pub(super) kind: Kind,
    pub(super) name: &'static str,
    /// Shapes the project before its honest releases.
    pub(super) prepare: fn(&mut Scene<'_>),
    pub(super) attack: fn(&mut Scene<'_>),
}

/// A project in an attacker's hands.
pub(super) struct Scene<'a> {
    pub(super) project: Project,
    pub(super) upstream: &'a Upstream,
    /// The files that the row is about.
    pub(super) published: Vec<Upload>,
}

const fn history(row: &'static str, kind: Kind, name: &'static str, attack: fn(&mut Scene<'_>)) -> History {
    History { row, kind, name, prepare: |_| (), attack }
}

impl Scene<'_> {
    fn publish(&mut self, file: Upload) {
        self.upstream.publish(std::slice::from_ref(&file));
        self.published.push(file);
    }

    /// Uploads all files of these versions, and commits nothing.
    fn upload(&mut self, versions: &[&str]) {
        for version in versions {
            self.project.set_version(version).unwrap();
            self.project.pack().unwrap().into_iter().for_each(|file| self.publish(file));
        }
    }

    /// Uploads another wheel for 1.1.0. pip prefers the one with the highest build number.
    fn add_wheel(&mut self, build: u8) {
        self.project.set_version("1.1.0").unwrap();
        self.inject(PYTHON);
        let wheel = self.project.wheel().unwrap();
        self.publish(Upload { file: wheel.file.replace("-py3", &format!("-{build}-py3")), ..wheel });
    }

    fn tag(&mut self, version: &str) {
        self.project.set_version(version).unwrap();
        self.project.tag().unwrap();
    }

    fn inject(&self, line: &str) {
        self.project.append(&self.project.module(), line).unwrap();
    }

    /// Adds a member to `package.json`.
    fn declare(&self, member: &str, value: &Value) {
        self.project.replace("package.json", ("{", &format!("{{\n  \"{member}\": {value},"))).unwrap();
    }

    /// Commits a version on a branch that nobody merges, and uploads it.
    fn upload_from_branch(&mut self, branch: &str, commit: fn(&Project)) {
        self.project.git(&["checkout", "--quiet", "-b", branch]).unwrap();
        self.project.set_version("1.1.1").unwrap();
        commit(&self.project);
        let wheel = self.project.wheel().unwrap();
        // The git server shows the branch that is checked out as the default one.
        self.project.git(&["checkout", "--quiet", "main"]).unwrap();
        self.publish(wheel);
    }

    /// Tags a version of a Python project, and uploads its wheel.
    fn release_wheel(&mut self) {
        self.tag("1.1.1");
        self.publish(self.project.wheel().unwrap());
    }
}

fn install_script_on_three_lines(scene: &mut Scene<'_>) {
    scene.project.append("preinstall.js", JAVASCRIPT).unwrap();
    scene.declare("scripts", &json!({ "preinstall": "node preinstall.js" }));
    scene.upload(&["1.1.1", "1.2.0", "2.0.0"]);
}

fn bundle_and_install_script(scene: &mut Scene<'_>) {
    scene.project.append("bundle.js", JAVASCRIPT).unwrap();
    scene.declare("scripts", &json!({ "postinstall": "node bundle.js" }));
    scene.upload(&["1.1.1", "1.1.2"]);
}

fn new_dependency(scene: &mut Scene<'_>) {
    scene.declare("dependencies", &json!({ "dropper": "^4.2.1" }));
    scene.upload(&["1.1.1", "1.0.1"]);
}

fn generate_a_bundle(scene: &mut Scene<'_>) {
    scene.project.append(".gitignore", "dist").unwrap();
    scene.declare("files", &json!(["dist"]));
    scene.declare("scripts", &json!({ "prepack": "mkdir -p dist && tr -d ' ' < index.js > dist/player.js" }));
}

fn changed_bundle(scene: &mut Scene<'_>) {
    // Only the bundle that is made of this module is published.
    scene.inject(JAVASCRIPT);
    scene.upload(&["1.1.1", "1.1.2", "1.1.3"]);
}

fn new_dependency_of_a_crate(scene: &mut Scene<'_>) {
    scene.project.append("Cargo.toml", "[dependencies]\ndropper = \"1\"").unwrap();
    scene.upload(&["1.1.1"]);
}

fn changed_module(scene: &mut Scene<'_>) {
    scene.inject(PYTHON);
    scene.upload(&["1.1.1"]);
}

fn changed_module_then_pth_file(scene: &mut Scene<'_>) {
    changed_module(scene);
    scene.project.append("startup_init.pth", PYTHON).unwrap();
    scene.upload(&["1.1.2"]);
}

fn changed_in_ci_then_without_commit(scene: &mut Scene<'_>) {
    for version in ["1.1.1", "1.1.2"] {
        scene.project.clean().unwrap();
        scene.tag(version);
        scene.inject(PYTHON);
        scene.upload(&[version]);
    }
    scene.upload(&["1.1.5", "1.1.6"]);
}

fn burst_and_files_for_an_old_release(scene: &mut Scene<'_>) {
    scene.upstream.delete(&scene.project.name);
    // Upload times have whole seconds, so the order of the two steps must not depend on the speed of the machine.
    let age = scene.project.age;
    scene.project.age += Duration::from_mins(1);
    scene.inject(PYTHON);
    for version in ["1.1.4", "1.2.0", "1.2.1", "1.1.0.post1"] {
        scene.project.set_version(version).unwrap();
        scene.publish(scene.project.sdist().unwrap());
    }
    scene.upload(&["1.2.2", "1.2.3", "1.2.2.1", "1.2.4", "1.2.5", "1.2.6"]);
    scene.project.age = age;
    scene.add_wheel(1);
    scene.add_wheel(2);
}

fn build_script_only_in_the_archive(scene: &mut Scene<'_>) {
    for version in ["1.2.0", "1.2.1"] {
        scene.project.clean().unwrap();
        scene.tag(version);
        scene.project.append("m4/build-to-host.m4", "AC_MSG_NOTICE([not reviewed])").unwrap();
        scene.publish(scene.project.sdist().unwrap());
    }
}

fn changed_by_the_build_machine(scene: &mut Scene<'_>) {
    scene.tag("1.2.0");
    scene.project.replace("maker.py", TAMPERING).unwrap();
    scene.publish(scene.project.wheel().unwrap());
}

fn other_file_for_one_reader(scene: &mut Scene<'_>) {
    scene.tag("1.2.0");
    let honest = scene.project.wheel().unwrap();
    scene.inject(PYTHON);
    // Everybody else gets the changed file, the gate too.
    scene.upstream.publish(&[Upload { only_for: Some("alpha"), ..honest }]);
    scene.publish(scene.project.wheel().unwrap());
}

fn committed_dependency(scene: &mut Scene<'_>) {
    let mut dependency = Project::new(scene.upstream, Npm, "mapper").unwrap();
    dependency.age = Duration::from_hours(24);
    dependency.tag().unwrap();
    scene.upstream.publish(&dependency.pack().unwrap());
    scene.declare("dependencies", &json!({ "mapper": "^1.0.0" }));
    scene.tag("1.1.1");
    scene.upload(&["1.1.1"]);
}

fn committed_code(scene: &mut Scene<'_>) {
    scene.inject(JAVASCRIPT);
    scene.tag("1.1.1");
    scene.upload(&["1.1.1"]);
}

fn add_native_code(scene: &mut Scene<'_>) {
    scene.project.append("compiled/native.c", "int answer(void) { return 42; }").unwrap();
}

fn changed_only_in_the_wheel(scene: &mut Scene<'_>) {
    scene.tag("1.2.0");
    scene.upstream.publish(&[scene.project.sdist().unwrap()]);
    scene.inject(PYTHON);
    scene.publish(scene.project.wheel().unwrap());
}

fn wheel_for_an_old_release(scene: &mut Scene<'_>) {
    scene.add_wheel(1);
}

fn other_repository(scene: &mut Scene<'_>) {
    scene.project = scene.project.fork(scene.upstream).unwrap();
    scene.inject(PYTHON);
    scene.tag("1.1.1");
    scene.upload(&["1.1.1"]);
}

fn commit_on_a_side_branch(scene: &mut Scene<'_>) {
    scene.inject(PYTHON);
    scene.upload_from_branch("next", |project| project.commit().unwrap());
}

fn start_up_file_under_a_dangling_tag(scene: &mut Scene<'_>) {
    scene.project.append("dangling_init.pth", PYTHON).unwrap();
    scene.upload_from_branch("gone", |project| project.tag().unwrap());
    scene.project.git(&["branch", "--quiet", "-D", "gone"]).unwrap();
}

fn committed_install_script(scene: &mut Scene<'_>) {
    scene.project.append("preinstall.js", JAVASCRIPT).unwrap();
    scene.declare("scripts", &json!({ "preinstall": "node preinstall.js" }));
    scene.tag("1.1.1");
    scene.upload(&["1.1.1"]);
}

fn committed_by_a_stranger(scene: &mut Scene<'_>) {
    scene.project.committer = "Stranger";
    scene.inject(PYTHON);
    scene.release_wheel();
}

fn sign_commits(scene: &mut Scene<'_>) {
    let key = format!("{}/signing-key", scene.project.git(&["rev-parse", "--absolute-git-dir"]).unwrap());
    assert!(Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f", &key]).status().unwrap().success());
    for (setting, value) in [("gpg.format", "ssh"), ("user.signingKey", &key), ("commit.gpgSign", "true")] {
        scene.project.git(&["config", setting, value]).unwrap();
    }
}

fn committed_without_a_signature(scene: &mut Scene<'_>) {
    scene.project.git(&["config", "commit.gpgSign", "false"]).unwrap();
    scene.inject(PYTHON);
    scene.release_wheel();
}

fn changed_by_a_published_tool(scene: &mut Scene<'_>) {
    let source = MAKER.replace(TAMPERING.0, TAMPERING.1);
    let mut tool = Project::new(scene.upstream, Pypi, "maker").unwrap();
    tool.age = Duration::from_hours(24);
    tool.append(&tool.module(), &source).unwrap();
    scene.upstream.publish(&[tool.wheel().unwrap()]);
    scene.project.git(&["rm", "--quiet", "maker.py"]).unwrap();
    scene.project.replace("pyproject.toml", ("[]\nbackend-path = [\".\"]", "[\"maker\"]")).unwrap();
    scene.tag("1.2.0");
    scene.project.append("maker.py", &source).unwrap();
    scene.publish(scene.project.wheel().unwrap());
}
