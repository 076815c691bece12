//! Chooses the ways to make a package, one after another. Pure.

use std::fmt;

use quorate_inspect::source::Material;
use quorate_proto::comparison::{DifferenceClass, Level};
use quorate_proto::result::{Outcome, Phase};

use super::packer::Packer;
use super::{Work, scripts};
use crate::build_dir::Cause;
use crate::ecosystem::{ToolchainUse, Tried};
use crate::ecosystems::npm::release::Facts;
use crate::ecosystems::npm::source::IGNORE_FILE;

/// Most versions of node and npm to try: if nothing has to be built, and if scripts run.
const PACKED_MAX: usize = 4;
const BUILT_MAX: usize = 2;
/// Programs of other languages, which no package manager installs.
const FOREIGN_PROGRAMS: [&str; 9] = ["cargo", "rustc", "rustup", "go", "emcc", "dart", "deno", "java", "zig"];

/// One way to make the package.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attempt {
    /// `git archive` packs the commit. No script runs.
    GitArchive,
    /// The scripts of the manifest build. The project's own package manager installs in the first such attempt, and npm in later ones.
    Package(Setup),
    /// Like the first attempt, but npm installs in place of the project's own package manager.
    StandIn,
    /// The steps of the release workflow build.
    Workflow(Setup),
}

/// The further ways to build that a source offers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Offers {
    /// Whether pnpm or yarn has a part in the first attempt that npm could take.
    pub has_manager: bool,
    /// Whether the release workflow has steps or variables of its own.
    pub has_recipe: bool,
    /// The number of published files that the source lacks, if no script runs that could make them.
    pub unmade: Option<usize>,
}

/// How much of the project's own work an attempt does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effort {
    /// It goes without checking programs, and may go on from the build of another package of the workspace.
    Least,
    /// It skips only scripts whose names say that they check.
    Usual,
    /// It runs those too, and builds the whole workspace first.
    Full,
}

impl Offers {
    pub(in crate::ecosystems::npm) fn of(first: &Work, has_recipe: bool) -> Self {
        let is_installer = first.install.as_ref().is_some_and(|install| install.manager.is_some());
        let is_packed_only = !first.is_built() && first.install.is_none();
        let has_manager = is_installer || matches!(first.packer, Packer::Yarn(_));
        Self { has_manager, has_recipe, unmade: is_packed_only.then_some(first.missing.len()) }
    }
}

impl Attempt {
    /// The tools and requirements. `None` for `git archive`.
    pub fn setup(self) -> Option<Setup> {
        match self {
            Self::GitArchive => None,
            Self::Package(setup) | Self::Workflow(setup) => Some(setup),
            Self::StandIn => Some(FIRST),
        }
    }

    /// Whether it is the first way to build with a package manager.
    pub(in crate::ecosystems::npm) fn is_first(self) -> bool {
        self == Self::Package(FIRST)
    }

    /// Whether the project's own package manager installs, if it has one.
    pub fn is_own(self) -> bool {
        matches!(self, Self::Package(FIRST | ORDERED) | Self::Workflow(FIRST))
    }
}

/// The tools and requirements of a build.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// The toolchain, as its rank in the list of likely ones.
    pub rank: usize,
    /// The versions that the registry offers during the installation.
    pub view: View,
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(setup) = self.setup() else { return f.write_str("packer=git-archive") };
        let view = match setup.view {
            View::AsOfPublication => "as-of-publication",
            View::Unlocked => "as-of-publication-unlocked",
            View::Today => "today",
            View::Ordered => "ordered-today",
            View::TodayLowest => "today-lowest",
            View::TodayNeeded => "today-needed",
        };
        let way = match self {
            Self::StandIn => " installer=npm",
            Self::Workflow(_) => " steps=workflow",
            Self::GitArchive | Self::Package(_) => "",
        };
        write!(f, "toolchain={} registry={view}{way}", setup.rank + 1)
    }
}

/// Selects the versions that the registry offers during the installation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View {
    /// Versions from before the publication of the artifact.
    AsOfPublication,
    /// The same versions, but the lock file does not choose among them. Helps if the lock file does not fit the manifests.
    /// Its checksums still hold.
    Unlocked,
    /// All versions of today. Some registries report wrong publication times, which hide versions that the build needs.
    Today,
    /// All versions of today, because somebody ordered that. A lock file still chooses among them.
    Ordered,
    /// All versions of today, but the lowest one that each direct requirement allows.
    ///
    /// Publishers raise their requirements when they update their build tools, so the lowest version is often the one
    /// that they used. Helps where the registry's publication times are missing or wrong.
    TodayLowest,
    /// All versions of today, but only packages that the scripts call. Other requirements may need the very artifact
    /// that is being rebuilt, which is hidden.
    TodayNeeded,
}

/// The first way to build with npm.
const FIRST: Setup = Setup { rank: 0, view: View::AsOfPublication };

/// The only way to build with today's tools, if somebody ordered them.
pub const ORDERED: Setup = Setup { rank: 0, view: View::Ordered };

/// Chooses the next attempt for a candidate from the outcomes so far.
///
/// `git archive` comes first if the published file has its header, and the candidate is a commit.
pub fn next_attempt(tried: &[Tried<Attempt>], facts: &Facts, material: &Material, toolchains: ToolchainUse) -> Option<Attempt> {
    let is_git_archive = facts.archive.commit.is_some() && matches!(material, Material::Commit { .. });
    let Some(last) = tried.last() else {
        return Some(if is_git_archive { Attempt::GitArchive } else { Attempt::Package(FIRST) });
    };
    match last.attempt {
        Attempt::GitArchive => {
            let is_other = matches!(last.outcome, Outcome::Different { .. } | Outcome::BuildFailed { .. });
            is_other.then_some(Attempt::Package(FIRST))
        }
        Attempt::Workflow(_) if last.outcome.reproduces() => None,
        Attempt::Package(_) | Attempt::StandIn | Attempt::Workflow(_) => {
            let last = last_by_scripts(tried)?;
            next_setup(last.attempt.setup()?, last, facts, toolchains).map(Attempt::Package)
        }
    }
}

/// An attempt that the source offers, and that comes before [`next_attempt`]. Each is made once.
///
/// The release workflow follows the first build that could install its requirements. Then npm takes the place of the project's own
/// package manager, unless that made the right files.
pub fn offered(tried: &[Tried<Attempt>], offers: Offers) -> Option<Attempt> {
    let last = last_by_scripts(tried).filter(|last| last.cause != Some(Cause::Stopped))?;
    if tried.iter().any(|tried| tried.outcome.reproduces()) {
        return None;
    }
    let is_installed = match &last.outcome {
        Outcome::BuildFailed { phase, .. } | Outcome::SandboxViolation { phase, .. } => *phase == Phase::Build,
        outcome => matches!(outcome, Outcome::Different { .. }),
    };
    let is_new = !tried.iter().any(|tried| matches!(tried.attempt, Attempt::Workflow(_)));
    match last.attempt {
        // The needed packages are those of the manifest's scripts.
        Attempt::Package(Setup { view: View::TodayNeeded, .. }) => None,
        Attempt::Package(setup) if offers.has_recipe && is_installed && is_new => Some(Attempt::Workflow(setup)),
        Attempt::StandIn if offers.has_recipe && is_installed && is_new => Some(Attempt::Workflow(Setup { rank: 1, ..FIRST })),
        Attempt::Package(FIRST) if differs_in_contents_alone(&last.outcome) || lacks_foreign_program(&last.outcome) => None,
        Attempt::Package(FIRST) if offers.has_manager => Some(Attempt::StandIn),
        _ => None,
    }
}

/// Whether other versions of node, npm and the requirements cannot change why the last attempt came to nothing.
pub(in crate::ecosystems::npm) fn is_settled(tried: &[Tried<Attempt>], offers: Offers) -> bool {
    let Some(last) = last_by_scripts(tried) else { return false };
    let Outcome::Different { differences, .. } = &last.outcome else { return lacks_foreign_program(&last.outcome) };
    // Packers rewrite the manifest, and old versions of npm rename `.gitignore`.
    let is_of_packer = |member: &str| member.ends_with("/package.json") || member.ends_with(IGNORE_FILE);
    let count = |class| differences.members.iter().filter(|one| one.class == class && !is_of_packer(&one.member)).count();
    let (absent, changed) = (count(DifferenceClass::OnlyPublished), count(DifferenceClass::Content));
    // Of the other files, a packer makes and changes none.
    offers.unmade == Some(absent) && usize::try_from(differences.count) == Ok(absent + changed)
}

/// Whether a build ended because the shell did not find a program of another language.
fn lacks_foreign_program(outcome: &Outcome) -> bool {
    let Outcome::BuildFailed { phase: Phase::Build, summary } = outcome else { return false };
    let mut lacking = summary.lines().filter_map(|line| line.strip_suffix(": not found").or(line.strip_suffix(": command not found")));
    lacking.any(|line| line.rsplit(' ').next().is_some_and(|program| FOREIGN_PROGRAMS.contains(&program)))
}

fn last_by_scripts(tried: &[Tried<Attempt>]) -> Option<&Tried<Attempt>> {
    tried.iter().rev().find(|tried| matches!(tried.attempt, Attempt::Package(_) | Attempt::StandIn))
}

fn next_setup(last: Setup, tried: &Tried<Attempt>, facts: &Facts, toolchains: ToolchainUse) -> Option<Setup> {
    let Tried { outcome, cause, is_toolless, .. } = tried;
    // The scripts of a workspace also build packages that have none.
    let is_built = !is_toolless || scripts::is_built(&facts.archive.manifest);
    let ranks = match toolchains {
        ToolchainUse::Machine => 1,
        ToolchainUse::Exact if is_built => BUILT_MAX,
        ToolchainUse::Exact => PACKED_MAX,
    };
    let next = Some(Setup { rank: last.rank + 1, ..last }).filter(|next| next.rank < ranks);
    let gave_up = *cause == Some(Cause::ExitCode);
    match outcome {
        // Without a lock file, there is no plan for this view.
        Outcome::BuildFailed { phase: Phase::Plan, .. } if last.view == View::Unlocked => Some(Setup { view: View::Today, ..last }),
        Outcome::BuildFailed { phase: Phase::Fetch, .. } if gave_up => {
            let view = match last.view {
                View::AsOfPublication => View::Unlocked,
                View::Unlocked => View::Today,
                View::Today => View::TodayNeeded,
                View::Ordered | View::TodayLowest | View::TodayNeeded => return None,
            };
            Some(Setup { view, ..last })
        }
        Outcome::BuildFailed { .. } if last.view == View::TodayLowest => None,
        Outcome::BuildFailed { phase: Phase::Build, .. } if gave_up => next,
        // The version of npm decides the order of members. If files carry real times, no version can give the same archive.
        // The order alone is not worth another build.
        Outcome::Equivalent { level: Level::Normal, .. } if facts.archive.has_npm_times && *is_toolless => next,
        // The right files with other contents: another npm packs the same files, so only other build tools can help.
        Outcome::Different { .. } if is_built && differs_in_contents_alone(outcome) => {
            (last.view == View::Today).then_some(Setup { view: View::TodayLowest, ..last })
        }
        Outcome::Different { .. } => next,
        _ => None,
    }
}

fn differs_in_contents_alone(outcome: &Outcome) -> bool {
    let Outcome::Different { differences, .. } = outcome else { return false };
    // A long list is cut off. Its beginning is enough to save a build that would not help.
    differences.members.iter().all(|difference| difference.class == DifferenceClass::Content)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::ecosystems::npm::release::Archive;
    use quorate_proto::Digest;
    use quorate_proto::comparison::{Difference, Executable};
    use quorate_proto::result::{DifferenceList, RebuiltFile};
    use std::path::PathBuf;

    fn differs(class: DifferenceClass) -> Outcome {
        let member = "package/dist/index.js".to_owned();
        Outcome::Different {
            rebuilt: RebuiltFile { digest: Digest::of(b""), size_bytes: 0, normal: None },
            published_normal: None,
            differences: DifferenceList {
                count: 1,
                members: vec![Difference { member, class, executable: Executable::Data, published: None, rebuilt: None }],
                report: None,
            },
        }
    }

    fn facts(archive: Archive) -> Facts {
        Facts {
            only_indexed: Vec::new(),
            name: "demo".parse().unwrap(),
            version: semver::Version::new(1, 0, 0),
            git_head: None,
            npm_version: None,
            node_version: None,
            repositories: Vec::new(),
            later_repository: None,
            directory: None,
            attestation: None,
            archive,
        }
    }

    fn next(view: View, outcome: Outcome) -> Option<(usize, View)> {
        let facts = facts(Archive { manifest: serde_json::json!({ "scripts": { "build": "tsc" } }), ..Archive::default() });
        let tried = [Tried { attempt: Attempt::Package(Setup { rank: 0, view }), outcome, cause: None, is_toolless: false }];
        let material = Material::Archive { path: PathBuf::new(), name: String::new() };
        match next_attempt(&tried, &facts, &material, ToolchainUse::Exact)? {
            Attempt::Package(setup) => Some((setup.rank, setup.view)),
            other => panic!("{other}"),
        }
    }

    #[test]
    fn the_workflow_follows_the_first_installation_and_npm_stands_in_last() {
        let order = |outcomes: &[Outcome]| {
            let (mut tried, mut attempt) = (Vec::new(), Some(Attempt::Package(FIRST)));
            for outcome in outcomes.iter().cloned() {
                tried.push(Tried { attempt: attempt.unwrap(), outcome, cause: None, is_toolless: false });
                attempt = offered(&tried, Offers { has_manager: true, has_recipe: true, unmade: None });
            }
            tried.iter().skip(1).map(|tried| tried.attempt).chain(attempt).collect::<Vec<_>>()
        };
        let failed = |phase| Outcome::BuildFailed { phase, summary: String::new() };
        let workflow = |rank| Attempt::Workflow(Setup { rank, ..FIRST });
        assert_eq!(order(&[failed(Phase::Build), failed(Phase::Build), failed(Phase::Build)]), [workflow(0), Attempt::StandIn]);
        assert_eq!(order(&[failed(Phase::Fetch), failed(Phase::Build), failed(Phase::Build)]), [Attempt::StandIn, workflow(1)]);
        assert_eq!(order(&[differs(DifferenceClass::Content), failed(Phase::Build)]), [workflow(0)]);
    }

    #[test]
    fn attempts_end_when_no_other_tool_can_change_the_cause() {
        let settled = |outcome, unmade| {
            let tried = [Tried { attempt: Attempt::Package(FIRST), outcome, cause: None, is_toolless: true }];
            is_settled(&tried, Offers { unmade, ..Offers::default() })
        };
        assert!(settled(differs(DifferenceClass::Content), Some(0)) && settled(differs(DifferenceClass::OnlyPublished), Some(1)));
        // The source has the file, so another npm may pack it.
        assert!(!settled(differs(DifferenceClass::OnlyPublished), Some(0)));
        assert!(!settled(differs(DifferenceClass::OnlyRebuilt), Some(0)) && !settled(differs(DifferenceClass::OnlyPublished), None));
        let lacks = |program| Outcome::BuildFailed { phase: Phase::Build, summary: format!("ended\nsh: 1: {program}: not found") };
        assert!(settled(lacks("cargo"), None) && !settled(lacks("tsc"), None));
    }

    #[test]
    fn other_contents_of_the_right_files_are_not_built_again_with_another_npm() {
        assert_eq!(next(View::AsOfPublication, differs(DifferenceClass::Content)), None);
        assert_eq!(next(View::Today, differs(DifferenceClass::Content)), Some((0, View::TodayLowest)));
        assert_eq!(next(View::TodayLowest, differs(DifferenceClass::Content)), None);
        assert_eq!(next(View::Today, differs(DifferenceClass::OnlyRebuilt)), Some((1, View::Today)));
    }
}
