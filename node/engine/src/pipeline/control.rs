//! Rebuilds the predecessor of a release that differs from its own rebuild. SPEC account: The control.

use std::collections::BTreeSet;

use quorate_proto::Digest;
use quorate_proto::comparison::{AnomalyKind, Side};
use quorate_proto::result::SourceKind;

use super::fallback::{Sources, Target};
use super::lineage::release_of;
use super::record::Record;
use super::survey::{Controlled, Survey, published};
use super::{Engine, Found, Job, RebuildError, Step, now};
use crate::account::control::{Control, Rebuild, Scales, Weight, Weights};
use crate::account::inventory::Inventory;
use crate::account::ledger::Ledger;
use crate::account::memory::Precedent;
use crate::ecosystem::Accounted;
use crate::finding::Finding;

/// Most predecessors that are built until one gives a file.
const CONTROLS_MAX: usize = 2;

/// A release whose rebuild gave another file.
pub(super) struct Differing<'a> {
    pub(super) survey: &'a Survey,
    pub(super) finding: &'a Finding,
    pub(super) rebuilt: &'a Inventory,
    pub(super) ledger: &'a Ledger,
}

/// A predecessor with its rebuild.
struct Earlier {
    published: Inventory,
    rebuilt: Inventory,
    digest: Digest,
    anomalies: BTreeSet<AnomalyKind>,
}

impl Engine {
    /// Weighs the differences. Builds a control only if the answer depends on it.
    pub(super) async fn weigh<E: Accounted>(
        &self,
        target: &Target<'_, E>,
        Differing { survey, finding, rebuilt, ledger }: Differing<'_>,
    ) -> Result<(Weights, Option<Controlled>), RebuildError> {
        let is_alike = |(_, one): &(usize, &Precedent)| one.baseline.has_top_folder == survey.published.has_top_folder;
        let predecessors: Vec<_> = survey.predecessors.iter().enumerate().filter(is_alike).collect();
        let anomalies = only_published(finding);
        let release = Rebuild { published: &survey.published, rebuilt, anomalies: &anomalies };
        let weigh = |earlier: &[Inventory], built: Option<&Earlier>| {
            let control = built.map(|built| Control::of(built.rebuild(), &survey.published, E::PACKER));
            survey.with_evidence(Some(rebuilt), |evidence| Scales { release, evidence, ledger, earlier, control: control.as_ref() }.weigh())
        };
        // Earlier files only make a difference lighter, and large ones take long to read.
        let alone = weigh(&[], None);
        if !alone.want_a_control() && alone.heaviest() != Weight::New {
            return Ok((alone, None));
        }
        let mut earlier = Vec::new();
        for (_, one) in &predecessors {
            earlier.extend(self.cached::<E>(Some((one.digest, &one.file, &one.version))).await?);
        }
        let alone = weigh(&earlier, None);
        for (predecessor, precedent) in predecessors.into_iter().take(if alone.want_a_control() { CONTROLS_MAX } else { 0 }) {
            if let Some(built) = Box::pin(self.control(target, precedent)).await? {
                return Ok((weigh(&earlier, Some(&built)), Some(Controlled { predecessor, digest: built.digest })));
            }
        }
        Ok((alone, None))
    }

    /// Builds a predecessor from its commit, with the attempts that any release gets. `None` if that gives no file.
    async fn control<E: Accounted>(&self, target: &Target<'_, E>, precedent: &Precedent) -> Result<Option<Earlier>, RebuildError> {
        let Target { ecosystem, progress, .. } = *target;
        let Some(package) = release_of(&target.release.package, &precedent.version) else { return Ok(None) };
        progress.step(Step::Release, &format!("{package}, as the control"));
        let mut record = Record::begin(now(), E::BUILD_TYPE, self.host().await?);
        let job = Job { file: Some(precedent.file.clone()), ..Job::of(package) };
        let release = match self.look_up(ecosystem, &job, &record).await {
            Ok(Found::Release(release, None)) if release.digest == precedent.digest => release,
            Err(error) if error.disposition() == super::Disposition::Retry && !error.is_contradiction() => return Err(error),
            _ => return Ok(None),
        };
        let wanted = ecosystem.wanted(&release).await?;
        let mut located = self.locate(&wanted, ecosystem.attestation(&release.facts), std::slice::from_ref(&precedent.repository)).await?;
        if !located.has_recipe::<E>() {
            return Ok(None);
        }
        located.candidates.truncate(1);
        let target = Target { ecosystem, release: &release, refusal: None, deferral: None, progress };
        let finding = self.search(&target, Sources { first: Some(located.found()), fallbacks: &[] }, &mut record).await?;
        let is_from_git = finding.source.as_ref().is_some_and(|source| source.kind == SourceKind::Git);
        let Some(digest) = finding.outcome.rebuilt().filter(|_| is_from_git).map(|rebuilt| rebuilt.digest) else { return Ok(None) };
        // A match may have needed passes. What they remove is not a difference.
        let made = if finding.outcome.reproduces() { release.digest } else { digest };
        let Some(rebuilt) = self.cached::<E>(Some((made, &release.file, &precedent.version))).await? else { return Ok(None) };
        Ok(Some(Earlier { published: published::<E>(&release).await?, rebuilt, digest, anomalies: only_published(&finding) }))
    }
}

impl Earlier {
    fn rebuild(&self) -> Rebuild<'_> {
        Rebuild { published: &self.published, rebuilt: &self.rebuilt, anomalies: &self.anomalies }
    }
}

/// The kinds of structural faults that the published file has and the rebuilt one lacks.
fn only_published(finding: &Finding) -> BTreeSet<AnomalyKind> {
    let of = |side| finding.anomalies.iter().filter(|one| one.side == side).map(|one| one.kind).collect::<BTreeSet<_>>();
    &of(Side::Published) - &of(Side::Rebuilt)
}
