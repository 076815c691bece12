//! Chooses the installation of an npm recipe: which requirements, by which tool, and what determines their versions. Pure.

use std::collections::BTreeSet;

use quorate_proto::result::{Assist, Phase};

use super::attempt::{Attempt, Effort, Installer, View};
use super::checks;
use super::commands::Commands;
use super::installer::{self, Manager};
use super::packer::{self, Packer};
use super::scripts::{self, Owner};
use crate::build_dir::Failure;
use crate::ecosystem::{LEFT_OUT_REQUIREMENTS, assist};
use crate::ecosystems::npm::source::{Project, Source};
use crate::recipe::{Directory, Install, NodeInstall, Versions};

/// The maximum number of left-out requirements that an assist lists.
const ADDRESSED_MAX: usize = 20;

/// What the rest of a recipe asks of its installation.
pub(super) struct Needs<'a> {
    pub(super) commands: &'a Commands<'a>,
    pub(super) packer: &'a Packer,
    /// The project's own package manager, if it may install.
    pub(super) manager: Option<Manager>,
    /// Whether Bun installs.
    pub(super) is_bun: bool,
    /// Whether `clean-publish` prepares the package.
    pub(super) is_cleaned: bool,
}

/// A planned installation.
pub(super) struct Installation {
    pub(super) step: Install,
    /// The package manager, unless it is npm.
    pub(super) manager: Option<Manager>,
    /// Whether it links the packages of a workspace, which old versions of npm cannot do.
    pub(super) links_workspace: bool,
}

/// Plans the installation. Returns `None` if nothing needs one.
pub(super) fn plan(
    source: &Source,
    attempt: Attempt,
    needs: &Needs<'_>,
    assists: &mut Vec<Assist>,
) -> Result<Option<Installation>, Failure> {
    let project = &source.project;
    if attempt.view == View::Unlocked && project.lock.is_none() {
        return Err(Failure::found(Phase::Plan, "the source has no lock file"));
    }
    let is_run = !needs.commands.scripts.is_empty() || needs.commands.has_free_commands();
    let own = needs.manager.clone().filter(|manager| needs.packer.manager().is_none_or(|packs| packs == *manager));
    let further_lock = project.further_lock.as_deref().map(Directory::of);
    let mut step = NodeInstall { directory: Directory::of(&project.root), further_lock, ..NodeInstall::default() };
    let manager = own.filter(|manager| is_run || packs_installed(manager, project, needs.packer));
    if let Some(manager) = &manager {
        assists.extend(installer::guess(project, manager));
        step.versions = Some(if project.lock.is_some() { Versions::Lock } else { Versions::Date });
        if attempt.installer == Installer::OwnForPackage && project.is_pnpm_workspace && !uses_whole_workspace(needs.commands) {
            let siblings = project.siblings.iter().map(|sibling| &sibling.folder);
            step.packages = [&project.root, &source.folder].into_iter().chain(siblings).map(|folder| Directory::of(folder)).collect();
        }
    } else if is_run && needs.is_bun {
        step.versions = Some(Versions::Lock);
    } else if is_run || needs.is_cleaned || is_bundling(source) {
        by_npm(source, attempt, needs, &mut step, assists);
    } else {
        return Ok(None);
    }
    let unused = Vec::from_iter(needs.commands.skipped_programs.iter().chain(&step.omit).map(String::as_str).collect::<BTreeSet<_>>());
    let reason = "these tools only check or release, so the build first went without them";
    assists.extend((!unused.is_empty()).then(|| assist("skipped-checks", &unused.join(" "), reason)));
    let links_workspace = project.workspace.is_some() && (!step.packages.is_empty() || !project.is_lerna);
    let step = if is_run && needs.is_bun { Install::Bun(step) } else { installer::step(manager.as_ref(), step) };
    Ok(Some(Installation { step, manager, links_workspace }))
}

/// Returns whether a manager packs only an installed project. pnpm reads the versions for `workspace:` from the installed packages.
fn packs_installed(manager: &Manager, project: &Project, packer: &Packer) -> bool {
    let is_linked = String::from_utf8_lossy(&project.manifest_text).contains("\"workspace:");
    *packer != Packer::Npm && (manager.is_berry() || is_linked)
}

fn uses_whole_workspace(commands: &Commands<'_>) -> bool {
    commands.scripts.iter().any(|step| step.of == Owner::Workspace) || commands.has_free_commands()
}

/// Returns whether the source has npm pack installed dependencies, and the published file has some.
fn is_bundling(source: &Source) -> bool {
    let is_declared = ["bundleDependencies", "bundledDependencies"].iter().any(|key| !source.project.manifest[key].is_null());
    is_declared && source.files.missing.iter().any(|path| path.starts_with("node_modules/"))
}

fn by_npm(source: &Source, attempt: Attempt, needs: &Needs<'_>, step: &mut NodeInstall, assists: &mut Vec<Assist>) {
    let (project, steps) = (&source.project, &needs.commands.scripts);
    let addressed: BTreeSet<_> =
        [Some(&project.manifest), project.workspace.as_ref()].into_iter().flatten().flat_map(scripts::addressed).collect();
    if !addressed.is_empty() && needs.commands.is_built() {
        let names = addressed.into_iter().take(ADDRESSED_MAX).collect::<Vec<_>>().join(" ");
        assists.push(assist(LEFT_OUT_REQUIREMENTS, &names, "they come from addresses outside of the registry, which a build cannot reach"));
    }
    let versions = versions(project, attempt.view, assists);
    let is_of_workspace = uses_whole_workspace(needs.commands);
    step.versions = Some(versions);
    step.only = match (attempt.view, &project.workspace) {
        _ if steps.is_empty() && !is_of_workspace => packer::cleaner(project).into_iter().collect(),
        (View::TodayNeeded, Some(workspace)) if is_of_workspace => scripts::called_packages(workspace, steps),
        (View::TodayNeeded, workspace) => scripts::called_packages_of(&project.manifest, workspace.as_ref(), steps),
        _ => Vec::new(),
    };
    if !step.only.is_empty() && !steps.is_empty() {
        let reason = "some requirements could not be installed, so only the packages that scripts call are";
        assists.push(assist("called-packages", &step.only.join(" "), reason));
    }
    if matches!(attempt.view, View::Today | View::TodayNeeded) {
        assists.push(assist("newest-build-tools", "today's", "the versions from before the publication could not be installed"));
    }
    // npm's own lock file always installs the whole workspace.
    if !is_of_workspace && source.folder != project.root && versions != Versions::Lock {
        (step.packages, step.other_packages) = (vec![Directory::of(&source.folder)], attempt.effort != Effort::Least);
    }
    let may_narrow = attempt.effort == Effort::Least && !needs.is_cleaned && !is_bundling(source) && step.only.is_empty();
    if may_narrow && versions == Versions::Date && !steps.is_empty() {
        narrow(source, needs.commands, step, assists);
    }
}

/// Leaves out what the build is unlikely to need. Without a lock file, choosing the versions of all requirements is most of the work.
fn narrow(Source { project, files, .. }: &Source, commands: &Commands<'_>, step: &mut NodeInstall, assists: &mut Vec<Assist>) {
    let name = |required: &str| required.rsplit_once('@').map_or(required, |(name, _)| name).to_owned();
    let steps = [&commands.scripts[..], &commands.reserve].concat();
    let mut called = scripts::called_packages_of(&project.manifest, project.workspace.as_ref(), &steps);
    called.retain(|required| !commands.skipped_programs.contains(&name(required)));
    let required = ["dependencies", "devDependencies"].map(|kind| project.manifest[kind].as_object().map_or(0, serde_json::Map::len));
    if !files.needs_build() && (1..required.iter().sum()).contains(&called.len()) {
        assists.push(assist("called-packages", &called.join(" "), "the source has all published files, so the scripts need no others"));
        step.only = called;
    } else {
        step.omit = checks::requirements(project, &called.iter().map(|required| name(required)).collect::<Vec<_>>());
    }
}

/// Decides whether a lock file determines the versions that npm installs.
fn versions(project: &Project, view: View, assists: &mut Vec<Assist>) -> Versions {
    let Some(lock) = &project.lock else { return Versions::Date };
    let fits_npm = installer::versions_for_npm(project) == Versions::Lock;
    if view == View::Unlocked || (fits_npm && !matches!(view, View::AsOfPublication | View::Ordered)) {
        return Versions::Date;
    }
    if fits_npm {
        return Versions::Lock;
    }
    let reason = if lock.kind.is_npms() {
        "the lock file lacks some requirements, so npm installs the versions that it has and chooses the others by date"
    } else {
        "npm installs the versions from another tool's lock file"
    };
    assists.push(assist("foreign-lock", lock.kind.file(), reason));
    Versions::ForeignLock
}
