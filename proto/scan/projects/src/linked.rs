//! Follows a project's dependencies on local directories, also out of the project and out of the searched directory.
//!
//! A client resolves their requirements for the project's lock file, whatever lock file they have themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use quorate_lockfile::declared::Manifest;
use quorate_lockfile::decode;
use quorate_lockfile::project::{Open, Refusal};
use quorate_proto::PackageType;

use crate::coverage::parse;
use crate::manifest::required;
use crate::names::{Kind, kind};
use crate::read::is_missing;

/// The most manifests that are followed. Symbolic links can give a few directories any number of paths.
const MANIFESTS_MAX: usize = 5_000;
/// The most directories between a crate and the root of its workspace.
const WORKSPACE_LEVELS_MAX: usize = 16;

/// The files in which a project's local dependencies declare their requirements.
#[derive(Default)]
pub(crate) struct Linked {
    /// The manifests, with only the parts that the project installs.
    pub(crate) manifests: BTreeMap<PathBuf, Manifest>,
    /// The files whose requirements were not read.
    pub(crate) unread: BTreeSet<PathBuf>,
}

impl Linked {
    /// Follows the local dependencies in the `own` manifests of `project`, which must be [`resolved`].
    pub(crate) fn of(project: &Path, own: &[(&Path, Manifest)], open: Open<'_>) -> Self {
        let mut seen: BTreeSet<_> = own.iter().map(|(path, _)| path.to_path_buf()).collect();
        let mut left: Vec<_> = own.iter().flat_map(|(path, manifest)| next(project, path, manifest)).collect();
        if own.iter().any(|(_, manifest)| manifest.kind() == PackageType::Cargo) {
            left.extend(patched_by_settings(project, open));
        }
        let mut linked = Self::default();
        while let Some(path) = left.pop() {
            if !seen.insert(path.clone()) {
                continue;
            }
            let bytes = open(&path);
            // No change to the repository can edit a file outside of it.
            if bytes.as_ref().is_err_and(|error| is_missing(error) || Refusal::of(error).is_some()) {
                continue;
            }
            let parsed = bytes.map(|bytes| (requirements_in(&path, &bytes).or_else(|| parse(&path, &bytes)), bytes));
            if let Ok((manifest, bytes)) = &parsed
                && linked.manifests.len() < MANIFESTS_MAX
            {
                left.extend(requirement_files(project, &path, manifest.as_ref(), bytes));
            }
            match parsed {
                Ok((Some(manifest), _)) if manifest.states_requirements() && linked.manifests.len() < MANIFESTS_MAX => {
                    let manifest = resolved(project, &path, &manifest, open).as_dependency();
                    left.extend(next(project, &path, &manifest));
                    linked.manifests.insert(path, manifest);
                }
                Ok((manifest, bytes)) if (manifest.is_some() || is_of_setuptools(&path)) && has_no_requirements(&path, &bytes) => {}
                _ => _ = linked.unread.insert(path),
            }
        }
        linked
    }
}

/// Returns the manifests of the local directories that `[patch]` names in cargo's settings, in the project or above it.
fn patched_by_settings(project: &Path, open: Open<'_>) -> Vec<PathBuf> {
    let mut patched = Vec::new();
    for levels in 0..=WORKSPACE_LEVELS_MAX {
        // Paths are relative to the directory that contains `.cargo`, as if they stood in a manifest there.
        let place = project.join("../".repeat(levels)).join("Cargo.toml");
        let settings = [".cargo/config.toml", ".cargo/config"].map(|name| parse(&place, &open(&place.with_file_name(name)).ok()?));
        patched.extend(settings.iter().flatten().flat_map(|settings| next(project, &place, settings)));
    }
    patched
}

/// Returns the files from which a Python package's build may read its requirements, or which a file of requirements includes.
///
/// Each build tool has its own setting for that, and `setup.py` is a program. So any word counts that looks like such a file's name.
fn requirement_files(project: &Path, path: &Path, manifest: Option<&Manifest>, bytes: &[u8]) -> Vec<PathBuf> {
    let is_built = is_of_setuptools(path) || manifest.is_some_and(Manifest::has_dynamic_dependencies);
    let text = decode(bytes).filter(|_| is_built || is_of_requirements(path)).unwrap_or_default();
    let words = text.split(|c: char| !c.is_alphanumeric() && !"/._-".contains(c));
    let is_likely = |word: &&str| is_of_requirements(Path::new(word)) && (word.contains("req") || is_of_requirements(path));
    let names = words.filter(is_likely).chain(manifest.into_iter().flat_map(Manifest::requirement_files));
    names.map(|name| beside(project, path, name.rsplit_once('/').unwrap_or_default().0, name.rsplit('/').next().unwrap_or(name))).collect()
}

/// Reads any file that is not a manifest or a script of setuptools as a list of requirements.
fn requirements_in(path: &Path, bytes: &[u8]) -> Option<Manifest> {
    decode(bytes).filter(|_| !matches!(kind(path), Some(Kind::Manifest(_)))).map(|text| Manifest::of_requirements(&text))
}

fn is_of_requirements(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "txt" || extension == "in")
}

fn is_of_setuptools(path: &Path) -> bool {
    path.file_stem().is_some_and(|stem| stem == "setup")
}

fn has_no_requirements(path: &Path, bytes: &[u8]) -> bool {
    decode(bytes).is_some_and(|text| required(&path.file_name().unwrap_or_default().to_string_lossy(), &text).is_none())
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
    let names: &[&str] = match manifest.kind() {
        PackageType::Npm => &["package.json"],
        PackageType::Cargo => &["Cargo.toml"],
        _ => &["pyproject.toml", "setup.py", "setup.cfg"],
    };
    let files_in = |directory| names.iter().map(move |name| beside(project, path, directory, name));
    manifest.local_dependencies().into_iter().flat_map(files_in).collect()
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
