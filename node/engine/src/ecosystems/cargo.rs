//! Rebuilds crates. Each version of a crate has one `.crate` file, which cargo packs from a repository.

pub mod account;
mod amend;
pub mod fetch;
mod history;
mod lock;
pub mod plan;
pub mod proxy;
pub mod rebuild;
pub mod release;
pub mod resolve;
pub mod toolchain;
mod unpublished;
pub mod watch;
mod workflow;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_proto::result::{NotAttemptedReason, Phase};
use quorate_proto::{FileName, PackageType, Purl, Timestamp};
use quorate_registries::address;
use quorate_registries::cache::Currency;
use quorate_registries::cargo::index::{Line, Registry};
use quorate_registries::cargo::{default_index, sparse};
use quorate_registries::{Download, RegistryError};
use serde_json::{Value, json};
use tokio::sync::OnceCell;
use url::Url;

use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::definition::Field;
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, Tried, refuse_environment};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use crate::release::unpublished::Unpublished;
use crate::release::{ChoiceError, Release};
use crate::resolve::{Candidate, LaidOut, Material, ResolveError, SourceTier};
use crate::source::git::GitError;
use plan::{Attempt, Basis, BuildPlan, Checkout, Choice, IndexKind};
use proxy::{TimeMachine, Withheld};
use release::{Facts, Published, archive};
use resolve::Manifest;
use toolchain::{Cargo, Cargos, ToolchainError, words};
pub(crate) use workflow::WorkflowCargo;

/// The cargo ecosystem.
#[derive(Debug)]
pub struct Crates {
    context: Context,
    cargos: Cargos,
    index: OnceCell<Url>,
    /// Index lines of the crate `cargo`. They give the release date of each cargo version.
    releases: OnceCell<Vec<Line>>,
    /// Files that count as uploaded.
    pub(crate) unpublished: Vec<Unpublished>,
}

/// The index entry of one crate version.
#[derive(Clone, Debug)]
pub struct Listing {
    line: Line,
    newest: Option<Line>,
    registry: Arc<Registry>,
}

/// Largest archive to download only to read its repository address.
const NEWEST_BYTES_MAX: u64 = 16 << 20;

impl Crates {
    /// Creates the ecosystem. Asks the registry and cargo nothing yet.
    pub fn new(context: Context) -> Self {
        let cargos = Cargos::new(context.clone());
        Self { context, cargos, index: OnceCell::new(), releases: OnceCell::new(), unpublished: Vec::new() }
    }

    /// The versions of cargo that this machine has or can get.
    pub fn cargos(&self) -> &Cargos {
        &self.cargos
    }

    /// The default registry.
    pub async fn usual(&self) -> Result<Registry, address::AddressError> {
        let configured = self.context.registries.get(PackageType::Cargo.as_str()).map(String::as_str);
        let index = self.index.get_or_try_init(|| default_index(configured)).await?;
        Ok(Registry::new(self.context.http.clone(), index.clone()))
    }

    /// The registry that the package URL names, else the default one.
    async fn registry(&self, package: &Purl) -> Result<Registry, address::AddressError> {
        match package.qualifier("repository_url") {
            Some(text) => Ok(Registry::new(self.context.http.clone(), sparse(text, "the package URL")?)),
            None => self.usual().await,
        }
    }

    /// Index lines that give the release date of each cargo version, from the artifact's own registry or else the
    /// default one. Without these lines, a build uses the nearest cargo.
    async fn releases(&self, own: &Registry) -> &[Line] {
        let look = || async {
            let name = "cargo".parse().ok()?;
            if let Ok(lines) = own.lines(&name, VERSIONS).await {
                return Some(lines);
            }
            let usual = self.usual().await.ok().filter(|usual| usual.index() != own.index())?;
            usual.lines(&name, VERSIONS).await.ok()
        };
        // A failure is not stored, so the registry is asked again next time.
        self.releases.get_or_try_init(|| async { look().await.ok_or(()) }).await.map_or(&[], Vec::as_slice)
    }

    /// Repository addresses in the newest release of the crate. Empty if the registry fails: the build goes on without.
    async fn later_repositories(&self, release: &Release<Facts>) -> Vec<String> {
        let Some(line) = &release.facts.newest else { return Vec::new() };
        let Ok(registry) = self.registry(&release.package).await else { return Vec::new() };
        let Ok(download) = registry.download(line, NEWEST_BYTES_MAX, &self.context.cache).await else { return Vec::new() };
        let read = tokio::task::spawn_blocking(move || archive::read(&download.path)).await;
        read.ok().and_then(Result::ok).unwrap_or_default().repositories
    }

    async fn cargo(&self, facts: &Facts, choice: &Choice) -> Result<Cargo, ToolchainError> {
        match choice {
            Choice::Nearest => self.cargos.nearest(facts.cargos.first().map(|version| version.minor), self.context.toolchains).await,
            Choice::Newest => self.cargos.nearest(None, self.context.toolchains).await,
            Choice::Version(version) => self.cargos.version(version.minor).await,
        }
    }
}

impl Ecosystem for Crates {
    type Listing = Listing;
    type Facts = Facts;
    type Manifest = Manifest;
    type Attempt = Attempt;
    type Plan = BuildPlan;

    const BUILD_TYPE: &'static str = "urn:quorate:build/cargo/v1";
    const FALLBACK_ORDER: &'static [SourceTier] = &[SourceTier::Git];
    const GIVEN: Given = Given::Fetched;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Listing>, ListError> {
        let registry = self.registry(package).await?;
        let observed_at = Timestamp::from(SystemTime::now());
        let lines = self.lines(&registry, package, Currency::Now).await?;
        let line = release::choose(&lines, package, registry.index().as_str())?.clone();
        let no_name = || ChoiceError::NoVersion(Box::new(package.clone()));
        let file = line.file_name().ok_or_else(no_name)?;
        if let Some(wanted) = wanted.filter(|wanted| **wanted != file) {
            let unknown = ChoiceError::UnknownFile { package: Box::new(package.clone()), file: wanted.clone(), known: file.to_string() };
            return Err(unknown.into());
        }
        let url = registry.address(&line).await?;
        // A result that names a longer address would be invalid.
        let refusal = (url.as_str().len() > URL_BYTES_MAX).then_some(NotAttemptedReason::UnsupportedKind);
        let view = release::registry_view(&line, url.to_string(), observed_at);
        Ok(Listed { file, view, refusal, listing: Listing { newest: release::newest(&lines, &line), line, registry: Arc::new(registry) } })
    }

    async fn download(&self, listed: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        let Listing { line, registry, .. } = &listed.listing;
        if let Some(own) = self.unpublished.iter().find(|own| own.digest == line.checksum) {
            return Ok(own.download());
        }
        registry.download(line, limit, &self.context.cache).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        let Listing { line, newest, registry } = listed.listing;
        let path = download.path.clone();
        let read = tokio::task::spawn_blocking(move || archive::read(&path)).await;
        // An unreadable archive gives no hints, but the rebuild can still be tried.
        let published = read.ok().and_then(Result::ok).unwrap_or_default();
        let (releases, held) = (self.releases(&registry).await, self.cargos.held().await);
        let cargos = plan::cargos(releases, line.published_at, &published.fingerprint, &held);
        Facts { name: line.name, version: line.version, published, cargos, held, newest }
    }

    async fn candidates(&self, _tier: SourceTier, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        let Context { git, cache, .. } = &self.context;
        git.candidates_or_later(&resolve::wanted(release).await, self.later_repositories(release), cache).await
    }

    fn find(&self, release: &Release<Facts>, candidate: &Candidate, tree: &Path) -> Result<(PathBuf, Manifest), ResolveError> {
        resolve::find(&release.facts, tree, candidate.directory.as_deref())
    }

    fn next_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, _candidate: &Candidate) -> Option<Attempt> {
        if release.way.newest_tools && tried.is_empty() {
            return Some(plan::ORDERED);
        }
        plan::next_attempt(tried, &release.facts, self.context.toolchains)
    }

    async fn plan(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        laid_out: &LaidOut<Manifest>,
        attempt: &Attempt,
    ) -> Result<BuildPlan, BuildError> {
        let failed = |error: &dyn std::error::Error| BuildError::from(Failure::found(Phase::Plan, crate::proxy::describe(error)));
        refuse_environment(&release.settings, "a crate")?;
        // A reviewed definition has priority over the plan's own choice.
        let defined = release.settings.get(&Field::Tool("cargo".to_owned())).and_then(|text| text.parse().ok());
        let choice = defined.map_or_else(|| attempt.cargo.clone(), Choice::Version);
        let cargo = self.cargo(&release.facts, &choice).await.map_err(|error| match error {
            ToolchainError::Disk(error) => BuildError::Disk(error),
            // The cause names this node's mirror, which is no fact about the crate. The nearest cargo is tried next.
            ToolchainError::Download { minor, source } => {
                tracing::warn!("cannot get cargo 1.{minor}: {}", crate::proxy::describe(&*source));
                Failure::found(Phase::Plan, format!("cargo 1.{minor} is not on this machine")).into()
            }
            error => failed(&error),
        })?;
        let checkout = match &candidate.material {
            Material::Commit { repository, commit, submodules } => {
                Checkout::Commit { repository: repository.clone(), commit: commit.clone(), submodules: submodules.clone() }
            }
            Material::Archive { .. } | Material::Files(_) => Checkout::None,
        };
        let lost_commit = lost_commit(&checkout, &release.facts.published).await;
        let basis = Basis {
            facts: &release.facts,
            published_at: release.registry.published_at,
            folder: laid_out.folder.clone(),
            manifest: &laid_out.manifest,
            checkout,
            lost_commit: lost_commit.map_err(|error| failed(&error))?,
            cargo,
        };
        plan::plan(basis, attempt).map_err(|error| failed(&error))
    }

    fn describe(&self, plan: &BuildPlan) -> Described {
        let parameters = json!({
            "cargo": plan.cargo.version.to_string(),
            "cargoOrigin": plan.cargo.provenance.as_ref().map_or("installed", |provenance| words(provenance.how)),
            "cargoProvenance": plan.cargo.provenance,
            "arguments": plan.arguments,
            "lock": if plan.lock.is_some() { "published" } else { "own" },
            "index": if plan.index == IndexKind::Sparse { "sparse" } else { "git" },
            "registryCutoff": plan.cutoff,
        });
        let Value::Object(parameters) = parameters else { unreachable!("an object literal") };
        Described {
            words: format!("cargo {}", plan.cargo.version),
            parameters,
            assists: plan.assists.clone(),
            settings: [(Field::Tool("cargo".to_owned()), plan.cargo.version.to_string())].into(),
            tools: plan.cargo.tools.clone(),
        }
    }

    async fn fetch(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Inputs, BuildError> {
        let registry = self.registry(&release.package).await.map_err(|error| BuildError::Registry(error.to_string()))?;
        let withheld = Withheld {
            name: release.facts.name.clone(),
            version: release.facts.version.clone(),
            digest: release.digest,
            published_at: release.registry.published_at,
        };
        let machine = TimeMachine {
            registry: Arc::new(registry),
            cutoff: plan.cutoff,
            withheld: Some(withheld),
            http: self.context.http.clone(),
            cache: self.context.cache.clone(),
        };
        fetch::fetch(build_dir, plan, machine).await
    }

    async fn rebuild(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Built, BuildError> {
        rebuild::rebuild(build_dir, plan, &release.file, &self.context.cache).await
    }
}

/// The commit that the published file names, if it cannot give that file: the repository does not have it, because projects rewrite
/// their history, or the publisher had changes that were committed only later.
async fn lost_commit(checkout: &Checkout, published: &Published) -> Result<Option<String>, GitError> {
    let (Checkout::Commit { repository, commit, .. }, Some(named)) = (checkout, &published.commit) else { return Ok(None) };
    let is_lost = named != commit && (published.is_dirty || repository.sizes(&[named.as_str()]).await? == [None]);
    Ok(is_lost.then(|| named.clone()))
}

/// How long cached index lines of the crate `cargo` may be used.
const VERSIONS: Currency = Currency::Within(Duration::from_hours(24));
/// Longest download address that a result can hold, in bytes.
const URL_BYTES_MAX: usize = 2000;
