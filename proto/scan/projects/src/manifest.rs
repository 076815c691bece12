//! Reads a manifest, and says whether a lock file stands for it.

use std::path::Path;

use quorate_lockfile::declared::{Manifest, split_requirement};
use quorate_lockfile::decode;
use quorate_lockfile::project::Open;
use serde_json::Value;

use crate::names::Family;

pub(crate) fn parse(path: &Path, bytes: &[u8]) -> Option<Manifest> {
    Manifest::parse(&path.file_name()?.to_string_lossy(), &decode(bytes)?)
}

/// Reads a manifest together with the files from which it takes requirements.
pub(crate) fn read_manifest(path: &Path, open: Open<'_>) -> Option<Manifest> {
    Some(parse(path, &open(path).ok()?)?.with_requirement_files(&|name| decode(&open(&path.with_file_name(name)).ok()?)))
}

/// The packages that a manifest requires on every machine. `None` if it has no dependencies; empty if their names cannot be read.
pub(crate) fn required(file_name: &str, text: &str) -> Option<Vec<String>> {
    let has = |mark: &str| text.replace(char::is_whitespace, "").contains(mark).then(Vec::new);
    let (document, tables): (Option<Value>, &[&str]) = match file_name.to_ascii_lowercase().as_str() {
        "package.json" => (serde_json::from_str(text).ok(), &["/dependencies", "/devDependencies", "/optionalDependencies"]),
        "cargo.toml" => (toml::from_str(text).ok(), &["/dependencies", "/dev-dependencies", "/build-dependencies"]),
        "pyproject.toml" => (toml::from_str(text).ok(), &["/project/dependencies", "/tool/poetry/dependencies"]),
        "pipfile" => (toml::from_str(text).ok(), &["/packages", "/dev-packages"]),
        "setup.py" | "setup.cfg" => return has("install_requires").or_else(|| has("extras_require")),
        _ => return has("dependencies{").map(|_| in_gradle_script(text)),
    };
    let Some(document) = document else { return has("ependencies") };
    let names = tables.iter().filter_map(|table| document.pointer(table)).flat_map(|table| match table {
        Value::Object(members) => members.iter().map(|(name, how)| of_member(name, how)).collect(),
        Value::Array(lines) => lines.iter().map(|line| of_requirement(line.as_str()?)).collect(),
        _ => Vec::new(),
    });
    let names: Vec<_> = names.filter(|name| *name != Some("python")).collect();
    (!names.is_empty() || has_other_dependencies(&document)).then(|| names.into_iter().flatten().map(str::to_owned).collect())
}

/// Whether a manifest has dependencies that only some installations get, or that a build computes.
fn has_other_dependencies(document: &Value) -> bool {
    let is_filled = |value: &Value| value.as_object().is_some_and(|it| !it.is_empty()) || value.as_array().is_some_and(|it| !it.is_empty());
    let members = |pointer: &str| document.pointer(pointer).and_then(Value::as_object).into_iter().flat_map(|table| table.values());
    let lists = ["/project/optional-dependencies", "/dependency-groups", "/tool/pdm/dev-dependencies"].into_iter().flat_map(members);
    let groups = ["/tool/poetry/group", "/target"].into_iter().flat_map(members);
    let of_groups = groups.flat_map(|group| ["dependencies", "dev-dependencies", "build-dependencies"].map(|key| &group[key]));
    let tables = ["/peerDependencies", "/workspace/dependencies", "/tool/poetry/dev-dependencies", "/tool/uv/dev-dependencies"];
    let is_dynamic = document["project"]["dynamic"].as_array().is_some_and(|keys| keys.iter().any(|key| key == "dependencies"));
    is_dynamic || lists.chain(of_groups).chain(tables.into_iter().filter_map(|table| document.pointer(table))).any(is_filled)
}

/// The artifacts that a Gradle script puts on the runtime class path with literal coordinates, such as `api "group:name:1.0"`.
fn in_gradle_script(text: &str) -> Vec<String> {
    // A constraint has the same form and requires nothing, and a comment can span lines.
    let lines = text.lines().take_while(|line| !line.contains("constraints") && !line.contains("/*"));
    let artifact = |line: &str| {
        let (configuration, rest) = line.split_once(['"', '\''])?;
        let is_required = ["api", "implementation", "runtimeOnly"].contains(&configuration.trim_matches([' ', '\t', '(']));
        let name = rest.split(['"', '\'']).next()?.split(':').nth(1)?;
        (is_required && !name.contains('$')).then(|| name.to_owned())
    };
    lines.filter_map(artifact).collect()
}

/// `None` for a dependency that a lock file may lack or call otherwise: a folder, an alias, one for some machines only.
fn of_member<'m>(name: &'m str, how: &Value) -> Option<&'m str> {
    let is_plain = how.as_str().is_some_and(|range| !range.contains([':', '/']))
        || how.as_object().is_some_and(|it| it.keys().all(|key| ["version", "features", "extras"].contains(&key.as_str())));
    is_plain.then_some(name)
}

fn of_requirement(line: &str) -> Option<&str> {
    (!line.contains(';')).then(|| split_requirement(line).0)
}

/// A text in the spelling in which names are compared.
pub(crate) fn comparable(family: Family, text: &str) -> String {
    if family == Family::Python { text.to_ascii_lowercase().replace(['_', '.'], "-") } else { text.to_owned() }
}

/// Whether a lock file has a name or path as a whole word. Both are [`comparable`].
pub(crate) fn mentions(lock: &str, word: &str) -> bool {
    let is_end = |next: Option<char>| next.is_none_or(|c| !c.is_ascii_alphanumeric() && !"-_".contains(c));
    lock.match_indices(word).any(|(at, _)| is_end(lock[..at].chars().next_back()) && is_end(lock[at + word.len()..].chars().next()))
}
