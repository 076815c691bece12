//! Provides this machine's Rust and the repository's crates to a build of another ecosystem, whose steps start cargo.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_proto::result::{Phase, Tool};
use quorate_proto::{PackageType, Timestamp};
use quorate_registries::cargo::default_index;
use quorate_registries::cargo::index::Registry;

use super::fetch::{HOME, PORT, write_home};
use super::proxy::TimeMachine;
use super::toolchain::{Cargo, installed};
use crate::build_dir::{BuildDir, BuildError, TOOLS, Task, write_program};
use crate::ecosystem::Context;
use crate::fetch::Inputs;
use crate::proxy::{Proxy, describe};
use crate::sandbox::Mode;

/// Downloads the crates of each given folder that has a manifest.
const FETCH: &str = r#"for folder; do [ ! -f "$folder/Cargo.toml" ] || (cd "$folder" && /build/tools/bin/cargo fetch) || exit; done"#;

/// Cargo as the steps of a build find it in `PATH`.
#[derive(Clone, Debug)]
pub(crate) struct WorkflowCargo(Cargo);

impl WorkflowCargo {
    /// The installed toolchain that the workflow states, such as `1.85`, else this machine's own. `None` if there is none.
    pub(crate) async fn get(stated: Option<&str>) -> Option<Self> {
        let all = installed().await;
        let named =
            all.iter().find(|one| stated.is_some_and(|stated| format!("{}.", one.rustc_version).starts_with(&format!("{stated}."))));
        named.or(all.first())?.cargo().ok().map(Self)
    }

    /// Cargo and rustc.
    pub(crate) fn tools(&self) -> &[Tool] {
        &self.0.tools
    }

    /// Folders that the sandbox must show.
    pub(crate) fn folders(&self) -> Vec<PathBuf> {
        self.0.folders.clone()
    }

    /// Writes the program `cargo` into the tools folder. Downloads the crates that the manifests at the top of the source and in
    /// `folder` require, from the index as it was at `cutoff`.
    pub(crate) async fn fetch(
        &self,
        context: &Context,
        build_dir: &BuildDir,
        folder: &Path,
        cutoff: Option<Timestamp>,
    ) -> Result<Inputs, BuildError> {
        let bin = self.0.program.with_file_name("").display().to_string().replace('\'', r"'\''");
        let text = format!(
            "#!/bin/sh\nexport PATH='{bin}':$PATH CARGO_HOME={TOOLS}/{HOME} CARGO_NET_OFFLINE=${{QUORATE_CARGO_OFFLINE:-true}}\n\
             exec cargo \"$@\"\n"
        );
        write_program(&build_dir.tools().join("bin/cargo"), &text)?;
        write_home(&build_dir.tools(), &format!("sparse+http://127.0.0.1:{PORT}/index/"), self.0.version.minor)?;
        build_dir.hand_over()?;
        let index = default_index(context.registries.get(PackageType::Cargo.as_str()).map(String::as_str)).await;
        let index = index.map_err(|error| BuildError::Registry(describe(&error)))?;
        let (http, cache) = (context.http.clone(), context.cache.clone());
        let machine = TimeMachine { registry: Arc::new(Registry::new(http.clone(), index)), cutoff, withheld: None, http, cache };
        let proxy = Proxy::start(|recorder| machine.routes(recorder))?;
        let task = Task {
            argv: ["/bin/sh", "-c", FETCH, "sh", ".", &Path::new(".").join(folder).to_string_lossy()].map(str::to_owned).into(),
            variables: BTreeMap::from([("QUORATE_CARGO_OFFLINE".to_owned(), "false".to_owned())]),
            network: proxy.network(PORT),
            folders: self.folders(),
            tools: Mode::ReadWrite,
        };
        let served = Inputs::served(&proxy, build_dir, Phase::Fetch, &build_dir.run(task).await?)?;
        // These crates are tools of the workflow, so an index without dates is no assist of the build.
        Ok(Inputs { unfiltered: Vec::new(), ..served })
    }
}
