//! Infers the recipe that regenerates the bundle of an action. It installs exactly the locked versions.

use std::collections::BTreeSet;

use quorate_inspect::source::Candidate;
use quorate_proto::result::Phase;

use super::project::BundleProject;
use crate::build_dir::Failure;
use crate::ecosystem::ToolchainUse;
use crate::ecosystems::npm::plan::{era, installer};
use crate::executor::subject::{FileList, Plan, UploadValue};
use crate::node_project::checkout_path;
use crate::recipe::{Command, Directory, Git, Output, Recipe, RegistryDate, Versions};

/// Plans the build that must write the files in `bundled`. Pure.
pub(super) fn plan(
    BundleProject { folder, project, scripts, node, bun }: &BundleProject,
    candidate: &Candidate,
    bundled: Vec<String>,
    toolchains: ToolchainUse,
) -> Result<Plan, Failure> {
    let manager = installer::own(project, candidate.time);
    // `npm ci` must refuse an incomplete lock file, because nothing else limits the versions of an action's build.
    let (other, install) = installer::of_project(project, bun.as_deref(), candidate.time, Versions::Lock);
    if let Some((needed, _)) = other.as_ref().filter(|_| toolchains == ToolchainUse::Machine) {
        return Err(Failure::found(Phase::Plan, format!("the lock file needs {needed}, and only this machine's node and npm are allowed")));
    }
    if project.lock.is_none() {
        return Err(Failure::found(Phase::Plan, "the commit has no lock file, so the bundled versions are unknown"));
    }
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
    recipe.source.path = checkout_path(candidate);
    recipe.tools = node.and_then(|major| era::with_node(&newest, major)).unwrap_or(newest).versions();
    recipe.tools.extend(other);
    recipe.install = vec![install];
    recipe.build =
        scripts.first.iter().map(|one| command(one, false)).chain(scripts.reserve.iter().map(|one| command(one, true))).collect();
    let files = UploadValue::FileList(FileList { missing: bundled, ..FileList::default() }).with([]);
    Ok(Plan::new(recipe, manager.and_then(|manager| installer::guess(project, &manager)).into_iter().collect(), vec![files]))
}
