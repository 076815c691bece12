//! Decides whether a lock file already has what a manifest declares.

use std::collections::{BTreeMap, BTreeSet};

use pep508_rs::MarkerTree;
use pep508_rs::pep440_rs::VersionSpecifiers;
use quorate_proto::PackageType;
use serde_json::Value;

use super::recorded::Recorded;
use super::{Declared, Manifest, Role, is_evaluated, overridden_by, split_requirement};
use crate::npm::{is_in_range, is_local};
use crate::python::normal;
use crate::syntax::{from_yaml, members, strings};
use crate::unanswered::{installed_for, npm_document};
use crate::{Entry, Source};

/// The versions of each package. `None` stands for any version.
type Versions = BTreeMap<String, Vec<Option<String>>>;

/// What one lock file provides.
#[derive(Debug)]
pub struct Locked {
    kind: PackageType,
    client: Client,
    /// The packages that are downloaded.
    versions: Versions,
    /// The packages in local directories.
    local: BTreeSet<String>,
    /// The packages that do not come from the default registry.
    from_elsewhere: BTreeSet<String>,
    /// The text of the file, without its comment lines.
    text: String,
    /// Whether a part of the file was not read, so that it may have any package.
    has_unread_entries: bool,
}

/// The client that has written a lock file.
#[derive(Debug)]
enum Client {
    /// npm needs a version where Node.js finds it. This is the parsed lock file.
    Npm(Value),
    /// Yarn needs an entry for each request as it is written.
    Yarn,
    Pnpm,
    Bun,
    /// uv needs the extras and platforms too.
    Uv(Recorded),
    /// A requirements file may name the extras of its packages.
    Pip,
    Other,
}

/// The packages that the manifests of a project describe.
#[derive(Clone, Debug, Default)]
pub struct OwnPackages(Versions);

/// Where a manifest is in the project of a lock file.
pub struct Place<'a> {
    /// The manifest's directory, relative to the lock file.
    pub member: String,
    /// The manifest.
    pub manifest: &'a Manifest,
    /// The manifests and settings beside the lock file.
    pub roots: Vec<&'a Manifest>,
    /// The project's packages.
    pub own: &'a OwnPackages,
}

impl OwnPackages {
    /// Adds the package that a manifest describes.
    pub fn add(&mut self, manifest: &Manifest) {
        if let Some((name, version)) = manifest.own() {
            self.0.entry(comparable(manifest.kind, name)).or_default().push(version.map(str::to_owned));
        }
    }

    /// Returns whether one of them is the Python package with this name.
    pub fn has_python_package(&self, name: &str) -> bool {
        self.0.contains_key(&normal(name))
    }
}

impl Locked {
    /// Summarises a lock file. `entries` is `None` if the file cannot be read.
    pub fn new(kind: PackageType, file_name: &str, text: &str, entries: Option<Vec<Entry>>) -> Self {
        let client = match file_name {
            "package-lock.json" | "npm-shrinkwrap.json" => Client::Npm(npm_document(text)),
            "yarn.lock" => Client::Yarn,
            "bun.lock" => Client::Bun,
            _ if file_name.starts_with("pnpm-lock.") => Client::Pnpm,
            _ if file_name == "uv.lock" || (kind == PackageType::Pypi && is_lock_of_uv(text)) => Client::Uv(Recorded::of(text)),
            _ if file_name.rsplit('.').next() == Some("txt") => Client::Pip,
            _ => Client::Other,
        };
        let has_unread_entries = entries.as_ref().is_none_or(|entries| entries.iter().any(|entry| entry.unread.is_some()));
        let (mut versions, mut local, mut from_elsewhere) = (Versions::new(), BTreeSet::new(), BTreeSet::new());
        for entry in entries.into_iter().flatten() {
            for name in entry.name.iter().chain(&entry.alias).map(|name| comparable(kind, name)) {
                if entry.source == Some(Source::Path) {
                    local.insert(name);
                    continue;
                }
                let is_of_registry = entry.source == Some(Source::Registry);
                from_elsewhere.extend((!is_of_registry).then(|| name.clone()));
                // Only a requirements file can leave the version open.
                versions.entry(name).or_default().push(entry.version.clone().or((!is_of_registry).then(|| "0.0.0".to_owned())));
            }
        }
        let text = text.split_inclusive('\n').filter(|line| !line.trim_start().starts_with('#')).collect();
        Self { kind, client, versions, local, from_elsewhere, text, has_unread_entries }
    }

    /// Returns the text of the file, without its comment lines.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns whether the file has a package of this name that is not a local one.
    pub fn downloads(&self, name: &str) -> bool {
        self.versions.contains_key(&comparable(self.kind, name))
    }

    /// Lists the packages in a requirements file. A lock file of another kind has none.
    pub fn requirement_names(&self) -> impl Iterator<Item = &String> {
        self.versions.keys().filter(|_| matches!(self.client, Client::Pip))
    }

    /// Returns whether an installation needs nothing new for `declared`.
    pub fn covers(&self, declared: &Declared, place: &Place<'_>) -> bool {
        let name = comparable(self.kind, &declared.name);
        match (&declared.role, &self.client) {
            (Role::Use { .. }, Client::Uv(recorded)) => recorded.has_use(place.manifest, declared),
            (Role::Use { extra: Some(extra), .. }, Client::Pip) => self.text.lines().any(|line| {
                let (pinned, rest) = split_requirement(line);
                normal(pinned) == name
                    && rest.split_once(']').is_some_and(|(extras, _)| extras.split(['[', ',', ' ']).any(|one| normal(one) == *extra))
            }),
            // Yarn installs no peer dependencies.
            (Role::Use { .. }, _) | (Role::Peer, Client::Yarn) => true,
            (Role::Conditional, _) if !self.versions.contains_key(&name) => !self.has_unread_entries,
            _ if self.is_local(declared, &name, place) || self.is_overridden(declared, place) => true,
            _ => {
                self.has_followed(declared, &name) || (self.has_match(&self.versions, &name, declared) && self.is_answered(declared, place))
            }
        }
    }

    /// Lists the settings of a workspace for which this file was not resolved. `roots` are the manifests and settings beside the file.
    pub fn other_settings(&self, workspace: &[&Manifest], roots: &[&Manifest]) -> Vec<Declared> {
        let wider = if let Client::Uv(recorded) = &self.client { recorded.wider_support(workspace, roots) } else { Vec::new() };
        [wider, self.removed_overrides(roots)].concat()
    }

    /// Returns the overrides that pnpm or uv has recorded in this file, and that the `roots` no longer have. The client then resolves again.
    fn removed_overrides(&self, roots: &[&Manifest]) -> Vec<Declared> {
        let names: Vec<_> = match &self.client {
            Client::Pnpm if self.text.contains("overrides") => {
                let kept: BTreeSet<_> = roots.iter().flat_map(|root| root.overrides()).map(|(key, _)| key).collect();
                let documents = from_yaml::<Value>(&self.text).unwrap_or_default();
                let keys = documents.iter().flat_map(|lock| members(&lock["overrides"])).map(|(key, _)| key.as_str());
                keys.filter(|key| !kept.contains(key)).map(|key| overridden_by(key).to_owned()).collect()
            }
            Client::Uv(Recorded { lock, .. }) if self.text.contains("overrides") => {
                let with_marker = |name: &str, marker: &str| {
                    (normal(name), Some(marker).filter(|marker| is_evaluated(marker)).and_then(|marker| marker.parse::<MarkerTree>().ok()))
                };
                let lines = roots.iter().flat_map(|root| root.uv_overrides());
                let kept: Vec<_> =
                    lines.map(|line| with_marker(split_requirement(line).0, line.split_once(';').unwrap_or_default().1)).collect();
                let recorded = lock["manifest"]["overrides"].as_array().into_iter().flatten();
                let recorded =
                    recorded.filter_map(|one| Some(with_marker(one["name"].as_str()?, one["marker"].as_str().unwrap_or_default())));
                recorded.filter(|one| !kept.contains(one)).map(|(name, _)| name).collect()
            }
            _ => Vec::new(),
        };
        names.into_iter().map(|name| Declared::of_setting("overrides", name)).collect()
    }

    fn has_match(&self, versions: &Versions, name: &str, declared: &Declared) -> bool {
        let mut all = versions.get(name).into_iter().flatten();
        declared.range.as_ref().is_some_and(|range| all.any(|version| self.satisfies(version.as_deref(), range)))
    }

    /// Returns whether the client takes one of the project's own packages. A package with its name and version in the registry is another.
    fn is_local(&self, declared: &Declared, name: &str, place: &Place<'_>) -> bool {
        let is_alias = matches!(&declared.role, Role::Direct(key, _) if *key != declared.name);
        // In a workspace of JavaScript, `*` allows a pre-release too.
        let is_any = self.kind == PackageType::Npm && declared.range.as_deref() == Some("*") && place.own.0.contains_key(name);
        let is_own = !is_alias && (is_any || self.has_match(&place.own.0, name, declared));
        match &self.client {
            Client::Npm(lock) => is_own && installed_for(&place.member, name, lock).is_some_and(|entry| entry["link"] == true),
            Client::Yarn | Client::Bun => is_own,
            Client::Pnpm => is_own && (declared.role == Role::Peer || self.has_link(declared)),
            Client::Uv(_) | Client::Pip | Client::Other => {
                let leads_to_it = |one: &&Manifest| one.has_local_source_of(name) || one.own().is_some_and(|(own, _)| normal(own) == name);
                self.local.contains(name) && place.roots.iter().chain([&place.manifest]).any(leads_to_it)
            }
        }
    }

    /// Returns whether pnpm has answered exactly this request with a link.
    fn has_link(&self, declared: &Declared) -> bool {
        let Role::Direct(key, spec) = &declared.role else { return false };
        let words: Vec<_> = self.text.split_whitespace().map(|word| word.trim_end_matches(':').trim_matches(['\'', '"'])).collect();
        // Before version 6 of the format, the request and its answer are in two tables.
        let has_value = |is_it: &dyn Fn(&str) -> bool| words.windows(2).any(|pair| pair[0] == key && is_it(pair[1]));
        words.windows(5).any(|words| words[..4] == [key, "specifier", spec, "version"] && words[4].starts_with("link:"))
            || (words.contains(&"specifiers") && has_value(&|value| value == spec) && has_value(&|value| value.starts_with("link:")))
    }

    /// Returns whether the client replaces a requirement with an override, which is judged by itself.
    fn is_overridden(&self, declared: &Declared, place: &Place<'_>) -> bool {
        let name = match &declared.role {
            Role::Direct(key, _) => key,
            Role::Plain if self.kind == PackageType::Pypi => &declared.name,
            _ => return false,
        };
        let is_locked = self.versions.contains_key(&comparable(self.kind, name));
        place.roots.iter().any(|root| {
            let tables: &[&str] = match (&self.client, root.is_yaml) {
                (Client::Npm(lock), false) if installed_for(&place.member, name, lock).is_some() => &["/overrides"],
                (Client::Pnpm, true) => &["/overrides"],
                (Client::Yarn, false) => &["/resolutions"],
                (Client::Pnpm, false) => &["/pnpm/overrides", "/resolutions"],
                (Client::Bun, false) => &["/overrides", "/resolutions"],
                (Client::Uv(_), _) => {
                    let overrides = root.uv_overrides().filter(|line| is_locked && !line.contains(';'));
                    let mut lines = overrides.chain(strings(&root.document["tool"]["uv"]["exclude-dependencies"]));
                    return lines.any(|line| normal(split_requirement(line).0) == normal(name));
                }
                _ => &[],
            };
            let mut overrides =
                tables.iter().flat_map(|table| root.members(table)).filter(|(key, _)| key.trim_start_matches("**/") == name);
            overrides.any(|(_, spec)| {
                spec.as_str().is_some_and(|spec| !spec.starts_with('$') && (is_locked || spec.starts_with("npm:") || is_local(spec)))
            })
        })
    }

    /// Returns whether the file repeats the address or the tag of a declaration. For an address, an entry must have left the registry too.
    fn has_followed(&self, declared: &Declared, name: &str) -> bool {
        declared.mention.as_ref().is_some_and(|mention| {
            let is_address = declared.range.is_none() && mention.contains('/') && !mention.starts_with("npm:");
            let has_entry = if is_address { self.from_elsewhere.contains(name) } else { self.versions.contains_key(name) };
            has_entry && self.text.contains(mention)
        })
    }

    /// Returns whether the client takes a locked version that matches. npm and Yarn ignore one that only other packages get.
    fn is_answered(&self, declared: &Declared, place: &Place<'_>) -> bool {
        let range = declared.range.as_deref().unwrap_or_default();
        let has_entry =
            |key: &str, spec: &str| self.has_request(&format!("{key}@{spec}")) || self.has_request(&format!("{key}@npm:{spec}"));
        let is_in_place = |key: &str, lock: &Value| {
            installed_for(&place.member, key, lock)
                .is_some_and(|entry| entry["link"] != true && self.satisfies(entry["version"].as_str(), range))
        };
        match (&declared.role, &self.client) {
            (Role::Direct(key, spec), _) if *key != declared.name && !self.text.contains(spec) => false,
            (Role::Direct(key, _), Client::Npm(lock)) => is_in_place(key, lock),
            (Role::Peer, Client::Npm(lock)) => is_in_place(&declared.name, lock),
            (Role::Direct(key, spec), Client::Yarn) => has_entry(key, spec),
            (Role::Conditional, Client::Yarn) => has_entry(&declared.name, range),
            _ => true,
        }
    }

    fn has_request(&self, request: &str) -> bool {
        self.text.match_indices(request).any(|(at, _)| {
            self.text[..at].chars().next_back().is_none_or(|before| "\n\" ".contains(before))
                && self.text[at + request.len()..].starts_with([':', '"', ','])
        })
    }

    fn satisfies(&self, version: Option<&str>, range: &str) -> bool {
        let Some(version) = version.filter(|_| !range.is_empty()) else { return true };
        let answer = match self.kind {
            PackageType::Npm => is_in_range(version, range),
            _ => range.parse::<VersionSpecifiers>().ok().zip(version.parse().ok()).map(|(range, it)| range.contains(&it)),
        };
        answer == Some(true)
    }
}

fn comparable(kind: PackageType, name: &str) -> String {
    if kind == PackageType::Pypi { normal(name) } else { name.to_owned() }
}

/// Returns whether a text looks like a lock file of uv that has a package.
pub fn is_lock_of_uv(text: &str) -> bool {
    text.contains("[[package]]") && text.contains("\nsource = {")
}
