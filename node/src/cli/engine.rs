//! Options of the subcommands that rebuild or infer by themselves.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_engine::archive::address::ArchiveSettings;
use quorate_engine::ecosystem::ToolchainUse;
use quorate_engine::environment::{ImageRepository, ImageRule};
use quorate_engine::pipeline::{DebianUse, Engine, EngineConfig, Forges, KINDS};
use quorate_engine::release::repository::Forge;
use quorate_engine::resolve::GitAccess;
use quorate_engine::resolve::git::{Direct, ForgeHost, Mirror, MirrorEnd, PublicRepository, TokenFile};
use quorate_engine::sandbox::{self, Scratch};
use quorate_registries::address::{self, AddressError};
use quorate_registries::cache::Reuse;
use url::Url;

#[derive(clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line by itself")]
pub(crate) struct EngineArgs {
    /// Mirror for repositories, as PREFIX=TEMPLATE; can be repeated
    ///
    /// Example: `https://github.com/=/mirrors/{owner}+{name}/repo`
    #[arg(long, value_name = "RULE")]
    git_mirror: Vec<Mirror>,
    /// Time at which mirrors end, as TIME or PREFIX=TIME; can be repeated
    ///
    /// A younger release that its mirror lacks gets no result. Example: `https://github.com/owner/name=2026-07-24`
    #[arg(long, value_name = "END")]
    git_mirror_ends: Vec<MirrorEnd>,
    /// File with one end of mirrors on each line; each job reads it anew
    #[arg(long, value_name = "FILE")]
    git_mirror_ends_file: Option<PathBuf>,
    /// Self-hosted forge whose repositories may be cloned; can be repeated
    #[arg(long, value_name = "HOST")]
    git_forge: Vec<Forge>,
    /// File with the token for a forge; can be repeated
    ///
    /// Default: the forge's usual variable, such as `GITHUB_TOKEN`.
    #[arg(long, value_name = "HOST=FILE")]
    git_token: Vec<TokenFile>,
    /// Forge on which all that the token can read may appear in results; can be repeated
    ///
    /// Elsewhere a token is used only for repositories that the forge also shows without it.
    #[arg(long, value_name = "HOST")]
    git_all_public: Vec<ForgeHost>,
    /// Public repository that shows whether its forge answers; can be repeated
    #[arg(long, value_name = "URL")]
    git_public_repository: Vec<PublicRepository>,
    /// Clone a repository from its forge if it has no mirror (the default)
    #[arg(long, overrides_with = "no_git_direct")]
    git_direct: bool,
    /// Read repositories only from mirrors, as `QUORATE_GIT_DIRECT=never` does
    #[arg(long)]
    no_git_direct: bool,
    /// Registry for a package type, such as `npm=http://127.0.0.1:4873/`
    ///
    /// Default: the registry that the machine's own package client uses. `conda` names a mirror of conda-forge, from which
    /// cargo, Go, Java and Python are downloaded. `go` is another name for `golang`. `buildspecs` names a copy of Reproducible Central.
    #[arg(long, value_name = "TYPE=URL", value_parser = typed)]
    registry: Vec<(String, String)>,
    /// Folder with reviewed definitions, one YAML file each
    #[arg(long, value_name = "DIR")]
    definitions: Option<PathBuf>,
    /// Folder with `.buildinfo` files, which state versions for Debian builds
    #[arg(long, value_name = "DIR")]
    buildinfo_dir: Option<PathBuf>,
    /// Service with `.buildinfo` files, below its folder `buildinfo-pool`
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
    /// Image in which compiled wheels with a platform tag are built; can be repeated
    ///
    /// PATH is a root folder or an OCI layout. Example: `manylinux_2_28_x86_64=/images/manylinux_2_28`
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
    /// The Python interpreter for builds
    #[arg(long, value_name = "PYTHON", default_value = "python3")]
    python: PathBuf,
    /// Cache folder [default: ~/.cache/quorate]
    #[arg(long, value_name = "DIR", env = "QUORATE_CACHE_DIR", hide_env_values = true)]
    cache_dir: Option<PathBuf>,
    /// Ignore cached registry pages and files, and download everything again
    #[arg(long)]
    refresh: bool,
}

/// Makes the temporary folder of a command, and removes those of killed commands.
pub(crate) fn scratch() -> anyhow::Result<Scratch> {
    Scratch::below(&std::env::temp_dir(), "quorate-scratch-").context("making a temporary folder; TMPDIR can name another place")
}

impl EngineArgs {
    /// Whether repositories without a mirror are cloned.
    pub(crate) fn clones(&self) -> bool {
        (self.git_direct || !self.no_git_direct) && Direct::Clone.unless_forbidden() == Direct::Clone
    }

    /// The addresses of `--registry`. Packages are fetched from there, so they count as the public ones.
    pub(crate) fn registries(&self) -> Vec<String> {
        self.registry.iter().map(|(_, address)| address.clone()).collect()
    }

    /// The settings for forges, with the tokens in the environment.
    pub(crate) fn forges(&self) -> anyhow::Result<Forges> {
        let forges = Forges::of_environment().with_all_public(&self.git_all_public).with_public(&self.git_public_repository);
        forges.with_mirror_ends_file(self.git_mirror_ends_file.clone()).with_tokens(&self.git_token).context("reading `--git-token`")
    }

    /// The repositories from which build images may be pulled.
    pub(crate) fn image_repositories(&self) -> Vec<ImageRepository> {
        self.build_image_repository.clone()
    }

    /// Makes the engine. Builds run in folders below `scratch`.
    pub(crate) fn engine(&self, scratch: &Path) -> anyhow::Result<Engine> {
        let forges = self.forges()?;
        Ok(Engine::new(self.config(scratch))?.with_forges(forges).with_image_repositories(self.image_repositories()))
    }

    /// Makes the engine's configuration. Builds run in folders below `scratch`.
    pub(crate) fn config(&self, scratch: &Path) -> EngineConfig {
        let cache_dir = self.cache_dir.clone().or_else(super::cache_home);
        EngineConfig {
            work_dir: scratch.join("work"),
            cache_dir: cache_dir.unwrap_or_else(|| scratch.join("cache")),
            reuse: if self.refresh { Reuse::Anew } else { Reuse::Kept },
            registries: self.registry.iter().cloned().collect(),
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
            git: GitAccess {
                mirrors: self.git_mirror.clone(),
                mirror_ends: self.git_mirror_ends.clone(),
                forges: self.git_forge.clone(),
                direct: if self.clones() { Direct::Clone } else { Direct::Never },
                ..GitAccess::default()
            },
            debian: if self.no_debian { DebianUse::Off } else { DebianUse::OfThisMachine },
            python: self.python.clone(),
            images: self.build_image.clone(),
            definitions: self.definitions.clone(),
            sandbox: sandbox::Config::default(),
            limits: sandbox::Limits::default(),
            secrets: self.git_token.iter().filter_map(|token| std::path::absolute(&token.path).ok()).collect(),
        }
    }
}

fn url(text: &str) -> Result<Url, AddressError> {
    address::parse(text, "the command line")
}

fn typed(text: &str) -> Result<(String, String), String> {
    let kinds =
        [KINDS, &[quorate_engine::toolchain::download::REGISTRY, quorate_engine::go::REGISTRY, quorate_engine::maven::HINTS]].concat();
    // Their package URLs say where they are.
    let kinds: Vec<_> = kinds.into_iter().filter(|kind| !["generic", "oci"].contains(kind)).collect();
    let pair = text.split_once('=').filter(|(kind, _)| kinds.contains(kind));
    let (kind, url) = pair.ok_or_else(|| format!("expected TYPE=URL, where TYPE is one of {}", kinds.join(", ")))?;
    Ok((kind.to_owned(), url.to_owned()))
}
