//! Compares how a release and its predecessors are tied to their repository. SPEC track-record: The source.

use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use super::{Backing, ReleaseComparison, weight};
use crate::judge::source_status::{CommitMatch, RepositoryStatus, SourceStatus};

/// The facts about the source that the files do not show.
#[derive(Clone, Copy, Debug)]
pub struct SourceFacts {
    pub source_status: SourceStatus,
    pub prereleases: Prereleases,
    /// Whether the contents are those of a commit before the predecessor's.
    pub is_rollback: bool,
    /// What the predecessors all had, and the release lacks.
    pub lost: Lost,
    /// Whether the node has rebuilt the predecessor exactly.
    pub is_control_exact: bool,
}

/// Marks of origin that a release has lost.
#[derive(Clone, Copy, Debug)]
pub struct Lost {
    pub tag: bool,
    pub provenance: bool,
}

/// Whether a release is a pre-release like earlier ones that had no versioned commit, as a nightly is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prereleases {
    /// It is not.
    No,
    /// It is, but the package has had pre-releases for less than a year.
    Recent,
    /// It is, and they are established.
    Established,
}

impl ReleaseComparison<'_> {
    /// The departures of a release that is not verified, and whose predecessor has a commit.
    pub(super) fn of_source(&self, facts: SourceFacts) -> Vec<Departure> {
        if self.backing == Backing::Rebuild {
            return Vec::new();
        }
        let has_changed_code = self.has_changed_code();
        let is_versioned = facts.source_status.commit_match() == Some(CommitMatch::Versioned);
        let mut found = Vec::new();
        if facts.is_rollback {
            found.push(Departure::new(Weight::Downgraded, DepartureKind::OldCode));
        }
        if !is_versioned && facts.source_status.predecessor == Some(CommitMatch::Versioned) && !self.is_usual_prerelease(facts.prereleases)
        {
            let is_one_commit = !has_changed_code && !self.mixes_commits() && facts.source_status.address == RepositoryStatus::Established;
            found.push(Departure::new(weight(is_one_commit), DepartureKind::NoCommit));
        }
        if is_versioned && facts.lost.tag && has_changed_code {
            found.push(Departure::new(Weight::Downgraded, DepartureKind::NoTag));
        }
        if facts.lost.provenance && has_changed_code {
            found.push(Departure::new(weight(is_versioned && self.has_changed_build()), DepartureKind::NoProvenance));
        }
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
            // A thief can repeat a pre-release. So its code must be shown to come from the source.
            Prereleases::Recent => !self.has_any_foreign_words(),
            Prereleases::Established => true,
        }
    }

    /// Whether the release has code of other commits than its nearest one. An old file can take a fix back.
    fn mixes_commits(&self) -> bool {
        let tree = self.evidence.tree;
        let code = self.evidence.published.members.iter().filter(|member| member.is_code() && !self.nearest.has(member));
        code.filter(|member| !tree.has_content(member)).any(|member| member.blobs.iter().any(|blob| tree.elsewhere.contains(blob)))
    }
}
