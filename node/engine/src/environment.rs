//! Describes build environments: the machine's own tools, a Debian root or a build image. Each has an inventory and its digest.
//!
//! In scope: finding Python, making roots, listing installed packages, and comparing two lists.
//! Out of scope: running commands, which the sandbox does, and toolchains that a build adds, which results list
//! separately.

mod cache_entry;
mod difference;
mod image;
mod inventory;
mod rootfs;

use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_proto::result::{Environment, EnvironmentClass};
use serde::Deserialize;
use tokio::process::Command;

pub use self::difference::{Change, Difference, Item, Part, PartKind};
pub use self::image::{Image, ImageError, ImageRepository, ImageRepositoryError, ImageRule, ImageRuleError, Platform};
pub(crate) use self::image::{architecture, repository_of};
pub use self::inventory::{Inventory, InventoryError, InventoryTool, Package, installed};
pub use self::rootfs::{Rootfs, RootfsError, RootfsSpec};
use quorate_registries::cache::digest_of_file;

/// The Python that runs builds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Python {
    /// The interpreter itself, without wrapper scripts and links.
    pub executable: PathBuf,
    /// Folders outside of `/usr` that the sandbox must show.
    pub folders: Vec<PathBuf>,
    /// Its version.
    pub version: String,
    /// The version of its pip.
    pub pip: String,
}

/// The tools that are installed on this machine.
#[derive(Clone, Debug)]
pub struct Host {
    /// The Python that runs builds.
    pub python: Python,
    /// Class and digest of the environment, for results.
    pub environment: Environment,
    /// The inventory as canonical JSON. The environment's digest is its SHA-256.
    pub inventory: Vec<u8>,
}

/// An environment other than this machine's own, such as a Debian root.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Surroundings {
    /// Class and digest of the environment, for results.
    pub environment: Environment,
    /// The inventory as canonical JSON.
    pub inventory: Vec<u8>,
}

impl Surroundings {
    /// This machine, for work that uses none of its tools.
    pub(crate) fn without_tools() -> Self {
        let inventory = Inventory::new(EnvironmentClass::Host, inventory::system(Path::new("/")), Vec::new(), Vec::new());
        Self { environment: inventory.environment(), inventory: inventory.to_bytes() }
    }
}

impl From<&Host> for Surroundings {
    fn from(host: &Host) -> Self {
        Self { environment: host.environment.clone(), inventory: host.inventory.clone() }
    }
}

/// Reasons why this machine's tools cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum EnvironmentError {
    /// A program could not be started.
    #[error("`{program}` could not be run")]
    Run {
        /// The program.
        program: String,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// A program failed, or its output could not be read.
    #[error("`{program}` failed: {message}")]
    Failed {
        /// The program.
        program: String,
        /// The end of its output.
        message: String,
    },
}

#[derive(Deserialize)]
struct PythonAnswer {
    executable: PathBuf,
    prefixes: Vec<PathBuf>,
    pip: Option<String>,
    version: String,
}

/// A Python program that finds the real interpreter. Neither a wrapper such as pyenv's nor a link such as uv's works in the sandbox.
const ASK_PYTHON: &str = "import json, os, sys
try:
    from pip import __version__ as pip
except Exception:
    pip = None
executable = os.path.realpath(getattr(sys, '_base_executable', None) or sys.executable)
prefixes = [os.path.realpath(prefix) for prefix in (sys.base_prefix, sys.base_exec_prefix)]
print(json.dumps({'executable': executable, 'prefixes': prefixes, 'pip': pip, 'version': '%d.%d.%d' % sys.version_info[:3]}))";

impl Python {
    /// The program whose output [`Self::from_answer`] reads.
    pub(crate) const QUESTION: &str = ASK_PYTHON;

    /// Finds the interpreter behind the command `python`.
    pub async fn detect(python: &Path) -> Result<Self, EnvironmentError> {
        let answer = output(python, &["-I", "-c", ASK_PYTHON]).await?;
        Self::from_answer(&answer).map_err(|message| EnvironmentError::Failed { program: python.display().to_string(), message })
    }

    pub(crate) fn from_answer(answer: &str) -> Result<Self, String> {
        let answer: PythonAnswer = serde_json::from_str(answer).map_err(|error| error.to_string())?;
        let pip = answer.pip.ok_or("it has no pip; install the package python3-pip")?;
        let outside = |path: &PathBuf| !path.starts_with("/usr") && path.components().count() > 2;
        let mut folders: Vec<_> = answer.prefixes.into_iter().filter(outside).collect();
        folders.sort();
        folders.dedup();
        Ok(Self { executable: answer.executable, folders, version: answer.version, pip })
    }
}

impl Host {
    /// Makes the inventory of this machine.
    pub async fn detect(python: &Path) -> Result<Self, EnvironmentError> {
        let python = Python::detect(python).await?;
        let tool = |name: &str, version: &str, digest| InventoryTool { name: name.to_owned(), version: version.to_owned(), digest };
        let digest = digest_of_file(&python.executable).map(|(digest, _)| digest).ok();
        let tools = vec![tool("pip", &python.pip, None), tool("python", &python.version, digest)];
        let root = Path::new("/");
        // Other systems than Debian have no dpkg. Their inventory lists only the tools.
        let packages = inventory::packages(root).await.unwrap_or_default();
        let inventory = Inventory::new(EnvironmentClass::Host, inventory::system(root), packages, tools);
        let (environment, inventory) = (inventory.environment(), inventory.to_bytes());
        Ok(Self { python, environment, inventory })
    }
}

async fn output(program: &Path, args: &[&str]) -> Result<String, EnvironmentError> {
    let run =
        async { Command::from(quorate_programs::command(program)?).args(args).stdin(Stdio::null()).kill_on_drop(true).output().await }
            .await;
    let program = program.display().to_string();
    let output = run.map_err(|source| EnvironmentError::Run { program: program.clone(), source })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(EnvironmentError::Failed { program, message: clipped_tail(&String::from_utf8_lossy(&output.stderr)) })
}

/// The last four lines of a program's output, with at most 600 characters.
fn clipped_tail(text: &str) -> String {
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let last = lines[lines.len().saturating_sub(4)..].join("; ");
    last.chars().filter(|c| !c.is_control()).take(600).collect()
}
