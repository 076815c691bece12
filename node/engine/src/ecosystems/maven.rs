//! Rebuilds the jars, source jars and POMs of a Maven repository. Implements `docs/spec/build-maven.md`.

mod account;
mod build;
mod class;
mod hints;
mod history;
mod jar;
mod jdk;
mod plan;
mod pom;
mod proxy;
mod repository;
pub mod watch;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use quorate_proto::result::{NotAttemptedReason, RegistryView};
use quorate_proto::{FileName, PackageType, Purl};
use quorate_registries::address::{self, AddressError, with_slash};
use quorate_registries::maven::default_repository;
use quorate_registries::{Download, RegistryError};
use tokio::sync::OnceCell;
use url::Url;

use crate::account::inventory::Field;
use crate::build_dir::{BuildDir, BuildError};
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, Tried};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use crate::release::{ChoiceError, Release};
use crate::resolve::git::Wanted;
use crate::resolve::{Candidate, LaidOut, ResolveError, SourceTier};
use jar::Published;
use plan::{Attempt, Plan, Project};
use repository::{Coordinates, Description, Repository};

/// The key of a copy of Reproducible Central's folder `content` among the configured registries.
pub const HINTS: &str = "buildspecs";

/// The Maven ecosystem.
#[derive(Debug)]
pub struct Maven {
    context: Context,
    repository: OnceCell<Url>,
}

/// One file of a release in a repository.
#[derive(Clone, Debug)]
pub struct Listing {
    repository: Repository,
    release: Coordinates,
    /// What the file's name has behind the version, such as `-sources.jar`.
    ending: String,
    /// Read together with the file, so that a failing repository is an error and no lack of facts.
    description: Arc<OnceCell<Description>>,
}

/// Facts about how a published file was made.
#[derive(Debug)]
pub struct Facts {
    listing: Listing,
    description: Description,
    published: Published,
    /// What the POM beside a jar makes its users fetch.
    fields: Vec<Field>,
}

/// What a file is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    Jar,
    Sources,
    Pom,
}

impl Maven {
    /// Creates the ecosystem. Asks the repository and Maven nothing yet.
    pub fn new(context: Context) -> Self {
        Self { context, repository: OnceCell::new() }
    }

    async fn repository(&self, package: &Purl) -> Result<Repository, AddressError> {
        let configured = self.context.registries.get(PackageType::Maven.as_str()).map(String::as_str);
        let base = match address::named_by(package) {
            Some(named) => named?,
            None => self.repository.get_or_try_init(|| default_repository(configured)).await?.clone(),
        };
        Ok(Repository { base: with_slash(base), http: self.context.http.clone() })
    }
}

impl Listing {
    /// `None` for a file that is not rebuilt.
    fn part(&self) -> Option<Part> {
        [(".jar", Part::Jar), ("-sources.jar", Part::Sources), (".pom", Part::Pom)]
            .into_iter()
            .find(|(own, _)| *own == self.ending)
            .map(|it| it.1)
    }

    async fn description(&self) -> Result<&Description, RegistryError> {
        self.description.get_or_try_init(|| self.repository.describe(&self.release)).await
    }

    fn listed(self) -> Option<Listed<Self>> {
        let (file, url) =
            (self.release.file(&self.ending).parse().ok()?, self.repository.address(&self.release, &self.ending)?.to_string());
        let view = RegistryView { url, size_bytes: 0, index_checksum: None, published_at: None, observed_at: SystemTime::now().into() };
        Some(Listed { file, view, refusal: None, listing: self })
    }
}

impl Ecosystem for Maven {
    type Listing = Listing;
    type Facts = Facts;
    type Manifest = Project;
    type Attempt = Attempt;
    type Plan = Plan;

    const BUILD_TYPE: &'static str = "urn:quorate:build/maven/v1";
    const FALLBACK_ORDER: &'static [SourceTier] = &[SourceTier::Git];
    const GIVEN: Given = Given::LaidOut;

    async fn list(&self, package: &Purl, wanted: Option<&FileName>) -> Result<Listed<Listing>, ListError> {
        let (repository, release) = (self.repository(package).await?, Coordinates::of(package)?);
        let description = repository.describe(&release).await?;
        let named = || Some(package.qualifier("classifier").map(|it| format!("-{it}")).unwrap_or_default()).filter(|it| !it.is_empty());
        let usual = format!("{}.{}", named().unwrap_or_default(), package.qualifier("type").unwrap_or(description.pom.extension()));
        let ending = match wanted {
            Some(file) => {
                file.as_str().strip_prefix(&release.file("")).filter(|ending| ending.starts_with(['.', '-'])).ok_or_else(|| {
                    ChoiceError::UnknownFile { package: Box::new(package.clone()), file: file.clone(), known: release.file(&usual) }
                })?
            }
            None => &usual,
        };
        let published_at = repository.uploaded_at(&release, ending).await?;
        let listing = Listing { repository, release, ending: ending.to_owned(), description: Arc::new(description.into()) };
        let listed = listing.listed().ok_or_else(|| ChoiceError::InvalidFile { package: Box::new(package.clone()) })?;
        Ok(Listed { view: RegistryView { published_at, ..listed.view }, ..listed })
    }

    fn named(&self, package: &Purl, _: &Listed<Listing>) -> Purl {
        package.clone().without_qualifier("classifier").without_qualifier("type")
    }

    async fn download(&self, Listed { listing, .. }: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        listing.description().await?;
        listing.repository.download(&listing.release, &listing.ending, limit, &self.context.cache).await
    }

    async fn facts(&self, Listed { listing, .. }: Listed<Listing>, download: &Download) -> Facts {
        let (path, description) = (download.path.clone(), listing.description.get().cloned().unwrap_or_default());
        let (part, stamp) = (listing.part(), description.output_timestamp);
        let published = tokio::task::spawn_blocking(move || Published::read(&path, part, stamp)).await.unwrap_or_default();
        let fields = if part == Some(Part::Jar) { description.pom.fields.clone() } else { Vec::new() };
        Facts { listing, description, published, fields }
    }

    fn refusal(&self, facts: &Facts) -> Option<NotAttemptedReason> {
        facts.listing.part().is_none().then_some(NotAttemptedReason::UnsupportedKind)
    }

    async fn candidates(&self, _: SourceTier, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        self.context.git.candidates(&wanted(release), &self.context.cache).await
    }

    fn find(&self, _: &Release<Facts>, candidate: &Candidate, tree: &Path) -> Result<(PathBuf, Project), ResolveError> {
        let folder = candidate.directory.clone().unwrap_or_default();
        let project = Project::read(tree, &folder)?;
        Ok((folder, project))
    }

    fn next_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, _: &Candidate) -> Option<Attempt> {
        plan::next_attempt(tried, &release.facts)
    }

    async fn plan(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        at: &LaidOut<Project>,
        attempt: &Attempt,
    ) -> Result<Plan, BuildError> {
        plan::plan(&self.context, release, candidate, at, *attempt).await
    }

    fn describe(&self, plan: &Plan) -> Described {
        plan.describe()
    }

    async fn fetch(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &Plan) -> Result<Inputs, BuildError> {
        match plan {
            Plan::Pom { .. } => Ok(Inputs::default()),
            Plan::Build(plan) => build::fetch(&self.context, &release.facts.listing, build_dir, plan).await,
        }
    }

    async fn rebuild(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &Plan) -> Result<Built, BuildError> {
        match plan {
            Plan::Pom { text, .. } => {
                let (digest, _) = self.context.cache.put(text)?;
                Ok(Built { name: release.file.clone(), digest, size_bytes: text.len() as u64, violations: Vec::new(), assists: Vec::new() })
            }
            Plan::Build(plan) => build::rebuild(&self.context, release, build_dir, plan).await,
        }
    }
}

fn wanted(release: &Release<Facts>) -> Wanted<'_> {
    let Facts { listing, description, published, .. } = &release.facts;
    let artifacts = [&listing.release.artifact].into_iter().chain(&description.parents);
    let projects = description.repositories.iter().filter_map(|address| address.rsplit('/').next());
    // The release plugin names a tag after the topmost module.
    let names = artifacts.map(String::as_str).chain(projects).chain(["v"]).map(str::to_owned);
    Wanted {
        repositories: &description.repositories,
        directory: None,
        commit: None,
        names: names.collect(),
        version: listing.release.version.clone(),
        published_at: release.registry.published_at,
        members: published.members.clone(),
        versions: crate::resolve::git::VersionRule::Semver,
        manifest: &listing.release,
        settings: &release.settings,
    }
}
