//! The route of a Debian package. It has a signed source and no uploader, so its source archive is compared with upstream's tag.

use quorate_inspect::error::answered;
use quorate_inspect::source::{Candidate, ResolveError, SourceTier};
use quorate_proto::result::{Outcome, Source};
use quorate_rules::judge::case::Case;
use quorate_rules::judge::{Need, Ruling};
use quorate_rules::report::draft::AccountDraft;

use super::{Route, Routed, conclude, facts_of};
use crate::ecosystem::Ecosystem;
use crate::ecosystems::deb::{Deb, upstream};
use crate::finding::Finding;
use crate::pipeline::fallback::{Sources, Target};
use crate::pipeline::record::Record;
use crate::pipeline::{Engine, RebuildError, Step};

struct DebianRoute<'a> {
    engine: &'a Engine,
    target: &'a Target<'a, Deb>,
    /// The source packages, until they are built.
    candidates: Option<Result<Vec<Candidate>, ResolveError>>,
    /// The source package that was compared with the tag.
    source: Option<Source>,
    /// What that comparison has shown. `None` if upstream has no tag.
    draft: Option<AccountDraft>,
    built: Option<Finding>,
}

impl Routed for Deb {
    const ACCOUNTS_UNBUILT: bool = false;

    async fn finding(engine: &Engine, target: &Target<'_, Self>, record: &mut Record) -> Result<Finding, RebuildError> {
        let Target { ecosystem, release, progress, .. } = *target;
        progress.step(Step::Resolve, SourceTier::Index.name());
        let candidates = ecosystem.candidates(SourceTier::Index, release).await;
        let first = candidates.as_ref().ok().and_then(|candidates| candidates.first()).cloned();
        let draft = match &first {
            Some(candidate) => answered(ecosystem.compare_with_tag(release, candidate).await)?.flatten(),
            None => None,
        };
        record.lap("account");
        let source = first.map(|first| first.source);
        conclude(DebianRoute { engine, target, candidates: Some(candidates), source, draft, built: None }, record).await
    }
}

impl Route for DebianRoute<'_> {
    fn case(&self) -> Case {
        Case { rebuild: self.built.as_ref().map(facts_of), ..upstream::case(self.draft.as_ref()) }
    }

    fn obstacle(&self) -> Option<&str> {
        None
    }

    async fn collect(&mut self, _rebuild: Need, record: &mut Record) -> Result<(), RebuildError> {
        let finding = match self.target.refusal {
            Some(reason) => record.unbuilt(self.target.release, Outcome::NotAttempted { reason }),
            None => self.engine.search(self.target, Sources { first: self.candidates.take(), fallbacks: &[] }, record).await?.finding,
        };
        self.built = Some(finding);
        Ok(())
    }

    async fn finding(&mut self, ruling: Ruling, record: &mut Record) -> Result<Finding, RebuildError> {
        if let Some(finding) = self.built.take() {
            return Ok(finding);
        }
        let outcome = Outcome::SourceUnavailable { summary: self.reason(ruling) };
        Ok(Finding { source: self.source.take(), ..record.unbuilt(self.target.release, outcome) })
    }

    fn reason(&self, _: Ruling) -> String {
        "the source archive differs from upstream's tag".to_owned()
    }

    async fn draft(self, _: Ruling, _: &Outcome) -> Result<Option<AccountDraft>, RebuildError> {
        Ok(self.draft)
    }
}
