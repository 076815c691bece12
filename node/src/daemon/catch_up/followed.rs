//! Decides whether a coordinator may call this node to a release, which it may only for releases that the node follows.

use std::collections::BTreeSet;

use quorate_proto::Purl;
use quorate_proto::network::WatchList;

use crate::daemon::share::name_of;
use crate::watch::settings::{Kind, WatchConfig};

/// The part of the watch list that this node follows, with its own packages and registries.
pub(super) struct Followed<'w> {
    watch: &'w WatchConfig,
    /// Packages by [`name_of`], each with its version if the list pins one.
    entries: BTreeSet<(String, Option<String>)>,
    whole: BTreeSet<Kind>,
}

/// Why a node follows a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interest {
    Listed,
    /// The node follows its whole registry.
    Unlisted,
}

impl<'w> Followed<'w> {
    pub(super) fn of(watch: &'w WatchConfig, list: &WatchList) -> Self {
        let of_network = watch.share_of(list).packages;
        let own = watch.packages.iter().filter(|package| package.qualifier("repository_url").is_none());
        let entries = of_network.iter().chain(own).map(|package| (name_of(package), package.version().map(str::to_owned))).collect();
        Self { watch, entries, whole: watch.whole(list) }
    }

    pub(super) fn interest_in(&self, release: &Purl) -> Option<Interest> {
        let is_buildable = release.version().is_some() && (Kind::of(release).is_some() || release.is_action());
        if !is_buildable || release.qualifier("repository_url").is_some() {
            return None;
        }
        if [None, release.version()].iter().any(|version| self.entries.contains(&(name_of(release), version.map(str::to_owned)))) {
            return Some(Interest::Listed);
        }
        // A whole registry has the same exceptions as the list.
        let is_allowed = self.watch.network_max > 0 && !self.watch.keeps_from_network(release);
        (is_allowed && Kind::of(release).is_some_and(|kind| self.whole.contains(&kind))).then_some(Interest::Unlisted)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_coordinator_cannot_name_releases_outside_of_the_signed_list() {
        let purl = |text: &str| format!("pkg:{text}").parse::<Purl>().unwrap();
        let (packages, registries) = ([purl("pypi/a"), purl("pypi/b@1")].into(), [Kind::Cargo, Kind::Maven].into());
        let list = WatchList { packages, registries, ..WatchList::default() };
        let watch = WatchConfig { network_registries: vec![Kind::Cargo], packages: vec![purl("npm/own")], ..WatchConfig::default() };
        let interest = |watch: &WatchConfig, release: &str| Followed::of(watch, &list).interest_in(&purl(release));
        assert!(["pypi/a@7", "pypi/b@1", "npm/own@1"].iter().all(|release| interest(&watch, release) == Some(Interest::Listed)));
        assert_eq!(interest(&watch, "cargo/c@1"), Some(Interest::Unlisted));
        let foreign = "pypi/a@1?repository_url=https://registry.example";
        assert!(["pypi/a", "pypi/b@2", "pypi/c@1", "maven/g/c@1", foreign].iter().all(|release| interest(&watch, release).is_none()));
        let nothing = WatchConfig { network_max: 0, ..watch.clone() };
        assert!(["pypi/a@7", "cargo/c@1"].iter().all(|release| interest(&nothing, release).is_none()));
    }
}
