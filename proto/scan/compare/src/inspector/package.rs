//! Reaches a conclusion about a PyPI, npm, cargo or Maven package from its source comparison alone, without a rebuild.

use std::sync::Arc;

use futures::future::BoxFuture;
use quorate_proto::result::{NotAttemptedReason, Outcome};
use quorate_registries::attestation::Attestation;
use quorate_rules::judge::case::{Case, End, RebuildFacts, Signals};
use quorate_rules::judge::{Judgement, Need, Ruling, judge};
use quorate_rules::signals::settled::differs_from_commit;
use quorate_rules::upgrade::FileStatus;
use quorate_rules::upgrade::checks::FileChecks;

use super::Inspector;
use crate::comparison::SourceComparison;
use crate::comparison::account::Ruled;
use crate::comparison::context::Context;
use crate::comparison::depth::Depth;
use crate::comparison::locate::{Located, Rewrite};
use crate::comparison::observe::RiskSignals;
use crate::error::InspectError;
use crate::git::{Wanted, on_demand};
use crate::inspection::{Inspection, Published};
use crate::registry::Artifact;

/// The decision about a package, with what led to it.
struct Judged {
    comparison: SourceComparison,
    case: Case,
    ruling: Ruling,
    signals: Option<RiskSignals>,
}

impl Judged {
    /// Returns whether nothing was found that holds or fails a release of any age, or that could do so once the git history is known.
    fn is_clean(&self) -> bool {
        !self.ruling.conclusion.accuses() && self.signals.as_ref().is_some_and(|signals| !signals.record.alerts())
    }

    /// Returns whether only a document or a manifest keeps the release from being checked. A commit next to its tag may have that file.
    fn is_nearly_checked(&self) -> bool {
        let comparison = &self.comparison;
        let Some(own) = comparison.versioned_commit() else { return false };
        comparison.with_evidence(None, |evidence| {
            let checks = || FileChecks::of(evidence, &comparison.origins, own.source.commit.as_deref());
            !differs_from_commit(evidence, &comparison.origins) && checks().worst().status() >= FileStatus::Unchecked
        })
    }
}

impl Inspector {
    /// Finds a package's commit, and compares the package with it.
    pub async fn compare(&self, artifact: Artifact) -> Result<SourceComparison, InspectError> {
        self.compare_to_depth(artifact, Depth::AllSignals).await
    }

    /// Searches for a release's commit in the repositories at `addresses` only, even if the release or its attestation names others.
    pub async fn locate(
        &self,
        wanted: &Wanted<'_>,
        attestation: Option<&Attestation>,
        addresses: &[String],
    ) -> Result<Located, InspectError> {
        self.services.locate(wanted, attestation, addresses).await
    }

    /// Works like [`Self::compare`], but reads only what `depth` requires.
    ///
    /// The future is boxed as a trait object, because its type would make those of its callers exceed the compiler's recursion limit.
    fn compare_to_depth(&self, artifact: Artifact, depth: Depth) -> BoxFuture<'static, Result<SourceComparison, InspectError>> {
        let context = Context {
            services: Arc::clone(&self.services),
            definitions: Arc::clone(&self.definitions),
            verifier: Arc::clone(&self.verifier),
            memory: self.memory(&artifact.release.package).into_owned(),
            remembers: self.remembers,
            pinned: self.pinned.clone(),
        };
        Box::pin(SourceComparison::of(Arc::new(context), artifact, depth))
    }

    /// Inspects a package. `refusal` is the reason why not even a node could rebuild the package, if there is one.
    pub(super) async fn inspect_package(
        &self,
        artifact: Artifact,
        refusal: Option<NotAttemptedReason>,
    ) -> Result<Inspection, InspectError> {
        let is_settled = artifact.release.registry.published_at.zip(self.settled_before).is_some_and(|(uploaded, limit)| uploaded < limit);
        let quick = if is_settled {
            Some(on_demand::within(artifact.packaging, Box::pin(self.judge(&artifact, Depth::Settled))).await?)
        } else {
            None
        };
        // The cheap path can only clear a release. Anything else is decided and explained with the whole history.
        let Judged { comparison, case, ruling, signals } = match quick.filter(|quick| quick.is_clean() && !quick.is_nearly_checked()) {
            Some(judged) => judged,
            None => Box::pin(self.judge(&artifact, Depth::AllSignals)).await?,
        };

        let not_built = Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind };
        let mut inspection = Inspection::of(&artifact.release, comparison.outcome_without_source());
        inspection.is_repository_unread = comparison.located.names_unread_repository();
        inspection.has_generated_manifest = comparison.located.manifest == Rewrite::Generated;
        inspection.is_plain_first_release = comparison.is_plain_first_release();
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

    /// Calls [`judge`] repeatedly, supplying the facts that it asks for, until it returns a decision. A rebuild is declined.
    async fn judge(&self, artifact: &Artifact, depth: Depth) -> Result<Judged, InspectError> {
        let mut comparison = self.compare_to_depth(artifact.clone(), depth).await?;
        let mut case = comparison.case();
        let mut signals = None;
        loop {
            match judge(&case) {
                Judgement::Rules(ruling) => return Ok(Judged { comparison, case, ruling, signals }),
                Judgement::Waits => return Err(InspectError::Hidden(comparison.obstacle.unwrap_or_default())),
                Judgement::Needs(Need::Rebuild(_)) => case.rebuild = Some(RebuildFacts::ended(End::Refusal)),
                Judgement::Needs(Need::TrackRecord { .. }) => {
                    let found = Box::pin(comparison.signals()).await?;
                    comparison = comparison.with_previous_upload(&found).unwrap_or(comparison);
                    case = Case { rebuild: case.rebuild, track: Signals::of(Some(&found.record)), ..comparison.case() };
                    signals = Some(found);
                }
                Judgement::Needs(need) => unreachable!("the judge only needs {need:?} after a rebuild that differs"),
            }
        }
    }
}
