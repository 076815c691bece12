//! Reads the local crates of a cargo project, also outside of its directory, in the working tree or at a revision.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_lockfile::cargo::{Located, Patch, Summary, Workspace};
use quorate_lockfile::declared::Manifest;
use quorate_lockfile::project::{Open, shown};

use crate::directories::{MANIFESTS_MAX, beside, is_absent, matching};
use crate::manifest::parse;
use crate::names::{Family, Kind, kind};
use crate::search::Found;

const MANIFEST: &str = "Cargo.toml";

/// The crates that cargo reads from the repository to resolve one manifest.
#[derive(Default)]
pub(super) struct LocalCrates {
    pub(super) workspace: Workspace,
    /// The manifests that could not be read.
    pub(super) unread: BTreeSet<PathBuf>,
    /// Whether there are more manifests than the scan follows.
    pub(super) is_incomplete: bool,
}

/// Reads the manifests of one state of a project, each only once.
pub(super) struct Reader<'a> {
    /// The manifest with which cargo is started.
    root: &'a Path,
    open: Open<'a>,
    manifests: BTreeMap<PathBuf, Option<Rc<Manifest>>>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(root: &'a Path, open: Open<'a>) -> Self {
        Self { root, open, manifests: BTreeMap::new() }
    }

    /// Follows the root's members, patches and dependencies. `found` has the manifests that a pattern such as `crates/*` can match.
    pub(super) fn local_crates(&mut self, found: &Found) -> LocalCrates {
        let (root, mut local) = (self.root, LocalCrates::default());
        // Each manifest is queued with whether it was reached from a member, which makes it a member if it belongs to the workspace.
        let mut left = vec![(root.to_owned(), true)];
        if let Some(manifest) = self.read(root) {
            let candidates = found.compared.iter().chain(&found.excluded_manifests).map(|file| file.path.as_path());
            let listed = matching(root, manifest.member_patterns(), candidates.filter(|path| is_manifest(path)));
            left.extend(listed.into_iter().filter(|path| self.belongs_to_root(path)).map(|path| (path.to_owned(), true)));
            local.workspace.patches = self.patches(&manifest);
            left.extend(local.workspace.patches.iter().filter_map(Patch::manifest).map(|path| (path.clone(), false)));
        }
        let mut seen = BTreeSet::new();
        while let Some((path, is_of_member)) = left.pop() {
            if !seen.insert((path.clone(), is_of_member)) {
                continue;
            }
            let Some(summary) = self.summary(&path) else {
                local.unread.extend((!is_absent(&(self.open)(&path))).then_some(path));
                continue;
            };
            let is_member = path == root || (is_of_member && self.belongs_to_root(&path));
            left.extend(summary.local_dependencies(is_member).map(|other| (other.clone(), is_member)));
            local.workspace.members.extend(is_member.then(|| path.clone()));
            local.workspace.crates.insert(path, summary);
            if local.workspace.crates.len() > MANIFESTS_MAX {
                return LocalCrates { is_incomplete: true, ..local };
            }
        }
        local
    }

    /// Returns the root manifest of a crate's workspace, as cargo finds it.
    pub(super) fn workspace_of(&mut self, path: &Path) -> Option<PathBuf> {
        if let Some(directory) = self.read(path)?.named_workspace() {
            return Some(self.manifest_in(path, directory));
        }
        let above = self.at_and_above(path);
        above.into_iter().find(|(root, inner)| self.read(root).is_some_and(|root| root.is_workspace_for(inner))).map(|(root, _)| root)
    }

    pub(super) fn read(&mut self, path: &Path) -> Option<Rc<Manifest>> {
        self.manifests.entry(path.to_owned()).or_insert_with(|| parse(path, &(self.open)(path).ok()?).map(Rc::new)).clone()
    }

    fn belongs_to_root(&mut self, path: &Path) -> bool {
        self.workspace_of(path).is_some_and(|workspace| absolute(&workspace) == absolute(self.root))
    }

    fn summary(&mut self, path: &Path) -> Option<Summary> {
        let root = self.workspace_of(path).unwrap_or_else(|| path.to_owned());
        let (own, shared) = (self.read(path)?, self.read(&root)?);
        let (from_own, from_root) =
            (|directory: &str| self.manifest_in(path, directory), |directory: &str| self.manifest_in(&root, directory));
        Summary::of_manifest(Located(&own, &from_own), Located(&shared, &from_root))
    }

    fn patches(&self, manifest: &Manifest) -> Vec<Patch> {
        let patches_in =
            |manifest: &Manifest, place: &Path| Patch::all_in(Located(manifest, &|directory| self.manifest_in(place, directory)));
        let mut patches = patches_in(manifest, self.root);
        // Paths in cargo's settings are relative to the directory that contains `.cargo`, as if they stood in a manifest there.
        for (place, _) in self.at_and_above(self.root) {
            let bytes = [".cargo/config", ".cargo/config.toml"].iter().find_map(|name| (self.open)(&place.with_file_name(name)).ok());
            patches.extend(bytes.and_then(|bytes| parse(&place, &bytes)).iter().flat_map(|settings| patches_in(settings, &place)));
        }
        patches
    }

    /// Lists the path of a manifest and those in all directories above it, each with the way from there to the first one's directory.
    fn at_and_above(&self, path: &Path) -> Vec<(PathBuf, PathBuf)> {
        let own = absolute(path).with_file_name("");
        let inner = own.ancestors().filter_map(|above| own.strip_prefix(above).ok());
        inner.enumerate().map(|(levels, inner)| (self.manifest_in(path, &"../".repeat(levels)), inner.to_owned())).collect()
    }

    fn manifest_in(&self, path: &Path, directory: &str) -> PathBuf {
        beside(self.root.parent().unwrap_or(self.root), path, directory).join(MANIFEST)
    }
}

/// Returns the path by which cargo identifies a file. Cargo follows no links for that.
pub(super) fn absolute(path: &Path) -> PathBuf {
    shown(std::path::absolute(path).as_deref().unwrap_or(path)).into()
}

pub(super) fn is_manifest(path: &Path) -> bool {
    kind(path) == Some(Kind::Manifest(Family::Cargo))
}
