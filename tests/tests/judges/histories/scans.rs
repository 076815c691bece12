//! The ways in which a developer scans a replayed attack. Each scan has an empty cache and no network, and returns its decisions.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_devnet::gate::READER;
use quorate_devnet::upstream::{Kind, Upload, Upstream};
use quorate_tests::releases::committed;
use serde_json::{Value, json};

use super::all;
use crate::programs::program;

/// Names the releases of `files` on the command line, with default settings.
pub(super) fn by_name(upstream: &Upstream, files: &[Upload]) -> String {
    let releases = releases(files);
    let arguments: Vec<_> = releases.iter().map(String::as_str).collect();
    scan(upstream, tempfile::tempdir().unwrap().path(), &arguments, releases.len())
}

/// Commits the hashes of `files` to a project that has run `quorate init`. Scans the whole project, and then only that commit.
pub(super) fn in_project(upstream: &Upstream, files: &[Upload]) -> [String; 2] {
    let project = tempfile::tempdir().unwrap();
    committed(project.path(), &[("bom.json", sbom(&[]))], 1);
    let output = program("quorate").current_dir(&project).args(["init", "--ci=none"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    committed(project.path(), &[("README.md", "")], 1);
    committed(project.path(), &[("bom.json", sbom(files))], 0);
    [&[][..], &["--since=HEAD~"]].map(|arguments| scan(upstream, project.path(), arguments, releases(files).len()))
}

fn releases(files: &[Upload]) -> BTreeSet<String> {
    files.iter().map(|file| file.package.to_string()).collect()
}

/// An SBOM can pin several versions of a package, in every ecosystem.
fn sbom(files: &[Upload]) -> String {
    let component = |release: String| {
        let own = files.iter().filter(|file| file.package.to_string() == release);
        let hashes: Vec<_> = own.map(|file| json!({ "alg": "SHA-256", "content": file.digest().to_hex() })).collect();
        json!({ "type": "library", "name": release, "purl": release, "hashes": hashes })
    };
    let components: Vec<_> = releases(files).into_iter().map(component).collect();
    json!({ "bomFormat": "CycloneDX", "specVersion": "1.5", "components": components }).to_string()
}

fn scan(upstream: &Upstream, directory: &Path, arguments: &[&str], expected_packages: usize) -> String {
    let home = tempfile::tempdir().unwrap();
    let mut command = program("quorate");
    command.current_dir(directory).env("XDG_CONFIG_HOME", home.path()).args(["scan", "--format=json"]).args(arguments);
    command.arg("--cache-dir").arg(home.path().join("cache"));
    command.args(Kind::ALL.map(|kind| format!("--registry={}={}", kind.name(), upstream.registry(kind, READER))));
    let output = command.args(["--git-mirror", &upstream.mirror_rule(READER)]).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let packages = report["packages"].as_array().unwrap();
    assert_eq!(packages.len(), expected_packages, "{report}");
    all(packages.iter().map(|package| package["status"].as_str().unwrap().replace("pass", "**pass**")))
}
