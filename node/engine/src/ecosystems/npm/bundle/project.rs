//! Finds the npm project that builds an action, and its version of node. Runs nothing from the source tree.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_lockfile::actions::{MANIFEST_NAMES, Runs, read_manifest};
use quorate_proto::result::Phase;

use super::outputs::modules_directory;
use crate::build_dir::{BuildError, Failure};
use crate::ecosystems::npm::plan::bundling::BundleScripts;
use crate::executor::toolchains::node::loose;
use crate::node_project::{self, MANIFEST_BYTES_MAX, Project};
use crate::proxy::describe;
use crate::workflow::{self, Job, Tool};

/// The files in which a project names its version of node.
const VERSION_FILES: [&str; 3] = [".nvmrc", ".node-version", ".tool-versions"];
/// The most manifests that are read in the search for the project.
const MANIFESTS_MAX: usize = 32;

/// The project that builds an action.
pub(super) struct BundleProject {
    /// The directory of its `package.json`, relative to the source tree.
    pub(super) folder: PathBuf,
    pub(super) project: Project,
    pub(super) scripts: BundleScripts,
    /// The major version of node that the repository names.
    pub(super) node: Option<u64>,
    /// The version of Bun, if the project uses it.
    pub(super) bun: Option<String>,
}

/// Finds the nearest project above the generated files that has a script for them, or else such a project elsewhere in the tree.
pub(super) fn find(root: &Path, directory: &str, generated: &BTreeSet<String>) -> Result<BundleProject, BuildError> {
    let jobs = workflow::all_jobs(root);
    let checking: Vec<&Job> = jobs.iter().filter(|job| checks_generated_files(job)).collect();
    let commands: Vec<String> = checking.iter().flat_map(|job| job.commands()).map(|command| command.words.join(" ")).collect();
    let bundled: Vec<&str> = generated.iter().map(String::as_str).filter(|path| modules_directory(path).is_none()).collect();
    let nearest = bundled.first().map(Path::new).or_else(|| modules_directory(generated.first()?)).unwrap_or(Path::new(""));
    let folders = nearest.ancestors().skip(1).map(Path::to_owned).chain(node_project::folders(root));
    let manifests = folders.filter_map(|folder| Some((tree::read(root, folder.join("package.json"), MANIFEST_BYTES_MAX).ok()??, folder)));
    for (manifest, folder) in manifests.take(MANIFESTS_MAX) {
        let project = node_project::project_in(root, &folder, manifest).map_err(|error| Failure::found(Phase::Plan, describe(&error)))?;
        let outputs: Vec<&str> = bundled.iter().filter_map(|path| Path::new(path).strip_prefix(&folder).ok()?.to_str()).collect();
        let scripts = BundleScripts::of(&project.manifest, &commands, if outputs.is_empty() { &bundled } else { &outputs });
        if bundled.is_empty() || !scripts.first.is_empty() {
            // Other workflows may set up any version of node, for example to test the action with it.
            let of_workflow = || checking.iter().find_map(|job| major_of(job.tools.get(&Tool::Node)?));
            let node = node_in_files(root, &folder).or_else(of_workflow).or_else(|| node_of_runner(root, directory));
            return Ok(BundleProject { folder, bun: node_project::bun::version(root, &project), project, scripts, node });
        }
    }
    Err(Failure::found(Phase::Plan, "no package.json of the commit has a script that builds the action's generated files").into())
}

/// Returns whether a job asks git if files have changed, as a `check-dist` workflow does after it has built the bundle.
fn checks_generated_files(job: &Job) -> bool {
    job.commands().any(|command| ["git diff", "git status"].iter().any(|words| command.text.contains(words)))
}

fn node_in_files(root: &Path, folder: &Path) -> Option<u64> {
    let mut paths = folder.ancestors().flat_map(|above| VERSION_FILES.map(|name| above.join(name)));
    paths.find_map(|path| {
        let bytes = tree::read(root, path, MANIFEST_BYTES_MAX).ok()??;
        major_of(&workflow::version_in(&String::from_utf8_lossy(&bytes), Tool::Node)?)
    })
}

/// Returns the version of node in the `runs.using` of the action in `directory`.
fn node_of_runner(root: &Path, directory: &str) -> Option<u64> {
    let bytes = MANIFEST_NAMES.iter().find_map(|name| tree::read(root, Path::new(directory).join(name), MANIFEST_BYTES_MAX).ok()?)?;
    let Runs::Node { using, .. } = read_manifest(&bytes).runs? else { return None };
    major_of(using.strip_prefix("node")?)
}

fn major_of(version: &str) -> Option<u64> {
    Some(loose(version.trim_start_matches('v'))?.major)
}
