//! Recognises the step of a job that publishes, and ranks the jobs that have one.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_proto::PackageType;

use super::jobs::Linked;
use super::scope::inside;
use super::{Command, Job, Publication, Step, Work, shell};

/// Most publications that are returned.
pub(super) const FOUND_MAX: usize = 8;

/// Parts of the names of workflows and jobs that make no regular release.
const ASIDE: [&str; 9] = ["canary", "nightly", "preview", "experimental", "snapshot", "continuous", "manual", "test", "docs"];

/// How the publishing of one package type looks.
struct Signs {
    /// Programs with their subcommands. An empty subcommand matches every call.
    commands: &'static [(&'static str, &'static str)],
    actions: &'static [&'static str],
    /// Words of a job that has this type's tools. In such a job, a script named `publish` or `release` counts.
    tools: &'static [&'static str],
}

const NPM: Signs = Signs {
    commands: &[
        ("npm", "publish"),
        ("pnpm", "publish"),
        ("yarn", "publish"),
        ("bun", "publish"),
        ("vp", "publish"),
        ("lerna", "publish"),
        ("changeset", "publish"),
        ("semantic-release", ""),
        ("release-it", ""),
        ("clean-publish", ""),
    ],
    actions: &["js-devtools/npm-publish", "changesets/action", "cycjimmy/semantic-release-action"],
    tools: &["actions/setup-node", "pnpm/action-setup", "node", "npm", "pnpm", "yarn"],
};
const PYPI: Signs = Signs {
    commands: &[
        ("twine", "upload"),
        ("uv", "publish"),
        ("poetry", "publish"),
        ("hatch", "publish"),
        ("flit", "publish"),
        ("pdm", "publish"),
        ("rye", "publish"),
        ("maturin", "publish"),
        ("maturin", "upload"),
    ],
    actions: &["pypa/gh-action-pypi-publish", "jrubics/poetry-publish"],
    tools: &["actions/setup-python", "astral-sh/setup-uv", "pip", "python"],
};
const CARGO: Signs =
    Signs { commands: &[("cargo", "publish")], actions: &["katyo/publish-crates", "release-plz/action"], tools: &["cargo"] };

/// The order of publications. Lower is likelier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    is_aside: bool,
    is_script: bool,
}

/// Whether a workflow's text can publish at all. Others need not be parsed.
pub(super) fn is_mentioned(text: &str) -> bool {
    ["publish", "twine", "maturin", "release", "changesets"].iter().any(|word| text.contains(word))
}

/// Returns whether a line of shell starts a tool that publishes to an npm registry.
pub(crate) fn publishes_to_npm(line: &str) -> bool {
    shell::split(line).iter().any(|command| NPM.publishes(&command.words))
}

/// The publications of the workflow `file`.
pub(super) fn all(file: &Path, jobs: &[Linked], kind: PackageType) -> Vec<(Rank, Publication)> {
    let signs = [(PackageType::Npm, NPM), (PackageType::Pypi, PYPI), (PackageType::Cargo, CARGO)];
    let Some((_, signs)) = signs.iter().find(|(known, _)| *known == kind) else { return Vec::new() };
    let one = |linked: &Linked| {
        let named = cut(&linked.job, |action| signs.actions.contains(&action), |words| signs.publishes(words));
        let is_script = named.is_none();
        let (job, publish) = named.or_else(|| cut(&linked.job, is_workflow_call, is_script_call).filter(|_| signs.equips(&linked.job)))?;
        let label = format!("{} {}", file.display(), job.name).to_ascii_lowercase();
        let rank = Rank { is_aside: ASIDE.iter().any(|word| label.contains(word)), is_script };
        let mut needed = Vec::new();
        collect(linked, jobs, &mut BTreeSet::from([linked.job.name.as_str()]), &mut needed);
        Some((rank, Publication { file: file.to_owned(), needed, job, publish }))
    };
    jobs.iter().filter_map(one).take(FOUND_MAX).collect()
}

impl Signs {
    fn publishes(&self, words: &[String]) -> bool {
        let calls = |(program, subcommand): &(&str, &str)| {
            let is_program = |word: &String| word.rsplit('/').next().and_then(|name| name.split('@').next()) == Some(program);
            let Some(at) = words.iter().position(is_program) else { return false };
            let installs = words[..at].iter().any(|word| ["install", "i", "add"].contains(&word.as_str()));
            !installs && (subcommand.is_empty() || words[at..].iter().any(|word| word == subcommand))
        };
        self.commands.iter().any(calls)
    }

    fn equips(&self, job: &Job) -> bool {
        let has = |word: &String| self.tools.contains(&word.as_str());
        job.commands().any(|command| has(&command.words[0]))
            || job.steps.iter().any(|step| matches!(&step.work, Work::Uses { action, .. } if has(action)))
    }
}

/// Whether a command runs a script of the project that is named for publishing.
fn is_script_call(words: &[String]) -> bool {
    let is_runner = ["npm", "pnpm", "yarn", "node", "make", "bash", "sh", "python", "nox", "tox", "just"].contains(&words[0].as_str());
    let is_named = |word: &String| {
        let stem = word.rsplit('/').next().and_then(|name| name.split('.').next()).unwrap_or_default();
        !word.starts_with('-') && (stem.split([':', '-', '_']).any(|part| part == "publish") || ["release", "ci:release"].contains(&stem))
    };
    words.iter().take(if is_runner { 4 } else { 1 }).any(is_named)
}

/// Whether a `uses` calls another repository's workflow that is named for publishing.
fn is_workflow_call(uses: &str) -> bool {
    uses.split_once("/.github/workflows/").is_some_and(|(_, file)| is_mentioned(file))
}

/// Whether a command only prints, rehearses, or publishes somewhere else than in the registry.
fn is_rehearsal(words: &[String]) -> bool {
    let is_elsewhere = |word: &String| {
        ["--dry-run", "--no-npm.publish", "jsr", "testpypi"].contains(&word.as_str())
            || ["pkg-pr-new", "jsr@", "https://test."].iter().any(|start| word.starts_with(start))
    };
    words[0] == "echo" || words.iter().any(is_elsewhere)
}

/// Cuts a job before its first step whose action `is_publisher`, or its first command that `publishes`.
fn cut(job: &Job, is_publisher: impl Fn(&str) -> bool, publishes: impl Fn(&[String]) -> bool) -> Option<(Job, Command)> {
    job.steps.iter().enumerate().find_map(|(index, step)| {
        let (begun, publish) = match &step.work {
            Work::Uses { action, inputs, .. } => {
                let words = vec![action.clone()];
                let is_real = !is_rehearsal(&words.iter().chain(inputs.values()).cloned().collect::<Vec<_>>());
                (is_real && is_publisher(action)).then_some(())?;
                let named = inputs.get("package").or(inputs.get("cwd")).map(|path| path.trim_end_matches("package.json"));
                let folder = named.and_then(|path| inside(Path::new(""), path)).unwrap_or_default();
                (
                    None,
                    Command { text: inputs.get("publish").cloned().unwrap_or_default(), words, folder, variables: step.variables.clone() },
                )
            }
            Work::Run { commands, .. } => {
                let at = commands.iter().position(|command| publishes(&command.words) && !is_rehearsal(&command.words))?;
                (before(step, at), with_folder(commands[at].clone()))
            }
        };
        let steps = job.steps[..index].iter().cloned().chain(begun).collect();
        Some((Job { name: job.name.clone(), tools: job.tools.clone(), steps }, publish))
    })
}

/// The part of a `run` step before its command number `at`.
fn before(step: &Step, at: usize) -> Option<Step> {
    let mut step = step.clone();
    let Work::Run { script, commands, .. } = &mut step.work else { return None };
    *script = script.as_deref().and_then(|script| {
        let all = shell::split(script);
        let end = all.iter().position(|simple| script[simple.span.clone()] == commands[at].text)?;
        let is_plain = all[..=end].iter().all(|simple| !simple.is_compound);
        Some(script[..all[..end].last().filter(|_| is_plain)?.span.end].to_owned())
    });
    commands.truncate(at);
    (at > 0).then_some(step)
}

/// Moves a command into the folder that `npm publish FOLDER` or `pnpm -C FOLDER publish` names.
fn with_folder(mut command: Command) -> Command {
    let is_npm = ["npm", "pnpm", "yarn"].contains(&command.words[0].as_str());
    let names_folder = |pair: &&[String]| {
        ["publish", "-C", "--dir", "--cwd", "--prefix", "--directory"].contains(&pair[0].as_str()) && !pair[1].starts_with(['-', '>', '2'])
    };
    let named = command.words.windows(2).filter(|_| is_npm).find(names_folder).map(|pair| pair[1].as_str());
    let is_file = |path: &&str| Path::new(path).extension().is_some_and(|end| end == "tgz");
    if let Some(folder) = named.filter(|path| !is_file(path)).and_then(|path| inside(&command.folder, path)) {
        command.folder = folder;
    }
    command
}

/// Adds the jobs that `linked` needs, each once and after its own needs.
fn collect<'a>(linked: &Linked, jobs: &'a [Linked], seen: &mut BTreeSet<&'a str>, needed: &mut Vec<Job>) {
    for other in linked.needs.iter().filter_map(|name| jobs.iter().find(|other| other.job.name == *name)) {
        if seen.insert(&other.job.name) {
            collect(other, jobs, seen, needed);
            needed.push(other.job.clone());
        }
    }
}
