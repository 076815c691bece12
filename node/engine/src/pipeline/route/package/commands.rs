//! Doubts a build whose release workflow has changed.
//!
//! If such a build matches, one new line in the workflow could get any payload verified. If it differs, the cause may be a new part of the
//! workflow that the node has left out. SPEC source-comparison: When a rebuild counts.

use quorate_inspect::memory::PreviousRelease;
use quorate_inspect::source::ResolveError;

use super::PackageRoute;
use crate::ecosystem::{PackageEcosystem, WORKFLOW_ACTION, WORKFLOW_COMMANDS, WORKFLOW_VARIABLES};
use crate::pipeline::RebuildError;
use crate::pipeline::inputs::SETTLED_AGE;
use crate::pipeline::route::Route as _;
use crate::pipeline::uncounted::Doubt;
use crate::workflow::{Part, Texts};

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    /// Returns a doubt if the build's workflow differs from that of an earlier release, for as long as the release would not pass without
    /// the rebuild. So such a match clears no failure and ends no hold, but causes none.
    pub(super) async fn doubt_about_commands(&self) -> Result<Option<Doubt>, RebuildError> {
        let of_workflow = [WORKFLOW_COMMANDS, WORKFLOW_ACTION, WORKFLOW_VARIABLES];
        let has_used_workflow = self.built().assists.iter().any(|assist| of_workflow.contains(&assist.name.as_str()));
        if !has_used_workflow || self.engine.is_rehearsal {
            return Ok(None);
        }
        let Some(change) = Box::pin(self.workflow_change()).await? else { return Ok(None) };
        let problem = Box::pin(self.engine.problem_without_rebuild(self.target.release, self.released_at())).await;
        Ok(problem.map(|(problem, recheck_at)| Doubt {
            subject: "the release workflow".to_owned(),
            reason: format!("{change}, and without a rebuild the release {problem}"),
            recheck_at,
        }))
    }

    /// Returns a doubt if the build went without an action or a variable that is new in the release workflow.
    ///
    /// A control build cannot show what such a part does to the files, because the previous release was made without it.
    pub(super) async fn doubt_about_new_part(&self) -> Result<Option<Doubt>, RebuildError> {
        let Some((kind, previous)) = self.target.release.package.kind().zip(self.comparison.previous.first()) else { return Ok(None) };
        let Some(own) = self.own_workflows().await? else { return Ok(None) };
        let earlier = self.workflows_of(&previous.repository, &previous.commit).await?.unreliable_parts(kind);
        let has_run = |action: &str| self.built().assists.iter().any(|assist| assist.name == WORKFLOW_ACTION && assist.value == action);
        let subject = own.unreliable_parts(kind).difference(&earlier).find_map(|part| match part {
            Part::Action(action) => (!has_run(action)).then(|| format!("the action {action}")),
            Part::Variable { name, .. } => Some(format!("the variable {name}")),
        });
        Ok(subject.map(|subject| {
            let reason = format!("it differs, but went without {subject}, which has changed in the workflow since {}", previous.version);
            Doubt { subject, reason, recheck_at: None }
        }))
    }

    /// Says how the release workflow differs from that of a previous release, if it does.
    ///
    /// It looks back to the first release that is settled, so that an attacker gains nothing by making two releases in a row.
    async fn workflow_change(&self) -> Result<Option<String>, RebuildError> {
        let Some((kind, own)) = self.target.release.package.kind().zip(self.own_workflows().await?) else { return Ok(None) };
        let own = own.release_documents(kind);
        let previous = if self.case().has_looked_back {
            self.comparison.previous.clone()
        } else {
            Box::pin(self.comparison.with_previous_releases()).await?.previous
        };
        for PreviousRelease { version, repository, commit, published_at, .. } in previous.iter() {
            let earlier = self.workflows_of(repository, commit).await?.release_documents(kind);
            let differs =
                |place: &usize| own.get(*place).map(|(_, document)| document) != earlier.get(*place).map(|(_, document)| document);
            let changed = (0..own.len().max(earlier.len())).find(differs).and_then(|place| own.get(place).or(earlier.get(place)));
            if let Some((file, _)) = changed {
                return Ok(Some(format!("its release workflow has changed since {version}, in {}", file.display())));
            }
            if published_at.is_some_and(|time| time.plus(SETTLED_AGE) <= self.released_at()) {
                break;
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
