//! Chooses the next attempt for an npm package. Pure. SPEC build-types: npm.
//!
//! The first attempt is the most faithful one. Another follows only if the outcome names a cause that its recipe changes.

use quorate_proto::comparison::{DifferenceClass, Level};
use quorate_proto::result::{Assist, DifferenceList, Outcome, Phase};

use super::plan::attempt::{Attempt, Effort, Installer, Steps, View};
use super::plan::{self, Evidence};
use super::source::IGNORE_FILE;
use crate::build_dir::Cause;
use crate::ecosystem::{ToolchainUse, Tried, UNFINISHED_SCRIPTS, assist};
use crate::executor::session::missing_program;
use crate::recipe::Recipe;

/// The maximum number of pairs of node and npm that are tried: if nothing has to be built, and if commands run.
const PACKED_MAX: usize = 4;
const BUILT_MAX: usize = 2;
/// Programs that no installation provides.
const FOREIGN_PROGRAMS: [&str; 10] = ["bun", "cargo", "rustc", "rustup", "go", "emcc", "dart", "deno", "java", "zig"];

/// Returns the attempt after those in `tried`.
pub(super) fn next(evidence: Evidence<'_>, tried: &[Tried<Attempt>]) -> Option<Attempt> {
    let Some(last) = tried.last() else { return Some(first(evidence)) };
    let recipes: Vec<_> = tried.iter().map(|tried| recipe(evidence, tried.attempt)).collect();
    let is_new = |attempt: &Attempt| recipe(evidence, *attempt).is_some_and(|own| !recipes.contains(&Some(own)));
    let remedies = if last.attempt.effort == Effort::Full { Vec::new() } else { remedies(evidence, last) };
    let thorough = closest(tried).map(|attempt| Attempt { effort: Effort::Full, ..attempt });
    remedies.into_iter().chain(thorough).map(|attempt| plain(evidence, attempt)).find(is_new)
}

/// Says that the attempt with all scripts gave no file, if it was made.
pub(super) fn unfinished_scripts(tried: &[Tried<Attempt>]) -> Option<Assist> {
    let full = tried.iter().find(|tried| tried.attempt.effort == Effort::Full && tried.outcome.rebuilt().is_none())?;
    let reason = "the build went without tests or the workspace's build, and the attempt with them did not finish";
    Some(assist(UNFINISHED_SCRIPTS, &full.attempt.to_string(), reason))
}

fn first(evidence: Evidence<'_>) -> Attempt {
    let Evidence { facts, source, .. } = evidence;
    if facts.archive.commit.is_some() && !facts.archive.top.is_empty() && source.commit.is_some() {
        return Attempt { steps: Steps::GitArchive, ..Attempt::SCRIPTS };
    }
    let workflow = Attempt { steps: Steps::Workflow, ..Attempt::SCRIPTS };
    // No workflow needs to run for a package whose files are all committed.
    if source.files.needs_build() && recipe(evidence, workflow).is_some() {
        workflow
    } else {
        plain(evidence, by_scripts(Attempt::SCRIPTS))
    }
}

fn by_scripts(attempt: Attempt) -> Attempt {
    Attempt { steps: Steps::Scripts, effort: Effort::Least, ..attempt }
}

fn recipe(evidence: Evidence<'_>, attempt: Attempt) -> Option<Recipe> {
    plan::plan(evidence, attempt).ok().map(|(plan, _)| plan.recipe)
}

/// Gives an attempt the usual effort if its own changes nothing, so that its name claims no shortcut.
fn plain(evidence: Evidence<'_>, attempt: Attempt) -> Attempt {
    let usual = Attempt { effort: Effort::Usual, ..attempt };
    if recipe(evidence, attempt) == recipe(evidence, usual) { usual } else { attempt }
}

/// Returns the attempts that could change the cause of an outcome, the likeliest first.
fn remedies(evidence: Evidence<'_>, last: &Tried<Attempt>) -> Vec<Attempt> {
    let Tried { attempt, outcome, cause, is_toolless } = last;
    let is_exact = outcome.reproduces() && outcome.level() != Some(Level::Manifest);
    if matches!(attempt.steps, Steps::GitArchive | Steps::Workflow) && !is_exact {
        // The workflow may have done more than the publisher's run of it did, because its conditions are not evaluated.
        let is_unfetched = matches!(outcome, Outcome::BuildFailed { phase: Phase::Fetch, .. }) && *cause == Some(Cause::ExitCode);
        return if is_unfetched { other_installations(by_scripts(*attempt)) } else { vec![by_scripts(*attempt)] };
    }
    let pairs = match evidence.toolchains {
        ToolchainUse::Machine => 1,
        ToolchainUse::Exact if *is_toolless => PACKED_MAX,
        ToolchainUse::Exact => BUILT_MAX,
    };
    let other_packer = Some(Attempt { rank: attempt.rank + 1, ..*attempt }).filter(|next| next.rank < pairs);
    let workflow = Attempt { steps: Steps::Workflow, effort: Effort::Usual, ..*attempt };
    let may_follow_workflow = attempt.view != View::TodayNeeded && attempt.rank == 0;
    match outcome {
        _ if *cause == Some(Cause::Stopped) => Vec::new(),
        Outcome::BuildFailed { phase: Phase::Fetch, .. } if *cause == Some(Cause::ExitCode) => other_installations(*attempt),
        Outcome::BuildFailed { phase: Phase::Build, summary } | Outcome::SandboxViolation { phase: Phase::Build, summary } => {
            let needs_foreign_program = missing_program(summary).is_some_and(|program| FOREIGN_PROGRAMS.contains(&program));
            let without_shortcuts = (!needs_foreign_program).then_some(Attempt { effort: Effort::Usual, ..*attempt });
            without_shortcuts.into_iter().chain(may_follow_workflow.then_some(workflow)).collect()
        }
        // The version of npm decides the order of members, which alone is not worth another build. No version gives real times.
        Outcome::Equivalent { level: Level::Normal, .. } if evidence.facts.archive.has_npm_times && *is_toolless => {
            Vec::from_iter(other_packer)
        }
        Outcome::Different { differences, .. } => {
            let other_packer = other_packer.filter(|_| packer_may_explain(evidence, differences));
            may_follow_workflow.then_some(workflow).into_iter().chain(other_packer).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the attempts that install less, with another tool, or from more versions.
fn other_installations(attempt: Attempt) -> Vec<Attempt> {
    let by_npm = Attempt { installer: Installer::Npm, ..attempt };
    let for_package = (attempt.installer == Installer::Own).then_some(Attempt { installer: Installer::OwnForPackage, ..attempt });
    let views =
        [View::AsOfPublication, View::Unlocked, View::Today, View::TodayNeeded].into_iter().skip_while(|view| *view != attempt.view);
    for_package.into_iter().chain(views.map(|view| Attempt { view, ..by_npm })).collect()
}

/// Returns whether another npm may remove every difference. It neither makes nor changes any file, apart from the manifest and `.gitignore`.
fn packer_may_explain(evidence: Evidence<'_>, differences: &DifferenceList) -> bool {
    differences.members.iter().all(|difference| {
        let path = difference.member.split_once('/').map_or("", |(_, path)| path);
        match difference.class {
            _ if path == "package.json" || path.ends_with(IGNORE_FILE) => true,
            DifferenceClass::OnlyPublished => evidence.source.files.all.contains(path),
            class => class != DifferenceClass::Content,
        }
    })
}

/// Returns the attempt with the fewest differences, unless one has matched. A script named `test` may also build.
fn closest(tried: &[Tried<Attempt>]) -> Option<Attempt> {
    if tried.iter().any(|tried| tried.outcome.reproduces() || tried.attempt.effort == Effort::Full) {
        return None;
    }
    let differing = tried.iter().filter_map(|tried| match &tried.outcome {
        Outcome::Different { differences, .. } if tried.attempt.steps != Steps::GitArchive => Some((differences.count, tried.attempt)),
        _ => None,
    });
    differing.min_by_key(|(count, attempt)| (*count, attempt.steps == Steps::Workflow)).map(|(_, attempt)| attempt)
}
