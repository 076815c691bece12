//! Infers the recipe that regenerates the bundle of an action. It installs exactly the locked versions.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_inspect::checkout::tree;
use quorate_inspect::source::Candidate;
use quorate_proto::result::Phase;

use super::project::BundleProject;
use crate::build_dir::{BuildError, Failure};
use crate::ecosystem::ToolchainUse;
use crate::ecosystems::npm::plan::{checkout_path, era, installer};
use crate::ecosystems::npm::source::{MANIFEST_BYTES_MAX, Project, declared_in, repository_name};
use crate::executor::npm_lock::{self, LockKind};
use crate::executor::subject::{FileList, Plan, UploadValue};
use crate::executor::toolchains::node::{loose, version_text};
use crate::recipe::{Command, Directory, Git, Install, NodeInstall, Output, Recipe, RegistryDate, ToolName, Versions};

/// A project that Bun installs.
pub(super) struct BunProject {
    /// The directory of `bun.lock`.
    root: Directory,
    /// The version of Bun that the project names.
    stated: Option<String>,
    pub(super) has_git_dependencies: bool,
}

impl BunProject {
    /// Finds the nearest `bun.lock` above `folder`. Beside the lock file of another tool, it counts only if the project names Bun.
    pub(super) fn find(tree: &Path, folder: &Path, project: &Project) -> Result<Option<Self>, BuildError> {
        let mut manifests = [project.workspace.as_ref(), Some(&project.manifest)].into_iter().flatten();
        let declared = manifests.find_map(|manifest| declared_in(manifest).filter(|(name, _)| *name == "bun"));
        for root in folder.ancestors() {
            let Some(bytes) = tree::read(tree, root.join(LockKind::Bun.file()), npm_lock::LOCK_BYTES_MAX)? else { continue };
            let version_file = tree::read(tree, root.join(".bun-version"), MANIFEST_BYTES_MAX)?.unwrap_or_default();
            let version_file = String::from_utf8_lossy(&version_file);
            let stated = loose(declared.map_or(version_file.trim().trim_start_matches('v'), |(_, version)| version));
            let has_git_dependencies = npm_lock::parse(LockKind::Bun, &bytes).has_git_dependencies;
            let own = Self { root: Directory::of(root), stated: stated.as_ref().map(version_text), has_git_dependencies };
            return Ok((project.lock.is_none() || stated.is_some()).then_some(own));
        }
        Ok(None)
    }
}

/// Plans the build that must write the files in `bundled`. Pure.
pub(super) fn plan(
    BundleProject { folder, project, scripts, node }: &BundleProject,
    bun: Option<&BunProject>,
    candidate: &Candidate,
    bundled: Vec<String>,
    toolchains: ToolchainUse,
) -> Result<Plan, Failure> {
    let manager = installer::own(project, candidate.time).filter(|_| bun.is_none());
    let other = bun.map(|bun| (ToolName::Bun, bun.stated.clone().unwrap_or_else(|| "of-the-day".to_owned())));
    let other = other.or(manager.as_ref().map(installer::Manager::tool));
    if let Some((needed, _)) = other.as_ref().filter(|_| toolchains == ToolchainUse::Machine) {
        return Err(Failure::found(Phase::Plan, format!("the lock file needs {needed}, and only this machine's node and npm are allowed")));
    }
    if bun.is_none() && project.lock.is_none() {
        return Err(Failure::found(Phase::Plan, "the commit has no lock file, so the bundled versions are unknown"));
    }
    let locked = |directory| NodeInstall { directory, versions: Some(Versions::Lock), ..NodeInstall::default() };
    let further_lock = project.further_lock.as_deref().map(Directory::of);
    let of_node = || installer::step(manager.as_ref(), NodeInstall { further_lock, ..locked(Directory::of(&project.root)) });
    let program = manager.as_ref().map_or_else(|| "npm run --silent".to_owned(), |manager| format!("{} run", manager.name()));
    let skip: BTreeSet<_> = scripts.skipped.iter().chain(&scripts.checkers).cloned().collect();
    let command = |script: &String, if_files_are_missing| Command {
        run: format!("{program} {}", shlex::try_quote(script).unwrap_or_default()),
        directory: Directory::of(folder),
        skip: skip.clone(),
        if_files_are_missing,
        ..Command::default()
    };
    let newest = era::of_day(None);
    let mut recipe = Recipe::new(Output::ActionFiles {});
    // The publisher sets the date of a commit, so the locked versions count at any date.
    recipe.registry_as_of = RegistryDate::Today;
    // The tree is already a new repository without the generated files.
    (recipe.source.git, recipe.source.github_variables) = (Git::None, true);
    recipe.source.path = repository_name(candidate).as_deref().map(checkout_path);
    recipe.tools = node.and_then(|major| era::with_node(&newest, major)).unwrap_or(newest).versions();
    recipe.tools.extend(other);
    recipe.install = vec![bun.map_or_else(of_node, |bun| Install::Bun(locked(bun.root.clone())))];
    recipe.build =
        scripts.first.iter().map(|one| command(one, false)).chain(scripts.reserve.iter().map(|one| command(one, true))).collect();
    let files = UploadValue::FileList(FileList { missing: bundled, ..FileList::default() }).with([]);
    Ok(Plan::new(recipe, manager.and_then(|manager| installer::guess(project, &manager)).into_iter().collect(), vec![files]))
}
