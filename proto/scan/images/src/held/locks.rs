//! Reads the lock files of an image. A release that one names may have been bundled or compiled into the application.

use std::collections::HashSet;

use quorate_lockfile::{Entry, Source};
use quorate_proto::Purl;
use serde_json::json;

use super::unidentified::{CARGO, Candidate, Ecosystems, Known, NPM, PYPI, Unidentified};
use crate::Tree;

const NAMES: [(&str, Ecosystems); 11] = [
    ("Cargo.lock", CARGO),
    ("Pipfile.lock", PYPI),
    ("bun.lock", NPM),
    ("npm-shrinkwrap.json", NPM),
    ("package-lock.json", NPM),
    ("pdm.lock", PYPI),
    ("pnpm-lock.yaml", NPM),
    ("poetry.lock", PYPI),
    ("pylock.toml", PYPI),
    ("uv.lock", PYPI),
    ("yarn.lock", NPM),
];
/// The directories of published packages. Installers ignore the lock files that authors leave in them.
const PUBLISHED: [&str; 7] = ["node_modules/", "-packages/", "registry/src/", "pkg/mod/", "/gems/", ".cache/", "/rustlib/"];

/// The ecosystem of a project's lock file. `None` for any other file.
pub(crate) fn ecosystems_of(path: &str) -> Option<Ecosystems> {
    let name = path.rsplit('/').next()?;
    let (_, ecosystems) = NAMES.iter().find(|(known, _)| *known == name)?;
    (!PUBLISHED.iter().any(|directory| path.contains(directory))).then_some(*ecosystems)
}

/// The name and version of each locked package and whether only development needs it, as JSON. Empty if the file cannot be read.
pub(crate) fn essence(name: &str, bytes: &[u8]) -> String {
    let Ok(reading) = quorate_lockfile::read(name, bytes) else { return String::new() };
    let locked = |entry: &Entry| Some(json!([entry.purl.as_ref()?.path(), entry.version, entry.dev == Some(true)]));
    reading.entries.iter().filter(|entry| entry.source != Some(Source::Path)).filter_map(locked).collect::<serde_json::Value>().to_string()
}

/// Each lock file, with the releases in it that are not among the identified ones.
pub(super) fn unidentified<'p>(tree: &Tree, identified: impl Iterator<Item = &'p Purl>) -> Vec<Unidentified> {
    let identified: HashSet<_> = identified.map(|release| (release.package_type(), release.path(), release.version())).collect();
    let mut all = Vec::new();
    for (path, content) in tree.nodes().filter_map(|(path, node)| Some((path, node.content()?))) {
        let Some(ecosystems) = ecosystems_of(path).filter(|_| content.size_bytes > 0) else { continue };
        let file = format!("/{path}");
        let Ok(locked) = serde_json::from_str::<Vec<(String, Option<String>, bool)>>(content.text.as_deref().unwrap_or_default()) else {
            all.push(Unidentified::new(&file, "the lock file cannot be read", ecosystems, Known::Nothing));
            continue;
        };
        let directory = path.rsplit_once('/').map_or("", |(directory, _)| directory);
        let is_installed = ecosystems == NPM && tree.get(&format!("{directory}/node_modules")).is_some();
        let open = locked.iter().filter(|(name, version, is_dev)| {
            let is_pruned = *is_dev && is_installed;
            !is_pruned && !identified.contains(&(ecosystems[0], name.clone(), version.as_deref()))
        });
        let names = open.map(|(name, version, _)| Candidate::new(name, version.as_deref())).collect();
        let reason = "the lock file names releases that are not installed, and that may be bundled";
        all.push(Unidentified::new(&file, reason, ecosystems, Known::one_of(names)));
    }
    all
}
