//! Reads the release workflow of a source tree (GitHub Actions) for hints on how the publisher builds.
//!
//! Runs nothing and knows no ecosystem's build. Strangers wrote the workflow, so a hint may only be used inside the sandbox.
//! A file that is invalid or past a limit gives no hints. See `docs/spec/build-types.md`, section "Release workflows".

mod commit;
mod jobs;
mod publish;
mod scope;
mod shell;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_inspect::checkout::tree;
use quorate_proto::PackageType;

pub(crate) use commit::Texts;
pub(crate) use jobs::version_in;
pub(crate) use publish::publishes_to_npm;
pub(crate) use scope::{inside, may_be_hint};

const FOLDER: &str = ".github/workflows";
/// Most workflow files that are read, and the largest file.
const FILES_MAX: usize = 64;
const FILE_BYTES_MAX: u64 = 256 << 10;
/// The action whose work a node does itself, with the settings and the images of its version.
pub(crate) const CIBUILDWHEEL: &str = "pypa/cibuildwheel";
/// Parts of the names of actions that prepare the runner.
const RUNNER_ACTIONS: [&str; 8] = ["actions/", "github/", "setup", "install", "cache", "harden", "token", "checkout"];

/// Variables by name. Their values are literal. None is a secret, or steers the sandbox, its proxy or a package client.
pub type Variables = BTreeMap<String, String>;

/// Reads a text file of the tree by its relative path.
pub type Files<'a> = &'a dyn Fn(&Path) -> Option<String>;

/// One job that publishes, with everything that runs before it does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publication {
    /// The workflow's file, relative to the tree.
    pub file: PathBuf,
    /// The jobs that the publishing job needs, directly or not. Each comes after those that it needs itself.
    pub needed: Vec<Job>,
    /// The publishing job, with only the steps and commands before it publishes.
    pub job: Job,
    /// The command that publishes. For an action, `words` has its name, and `text` has its input `publish` or is empty.
    /// `folder` is the folder that is published from: it includes the argument of `npm publish FOLDER`.
    pub publish: Command,
}

/// A job. The steps of the repository's own composite actions stand in the place of the step that uses them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Job {
    /// The job's id.
    pub name: String,
    /// The versions that the job sets up, as written but without a leading `v`: `24`, `3.x`, `lts/*`, `>=3.10`.
    pub tools: BTreeMap<Tool, String>,
    /// The steps, in order.
    pub steps: Vec<Step>,
}

/// A tool that a job sets up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "the names of the tools")]
pub enum Tool {
    Node,
    Npm,
    Pnpm,
    Yarn,
    Python,
    Uv,
    Go,
    Rust,
}

/// One step of a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The step's `if`, which is not evaluated.
    pub condition: Option<String>,
    /// The variables of the workflow, the job, earlier steps and this step.
    pub variables: Variables,
    /// Those of them that are options of cibuildwheel. They may have several lines, and `None` stands for an unknown value.
    pub(crate) options: BTreeMap<String, Option<String>>,
    /// The step's work.
    pub work: Work,
}

/// The work of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Work {
    /// A `run` step.
    Run {
        /// The whole script. `None` if it has an expression without a known value, or publishes inside of a compound command.
        script: Option<String>,
        /// The step's `shell`, if it names one.
        shell: Option<String>,
        /// The folder in which the script starts, relative to the tree.
        folder: PathBuf,
        /// The script's simple commands, also those inside of `if` and `for`. Without `cd`, `export` and assignments.
        commands: Vec<Command>,
    },
    /// A `uses` step.
    Uses {
        /// The action in lower case, such as `actions/setup-node`.
        action: String,
        /// The tag or commit after `@`.
        reference: String,
        /// The inputs with a known value.
        inputs: BTreeMap<String, String>,
    },
}

/// One simple command of a script.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Command {
    /// The command as written, with its inline variables.
    pub text: String,
    /// The program and its arguments, without quotes. `$NAME`, `$(…)` and unknown `${{ … }}` stay as written.
    pub words: Vec<String>,
    /// The folder after earlier `cd` commands, relative to the tree. A folder that is unknown or outside of the tree is ignored.
    pub folder: PathBuf,
    /// The step's variables, with those of earlier `export` commands and inline ones.
    pub variables: Variables,
}

/// Finds the jobs of the tree `root` that publish packages of this type. The likeliest one for a regular release is first.
pub fn publications(root: &Path, kind: PackageType) -> Vec<Publication> {
    publications_in(&workflows_in(root), kind, &|path| text_in(root, path))
}

/// Reads the jobs of all workflows of the tree `root`.
pub(crate) fn all_jobs(root: &Path) -> Vec<Job> {
    let linked = workflows_in(root).into_iter().flat_map(|path| jobs::read(&path, &|path| text_in(root, path)));
    linked.map(|linked| linked.job).collect()
}

/// Reads the text of each workflow of the tree `root`.
pub(crate) fn texts(root: &Path) -> impl Iterator<Item = String> {
    workflows_in(root).into_iter().filter_map(|path| text_in(root, &path))
}

/// Returns whether an action only prepares the runner, which the node does itself.
pub(crate) fn prepares_runner(action: &str) -> bool {
    RUNNER_ACTIONS.iter().any(|part| action.contains(part))
}

fn workflows_in(root: &Path) -> Vec<PathBuf> {
    workflows_among(tree::entries(root, Path::new(FOLDER)).into_iter())
}

fn text_in(root: &Path, path: &Path) -> Option<String> {
    Some(text_of(&tree::read(root, path, FILE_BYTES_MAX).ok()??))
}

/// The workflows that are read, of the files in their folder.
fn workflows_among(names: impl Iterator<Item = PathBuf>) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = names.filter(|path| is_yaml(path)).collect();
    paths.sort();
    paths.truncate(FILES_MAX);
    paths
}

fn is_yaml(path: &Path) -> bool {
    path.extension().is_some_and(|end| end == "yml" || end == "yaml")
}

fn text_of(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).trim_start_matches('\u{feff}').replace("\r\n", "\n")
}

/// Like [`publications`], for the workflows at `paths`. Pure.
pub fn publications_in(paths: &[PathBuf], kind: PackageType, files: Files<'_>) -> Vec<Publication> {
    let mut found = Vec::new();
    for path in paths {
        let Some(text) = files(path).filter(|text| publish::is_mentioned(text) || text.contains("./.github/workflows/")) else { continue };
        // A reusable workflow comes after its caller, because only the caller has its inputs.
        let is_reusable = text.contains("workflow_call");
        found.extend(publish::all(path, &jobs::read(path, files), kind).into_iter().map(|(rank, found)| ((rank, is_reusable), found)));
        found.sort_by_key(|(rank, _)| *rank);
        found.truncate(publish::FOUND_MAX);
    }
    found.into_iter().map(|(_, publication)| publication).collect()
}

impl Publication {
    /// All jobs in the order in which they run. The publishing job is last.
    pub fn jobs(&self) -> impl DoubleEndedIterator<Item = &Job> {
        self.needed.iter().chain([&self.job])
    }

    /// The version of a tool in the last job that sets it up.
    pub fn tool(&self, tool: Tool) -> Option<&str> {
        self.jobs().rev().find_map(|job| job.tools.get(&tool)).map(String::as_str)
    }
}

impl Job {
    /// The commands of all `run` steps, in order.
    pub fn commands(&self) -> impl DoubleEndedIterator<Item = &Command> {
        self.steps.iter().flat_map(Step::commands)
    }
}

impl Step {
    /// The commands of a `run` step. An action has none.
    pub fn commands(&self) -> &[Command] {
        match &self.work {
            Work::Run { commands, .. } => commands,
            Work::Uses { .. } => &[],
        }
    }
}

#[cfg(test)]
mod tests;
