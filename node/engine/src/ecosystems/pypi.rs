//! Rebuilds Python packages: wheels for every platform, source distributions, and compiled wheels in their build images.

mod attempts;
mod cmake;
mod generated;
pub mod hints;
mod image;
mod javascript;
pub mod plan;
mod python_version;
pub mod resolve;
mod translations;
pub mod watch;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate_inspect::definition::Field;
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

use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::ecosystem::Equipment;
use crate::ecosystem::PackageEcosystem;
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, Tried, assist, object};
use crate::environment::ImageRepository;
pub use crate::executor::proxies::python as proxy;
use crate::executor::python::compressed;
use crate::executor::subject::{OwnRegistry, Subject, UploadValue};
use crate::executor::{Execution, Executor};
use crate::fetch::Inputs;
use crate::finding::Finding;
use crate::node_project::checkout_path;
use crate::rebuild::Built;
use crate::recipe::{EPOCH_VARIABLE, Git, Install, Output, Recipe, RegistryDate, WrittenRecipe};
use crate::without;
use crate::workflow;
use generated::Published;
use hints::Hints;
use javascript::JavaScript;
use plan::{Attempt, Basis, Generator, Route, Toolchain};
use proxy::Withheld;
use python_version::Needs;
use translations::Translations;

const GZIP_HEADER_BYTES: u64 = 10;

/// The `PyPI` ecosystem.
#[derive(Debug)]
pub struct Pypi {
    context: Context,
    pub(crate) executor: Executor,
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
    javascript: Option<JavaScript>,
    translations: Option<Translations>,
}

/// A recipe that is ready to run, with the image in which it compiles a wheel.
#[derive(Debug)]
pub struct BuildPlan {
    execution: Execution,
    builder: Option<image::Builder>,
}

impl Pypi {
    /// Creates the ecosystem. Asks the registry and Python nothing yet.
    pub fn new(context: Context) -> Self {
        Self {
            reader: PypiIndex::new(Arc::new(context.services())),
            executor: Executor::new(context.clone()),
            context,
            images: image::Images::default(),
            image_repositories: Vec::new(),
        }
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

    /// Returns the version of Python for an attempt, and whether the release workflow has chosen it.
    async fn python(&self, release: &Release<Facts>, hints: &Hints, toolchain: Toolchain) -> Result<(String, bool), BuildError> {
        let machine = &self.executor.tool_sources.machine_python().await?.version;
        let mut header = Vec::new();
        File::open(&release.path)?.take(GZIP_HEADER_BYTES).read_to_end(&mut header)?;
        let needs = Needs {
            header: &header,
            requires: release.facts.metadata.requires_python.as_deref(),
            file: release.file.as_str(),
            hinted: hints.python,
            released_at: Self::released_at(release),
        };
        let minor = if toolchain == Toolchain::OfWorkflowWithPython { hints.python } else { needs.instead_of(machine) };
        Ok(minor.map_or_else(|| (machine.clone(), false), |minor| (format!("3.{minor}"), Some(minor) == hints.python)))
    }

    async fn subject(&self, release: &Release<Facts>, candidate: &Candidate) -> Result<Subject, BuildError> {
        let lost = |error: &dyn std::fmt::Display| BuildError::Registry(error.to_string());
        let withheld = Withheld {
            project: release::project_of(&release.package).map_err(|error| lost(&error))?,
            version: release.facts.version.clone(),
            digest: release.digest,
            uploaded_at: release.registry.published_at,
            others: release.way.without.clone(),
        };
        let registries = self.registries(&release.package).await.map_err(|error| lost(&error))?;
        Ok(Subject::new(candidate, &release.file, Self::released_at(release), OwnRegistry::Pypi(registries, withheld)))
    }
}

/// Returns the tool that the published file names, if the build was ordered to go without it. Only then is its name written in.
fn unusable_generator(release: &Release<Facts>) -> Option<String> {
    release.facts.metadata.generator.clone().filter(|text| {
        let is_forbidden = |tool: Generator| without::named(&release.way.without, &tool.project, &tool.version).is_some();
        release.way.newest_tools || Generator::parse(text).is_some_and(is_forbidden)
    })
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
        let published = (candidate.source.kind == SourceKind::Git).then(|| Published::new(tree, &folder, &release.path));
        let javascript = published.as_ref().and_then(|published| {
            let named = hints.node_folder.as_deref();
            JavaScript::find(tree, &javascript::Package { folder: &folder, manifests: &manifest.text, published, named })
        });
        let translations = published.and_then(|published| Translations::find(tree, &folder, &published));
        Ok((folder, Source { manifest, hints, compressed, javascript, translations }))
    }

    fn next_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, candidate: &Candidate) -> Option<Attempt> {
        attempts::next_attempt(tried, release, candidate.source.kind)
    }

    fn hinted_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, source: &Source) -> Option<Attempt> {
        let machine = self.executor.tool_sources.known_python().and_then(|python| python.version.split('.').nth(1)?.parse().ok());
        attempts::hinted_attempt(tried, release.facts.target, source, machine).filter(|_| !release.way.newest_tools)
    }

    fn reusable_attempts(&self) -> Vec<Attempt> {
        [Route::Direct, Route::ThroughSourceDistribution].map(|route| Attempt { route, toolchain: Toolchain::AsPublished }).into()
    }

    async fn plan(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        laid_out: &LaidOut<Source>,
        attempt: &Attempt,
    ) -> Result<BuildPlan, BuildError> {
        self.plan_with(release, candidate, laid_out, attempt, None).await
    }

    async fn plan_with(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        laid_out: &LaidOut<Source>,
        &attempt: &Attempt,
        written: Option<&WrittenRecipe>,
    ) -> Result<BuildPlan, BuildError> {
        let is_replaced = attempt.toolchain == Toolchain::OfWorkflow && written.is_some_and(WrittenRecipe::has_commands);
        let attempt = if is_replaced { Attempt { route: Route::Direct, toolchain: Toolchain::AsPublished } } else { attempt };
        let generator_until = if attempt.toolchain == Toolchain::AsOfGenerator { self.generator_until(release).await } else { None };
        let Source { manifest, hints, compressed, javascript, translations } = &laid_out.manifest;
        let builder = Box::pin(self.builder(release, candidate)).await?;
        let (python, is_of_workflow) = self.python(release, hints, attempt.toolchain).await?;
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
            python: &python,
            head: head.as_ref(),
        };
        let mut plan = plan::plan(&basis, attempt).map_err(|error| Failure::found(Phase::Plan, error.to_string()))?;
        let of_workflow = assist("workflow-python", &python, "the release workflow of the commit sets up this Python");
        plan.assists.extend((is_of_workflow && builder.is_none()).then_some(of_workflow));
        hints.apply(&mut plan, attempt.toolchain, &manifest.text);
        if let Some(builder) = &builder {
            builder.apply(&mut plan);
        } else {
            cmake::provide(&mut plan, hints.has_workflow);
        }
        // An uploader can add a script or a translation, so the attempt after a failed installation goes without their tools.
        if builder.is_none() && attempt.toolchain != Toolchain::AsOfUpload {
            if let Some(javascript) = javascript {
                javascript.apply(&mut plan, basis.uploaded_at.map(Timestamp::unix_seconds), self.context.toolchains);
                plan.recipe.source.path = checkout_path(candidate);
            }
            if let Some(translations) = translations {
                translations.apply(&mut plan);
            }
        }
        if !compressed.is_empty() {
            let reason = "the published wheel has these data files of the source compressed, and the source's manifest packs such files";
            plan.take(UploadValue::CompressedData(compressed.clone()).with([assist(
                "compressed-data",
                &format!("{} files", compressed.len()),
                reason,
            )]));
        }
        for taken in &mut plan.upload {
            if let UploadValue::PythonNames(names) = &mut taken.value {
                names.generator = unusable_generator(release);
            }
        }
        let python_of_image = builder.as_ref().map(|builder| builder.python.clone());
        let subject = Subject { python_of_image, ..self.subject(release, candidate).await? };
        Ok(BuildPlan { execution: self.executor.prepare(plan.following(written)?, subject).await?, builder })
    }

    fn describe(&self, BuildPlan { execution, builder }: &BuildPlan) -> Described {
        let Recipe { source, install, build, output: Output::Python(step), .. } = &execution.recipe else { return Described::default() };
        let mut variables = execution.variables();
        let epoch = variables.remove(EPOCH_VARIABLE).unwrap_or_default();
        let requires: Vec<_> = step.requires.iter().chain(install.iter().flat_map(Install::of_pip)).map(String::as_str).collect();
        let mut parameters = object(json!({
            "backend": step.backend,
            "requires": requires,
            "constraints": step.constraints,
            "route": step.route.name(),
            "sourceDateEpoch": epoch.parse::<i64>().ok(),
            "checkout": execution.subject.candidate.head().map(|head| json!({ "tag": head.tag, "history": source.git == Git::History })),
            "registryCutoff": execution.cutoff(),
            "settings": step.settings,
            "variables": variables,
        }));
        if !build.is_empty() {
            let scripts = build.iter().map(|script| json!({ "folder": script.directory.to_string_lossy(), "run": script.run }));
            parameters.insert("commands".to_owned(), scripts.collect());
        }
        let mut described = execution.describe(requires.join(", "), parameters);
        described.tools.extend(builder.iter().flat_map(image::Builder::tools));
        let pins = step.constraints.iter().filter_map(|text| text.split_once("=="));
        described.settings.extend(pins.map(|(name, version)| (Field::Tool(name.trim().to_owned()), version.trim().to_owned())));
        described.settings.extend(variables.into_iter().map(|(name, value)| (Field::Variable(name), value)).chain([(Field::Epoch, epoch)]));
        described
    }

    fn recipe(&self, plan: &BuildPlan) -> Option<String> {
        // Constraints and dates only choose the files that are fetched.
        let mut recipe = Recipe { registry_as_of: RegistryDate::Release, ..plan.execution.recipe.clone() };
        if let Output::Python(step) = &mut recipe.output {
            step.constraints.clear();
        }
        Some(recipe.to_toml())
    }

    async fn fetch(&self, _: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Inputs, BuildError> {
        let surroundings = plan.builder.as_ref().map(|builder| builder.enter(build_dir));
        Ok(Inputs { surroundings, ..self.executor.fetch(&plan.execution, build_dir).await? })
    }

    async fn rebuild(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Built, BuildError> {
        let built = self.executor.finish(&plan.execution, build_dir).await?;
        if let Some(summary) = wrong_file(&built.name, &release.file) {
            return Err(Failure { violations: built.violations, ..Failure::found(Phase::Build, summary) }.into());
        }
        let Some(builder) = &plan.builder else { return Ok(built) };
        let wanted = image::Wanted { name: &release.file, path: release.path.clone(), variables: plan.execution.variables() };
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
