//! Go modules. A module is a selection of a commit's files, so `quorate-inspect` checks it completely and nothing is built.
//! Implements `docs/spec/build-types.md`, section "Go modules".

pub mod watch;

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_inspect::registry::Registry as _;
pub use quorate_inspect::registry::go::{Facts, Listing};
use quorate_inspect::registry::go::{GoEnvSource, ModuleProxy};
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, LaidOut, ResolveError, SourceTier};
use quorate_proto::{FileName, Purl};
use quorate_registries::{Download, RegistryError};

use crate::build_dir::{BuildDir, BuildError};
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, ToolchainUse, Tried};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use crate::toolchain::Kind;
use crate::toolchain::download::Downloads;

/// The ecosystem of Go modules.
#[derive(Debug)]
pub struct Modules {
    pub(crate) reader: ModuleProxy,
}

impl Modules {
    /// Creates the ecosystem. Asks the proxy and Go nothing yet.
    #[expect(clippy::needless_pass_by_value, reason = "a public signature does not change")]
    pub fn new(context: Context) -> Self {
        let go_env = (context.toolchains == ToolchainUse::Exact).then(|| downloaded_go_env(context.downloads()));
        Self { reader: ModuleProxy::new(Arc::new(context.services()), go_env) }
    }
}

/// Reads Go's default settings from a downloaded Go, for machines on which Go is not installed.
pub fn downloaded_go_env(downloads: Downloads) -> GoEnvSource {
    let downloads = Arc::new(downloads);
    Arc::new(move || {
        let downloads = Arc::clone(&downloads);
        Box::pin(async move {
            let go = downloads.get(Kind::Go, "1").await.ok()?;
            std::fs::read_to_string(go.folder.join("go/go.env")).ok()
        })
    })
}

impl Ecosystem for Modules {
    type Listing = Listing;
    type Facts = Facts;
    type Manifest = ();
    type Attempt = Infallible;
    type Plan = Infallible;

    const BUILD_TYPE: &'static str = "urn:quorate:build/golang/v1";
    const FALLBACK_ORDER: &'static [SourceTier] = &[SourceTier::Git];
    const GIVEN: Given = Given::LaidOut;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Listing>, ListError> {
        self.reader.list(package, wanted).await
    }

    async fn download(&self, listed: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        self.reader.download(listed, limit).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        self.reader.facts(listed, download).await
    }

    async fn candidates(&self, _: SourceTier, _: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        Err(ResolveError::None("a Go module is compared with its own commit, and not built from another one".to_owned()))
    }

    fn find(&self, _: &Release<Facts>, _: &Candidate, _: &Path) -> Result<(PathBuf, ()), ResolveError> {
        Ok((PathBuf::new(), ()))
    }

    fn next_attempt(&self, _: &[Tried<Infallible>], _: &Release<Facts>, _: &Candidate) -> Option<Infallible> {
        None
    }

    async fn plan(&self, _: &Release<Facts>, _: &Candidate, _: &LaidOut<()>, attempt: &Infallible) -> Result<Infallible, BuildError> {
        match *attempt {}
    }

    fn describe(&self, plan: &Infallible) -> Described {
        match *plan {}
    }

    async fn fetch(&self, _: &Release<Facts>, _: &BuildDir, plan: &Infallible) -> Result<Inputs, BuildError> {
        match *plan {}
    }

    async fn rebuild(&self, _: &Release<Facts>, _: &BuildDir, plan: &Infallible) -> Result<Built, BuildError> {
        match *plan {}
    }
}
