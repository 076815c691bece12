//! Runs the machine's own `git` in a project's checkout.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_programs::MissingObjects;

/// Why a revision cannot be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum GitError {
    /// The program is missing.
    #[error("--since needs the program `git`, which was not found: install it, or leave out --since")]
    NoGit,
    /// The text cannot name a revision.
    #[error("`{0}` is not a git revision: pass --since a branch, tag or commit, such as origin/main")]
    Malformed(String),
    /// A path is outside of all checkouts.
    #[error("`{}` is not in a git checkout, so --since has nothing to compare it with: name a path in one, or leave out --since", .0.display())]
    NoCheckout(PathBuf),
    /// Git does not trust the owner of the checkout.
    #[error(
        "git refuses the checkout `{0}`, which belongs to another user: if you trust it, run `git config --global --add safe.directory '{0}'`"
    )]
    OtherOwner(String),
    /// The checkout has its whole history, but not this revision.
    #[error("the checkout `{}` has no revision `{revision}`: check its spelling, or run `git fetch`", top.display())]
    Unknown {
        /// The top folder of the checkout.
        top: PathBuf,
        /// The revision.
        revision: String,
    },
    /// The checkout lacks the revision, and a part of its history.
    #[error(
        "the checkout `{}` is shallow and lacks the revision `{revision}`: fetch it, or clone the whole history \
         (`fetch-depth: 0` on GitHub, `GIT_DEPTH: 0` on GitLab)", top.display()
    )]
    Shallow {
        /// The top folder of the checkout.
        top: PathBuf,
        /// The revision.
        revision: String,
    },
    /// Git failed for another reason.
    #[error("git failed in `{}`: {reason}", folder.display())]
    Failed {
        /// The folder in which it ran.
        folder: PathBuf,
        /// Its message.
        reason: String,
    },
}

/// The nearest directory at or above an absolute path that has a `.git`.
///
/// Git should run there and not further down, where committed files could pose as a bare repository with its own configuration.
pub(crate) fn nearest_checkout(path: &Path) -> Option<&Path> {
    path.ancestors().find(|directory| directory.join(".git").exists())
}

/// On Windows, `canonicalize` returns paths such as `\\?\C:\project`. Git expects `C:\project`, so paths are simplified for it.
pub(crate) fn command(folder: &Path, arguments: &[&str], missing: MissingObjects) -> io::Result<Command> {
    let mut command = quorate_programs::git_in(dunce::simplified(folder), missing)?;
    // Its messages are told apart by their English words.
    command.args(arguments).env("LC_ALL", "C");
    Ok(command)
}

pub(crate) fn run(folder: &Path, arguments: &[&str], missing: MissingObjects) -> Result<Vec<u8>, GitError> {
    let output = command(folder, arguments, missing).and_then(|mut git| git.output()).map_err(|error| not_started(folder, &error))?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(if let Some((_, top)) = said.split_once("--add safe.directory ") {
        GitError::OtherOwner(top.trim().trim_matches('\'').to_owned())
    } else if said.contains("not a git repository (or any") {
        GitError::NoCheckout(folder.to_owned())
    } else {
        GitError::Failed { folder: folder.to_owned(), reason: said.lines().next().unwrap_or("it gave no reason").to_owned() }
    })
}

pub(crate) fn not_started(folder: &Path, error: &io::Error) -> GitError {
    if error.kind() == io::ErrorKind::NotFound {
        GitError::NoGit
    } else {
        GitError::Failed { folder: folder.to_owned(), reason: error.to_string() }
    }
}
