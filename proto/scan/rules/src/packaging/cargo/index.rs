//! Compares a crate's line in the registry's index with the `Cargo.toml` in the crate.
//!
//! Cargo resolves dependencies and features from the index alone, and some registries write the index from what the uploader states.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::account::Effect;
use serde::Deserialize;
use toml::{Table, Value};

use super::uses::{Section, Use, dependencies};
use super::{MANIFEST, published_manifest, texts};
use crate::contents::{Contents, Field};

/// The name by which the index of another registry refers to the public one.
const PUBLIC_INDEX: &str = "https://github.com/rust-lang/crates.io-index";

#[derive(Deserialize)]
struct Line {
    deps: Option<Vec<Dependency>>,
    features: Option<BTreeMap<String, Vec<String>>>,
    features2: Option<BTreeMap<String, Vec<String>>>,
}

#[derive(Deserialize)]
struct Dependency {
    name: String,
    package: Option<String>,
    req: String,
    kind: Option<String>,
    target: Option<String>,
    registry: Option<String>,
    optional: Option<bool>,
    default_features: Option<bool>,
    features: Option<Vec<String>>,
}

/// Returns the dependencies and features in which the index `line` differs from the crate's own manifest.
///
/// `is_same_range` says whether two version requirements differ only in spelling. The result is empty if cargo could not read the line or
/// the manifest either, because it then builds nothing.
pub fn only_indexed(line: &str, published: &Contents, is_same_range: fn(&str, &str) -> bool) -> Vec<Field> {
    let manifest = published.members.iter().find(|member| member.path == MANIFEST).and_then(published_manifest);
    let both = serde_json::from_str(line).ok().zip(manifest);
    both.map_or_default(|(line, manifest)| mismatches(line, &manifest, is_same_range))
}

fn mismatches(line: Line, manifest: &Table, is_same_range: fn(&str, &str) -> bool) -> Vec<Field> {
    let mut found = Vec::new();
    for indexed in line.deps.iter().flatten().filter(|indexed| indexed.kind.as_deref() != Some("dev")) {
        if !dependencies(manifest).any(|(section, key, own)| indexed.repeats(section, key, own, is_same_range)) {
            found.push(Field::new(Effect::Dependency, indexed.package.as_ref().unwrap_or(&indexed.name), &indexed.req));
        }
    }
    // Cargo refuses any other feature that the index lacks.
    let mut features = BTreeMap::from([("default".to_owned(), Vec::new())]);
    for (feature, values) in [line.features, line.features2].into_iter().flatten().flatten() {
        features.entry(feature).or_default().extend(values);
    }
    for (feature, values) in features {
        let own = manifest.get("features").and_then(|features| features.get(&feature));
        // Some registries list the feature that cargo defines for each optional dependency.
        let is_implicit = |value: &str| own.is_none() && feature != "default" && value.strip_prefix("dep:") == Some(&feature);
        let added = values.iter().filter(|value| !is_implicit(value) && texts(own).all(|known| known != *value));
        let removed = texts(own).filter(|known| values.iter().all(|value| value != known)).map(|known| format!("without {known}"));
        found.extend(added.cloned().chain(removed).map(|value| Field::new(Effect::EntryPoint, &format!("features.{feature}"), &value)));
    }
    found
}

impl Dependency {
    /// Returns whether this dependency of the index builds the same as the manifest's dependency `own`, which has the name `key` there.
    fn repeats(&self, section: Section, key: &str, own: &Value, is_same_range: fn(&str, &str) -> bool) -> bool {
        let indexed_use = Use {
            section: Section::new(self.target.as_deref().unwrap_or_default(), self.kind.as_deref() == Some("build")),
            is_optional: self.optional == Some(true),
            has_default_features: self.default_features != Some(false),
        };
        let features: BTreeSet<_> = self.features.iter().flatten().map(String::as_str).collect();
        let own_registry = own.get("registry-index").and_then(Value::as_str);
        own.get("package").and_then(Value::as_str).unwrap_or(key) == self.package.as_ref().unwrap_or(&self.name)
            && is_same_range(own.get("version").unwrap_or(own).as_str().unwrap_or("*"), &self.req)
            && indexed_use == Use::of(section, own, None)
            && features == texts(own.get("features")).collect()
            && self.registry.as_deref().is_none_or(|registry| registry == own_registry.unwrap_or(PUBLIC_INDEX))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::*;

    #[test]
    fn the_index_must_build_the_same_as_the_manifest() {
        let manifest = "[dependencies]\nleaf = '1'\nkey = { package = 'fast', version = '2', optional = true, features = ['std'] }\n\
            [dev-dependencies]\ntester = '1'\n[features]\ndefault = []\nspeed = ['key/simd']";
        let fast = json!({ "name": "key", "package": "fast", "req": "2", "optional": true, "features": ["std"] });
        for (line, expected) in [
            (json!({ "deps": [{ "name": "leaf", "req": "1" }, fast], "features": { "speed": ["key/simd"], "key": ["dep:key"] } }), ""),
            (json!({ "deps": [{ "name": "other", "req": "1", "kind": "dev" }] }), ""),
            (json!({ "deps": [{ "name": "other", "req": "1", "kind": "build" }] }), "other"),
            (json!({ "deps": [{ "name": "tester", "req": "1" }] }), "tester"),
            (json!({ "deps": [{ "name": "leaf", "req": "=1.0.0" }] }), "leaf"),
            (json!({ "deps": [{ "name": "leaf", "package": "other", "req": "1" }] }), "other"),
            (json!({ "deps": [{ "name": "leaf", "req": "1", "features": ["insecure"] }] }), "leaf"),
            (json!({ "deps": [{ "name": "leaf", "req": "1", "default_features": false }] }), "leaf"),
            (json!({ "deps": [{ "name": "key", "package": "fast", "req": "2" }] }), "fast"),
            (json!({ "deps": [{ "name": "leaf", "req": "1", "registry": PUBLIC_INDEX }] }), ""),
            (json!({ "deps": [{ "name": "leaf", "req": "1", "registry": "sparse+https://registry.example/" }] }), "leaf"),
            (json!({ "deps": [{ "name": "leaf", "req": "1", "kind": "build" }] }), "leaf"),
            (json!({ "deps": [{ "name": "leaf", "req": "1", "target": "cfg(unix)" }] }), "leaf"),
            (json!({ "deps": [{ "name": "key", "package": "fast", "req": "2", "optional": true }] }), "fast"),
            (json!({ "features": { "speed": [] } }), "features.speed"),
            (json!({ "features2": { "default": ["dep:key"] } }), "features.default"),
        ] {
            let found = mismatches(serde_json::from_value(line.clone()).unwrap(), &toml::from_str(manifest).unwrap(), |a, b| a == b);
            assert_eq!(found.into_iter().map(|field| field.name).collect::<String>(), expected, "{line}");
        }
    }
}
