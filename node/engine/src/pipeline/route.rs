//! Takes a release to its finding: asks the judge, and collects what it needs. SPEC source-comparison: Choosing the conclusion.
//!
//! Each kind of file has a route. A route only collects facts and evidence, and chooses no conclusion.

mod action;
mod debian;
mod module;
mod package;
pub(super) mod standalone;

use quorate_proto::Digest;
use quorate_proto::result::Outcome;
use quorate_rules::judge::case::{Case, RebuildFacts};
use quorate_rules::judge::{Judgement, Need, Ruling, judge};
use quorate_rules::report::draft::AccountDraft;

use super::fallback::Target;
use super::record::Record;
use super::{Engine, Job, RebuildError};
use crate::ecosystem::Ecosystem;
use crate::finding::Finding;

/// An ecosystem whose releases have a route.
pub(super) trait Routed: Ecosystem + Sized {
    /// Whether a file that is not rebuilt is still downloaded and accounted for.
    const ACCOUNTS_UNBUILT: bool;

    /// Collects the first facts of a release, and hands its route to [`conclude`].
    fn finding(
        engine: &Engine,
        target: &Target<'_, Self>,
        record: &mut Record,
    ) -> impl Future<Output = Result<Finding, RebuildError>> + Send;

    /// Completes the finding about a file that is too large to download.
    fn of_oversized(&self, _: &Engine, _: &Job, finding: Finding) -> impl Future<Output = Result<Finding, RebuildError>> + Send {
        async { Ok(finding) }
    }
}

/// The work on one release.
trait Route: Send {
    /// The facts so far.
    fn case(&self) -> Case;

    /// The setting of this node that may hide the release's commit.
    fn obstacle(&self) -> Option<&str>;

    /// Collects more facts. A route is asked only for what its case lacks.
    fn collect(&mut self, need: Need, record: &mut Record) -> impl Future<Output = Result<(), RebuildError>> + Send;

    /// The finding of the rebuild, or one that says why there was none. It has no account yet.
    fn finding(&mut self, ruling: Ruling, record: &mut Record) -> impl Future<Output = Result<Finding, RebuildError>> + Send;

    /// Says why the ruling withholds the outcome.
    fn reason(&self, ruling: Ruling) -> String;

    /// The evidence for the account. `None` if the file gets no account.
    fn draft(self, ruling: Ruling, outcome: &Outcome) -> impl Future<Output = Result<Option<AccountDraft>, RebuildError>> + Send;
}

/// Collects facts until the judge rules, and makes the finding.
async fn conclude(mut route: impl Route, record: &mut Record) -> Result<Finding, RebuildError> {
    let ruling = Box::pin(rule(&mut route, record)).await?;
    Box::pin(finish(route, ruling, record)).await
}

/// Collects facts until the judge rules.
async fn rule(route: &mut impl Route, record: &mut Record) -> Result<Ruling, RebuildError> {
    let mut collected = Vec::new();
    loop {
        match judge(&route.case()) {
            Judgement::Needs(need) => {
                assert!(!collected.contains(&need), "the route has not put {need:?} into its case");
                collected.push(need);
                Box::pin(route.collect(need, record)).await?;
            }
            Judgement::Waits => return Err(RebuildError::Waiting(route.obstacle().unwrap_or_default().to_owned())),
            Judgement::Rules(ruling) => return Ok(ruling),
        }
    }
}

/// Makes the finding that follows from the judge's ruling.
async fn finish(mut route: impl Route, ruling: Ruling, record: &mut Record) -> Result<Finding, RebuildError> {
    let mut finding = Box::pin(route.finding(ruling, record)).await?;
    if let Some(outcome) = ruling.withheld_outcome(|| route.reason(ruling)) {
        withhold(&mut finding, outcome);
    }
    if let Some(draft) = Box::pin(route.draft(ruling, &finding.outcome)).await? {
        let (account, evidence) = draft.ruled(ruling).account(ruling.signed());
        finding.account = Some(Box::new(account));
        finding.blobs.extend(evidence);
    }
    record.lap("account");
    Ok(finding)
}

/// Replaces the outcome of a rebuild, and removes everything that describes the rebuilt file.
fn withhold(finding: &mut Finding, outcome: Outcome) {
    if let Outcome::Different { differences, .. } = &finding.outcome {
        finding.blobs.retain(|blob| Some(Digest::of(blob)) != differences.report);
    }
    finding.provenance = None;
    finding.intermediates = None;
    finding.outcome = outcome;
}

/// The facts that the finding of a rebuild tells.
fn facts_of(finding: &Finding) -> RebuildFacts {
    let source = finding.source.as_ref().map(|source| source.kind);
    RebuildFacts { has_anomalies: !finding.anomalies.is_empty(), ..RebuildFacts::of(&finding.outcome, source) }
}
