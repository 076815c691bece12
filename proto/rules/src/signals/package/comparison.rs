//! Compares a release with one set of earlier releases. The neighbouring modules add the rules for each kind of signal.

use quorate_proto::track_record::{Departure, DepartureKind, Weight};

use super::Backing;
use crate::contents::{Contents, PackageFile};
use crate::origins::{Evidence, FileOrigins};
use crate::releases::baseline::Baseline;
use crate::releases::habits::Habits;
use crate::signals::source_changes::SourceChanges;

/// A release beside earlier ones.
#[derive(Clone, Copy)]
pub(super) struct ReleaseComparison<'a> {
    pub(super) evidence: &'a Evidence<'a>,
    pub(super) origins: &'a FileOrigins,
    pub habits: &'a Habits,
    pub(super) backing: Backing,
    /// Whether the commit has left the branch of the predecessors.
    pub(super) is_off_branch: bool,
    /// The release that it is measured by.
    pub(super) nearest: &'a Baseline,
    /// Further ones. They only show which members are constant.
    pub(super) others: &'a [Baseline],
    /// The file of the nearest one, if its words can matter.
    pub(super) nearest_file: Option<&'a Contents>,
    /// What the repository has changed since the nearest one. `None` if that release has no commit.
    pub(super) changes: Option<&'a SourceChanges>,
}

impl<'a> ReleaseComparison<'a> {
    /// The departures that the files show. A member counts as constant if all given releases have it, however few they are.
    pub(super) fn departures(&self) -> Vec<Departure> {
        let mut found = self.of_upload();
        if let Some(changes) = self.changes.filter(|_| self.backing != Backing::Rebuild) {
            let mut of_members = self.of_members(changes);
            // A first hook or library needs no second mention.
            let is_told = |one: &Departure| found.iter().any(|told| told.subject == one.subject && told.weight >= one.weight);
            of_members.retain(|one| !matches!(one.kind, DepartureKind::UnexplainedMember | DepartureKind::NewlyGenerated) || !is_told(one));
            found.extend(of_members);
        }
        found
    }

    /// The departures that neither time nor repetition excuses, if the comparison is with a much older release.
    pub(super) fn lasting_departures(&self) -> Vec<Departure> {
        // Members come and go in a year, and a predecessor shows the loss of one.
        let is_lasting = |one: &Departure| one.weight == Weight::Downgraded && one.kind != DepartureKind::RemovedMember;
        self.departures().into_iter().filter(is_lasting).collect()
    }

    /// The code that neither the commit nor a rebuild has, each with its place. Stray members are left out.
    pub(super) fn unproven(&self) -> impl Iterator<Item = (usize, &'a PackageFile)> {
        let members = &self.evidence.published.members;
        let places = self.origins.unproven.iter().filter(|place| self.backing != Backing::Rebuild && !self.origins.stray.contains(place));
        places.map(move |place| (*place, &members[*place])).filter(|(_, member)| member.is_code())
    }

    /// The same, without what the nearest release had.
    pub(super) fn changed(&self) -> impl Iterator<Item = (usize, &'a PackageFile)> {
        self.unproven().filter(|(_, member)| !self.nearest.has(member))
    }

    /// Whether the release has code that nothing proves, and that the nearest release lacks.
    pub(super) fn has_changed_code(&self) -> bool {
        self.changed().next().is_some()
    }

    pub(super) fn has_changed_build(&self) -> bool {
        self.changes.is_some_and(SourceChanges::has_changed_build)
    }
}
