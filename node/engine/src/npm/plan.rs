//! Plans how to build an npm package: which node and npm, which requirements, and which scripts. Pure.
//!
//! Scripts that `npm pack` runs are run. Scripts that only `npm publish` runs are skipped, except for their build
//! steps. Every setting that the source does not name becomes an [`Assist`].

pub mod attempts;
pub mod era;
pub mod packer;
pub mod rewrite;
pub mod scripts;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::slice;

use quorate_proto::Timestamp;
use quorate_proto::result::Assist;
use serde_json::Value;

use crate::build_dir::SOURCE;
use crate::ecosystem::assist;
use crate::npm::release::Facts;
use crate::npm::source::Project;
use crate::npm::source::lock::{Choices, LockKind, Pins};
pub use attempts::{Attempt, Setup, View};
use packer::{Packer, stamp};
use rewrite::{Rewrite, rewrite};
use scripts::{Owner, Step, steps};

/// Most skipped requirements to list in an assist.
const ADDRESSED_MAX: usize = 20;

/// The steps for a candidate. They are the same for every toolchain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Work {
    /// The folder of the package inside the source tree.
    pub folder: PathBuf,
    /// What to install, if scripts run.
    pub install: Option<Install>,
    /// Scripts to run before packing.
    pub steps: Vec<Step>,
    /// Scripts that these run, and that only check files. They are skipped.
    pub skipped: Vec<String>,
    /// The version to write into the manifest, if the source has only a placeholder.
    pub version: Option<String>,
    /// Licence files of the workspace to pack with the package.
    pub licences: Vec<String>,
    /// The paths of all published files.
    pub published: Vec<String>,
    /// Files that were published exactly as they are in the source. Scripts cannot change them in the package.
    pub kept: Vec<String>,
    /// What the publisher's tool changed in the manifest, if anything.
    pub rewrite: Option<Rewrite>,
    /// The commit to write into the manifest, if any.
    pub stamp: Option<String>,
    /// The tool that packs.
    pub packer: Packer,
    /// The major versions of npm that could have packed the published files.
    pub majors: RangeInclusive<u64>,
    /// Whether the installation links packages of a workspace, which old versions of npm cannot do.
    pub is_linked: bool,
    /// Whether `clean-publish` prepares the package before.
    pub is_cleaned: bool,
    /// Whether files are packed without executable bits.
    pub is_without_modes: bool,
    /// The folder of the workspace or lock file, else the package's own.
    pub root: PathBuf,
    /// Registries are shown as they were before this time.
    pub cutoff: Option<Timestamp>,
    /// Settings that the source does not name.
    pub assists: Vec<Assist>,
}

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
}

/// Says what determines the installed versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InstalledBy {
    /// A lock file of npm.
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
    /// The lock file to hide during the installation, because npm would rewrite it.
    pub fn hidden(&self) -> Option<&'static str> {
        match self.by {
            InstalledBy::ForeignLock(kind) => Some(kind.file()),
            InstalledBy::Lock | InstalledBy::Time => None,
        }
    }
}

/// Published files that the source has, by their paths in the package.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceFiles {
    /// All such files.
    pub all: BTreeSet<String>,
    /// Those whose content is the same in both.
    pub same: BTreeSet<String>,
    /// Whether the source has one of them as an executable file.
    pub has_executables: bool,
}

/// Facts for the plan besides the project and the published file.
#[derive(Clone, Debug)]
pub struct Context<'a> {
    /// Published files that the source has.
    pub source_files: &'a SourceFiles,
    /// The commit of the source.
    pub commit: Option<&'a str>,
    /// The tool that packs.
    pub packer: Packer,
    /// When the artifact was published.
    pub published_at: Option<Timestamp>,
    /// The tools and the versions that the registry offers.
    pub setup: Setup,
}

/// Plans the steps for a candidate.
pub fn work(facts: &Facts, project: &Project, folder: &Path, context: Context<'_>) -> Work {
    let mut assists = Vec::new();
    let absent = facts.archive.members.keys().filter(|path| !context.source_files.all.contains(*path)).map(String::as_str);
    let (licences, missing): (Vec<_>, Vec<_>) = absent.partition(|path| project.licences.iter().any(|licence| licence == path));
    let mut steps = steps(&project.manifest, &missing, &mut assists);
    if let Some(workspace) = project.workspace.as_ref().filter(|_| steps.is_empty() && !missing.is_empty()) {
        steps = scripts::steps_of_workspace(workspace, &missing, &mut assists);
    } else if !steps.is_empty() {
        steps.splice(0..0, scripts::steps_of_siblings(&project.siblings, &mut assists));
    }
    let skipped = idle_scripts(project, &steps);
    if !skipped.is_empty() {
        assists.push(assist("skipped-script", &skipped.join(" "), "scripts with these names only check files"));
    }
    for name in &licences {
        assists.push(assist("workspace-licence", name, "tools that publish from a workspace copy this file into packages without one"));
    }
    let is_cleaned = packer::is_cleaned(&facts.archive, project);
    if is_cleaned {
        assists.push(assist("packer", packer::CLEANER, "the project requires this tool, and what it removes was not published"));
    }
    let mut install = (is_cleaned || !steps.is_empty()).then(|| install(project, folder, &steps, context.setup, &mut assists));
    if let Some(install) = &mut install {
        // The registry hides the release itself, so npm must choose among the earlier ones.
        install.choices.retain(|required, _| !required.starts_with(&format!("{}@", facts.name)));
    }
    let is_linked = project.workspace.is_some() && install.as_ref().is_some_and(|install| install.package.is_some() || !project.is_lerna);
    let version = project.is_placeholder.then(|| facts.version.to_string());
    if let Some(version) = &version {
        assists.push(assist("version", version, "the release process sets the version in the source's manifest"));
    }
    // These tools change the manifest themselves.
    let is_changed = is_cleaned || matches!(context.packer, Packer::Pnpm(_));
    let rewrite = if is_changed { None } else { rewrite(project, &facts.archive.manifest, &mut assists) };
    let stamp = stamp(&facts.archive, project, context.commit);
    if let Some(commit) = &stamp {
        assists.push(assist("git-head", commit, "the published manifest names a commit, and the one in the source does not"));
    }
    let is_without_modes = context.source_files.has_executables && !facts.archive.has_executables;
    if is_without_modes {
        assists.push(assist("file-modes", "none", "no file was published as executable, as on Windows, which has no such files"));
    }
    Work {
        folder: folder.to_owned(),
        published: facts.archive.members.keys().cloned().collect(),
        kept: if steps.is_empty() { Vec::new() } else { context.source_files.same.iter().cloned().collect() },
        install,
        steps,
        skipped,
        version,
        licences: licences.into_iter().map(str::to_owned).collect(),
        rewrite,
        stamp,
        packer: context.packer,
        majors: packer::majors(&facts.archive, project),
        is_linked,
        is_cleaned,
        is_without_modes,
        root: project.root.clone(),
        cutoff: context.published_at.filter(|_| matches!(context.setup.view, View::AsOfPublication | View::Unlocked)),
        assists,
    }
}

fn install(project: &Project, folder: &Path, steps: &[Step], setup: Setup, assists: &mut Vec<Assist>) -> Install {
    let Setup { rank, view } = setup;
    let addressed: BTreeSet<_> =
        [Some(&project.manifest), project.workspace.as_ref()].into_iter().flatten().flat_map(scripts::addressed).collect();
    if !addressed.is_empty() && !steps.is_empty() {
        let names = addressed.into_iter().take(ADDRESSED_MAX).collect::<Vec<_>>().join(" ");
        assists.push(assist(
            "left-out-requirements",
            &names,
            "they come from addresses outside of the registry, which a build cannot reach",
        ));
    }
    let by = installed_by(project, view, assists);
    let pins = project.lock.as_ref().map(|lock| lock.pins.clone()).unwrap_or_default();
    let choices = project.lock.as_ref().filter(|_| matches!(by, InstalledBy::ForeignLock(_))).map(|lock| lock.choices.clone());
    let is_of_workspace = steps.iter().any(|step| step.of == Owner::Workspace);
    let only = match (view, &project.workspace) {
        _ if steps.is_empty() => packer::cleaner(project).into_iter().collect(),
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
        by,
        pins,
        choices: choices.unwrap_or_default(),
        only,
        is_lowest: view == View::TodayLowest,
    }
}

/// The first program of the steps that cannot work without a network. Other packages of the workspace may fail.
pub fn online_program<'a>(project: &'a Project, steps: &[Step]) -> Option<&'a str> {
    let mut own = steps.iter().filter(|step| !matches!(step.of, Owner::Sibling(_)));
    own.find_map(|step| scripts::online_program(manifest_of(project, &step.of)?, slice::from_ref(step)))
}

fn idle_scripts(project: &Project, steps: &[Step]) -> Vec<String> {
    let of = |step: &Step| manifest_of(project, &step.of).map(|manifest| scripts::idle_scripts(manifest, slice::from_ref(step)));
    let names: BTreeSet<_> = steps.iter().filter_map(of).flatten().collect();
    names.into_iter().collect()
}

fn manifest_of<'a>(project: &'a Project, owner: &Owner) -> Option<&'a Value> {
    match owner {
        Owner::Package => Some(&project.manifest),
        Owner::Workspace => project.workspace.as_ref(),
        Owner::Sibling(folder) => project.siblings.iter().find(|sibling| sibling.folder == *folder).map(|sibling| &sibling.manifest),
    }
}

/// Decides whether a lock file determines the versions.
fn installed_by(project: &Project, view: View, assists: &mut Vec<Assist>) -> InstalledBy {
    let Some(lock) = &project.lock else { return InstalledBy::Time };
    let file = lock.kind.file();
    let fits_npm = lock.kind.is_npms() && project.is_locked();
    if view == View::Unlocked || (fits_npm && !matches!(view, View::AsOfPublication | View::Ordered)) {
        assists.push(assist("unused-lock", file, "npm could not install from it, so the date determines the versions"));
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

/// The path of a folder of the source inside the sandbox.
pub fn inside(folder: &Path) -> String {
    let folder = folder.to_string_lossy();
    if folder.is_empty() { SOURCE.to_owned() } else { format!("{SOURCE}/{folder}") }
}
