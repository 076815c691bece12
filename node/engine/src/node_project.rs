//! Reads a Node.js project from a source tree, and chooses its tools. Runs nothing from it.
//!
//! npm packages, actions and Python packages with JavaScript are all built from such projects.

pub(crate) mod bun;
pub mod era;
pub mod installer;
pub mod siblings;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_inspect::registry::npm::release::manifest as release_manifest;
use quorate_inspect::source::{Candidate, ResolveError};
use quorate_proto::PackageType;
use quorate_registries::npm::packument::word;
use serde_json::Value;

use crate::executor::npm_lock::{self, LOCK_BYTES_MAX, Lock, LockKind};
use crate::workflow::{Publication, publications};
use siblings::Sibling;

/// The file that names what npm leaves out of a package.
pub const IGNORE_FILE: &str = ".npmignore";

pub(crate) const MANIFEST_BYTES_MAX: u64 = 4 << 20;
/// Limits for the search for a package: depth and number of folders.
const DEPTH_MAX: usize = 4;
const FOLDERS_MAX: usize = 4000;
/// Licence files that some publishing tools copy from the workspace into a package without one.
const LICENCES: [&str; 6] = ["LICENSE", "LICENSE.md", "LICENSE.txt", "LICENCE", "LICENCE.md", "license"];

/// An npm package in a source tree.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Project {
    /// Its `package.json`.
    pub manifest: Value,
    /// The bytes of `package.json`.
    pub manifest_text: Vec<u8>,
    /// The nearest lock file, in the package's folder or above.
    pub lock: Option<Lock>,
    /// The package's own folder, if it has a lock file besides that of its workspace.
    pub further_lock: Option<PathBuf>,
    /// The folder of the lock file, else of the workspace, else the package's own.
    pub root: PathBuf,
    /// The manifest in that folder, if it is not the package's own.
    pub workspace: Option<Value>,
    /// Whether lerna alone links the packages of the workspace. Then the workspace's own scripts do not see them.
    pub is_lerna: bool,
    /// Whether that folder lists packages for pnpm.
    pub is_pnpm_workspace: bool,
    /// The job of the release workflow that publishes the package, if there is one.
    pub publication: Option<Publication>,
    /// Licence files in that folder.
    pub licences: Vec<String>,
    /// Other packages below that folder that this one needs, in the order in which they must be built.
    pub siblings: Vec<Sibling>,
    /// Whether the package's folder has an `.npmignore`.
    pub has_ignore_file: bool,
    /// Whether the manifest has only a placeholder for the version, which the release process sets.
    pub is_placeholder: bool,
}

impl Project {
    /// Whether the lock file has every requirement of the package and of its workspace. `npm ci` refuses others.
    pub fn is_locked(&self) -> bool {
        let manifests = [Some(&self.manifest), self.workspace.as_ref()].into_iter().flatten();
        let required = manifests.flat_map(|manifest| ["dependencies", "devDependencies"].map(|kind| &manifest[kind]));
        let mut names = required.filter_map(Value::as_object).flat_map(|required| required.keys());
        let fits = |lock: &Lock| self.workspace.is_none() || lock.has_workspaces;
        self.lock.as_ref().is_some_and(|lock| fits(lock) && names.all(|name| lock.names.contains(name)))
    }
}

/// The manager and the version in `"packageManager": "pnpm@8.14.0+sha256.…"` or in `devEngines`.
pub fn declared_in(manifest: &Value) -> Option<(&str, &str)> {
    let engine = &manifest["devEngines"]["packageManager"];
    let in_engines = || Some((word(&engine["name"])?, word(&engine["version"])?));
    word(&manifest["packageManager"]).and_then(|text| text.split_once('@')).or_else(in_engines)
}

/// Reads the project in `folder`, whose `package.json` has these bytes.
pub(crate) fn project_in(tree: &Path, folder: &Path, manifest_text: Vec<u8>) -> Result<Project, ResolveError> {
    let (lock, root, further_lock) = lock_above(tree, folder)?;
    let has_ignore_file = tree::open(tree, &folder.join(IGNORE_FILE))?.is_some();
    let manifest = release_manifest(&manifest_text);
    let mut project = Project { manifest, manifest_text, lock, further_lock, root, has_ignore_file, ..Project::default() };
    let listing = tree::read(tree, project.root.join("pnpm-workspace.yaml"), MANIFEST_BYTES_MAX)?.unwrap_or_default();
    project.is_pnpm_workspace = String::from_utf8_lossy(&listing).lines().any(|line| line.starts_with("packages:"));
    project.publication = publication(tree, folder);
    if project.root != folder {
        project.workspace = manifest_in(tree, &project.root)?;
        project.is_lerna = is_lerna(tree, &project)?;
        project.licences = licences(tree, &project.root)?;
        project.siblings = siblings::needed(tree, &project.root, folder, &project.manifest)?;
    }
    Ok(project)
}

/// Returns the path at which GitHub Actions checks out the candidate, because bundlers write hashes of paths into their output.
///
/// A developer's checkout also has the repository's name, and lies deep in a home directory.
pub(crate) fn checkout_path(candidate: &Candidate) -> Option<PathBuf> {
    let name = candidate.source.uri.trim_end_matches('/').rsplit('/').next()?.trim_end_matches(".git");
    let is_plain = name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter)) && !name.starts_with('.');
    let is_usable = candidate.source.commit.is_some() && is_plain && (1..=100).contains(&name.len());
    is_usable.then(|| ["/home/runner/work", name, name].iter().collect())
}

/// Reads the `package.json` in a folder of the tree, if there is one.
pub(crate) fn manifest_in(tree: &Path, folder: &Path) -> Result<Option<Value>, ResolveError> {
    Ok(tree::read(tree, folder.join("package.json"), MANIFEST_BYTES_MAX)?.map(|bytes| release_manifest(&bytes)))
}

/// The likeliest job that publishes the package in `folder`. A job that publishes the folder of another package does not count.
fn publication(tree: &Path, folder: &Path) -> Option<Publication> {
    let is_other = |named: &Path| !folder.starts_with(named) && matches!(tree::open(tree, &named.join("package.json")), Ok(Some(_)));
    let found = publications(tree, PackageType::Npm).into_iter().filter(|found| !is_other(&found.publish.folder));
    found.min_by_key(|found| !found.publish.folder.starts_with(folder))
}

/// Finds the nearest lock file, the folder to install in, and the folder of a further lock file.
///
/// A package of a workspace may have a lock file of its own, but the build tools of all packages stand in the workspace's
/// manifest. So both lock files count, and the workspace is installed.
fn lock_above(tree: &Path, folder: &Path) -> Result<(Option<Lock>, PathBuf, Option<PathBuf>), ResolveError> {
    let workspace = workspace_root(tree, folder)?;
    for above in folder.ancestors() {
        let Some(lock) = lock_in(tree, above)? else { continue };
        let Some(root) = workspace.filter(|root| above != root && above.starts_with(root)) else {
            return Ok((Some(lock), above.to_owned(), None));
        };
        let joined = match lock_in(tree, &root)? {
            Some(of_workspace) => of_workspace.joined(lock),
            None => Lock { names: BTreeSet::new(), ..lock },
        };
        return Ok((Some(joined), root, Some(above.to_owned())));
    }
    Ok((None, workspace.unwrap_or_else(|| folder.to_owned()), None))
}

/// The lock file of a folder. Of several, the one of the package manager that the project names.
fn lock_in(tree: &Path, folder: &Path) -> Result<Option<Lock>, ResolveError> {
    let manifest = manifest_in(tree, folder)?.unwrap_or_default();
    let by_file = tree::open(tree, &folder.join(bun::VERSION_FILE))?.map(|_| "bun");
    let (named, mut kinds) = (declared_in(&manifest).map(|(name, _)| name).or(by_file), LockKind::searched());
    kinds.sort_by_key(|kind| named.is_none_or(|name| name == "npm" || !kind.file().starts_with(name)));
    for kind in kinds {
        if let Some(bytes) = tree::read(tree, folder.join(kind.file()), LOCK_BYTES_MAX)? {
            return Ok(Some(npm_lock::parse(kind, &bytes)));
        }
    }
    Ok(None)
}

/// Finds the workspace of a package: the nearest folder above whose manifest lists workspaces. If there is none and the
/// package has no development dependencies, the nearest folder above that has some.
fn workspace_root(tree: &Path, folder: &Path) -> Result<Option<PathBuf>, ResolveError> {
    let requires = |manifest: &Value| manifest["devDependencies"].as_object().is_some_and(|required| !required.is_empty());
    let read = |above: &Path| manifest_in(tree, above).map(Option::unwrap_or_default);
    let mut builder = None;
    for above in folder.ancestors().skip(1) {
        let manifest = read(above)?;
        let mut is_workspace = !manifest["workspaces"].is_null();
        for file in ["pnpm-workspace.yaml", "lerna.json"] {
            is_workspace |= tree::open(tree, &above.join(file))?.is_some();
        }
        if is_workspace {
            return Ok(Some(above.to_owned()));
        }
        if builder.is_none() && requires(&manifest) {
            builder = Some(above.to_owned());
        }
    }
    Ok(builder.filter(|_| read(folder).is_ok_and(|own| !requires(&own))))
}

fn is_lerna(tree: &Path, project: &Project) -> Result<bool, ResolveError> {
    let has = |file| tree::open(tree, &project.root.join(file)).map(|file| file.is_some());
    let is_listed = project.workspace.as_ref().is_some_and(|manifest| !manifest["workspaces"].is_null());
    Ok(!is_listed && has("lerna.json")? && !has("pnpm-workspace.yaml")?)
}

fn licences(tree: &Path, root: &Path) -> Result<Vec<String>, ResolveError> {
    let mut found = Vec::new();
    for name in LICENCES {
        if tree::open(tree, &root.join(name))?.is_some() {
            found.push(name.to_owned());
        }
    }
    Ok(found)
}

/// Folders that may have the package. The top folder is first, deeper ones follow.
pub(crate) fn folders(tree: &Path) -> Vec<PathBuf> {
    tree::levels(tree, &[".git", "node_modules"]).take(1 + DEPTH_MAX).flatten().take(FOLDERS_MAX).collect()
}
