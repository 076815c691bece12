//! Reads a Go module's `go.mod`, and finds out how old the modules are that it requires.

use std::collections::BTreeSet;

use quorate_proto::Timestamp;
use quorate_proto::track_record::{DEPARTURES_LISTED_MAX, Departure, DepartureKind, TrackRecord};
use quorate_registries::RegistryError;
use quorate_registries::cache::Currency;
use quorate_rules::releases::YOUNG;
use quorate_rules::signals::go::{ModuleManifests, declared_path};
use url::Url;

use super::archive::Archive;
use super::files::{self, MANIFEST};
use super::module::{Module, Revision, order};
use super::place::Place;
use super::{Listing, ModuleProxy};
use crate::git::Revisions;
use crate::source::ResolveError;

/// The maximum number of new dependencies whose age is looked up. Any further ones are reported as recently created, without a lookup.
const REQUIREMENTS_MAX: usize = 32;
/// The maximum number of a dependency's lowest tags that the proxy is asked to confirm.
const LOWEST_TAGS_MAX: usize = 3;
/// Go's limit on the size of a `go.mod`, in bytes.
const MANIFEST_BYTES_MAX: u64 = 16 << 20;

impl ModuleProxy {
    /// Fetches the proxy's `.mod` file for a module version, and returns it together with the `go.mod` in the version's zip.
    pub(super) async fn manifests(&self, own: &Listing, archive: &Archive) -> Result<ModuleManifests, RegistryError> {
        let mut manifests = ModuleManifests { module_path: own.module.path.clone(), served: None, packed: archive.manifest(&own.module) };
        let Some(url) = own.module.on(&own.proxy, "mod") else { return Ok(manifests) };
        match self.services.http.bytes(&url, "*/*", Currency::Latest, MANIFEST_BYTES_MAX).await {
            Ok(body) => manifests.served = Some(String::from_utf8_lossy(&body.bytes).into_owned()),
            // Go cannot use a file that the proxy does not serve. Any other failure is returned, so that padding cannot hide a change.
            Err(RegistryError::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
        Ok(manifests)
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
        let lowest = self.versions_unless_refused(&module.path, proxy).await?.first().map(|version| format!("v{version}"));
        let mut times = Vec::new();
        for version in lowest.into_iter().chain([module.version.clone()]).collect::<BTreeSet<_>>() {
            times.extend(self.listed(Module { path: module.path.clone(), version }, proxy).await?.and_then(|(_, info)| info.time));
        }
        Ok(times.into_iter().min())
    }

    /// Removes the signals about young dependencies whose repository shows that only the required version is young.
    ///
    /// The proxy's list does not settle this, because it has no pseudo-versions, and may lack versions that the proxy has not cached.
    ///
    /// The caller must not hold the lock of a cached clone, because the dependency can be in the same repository, or in one that requires
    /// this module in turn.
    pub(super) async fn clear_old_requirements(&self, record: &mut TrackRecord, manifest: &str, proxy: &Url, at: Timestamp) {
        // A full record may have dropped further young dependencies, which must not pass unseen.
        if record.departures.len() >= DEPARTURES_LISTED_MAX {
            return;
        }
        let required = requirements(manifest.lines());
        for module in &required {
            let is_about =
                |signal: &Departure| signal.kind == DepartureKind::YoungDependency && signal.subject.as_ref() == Some(&module.path);
            if !record.departures.iter().any(is_about) {
                continue;
            }
            match self.is_old_in_repository(module, proxy, at).await {
                Ok(true) => record.departures.retain(|signal| !is_about(signal)),
                Ok(false) => {}
                Err(error) => tracing::debug!(%error, module = module.path, "cannot read a dependency's repository, so it counts as young"),
            }
        }
    }

    /// Returns whether the first of the module's possible repositories that exists has had the module for 30 days at the time `at`.
    async fn is_old_in_repository(&self, module: &Module, proxy: &Url, at: Timestamp) -> Result<bool, ResolveError> {
        let Some((_, info)) = self.listed(module.clone(), proxy).await? else { return Ok(false) };
        for place in self.places(module.split_major().0, &info).await? {
            match Box::pin(self.is_old_in(&place, module, proxy, at)).await {
                Err(ResolveError::Missing(_)) => {}
                answer => return answer,
            }
        }
        Ok(false)
    }

    /// Returns whether the repository at `place` has had the module for 30 days at the time `at`.
    async fn is_old_in(&self, place: &Place, module: &Module, proxy: &Url, at: Timestamp) -> Result<bool, ResolveError> {
        let revisions = self.services.git.revisions(&place.repository, &self.services.cache).await?;
        if let Revision::Commit(digits) = module.revision() {
            return has_old_ancestor(&revisions, place, module, digits, at).await;
        }
        let tagged = module.tagged_versions(&place.folder, revisions.tags.iter().map(|tag| tag.name.as_str()));
        let required = order(&module.version);
        for version in tagged.iter().take(LOWEST_TAGS_MAX) {
            if Some(version) >= required.as_ref() {
                break;
            }
            let earlier = Module { path: module.path.clone(), version: format!("v{version}") };
            if self.confirmed_time(earlier, proxy).await?.is_some_and(|time| time.plus(YOUNG) <= at) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns whether the commit `digits` has an ancestor, at least 30 days older than `at`, whose `go.mod` declares the same module path.
///
/// Old commits alone are not enough, because a copy of an old project under a new name has them too.
async fn has_old_ancestor(
    revisions: &Revisions,
    place: &Place,
    module: &Module,
    digits: &str,
    at: Timestamp,
) -> Result<bool, ResolveError> {
    let Some(required) = revisions.own_commit(digits).await? else { return Ok(false) };
    let latest = at.unix_seconds().saturating_sub(YOUNG.as_secs().cast_signed());
    let Some(ancestor) = revisions.ancestor_at(&required, latest).await? else { return Ok(false) };
    let entries = revisions.repository().entries(&ancestor).await?;
    let path = format!("{}{MANIFEST}", files::base(&entries, &place.folder, module.split_major().1));
    let Some(entry) = entries.iter().find(|entry| entry.path == path) else { return Ok(false) };
    let manifest = revisions.content(&entry.id, MANIFEST_BYTES_MAX).await?.unwrap_or_default();
    Ok(declared_path(&String::from_utf8_lossy(&manifest)) == Some(&module.path))
}

impl Archive {
    /// Returns the text of the `go.mod` in the zip of `module`, or `None` if the zip has no such file.
    pub(super) fn manifest(&self, module: &Module) -> Option<String> {
        let name = format!("{}{MANIFEST}", module.prefix());
        let file = self.files.iter().find(|file| file.name == name)?;
        Some(String::from_utf8_lossy(&self.content(file)).into_owned())
    }
}

/// Returns the modules that these `go.mod` lines require. `replace` directives are ignored, because they do not apply to a module's users.
fn requirements<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<Module> {
    let is_replacement = |line: &&str| line.split("//").next().is_some_and(|directive| directive.contains("=>"));
    let text = lines.filter(|line| !is_replacement(line)).collect::<Vec<_>>().join("\n");
    let entries = quorate_lockfile::read(MANIFEST, text.as_bytes()).map_or_default(|reading| reading.entries);
    entries.into_iter().filter_map(|entry| Module::of(&entry.purl?).ok()).collect()
}
