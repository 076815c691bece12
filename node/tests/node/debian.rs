//! Tests with real Debian packages from the archive that apt uses, and with a signed archive on loopback that has faults.

mod again;
pub(crate) mod archive;
mod misbehaviour;
mod real;
mod recorded;
pub(crate) mod roots;
mod upstream;

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::counted;
use quorate_node::archive::address::ArchiveSettings;
use quorate_node::attest::Finding;
use quorate_node::ecosystem::ToolchainUse;
use quorate_node::pipeline::{DebianUse, Engine, EngineConfig, Job, RebuildError, Silent};
use quorate_node::resolve::GitAccess;
use quorate_node::sandbox::{self, Limits};
use quorate_registries::cache::Reuse;

/// Settings of an engine with its cache in `cache`.
fn config(work: &Path, cache: PathBuf) -> EngineConfig {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    EngineConfig {
        work_dir: work.join("work"),
        cache_dir: cache,
        reuse: Reuse::Kept,
        registries: [].into(),
        deb: ArchiveSettings::default(),
        toolchains: ToolchainUse::Exact,
        toolchain_wait: Some(quorate_node::toolchain::WAIT),
        git: GitAccess::default(),
        debian: DebianUse::Off,
        definitions: None,
        images: Vec::new(),
        python: PathBuf::from("python3"),
        sandbox: sandbox::Config { init_binary: Some(env!("CARGO_BIN_EXE_quorate-node").into()), ..sandbox::Config::default() },
        limits: Limits { wall: Duration::from_mins(10), ..Limits::default() },
        secrets: vec!["/var/lib/quorate/node.key".into()],
    }
}

async fn rebuild(engine: &Engine, package: &str) -> Result<Finding, RebuildError> {
    let job = Job::of(package.parse().unwrap());
    Box::pin(engine.rebuild(&job, &Silent)).await
}
