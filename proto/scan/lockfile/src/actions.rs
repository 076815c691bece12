//! Reads what GitHub workflows and action manifests use and run.
//!
//! Reading never fails. Whatever could hide a `uses:` becomes a [`Fault`], and the rest of the file is still read.

mod comment;
mod entry;
mod lock;
mod reader;
#[cfg(test)]
mod tests;
mod yaml;

use std::fmt;

use quorate_proto::action::ActionRef;

use crate::Fault;
pub use comment::version_in_comment;
pub use entry::{ActionUse, entries};
pub use lock::{LOCK_PATH, LockedActions};
use reader::Reader;
use yaml::Document;

/// The names of an action's manifest, in the order in which GitHub's runner looks for them.
pub const MANIFEST_NAMES: [&str; 2] = ["action.yml", "action.yaml"];

/// The most levels of actions and reusable workflows that may use each other. GitHub has the same limit.
pub const NESTING_MAX: usize = 10;

const IMAGE_PREFIX: &str = "docker://";

/// The contents of a workflow or of an action's manifest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Definition {
    /// Every `uses:` of a step or job, ordered by line.
    pub uses: Vec<Use>,
    /// The values of `run:`, `shell:` and `working-directory:` in all steps.
    pub scripts: Vec<String>,
    /// What the action runs. This is `None` for a workflow, and for a manifest that has a fault instead.
    pub runs: Option<Runs>,
    /// The lines that could not be read.
    pub faults: Vec<Fault>,
}

/// The `runs:` section of a manifest. Paths are as written, relative to the action's directory.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Runs {
    /// The action runs JavaScript files.
    Node {
        /// The runtime in lower case, such as `node20`.
        using: String,
        /// The file that the step runs.
        main: String,
        /// The file that runs at the start of the job.
        pre: Option<String>,
        /// The file that runs at the end of the job.
        post: Option<String>,
    },
    /// The action runs the steps in [`Definition::uses`] and [`Definition::scripts`].
    Composite,
    /// The action runs a container. The text is a `docker://` reference or the path of a Dockerfile.
    Image(String),
    /// The action runs code that is part of GitHub's runner.
    Plugin(String),
}

/// One `uses:` key.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Use {
    /// The line of the key, counted from one. It is zero for a reference that is not from a file.
    pub line: usize,
    /// What the value names.
    pub target: UseTarget,
    /// The value as it is written.
    pub written: String,
    /// The version that the comment beside the value names.
    pub comment: Option<String>,
}

/// What the value of a `uses:` key names.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum UseTarget {
    /// An action or a reusable workflow in a named repository.
    Remote(ActionRef),
    /// A directory in the job's workspace, which a step writes as `./PATH`. The path is empty for the workspace itself.
    Local(String),
    /// A path in the same repository and commit as the file that names it. A job writes this as `./PATH`, and a step as `$/PATH`.
    Sibling(String),
    /// A container image, including the prefix `docker://`.
    Image(String),
}

/// Reads a workflow, which may be a reusable one.
pub fn read_workflow(bytes: &[u8]) -> Definition {
    Document::parse(bytes).map_or_else(Definition::unreadable, |document| Reader::new(&document).workflow())
}

/// Reads an `action.yml` or `action.yaml`.
pub fn read_manifest(bytes: &[u8]) -> Definition {
    Document::parse(bytes).map_or_else(Definition::unreadable, |document| Reader::new(&document).manifest())
}

/// Returns whether a file has the `jobs:` of a workflow, even if it is not valid YAML.
pub fn is_workflow(bytes: &[u8]) -> bool {
    let has_line = || crate::decode(bytes).is_some_and(|text| text.lines().any(|line| line.starts_with("jobs:")));
    has_line() || Document::parse(bytes).is_ok_and(|document| document.has_key("jobs"))
}

/// Returns whether a file may be the manifest of an action. Other tools also have files named `action.yml`, but without `runs:`.
pub fn may_be_manifest(bytes: &[u8]) -> bool {
    let has_word = || crate::decode(bytes).is_none_or(|text| text.to_ascii_lowercase().contains("runs"));
    Document::parse(bytes).map_or_else(|_| has_word(), |document| document.has_key("runs"))
}

impl Definition {
    fn unreadable(fault: Fault) -> Self {
        Self { faults: vec![fault], ..Self::default() }
    }
}

impl Use {
    /// Returns a reference that is not from a file, such as one from the command line.
    pub fn remote(reference: ActionRef, comment: Option<String>) -> Self {
        Self { line: 0, written: reference.to_string(), target: UseTarget::Remote(reference), comment }
    }
}

impl UseTarget {
    /// Parses the value of a step's `uses:` key, or returns the reason why it names nothing.
    fn of_step(text: &str) -> Result<Self, String> {
        if text.contains("${{") {
            return Err("it contains an expression, so what it names is only known at run time".to_owned());
        }
        if let Some((prefix, image)) = text.split_at_checked(IMAGE_PREFIX.len())
            && prefix.eq_ignore_ascii_case(IMAGE_PREFIX)
        {
            let is_valid = !image.is_empty() && image.chars().all(|c| c.is_ascii_alphanumeric() || "._-/:@[]".contains(c));
            return if is_valid {
                Ok(Self::Image(format!("{IMAGE_PREFIX}{image}")))
            } else {
                Err("it is not a valid image name".to_owned())
            };
        }
        match text.split_once(['/', '\\']) {
            Some((".", path)) => Ok(Self::Local(normalized(path))),
            Some(("$", path)) => Ok(Self::Sibling(normalized(path))),
            _ => text.parse::<ActionRef>().map(Self::Remote).map_err(|error| error.to_string()),
        }
    }

    /// Parses the value of a job's `uses:` key. A job has no workspace yet, so GitHub reads its paths from the repository.
    fn of_job(text: &str) -> Result<Self, String> {
        Self::of_step(text).map(|target| if let Self::Local(path) = target { Self::Sibling(path) } else { target })
    }
}

impl fmt::Display for UseTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Remote(reference) => reference.fmt(f),
            Self::Local(path) | Self::Sibling(path) => write!(f, "./{path}"),
            Self::Image(image) => f.write_str(image),
        }
    }
}

/// Removes empty segments and `.` from a path. It keeps `..`, because the directory before it may be a symbolic link.
fn normalized(path: &str) -> String {
    let segments: Vec<_> = path.split(['/', '\\']).filter(|segment| !["", "."].contains(segment)).collect();
    segments.join("/")
}
