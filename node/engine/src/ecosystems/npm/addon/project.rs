//! Finds the project of napi-rs that makes an addon. Runs nothing from it.

use std::path::Path;

use quorate_inspect::checkout::tree;
use quorate_inspect::registry::npm::release::manifest;
use quorate_proto::result::Phase;

use crate::build_dir::Failure;
use crate::ecosystems::npm::plan::addon::AddonProject;
use crate::node_project::{MANIFEST_BYTES_MAX, folders, project_in};
use crate::workflow;

/// Finds the project whose addon has this name.
pub(super) fn find(tree: &Path, name: &str) -> Result<AddonProject, Failure> {
    let is_named = |text: &Vec<u8>| {
        let manifest = manifest(text);
        // napi-rs calls an addon `index` by default.
        manifest["napi"].is_object()
            && ["binaryName", "name"].iter().find_map(|key| manifest["napi"][key].as_str()).unwrap_or("index") == name
    };
    let read = |folder: &Path| tree::read(tree, folder.join("package.json"), MANIFEST_BYTES_MAX).ok().flatten().filter(is_named);
    let found = folders(tree).into_iter().find_map(|folder| Some((project_in(tree, &folder, read(&folder)?).ok()?, folder)));
    let (project, folder) =
        found.ok_or_else(|| Failure::found(Phase::Plan, "no `package.json` of the commit has this addon under `napi`"))?;
    // A bot may update the actions of a workflow for every release, and that seldom changes an addon.
    let workflows = workflow::texts(tree).filter(|text| text.contains("--use-napi-cross"));
    let lines = workflows.flat_map(|text| text.lines().filter(|line| !line.contains("uses:")).map(str::to_owned).collect::<Vec<_>>());
    let has_cargo_lock = folder.ancestors().any(|above| matches!(tree::open(tree, &above.join("Cargo.lock")), Ok(Some(_))));
    Ok(AddonProject { settings: lines.collect(), has_cargo_lock, folder, project })
}
