//! Follows a JavaScript or Python project's dependencies on local directories, also out of the project and out of the searched directory.
//!
//! A client resolves their requirements for the project's lock file, whatever lock file they have themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use quorate_lockfile::declared::{Manifest, literal_requirements};
use quorate_lockfile::decode;
use quorate_lockfile::project::Open;
use quorate_proto::PackageType;

use crate::directories::{MANIFESTS_MAX, beside, is_absent, without_dots};
use crate::manifest::read_manifest;

/// The files in which a project's local dependencies declare their requirements.
#[derive(Default)]
pub(crate) struct Linked {
    /// The manifests, with only the parts that the project installs.
    pub(crate) manifests: BTreeMap<PathBuf, Manifest>,
    /// The files that list requirements in a form that the scan does not read.
    pub(crate) unread: BTreeSet<PathBuf>,
    /// The files whose build computes the requirements.
    pub(crate) computed: BTreeSet<PathBuf>,
    /// Whether there are more manifests than the scan follows.
    pub(crate) is_incomplete: bool,
}

impl Linked {
    /// Follows the local dependencies in the `own` manifests of `project`.
    ///
    /// `seen` has the absolute paths of the manifests that are left out because other projects have led to them, and gains the new ones.
    pub(crate) fn of(project: &Path, own: &[(&Path, &Manifest)], open: Open<'_>, seen: &mut BTreeSet<PathBuf>) -> Self {
        let real = Path::new(".").join(project).canonicalize().unwrap_or_else(|_| project.to_owned());
        let is_own = |path: &Path| own.iter().any(|(other, _)| *other == path);
        let mut left: Vec<_> = own.iter().flat_map(|(path, manifest)| next(project, path, manifest)).collect();
        let mut linked = Self::default();
        while let Some(path) = left.pop() {
            if is_own(&path) || !seen.insert(without_dots(&real.join(path.strip_prefix(project).unwrap_or(&path)))) {
                continue;
            }
            let manifest = read_manifest(&path, open).map(|manifest| manifest.as_dependency());
            linked.add_unknown_requirements(&path, manifest.as_ref(), open);
            if let Some(manifest) = manifest {
                left.extend(next(project, &path, &manifest));
                linked.manifests.insert(path, manifest);
            }
            if linked.manifests.len() > MANIFESTS_MAX {
                return Self { is_incomplete: true, ..linked };
            }
        }
        linked
    }

    /// Records where a package has requirements that its `manifest` at `path` does not declare.
    pub(crate) fn add_unknown_requirements(&mut self, path: &Path, manifest: Option<&Manifest>, open: Open<'_>) {
        match manifest {
            Some(manifest) if manifest.states_requirements() => return,
            Some(manifest) if manifest.computes_requirements() => return self.computed.extend([path.to_owned()]),
            Some(manifest) if manifest.has_requirements_for_tool() => self.unread.extend([path.to_owned()]),
            Some(_) => {}
            None => self.unread.extend((!is_absent(&open(path))).then(|| path.to_owned())),
        }
        for name in ["setup.py", "setup.cfg"].into_iter().filter(|_| path.ends_with("pyproject.toml")) {
            let script = path.with_file_name(name);
            let content = open(&script);
            match content.as_deref().ok().and_then(decode).as_deref().and_then(|text| literal_requirements(name, text)) {
                Some(parts) => self.unread.extend((!parts.is_empty()).then_some(script)),
                None => self.computed.extend((!is_absent(&content)).then_some(script)),
            }
        }
    }
}

/// Returns the paths of the manifests on which the one at `path` depends.
fn next(project: &Path, path: &Path, manifest: &Manifest) -> Vec<PathBuf> {
    let name = if manifest.kind() == PackageType::Npm { "package.json" } else { "pyproject.toml" };
    manifest.local_dependencies().into_iter().map(|directory| beside(project, path, directory).join(name)).collect()
}
