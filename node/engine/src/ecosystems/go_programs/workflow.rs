//! Provides Go and the repository's modules to a build of another ecosystem, whose release workflow sets up Go.

use std::collections::BTreeMap;
use std::path::PathBuf;

use quorate_inspect::checkout::tree;
use quorate_proto::result::Tool;

use super::proxy::{self, PORT};
use super::toolchain::Go;
use crate::build_dir::{BuildDir, BuildError, TOOLS, Task, write_program};
use crate::ecosystem::Context;
use crate::fetch::Inputs;
use crate::sandbox::Mode;

/// Go as the steps of a workflow find it in `PATH`.
#[derive(Clone, Debug)]
pub(crate) struct WorkflowGo(Go);

impl WorkflowGo {
    /// The version that the workflow states, such as `1.23.x` or `^1.22`, else this machine's Go. `None` if there is neither.
    pub(crate) async fn get(context: &Context, stated: &str) -> Result<Option<Self>, BuildError> {
        let version = stated.trim_start_matches(['^', '~', '>', '=', ' ']).trim_end_matches(".x");
        let is_number = version.starts_with("1.") && version.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        let exact = if is_number { Go::get(context, version).await? } else { None };
        Ok(if exact.is_some() { exact } else { Go::installed().await }.map(Self))
    }

    pub(crate) fn tool(&self) -> &Tool {
        &self.0.tool
    }

    /// Folders that the sandbox must show.
    pub(crate) fn folders(&self) -> Vec<PathBuf> {
        self.0.folders()
    }

    /// Writes the program `go` into the tools folder, and downloads the modules that `go.mod` at the top of the source requires.
    pub(crate) async fn fetch(&self, context: &Context, build_dir: &BuildDir) -> Result<Inputs, BuildError> {
        let root = self.0.root.display().to_string().replace('\'', r"'\''");
        let text = format!(
            "#!/bin/sh\nexport GOROOT='{root}' GOPATH={TOOLS}/go GOCACHE=/tmp/go-cache GOENV=off GOTOOLCHAIN=local GOSUMDB=off\n\
             GOPROXY=${{QUORATE_GO_PROXY:-off}} exec \"$GOROOT/bin/go\" \"$@\"\n"
        );
        write_program(&build_dir.tools().join("bin/go"), &text)?;
        if tree::open(&build_dir.source(), "go.mod".as_ref())?.is_none() {
            return Ok(Inputs::default());
        }
        let task = |network| Task {
            argv: [&format!("{TOOLS}/bin/go"), "list", "-modcacherw", "-e", "-deps", "-f={{if false}}{{end}}", "./..."]
                .map(str::to_owned)
                .into(),
            variables: BTreeMap::from([("QUORATE_GO_PROXY".to_owned(), format!("http://127.0.0.1:{PORT}"))]),
            network,
            folders: self.folders(),
            tools: Mode::ReadWrite,
        };
        proxy::fetch(context, &self.0.root, build_dir, task).await
    }
}
