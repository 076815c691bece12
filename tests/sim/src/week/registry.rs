//! The releases of the week, and the git hosts of their repositories.

use std::ops::Range;

use super::{DAY, HOUR, seconds_below};
use crate::random::Random;

const RELEASES_A_DAY: i64 = 50_000;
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

impl Registry {
    pub(super) fn new(random: &mut Random) -> Self {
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
            Release { uploaded: seconds_below(random, UPLOADS_END), content, host }
        };
        let mut releases: Vec<_> = (0..RELEASES_A_DAY * UPLOADS_END / DAY).map(release).collect();
        releases.sort_by_key(|release| release.uploaded);
        let down = seconds_below(random, 6 * DAY);
        Self { releases, outage: down..down + 12 * HOUR }
    }

    pub(super) fn can_read(&self, release: Release, second: i64) -> bool {
        release.host == Host::Small || (release.host == Host::Large && !self.outage.contains(&second))
    }
}
