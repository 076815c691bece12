//! Starts other programs so that a scanned project can neither choose them nor get the secrets of a CI job through them.
//!
//! Many programs obey files in their working directory: rustup reads `rust-toolchain.toml`, and `python -m pip` imports `pip.py`. So every
//! command from here runs in the [`neutral_directory`], and its program is never found in a directory of the project. Paths in
//! arguments must therefore be absolute. For tokio, convert a command with `tokio::process::Command::from`.
//!
//! | function | the program inherits |
//! |---|---|
//! | [`isolated`] | only `PATH` |
//! | [`command`] | all variables except secrets |
//! | [`command_keeping`], [`git()`], [`git_in`] | also the secrets that it needs |
//! | [`credential_helper`] | all variables |
//! | [`in_current_directory`] | all variables and, as the only exception, the working directory |
//!
//! Clippy forbids every other way to start a program in the scanner, the client and the node.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

mod git;
mod search;
mod variables;

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

pub use git::{MissingObjects, git, git_in};
pub use search::{distrust_checkout_of, find};

/// A command that inherits no secrets.
///
/// `program` is a name in `PATH`, or a path that the user has given. The error is of the kind `NotFound` if `PATH` lacks the name.
pub fn command(program: impl AsRef<Path>) -> io::Result<Command> {
    command_keeping(program, |_| false)
}

/// A command for a program that returns credentials. It inherits all secrets, because nobody can tell which of them its backend needs.
pub fn credential_helper(program: impl AsRef<Path>) -> io::Result<Command> {
    command_keeping(program, |_| true)
}

/// A command that inherits only the secrets for whose variable `needs` returns true.
pub fn command_keeping(program: impl AsRef<Path>, needs: impl Fn(&str) -> bool) -> io::Result<Command> {
    let mut command = isolated(program)?;
    command.envs(variables::inherited(std::env::vars_os(), needs));
    Ok(command)
}

/// A command whose environment has only `PATH`.
pub fn isolated(program: impl AsRef<Path>) -> io::Result<Command> {
    // The full path also saves time: given a bare name and a changed environment, the standard library forks this whole process.
    let mut command = Command::new(find(program)?);
    command.current_dir(neutral_directory()).env_clear().envs(search::for_child().map(|directories| ("PATH", directories)));
    Ok(command)
}

/// A command that runs in the current directory, and inherits all variables.
///
/// Use it only for a program that obeys no file there and gets relative paths, such as `tar`, or where the user has asked for the
/// project's own installation.
pub fn in_current_directory(program: impl AsRef<Path>) -> io::Result<Command> {
    let mut command = Command::new(find(program)?);
    command.envs(search::for_child().map(|directories| ("PATH", directories)));
    Ok(command)
}

/// The working directory of other programs. Only an administrator can write to it, unlike the directory for temporary files.
pub fn neutral_directory() -> PathBuf {
    let windows = std::env::var_os("SystemRoot").map(PathBuf::from).filter(|path| cfg!(windows) && path.is_absolute());
    windows.unwrap_or_else(|| PathBuf::from("/"))
}
