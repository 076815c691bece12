//! Rebuilds one release: runs all stages in order, and returns a [`Finding`].
//!
//! A problem of the release, its source or its build is a finding. Everything else is an error, because it tells nothing
//! about the release: a registry that does not answer, a version that does not exist, or a machine that cannot build.

mod attested;
mod bounds;
mod compared;
mod defined;
mod fallback;
mod form;
mod images;
mod inputs;
mod inspector;
mod intermediates;
mod job;
mod kept;
mod large_files;
mod look_up;
mod memory;
mod ordered;
mod recipes;
mod record;
mod rehearsal;
mod route;
mod stored;
pub mod time_limit;
mod trial;
mod uncounted;
mod unequipped;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

pub use compared::ComparisonDetails;
use futures::future::BoxFuture;
pub use inputs::has_blocked_input;
use quorate_inspect::definition::{DefinitionError, Definitions};
pub use quorate_inspect::git::Forges;
use quorate_inspect::git::GitAccess;
pub use quorate_inspect::inspector::upgrade::Upgrade;
pub use quorate_inspect::provenance::subject_digests;
use quorate_inspect::release::Release;
use quorate_inspect::source::ResolveError;
use quorate_inspect::{InspectError, Inspector};
use quorate_proto::comparison::Level;
use quorate_proto::order::way::BuildOverrides;
use quorate_proto::result::{NotAttemptedReason, Outcome};
use quorate_proto::{Digest, FileName, PackageType, Purl, Timestamp};
use quorate_registries::address::without_secret;
use quorate_registries::cache::{Cache, Reuse};
use quorate_registries::traffic;
use quorate_registries::{Http, RegistryError};
use tokio::sync::OnceCell;
use url::Url;

use crate::build_dir::{BuildError, Failure};
use crate::debian_archive::address::ArchiveSettings;
use crate::debian_archive::debian::Debian;
use crate::ecosystem::{Context, ListError, ToolchainUse};
use crate::ecosystems::cargo::Crates;
use crate::ecosystems::deb::Deb;
use crate::ecosystems::go_modules::Modules;
use crate::ecosystems::go_programs::BuildCaches;
use crate::ecosystems::maven::Maven;
use crate::ecosystems::npm::Npm;
use crate::ecosystems::pypi::Pypi;
use crate::environment::{EnvironmentError, Host, ImageRule, Surroundings};
use crate::finding::Finding;
pub use crate::recipe::{RecipeError, WrittenRecipe};
use crate::sandbox::{self, Limits, Sandbox, SandboxError};
use fallback::{Sources, Target};
pub use recipes::recipe_of;
use record::Record;
pub use rehearsal::{Place, Rehearsal};
use route::{Routed, standalone};

/// Settings of an engine.
#[derive(Clone, Debug)]
pub struct EngineConfig {
    /// The folder for running builds.
    pub work_dir: PathBuf,
    /// The folder for downloads. Several nodes may share it.
    pub cache_dir: PathBuf,
    /// Whether cached files and pages may be used instead of downloading them again.
    pub reuse: Reuse,
    /// Configured registries, by package URL type. For other types, the machine's package client names one.
    pub registries: BTreeMap<String, String>,
    /// Settings for Debian's archive besides its address.
    pub deb: ArchiveSettings,
    /// The build tools that may be downloaded or built.
    pub toolchains: ToolchainUse,
    /// Longest wait for a missing toolchain, before the nearest version is used. `None` does not wait, and
    /// records the missing version.
    pub toolchain_wait: Option<Duration>,
    /// Access to repositories.
    pub git: GitAccess,
    /// Whether to search for sources in Debian, and where.
    pub debian: DebianUse,
    /// The Python interpreter for builds: a path or a command.
    pub python: PathBuf,
    /// The publishers' build images, for compiled wheels.
    pub images: Vec<ImageRule>,
    /// Settings of the sandbox.
    pub sandbox: sandbox::Config,
    /// Resource limits of one build command.
    pub limits: Limits,
    /// The folder of reviewed definitions, if there is one.
    pub definitions: Option<PathBuf>,
    /// Paths of the node's secrets. Builds see decoys there.
    pub secrets: Vec<PathBuf>,
}

/// Whether to search for sources in Debian, and where.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum DebianUse {
    /// Do not search in Debian.
    Off,
    /// Use the configured mirror or else apt's, and the usual suites.
    #[default]
    OfThisMachine,
    /// Use this mirror and these suites.
    Mirror {
        /// The mirror's base address. Default: the one that apt uses.
        mirror: Option<Url>,
        /// The suites, in the order in which they are searched.
        suites: Vec<String>,
    },
}

/// One artifact to rebuild.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Job {
    /// The release.
    pub package: Purl,
    /// The published file. `None` lets the ecosystem choose one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<FileName>,
    /// A copy of the published file on this machine, to use instead of a download.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub artifact_path: Option<PathBuf>,
    /// How the build differs from the usual one, if somebody ordered that.
    #[serde(flatten)]
    pub way: BuildOverrides,
}

impl Job {
    /// The job for a release, of which the ecosystem chooses the file.
    pub fn of(package: Purl) -> Self {
        Self { package, file: None, artifact_path: None, way: BuildOverrides::default() }
    }

    /// The job without a password in its package URL, which is signed and published.
    #[must_use]
    pub fn without_secret(&self) -> Self {
        Self { package: without_secret(&self.package), ..self.clone() }
    }
}

/// The steps of a rebuild that take time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// Finding and fetching the published file.
    Release,
    /// Finding the source.
    Resolve,
    /// Fetching build requirements.
    Fetch,
    /// Building.
    Build,
    /// Comparing.
    Compare,
}

/// Receives the progress of a rebuild.
pub trait Progress: Send + Sync {
    /// A step has begun.
    fn step(&self, step: Step, detail: &str);

    /// An attempt has ended. It has the form of those in [`Finding::attempts`], which a job that is stopped does not return.
    fn attempted(&self, _attempt: &serde_json::Value) {}
}

/// Ignores the progress.
#[derive(Clone, Copy, Debug)]
pub struct Silent;

impl Progress for Silent {
    fn step(&self, _step: Step, _detail: &str) {}
}

/// Why a rebuild gave no finding. None of these errors is about the release itself.
#[derive(Debug, thiserror::Error)]
pub enum RebuildError {
    /// The registry failed.
    #[error("cannot download the published file of {package}")]
    Registry {
        /// The release.
        package: Box<Purl>,
        /// The cause.
        #[source]
        source: RegistryError,
    },
    /// A registry failed while build requirements were fetched.
    #[error("cannot fetch the build's requirements")]
    Build(#[source] BuildError),
    /// The source could not be reached or stored.
    #[error("cannot get the source")]
    Resolve(#[source] Box<ResolveError>),
    /// A setting of this node hides the source: cloning is off, or the mirror ends before the release.
    #[error("no result, because the repository cannot be asked: {0}")]
    Waiting(String),
    /// The published file could not be chosen.
    #[error("cannot find {package} in its registry")]
    List {
        /// The release.
        package: Box<Purl>,
        /// The cause.
        #[source]
        source: ListError,
    },
    /// The node does not support this kind of package.
    #[error("cannot rebuild {0}: supported package types are {kinds}", kinds = KINDS.join(", "))]
    Ecosystem(Box<Purl>),
    /// An image could not be read.
    #[error("cannot read the image")]
    Image(#[from] quorate_images::ImageError),
    /// The request or this machine lacks something that a release file or image needs.
    #[error("{0}")]
    Lacking(String),
    /// The reviewed definitions are not valid.
    #[error("cannot use the reviewed definitions")]
    Definitions(#[from] DefinitionError),
    /// The sandbox does not work on this machine.
    #[error("cannot run the sandbox")]
    Sandbox(#[from] SandboxError),
    /// The machine's build tools could not be listed.
    #[error("cannot list this machine's build tools")]
    Environment(#[from] EnvironmentError),
    /// The HTTP client could not be created.
    #[error("cannot create the HTTP client")]
    Client(#[source] reqwest::Error),
    /// A file or folder could not be read or written.
    #[error("{activity} failed")]
    Disk {
        /// The failed step.
        activity: String,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
}

impl From<ResolveError> for RebuildError {
    fn from(error: ResolveError) -> Self {
        Self::Resolve(Box::new(error))
    }
}

impl From<InspectError> for RebuildError {
    fn from(error: InspectError) -> Self {
        match error {
            InspectError::Registry { package, source } => Self::Registry { package, source },
            InspectError::List { package, source } => Self::List { package, source },
            InspectError::Resolve(error) => Self::Resolve(error),
            InspectError::Hidden(obstacle) => Self::Waiting(obstacle),
            InspectError::Unsupported(package) => Self::Ecosystem(package),
            error @ InspectError::Action { .. } => Self::Lacking(error.to_string()),
            InspectError::Disk { activity, source } => Self::Disk { activity, source },
        }
    }
}

/// The right reaction to an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disposition {
    /// Try again later: the network, a registry or this machine failed.
    Retry,
    /// Give up: the request itself is wrong.
    Reject,
}

impl RebuildError {
    /// The right reaction to this error.
    pub fn disposition(&self) -> Disposition {
        match self {
            Self::Registry { source, .. } if !source.is_temporary() => Disposition::Reject,
            Self::List { source: ListError::Registry(error), .. } if error.is_temporary() => Disposition::Retry,
            Self::Image(error) if !error.is_temporary() => Disposition::Reject,
            Self::List { .. } | Self::Ecosystem(_) | Self::Lacking(_) => Disposition::Reject,
            _ => Disposition::Retry,
        }
    }

    /// Whether a registry serves other files than its index or a lock file names, or none: see [`RegistryError::is_contradiction`].
    pub fn is_contradiction(&self) -> bool {
        match self {
            Self::Registry { source, .. } | Self::List { source: ListError::Registry(source), .. } => source.is_contradiction(),
            Self::Resolve(error) => error.is_contradiction(),
            Self::Build(error) => matches!(error, BuildError::Contradiction(_)),
            _ => false,
        }
    }

    /// Returns the failure of a build, which is a fact about the release. Every other error of a build says nothing about it.
    fn unless_failure(error: BuildError) -> Result<Failure, Self> {
        match error {
            BuildError::Failed(failure) => Ok(failure),
            BuildError::Sandbox(error) => Err(error.into()),
            error => Err(Self::Build(error)),
        }
    }

    fn disk(activity: impl Into<String>) -> impl FnOnce(std::io::Error) -> Self {
        let activity = activity.into();
        move |source| Self::Disk { activity, source }
    }
}

/// The supported package URL types.
pub const KINDS: &[&str] = &{
    let [pypi, npm, cargo, deb, golang, maven] = PackageType::ALL;
    let github = quorate_proto::action::PURL_TYPE;
    [
        cargo.as_str(),
        deb.as_str(),
        standalone::FILE,
        github,
        golang.as_str(),
        maven.as_str(),
        npm.as_str(),
        standalone::IMAGE,
        pypi.as_str(),
    ]
};

/// Rebuilds artifacts.
#[derive(Debug)]
pub struct Engine {
    context: Context,
    inspector: Inspector,
    host: OnceCell<Surroundings>,
    comparisons: kept::KeptComparisons,
    recipes: recipes::OwnRecipes,
    /// What others have reported about the inputs of builds.
    reports: inputs::Reports,
    /// Whether the files are not uploaded yet. Nobody knows then how old their inputs will be.
    is_rehearsal: bool,
    /// The age of each release at which its inputs are judged. `None` stands for its present age.
    judges_inputs_at_age: Option<Duration>,
    deb: Deb,
    npm: Npm,
    pypi: Pypi,
    cargo: Crates,
    golang: Modules,
    maven: Maven,
    go_caches: BuildCaches,
}

/// The outcome of asking the registry about an artifact.
enum Found<F> {
    /// The published file is here, with the reason if it is not rebuilt.
    Release(Box<Release<F>>, Option<NotAttemptedReason>),
    /// The file cannot be had. The finding says why.
    Ended(Box<Finding>),
}

/// Resolves each `..` in the path of an existing file, because the sandbox refuses such a path.
fn without_parent_steps(path: PathBuf) -> PathBuf {
    if path.iter().any(|name| name == "..") { path.canonicalize().unwrap_or(path) } else { path }
}

impl Engine {
    /// Makes an engine: creates its folders, reads the definitions and finds the sandbox.
    pub fn new(config: EngineConfig) -> Result<Self, RebuildError> {
        Self::sharing(config, None)
    }

    /// The same, with a folder of downloads that other machines use too: see [`Cache::sharing`].
    pub fn sharing(config: EngineConfig, site: Option<PathBuf>) -> Result<Self, RebuildError> {
        std::fs::create_dir_all(&config.work_dir).map_err(RebuildError::disk(format!("making {}", config.work_dir.display())))?;
        let cache = Cache::open(&config.cache_dir).map_err(RebuildError::disk(format!("opening {}", config.cache_dir.display())))?;
        let cache = match site {
            Some(site) => cache.sharing(site.clone()).map_err(RebuildError::disk(format!("opening {}", site.display())))?,
            None => cache,
        };
        let debian = match config.debian {
            DebianUse::Off => None,
            DebianUse::OfThisMachine => {
                Debian::at(config.deb.mirror.clone()).map_err(|error| tracing::info!(%error, "cannot search for sources in Debian")).ok()
            }
            DebianUse::Mirror { mirror, suites } => {
                Debian::with(mirror, suites).map_err(|error| tracing::warn!(%error, "cannot search for sources in Debian")).ok()
            }
        };
        let definitions = config.definitions.as_deref().map(Definitions::open).transpose()?.unwrap_or_default();
        let context = Context {
            http: Http::new().map_err(RebuildError::Client)?.keeping(cache.clone(), config.reuse),
            cache,
            git: GitAccess { reuse: config.reuse, ..config.git },
            debian,
            registries: config.registries,
            deb: config.deb,
            toolchains: config.toolchains,
            toolchain_wait: config.toolchain_wait,
            python: config.python,
            images: config.images,
            work_dir: config.work_dir,
            definitions,
            sandbox: Sandbox::detect(&config.sandbox)?,
            limits: config.limits,
            decoys: config.secrets.into_iter().map(without_parent_steps).collect(),
        };
        Ok(Self {
            inspector: Inspector::new(context.services())?.with_definitions(context.definitions.clone()),
            host: OnceCell::new(),
            comparisons: kept::KeptComparisons::default(),
            recipes: recipes::OwnRecipes::of(&context.definitions)?,
            reports: inputs::Reports::new(&context)?,
            is_rehearsal: false,
            judges_inputs_at_age: None,
            deb: Deb::new(context.clone()),
            npm: Npm::new(context.clone()),
            pypi: Pypi::new(context.clone()),
            cargo: Crates::new(context.clone()),
            golang: Modules::new(context.clone()),
            maven: Maven::new(context.clone()),
            go_caches: BuildCaches::default(),
            context,
        })
    }

    /// Sets the npm registry from which node and the package managers are downloaded. `None` stands for that of this machine's npm.
    ///
    /// By default, it is the configured npm registry. Call this if a scanned project may have chosen that one.
    #[must_use]
    pub fn with_toolchain_registry(mut self, registry: Option<String>) -> Self {
        for executor in [&mut self.pypi.executor, &mut self.cargo.executor, &mut self.maven.executor] {
            executor.tool_sources.npm_registry.clone_from(&registry);
        }
        self.npm.executor.tool_sources.npm_registry = registry;
        self
    }

    /// The cache. It has the rebuilt file of a finding under its digest.
    pub fn cache(&self) -> &Cache {
        &self.context.cache
    }

    /// The support for crates, which also provides versions of cargo.
    pub fn crates(&self) -> &Crates {
        &self.cargo
    }

    /// The source of cargo, Go and Python.
    pub fn downloads(&self) -> crate::toolchain::download::Downloads {
        self.context.downloads()
    }

    /// Rebuilds one artifact.
    pub async fn rebuild(&self, job: &Job, progress: &dyn Progress) -> Result<Finding, RebuildError> {
        self.examine(job, None, &[], progress).await
    }

    /// The same for a release file or image, with documents of provenance besides those that are published with it.
    pub async fn rebuild_attested(&self, job: &Job, provenance: &[Vec<u8>], progress: &dyn Progress) -> Result<Finding, RebuildError> {
        self.examine(job, None, provenance, progress).await
    }

    /// Accounts for the members of one artifact as if it were of a kind that is not rebuilt.
    pub async fn account(&self, job: &Job) -> Result<Finding, RebuildError> {
        self.examine(job, Some(NotAttemptedReason::UnsupportedKind), &[], &Silent).await
    }

    /// Returns a boxed future so that this crate compiles the pipeline. An `async fn` is compiled again by every crate that awaits it.
    fn examine<'a>(
        &'a self,
        job: &'a Job,
        refusal: Option<NotAttemptedReason>,
        provenance: &'a [Vec<u8>],
        progress: &'a dyn Progress,
    ) -> BoxFuture<'a, Result<Finding, RebuildError>> {
        Box::pin(async move {
            let job = &job.without_secret().with_chosen_file()?;
            self.check_local_recipe(&job.package)?;
            let examine = || async move {
                match job.package.kind() {
                    Some(PackageType::Cargo) => Box::pin(self.rebuild_as(&self.cargo, job, refusal, progress)).await,
                    Some(PackageType::Deb) => Box::pin(self.rebuild_as(&self.deb, job, refusal, progress)).await,
                    Some(PackageType::Golang) => Box::pin(self.rebuild_as(&self.golang, job, refusal, progress)).await,
                    Some(PackageType::Maven) => Box::pin(self.rebuild_as(&self.maven, job, refusal, progress)).await,
                    Some(PackageType::Npm) => Box::pin(self.rebuild_as(&self.npm, job, refusal, progress)).await,
                    Some(PackageType::Pypi) => Box::pin(self.rebuild_as(&self.pypi, job, refusal, progress)).await,
                    None if job.package.is_action() => Box::pin(self.action(job, refusal, progress)).await,
                    None => Box::pin(self.standalone(job, refusal, provenance, progress)).await,
                }
            };
            let (examined, fetched) =
                traffic::counted(Box::pin(self.inspector.with_listings(&job.package, examine, |finding| finding.account.as_deref()))).await;
            let (finding, since) = examined?;
            let is_flagged = finding.account.as_ref().is_some_and(|account| account.conclusion.accuses());
            // A later job for an action may be about a move of its tag, which an earlier list of refs would hide.
            let may_share = refusal.is_some() && !is_flagged && !job.package.is_action();
            if may_share && finding.source.as_ref().is_some_and(|source| source.reference.is_some()) {
                self.inspector.share_listings(&job.package, since);
            }
            Ok(Finding { fetched, ..finding })
        })
    }

    /// The jobs that rebuild the files of a release with these digests. Without digests, the ecosystem chooses the file.
    pub async fn jobs(&self, package: &Purl, pinned: &BTreeSet<Digest>) -> Result<Vec<Job>, RebuildError> {
        let job = |file| Job { file, ..Job::of(package.clone()) };
        let failed = |source| RebuildError::List { package: Box::new(package.clone()), source };
        let files = match package.kind().filter(|_| !pinned.is_empty()) {
            Some(PackageType::Pypi) => self.pypi.pinned(package, pinned).await.map_err(failed)?,
            // Their releases have one usual file for this machine.
            Some(PackageType::Npm | PackageType::Cargo | PackageType::Deb | PackageType::Golang | PackageType::Maven) | None => {
                return Ok(vec![job(None)]);
            }
        };
        Ok(files.into_iter().map(|file| job(Some(file))).collect())
    }

    async fn rebuild_as<E: Routed>(
        &self,
        ecosystem: &E,
        job: &Job,
        refusal: Option<NotAttemptedReason>,
        progress: &dyn Progress,
    ) -> Result<Finding, RebuildError> {
        let mut record = Record::begin(now(), E::BUILD_TYPE, self.host().await?);
        record.lap("prepare");
        progress.step(Step::Release, &job.package.to_string());
        let seen = self.look_up(ecosystem, job, &record).await?;
        record.lap("release");
        let finding = match seen {
            Found::Ended(finding) if matches!(finding.outcome, Outcome::NotAttempted { reason: NotAttemptedReason::TooLarge }) => {
                Box::pin(ecosystem.of_oversized(self, job, *finding)).await?
            }
            Found::Ended(finding) => *finding,
            Found::Release(release, own) => {
                let definition = self.context.definitions.find(&release.package, &release.file);
                let (release, assists) = match definition {
                    Some(definition) => self.defined(definition, ecosystem, *release, &mut record).await?,
                    None => (*release, Vec::new()),
                };
                let recipe = self.recipes.find(&release.package);
                let target = Target { ecosystem, release: &release, recipe, refusal: own.or(refusal), deferral: refusal, progress };
                let mut finding = match (&job.way.commit, target.refusal) {
                    (None, _) => Box::pin(E::finding(self, &target, &mut record)).await?,
                    // An ordered commit is not the release's own, so there is nothing to account for.
                    (Some(_), None) => Box::pin(self.search(&target, Sources { first: None, fallbacks: &[] }, &mut record)).await?.finding,
                    (Some(_), Some(reason)) => record.unbuilt(&release, Outcome::NotAttempted { reason }),
                };
                finding.assists.splice(0..0, assists);
                let is_usual = job.way.is_usual() && definition.is_none();
                self.held_against(ecosystem.attestation(&release.facts), &release, is_usual, finding).await?
            }
        };
        Ok(record.close(ordered::marked(&job.way, finding), now()))
    }

    async fn host(&self) -> Result<&Surroundings, RebuildError> {
        Ok(self.host.get_or_try_init(async || Host::detect(&self.context.python).await.map(|host| (&host).into())).await?)
    }
}

fn now() -> Timestamp {
    Timestamp::from(SystemTime::now())
}

/// Ranks outcomes: 0 is the closest to the published file, and 5 means that nothing was built.
fn rank(outcome: &Outcome) -> u8 {
    match outcome.level() {
        Some(Level::Byte) => 0,
        Some(Level::Stream) => 1,
        Some(Level::Normal) => 2,
        Some(Level::Manifest) => 3,
        Some(Level::Different) => 4,
        None => 5,
    }
}
