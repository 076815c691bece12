//! Chooses, from the registry's list, the earlier releases that a release is compared with. Does no I/O.
//!
//! The submodules describe such a release: its files, its habits, and what has changed in the repository since then.

pub mod baseline;
pub(crate) mod counterparts;
pub mod habits;
pub mod source_changes;

use std::cmp::{Ordering, Reverse};
use std::collections::HashSet;
use std::time::Duration;

use quorate_proto::Timestamp;

use crate::contents::{Contents, PackageFile, Role};

/// How much older than the checked release another release must be to serve as its previous release.
///
/// Without this gap, an attacker could upload several versions in quick succession, and they would be compared only with each other.
pub const SETTLED: Duration = Duration::from_hours(14 * 24);
/// How long releases must have named a repository before that repository is trusted without other evidence.
pub const ESTABLISHED: Duration = Duration::from_hours(365 * 24);
/// How long a package counts as recently registered after its first upload.
pub const YOUNG: Duration = Duration::from_hours(30 * 24);
/// The longest time that uploading all files of one release is assumed to take.
pub const ONE_UPLOAD: Duration = Duration::from_hours(24);
/// How soon the next version must follow a release for that release to count as a failed upload.
const CORRECTED: Duration = Duration::from_hours(1);
/// The maximum number of recent releases that are searched for the newest tagged one.
const RECENT_MAX: usize = 6;
/// The maximum number of releases to try as the previous release. The old releases from `ReleaseList::founders` are tried in addition.
const WALK_MAX: usize = 8;
/// The maximum number of old releases whose repository URL is read to find out which repository the package belongs to.
const FOUNDERS_MAX: usize = 3;

/// The releases of a package other than the release that is being checked.
#[derive(Clone, Debug)]
pub struct ReleaseList<F> {
    /// One artifact of each release, the lowest version first.
    pub others: Vec<OtherRelease<F>>,
    /// Whether the release that is being checked is a pre-release.
    pub is_prerelease: bool,
    /// Whether the registry shows that an earlier release was deleted.
    pub has_deleted: bool,
}

/// An artifact of another release, or another artifact of the release that is being checked.
#[derive(Clone, Debug)]
pub struct OtherRelease<F> {
    /// The release's version.
    pub version: String,
    /// How `version` compares with the version that is being checked.
    pub order: Ordering,
    /// Whether the release is a pre-release.
    pub is_prerelease: bool,
    /// When the artifact was uploaded, if the registry says so.
    pub published_at: Option<Timestamp>,
    /// The registry's description of the artifact.
    pub file: F,
}

impl<F> OtherRelease<F> {
    /// Returns whether this release was uploaded at least `span` before `at`. If either time is unknown, returns whether its version is
    /// lower.
    fn precedes(&self, at: Option<Timestamp>, span: Duration) -> bool {
        self.published_at.zip(at).map_or(self.order.is_lt(), |(own, at)| own.plus(span) <= at)
    }

    /// Returns whether the upload times show that this release is at least a year older than `at`.
    fn is_old(&self, at: Option<Timestamp>) -> bool {
        at.is_some() && self.published_at.is_some() && self.precedes(at, ESTABLISHED)
    }
}

impl<F> ReleaseList<F> {
    /// Returns the releases that precede a release uploaded at `at`, the oldest first.
    fn earlier(&self, at: Option<Timestamp>) -> Vec<&OtherRelease<F>> {
        let lead = |other: &OtherRelease<F>| match other.order {
            Ordering::Less => Duration::ZERO,
            Ordering::Equal => SETTLED,
            Ordering::Greater => Duration::from_secs(1),
        };
        let mut earlier: Vec<_> = self.others.iter().filter(|other| other.precedes(at, lead(other))).collect();
        earlier.sort_by_key(|other| other.published_at);
        earlier
    }

    /// Returns the old releases that are trusted to name the package's repository, for a release uploaded at `at`.
    ///
    /// These are the latest releases that are at least a year older than `at`, or else the package's first release. A first release may
    /// only reserve the name and have no repository URL. So the releases of its first 14 days are included too, once they are 14 days old.
    pub fn founders(&self, at: Option<Timestamp>) -> Vec<&OtherRelease<F>> {
        let earlier = self.earlier(at);
        let old: Vec<_> = earlier.iter().rev().copied().filter(|other| other.is_old(at)).take(FOUNDERS_MAX).collect();
        let Some((first, later)) = earlier.split_first().filter(|_| old.is_empty()) else { return old };
        let is_early = |other: &&OtherRelease<F>| other.published_at.is_some() && !first.precedes(other.published_at, SETTLED);
        let early = later.iter().copied().filter(is_early).filter(|other| other.precedes(at, SETTLED));
        [*first].into_iter().chain(early).take(FOUNDERS_MAX).collect()
    }

    /// Returns the releases that were the latest upload at some time in the year before `at`. An attacker cannot displace any of them.
    pub fn of_past_year(&self, at: Option<Timestamp>) -> Vec<&OtherRelease<F>> {
        let mut earlier = self.earlier(at);
        let first = earlier.iter().rposition(|other| other.is_old(at));
        earlier.split_off(first.unwrap_or(0))
    }

    /// Returns the old releases from [`Self::founders`], followed by the next few releases that are at least 14 days older than `at`.
    ///
    /// Comparing with these old releases keeps an attacker from making a risk signal look normal by repeating it. A release of an older
    /// line is compared with lower versions of the same age, because the next major version may have other files.
    pub fn anchors(&self, at: Option<Timestamp>) -> Vec<&OtherRelease<F>> {
        let mut anchors = self.founders(at);
        if anchors.iter().any(|one| one.order.is_gt()) {
            let lower: Vec<_> =
                self.others.iter().rev().filter(|other| other.order.is_lt() && other.is_old(at)).take(FOUNDERS_MAX).collect();
            if !lower.is_empty() {
                return lower;
            }
        }
        let last = anchors.iter().filter_map(|one| one.published_at).max();
        let later = self.earlier(at).into_iter().filter(|other| other.published_at > last && other.precedes(at, SETTLED));
        anchors.extend(later.take(FOUNDERS_MAX));
        anchors
    }

    /// Returns whether the package has a pre-release that is at least a year older than `at`, or that [`Self::founders`] returns.
    pub fn has_established_prereleases(&self, at: Option<Timestamp>) -> bool {
        let is_old = |other: &&OtherRelease<F>| other.published_at.is_some() && other.precedes(at, ESTABLISHED);
        self.others.iter().filter(is_old).chain(self.founders(at)).any(|other| other.is_prerelease)
    }

    /// Returns the highest lower version that was uploaded at least `age` before `at`. A pre-release counts only for a pre-release.
    pub fn nearest_of_age(&self, age: Duration, at: Option<Timestamp>) -> Option<&str> {
        let mut lower = self.others.iter().rev().filter(|other| other.order.is_lt() && (self.is_prerelease || !other.is_prerelease));
        lower.find(|other| other.precedes(at, age)).map(|other| other.version.as_str())
    }

    /// Returns the releases that may serve as the previous release of a release uploaded at `at`, the best first.
    ///
    /// The old releases from [`Self::founders`] are always included, so that an attacker cannot push all legitimate releases off the list
    /// by uploading many versions.
    pub fn predecessors(&self, at: Option<Timestamp>) -> Vec<&OtherRelease<F>> {
        let mut walk: Vec<_> = self.others.iter().rev().filter(|other| other.precedes(at, SETTLED)).collect();
        // A release that was corrected at once comes after the others, because it may lack what the package's build usually writes.
        let is_corrected = |pair: &&[&OtherRelease<F>]| {
            let times = pair[0].published_at.zip(pair[1].published_at).filter(|_| pair[0].order.is_lt() && !pair[0].is_prerelease);
            times.is_some_and(|(next, own)| own < next && next <= own.plus(CORRECTED))
        };
        let corrected: HashSet<_> = walk.windows(2).filter(is_corrected).map(|pair| pair[1]).map(|other| &other.version).collect();
        // The sort is stable, so the lower versions keep their order, with the nearest version first.
        walk.sort_by_key(|other| {
            let is_other_channel = other.is_prerelease && !self.is_prerelease;
            let upload = Reverse(other.published_at.filter(|_| other.order.is_ge()));
            (other.order.is_ge(), is_other_channel, corrected.contains(&other.version), upload)
        });
        walk.truncate(WALK_MAX);
        for founder in self.founders(at) {
            if walk.iter().all(|other| other.version != founder.version) {
                walk.push(founder);
            }
        }
        walk
    }

    /// Returns the lower versions that were uploaded before `at` but are too recent to be previous releases, the highest first.
    ///
    /// The list ends at the first version that is old enough, so that it has no version below the previous release.
    pub fn recent(&self, at: Option<Timestamp>) -> Vec<&OtherRelease<F>> {
        let is_lower = |other: &&OtherRelease<F>| other.order.is_lt() && !other.is_prerelease && other.precedes(at, Duration::ZERO);
        self.others.iter().rev().filter(is_lower).take_while(|other| !other.precedes(at, SETTLED)).take(RECENT_MAX).collect()
    }

    /// Records that a project had pinned an earlier version. `is_up_to_pin` says whether a version is that one or a lower one.
    ///
    /// If the registry lists no such version, the releases that the project relied on were deleted. The remaining ones are then dropped
    /// unless one is a year older than `at`, because an attacker could have uploaded them to pose as the package's first releases.
    pub fn note_pin(&mut self, at: Option<Timestamp>, is_up_to_pin: impl Fn(&str) -> bool) {
        if self.others.iter().any(|other| is_up_to_pin(&other.version)) {
            return;
        }
        self.has_deleted = true;
        if !self.others.iter().any(|other| other.precedes(at, ESTABLISHED)) {
            self.others.clear();
        }
    }
}

/// Returns whether two releases have the same code files and manifest fields, apart from their versions.
pub fn has_same_code(one: &Contents, other: &Contents) -> bool {
    let is_same = |own: &PackageFile, its: &PackageFile| match (&own.role, &its.role) {
        (Role::Manifest(fields), Role::Manifest(others)) => {
            let mut pairs = fields.iter().zip(others);
            fields.len() == others.len() && pairs.all(|(a, b)| a == b || a.unstamped(&one.version) == b.unstamped(&other.version))
        }
        _ => own.packed.digest == its.packed.digest || own.unstamped == its.unstamped,
    };
    let [own, its] = [one, other].map(|package| {
        let mut files: Vec<_> = package.members.iter().filter(|member| member.is_code() || !member.fields().is_empty()).collect();
        files.sort_by(|a, b| a.key.cmp(&b.key));
        files
    });
    own.len() == its.len() && own.into_iter().zip(its).all(|(own, its)| own.key == its.key && is_same(own, its))
}

/// How long a package has existed in a registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NameAge {
    /// The time of the package's oldest upload that the registry still lists.
    Since(Timestamp),
    /// The registry does not report upload times.
    Undated,
    /// The registry does not list the package, so anybody could register the name. Also used for a dependency from outside the registry.
    Unlisted,
}

impl NameAge {
    /// Returns the age of a package whose uploads happened at these times.
    pub fn of(uploads: impl IntoIterator<Item = Option<Timestamp>>) -> Self {
        uploads.into_iter().min().map_or(Self::Unlisted, |first| first.map_or(Self::Undated, Self::Since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: i64) -> Timestamp {
        Timestamp::from_unix_seconds(number * 86_400)
    }

    /// Returns the releases other than version 50. `releases` holds `(version, day)` pairs.
    fn list(releases: &[(u32, i64)]) -> ReleaseList<()> {
        let other = |(version, at): &(u32, i64)| OtherRelease {
            version: version.to_string(),
            order: version.cmp(&50),
            is_prerelease: false,
            published_at: Some(day(*at)),
            file: (),
        };
        ReleaseList { others: releases.iter().map(other).collect(), is_prerelease: false, has_deleted: false }
    }

    fn versions(releases: &[&OtherRelease<()>]) -> String {
        releases.iter().map(|one| &*one.version).collect::<Vec<_>>().join(" ")
    }

    /// Returns the results of `founders` and `predecessors` for version 50, uploaded on day 1000.
    fn chosen(releases: &[(u32, i64)]) -> [String; 2] {
        let history = list(releases);
        let at = Some(day(1000));
        [versions(&history.founders(at)), versions(&history.predecessors(at))]
    }

    #[test]
    fn a_release_that_was_corrected_at_once_is_the_last_choice() {
        let mut history = list(&[(1, 700), (2, 800), (3, 800), (4, 900), (5, 986), (6, 986)]);
        for place in [2, 5] {
            history.others[place].published_at = history.others[place].published_at.map(|at| at.plus(Duration::from_secs(90)));
        }
        assert_eq!(versions(&history.predecessors(Some(day(1000)))), "5 4 3 1 2", "6 is too recent to replace 5");
    }

    #[test]
    fn a_release_of_an_older_line_is_anchored_in_that_line() {
        let history = list(&[(1, 100), (2, 200), (3, 900), (60, 400), (61, 500)]);
        assert_eq!(versions(&history.anchors(Some(day(1000)))), "2 1");
    }

    #[test]
    fn the_recent_releases_end_at_the_previous_release() {
        let history = list(&[(1, 999), (2, 900), (3, 994), (4, 998), (5, 1001), (60, 999)]);
        assert_eq!(versions(&history.recent(Some(day(1000)))), "4 3");
    }

    #[test]
    fn a_pin_that_the_registry_lacks_shows_that_releases_were_deleted() {
        for (releases, has_deleted, left) in
            [(&[][..], true, 0), (&[(49, 980)], true, 0), (&[(48, 600), (49, 980)], true, 2), (&[(9, 900), (49, 980)], false, 2)]
        {
            let mut history = list(releases);
            history.note_pin(Some(day(1000)), |version| version.parse::<u32>().is_ok_and(|version| version <= 10));
            assert_eq!((history.has_deleted, history.others.len()), (has_deleted, left), "{releases:?}");
        }
    }

    #[test]
    fn the_nearest_lower_version_comes_first_and_then_the_latest_upload() {
        assert_eq!(chosen(&[(1, 100), (2, 950), (3, 900), (60, 970), (70, 960), (80, 1001)]), ["1", "3 2 1 60 70"]);
    }

    #[test]
    fn a_burst_is_not_its_own_predecessor() {
        let releases: Vec<_> = [(1, 900), (2, 986)].into_iter().chain((3..49).map(|version| (version, 987))).collect();
        assert_eq!(chosen(&releases), ["1", "2 1"]);
    }

    #[test]
    fn patient_uploads_do_not_use_up_the_walk() {
        let releases: Vec<_> = [(1, 900)].into_iter().chain((2..49).map(|version| (version, 950))).collect();
        assert_eq!(chosen(&releases), ["1", "48 47 46 45 44 43 42 41 1"]);
    }

    #[test]
    fn a_young_package_uses_its_first_release() {
        assert_eq!(chosen(&[(1, 998), (2, 999)]), ["1", "1"]);
    }

    #[test]
    fn the_releases_of_the_first_two_weeks_follow_the_first_one() {
        assert_eq!(chosen(&[(1, 900), (2, 903), (3, 914)])[0], "1 2");
    }

    #[test]
    fn another_file_of_the_release_counts_only_if_it_is_much_older() {
        assert_eq!([chosen(&[(50, 999)]), chosen(&[(50, 900)])], [["", ""], ["50", "50"]]);
    }
}
