//! Rebuilds crates. Each version of a crate has one `.crate` file, which cargo packs from a repository.

mod amend;
pub mod fetch;
mod lock;
pub mod plan;
pub mod proxy;
pub mod rebuild;
pub mod resolve;
pub mod toolchain;
pub mod watch;
mod workflow;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate_inspect::definition::Field;
use quorate_inspect::git::repository::GitError;
use quorate_inspect::registry::cargo::CrateRegistry;
pub use quorate_inspect::registry::cargo::{Listing, release};
use quorate_inspect::registry::{PackageRegistry as _, Registry as _};
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, LaidOut, Material, ResolveError, SourceTier};
use quorate_proto::result::Phase;
use quorate_proto::{FileName, Purl};
use quorate_registries::address;
use quorate_registries::cache::Currency;
use quorate_registries::cargo::index::{Line, Registry};
use quorate_registries::{Download, RegistryError};
use release::{Facts, Published};
use serde_json::json;
use tokio::sync::OnceCell;

use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::ecosystem::PackageEcosystem;
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, Tried, object, refuse_environment};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use plan::{Attempt, Basis, BuildPlan, Checkout, Choice, IndexKind};
use proxy::{TimeMachine, Withheld};
use resolve::Manifest;
use toolchain::{Cargo, Cargos, ToolchainError, words};
pub(crate) use workflow::WorkflowCargo;

/// The cargo ecosystem.
#[derive(Debug)]
pub struct Crates {
    context: Context,
    cargos: Cargos,
    pub(crate) reader: CrateRegistry,
    /// Index lines of the crate `cargo`. They give the release date of each cargo version.
    releases: OnceCell<Vec<Line>>,
}

impl Crates {
    /// Creates the ecosystem. Asks the registry and cargo nothing yet.
    pub fn new(context: Context) -> Self {
        let cargos = Cargos::new(context.clone());
        let reader = CrateRegistry::new(Arc::new(context.services()));
        Self { context, cargos, reader, releases: OnceCell::new() }
    }

    /// The default registry.
    pub async fn usual(&self) -> Result<Registry, address::AddressError> {
        self.reader.usual().await
    }

    /// The versions of cargo that this machine has or can get.
    pub fn cargos(&self) -> &Cargos {
        &self.cargos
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

    async fn cargo(&self, facts: &Facts, choice: &Choice) -> Result<Cargo, ToolchainError> {
        match choice {
            Choice::Nearest => self.cargos.nearest(facts.cargos.first().map(|version| version.minor), self.context.toolchains).await,
            Choice::Newest => self.cargos.nearest(None, self.context.toolchains).await,
            Choice::Version(version) => self.cargos.version(version.minor).await,
        }
    }
}

impl PackageEcosystem for Crates {
    type Reader = CrateRegistry;

    fn reader(&self) -> &CrateRegistry {
        &self.reader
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
        self.reader.list(package, wanted).await
    }

    async fn download(&self, listed: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        self.reader.download(listed, limit).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        let releases = self.releases(listed.listing.client()).await;
        let held = self.cargos.held().await;
        let published_at = listed.listing.published_at();
        let facts = self.reader.facts(listed, download).await;
        Facts { cargos: plan::cargos(releases, published_at, &facts.published.fingerprint, &held), held, ..facts }
    }

    async fn candidates(&self, _tier: SourceTier, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        self.reader.commits(release).await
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
        let failed =
            |error: &(dyn std::error::Error + 'static)| BuildError::from(Failure::found(Phase::Plan, crate::proxy::describe(error)));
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
        let parameters = object(json!({
            "cargo": plan.cargo.version.to_string(),
            "cargoOrigin": plan.cargo.provenance.as_ref().map_or("installed", |provenance| words(provenance.how)),
            "cargoProvenance": plan.cargo.provenance,
            "arguments": plan.arguments,
            "lock": if plan.lock.is_some() { "published" } else { "own" },
            "index": if plan.index == IndexKind::Sparse { "sparse" } else { "git" },
            "registryCutoff": plan.cutoff,
        }));
        Described {
            words: format!("cargo {}", plan.cargo.version),
            parameters,
            assists: plan.assists.clone(),
            settings: [(Field::Tool("cargo".to_owned()), plan.cargo.version.to_string())].into(),
            tools: plan.cargo.tools.clone(),
        }
    }

    async fn fetch(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Inputs, BuildError> {
        let registry = self.reader.client_for_builds(&release.package).await.map_err(|error| BuildError::Registry(error.to_string()))?;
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

/// The packaging rules, under the path that callers already use.
pub mod account {
    pub use quorate_rules::packaging::cargo::CargoPackaging as CargoPacker;
}
