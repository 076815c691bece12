//! Reaches a conclusion about a PyPI, npm, cargo or Maven package from its source comparison alone, without a rebuild.

use quorate_proto::result::{NotAttemptedReason, Outcome};
use quorate_rules::judge::case::{Case, End, RebuildFacts, Signals};
use quorate_rules::judge::{Judgement, Need, judge};
use quorate_rules::upgrade::checks::FileChecks;

use super::Inspector;
use crate::comparison::account::Ruled;
use crate::comparison::observe::Files;
use crate::error::InspectError;
use crate::inspection::Inspection;
use crate::inspection::Published;
use crate::registry::Artifact;

impl Inspector {
    /// Inspects a package by calling [`judge`] repeatedly, supplying the facts that it asks for, until it returns a decision.
    ///
    /// If [`judge`] asks for a rebuild, this function declines. `refusal` is the reason why not even a node could rebuild the package, if
    /// there is one.
    pub(super) async fn inspect_package(
        &self,
        artifact: Artifact,
        refusal: Option<NotAttemptedReason>,
    ) -> Result<Inspection, InspectError> {
        let mut comparison = Box::pin(self.compare(artifact.clone())).await?;
        let mut case = comparison.case();
        let mut signals = None;
        let ruling = loop {
            match judge(&case) {
                Judgement::Rules(ruling) => break ruling,
                Judgement::Waits => return Err(InspectError::Hidden(comparison.obstacle.unwrap_or_default())),
                Judgement::Needs(Need::Rebuild(_)) => case.rebuild = Some(RebuildFacts::ended(End::Refusal)),
                Judgement::Needs(Need::TrackRecord { .. }) => {
                    let files = Files { origins: &comparison.origins, rebuilt: None, is_verified: false };
                    let found = Box::pin(comparison.observe(files)).await?.signals().await?;
                    comparison = comparison.with_previous_upload(&found).unwrap_or(comparison);
                    case = Case { rebuild: case.rebuild, track: Signals::of(Some(&found.record)), ..comparison.case() };
                    signals = Some(found);
                }
                Judgement::Needs(need) => unreachable!("the judge only needs {need:?} after a rebuild that differs"),
            }
        };

        let not_built = Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind };
        let mut inspection = Inspection::of(&artifact.release, comparison.outcome_without_source());
        if case.rebuild.is_some() {
            inspection.outcome = refusal.map_or(not_built.clone(), |reason| Outcome::NotAttempted { reason });
            inspection.source = comparison.versioned_commit().map(|own| own.source.clone());
        }
        let ruled = Ruled {
            ruling,
            outcome: &inspection.outcome,
            origins: &comparison.origins,
            rebuilt: None,
            control: None,
            signals,
            awaits_rebuild: inspection.outcome == not_built,
        };
        let (account, report) = comparison.account(ruled).await?.ruled(ruling).account(ruling.signed());
        let checks = comparison.with_evidence(None, |evidence| FileChecks::of(evidence, &comparison.origins, account.commit.as_deref()));
        Ok(Inspection { account: Some(account), report, checks, published: Some(Published::Package(artifact)), ..inspection })
    }
}
