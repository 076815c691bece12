//! Infers the recipe of an npm package: its tools, its installation, its commands and its packer. Pure.
//!
//! The commands are those of the release workflow, or else the scripts that `npm publish` runs, as far as they make files. Every setting
//! that the source's manifests do not name becomes an assist.

pub(super) mod addon;
pub mod attempt;
pub(super) mod bundling;
mod checks;
mod commands;
mod install;
mod manifest_edits;
pub mod packer;
pub mod scripts;
#[cfg(test)]
mod tests;
mod toolchain;
mod upload;
pub(super) mod workflow;

use std::path::{Path, PathBuf};

use quorate_inspect::definition::Settings;
use quorate_inspect::registry::npm::release::Facts;

use super::source::{Project, Source};
use crate::build_dir::Failure;
use crate::ecosystem::{ToolchainUse, assist};
use crate::executor::subject::{Plan, UploadValue};
use crate::node_project::bun;
pub use crate::node_project::{era, installer};
use crate::recipe::{Directory, Git, NodePack, Output, Recipe, RegistryDate};
use attempt::{Attempt, Installer, Steps, View};
use commands::Commands;
use era::Zlib;
use installer::Manager;
use packer::Packer;

/// Everything from which a recipe is inferred.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Evidence<'a> {
    /// What the published file and the registry show.
    pub(crate) facts: &'a Facts,
    pub(crate) source: &'a Source,
    /// The values of a build definition.
    pub(crate) settings: &'a Settings,
    /// When the package was made, in Unix seconds. Without a date, the newest tools are used.
    pub(crate) date: Option<i64>,
    /// The line of zlib that gives the published bytes, if it is known.
    pub(crate) zlib: Option<Zlib>,
    pub(crate) toolchains: ToolchainUse,
}

/// Infers the recipe for one attempt. Also returns the names of its workflow and its scripts, for the provenance.
pub(crate) fn plan(evidence: Evidence<'_>, attempt: Attempt) -> Result<(Plan, Vec<String>), Failure> {
    let Evidence { facts, source, .. } = evidence;
    if attempt.steps == Steps::GitArchive {
        let assists = vec![assist("packer", "git archive", "the published file has the header that `git archive` writes")];
        let top = UploadValue::TopFolder(facts.archive.top.clone()).with([]);
        return Ok((Plan::new(Recipe::new(Output::GitArchive {}), assists, vec![top]), Vec::new()));
    }
    let (packer, manager) = evidence.clients(attempt);
    let mut assists = Vec::new();
    let commands = Commands::of(source, attempt, &packer, &mut assists)?;
    let is_cleaned = packer::is_cleaned(&facts.archive, &source.project);
    let is_bun = bun::is_installer(&source.project) && evidence.toolchains == ToolchainUse::Exact && attempt.installer != Installer::Npm;
    let needs = install::Needs { commands: &commands, packer: &packer, manager, is_bun, is_cleaned };
    let install = install::plan(source, attempt, &needs, &mut assists)?;
    let runner = install.as_ref().and_then(|install| install.manager.clone());
    let is_linked = install.as_ref().is_some_and(|install| install.links_workspace);
    let tools = toolchain::choose(evidence, attempt, &toolchain::Needs { commands: &commands, packer: &packer, is_linked }, &mut assists)?;
    assists.extend(
        is_cleaned.then(|| assist("packer", packer::CLEANER, "the project requires this tool, and what it removes was not published")),
    );

    let step = NodePack {
        directory: Directory::of(&source.folder),
        packed_directory: packed_directory(&source.project, &source.folder, &packer)
            .filter(|_| commands.is_built())
            .map(|it| Directory::of(&it)),
        clean_publish: is_cleaned,
        tools: tools.of_packing,
    };
    let mut recipe = Recipe::new(packer.output(step));
    recipe.registry_as_of =
        if matches!(attempt.view, View::AsOfPublication | View::Unlocked) { RegistryDate::Release } else { RegistryDate::Today };
    recipe.tools = tools.of_build;
    recipe.tools.extend(runner.iter().cloned().chain(packer.manager()).map(|manager| manager.tool()));
    recipe.install = tools.downloads.into_iter().chain(install.map(|install| install.step)).collect();
    recipe.build = commands.for_recipe(runner.as_ref());
    recipe.env = commands.workflow.as_ref().map_or_default(|workflow| workflow.variables.clone());
    recipe.source.github_variables = commands.workflow.is_some() || attempt.steps == Steps::Written;
    if commands.is_built() {
        recipe.source.path.clone_from(&source.checkout);
    } else {
        recipe.source.git = Git::None;
    }
    // These tools change the manifest themselves.
    let writes_manifest =
        is_cleaned || packer != Packer::Npm || commands.workflow.as_ref().is_some_and(|workflow| workflow.folder.is_some());
    let upload = upload::values(facts, source, &upload::Build { is_built: commands.is_built(), writes_manifest, packer: &packer });
    Ok((Plan::new(recipe, assists, upload), commands.names()))
}

impl Evidence<'_> {
    /// Returns the tool that packs, and the project's own package manager if it may install.
    pub(crate) fn clients(self, attempt: Attempt) -> (Packer, Option<Manager>) {
        let project = &self.source.project;
        match (self.toolchains, packer::packer(&self.facts.archive, project, self.date)) {
            (ToolchainUse::Exact, packer) if attempt.installer != Installer::Npm => (packer, installer::own(project, self.date)),
            // yarn packs only what it has installed.
            (ToolchainUse::Machine, _) | (ToolchainUse::Exact, Packer::Yarn(_)) => (Packer::Npm, None),
            (ToolchainUse::Exact, packer) => (packer, None),
        }
    }
}

/// Returns the folder in `publishConfig`, else the one in which the release workflow publishes.
fn packed_directory(project: &Project, own: &Path, packer: &Packer) -> Option<PathBuf> {
    match project.manifest["publishConfig"]["directory"].as_str() {
        // pnpm goes there itself.
        Some(_) if matches!(packer, Packer::Pnpm(_)) => Some(own.to_owned()),
        Some(inner) => crate::workflow::inside(own, inner),
        None => Some(project.publication.as_ref()?.publish.folder.clone()).filter(|named| !own.starts_with(named)),
    }
}
