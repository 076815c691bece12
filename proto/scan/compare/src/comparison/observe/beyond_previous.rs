//! Collects the risk signals that a comparison with the previous release cannot show, because the uploader may have written that too.

use quorate_proto::track_record::Departure;
use quorate_rules::origins::{Evidence, FileOrigins};
use quorate_rules::releases::baseline::Baseline;
use quorate_rules::signals::package::{Backing, EarlierReleases, Reference};
use quorate_rules::signals::{Observations, detect, proofs};
use quorate_rules::upgrade::FileStatus;
use quorate_rules::upgrade::checks::FileChecks;

use super::Package;
use crate::comparison::SourceComparison;
use crate::comparison::depth::Depth;
use crate::comparison::history::Listing;
use crate::error::InspectError;

/// The result of a comparison with one older release.
#[derive(Default)]
struct SinceBase {
    signals: Vec<Departure>,
    /// Whether the release's commit is outside the branch of that release, and lacks a tag or a branch.
    is_stray: bool,
}

impl SourceComparison {
    pub(super) fn missing_proofs(&self) -> Vec<Departure> {
        self.with_evidence(None, |evidence| proofs::missing(evidence, &self.structure))
    }
}

impl Package<'_> {
    /// Without a tag, any commit with the version could have supplied the files, also one that the release was not made from.
    fn is_checked_against_tag(&self) -> bool {
        let Some(own) = self.comparison.located.candidates.first().filter(|own| own.source.reference.is_some()) else { return false };
        let worst = || self.with_upload(|upload| FileChecks::of(upload.evidence, upload.origins, own.source.commit.as_deref()).worst());
        self.backing == Backing::Rebuild || worst().status() == FileStatus::Checked
    }

    /// Returns all of these signals. `previous` is the previous release's version, and `has_commit` says whether its commit was found.
    pub(super) async fn signals_beyond_previous(&self, previous: Option<&str>, has_commit: bool) -> Result<Vec<Departure>, InspectError> {
        let mut found = if self.files.is_verified { Vec::new() } else { Box::pin(self.signals_of_its_own(has_commit)).await? };
        if let Some(original) = self.comparison.history.original_file() {
            found.extend(detect(Observations::LateFile { original, is_checked: self.is_checked_against_tag() }).departures);
        }
        if let Some(previous) = previous {
            if self.comparison.history.may_be_first {
                found.extend(detect(Observations::FirstRelease).departures);
            }
            if let Some(pinned) = self.comparison.history.pinned_before(previous) {
                found.extend(Box::pin(self.since(pinned)).await?.signals);
            }
            found.extend(Box::pin(self.scripts_from_other_branch(previous)).await?);
        }
        found.extend(Box::pin(self.change_of_owner(previous)).await?);
        Ok(found)
    }

    /// Returns the signal for a release that has left the repository of the pinned release, or of one that may have come first.
    async fn change_of_owner(&self, previous: Option<&str>) -> Result<Vec<Departure>, InspectError> {
        let SourceComparison { artifact, history, located, .. } = self.comparison;
        let own = located.candidates.first().map(|own| own.source.uri.as_str());
        if let Some(url) = own
            && let Some(rival) = history.rival(url, located).await?
        {
            let needs_review = rival.is_pinned || quorate_registries::private::is_own(&artifact.release.package);
            return Ok(detect(Observations::DisputedRepository { url, version: rival.version, needs_review }).departures);
        }
        let Some(pinned) = previous.and_then(|previous| history.pinned_before(previous)) else { return Ok(Vec::new()) };
        let has_left = history.has_left_repository_of(pinned, located).await? == Some(true);
        Ok(if has_left { detect(Observations::LeftPinnedRepository(own)).departures } else { Vec::new() })
    }

    async fn signals_of_its_own(&self, has_previous_commit: bool) -> Result<Vec<Departure>, InspectError> {
        let comparison = self.comparison;
        let SourceComparison { history, located, origins, .. } = comparison;
        let mut found = comparison.missing_proofs();
        if located.names_unread_repository() {
            found.extend(detect(Observations::GoneRepository).departures);
        }
        let lacks_commit = comparison.versioned_commit().is_none() && !located.is_unread() && origins.has_open_code();
        // No public scrutiny makes the age of a private release meaningful, and its uploader decides which repository it names.
        if comparison.versioned_commit().is_none() && quorate_registries::private::is_own(&comparison.artifact.release.package) {
            found.extend(
                detect(if has_previous_commit { Observations::AfterTaggedReleases } else { Observations::UncomparedPrivate }).departures,
            );
        } else if lacks_commit && !has_previous_commit && Box::pin(history.has_only_earlier_tags()).await? {
            found.extend(detect(Observations::AfterTaggedReleases).departures);
        }
        Ok(found)
    }

    /// Returns the signals for install scripts in a stray commit that a much older release lacks.
    ///
    /// The first release with such a script is a trust downgrade, so it must not make the script look usual in the next one.
    async fn scripts_from_other_branch(&self, previous: &str) -> Result<Vec<Departure>, InspectError> {
        let SourceComparison { history, published, .. } = self.comparison;
        let anchor = if self.backing == Backing::None { None } else { history.anchor_without_scripts(published).await? };
        let Some(anchor) = anchor.filter(|anchor| anchor.version != previous) else { return Ok(Vec::new()) };
        let SinceBase { mut signals, is_stray } = self.since(anchor).await?;
        // The comparison of a settled release reads no branches. Any signal makes the inspector repeat it with the whole history.
        signals.retain(|signal| signal.kind.runs_unasked() && (is_stray || history.depth == Depth::Settled));
        Ok(signals)
    }

    /// Counts a manifest field as unexplained again if only releases after the one with this `baseline` have explained it.
    fn reopen_fields(&mut self, baseline: &Baseline) {
        if self.files.is_verified || self.other_origins.is_some() {
            return;
        }
        let alone = |evidence: &Evidence<'_>| FileOrigins::of(&Evidence { baselines: &[baseline], ..*evidence });
        let mut origins = self.files.origins.clone();
        origins
            .open
            .extend(self.comparison.with_evidence(self.files.rebuilt, alone).open.into_iter().filter(|open| open.change.field.is_some()));
        self.other_origins = Some(origins);
    }

    async fn since(&self, base: &Listing) -> Result<SinceBase, InspectError> {
        let history = &self.comparison.history;
        let mut package = Package { other_origins: self.other_origins.clone(), ..Package::of(self.comparison, self.files) };
        let with_commit = Box::pin(history.with_commit(base)).await?;
        let mut signals = Vec::new();
        let earlier = if let Some(release) = with_commit.first() {
            if !self.files.is_verified {
                let alone = |evidence: &Evidence<'_>| {
                    proofs::missing(&Evidence { baselines: &[&release.baseline], ..*evidence }, &self.comparison.structure)
                };
                signals = self.comparison.with_evidence(None, alone);
            }
            package.reopen_fields(&release.baseline);
            if history.depth == Depth::AllSignals {
                Box::pin(package.read_commits(&with_commit)).await?;
            }
            let previous = Box::pin(package.reference(&with_commit)).await?;
            let source = package.source_facts(&with_commit, &previous).await?;
            EarlierReleases::WithCommits { version: release.version.clone(), previous, older: None, source }
        } else {
            let Some(upload) = Box::pin(history.upload(base)).await? else { return Ok(SinceBase::default()) };
            let previous = Reference::without_commit(upload.baseline);
            EarlierReleases::WithoutCommits { version: upload.version, previous, founders: Vec::new(), has_lost_commit: false }
        };
        let facts = Box::pin(package.history(earlier, None)).await?;
        signals.extend(package.with_upload(|upload| detect(Observations::Package(upload, &facts))).departures);
        Ok(SinceBase { signals, is_stray: package.commits.is_stray() })
    }
}
