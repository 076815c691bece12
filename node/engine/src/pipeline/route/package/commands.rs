//! Doubts a build that ran a changed release workflow, because one line there could otherwise get any payload verified.
//!
//! SPEC source-comparison: When a rebuild counts.

use quorate_inspect::memory::PreviousRelease;
use quorate_inspect::source::ResolveError;
use serde_json::Value;

use super::PackageRoute;
use crate::ecosystem::{PackageEcosystem, WORKFLOW_ACTION, WORKFLOW_COMMANDS, WORKFLOW_VARIABLES};
use crate::pipeline::RebuildError;
use crate::pipeline::inputs::SETTLED_AGE;
use crate::pipeline::route::Route as _;
use crate::pipeline::uncounted::Doubt;
use crate::workflow::Texts;

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    /// Returns a doubt if the build's workflow differs from that of an earlier release, for as long as the release would not pass without
    /// the rebuild. So such a match clears no failure and ends no hold, but causes none.
    pub(super) async fn doubt_about_commands(&self) -> Result<Option<Doubt>, RebuildError> {
        let of_workflow = [WORKFLOW_COMMANDS, WORKFLOW_ACTION, WORKFLOW_VARIABLES];
        let built = self.built();
        let has_used_workflow = built.assists.iter().any(|assist| of_workflow.contains(&assist.name.as_str()));
        let source = built.source.as_ref().filter(|_| has_used_workflow && !self.engine.is_rehearsal);
        let Some((repository, commit)) = source.and_then(|source| Some((&source.uri, source.commit.as_ref()?))) else { return Ok(None) };
        let Some(version) = Box::pin(self.release_with_other_workflows(&self.workflows_of(repository, commit).await?)).await? else {
            return Ok(None);
        };
        let problem = Box::pin(self.engine.problem_without_rebuild(self.target.release, self.released_at())).await;
        Ok(problem.map(|(problem, recheck_at)| Doubt {
            subject: "the release workflow".to_owned(),
            reason: format!("its release workflow has changed since {version}, and without a rebuild the release {problem}"),
            recheck_at,
        }))
    }

    /// Returns the version of a previous release that was published by other `workflows`.
    ///
    /// It looks back to the first release that is settled, so that an attacker gains nothing by making two releases in a row.
    async fn release_with_other_workflows(&self, workflows: &[Value]) -> Result<Option<String>, RebuildError> {
        let previous = if self.case().has_looked_back {
            self.comparison.previous.clone()
        } else {
            Box::pin(self.comparison.with_previous_releases()).await?.previous
        };
        for PreviousRelease { version, repository, commit, published_at, .. } in previous.iter() {
            if workflows != self.workflows_of(repository, commit).await? {
                return Ok(Some(version.clone()));
            }
            if published_at.is_some_and(|time| time.plus(SETTLED_AGE) <= self.released_at()) {
                break;
            }
        }
        Ok(None)
    }

    /// Reads the release workflows of a commit. A commit that is gone has none.
    async fn workflows_of(&self, repository: &str, commit: &str) -> Result<Vec<Value>, RebuildError> {
        let context = &self.engine.context;
        let found = context.git.with_commit(repository, commit, &context.cache).await?;
        let Some((repository, kind)) = found.zip(self.target.release.package.kind()) else { return Ok(Vec::new()) };
        let texts = Texts::of_commit(&repository, commit).await.map_err(ResolveError::from)?;
        Ok(texts.release_documents(kind))
    }
}
