//! Builds a release again before generated code accuses it. SPEC source-comparison: Control builds.

use quorate_proto::Timestamp;
use quorate_proto::result::SourceKind;

use super::PackageRoute;
use crate::ecosystem::{PackageEcosystem, assist};
use crate::finding::Finding;
use crate::pipeline::fallback::{Approach, Sources, Target};
use crate::pipeline::record::Record;
use crate::pipeline::{Found, Job, RebuildError};

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    /// Tries the tool versions of the control, and then the same ones again. A match takes the place of the first rebuild.
    pub(super) async fn build_again(&mut self, record: &mut Record) -> Result<(), RebuildError> {
        let weighed = self.weighed.as_ref().expect("the judge needs weights before a second build");
        let of_control = weighed.control.and_then(|control| self.comparison.previous[control.predecessor].published_at);
        let mut others = Vec::new();
        for tools_until in of_control.map(Some).into_iter().chain([None]) {
            let reason = "the publisher still had the tools of the previous release";
            let Some(finding) = Box::pin(self.build_with_tools(tools_until, None, reason, record)).await? else { continue };
            if finding.outcome.reproduces() {
                (self.weighed, self.rebuilt) = (None, None);
                return self.take(finding).await;
            }
            if let Some(path) = finding.outcome.rebuilt().and_then(|rebuilt| self.engine.cache().get(rebuilt.digest)) {
                others.push(self.rebuilt_contents(&path).await?);
            }
        }
        self.weigh_with_others(&others);
        Ok(())
    }

    /// Builds the release's commit with the tools that the registry had at a time; by default, at the upload.
    ///
    /// With an `approach`, no other is tried. `reason` says in the result why that time was chosen.
    pub(super) async fn build_with_tools(
        &self,
        until: Option<Timestamp>,
        approach: Option<Approach<E::Attempt>>,
        reason: &str,
        record: &mut Record,
    ) -> Result<Option<Finding>, RebuildError> {
        let Target { ecosystem, release, .. } = *self.target;
        let job = Job { file: Some(release.file.clone()), artifact_path: Some(release.path.clone()), ..Job::of(release.package.clone()) };
        let Found::Release(mut again, _) = self.engine.look_up(ecosystem, &job, record).await? else { return Ok(None) };
        (again.settings, again.way) = (release.settings.clone(), release.way.clone());
        again.registry.published_at = until.or(release.registry.published_at);
        let commit = self.built.as_ref().and_then(|first| first.source.as_ref()?.commit.as_ref());
        let candidates: Vec<_> =
            self.comparison.located.candidates.iter().filter(|one| one.source.commit.as_ref() == commit).cloned().collect();
        let target = Target { release: &again, recipe: self.recipe.as_ref(), ..*self.target };
        let mut finding = match approach.zip(candidates.first()) {
            Some((approach, candidate)) => self.engine.repeat(&target, candidate, approach, record).await?,
            None => self.engine.search(&target, Sources { first: Some(Ok(candidates)), fallbacks: &[] }, record).await?.finding,
        };
        finding.registry = release.registry.clone();
        finding.assists.extend(until.map(|until| assist("tools-until", &until.to_string(), reason)));
        Ok(finding.source.as_ref().is_some_and(|source| source.kind == SourceKind::Git).then_some(finding))
    }
}
