//! Plans which requirements are installed, by which tool, and what determines their versions. Pure.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};

use quorate_proto::result::Assist;

use super::installer::{self, Manager};
use super::packer::{self, Packer};
use super::recipe::Recipe;
use super::scripts::{self, Owner, Step};
use super::{Context, Setup, View, checks};
use crate::ecosystem::{LEFT_OUT_REQUIREMENTS, UNUSED_LOCK, assist};
use crate::ecosystems::npm::source::Project;
use crate::ecosystems::npm::source::lock::{Choices, Lock, LockKind, Pins};

/// Most skipped requirements to list in an assist.
const ADDRESSED_MAX: usize = 20;

/// The requirements to install before the scripts run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Install {
    /// The folder to install in, inside the source tree.
    pub root: PathBuf,
    /// The folder of a package in a workspace, if its own scripts build it. Then other packages are installed only if it needs
    /// them.
    pub package: Option<PathBuf>,
    /// Whether all packages of the workspace are installed, needed or not. Some use each other without saying so.
    pub is_whole: bool,
    /// The project's own package manager, if it installs instead of npm.
    pub manager: Option<Manager>,
    /// The folders whose packages pnpm installs, each with those that it needs. Empty means all.
    pub filters: Vec<PathBuf>,
    /// What determines the versions.
    pub by: InstalledBy,
    /// Exact versions from a lock file.
    pub pins: Pins,
    /// The version of each requirement, from a lock file that npm cannot read.
    pub choices: Choices,
    /// Install only these packages, as `name@version`. Empty means everything.
    pub only: Vec<String>,
    /// Whether to install the lowest version that each direct requirement allows.
    pub is_lowest: bool,
    /// Development requirements to leave out.
    pub without: Vec<String>,
    /// Whether requirements are left out to save time.
    pub is_partial: bool,
}

/// What the first build asks of its requirements.
pub(super) struct Needs<'a> {
    pub(super) steps: &'a [Step],
    /// The programs that are skipped.
    pub(super) checkers: &'a [String],
    /// Whether the scripts must make published files. If not, they at most choose among those of the source.
    pub(super) makes_files: bool,
}

/// Says what determines the installed versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InstalledBy {
    /// A lock file of the tool that installs.
    Lock,
    /// A lock file that `npm ci` does not accept: one of another tool, or one that lacks requirements. npm is offered only
    /// the versions in it.
    ForeignLock(LockKind),
    /// The date only.
    Time,
}

impl fmt::Display for InstalledBy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Lock => "lock",
            Self::ForeignLock(kind) => kind.file(),
            Self::Time => "time",
        })
    }
}

impl Install {
    /// Plans the installation of everything in a lock file, by the package manager that wrote it. `None` stands for npm.
    pub(in crate::ecosystems::npm) fn of_lock(root: &Path, lock: &Lock, manager: Option<Manager>) -> Self {
        Self {
            root: root.to_owned(),
            package: None,
            is_whole: true,
            manager,
            filters: Vec::new(),
            by: InstalledBy::Lock,
            pins: lock.pins.clone(),
            choices: Choices::new(),
            only: Vec::new(),
            is_lowest: false,
            without: Vec::new(),
            is_partial: false,
        }
    }

    /// The lock file to hide during the installation, because npm would rewrite it.
    pub fn hidden(&self) -> Option<&'static str> {
        match self.by {
            InstalledBy::ForeignLock(kind) => Some(kind.file()),
            InstalledBy::Lock | InstalledBy::Time => None,
        }
    }

    /// Leaves out what the build is unlikely to need. Without a lock file, choosing the versions of all requirements is most of the work.
    pub(super) fn narrow(&mut self, project: &Project, needs: &Needs<'_>, assists: &mut Vec<Assist>) {
        if self.by != InstalledBy::Time || self.manager.is_some() || needs.steps.is_empty() {
            return;
        }
        let name = |required: &str| required.rsplit_once('@').map_or(required, |(name, _)| name).to_owned();
        let mut called = scripts::called_packages_of(&project.manifest, project.workspace.as_ref(), needs.steps);
        called.retain(|required| !needs.checkers.contains(&name(required)));
        let required = ["dependencies", "devDependencies"].map(|kind| project.manifest[kind].as_object().map_or(0, serde_json::Map::len));
        if !needs.makes_files && (1..required.iter().sum()).contains(&called.len()) {
            assists.push(assist("called-packages", &called.join(" "), "the source has all published files, so the scripts need no others"));
            self.only = called;
        } else {
            self.without = checks::requirements(project, &called.iter().map(|required| name(required)).collect::<Vec<_>>());
        }
        self.is_partial = !self.only.is_empty() || !self.without.is_empty();
    }
}

/// Plans the installation. `None` if nothing needs one.
pub(super) fn plan(project: &Project, folder: &Path, steps: &[Step], context: &Context<'_>, assists: &mut Vec<Assist>) -> Option<Install> {
    let is_run = !steps.is_empty() || context.recipe.as_ref().is_some_and(Recipe::has_scripts);
    match context.manager.clone().filter(|manager| context.packer.manager().is_none_or(|packs| packs == *manager)) {
        Some(manager) if is_run || packs_installed(&manager, project, &context.packer) => {
            assists.extend(installer::guess(project, &manager));
            Some(own_install(project, folder, steps, context, manager))
        }
        _ => is_run.then(|| by_npm(project, folder, steps, context, assists)),
    }
}

/// Whether a manager packs only an installed project. pnpm reads the versions for `workspace:` from the installed packages.
fn packs_installed(manager: &Manager, project: &Project, packer: &Packer) -> bool {
    let is_linked = String::from_utf8_lossy(&project.manifest_text).contains("\"workspace:");
    *packer != Packer::Npm && (manager.is_berry() || is_linked)
}

/// Whether the build may use every package of the workspace.
fn is_of_workspace(steps: &[Step], context: &Context<'_>) -> bool {
    steps.iter().any(|step| step.of == Owner::Workspace) || context.recipe.as_ref().is_some_and(Recipe::has_scripts)
}

fn own_install(project: &Project, folder: &Path, steps: &[Step], context: &Context<'_>, manager: Manager) -> Install {
    let siblings = project.siblings.iter().map(|sibling| sibling.folder.clone());
    let is_whole = !project.is_pnpm_workspace || is_of_workspace(steps, context);
    Install {
        root: project.root.clone(),
        package: None,
        is_whole,
        manager: Some(manager),
        filters: [project.root.clone(), folder.to_owned()].into_iter().chain(siblings).filter(|_| !is_whole).collect(),
        by: if project.lock.is_some() { InstalledBy::Lock } else { InstalledBy::Time },
        pins: project.lock.as_ref().map(|lock| lock.pins.clone()).unwrap_or_default(),
        choices: Choices::new(),
        only: Vec::new(),
        is_lowest: false,
        without: Vec::new(),
        is_partial: false,
    }
}

/// Plans an installation with npm.
pub(super) fn by_npm(project: &Project, folder: &Path, steps: &[Step], context: &Context<'_>, assists: &mut Vec<Assist>) -> Install {
    let Setup { rank, view } = context.setup;
    let addressed: BTreeSet<_> =
        [Some(&project.manifest), project.workspace.as_ref()].into_iter().flatten().flat_map(scripts::addressed).collect();
    if !addressed.is_empty() && !steps.is_empty() {
        let names = addressed.into_iter().take(ADDRESSED_MAX).collect::<Vec<_>>().join(" ");
        assists.push(assist(LEFT_OUT_REQUIREMENTS, &names, "they come from addresses outside of the registry, which a build cannot reach"));
    }
    let by = installed_by(project, view, assists);
    let pins = project.lock.as_ref().map(|lock| lock.pins.clone()).unwrap_or_default();
    let choices = project.lock.as_ref().filter(|_| matches!(by, InstalledBy::ForeignLock(_))).map(|lock| lock.choices.clone());
    let is_of_workspace = is_of_workspace(steps, context);
    let only = match (view, &project.workspace) {
        _ if steps.is_empty() && !is_of_workspace => packer::cleaner(project).into_iter().collect(),
        (View::TodayNeeded, Some(workspace)) if is_of_workspace => scripts::called_packages(workspace, steps),
        (View::TodayNeeded, workspace) => scripts::called_packages_of(&project.manifest, workspace.as_ref(), steps),
        (View::AsOfPublication | View::Unlocked | View::Today | View::Ordered | View::TodayLowest, _) => Vec::new(),
    };
    if !only.is_empty() && !steps.is_empty() {
        let reason = "some requirements could not be installed, so only the packages that scripts call are";
        assists.push(assist("called-packages", &only.join(" "), reason));
    }
    if view == View::TodayLowest {
        let reason = "the versions from before the publication could not be installed, and the newest gave other contents";
        assists.push(assist("lowest-build-tools", "the lowest that the source allows", reason));
    } else if matches!(view, View::Today | View::TodayNeeded) {
        assists.push(assist("newest-build-tools", "today's", "the versions from before the publication could not be installed"));
    }
    let package = Some(folder.to_owned()).filter(|folder| !is_of_workspace && *folder != project.root);
    Install {
        root: project.root.clone(),
        package,
        is_whole: rank > 0,
        manager: None,
        filters: Vec::new(),
        by,
        pins,
        choices: choices.unwrap_or_default(),
        only,
        is_lowest: view == View::TodayLowest,
        without: Vec::new(),
        is_partial: false,
    }
}

/// Decides whether a lock file determines the versions.
fn installed_by(project: &Project, view: View, assists: &mut Vec<Assist>) -> InstalledBy {
    let Some(lock) = &project.lock else { return InstalledBy::Time };
    let file = lock.kind.file();
    let fits_npm = lock.kind.is_npms() && project.is_locked();
    if view == View::Unlocked || (fits_npm && !matches!(view, View::AsOfPublication | View::Ordered)) {
        assists.push(assist(UNUSED_LOCK, file, "npm could not install from it, so the date determines the versions"));
        InstalledBy::Time
    } else if fits_npm {
        InstalledBy::Lock
    } else {
        let reason = if lock.kind.is_npms() {
            "the lock file lacks some requirements, so npm installs the versions that it has and chooses the others by date"
        } else {
            "npm installs the versions from another tool's lock file"
        };
        assists.push(assist("foreign-lock", file, reason));
        InstalledBy::ForeignLock(lock.kind)
    }
}
