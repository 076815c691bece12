//! Provides one exact version of Go: downloaded, or else the one on this machine.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_proto::result::Tool;
use quorate_registries::cache::digest_of_file;

use crate::build_dir::BuildError;
use crate::build_dir::{TOOLS, write_program};
use crate::ecosystem::{Context, tool};
use crate::toolchain::Kind;

/// A Go that builds can run.
#[derive(Clone, Debug)]
pub(crate) struct Go {
    /// Its `GOROOT`.
    pub(crate) root: PathBuf,
    pub(crate) tool: Tool,
}

impl Go {
    /// The download comes first, because distributions change their Go.
    pub(crate) async fn get(context: &Context, version: &str) -> Result<Option<Self>, BuildError> {
        Ok(match context.toolchain(Kind::Go, version).await? {
            Some(toolchain) => Some(Self { root: toolchain.folder.join("go"), tool: toolchain.tool() }),
            None => Self::installed().await.filter(|own| own.tool.version == version || format!("{}.0", own.tool.version) == version),
        })
    }

    /// Folders outside of `/usr` that the sandbox must show.
    pub(crate) fn folders(&self) -> Vec<PathBuf> {
        if self.root.starts_with("/usr") { Vec::new() } else { vec![self.root.clone()] }
    }

    pub(crate) async fn installed() -> Option<Self> {
        let mut command = tokio::process::Command::from(quorate_programs::command("go").ok()?);
        command.args(["env", "GOROOT", "GOVERSION"]).env("GOTOOLCHAIN", "local");
        let answer = String::from_utf8(command.stdin(Stdio::null()).kill_on_drop(true).output().await.ok()?.stdout).ok()?;
        let (root, version) = answer.trim().split_once("\ngo")?;
        let root = PathBuf::from(root).canonicalize().ok()?;
        Some(Self { tool: tool("go", version, Some(digest_of_file(&root.join("bin/go")).ok()?.0)), root })
    }
}

/// Gets a version such as `1.23.x` or `^1.22`, or else this machine's Go. Returns `None` if there is neither.
pub(crate) async fn get(context: &Context, stated: &str) -> Result<Option<Go>, BuildError> {
    let version = stated.trim_start_matches(['^', '~', '>', '=', ' ']).trim_end_matches(".x");
    let is_number = version.starts_with("1.") && version.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let exact = if is_number { Go::get(context, version).await? } else { None };
    Ok(if exact.is_some() { exact } else { Go::installed().await })
}

/// Writes the program `go` into the tools folder.
pub(crate) fn lay_out(go: &Go, tools: &Path) -> io::Result<()> {
    let root = go.root.display().to_string().replace('\'', r"'\''");
    let text = format!(
        "#!/bin/sh\nexport GOROOT='{root}' GOPATH={TOOLS}/go GOCACHE=/tmp/go-cache GOENV=off GOTOOLCHAIN=local GOSUMDB=off\n\
         GOPROXY=${{QUORATE_GO_PROXY:-off}} exec \"$GOROOT/bin/go\" \"$@\"\n"
    );
    write_program(&tools.join("bin/go"), &text)
}
