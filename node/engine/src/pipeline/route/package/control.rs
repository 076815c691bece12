//! Weighs the differences of a package, and rebuilds its predecessor as the control. SPEC source-comparison: Control builds.

use std::collections::BTreeSet;

use quorate_inspect::comparison::account::ControlResult;
use quorate_inspect::comparison::{contents_of, read_contents};
use quorate_inspect::memory::PreviousRelease;
use quorate_inspect::registry::PackageRegistry as _;
use quorate_inspect::release::Release;
use quorate_proto::Digest;
use quorate_proto::comparison::AnomalyKind;
use quorate_proto::result::{Source, SourceKind};
use quorate_rules::contents::Contents;
use quorate_rules::differences::{ControlBuild, DifferenceWeight, DifferenceWeights, Differences, Rebuild};
use quorate_rules::judge::case::{Heaviest, Weighing};
use quorate_rules::origins::Evidence;

use super::PackageRoute;
use super::compiled::{ImageBuild, only_published};
use super::predecessor::ControlSource;
use crate::ecosystem::{Equipment, LEFT_OUT_ACTION, NO_HISTORY, PackageEcosystem, UNFINISHED_SCRIPTS};
use crate::finding::Finding;
use crate::pipeline::RebuildError;
use crate::pipeline::fallback::{Sources, Target};
use crate::pipeline::stored::StoredControl;

/// Maximum number of predecessors that are built until one gives a file.
const CONTROLS_MAX: usize = 2;

/// The weights of the differences, with what they are based on.
pub(super) struct Weighed {
    pub(super) weights: DifferenceWeights,
    /// The published files of the predecessors, if they could change the weights.
    earlier: Vec<Contents>,
    has_tried_control: bool,
    /// Whether another build could change the weights, and none has been tried.
    wants_second_build: bool,
    pub(super) control: Option<ControlResult>,
}

/// A predecessor with its rebuild.
pub(super) struct BuiltControl {
    published: Contents,
    rebuilt: Contents,
    digest: Digest,
    is_exact: bool,
    /// How it was built, if that was in a build image.
    in_image: Option<ImageBuild>,
    anomalies: BTreeSet<AnomalyKind>,
}

impl Weighed {
    pub(super) fn weighing(&self) -> Weighing {
        Weighing {
            heaviest: Heaviest::of(&self.weights),
            lacks_control: !self.has_tried_control && self.weights.want_a_control(),
            lacks_second_build: self.wants_second_build,
        }
    }
}

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    /// Weighs the differences without a control.
    pub(super) async fn weigh(&self) -> Result<Weighed, RebuildError> {
        let mut weights = self.weights(&[], None);
        let mut earlier = Vec::new();
        // Earlier files only make a difference lighter, and large ones take long to read.
        if !matches!(weights.heaviest(), DifferenceWeight::Packing | DifferenceWeight::Unmade) {
            for (_, previous_release) in self.alike_predecessors() {
                earlier.extend(self.comparison.contents_before(previous_release).await?);
            }
            weights = self.weights(&earlier, None);
        }
        Ok(Weighed { weights, earlier, has_tried_control: false, wants_second_build: false, control: None })
    }

    /// Weighs the differences again, with the nearest predecessor that can be built. Without one, the weights stay.
    pub(super) async fn weigh_with_control(&mut self) -> Result<(), RebuildError> {
        let mut weighed = self.weighed.take().expect("the judge needs weights before a control");
        weighed.has_tried_control = true;
        for (predecessor, previous_release) in self.alike_predecessors().into_iter().take(CONTROLS_MAX) {
            if let Some(built) = Box::pin(self.build_control(previous_release)).await? {
                weighed.weights = self.weights(&weighed.earlier, Some(&built));
                weighed.control = Some(ControlResult { predecessor, digest: built.digest, is_exact: built.is_exact });
                break;
            }
        }
        weighed.wants_second_build = self.with_rebuild(|release, evidence| weighed.weights.want_a_second_build(release, evidence));
        self.weighed = Some(weighed);
        Ok(())
    }

    /// Weighs the differences again, with further rebuilds of the release.
    pub(super) fn weigh_with_others(&mut self, others: &[Contents]) {
        let mut weighed = self.weighed.take().expect("the judge needs weights before a second build");
        let commit = self.built.as_ref().and_then(|built| built.source.as_ref()?.commit.as_deref()).unwrap_or_default();
        self.with_rebuild(|release, _| {
            weighed.weights.excuse_stamps(release, others, commit);
            weighed.weights.discount(release, others);
        });
        self.weighed = Some(Weighed { wants_second_build: false, ..weighed });
    }

    /// The weight of a release without a predecessor, if what its build lacked can explain the differences.
    pub(super) fn weight_of_first_with_a_lack(&self, finding: &Finding) -> Option<DifferenceWeight> {
        let has_lacked = finding.assists.iter().any(|assist| [NO_HISTORY, UNFINISHED_SCRIPTS, LEFT_OUT_ACTION].contains(&&*assist.name));
        let is_unproven = self.comparison.status.predecessor.is_none() && has_lacked;
        is_unproven.then(|| self.weights(&[], None).heaviest()).filter(|heaviest| *heaviest == DifferenceWeight::Unclear)
    }

    /// Whether the node can rebuild the predecessor exactly. Builds it unless that was tried, or the caller wants no builds.
    pub(super) async fn is_control_exact(&self) -> Result<bool, RebuildError> {
        if let Some(weighed) = self.weighed.as_ref().filter(|weighed| weighed.has_tried_control) {
            return Ok(weighed.control.is_some_and(|control| control.is_exact));
        }
        let is_built =
            |previous_release: &PreviousRelease| previous_release.baseline.habits().is_some_and(|habits| habits.platform.is_none());
        // A re-release that cannot be built under its own version must not escape a rebuild that its original would have had.
        let has_recipe = self.comparison.has_recipe() || self.comparison.is_rerelease();
        match self.alike_predecessors().first() {
            Some((_, nearest)) if self.target.deferral.is_none() && has_recipe && is_built(nearest) => self.reproduces(nearest).await,
            _ => Ok(false),
        }
    }

    /// Returns whether the rebuild of a previous release matches.
    pub(super) async fn reproduces(&self, previous_release: &PreviousRelease) -> Result<bool, RebuildError> {
        Ok(self.build_control(previous_release).await?.is_some_and(|control| control.is_exact))
    }

    /// The predecessors whose file is of the same kind, each with its place among all.
    fn alike_predecessors(&self) -> Vec<(usize, &PreviousRelease)> {
        let all = self.comparison.previous.iter().enumerate();
        all.filter(|(_, one)| one.baseline.has_top_folder == self.comparison.published.has_top_folder).collect()
    }

    pub(super) fn weights(&self, earlier: &[Contents], control: Option<&BuiltControl>) -> DifferenceWeights {
        let in_image = self.built.as_ref().and_then(ImageBuild::of);
        let is_proven = in_image.is_none() || control.is_some_and(|control| control.is_exact && control.in_image == in_image);
        let control = control.map(|control| ControlBuild::of(control.rebuild(), &self.comparison.published, E::Reader::PACKAGING));
        let lacks_a_step = self.built.iter().flat_map(|built| &built.assists).any(|assist| assist.name == LEFT_OUT_ACTION);
        self.with_rebuild(|release, evidence| {
            let (origins, control, git_history) = (&self.origins, control.as_ref(), self.git_history.as_deref());
            let mut weights = Differences { release, evidence, ledger: origins, earlier, control, lacks_a_step, git_history }.weigh();
            if !is_proven {
                weights.spare_machine_code(release, evidence);
            }
            weights
        })
    }

    fn with_rebuild<T>(&self, apply: impl FnOnce(Rebuild<'_>, &Evidence<'_>) -> T) -> T {
        let (finding, rebuilt) = self.built.as_ref().zip(self.rebuilt.as_ref()).expect("the judge weighs only a rebuild that differs");
        let anomalies = only_published(finding);
        let release = Rebuild { published: &self.comparison.published, rebuilt, anomalies: &anomalies };
        self.comparison.with_evidence(Some(rebuilt), |evidence| apply(release, evidence))
    }

    /// Returns the place of a release's rebuild by the recipe of this one.
    pub(super) async fn stored_control(&self, release: &Release<E::Facts>, source: &Source) -> Result<StoredControl<'_>, RebuildError> {
        let host = self.engine.host().await?.environment.digest;
        Ok(StoredControl::of(self.engine.cache(), release, self.recipe.as_deref(), source, host))
    }

    /// Builds a predecessor from its commit, with the attempts that any release gets. `None` if that gives no file.
    async fn build_control(&self, previous_release: &PreviousRelease) -> Result<Option<BuiltControl>, RebuildError> {
        let Some(source) = self.control_source(previous_release, Some(previous_release.file.clone())).await? else { return Ok(None) };
        let ControlSource { release, refusal, mut located, mut record } = source;
        if release.digest != previous_release.digest || !located.has_recipe(E::Reader::STAMPS_VERSION) {
            return Ok(None);
        }
        if refusal.is_some() && self.equipment(&release, refusal, located.candidates.first()).await? != Equipment::Available {
            return Ok(None);
        }
        located.candidates.truncate(1);
        let Target { ecosystem, progress, .. } = *self.target;
        let Some(candidate) = located.candidates.first() else { return Ok(None) };
        let stored = self.stored_control(&release, &candidate.source).await?;
        let finding = if let Some(finding) = stored.read() {
            finding
        } else {
            let target = Target { ecosystem, release: &release, recipe: self.recipe.as_ref(), refusal: None, deferral: None, progress };
            let searched = self.engine.search(&target, Sources { first: Some(located.found()), fallbacks: &[] }, &mut record).await?;
            stored.keep(&searched.finding);
            searched.finding
        };
        let is_from_git = finding.source.as_ref().is_some_and(|source| source.kind == SourceKind::Git);
        let Some(digest) = finding.outcome.rebuilt().filter(|_| is_from_git).map(|rebuilt| rebuilt.digest) else { return Ok(None) };
        // A match may have needed passes. What they remove is not a difference.
        let made = if finding.outcome.reproduces() { release.digest } else { digest };
        let Some(path) = self.engine.cache().get(made) else { return Ok(None) };
        let rebuilt = read_contents(&path, &release.file, &previous_release.version, E::Reader::PACKAGING).await?;
        let is_exact = finding.outcome.reproduces();
        Ok(Some(BuiltControl {
            published: contents_of(&ecosystem.artifact(&release)).await?,
            rebuilt,
            digest,
            is_exact,
            in_image: ImageBuild::of(&finding),
            anomalies: only_published(&finding),
        }))
    }
}

impl BuiltControl {
    fn rebuild(&self) -> Rebuild<'_> {
        Rebuild { published: &self.published, rebuilt: &self.rebuilt, anomalies: &self.anomalies }
    }
}
