//! Tests the signals about install scripts, dependencies and the registry's metadata, with packages and commits in memory.
#![expect(clippy::unwrap_used, reason = "tests")]

use std::convert::Infallible;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use serde_json::{Value, json};

use super::source::{Lost, Prereleases};
use super::*;
use crate::commit_files::{CommitFiles, CommitListing, CommitReader};
use crate::contents::PackagingRules;
use crate::git::blob::blob_id;
use crate::git::{Entry, EntryKind};
use crate::judge::source_status::{CommitMatch, CommitPresence, SourceStatus};
use crate::packaging::cargo::CargoPackaging;
use crate::packaging::npm::{NpmPackaging, only_indexed};
use crate::packaging::pypi::PythonPackaging;
use crate::releases::{NameAge, has_same_code};

/// Paths with their contents.
type Files<'a> = &'a [(&'a str, &'a str)];

const UPLOAD_DAY: i64 = 1000;

struct Commit<'a>(Files<'a>);

impl CommitReader for Commit<'_> {
    type Error = Infallible;

    async fn listing(&self) -> Result<Option<CommitListing>, Infallible> {
        let entry = |&(path, text): &(&str, &str)| Entry { kind: EntryKind::File, id: blob_id(text.as_bytes()), path: path.to_owned() };
        Ok(Some(CommitListing { entries: self.0.iter().map(entry).collect(), directory: Some(String::new()), ..CommitListing::default() }))
    }

    async fn contents(&self, ids: &[&str], _bytes_max: u64) -> Result<Vec<Option<Vec<u8>>>, Infallible> {
        let texts = || self.0.iter().map(|(_, text)| text.as_bytes());
        Ok(ids.iter().map(|id| texts().find(|text| blob_id(text) == *id).map(<[u8]>::to_vec)).collect())
    }
}

struct Release {
    packaging: &'static dyn PackagingRules,
    published: Contents,
    tree: CommitFiles,
    backing: Backing,
}

fn day(number: i64) -> Timestamp {
    Timestamp::from_unix_seconds(number * 86_400)
}

impl Release {
    /// A package without a repository.
    fn new(packaging: &'static dyn PackagingRules, version: &str, files: Files<'_>) -> Self {
        let mut tar = tar::Builder::new(Vec::new());
        for (path, text) in files {
            let mut header = tar::Header::new_ustar();
            header.set_size(text.len() as u64);
            header.set_mode(0o644);
            tar.append_data(&mut header, format!("package/{path}"), text.as_bytes()).unwrap();
        }
        let published = Contents::of(&tar.into_inner().unwrap(), "demo.tar", version, packaging);
        Self { packaging, published, tree: CommitFiles::default(), backing: Backing::None }
    }

    fn npm(version: &str, manifest: &Value, files: Files<'_>) -> Self {
        Self::new(&NpmPackaging, version, &[&[("package.json", manifest.to_string().as_str())], files].concat())
    }

    fn with_entry(self, entry: &Value, manifest: &Value) -> Self {
        Self { published: self.published.with_entry(&only_indexed(entry, manifest)), ..self }
    }

    fn with_commit(self, manifest: &Value, files: Files<'_>) -> Self {
        let manifest = manifest.to_string();
        let files = [&[("package.json", manifest.as_str())], files].concat();
        let commit = Commit(&files);
        let read = pin!(CommitFiles::read(&commit, &self.published, self.packaging)).poll(&mut Context::from_waker(Waker::noop()));
        let Poll::Ready(Ok(mut tree)) = read else { panic!("a commit in memory is read at once") };
        tree.accept_version();
        Self { tree, backing: Backing::Commit, ..self }
    }

    fn baseline(&self) -> Baseline {
        Baseline::of(&self.published, &self.tree, self.packaging)
    }

    fn reference(&self) -> Reference {
        let changes = (self.backing == Backing::Commit).then(SourceChanges::default);
        Reference { baselines: vec![self.baseline()], changes, contents: None }
    }

    fn after(&self, previous: &Self) -> String {
        self.signals(previous, previous, &[])
    }

    /// Returns the signals from a comparison with the `previous` release and a much `older` one.
    fn signals(&self, previous: &Self, older: &Self, dependencies: &[(&str, DependencyFacts)]) -> String {
        let version = previous.published.version.clone();
        let earlier = if self.backing == Backing::Commit {
            let source = SourceFacts {
                source_status: SourceStatus::alone(CommitPresence::Commit(CommitMatch::Versioned)),
                prereleases: Prereleases::No,
                is_rollback: false,
                is_rerelease: false,
                lost: Lost { tag: false, provenance: false },
                is_control_exact: false,
            };
            EarlierReleases::WithCommits { version, previous: previous.reference(), older: Some(older.reference()), source }
        } else {
            let founders = vec![older.reference()];
            EarlierReleases::WithoutCommits { version, previous: previous.reference(), founders, has_lost_commit: false }
        };
        let dependencies = dependencies.iter().map(|(name, facts)| ((*name).to_owned(), facts.clone())).collect();
        let history = PackageHistory { earlier, uploaded_at: day(UPLOAD_DAY), dependencies, new_repository: None };
        let baseline = previous.baseline();
        let baselines = if self.backing == Backing::Commit { vec![&baseline] } else { Vec::new() };
        let evidence =
            Evidence { packer: self.packaging, published: &self.published, tree: &self.tree, baselines: &baselines, rebuilt: None };
        let upload = Upload {
            evidence: &evidence,
            origins: &FileOrigins::of(&evidence),
            habits: &Habits::of(&self.published, self.packaging),
            backing: self.backing,
            commits: &CommitHistory::NotCompared,
        };
        let describe = |signal: &Departure| format!("{:?} {:?} {}", signal.weight, signal.kind, signal.subject.as_deref().unwrap_or("-"));
        detect(upload, &history).departures.iter().map(describe).collect::<Vec<_>>().join(", ")
    }
}

fn requiring(range: &str) -> Value {
    json!({ "dependencies": { "core": range } })
}

/// A release whose commit, tarball and entry in the registry require `core` in these ranges.
fn with_ranges(version: &str, ranges: [&str; 3]) -> Release {
    let [committed, packed, entry] = ranges.map(requiring);
    Release::npm(version, &packed, &[]).with_entry(&entry, &packed).with_commit(&committed, &[])
}

#[test]
fn the_entry_in_the_registry_must_agree_with_the_manifest() {
    const MISMATCH: &str = "Downgraded RegistryEntry core";
    for (before, now, expected) in [
        (["*", "*", "*"], ["*", "*", "1.0.0"], MISMATCH),
        (["workspace:*", "1.0.0", "1.0.0"], ["workspace:*", "2.0.0", "1.0.0"], MISMATCH),
        (["1.0.0", "1.0.0", "1.0.0"], ["2.0.0", "2.0.0", "1.0.0"], MISMATCH),
        (["^1.0.0", "1.5.0", "1.5.0"], ["^1.0.0", "1.6.0", "1.0.0"], MISMATCH),
        (["*", "*", "2.0.0"], ["*", "*", "1.0.0"], MISMATCH),
        (["workspace:*", "1.0.0", "1.0.0"], ["workspace:*", "2.0.0", "2.0.0"], ""),
        // A script restored the committed manifest after packing, and before the upload.
        (["*", "1.0.0", "*"], ["*", "2.0.0", "*"], ""),
    ] {
        assert_eq!(with_ranges("7.1.0", now).after(&with_ranges("7.0.0", before)), expected, "{now:?} after {before:?}");
    }
}

#[test]
fn a_mismatch_in_the_registry_does_not_become_usual_by_repetition() {
    let honest = with_ranges("7.0.0", ["*", "*", "*"]);
    let [first, second] = ["7.1.0", "7.2.0"].map(|version| with_ranges(version, ["*", "*", "1.0.0"]));
    assert_eq!(second.signals(&first, &honest, &[]), "Downgraded RegistryEntry core");

    let without_commit = |version, range| Release::npm(version, &requiring("*"), &[]).with_entry(&requiring(range), &requiring("*"));
    assert_eq!(without_commit("7.1.0", "1.0.0").after(&without_commit("7.0.0", "2.0.0")), "Downgraded RegistryEntry core");
}

#[test]
fn a_changed_file_is_a_signal_if_an_install_script_runs_it() {
    for (command, setup, changed, is_run) in [
        ("node setup.js", "", "setup.js", true),
        ("node ./setup || exit 0", "", "setup.js", true),
        ("node -e \"try{require('./lib')}catch(e){}\"", "", "lib/index.js", true),
        ("node .", "", "main.js", true),
        ("for step in lib/*; do node $step; done", "", "lib/part.js", true),
        ("node setup.js", "require('./lib');", "lib/part.js", true),
        ("node setup.js", "import('./lib/' + name);", "lib/part.js", true),
        ("node setup.js", "fork(path.join(__dirname, 'main.js'));", "main.js", true),
        ("node setup.js", "require('./');", "main.js", true),
        ("node setup.js", "const main = lib.split('.').join('/');", "main.js", false),
        ("node setup.js", "require('./main');", "lib/part.js", false),
        ("node setup.js", "console.log('Import it from lib');", "lib/index.js", false),
        ("true", "", "setup.js", false),
    ] {
        let manifest = json!({ "main": "./main.js", "scripts": { "postinstall": command } });
        let release = |version, added: &str| {
            let files = [("setup.js", setup), ("main.js", "1;"), ("lib/index.js", "require('./part');"), ("lib/part.js", "2;")];
            let texts = files.map(|(path, text)| format!("{text}\n3;{}", if path == changed { added } else { "" }));
            Release::npm(version, &manifest, &files.iter().zip(&texts).map(|((path, _), text)| (*path, &**text)).collect::<Vec<_>>())
        };
        let expected = if is_run { format!("Notable ChangedInstallFile {changed}") } else { String::new() };
        assert_eq!(release("7.1.0", "steal();").after(&release("7.0.0", "")), expected, "{command}: {setup}");
    }
}

#[test]
fn a_version_file_that_an_install_script_loads_is_no_signal() {
    let manifest = json!({ "scripts": { "postinstall": "node setup.js" } });
    let release = |version, added: &str| {
        let text = format!("exports.version = '{version}';\nexports.versionInfo = [{}];\n{added}", str::replace(version, '.', ", "));
        Release::npm(version, &manifest, &[("setup.js", "require('./version');"), ("version.js", &text)])
    };
    for (added, expected) in [("", ""), ("steal();", "Notable ChangedInstallFile version.js")] {
        assert_eq!(release("7.1.0", added).after(&release("7.0.0", "")), expected);
    }
}

#[test]
fn a_changed_file_is_a_signal_if_a_hook_of_python_or_cargo_loads_it() {
    let python = &PythonPackaging as &dyn PackagingRules;
    for (packaging, hook, changed, is_run) in [
        (python, ("setup.py", "setup()"), "setup.py", true),
        (python, ("setup.py", "from demo.tools import (\n    other,\n    part,\n)"), "demo/tools/part.py", true),
        (python, ("setup.py", "import demo.tools"), "src/demo/__init__.py", true),
        (python, ("setup.py", "import os\nsetup(name='demo', packages=['demo'])"), "demo/__init__.py", false),
        (python, ("demo.pth", "import demo_hook; demo_hook.start()"), "demo_hook.py", true),
        (&CargoPackaging, ("build.rs", "mod probe;"), "probe/mod.rs", true),
        (&CargoPackaging, ("build.rs", "compile(\"src/fast.c\");"), "src/fast.c", false),
        (&NpmPackaging, ("binding.gyp", "{ 'include_dirs': ['<!(node find.js)'] }"), "find.js", true),
    ] {
        let release = |version, text| {
            let files = [(changed, text), hook];
            Release::new(packaging, version, &files[..if hook.0 == changed { 1 } else { 2 }])
        };
        let expected = if is_run { format!("Notable ChangedInstallFile {changed}") } else { String::new() };
        assert_eq!(release("7.1", "second()").after(&release("7.0", "first()")), expected, "{hook:?}");
    }
}

#[test]
fn a_committed_change_to_an_install_file_is_no_signal() {
    let manifest = json!({ "scripts": { "postinstall": "node setup.js" } });
    let release = |version, text| Release::npm(version, &manifest, &[("setup.js", text)]).with_commit(&manifest, &[("setup.js", text)]);
    assert_eq!(release("7.1.0", "second();").after(&release("7.0.0", "first();")), "");
}

fn facts(age_days: i64, install_scripts: &[&str]) -> DependencyFacts {
    let install_scripts = install_scripts.iter().map(|script| (*script).to_owned()).collect();
    DependencyFacts { age: NameAge::Since(day(UPLOAD_DAY - age_days)), install_scripts }
}

#[test]
fn a_dependency_is_new_when_a_default_installation_first_includes_it() {
    const NEW: &str = "Notable YoungDependency core, Notable DependencyScript core (postinstall)";
    let optional_peer = json!({ "peerDependencies": { "core": "1" }, "peerDependenciesMeta": { "core": { "optional": true } } });
    let release = |version, manifest| Release::npm(version, manifest, &[]).with_commit(manifest, &[]);
    let cases = [
        (json!({}), requiring("1"), NEW),
        (json!({}), json!({ "optionalDependencies": { "core": "1" } }), NEW),
        (json!({}), json!({ "peerDependencies": { "core": "1" } }), NEW),
        (json!({}), optional_peer.clone(), ""),
        (optional_peer, requiring("1"), NEW),
        (requiring("1"), requiring("2"), ""),
    ];
    for (before, now, expected) in &cases {
        let previous = release("7.0.0", before);
        assert_eq!(release("7.1.0", now).signals(&previous, &previous, &[("core", facts(3, &["postinstall"]))]), *expected, "{now}");
    }
}

#[test]
fn a_young_dependency_of_an_extra_is_no_signal_until_it_leaves_the_extra() {
    let release =
        |version, requirement: &str| Release::new(&PythonPackaging, version, &[("PKG-INFO", &format!("Name: demo\n{requirement}"))]);
    let with_extra = release("7.1", "Requires-Dist: core; extra == 'fast'");
    assert_eq!(with_extra.after(&release("7.0", "")), "");
    assert_eq!(release("7.2", "Requires-Dist: core").after(&with_extra), "Downgraded YoungDependency core");
}

#[test]
fn a_further_platform_package_that_the_commit_declares_is_not_young() {
    let manifest = |version: &str, name: &str| json!({ "name": "demo", "optionalDependencies": { name: version } });
    let release = |version, manifest: &Value| Release::npm(version, manifest, &[]).with_commit(manifest, &[]);
    for (before, added, range, age_days, is_young) in [
        ("@demo/linux-x64", "@demo/win32-x64", "7.1.0", 0, false),
        ("demo-linux-x64", "demo-win32-x64", "7.1.0", 0, false),
        ("@demo/linux-x64", "@demo-bin/win32-x64", "7.1.0", 0, true),
        ("@demo/linux-x64", "@demo/helper", "7.1.0", 0, true),
        ("@demo/linux-x64", "@demo/win32-x64", "*", 0, true),
        ("demo-linux-x64", "demo-win32-x64", "7.1.0", 5, true),
        ("demo-core", "demo-win32-x64", "7.1.0", 0, true),
    ] {
        let previous = release("7.0.0", &manifest("7.0.0", before));
        let signals = release("7.1.0", &manifest(range, added)).signals(&previous, &previous, &[(added, facts(age_days, &[]))]);
        assert_eq!(signals, if is_young { format!("Notable YoungDependency {added}") } else { String::new() }, "{added} after {before}");
    }
}

#[test]
fn a_rerelease_may_differ_only_in_its_version_and_its_documents() {
    let manifest = json!({ "main": "index.js" });
    let original = Release::npm("7.0.0", &manifest, &[("index.js", "version('7.0.0');"), ("check.js", "check();")]);
    let (index, check) = (("index.js", "version('7.0.2');"), ("check.js", "check();"));
    for (manifest, files, expected) in [
        (&manifest, &[check, index, ("README.md", "Replaces 7.0.1")][..], true),
        (&manifest, &[index], false),
        (&manifest, &[index, check, ("more.js", "check();")], false),
        (&manifest, &[index, ("check.js", "steal();")], false),
        (&json!({ "main": "check.js" }), &[index, check], false),
    ] {
        assert_eq!(has_same_code(&Release::npm("7.0.2", manifest, files).published, &original.published), expected, "{files:?}");
    }
}
