//! Rebuilds npm packages: chooses node and npm, installs requirements, runs scripts and packs.

pub mod account;
pub mod environment;
pub mod fetch;
mod history;
pub mod plan;
pub mod proxy;
pub mod rebuild;
pub mod release;
pub mod resolve;
pub mod source;
pub mod toolchain;
pub mod watch;

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use quorate_proto::result::{Assist, NotAttemptedReason, Phase};
use quorate_proto::{Digest, FileName, PackageType, Purl, Timestamp};
use quorate_registries::address::{self, AddressError};
use quorate_registries::attestation::Attestation;
use quorate_registries::cache::{Currency, digest_of};
use quorate_registries::npm::default_registry;
use quorate_registries::npm::registry::Registry;
use quorate_registries::{Download, RegistryError};
use semver::Version;
use serde_json::{Value, json};
use tokio::sync::OnceCell;
use url::Url;

use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::definition::Field;
use crate::ecosystem::{
    Context, Described, Ecosystem, Given, ListError, Listed, NEAREST_TOOLCHAIN, ToolchainUse, Tried, assist, refuse_environment,
};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use crate::release::Release;
use crate::resolve::{Candidate, LaidOut, ResolveError, SourceTier};
use crate::source::tree;
use crate::toolchain::{Kind, Toolchain};
use environment::machine;
use plan::era::{self, Basis, Pair, Zlib};
use plan::packer::{self, Packer};
use plan::{Attempt, InstalledBy, SourceFiles, View, Work};
use proxy::{Scope, TimeMachine, Withheld};
use rebuild::bench::{Bench, Equipment};
use rebuild::git_archive::GitArchive;
use rebuild::replay;
use release::{Archive, Facts, Published};
use source::Project;
use source::lock::Pins;
use toolchain::{Source, ToolchainError, entry_point, tool};

/// The npm ecosystem.
#[derive(Debug)]
pub struct Npm {
    context: Context,
    registry: OnceCell<Url>,
    /// The zlib line of each artifact that was already tested, by the artifact's digest.
    replayed: Mutex<BTreeMap<Digest, Option<Zlib>>>,
}

/// One way to make the package, with all details.
#[derive(Clone, Debug)]
pub enum BuildPlan {
    /// npm or pnpm builds and packs.
    Package(Box<PackagePlan>),
    /// `git archive` packs the commit.
    GitArchive(GitArchive),
}

/// Everything that a build with npm needs.
#[derive(Clone, Debug)]
pub struct PackagePlan {
    work: Work,
    bench: Bench,
    zlib: Option<Zlib>,
    assists: Vec<Assist>,
    /// The commit of the source. Scripts may ask git for it.
    commit: Option<String>,
}

impl Npm {
    /// Creates the ecosystem. Asks the registry nothing yet.
    pub fn new(context: Context) -> Self {
        Self { context, registry: OnceCell::new(), replayed: Mutex::default() }
    }

    /// The registry that the package URL names, else the default one.
    async fn registry(&self, package: &Purl) -> Result<Registry, AddressError> {
        let http = self.context.http.clone();
        match address::named_by(package) {
            Some(named) => Ok(Registry::new(http, named?).with_scope(&package.namespace())),
            None => Ok(Registry::new(http, self.default_registry().await?)),
        }
    }

    async fn default_registry(&self) -> Result<Url, AddressError> {
        let configured = self.context.registries.get(PackageType::Npm.as_str()).map(String::as_str);
        Ok(self.registry.get_or_try_init(|| default_registry(configured)).await?.clone())
    }

    /// Finds the zlib line that compressed the published file: compresses its content again with each line.
    async fn zlib(&self, release: &Release<Facts>, basis: &Basis, source: &Source) -> Result<Option<Zlib>, BuildError> {
        let known = || self.replayed.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(zlib) = known().get(&release.digest).copied() {
            return Ok(zlib);
        }
        let mut found = None;
        // A file that was not packed on Linux may come from another zlib, which cannot be tested here.
        if !basis.gzip.is_foreign() && release.registry.size_bytes <= replay::REPLAYED_BYTES_MAX {
            let published = tokio::fs::read(&release.path).await?;
            for version in era::representatives(basis) {
                let node = classify(source.get(Kind::Node, &version).await)?;
                let build_dir = self.context.build_dir(self.context.limits.clone())?;
                if replay::fits(&build_dir, &equipment(&node, &node)?, &published, basis.gzip).await? {
                    found = Some(Zlib::of(&version));
                    break;
                }
            }
        }
        known().insert(release.digest, found);
        Ok(found)
    }

    /// Gets the tools for one attempt, and the assists that describe them.
    async fn bench(
        &self,
        release: &Release<Facts>,
        date: Option<i64>,
        rank: usize,
        work: &Work,
    ) -> Result<(Bench, Option<Zlib>, Vec<Assist>), BuildError> {
        let facts = &release.facts;
        let set = |name: &str| release.settings.get(&Field::Tool(name.to_owned())).and_then(|text| text.parse().ok());
        let (npm, node) = (set("npm").or(facts.npm_version.clone()), set("node").or(facts.node_version.clone()));
        let gzip = packer::gzip_of_npm(&facts.archive, &work.packer);
        let basis = Basis { npm, node, zlib: None, gzip, majors: Some(work.majors.clone()), date };
        if self.context.toolchains == ToolchainUse::Machine {
            let own = machine().await?;
            let words = own.tools.iter().map(|tool| format!("{} {}", tool.name, tool.version)).collect::<Vec<_>>().join(", ");
            let machine_only = assist(NEAREST_TOOLCHAIN, &words, "only the node and npm of this machine are allowed");
            return Ok((Bench { build: own.clone(), pack: own }, None, vec![machine_only]));
        }
        let base = self.default_registry().await.map_err(|error| BuildError::Registry(error.to_string()))?;
        let source = Source { registry: Registry::new(self.context.http.clone(), base), cache: self.context.cache.clone() };
        let (pairs, zlib) = if release.way.newest_tools {
            (vec![era::of_day(date)], None)
        } else {
            let zlib = self.zlib(release, &basis, &source).await?;
            (era::pairs(&Basis { zlib, ..basis }), zlib)
        };
        let pack = pairs.get(rank).ok_or_else(|| Failure::found(Phase::Plan, "no other version of node and npm is left to try"))?;
        let build = era::builder(pack, date, work.is_linked);
        let mut assists = Vec::new();
        let mut packing = pair(&source, pack, &mut assists).await?;
        let building = if build == *pack { packing.clone() } else { pair(&source, &build, &mut assists).await? };
        if let Packer::Pnpm(wanted) = &work.packer {
            packing = with_pnpm(&source, &building, wanted, &mut assists).await?;
        }
        Ok((Bench { build: building, pack: packing }, zlib, assists))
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
        let registry = self.registry(&release.package).await.map_err(lost)?;
        let choices = work.install.as_ref().map(|install| install.choices.clone()).unwrap_or_default();
        Ok(TimeMachine { registry, cutoff: work.cutoff, pins, choices, scope, withheld, cache: self.context.cache.clone() })
    }
}

async fn pair(source: &Source, wanted: &Pair, assists: &mut Vec<Assist>) -> Result<Equipment, BuildError> {
    let node = classify(source.get(Kind::Node, &wanted.node).await)?;
    let npm = classify(source.get(Kind::Npm, &wanted.npm).await)?;
    for (got, wanted) in [(&node, &wanted.node), (&npm, &wanted.npm)] {
        if got.version != wanted.to_string() {
            let reason = format!("the registry has no {} {wanted}", got.kind);
            assists.push(assist(NEAREST_TOOLCHAIN, &format!("{} {}", got.kind, got.version), &reason));
        }
    }
    equipment(&node, &npm).map_err(BuildError::Disk)
}

/// Combines pnpm with the node that was usual at that time.
async fn with_pnpm(source: &Source, of_day: &Equipment, wanted: &Version, assists: &mut Vec<Assist>) -> Result<Equipment, BuildError> {
    let pnpm = classify(source.get(Kind::Pnpm, wanted).await)?;
    let script = std::path::absolute(entry_point(&pnpm)).map_err(BuildError::Disk)?;
    let folder = std::path::absolute(&pnpm.folder).map_err(BuildError::Disk)?;
    assists.push(assist("packer", &format!("pnpm {}", pnpm.version), "the published manifest has the form that pnpm writes"));
    let node = of_day.tools.iter().filter(|tool| tool.name == Kind::Node.name()).cloned();
    let tools = node.chain([tool(&pnpm)]).collect();
    let folders = of_day.folders.iter().cloned().chain([folder]).collect();
    Ok(Equipment { node: of_day.node.clone(), npm: script, folders, tools })
}

fn equipment(node: &Toolchain, npm: &Toolchain) -> io::Result<Equipment> {
    let folders = [node, npm].map(|toolchain| std::path::absolute(&toolchain.folder));
    let [node_program, npm_script] = [entry_point(node), entry_point(npm)].map(std::path::absolute);
    let mut folders = folders.into_iter().collect::<io::Result<Vec<_>>>()?;
    folders.dedup();
    Ok(Equipment { node: node_program?, npm: npm_script?, folders, tools: vec![tool(node), tool(npm)] })
}

fn classify(got: Result<Toolchain, ToolchainError>) -> Result<Toolchain, BuildError> {
    got.map_err(|error| match error {
        ToolchainError::Registry(error) if error.is_temporary() => BuildError::Registry(crate::proxy::describe(&error)),
        ToolchainError::NotOffered(_) => BuildError::Registry(error.to_string()),
        ToolchainError::Disk(error) => BuildError::Disk(error),
        error => Failure::found(Phase::Plan, crate::proxy::describe(&error)).into(),
    })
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

impl Ecosystem for Npm {
    type Listing = Published;
    type Facts = Facts;
    type Manifest = (Project, SourceFiles);
    type Attempt = Attempt;
    type Plan = BuildPlan;

    const BUILD_TYPE: &'static str = "urn:quorate:build/npm/v1";
    const FALLBACK_ORDER: &'static [SourceTier] = &[SourceTier::Git, SourceTier::Debian];
    const GIVEN: Given = Given::Fetched;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Published>, ListError> {
        let registry = self.registry(package).await?;
        let observed_at = Timestamp::from(SystemTime::now());
        let packument = registry.packument(&release::name_of(package)?, Currency::Now).await?;
        let published = release::choose(&packument, wanted, package, registry.base().as_str())?;
        let view = release::registry_view(&published, observed_at);
        let refusal = published.entry.integrity().is_empty().then_some(NotAttemptedReason::UnsupportedKind);
        Ok(Listed { file: published.file.clone(), view, refusal, listing: published })
    }

    async fn download(&self, listed: &Listed<Published>, limit: u64) -> Result<Download, RegistryError> {
        let published = &listed.listing;
        let registry = Registry::new(self.context.http.clone(), published.tarball.clone());
        registry.download(&published.tarball, &published.entry.integrity(), limit, &self.context.cache).await
    }

    async fn facts(&self, listed: Listed<Published>, download: &Download) -> Facts {
        let path = download.path.clone();
        let archive = tokio::task::spawn_blocking(move || release::read_archive(&path)).await;
        let archive = archive.ok().and_then(Result::ok).unwrap_or_default();
        let name = listed.listing.name.clone();
        release::facts(name, &listed.listing, archive)
    }

    async fn candidates(&self, tier: SourceTier, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        let Context { http, cache, debian, .. } = &self.context;
        match (tier, debian) {
            (SourceTier::Git, _) => {
                let later = std::future::ready(release.facts.later_repository.iter().cloned().collect());
                self.context.in_git(resolve::wanted(release).await, self.attestation(&release.facts), later).await
            }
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

    fn next_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, candidate: &Candidate) -> Option<Attempt> {
        if release.way.newest_tools {
            return tried.is_empty().then_some(Attempt::Package(plan::attempts::ORDERED));
        }
        plan::attempts::next_attempt(tried, &release.facts, &candidate.material, self.context.toolchains)
    }

    async fn plan(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        laid_out: &LaidOut<Self::Manifest>,
        attempt: &Attempt,
    ) -> Result<BuildPlan, BuildError> {
        refuse_environment(&release.settings, "an npm build")?;
        let setup = match attempt {
            Attempt::Package(setup) => setup,
            Attempt::GitArchive => {
                let plan = GitArchive::of(&release.facts.archive, candidate).map(BuildPlan::GitArchive);
                return plan.ok_or_else(|| Failure::found(Phase::Plan, "`git archive` needs a commit").into());
            }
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
        let packer = match self.context.toolchains {
            ToolchainUse::Machine => Packer::Npm,
            ToolchainUse::Exact => packer::packer(&release.facts.archive, project, date),
        };
        let context = plan::Context { source_files, commit: candidate.source.commit.as_deref(), packer, published_at, setup: *setup };
        let work = plan::work(&release.facts, project, &laid_out.folder, context);
        if let Some(program) = plan::online_program(project, &work.steps) {
            let summary = format!("the build runs `{program}`, which downloads its tools, and builds have no network");
            return Err(Failure::found(Phase::Plan, summary).into());
        }
        let (bench, zlib, assists) = self.bench(release, date, setup.rank, &work).await?;
        let assists = [assists, work.assists.clone()].concat();
        Ok(BuildPlan::Package(Box::new(PackagePlan { assists, work, bench, zlib, commit: candidate.source.commit.clone() })))
    }

    fn describe(&self, plan: &BuildPlan) -> Described {
        let PackagePlan { work, bench, zlib, assists, .. } = match plan {
            BuildPlan::Package(plan) => &**plan,
            BuildPlan::GitArchive(plan) => return plan.describe(),
        };
        let names = |equipment: &Equipment| {
            equipment.tools.iter().map(|tool| format!("{} {}", tool.name, tool.version)).collect::<Vec<_>>().join(", ")
        };
        let steps: Vec<_> = work.steps.iter().map(ToString::to_string).collect();
        let parameters = json!({
            "packedWith": names(&bench.pack),
            "builtWith": names(&bench.build),
            "scripts": steps,
            "keptFiles": work.kept.len(),
            "installedBy": work.install.as_ref().map(|install| install.by.to_string()),
            "registryCutoff": work.cutoff,
            "version": work.version,
            "zlib": zlib.map(Zlib::name),
        });
        let Value::Object(parameters) = parameters else { unreachable!("an object literal") };
        let mut tools = bench.pack.tools.clone();
        tools.extend(bench.build.tools.iter().filter(|_| !work.steps.is_empty()).cloned());
        tools.sort();
        tools.dedup();
        Described {
            words: format!("{}; {}", names(&bench.pack), if steps.is_empty() { "packing only".to_owned() } else { steps.join(", ") }),
            parameters,
            assists: assists.clone(),
            settings: bench.pack.tools.iter().map(|tool| (Field::Tool(tool.name.clone()), tool.version.clone())).collect(),
            tools,
        }
    }

    async fn fetch(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Inputs, BuildError> {
        let plan = match plan {
            BuildPlan::Package(plan) => plan,
            BuildPlan::GitArchive(plan) => return plan.fetch(build_dir).await,
        };
        let commit = plan.commit.as_deref().filter(|_| !plan.work.steps.is_empty());
        fetch::lay_out(build_dir, &plan.bench.build, &plan.work, commit)?;
        match &plan.work.install {
            Some(install) => fetch::install(build_dir, &plan.bench, install, self.machine(release, &plan.work).await?).await,
            None => Ok(Inputs::default()),
        }
    }

    async fn rebuild(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Built, BuildError> {
        let cache = &self.context.cache;
        match plan {
            BuildPlan::Package(plan) => rebuild::rebuild(build_dir, &plan.bench, &plan.work, cache).await,
            BuildPlan::GitArchive(plan) => plan.rebuild(build_dir, &release.file, cache).await,
        }
    }
}
