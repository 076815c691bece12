//! Compares a release with one set of earlier releases. The modules `upload`, `files` and `source` add the rules for each kind of signal.

use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use super::Backing;
use crate::contents::{Contents, PackageFile};
use crate::origins::{Evidence, FileOrigins};
use crate::releases::baseline::Baseline;
use crate::releases::habits::Habits;
use crate::releases::source_changes::SourceChanges;

/// A release together with the earlier releases that it is compared with.
#[derive(Clone, Copy)]
pub(super) struct ReleaseComparison<'a> {
    pub(super) evidence: &'a Evidence<'a>,
    pub(super) origins: &'a FileOrigins,
    pub habits: &'a Habits,
    pub(super) backing: Backing,
    /// Whether the release commit is outside the branch of the previous releases, and lacks a tag or a branch.
    pub(super) is_stray: bool,
    /// The main earlier release to compare with, called the *nearest* release.
    pub(super) nearest: &'a Baseline,
    /// Further earlier releases. They are used only to tell which files stay the same from release to release.
    pub(super) others: &'a [Baseline],
    /// The contents of the release `nearest`. `None` if no signal depends on the text of its files.
    pub(super) nearest_file: Option<&'a Contents>,
    /// What has changed in the repository since the release `nearest`. `None` if that release has no commit.
    pub(super) changes: Option<&'a SourceChanges>,
}

impl<'a> ReleaseComparison<'a> {
    /// Returns the risk signals that come from the package's files.
    ///
    /// The signal that a previously unchanging file has changed (`ConstantMember`) is raised however few releases are compared. The caller
    /// must drop it if they are too few.
    pub(super) fn departures(&self) -> Vec<Departure> {
        let mut found = self.of_upload();
        if let Some(changes) = self.changes.filter(|_| self.backing != Backing::Rebuild) {
            let mut of_members = self.of_members(changes);
            // A file that is already reported, for example as a new install script or new machine code, needs no second signal.
            let is_told = |one: &Departure| found.iter().any(|told| told.subject == one.subject && told.weight >= one.weight);
            of_members.retain(|one| !matches!(one.kind, DepartureKind::UnexplainedMember | DepartureKind::NewlyGenerated) || !is_told(one));
            found.extend(of_members);
        }
        found
    }

    /// Returns the trust downgrades that are still meaningful in a comparison with a much older release.
    ///
    /// An attacker cannot get rid of these signals by waiting, or by uploading the same change again.
    pub(super) fn lasting_departures(&self) -> Vec<Departure> {
        // Removed files are ignored, because files come and go over a year. The comparison with the previous release reports them.
        let is_lasting = |one: &Departure| one.weight == Weight::Downgraded && one.kind != DepartureKind::RemovedMember;
        self.departures().into_iter().filter(is_lasting).collect()
    }

    /// Returns the code files that neither the commit nor a rebuild contains, each with its index in the package.
    ///
    /// Files that nothing in the package refers to are left out.
    pub(super) fn unproven(&self) -> impl Iterator<Item = (usize, &'a PackageFile)> {
        let members = &self.evidence.published.members;
        let places = self.origins.unproven.iter().filter(|place| self.backing != Backing::Rebuild && !self.origins.stray.contains(place));
        places.map(move |place| (*place, &members[*place])).filter(|(_, member)| member.is_code())
    }

    /// Returns the code files that are not in the commit, not in a rebuild and not in the earlier release, each with its index.
    pub(super) fn changed_with_types(&self) -> impl Iterator<Item = (usize, &'a PackageFile)> {
        self.unproven().filter(|(_, member)| !self.nearest.has(member))
    }

    /// Like [`Self::changed_with_types`], but without the type declarations that nothing names, because they do not run.
    pub(super) fn changed(&self) -> impl Iterator<Item = (usize, &'a PackageFile)> {
        self.changed_with_types().filter(|(place, _)| !self.origins.is_only_types(self.evidence.published, *place))
    }

    /// Returns whether the release has code that is not in the commit, not in a rebuild and not in the earlier release.
    pub(super) fn has_changed_code(&self) -> bool {
        self.changed().next().is_some()
    }

    pub(super) fn has_changed_build(&self) -> bool {
        self.changes.is_some_and(SourceChanges::has_changed_build)
    }
}
