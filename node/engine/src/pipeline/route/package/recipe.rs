//! Builds a package by the recipe that its maintainers have committed. See `docs/reference/recipes.md`.
//!
//! If it misses, an inferred recipe may still match. Its differences are judged only if earlier releases have it too, so that a new or
//! changed one never causes a hold.

use quorate_inspect::memory::PreviousRelease;
use quorate_proto::comparison::DifferenceClass;
use quorate_proto::result::{Assist, Outcome};

use super::PackageRoute;
use crate::ecosystem::PackageEcosystem;
use crate::pipeline::RebuildError;
use crate::pipeline::fallback::{Searched, Sources, Target};
use crate::pipeline::recipes::CommittedFile;
use crate::pipeline::record::Record;

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    /// Searches with the committed recipe if there is one, and with inferred recipes unless its match counts.
    pub(super) async fn search(&mut self, sources: Sources<'_>, record: &mut Record) -> Result<Searched<E::Attempt>, RebuildError> {
        let Self { engine, target, .. } = *self;
        let candidate = sources.first.iter().flatten().flatten().next().filter(|_| target.recipe.is_none()).cloned();
        let committed = match &candidate {
            Some(candidate) => CommittedFile::of(candidate, &target.release.package).await?,
            None => None,
        };
        let Some(file) = committed else { return engine.search(target, sources, record).await };
        let supplied = match &file.supplied {
            Ok(supplied) => supplied,
            Err(reason) => return Ok(noting(engine.search(target, sources, record).await?, file.unused(reason))),
        };
        let own = Sources { first: Some(Ok(Vec::from_iter(candidate))), fallbacks: &[] };
        let followed = engine.search(&Target { recipe: Some(supplied), ..*target }, own, record).await?;
        self.recipe = Some(supplied.clone());
        let is_match = followed.finding.outcome.reproduces();
        let doubt = Box::pin(self.doubt_about_recipe(&file, &followed.finding.outcome)).await?;
        if is_match && doubt.is_none() {
            return Ok(followed);
        }
        let inferred = engine.search(target, sources, record).await?;
        let is_more_complete = lacking_files(&inferred.finding.outcome) < lacking_files(&followed.finding.outcome);
        if !inferred.finding.outcome.reproduces() && (is_match || (doubt.is_none() && !is_more_complete)) {
            return Ok(followed);
        }
        self.recipe = None;
        Ok(noting(inferred, file.unused(doubt.as_deref().unwrap_or("it makes another file than the published one"))))
    }

    /// Says why the outcome of a committed recipe cannot be relied on, if it cannot.
    async fn doubt_about_recipe(&self, file: &CommittedFile, outcome: &Outcome) -> Result<Option<String>, RebuildError> {
        if let Outcome::BuildFailed { summary, .. } | Outcome::SandboxViolation { summary, .. } | Outcome::SourceUnavailable { summary } =
            outcome
        {
            return Ok(Some(format!("its build failed: {summary}")));
        }
        let previous = self.unsettled_previous().await?;
        let is_changed = self.recipe_change(&previous).await?.is_some();
        if outcome.reproduces() {
            let is_doubted = is_changed && Box::pin(self.problem_without_rebuild()).await.is_some();
            return Ok(is_doubted.then(|| "it is new or changed, so only the inferred recipe's match counts so far".to_owned()));
        }
        let doubt = match previous.first().filter(|_| !is_changed) {
            None => "it is new or changed for this package, and it makes another file than the published one",
            Some(nearest) if file.is_inherited && !Box::pin(self.reproduces(nearest)).await? => {
                "it may be meant for another package, because it does not reproduce the previous release either"
            }
            Some(_) => return Ok(None),
        };
        Ok(Some(format!("{doubt}. `quorate-node rebuild --recipe` shows the differences")))
    }

    /// Says since when the committed recipe differs from that of one of the `previous` releases, if it does.
    pub(super) async fn recipe_change(&self, previous: &[PreviousRelease]) -> Result<Option<String>, RebuildError> {
        let Some((own, kind)) = self.comparison.located.candidates.first().zip(self.target.release.package.kind()) else { return Ok(None) };
        let Some(head) = own.head() else { return Ok(None) };
        let (context, folder) = (&self.engine.context, own.directory.clone().unwrap_or_default());
        let Some(file) = CommittedFile::find(&head.repository, &head.commit, &folder, kind).await? else { return Ok(None) };
        for PreviousRelease { version, repository, commit, .. } in previous {
            let earlier = match context.git.with_commit(repository, commit, &context.cache).await? {
                Some(repository) => CommittedFile::find(&repository, commit, &folder, kind).await?,
                None => None,
            };
            if !earlier.is_some_and(|earlier| earlier.is_same(&file)) {
                return Ok(Some(format!("its recipe has changed since {version}, in {}", file.path.display())));
            }
        }
        Ok(None)
    }
}

/// Counts the published files that a build with differences has not made. Any other outcome lacks all.
fn lacking_files(outcome: &Outcome) -> usize {
    let Outcome::Different { differences, .. } = outcome else { return usize::MAX };
    differences.members.iter().filter(|difference| difference.class == DifferenceClass::OnlyPublished).count()
}

fn noting<A>(mut searched: Searched<A>, unused: Assist) -> Searched<A> {
    searched.finding.assists.insert(0, unused);
    searched
}
