//! Runs the files for CI services as the services do: the scripts in the files themselves, with their inputs, conditions and outputs.
//!
//! A step that uses one of this project's actions runs that action. Other actions need GitHub, so the runner records their inputs, and
//! hands them to the test's [stand-in](Runner::stand_in).

mod comments;
mod expression;
mod github;
mod gitlab;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

pub use comments::{Comment, PullRequest};

/// Names with their values: inputs, outputs or variables.
pub type Values = BTreeMap<String, String>;

type StandIn<'a> = Box<dyn Fn(&Used) -> Values + 'a>;

/// A machine that runs jobs in one folder. Scripts get only the variables that the test and the file set.
pub struct Runner<'a> {
    workspace: PathBuf,
    project: PathBuf,
    variables: Values,
    context: Values,
    stand_in: StandIn<'a>,
    temporary: tempfile::TempDir,
}

/// A job that has ended.
#[derive(Debug, Default)]
pub struct Job {
    /// The exit code of the first step that failed, or 0.
    pub code: i32,
    /// Both output streams of all steps.
    pub log: String,
    /// The summary that GitHub shows.
    pub summary: String,
    /// The outputs of the action or job.
    pub outputs: Values,
    /// The folders that steps added to `PATH`, the latest first.
    pub path: Vec<String>,
    /// The steps that used an action of another project.
    pub used: Vec<Used>,
}

/// A step that uses an action of another project.
#[derive(Debug)]
pub struct Used {
    /// The action without its version, such as `actions/checkout`.
    pub action: String,
    /// Its inputs.
    pub with: Values,
}

impl<'a> Runner<'a> {
    /// Makes a runner whose jobs start in `workspace`. Their `PATH` has the folder `programs`, and then the system's.
    pub fn new(workspace: &Path, programs: &Path) -> Self {
        let temporary = tempfile::tempdir().expect("a folder");
        let home = temporary.path().join("home");
        fs::create_dir(&home).expect("a folder");
        let project = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the repository").to_owned();
        let (variables, context, stand_in) = (Values::new(), Values::new(), Box::new(|_: &Used| Values::new()));
        Self { workspace: workspace.to_owned(), project, variables, context, stand_in, temporary }
            .variable("PATH", &format!("{}:/usr/bin:/bin", programs.display()))
            .variable("HOME", &home.to_string_lossy())
            .variable("QUORATE_GIT_DIRECT", "never")
            .variable("QUORATE_OSV", "off")
    }

    /// Sets a variable of all scripts.
    #[must_use]
    pub fn variable(mut self, name: &str, value: &str) -> Self {
        self.variables.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Sets a value of GitHub's expressions, such as `github.event.before` or `secrets.TOKEN`. All others are empty.
    #[must_use]
    pub fn context(mut self, name: &str, value: &str) -> Self {
        self.context.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Reads the files for CI services below this folder, in place of this repository.
    #[must_use]
    pub fn project(self, folder: &Path) -> Self {
        Self { project: folder.to_owned(), ..self }
    }

    /// Sets the function that does the work of other projects' actions, and returns their outputs.
    #[must_use]
    pub fn stand_in(self, stand_in: impl Fn(&Used) -> Values + 'a) -> Self {
        Self { stand_in: Box::new(stand_in), ..self }
    }

    /// The folder for a job's temporary files. The next job empties it.
    pub fn temporary(&self) -> PathBuf {
        self.temporary.path().join("job")
    }

    fn begin(&self) -> Job {
        if self.temporary().exists() {
            fs::remove_dir_all(self.temporary()).expect("removed");
        }
        fs::create_dir(self.temporary()).expect("a folder");
        Job::default()
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.project.join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
    }

    /// Runs lines of shell, and adds their output and their failure to the job.
    fn shell(&self, job: &mut Job, lines: &str, folder: &str, variables: &Values) {
        let path = self.temporary.path().join("log");
        let log = File::create(&path).expect("a file");
        let mut shell = Command::new("bash");
        shell.args(["--noprofile", "--norc", "-eo", "pipefail", "-c", lines]).current_dir(self.workspace.join(folder));
        shell.env_clear().env("TMPDIR", self.temporary()).envs(&self.variables).envs(variables);
        shell.env("PATH", [job.path.as_slice(), &[self.variables["PATH"].clone()]].concat().join(":"));
        let status = shell.stdin(Stdio::null()).stderr(log.try_clone().expect("a file")).stdout(log).status().expect("bash runs");
        job.log += &String::from_utf8_lossy(&fs::read(path).expect("written"));
        if job.code == 0 {
            job.code = status.code().expect("not killed");
        }
    }
}

impl std::fmt::Debug for Runner<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Runner").field("workspace", &self.workspace).finish_non_exhaustive()
    }
}

impl Job {
    /// The inputs of each step that used this action.
    pub fn uses_of(&self, action: &str) -> Vec<&Values> {
        self.used.iter().filter(|used| used.action == action).map(|used| &used.with).collect()
    }
}

fn parse(yaml: &str) -> Value {
    serde_saphyr::from_str(yaml).expect("YAML")
}

/// A scalar as the services pass it on.
fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => String::new(),
        other => other.to_string(),
    }
}

/// The members of a map, or none if it is absent.
fn members(map: &Value) -> impl Iterator<Item = (&String, &Value)> {
    map.as_object().into_iter().flatten()
}

fn values(pairs: &[(&str, &str)]) -> Values {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

/// The value of each declared input: the given one, else its default as `expand` fills it in.
fn inputs(declared: &Value, given: &Values, expand: impl Fn(&str) -> String) -> Values {
    for name in given.keys() {
        assert!(declared.get(name).is_some(), "there is no input `{name}`");
    }
    let default = |name: &str, input: &Value| expand(&text(input.get("default").unwrap_or_else(|| panic!("input `{name}` is required"))));
    members(declared).map(|(name, input)| (name.clone(), given.get(name).cloned().unwrap_or_else(|| default(name, input)))).collect()
}
