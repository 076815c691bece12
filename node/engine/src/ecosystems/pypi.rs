//! Rebuilds Python packages: wheels for every platform, source distributions, and compiled wheels in their build images.

mod attempts;
mod compressed;
pub mod fetch;
pub mod hints;
mod image;
mod interpreter;
pub mod plan;
pub mod proxy;
pub mod rebuild;
pub mod resolve;
pub mod watch;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate_inspect::git::repository::remote::Depth;
use quorate_inspect::registry::pypi::PypiIndex;
use quorate_inspect::registry::pypi::manifest::Manifest;
pub use quorate_inspect::registry::pypi::{Listing, index as registry, release};
use quorate_inspect::registry::{PackageRegistry as _, Registry as _};
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, LaidOut, ResolveError, SourceTier};
use quorate_proto::result::{NotAttemptedReason, Phase, SourceKind};
use quorate_proto::{Digest, FileName, PackageType, Purl, Timestamp};
use quorate_registries::address;
use quorate_registries::attestation::Attestation;
use quorate_registries::cache::Currency;
use quorate_registries::pypi::file_name::Distribution;
use quorate_registries::pypi::simple::PublishedFile;
use quorate_registries::{Download, RegistryError};
use registry::Registry;
use release::Facts;
use serde_json::json;
use tokio::sync::OnceCell;

use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::ecosystem::Equipment;
use crate::ecosystem::PackageEcosystem;
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, Tried, assist, object, tool};
use crate::environment::{EnvironmentError, ImageRepository, Python};
use crate::fetch::Inputs;
use crate::finding::Finding;
use crate::rebuild::Built;
use crate::without;
use crate::workflow;
use hints::Hints;
use interpreter::{Interpreter, Needs};
use plan::{Attempt, Basis, BuildPlan, Generator, Toolchain};
use proxy::{TimeMachine, Withheld};

/// The `PyPI` ecosystem.
#[derive(Debug)]
pub struct Pypi {
    context: Context,
    python: OnceCell<Python>,
    pub(crate) reader: PypiIndex,
    images: image::Images,
    /// The repositories from which build images may be pulled.
    pub(crate) image_repositories: Vec<ImageRepository>,
}

/// What a source tree says about the build of one published file.
#[derive(Clone, Debug)]
pub struct Source {
    manifest: Manifest,
    hints: Hints,
    /// Data files of the tree that were published compressed.
    compressed: Vec<PathBuf>,
}

impl Pypi {
    /// Creates the ecosystem. Asks the registry and Python nothing yet.
    pub fn new(context: Context) -> Self {
        Self {
            reader: PypiIndex::new(Arc::new(context.services())),
            context,
            python: OnceCell::new(),
            images: image::Images::default(),
            image_repositories: Vec::new(),
        }
    }

    async fn python(&self) -> Result<&Python, EnvironmentError> {
        self.python.get_or_try_init(|| Python::detect(&self.context.python)).await
    }

    /// The registries of build requirements: the artifact's own first, then the default one.
    pub(crate) async fn registries(&self, package: &Purl) -> Result<Vec<Registry>, address::AddressError> {
        let mut all = vec![self.reader.index_for(package).await?];
        if let Ok(indexes) = self.reader.default_index().await {
            let usual = Registry::of(self.context.http.clone(), indexes);
            if all.iter().all(|own| own.index() != usual.index()) {
                all.push(usual);
            }
        }
        Ok(all)
    }

    /// The files of a release whose digests the index names.
    pub async fn files(&self, package: &Purl) -> Result<Vec<(FileName, Digest)>, ListError> {
        Ok(self.reader.listing(package).await?.files)
    }

    /// The files of a release with these digests, see [`release::rebuildable`].
    pub async fn pinned(&self, package: &Purl, digests: &BTreeSet<Digest>) -> Result<Vec<FileName>, ListError> {
        let project = self.reader.index_for(package).await?.project(&release::project_of(package)?, Currency::Now).await?;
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

impl PackageEcosystem for Pypi {
    type Reader = PypiIndex;

    fn released_at(release: &Release<Facts>) -> Option<Timestamp> {
        release.registry.published_at.into_iter().chain(release.facts.first_uploaded_at).min()
    }

    fn has_dated_inputs(_: &Finding) -> bool {
        true
    }

    fn reader(&self) -> &PypiIndex {
        &self.reader
    }

    async fn equipment(&self, release: &Release<Facts>, candidate: &Candidate) -> Result<Equipment, BuildError> {
        self.pinned_equipment(release, candidate).await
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
        let mut listed = self.reader.list(package, wanted).await?;
        // A compiled wheel can be rebuilt if the operator has configured its build image. The plan reports an image that is broken.
        if !matches!(self.images.builder(&listed.file, &self.context).await, Ok(None)) {
            listed.refusal = listed.listing.is_too_large().then_some(NotAttemptedReason::TooLarge);
        }
        Ok(listed)
    }

    async fn download(&self, listed: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        self.reader.download(listed, limit).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        self.reader.facts(listed, download).await
    }

    async fn candidates(&self, tier: SourceTier, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        let Context { http, cache, debian, .. } = &self.context;
        match tier {
            SourceTier::Git => self.reader.commits(release).await,
            SourceTier::Debian => match debian {
                Some(debian) => resolve::archived(debian, release, http, cache).await,
                None => Err(ResolveError::None("Debian source archives are turned off".to_owned())),
            },
            SourceTier::Index if release.facts.source_distribution.iter().any(|file| self.reader.unpublished(file).is_some()) => {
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
            None => quorate_inspect::checkout::python_manifest::find(tree, release.package.name(), &release.facts.version)?,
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
            uploaded_at: Self::released_at(release),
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
        let mut parameters = object(json!({
            "backend": plan.build.backend,
            "requires": plan.build.requires,
            "constraints": plan.constraints,
            "route": plan.route.name(),
            "sourceDateEpoch": plan.epoch,
            "checkout": plan.head.as_ref().map(|head| json!({ "tag": head.tag, "history": head.depth == Depth::History })),
            "registryCutoff": plan.cutoff,
            "settings": plan.settings,
            "variables": plan.variables,
        }));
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

/// The packaging rules, under the path that callers already use.
pub mod account {
    pub use quorate_rules::packaging::pypi::PythonPackaging as PythonPacker;
}
