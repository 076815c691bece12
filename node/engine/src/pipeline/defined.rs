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
use super::recipes::{CommittedFile, DEFINITION, printed, require_recipes};
use super::record::Record;
use super::route::Routed;
use super::{Engine, Found, Job, RebuildError, now};
use crate::build_dir::{BuildError, Failure};
use crate::ecosystem::{Ecosystem, Tried};
use crate::recipe::WrittenRecipe;

/// The name of an assist that reports an override which no longer fits.
const DRIFT: &str = "definition-drift";

/// The first plan that a node would build.
#[derive(Default)]
struct FirstPlan {
    /// Its source and its settings, in the fields of a definition. They are known in part even if nothing could be planned.
    settings: Settings,
    recipe: Option<String>,
    /// Why nothing could be planned.
    obstacle: Option<String>,
}

/// Whether a plan follows the recipes that people have written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Recipes {
    Followed,
    Ignored,
}

impl FirstPlan {
    fn failed(obstacle: &dyn ToString) -> Self {
        Self { obstacle: Some(obstacle.to_string()), ..Self::default() }
    }
}

impl Engine {
    /// Infers the source and settings of a build, in the fields of a definition. Builds nothing.
    pub fn infer<'a>(&'a self, job: &'a Job) -> BoxFuture<'a, Result<Settings, RebuildError>> {
        Box::pin(async move { Ok(self.plan_job(job, Recipes::Ignored).await?.settings) })
    }

    /// Prints the recipe of the first attempt for a package. Builds nothing.
    pub fn recipe<'a>(&'a self, job: &'a Job) -> BoxFuture<'a, Result<String, RebuildError>> {
        Box::pin(async move {
            require_recipes(&job.without_secret().package)?;
            let FirstPlan { recipe, obstacle, .. } = self.plan_job(job, Recipes::Followed).await?;
            let package = job.without_secret().package;
            recipe.ok_or_else(|| RebuildError::Lacking(format!("{package} has no recipe: {}", obstacle.unwrap_or_default())))
        })
    }

    async fn plan_job(&self, job: &Job, recipes: Recipes) -> Result<FirstPlan, RebuildError> {
        let job = &job.without_secret().with_chosen_file()?;
        let plan = async {
            match job.package.kind() {
                Some(PackageType::Cargo) => Box::pin(self.plan_as(&self.cargo, job, recipes)).await,
                Some(PackageType::Deb) => Box::pin(self.plan_as(&self.deb, job, recipes)).await,
                Some(PackageType::Golang) => Box::pin(self.plan_as(&self.golang, job, recipes)).await,
                Some(PackageType::Maven) => Box::pin(self.plan_as(&self.maven, job, recipes)).await,
                Some(PackageType::Npm) => Box::pin(self.plan_as(&self.npm, job, recipes)).await,
                Some(PackageType::Pypi) => Box::pin(self.plan_as(&self.pypi, job, recipes)).await,
                None => Err(RebuildError::Ecosystem(Box::new(job.package.clone()))),
            }
        };
        self.inspector.scope(&job.package).run(plan).await
    }

    async fn plan_as<E: Routed>(&self, ecosystem: &E, job: &Job, recipes: Recipes) -> Result<FirstPlan, RebuildError> {
        let record = Record::begin(now(), E::BUILD_TYPE, self.host().await?);
        match self.look_up(ecosystem, job, &record).await? {
            Found::Release(release, None) => self.first_plan(ecosystem, &release, recipes).await,
            Found::Release(..) | Found::Ended(_) => Ok(FirstPlan::failed(&"this machine does not rebuild its file")),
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
        let inferred = self.first_plan(ecosystem, &release, Recipes::Ignored).await?.settings;
        record.lap("infer");
        let is_free = |field: &Field| !(ordered.contains_key(field) || way.newest_tools && matches!(field, Field::Tool(_)));
        let used: Vec<_> = definition.overrides.iter().filter(|change| is_free(&change.field)).collect();
        let defined = used.iter().map(|change| (change.field.clone(), change.to.clone()));
        let release = Release { settings: defined.chain(ordered).collect(), way, ..release };
        let said = used.into_iter().map(|change| override_assist(change, definition));
        let drifted = definition.drift(&inferred).into_iter().map(drift_assist);
        Ok((release, said.chain(drifted).collect()))
    }

    async fn first_plan<E: Ecosystem>(
        &self,
        ecosystem: &E,
        release: &Release<E::Facts>,
        recipes: Recipes,
    ) -> Result<FirstPlan, RebuildError> {
        let candidate = match first_candidate(ecosystem, release).await {
            Ok(candidate) => candidate,
            Err(error) => return Ok(FirstPlan::failed(&error)),
        };
        let supplied = match self.recipes.find(&release.package) {
            _ if recipes == Recipes::Ignored => None,
            Some(own) => Some(Arc::clone(own)),
            None => match CommittedFile::of(&candidate, &release.package).await? {
                Some(CommittedFile { path, supplied: Err(reason), .. }) => {
                    return Ok(FirstPlan::failed(&format!("{}: {reason}", path.display())));
                }
                found => found.and_then(|file| file.supplied.ok()),
            },
        };
        let (build_dir, source) = (self.build_dir()?, &candidate.source);
        let mut settings = Settings::from([(Field::Repository, source.uri.clone())]);
        settings.extend(source.commit.clone().map(|commit| (Field::Commit, commit)));
        let laid_out = match lay_out(&candidate, ecosystem, release, &build_dir).await {
            Ok(laid_out) => laid_out,
            Err(error) => return Ok(FirstPlan { settings, ..FirstPlan::failed(&error) }),
        };
        settings.insert(Field::Directory, laid_out.folder.to_string_lossy().into_owned());
        let written = supplied.as_ref().map(|supplied| &supplied.recipe);
        let described = match first_attempt(ecosystem, release, &candidate, &laid_out, written).await {
            Ok(plan) => ecosystem.describe(&plan),
            Err(error) => return Ok(FirstPlan { settings, ..FirstPlan::failed(&error) }),
        };
        settings.extend(described.settings);
        Ok(FirstPlan { settings, recipe: described.parameters.get("recipe").and_then(printed), obstacle: None })
    }
}

/// Plans the first attempt that has a plan. A rebuild goes on in the same way if a workflow needs an action that cannot be had.
async fn first_attempt<E: Ecosystem>(
    ecosystem: &E,
    release: &Release<E::Facts>,
    candidate: &Candidate,
    laid_out: &LaidOut<E::Manifest>,
    written: Option<&WrittenRecipe>,
) -> Result<E::Plan, BuildError> {
    let (mut tried, mut last) = (Vec::new(), Failure::found(Phase::Plan, "the source cannot be built"));
    while let Some(attempt) =
        ecosystem.hinted_attempt(&tried, release, &laid_out.manifest).or_else(|| ecosystem.next_attempt(&tried, release, candidate))
    {
        last = match ecosystem.plan_with(release, candidate, laid_out, &attempt, written).await {
            Err(BuildError::Failed(failure)) if written.is_none() => failure,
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
