//! Runs a [`Recipe`]. It alone gives a build its sandbox, its proxies, its tools and the results of earlier stages.
//!
//! An execution has four stages:
//!
//! 1. It lays out the source and the [`tools`].
//! 2. It runs the steps of `install`, which reach only a recording proxy. That proxy hides the release itself and everything newer.
//! 3. It runs the commands of `build`, without a network.
//! 4. It makes the `output`, without a network. Python, cargo and Maven first tell the proxy what they need.
//!
//! The executor never reads the upload. It gets only the [values](subject::UploadValue) that the recipe allows.

pub(crate) mod cargo;
mod commands;
pub(crate) mod go;
pub(crate) mod jar;
pub(crate) mod maven;
pub(crate) mod npm;
pub mod npm_lock;
pub(crate) mod proxies;
pub(crate) mod python;
pub(crate) mod session;
pub(crate) mod stages;
pub(crate) mod subject;
pub(crate) mod toolchains;
pub(crate) mod tools;

use std::sync::Mutex;

use quorate_inspect::git::repository::adopt::Head;
use quorate_inspect::git::repository::remote::Depth;
use quorate_inspect::tarball::UNPACKED_BYTES_MAX;
use quorate_proto::result::{Assist, Phase};
use quorate_proto::{Digest, Timestamp};
use serde_json::{Map, Value, json};

use crate::build_dir::{BuildDir, BuildError, Failure, locked};
use crate::ecosystem::{Context, Described};
use crate::fetch::{Inputs, check_out};
use crate::rebuild::Built;
use crate::recipe::{Git, Install, Output, Recipe, Variables, Versions};
use session::{Notes, Progress, Session};
use stages::{StageCache, StageKey};
use subject::{Plan, Subject};
use tools::{ToolSources, Tools};

/// Runs recipes, and keeps their stages for later ones.
#[derive(Debug)]
pub(crate) struct Executor {
    pub(crate) tool_sources: Box<ToolSources>,
    stages: StageCache<Notes>,
}

/// One run of a recipe, whose tools are at hand.
#[derive(Debug)]
pub struct Execution {
    /// The recipe, with the exact version of each tool and only those values of the upload that the build takes.
    pub(crate) recipe: Recipe,
    pub(crate) subject: Subject,
    pub(crate) tools: Tools,
    /// The assists of the planner.
    assists: Vec<Assist>,
    /// The state between [`Executor::fetch`] and [`Executor::finish`].
    progress: Mutex<Progress>,
}

impl Executor {
    pub(crate) fn new(context: Context) -> Self {
        Self { tool_sources: Box::new(ToolSources::new(context)), stages: StageCache::default() }
    }

    /// Gets the tools of a recipe, and drops the values of the upload that it does not allow.
    pub(crate) async fn prepare(&self, plan: Plan, mut subject: Subject) -> Result<Execution, BuildError> {
        let Plan { mut recipe, assists, upload } = plan;
        let tools = Box::pin(self.tool_sources.get(&recipe, &subject)).await?;
        recipe.tools.extend(tools.versions());
        subject.upload = upload.into_iter().filter(|taken| recipe.from_upload.contains(&taken.value.kind())).collect();
        recipe.from_upload = subject.upload.iter().map(|taken| taken.value.kind()).collect();
        Ok(Execution { recipe, subject, tools, assists, progress: Mutex::default() })
    }

    /// Runs the recipe until it needs nothing more from a registry. `dir` has the files of the source.
    pub(crate) async fn fetch(&self, execution: &Execution, dir: &BuildDir) -> Result<Inputs, BuildError> {
        let mut session = self.session(execution, dir);
        let fetched = Box::pin(self.fetch_in(&mut session)).await;
        session.conclude(fetched)?;
        let inputs = session.report_inputs();
        *locked(&execution.progress) = session.progress;
        Ok(inputs)
    }

    /// Runs the rest of the recipe, and stores the file that it makes.
    pub(crate) async fn finish(&self, execution: &Execution, dir: &BuildDir) -> Result<Built, BuildError> {
        let mut session = self.session(execution, dir);
        let built = Box::pin(finish_in(&mut session)).await;
        let built = session.conclude(built)?;
        Ok(Built { violations: session.new_violations().to_vec(), assists: session.progress.notes.assists, ..built })
    }

    /// Runs the commands of a recipe whose output stays in the tree. Returns their forbidden actions and the assists of the build.
    pub(crate) async fn finish_in_tree(&self, execution: &Execution, dir: &BuildDir) -> Result<(Vec<String>, Vec<Assist>), BuildError> {
        let mut session = self.session(execution, dir);
        let ended = Box::pin(commands::run_all(&mut session)).await;
        session.conclude(ended)?;
        Ok((session.new_violations().to_vec(), session.progress.notes.assists))
    }

    fn session<'a>(&'a self, execution: &'a Execution, dir: &'a BuildDir) -> Session<'a> {
        let Execution { recipe, subject, tools, progress, .. } = execution;
        Session { context: &self.tool_sources.context, recipe, subject, tools, dir, progress: std::mem::take(&mut locked(progress)) }
    }

    async fn fetch_in(&self, session: &mut Session<'_>) -> Result<(), BuildError> {
        let Session { recipe, subject, tools, dir, .. } = *session;
        lay_out_source(session).await?;
        tools.lay_out(recipe, dir).await?;
        dir.hand_over()?;
        match &recipe.output {
            Output::Python(step) => {
                let mut pip = Box::pin(python::Pip::begin(session, step)).await?;
                install_and_build(session).await?;
                Box::pin(pip.install_for_backend(session)).await
            }
            Output::Cargo(step) => {
                install_and_build(session).await?;
                cargo::fetch(session, step).await
            }
            Output::Maven(step) => {
                install_and_build(session).await?;
                maven::fetch(session, step).await
            }
            // The key of a stage does not cover the dependencies that the upload names.
            Output::Jar { .. } => install(session).await,
            _ if recipe.install.is_empty() => Ok(()),
            _ => {
                session.progress.stages = self.stages.lease(&subject.candidate.source, dir, &["src", "tools"]).await;
                session.progress.installed = installation_key(session);
                if !commands::resume(session).await? {
                    install(session).await?;
                    session.save_stage(session.progress.installed).await;
                }
                Ok(())
            }
        }
    }
}

impl Execution {
    /// Returns the moment from which the build's registries hide uploads.
    pub(crate) fn cutoff(&self) -> Option<Timestamp> {
        self.recipe.registry_as_of.cutoff(self.subject.released_at)
    }

    /// Returns the variables that the recipe and the upload give the build.
    pub(crate) fn variables(&self) -> Variables {
        self.subject.variables(&self.recipe)
    }

    /// Describes the execution for a provenance. `parameters` are those of the ecosystem's build type.
    pub(crate) fn describe(&self, words: String, mut parameters: Map<String, Value>) -> Described {
        parameters.insert("recipe".to_owned(), json!(self.recipe));
        let of_upload = self.subject.upload.iter().flat_map(|taken| &taken.assists);
        let assists = self.tools.assists.iter().chain(&self.assists).chain(of_upload).cloned().collect();
        Described { words, parameters, assists, tools: self.tools.described(), ..Described::default() }
    }
}

/// Gives the source the form that the recipe asks for. No code of the project has run yet, so no link can lead out of the tree.
async fn lay_out_source(session: &Session<'_>) -> Result<(), BuildError> {
    let Session { recipe, subject, dir, .. } = *session;
    if let Some(path) = &recipe.source.path {
        dir.place_source(path);
    }
    let head = subject.candidate.head();
    if let Some(head) = head.as_ref().filter(|_| recipe.source.crlf) {
        let written = head.repository.export_with_crlf(&head.commit, &dir.replace_source()?, UNPACKED_BYTES_MAX).await;
        written.map_err(std::io::Error::other)?;
    }
    match (&recipe.output, head, recipe.source.git) {
        (Output::Cargo(_), ..) => return cargo::lay_out_source(session).await,
        (_, Some(head), Git::Commit) => check_out(dir, &Head { depth: Depth::Tips, ..head }).await?,
        (_, Some(head), Git::History) => check_out(dir, &Head { depth: Depth::History, ..head }).await?,
        (_, _, Git::Staged) => return Err(Failure::found(Phase::Plan, "only `cargo/package` can use `git = \"staged\"`").into()),
        _ => {}
    }
    match &recipe.output {
        Output::Python(step) => python::lay_out_source(session, step).await,
        _ => Ok(npm::pack::keep_unchanged_files(session)?),
    }
}

/// Returns the digest of everything besides the source that decides which files are installed.
fn installation_key(session: &Session<'_>) -> StageKey {
    let Session { recipe, subject, tools, dir, .. } = *session;
    let is_locked = |step: &Install| step.of_node().is_some_and(|(_, step)| step.versions == Some(Versions::Lock) && step.only.is_empty());
    let cutoff = session.cutoff().filter(|_| !recipe.install.iter().all(is_locked));
    let digests: Vec<Option<Digest>> = tools.of_build().iter().map(|tool| tool.digest).collect();
    StageKey::default().then(&(
        &recipe.source,
        dir.source_inside(),
        &recipe.tools,
        digests,
        &recipe.install,
        cutoff,
        subject.registry.npm_url(),
    ))
}

async fn install(session: &mut Session<'_>) -> Result<(), BuildError> {
    for step in &session.recipe.install {
        match step {
            Install::Go {} => go::download(session).await?,
            Install::Cargo { directories } => cargo::compiler::fetch(session, directories).await?,
            Install::Jars { artifacts } => Box::pin(jar::class_path::download(session, artifacts)).await?,
            // They go into the backend's environment, together with its own requirements.
            Install::Pip { .. } if matches!(session.recipe.output, Output::Python(_)) => {}
            Install::Pip { .. } => return Err(Failure::found(Phase::Plan, "`pip/install` works only with `python/build`").into()),
            Install::Npm(_) | Install::Pnpm(_) | Install::Yarn(_) | Install::Bun(_) => Box::pin(npm::install::run(session, step)).await?,
        }
    }
    Ok(())
}

/// Runs everything that comes before an output which needs the proxy itself.
async fn install_and_build(session: &mut Session<'_>) -> Result<(), BuildError> {
    install(session).await?;
    commands::run_all(session).await
}

async fn finish_in(session: &mut Session<'_>) -> Result<Built, BuildError> {
    commands::run_all(session).await?;
    match &session.recipe.output {
        Output::NpmPack(_) | Output::PnpmPack(_) | Output::YarnPack(_) => npm::pack::run(session).await,
        Output::GitArchive {} => npm::pack::git_archive(session).await,
        Output::Python(step) => python::build(session, step).await,
        Output::Cargo(step) => cargo::package(session, step).await,
        Output::Maven(step) => maven::package(session, step).await,
        Output::Pom { directory } => maven::pom(session, directory),
        Output::Jar { directory } => jar::pack(session, directory).await,
        Output::ActionFiles {} => Err(Failure::found(Phase::Plan, "`action/files` makes no file").into()),
    }
}
