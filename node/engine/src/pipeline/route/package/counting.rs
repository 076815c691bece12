//! Decides whether the rebuild of a package counts, and otherwise gives the package the result of its source comparison.
//!
//! SPEC source-comparison: When a rebuild counts.

use quorate_inspect::comparison::SourceComparison;
use quorate_proto::Timestamp;
use quorate_proto::account::Conclusion;
use quorate_proto::result::NotAttemptedReason;
use quorate_rules::judge::Ruling;
use quorate_rules::judge::case::Code;

use super::PackageRoute;
use super::compiled::only_published;
use crate::ecosystem::{JAVAC_ONLY, LEFT_OUT_ACTION, LEFT_OUT_REQUIREMENTS, PackageEcosystem, UNFINISHED_SCRIPTS};
use crate::finding::Finding;
use crate::pipeline::fallback::Target;
use crate::pipeline::inputs::Unsettled;
use crate::pipeline::record::Record;
use crate::pipeline::route::{Route as _, finish, rule};
use crate::pipeline::uncounted::{self, Doubt};
use crate::pipeline::{Engine, RebuildError};

/// Takes a compared package to its finding.
pub(super) async fn conclude<E: PackageEcosystem>(
    engine: &Engine,
    target: &Target<'_, E>,
    comparison: SourceComparison,
    record: &mut Record,
) -> Result<Finding, RebuildError> {
    let mut route = PackageRoute::new(engine, target, comparison.clone());
    let waiting = route.waiting_match();
    let ruling = Box::pin(rule(&mut route, record)).await?;
    // An ordered build is no vote, so it verifies nothing in any case.
    if !target.release.way.is_usual() || route.built.as_ref().is_none_or(|built| built.outcome.rebuilt().is_none()) {
        return Box::pin(finish(route, ruling, record)).await;
    }
    let doubts = Box::pin(route.doubts(ruling, record)).await?;
    record.lap("inputs");
    let built = route.built().clone();
    let finding = if doubts.is_empty() {
        let ruling = Box::pin(route.beside_new_workflow_parts(ruling)).await?;
        Box::pin(finish(route, ruling, record)).await?
    } else {
        let deferral = NotAttemptedReason::UnsupportedKind;
        let unbuilt = Target { refusal: target.refusal.or(Some(deferral)), deferral: Some(deferral), ..*target };
        let mut compared = PackageRoute::new(engine, &unbuilt, comparison);
        let own = Box::pin(rule(&mut compared, record)).await?;
        let own = if ruling.is_against(&route.case()) { own } else { own.without_accusation() };
        uncounted::finding(Box::pin(finish(compared, own, record)).await?, built.clone(), doubts)
    };
    waiting.update(&built, &finding);
    Ok(finding)
}

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    pub(super) fn built(&self) -> &Finding {
        self.built.as_ref().expect("only a finished build is doubted")
    }

    /// Returns when the release's first file was uploaded, or else when this machine first saw the file.
    pub(super) fn released_at(&self) -> Timestamp {
        E::released_at(self.target.release).unwrap_or_else(|| self.engine.cache().first_seen(self.target.release.digest))
    }

    /// Returns the reasons why the build does not count.
    async fn doubts(&mut self, ruling: Ruling, record: &mut Record) -> Result<Vec<Doubt>, RebuildError> {
        // Inputs take back no finding, because an attacker could otherwise get rid of one by publishing a tool.
        if ruling.is_finding(&self.case()) {
            return Ok(Vec::from_iter(self.own_miss(ruling)));
        }
        if let Some(doubt) = Doubt::of_lock_file(self.built()) {
            return Ok(vec![doubt]);
        }
        let mut unsettled = self.engine.unsettled_inputs(self.built(), self.released_at()).await;
        if let Some(finding) = Box::pin(self.match_without(&unsettled, record)).await? {
            self.take(finding).await?;
            unsettled.clear();
        }
        let of_commands = Box::pin(self.doubt_about_commands()).await?;
        Ok(unsettled.into_iter().map(|input| input.doubt).chain(of_commands).collect())
    }

    /// Holds a release at any age instead of accusing it, if a new part of its release workflow may explain why the rebuild differs.
    async fn beside_new_workflow_parts(&mut self, ruling: Ruling) -> Result<Ruling, RebuildError> {
        let is_of_rebuild = matches!(ruling.conclusion, Conclusion::UnexplainedCode | Conclusion::TooDifferent)
            && self.rebuilt.is_some()
            && self.comparison.case().unexplained.code < Code::New;
        let left_out = if is_of_rebuild { Box::pin(self.new_part_left_out()).await? } else { None };
        let Some((left_out, built)) = left_out.zip(self.built.as_mut()) else { return Ok(ruling) };
        built.assists.insert(0, left_out);
        Ok(ruling.without_accusation())
    }

    /// Builds once more, with the registry as it was before the `unsettled` inputs appeared. Returns the finding if it is a match that counts.
    async fn match_without(&self, unsettled: &[Unsettled], record: &mut Record) -> Result<Option<Finding>, RebuildError> {
        let is_worth_trying = self.approach.is_some() && self.built().outcome.reproduces() && E::has_dated_inputs(self.built());
        // An input without a time sorts first, and then no second build can leave all of them out.
        let oldest = unsettled.iter().map(|input| input.uploaded_at).min().flatten();
        let Some(until) = oldest.filter(|oldest| is_worth_trying && *oldest < self.released_at()) else { return Ok(None) };
        record.lap("inputs");
        let reason = "the build gives the same file without the newer inputs, which are not settled";
        let second = Box::pin(self.build_with_tools(Some(until), self.approach.clone(), reason, record)).await?;
        let Some(second) = second.filter(|second| second.outcome.reproduces() && Doubt::of_lock_file(second).is_none()) else {
            return Ok(None);
        };
        let counts = self.engine.unsettled_inputs(&second, self.released_at()).await.is_empty();
        Ok(counts.then_some(second))
    }

    /// Returns a doubt if the node knows that its build was incomplete, and the rebuild only lacks files that earlier releases had too.
    fn own_miss(&self, ruling: Ruling) -> Option<Doubt> {
        let rebuilt = self.rebuilt.as_ref()?;
        let is_lacking = |place: &usize| {
            let file = &self.comparison.published.members[*place];
            let is_usual = self.comparison.previous.iter().any(|previous| previous.baseline.has_path(file));
            is_usual && rebuilt.members.iter().all(|made| made.path != file.path)
        };
        let unproven = &self.origins.unproven;
        if unproven.is_empty() || !unproven.iter().all(is_lacking) || !only_published(self.built()).is_empty() {
            return None;
        }
        let left_out = [LEFT_OUT_ACTION, LEFT_OUT_REQUIREMENTS, UNFINISHED_SCRIPTS, JAVAC_ONLY];
        let named = self.built().assists.iter().find(|assist| left_out.contains(&assist.name.as_str())).map(|assist| assist.value.clone());
        let has_inexact_control = self.weighed.as_ref().and_then(|weighed| weighed.control).is_some_and(|control| !control.is_exact);
        let subject = named.or_else(|| (has_inexact_control && !ruling.is_against(&self.case())).then(|| "a step".to_owned()))?;
        let reason = format!("it went without {subject}, and only lacks files that earlier releases have too");
        Some(Doubt { subject, reason, recheck_at: None })
    }
}
