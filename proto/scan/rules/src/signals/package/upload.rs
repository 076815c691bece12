//! Compares the properties of an upload that need no repository, such as install scripts and the registry's metadata.
//!
//! SPEC risk-signals: Trust downgrades.

use quorate_proto::account::Effect;
use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use super::{Backing, ReleaseComparison, weight};
use crate::contents::file_kinds::is_machine_code;
use crate::contents::{Declared, Field, PackageFile, REGISTRY_ENTRY, Role};
use crate::loading::capabilities::Uses;
use crate::loading::install_files;
use crate::origins::generated::{Generated, Known};
use crate::releases::counterparts::Counterpart;
use crate::releases::habits::Habits;
use crate::releases::source_changes::SourceChanges;
use crate::signals::hidden_code;
use crate::signals::subject::changed_script;

impl<'a> ReleaseComparison<'a> {
    pub(super) fn of_upload(&self) -> Vec<Departure> {
        let mut found = self.new_hooks();
        found.extend(self.changed_install_files());
        found.extend(self.of_registry_entry());
        let changed = self.evidence.published.members.iter().filter(|member| !self.nearest.has(member));
        found.extend(changed.filter_map(|member| hidden_code::signal(&member.path, member.content())));
        if let Some(usual) = self.nearest.habits() {
            found.extend(self.new_capabilities(usual));
            found.extend(self.of_form(usual).into_iter().filter(|_| self.backing != Backing::Rebuild));
        }
        found
    }

    /// Returns a signal for each unexplained field that only the registry's metadata has, unless the earlier release had it there too.
    fn of_registry_entry(&self) -> Vec<Departure> {
        let is_usual = |field: &Field| {
            if self.evidence.packer.entry_repeats_manifest() {
                self.nearest.has_in_entry(field, &self.evidence.published.version)
            } else {
                // The metadata is an ordinary manifest. If there is a commit, `of_members` checks its fields.
                self.changes.is_some() || self.nearest.paths().any(|path| path == REGISTRY_ENTRY)
            }
        };
        let indexed = self.fields().filter(|(member, _)| member.path == REGISTRY_ENTRY).map(|(_, field)| field);
        let unusual = indexed.filter(|field| self.origins.only_indexed().any(|open| open.is_about(field)) && !is_usual(field));
        unusual.map(|field| Departure::new(Weight::Downgraded, DepartureKind::RegistryEntry).about(&field.name)).collect()
    }

    /// Returns a signal for each changed file that runs at installation or start-up, and that neither the commit nor a rebuild contains.
    ///
    /// Only the scripts that the earlier release had are followed, because a new script is a signal by itself.
    fn changed_install_files(&self) -> Vec<Departure> {
        let published = self.evidence.published;
        let is_known_script = |field: &&Field| field.effect.runs_unasked() && self.nearest.has_field(field, &published.version);
        let commands: Vec<_> = published.fields().filter(is_known_script).map(|field| field.value.as_str()).collect();
        let is_known_hook = |member: &PackageFile| member.is_automatic_hook() && self.nearest.has_path(member);
        let hooks: Vec<_> = (0..published.members.len()).filter(|place| is_known_hook(&published.members[*place])).collect();
        if (commands.is_empty() && hooks.is_empty()) || self.changed_with_types().next().is_none() {
            return Vec::new();
        }
        let run = install_files::run_by(published, commands.into_iter(), hooks);
        let changed =
            self.changed_with_types().filter(|(place, member)| run.contains(place) && !self.evidence.only_states_the_version(member, None));
        changed.map(|(_, member)| Departure::new(Weight::Notable, DepartureKind::ChangedInstallFile).about(&member.path)).collect()
    }

    /// Returns a signal for each script or file that runs at installation or start-up, and that the earlier release did not have.
    fn new_hooks(&self) -> Vec<Departure> {
        let hook = |effect, subject: &str, is_committed: bool| {
            let kind = if effect == Effect::StartupFile { DepartureKind::StartupFile } else { DepartureKind::InstallScript };
            Departure::new(weight(is_committed && !self.is_stray), kind).about(subject)
        };
        let mut found = Vec::new();
        for (place, member) in self.evidence.published.members.iter().enumerate() {
            if let Role::Hook(effect) = member.role
                && effect.runs_unasked()
                && !self.nearest.has_path(member)
            {
                let is_generated = self.is_newly_generated(member);
                let is_of_commit = !self.origins.unproven.contains(&place) || is_generated;
                found.push(hook(effect, &member.path, self.is_backed(is_of_commit)));
            }
        }
        for (member, field) in self.fields().filter(|(_, field)| field.effect.runs_unasked()) {
            if !self.nearest.has_field(field, &self.evidence.published.version) {
                let is_changed = self.nearest.has_field_named(field.effect, &field.name);
                let subject = if is_changed { changed_script(&field.name) } else { field.name.clone() };
                found.push(hook(field.effect, &subject, self.is_declared(member, field)));
            }
        }
        found
    }

    fn new_capabilities(&self, usual: &Habits) -> Vec<Departure> {
        let new = self.habits.capabilities_since(usual);
        if new.is_empty() {
            return Vec::new();
        }
        let Uses { mut main, mut auxiliary } = Uses::of(self.evidence.published, self.evidence.packer);
        main.append(&mut auxiliary);
        let subjects =
            main.into_iter().filter(|(capability, _)| new.contains(capability)).map(|(capability, path)| capability.used_in(path));
        subjects.map(|subject| Departure::new(Weight::Notable, DepartureKind::Capability).about(&subject)).collect()
    }

    /// Returns signals for changes that keep a node from rebuilding the package.
    ///
    /// There are three: the package is platform-specific for the first time, it has machine code for the first time, or it no longer states
    /// the version of a build tool.
    fn of_form(&self, usual: &Habits) -> Vec<Departure> {
        let begins_to_compile = self.backing == Backing::Commit && self.changes.is_some_and(SourceChanges::begins_to_compile);
        let mut found = Vec::new();
        if let Some(platform) = self.habits.platform.as_ref().filter(|_| usual.platform.is_none()) {
            let is_harmless = begins_to_compile || !self.has_changed_code();
            found.push(Departure::new(weight(is_harmless), DepartureKind::PlatformFile).about(platform));
        }
        for (_, member) in self.changed().filter(|(_, member)| !usual.has_machine_code && is_machine_code(&member.path, member.content())) {
            let is_generated = self.is_newly_generated(member);
            found.push(Departure::new(weight(self.is_backed(is_generated)), DepartureKind::MachineCode).about(&member.path));
        }
        // The tool's version is needed only for a rebuild, so its absence matters only if there is a source to build.
        for tool in usual.tools.difference(&self.habits.tools).filter(|_| self.changes.is_some() && self.has_changed_code()) {
            found.push(Departure::new(weight(self.has_changed_build()), DepartureKind::UnnamedTool).about(tool));
        }
        found
    }

    /// Returns whether the commit shows that its build generates this file, although the previous release had no file of this kind.
    fn is_newly_generated(&self, member: &PackageFile) -> bool {
        let known = self.changes.map(|changes| Known::SourceChanges { counterpart: Counterpart::None, changes });
        known.is_some_and(|known| self.evidence.could_be_generated(member, known) == Generated::Newly)
    }

    pub(super) fn fields(&self) -> impl Iterator<Item = (&'a PackageFile, &'a Field)> {
        self.evidence.published.members.iter().flat_map(|member| member.fields().iter().map(move |field| (member, field)))
    }

    /// Returns whether the release's source explains this manifest field.
    ///
    /// It does if a rebuild reproduced the package, if the commit declares the field, or if the release has a commit and the field is a
    /// dependency that the package's release tools usually write.
    pub(super) fn is_declared(&self, member: &PackageFile, field: &Field) -> bool {
        let open = self.origins.open.iter().find(|open| open.change.member == member.packed.name && open.is_about(field));
        let is_of_source = self.evidence.declares(field) != Declared::No;
        self.is_backed(is_of_source || open.is_some_and(|open| open.is_generated && field.effect == Effect::Dependency))
    }

    /// Returns whether a change needed more than a registry token: a rebuild reproduced it, or the release's commit contains it.
    fn is_backed(&self, is_of_commit: bool) -> bool {
        self.backing == Backing::Rebuild || (self.backing == Backing::Commit && is_of_commit)
    }
}

#[cfg(test)]
mod tests {
    //! Tests the signals about install scripts, dependencies and the registry's metadata, with packages and commits in memory.
    #![expect(clippy::unwrap_used, reason = "tests")]

    use std::convert::Infallible;
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use serde_json::{Value, json};

    use super::super::source::{Lost, Prereleases};
    use super::super::*;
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
            Ok(Some(CommitListing {
                entries: self.0.iter().map(entry).collect(),
                directory: Some(String::new()),
                ..CommitListing::default()
            }))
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
                    lost: Lost { tag: None, provenance: false },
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
            let describe =
                |signal: &Departure| format!("{:?} {:?} {}", signal.weight, signal.kind, signal.subject.as_deref().unwrap_or("-"));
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
    fn hidden_code_is_a_signal_in_a_changed_file_even_if_it_is_committed() {
        let hidden = format!("done();{}run();", " ".repeat(300));
        let release = |version, text| {
            let files = [("index.js", text)];
            Release::npm(version, &json!({}), &files).with_commit(&json!({}), &files)
        };
        assert_eq!(release("7.1.0", &hidden).after(&release("7.0.0", "done();")), "Notable HiddenCode index.js");
        assert_eq!(release("7.1.0", &hidden).after(&release("7.0.0", &hidden)), "");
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
        DependencyFacts { age: NameAge::Since(day(UPLOAD_DAY - age_days)), install_scripts, is_in_commit: false }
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
            assert_eq!(
                signals,
                if is_young { format!("Notable YoungDependency {added}") } else { String::new() },
                "{added} after {before}"
            );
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
}
