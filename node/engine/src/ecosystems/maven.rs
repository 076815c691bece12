//! Rebuilds the jars, source jars and POMs of a Maven repository. Implements `docs/spec/build-types.md`, section "Maven".

mod attempts;
mod hints;
mod javac;
mod plan;
pub mod watch;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_inspect::definition::Field;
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
use quorate_rules::packaging::maven::pom::POM;
use serde_json::{Map, json};

use crate::build_dir::{BuildDir, BuildError};
use crate::ecosystem::PackageEcosystem;
use crate::ecosystem::{Context, Described, Ecosystem, Given, ListError, Listed, Tried, object};
use crate::executor::subject::{OwnRegistry, Subject};
use crate::executor::{Execution, Executor};
use crate::fetch::Inputs;
use crate::rebuild::Built;
use crate::recipe::{Output, ToolName, WrittenRecipe};
use attempts::Attempt;
use hints::Hints;
use javac::Library;
use plan::Project;

/// The key of a copy of Reproducible Central's folder `content` among the configured registries.
pub const HINTS: &str = "buildspecs";

/// The Maven ecosystem.
#[derive(Debug)]
pub struct Maven {
    context: Context,
    pub(crate) executor: Executor,
    pub(crate) reader: MavenRepository,
}

impl Maven {
    /// Creates the ecosystem. Asks the repository and Maven nothing yet.
    pub fn new(context: Context) -> Self {
        Self { reader: MavenRepository::new(Arc::new(context.services())), executor: Executor::new(context.clone()), context }
    }
}

impl PackageEcosystem for Maven {
    type Reader = MavenRepository;

    fn reader(&self) -> &MavenRepository {
        &self.reader
    }

    fn needs_build_tool(release: &Release<Facts>) -> bool {
        release.facts.listing.part() != Some(Part::Jar)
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
    type Plan = Execution;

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

    fn find(&self, release: &Release<Facts>, candidate: &Candidate, tree: &Path) -> Result<(PathBuf, Project), ResolveError> {
        let folder = candidate.directory.clone().unwrap_or_default();
        let library = (!Self::needs_build_tool(release))
            .then(|| Library::read(&release.path, &release.facts.listing.release.version, tree))
            .transpose()?;
        let project = Project::read(tree, &folder, library)?;
        Ok((folder, project))
    }

    fn next_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, _: &Candidate) -> Option<Attempt> {
        attempts::by_maven(tried, &release.facts)
    }

    fn hinted_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, project: &Project) -> Option<Attempt> {
        attempts::by_javac(tried, &release.facts, project)
    }

    fn reusable_attempts(&self) -> Vec<Attempt> {
        javac::JDKS.map(Attempt::Javac).into()
    }

    async fn plan(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        at: &LaidOut<Project>,
        attempt: &Attempt,
    ) -> Result<Execution, BuildError> {
        self.plan_with(release, candidate, at, attempt, None).await
    }

    async fn plan_with(
        &self,
        release: &Release<Facts>,
        candidate: &Candidate,
        at: &LaidOut<Project>,
        &attempt: &Attempt,
        written: Option<&WrittenRecipe>,
    ) -> Result<Execution, BuildError> {
        let listing = &release.facts.listing;
        let plan = match attempt {
            Attempt::Maven(run) if listing.part() == Some(Part::Pom) => plan::plan(release, at, run, Hints::default())?,
            Attempt::Maven(run) => plan::plan(release, at, run, Hints::of(&self.context, &listing.release).await?)?,
            Attempt::Javac(jdk) => javac::plan(release, at.manifest.library.as_ref(), jdk)?,
        };
        let plan = plan.following(written)?;
        let registry = OwnRegistry::Maven(listing.repository.clone(), at.manifest.withheld(release));
        self.executor.prepare(plan, Subject::new(candidate, &release.file, release.registry.published_at, registry)).await
    }

    fn describe(&self, execution: &Execution) -> Described {
        let [java, maven] = [ToolName::Java, ToolName::Maven].map(|name| execution.recipe.tools.get(&name).cloned().unwrap_or_default());
        let step = match &execution.recipe.output {
            Output::Maven(step) => step,
            Output::Jar { .. } => return execution.describe(format!("javac {java}"), object(json!({ "java": java }))),
            _ => return execution.describe(POM.to_owned(), Map::new()),
        };
        let runs = 1 + u8::from(step.twice);
        let parameters = json!({ "java": java, "maven": maven, "options": step.java_options, "arguments": step.arguments, "runs": runs });
        let described = execution.describe(format!("Maven {maven}, JDK {java}"), object(parameters));
        Described {
            settings: [("java", java), ("maven", maven)].map(|(tool, version)| (Field::Tool(tool.to_owned()), version)).into(),
            ..described
        }
    }

    async fn fetch(&self, _: &Release<Facts>, build_dir: &BuildDir, execution: &Execution) -> Result<Inputs, BuildError> {
        self.executor.fetch(execution, build_dir).await
    }

    async fn rebuild(&self, _: &Release<Facts>, build_dir: &BuildDir, execution: &Execution) -> Result<Built, BuildError> {
        self.executor.finish(execution, build_dir).await
    }
}
