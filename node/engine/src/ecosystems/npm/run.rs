//! Fetches and builds for one attempt, with as much as it may take over from earlier builds.

use std::io;
use std::sync::Mutex;
use std::time::Duration;

use quorate_inspect::release::Release;
use quorate_proto::result::Phase;
use tokio::sync::{OnceCell, OwnedMutexGuard};

use super::plan::recipe::Recipe;
use super::plan::scripts::Step;
use super::plan::{Effort, Install, InstalledBy, Work};
use super::rebuild::bench::Bench;
use super::rebuild::{self, Build};
use super::release::{self, Facts};
use super::shared::{InUse, Installation, Site, Terms};
use super::{Npm, PackagePlan, fetch};
use crate::build_dir::shelf::{Origin, locked};
use crate::build_dir::{BuildDir, BuildError, Cause, Failure, is_look_up};
use crate::fetch::Inputs;
use crate::rebuild::{Built, blocking};

/// Longest build with the project's tests. They must not hold up the answer about a file that differs.
const FULL_BUILD_TIME_MAX: Duration = Duration::from_mins(2);

/// What the attempts for one source pass on to each other.
#[derive(Debug, Default)]
pub(super) struct Search {
    /// The installation between fetching and building.
    in_use: Mutex<Option<InUse>>,
    /// The installation of the last attempt.
    last: Mutex<Option<Installation>>,
    /// The installations and scripts that have failed.
    failed: Mutex<Vec<(Scripts, Failure)>>,
    /// Makes other packages of the workspace wait for this search.
    place: OnceCell<Option<OwnedMutexGuard<()>>>,
}

/// Everything that decides whether the scripts of an attempt succeed.
#[derive(Debug, PartialEq, Eq)]
struct Scripts {
    terms: Terms,
    steps: Vec<Step>,
    recipe: Option<Recipe>,
    skipped: Vec<String>,
}

impl Search {
    /// Gives an attempt the failure of an earlier one at once, if it would do the same up to that point.
    pub(super) fn refuse_repetition(&self, work: &Work, bench: &Bench) -> Result<(), Failure> {
        let Some(scripts) = Scripts::of(work, bench) else { return Ok(()) };
        let is_repeated = |(known, failure): &&(Scripts, Failure)| match failure.phase {
            Phase::Fetch => known.terms == scripts.terms,
            Phase::Plan | Phase::Build => *known == scripts,
        };
        locked(&self.failed).iter().find(is_repeated).map_or(Ok(()), |(_, failure)| Err(failure.clone()))
    }
}

impl Scripts {
    fn of(work: &Work, bench: &Bench) -> Option<Self> {
        let terms = Terms::of(work, bench)?;
        Some(Self { terms, steps: work.steps.clone(), recipe: work.recipe.clone(), skipped: work.skipped.clone() })
    }
}

impl PackagePlan {
    /// The commit under which the package shares with others. Only a lock file gives all packages of a workspace the same requirements.
    fn shares_under(&self, release: &Release<Facts>) -> Option<&Origin> {
        let Work { install, folder, root, version, .. } = &self.work;
        let is_locked = install.as_ref().is_some_and(|install| install.by == InstalledBy::Lock);
        // A version that is written into the source comes from the registry.
        self.origin.as_ref().filter(|_| is_locked && folder != root && version.is_none() && release.way.is_usual())
    }

    /// Remembers a failure for [`Search::refuse_repetition`], unless a shortcut may have caused it.
    fn remember(&self, error: &BuildError) {
        if let (BuildError::Failed(failure), false) = (error, self.turn.took_shortcut.is_raised()) {
            locked(&self.turn.search.failed).extend(Scripts::of(&self.work, &self.bench).map(|scripts| (scripts, failure.clone())));
        }
    }

    /// Makes the failure of an attempt with a shortcut one that says nothing about the release. Limits would stop a longer build too.
    fn discounted(&self, error: BuildError) -> BuildError {
        match error {
            BuildError::Failed(mut failure) if self.turn.took_shortcut.is_raised() && failure.cause != Cause::Stopped => {
                failure.violations.retain(|violation| !is_look_up(violation));
                let summary = format!("a build with shortcuts does not count: {}", failure.summary);
                Failure { violations: failure.violations, ..Failure::found(Phase::Plan, summary) }.into()
            }
            error => error,
        }
    }
}

impl Npm {
    /// Installs the requirements, or moves in an installation that has them.
    pub(super) async fn install(
        &self,
        release: &Release<Facts>,
        build_dir: &BuildDir,
        plan: &PackagePlan,
        install: &Install,
    ) -> Result<Inputs, BuildError> {
        let PackagePlan { work, bench, turn, .. } = plan;
        let machine = self.machine(release, work).await?;
        turn.took_shortcut.raise_if(install.is_partial);
        let (root, terms) = (build_dir.folder().to_owned(), Terms::of(work, bench).expect("the work has an installation"));
        let site = if_possible(move || Site::of(&root, terms)).await;
        let mut found = locked(&turn.search.last).take_if(|last| site.as_ref().is_some_and(|site| last.is_same_as(site)));
        if let (None, Some(site), Some(origin), Effort::Least) = (&found, &site, plan.shares_under(release), turn.effort) {
            turn.search.place.get_or_init(|| self.installations.queue(origin)).await;
            found = self.installations.take(origin, |other| other.serves(site, work, &machine.withheld));
            turn.took_shortcut.raise_if(found.is_some());
        }
        let root = build_dir.folder().to_owned();
        let (inputs, in_use) = if let Some(found) = found {
            let (into, own) = (root.clone(), work.clone());
            let (found, start) = blocking(move || Ok(found.move_in(&into, &own)?)).await?;
            build_dir.hand_over()?;
            (found.inputs().clone(), Some(blocking(move || Ok(found.in_use(root, &start)?)).await?))
        } else {
            let installed = fetch::install(build_dir, bench, install, machine).await;
            let inputs = installed.inspect_err(|error| plan.remember(error)).map_err(|error| plan.discounted(error))?;
            let (fetched, store) = (inputs.clone(), build_dir.another()?);
            let record = move || site.map(|site| site.installed(root, fetched, store)).transpose();
            (inputs, if_possible(record).await.flatten())
        };
        *locked(&turn.search.in_use) = in_use;
        Ok(inputs)
    }

    /// Builds and packs, and passes the installation on.
    pub(super) async fn build(&self, release: &Release<Facts>, build_dir: &BuildDir, plan: &PackagePlan) -> Result<Built, BuildError> {
        let PackagePlan { work, bench, turn, .. } = plan;
        turn.took_shortcut.raise_if(!work.checkers.is_empty());
        let mut in_use = locked(&turn.search.in_use).take();
        if turn.effort == Effort::Full {
            let build = tokio::time::timeout(FULL_BUILD_TIME_MAX, Box::pin(rebuild::rebuild(build_dir, bench, work, &self.context.cache)));
            let summary = format!("with all scripts, the build was stopped after {} seconds", FULL_BUILD_TIME_MAX.as_secs());
            return build.await.map_err(|_| Failure::found(Phase::Build, summary))?;
        }
        let built = Box::pin(self.make(release, build_dir, plan, &mut in_use)).await;
        let is_published = match &built {
            Ok(built) => self.has_published_files(built, release).await,
            Err(_) => false,
        };
        match in_use {
            Some(in_use) if is_published || in_use.assist().is_some() => self.pass_on(in_use, is_published, release, plan).await,
            Some(mut in_use) => {
                in_use.forget_build();
                let last = if_possible(move || in_use.move_out()).await;
                *locked(&turn.search.last) = last;
            }
            None => {}
        }
        let built = built.and_then(|built| {
            if is_published || !turn.took_shortcut.is_raised() {
                return Ok(built);
            }
            Err(Failure { violations: built.violations, ..Failure::found(Phase::Build, "it made other files than the published ones") }
                .into())
        });
        built.map_err(|error| plan.discounted(error))
    }

    async fn make(
        &self,
        release: &Release<Facts>,
        build_dir: &BuildDir,
        plan: &PackagePlan,
        in_use: &mut Option<InUse>,
    ) -> Result<Built, BuildError> {
        let PackagePlan { work, bench, .. } = plan;
        let shared = in_use.as_ref().and_then(InUse::assist);
        let mut build = Build::new(build_dir, bench);
        build.run_scripts(work, in_use.as_ref().map_or(0, InUse::scripts_done)).await.inspect_err(|error| plan.remember(error))?;
        if let Some(own) = in_use.take_if(|_| plan.shares_under(release).is_some()) {
            let calls = build.calls(work);
            *in_use = Some(blocking(move || Ok(own.record_build(calls))).await?);
        }
        let mut tarball = build.finish(work, &self.context.cache).await?;
        tarball.assists.extend(shared);
        Ok(tarball)
    }

    /// Leaves the installation to other packages of the workspace. They get the files of this build only if it made the published ones.
    async fn pass_on(&self, mut in_use: InUse, is_published: bool, release: &Release<Facts>, plan: &PackagePlan) {
        let Some(origin) = plan.shares_under(release) else { return };
        if !is_published {
            in_use.forget_build();
        }
        in_use.used_by(&plan.work.name);
        if let Some(installation) = if_possible(move || in_use.move_out()).await {
            self.installations.put(origin.clone(), installation);
        }
    }

    /// Whether a tarball has the published files with their contents. The comparison is still to come.
    async fn has_published_files(&self, built: &Built, release: &Release<Facts>) -> bool {
        if built.digest == release.digest {
            return true;
        }
        let Some(path) = self.context.cache.get(built.digest) else { return false };
        if_possible(move || release::read_archive(&path)).await.is_some_and(|archive| archive.members == release.facts.archive.members)
    }
}

/// Does blocking work that only saves time, so that its failure is no error.
async fn if_possible<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> Option<T> {
    let done = tokio::task::spawn_blocking(work).await.ok()?;
    done.inspect_err(|error| tracing::debug!(%error, "cannot share the work of a build")).ok()
}
