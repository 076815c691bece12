//! Plans a build without making it: to print its recipe, and to apply a reviewed definition.
//!
//! The settings are inferred first, so that a result can say what a definition has changed, and whether it still fits.

use std::mem;
use std::sync::Arc;

use futures::future::BoxFuture;
use quorate_inspect::definition::{Definition, Drift, Field, Override, Settings};
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, LaidOut, ResolveError};
use quorate_proto::PackageType;
use quorate_proto::result::{Assist, Outcome, Phase};

use super::fallback::lay_out;
use super::recipes::{DEFINITION, Supplied, committed, printed, takes_no_recipe};
use super::record::Record;
use super::route::Routed;
use super::{Engine, Found, Job, RebuildError, now};
use crate::build_dir::{BuildError, Failure};
use crate::ecosystem::{Described, Ecosystem, Tried};

/// The name of an assist that reports an override which no longer fits.
const DRIFT: &str = "definition-drift";

impl Engine {
    /// Infers the source and settings of a build, in the fields of a definition. Builds nothing.
    pub fn infer<'a>(&'a self, job: &'a Job) -> BoxFuture<'a, Result<Settings, RebuildError>> {
        Box::pin(async move {
            let job = &job.without_secret().with_chosen_file()?;
            let infer = async {
                match job.package.kind() {
                    Some(PackageType::Cargo) => Box::pin(self.infer_as(&self.cargo, job)).await,
                    Some(PackageType::Deb) => Box::pin(self.infer_as(&self.deb, job)).await,
                    Some(PackageType::Golang) => Box::pin(self.infer_as(&self.golang, job)).await,
                    Some(PackageType::Maven) => Box::pin(self.infer_as(&self.maven, job)).await,
                    Some(PackageType::Npm) => Box::pin(self.infer_as(&self.npm, job)).await,
                    Some(PackageType::Pypi) => Box::pin(self.infer_as(&self.pypi, job)).await,
                    None => Err(RebuildError::Ecosystem(Box::new(job.package.clone()))),
                }
            };
            self.inspector.scope(&job.package).run(infer).await
        })
    }

    /// Prints the recipe of the first attempt for a package. Builds nothing.
    pub fn recipe<'a>(&'a self, job: &'a Job) -> BoxFuture<'a, Result<String, RebuildError>> {
        Box::pin(async move {
            let job = &job.without_secret().with_chosen_file()?;
            let plan = async {
                match job.package.kind() {
                    Some(PackageType::Cargo) => Box::pin(self.recipe_as(&self.cargo, job)).await,
                    Some(PackageType::Maven) => Box::pin(self.recipe_as(&self.maven, job)).await,
                    Some(PackageType::Npm) => Box::pin(self.recipe_as(&self.npm, job)).await,
                    Some(PackageType::Pypi) => Box::pin(self.recipe_as(&self.pypi, job)).await,
                    Some(PackageType::Deb | PackageType::Golang) | None => Err(takes_no_recipe(&job.package)),
                }
            };
            self.inspector.scope(&job.package).run(plan).await
        })
    }

    async fn recipe_as<E: Routed>(&self, ecosystem: &E, job: &Job) -> Result<String, RebuildError> {
        let lacking = |reason: &str| RebuildError::Lacking(format!("{} has no recipe: {reason}", job.package));
        let record = Record::begin(now(), E::BUILD_TYPE, self.host().await?);
        let Found::Release(release, None) = self.look_up(ecosystem, job, &record).await? else {
            return Err(lacking("this machine does not rebuild its file"));
        };
        let candidate = first_candidate(ecosystem, &release).await.map_err(|error| lacking(&error.to_string()))?;
        let supplied = match (self.recipes.find(&release.package), committed(&candidate, &release.package).await?) {
            (Some(own), _) => Some(Arc::clone(own)),
            (None, Some((_, Ok(supplied)))) => Some(Arc::new(supplied)),
            (None, Some((file, Err(reason)))) => return Err(lacking(&format!("{}: {reason}", file.path.display()))),
            (None, None) => None,
        };
        let (_, described) = self.first_plan(ecosystem, &release, &candidate, supplied.as_deref()).await?;
        let described = described.map_err(|reason| lacking(&reason))?;
        described.parameters.get("recipe").and_then(printed).ok_or_else(|| takes_no_recipe(&job.package))
    }

    async fn infer_as<E: Routed>(&self, ecosystem: &E, job: &Job) -> Result<Settings, RebuildError> {
        let record = Record::begin(now(), E::BUILD_TYPE, self.host().await?);
        match self.look_up(ecosystem, job, &record).await? {
            Found::Release(release, None) => self.inferred(ecosystem, &release).await,
            Found::Release(..) | Found::Ended(_) => Ok(Settings::new()),
        }
    }

    /// Gives a release the settings of its definition. Returns it with the assists that say so.
    pub(super) async fn defined<E: Ecosystem>(
        &self,
        definition: &Definition,
        ecosystem: &E,
        mut release: Release<E::Facts>,
        record: &mut Record,
    ) -> Result<(Release<E::Facts>, Vec<Assist>), RebuildError> {
        // What somebody ordered has priority, and is no drift.
        let (ordered, way) = (mem::take(&mut release.settings), mem::take(&mut release.way));
        let inferred = self.inferred(ecosystem, &release).await?;
        record.lap("infer");
        let is_free = |field: &Field| !(ordered.contains_key(field) || way.newest_tools && matches!(field, Field::Tool(_)));
        let used: Vec<_> = definition.overrides.iter().filter(|change| is_free(&change.field)).collect();
        let defined = used.iter().map(|change| (change.field.clone(), change.to.clone()));
        let release = Release { settings: defined.chain(ordered).collect(), way, ..release };
        let said = used.into_iter().map(|change| override_assist(change, definition));
        let drifted = definition.drift(&inferred).into_iter().map(drift_assist);
        Ok((release, said.chain(drifted).collect()))
    }

    /// Makes the first plan that the node would build, and returns it in the fields of a definition.
    async fn inferred<E: Ecosystem>(&self, ecosystem: &E, release: &Release<E::Facts>) -> Result<Settings, RebuildError> {
        let Ok(candidate) = first_candidate(ecosystem, release).await else { return Ok(Settings::new()) };
        let (folder, described) = self.first_plan(ecosystem, release, &candidate, None).await?;
        let source = candidate.source;
        let known = [(Field::Repository, Some(source.uri)), (Field::Commit, source.commit), (Field::Directory, folder)];
        let known = known.into_iter().filter_map(|(field, value)| Some((field, value?)));
        Ok(known.chain(described.unwrap_or_default().settings).collect())
    }

    /// Returns the package's directory in a source, and its first plan or the reason why it has none.
    async fn first_plan<E: Ecosystem>(
        &self,
        ecosystem: &E,
        release: &Release<E::Facts>,
        candidate: &Candidate,
        supplied: Option<&Supplied>,
    ) -> Result<(Option<String>, Result<Described, String>), RebuildError> {
        let build_dir = self.build_dir()?;
        let laid_out = match lay_out(candidate, ecosystem, release, &build_dir).await {
            Ok(laid_out) => laid_out,
            Err(error) => return Ok((None, Err(error.to_string()))),
        };
        let folder = Some(laid_out.folder.to_string_lossy().into_owned());
        let plan = match supplied {
            Some(supplied) => ecosystem.plan_written(release, candidate, &laid_out, &supplied.recipe).await,
            None => inferred_plan(ecosystem, release, candidate, &laid_out).await,
        };
        Ok((folder, plan.map(|plan| ecosystem.describe(&plan)).map_err(|error| error.to_string())))
    }
}

/// Plans the first attempt that has a plan. A rebuild goes on in the same way if a workflow needs an action that cannot be had.
async fn inferred_plan<E: Ecosystem>(
    ecosystem: &E,
    release: &Release<E::Facts>,
    candidate: &Candidate,
    laid_out: &LaidOut<E::Manifest>,
) -> Result<E::Plan, BuildError> {
    let (mut tried, mut last) = (Vec::new(), Failure::found(Phase::Plan, "the source cannot be built"));
    while let Some(attempt) =
        ecosystem.hinted_attempt(&tried, release, &laid_out.manifest).or_else(|| ecosystem.next_attempt(&tried, release, candidate))
    {
        last = match ecosystem.plan(release, candidate, laid_out, &attempt).await {
            Err(BuildError::Failed(failure)) => failure,
            planned => return planned,
        };
        let outcome = Outcome::BuildFailed { phase: last.phase, summary: last.summary.clone() };
        tried.push(Tried { attempt, outcome, cause: Some(last.cause), is_toolless: true });
    }
    Err(last.into())
}

/// Finds the best source of a release. The error is that of the most trustworthy tier.
async fn first_candidate<E: Ecosystem>(ecosystem: &E, release: &Release<E::Facts>) -> Result<Candidate, ResolveError> {
    let mut first_error = None;
    for tier in E::FALLBACK_ORDER {
        match ecosystem.candidates(*tier, release).await.map(|all| all.into_iter().next()) {
            Ok(Some(candidate)) => return Ok(candidate),
            found => first_error = first_error.or(found.err()),
        }
    }
    Err(first_error.unwrap_or_else(|| ResolveError::None("no source was found".to_owned())))
}

fn override_assist(change: &Override, definition: &Definition) -> Assist {
    let before = change.instead_of.as_deref().unwrap_or("nothing");
    Assist {
        name: DEFINITION.to_owned(),
        value: format!("{} = {} instead of {before}", change.field, change.to),
        reason: format!("{} ({})", definition.reason, definition.digest),
    }
}

fn drift_assist(drift: Drift) -> Assist {
    let word = |value: Option<String>| value.unwrap_or_else(|| "nothing".to_owned());
    Assist {
        name: DRIFT.to_owned(),
        value: format!("{}: {}", drift.field, word(drift.found)),
        reason: format!("inference found {} when the definition was reviewed", word(drift.reviewed)),
    }
}
