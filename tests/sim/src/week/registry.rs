//! The releases of the week, and the git hosts of their repositories.

use std::ops::Range;

use super::{DAY, HOUR, Stress, seconds_below};
use crate::random::Random;

const RELEASES_A_DAY: i64 = 50_000;
/// The listed packages make 3,000 releases a day.
const LISTED_PER_MILLE: u64 = 60;
const LISTED_PACKAGES: usize = 20_000;
const JUNK_A_DAY: i64 = 10_000;
pub(super) const UPLOADS_END: i64 = 7 * DAY;

pub(super) struct Registry {
    /// In the order of their upload.
    pub(super) releases: Vec<Release>,
    /// When [`Host::Large`] is down.
    outage: Range<i64>,
}

#[derive(Clone, Copy)]
pub(super) struct Release {
    pub(super) uploaded: i64,
    pub(super) content: Content,
    pub(super) host: Host,
    pub(super) is_listed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Checked,
    Unchecked,
    /// The comparison decides without a build, and the node keeps searching for the commit.
    NoCommit,
    /// The comparison flags it, and a build confirms that.
    VisibleHijack,
    /// The payload is in generated code, so only a build finds it.
    HiddenHijack,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Host {
    Large,
    Small,
    /// It never answers.
    Gone,
}

impl Content {
    pub(super) const fn is_mismatch(self) -> bool {
        matches!(self, Self::VisibleHijack | Self::HiddenHijack)
    }
}

impl Registry {
    pub(super) fn new(random: &mut Random, stress: Option<Stress>) -> Self {
        let release = |_| {
            let content = match random.below(1000) {
                0 => Content::VisibleHijack,
                1 => Content::HiddenHijack,
                2..12 => Content::NoCommit,
                12..500 => Content::Unchecked,
                _ => Content::Checked,
            };
            let host = match random.below(1000) {
                0..2 => Host::Gone,
                2..100 => Host::Small,
                _ => Host::Large,
            };
            Release { uploaded: seconds_below(random, UPLOADS_END), content, host, is_listed: random.chance(LISTED_PER_MILLE) }
        };
        let mut releases: Vec<_> = (0..RELEASES_A_DAY * UPLOADS_END / DAY).map(release).collect();
        match stress {
            Some(Stress::Backlog) => releases.extend((0..LISTED_PACKAGES).map(|_| {
                let content = if random.chance(500) { Content::Unchecked } else { Content::Checked };
                Release { uploaded: -1 - seconds_below(random, 90 * DAY), content, host: Host::Large, is_listed: true }
            })),
            Some(Stress::Flood) => releases.extend((0..JUNK_A_DAY * UPLOADS_END / DAY).map(|_| {
                let uploaded = seconds_below(random, UPLOADS_END);
                Release { uploaded, content: Content::VisibleHijack, host: Host::Large, is_listed: false }
            })),
            Some(Stress::Liars) | None => {}
        }
        releases.sort_by_key(|release| release.uploaded);
        let down = seconds_below(random, 6 * DAY);
        Self { releases, outage: down..down + 12 * HOUR }
    }

    pub(super) fn can_read(&self, release: Release, second: i64) -> bool {
        release.host == Host::Small || (release.host == Host::Large && !self.outage.contains(&second))
    }
}
