//! The folder of one build, and the commands that run in it inside the sandbox.
//!
//! Inside, every build on every machine has the same paths: `/build/tools`, `/build/out` and, unless its recipe names another one,
//! `/build/src`. Builds do not inherit the node's environment variables.

pub(crate) mod git_trace;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use quorate_proto::result::Phase;
use quorate_registries::http::limiter::HostProblem;
pub(crate) use quorate_rules::report::clip;

use crate::sandbox::{self, Bind, Command, Exit, Finished, Limits, Mode, Network, Root, Sandbox, SandboxError, Violation};

/// The path of the source tree inside.
pub const SOURCE: &str = "/build/src";
/// The path of the fetched inputs inside, such as a virtual environment or a package cache.
pub const TOOLS: &str = "/build/tools";
/// The machine's part of a build's `PATH`. The system's own programs come first, because the inventory lists them, and because a wrapper in
/// `/usr/local/bin` may start a program that the sandbox does not show.
pub(crate) const SYSTEM_PATH: &str = "/usr/bin:/bin:/usr/local/bin";
/// The path inside to which builds write their result.
pub const OUT: &str = "/build/out";

/// The names of build directories begin with this.
const PREFIX: &str = "build-";
/// Most characters of a build's output that go into a result.
const SUMMARY_CHARS_MAX: usize = 1200;
/// Most lines of a build's output that go into a result.
const SUMMARY_LINES_MAX: usize = 12;

/// Settings that all builds of a node share.
#[derive(Clone, Debug)]
pub struct Tools {
    /// The sandbox.
    pub sandbox: Sandbox,
    /// Resource limits of one command.
    pub limits: Limits,
    /// Paths at which decoys replace the node's secrets.
    pub decoys: Vec<PathBuf>,
}

/// The folder of one build.
#[derive(Debug)]
pub struct BuildDir {
    folder: tempfile::TempDir,
    tools: Tools,
    system: OnceLock<System>,
    /// The path of the source tree inside, if it is not the usual one.
    source_inside: OnceLock<PathBuf>,
    _in_use: File,
}

/// A system that takes the place of this machine for a whole build.
#[derive(Debug)]
pub(crate) struct System {
    /// The folder of its root.
    pub(crate) root: PathBuf,
    /// The path of the source tree inside.
    pub(crate) source: PathBuf,
    /// Its environment variables. A command's own go before them.
    pub(crate) variables: BTreeMap<String, String>,
}

/// The former name of [`BuildDir`].
pub use BuildDir as Workshop;

/// One command to run in a build directory.
#[derive(Debug)]
pub struct Task {
    /// The program, by its path inside, and its arguments.
    pub argv: Vec<String>,
    /// Environment variables besides the fixed ones.
    pub variables: BTreeMap<String, String>,
    /// The network that it can reach.
    pub network: Network,
    /// Folders of this machine that it may read, such as toolchains. They have the same paths inside.
    pub folders: Vec<PathBuf>,
    /// Whether it may change the fetched inputs.
    pub tools: Mode,
}

/// The system in which a command runs.
#[derive(Clone, Debug)]
pub struct BuildRoot {
    /// The system folders that it sees.
    pub root: Root,
    /// The path of the source tree inside, where the command starts.
    pub source: PathBuf,
}

/// Writes a script that a build can start.
pub(crate) fn write_program(path: &Path, text: &str) -> io::Result<()> {
    fs::write(path, text)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o755))
}

/// Locks a mutex whose value stays valid after a panic.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The cause that ended a build. It decides which attempt comes next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The node found an error before, between or after the build's commands.
    Node,
    /// A command of the build ended with an exit code other than 0.
    ExitCode,
    /// A signal or a limit stopped a command.
    Stopped,
}

/// Why a build gave no file, in the words of a result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The phase that failed.
    pub phase: Phase,
    /// The cause that ended it.
    pub cause: Cause,
    /// The reason, in a few lines.
    pub summary: String,
    /// Forbidden actions of the build.
    pub violations: Vec<String>,
}

/// Why a plan, a fetch or a build failed.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// The build itself failed.
    #[error("{}", .0.summary)]
    Failed(Failure),
    /// A registry failed. A retry may succeed.
    #[error("a registry failed while the build's requirements were fetched: {0}")]
    Registry(String),
    /// A registry serves other requirements than its index or a lock file names. A retry may succeed, but not after days.
    #[error("a registry contradicts itself or a lock file: {0}")]
    Contradiction(String),
    /// The sandbox could not run a command.
    #[error("cannot run the build in the sandbox")]
    Sandbox(#[from] SandboxError),
    /// A file could not be read or written.
    #[error("cannot read or write the build's files")]
    Disk(#[from] io::Error),
}

impl BuildError {
    /// Returns the problem of the registry that has caused this error in an interactive command.
    pub fn host_problem(&self) -> Option<HostProblem> {
        if let Self::Registry(text) = self { HostProblem::filed_under(text) } else { None }
    }
}

impl From<Failure> for BuildError {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl BuildDir {
    /// Makes an empty build directory below `work_dir`.
    pub fn new(work_dir: &Path, tools: Tools) -> io::Result<Self> {
        let folder = tempfile::Builder::new().prefix(PREFIX).tempdir_in(work_dir)?;
        let in_use = sandbox::lock_folder(folder.path()).ok_or(io::ErrorKind::ResourceBusy)?;
        for part in ["src", "tools", "out"] {
            fs::create_dir(folder.path().join(part))?;
        }
        Ok(Self { folder, tools, system: OnceLock::new(), source_inside: OnceLock::new(), _in_use: in_use })
    }

    /// Removes the build directories below `work_dir` that killed processes have left.
    pub fn remove_abandoned(work_dir: &Path) -> io::Result<()> {
        sandbox::remove_abandoned(work_dir, PREFIX)
    }

    /// Makes another empty build directory beside this one.
    pub(crate) fn another(&self) -> io::Result<Self> {
        Self::new(self.folder().parent().ok_or(io::ErrorKind::NotFound)?, self.tools.clone())
    }

    /// The folder, as a path on the host.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The source tree, as a path on the host.
    pub fn source(&self) -> PathBuf {
        self.folder.path().join("src")
    }

    /// The build's result, as a path on the host.
    pub fn out(&self) -> PathBuf {
        self.folder.path().join("out")
    }

    /// The fetched inputs, as a path on the host.
    pub fn tools(&self) -> PathBuf {
        self.folder.path().join("tools")
    }

    /// Returns a path below the tools folder at which nothing exists. An installer may have left a link there, to a file of this machine.
    pub(crate) fn free_tool_path(&self, name: &str) -> io::Result<PathBuf> {
        let path = self.tools().join(name);
        sandbox::remove_tree(&path).map(|()| path)
    }

    /// Resource limits of one command.
    pub fn limits(&self) -> &Limits {
        &self.tools.limits
    }

    /// Renames the source tree and makes an empty one in its place.
    pub fn replace_source(&self) -> io::Result<PathBuf> {
        fs::rename(self.source(), self.folder.path().join("src-before"))?;
        fs::create_dir(self.source())?;
        Ok(self.source())
    }

    /// Lets the build user write to the folders. Call it after filling a folder.
    pub fn hand_over(&self) -> Result<(), SandboxError> {
        ["src", "tools", "out"].iter().try_for_each(|part| self.tools.sandbox.prepare_writable(&self.folder.path().join(part)))
    }

    /// Returns the forbidden actions of a command that ended with code 0, and the failure of any other.
    pub(crate) fn check(&self, phase: Phase, finished: &Finished) -> Result<Vec<String>, Failure> {
        if finished.exit == Exit::Code(0) { Ok(violations(finished)) } else { Err(Failure::of(phase, finished, self.limits())) }
    }

    /// Makes [`Self::run`] use another system from now on. Only the first call counts.
    pub(crate) fn enter(&self, mut system: System) {
        if let Some(path) = system.variables.get_mut("PATH") {
            path.insert_str(0, &format!("{TOOLS}/bin:"));
        }
        self.system.get_or_init(|| system);
    }

    /// Whether [`Self::run`] uses this machine's own tools.
    pub(crate) fn is_on_host(&self) -> bool {
        self.system.get().is_none()
    }

    /// The source tree, as a path for the commands of [`Self::run`].
    pub(crate) fn source_inside(&self) -> &Path {
        self.system.get().map(|system| &system.source).or(self.source_inside.get()).map_or(Path::new(SOURCE), PathBuf::as_path)
    }

    /// Makes [`Self::run`] show the source tree at `path`, unless the build has entered another system. Only the first call counts.
    pub(crate) fn place_source(&self, path: &Path) {
        self.source_inside.get_or_init(|| path.to_owned());
    }

    pub(crate) fn settings(&self) -> &Tools {
        &self.tools
    }

    /// Runs a command with this machine's own tools, unless the build has entered another system.
    pub async fn run(&self, mut task: Task) -> Result<Finished, SandboxError> {
        let mut root = Root::Host;
        if let Some(system) = self.system.get() {
            root = Root::Folder(system.root.clone());
            task.variables = system.variables.clone().into_iter().chain(task.variables).collect();
        }
        self.run_in(task, &BuildRoot { root, source: self.source_inside().to_owned() }).await
    }

    /// Runs a command in another system, or with the source tree at another path.
    pub async fn run_in(&self, task: Task, at: &BuildRoot) -> Result<Finished, SandboxError> {
        let source = &at.source;
        let part = |name: &str, inside: &Path, mode| Bind { host: self.folder.path().join(name), inside: inside.into(), mode };
        let mut binds: Vec<_> = task.folders.iter().map(Bind::same_place).collect();
        binds.extend([
            part("src", source, Mode::ReadWrite),
            part("tools", Path::new(TOOLS), task.tools),
            part("out", Path::new(OUT), Mode::ReadWrite),
        ]);
        let mut env = fixed_variables();
        if git_trace::is_shallow(&self.source()) {
            env.insert("GIT_TRACE".to_owned(), source.join(git_trace::TRACE).display().to_string());
        }
        env.extend(task.variables);
        let command = Command {
            root: at.root.clone(),
            argv: task.argv,
            env,
            cwd: source.clone(),
            binds,
            network: task.network,
            limits: self.tools.limits.clone(),
            decoys: self.tools.decoys.clone(),
            log: None,
        };
        self.tools.sandbox.run(&command).await
    }
}

impl Drop for BuildDir {
    /// Removes the folder before `TempDir` tries to. A build can leave files that make `TempDir` fail.
    fn drop(&mut self) {
        if let Err(error) = sandbox::remove_tree(self.folder.path()) {
            tracing::warn!(folder = %self.folder.path().display(), %error, "cannot remove the folder of a build; delete it by hand");
        }
    }
}

impl Failure {
    /// Makes a failure that the node itself found.
    pub fn found(phase: Phase, summary: impl Into<String>) -> Self {
        Self { phase, cause: Cause::Node, summary: shortened(&summary.into()), violations: Vec::new() }
    }

    /// Names the command that has failed.
    pub(crate) fn in_command(self, command: &str) -> Self {
        Self { summary: shortened(&format!("`{command:.80}`: {}", self.summary)), ..self }
    }

    /// Makes a failure from a command that did not end with code 0.
    pub fn of(phase: Phase, finished: &Finished, limits: &Limits) -> Self {
        let how = match finished.exit {
            Exit::Code(code) => format!("ended with code {code}"),
            Exit::Signal(signal) => format!("ended by signal {signal}"),
            Exit::TimedOut => format!("stopped after {} seconds", limits.wall.as_secs()),
            Exit::MemoryExceeded => format!("stopped at {} bytes of memory", limits.memory_bytes),
            Exit::OutputExceeded => format!("stopped at {} bytes of output", limits.output_bytes_max),
            Exit::DiskExceeded => format!("stopped at {} bytes on disk", limits.disk_bytes_max),
        };
        let cause = if matches!(finished.exit, Exit::Code(_)) { Cause::ExitCode } else { Cause::Stopped };
        let summary = shortened(&format!("{how}\n{}", tail(&finished.log_tail)));
        Self { phase, cause, summary, violations: violations(finished) }
    }
}

/// Describes the forbidden actions of a run, for a result.
pub fn violations(finished: &Finished) -> Vec<String> {
    let words = |violation: &Violation| match violation {
        Violation::Network { unroutable, refused_datagrams } => {
            format!("network: {unroutable} packets to outside, {refused_datagrams} look-ups")
        }
        Violation::KeyRead { .. } => "key-read: the file in the place of the node's key was opened".to_owned(),
        Violation::ReportMissing => "report-missing: the observer inside was silenced".to_owned(),
    };
    finished.violations.iter().map(words).collect()
}

/// Whether a line of [`violations`] says only that a command asked for the address of a host, as any tool does that wants a download.
pub(crate) fn is_look_up(violation: &str) -> bool {
    violation.starts_with("network: 0 packets to outside,")
}

fn fixed_variables() -> BTreeMap<String, String> {
    let path = format!("{TOOLS}/bin:{SYSTEM_PATH}");
    [("PATH", path.as_str()), ("LC_ALL", "C.UTF-8"), ("TZ", "UTC")].map(|(name, value)| (name.to_owned(), value.to_owned())).into()
}

/// Returns the last lines of a log, without the warnings of package managers, because those can follow the error and hide it.
fn tail(log: &str) -> String {
    const WARNINGS: [&str; 5] = ["npm warn", "npm WARN", "YN0002:", "YN0060:", "YN0086:"];
    let lines: Vec<_> = log.lines().filter(|line| !line.trim().is_empty() && !WARNINGS.iter().any(|mark| line.contains(mark))).collect();
    lines[lines.len().saturating_sub(SUMMARY_LINES_MAX)..].join("\n")
}

/// Cuts a text, and replaces control characters, which could otherwise send commands to a reader's terminal.
fn shortened(text: &str) -> String {
    let clean: String = text.trim().chars().map(|c| if c.is_control() && c != '\n' { ' ' } else { c }).collect();
    match clean.char_indices().nth(SUMMARY_CHARS_MAX) {
        Some((at, _)) => format!("{} …", &clean[..at]),
        None => clean,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_do_not_hide_an_error() {
        let warnings = "➤ YN0060: │ a peer has another version\nnpm warn deprecated\n".repeat(SUMMARY_LINES_MAX);
        assert_eq!(tail(&format!("➤ YN0028: the lock file would change\n{warnings}")), "➤ YN0028: the lock file would change");
    }

    #[test]
    fn summaries_are_short_and_have_no_control_characters() {
        let mut wide = "é".repeat(100);
        clip(&mut wide, 50);
        assert!(wide.len() <= 50 && wide.ends_with("é …"), "{wide}");
        let failure = Failure::found(Phase::Plan, format!("\u{1b}[31m{}", "x".repeat(5000)));
        assert!(failure.summary.chars().count() <= SUMMARY_CHARS_MAX + 2);
        assert!(!failure.summary.contains('\u{1b}'));
    }
}
