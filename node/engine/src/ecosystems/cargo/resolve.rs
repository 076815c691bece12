//! Finds a crate in a source tree.
//!
//! Manifests show which folder of a tree holds the crate. They can inherit values from their workspace.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_inspect::registry::cargo::search::{self, FILE};
pub use quorate_inspect::registry::cargo::search::{CargoManifest, named, wanted};
use quorate_inspect::source::ResolveError;
use quorate_registries::cargo::index::CrateName;
use semver::Version;

use crate::ecosystems::cargo::release::Facts;

const MANIFEST_BYTES_MAX: u64 = 2 << 20;
/// Limits for one tree: manifests to read, folders to visit, and their depth.
const MANIFESTS_MAX: usize = 2000;
const FOLDERS_MAX: usize = 50_000;
const DEPTH_MAX: usize = 8;
/// Limits for dependencies: names per tree, and the depth of nested tables.
const NAMES_MAX: usize = 5000;
const TABLE_DEPTH_MAX: usize = 8;

/// Facts about a crate from its source tree.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    /// The folder of the workspace, or the crate's own folder if there is none.
    pub workspace: PathBuf,
    /// The text of the crate's own manifest.
    pub text: String,
    /// The text of the workspace's manifest.
    pub workspace_text: String,
    /// Whether the workspace has a lock file.
    pub has_lock: bool,
    /// Every crate that any manifest of the tree depends on.
    pub dependencies: BTreeSet<CrateName>,
}

/// Finds the crate in a tree. Looks in the folder `shown`, then in the one that the published file names, then
/// searches all folders by name.
pub fn find(facts: &Facts, tree: &Path, shown: Option<&Path>) -> Result<(PathBuf, Manifest), ResolveError> {
    let manifests = manifests(tree)?;
    let bytes = |folder: &Path| manifests.iter().find(|(own, _)| own == folder).map(|(_, bytes)| bytes.as_slice());
    let mut said = Vec::new();
    let hint = shown.map(Path::to_owned).or_else(|| facts.published.folder.as_ref().map(PathBuf::from));
    for folder in hint.iter().chain(manifests.iter().map(|(folder, _)| folder)) {
        let workspace = workspace_of(folder, &manifests);
        let Some(named) = bytes(folder).and_then(|own| named(own, bytes(&workspace))) else { continue };
        let version = named.version.as_deref().and_then(|text| Version::parse(text).ok());
        if named.name.as_deref() != Some(facts.name.as_str()) {
            continue;
        }
        if version.is_none_or(|version| version == facts.version) {
            // `symlink_metadata` does not follow a symbolic link out of the tree.
            let has_lock = tree.join(&workspace).join("Cargo.lock").symlink_metadata().is_ok();
            let dependencies = dependencies(manifests.iter().map(|(_, bytes)| bytes.as_slice()));
            let text = |folder| bytes(folder).map_or_default(|own| String::from_utf8_lossy(own).into_owned());
            let (text, workspace_text) = (text(folder), text(&workspace));
            return Ok((folder.clone(), Manifest { workspace, text, workspace_text, has_lock, dependencies }));
        }
        said.push(named.version.unwrap_or_default());
    }
    let reason = match said.first() {
        Some(version) => format!("the source has version {version} of {}, not {}", facts.name, facts.version),
        None => format!("the source has no crate {}", facts.name),
    };
    Err(ResolveError::None(reason.chars().filter(|c| !c.is_control()).take(300).collect()))
}

/// The nearest workspace folder at or above `folder`; `folder` itself if there is none.
fn workspace_of(folder: &Path, manifests: &[(PathBuf, Vec<u8>)]) -> PathBuf {
    let is_workspace = |above: &&Path| {
        let own = manifests.iter().find(|(folder, _)| folder == above);
        own.is_some_and(|(_, bytes)| search::is_workspace(bytes))
    };
    folder.ancestors().find(is_workspace).unwrap_or(folder).to_owned()
}

/// All manifests of a tree with their folders, top folders first.
fn manifests(tree: &Path) -> Result<Vec<(PathBuf, Vec<u8>)>, ResolveError> {
    let mut found = Vec::new();
    let mut level = vec![PathBuf::new()];
    let mut folders = 0;
    for _ in 0..DEPTH_MAX {
        let mut next = Vec::new();
        for folder in level {
            folders += 1;
            if found.len() >= MANIFESTS_MAX || folders > FOLDERS_MAX {
                return Ok(found);
            }
            // An unreadable or oversized manifest cannot belong to this crate, so it is skipped.
            if let Ok(Some(bytes)) = tree::read(tree, folder.join(FILE), MANIFEST_BYTES_MAX) {
                found.push((folder.clone(), bytes));
            }
            let entries = std::fs::read_dir(tree.join(&folder)).map_err(ResolveError::Disk)?.flatten();
            let below = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
            next.extend(below.map(|entry| folder.join(entry.file_name())).filter(|path| !path.ends_with(".git")));
        }
        next.sort();
        level = next;
    }
    Ok(found)
}

/// Crates that any of the manifests depends on, for any purpose and target.
fn dependencies<'a>(manifests: impl Iterator<Item = &'a [u8]>) -> BTreeSet<CrateName> {
    let mut names = BTreeSet::new();
    for bytes in manifests {
        if let Ok(table) = toml::from_str::<toml::Table>(&String::from_utf8_lossy(bytes)) {
            collect(&table, TABLE_DEPTH_MAX, &mut names);
        }
    }
    names
}

fn collect(table: &toml::Table, depth_left: usize, names: &mut BTreeSet<CrateName>) {
    for (key, value) in table {
        let Some(inner) = value.as_table().filter(|_| depth_left > 0) else { continue };
        if matches!(key.as_str(), "dependencies" | "dev-dependencies" | "build-dependencies" | "dev_dependencies" | "build_dependencies") {
            let name =
                |(key, value): (&String, &toml::Value)| value.get("package").and_then(toml::Value::as_str).unwrap_or(key).parse().ok();
            names.extend(inner.iter().filter_map(name).take(NAMES_MAX.saturating_sub(names.len())));
        } else if matches!(key.as_str(), "workspace" | "target") || depth_left < TABLE_DEPTH_MAX {
            collect(inner, depth_left - 1, names);
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_crate_of_a_workspace_is_found_by_its_name_and_version() {
        let dir = tempfile::tempdir().unwrap();
        let write = |folder: &str, text: &str| {
            std::fs::create_dir_all(dir.path().join(folder)).unwrap();
            std::fs::write(dir.path().join(folder).join(FILE), text).unwrap();
        };
        write("", "[workspace]\nmembers = ['crates/*']\n[workspace.package]\nversion = '1.0.0'\n");
        write(
            "crates/a",
            "[package]\nname = 'a'\nversion.workspace = true\n[dependencies]\nx = '1'\n[target.'cfg(unix)'.dev-dependencies]\ny = { package = 'z', version = '1' }\n",
        );
        write("old/a", "[package]\nname = 'a'\nversion = '0.9.0'\n");
        let facts = |name: &str, version: &str| Facts {
            name: name.to_owned(),
            version: version.parse().unwrap(),
            published: crate::ecosystems::cargo::release::Published::default(),
            cargos: Vec::new(),
            held: BTreeSet::new(),
            newest: None,
        };
        let (folder, manifest) = find(&facts("a", "1.0.0"), dir.path(), None).unwrap();
        assert_eq!((folder.as_path(), manifest.workspace.as_path(), manifest.has_lock), (Path::new("crates/a"), Path::new(""), false));
        assert_eq!(manifest.dependencies, ["x", "z"].map(|name| name.parse().unwrap()).into());
        assert_eq!(find(&facts("a", "0.9.0"), dir.path(), None).unwrap().0, Path::new("old/a"));
        assert!(find(&facts("a", "2.0.0"), dir.path(), None).is_err());
        assert!(find(&facts("b", "1.0.0"), dir.path(), None).is_err());
    }
}
