//! The [`Inspector`], which downloads a release, compares it with its source and reaches a conclusion, all without building it.

pub mod action;
pub mod changes;
mod digest;
mod listings;
pub mod module;
mod oversized;
mod package;
mod provenance;
pub mod upgrade;

use std::sync::Arc;

use futures::future::BoxFuture;
use quorate_proto::result::{NotAttemptedReason, Outcome};
use quorate_proto::{ArtifactId, ArtifactSlot, FileName, PackageType, Purl, Timestamp};
use quorate_registries::address::without_secret;
use quorate_registries::cache::memory::MemoryFolder;

use crate::definition::Definitions;
use crate::error::InspectError;
use crate::git::Forges;
use crate::git::batch::{self, Batch};
use crate::inspection::Inspection;
use crate::memory::{Memory, OriginMemory};
use crate::provenance::Verifier;
use crate::registry::cargo::CrateRegistry;
use crate::registry::fetch::{Fetched, release_in};
use crate::registry::go::{GoEnvSource, ModuleProxy};
use crate::registry::maven::MavenRepository;
use crate::registry::npm::NpmRegistry;
use crate::registry::pypi::PypiIndex;
use crate::registry::pypi::listing::PythonListing;
use crate::registry::{Artifact, PackageRegistry, Registry};
use crate::release::{ARTIFACT_BYTES_MAX, Release, chosen_file};
use crate::services::Services;

/// Inspects releases. Clones of an inspector share the same caches, build definitions and trusted signers.
#[derive(Clone, Debug)]
pub struct Inspector {
    services: Arc<Services>,
    definitions: Arc<Definitions>,
    verifier: Arc<Verifier>,
    /// Whether to remember each trusted release on this machine, so that later releases of the package can be compared with it.
    remembers: bool,
    /// The lower version that the user's project had pinned. It proves that the package had an earlier release.
    pinned: Option<String>,
    /// A release that was uploaded before this time is older than every cooldown, so none of its risk signals can hold it.
    settled_before: Option<Timestamp>,
    forges: Arc<Forges>,
    batch: Option<Arc<Batch>>,
    memory_folder: MemoryFolder,
    pypi: PypiIndex,
    npm: NpmRegistry,
    cargo: CrateRegistry,
    go: ModuleProxy,
    maven: MavenRepository,
}

/// The result of asking a registry for a release.
enum Found<F> {
    /// The file was downloaded. The second value is the reason why it cannot be rebuilt, if there is one.
    Release(Box<Release<F>>, Option<NotAttemptedReason>),
    /// The file was skipped or could not be downloaded. The inspection's outcome gives the reason.
    Unavailable(Box<Inspection>),
}

impl Inspector {
    /// Returns a digest of the current branches and tags of a package's repositories, or `None` if one of them cannot be listed.
    pub async fn refs_digest(&self, package: &Purl, repositories: &[String]) -> Option<quorate_proto::Digest> {
        let mut refs = String::new();
        for address in repositories {
            refs += &self.scope(package).run(Box::pin(self.services.git.current_refs(address, &self.services.cache))).await.ok()?;
        }
        Some(quorate_proto::Digest::of(refs.as_bytes()))
    }

    /// Creates an inspector that remembers earlier releases in the cache. It makes no request yet.
    pub fn new(services: Services) -> Result<Self, InspectError> {
        services.git.admit_forges();
        let memory_folder =
            MemoryFolder::open_in_cache(&services.cache).map_err(InspectError::disk("opening the remembered releases in the cache"))?;
        let services = Arc::new(services);
        Ok(Self {
            definitions: Arc::default(),
            verifier: Arc::new(Verifier::new(services.http.clone())),
            remembers: true,
            pinned: None,
            settled_before: None,
            forges: Arc::default(),
            batch: None,
            memory_folder,
            pypi: PypiIndex::new(Arc::clone(&services)),
            npm: NpmRegistry::new(Arc::clone(&services)),
            cargo: CrateRegistry::new(Arc::clone(&services)),
            go: ModuleProxy::new(Arc::clone(&services), None),
            maven: MavenRepository::new(Arc::clone(&services)),
            services,
        })
    }

    /// Sets the tokens and other settings for git hosts. By default, the inspector uses no token.
    #[must_use]
    pub fn with_forges(self, forges: Forges) -> Self {
        Self { forges: Arc::new(forges), ..self }
    }

    /// Makes all inspections share their requests to git hosts. Use this only for releases that have been published by now.
    #[must_use]
    pub fn in_one_batch(self) -> Self {
        Self { batch: Some(Batch::begin()), ..self }
    }

    /// Sets the reviewed build definitions, which can override the repository, commit or directory of a release.
    #[must_use]
    pub fn with_definitions(self, definitions: Definitions) -> Self {
        Self { definitions: Arc::new(definitions), ..self }
    }

    /// Sets the directory that stores each package's latest trusted release for later comparisons. By default, it is in the cache.
    #[must_use]
    pub fn with_memory(self, memory_folder: MemoryFolder) -> Self {
        Self { memory_folder, ..self }
    }

    /// Sets the source of Go's default settings, for machines on which Go is not installed.
    #[must_use]
    pub fn with_go_env(self, source: GoEnvSource) -> Self {
        Self { go: ModuleProxy::new(Arc::clone(&self.services), Some(source)), ..self }
    }

    /// Stops storing inspected releases for later comparisons. Use this for files that have not been published, so that no real release is
    /// compared with them.
    #[must_use]
    pub fn without_remembering(self) -> Self {
        Self { remembers: false, ..self }
    }

    /// Names the lower version that the user's project had pinned, for the inspection of one package.
    ///
    /// The release is then not taken for the package's first, even if an attacker has deleted all earlier ones from the registry.
    #[must_use]
    pub fn upgrading_from(self, pinned: Option<String>) -> Self {
        Self { pinned, ..self }
    }

    /// Allows the inspection to skip the risk signals of a release that was uploaded before `settled_before`. With `None`, which is the
    /// default, it skips nothing.
    #[must_use]
    pub fn skipping_signals_before(mut self, settled_before: Option<Timestamp>) -> Self {
        self.settled_before = settled_before;
        self
    }

    /// Sets the repository moves that reviewers have approved, as pairs of a package and its new repository URL.
    ///
    /// If a release names an approved repository, its commit is searched for in that repository.
    pub fn accept_moves(&self, moves: Vec<(Purl, String)>) {
        self.definitions.moves.replace(moves);
    }

    /// Returns the store in which this machine remembers the latest trusted release of a package.
    pub fn memory(&self, package: &Purl) -> Memory<'_> {
        Memory::in_folder(&self.memory_folder, package, self.services.registries.get(package.package_type()).map(String::as_str))
    }

    /// Returns this machine's store for the latest reproduced version of a container image or of a file attached to a release.
    pub fn origin_memory(&self, package: &Purl) -> OriginMemory<'_> {
        OriginMemory::in_folder(&self.memory_folder, package)
    }

    /// Returns how to pass a token for GitHub, if the inspector clones from there without one.
    pub async fn token_advice(&self) -> Option<String> {
        self.forges.advice_for_github(&self.services.git).await
    }

    /// Lists the files of a Python release.
    pub async fn python_listing(&self, package: &Purl) -> Result<PythonListing, InspectError> {
        let package = &without_secret(package);
        self.pypi.listing(package).await.map_err(InspectError::list(package))
    }

    /// Returns the line that a registry's index has for a version of a crate.
    pub async fn crate_index_line(&self, package: &Purl) -> Result<String, InspectError> {
        let package = &without_secret(package);
        self.cargo.index_line(package).await.map_err(InspectError::list(package))
    }

    /// Returns the version that a package manager would install if the user did not specify a version.
    pub async fn newest_version(&self, package: &Purl) -> Result<String, InspectError> {
        let package = &without_secret(package);
        if package.is_action() {
            return Box::pin(self.newest_action_version(package)).await;
        }
        let newest = match package.kind() {
            Some(PackageType::Pypi) => self.pypi.newest_version(package).await,
            Some(PackageType::Npm) => self.npm.newest_version(package).await,
            Some(PackageType::Cargo) => self.cargo.newest_version(package).await,
            Some(PackageType::Golang) => self.go.newest_version(package).await,
            Some(PackageType::Maven) => self.maven.newest_version(package).await,
            Some(PackageType::Deb) | None => return Err(InspectError::Unsupported(Box::new(package.clone()))),
        };
        newest.map_err(InspectError::list(package))
    }

    /// Returns when a file of a PyPI, npm, cargo or Maven package was uploaded, without downloading it. `None` if the registry does not say.
    pub async fn upload_time(&self, package: &Purl, file: Option<&FileName>) -> Result<Option<Timestamp>, InspectError> {
        let view = match package.kind() {
            Some(PackageType::Pypi) => Box::pin(self.pypi.list(package, file)).await.map(|listed| listed.view),
            Some(PackageType::Npm) => return Box::pin(self.npm.upload_time(package)).await.map_err(InspectError::list(package)),
            Some(PackageType::Cargo) => Box::pin(self.cargo.list(package, file)).await.map(|listed| listed.view),
            Some(PackageType::Maven) => Box::pin(self.maven.list(package, file)).await.map(|listed| listed.view),
            Some(PackageType::Golang | PackageType::Deb) | None => return Err(InspectError::Unsupported(Box::new(package.clone()))),
        };
        Ok(view.map_err(InspectError::list(package))?.published_at)
    }

    /// Compares one published file with its repository and its earlier releases.
    ///
    /// If `file` is `None`, the default file of the package's ecosystem is inspected. The future is boxed so that the inspection code is
    /// compiled once, in this crate, instead of in every caller.
    pub fn inspect<'a>(&'a self, package: &'a Purl, file: Option<FileName>) -> BoxFuture<'a, Result<Inspection, InspectError>> {
        Box::pin(async move {
            let (package, file) = chosen_file(&without_secret(package), file).map_err(|error| InspectError::list(package)(error.into()))?;
            if package.is_action() {
                return self.compare_action(&package, file.as_ref()).await?.without_build();
            }
            let inspect = || Box::pin(self.inspect_once(&package, file.as_ref()));
            let inspected = Box::pin(self.with_listings(&package, inspect, |inspection| inspection.account.as_ref()));
            let (inspection, _) = batch::within(self.batch.as_ref(), inspected).await?;
            Ok(inspection)
        })
    }

    async fn inspect_once(&self, package: &Purl, file: Option<&FileName>) -> Result<Inspection, InspectError> {
        match package.kind() {
            Some(PackageType::Pypi) => Box::pin(self.inspect_in(&self.pypi, package, file)).await,
            Some(PackageType::Npm) => Box::pin(self.inspect_in(&self.npm, package, file)).await,
            Some(PackageType::Cargo) => Box::pin(self.inspect_in(&self.cargo, package, file)).await,
            Some(PackageType::Maven) => Box::pin(self.inspect_in(&self.maven, package, file)).await,
            Some(PackageType::Golang) => match Box::pin(self.look_up(&self.go, package, file)).await? {
                Found::Release(release, _) => Box::pin(self.inspect_module_files(*release)).await,
                Found::Unavailable(inspection) => Ok(*inspection),
            },
            Some(PackageType::Deb) | None => Err(InspectError::Unsupported(Box::new(package.clone()))),
        }
    }

    async fn inspect_in<R: PackageRegistry>(
        &self,
        registry: &R,
        package: &Purl,
        file: Option<&FileName>,
    ) -> Result<Inspection, InspectError> {
        match self.look_up(registry, package, file).await? {
            Found::Release(release, refusal) => Box::pin(self.inspect_package(Artifact::new(registry, *release), refusal)).await,
            Found::Unavailable(inspection) if inspection.outcome == (Outcome::NotAttempted { reason: NotAttemptedReason::TooLarge }) => {
                Ok(Inspection { account: Box::pin(self.account_of_oversized(registry, package, file)).await?, ..*inspection })
            }
            Found::Unavailable(inspection) => Ok(*inspection),
        }
    }

    /// Finds and downloads a release's file, and applies the settings from the release's reviewed build definition, if there is one.
    async fn look_up<R: Registry>(&self, registry: &R, package: &Purl, file: Option<&FileName>) -> Result<Found<R::Facts>, InspectError> {
        let listed = registry.list(package, file).await.map_err(InspectError::list(package))?;
        let fetched = match listed.reason_to_skip() {
            Some(reason) => Fetched::skipped(package, &listed, reason)?,
            None => Fetched::of(package, &listed, registry.download(&listed, ARTIFACT_BYTES_MAX).await)?,
        };
        let package = registry.canonical_name(package);
        match fetched {
            Fetched::Unavailable { digest, outcome } => {
                let artifact = ArtifactId { slot: ArtifactSlot { package, file: listed.file }, digest };
                Ok(Found::Unavailable(Box::new(Inspection::new(artifact, listed.view, *outcome))))
            }
            Fetched::File(download) => {
                let refusal = listed.refusal;
                let mut release = release_in(registry, package, listed, download).await;
                let overrides = self.definitions.find(&release.package, &release.file).into_iter().flat_map(|found| &found.overrides);
                release.settings = overrides.map(|change| (change.field.clone(), change.to.clone())).collect();
                let refusal = refusal.or(R::refusal(&release.facts));
                Ok(Found::Release(Box::new(release), refusal))
            }
        }
    }
}
