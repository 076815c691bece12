//! Defines the section `[watch]` of the configuration.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use quorate_lockfile::selector::parse_selector;
pub use quorate_proto::PackageType as Kind;
use quorate_proto::action::ActionName;
use quorate_proto::network::{WATCHED_MAX, WatchList};
use quorate_proto::{Digest, Purl};
use quorate_registries::npm::SCOPES;
use serde::Deserialize;

use super::machine::Backlog;

/// Shortest time between two polls of one registry, in seconds.
pub const EVERY_SECONDS_MIN: u64 = 1;
/// Longest time between two polls of one registry, in seconds.
pub const EVERY_SECONDS_MAX: u64 = 86_400;
/// Most packages on a watch list.
pub const PACKAGES_MAX: usize = WATCHED_MAX;

/// The section `[watch]`: releases to rebuild automatically.
#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WatchConfig {
    /// Up to 20,000 packages to watch. With a version, all files of that release are rebuilt. Without one, all new releases are, and
    /// earlier ones as `backlog` says. Write a GitHub Action as `github:OWNER/REPOSITORY[/DIRECTORY]`.
    #[serde(deserialize_with = "selectors")]
    pub packages: Vec<Purl>,
    /// The registries in which to watch all packages. A public registry has far more releases than one machine can rebuild.
    pub feeds: Vec<Kind>,
    /// The registries in which the network may ask this node to watch all packages.
    pub network_registries: Vec<Kind>,
    /// The polling interval for listed packages and for the indexes of Debian and Maven, from 1 to 86,400. In each interval, the node polls
    /// at most 300 packages of a registry, or 20 while a change feed announces them, or 25 of Maven.
    pub every_seconds: u64,
    /// The polling interval for other change feeds, from 1 to 86,400, unless `every_seconds` is shorter.
    pub feed_seconds: u64,
    /// How long a change feed may be silent before it counts as failed; for Maven at least 30 days. Set 0, no limit, for a quiet registry.
    pub silence_seconds: u64,
    /// Whether change feeds are read for listed packages too. Otherwise these are polled, which is slower and needs more requests.
    pub listed_by_feed: bool,
    /// Which earlier releases of a newly watched package to rebuild.
    pub backlog: Backlog,
    /// How many entries of the network's watch list the node follows at most. With 0, it follows none.
    pub network_max: usize,
    /// Whether that list also applies to registries that need credentials. Public attestations could then name private packages.
    pub network_in_private: bool,
    /// Whether a large network's operators divide its watch list and entire registries among them. A node builds all of its `packages`.
    pub share: bool,
    /// How long the assigned operators get for a release before the next ones step in, from 1 to 86,400.
    pub step_in_seconds: u64,
    /// The change feed of PyPI.
    pub pypi: PypiFeed,
    /// The change feed of npm.
    pub npm: NpmFeed,
    /// The change feed for crates.
    pub cargo: CargoFeed,
    /// The index of Go modules. Default: that of the public proxy, or `index` below any other proxy.
    pub go: IndexFeed,
    /// The directory of Maven's incremental index. Default: `.index` below the repository.
    pub maven: IndexFeed,
    /// The parts of the Debian archive to watch.
    pub deb: DebFeed,
}

/// The section `[watch.pypi]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PypiFeed {
    /// The URL of the XML-RPC changelog. If none exists, the node reads RSS and the list of projects. Default: `pypi` beside `simple`.
    pub changelog_url: Option<String>,
}

/// The section `[watch.npm]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NpmFeed {
    /// The URL of the database with `_changes`. The public registry has it on another host, which you must name. Default: the registry.
    pub changes_url: Option<String>,
}

/// The section `[watch.cargo]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CargoFeed {
    /// The URL of the RSS feed. Default: `rss/updates.xml` beside the downloads, if those are on the registry's own hosts.
    pub updates_url: Option<String>,
}

/// The sections `[watch.go]` and `[watch.maven]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct IndexFeed {
    /// The URL of the index. Default: as stated for the enclosing table.
    pub index_url: Option<String>,
}

/// The section `[watch.deb]`: the parts of the archive to watch.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DebFeed {
    /// The suites to watch. Default: those of `[registry.deb]`, else those in which packages are searched.
    pub suites: Vec<String>,
    /// The components to watch. Default: `["main"]`.
    pub components: Vec<String>,
    /// The architectures to watch. Each one includes the architecture-independent packages. Default: this machine's.
    pub architectures: Vec<String>,
    /// The keys that may sign. Default: those of `[registry.deb]`, else Debian's keyring.
    pub keyring: Option<PathBuf>,
    /// The namespace of package URLs. Default: `debian`.
    pub namespace: Option<String>,
}

impl Default for WatchConfig {
    fn default() -> Self {
        Self {
            packages: Vec::new(),
            feeds: Vec::new(),
            network_registries: Vec::new(),
            every_seconds: 300,
            feed_seconds: 30,
            silence_seconds: 3600,
            listed_by_feed: true,
            backlog: Backlog::default(),
            network_max: 20_000,
            network_in_private: false,
            share: true,
            step_in_seconds: 1200,
            pypi: PypiFeed::default(),
            npm: NpmFeed::default(),
            cargo: CargoFeed::default(),
            go: IndexFeed::default(),
            maven: IndexFeed::default(),
            deb: DebFeed::default(),
        }
    }
}

impl WatchConfig {
    /// Finds an invalid value. Returns its key and the reason.
    pub fn check(&self) -> Result<(), (&'static str, String)> {
        for (key, seconds) in [("watch.every_seconds", self.every_seconds), ("watch.feed_seconds", self.feed_seconds)] {
            if !(EVERY_SECONDS_MIN..=EVERY_SECONDS_MAX).contains(&seconds) {
                return Err((key, format!("{seconds} seconds: expected {EVERY_SECONDS_MIN} to {EVERY_SECONDS_MAX}")));
            }
        }
        if !(1..=EVERY_SECONDS_MAX).contains(&self.step_in_seconds) {
            return Err(("watch.step_in_seconds", format!("{} seconds: expected 1 to {EVERY_SECONDS_MAX}", self.step_in_seconds)));
        }
        if self.packages.len() > PACKAGES_MAX {
            return Err(("watch.packages", format!("{} packages: the limit is {PACKAGES_MAX}", self.packages.len())));
        }
        let is_lost =
            |package: &&Purl| package.version().is_none() && Kind::of(package).is_none() && ActionName::selected_by(package).is_none();
        if let Some(package) = self.packages.iter().find(is_lost) {
            return Err(("watch.packages", format!("releases of {package} cannot be listed: add a version")));
        }
        let deb = &self.deb;
        let mut parts = deb.suites.iter().chain(&deb.components).chain(&deb.architectures).chain(&deb.namespace);
        match parts.find(|part| !is_plain(part)) {
            Some(part) => Err(("watch.deb", format!("{part:?} is not a valid suite, component, architecture or namespace"))),
            None => Ok(()),
        }
    }

    /// The part of a network's list that is within the limit, without npm scopes that have their own registry here.
    /// Nodes with the same limit choose the same part, so that it gets verdicts.
    pub fn share_of(&self, list: &WatchList) -> WatchList {
        let mut packages: Vec<_> = list.packages.iter().filter(|package| !self.keeps_from_network(package)).cloned().collect();
        packages.sort_by_cached_key(|package| (package.version().is_some(), Digest::of(package.to_string().as_bytes())));
        WatchList { packages: packages.into_iter().take(self.network_max).collect(), ..list.clone() }
    }

    /// Whether the network may not ask for a package, because its name is private here.
    pub(crate) fn keeps_from_network(&self, package: &Purl) -> bool {
        let has_own_registry = Kind::of(package) == Some(Kind::Npm) && SCOPES.contains_key(package.namespace().trim_start_matches('@'));
        quorate_registries::private::covers(package) || (has_own_registry && !self.network_in_private)
    }

    /// Describes what is watched, with this list of the network. The error says that nothing is, and what to do.
    pub fn work(&self, list: Option<&WatchList>) -> Result<String, &'static str> {
        let listed = list.map_or(0, |list| list.packages.len());
        let whole = list.map_or_else(|| self.feeds.iter().copied().collect(), |list| self.whole(list));
        let refused = list.map_or_default(|list| self.refused(list));
        match (self.packages.len(), whole.len(), listed.min(self.network_max)) {
            (0, 0, 0) if !refused.is_empty() => {
                Err("this node has nothing to do: its network follows whole registries, so allow them in `watch.network_registries`")
            }
            (0, 0, 0) if listed > 0 => Err("this node has nothing to do: raise `watch.network_max`, or set `watch.packages`"),
            (0, 0, 0) => {
                Err("this node has nothing to do: set `watch.packages`, or have a network's owner run `quorate-coordinator watch add`")
            }
            (own, feeds, followed) => {
                let whole = if whole.is_empty() { String::new() } else { format!(" ({})", names(&whole)) };
                let refused = if refused.is_empty() { String::new() } else { format!("; {}", refusal(&refused)) };
                Ok(format!("{followed} of the network's {listed} entries, {own} of its own, and {feeds} whole registries{whole}{refused}"))
            }
        }
    }

    /// The registries to follow whole: the node's own, and those of the network that its owner allows.
    pub(crate) fn whole(&self, list: &WatchList) -> BTreeSet<Kind> {
        list.registries.iter().filter(|kind| self.network_registries.contains(kind)).chain(&self.feeds).copied().collect()
    }

    /// The registries that the network follows whole, and this node does not.
    pub(crate) fn refused(&self, list: &WatchList) -> BTreeSet<Kind> {
        &list.registries - &self.whole(list)
    }

    /// These settings with the packages and registries of a network, and with its feeds where the node names none.
    pub(super) fn with(&self, list: &WatchList) -> Self {
        let mut all = Self { feeds: self.whole(list).into_iter().collect(), ..self.clone() };
        all.packages.extend(list.packages.iter().filter(|package| package.version().is_none()).cloned());
        all.packages.retain(|package| !quorate_registries::private::covers(package));
        for (kind, own) in [
            (Kind::Pypi, &mut all.pypi.changelog_url),
            (Kind::Npm, &mut all.npm.changes_url),
            (Kind::Cargo, &mut all.cargo.updates_url),
            (Kind::Golang, &mut all.go.index_url),
            (Kind::Maven, &mut all.maven.index_url),
        ] {
            *own = own.take().or_else(|| list.feeds.get(kind.as_str()).cloned());
        }
        all
    }

    /// The time between two requests for a listed package.
    pub fn every(&self) -> Duration {
        Duration::from_secs(self.every_seconds)
    }
}

fn selectors<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Vec<Purl>, D::Error> {
    Vec::<String>::deserialize(deserializer)?.iter().map(|text| parse_selector(text).map_err(serde::de::Error::custom)).collect()
}

/// Says that the network asks for registries which the owner does not allow.
pub(crate) fn refusal(kinds: &BTreeSet<Kind>) -> String {
    format!("the network asks for all of {}, which `watch.network_registries` does not allow", names(kinds))
}

fn names(kinds: &BTreeSet<Kind>) -> String {
    kinds.iter().map(|kind| kind.as_str()).collect::<Vec<_>>().join(", ")
}

/// Whether a name is safe in an address. Suites may contain a slash, as in `stable/updates`.
fn is_plain(part: &str) -> bool {
    let is_name = |name: &str| {
        !name.is_empty() && name != "." && name != ".." && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.+~".contains(c))
    };
    part.len() <= 100 && part.split('/').all(is_name)
}
