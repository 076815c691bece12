//! Finds out whether a project builds with Bun, and with which version.

use std::path::Path;

use quorate_inspect::checkout::tree;

use super::{MANIFEST_BYTES_MAX, Project, declared_in};
use crate::executor::npm_lock::LockKind;
use crate::executor::toolchains::node::{loose, version_text};
use crate::workflow::Work;

/// The file in which a project names its version of Bun.
pub(super) const VERSION_FILE: &str = ".bun-version";
/// Stands in a recipe for the newest Bun at the time of the commit.
pub(crate) const OF_THE_DAY: &str = "of-the-day";

/// Returns the version of Bun as a recipe has it, if a manifest, a file or the release workflow shows that the project uses Bun.
pub(crate) fn version(tree: &Path, project: &Project) -> Option<String> {
    let mut manifests = [project.workspace.as_ref(), Some(&project.manifest)].into_iter().flatten();
    let declared = manifests.find_map(|manifest| Some(declared_in(manifest).filter(|(name, _)| *name == "bun")?.1.to_owned()));
    let in_file = || String::from_utf8(tree::read(tree, project.root.join(VERSION_FILE), MANIFEST_BYTES_MAX).ok()??).ok();
    let by_lock = || is_installer(project).then(String::new);
    let stated = declared.or_else(in_file).or_else(|| in_workflow(project)).or_else(by_lock)?;
    Some(loose(stated.trim().trim_start_matches('v')).map_or_else(|| OF_THE_DAY.to_owned(), |version| version_text(&version)))
}

/// Returns whether Bun has written the project's lock file.
pub(crate) fn is_installer(project: &Project) -> bool {
    project.lock.as_ref().is_some_and(|lock| lock.kind == LockKind::Bun)
}

fn in_workflow(project: &Project) -> Option<String> {
    project.publication.as_ref()?.jobs().flat_map(|job| &job.steps).find_map(|step| match &step.work {
        Work::Uses { action, inputs, .. } if action.ends_with("/setup-bun") => Some(inputs.get("bun-version").cloned().unwrap_or_default()),
        _ => None,
    })
}
