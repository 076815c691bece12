//! The releases outside the folders which are compared: unpacked eggs and jars, Yarn and pnpm themselves, gems, and vendored libraries.

use quorate_proto::{PackageType, Purl};

use super::records::{is_vendor_list, maven, python, vendored};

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
pub(super) fn releases(path: &str, essence: &str) -> Vec<Purl> {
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
            let (at, _) = stem.match_indices('-').find(|(at, _)| is_version(&stem[at + 1..]))?;
            Purl::of("gem", &stem[..at], stem[at + 1..].split('-').next()).ok()
        }
    }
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
        "pom.properties" if folder.contains("META-INF/maven/") => Some(Record::Maven),
        "package.json" if is_node_folder() => Some(Record::Npm),
        _ if name.ends_with(".egg-info") => Some(Record::Python),
        _ if name.ends_with(".gemspec") && folder.contains("/specifications") => Some(Record::Gem),
        _ => None,
    }
}
