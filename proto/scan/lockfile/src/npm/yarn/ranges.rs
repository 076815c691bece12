//! Finds the entries that Yarn 1 ignores because their version is outside of the requested range.
//!
//! Yarn installs the newest match in their place, even with `--frozen-lockfile`. An honest lock file has such an entry only where
//! `resolutions` in `package.json` overrides the request.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::Path;

use nodejs_semver::Range;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::{Block, blocks};
use crate::npm::{is_in_range, is_local, split};
use crate::project::{Item, Open};
use crate::syntax::from_json;
use crate::{Format, decode};

/// The most dependencies that are followed in one lock file. Beyond that, only resolutions for every path count.
const STEPS_MAX: usize = 1_000_000;

/// The project's `package.json`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Manifest {
    dependencies: BTreeMap<String, String>,
    dev_dependencies: BTreeMap<String, String>,
    optional_dependencies: BTreeMap<String, String>,
    resolutions: BTreeMap<String, String>,
    workspaces: Option<IgnoredAny>,
}

/// A member of `resolutions`, such as `"parent/**/name": "1.0.0"`.
struct Resolution<'m> {
    /// The pattern of the packages above the overridden one, split at each `/`.
    parents: Vec<&'m str>,
    /// The request that Yarn makes instead.
    request: String,
}

/// The ways in which Yarn can reach each request.
struct Graph<'b> {
    /// The entries that make each request.
    dependants: HashMap<&'b str, Vec<&'b Block<'b>>>,
    /// The requests that `package.json` makes.
    own: HashSet<String>,
    /// Whether the project has workspaces. They may make any request, so only a resolution for every path is sure to apply.
    has_workspaces: bool,
    steps_left: usize,
}

/// Returns an item for each request that Yarn 1 would not answer from `lock_file`.
pub(crate) fn ignored_entries(lock_file: &Path, open: Open<'_>) -> Vec<Item> {
    let text_of = |path: &Path| decode(&open(path).ok()?);
    let text = lock_file.ends_with("yarn.lock").then(|| text_of(lock_file)).flatten();
    let Some(text) = text.filter(|text| Format::of("yarn.lock", text) == Format::YarnClassic) else { return Vec::new() };
    let manifest: Manifest = text_of(&lock_file.with_file_name("package.json")).and_then(|text| from_json(&text).ok()).unwrap_or_default();
    let blocks: Vec<_> = blocks(&text).collect();
    let resolutions = manifest.resolutions();
    let mut graph = Graph::new(&blocks, &manifest, &resolutions);
    let locked: HashSet<_> = blocks.iter().flat_map(|block| &block.requests).collect();

    let mut ignored = Vec::new();
    for Resolution { request, .. } in resolutions.values().flatten() {
        if !locked.contains(request) && !is_local(split(request).1) {
            ignored.push((1, format!("the resolution {request} in package.json has no entry"), String::new()));
        }
    }
    for block in &blocks {
        let Some(version) = block.members().ok().and_then(|mut members| members.remove("version")) else { continue };
        for request in block.requests.iter().filter(|request| is_outside(&version, split(request).1)) {
            if !resolutions.get(split(request).0).is_some_and(|resolutions| graph.always_overrides(resolutions, request)) {
                let cause = format!("version {version} does not match {request}, and no resolution always overrides that");
                ignored.push((block.line, cause, format!(", or write the resolution as `**/{}`", split(request).0)));
            }
        }
    }
    let item = |(line, cause, remedy)| {
        Item::unread(lock_file, Some(line), format!("{cause}, so Yarn may install any version: run `yarn install`{remedy}"))
    };
    ignored.into_iter().map(item).collect()
}

/// Returns whether Yarn may find that `version` does not match `range`. It does not compare a tag, an alias or an address.
fn is_outside(version: &str, range: &str) -> bool {
    !(range.is_empty() || is_address(range) || is_tag(range) || is_in_range(version, range) == Some(true))
}

fn is_address(range: &str) -> bool {
    range.contains([':', '/']) || is_local(range)
}

fn is_tag(range: &str) -> bool {
    range.starts_with(char::is_alphabetic) && !is_address(range) && Range::parse(range).is_err()
}

impl Manifest {
    /// Returns the resolutions, by the name of the package that they override. Yarn ignores one that names a tag.
    fn resolutions(&self) -> BTreeMap<&str, Vec<Resolution<'_>>> {
        let mut by_name = BTreeMap::<_, Vec<_>>::new();
        for (pattern, range) in self.resolutions.iter().filter(|(_, range)| !is_tag(range)) {
            let mut parents: Vec<_> = pattern.split('/').collect();
            let is_scoped = parents.iter().rev().nth(1).is_some_and(|scope| scope.starts_with('@'));
            parents.truncate(parents.len() - if is_scoped { 2 } else { 1 });
            let name = &pattern[parents.iter().map(|parent| parent.len() + 1).sum()..];
            let parents = if parents.is_empty() { vec!["**"] } else { parents };
            by_name.entry(name).or_default().push(Resolution { parents, request: format!("{name}@{range}") });
        }
        by_name
    }
}

impl<'b> Graph<'b> {
    fn new(blocks: &'b [Block<'b>], manifest: &Manifest, resolutions: &BTreeMap<&str, Vec<Resolution<'_>>>) -> Self {
        let mut dependants = HashMap::<_, Vec<_>>::new();
        for block in blocks {
            for request in block.dependencies.iter().filter_map(|(_, request)| request.as_deref()) {
                dependants.entry(request).or_default().push(block);
            }
        }
        let direct = [&manifest.dependencies, &manifest.dev_dependencies, &manifest.optional_dependencies].into_iter().flatten();
        let direct = direct.map(|(name, range)| format!("{name}@{range}"));
        let own = direct.chain(resolutions.values().flatten().map(|resolution| resolution.request.clone())).collect();
        Self { dependants, own, has_workspaces: manifest.workspaces.is_some(), steps_left: STEPS_MAX }
    }

    /// Returns whether one of the `resolutions` of a package applies on every path from the project to `request`.
    ///
    /// The search goes up the paths, and carries the beginnings of the patterns that are still to be matched.
    fn always_overrides(&mut self, resolutions: &[Resolution<'_>], request: &'b str) -> bool {
        // Yarn overrides neither a resolution nor a direct dependency. With workspaces, it treats the latter as a workspace's.
        if resolutions.iter().any(|resolution| resolution.request == request) || (self.own.contains(request) && !self.has_workspaces) {
            return false;
        }
        let patterns: BTreeSet<_> = resolutions.iter().map(|resolution| resolution.parents.as_slice()).collect();
        let mut seen = BTreeSet::new();
        let mut left = vec![(request, patterns)];
        while let Some((request, patterns)) = left.pop() {
            if patterns.contains(["**"].as_slice()) {
                continue;
            }
            if !patterns.contains([].as_slice()) && (self.own.contains(request) || self.has_workspaces) {
                return false;
            }
            for above in self.dependants.get(request).into_iter().flatten().flat_map(|block| &block.requests) {
                let Some(steps_left) = self.steps_left.checked_sub(1) else { return false };
                self.steps_left = steps_left;
                let next = (above.as_str(), split(above).0.rsplit('/').fold(patterns.clone(), |patterns, part| before(&patterns, part)));
                if seen.insert(next.clone()) {
                    left.push(next);
                }
            }
        }
        true
    }
}

/// Returns what is left of each pattern once its end has matched `part`.
fn before<'p>(patterns: &BTreeSet<&'p [&'p str]>, part: &str) -> BTreeSet<&'p [&'p str]> {
    let mut rest = BTreeSet::new();
    for &pattern in patterns {
        let named = pattern.strip_suffix(&["**"]).inspect(|_| _ = rest.insert(pattern)).unwrap_or(pattern);
        rest.extend(named.split_last().filter(|(last, _)| **last == part).map(|(_, beginning)| beginning));
    }
    rest
}
