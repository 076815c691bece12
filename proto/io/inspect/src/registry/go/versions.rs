//! Queries a Go module proxy for the earlier versions of a module, and for the age of its dependencies.
//!
//! All times here are commit times, because a proxy does not report when it first served a version.

use std::collections::BTreeSet;

use quorate_proto::Timestamp;
use quorate_registries::RegistryError;
use quorate_registries::address::below;
use quorate_registries::cache::Currency;
use quorate_registries::go::escaped;
use quorate_rules::releases::{SETTLED, YOUNG};
use url::Url;

use super::files::MANIFEST;
use super::module::{Module, order};
use super::{Info, Listing, ModuleProxy, PAGE_BYTES_MAX};

/// Which of the lower versions to ask the proxy about when looking for the previous version. Index 0 is the highest lower version.
///
/// The gaps grow, so that the search gets past a burst of recent releases with few requests.
const PROBES: [usize; 14] = [0, 1, 2, 3, 4, 6, 9, 14, 22, 35, 60, 120, 300, 1000];
/// The number of versions before the previous one that are used to learn the project's usual practice, such as signing its tags.
const FURTHER_MAX: usize = 2;
/// The maximum number of new dependencies whose age is looked up. Any further ones are reported as recently created, without a lookup.
const REQUIREMENTS_MAX: usize = 32;

/// The earlier versions that a module version is compared with.
pub(super) struct Predecessors {
    pub(super) nearest: Listing,
    /// The proxy's `.info` response for `nearest`.
    pub(super) info: Info,
    /// The versions that precede `nearest`, newest first.
    pub(super) further: Vec<String>,
}

impl ModuleProxy {
    /// Selects the earlier versions to compare `own` with. Returns `None` if the proxy serves no lower version.
    ///
    /// The lower versions at the `PROBES` positions are tried from highest to lowest. The first one that was at least `SETTLED` (14 days)
    /// old at the time `at` counts as the previous version. If none is that old, the lowest version is used.
    pub(super) async fn predecessors(&self, own: &Listing, at: Timestamp) -> Result<Option<Predecessors>, RegistryError> {
        let Some(order) = order(&own.module.version) else { return Ok(None) };
        let mut lower = self.versions(&own.module.path, &own.proxy).await?;
        lower.retain(|version| *version < order);
        if order.pre.is_empty() && lower.iter().any(|version| version.pre.is_empty()) {
            lower.retain(|version| version.pre.is_empty());
        }
        let lower: Vec<_> = lower.iter().rev().map(|version| format!("v{version}")).collect();
        let Some(last) = lower.len().checked_sub(1) else { return Ok(None) };
        let mut found = None;
        for place in PROBES.into_iter().filter(|place| *place < last).chain([last]) {
            let module = Module { path: own.module.path.clone(), version: lower[place].clone() };
            let Some((nearest, info)) = self.listed(module, &own.proxy).await? else { continue };
            let has_settled = info.time.is_none_or(|time| time.plus(SETTLED) <= at);
            found = Some(Predecessors { nearest, info, further: lower.iter().skip(place + 1).take(FURTHER_MAX).cloned().collect() });
            if has_settled {
                break;
            }
        }
        Ok(found)
    }

    /// Returns the paths of the newly added direct dependencies that were less than `YOUNG` (30 days) old at the time `at`.
    ///
    /// `manifests` holds the text of the previous `go.mod` and of the current one, in that order.
    pub(super) async fn young_requirements(
        &self,
        own: &Listing,
        manifests: [&str; 2],
        at: Timestamp,
    ) -> Result<Vec<String>, RegistryError> {
        // Collect the paths of this module and of its previous dependencies. Another major version of one of them, or a module below one of
        // their paths, has the same owner and so does not count as a new dependency.
        let before = requirements(manifests[0].lines());
        let known: BTreeSet<_> = before.iter().chain([&own.module]).map(|module| format!("{}/", module.split_major().0)).collect();
        let mut new = requirements(manifests[1].lines().filter(|line| !line.trim_end().ends_with("// indirect")));
        let settings = self.settings().await;
        new.retain(|module| settings.uses_proxy(&module.path) && !known.iter().any(|path| format!("{}/", module.path).starts_with(path)));
        let mut young = Vec::new();
        for (place, module) in new.into_iter().enumerate() {
            if place >= REQUIREMENTS_MAX || self.first_time(&module, &own.proxy).await?.is_some_and(|first| first.plus(YOUNG) > at) {
                young.push(module.path);
            }
        }
        Ok(young)
    }

    /// Estimates when a module first appeared: the time of the required version or of the module's lowest version, whichever is earlier.
    async fn first_time(&self, module: &Module, proxy: &Url) -> Result<Option<Timestamp>, RegistryError> {
        let lowest = self.versions(&module.path, proxy).await?.first().map(|version| format!("v{version}"));
        let mut times = Vec::new();
        for version in lowest.into_iter().chain([module.version.clone()]).collect::<BTreeSet<_>>() {
            times.extend(self.listed(Module { path: module.path.clone(), version }, proxy).await?.and_then(|(_, info)| info.time));
        }
        Ok(times.into_iter().min())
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
    async fn listed(&self, module: Module, proxy: &Url) -> Result<Option<(Listing, Info)>, RegistryError> {
        let Some(zip) = module.on(proxy, "zip") else { return Ok(None) };
        let listing = Listing { module, proxy: proxy.clone(), zip };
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

/// Returns the modules that these `go.mod` lines require. `replace` directives are ignored, because they do not apply to a module's users.
fn requirements<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<Module> {
    let is_replacement = |line: &&str| line.split("//").next().is_some_and(|directive| directive.contains("=>"));
    let text = lines.filter(|line| !is_replacement(line)).collect::<Vec<_>>().join("\n");
    let entries = quorate_lockfile::read(MANIFEST, text.as_bytes()).map(|reading| reading.entries).unwrap_or_default();
    entries.into_iter().filter_map(|entry| Module::of(&entry.purl?).ok()).collect()
}
