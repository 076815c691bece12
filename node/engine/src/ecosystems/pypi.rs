//! Rebuilds Python packages: wheels for every platform, source distributions, and compiled wheels in their build images.

pub mod account;
mod attempts;
mod compressed;
pub mod fetch;
pub mod hints;
mod history;
mod image;
mod interpreter;
pub mod plan;
pub mod proxy;
pub mod rebuild;
pub mod registry;
pub mod release;
pub mod resolve;
mod unpublished;
pub mod watch;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use pep440_rs::Version;
use quorate_proto::result::{NotAttemptedReason, Phase, SourceKind};
use quorate_proto::{Digest, FileName, PackageType, Purl, Timestamp};
use quorate_registries::address;
use quorate_registries::attestation::Attestation;
use quorate_registries::cache::Currency;
use quorate_registries::pypi::file_name::Distribution;
use quorate_registries::pypi::simple::PublishedFile;
use quorate_registries::pypi::{Indexes, default_index};
use quorate_registries::{Download, RegistryError};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, Tried, assist, tool};
use crate::environment::{EnvironmentError, ImageRepository, Python};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use crate::release::unpublished::Unpublished;
use crate::release::{ARTIFACT_BYTES_MAX, Release, without};
use crate::resolve::{Candidate, LaidOut, ResolveError, SourceTier};
use crate::source::git::remote::Depth;
use crate::source::manifest::{self, Manifest};
use crate::workflow;
use hints::Hints;
use interpreter::{Interpreter, Needs};
use plan::{Attempt, Basis, BuildPlan, Generator, Toolchain};
use proxy::{TimeMachine, Withheld};
use registry::Registry;
use release::{Facts, Metadata, Target};

/// The `PyPI` ecosystem.
#[derive(Debug)]
pub struct Pypi {
    context: Context,
    python: OnceCell<Python>,
    indexes: OnceCell<Indexes>,
    images: image::Images,
    /// The repositories from which build images may be pulled.
    pub(crate) image_repositories: Vec<ImageRepository>,
    /// Files that count as uploaded.
    pub(crate) unpublished: Vec<Unpublished>,
}

/// Files of one release from a project's index page.
#[derive(Clone, Debug)]
pub struct Listing {
    file: PublishedFile,
    version: Version,
    source_distribution: Option<PublishedFile>,
    wheel: Option<PublishedFile>,
    newest: Option<PublishedFile>,
}

/// What a source tree says about the build of one published file.
#[derive(Clone, Debug)]
pub struct Source {
    manifest: Manifest,
    hints: Hints,
    /// Data files of the tree that were published compressed.
    compressed: Vec<PathBuf>,
}

/// Largest file to download only to find the source of another one.
const ASIDE_BYTES_MAX: u64 = 16 << 20;

impl Pypi {
    /// Creates the ecosystem. Asks the registry and Python nothing yet.
    pub fn new(context: Context) -> Self {
        Self {
            context,
            python: OnceCell::new(),
            indexes: OnceCell::new(),
            images: image::Images::default(),
            image_repositories: Vec::new(),
            unpublished: Vec::new(),
        }
    }

    async fn python(&self) -> Result<&Python, EnvironmentError> {
        self.python.get_or_try_init(|| Python::detect(&self.context.python)).await
    }

    /// The registry that the package URL names, else the default one.
    async fn registry(&self, package: &Purl) -> Result<Registry, address::AddressError> {
        let indexes = match address::named_by(package) {
            Some(named) => named?.into(),
            None => self.default_index().await?,
        };
        Ok(Registry::of(self.context.http.clone(), indexes))
    }

    async fn default_index(&self) -> Result<Indexes, address::AddressError> {
        let configured = self.context.registries.get(PackageType::Pypi.as_str()).map(String::as_str);
        let found = self.indexes.get_or_try_init(|| default_index(configured, &self.context.python)).await;
        Ok(found?.clone())
    }

    /// The registries of build requirements: the artifact's own first, then the default one.
    pub(crate) async fn registries(&self, package: &Purl) -> Result<Vec<Registry>, address::AddressError> {
        let mut all = vec![self.registry(package).await?];
        if let Ok(indexes) = self.default_index().await {
            let usual = Registry::of(self.context.http.clone(), indexes);
            if all.iter().all(|own| own.index() != usual.index()) {
                all.push(usual);
            }
        }
        Ok(all)
    }

    /// The files of a release whose digests the index names.
    pub async fn files(&self, package: &Purl) -> Result<Vec<(FileName, Digest)>, ListError> {
        let project = self.registry(package).await?.project(&release::project_of(package)?, Currency::Now).await?;
        Ok(release::files_of(&project, package)?.into_iter().filter_map(|file| Some((file.name.clone(), file.sha256?))).collect())
    }

    /// The files of a release with these digests, see [`release::rebuildable`].
    pub async fn pinned(&self, package: &Purl, digests: &BTreeSet<Digest>) -> Result<Vec<FileName>, ListError> {
        let project = self.registry(package).await?.project(&release::project_of(package)?, Currency::Now).await?;
        let files = release::files_of(&project, package)?;
        Ok(release::rebuildable(files.into_iter().filter(|file| file.sha256.is_some_and(|digest| digests.contains(&digest)))))
    }

    /// The moment just after the release of the tool that wrote the published file. `None` if the registry fails: that only
    /// costs one attempt.
    async fn generator_until(&self, release: &Release<Facts>) -> Option<Timestamp> {
        let generator = Generator::parse(release.facts.metadata.generator.as_deref()?)?;
        let registries = self.registries(&release.package).await.ok()?;
        // The tool is older than the file that it wrote, so a cached page from that time is enough.
        let before = Currency::before(release.registry.published_at);
        let project = registries.last()?.project(&generator.project.parse().ok()?, before).await.ok()?;
        let is_it = |file: &&PublishedFile| Distribution::parse(&file.name).is_some_and(|d| d.version == generator.version);
        let last = project.files.iter().filter(is_it).filter_map(|file| file.uploaded_at).max()?;
        // Files from the moment itself are hidden, so it must be later than the last file.
        Some(last.plus(Duration::from_secs(1)))
    }

    /// The generator of the wheel that was published with a source distribution, which does not name one itself. `None` if
    /// the registry fails.
    async fn generator_beside(&self, wheel: Option<&PublishedFile>) -> Option<String> {
        let download = self.get(wheel?, ARTIFACT_BYTES_MAX).await.ok()?;
        metadata(download.path, Target::Wheel).await.generator
    }

    /// Repository addresses in the newest release. Empty if the registry fails.
    async fn later_repositories(&self, release: &Release<Facts>) -> Vec<String> {
        let Some(file) = &release.facts.newest else { return Vec::new() };
        let Ok(target) = release::target_of(&file.name) else { return Vec::new() };
        match self.get(file, ASIDE_BYTES_MAX).await {
            Ok(download) => metadata(download.path, target).await.repositories,
            Err(_) => Vec::new(),
        }
    }

    /// The files of the release that tell its commit: the published one, and the source distribution beside it.
    async fn telling(&self, release: &Release<Facts>) -> Result<Vec<(PathBuf, FileName)>, RegistryError> {
        let mut files = vec![(release.path.clone(), release.file.clone())];
        if let Some(file) = &release.facts.source_distribution {
            match self.get(file, ASIDE_BYTES_MAX).await {
                Ok(download) => files.push((download.path, file.name.clone())),
                // Without this file, the search could prefer another commit.
                Err(error) if error.is_temporary() => return Err(error),
                Err(_) => {}
            }
        }
        Ok(files)
    }

    async fn interpreter(&self, release: &Release<Facts>, hints: &Hints, toolchain: Toolchain) -> Result<Interpreter, BuildError> {
        let machine = self.python().await.map_err(|error| BuildError::Disk(std::io::Error::other(error)))?;
        let needs =
            Needs { requires: release.facts.metadata.requires_python.as_deref(), file: release.file.as_str(), hinted: hints.python };
        let is_hinted = toolchain == Toolchain::OfWorkflowWithPython;
        let minor = if is_hinted { hints.python } else { needs.instead_of(&machine.version) };
        let mut chosen = Interpreter::get(&self.context, machine, minor).await?;
        if chosen.digest.is_some() && minor == hints.python {
            chosen.assist =
                Some(assist("workflow-python", &chosen.python.version, "the release workflow of the commit sets up this Python"));
        }
        Ok(chosen)
    }

    async fn machine(&self, release: &Release<Facts>, cutoff: Option<Timestamp>) -> Result<TimeMachine, BuildError> {
        let lost = |error: &dyn std::fmt::Display| BuildError::Registry(error.to_string());
        let withheld = Withheld {
            project: release::project_of(&release.package).map_err(|error| lost(&error))?,
            version: release.facts.version.clone(),
            digest: release.digest,
            uploaded_at: release.registry.published_at,
            others: release.way.without.clone(),
        };
        let registries = self.registries(&release.package).await.map_err(|error| lost(&error))?;
        Ok(TimeMachine { registries, cutoff, withheld, http: self.context.http.clone(), cache: self.context.cache.clone() })
    }
}

impl Ecosystem for Pypi {
    type Listing = Listing;
    type Facts = Facts;
    type Manifest = Source;
    type Attempt = Attempt;
    type Plan = BuildPlan;

    const BUILD_TYPE: &'static str = "urn:quorate:build/pypi/v1";
    const FALLBACK_ORDER: &'static [SourceTier] = &[SourceTier::Git, SourceTier::Debian, SourceTier::Index];
    const GIVEN: Given = Given::LaidOut;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Listing>, ListError> {
        let registry = self.registry(package).await?;
        let observed_at = Timestamp::from(SystemTime::now());
        let project = self.project(package, Currency::Now).await?;
        let files = release::files_of(&project, package)?;
        let file = release::choose(&files, wanted, package, registry.index().as_str())?;
        let is_large = file.size_bytes.is_some_and(|size| size > ARTIFACT_BYTES_MAX);
        // The plan reports an image that is broken.
        let has_image = !matches!(self.images.builder(&file.name, &self.context).await, Ok(None));
        let refusal = release::target_of(&file.name).err().filter(|_| !has_image).or(is_large.then_some(NotAttemptedReason::TooLarge));
        let source_distribution = release::source_distribution(&files, &file.name);
        let wheel = release::sibling_wheel(&files, &file.name);
        let version = release::version_of(package)?;
        let newest = release::newest(&project, &version, ASIDE_BYTES_MAX);
        Ok(Listed {
            file: file.name.clone(),
            view: release::registry_view(file, file.size_bytes.unwrap_or_default(), observed_at),
            refusal,
            listing: Listing { file: file.clone(), version, source_distribution, wheel, newest },
        })
    }

    async fn download(&self, listed: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        self.get(&listed.listing.file, limit).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        let target = release::target_of(&listed.file).unwrap_or(Target::Wheel);
        let mut metadata = metadata(download.path.clone(), target).await;
        if target == Target::SourceDistribution {
            metadata.generator = self.generator_beside(listed.listing.wheel.as_ref()).await;
        }
        let Listing { file, version, source_distribution, newest, .. } = listed.listing;
        let attestation = release::attestation(&file);
        Facts { version, target, metadata, source_distribution, newest, attestation }
    }

    async fn candidates(&self, tier: SourceTier, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        let Context { http, cache, debian, .. } = &self.context;
        match tier {
            SourceTier::Git => {
                let wanted = resolve::wanted(release, self.telling(release).await?).await;
                self.context.in_git(wanted, self.attestation(&release.facts), self.later_repositories(release)).await
            }
            SourceTier::Debian => match debian {
                Some(debian) => resolve::archived(debian, release, http, cache).await,
                None => Err(ResolveError::None("Debian source archives are turned off".to_owned())),
            },
            SourceTier::Index if release.facts.source_distribution.iter().any(|file| self.unpublished(file).is_some()) => {
                Err(ResolveError::None("the source distribution is not published yet".to_owned()))
            }
            SourceTier::Index => resolve::published(release, http, cache).await,
        }
    }

    fn attestation<'a>(&self, facts: &'a Facts) -> Option<&'a Attestation> {
        facts.attestation.as_ref()
    }

    fn find(&self, release: &Release<Facts>, candidate: &Candidate, tree: &Path) -> Result<(PathBuf, Source), ResolveError> {
        let (folder, manifest) = match &candidate.directory {
            Some(folder) => (folder.clone(), Manifest::read(tree, folder)?),
            None => manifest::find(tree, release.package.name(), &release.facts.version)?,
        };
        let publications =
            if candidate.source.kind == SourceKind::Git { workflow::publications(tree, PackageType::Pypi) } else { Vec::new() };
        let hints =
            image::hints(&publications, &release.file, &folder).unwrap_or_else(|| Hints::of(&publications, release.facts.target, &folder));
        let compressed = compressed::find(tree, &folder, &manifest.text, &release.facts.metadata.compressed);
        Ok((folder, Source { manifest, hints, compressed }))
    }

    fn next_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, candidate: &Candidate) -> Option<Attempt> {
        attempts::next_attempt(tried, release, candidate.source.kind)
    }

    fn hinted_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, source: &Source) -> Option<Attempt> {
        let machine = self.python.get().and_then(|python| python.version.split('.').nth(1)?.parse().ok());
        attempts::hinted_attempt(tried, release.facts.target, source, machine)
    }

    async fn plan(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        laid_out: &LaidOut<Source>,
        attempt: &Attempt,
    ) -> Result<BuildPlan, BuildError> {
        let generator_until = match attempt.toolchain {
            Toolchain::AsOfGenerator => self.generator_until(release).await,
            _ => None,
        };
        let Source { manifest, hints, compressed } = &laid_out.manifest;
        let builder = Box::pin(self.builder(release, candidate)).await?;
        let interpreter = match &builder {
            Some(builder) => Interpreter { python: builder.python.clone(), digest: None, assist: None },
            None => self.interpreter(release, hints, attempt.toolchain).await?,
        };
        let head = candidate.head();
        let basis = Basis {
            facts: &release.facts.metadata,
            target: release.facts.target,
            file: release.file.as_str(),
            package: release.package.name(),
            version: release.package.version().unwrap_or_default(),
            uploaded_at: release.registry.published_at,
            settings: &release.settings,
            generator_until,
            source_kind: candidate.source.kind,
            laid_out: &LaidOut { folder: laid_out.folder.clone(), manifest: manifest.clone(), time: laid_out.time },
            python: &interpreter.python,
            head: head.as_ref(),
        };
        let mut plan = plan::plan(&basis, *attempt).map_err(|error| Failure::found(Phase::Plan, error.to_string()))?;
        plan.python_digest = interpreter.digest;
        plan.assists.extend(interpreter.assist);
        hints.apply(&mut plan, attempt.toolchain, &manifest.text);
        if let Some(builder) = builder {
            builder.apply(&mut plan);
        }
        if !compressed.is_empty() {
            let reason = "the published wheel has these data files of the source compressed, and the source's manifest packs such files";
            plan.assists.push(assist("compressed-data", &format!("{} files", compressed.len()), reason));
            plan.compressed.clone_from(compressed);
        }
        // Only a tool that the build was not to use leaves its name to be written.
        plan.names.generator = release.facts.metadata.generator.clone().filter(|text| {
            let is_forbidden = |tool: Generator| without::named(&release.way.without, &tool.project, &tool.version).is_some();
            release.way.newest_tools || Generator::parse(text).is_some_and(is_forbidden)
        });
        Ok(plan)
    }

    fn describe(&self, plan: &BuildPlan) -> Described {
        let parameters = json!({
            "backend": plan.build.backend,
            "requires": plan.build.requires,
            "constraints": plan.constraints,
            "route": plan.route.name(),
            "sourceDateEpoch": plan.epoch,
            "checkout": plan.head.as_ref().map(|head| json!({ "tag": head.tag, "history": head.depth == Depth::History })),
            "registryCutoff": plan.cutoff,
            "settings": plan.settings,
            "variables": plan.variables,
        });
        let Value::Object(mut parameters) = parameters else { unreachable!("an object literal") };
        if !plan.scripts.is_empty() {
            let scripts = plan.scripts.iter().map(|script| json!({ "folder": script.folder.to_string_lossy(), "run": script.text }));
            parameters.insert("commands".to_owned(), scripts.collect());
        }
        let mut tools = vec![tool("python", &plan.python.version, plan.python_digest), tool("pip", &plan.python.pip, None)];
        tools.extend(plan.builder.iter().flat_map(image::Builder::tools));
        Described { words: plan.build.requires.join(", "), parameters, assists: plan.assists.clone(), settings: plan.inferred(), tools }
    }

    fn recipe(&self, plan: &BuildPlan) -> Option<String> {
        Some(format!("{:?}", BuildPlan { constraints: Vec::new(), cutoff: None, assists: Vec::new(), ..plan.clone() }))
    }

    async fn fetch(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Inputs, BuildError> {
        let surroundings = plan.builder.as_ref().map(|builder| builder.enter(build_dir));
        let inputs = fetch::fetch(build_dir, plan, self.machine(release, plan.cutoff).await?).await?;
        Ok(Inputs { surroundings, ..inputs })
    }

    async fn rebuild(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Built, BuildError> {
        let built = rebuild::rebuild(build_dir, plan, &self.context.cache).await?;
        if let Some(summary) = wrong_file(&built.name, &release.file) {
            return Err(Failure { violations: built.violations, ..Failure::found(Phase::Build, summary) }.into());
        }
        let Some(builder) = &plan.builder else { return Ok(built) };
        let wanted = image::Wanted { name: &release.file, path: release.path.clone(), plan };
        builder.finish(built, wanted, build_dir, &self.context.cache).await
    }
}

async fn metadata(path: PathBuf, target: Target) -> Metadata {
    let read = tokio::task::spawn_blocking(move || release::read_facts(&path, target));
    read.await.ok().and_then(Result::ok).unwrap_or_default()
}

/// Says why a built file cannot stand for the published one, judged by their names. Comparing them would blame the release.
fn wrong_file(built: &FileName, published: &FileName) -> Option<String> {
    let (got, wanted) = (Distribution::parse(built)?.version, Distribution::parse(published)?.version);
    let is_pure = |name: &FileName| name.as_str().ends_with("-any.whl");
    match (is_pure(built), is_pure(published)) {
        _ if got != wanted => Some(format!("the build made version {got}, and the published file has version {wanted}")),
        (false, true) => Some(format!("the build made the compiled wheel {built}, and the published wheel is pure Python")),
        (true, false) => Some(format!("the build made the pure wheel {built}, and the published wheel is compiled")),
        _ => None,
    }
}
