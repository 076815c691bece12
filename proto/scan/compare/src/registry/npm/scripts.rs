//! Finds the install scripts that a new dependency brings with it, from the registry's metadata.

use std::collections::{BTreeSet, VecDeque};

use nodejs_semver::Range;
use quorate_proto::{Purl, Timestamp};
use quorate_registries::npm::packument::{Entry, Packument, version};
use quorate_registries::private::is_hidden_from;
use quorate_rules::contents::Field;
use quorate_rules::packaging::npm::{INSTALL_SCRIPTS, default_dependencies};
use quorate_rules::releases::ONE_UPLOAD;
use semver::Version;

use super::NpmRegistry;
use super::release::{self, Facts};
use crate::registry::{JUST_LISTED, ListError};
use crate::release::Release;

/// The maximum number of packages whose metadata is read for one new dependency, the nearest first.
const PACKAGES_MAX: usize = 32;
/// The number of highest versions that are checked if a range cannot be parsed or matches no version.
const GUESSES: usize = 3;

impl NpmRegistry {
    /// Fetches the metadata of the package that `dependency` installs. Returns `None` if that package is not from a registry, or
    /// if its name is private and the release is not.
    pub(super) async fn packument_of(&self, release: &Release<Facts>, dependency: &Field) -> Result<Option<Packument>, ListError> {
        let name = if dependency.place().is_empty() { Some(&*dependency.name) } else { dependency.place().strip_prefix("npm:") };
        let name = name.filter(|name| !is_hidden_from(&release.package, name));
        let Some(package) = name.and_then(|name| Purl::of("npm", name, None).ok()) else { return Ok(None) };
        let package = release.package.qualifier("repository_url").into_iter().fold(package, Purl::in_repository);
        Ok(Some(self.client_for(&package).await?.packument(&release::name_of(&package)?, JUST_LISTED).await?))
    }

    /// Returns the install scripts of `dependency` and of the packages that it installs in turn, such as `postinstall of demo`.
    pub(super) async fn scripts_below(&self, release: &Release<Facts>, dependency: &Field) -> Result<Vec<String>, ListError> {
        // The release's other dependencies are not followed, because they are either not new or are checked by themselves.
        let mut seen: BTreeSet<_> = default_dependencies(&release.facts.archive.manifest).into_iter().collect();
        seen.insert(dependency.clone());
        let mut pending = VecDeque::from([dependency.clone()]);
        let mut scripts = BTreeSet::new();
        for _ in 0..PACKAGES_MAX {
            let Some(next) = pending.pop_front() else { break };
            let packument = match self.packument_of(release, &next).await {
                Ok(Some(packument)) => packument,
                Err(ListError::Registry(error)) if error.is_temporary() => return Err(error.into()),
                Ok(None) | Err(_) => continue,
            };
            for entry in selected(&packument, range_of(&next), release.registry.published_at) {
                let describe = |script: &str| if next == *dependency { script.to_owned() } else { format!("{script} of {}", next.name) };
                scripts.extend(install_scripts(entry).into_iter().map(describe));
                let below = default_dependencies(&release::installed_fields(entry));
                pending.extend(below.into_iter().filter(|below| below.name != release.facts.name.as_str() && seen.insert(below.clone())));
            }
        }
        Ok(scripts.into_iter().collect())
    }
}

/// Returns the version range of a dependency, which follows the name in an alias such as `npm:demo@^1`.
fn range_of(dependency: &Field) -> &str {
    dependency.value.strip_prefix(dependency.place()).unwrap_or_default().trim_start_matches('@')
}

/// Returns the names of a version's install scripts. `npm publish` adds the script `install` for a `binding.gyp`.
fn install_scripts(entry: &Entry) -> Vec<&'static str> {
    let is_set = |name: &&str| entry.scripts[*name].as_str().is_some_and(|command| !command.is_empty());
    let named: Vec<_> = INSTALL_SCRIPTS.into_iter().filter(is_set).collect();
    if named.is_empty() && entry.has_install_script == true { vec!["install script"] } else { named }
}

/// Returns the versions that a package client may choose for `range`: the highest match, and the tagged one if that matches.
///
/// Versions from long after `at` count only if no other matches. One that adds an install script has a risk signal of its own.
fn selected<'a>(packument: &'a Packument, range: &str, at: Option<Timestamp>) -> Vec<&'a Entry> {
    let parsed = Range::parse(range).ok();
    let matches = |version: &Version| {
        parsed.as_ref().is_some_and(|range| nodejs_semver::Version::parse(version.to_string()).is_ok_and(|own| range.satisfies(&own)))
    };
    let is_in_time =
        |version: &Version| packument.times.get(&version.to_string()).zip(at).is_none_or(|(own, at)| *own <= at.plus(ONE_UPLOAD));
    let mut all: Vec<_> = packument.versions.keys().filter_map(|text| version(text)).collect();
    all.sort_by(|a, b| b.cmp(a));
    let tagged = packument.tags.get(range).or(packument.tags.get("latest")).and_then(|text| version(text));
    let mut matching = all.iter().filter(|version| matches(version));
    let chosen: BTreeSet<_> = match matching.clone().find(|version| is_in_time(version)).or_else(|| matching.next()) {
        Some(highest) => tagged.iter().filter(|tagged| matches(tagged) && is_in_time(tagged)).chain([highest]).collect(),
        None => all.iter().take(GUESSES).chain(&tagged).collect(),
    };
    chosen.into_iter().filter_map(|version| packument.versions.get(&version.to_string())).collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::account::Effect;
    use quorate_registries::npm::packument::parse;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_scripts_are_those_of_the_version_that_the_range_selects() {
        let document = json!({
            "dist-tags": { "latest": "2.0.0", "old": "1.0.0" },
            "time": { "2.2.0": "2026-06-01T00:00:00Z" },
            "versions": {
                "1.0.0": { "scripts": { "postinstall": "node setup.js" } },
                "1.1.0": { "scripts": { "test": "true", "install": "" } },
                "2.0.0": { "hasInstallScript": true },
                "2.1.0": {},
                "2.2.0": { "scripts": { "preinstall": "node setup.js" } },
            },
        });
        let packument = parse(document.to_string().as_bytes(), &"https://registry.example/demo".parse().unwrap()).unwrap();
        for (range, expected) in [
            ("^1.0.0", ""),
            ("1.x", ""),
            ("1.0.0", "postinstall"),
            ("npm:@scope/demo@1.0.0", "postinstall"),
            (">= 1.0.0 <1.1.0 || ^0.9", "postinstall"),
            ("0.9.0 - 1.0.5", "postinstall"),
            ("*", "install script"),
            ("^2.1.0", ""),
            ("^2.2.0", "preinstall"),
            ("old", "postinstall, install script, preinstall"),
        ] {
            let dependency = Field::new(Effect::Dependency, "demo", range);
            let entries = selected(&packument, range_of(&dependency), "2026-01-01T00:00:00Z".parse().ok());
            assert_eq!(entries.into_iter().flat_map(install_scripts).collect::<Vec<_>>().join(", "), expected, "{range}");
        }
    }
}
