//! Rebuilds crates. Each version of a crate has one `.crate` file, which cargo packs from a repository.

pub mod plan;
pub mod resolve;
pub mod watch;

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
use crate::executor::cargo::SPARSE_SINCE;
pub use crate::executor::proxies::cargo as proxy;
use crate::executor::subject::{OwnRegistry, Subject};
pub use crate::executor::toolchains::cargo as toolchain;
use crate::executor::toolchains::cargo::failure_of;
use crate::executor::{Execution, Executor};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use crate::recipe::{FromUpload, Output, WrittenRecipe};
use plan::{Attempt, Basis, Choice};
use proxy::Withheld;
use resolve::Manifest;
use toolchain::{Cargo, Cargos, ToolchainError, words};

/// The cargo ecosystem.
#[derive(Debug)]
pub struct Crates {
    context: Context,
    pub(crate) executor: Executor,
    pub(crate) reader: CrateRegistry,
    /// Index lines of the crate `cargo`. They give the release date of each cargo version.
    releases: OnceCell<Vec<Line>>,
}

impl Crates {
    /// Creates the ecosystem. Asks the registry and cargo nothing yet.
    pub fn new(context: Context) -> Self {
        let reader = CrateRegistry::new(Arc::new(context.services()));
        Self { executor: Executor::new(context.clone()), context, reader, releases: OnceCell::new() }
    }

    /// The default registry.
    pub async fn usual(&self) -> Result<Registry, address::AddressError> {
        self.reader.usual().await
    }

    /// The versions of cargo that this machine has or can get.
    pub fn cargos(&self) -> &Cargos {
        &self.executor.tool_sources.cargos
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
            Choice::Nearest => self.cargos().nearest(facts.cargos.first().map(|version| version.minor), self.context.toolchains).await,
            Choice::Newest => self.cargos().nearest(None, self.context.toolchains).await,
            Choice::Version(version) => self.cargos().version(version.minor).await,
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
    type Plan = Execution;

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
        let held = self.cargos().held().await;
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
    ) -> Result<Execution, BuildError> {
        self.plan_with(release, candidate, laid_out, attempt, None).await
    }

    async fn plan_with(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        laid_out: &LaidOut<Manifest>,
        attempt: &Attempt,
        written: Option<&WrittenRecipe>,
    ) -> Result<Execution, BuildError> {
        let failed = |error: &(dyn std::error::Error + 'static)| Failure::found(Phase::Plan, crate::proxy::describe(error));
        refuse_environment(&release.settings, "a crate")?;
        let wants_lock = written.is_some_and(|written| written.names(FromUpload::LockFile));
        let attempt = &if wants_lock { plan::with_published_lock(attempt, &release.facts, &laid_out.manifest) } else { attempt.clone() };
        // A reviewed definition has priority over the plan's own choice.
        let defined = release.settings.get(&Field::Tool("cargo".to_owned())).and_then(|text| text.parse().ok());
        let cargo =
            self.cargo(&release.facts, &defined.map_or_else(|| attempt.cargo.clone(), Choice::Version)).await.map_err(failure_of)?;
        let basis = Basis {
            facts: &release.facts,
            folder: laid_out.folder.clone(),
            manifest: &laid_out.manifest,
            is_commit: matches!(candidate.material, Material::Commit { .. }),
            lost_commit: lost_commit(&candidate.material, &release.facts.published).await.map_err(|error| failed(&error))?,
            cargo: &cargo.version,
        };
        let plan = plan::plan(&basis, attempt).map_err(|error| failed(&error))?.following(written)?;
        let registry = self.reader.client_for_builds(&release.package).await.map_err(|error| BuildError::Registry(error.to_string()))?;
        let (Facts { name, version, .. }, published_at) = (&release.facts, release.registry.published_at);
        let withheld = Withheld { name: name.clone(), version: version.clone(), digest: release.digest, published_at };
        let subject = Subject::new(candidate, &release.file, published_at, OwnRegistry::Cargo(Arc::new(registry), withheld));
        self.executor.prepare(plan, Subject { cargo: Some(cargo), ..subject }).await
    }

    fn describe(&self, execution: &Execution) -> Described {
        let (Some(cargo), Output::Cargo(step)) = (&execution.tools.cargo, &execution.recipe.output) else { return Described::default() };
        let parameters = object(json!({
            "cargo": cargo.version.to_string(),
            "cargoOrigin": cargo.provenance.as_ref().map_or("installed", |provenance| words(provenance.how)),
            "cargoProvenance": cargo.provenance,
            "arguments": step.arguments,
            "lock": if execution.recipe.from_upload.contains(&FromUpload::LockFile) { "published" } else { "own" },
            "index": if cargo.version.minor >= SPARSE_SINCE { "sparse" } else { "git" },
            "registryCutoff": execution.cutoff(),
        }));
        let settings = [(Field::Tool("cargo".to_owned()), cargo.version.to_string())].into();
        Described { settings, ..execution.describe(format!("cargo {}", cargo.version), parameters) }
    }

    async fn fetch(&self, _: &Release<Facts>, build_dir: &BuildDir, execution: &Execution) -> Result<Inputs, BuildError> {
        self.executor.fetch(execution, build_dir).await
    }

    async fn rebuild(&self, _: &Release<Facts>, build_dir: &BuildDir, execution: &Execution) -> Result<Built, BuildError> {
        self.executor.finish(execution, build_dir).await
    }
}

/// The commit that the published file names, if it cannot give that file: the repository does not have it, because projects rewrite
/// their history, or the publisher had changes that were committed only later.
async fn lost_commit(material: &Material, published: &Published) -> Result<Option<String>, GitError> {
    let (Material::Commit { repository, commit, .. }, Some(named)) = (material, &published.commit) else { return Ok(None) };
    let is_lost = named != commit && (published.is_dirty || repository.sizes(&[named.as_str()]).await? == [None]);
    Ok(is_lost.then(|| named.clone()))
}

/// How long cached index lines of the crate `cargo` may be used.
const VERSIONS: Currency = Currency::Within(Duration::from_hours(24));

/// The packaging rules, under the path that callers already use.
pub mod account {
    pub use quorate_rules::packaging::cargo::CargoPackaging as CargoPacker;
}
