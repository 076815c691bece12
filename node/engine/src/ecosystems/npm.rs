//! Rebuilds npm packages. See `docs/spec/build-types.md`, section "npm".
//!
//! [`source`] reads the project, [`plan`] infers a recipe from it, and the executor runs that. If the result does not match, `attempts`
//! decides whether another recipe is worth a try. This module only connects them with the registry and the pipeline.

pub(crate) mod addon;
pub(crate) mod addon_info;
mod attempts;
pub(crate) mod bundle;
pub mod plan;
pub mod resolve;
pub mod source;
pub mod watch;
mod zlib;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_inspect::definition::Field;
use quorate_inspect::registry::npm::NpmRegistry;
pub use quorate_inspect::registry::npm::release;
use quorate_inspect::registry::{PackageRegistry as _, Registry as _};
use quorate_inspect::release::Release;
use quorate_inspect::release::unpublished::Unpublished;
use quorate_inspect::source::{Candidate, LaidOut, ResolveError, SourceTier};
use quorate_proto::result::{Assist, Phase, Tool};
use quorate_proto::{Digest, FileName, Purl, Timestamp};
use quorate_registries::attestation::Attestation;
use quorate_registries::{Download, RegistryError};
use release::{Facts, Published};
use serde_json::json;

use crate::build_dir::{BuildDir, BuildError, Failure, locked};
use crate::ecosystem::{
    Context, Described, Ecosystem, Given, LEFT_OUT_ACTION, ListError, Listed, PackageEcosystem, Tried, assist, object, refuse_environment,
    tools_in_words,
};
pub use crate::executor::proxies::npm as proxy;
use crate::executor::subject::{OwnRegistry, Subject, UploadValue, from_upload};
use crate::executor::toolchains::action::FetchedAction;
pub use crate::executor::toolchains::node::machine as environment;
pub use crate::executor::toolchains::npm as toolchain;
use crate::executor::{Execution, Executor};
use crate::fetch::Inputs;
use crate::finding::Finding;
use crate::rebuild::Built;
use crate::recipe::{Command, ToolName, Versions, WrittenRecipe};
use plan::Evidence;
use plan::attempt::{Attempt, Effort, Steps, View};
use plan::era::Zlib;
use plan::packer::Packer;
use plan::workflow::Workflow;
use proxy::Withheld;
use source::Source;

/// The longest build with the project's tests. They must not hold up the answer about a file that differs.
const FULL_BUILD_TIME_MAX: Duration = Duration::from_mins(2);
/// The value of the parameter `installedBy` if the date has chosen the versions.
const BY_TIME: &str = "time";

/// The npm ecosystem.
#[derive(Debug)]
pub struct Npm {
    context: Context,
    pub(crate) reader: NpmRegistry,
    pub(crate) executor: Executor,
    /// The line of zlib of each artifact that was already tested, by the artifact's digest.
    zlib_lines: Mutex<BTreeMap<Digest, Option<Zlib>>>,
}

/// A recipe that is ready to run, with what the provenance says besides.
#[derive(Debug)]
pub struct BuildPlan {
    execution: Execution,
    effort: Effort,
    /// The names of the workflow and the scripts.
    scripts: Vec<String>,
    /// The name of the project's lock file.
    lock_file: Option<&'static str>,
    zlib: Option<Zlib>,
}

impl Npm {
    /// Creates the ecosystem. Asks the registry nothing yet.
    pub fn new(context: Context) -> Self {
        let reader = NpmRegistry::new(Arc::new(context.services()));
        Self { executor: Executor::new(context.clone()), context, reader, zlib_lines: Mutex::default() }
    }

    /// Treats these files as if this machine had run `npm publish` on them.
    pub(crate) async fn assume_published(&mut self, files: Vec<Unpublished>) {
        let machine = if files.is_empty() { None } else { environment::machine().await.ok() };
        self.reader.assume_published(files, machine.map_or_default(|machine| machine.tools));
    }

    fn evidence<'a>(&self, release: &'a Release<Facts>, source: &'a Source) -> Evidence<'a> {
        // A source is never newer than its artifact, but a mirror may report a later publication date.
        let date = source.time.into_iter().chain(release.registry.published_at.map(Timestamp::unix_seconds)).min();
        Evidence {
            facts: &release.facts,
            source,
            settings: &release.settings,
            date: date.filter(|_| !release.way.newest_tools),
            zlib: locked(&self.zlib_lines).get(&release.digest).copied().flatten(),
            toolchains: self.context.toolchains,
        }
    }

    /// Finds out which zlib has compressed the published file, if that can choose the node that packs.
    async fn test_zlib(&self, release: &Release<Facts>, source: &Source, attempt: Attempt) -> Result<(), BuildError> {
        let evidence = self.evidence(release, source);
        let is_open = attempt.steps != Steps::GitArchive && attempt.view != View::Ordered && evidence.clients(attempt).0 == Packer::Npm;
        if is_open
            && !locked(&self.zlib_lines).contains_key(&release.digest)
            && let Some(tools) = self.executor.tool_sources.of_node().await?
        {
            let line = zlib::find(&release.path, &evidence.basis(&Packer::Npm), &tools, &self.context).await?;
            locked(&self.zlib_lines).insert(release.digest, line);
        }
        Ok(())
    }

    /// Names the first action of the release workflow that cannot be had.
    async fn unavailable_action(&self, source: &Source) -> Result<Option<Assist>, BuildError> {
        for action in Workflow::of_package(source).into_iter().flat_map(|workflow| workflow.commands).filter_map(|command| command.uses) {
            if let Err(error) = FetchedAction::find(&action, &self.context).await {
                let BuildError::Failed(_) = error else { return Err(error) };
                let name = action.rsplit_once('@').unwrap_or_default().0;
                return Ok(Some(assist(LEFT_OUT_ACTION, name, "the release workflow runs it, and its commit cannot be had")));
            }
        }
        Ok(None)
    }
}

impl PackageEcosystem for Npm {
    type Reader = NpmRegistry;

    fn has_dated_inputs(built: &Finding) -> bool {
        let parameters = built.provenance.as_ref().map(|provenance| &provenance.predicate.build_definition.internal_parameters);
        parameters.and_then(|all| all.get("installedBy")).is_some_and(|by| *by == BY_TIME)
    }

    fn reader(&self) -> &NpmRegistry {
        &self.reader
    }
}

impl Ecosystem for Npm {
    type Listing = Published;
    type Facts = Facts;
    type Manifest = Source;
    type Attempt = Attempt;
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

    fn find(&self, release: &Release<Facts>, candidate: &Candidate, tree: &Path) -> Result<(PathBuf, Source), ResolveError> {
        Source::read(tree, candidate, release).map(|source| (source.folder.clone(), source))
    }

    /// Only the source shows what else is worth a try, so every other attempt comes from [`Self::hinted_attempt`].
    fn next_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, _: &Candidate) -> Option<Attempt> {
        let view = if release.way.newest_tools { View::Ordered } else { View::AsOfPublication };
        tried.is_empty().then_some(Attempt { view, ..Attempt::SCRIPTS })
    }

    fn hinted_attempt(&self, tried: &[Tried<Attempt>], release: &Release<Facts>, source: &Source) -> Option<Attempt> {
        attempts::next(self.evidence(release, source), tried).filter(|_| !release.way.newest_tools)
    }

    fn reusable_attempts(&self) -> Vec<Attempt> {
        [Effort::Least, Effort::Usual, Effort::Full].map(|effort| Attempt { effort, ..Attempt::SCRIPTS }).into()
    }

    fn left_open(&self, tried: &[Tried<Attempt>]) -> Option<Assist> {
        attempts::unfinished_scripts(tried)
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
        refuse_environment(&release.settings, "an npm build")?;
        let unavailable_action = self.unavailable_action(&laid_out.manifest).await?;
        let attempt = match written {
            Some(written) if written.has_commands() => Attempt { steps: Steps::Written, effort: Effort::Usual, ..attempt },
            Some(_) if attempt.steps == Steps::Workflow && unavailable_action.is_some() => Attempt { steps: Steps::Scripts, ..attempt },
            _ => attempt,
        };
        let source = &Source { time: candidate.time.or(laid_out.time), ..laid_out.manifest.clone() };
        self.test_zlib(release, source, attempt).await?;
        let evidence = self.evidence(release, source);
        let (mut plan, mut scripts) = plan::plan(evidence, attempt)?;
        plan.assists.extend(unavailable_action.filter(|_| attempt.steps == Steps::Scripts));
        plan.assists.extend(Workflow::left_out(source).filter(|_| written.is_none()));
        let plan = plan.following(written)?;
        if attempt.steps == Steps::Written {
            scripts = plan.recipe.build.iter().map(Command::summary).collect();
        }
        let Facts { name, version, .. } = &release.facts;
        let registry = self.reader.client_for(&release.package).await.map_err(|error| BuildError::Registry(error.to_string()))?;
        let withheld =
            Withheld { name: name.clone(), version: version.clone(), digest: release.digest, others: release.way.without.clone() };
        let subject = Subject::new(candidate, &release.file, release.registry.published_at, OwnRegistry::Npm(registry, withheld));
        let has_siblings = source.folder != source.project.root || source.project.is_pnpm_workspace;
        let shared_as = (has_siblings && release.way.is_usual()).then(|| name.to_string());
        let execution = self.executor.prepare(plan, Subject { shared_as, ..subject }).await?;
        let lock_file = source.project.lock.as_ref().map(|lock| lock.kind.file());
        Ok(BuildPlan { execution, effort: attempt.effort, scripts, lock_file, zlib: evidence.zlib })
    }

    fn describe(&self, BuildPlan { execution, scripts, lock_file, zlib, .. }: &BuildPlan) -> Described {
        let Execution { recipe, subject, tools, .. } = execution;
        let Some((node, (packer, _))) = tools.node.as_ref().zip(recipe.output.of_node()) else {
            let prefix = from_upload!(subject, UploadValue::TopFolder(top) => format!("{top}/"));
            return execution
                .describe("git archive".to_owned(), object(json!({ "packedWith": "git archive", "prefix": prefix, "scripts": [] })));
        };
        // pnpm and yarn take the place of npm.
        let with = |runtime: &[Tool], name| {
            [runtime[0].clone(), node.client(name).ok().filter(|_| name != ToolName::Npm).map_or(runtime[1].clone(), |other| other.tool)]
        };
        let install = recipe.install.iter().find_map(|step| step.of_node());
        let packing = with(&node.pack.tools, packer);
        let [packed_with, built_with] =
            [&packing, &with(&node.build.tools, install.map_or(ToolName::Npm, |(name, _)| name))].map(|tools| tools_in_words(tools));
        let installed_by = install.map(|(_, step)| match (step.versions, lock_file) {
            (Some(Versions::ForeignLock), Some(file)) => file,
            (Some(Versions::Lock) | None, Some(_)) => "lock",
            _ => BY_TIME,
        });
        let parameters = object(json!({
            "packedWith": packed_with,
            "builtWith": built_with,
            "scripts": scripts,
            "keptFiles": from_upload!(subject, UploadValue::UnchangedFiles(names) => names.len()).unwrap_or(0),
            "installedBy": installed_by,
            "registryCutoff": execution.cutoff(),
            "version": from_upload!(subject, UploadValue::Version(version) => version),
            "zlib": zlib.map(Zlib::name),
        }));
        let words =
            if scripts.is_empty() { format!("{packed_with}; packing only") } else { format!("{built_with}; {}", scripts.join(", ")) };
        let settings = packing.into_iter().map(|tool| (Field::Tool(tool.name), tool.version)).collect();
        Described { settings, ..execution.describe(words, parameters) }
    }

    async fn fetch(&self, _: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Inputs, BuildError> {
        self.executor.fetch(&plan.execution, build_dir).await
    }

    async fn rebuild(&self, _: &Release<Facts>, build_dir: &BuildDir, plan: &BuildPlan) -> Result<Built, BuildError> {
        let limit = if plan.effort == Effort::Full { FULL_BUILD_TIME_MAX } else { Duration::MAX };
        let stopped =
            |_| Failure::found(Phase::Build, format!("with all scripts, the build was stopped after {} seconds", limit.as_secs()));
        tokio::time::timeout(limit, self.executor.finish(&plan.execution, build_dir)).await.map_err(stopped)?
    }
}

/// The packaging rules, under the path that callers already use.
pub mod account {
    pub use quorate_rules::packaging::npm::NpmPackaging as NpmPacker;
}
