//! Rebuilds npm packages: chooses node and the package manager, installs requirements, runs scripts and packs.
//!
//! See `docs/spec/build-types.md`, section "npm".

mod action;
pub(crate) mod bundle;
pub mod environment;
mod equip;
pub mod fetch;
pub mod plan;
pub mod proxy;
pub mod rebuild;
pub mod resolve;
mod run;
mod shared;
pub mod source;
pub mod toolchain;
mod turn;
pub mod watch;

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::Mutex;

use quorate_inspect::checkout::tree;
use quorate_inspect::definition::Field;
use quorate_inspect::git::repository::adopt::Head;
use quorate_inspect::registry::npm::NpmRegistry;
pub use quorate_inspect::registry::npm::release;
use quorate_inspect::registry::{PackageRegistry as _, Registry as _};
use quorate_inspect::release::Release;
use quorate_inspect::release::unpublished::Unpublished;
use quorate_inspect::source::{Candidate, LaidOut, ResolveError, SourceTier};
use quorate_proto::result::{Assist, Phase};
use quorate_proto::{Digest, FileName, PackageType, Purl, Timestamp};
use quorate_registries::address::AddressError;
use quorate_registries::attestation::Attestation;
use quorate_registries::cache::digest_of;
use quorate_registries::{Download, RegistryError};
use release::{Archive, Facts, Published};
use serde_json::json;
use tokio::sync::OnceCell;
use url::Url;

use crate::build_dir::shelf::{Origin, Shelf};
use crate::build_dir::{BuildDir, BuildError, Failure, SOURCE};
use crate::ecosystem::PackageEcosystem;
use crate::ecosystem::{
    Context, Described, Ecosystem, Given, ListError, Listed, ToolchainUse, Tried, object, refuse_environment, tools_in_words,
};
use crate::ecosystems::cargo::WorkflowCargo;
use crate::ecosystems::go_programs::WorkflowGo;
use crate::fetch::{Inputs, check_out};
use crate::finding::Finding;
use crate::rebuild::Built;
use action::Located;
use plan::attempts::{self, Offers};
use plan::era::Zlib;
use plan::installer;
use plan::packer::{self, Packer};
use plan::recipe::Recipe;
use plan::{Attempt, InstalledBy, SourceFiles, View, Work};
use proxy::{Scope, TimeMachine, Withheld};
use rebuild::bench::{Bench, Equipment};
use rebuild::git_archive::GitArchive;
use shared::Installation;
use source::Project;
use source::lock::Pins;
pub use turn::Turn;

/// The npm ecosystem.
#[derive(Debug)]
pub struct Npm {
    context: Context,
    pub(crate) reader: NpmRegistry,
    /// The registry of node and the package managers. `None` stands for the one that this machine's npm uses.
    pub(crate) toolchain_registry: Option<String>,
    /// The same registry, once it has been looked up.
    toolchain_url: OnceCell<Url>,
    /// The zlib line of each artifact that was already tested, by the artifact's digest.
    replayed: Mutex<BTreeMap<Digest, Option<Zlib>>>,
    /// What packages of a workspace have left for the others.
    installations: Shelf<Installation>,
    /// The builds that actions of one commit share.
    bundles: bundle::SharedBundles,
}

/// One way to make the package, with all details.
#[derive(Clone, Debug)]
pub enum BuildPlan {
    /// A package manager builds and packs.
    Package(Box<PackagePlan>),
    /// `git archive` packs the commit.
    GitArchive(GitArchive),
}

/// Everything that a build with npm needs.
#[derive(Clone, Debug)]
pub struct PackagePlan {
    work: Work,
    bench: Bench,
    actions: Vec<Located>,
    zlib: Option<Zlib>,
    assists: Vec<Assist>,
    /// The commit of the source. Scripts may ask git about it and its files.
    head: Option<Head>,
    origin: Option<Origin>,
    go: Option<WorkflowGo>,
    cargo: Option<WorkflowCargo>,
    turn: Turn,
}

impl Npm {
    /// Creates the ecosystem. Asks the registry nothing yet.
    pub fn new(context: Context) -> Self {
        let reader = NpmRegistry::new(Arc::new(context.services()));
        let toolchain_registry = context.registries.get(PackageType::Npm.as_str()).cloned();
        Self {
            context,
            reader,
            toolchain_registry,
            toolchain_url: OnceCell::new(),
            replayed: Mutex::default(),
            installations: Shelf::default(),
            bundles: bundle::SharedBundles::default(),
        }
    }

    /// Treats these files as if this machine had run `npm publish` on them.
    pub(crate) async fn assume_published(&mut self, files: Vec<Unpublished>) {
        let machine = if files.is_empty() { None } else { environment::machine().await.ok() };
        self.reader.assume_published(files, machine.map(|machine| machine.tools).unwrap_or_default());
    }

    async fn machine(&self, release: &Release<Facts>, work: &Work) -> Result<TimeMachine, BuildError> {
        let lost = |error: AddressError| BuildError::Registry(error.to_string());
        let (pins, scope) = match &work.install {
            Some(install) if matches!(install.by, InstalledBy::ForeignLock(_)) => (install.pins.clone(), Scope::Pinned),
            Some(install) => (install.pins.clone(), Scope::All),
            None => (Pins::default(), Scope::All),
        };
        let withheld = Withheld {
            name: release.facts.name.clone(),
            version: release.facts.version.clone(),
            digest: release.digest,
            others: release.way.without.clone(),
        };
        let registry = self.reader.client_for(&release.package).await.map_err(lost)?;
        let choices = work.install.as_ref().map(|install| install.choices.clone()).unwrap_or_default();
        Ok(TimeMachine { registry, cutoff: work.cutoff, pins, choices, scope, withheld, cache: self.context.cache.clone() })
    }
}

/// The variables that the steps of a release workflow get.
fn variables_of_runner(recipe: &Recipe, candidate: &Candidate) -> BTreeMap<String, String> {
    recipe.variables.clone().into_iter().chain(variables_of_commit(candidate)).collect()
}

/// The variables that steps of a workflow expect. What they write for later steps is dropped.
fn variables_of_commit(candidate: &Candidate) -> BTreeMap<String, String> {
    let (commit, reference) = (candidate.source.commit.as_deref(), candidate.source.reference.as_deref());
    let dropped = ["GITHUB_ENV", "GITHUB_OUTPUT", "GITHUB_PATH", "GITHUB_STEP_SUMMARY"].map(|name| (name, Some("/dev/null")));
    let known = [
        ("CI", Some("true")),
        ("GIT_ALLOW_PROTOCOL", Some("file")),
        ("GITHUB_WORKSPACE", Some(SOURCE)),
        ("GITHUB_SHA", commit),
        ("GITHUB_REF", reference),
        ("GITHUB_REF_NAME", reference.map(|reference| reference.trim_start_matches("refs/tags/"))),
        ("RUNNER_TEMP", Some("/tmp")),
        // Otherwise node-gyp downloads the headers of node for other packages of the workspace.
        ("npm_config_nodedir", Some("/usr")),
    ];
    known.into_iter().chain(dropped).filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned()))).collect()
}

/// Finds the files of a published package in the source, and which of them have the same content.
fn source_files(tree: &Path, folder: &Path, archive: &Archive) -> SourceFiles {
    let mut source_files = SourceFiles::default();
    for (path, member) in &archive.members {
        let Ok(Some(file)) = tree::open(tree, &folder.join(path)) else { continue };
        source_files.all.insert(path.clone());
        let Ok(meta) = file.metadata() else { continue };
        source_files.has_executables |= meta.permissions().mode() & 0o111 != 0;
        // Compare sizes first: most changed files differ in size, and then need no hashing.
        let is_as_long = meta.len() == member.size_bytes;
        if is_as_long && digest_of(file).is_ok_and(|(digest, _)| digest == member.digest) {
            source_files.same.insert(path.clone());
        }
    }
    source_files
}

impl PackageEcosystem for Npm {
    type Reader = NpmRegistry;

    fn has_dated_inputs(built: &Finding) -> bool {
        let parameters = built.provenance.as_ref().map(|provenance| &provenance.predicate.build_definition.internal_parameters);
        parameters.and_then(|all| all.get("installedBy")).is_some_and(|by| *by == plan::InstalledBy::Time.to_string())
    }

    fn reader(&self) -> &NpmRegistry {
        &self.reader
    }
}

impl Ecosystem for Npm {
    type Listing = Published;
    type Facts = Facts;
    type Manifest = (Project, SourceFiles);
    type Attempt = Turn;
    type Plan = BuildPlan;

    const BUILD_TYPE: &'static str = "urn:quorate:build/npm/v1";
    const FALLBACK_ORDER: &'static [SourceTier] = &[SourceTier::Git, SourceTier::Debian];
    const GIVEN: Given = Given::Fetched;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Published>, ListError> {
        self.reader.list(package, wanted).await
    }

    async fn download(&self, listed: &Listed<Published>, limit: u64) -> Result<Download, RegistryError> {
        self.reader.download(listed, limit).await
    }

    async fn facts(&self, listed: Listed<Published>, download: &Download) -> Facts {
        self.reader.facts(listed, download).await
    }

    async fn candidates(&self, tier: SourceTier, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        let Context { http, cache, debian, .. } = &self.context;
        match (tier, debian) {
            (SourceTier::Git, _) => self.reader.commits(release).await,
            (SourceTier::Debian, Some(debian)) => resolve::archived(debian, release, http, cache).await,
            (SourceTier::Debian, None) => Err(ResolveError::None("Debian source archives are turned off".to_owned())),
            (SourceTier::Index, _) => Err(ResolveError::None("npm registries have no source archives".to_owned())),
        }
    }

    fn attestation<'a>(&self, facts: &'a Facts) -> Option<&'a Attestation> {
        facts.attestation.as_ref()
    }

    fn find(&self, release: &Release<Facts>, candidate: &Candidate, tree: &Path) -> Result<(PathBuf, Self::Manifest), ResolveError> {
        let Facts { name, version, directory, archive, .. } = &release.facts;
        let (folder, project) = match candidate.directory.as_deref().and_then(Path::to_str) {
            Some(folder) => source::chosen(tree, name, version, folder)?,
            None => source::find(tree, name, version, directory.as_deref())?,
        };
        let source_files = source_files(tree, &folder, archive);
        Ok((folder, (project, source_files)))
    }

    fn next_attempt(&self, tried: &[Tried<Turn>], release: &Release<Facts>, candidate: &Candidate) -> Option<Turn> {
        Turn::after(tried, |tried, offers| {
            if release.way.newest_tools {
                return tried.is_empty().then_some(Attempt::Package(attempts::ORDERED));
            }
            let usual = || attempts::next_attempt(tried, &release.facts, &candidate.material, self.context.toolchains);
            attempts::offered(tried, offers).or_else(|| usual().filter(|_| !attempts::is_settled(tried, offers)))
        })
    }

    fn left_open(&self, tried: &[Tried<Turn>]) -> Option<Assist> {
        turn::unfinished_scripts(tried)
    }

    async fn plan(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        laid_out: &LaidOut<Self::Manifest>,
        turn: &Turn,
    ) -> Result<BuildPlan, BuildError> {
        refuse_environment(&release.settings, "an npm build")?;
        let attempt = turn.attempt;
        let Some(setup) = attempt.setup() else {
            let plan = GitArchive::of(&release.facts.archive, candidate).map(BuildPlan::GitArchive);
            return plan.ok_or_else(|| Failure::found(Phase::Plan, "`git archive` needs a commit").into());
        };
        let published_at = release.registry.published_at;
        // Use the earliest date. A source is never newer than its artifact, but a mirror may report a later publication date.
        let date = candidate.time.or(laid_out.time).into_iter().chain(published_at.map(Timestamp::unix_seconds)).min();
        // Without a date, the newest tools are used.
        let date = date.filter(|_| !release.way.newest_tools);
        let (project, source_files) = &laid_out.manifest;
        match (setup.view, &project.lock) {
            (View::TodayLowest, Some(_)) => return Err(Failure::found(Phase::Plan, "the lock file already fixes all versions").into()),
            (View::Unlocked, None) => return Err(Failure::found(Phase::Plan, "the source has no lock file").into()),
            _ => {}
        }
        let (packer, manager) = match (self.context.toolchains, packer::packer(&release.facts.archive, project, date)) {
            (ToolchainUse::Exact, packer) if attempt.is_own() => (packer, installer::own(project, date)),
            // yarn packs only what it has installed.
            (ToolchainUse::Machine, _) | (ToolchainUse::Exact, Packer::Yarn(_)) => (Packer::Npm, None),
            (ToolchainUse::Exact, packer) => (packer, None),
        };
        let recipe = project.publication.as_ref().and_then(|publication| Recipe::of(publication, &laid_out.folder));
        let has_recipe = recipe.is_some();
        let is_workflow = matches!(attempt, Attempt::Workflow(_));
        let left_out = action::left_out(recipe.as_ref().filter(|_| !is_workflow), &self.context).await?;
        let recipe = recipe.filter(|_| is_workflow);
        let commit = candidate.source.commit.clone();
        let effort = turn.effort;
        let context = plan::Context { source_files, commit: commit.as_deref(), packer, published_at, setup, manager, recipe, effort };
        let work = plan::work(&release.facts, project, &laid_out.folder, context);
        turn.offers.get_or_init(|| Offers::of(&work, has_recipe));
        turn.skipped_scripts.raise_if(work.has_skipped_scripts);
        if let Some(program) = plan::online_program(project, &work.steps) {
            let summary = format!("the build runs `{program}`, which downloads its tools, and builds have no network");
            return Err(Failure::found(Phase::Plan, summary).into());
        }
        let mut actions = Vec::new();
        for action in work.recipe.iter().flat_map(Recipe::actions) {
            actions.push(Located::find(action, &self.context).await?);
        }
        let (mut bench, zlib, mut assists) = self.bench(release, equip::Choice::of(project, date, setup.rank), &work).await?;
        turn.search.refuse_repetition(&work, &bench)?;
        let go = self.go(project, &work, &mut bench, &mut assists).await?;
        let cargo = equip::cargo(project, &work, &mut bench, &mut assists).await;
        bench.variables.extend(work.recipe.iter().flat_map(|recipe| variables_of_runner(recipe, candidate)));
        bench.variables.extend(fetch::shell_variables(&work.checkers));
        let assists = [assists, work.assists.clone(), left_out.into_iter().collect()].concat();
        let (origin, turn) = (Origin::of(&candidate.source), turn.clone());
        Ok(BuildPlan::Package(Box::new(PackagePlan {
            work,
            bench,
            actions,
            zlib,
            assists,
            head: candidate.head(),
            origin,
            go,
            cargo,
            turn,
        })))
    }

    fn describe(&self, plan: &BuildPlan) -> Described {
        let PackagePlan { work, bench, actions, zlib, assists, go, cargo, .. } = match plan {
            BuildPlan::Package(plan) => &**plan,
            BuildPlan::GitArchive(plan) => return plan.describe(),
        };
        // pnpm and yarn take the place of npm.
        let tools_of = |equipment: &Equipment, is_other: bool| match bench.other.as_ref().filter(|_| is_other) {
            Some(other) => equipment.tools.iter().take(1).chain([&other.tool]).cloned().collect(),
            None => equipment.tools.clone(),
        };
        let packing = tools_of(&bench.pack, work.packer != Packer::Npm);
        let building = tools_of(&bench.build, work.install.as_ref().is_some_and(|install| install.manager.is_some()));
        let [packed_with, built_with] = [&packing, &building].map(|tools| tools_in_words(tools));
        let workflow = work.recipe.iter().map(|recipe| recipe.file.display().to_string());
        let steps: Vec<_> = workflow.chain(work.steps.iter().map(ToString::to_string)).collect();
        let parameters = object(json!({
            "packedWith": packed_with,
            "builtWith": built_with,
            "scripts": steps,
            "keptFiles": work.kept.len(),
            "installedBy": work.install.as_ref().map(|install| install.by.to_string()),
            "registryCutoff": work.cutoff,
            "version": work.version,
            "zlib": zlib.map(Zlib::name),
        }));
        let mut tools = packing.clone();
        tools.extend(bench.build.tools.iter().chain(&building).filter(|_| work.is_built()).cloned());
        tools.extend(actions.iter().map(Located::tool).chain(go.iter().map(|go| go.tool().clone())));
        tools.extend(cargo.iter().flat_map(WorkflowCargo::tools).cloned());
        tools.sort();
        tools.dedup();
        Described {
            words: if steps.is_empty() { format!("{packed_with}; packing only") } else { format!("{built_with}; {}", steps.join(", ")) },
            parameters,
            assists: assists.clone(),
            settings: packing.iter().map(|tool| (Field::Tool(tool.name.clone()), tool.version.clone())).collect(),
            tools,
        }
    }

    async fn fetch(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Inputs, BuildError> {
        let plan = match plan {
            BuildPlan::Package(plan) => plan,
            BuildPlan::GitArchive(plan) => return plan.fetch(build_dir).await,
        };
        if let Some(head) = plan.head.as_ref().filter(|_| plan.work.is_built()) {
            check_out(build_dir, head).await?;
        }
        for action in &plan.actions {
            action.lay_out(build_dir).await?;
        }
        fetch::lay_out(build_dir, &plan.bench.build, &plan.work)?;
        let mut of_compilers = Vec::new();
        if let Some(go) = &plan.go {
            of_compilers.push(go.fetch(&self.context, build_dir).await?);
        }
        if let Some(cargo) = &plan.cargo {
            of_compilers.push(cargo.fetch(&self.context, build_dir, &plan.work.folder, release.registry.published_at).await?);
        }
        let mut inputs = match &plan.work.install {
            Some(install) => Box::pin(self.install(release, build_dir, plan, install)).await?,
            None => Inputs::default(),
        };
        for more in of_compilers {
            inputs.files.extend(more.files);
            inputs.violations.extend(more.violations);
        }
        Ok(inputs)
    }

    async fn rebuild(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Built, BuildError> {
        match plan {
            BuildPlan::Package(plan) => self.build(release, build_dir, plan).await,
            BuildPlan::GitArchive(plan) => plan.rebuild(build_dir, &release.file, &self.context.cache).await,
        }
    }
}

/// The packaging rules, under the path that callers already use.
pub mod account {
    pub use quorate_rules::packaging::npm::NpmPackaging as NpmPacker;
}
