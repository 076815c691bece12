//! Rebuilds Python packages: wheels for every platform, and source distributions.

pub mod account;
pub mod fetch;
mod history;
pub mod plan;
pub mod proxy;
pub mod rebuild;
pub mod registry;
pub mod release;
pub mod resolve;
pub mod watch;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use pep440_rs::Version;
use quorate_proto::comparison::{DifferenceClass, Level};
use quorate_proto::result::{NotAttemptedReason, Outcome, Phase, SourceKind};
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

use crate::build_dir::{BuildDir, BuildError, Cause, Failure};
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, Tried, tool};
use crate::environment::{EnvironmentError, Python};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use crate::release::{ARTIFACT_BYTES_MAX, Release, without};
use crate::resolve::{Candidate, LaidOut, Material, ResolveError, SourceTier};
use crate::source::git::adopt::Head;
use crate::source::git::remote::Depth;
use crate::source::manifest::{self, Manifest};
use plan::{Attempt, Basis, BuildPlan, Generator, Route, Toolchain};
use proxy::{TimeMachine, Withheld};
use registry::Registry;
use release::{Facts, Metadata, Target};

/// The `PyPI` ecosystem.
#[derive(Debug)]
pub struct Pypi {
    context: Context,
    python: OnceCell<Python>,
    indexes: OnceCell<Indexes>,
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

/// Largest file to download only to find the source of another one.
const ASIDE_BYTES_MAX: u64 = 16 << 20;

impl Pypi {
    /// Creates the ecosystem. Asks the registry and Python nothing yet.
    pub fn new(context: Context) -> Self {
        Self { context, python: OnceCell::new(), indexes: OnceCell::new() }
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
    async fn registries(&self, package: &Purl) -> Result<Vec<Registry>, address::AddressError> {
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
        let wheel = wheel?;
        let download = self.context.http.download(&wheel.url, wheel.sha256, ARTIFACT_BYTES_MAX, &self.context.cache).await.ok()?;
        metadata(download.path, Target::Wheel).await.generator
    }

    /// Repository addresses in the newest release. Empty if the registry fails.
    async fn later_repositories(&self, release: &Release<Facts>) -> Vec<String> {
        let Context { http, cache, .. } = &self.context;
        let Some(file) = &release.facts.newest else { return Vec::new() };
        let Ok(target) = release::target_of(&file.name) else { return Vec::new() };
        match http.download(&file.url, file.sha256, ASIDE_BYTES_MAX, cache).await {
            Ok(download) => metadata(download.path, target).await.repositories,
            Err(_) => Vec::new(),
        }
    }

    /// The files of the release that tell its commit: the published one, and the source distribution beside it.
    async fn telling(&self, release: &Release<Facts>) -> Result<Vec<(PathBuf, FileName)>, RegistryError> {
        let Context { http, cache, .. } = &self.context;
        let mut files = vec![(release.path.clone(), release.file.clone())];
        if let Some(file) = &release.facts.source_distribution {
            match http.download(&file.url, file.sha256, ASIDE_BYTES_MAX, cache).await {
                Ok(download) => files.push((download.path, file.name.clone())),
                // Without this file, the search could prefer another commit.
                Err(error) if error.is_temporary() => return Err(error),
                Err(_) => {}
            }
        }
        Ok(files)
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
    type Manifest = Manifest;
    type Attempt = Attempt;
    type Plan = BuildPlan;

    const BUILD_TYPE: &'static str = "urn:quorate:build/pypi/v1";
    const FALLBACK_ORDER: &'static [SourceTier] = &[SourceTier::Git, SourceTier::Debian, SourceTier::Index];
    const GIVEN: Given = Given::LaidOut;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Listing>, ListError> {
        let registry = self.registry(package).await?;
        let observed_at = Timestamp::from(SystemTime::now());
        let project = registry.project(&release::project_of(package)?, Currency::Now).await?;
        let files = release::files_of(&project, package)?;
        let file = release::choose(&files, wanted, package, registry.index().as_str())?;
        let is_large = file.size_bytes.is_some_and(|size| size > ARTIFACT_BYTES_MAX);
        let refusal = release::target_of(&file.name).err().or(is_large.then_some(NotAttemptedReason::TooLarge));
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
        let file = &listed.listing.file;
        self.context.http.download(&file.url, file.sha256, limit, &self.context.cache).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        let target = release::target_of(&listed.file).unwrap_or(Target::Wheel);
        let mut metadata = metadata(download.path.clone(), target).await;
        if target == Target::SourceDistribution {
            metadata.generator = self.generator_beside(listed.listing.wheel.as_ref()).await;
        }
        let Listing { file, version, source_distribution, newest, .. } = listed.listing;
        let attestation = file.provenance.zip(file.sha256).map(|(url, digest)| Attestation { url, digest: digest.to_hex() });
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
            SourceTier::Index => resolve::published(release, http, cache).await,
        }
    }

    fn attestation<'a>(&self, facts: &'a Facts) -> Option<&'a Attestation> {
        facts.attestation.as_ref()
    }

    fn find(&self, release: &Release<Facts>, candidate: &Candidate, tree: &Path) -> Result<(PathBuf, Manifest), ResolveError> {
        if let Some(folder) = &candidate.directory {
            return Ok((folder.clone(), Manifest::read(tree, folder)?));
        }
        Ok(manifest::find(tree, release.package.name(), &release.facts.version)?)
    }

    fn next_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, candidate: &Candidate) -> Option<Attempt> {
        next_attempt(tried, release, candidate.source.kind)
    }

    async fn plan(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        laid_out: &LaidOut<Manifest>,
        attempt: &Attempt,
    ) -> Result<BuildPlan, BuildError> {
        let generator_until = match attempt.toolchain {
            Toolchain::AsOfGenerator => self.generator_until(release).await,
            _ => None,
        };
        let python = self.python().await.map_err(|error| BuildError::Disk(std::io::Error::other(error)))?;
        let head = match &candidate.material {
            Material::Commit { repository, commit, .. } => {
                let (repository, commit, tag) = (repository.clone(), commit.clone(), candidate.source.reference.clone());
                Some(Head { repository, commit, tag, depth: Depth::Tips })
            }
            Material::Archive { .. } | Material::Files(_) => None,
        };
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
            laid_out,
            python,
            head: head.as_ref(),
        };
        let mut plan = plan::plan(&basis, *attempt).map_err(|error| Failure::found(Phase::Plan, error.to_string()))?;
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
        let Value::Object(parameters) = parameters else { unreachable!("an object literal") };
        Described {
            words: plan.build.requires.join(", "),
            parameters,
            assists: plan.assists.clone(),
            settings: plan.inferred(),
            tools: vec![tool("python", &plan.python.version, None), tool("pip", &plan.python.pip, None)],
        }
    }

    async fn fetch(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Inputs, BuildError> {
        fetch::fetch(build_dir, plan, self.machine(release, plan.cutoff).await?).await
    }

    async fn rebuild(&self, _release: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Built, BuildError> {
        rebuild::rebuild(build_dir, plan, &self.context.cache).await
    }
}

async fn metadata(path: PathBuf, target: Target) -> Metadata {
    let read = tokio::task::spawn_blocking(move || release::read_facts(&path, target));
    read.await.ok().and_then(Result::ok).unwrap_or_default()
}

/// Whether another setuptools may help: `bdist_wheel` wrote the wheel, which does not name setuptools, and only generated
/// metadata differs.
fn is_guess(release: &Release<Facts>, outcome: &Outcome) -> bool {
    let generator = release.facts.metadata.generator.as_deref().and_then(Generator::parse);
    let is_metadata = |member: &str| member.contains(".dist-info/") || member.ends_with("/PKG-INFO");
    generator.is_some_and(|generator| generator.project == "wheel")
        && match outcome {
            Outcome::Equivalent { level, .. } => *level == Level::Manifest,
            Outcome::Different { differences, .. } => {
                let is_whole = usize::try_from(differences.count).is_ok_and(|count| count == differences.members.len());
                is_whole && differences.members.iter().all(|difference| is_metadata(&difference.member))
            }
            _ => false,
        }
}

/// Whether flit's command may help: a source distribution by flit lacks some files, and nothing else differs.
fn lacks_of_flit(release: &Release<Facts>, outcome: &Outcome) -> bool {
    let Outcome::Different { differences, .. } = outcome else { return false };
    let generator = release.facts.metadata.generator.as_deref().and_then(Generator::parse);
    release.facts.target == Target::SourceDistribution
        && generator.is_some_and(|generator| generator.project == "flit-core")
        && differences.members.iter().all(|difference| difference.class == DifferenceClass::OnlyPublished)
}

/// Chooses the next attempt for a candidate from the outcomes so far. Pure.
fn next_attempt(tried: &[Tried<Attempt>], release: &Release<Facts>, kind: SourceKind) -> Option<Attempt> {
    let direct = |toolchain| Some(Attempt { route: Route::Direct, toolchain });
    let first = if release.way.newest_tools { Toolchain::Ordered } else { Toolchain::AsPublished };
    let Some(Tried { attempt: last, outcome, cause, is_toolless }) = tried.last() else { return direct(first) };
    let is_whole_source = release.facts.target == Target::Wheel && kind != SourceKind::SourceDistribution;
    if release.way.newest_tools {
        let is_next = last.route == Route::Direct && is_whole_source && matches!(outcome, Outcome::Different { .. });
        return is_next.then_some(Attempt { route: Route::ThroughSourceDistribution, toolchain: first });
    }
    match (last.toolchain, outcome) {
        // The registry may no longer have the versions that the file names.
        (Toolchain::AsPublished, Outcome::BuildFailed { phase: Phase::Fetch, .. }) => direct(Toolchain::AsOfUpload),
        // Newer tools help only if the build itself gave up, and only if other versions can be chosen at all.
        (Toolchain::AsPublished | Toolchain::AsOfUpload, Outcome::BuildFailed { phase: Phase::Build | Phase::Fetch, .. })
            if *cause == Some(Cause::ExitCode) && (!is_toolless || last.toolchain == Toolchain::AsOfUpload) =>
        {
            direct(Toolchain::Newest)
        }
        (Toolchain::AsPublished, outcome) if last.route == Route::Direct && is_guess(release, outcome) => {
            let hint = release.facts.metadata.setuptools_hint;
            direct(if hint.is_some() { Toolchain::OlderSetuptools } else { Toolchain::AsOfGenerator })
        }
        (Toolchain::OlderSetuptools, outcome) if is_guess(release, outcome) || matches!(outcome, Outcome::BuildFailed { .. }) => {
            direct(Toolchain::AsOfGenerator)
        }
        // Common front ends build a wheel from a source distribution, which can leave out files. A setuptools from the time of
        // the generator may not run on this machine's Python, but the versions before it did.
        (Toolchain::AsPublished | Toolchain::AsOfGenerator, Outcome::Different { .. })
        | (Toolchain::AsOfGenerator, Outcome::BuildFailed { .. })
            if last.route == Route::Direct && is_whole_source =>
        {
            Some(Attempt { route: Route::ThroughSourceDistribution, toolchain: Toolchain::AsPublished })
        }
        (Toolchain::AsPublished, outcome) if last.route == Route::Direct && kind == SourceKind::Git && lacks_of_flit(release, outcome) => {
            Some(Attempt { route: Route::FlitCommand, toolchain: Toolchain::AsPublished })
        }
        // setuptools adds `dist` to this list if the folder exists during the build.
        (Toolchain::AsPublished, Outcome::Different { differences, .. })
            if last.route == Route::Direct
                && release.facts.target == Target::SourceDistribution
                && differences.members.iter().all(|difference| difference.member.ends_with(".egg-info/top_level.txt")) =>
        {
            Some(Attempt { route: Route::IntoDist, toolchain: Toolchain::AsPublished })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_proto::Digest;
    use quorate_proto::comparison::{Difference, Executable};
    use quorate_proto::order::way::BuildOverrides;
    use quorate_proto::result::{DifferenceList, RebuiltFile, RegistryView};

    fn release() -> Release<Facts> {
        let now = Timestamp::from_unix_seconds(0);
        Release {
            package: "pkg:pypi/demo@1.0".parse().unwrap(),
            file: "demo-1.0-py3-none-any.whl".parse().unwrap(),
            digest: Digest::of(b""),
            path: PathBuf::new(),
            registry: RegistryView { url: String::new(), size_bytes: 0, index_checksum: None, published_at: None, observed_at: now },
            settings: crate::definition::Settings::new(),
            way: BuildOverrides::default(),
            facts: Facts {
                version: "1.0".parse().unwrap(),
                target: Target::Wheel,
                metadata: Metadata { generator: Some("bdist_wheel (0.41.0)".to_owned()), ..Metadata::default() },
                source_distribution: None,
                newest: None,
                attestation: None,
            },
        }
    }

    fn failed(phase: Phase) -> Outcome {
        Outcome::BuildFailed { phase, summary: "ended with code 1".to_owned() }
    }

    fn differs_in(member: &str) -> Outcome {
        let class = DifferenceClass::Content;
        let difference = Difference { member: member.to_owned(), class, executable: Executable::Data, published: None, rebuilt: None };
        Outcome::Different {
            rebuilt: RebuiltFile { digest: Digest::of(b""), size_bytes: 0, normal: None },
            published_normal: None,
            differences: DifferenceList { count: 1, members: vec![difference], report: None },
        }
    }

    fn next(route: Route, toolchain: Toolchain, outcome: Outcome, toolless: bool) -> Option<(Route, Toolchain)> {
        let cause = matches!(outcome, Outcome::BuildFailed { .. }).then_some(Cause::ExitCode);
        let tried = [Tried { attempt: Attempt { route, toolchain }, outcome, cause, is_toolless: toolless }];
        next_attempt(&tried, &release(), SourceKind::SourceArchive).map(|attempt| (attempt.route, attempt.toolchain))
    }

    #[test]
    fn other_tools_are_used_only_if_tools_are_at_fault() {
        let first = |outcome, toolless| next(Route::Direct, Toolchain::AsPublished, outcome, toolless);
        assert_eq!(first(failed(Phase::Fetch), true), Some((Route::Direct, Toolchain::AsOfUpload)));
        assert_eq!(first(failed(Phase::Build), false), Some((Route::Direct, Toolchain::Newest)));
        assert_eq!(first(failed(Phase::Build), true), None);
        assert_eq!(first(failed(Phase::Plan), false), None);
        let attempt = Attempt { route: Route::Direct, toolchain: Toolchain::AsPublished };
        let stopped = Tried { attempt, outcome: failed(Phase::Build), cause: Some(Cause::Stopped), is_toolless: false };
        assert_eq!(next_attempt(&[stopped], &release(), SourceKind::SourceArchive), None);
        let escaped = Outcome::SandboxViolation { phase: Phase::Build, summary: String::new() };
        assert_eq!(first(escaped, false), None);
    }

    #[test]
    fn an_older_setuptools_is_tried_when_only_metadata_differs() {
        let metadata = || differs_in("demo-1.0.dist-info/METADATA");
        let direct = |outcome| next(Route::Direct, Toolchain::AsPublished, outcome, false);
        assert_eq!(direct(metadata()), Some((Route::Direct, Toolchain::AsOfGenerator)));
        assert_eq!(direct(differs_in("demo/__init__.py")), Some((Route::ThroughSourceDistribution, Toolchain::AsPublished)));
        let last = next(Route::Direct, Toolchain::AsOfGenerator, metadata(), false);
        assert_eq!(last, Some((Route::ThroughSourceDistribution, Toolchain::AsPublished)));
        assert_eq!(next(Route::ThroughSourceDistribution, Toolchain::AsPublished, metadata(), false), None);
    }

    #[test]
    fn a_hint_at_an_older_setuptools_is_followed_first() {
        let mut release = release();
        release.facts.metadata.setuptools_hint = Some("<41.4");
        let next = |toolchain, outcome| {
            let tried = [Tried { attempt: Attempt { route: Route::Direct, toolchain }, outcome, cause: None, is_toolless: false }];
            next_attempt(&tried, &release, SourceKind::Git).map(|attempt| (attempt.route, attempt.toolchain))
        };
        let metadata = || differs_in("demo-1.0.dist-info/METADATA");
        assert_eq!(next(Toolchain::AsPublished, metadata()), Some((Route::Direct, Toolchain::OlderSetuptools)));
        for outcome in [metadata(), failed(Phase::Build)] {
            assert_eq!(next(Toolchain::OlderSetuptools, outcome), Some((Route::Direct, Toolchain::AsOfGenerator)));
        }
        let through = Some((Route::ThroughSourceDistribution, Toolchain::AsPublished));
        assert_eq!(next(Toolchain::AsOfGenerator, failed(Phase::Build)), through);
        assert_eq!(next(Toolchain::AsPublished, differs_in("demo/__init__.py")), through);
    }

    #[test]
    fn a_folder_for_the_distribution_is_tried_when_only_its_name_may_be_missing() {
        let mut release = release();
        release.facts.target = Target::SourceDistribution;
        let next = |release: &Release<Facts>, member: &str, route| {
            let attempt = Attempt { route, toolchain: Toolchain::AsPublished };
            let tried = [Tried { attempt, outcome: differs_in(member), cause: None, is_toolless: false }];
            next_attempt(&tried, release, SourceKind::Git).map(|attempt| attempt.route)
        };
        assert_eq!(next(&release, "demo-1.0/demo.egg-info/top_level.txt", Route::Direct), Some(Route::IntoDist));
        assert_eq!(next(&release, "demo-1.0/demo.egg-info/top_level.txt", Route::IntoDist), None);
        assert_eq!(next(&release, "demo-1.0/demo/top_level.txt", Route::Direct), None);
        release.facts.target = Target::Wheel;
        assert_ne!(next(&release, "demo-1.0/demo.egg-info/top_level.txt", Route::Direct), Some(Route::IntoDist));
    }

    #[test]
    fn flits_own_command_is_tried_when_its_backend_packs_too_little() {
        let mut release = release();
        release.facts.target = Target::SourceDistribution;
        let next = |release: &Release<Facts>, kind, class| {
            let mut outcome = differs_in("demo-1.0/.gitignore");
            if let Outcome::Different { differences, .. } = &mut outcome {
                differences.members[0].class = class;
            }
            let attempt = Attempt { route: Route::Direct, toolchain: Toolchain::AsPublished };
            next_attempt(&[Tried { attempt, outcome, cause: None, is_toolless: false }], release, kind).map(|attempt| attempt.route)
        };
        assert_eq!(next(&release, SourceKind::Git, DifferenceClass::OnlyPublished), None);
        release.facts.metadata.generator = Some("flit 3.9.0".to_owned());
        assert_eq!(next(&release, SourceKind::Git, DifferenceClass::OnlyPublished), Some(Route::FlitCommand));
        assert_eq!(next(&release, SourceKind::Git, DifferenceClass::OnlyRebuilt), None);
        assert_eq!(next(&release, SourceKind::SourceArchive, DifferenceClass::OnlyPublished), None);
    }
}
