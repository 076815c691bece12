//! Lists the packages of every ecosystem in a commit, so that [`ownership`](super::ownership) can tell whose tag a tag is.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value;

use super::blobs::Blobs;
use super::ownership::{Component, Components, DeclaredVersion, Ecosystem};
use super::package::{self, Folder};
use super::{Named, Wanted};
use crate::repository::{Entry, GitError};

/// The configuration file of release-please, which can give each directory a component name for its tags.
const RELEASE_PLEASE: &str = "release-please-config.json";

#[derive(Deserialize)]
struct ReleasePlease {
    /// The settings of each package, by its directory.
    packages: BTreeMap<String, ReleasePleasePackage>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct ReleasePleasePackage {
    component: Option<String>,
    package_name: Option<String>,
}

/// Describes the wanted package as far as that is possible without a commit. The directory is the one that the publisher names.
pub(super) fn expected(wanted: &Wanted<'_>) -> Component {
    Component {
        ecosystem: wanted.manifest.files().iter().find_map(|file| Ecosystem::of(file)),
        directory: wanted.directory.map(|directory| directory.trim_matches('/').to_owned()),
        names: wanted.names.iter().take(1).cloned().collect(),
        aliases: wanted.names.iter().skip(1).cloned().collect(),
        version: DeclaredVersion::Dynamic,
    }
}

/// Lists the packages in `commit`. `directory` is where the search has found the wanted package.
pub(super) async fn read(blobs: &Blobs, commit: &str, directory: &str, wanted: &Wanted<'_>) -> Result<Components, GitError> {
    let entries = blobs.repository.entries(commit).await?;
    let is_manifest = |file: &str| wanted.manifest.files().contains(&file) || Ecosystem::of(file).is_some() || file == RELEASE_PLEASE;
    let manifests = package::manifests(&entries, directory, is_manifest);
    let folders = package::read_folders(blobs, &manifests).await?;
    let committed = Wanted { manifest: wanted.manifest.as_committed().unwrap_or(wanted.manifest), ..wanted.clone() };
    Ok(Components { directories: directories(&entries), ..components(&folders, directory, &committed) })
}

fn directories(entries: &[Entry]) -> BTreeSet<String> {
    let parents = entries.iter().flat_map(|entry| entry.path.match_indices('/').map(|(at, _)| &entry.path[..at]));
    parents.collect::<BTreeSet<_>>().into_iter().map(str::to_owned).collect()
}

fn components(folders: &[Folder<'_>], directory: &str, wanted: &Wanted<'_>) -> Components {
    let mut own = Component { directory: None, ..expected(wanted) };
    let mut siblings = Vec::new();
    for (folder, contents) in folders {
        let component = |ecosystem, named: Named| Component {
            ecosystem,
            directory: Some((*folder).to_owned()),
            names: named.name.into_iter().collect(),
            aliases: Vec::new(),
            version: declared(named.version.as_deref(), wanted),
        };
        if let Some(named) = package::read(folder, contents, folders, wanted) {
            let is_wanted = named.name.as_deref().map_or(*folder == directory, |name| wanted.is_named(name));
            let found = component(own.ecosystem, named);
            if !is_wanted {
                siblings.push(found);
            } else if *folder == directory {
                own.directory = found.directory;
                own.version = found.version;
            }
        }
        for (file, bytes) in contents.iter().filter(|(file, _)| !wanted.manifest.files().contains(file)) {
            let foreign = Ecosystem::of(file).and_then(|ecosystem| Some(component(Some(ecosystem), read_foreign(file, bytes)?)));
            siblings.extend(foreign);
        }
    }
    for (directory, name) in folders.iter().filter_map(|(_, contents)| contents.get(RELEASE_PLEASE)).flat_map(|bytes| configured(bytes)) {
        let directory = Some(directory);
        let mut packages: Vec<_> = siblings.iter_mut().chain([&mut own]).filter(|package| package.directory == directory).collect();
        for package in &mut packages {
            package.names.push(name.clone());
        }
        if packages.is_empty() {
            siblings.push(Component { directory, names: vec![name], ..Component::default() });
        }
    }
    Components { wanted: own, siblings, directories: BTreeSet::new() }
}

fn declared(version: Option<&str>, wanted: &Wanted<'_>) -> DeclaredVersion {
    match version {
        Some(version) if wanted.versions.is_same(version, &wanted.version) => DeclaredVersion::Wanted,
        Some(version) if !version.starts_with("0.0.0-") && !wanted.versions.is_placeholder(version, &wanted.version) => {
            DeclaredVersion::Other
        }
        _ => DeclaredVersion::Dynamic,
    }
}

/// Reads the manifest of another ecosystem. Returns `None` if it describes no package, as when it only configures tools.
///
/// A package whose manifest is neither JSON nor TOML is known only by its directory and its ecosystem.
fn read_foreign(file: &str, bytes: &[u8]) -> Option<Named> {
    let manifest: Value = match file.rsplit('.').next() {
        Some("json") => serde_json::from_slice(bytes).ok()?,
        Some("toml") => toml::from_str(&String::from_utf8_lossy(bytes)).ok()?,
        _ => return Some(Named::default()),
    };
    let mut tables = ["", "/package", "/project", "/tool/poetry"].into_iter().filter_map(|path| manifest.pointer(path));
    let table = tables.find(|table| table["name"].is_string())?;
    let text = |key: &str| table[key].as_str().map(str::to_owned);
    Some(Named { name: text("name"), version: text("version") })
}

/// Returns each directory to which a configuration of release-please gives a component name, with that name.
fn configured(bytes: &[u8]) -> Vec<(String, String)> {
    let packages = serde_json::from_slice::<ReleasePlease>(bytes).map_or_default(|config| config.packages);
    let directory = |path: &str| path.split('/').filter(|part| !matches!(*part, "" | ".")).collect::<Vec<_>>().join("/");
    packages.into_iter().filter_map(|(path, package)| Some((directory(&path), package.component.or(package.package_name)?))).collect()
}
