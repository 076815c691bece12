//! `package-lock.json` and `npm-shrinkwrap.json` of all versions, and what `npm ls --json` prints.

use std::collections::{BTreeMap, HashSet};

use serde::Deserialize;
use serde_json::value::RawValue;

use super::{Pin, entry, split};
use crate::installation::{Machines, words};
use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Lines, check_version, from_json, from_value, too_deep};
use crate::{DEPTH_MAX, Digest, Entry, Source};

/// Entries by folder or name. Each is parsed by itself, so that a fault has a line, and hides no other entry.
type Listed<'t> = BTreeMap<String, &'t RawValue>;

#[derive(Deserialize)]
struct Lock<'t> {
    #[serde(rename = "lockfileVersion")]
    version: Option<serde_json::Value>,
    /// By folder, since version 2.
    #[serde(borrow)]
    packages: Option<Listed<'t>>,
    /// By name, until version 2.
    #[serde(borrow)]
    dependencies: Option<Listed<'t>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "npm writes them so")]
struct Package {
    name: Option<String>,
    version: Option<String>,
    #[serde(default, deserialize_with = "address")]
    resolved: Option<String>,
    integrity: Option<String>,
    patched: Option<Patch>,
    #[serde(default)]
    link: bool,
    #[serde(default)]
    dev: bool,
    #[serde(default)]
    optional: bool,
    #[serde(default)]
    dev_optional: bool,
    #[serde(default)]
    in_bundle: bool,
    #[serde(default, deserialize_with = "words")]
    os: Vec<String>,
    #[serde(default, deserialize_with = "words")]
    cpu: Vec<String>,
    #[serde(default, deserialize_with = "words")]
    libc: Vec<String>,
    /// npm never writes this member, but runs its install scripts.
    scripts: Option<serde::de::IgnoredAny>,
    #[serde(flatten)]
    others: OtherKeys,
}

#[derive(Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "npm writes them so")]
struct Dependency<'t> {
    version: Option<String>,
    /// What was asked for, in files of npm 1 to 4.
    from: Option<String>,
    #[serde(default, deserialize_with = "address")]
    resolved: Option<String>,
    integrity: Option<String>,
    #[serde(default)]
    dev: bool,
    #[serde(default)]
    optional: bool,
    #[serde(default)]
    bundled: bool,
    /// `npm ls` sets this for a directory that no manifest asks for.
    #[serde(default)]
    extraneous: bool,
    /// `npm ls` sets this for a directory that does not have the version that was asked for.
    invalid: Option<serde::de::IgnoredAny>,
    patched: Option<Patch>,
    #[serde(default, borrow)]
    dependencies: Listed<'t>,
}

/// A patch that npm 12 applies to a package.
#[derive(Deserialize)]
#[serde(untagged)]
enum Patch {
    Locked {
        path: String,
        integrity: Option<String>,
    },
    /// `npm ls` prints only the path.
    Path(String),
}

impl Patch {
    fn add_to(&self, entry: &mut Entry) {
        let (Self::Locked { path, .. } | Self::Path(path)) = self;
        entry.add_patch(path);
        if let Self::Locked { integrity: Some(integrity), .. } = self {
            entry.installation.note(integrity);
        }
    }
}

/// npm 5 and 6 write `"resolved": false` for some bundled packages.
fn address<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    match serde_json::Value::deserialize(deserializer)? {
        serde_json::Value::Bool(false) => Ok(None),
        other => Option::deserialize(other).map_err(serde::de::Error::custom),
    }
}

/// The pins in a lock file of npm, and whether it lists them by folder, as npm 7 and later do. A malformed file has none.
pub fn pins(text: &str) -> (Vec<Pin>, bool) {
    let of_folder = |(folder, value): (String, &RawValue)| {
        let (installed, Package { name, version, integrity, .. }) = (folder.rsplit_once("node_modules/")?.1, from_value(value).ok()?);
        Some(Pin {
            name: name.unwrap_or(installed.to_owned()),
            version,
            integrity,
            installed: Some(installed.to_owned()),
            ..Pin::default()
        })
    };
    match from_json(text) {
        Ok(Lock { packages: Some(packages), .. }) => (packages.into_iter().filter_map(of_folder).collect(), true),
        lock => (nested_pins(lock.ok().and_then(|lock| lock.dependencies).unwrap_or_default(), DEPTH_MAX), false),
    }
}

fn nested_pins(listed: Listed<'_>, depth_left: usize) -> Vec<Pin> {
    let of_name = |(name, value): (String, &RawValue)| {
        let (depth_left, Dependency { version, integrity, dependencies, .. }) = (depth_left.checked_sub(1)?, from_value(value).ok()?);
        let own = Pin { installed: Some(name.clone()), name, version, integrity, ..Pin::default() };
        Some(std::iter::once(own).chain(nested_pins(dependencies, depth_left)))
    };
    listed.into_iter().filter_map(of_name).flatten().collect()
}

pub(crate) fn parse(text: &str) -> Result<Parts, String> {
    let Lock { version, packages, dependencies } = from_json(text)?;
    let (is_lock, lines) = (version.is_some(), Lines::of(text));
    check_version("lockfileVersion", version, 4)?;
    if packages.is_none() && dependencies.is_none() {
        check_is_empty(text)?;
    }
    let of_name = |(name, value, dependency): (String, _, Result<Dependency<'_>, _>)| match dependency {
        // `npm ls` lists a peer that is not installed.
        Ok(Dependency { version: None, resolved: None, extraneous: false, invalid: None, .. }) if !is_lock => Met::Nothing,
        dependency => Met::at(lines.of_json(value), dependency.map(|dependency| of_dependency(&name, &dependency))),
    };
    let by_name = tree(dependencies).map(of_name);
    let Some(packages) = packages else { return Ok(by_name.collect()) };
    let read = |folder: &str, package: Package| match package.scripts {
        Some(_) if folder.contains("node_modules/") => {
            Err("it has `scripts`, which npm runs in place of the package's: remove them".to_owned())
        }
        _ => Ok(of_folder(folder, package)),
    };
    let by_folder = packages.into_iter().map(|(folder, value)| match from_value(value).and_then(|package| read(&folder, package)) {
        Ok(None) => Met::Nothing,
        entry => Met::at(lines.of_json(value), entry.map(Option::unwrap_or_default)),
    });
    // Version 2 lists everything twice. npm 6 installs the list by name, so what only that has counts too.
    let mut listed = HashSet::new();
    let all = by_folder.map(|met| (met, true)).chain(by_name.map(|met| (met, false))).map(|(met, is_by_folder)| match &met {
        Met::Package(entry) if is_by_folder => {
            listed.insert(entry.purl.clone());
            met
        }
        Met::Package(entry) if entry.version.is_none() || listed.contains(&entry.purl) => Met::Nothing,
        _ => met,
    });
    Ok(all.collect())
}

/// Refuses JSON of another kind, which would otherwise look like a project without dependencies.
fn check_is_empty(text: &str) -> Result<(), String> {
    let members: Listed<'_> = from_json(text)?;
    if members.contains_key("payload") || members.contains_key("dsseEnvelope") {
        return Err("it is a signed envelope: audit the decoded `payload`".to_owned());
    }
    let other = members.keys().find(|key| !["name", "version", "lockfileVersion", "requires"].contains(&key.as_str()));
    other.map_or(Ok(()), |key| Err(format!("it has neither `packages` nor `dependencies`, but `{key:.40}`")))
}

/// All dependencies of a tree, each after its own.
fn tree(top: Option<Listed<'_>>) -> impl Iterator<Item = (String, &RawValue, Result<Dependency<'_>, String>)> {
    let mut levels = vec![(top.unwrap_or_default().into_iter(), None)];
    std::iter::from_fn(move || {
        while let Some((name, value)) = levels.last_mut()?.0.next() {
            let mut dependency: Result<Dependency<'_>, _> = if levels.len() > DEPTH_MAX { Err(too_deep()) } else { from_value(value) };
            let own = dependency.as_mut().map_or_default(|dependency| std::mem::take(&mut dependency.dependencies));
            levels.push((own.into_iter(), Some((name, value, dependency))));
        }
        levels.pop()?.1
    })
}

/// The entry of a folder. `None` for the project's own folders, which are not below `node_modules` and come from nowhere.
fn of_folder(folder: &str, package: Package) -> Option<Entry> {
    let Package {
        name, version, resolved, integrity, patched, link, dev, optional, dev_optional, in_bundle, os, cpu, libc, others, ..
    } = package;
    let is_fetched = resolved.as_ref().is_some_and(|place| place.contains("://"));
    let installed = folder.rsplit_once("node_modules/").map(|(_, name)| name).or(is_fetched.then_some(folder))?;
    let name = name.as_deref().unwrap_or(installed);
    if link {
        return Some(Entry::new("npm", name, None).from(Source::Path, resolved.as_deref()));
    }
    let mut entry = entry(installed, name, version.as_deref().unwrap_or_default(), resolved.as_deref());
    if let Some(patch) = patched {
        patch.add_to(&mut entry);
    }
    others.add_with_commands(&mut entry);
    // npm leaves out optional packages only.
    entry.installation.conditions.extend(Machines { os, cpu, libc }.condition().filter(|_| optional));
    Some(Entry {
        dev: Some(dev || dev_optional),
        optional: Some(optional || dev_optional),
        bundled: in_bundle,
        ..entry.with(Digest::integrity(integrity.as_deref().unwrap_or_default()))
    })
}

fn of_dependency(installed: &str, dependency: &Dependency<'_>) -> Entry {
    let Dependency { version, from, resolved, integrity, dev, optional, bundled, patched, .. } = dependency;
    let version = version.as_deref().unwrap_or_default();
    let (name, version) = version.strip_prefix("npm:").map_or((installed, version), split);
    let place = resolved.as_deref().or(from.as_deref().filter(|from| from.starts_with(['.', '/'])));
    let mut entry = entry(installed, name, version, place).with(Digest::integrity(integrity.as_deref().unwrap_or_default()));
    if let Some(patch) = patched {
        patch.add_to(&mut entry);
    }
    Entry { dev: Some(*dev), optional: Some(*optional), bundled: *bundled, ..entry }
}
