//! Starts git with the user's configuration. It is the only program that has to read the scanned project.

use std::io;
use std::path::Path;
use std::process::Command;

use crate::variables::GIT_SETTINGS;
use crate::{command_keeping, credential_helper};

/// A hook inherits these from git. They name one repository, and the paths of a scan may be in others.
const VARIABLES_OF_HOOKS: [&str; 5] = ["GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE", "GIT_PREFIX"];

/// The settings that keep a checkout from naming a program.
const SETTINGS: [&str; 3] = [
    // Reading the index would start the program that this setting names.
    "core.fsmonitor=",
    // A download would run hooks, and many projects keep their hooks among the committed files.
    "core.hooksPath=/dev/null",
    // Committed files could pose as a bare repository with its own configuration.
    "safe.bareRepository=explicit",
];

/// What git does about the objects that a partial clone lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingObjects {
    /// Git downloads them. It inherits all secrets, because the user's credential helper may need any of them.
    Download,
    /// Git reports them as missing.
    Leave,
}

/// A command for git outside of any project. It inherits no secrets except the settings that the user passes in variables.
pub fn git() -> io::Result<Command> {
    command_keeping("git", |name| GIT_SETTINGS.iter().any(|prefix| name.starts_with(prefix)))
}

/// A command for git that reads a project's checkout, and runs no hooks and no file system monitor.
///
/// Git changes into `directory` only after it has started, so a version manager cannot see the project. No setting turns off all filters
/// and diff drivers, so use only plumbing that converts no file, such as `cat-file --batch` and `hash-object --no-filters`.
pub fn git_in(directory: &Path, missing: MissingObjects) -> io::Result<Command> {
    let mut command = if missing == MissingObjects::Download { credential_helper("git")? } else { git()? };
    command.arg("-C").arg(std::path::absolute(directory)?).args(SETTINGS.iter().flat_map(|setting| ["-c", setting]));
    if missing == MissingObjects::Leave {
        // Older versions of git do not know the first variable, so their download is left without a protocol.
        command.env("GIT_NO_LAZY_FETCH", "1").env("GIT_ALLOW_PROTOCOL", "none");
    }
    for variable in VARIABLES_OF_HOOKS {
        command.env_remove(variable);
    }
    command.env("GIT_TERMINAL_PROMPT", "0");
    Ok(command)
}
