//! Chooses the commands of an npm recipe: the steps of the release workflow, and the scripts of the manifests. Pure.

use std::collections::BTreeSet;
use std::slice;

use quorate_proto::result::{Assist, Phase};
use serde_json::Value;

use super::attempt::{Attempt, Effort, Steps};
use super::checks;
use super::installer::Manager;
use super::packer::Packer;
use super::scripts::{self, Owner, Step};
use super::workflow::Workflow;
use crate::build_dir::Failure;
use crate::ecosystem::assist;
use crate::ecosystems::npm::source::{Project, Source};
use crate::recipe::{Command, Directory};

/// Everything that runs before packing.
pub(super) struct Commands<'a> {
    source: &'a Source,
    /// The steps of the release workflow, which run first.
    pub(super) workflow: Option<Workflow>,
    pub(super) scripts: Vec<Step>,
    /// The scripts that run after these, if published files are still missing.
    pub(super) reserve: Vec<Step>,
    /// The scripts that these call, and that only check files.
    skipped_scripts: BTreeSet<String>,
    /// The programs that they start only to check files.
    pub(super) skipped_programs: BTreeSet<String>,
    /// Whether the packer runs the package's `prepack` itself, as yarn 2 and later do.
    packer_runs_prepack: bool,
    /// Whether a written recipe has the commands.
    is_written: bool,
}

impl<'a> Commands<'a> {
    pub(super) fn of(source: &'a Source, attempt: Attempt, packer: &Packer, assists: &mut Vec<Assist>) -> Result<Self, Failure> {
        let (project, is_written) = (&source.project, attempt.steps == Steps::Written);
        let mut workflow = Workflow::of_package(source).filter(|_| attempt.steps == Steps::Workflow);
        if attempt.steps == Steps::Workflow && workflow.is_none() {
            return Err(Failure::found(Phase::Plan, "the release workflow adds nothing to the package's scripts"));
        }
        assists.extend(workflow.iter().flat_map(Workflow::assists));
        let (mut scripts, reserve) = if is_written { Default::default() } else { chosen(source, workflow.as_ref(), assists) };
        if attempt.effort == Effort::Full && workflow.is_none() && may_build_workspace(source, &scripts) {
            assists.push(assist(
                "workspace-script",
                "build",
                "the package's own scripts gave other files, so the workspace was built first",
            ));
            scripts.insert(0, Step { script: "build".to_owned(), of: Owner::Workspace });
        }
        if attempt.effort != Effort::Least && workflow.is_none() && !scripts.is_empty() && source.files.needs_build() {
            scripts.splice(0..0, versioning(project));
        }
        if let Some(program) = online_program(project, &scripts) {
            return Err(Failure::found(
                Phase::Plan,
                format!("the build runs `{program}`, which downloads its tools, and builds have no network"),
            ));
        }
        let all = [&scripts[..], &reserve].concat();
        let mut skipped_scripts = idle_scripts(project, &all);
        if attempt.effort == Effort::Full {
            skipped_scripts.clear();
            workflow.iter_mut().flat_map(|workflow| &mut workflow.commands).for_each(|command| command.skip.clear());
        }
        let of_workflow = workflow.iter().flat_map(|workflow| &workflow.commands).flat_map(|command| &command.skip);
        let names = Vec::from_iter(skipped_scripts.iter().chain(of_workflow).map(String::as_str).collect::<BTreeSet<_>>());
        assists
            .extend((!names.is_empty()).then(|| assist("skipped-script", &names.join(" "), "scripts with these names only check files")));
        let skipped_programs = if attempt.effort == Effort::Least { checkers(project, &all, &skipped_scripts) } else { BTreeSet::new() };
        let packer_runs_prepack = packer.manager().is_some_and(|packer| packer.is_berry());
        Ok(Self { source, workflow, scripts, reserve, skipped_scripts, skipped_programs, packer_runs_prepack, is_written })
    }

    /// Returns whether anything runs before packing.
    pub(super) fn is_built(&self) -> bool {
        !self.scripts.is_empty() || self.workflow.is_some() || self.is_written
    }

    /// Returns whether commands run that are no scripts of a manifest. Nothing shows which requirements they need.
    pub(super) fn has_free_commands(&self) -> bool {
        self.is_written || self.workflow.iter().flat_map(|workflow| &workflow.commands).any(|command| command.uses.is_none())
    }

    /// Returns the workflow's file and the names of the scripts.
    pub(super) fn names(&self) -> Vec<String> {
        let workflow = self.workflow.iter().map(|workflow| workflow.file.display().to_string());
        workflow.chain(self.scripts.iter().map(ToString::to_string)).collect()
    }

    /// Returns the commands as a recipe has them. `runner` is the package manager that has installed, unless it is npm.
    pub(super) fn for_recipe(&self, runner: Option<&Manager>) -> Vec<Command> {
        // Otherwise npm's own messages hide those of the script.
        let program = runner.map_or_else(|| "npm run --silent".to_owned(), |manager| format!("{} run", manager.name()));
        let line = |step: &Step| format!("{program} {}", shlex::try_quote(&step.script).unwrap_or_default());
        let command = |step: &Step| Command {
            run: line(step),
            directory: Directory::of(match &step.of {
                Owner::Package | Owner::Publishing => &self.source.folder,
                Owner::Workspace => &self.source.project.root,
                Owner::Sibling(other) => other,
            }),
            skip: self.skipped_by(slice::from_ref(step)),
            optional: matches!(step.of, Owner::Publishing | Owner::Sibling(_)),
            ..Command::default()
        };
        let is_run = |step: &&Step| !(self.packer_runs_prepack && step.of == Owner::Package && step.script == "prepack");
        let reserve = self.reserve.first().map(|first| Command {
            run: self.reserve.iter().map(line).collect::<Vec<_>>().join("\n"),
            skip: self.skipped_by(&self.reserve),
            if_files_are_missing: true,
            ..command(first)
        });
        let of_workflow = self.workflow.iter().flat_map(|workflow| workflow.commands.clone());
        of_workflow.chain(self.scripts.iter().filter(is_run).map(command)).chain(reserve).collect()
    }

    /// Returns only the names that these steps would reach, so that a sibling's command is the same in every package's recipe.
    fn skipped_by(&self, steps: &[Step]) -> BTreeSet<String> {
        let project = &self.source.project;
        let programs = &checkers(project, steps, &self.skipped_scripts) & &self.skipped_programs;
        &(&idle_scripts(project, steps) & &self.skipped_scripts) | &programs
    }
}

/// Returns the scripts to run, and those to run if published files are missing after them.
fn chosen(source: &Source, workflow: Option<&Workflow>, assists: &mut Vec<Assist>) -> (Vec<Step>, Vec<Step>) {
    let (project, missing) = (&source.project, source.files.missing.iter().map(String::as_str).collect::<Vec<_>>());
    let manifest = &project.manifest;
    if let Some(workflow) = workflow.filter(|workflow| !workflow.commands.is_empty()) {
        let mut own = Vec::new();
        if workflow.runs_scripts {
            own = scripts::steps(manifest, &[], assists);
            scripts::add_publishing(manifest, &mut own);
        }
        return (own, Vec::new());
    }
    let mut own = scripts::steps(manifest, &missing, assists);
    if let Some(workspace) = project.workspace.as_ref().filter(|_| own.is_empty() && !missing.is_empty()) {
        return (scripts::steps_of_workspace(workspace, &missing, assists), Vec::new());
    }
    if source.files.needs_build() {
        scripts::add_publishing(manifest, &mut own);
    }
    if own.is_empty() {
        return (own, Vec::new());
    }
    let reserve = if missing.is_empty() { Vec::new() } else { scripts::reserve(manifest, &own) };
    if !scripts::is_delegated(manifest, &own) {
        own.splice(0..0, scripts::steps_of_siblings(&project.siblings, assists));
    }
    (own, reserve)
}

/// Returns the scripts that write the versions of the package and its siblings into their sources.
fn versioning(project: &Project) -> Vec<Step> {
    let siblings = project.siblings.iter().map(|sibling| (&sibling.manifest, Owner::Sibling(sibling.folder.clone())));
    siblings.chain([(&project.manifest, Owner::Publishing)]).filter_map(|(manifest, of)| scripts::versioning(manifest, of)).collect()
}

/// Returns whether the workspace has a script `build` that the steps go without. Packages may use each other without saying so.
fn may_build_workspace(Source { project, folder, .. }: &Source, steps: &[Step]) -> bool {
    let has_script = project.workspace.as_ref().is_some_and(|workspace| scripts::script(workspace, "build").is_some());
    let is_alone = steps.iter().all(|step| step.of != Owner::Workspace) && !scripts::is_delegated(&project.manifest, steps);
    has_script && is_alone && !steps.is_empty() && *folder != project.root
}

/// Returns the first program of the steps that cannot work without a network. Other packages of the workspace may fail.
fn online_program<'a>(project: &'a Project, steps: &[Step]) -> Option<&'a str> {
    let mut own = steps.iter().filter(|step| matches!(step.of, Owner::Package | Owner::Workspace));
    own.find_map(|step| scripts::online_program(manifest_of(project, &step.of)?, slice::from_ref(step)))
}

fn idle_scripts(project: &Project, steps: &[Step]) -> BTreeSet<String> {
    let of = |step: &Step| manifest_of(project, &step.of).map(|manifest| scripts::idle_scripts(manifest, slice::from_ref(step)));
    steps.iter().filter_map(of).flatten().collect()
}

fn checkers(project: &Project, steps: &[Step], skipped: &BTreeSet<String>) -> BTreeSet<String> {
    let skipped: Vec<_> = skipped.iter().cloned().collect();
    let of = |step: &Step| {
        let of_owner: Vec<_> = steps.iter().filter(|other| other.of == step.of).cloned().collect();
        manifest_of(project, &step.of).map(|manifest| checks::programs(manifest, &of_owner, &skipped))
    };
    steps.iter().filter_map(of).flatten().collect()
}

fn manifest_of<'a>(project: &'a Project, owner: &Owner) -> Option<&'a Value> {
    match owner {
        Owner::Package | Owner::Publishing => Some(&project.manifest),
        Owner::Workspace => project.workspace.as_ref(),
        Owner::Sibling(folder) => project.siblings.iter().find(|sibling| sibling.folder == *folder).map(|sibling| &sibling.manifest),
    }
}
