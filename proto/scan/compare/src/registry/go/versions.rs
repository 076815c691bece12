//! Finds the earlier versions of a Go module.
//!
//! A proxy may refuse to list versions, or list only those that it has cached, so the repository's tags suggest further ones. Anybody who
//! can push can create a tag, so a tag counts only if the proxy serves that version.
//!
//! All times here are commit times, because a proxy does not report when it first served a version.

use std::collections::BTreeSet;

use quorate_proto::Timestamp;
use quorate_registries::RegistryError;
use quorate_registries::address::below;
use quorate_registries::cache::Currency;
use quorate_registries::go::escaped;
use quorate_rules::releases::SETTLED;
use quorate_rules::signals::commits::AGED;
use quorate_rules::signals::go::declared_path;
use semver::Version;
use url::Url;

use super::archive::Archive;
use super::module::{Module, order};
use super::{Info, Listing, ModuleProxy, PAGE_BYTES_MAX};
use crate::release::ARTIFACT_BYTES_MAX;

/// Which of the lower versions to ask the proxy about when looking for the previous version. Index 0 is the highest lower version.
///
/// The gaps grow, so that the search gets past a burst of recent releases with few requests.
const PROBES: [usize; 14] = [0, 1, 2, 3, 4, 6, 9, 14, 22, 35, 60, 120, 300, 1000];
/// The number of versions before the previous one that are used to learn the project's usual practice, such as signing its tags.
const FURTHER_MAX: usize = 2;
/// The HTTP statuses with which a proxy forbids a request, or says that it does not support it.
const REFUSALS: [u16; 3] = [403, 405, 501];

/// The earlier versions that a module version is compared with.
pub(super) struct Predecessors {
    pub(super) nearest: Listing,
    /// The proxy's `.info` response for `nearest`.
    pub(super) info: Info,
    /// The versions that precede `nearest`, newest first.
    pub(super) further: Vec<String>,
    /// The nearest version that is at least 30 days older. The people in its history are known.
    pub(super) aged: Option<String>,
}

/// A version that may precede the inspected one.
struct LowerVersion {
    module: Module,
    /// Whether the proxy lists the version. Otherwise only a tag suggests it.
    is_listed: bool,
    /// Whether the version is at one of the `PROBES` positions.
    is_probed: bool,
}

impl ModuleProxy {
    /// Selects the earlier versions to compare `own` with. Returns `None` if `own` is the module's first version.
    ///
    /// `tagged` holds the versions of the repository's tags. `pinned` is the version that the user's project had pinned. It serves as the
    /// previous version if the proxy serves no lower one, because a proxy lists no pseudo-versions, and may not list a version whose tag
    /// was deleted.
    pub(super) async fn predecessors(
        &self,
        own: &Listing,
        at: Timestamp,
        tagged: &[Version],
        pinned: Option<&str>,
    ) -> Result<Option<Predecessors>, RegistryError> {
        if let Some(found) = self.served_predecessors(own, at, tagged).await? {
            return Ok(Some(found));
        }
        let is_lower = |version: &&str| order(version).is_some_and(|lower| Some(lower) < order(&own.module.version));
        let Some(version) = pinned.filter(is_lower) else { return Ok(None) };
        let module = Module { path: own.module.path.clone(), version: version.to_owned() };
        let Some(nearest) = Listing::of(module, &own.proxy) else { return Ok(None) };
        let info = served(nearest.info(&self.services).await)?.unwrap_or_default();
        Ok(Some(Predecessors { nearest, info, further: Vec::new(), aged: None }))
    }

    /// Selects the earlier versions among the listed and the tagged ones. Returns `None` if the proxy serves no lower version.
    ///
    /// The lower versions at the `PROBES` positions are tried from highest to lowest. The first one that was at least `SETTLED` (14 days)
    /// old at the time `at` counts as the previous version. If none is that old, the lowest version is used.
    async fn served_predecessors(&self, own: &Listing, at: Timestamp, tagged: &[Version]) -> Result<Option<Predecessors>, RegistryError> {
        let listed = self.versions_unless_refused(&own.module.path, &own.proxy).await?;
        let lower = lower_candidates(&own.module, &listed, tagged);
        let has_age = |info: &Info, age| info.time.is_none_or(|time| time.plus(age) <= at);
        let mut previous = None;
        let mut recent = Vec::new();
        let mut aged = None;
        for (place, version) in lower.iter().enumerate().filter(|(_, version)| version.is_probed) {
            let Some((listing, info)) = self.probe(version, &own.proxy).await? else { continue };
            if previous.is_none() && !has_age(&info, SETTLED) {
                recent.push((place, listing, info));
                continue;
            }
            if !version.is_listed && !self.serves_zip(&listing).await? {
                continue;
            }
            aged = has_age(&info, AGED).then(|| version.module.version.clone());
            previous.get_or_insert((place, listing, info));
            if aged.is_some() {
                break;
            }
        }
        while previous.is_none()
            && let Some((place, listing, info)) = recent.pop()
        {
            if lower[place].is_listed || self.serves_zip(&listing).await? {
                previous = Some((place, listing, info));
            }
        }
        let Some((place, nearest, info)) = previous else { return Ok(None) };
        let further = self.further_versions(&lower[place + 1..], &own.proxy).await?;
        Ok(Some(Predecessors { nearest, info, further, aged }))
    }

    /// Returns the first `FURTHER_MAX` of these versions that the proxy lists or serves.
    async fn further_versions(&self, lower: &[LowerVersion], proxy: &Url) -> Result<Vec<String>, RegistryError> {
        let mut further = Vec::new();
        for (place, version) in lower.iter().enumerate() {
            if further.len() == FURTHER_MAX {
                break;
            }
            if version.is_listed || (place < FURTHER_MAX && self.probe(version, proxy).await?.is_some()) {
                further.push(version.module.version.clone());
            }
        }
        Ok(further)
    }

    /// Fetches the `.info` file of a lower version. Returns `None` if the proxy does not serve it.
    async fn probe(&self, version: &LowerVersion, proxy: &Url) -> Result<Option<(Listing, Info)>, RegistryError> {
        let answer = self.listed(version.module.clone(), proxy).await;
        if version.is_listed { answer } else { unless_refused(answer) }
    }

    /// Returns the commit time of a version that a tag suggests, or `None` if the proxy does not confirm that version.
    pub(super) async fn confirmed_time(&self, module: Module, proxy: &Url) -> Result<Option<Timestamp>, RegistryError> {
        let Some((listing, info)) = unless_refused(self.listed(module, proxy).await)? else { return Ok(None) };
        Ok(if self.serves_zip(&listing).await? { info.time } else { None })
    }

    /// Returns whether the proxy serves the zip of a version, and the zip belongs to this module.
    ///
    /// A copy of an old project has that project's tags, but their `go.mod` declares the old module path.
    async fn serves_zip(&self, listing: &Listing) -> Result<bool, RegistryError> {
        let Some(archive) = unless_refused(self.archive_of(listing).await)? else { return Ok(false) };
        Ok(archive.manifest(&listing.module).is_none_or(|manifest| declared_path(&manifest) == Some(&listing.module.path)))
    }

    /// Downloads the zip of another version. Returns `None` if the proxy does not serve it, or if it cannot be read.
    pub(super) async fn archive_of(&self, other: &Listing) -> Result<Option<Archive>, RegistryError> {
        let download = self.services.http.download(&other.zip, None, ARTIFACT_BYTES_MAX, &self.services.cache).await;
        let Some(download) = served(download)? else { return Ok(None) };
        let read = tokio::task::spawn_blocking(move || Archive::read(&download.path)).await;
        Ok(read.map_err(|error| RegistryError::Disk { url: Box::new(other.zip.clone()), source: error.into() })?.ok())
    }

    /// Returns the versions below `own`, the highest first: those that the proxy lists, and `previous`, which an inspection has confirmed.
    pub(crate) async fn lower_versions(&self, own: &Listing, previous: Option<&str>) -> Result<Vec<String>, RegistryError> {
        let mut versions = self.versions_unless_refused(&own.module.path, &own.proxy).await?;
        versions.extend(previous.and_then(order));
        Ok(below_version(&own.module, versions.iter()).iter().map(|version| format!("v{version}")).collect())
    }

    /// Returns the versions that the proxy lists for a module, in ascending order, or none if the proxy refuses to list versions.
    pub(super) async fn versions_unless_refused(&self, path: &str, proxy: &Url) -> Result<Vec<Version>, RegistryError> {
        unless_refused(self.versions(path, proxy).await)
    }

    /// Returns the tagged versions that the proxy lists for a module, in ascending order.
    pub(super) async fn versions(&self, path: &str, proxy: &Url) -> Result<Vec<Version>, RegistryError> {
        let Some(url) = below(proxy, &format!("{}/@v/list", escaped(path))) else { return Ok(Vec::new()) };
        let Some(page) = served(self.services.http.bytes(&url, "text/plain", Currency::Latest, PAGE_BYTES_MAX).await)? else {
            return Ok(Vec::new());
        };
        let text = String::from_utf8_lossy(&page.bytes);
        let modules =
            text.lines().filter_map(|line| Some(Module { path: String::new(), version: line.split_whitespace().next()?.to_owned() }));
        let versions: BTreeSet<_> = modules.filter(|module| !module.is_pseudo()).filter_map(|module| order(&module.version)).collect();
        Ok(versions.into_iter().collect())
    }

    /// Fetches the `.info` file of a module version. Returns `None` if the proxy does not serve that version.
    pub(super) async fn listed(&self, module: Module, proxy: &Url) -> Result<Option<(Listing, Info)>, RegistryError> {
        let Some(listing) = Listing::of(module, proxy) else { return Ok(None) };
        Ok(served(listing.info(&self.services).await)?.map(|info| (listing, info)))
    }
}

/// Returns the listed and the tagged versions below `own`, the highest first.
///
/// The listed versions are also probed by their positions among themselves, so that tags which the proxy does not serve cannot hide them.
fn lower_candidates(own: &Module, listed: &[Version], tagged: &[Version]) -> Vec<LowerVersion> {
    let only_listed = below_version(own, listed.iter());
    let all = below_version(own, listed.iter().chain(tagged));
    let mut probed = BTreeSet::new();
    for versions in [&only_listed, &all] {
        probed.extend(PROBES.into_iter().filter_map(|place| versions.get(place)).chain(versions.last()).copied());
    }
    let merged: BTreeSet<_> = only_listed.iter().chain(&all).copied().collect();
    let candidate = |version: &Version| LowerVersion {
        module: Module { path: own.path.clone(), version: format!("v{version}") },
        is_listed: listed.binary_search(version).is_ok(),
        is_probed: probed.contains(version),
    };
    merged.into_iter().rev().map(candidate).collect()
}

/// Returns the `versions` below `own`, the highest first. Pre-releases count only for a pre-release, or if there are no others.
fn below_version<'v>(own: &Module, versions: impl Iterator<Item = &'v Version>) -> Vec<&'v Version> {
    let Some(own) = order(&own.version) else { return Vec::new() };
    let mut lower: BTreeSet<_> = versions.filter(|version| **version < own).collect();
    if own.pre.is_empty() && lower.iter().any(|version| version.pre.is_empty()) {
        lower.retain(|version| version.pre.is_empty());
    }
    lower.into_iter().rev().collect()
}

/// Converts a refusal by the proxy into an empty answer. Use it only where that answer cannot make a module look established.
fn unless_refused<T: Default>(answer: Result<T, RegistryError>) -> Result<T, RegistryError> {
    match answer {
        Err(RegistryError::Status { status, .. }) if REFUSALS.contains(&status) => Ok(T::default()),
        answer => answer,
    }
}

/// Converts a permanent error from the proxy, such as "not found", into `None`. Temporary errors are passed on.
fn served<T>(answer: Result<T, RegistryError>) -> Result<Option<T>, RegistryError> {
    match answer {
        Err(error) if !error.is_temporary() => Ok(None),
        answer => answer.map(Some),
    }
}
