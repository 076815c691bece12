//! Finds the registries to watch, and polls them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use pep440_rs::Version;
use quorate_engine::archive::debian::Debian as Archive;
use quorate_engine::cargo::watch::Cargo;
use quorate_engine::changes::listing::{Listing, Page, Position, Reading};
use quorate_engine::changes::problem::{self, Problem};
use quorate_engine::changes::wire::Wire;
use quorate_engine::deb::watch::{Debian, Extent};
use quorate_engine::golang::watch::Proxy;
use quorate_engine::maven::watch::Repository;
use quorate_engine::npm::watch::{Npm, Times};
use quorate_engine::pypi::watch::Pypi;
use quorate_proto::{Purl, Timestamp};
use quorate_registries::address::{self, AddressError, with_slash, without_secret};
use quorate_registries::secret::{Hidden, redacted};
use quorate_registries::{cargo, go, maven, npm, pypi};
use url::Url;

pub use super::machine::Follow;
use super::machine::{Budget, Detail, Feed, Settings, Wanted};
use super::settings::{Kind, WatchConfig};
use super::store::Watched;

/// How long Maven's index may get no chunk. Maven Central publishes one about weekly.
const MAVEN_SILENCE_MAX: Duration = Duration::from_hours(30 * 24);

/// The advice for a node that has asked the npm registry itself for a change feed.
const NPM_FEED_ADVICE: &str = "npm's change feed has no address, and the registry does not serve one: set `watch.npm.changes_url` in the \
    node's configuration to the URL of the database with `_changes`, and restart the node. npm calls that its replication API, and \
    serves it from a separate host";

/// A registry to watch. Its address may not be known yet.
#[derive(Clone, Debug)]
pub struct Plan {
    /// Its type.
    pub kind: Kind,
    /// Its address, if package URLs name one.
    pub repository: Option<String>,
    /// The same with a password, if the configuration has one.
    pub former: Option<Hidden>,
    /// The packages to watch by name.
    pub list: BTreeMap<Purl, Wanted>,
    /// Whether to watch all other packages too.
    pub follow: Follow,
}

/// Settings from which the addresses of registries are found.
#[derive(Clone, Debug)]
pub struct Places {
    /// The section `[watch]`.
    pub watch: WatchConfig,
    /// The section `[registry]`: base addresses by package URL type.
    pub registries: BTreeMap<String, String>,
    /// The Python whose pip names the default index.
    pub python: PathBuf,
}

/// A registry with a known address.
#[derive(Clone, Debug)]
pub enum Source {
    /// A Python index.
    Pypi(Pypi),
    /// An npm registry.
    Npm(Npm),
    /// A cargo registry.
    Cargo(Cargo),
    /// A suite of a Debian archive.
    Debian(Debian),
    /// A proxy of Go modules.
    Golang(Proxy),
    /// A Maven repository.
    Maven(Repository),
}

/// Reasons why a registry cannot be watched.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// Its address is missing or not valid.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// Debian's mirror or keys are missing.
    #[error(transparent)]
    Debian(#[from] quorate_engine::archive::debian::DebianError),
    /// The machine's Debian architecture is unknown.
    #[error("this machine's Debian architecture is not known: set watch.deb.architectures")]
    Architecture,
}

/// Groups the configured packages and feeds by registry. Skips packages of unsupported types.
pub fn plans(watch: &WatchConfig) -> Vec<Plan> {
    let mut plans: BTreeMap<(Kind, Option<String>), BTreeMap<Purl, Wanted>> = BTreeMap::new();
    let mut former = BTreeMap::new();
    for kind in &watch.feeds {
        plans.entry((*kind, None)).or_default();
    }
    for package in &watch.packages {
        let Some(kind) = Kind::of(package) else { continue };
        let written = package.qualifier("repository_url").map(str::to_owned);
        let package = &without_secret(package);
        let repository = package.qualifier("repository_url").map(str::to_owned);
        if written != repository {
            former.insert(repository.clone(), written.map(Hidden));
        }
        let wanted = plans.entry((kind, repository)).or_default().entry(package.without_version());
        match package.version().map(|version| normal_version(kind, version)) {
            None => drop(wanted.and_modify(|wanted| *wanted = Wanted::Every).or_insert(Wanted::Every)),
            Some(version) => {
                if let Wanted::Versions(versions) = wanted.or_insert_with(|| Wanted::Versions(BTreeSet::new())) {
                    versions.insert(version);
                }
            }
        }
    }
    let plan = |((kind, repository), list): ((Kind, Option<String>), _)| {
        let follow = if repository.is_none() && watch.feeds.contains(&kind) { Follow::Feed } else { Follow::List };
        let former = former.get(&repository).cloned().flatten();
        Plan { kind, repository, former, list, follow }
    };
    plans.into_iter().map(plan).collect()
}

/// The registry that a node uses for packages of a type. No request is sent.
pub async fn registry_address(kind: Kind, places: &Places) -> Result<Url, SourceError> {
    let sources = Plan::of(kind).resolve(places).await?;
    Ok(sources.first().expect("a registry has a source, and an archive at least one suite").address().clone())
}

/// Whether the network's list counts in the registry that a node uses for packages of a type.
pub(crate) async fn follows_network(kind: Kind, places: &Places) -> Result<bool, SourceError> {
    Ok(!places.bars_network_from(&Plan::of(kind).resolve(places).await?))
}

impl Places {
    /// Whether the network's list is ignored in a registry with these sources.
    pub(super) fn bars_network_from(&self, sources: &[Source]) -> bool {
        sources.iter().any(Source::is_private) && !self.watch.network_in_private
    }
}

/// Writes a Python version in its standard form, because one version can be written in several ways.
fn normal_version(kind: Kind, version: &str) -> String {
    let python = (kind == Kind::Pypi).then(|| version.parse::<Version>().ok()).flatten();
    python.map_or_else(|| version.to_owned(), |version| version.to_string())
}

impl Plan {
    /// The machine's own registry for a type of packages, with nothing to watch.
    pub(super) fn of(kind: Kind) -> Self {
        Self { kind, repository: None, former: None, list: BTreeMap::new(), follow: Follow::List }
    }

    /// Whether this is the machine's own registry for a type of packages.
    pub(super) fn is_default(&self, kind: Kind) -> bool {
        self.kind == kind && self.repository.is_none()
    }

    /// Finds the address of the registry. Debian archives give one source per suite.
    pub async fn resolve(&self, places: &Places) -> Result<Vec<Source>, SourceError> {
        let configured = self.repository.as_deref().or_else(|| places.registries.get(self.kind.as_str()).map(String::as_str));
        let repository = self.repository.clone();
        let given = |text: &Option<String>| text.as_deref().map(|text| address::parse(text, "the configuration")).transpose();
        Ok(match self.kind {
            Kind::Pypi => {
                let indexes = pypi::default_index(configured, &places.python).await?;
                let (index, extra) = (with_slash(indexes.main), indexes.extra.into_iter().map(with_slash).collect());
                let changelog = given(&places.watch.pypi.changelog_url)?.map_or_else(|| Pypi::changelog_beside(&index), Ok)?;
                vec![Source::Pypi(Pypi { index, extra, changelog, repository })]
            }
            Kind::Npm => {
                let registry = with_slash(npm::default_registry(configured).await?);
                let changes = given(&places.watch.npm.changes_url)?.map_or_else(|| registry.clone(), with_slash);
                vec![Source::Npm(Npm { registry, changes, repository })]
            }
            Kind::Cargo => {
                let index = with_slash(cargo::default_index(configured).await?);
                vec![Source::Cargo(Cargo { index, updates: given(&places.watch.cargo.updates_url)?, repository })]
            }
            Kind::Golang => {
                let base = with_slash(go::default_proxy(configured).await?);
                let settings = go::Settings::of_this_machine().await;
                let index = given(&places.watch.go.index_url)?.unwrap_or_else(|| Proxy::index_beside(&base, &settings.database));
                vec![Source::Golang(Proxy { base, index, repository, settings })]
            }
            Kind::Maven => {
                let base = with_slash(maven::default_repository(configured).await?);
                let index = given(&places.watch.maven.index_url)?.map_or_else(|| Repository::index_below(&base), with_slash);
                vec![Source::Maven(Repository { base, index, repository })]
            }
            Kind::Deb => self.suites(configured, places)?,
        })
    }

    fn suites(&self, configured: Option<&str>, places: &Places) -> Result<Vec<Source>, SourceError> {
        let deb = &places.watch.deb;
        let given = configured.map(|text| address::parse(text, "the configuration")).transpose()?;
        let (archive, usual, keyring) = match (given, &deb.keyring) {
            (Some(archive), Some(keyring)) => (archive, None, keyring.clone()),
            (given, keyring) => {
                let usual = Archive::at(given)?;
                (usual.mirror, Some(usual.suites), keyring.clone().unwrap_or(usual.keyring))
            }
        };
        let suites = if deb.suites.is_empty() { usual.unwrap_or_else(|| vec!["stable".to_owned()]) } else { deb.suites.clone() };
        let components = if deb.components.is_empty() { vec!["main".to_owned()] } else { deb.components.clone() };
        let architectures = if deb.architectures.is_empty() {
            vec![own_architecture().ok_or(SourceError::Architecture)?]
        } else {
            deb.architectures.clone()
        };
        let debian = Debian {
            archive: with_slash(archive),
            suite: String::new(),
            components,
            architectures,
            keyring,
            namespace: deb.namespace.clone().unwrap_or_else(|| "debian".to_owned()),
            repository: self.repository.clone(),
            listed: self.list.keys().cloned().collect(),
            extent: if self.follow == Follow::Feed { Extent::All } else { Extent::Listed },
        };
        Ok(suites.into_iter().map(|suite| Source::Debian(Debian { suite, ..debian.clone() })).collect())
    }

    /// The settings for a machine that reads the feed only if the registry is followed whole.
    pub fn settings(&self, watch: &WatchConfig, seed: u64) -> Settings {
        let is_index = matches!(self.kind, Kind::Deb | Kind::Maven);
        Settings {
            feed: if self.follow == Follow::Feed || self.kind == Kind::Deb { self.feed() } else { Feed::None },
            list: self.list.clone(),
            backlog: watch.backlog,
            every: watch.every(),
            poll_every: if is_index { watch.every() } else { watch.every().min(Duration::from_secs(watch.feed_seconds)) },
            silence_max: self.silence_max(watch),
            feed_address: None,
            follow: self.follow,
            whole_since: Timestamp::from_unix_seconds(0),
            unannounced: BTreeSet::new(),
            seed,
            former: self.former.clone(),
        }
    }

    /// The settings for the machine that watches a source. It also reads the feed if that announces new releases of a listed package.
    pub(super) fn settings_at(&self, source: &Source, watch: &WatchConfig, seed: u64) -> Settings {
        // A feed names packages without qualifiers, such as `repository_url`.
        let is_bare = |package: &Purl| Purl::of(package.package_type(), &package.path(), None).is_ok_and(|bare| bare == *package);
        let is_announced = |package: &Purl| is_bare(package) && source.announces(package);
        let is_useful = self.list.iter().any(|(package, wanted)| *wanted == Wanted::Every && is_announced(package));
        let settings = self.settings(watch, seed);
        Settings {
            feed: if watch.listed_by_feed && is_useful { self.feed() } else { settings.feed },
            feed_address: source.feed_address().map(|url| redacted(url.as_str())),
            unannounced: self.list.keys().filter(|package| !is_announced(package)).cloned().collect(),
            ..settings
        }
    }

    /// The most requests that the registry gets.
    pub(super) fn budget(&self) -> Budget {
        if self.kind == Kind::Maven { Budget::MAVEN } else { Budget::USUAL }
    }

    /// A stable suite of Debian may not change for months, and its index says itself when it expires.
    fn silence_max(&self, watch: &WatchConfig) -> Option<Duration> {
        let longest = Duration::from_secs(watch.silence_seconds);
        match self.kind {
            _ if longest.is_zero() => None,
            Kind::Deb => None,
            Kind::Maven => Some(longest.max(MAVEN_SILENCE_MAX)),
            Kind::Pypi | Kind::Npm | Kind::Cargo | Kind::Golang => Some(longest),
        }
    }

    fn feed(&self) -> Feed {
        match (self.kind, self.follow) {
            (Kind::Deb, Follow::Feed) => Feed::WholeIndex,
            (Kind::Deb, Follow::List) => Feed::IndexOfList,
            (Kind::Cargo | Kind::Maven, _) => Feed::Window,
            (Kind::Pypi | Kind::Golang, _) => Feed::Serial,
            (Kind::Npm, _) => Feed::Revisions,
        }
    }
}

impl Source {
    /// Whether the feed names a package's new releases sooner than polling finds them.
    fn announces(&self, package: &Purl) -> bool {
        match self {
            // Any package may be in an extra index.
            Self::Pypi(pypi) => pypi.extra.is_empty(),
            Self::Npm(npm) => npm.is_in_feed(package),
            Self::Cargo(_) => true,
            Self::Golang(proxy) => proxy.settings.uses_proxy(&package.path()),
            // Maven's index is days late, and Debian's has no pages beside it.
            Self::Maven(_) | Self::Debian(_) => false,
        }
    }

    /// Whether the registry may have packages that are not public: it needs a password, or pip searches further indexes.
    pub(super) fn is_private(&self) -> bool {
        let has_password = quorate_registries::secret::header(self.address()).is_some();
        (has_password && !quorate_registries::private::is_proxy(self.address()))
            || matches!(self, Self::Pypi(pypi) if !pypi.extra.is_empty())
    }

    fn feed_address(&self) -> Option<&Url> {
        match self {
            Self::Pypi(pypi) => Some(&pypi.changelog),
            Self::Npm(npm) => Some(&npm.changes),
            Self::Cargo(cargo) => cargo.updates.as_ref(),
            Self::Golang(proxy) => Some(&proxy.index),
            Self::Maven(repository) => Some(&repository.index),
            Self::Debian(_) => None,
        }
    }

    fn address(&self) -> &Url {
        match self {
            Self::Pypi(pypi) => &pypi.index,
            Self::Npm(npm) => &npm.registry,
            Self::Cargo(cargo) => &cargo.index,
            Self::Debian(debian) => &debian.archive,
            Self::Golang(proxy) => &proxy.base,
            Self::Maven(repository) => &repository.base,
        }
    }

    /// Names the registry for people and for its file on disk.
    pub fn watched(&self) -> Watched {
        let (kind, suite) = match self {
            Self::Pypi(_) => (Kind::Pypi, None),
            Self::Npm(_) => (Kind::Npm, None),
            Self::Cargo(_) => (Kind::Cargo, None),
            Self::Debian(debian) => (Kind::Deb, Some(debian.suite.clone())),
            Self::Golang(_) => (Kind::Golang, None),
            Self::Maven(_) => (Kind::Maven, None),
        };
        Watched { kind: kind.as_str().to_owned(), address: self.address().to_string(), suite }
    }

    /// Fetches the changes after a position.
    pub async fn poll(&self, wire: &Wire, since: Option<&Position>) -> Result<Page, Problem> {
        Ok(self.read(Follow::Feed, WatchConfig::default().every(), wire, since).await?.page)
    }

    /// The same for these packages and this interval. If there is no feed, the problem says where its address is set.
    pub(super) async fn read(&self, follow: Follow, every: Duration, wire: &Wire, since: Option<&Position>) -> Result<Reading, Problem> {
        let (reading, key) = match self {
            // The list of all projects is larger than the pages of any watch list.
            Self::Pypi(pypi) if follow == Follow::List => (pypi.read_changelog(wire, since).await, "pypi.changelog_url"),
            Self::Pypi(pypi) => (pypi.read(wire, since, every).await, "pypi.changelog_url"),
            Self::Npm(npm) => (npm.poll(wire, since).await.map(Reading::from), "npm.changes_url"),
            Self::Cargo(cargo) => (cargo.read(wire, since).await, "cargo.updates_url"),
            Self::Golang(proxy) => (proxy.poll(wire, since).await.map(Reading::from), "go.index_url"),
            Self::Maven(repository) => (repository.poll(wire, since).await.map(Reading::from), "maven.index_url"),
            Self::Debian(debian) => return debian.poll(wire, since).await.map(Reading::from),
        };
        reading.map_err(|problem| {
            let is_lacking = problem.kind == problem::Kind::Absent || (since.is_none() && problem.not_before.is_none());
            let hint = match self {
                // The advice comes first, because a long problem is cut off.
                Self::Npm(npm) if npm.changes == npm.registry => format!("{NPM_FEED_ADVICE} ({})", problem.words),
                _ => format!("{}; the feed's address is set in `watch.{key}`, or by the network's owner", problem.words),
            };
            if is_lacking { Problem::new(problem.kind, hint) } else { problem }
        })
    }

    /// Fetches the files of a package and the `ETag` of its page; `None` if the page did not change.
    pub async fn look(
        &self,
        wire: &Wire,
        package: &Purl,
        detail: Detail,
        validator: Option<String>,
    ) -> Result<Option<(Listing, Option<String>)>, Problem> {
        // A page that did not change would have no files, but here all of them are needed.
        let validator = validator.filter(|_| detail == Detail::Brief);
        let times = if detail == Detail::Full { Times::Needed } else { Times::Unneeded };
        match self {
            Self::Pypi(pypi) => pypi.look(wire, package, validator).await,
            Self::Npm(npm) => npm.look(wire, package, validator, times).await,
            Self::Cargo(cargo) => cargo.look(wire, package, validator).await,
            Self::Golang(proxy) => proxy.look(wire, package, validator).await,
            Self::Maven(repository) => repository.look(wire, package, validator).await,
            Self::Debian(_) => Err(Problem::malformed("a Debian archive has no pages for single packages")),
        }
    }
}

/// Debian's name for this machine's architecture.
fn own_architecture() -> Option<String> {
    let name = match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "x86" => "i386",
        "riscv64" => "riscv64",
        "s390x" => "s390x",
        "powerpc64" if cfg!(target_endian = "little") => "ppc64el",
        "arm" => "armhf",
        _ => return None,
    };
    Some(name.to_owned())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_watch_list_is_sorted_by_registry() {
        let packages = [
            "pkg:npm/left-pad",
            "pkg:pypi/click@8.1.8",
            "pkg:pypi/Click@8.1.08",
            "pkg:pypi/a?repository_url=http://registry.example/s",
            "pkg:gem/x@1",
        ];
        let watch =
            WatchConfig { packages: packages.map(|text| text.parse().unwrap()).to_vec(), feeds: vec![Kind::Npm], ..WatchConfig::default() };
        let plans = plans(&watch);
        let told: Vec<_> = plans.iter().map(|plan| (plan.kind, plan.repository.is_some(), plan.list.len(), plan.follow)).collect();
        assert_eq!(told, [(Kind::Pypi, false, 1, Follow::List), (Kind::Pypi, true, 1, Follow::List), (Kind::Npm, false, 1, Follow::Feed)]);
        assert_eq!(plans[0].list.values().next(), Some(&Wanted::Versions(["8.1.8".to_owned()].into())));
    }

    #[tokio::test]
    async fn a_feed_is_read_only_for_what_it_announces_soon() {
        let registries: BTreeMap<_, _> = ["cargo", "maven"].map(|kind| (kind.to_owned(), "http://registry.example/".to_owned())).into();
        for (package, listed_by_feed, feed) in [
            ("pkg:cargo/a", true, Feed::Window),
            ("pkg:cargo/a", false, Feed::None),
            ("pkg:cargo/a@1.0.0", true, Feed::None),
            ("pkg:cargo/a?repository_url=http://other.example/", true, Feed::None),
            ("pkg:maven/org.example/a", true, Feed::None),
        ] {
            let watch = WatchConfig { packages: vec![package.parse().unwrap()], listed_by_feed, ..WatchConfig::default() };
            let places = Places { watch, registries: registries.clone(), python: PathBuf::new() };
            let plan = plans(&places.watch).remove(0);
            let source = plan.resolve(&places).await.unwrap().remove(0);
            assert_eq!(plan.settings_at(&source, &places.watch, 0).feed, feed, "{package}");
        }
    }
}
