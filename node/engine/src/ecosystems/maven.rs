//! Rebuilds the jars, source jars and POMs of a Maven repository. Implements `docs/spec/build-types.md`, section "Maven".

mod build;
mod hints;
mod jdk;
mod plan;
mod proxy;
pub mod watch;

use std::path::{Path, PathBuf};
use std::sync::Arc;

pub use quorate_inspect::registry::maven::{Facts, Listing};
use quorate_inspect::registry::maven::{MavenRepository, Part};
use quorate_inspect::registry::{PackageRegistry as _, Registry as _};
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, LaidOut, ResolveError, SourceTier};
use quorate_proto::result::Assist;
use quorate_proto::result::NotAttemptedReason;
use quorate_proto::{FileName, Purl};
use quorate_registries::{Download, RegistryError};
use quorate_rules::contents::Contents;
use quorate_rules::differences::DifferenceWeight;

use crate::build_dir::{BuildDir, BuildError};
use crate::ecosystem::PackageEcosystem;
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, Tried};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use plan::{Attempt, Plan, Project};

/// The key of a copy of Reproducible Central's folder `content` among the configured registries.
pub const HINTS: &str = "buildspecs";

/// The Maven ecosystem.
#[derive(Debug)]
pub struct Maven {
    context: Context,
    pub(crate) reader: MavenRepository,
}

impl Maven {
    /// Creates the ecosystem. Asks the repository and Maven nothing yet.
    pub fn new(context: Context) -> Self {
        Self { reader: MavenRepository::new(Arc::new(context.services())), context }
    }
}

impl PackageEcosystem for Maven {
    type Reader = MavenRepository;

    fn reader(&self) -> &MavenRepository {
        &self.reader
    }

    fn weight_of_other_tools(published: &Contents, rebuilt: &Contents, assists: &[Assist]) -> Option<DifferenceWeight> {
        quorate_rules::packaging::maven::weight_of_other_tools(published, rebuilt, assists)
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
        self.reader.list(package, wanted).await
    }

    async fn download(&self, listed: &Listed<Listing>, limit: u64) -> Result<Download, RegistryError> {
        self.reader.download(listed, limit).await
    }

    async fn facts(&self, listed: Listed<Listing>, download: &Download) -> Facts {
        self.reader.facts(listed, download).await
    }

    fn named(&self, package: &Purl, _: &Listed<Listing>) -> Purl {
        self.reader.canonical_name(package)
    }

    fn refusal(&self, facts: &Facts) -> Option<NotAttemptedReason> {
        MavenRepository::refusal(facts)
    }

    async fn candidates(&self, _: SourceTier, release: &Release<Facts>) -> Result<Vec<Candidate>, ResolveError> {
        self.reader.commits(release).await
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
                Ok(Built::by_node(release.file.clone(), digest, text.len() as u64))
            }
            Plan::Build(plan) => build::rebuild(&self.context, release, build_dir, plan).await,
        }
    }
}
