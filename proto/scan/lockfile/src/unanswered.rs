//! Finds the dependencies of locked packages that their lock file does not answer.
//!
//! Unless the installation is frozen, npm, pnpm, Yarn, Bun and cargo complete such a file with the newest matching release.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::cargo::LockGraph;
use crate::npm::{is_in_range, is_local, split};
use crate::syntax::{check_depth, from_json, from_yaml, members};

/// A dependency of a locked package.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Request {
    /// The name of the dependency.
    pub name: String,
    range: String,
    /// Whether it is a peer dependency, which npm can be told to ignore.
    pub is_peer: bool,
    /// Whether the lock file has another version in its place, which an override in `package.json` can explain.
    pub has_other_version: bool,
}

/// Returns whether [`unanswered`] reads files of this name. The reader of Yarn 1 finds its own unanswered requests.
pub fn is_searched(file_name: &str) -> bool {
    ["package-lock.json", "npm-shrinkwrap.json", "pnpm-lock.yaml", "yarn.lock", "bun.lock", "Cargo.lock"].contains(&file_name)
}

/// Returns the requests for which a lock file has no matching entry. A file that cannot be parsed has none.
pub fn unanswered(file_name: &str, text: &str) -> BTreeSet<Request> {
    let documents = || from_yaml::<Value>(text).unwrap_or_default();
    match file_name {
        "pnpm-lock.yaml" => documents().iter().flat_map(of_pnpm).collect(),
        "bun.lock" => documents().iter().flat_map(of_bun).collect(),
        "yarn.lock" if text.contains("__metadata") => documents().iter().flat_map(of_yarn).collect(),
        "Cargo.lock" => LockGraph::parse(text).1.into_iter().map(|(name, range)| Request { name, range, ..Request::default() }).collect(),
        "yarn.lock" => BTreeSet::new(),
        _ => of_npm(&npm_document(text)),
    }
}

/// Returns the entry of npm's lock file that Node.js finds for `name` from the directory `member`.
pub(crate) fn installed_for<'l>(member: &str, name: &str, lock: &'l Value) -> Option<&'l Value> {
    lock.get("packages").map_or_else(|| lock["dependencies"].get(name), |packages| found_from(member, name, packages))
}

pub(crate) fn npm_document(text: &str) -> Value {
    check_depth(text).and_then(|()| from_json(text)).unwrap_or_default()
}

/// Returns the entry that Node.js finds for `name` from `directory`.
fn found_from<'p>(directory: &str, name: &str, packages: &'p Value) -> Option<&'p Value> {
    let mut ends = [directory.len()].into_iter().chain(directory.rmatch_indices('/').map(|(at, _)| at)).chain([0]);
    ends.find_map(|end| packages.get(format!("{}/node_modules/{name}", &directory[..end]).trim_start_matches('/')))
}

fn of_npm(lock: &Value) -> BTreeSet<Request> {
    let packages = &lock["packages"];
    let mut found = BTreeSet::new();
    // The project's own packages are left out, because npm reads their manifests. So are the copies inside another package's archive.
    for (path, entry) in members(packages).filter(|(path, entry)| path.contains("node_modules/") && entry["inBundle"] != true) {
        for request in ["dependencies", "optionalDependencies", "peerDependencies"].into_iter().flat_map(|table| requests(entry, table)) {
            let range = request.range.strip_prefix("npm:").map_or(request.range.as_str(), |alias| split(alias).1);
            let answer = found_from(path, &request.name, packages);
            let is_answered = match answer {
                Some(answer) => answer["version"].as_str().and_then(|version| is_in_range(version, range)) != Some(false),
                None if request.is_peer => entry["peerDependenciesMeta"][&request.name]["optional"] == true,
                None => entry["bundleDependencies"].as_array().is_some_and(|names| names.iter().any(|name| *name == request.name)),
            };
            found.extend((!is_answered).then_some(Request { has_other_version: answer.is_some(), ..request }));
        }
    }
    found
}

fn of_pnpm(lock: &Value) -> Vec<Request> {
    let entries = lock.get("snapshots").unwrap_or(&lock["packages"]);
    let is_answered = |Request { name, range, .. }: &Request| {
        let keys = [format!("{name}@{range}"), format!("/{name}@{range}"), format!("/{name}/{range}"), range.clone()];
        // A snapshot's key is that of its package, followed by its peers and patches.
        let has_package = |key: &str| [key, key.split('(').next().unwrap_or(key)].iter().any(|key| lock["packages"].get(key).is_some());
        is_local(range) || keys.iter().any(|key| entries.get(key).is_some() && has_package(key))
    };
    // Before version 9 of the format, a single project has its dependencies at the top.
    let parents = members(entries).chain(members(&lock["importers"])).map(|(_, entry)| entry).chain([lock]);
    let all =
        parents.flat_map(|entry| ["dependencies", "devDependencies", "optionalDependencies"].map(|table| requests(entry, table))).flatten();
    all.filter(|request| !is_answered(request)).collect()
}

/// Bun names a nested package by the packages above it, as in `a/@scope/b`. It discards the whole file if any reference is unanswered.
fn of_bun(lock: &Value) -> Vec<Request> {
    let packages = &lock["packages"];
    let installed = members(packages).flat_map(|(path, parts)| parts.as_array().into_iter().flatten().map(|part| (path.as_str(), part)));
    let own = members(&lock["workspaces"]).map(|(_, manifest)| (manifest["name"].as_str().unwrap_or_default(), manifest));
    let mut found = Vec::new();
    for (path, manifest) in installed.chain(own) {
        let is_answered = |Request { name, is_peer, .. }: &Request| {
            let ends = [path.len()].into_iter().chain(path.rmatch_indices('/').map(|(at, _)| at));
            let is_optional = *is_peer && manifest["optionalPeers"].as_array().is_some_and(|peers| peers.iter().any(|peer| peer == name));
            is_optional || ends.map(|end| format!("{}/{name}", &path[..end])).chain([name.clone()]).any(|key| packages.get(key).is_some())
        };
        for table in ["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"] {
            // npm's setting that ignores peers does not apply to Bun.
            found.extend(requests(manifest, table).filter(|request| !is_answered(request)).map(|open| Request { is_peer: false, ..open }));
        }
    }
    found
}

fn of_yarn(lock: &Value) -> Vec<Request> {
    let keys: BTreeSet<_> = members(lock).flat_map(|(key, _)| key.split(", ")).collect();
    let is_answered = |Request { name, range, .. }: &Request| {
        // Yarn rewrites a request with any other protocol before it makes a key of it.
        let is_of_registry = range.starts_with("npm:") || !range.contains([':', '/']);
        !is_of_registry || [format!("{name}@{range}"), format!("{name}@npm:{range}")].iter().any(|key| keys.contains(key.as_str()))
    };
    let names: BTreeSet<_> = keys.iter().map(|key| split(key).0).collect();
    let open = members(lock).flat_map(|(_, entry)| requests(entry, "dependencies")).filter(|request| !is_answered(request));
    open.map(|request| Request { has_other_version: names.contains(request.name.as_str()), ..request }).collect()
}

fn requests<'e>(entry: &'e Value, table: &'e str) -> impl Iterator<Item = Request> + 'e {
    // YAML reads a range such as `1` as a number.
    let text = |range: &Value| range.as_str().map_or_else(|| range.to_string(), str::to_owned);
    members(&entry[table]).map(move |(name, range)| Request {
        name: name.clone(),
        // pnpm writes a table for the dependencies of a project.
        range: text(range.get("version").unwrap_or(range)),
        is_peer: table == "peerDependencies",
        has_other_version: false,
    })
}
