//! Compares how a release and its previous releases are linked to their repository. SPEC risk-signals: Trust downgrades.

use quorate_proto::track_record::{Departure, DepartureKind, MISSING_PROVENANCE, MISSING_TAG, Weight};

use super::{Backing, ReleaseComparison, weight};
use crate::judge::source_status::{CommitMatch, RepositoryStatus, SourceStatus};

/// The facts about a release's source that cannot be read from the package's files.
#[derive(Clone, Copy, Debug)]
pub struct SourceFacts {
    /// How the release relates to its repository and its previous release.
    pub source_status: SourceStatus,
    /// Whether the release continues a series of pre-releases whose versions no tag or committed manifest names.
    pub prereleases: Prereleases,
    /// Whether the package's contents match a commit that is older than the previous release's commit.
    pub is_rollback: bool,
    /// Whether the release has no commit of its own, and is compared with that of a recent tagged release whose code it repeats.
    pub is_rerelease: bool,
    /// Whether the release lacks a git tag or a provenance attestation that previous releases had.
    pub lost: Lost,
    /// Whether a rebuild of the previous release (a control build) reproduced that release exactly.
    pub is_control_exact: bool,
}

/// Whether the release lacks a git tag or a provenance attestation that previous releases had.
#[derive(Clone, Copy, Debug)]
pub struct Lost {
    /// The weight of a missing git tag: a trust downgrade if all previous releases had one, and notable if only some earlier ones had.
    pub tag: Option<Weight>,
    /// Whether the release lacks a provenance attestation, although the previous releases had one.
    pub provenance: bool,
}

/// Whether a release continues a series of pre-releases, such as nightly builds, whose versions no tag or committed manifest names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prereleases {
    /// The release does not continue a series of pre-releases without tags or committed versions.
    No,
    /// The release continues such a series, but the package has had pre-releases for less than a year.
    Recent,
    /// The release continues such a series, and the package has had pre-releases for a year or since its first releases.
    Established,
}

impl ReleaseComparison<'_> {
    /// Returns the signals about how the release is linked to its repository, such as a missing commit, tag or provenance.
    ///
    /// The previous release must have a commit. A matching rebuild does not show that the maintainers made the release, so it only
    /// weakens these signals.
    pub(super) fn of_source(&self, facts: SourceFacts) -> Vec<Departure> {
        if self.backing == Backing::Rebuild {
            return Self { backing: Backing::Commit, ..*self }.of_source(facts).into_iter().filter_map(for_checked_code).collect();
        }
        let is_of_one_commit = !self.has_changed_code() && !self.mixes_commits();
        let is_versioned = facts.source_status.commit_match() == Some(CommitMatch::Versioned);
        let mut found = Vec::new();
        if facts.is_rollback {
            found.push(Departure::new(Weight::Downgraded, DepartureKind::OldCode));
        }
        if !is_versioned && facts.source_status.predecessor == Some(CommitMatch::Versioned) && !self.is_usual_prerelease(facts.prereleases)
        {
            let is_explained = is_of_one_commit && facts.source_status.address == RepositoryStatus::Established;
            found.push(Departure::new(weight(is_explained), DepartureKind::NoCommit));
        }
        if facts.is_rerelease {
            found.push(Departure::new(Weight::Notable, DepartureKind::NoCommit));
        }
        // Only the upload says that the maintainers meant such a release, so it has a signal whatever it contains.
        let tag = facts.lost.tag.filter(|_| is_versioned).map(|weight| Departure::new(weight, DepartureKind::NoTag));
        let provenance =
            facts.lost.provenance.then(|| Departure::new(weight(is_versioned && self.has_changed_build()), DepartureKind::NoProvenance));
        found.extend(
            tag.into_iter().chain(provenance).filter_map(|signal| if is_of_one_commit { for_checked_code(signal) } else { Some(signal) }),
        );
        if facts.is_control_exact {
            let has_cause = self.has_changed_build() || !self.has_any_foreign_words();
            let changed =
                self.changed().map(|(_, member)| Departure::new(weight(has_cause), DepartureKind::NotRebuilt).about(&member.path));
            found.extend(changed);
        }
        found
    }

    fn is_usual_prerelease(&self, prereleases: Prereleases) -> bool {
        match prereleases {
            Prereleases::No => false,
            // An attacker could have started a recent series, so it counts as usual only if every word in the changed code also occurs in
            // the earlier release, the source or the rebuild.
            Prereleases::Recent => !self.has_any_foreign_words(),
            Prereleases::Established => true,
        }
    }

    /// Returns whether the release has changed code that is missing from the commit that it resembles most, but is in other commits.
    ///
    /// This is a risk because an old version of a file can revert a security fix.
    fn mixes_commits(&self) -> bool {
        let tree = self.evidence.tree;
        let code = self.evidence.published.members.iter().filter(|member| member.is_code() && !self.nearest.has(member));
        code.filter(|member| !tree.has_content(member)).any(|member| member.blobs.iter().any(|blob| tree.elsewhere.contains(blob)))
    }
}

/// Returns what remains of a signal if a rebuild has verified the release, or if none of its unchecked code is new.
fn for_checked_code(signal: Departure) -> Option<Departure> {
    let missing = |subject| Departure::new(Weight::Notable, DepartureKind::IrregularUpload).about(subject);
    match signal.kind {
        DepartureKind::NoCommit | DepartureKind::NoTag => Some(missing(MISSING_TAG)),
        DepartureKind::NoProvenance => Some(missing(MISSING_PROVENANCE)),
        DepartureKind::NotRebuilt => None,
        _ => Some(signal),
    }
}
