//! The releases outside the folders which are compared: unpacked eggs and jars, Yarn and pnpm themselves, gems, and vendored libraries.

use quorate_proto::{PackageType, Purl};

use super::records::{is_vendor_list, maven, python, vendored};
use crate::Tree;

#[derive(Clone, Copy)]
enum Record {
    Python,
    Maven,
    Npm,
    Gem,
}

/// Whether the file at this path names such a release.
pub(crate) fn is_record(path: &str) -> bool {
    record(path).is_some() || is_vendor_list(path)
}

/// The releases that a file names. `essence` is the part of its text that is kept.
pub(super) fn releases(tree: &Tree, path: &str, essence: &str) -> Vec<Purl> {
    let properties = path.strip_suffix("/pom.xml").and_then(|directory| tree.text(&format!("{directory}/pom.properties")));
    if properties.and_then(maven).is_some() {
        return Vec::new();
    }
    if is_vendor_list(path) { vendored(essence) } else { release(path, essence).into_iter().collect() }
}

fn release(path: &str, essence: &str) -> Option<Purl> {
    match record(path)? {
        Record::Python => python(essence),
        Record::Maven => maven(essence),
        Record::Npm => {
            let (name, version): (String, String) = serde_json::from_str(essence).ok()?;
            PackageType::Npm.purl(&name, Some(&version)).ok()
        }
        Record::Gem => {
            let stem = path.rsplit('/').next()?.strip_suffix(".gemspec")?;
            let (name, version) = name_and_version(stem)?;
            Purl::of("gem", name, version.split('-').next()).ok()
        }
    }
}

/// Splits `NAME-VERSION`.
pub(super) fn name_and_version(stem: &str) -> Option<(&str, &str)> {
    let (at, _) = stem.match_indices('-').find(|(at, _)| is_version(&stem[at + 1..]))?;
    Some((&stem[..at], &stem[at + 1..]))
}

/// The content-addressed store of pnpm that has this file, such as `pnpm/store/v10`.
pub(super) fn pnpm_store(path: &str) -> Option<&str> {
    let mut parts = path.rsplitn(4, '/').skip(1);
    let is_shard = parts.next().is_some_and(|shard| shard.len() == 2 && shard.bytes().all(|byte| byte.is_ascii_hexdigit()));
    let is_in_store = is_shard && matches!(parts.next(), Some("files" | "index"));
    let store = parts.next().filter(|_| is_in_store)?;
    let (above, version) = store.rsplit_once("/v")?;
    (version.parse::<u8>().is_ok() && (above.contains("pnpm") || above.ends_with("store"))).then_some(store)
}

/// Whether the file is the index of one package in pnpm's store.
pub(crate) fn is_pnpm_index(path: &str) -> bool {
    path.rsplit('.').next() == Some("json") && pnpm_store(path).is_some()
}

fn is_version(text: &str) -> bool {
    text.split(['.', '-']).next().is_some_and(|first| first.parse::<u64>().is_ok())
}

fn record(path: &str) -> Option<Record> {
    let (folder, name) = path.rsplit_once('/')?;
    let is_in_cache = || ["/corepack/", "/.bun/install/cache/"].iter().any(|cache| folder.contains(cache));
    let is_node_folder = || !folder.contains("node_modules/") && (crate::installed::is_in_node_folder(folder) || is_in_cache());
    match name {
        "PKG-INFO" if folder.ends_with("/EGG-INFO") => Some(Record::Python),
        "pom.properties" | "pom.xml" if folder.contains("META-INF/maven/") => Some(Record::Maven),
        "package.json" if is_node_folder() => Some(Record::Npm),
        _ if is_pnpm_index(path) => Some(Record::Npm),
        _ if name.ends_with(".egg-info") => Some(Record::Python),
        _ if name.ends_with(".gemspec") && folder.contains("/specifications") => Some(Record::Gem),
        _ => None,
    }
}
