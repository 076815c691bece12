//! The packaging rules for npm: what packaging tools write into `package.json`, and which fields can cause code to run. Does no I/O.

pub(crate) mod settings;

use std::collections::{BTreeMap, BTreeSet};

use quorate_normalize::ArchiveMember;
use quorate_proto::account::Effect;
use serde_json::{Map, Value, json};

use crate::contents::file_kinds::{extension, file_name, is_for_a_tool, is_resource, names_a_platform};
use crate::contents::{Contents, Declarations, Declared, Field, Loading, Manifests, PackageFile, PackagingRules, Role};
use crate::git::url::{public_repository, self_hosted_repository};
use settings::CommittedSettings;

pub(crate) const MANIFEST: &str = "package.json";
/// The file that lists the `@types` packages whose library now has its own declarations.
///
/// The last release of such a package is a stub that only depends on the library. This file is its only source.
pub const STUB_LIST: &str = "notNeededPackages.json";
/// The scripts that npm runs when it installs a package.
pub const INSTALL_SCRIPTS: [&str; 3] = ["preinstall", "install", "postinstall"];
const DEPENDENCIES: [&str; 3] = ["dependencies", "optionalDependencies", "peerDependencies"];
const ENTRY_POINTS: [&str; 5] = ["main", "module", "browser", "exports", "imports"];
/// The name of the field that makes npm link every file of a directory as a command.
const LINKED_FOLDER: &str = "directories.bin";
/// The prefixes of version ranges that packaging tools replace when they publish.
const REWRITTEN: [&str; 5] = ["workspace:", "catalog:", "file:", "link:", "*"];

/// The packaging rules of npm, pnpm and yarn.
#[derive(Clone, Copy, Debug)]
pub struct NpmPackaging;

/// What the committed `package.json` declares, including its `publishConfig`.
#[derive(Debug)]
struct Committed {
    name: String,
    fields: BTreeSet<Field>,
    /// The first version range that is given for each dependency.
    ranges: BTreeMap<String, String>,
    settings: CommittedSettings,
}

impl PackagingRules for NpmPackaging {
    fn self_hosted_source(&self, member: &PackageFile) -> Option<String> {
        let manifest = (member.path == MANIFEST).then(|| manifest(member.content()))?;
        let repository = &manifest["repository"];
        let is_git = repository["type"].as_str().is_none_or(|kind| kind.eq_ignore_ascii_case("git"));
        repository_in(repository.as_str().or(repository["url"].as_str()).filter(|_| is_git)?, self_hosted_repository)
    }

    fn loading(&self, file: &Contents, member: &PackageFile) -> Loading {
        let name = file_name(&member.path);
        // Some files are loaded without an import: npm runs `server.js` and links every file in `directories.bin`, and other tools look for
        // their settings in each dependency.
        let is_manifest = |own: &&PackageFile| own.path == MANIFEST;
        let is_link = |field: &Field| field.effect == Effect::EntryPoint && field.name == LINKED_FOLDER;
        let links_folder = file.members.iter().find(is_manifest).is_some_and(|own| own.fields().iter().any(is_link));
        let is_setting = name == MANIFEST || name.starts_with('.') || name.contains("config.") || name.contains(".plugin.");
        match extension(name) {
            _ if links_folder || member.path == "server.js" => Loading::Unknown,
            _ if member.path.starts_with('.') && is_resource(&member.path) => Loading::Never,
            _ if is_setting && !is_for_a_tool(&member.path, member.content()) => Loading::Unknown,
            "js" | "cjs" | "mjs" | "jsx" | "ts" | "cts" | "mts" | "tsx" | "json" => Loading::ByName,
            _ if is_resource(&member.path) => Loading::Never,
            _ => Loading::Unknown,
        }
    }

    fn is_foreign_source(&self, path: &str) -> bool {
        extension(path) == "py"
    }

    fn role(&self, path: &str, member: &ArchiveMember) -> Role {
        match path {
            MANIFEST => {
                let manifest = manifest(member.content.as_deref().unwrap_or_default());
                // npm may accept a manifest that this parser rejects, so an unparsable manifest is compared as an ordinary file.
                if manifest.is_object() { Role::Manifest(fields(&manifest)) } else { Role::Plain }
            }
            "binding.gyp" => Role::Hook(Effect::InstallScript),
            "npm-shrinkwrap.json" => Role::Hook(Effect::Dependency),
            ".npmignore" => Role::Metadata,
            _ => Role::Plain,
        }
    }

    fn is_source_manifest(&self, path: &str) -> bool {
        path == MANIFEST || path == STUB_LIST
    }

    fn add_implied_manifests(&self, source: &mut Manifests, published: &Contents) {
        // The name comes from the registry's file name, because the uploader can write any name into the manifest.
        let name = published.file.strip_suffix(&format!("-{}.tgz", published.version)).unwrap_or_default();
        let list = manifest(source.text(STUB_LIST).as_bytes());
        if let Some(library) = list["packages"][name]["libraryName"].as_str() {
            source.own.entry(MANIFEST.to_owned()).or_insert_with(|| json!({ "dependencies": { library: "*" } }).to_string());
        }
    }

    fn declarations(&self, source: &Manifests) -> Option<Box<dyn Declarations>> {
        let text = source.text(MANIFEST).as_bytes();
        let own = manifest(text);
        let fields = [fields(&own), fields(&own["publishConfig"])].concat();
        let dependencies = fields.iter().rev().filter(|field| field.effect == Effect::Dependency);
        Some(Box::new(Committed {
            name: own["name"].as_str().unwrap_or_default().to_owned(),
            ranges: dependencies.map(|field| (field.name.clone(), field.value.clone())).collect(),
            fields: fields.into_iter().collect(),
            settings: CommittedSettings::of(text),
        }))
    }

    fn entry_repeats_manifest(&self) -> bool {
        true
    }

    fn optional_dependencies(&self, member: &PackageFile) -> Vec<String> {
        let own = if member.path == MANIFEST { manifest(member.content()) } else { Value::Null };
        let peers = own["peerDependencies"].as_object().into_iter().flat_map(Map::keys);
        peers.filter(|name| is_optional_peer(&own, name)).cloned().collect()
    }
}

impl Declarations for Committed {
    fn declares(&self, field: &Field) -> Declared {
        if self.declares_verbatim(field) {
            return Declared::Yes;
        }
        // A dependency with a URL or an alias installs a different package than its name says, so it must be declared exactly.
        if field.effect != Effect::Dependency || field.value.contains([':', '/']) {
            return Declared::No;
        }
        match self.ranges.get(&field.name) {
            Some(range) if REWRITTEN.iter().any(|start| range.starts_with(start)) => Declared::Yes,
            Some(_) => Declared::Derivable,
            None if is_platform_package(&field.name, &self.name) => Declared::Derivable,
            None => Declared::No,
        }
    }

    fn declares_verbatim(&self, field: &Field) -> bool {
        self.fields.contains(field)
    }

    fn unknown_settings(&self, _: &Contents, manifest: &PackageFile) -> BTreeSet<String> {
        if manifest.path == MANIFEST { self.settings.unknown(manifest.content()) } else { BTreeSet::new() }
    }

    fn differing_settings(&self, _: &Contents, manifest: &PackageFile) -> BTreeSet<String> {
        if manifest.path == MANIFEST { self.settings.differing(manifest.content()) } else { BTreeSet::new() }
    }
}

/// Returns whether a manifest names a dependency only as an optional peer. npm installs all others, including `optionalDependencies`.
fn is_optional_peer(manifest: &Value, name: &str) -> bool {
    manifest["peerDependenciesMeta"][name]["optional"] == true
        && ["dependencies", "optionalDependencies"].iter().all(|table| manifest[table][name].is_null())
}

/// Returns the dependencies that npm installs by default for a manifest, or for a version in the registry's metadata.
pub fn default_dependencies(manifest: &Value) -> Vec<Field> {
    let is_installed = |field: &Field| field.effect == Effect::Dependency && !is_optional_peer(manifest, &field.name);
    fields(manifest).into_iter().filter(is_installed).collect()
}

/// Returns whether `dependency` is named like a platform-specific binary package of `package`, as `demo-linux-x64` is for `demo`.
fn is_platform_package(dependency: &str, package: &str) -> bool {
    let family = package.trim_start_matches('@').split('/').next().unwrap_or_default();
    let rest = dependency.trim_start_matches('@').strip_prefix(family);
    rest.is_some_and(|rest| rest.starts_with(['/', '-']) && names_a_platform(rest))
}

/// Returns whether the text of a [`STUB_LIST`] says that `version` of `@types/NAME` is a stub.
pub fn is_listed_stub(name: &str, version: &str, list: &[u8]) -> bool {
    manifest(list)["packages"][name]["asOfVersion"] == version
}

/// Returns the fields that the registry's metadata (`entry`) has and the tarball's `package.json` (`packed`) lacks.
///
/// The uploader controls both, and npm obeys the registry's metadata, so an attacker can hide a script or a dependency there.
pub fn only_indexed(entry: &Value, packed: &Value) -> Vec<Field> {
    let indexed = json!({
        "scripts": entry["scripts"],
        "dependencies": entry["dependencies"],
        "optionalDependencies": entry["optionalDependencies"],
        "peerDependencies": entry["peerDependencies"],
    });
    let own = fields(packed);
    let bundled = ["bundleDependencies", "bundledDependencies"].map(|key| packed[key].as_array());
    // Some differences are normal: when npm publishes, it adds an install script for `binding.gyp`, adds a range for each bundled package,
    // and normalizes URLs.
    let is_known = |field: &Field| {
        let mut known = own.iter().filter(|known| known.effect == field.effect && known.name == field.name);
        let is_bundled = field.value == "*" && bundled.iter().flatten().any(|names| names.iter().any(|name| *name == field.name));
        let is_made_mandatory = is_optional_peer(packed, &field.name) && !is_optional_peer(entry, &field.name);
        is_bundled || field.value == "node-gyp rebuild" || (known.any(|known| is_respelt(known, field)) && !is_made_mandatory)
    };
    let mut found: Vec<_> = fields(&indexed).into_iter().filter(|field| !is_known(field)).collect();
    let linked = fields(&json!({ "name": packed["name"], "bin": entry["bin"] }));
    found.extend(linked.into_iter().filter(|program| !links(packed, program)));
    found
}

/// Returns whether the tarball's manifest declares `program`, which is a `bin` entry in the registry's metadata.
///
/// npm derives those entries from a `bin` object, string or array, or from `directories.bin`.
fn links(packed: &Value, program: &Field) -> bool {
    let parts = |path: &str| -> Vec<String> {
        path.split(['/', '\\', ':']).filter(|part| !matches!(*part, "" | "." | "..")).map(str::to_owned).collect()
    };
    let (name, path) = (parts(&program.name).pop(), parts(&program.value));
    let is_it = |own_name: &str, own_path: &Value| parts(own_name).pop() == name && own_path.as_str().map(parts).as_ref() == Some(&path);
    let is_in_folder = packed["directories"]["bin"].as_str().is_some_and(|folder| path.starts_with(&parts(folder)));
    let is_declared = match &packed["bin"] {
        Value::Object(table) => table.iter().any(|(own_name, own_path)| is_it(own_name, own_path)),
        Value::Array(list) => list.iter().any(|own| is_it(own.as_str().unwrap_or_default(), own)),
        own => is_it(packed["name"].as_str().unwrap_or_default(), own),
    };
    // The registry's metadata may repeat a `bin` array verbatim. An empty path is harmless, because it links nothing.
    let is_repeated = packed["bin"].is_array() && serde_json::from_str::<Value>(&program.value).is_ok_and(|list| list == packed["bin"]);
    is_declared || is_repeated || path.is_empty() || (is_in_folder && path.last() == name.as_ref())
}

/// Returns whether a field of the tarball's manifest and a field of the registry's metadata differ at most in spelling.
fn is_respelt(packed: &Field, indexed: &Field) -> bool {
    if indexed.effect == Effect::InstallScript {
        return packed.value.trim_start_matches("node_modules/.bin/") == indexed.value.trim_start_matches("node_modules/.bin/");
    }
    installs(&packed.value) == installs(&indexed.value)
}

/// Normalizes a dependency specifier to a pair: the version range or URL, and the git revision after `#`.
fn installs(value: &str) -> (String, &str) {
    let value = value.trim();
    let (place, revision) = value.split_once('#').or_else(|| value.split_once("/tree/")).unwrap_or((value, ""));
    let place = match place {
        "" => "*",
        url if url.contains("://") => url.trim_start_matches("git+").trim_end_matches('/').trim_end_matches(".git"),
        other => other,
    };
    // A URL with a longer path is not reduced to its repository, because it names a specific file, such as the archive of a commit.
    let repository = repository_in(place, public_repository).filter(|address| place.matches('/').count() <= address.matches('/').count());
    (repository.unwrap_or_else(|| place.to_owned()), revision)
}

/// Returns the names of all scripts that can run at installation.
///
/// These are the install scripts, the scripts that they call (as in `npm run setup`), and the `pre` and `post` hooks of each.
fn install_scripts(scripts: &Value) -> BTreeSet<&str> {
    let (mut reached, mut open) = (BTreeSet::new(), INSTALL_SCRIPTS.map(str::to_owned).to_vec());
    while let Some(name) = open.pop() {
        let Some((name, command)) = scripts.as_object().and_then(|all| all.get_key_value(&name)) else { continue };
        if reached.insert(name.as_str()) {
            let named = command.as_str().unwrap_or_default().split([' ', ';', '&', '|', '"', '\'', '(', ')']);
            open.extend(named.map(str::to_owned).chain([format!("pre{name}"), format!("post{name}")]));
        }
    }
    reached
}

fn fields(manifest: &Value) -> Vec<Field> {
    let field = |effect, name: &str, value: &Value| {
        let text = value.as_str().map_or_else(|| value.to_string(), |text| text.trim_start_matches("./").to_owned());
        (!value.is_null()).then(|| Field::new(effect, name, &text))
    };
    let bare = manifest["name"].as_str().and_then(|name| name.rsplit('/').next()).unwrap_or("bin");
    // npm also accepts a string or an array where it expects an object.
    let table = |effect, key: &str, single: &str| match &manifest[key] {
        Value::Object(table) => table.iter().map(|(name, value)| field(effect, name, value)).collect(),
        other => vec![field(effect, single, other)],
    };
    let scripts =
        install_scripts(&manifest["scripts"]).into_iter().map(|name| field(Effect::InstallScript, name, &manifest["scripts"][name]));
    let dependencies = DEPENDENCIES.into_iter().flat_map(|key| table(Effect::Dependency, key, key));
    let entry_points = ENTRY_POINTS.map(|key| field(Effect::EntryPoint, key, &manifest[key]).filter(|_| !is_unset(key, &manifest[key])));
    let mut programs: Vec<_> = table(Effect::EntryPoint, "bin", bare);
    programs.push(field(Effect::EntryPoint, LINKED_FOLDER, &manifest["directories"]["bin"]));
    scripts.chain(dependencies).chain(entry_points).chain(programs).flatten().collect()
}

/// Returns whether a key of a manifest has the same effect as no key. Node.js ignores an empty `main`.
fn is_unset(key: &str, value: &Value) -> bool {
    key == "main" && value == ""
}

/// Parses a `package.json`, with or without a byte order mark. Returns JSON `null` if the text is not a JSON object.
pub fn manifest(text: &[u8]) -> Value {
    let text = text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(text);
    serde_json::from_slice(text).ok().filter(Value::is_object).unwrap_or_default()
}

/// Returns the repository URL for any of npm's notations, such as `github:owner/name`.
///
/// The `repository` callback decides which git hosts are accepted.
pub fn repository_in(text: &str, repository: fn(&str) -> Option<String>) -> Option<String> {
    let text = text.trim();
    let text = text.strip_prefix("git+").unwrap_or(text);
    // An address for SSH stays one, because it says nothing about the web server's port.
    let protocol = if text.starts_with("ssh://") { "ssh" } else { "https" };
    let url_of = |rest: &str| {
        format!("{protocol}://{}", rest.rsplit_once('@').filter(|(user, _)| !user.contains('/')).map_or(rest, |(_, rest)| rest))
    };
    for (prefix, forge) in [("github:", "github.com"), ("gitlab:", "gitlab.com"), ("bitbucket:", "bitbucket.org")] {
        if let Some(rest) = text.strip_prefix(prefix) {
            return repository(&format!("https://{forge}/{rest}"));
        }
    }
    for scheme in ["git://", "ssh://", "http://", "https://", "git:"] {
        if let Some(rest) = text.strip_prefix(scheme) {
            // A number after the colon is a port, unless only a name follows it, as in `host:1234/name`.
            if url::Url::parse(text).is_ok_and(|url| url.port().is_some() && url.path().trim_matches('/').contains('/')) {
                return repository(text);
            }
            return repository(&url_of(rest)).or_else(|| repository(&url_of(&rest.replacen(':', "/", 1))));
        }
    }
    if let Some(rest) = text.strip_prefix("git@") {
        return repository(&format!("ssh://{}", rest.replacen(':', "/", 1)));
    }
    let is_short = text.matches('/').count() == 1 && !text.contains(':');
    is_short.then(|| repository(&format!("https://github.com/{text}"))).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_not_taken_for_an_owner() {
        let found = |text| repository_in(text, crate::git::url::self_hosted_repository);
        assert_eq!(found("git+https://git.example:3000/o/n.git").as_deref(), Some("https://git.example:3000/o/n"));
        assert_eq!(found("git+ssh://git@git.example:2222/o/n.git").as_deref(), Some("https://git.example/o/n"));
    }

    #[test]
    fn a_program_of_the_entry_must_follow_from_the_manifest() {
        for (mut packed, bin, expected) in [
            (json!({}), json!({ "tsc": "README.md" }), vec!["tsc"]),
            (json!({ "bin": "./cli.js" }), json!({ "demo": "cli.js" }), vec![]),
            (json!({ "bin": "./cli.js" }), json!("./cli.js"), vec![]),
            (json!({ "bin": "cli.js" }), json!({ "demo": "cli.js", "tsc": "cli.js" }), vec!["tsc"]),
            (json!({ "bin": { "@s/a": "bin\\a.js" } }), json!({ "a": "bin/a.js" }), vec![]),
            (json!({ "bin": { "a": "a.js" } }), json!({ "a": "reset.sh" }), vec!["a"]),
            (json!({ "bin": ["bin/a"] }), json!({ "a": "bin/a" }), vec![]),
            (json!({ "bin": ["bin/a"] }), json!(["bin/a"]), vec![]),
            (json!({ "directories": { "bin": "./bin" } }), json!({ "a": "bin/a", "tsc": "bin/a", "b": "b" }), vec!["b", "tsc"]),
        ] {
            packed["name"] = "@scope/demo".into();
            let mut found: Vec<_> = only_indexed(&json!({ "bin": bin }), &packed).into_iter().map(|field| field.name).collect();
            found.sort();
            assert_eq!(found, expected, "{packed}");
        }
    }

    #[test]
    fn the_entry_may_not_install_an_optional_peer() {
        let packed = json!({ "peerDependencies": { "peer": "1" }, "peerDependenciesMeta": { "peer": { "optional": true } } });
        let mut required = packed.clone();
        required["dependencies"] = json!({ "peer": "1" });
        for (entry, is_mismatch) in [(packed.clone(), false), (json!({ "peerDependencies": { "peer": "1" } }), true), (required, true)] {
            assert_eq!(!only_indexed(&entry, &packed).is_empty(), is_mismatch, "{entry}");
        }
    }

    #[test]
    fn only_the_spelling_of_a_dependency_may_differ() {
        for (packed, indexed, is_same) in [
            ("o/n#v1", "github:o/n#v1", true),
            ("git@github.com:o/n.git", "git+ssh://git@github.com/o/n.git", true),
            ("https://github.com/o/n/tree/next", "git+https://github.com/o/n.git#next", true),
            ("https://git.example/n", "git+https://git.example/n.git", true),
            ("", "*", true),
            ("o/n#v1", "github:o/n", false),
            ("o/n", "gitlab:o/n", false),
            ("o/n", "n/o", false),
            ("o/n", "https://github.com/o/n/archive/other.tar.gz", false),
            ("1.0.0", ">1.0.0", false),
        ] {
            assert_eq!(installs(packed) == installs(indexed), is_same, "{packed} and {indexed}");
        }
    }
}
