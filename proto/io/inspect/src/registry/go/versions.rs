//! Queries a Go module proxy for the earlier versions of a module.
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
use url::Url;

use super::module::{Module, order};
use super::{Info, Listing, ModuleProxy, PAGE_BYTES_MAX};

/// Which of the lower versions to ask the proxy about when looking for the previous version. Index 0 is the highest lower version.
///
/// The gaps grow, so that the search gets past a burst of recent releases with few requests.
const PROBES: [usize; 14] = [0, 1, 2, 3, 4, 6, 9, 14, 22, 35, 60, 120, 300, 1000];
/// The number of versions before the previous one that are used to learn the project's usual practice, such as signing its tags.
const FURTHER_MAX: usize = 2;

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

impl ModuleProxy {
    /// Selects the earlier versions to compare `own` with. Returns `None` if `own` is the module's first version.
    ///
    /// `pinned` is the version that the user's project had pinned. It serves as the previous version if the proxy serves no lower one,
    /// because a proxy lists no pseudo-versions, and may not list a version whose tag was deleted.
    pub(super) async fn predecessors(
        &self,
        own: &Listing,
        at: Timestamp,
        pinned: Option<&str>,
    ) -> Result<Option<Predecessors>, RegistryError> {
        if let Some(listed) = self.listed_predecessors(own, at).await? {
            return Ok(Some(listed));
        }
        let is_lower = |version: &&str| order(version).is_some_and(|lower| Some(lower) < order(&own.module.version));
        let Some(version) = pinned.filter(is_lower) else { return Ok(None) };
        let module = Module { path: own.module.path.clone(), version: version.to_owned() };
        let Some(nearest) = Listing::of(module, &own.proxy) else { return Ok(None) };
        let info = served(nearest.info(&self.services).await)?.unwrap_or_default();
        Ok(Some(Predecessors { nearest, info, further: Vec::new(), aged: None }))
    }

    /// Selects the earlier versions from the proxy's list. Returns `None` if the proxy serves no lower version.
    ///
    /// The lower versions at the `PROBES` positions are tried from highest to lowest. The first one that was at least `SETTLED` (14 days)
    /// old at the time `at` counts as the previous version. If none is that old, the lowest version is used.
    async fn listed_predecessors(&self, own: &Listing, at: Timestamp) -> Result<Option<Predecessors>, RegistryError> {
        let lower = self.lower_versions(own).await?;
        let Some(last) = lower.len().checked_sub(1) else { return Ok(None) };
        let has_age = |info: &Info, age| info.time.is_none_or(|time| time.plus(age) <= at);
        let mut found: Option<Predecessors> = None;
        for place in PROBES.into_iter().filter(|place| *place < last).chain([last]) {
            let module = Module { path: own.module.path.clone(), version: lower[place].clone() };
            let Some((nearest, info)) = self.listed(module, &own.proxy).await? else { continue };
            let is_aged = has_age(&info, AGED);
            if found.as_ref().is_none_or(|found| !has_age(&found.info, SETTLED)) {
                let further = lower.iter().skip(place + 1).take(FURTHER_MAX).cloned().collect();
                found = Some(Predecessors { nearest, info, further, aged: None });
            }
            if is_aged {
                return Ok(found.map(|found| Predecessors { aged: Some(lower[place].clone()), ..found }));
            }
        }
        Ok(found)
    }

    /// Returns the listed versions below `own`, the highest first. Pre-releases count only for a pre-release, or if there are no others.
    pub(crate) async fn lower_versions(&self, own: &Listing) -> Result<Vec<String>, RegistryError> {
        let Some(order) = order(&own.module.version) else { return Ok(Vec::new()) };
        let mut lower = self.versions(&own.module.path, &own.proxy).await?;
        lower.retain(|version| *version < order);
        if order.pre.is_empty() && lower.iter().any(|version| version.pre.is_empty()) {
            lower.retain(|version| version.pre.is_empty());
        }
        Ok(lower.iter().rev().map(|version| format!("v{version}")).collect())
    }

    /// Returns the tagged versions that the proxy lists for a module, in ascending order.
    pub(super) async fn versions(&self, path: &str, proxy: &Url) -> Result<Vec<semver::Version>, RegistryError> {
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

/// Converts a permanent error from the proxy, such as "not found", into `None`. Temporary errors are passed on.
pub(super) fn served<T>(answer: Result<T, RegistryError>) -> Result<Option<T>, RegistryError> {
    match answer {
        Err(error) if !error.is_temporary() => Ok(None),
        answer => answer.map(Some),
    }
}
