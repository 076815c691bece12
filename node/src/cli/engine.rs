//! Options of the subcommands that rebuild or infer by themselves.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_engine::archive::address::ArchiveSettings;
use quorate_engine::ecosystem::ToolchainUse;
use quorate_engine::environment::{ImageRepository, ImageRule};
use quorate_engine::pipeline::{DebianUse, Engine, EngineConfig};
use quorate_engine::sandbox::{self, Scratch};
use quorate_projects::settings::ProjectState;
use quorate_registries::address::{self, AddressError};
use quorate_scan::SourceOptions;
use url::Url;

#[derive(clap::Args)]
pub(crate) struct EngineArgs {
    #[command(flatten)]
    pub(crate) sources: SourceOptions,
    /// Directory with `.buildinfo` files, which list the dependencies of Debian builds
    #[arg(long, value_name = "DIR")]
    buildinfo_dir: Option<PathBuf>,
    /// Server that has `.buildinfo` files in its `buildinfo-pool` directory
    #[arg(long, value_name = "URL", value_parser = url)]
    buildinfo_url: Option<Url>,
    /// Snapshot archive of Debian, for versions that the suites no longer have
    #[arg(long, value_name = "URL", value_parser = url)]
    snapshot_url: Option<Url>,
    /// Mirror of Debian's archive [default: the one that apt uses]
    #[arg(long, value_name = "URL", value_parser = url)]
    debian_mirror: Option<Url>,
    /// Debian's security archive [default: the one that apt uses]
    #[arg(long, value_name = "URL", value_parser = url)]
    debian_security: Option<Url>,
    /// Image for building compiled wheels that have this platform tag; can be repeated
    ///
    /// PATH is a root file system or an OCI layout.
    ///
    /// Example: `manylinux_2_28_x86_64=/images/manylinux_2_28`
    #[arg(long, value_name = "TAG=PATH")]
    build_image: Vec<ImageRule>,
    /// Repositories from which pinned build images may be pulled; can be repeated
    ///
    /// You trust every image below PREFIX. Example: `registry.example/pypa`
    #[arg(long, value_name = "PREFIX[=MIRROR]")]
    build_image_repository: Vec<ImageRepository>,
    /// Use only the installed build tools; do not download other versions
    #[arg(long)]
    machine_toolchains: bool,
    /// Do not search for sources in Debian
    #[arg(long)]
    no_debian: bool,
}

/// Makes the temporary folder of a command, and removes those of killed commands.
pub(crate) fn scratch() -> anyhow::Result<Scratch> {
    Scratch::below(&std::env::temp_dir(), "quorate-scratch-").context("making a temporary directory; TMPDIR can name another place")
}

impl EngineArgs {
    /// Whether build tools that this machine lacks may be downloaded.
    pub(crate) const fn downloads_toolchains(&self) -> bool {
        !self.machine_toolchains
    }

    /// The repositories from which build images may be pulled.
    pub(crate) fn image_repositories(&self) -> Vec<ImageRepository> {
        self.build_image_repository.clone()
    }

    /// Makes an engine with a configuration from [`Self::config`], and with the options that the configuration has no field for.
    pub(crate) fn engine_with(&self, config: EngineConfig) -> anyhow::Result<Engine> {
        let engine = Engine::new(config)?.with_forges(self.sources.forges()?);
        Ok(engine.with_image_repositories(self.image_repositories()).with_toolchain_registry(self.sources.own_npm_registry()?))
    }

    /// Makes the engine, with the hosts and registries of the settings files too. Builds run in folders below `scratch`.
    pub(crate) fn engine(&self, scratch: &Path) -> anyhow::Result<Engine> {
        self.sources.read_company(ProjectState::WorkingTree)?;
        quorate_registries::private::declare(&self.sources.private());
        self.engine_with(self.config(scratch))
    }

    /// Makes the engine's configuration. Builds run in folders below `scratch`.
    pub(crate) fn config(&self, scratch: &Path) -> EngineConfig {
        EngineConfig {
            work_dir: scratch.join("work"),
            cache_dir: self.sources.cache_dir().unwrap_or_else(|| scratch.join("cache")),
            reuse: self.sources.reuse(),
            registries: self.sources.registries(),
            deb: ArchiveSettings {
                mirror: self.debian_mirror.clone(),
                security: self.debian_security.clone(),
                buildinfo_url: self.buildinfo_url.clone(),
                snapshot_url: self.snapshot_url.clone(),
                buildinfo_dir: self.buildinfo_dir.clone(),
                ..ArchiveSettings::default()
            },
            toolchains: if self.machine_toolchains { ToolchainUse::Machine } else { ToolchainUse::Exact },
            toolchain_wait: Some(quorate_engine::toolchain::WAIT),
            git: self.sources.git_access(),
            debian: if self.no_debian { DebianUse::Off } else { DebianUse::OfThisMachine },
            python: self.sources.python.clone(),
            images: self.build_image.clone(),
            definitions: self.sources.definitions.clone(),
            sandbox: sandbox::Config::default(),
            limits: sandbox::Limits::default(),
            secrets: self.sources.token_files().iter().filter_map(|token| std::path::absolute(&token.path).ok()).collect(),
        }
    }
}

fn url(text: &str) -> Result<Url, AddressError> {
    address::parse(text, "the command line")
}
