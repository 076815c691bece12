//! Finds the packages of a workspace that another one needs, in the order in which they must be built.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_inspect::source::ResolveError;
use quorate_registries::npm::packument::word;
use serde_json::Value;

use super::{folders, manifest_in};

/// A package of the same workspace.
#[derive(Clone, Debug, PartialEq)]
pub struct Sibling {
    /// Its folder in the source tree.
    pub folder: PathBuf,
    /// Its `package.json`.
    pub manifest: Value,
}

/// The packages below `root` that the package in `folder` needs. Each comes after those that it needs itself.
pub fn needed(tree: &Path, root: &Path, folder: &Path, manifest: &Value) -> Result<Vec<Sibling>, ResolveError> {
    let mut known = BTreeMap::new();
    for inner in folders(&tree.join(root)).into_iter().skip(1).map(|inner| root.join(inner)).filter(|inner| inner != folder) {
        let Some(manifest) = manifest_in(tree, &inner)? else { continue };
        if let Some(name) = word(&manifest["name"]).map(str::to_owned) {
            // Test data deeper in the tree may use the same name.
            known.entry(name).or_insert(Sibling { folder: inner, manifest });
        }
    }
    let mut ordered = Vec::new();
    add(manifest, &mut known, &mut ordered);
    Ok(ordered)
}

fn add(manifest: &Value, known: &mut BTreeMap<String, Sibling>, ordered: &mut Vec<Sibling>) {
    let kinds = ["dependencies", "devDependencies"].map(|kind| &manifest[kind]);
    let required = kinds.into_iter().filter_map(Value::as_object).flat_map(|required| required.keys().cloned());
    // The task runner nx has further requirements, under names of its own.
    let implicit = manifest["nx"]["implicitDependencies"].as_array().into_iter().flatten();
    let find = |wanted: &Value| known.iter().find(|(name, one)| *wanted == **name || one.manifest["nx"]["name"] == *wanted);
    let names: Vec<String> = required.chain(implicit.filter_map(find).map(|(name, _)| name.clone())).collect();
    for name in names {
        // Each package is taken once, so packages that need each other end here.
        if let Some(sibling) = known.remove(&name) {
            add(&sibling.manifest, known, ordered);
            ordered.push(sibling);
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use serde_json::json;

    #[test]
    fn needed_packages_come_after_those_that_they_need() {
        let dir = tempfile::tempdir().unwrap();
        let packages = [("demo", json!({ "b": "1" })), ("a", json!({ "b": "1" })), ("b", json!({ "c": "workspace:*", "x": "1" }))];
        for (name, required) in packages.into_iter().chain([("c", json!({ "b": "1" })), ("other", json!({ "a": "1" }))]) {
            let folder = dir.path().join("top/packages").join(name);
            std::fs::create_dir_all(&folder).unwrap();
            std::fs::write(folder.join("package.json"), json!({ "name": name, "dependencies": required }).to_string()).unwrap();
        }
        let manifest = json!({ "dependencies": { "b": "1" }, "devDependencies": { "a": "1", "demo": "1" } });
        let found = needed(dir.path(), Path::new("top"), Path::new("top/packages/demo"), &manifest).unwrap();
        let folders: Vec<_> = found.iter().filter_map(|sibling| sibling.folder.to_str()).collect();
        assert_eq!(folders, ["top/packages/c", "top/packages/b", "top/packages/a"]);
        let implicit = json!({ "nx": { "implicitDependencies": ["a"] } });
        assert_eq!(needed(dir.path(), Path::new("top"), Path::new("top/packages/demo"), &implicit).unwrap(), found);
    }
}
