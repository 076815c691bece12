//! Describes when cargo builds each dependency of a crate, so that a manifest can be compared with the commit and with the index.

use std::collections::{BTreeMap, BTreeSet};

use toml::{Table, Value};

use super::{DEPENDENCIES, inherited};

/// The table of a manifest that lists a dependency.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Section {
    /// The platform without spaces, or an empty string for every platform.
    target: String,
    is_for_build_script: bool,
}

/// One mention of a dependency.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Use {
    pub(super) section: Section,
    pub(super) is_optional: bool,
    pub(super) has_default_features: bool,
}

/// The mentions of each dependency, by its key in the manifest.
#[derive(Debug, Default)]
pub(super) struct Uses(BTreeMap<String, BTreeSet<Use>>);

impl Section {
    pub(super) fn new(target: &str, is_for_build_script: bool) -> Self {
        Self { target: target.split_whitespace().collect(), is_for_build_script }
    }
}

impl Use {
    /// Reads the dependency `own`. It can switch on the default features of an `inherited` dependency, but cannot switch them off.
    pub(super) fn of(section: Section, own: &Value, inherited: Option<&Value>) -> Self {
        let stated = |table: &Value| table.get("default-features").or(table.get("default_features")).and_then(Value::as_bool);
        let has_default_features = stated(own) == Some(true) || stated(inherited.unwrap_or(own)) != Some(false);
        Self { section, is_optional: own.get("optional").and_then(Value::as_bool) == Some(true), has_default_features }
    }
}

impl Uses {
    pub(super) fn of(manifest: &Table, workspaces: &[Value]) -> Self {
        let mut uses = Self::default();
        for (section, key, own) in dependencies(manifest) {
            uses.0.entry(key.clone()).or_default().insert(Use::of(section, own, inherited(key, own, workspaces)));
        }
        uses
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    /// Names the dependencies that both manifests have, but use in different ways.
    pub(super) fn differing(self, committed: &Self) -> impl Iterator<Item = String> {
        let differing = self.0.into_iter().filter(|(key, own)| committed.0.get(key).is_some_and(|other| other != own));
        differing.map(|(key, _)| format!("dependencies.{key}"))
    }
}

/// Returns the dependencies that affect the users of a crate, each with its table and its key.
pub(super) fn dependencies(manifest: &Table) -> impl Iterator<Item = (Section, &String, &Value)> {
    let targets = manifest.get("target").and_then(Value::as_table).into_iter().flatten();
    let targets = targets.filter_map(|(target, tables)| Some((target.as_str(), tables.as_table()?))).chain([("", manifest)]);
    let sections = targets.flat_map(|(target, tables)| {
        let section = move |name: &str| Some((Section::new(target, name != "dependencies"), tables.get(name)?.as_table()?));
        DEPENDENCIES.into_iter().filter_map(section)
    });
    sections.flat_map(|(section, table)| table.iter().map(move |(key, own)| (section.clone(), key, own)))
}
