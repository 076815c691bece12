//! Runs single commands of an execution in the sandbox, and collects what they download and what they try against the rules.

use std::path::Path;

use quorate_proto::Timestamp;
use quorate_proto::result::{Assist, Phase};

use super::stages::{Lease, StageKey};
use super::subject::Subject;
use super::tools::Tools;
use crate::build_dir::{BuildDir, BuildError, Failure, Task, violations};
use crate::ecosystem::Context;
use crate::fetch::Inputs;
use crate::proxy::Proxy;
use crate::recipe::{Recipe, Variables};
use crate::sandbox::{Exit, Finished, Mode, Network, wanted_host};

/// Arguments: a directory, and the command that runs in it.
const IN_DIRECTORY: &str = r#"umask 022; cd "$1" && shift && exec "$@""#;

/// An execution in its build directory.
pub(super) struct Session<'a> {
    pub(super) context: &'a Context,
    pub(super) recipe: &'a Recipe,
    pub(super) subject: &'a Subject,
    pub(super) tools: &'a Tools,
    pub(super) dir: &'a BuildDir,
    pub(super) progress: Progress,
}

/// How far an execution has come.
#[derive(Debug, Default)]
pub(super) struct Progress {
    pub(super) notes: Notes,
    violations_reported: usize,
    /// The number of the recipe's commands whose files are in the tree.
    pub(super) commands_done: usize,
    /// Whether the manifest has the release's version.
    pub(super) is_versioned: bool,
    /// The cached stages of the commit. `None` if the execution neither uses nor keeps any.
    pub(super) stages: Option<Lease<Notes>>,
    /// The key of the stage that ends with the installation.
    pub(super) installed: StageKey,
}

/// Everything besides files that the steps so far have left. A cached stage keeps it too.
#[derive(Clone, Debug, Default)]
pub(super) struct Notes {
    pub(super) inputs: Inputs,
    pub(super) violations: Vec<String>,
    pub(super) assists: Vec<Assist>,
    /// The last failure of an optional command.
    pub(super) ignored_failure: Option<Failure>,
}

impl Session<'_> {
    pub(super) fn cutoff(&self) -> Option<Timestamp> {
        self.recipe.registry_as_of.cutoff(self.subject.released_at)
    }

    /// Returns the path of a directory of the source inside the sandbox.
    pub(super) fn inside(&self, directory: &Path) -> String {
        self.dir.source_inside().iter().chain(directory).collect::<std::path::PathBuf>().to_string_lossy().into_owned()
    }

    /// Describes a command without a network, which cannot change the tools.
    pub(super) fn offline(&self, argv: impl IntoIterator<Item: Into<String>>) -> Task {
        let mut variables = self.variables_of_runner();
        variables.extend(self.tools.variables(&Network::None));
        variables.extend(self.subject.variables(self.recipe));
        let argv = argv.into_iter().map(Into::into).collect();
        Task { argv, variables, network: Network::None, folders: self.tools.folders(), tools: Mode::ReadOnly }
    }

    /// Describes a command without a network that starts in `directory`, a path inside the sandbox.
    pub(super) fn offline_in(&self, directory: &str, argv: impl IntoIterator<Item: Into<String>>) -> Task {
        self.offline(
            ["/bin/sh", "-c", IN_DIRECTORY, "sh", directory].map(str::to_owned).into_iter().chain(argv.into_iter().map(Into::into)),
        )
    }

    /// Describes a command that can reach a proxy, and can change the tools.
    pub(super) fn online(&self, argv: impl IntoIterator<Item: Into<String>>, network: Network) -> Task {
        let (argv, variables) = (argv.into_iter().map(Into::into).collect(), self.tools.variables(&network));
        Task { argv, variables, network, folders: self.tools.folders(), tools: Mode::ReadWrite }
    }

    /// Like [`Self::online`], for a command that starts in `directory`.
    pub(super) fn online_in(&self, directory: &str, argv: Vec<String>, network: Network) -> Task {
        self.online(["/bin/sh", "-c", IN_DIRECTORY, "sh", directory].map(str::to_owned).into_iter().chain(argv), network)
    }

    /// Runs a command of the build, which must succeed.
    pub(super) async fn run(&mut self, task: Task) -> Result<(), BuildError> {
        let finished = self.dir.run(task).await?;
        if finished.exit == Exit::Code(0) {
            self.progress.notes.violations.extend(violations(&finished));
            return Ok(());
        }
        let failure = Failure::of(Phase::Build, &finished, self.dir.limits());
        let lack = match (wanted_host(&finished), missing_program(&finished.log_tail)) {
            (Some(host), _) => format!("the build asks `{host}` for files, and builds have no network"),
            (None, Some(program)) => format!("the build needs `{program}`, which is not among its tools"),
            (None, None) => return Err(failure.into()),
        };
        Err(Failure { violations: failure.violations, ..Failure::found(Phase::Build, format!("{lack}\n{}", failure.summary)) }.into())
    }

    /// Records what `proxy` has served to a command, which must have succeeded.
    pub(super) fn record(&mut self, proxy: &Proxy, finished: &Finished) -> Result<(), BuildError> {
        self.add_inputs(Inputs::served(proxy, self.dir, Phase::Fetch, finished)?);
        Ok(())
    }

    pub(super) fn add_inputs(&mut self, inputs: Inputs) {
        let notes = &mut self.progress.notes;
        notes.inputs.files.extend(inputs.files);
        notes.inputs.unfiltered.extend(inputs.unfiltered);
        notes.inputs.unfiltered.sort();
        notes.inputs.unfiltered.dedup();
        notes.violations.extend(inputs.violations);
    }

    /// Returns the inputs, with the forbidden actions so far. The notes keep both for the stages that follow.
    pub(super) fn report_inputs(&mut self) -> Inputs {
        self.progress.violations_reported = self.progress.notes.violations.len();
        Inputs { violations: self.progress.notes.violations.clone(), ..self.progress.notes.inputs.clone() }
    }

    /// Returns the forbidden actions that the inputs have not reported.
    pub(super) fn new_violations(&self) -> &[String] {
        &self.progress.notes.violations[self.progress.violations_reported..]
    }

    /// Keeps the tree as it is now under `key`.
    pub(super) async fn save_stage(&self, key: StageKey) {
        if let Some(stages) = &self.progress.stages {
            stages.save(key, self.subject.shared_as.as_slice(), self.progress.notes.clone()).await;
        }
    }

    /// Adds the forbidden actions of earlier commands to a failure. They come before a registry's failure, as they are about the package.
    pub(super) fn conclude<T>(&self, ended: Result<T, BuildError>) -> Result<T, BuildError> {
        let earlier = self.new_violations();
        ended.map_err(|error| match error {
            BuildError::Failed(failure) => Failure { violations: [earlier, &failure.violations[..]].concat(), ..failure }.into(),
            BuildError::Registry(summary) | BuildError::Contradiction(summary) if !earlier.is_empty() => {
                Failure { violations: earlier.to_vec(), ..Failure::found(Phase::Fetch, summary) }.into()
            }
            error => error,
        })
    }

    /// Returns the variables that the steps of a workflow expect. What they write for later steps is dropped.
    fn variables_of_runner(&self) -> Variables {
        let source = &self.subject.candidate.source;
        let (workspace, reference) = (self.inside(Path::new("")), source.reference.as_deref());
        let dropped = ["GITHUB_ENV", "GITHUB_OUTPUT", "GITHUB_PATH", "GITHUB_STEP_SUMMARY"].map(|name| (name, Some("/dev/null")));
        let known = [
            ("CI", Some("true")),
            ("GIT_ALLOW_PROTOCOL", Some("file")),
            ("GITHUB_WORKSPACE", Some(workspace.as_str())),
            ("GITHUB_SHA", source.commit.as_deref()),
            ("GITHUB_REF", reference),
            ("GITHUB_REF_NAME", reference.map(|reference| reference.trim_start_matches("refs/tags/"))),
            ("RUNNER_TEMP", Some("/tmp")),
        ];
        let all = known.into_iter().chain(dropped).filter(|_| self.recipe.source.github_variables);
        all.filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned()))).collect()
    }
}

/// Returns the program that a shell has not found, according to a command's output.
pub(crate) fn missing_program(log: &str) -> Option<&str> {
    let mut lines = log.lines().filter_map(|line| line.strip_suffix(": command not found").or(line.strip_suffix(": not found")));
    lines.next_back()?.rsplit(' ').next().filter(|name| (1..=60).contains(&name.len()))
}
