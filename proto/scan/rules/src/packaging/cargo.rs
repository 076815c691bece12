//! The packaging rules for crates: which files cargo writes, and which files and manifest fields can cause code to run. Does no I/O.

mod features;
pub mod index;
mod other_keys;
mod uses;

use std::collections::BTreeSet;

use quorate_normalize::ArchiveMember;
use quorate_proto::account::Effect;
use toml::{Table, Value};

use super::{Settings, differing_keys};
use crate::contents::file_kinds::{extension, file_name, is_resource};
use crate::contents::{Contents, Declarations, Declared, Field, Loading, Manifests, PackageFile, PackagingRules, Role};
use crate::git::url::self_hosted_repository;
use other_keys::OtherKeys;
use uses::Uses;

pub(super) const MANIFEST: &str = "Cargo.toml";
const BUILD_SCRIPT: &str = "build.rs";
/// The setting that switches the build script off. Cargo also writes it into each crate that has no build script.
const NO_BUILD_SCRIPT: &str = "package.build = false";
/// The dependency tables that affect the users of a crate, unlike `dev-dependencies`.
const DEPENDENCIES: [&str; 3] = ["dependencies", "build-dependencies", "build_dependencies"];

/// The packaging rules of cargo.
#[derive(Clone, Copy, Debug)]
pub struct CargoPackaging;

/// What the committed `Cargo.toml` declares, including what it inherits from a workspace.
#[derive(Debug)]
struct Committed {
    fields: BTreeSet<Field>,
    settings: Settings,
    other_keys: OtherKeys,
    uses: Uses,
}

impl PackagingRules for CargoPackaging {
    fn naming_part(&self, member: &PackageFile) -> Vec<u8> {
        let Some(mut manifest) = published_manifest(member) else {
            return member.content().to_vec();
        };
        // Cargo lists these targets when it packages a crate, but never builds them for the crate's users.
        manifest.retain(|key, _| !["example", "test", "bench"].contains(&key));
        manifest.to_string().into_bytes()
    }

    fn loading(&self, file: &Contents, member: &PackageFile) -> Loading {
        let is_target =
            member.path.starts_with("src/bin/") || ["main.rs", "lib.rs", BUILD_SCRIPT, MANIFEST].contains(&file_name(&member.path));
        let top = member.path.split_once('/').map(|(top, _)| top).filter(|top| has_no_target(file, top));
        match extension(&member.path) {
            "rs" if !is_target && matches!(top, Some("examples" | "tests" | "benches")) => Loading::Never,
            kind if top.is_some() && (kind == "rs" || file_name(&member.path) == MANIFEST) => Loading::ByDirectory,
            _ if is_target => Loading::Unknown,
            "rs" => Loading::ByName,
            "py" | "json" | "yml" | "yaml" => Loading::Never,
            _ if is_resource(&member.path) => Loading::Never,
            _ => Loading::Unknown,
        }
    }

    fn self_hosted_source(&self, member: &PackageFile) -> Option<String> {
        self_hosted_repository(package(&published_manifest(member)?)?.get("repository")?.as_str()?)
    }

    fn is_foreign_source(&self, path: &str) -> bool {
        matches!(extension(path), "py" | "js" | "cjs" | "mjs" | "ts")
    }

    fn role(&self, path: &str, member: &ArchiveMember) -> Role {
        match path {
            MANIFEST => toml::from_slice(member.content.as_deref().unwrap_or_default())
                .map_or(Role::Plain, |manifest| Role::Manifest(fields(&manifest, &[]))),
            "Cargo.toml.orig" | "Cargo.lock" | ".cargo_vcs_info.json" => Role::Metadata,
            BUILD_SCRIPT => Role::Hook(Effect::InstallScript),
            _ => Role::Plain,
        }
    }

    fn terms(&self, member: &PackageFile) -> Vec<Field> {
        let manifest = published_manifest(member).unwrap_or_default();
        let term = |(key, own): (&String, &Value)| {
            Field::new(Effect::Dependency, key, own.get("version").unwrap_or(own).as_str().unwrap_or_default())
        };
        dependencies(&manifest).map(term).chain(member.fields().iter().cloned()).collect()
    }

    fn is_source_manifest(&self, path: &str) -> bool {
        path == MANIFEST
    }

    fn declarations(&self, source: &Manifests) -> Option<Box<dyn Declarations>> {
        let manifest = parsed(source.text(MANIFEST));
        let above = source.above.iter().filter_map(|text| parsed(text).remove("workspace"));
        let workspaces: Vec<_> = manifest.get("workspace").cloned().into_iter().chain(above).collect();
        let fields = fields(&manifest, &workspaces);
        Some(Box::new(Committed {
            settings: settings(&manifest, &fields),
            fields: fields.into_iter().collect(),
            other_keys: OtherKeys::of(&manifest),
            uses: Uses::of(&manifest, &workspaces),
        }))
    }

    fn entry_repeats_manifest(&self) -> bool {
        true
    }

    fn optional_dependencies(&self, member: &PackageFile) -> Vec<String> {
        published_manifest(member).iter().flat_map(features::optional_dependencies).collect()
    }
}

impl Declarations for Committed {
    fn declares(&self, field: &Field) -> Declared {
        if self.fields.contains(field) { Declared::Yes } else { Declared::No }
    }

    fn unknown_settings(&self, published: &Contents, file: &PackageFile) -> BTreeSet<String> {
        published_manifest(file).map_or_default(|manifest| self.unknown_in(published, &manifest))
    }

    fn differing_settings(&self, published: &Contents, file: &PackageFile) -> BTreeSet<String> {
        let Some(manifest) = published_manifest(file) else { return BTreeSet::new() };
        let mut keys = differing_keys(&settings(&manifest, &fields(&manifest, &[])), &self.settings);
        keys.remove(NO_BUILD_SCRIPT);
        &keys | &self.unknown_in(published, &manifest)
    }
}

impl Committed {
    /// Returns the keys in which the published `manifest` removes or changes a committed setting, or adds one that is not known.
    fn unknown_in(&self, published: &Contents, manifest: &Table) -> BTreeSet<String> {
        let own: BTreeSet<_> = fields(manifest, &[]).into_iter().collect();
        let removed = self.fields.difference(&own).filter(|field| !self.may_be_removed(field));
        let mut keys: BTreeSet<_> = removed.map(|field| field.name.clone()).collect();
        if has_build_script(published) && has_build_switched_off(manifest) != self.settings.contains_key(NO_BUILD_SCRIPT) {
            keys.insert("package.build".to_owned());
        }
        keys.extend(Uses::of(manifest, &[]).differing(&self.uses));
        keys.extend(OtherKeys::of(manifest).beyond(&self.other_keys));
        keys
    }

    /// Returns whether cargo may leave a field out when it packs: a program whose file is excluded, or a feature of a test dependency.
    fn may_be_removed(&self, field: &Field) -> bool {
        let dependency = field.value.split_once('/').map(|(key, _)| key.trim_end_matches('?'));
        let is_for_tests = field.name.starts_with("features.") && dependency.is_some_and(|key| !self.uses.has(key));
        is_for_tests || field.name.starts_with("bin.")
    }
}

fn has_build_script(published: &Contents) -> bool {
    published.members.iter().any(|file| file.path == BUILD_SCRIPT)
}

fn has_build_switched_off(manifest: &Table) -> bool {
    package(manifest).and_then(|package| package.get("build")?.as_bool()) == Some(false)
}

/// Returns the table `[package]`, or `[project]`, its old name.
fn package(manifest: &Table) -> Option<&Value> {
    manifest.get("package").or(manifest.get("project"))
}

fn parsed(text: &str) -> Table {
    toml::from_str(text).unwrap_or_default()
}

/// Parses `file` if it is the crate's manifest.
fn published_manifest(file: &PackageFile) -> Option<Table> {
    if file.path == MANIFEST { toml::from_slice(file.content()).ok() } else { None }
}

/// Returns the settings of a published `Cargo.toml`.
pub(super) fn published_settings(file: &PackageFile) -> Settings {
    let manifest = parsed(&String::from_utf8_lossy(file.content()));
    settings(&manifest, &fields(&manifest, &[]))
}

/// Returns the settings that determine which code is compiled: the manifest's `fields`, and whether it switches the build script off.
fn settings(manifest: &Table, fields: &[Field]) -> Settings {
    let keys = fields.iter().map(|field| format!("{} = {}", field.name, field.value));
    keys.chain(has_build_switched_off(manifest).then(|| NO_BUILD_SCRIPT.to_owned())).map(|key| (key, String::new())).collect()
}

/// Returns whether the crate's manifest parses, and has no library, program or build script in the top-level directory `top`.
fn has_no_target(file: &Contents, top: &str) -> bool {
    let is_in_it = |field: &Field| field.value.split(['/', '\\']).any(|part| part.eq_ignore_ascii_case(top));
    let mut manifests = file.members.iter().filter(|member| member.path.eq_ignore_ascii_case(MANIFEST)).peekable();
    !top.eq_ignore_ascii_case("src")
        && manifests.peek().is_some()
        && manifests.all(|manifest| matches!(&manifest.role, Role::Manifest(fields) if !fields.iter().any(is_in_it)))
}

/// Returns the fields of a `Cargo.toml` that determine which code is compiled.
///
/// These are the dependencies (by their real crate names), the features, and the targets that differ from cargo's defaults.
fn fields(manifest: &Table, workspaces: &[Value]) -> Vec<Field> {
    let mut fields = Vec::new();
    for (key, own) in dependencies(manifest) {
        let inherited = inherited(key, own, workspaces);
        fields.push(Field::new(Effect::Dependency, inherited.unwrap_or(own).get("package").and_then(Value::as_str).unwrap_or(key), ""));
        let features = inherited.into_iter().chain([own]).flat_map(|table| texts(table.get("features")));
        fields.extend(features.map(|feature| Field::new(Effect::EntryPoint, &format!("{key}.features"), feature)));
    }
    for (name, enabled) in manifest.get("features").and_then(Value::as_table).into_iter().flatten() {
        fields.extend(texts(Some(enabled)).map(|other| Field::new(Effect::EntryPoint, &format!("features.{name}"), other)));
    }
    let path = |effect, table: &str, key: &str, usual: &str| {
        let path = if table == "package" { package(manifest) } else { manifest.get(table) }?.get(key)?.as_str()?.trim_start_matches("./");
        (path != usual).then(|| Field::new(effect, &format!("{table}.{key}"), path))
    };
    let paths = [path(Effect::InstallScript, "package", "build", BUILD_SCRIPT), path(Effect::EntryPoint, "lib", "path", "src/lib.rs")];
    fields.extend(paths.into_iter().flatten().chain(programs(manifest)));
    fields.extend(manifest.get("lib").is_some_and(is_macro).then(|| Field::new(Effect::EntryPoint, "lib.proc-macro", "")));
    fields
}

/// Returns the `[[bin]]` targets that cargo would not discover automatically. A path that cargo would infer is recorded as empty.
fn programs(manifest: &Table) -> impl Iterator<Item = Field> {
    let package = package(manifest).and_then(|package| package.get("name")?.as_str());
    manifest.get("bin").and_then(Value::as_array).into_iter().flatten().filter_map(move |program| {
        let name = program.get("name").and_then(Value::as_str).unwrap_or_default();
        let path = program.get("path").and_then(Value::as_str).unwrap_or_default().replace('\\', "/");
        let path = path.trim_start_matches("./");
        let is_inferred = ["", "src/main.rs", "src/bin/main.rs", &format!("src/{name}.rs")].contains(&path);
        let is_in_bin = path == format!("src/bin/{name}.rs") || path == format!("src/bin/{name}/main.rs");
        let is_found = is_in_bin || (is_inferred && package == Some(name));
        (!is_found).then(|| Field::new(Effect::EntryPoint, &format!("bin.{name}"), if is_inferred { "" } else { path }))
    })
}

/// Returns whether a `[lib]` table declares a procedural macro, which the compiler runs while it builds the crate's users.
fn is_macro(library: &Value) -> bool {
    let is_set = |key| library.get(key).and_then(Value::as_bool) == Some(true);
    let is_listed = |key| texts(library.get(key)).any(|kind| kind == "proc-macro");
    is_set("proc-macro") || is_set("proc_macro") || is_listed("crate-type") || is_listed("crate_type")
}

fn texts(list: Option<&Value>) -> impl Iterator<Item = &str> {
    list.and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
}

/// Returns the workspace's dependency that `own`, a dependency with the name `key`, inherits from.
fn inherited<'a>(key: &str, own: &Value, workspaces: &'a [Value]) -> Option<&'a Value> {
    own.get("workspace").and_then(|_| workspaces.iter().find_map(|above| above.get("dependencies")?.get(key)))
}

fn dependencies(manifest: &Table) -> impl Iterator<Item = (&String, &Value)> {
    uses::dependencies(manifest).map(|(_, key, own)| (key, own))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    /// Returns the names of the published fields that the source does not declare.
    fn undeclared(source: &str, published: &str) -> Vec<String> {
        let whole = |rest: &str| format!("[package]\nname = 'demo'\n{rest}");
        let above = vec!["[workspace.dependencies]\nleaf = { version = '1', features = ['std'] }".to_owned()];
        let source = Manifests { own: [(MANIFEST.to_owned(), whole(source))].into(), above };
        let committed = CargoPackaging.declarations(&source).unwrap();
        let fields = fields(&toml::from_str(&whole(published)).unwrap(), &[]);
        fields.into_iter().filter(|field| committed.declares(field) == Declared::No).map(|field| field.name).collect()
    }

    #[test]
    fn what_cargo_writes_when_it_packs_is_declared() {
        for (source, published) in [
            ("", "[[bin]]\nname = 'demo'\npath = 'src/main.rs'\n[[bin]]\nname = 'b'\npath = 'src/bin/b/main.rs'"),
            ("[[bin]]\nname = 'other'", "[[bin]]\nname = 'other'\npath = 'src/main.rs'"),
            ("[[bin]]\nname = 'a'\npath = './tools/a.rs'", "[[bin]]\nname = 'a'\npath = 'tools/a.rs'"),
            ("[lib]\nproc_macro = true", "[lib]\nproc-macro = true"),
            ("[features]\ndefault = ['std', 'tester/all']", "[features]\ndefault = ['std']"),
            ("[dependencies]\nleaf = { workspace = true, features = ['a'] }", "[dependencies.leaf]\nfeatures = ['std', 'a']"),
        ] {
            assert_eq!(undeclared(source, published), [""; 0], "{published}");
        }
    }

    #[test]
    fn a_removed_or_moved_setting_is_unknown_unless_cargo_does_that_when_it_packs() {
        let on = |target: &str| format!("[target.'cfg({target})'.dependencies]\nleaf = '1'");
        for (source, published, expected) in [
            ("build = false", "", "package.build"),
            ("", "build = false", "package.build"),
            ("[lib]\npath = 'src/real.rs'", "", "lib.path"),
            ("[features]\ndefault = ['safe']", "[features]\ndefault = []", "features.default"),
            ("[dependencies]\nleaf = '1'", "", "leaf"),
            ("[dependencies]\nleaf = { optional = true }", "[dependencies.leaf]", "dependencies.leaf"),
            ("[dependencies]\nleaf = '1'", "[dependencies.leaf]\ndefault-features = false", "dependencies.leaf"),
            ("[dependencies]\nleaf = '1'", "[build-dependencies.leaf]", "dependencies.leaf"),
            (&on("windows"), &on("unix"), "dependencies.leaf"),
            (&on("any(a, b)"), &on("any(a,b)"), ""),
            ("[build_dependencies]\nleaf = { default_features = false }", "[build-dependencies.leaf]\ndefault-features = false", ""),
            ("[dependencies]\nleaf.workspace = true", "[dependencies.leaf]\ndefault-features = false", ""),
            ("[features]\ndefault = ['tester/all']\n[[bin]]\nname = 'tool'", "[features]\ndefault = []", ""),
        ] {
            let [source, published] = [source, published].map(|rest| format!("[package]\nname = 'demo'\n{rest}"));
            let above = vec!["[workspace.dependencies]\nleaf = { default-features = false }".to_owned()];
            let committed = CargoPackaging.declarations(&Manifests { own: [(MANIFEST.to_owned(), source)].into(), above }).unwrap();
            let files = crate::testing::package(&CargoPackaging, "demo.crate", &[(MANIFEST, &published), (BUILD_SCRIPT, "")]);
            let manifest = files.members.iter().find(|file| file.path == MANIFEST).unwrap();
            assert_eq!(committed.unknown_settings(&files, manifest).into_iter().collect::<String>(), expected, "{published}");
        }
    }

    #[test]
    fn a_field_that_chooses_the_compiled_code_needs_the_source() {
        for (source, published, name) in [
            ("", "[[bin]]\nname = 'demo'\npath = 'README.md'", "bin.demo"),
            ("", "[[bin]]\nname = 'git'\npath = 'src/main.rs'", "bin.git"),
            ("", "[lib]\nproc-macro = true", "lib.proc-macro"),
            ("", "[lib]\ncrate-type = ['proc-macro']", "lib.proc-macro"),
            ("[features]\ndefault = []", "[features]\ndefault = ['insecure']", "features.default"),
            ("[dependencies]\nleaf = '1'", "[dependencies.leaf]\nfeatures = ['insecure']", "leaf.features"),
        ] {
            assert_eq!(undeclared(source, published), [name]);
        }
    }
}
