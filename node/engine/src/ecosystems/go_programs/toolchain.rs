//! Provides one exact version of Go: downloaded, or else the one on this machine.

use std::path::PathBuf;
use std::process::Stdio;

use quorate_proto::result::Tool;
use quorate_registries::cache::digest_of_file;

use crate::build_dir::BuildError;
use crate::ecosystem::{Context, tool};
use crate::toolchain::Kind;

/// A Go that builds can run.
#[derive(Clone, Debug)]
pub(super) struct Go {
    /// Its `GOROOT`.
    pub(super) root: PathBuf,
    pub(super) tool: Tool,
}

impl Go {
    /// The download comes first, because distributions change their Go.
    pub(super) async fn get(context: &Context, version: &str) -> Result<Option<Self>, BuildError> {
        Ok(match context.toolchain(Kind::Go, version).await? {
            Some(toolchain) => Some(Self { root: toolchain.folder.join("go"), tool: toolchain.tool() }),
            None => Self::installed().await.filter(|own| own.tool.version == version || format!("{}.0", own.tool.version) == version),
        })
    }

    /// Folders outside of `/usr` that the sandbox must show.
    pub(super) fn folders(&self) -> Vec<PathBuf> {
        if self.root.starts_with("/usr") { Vec::new() } else { vec![self.root.clone()] }
    }

    pub(super) async fn installed() -> Option<Self> {
        let mut command = tokio::process::Command::from(quorate_programs::command("go").ok()?);
        command.args(["env", "GOROOT", "GOVERSION"]).env("GOTOOLCHAIN", "local");
        let answer = String::from_utf8(command.stdin(Stdio::null()).kill_on_drop(true).output().await.ok()?.stdout).ok()?;
        let (root, version) = answer.trim().split_once("\ngo")?;
        let root = PathBuf::from(root).canonicalize().ok()?;
        Some(Self { tool: tool("go", version, Some(digest_of_file(&root.join("bin/go")).ok()?.0)), root })
    }
}
