//! Doubts a build whose release workflow or committed recipe has changed.
//!
//! If such a build matches, one new line in the workflow could get any payload verified. If it differs, the cause may be a new part of the
//! workflow that the node has left out. SPEC source-comparison: When a rebuild counts.

use quorate_inspect::memory::PreviousRelease;
use quorate_inspect::source::ResolveError;
use quorate_proto::Timestamp;
use quorate_proto::result::Assist;
use quorate_proto::result::uncounted::LEFT_OUT_PART;

use super::PackageRoute;
use crate::ecosystem::{COMMITTED_RECIPE, PackageEcosystem, WORKFLOW_ACTION, WORKFLOW_COMMANDS, WORKFLOW_VARIABLES, assist};
use crate::pipeline::RebuildError;
use crate::pipeline::inputs::SETTLED_AGE;
use crate::pipeline::route::Route as _;
use crate::pipeline::uncounted::Doubt;
use crate::workflow::Texts;

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    /// Returns a doubt if the build's workflow or recipe differs from that of an earlier release, for as long as the release would not pass without
    /// the rebuild. So such a match clears no failure and ends no hold, but causes none.
    pub(super) async fn doubt_about_commands(&self) -> Result<Option<Doubt>, RebuildError> {
        let of_workflow = [WORKFLOW_COMMANDS, WORKFLOW_ACTION, WORKFLOW_VARIABLES];
        let has_used = |names: &[&str]| self.built().assists.iter().any(|assist| names.contains(&assist.name.as_str()));
        let (has_used_workflow, has_used_recipe) = (has_used(&of_workflow), has_used(&[COMMITTED_RECIPE]));
        if !(has_used_workflow || has_used_recipe) || self.engine.is_rehearsal {
            return Ok(None);
        }
        let previous = self.unsettled_previous().await?;
        let of_recipe = if has_used_recipe { self.recipe_change(&previous).await? } else { None };
        let of_workflow = if has_used_workflow { Box::pin(self.workflow_change(&previous)).await? } else { None };
        let changed = of_recipe.map(|change| ("the recipe", change)).or(of_workflow.map(|change| ("the release workflow", change)));
        let Some((subject, change)) = changed else { return Ok(None) };
        Ok(Box::pin(self.problem_without_rebuild()).await.map(|(problem, recheck_at)| Doubt {
            subject: subject.to_owned(),
            reason: format!("{change}, so the result without a rebuild stands: the release {problem}"),
            recheck_at,
        }))
    }

    /// Says why the release would not pass without a rebuild, and when that may end.
    pub(super) async fn problem_without_rebuild(&self) -> Option<(String, Option<Timestamp>)> {
        self.engine.problem_without_rebuild(self.target.release, self.released_at()).await
    }

    /// Returns the previous releases up to the first that is settled, so that an attacker gains nothing by making two releases in a row.
    pub(super) async fn unsettled_previous(&self) -> Result<Vec<PreviousRelease>, RebuildError> {
        let previous = if self.case().has_looked_back {
            self.comparison.previous.clone()
        } else {
            Box::pin(self.comparison.with_previous_releases()).await?.previous
        };
        let is_settled = |one: &PreviousRelease| one.published_at.is_some_and(|time| time.plus(SETTLED_AGE) <= self.released_at());
        let count = previous.iter().position(is_settled).map_or(previous.len(), |place| place + 1);
        Ok(previous[..count].to_vec())
    }

    /// Returns an assist if the build may have gone without a part of the release workflow that the previous release did not have.
    ///
    /// A control build cannot show what such a part does to the files.
    pub(super) async fn new_part_left_out(&self) -> Result<Option<Assist>, RebuildError> {
        let Some((kind, previous)) = self.target.release.package.kind().zip(self.comparison.previous.first()) else { return Ok(None) };
        let Some(own) = self.own_workflows().await? else { return Ok(None) };
        let earlier = self.workflows_of(&previous.repository, &previous.commit).await?.unreliable_parts(kind);
        let run_actions = || self.built().assists.iter().filter(|assist| assist.name == WORKFLOW_ACTION);
        let parts = own.unreliable_parts(kind);
        let left_out = parts.difference(&earlier).find(|part| run_actions().all(|action| !part.name.ends_with(&action.value)));
        Ok(left_out.map(|part| {
            let reason = format!(
                "the rebuild went without {}, which is new in the release workflow or has other inputs than for {}",
                part.name, previous.version
            );
            assist(LEFT_OUT_PART, &part.name, &reason)
        }))
    }

    /// Says how the release workflow differs from that of one of the `previous` releases, if it does.
    async fn workflow_change(&self, previous: &[PreviousRelease]) -> Result<Option<String>, RebuildError> {
        let Some((kind, own)) = self.target.release.package.kind().zip(self.own_workflows().await?) else { return Ok(None) };
        let own = own.release_documents(kind);
        for PreviousRelease { version, repository, commit, .. } in previous {
            let earlier = self.workflows_of(repository, commit).await?.release_documents(kind);
            let differs =
                |place: &usize| own.get(*place).map(|(_, document)| document) != earlier.get(*place).map(|(_, document)| document);
            let changed = (0..own.len().max(earlier.len())).find(differs).and_then(|place| own.get(place).or(earlier.get(place)));
            if let Some((file, _)) = changed {
                return Ok(Some(format!("its release workflow has changed since {version}, in {}", file.display())));
            }
        }
        Ok(None)
    }

    /// Reads the workflows of the commit that was built. `None` if the build had another source.
    async fn own_workflows(&self) -> Result<Option<Texts>, RebuildError> {
        let Some((repository, commit)) = self.built().source.as_ref().and_then(|source| Some((&source.uri, source.commit.as_ref()?)))
        else {
            return Ok(None);
        };
        self.workflows_of(repository, commit).await.map(Some)
    }

    /// Reads the workflows of a commit. A commit that is gone has none.
    async fn workflows_of(&self, repository: &str, commit: &str) -> Result<Texts, RebuildError> {
        let context = &self.engine.context;
        let Some(repository) = context.git.with_commit(repository, commit, &context.cache).await? else { return Ok(Texts::default()) };
        Ok(Texts::of_commit(&repository, commit).await.map_err(ResolveError::from)?)
    }
}
