//! Handles files that are compiled in the publisher's build image. SPEC source-comparison: Control builds.

use std::collections::BTreeSet;

use quorate_inspect::release::Release;
use quorate_inspect::source::Candidate;
use quorate_proto::comparison::{AnomalyKind, Side};
use quorate_proto::result::NotAttemptedReason;
use quorate_rules::contents::Contents;
use quorate_rules::differences::{DifferenceWeight, differs_only_in_machine_code};

use super::PackageRoute;
use crate::ecosystem::{BUILD_IMAGE, Equipment, PackageEcosystem, UNCERTAIN_SETTINGS};
use crate::finding::Finding;
use crate::pipeline::RebuildError;

/// A build in a build image. An exact control proves the recipe only for a build that is equal to it in this respect.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ImageBuild {
    uncertain_settings: Option<String>,
}

impl ImageBuild {
    /// `None` if the build ran in no image.
    pub(super) fn of(finding: &Finding) -> Option<Self> {
        let value = |name: &str| finding.assists.iter().find(|assist| assist.name == name).map(|assist| assist.value.clone());
        value(BUILD_IMAGE).map(|_| Self { uncertain_settings: value(UNCERTAIN_SETTINGS) })
    }
}

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    /// Whether a release's own commit leads to an environment that lifts its refusal.
    pub(super) async fn equipment(
        &self,
        release: &Release<E::Facts>,
        refusal: Option<NotAttemptedReason>,
        own: Option<&Candidate>,
    ) -> Result<Equipment, RebuildError> {
        match own.filter(|_| refusal == Some(NotAttemptedReason::ForeignPlatform)) {
            Some(own) => Box::pin(self.target.ecosystem.equipment(release, own)).await.map_err(RebuildError::Build),
            None => Ok(Equipment::Unnamed),
        }
    }

    /// The weight of a release without a predecessor, and so without a control, if only its machine code differs.
    pub(super) fn weight_of_first_machine_code(&self, finding: &Finding, rebuilt: &Contents) -> Option<DifferenceWeight> {
        let is_unproven = self.comparison.status.predecessor.is_none() && ImageBuild::of(finding).is_some();
        let is_spared = is_unproven
            && only_published(finding).is_empty()
            && self.comparison.with_evidence(Some(rebuilt), |evidence| differs_only_in_machine_code(&finding.outcome, evidence));
        is_spared.then_some(DifferenceWeight::Unclear)
    }
}

/// The kinds of structural faults that the published file has and the rebuilt one lacks.
pub(super) fn only_published(finding: &Finding) -> BTreeSet<AnomalyKind> {
    let of = |side| finding.anomalies.iter().filter(|one| one.side == side).map(|one| one.kind).collect::<BTreeSet<_>>();
    &of(Side::Published) - &of(Side::Rebuilt)
}
