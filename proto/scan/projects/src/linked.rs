//! Follows a project's dependencies on local directories, also out of the project and out of the searched directory.
//!
//! A client resolves their requirements for the project's lock file, whatever lock file they have themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use quorate_lockfile::declared::Manifest;
use quorate_lockfile::project::Open;
use quorate_proto::PackageType;

use crate::coverage::parse;

/// The most manifests that are followed. Symbolic links can give a few directories any number of paths.
pub(crate) const MANIFESTS_MAX: usize = 5_000;
/// The most directories between a crate and the root of its workspace.
const WORKSPACE_LEVELS_MAX: usize = 16;

/// Returns the manifests that the `own` manifests of `project` lead to, with only the parts that the project installs.
/// Returns `None` if there are more than [`MANIFESTS_MAX`].
pub(crate) fn manifests(project: &Path, own: &[(&Path, &Manifest)], open: Open<'_>) -> Option<BTreeMap<PathBuf, Manifest>> {
    let mut seen: BTreeSet<_> = own.iter().map(|(path, _)| path.to_path_buf()).collect();
    let mut left: Vec<_> = own.iter().flat_map(|(path, manifest)| next(project, path, &resolved(project, path, manifest, open))).collect();
    let mut found = BTreeMap::new();
    while let Some(path) = left.pop() {
        let Some(manifest) = seen.insert(path.clone()).then(|| read(&path, open)).flatten() else { continue };
        let manifest = resolved(project, &path, &manifest, open).as_dependency();
        left.extend(next(project, &path, &manifest));
        found.insert(path, manifest);
        if found.len() > MANIFESTS_MAX {
            return None;
        }
    }
    Some(found)
}

/// Returns a copy of the manifest at `path`, with the dependencies that it inherits from its cargo workspace.
pub(crate) fn resolved(project: &Path, path: &Path, manifest: &Manifest, open: Open<'_>) -> Manifest {
    let above = |levels: usize| Some((read(&beside(project, path, &"../".repeat(levels), "Cargo.toml"), open)?, levels));
    let levels = (0..=WORKSPACE_LEVELS_MAX).filter(|_| manifest.kind() == PackageType::Cargo);
    let root = levels.filter_map(above).find(|(root, _)| root.is_workspace());
    root.map_or_else(|| manifest.clone(), |(root, levels)| manifest.inheriting_from(&root, levels))
}

fn read(path: &Path, open: Open<'_>) -> Option<Manifest> {
    parse(path, &open(path).ok()?)
}

/// Returns the paths of the manifests on which the one at `path` depends.
fn next(project: &Path, path: &Path, manifest: &Manifest) -> Vec<PathBuf> {
    let name = match manifest.kind() {
        PackageType::Npm => "package.json",
        PackageType::Cargo => "Cargo.toml",
        _ => "pyproject.toml",
    };
    manifest.local_dependencies().into_iter().map(|directory| beside(project, path, directory, name)).collect()
}

/// Returns the path of the file `name` in a directory that the manifest at `path` names. Like the clients, it removes `..` without following
/// links. The path still begins with `project`, because an earlier revision is read relative to the searched directory.
fn beside(project: &Path, path: &Path, directory: &str, name: &str) -> PathBuf {
    let mut inner = PathBuf::new();
    for part in path.strip_prefix(project).unwrap_or(path).with_file_name("").join(directory.replace('\\', "/")).components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir if inner.file_name().is_some() => _ = inner.pop(),
            _ => inner.push(part),
        }
    }
    project.join(inner).join(name)
}
