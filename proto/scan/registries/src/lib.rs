//! Reads package registries: those that this machine's package clients use, with their passwords.
//!
//! [`http`] fetches pages and files, [`cache`] keeps them, and [`integrity`] checks them. What is common to all registries stands here.
//! How one ecosystem uses its registry is not known here. [`owner`] and [`platform`] cover what differs between operating systems.
//!
//! No registry's address is built in. Each ecosystem has a file that asks its package client, or reads the client's files:
//!
//! | file | addresses | passwords and tokens |
//! |---|---|---|
//! | [`pypi`] | pip's and uv's indexes | the address, `keyring`, and [`netrc`] |
//! | [`npm`] | npm's registry, and those of scopes | the user's and the machine's `npmrc` |
//! | [`cargo`] | the index that replaces the default one, else cargo's own | `credentials.toml`, and variables such as `CARGO_REGISTRIES_NAME_TOKEN` |
//! | [`apt`] | the archives in apt's lists | `auth.conf` and `auth.conf.d/*.conf` |
//! | [`go`] | the first proxy in `GOPROXY` | the address, and [`netrc`] |
//! | [`maven`] | the mirror in `settings.xml`, else Maven's or Gradle's own | `settings.xml` |
//!
//! A client that was led to a gate does not know its registry any more, but [`former`] does. On a machine without the client, the
//! address in Quorate's package counts.
//!
//! Passwords are parted from addresses at once. [`secret::header`] gives them back, each for its own host only. Secrets that
//! only another program knows are not read.
//!
//! This crate is internal: see "Libraries" in `CONTRIBUTING.md`.
#![cfg_attr(doc, doc(hidden))]

pub mod address;
pub mod apt;
pub mod attestation;
pub mod cache;
pub mod cargo;
mod error;
pub mod former;
pub mod go;
pub mod http;
pub mod integrity;
pub mod interactive;
pub mod maven;
pub mod mirrors;
pub mod netrc;
pub mod npm;
pub mod osv;
pub mod owner;
mod packaged;
pub mod platform;
pub mod private;
pub mod pypi;
pub mod secret;
pub mod traffic;

pub use error::RegistryError;
pub use http::{Body, Download, Http};

use std::path::Path;
use std::process::{Command, Stdio};

use crate::platform::home;

fn text_of(path: impl AsRef<Path>) -> String {
    std::fs::read(path).and_then(quorate_lockfile::decode_file).unwrap_or_default()
}

/// What a package client prints. It runs outside the project, so that no project's settings change the answer.
async fn answer(program: impl AsRef<Path>, args: &[&str]) -> Option<String> {
    printed(quorate_programs::command(program).ok()?, args).await
}

/// The standard output of a command, if it succeeds.
async fn printed(command: Command, args: &[&str]) -> Option<String> {
    let mut command = tokio::process::Command::from(command);
    command.args(args).stdin(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
    let output = command.output().await.ok().filter(|output| output.status.success())?;
    String::from_utf8(output.stdout).ok()
}
