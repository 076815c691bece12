//! Reads a `package.json` as a list of settings, to show that a published manifest does the same as the committed one.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};

use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::Value;

use super::{DEPENDENCIES, ENTRY_POINTS, INSTALL_SCRIPTS, is_unset};
use crate::packaging::{Settings, differing_keys};

/// The keys that only describe the package or matter to its developers. Release tools add or rewrite many of them.
const DESCRIPTIVE: [&str; 26] = [
    "author",
    "bugs",
    "contributors",
    "deprecated",
    "description",
    "devDependencies",
    "files",
    "funding",
    "gitHead",
    "homepage",
    "keywords",
    "license",
    "maintainers",
    "name",
    "packageManager",
    "private",
    "publishConfig",
    "readme",
    "readmeFilename",
    "repository",
    "typeScriptVersion",
    "types",
    "typesPublisherContentHash",
    "typesVersions",
    "typings",
    "version",
];
/// Further keys whose removal changes what is installed or loaded.
const ACTED_ON: [&str; 5] = ["bin", "config", "gypfile", "peerDependenciesMeta", "type"];

/// Keys that release tools add or change, and that cannot make any tool run code that the package would not run without them.
const HARMLESS: [&str; 12] = [
    "bundleDependencies",
    "bundledDependencies",
    "cpu",
    "engines",
    "gypfile",
    "libc",
    "licenses",
    "man",
    "os",
    "peerDependenciesMeta",
    "sideEffects",
    "type",
];

/// The settings of a committed `package.json`.
#[derive(Debug)]
pub(super) struct CommittedSettings {
    own: Settings,
    /// The settings under `publishConfig`, with which some packaging tools replace those at the top level.
    replacements: Settings,
    scripts: Settings,
}

/// A JSON value that keeps the order of its keys, because Node.js takes the first matching condition of `exports`.
#[derive(Deserialize)]
#[serde(untagged)]
enum Ordered {
    Object(Entries),
    List(Vec<Ordered>),
    Other(Value),
}

#[derive(Default)]
struct Entries(Vec<(String, Ordered)>);

/// Returns the settings of a manifest by their keys.
///
/// A dependency is listed by its name alone, and scripts are left out, because the manifest's fields cover their values.
pub(crate) fn of(text: &[u8]) -> Settings {
    Entries::parse(text).settings()
}

impl CommittedSettings {
    pub(super) fn of(text: &[u8]) -> Self {
        let entries = Entries::parse(text);
        let replacements = match entries.0.iter().rfind(|(key, _)| key == "publishConfig") {
            Some((_, Ordered::Object(entries))) => entries.settings(),
            _ => Settings::new(),
        };
        Self { own: entries.settings(), replacements, scripts: entries.scripts() }
    }

    /// Returns the keys of the settings that the `published` manifest adds, changes or removes.
    pub(super) fn differing(&self, published: &[u8]) -> BTreeSet<String> {
        let published = Entries::parse(published);
        let settings = published.settings();
        let mut keys = differing_keys(&settings, &self.own);
        keys.retain(|key| settings.get(key).map_or(!may_be_removed(key), |value| self.replacements.get(key) != Some(value)));
        keys.extend(self.changed_scripts(&published));
        keys
    }

    /// Returns the keys that the `published` manifest adds or changes, and that are neither compared as fields nor harmless.
    /// A removed entry point counts too, because Node.js then loads another file.
    pub(super) fn unknown(&self, published: &[u8]) -> BTreeSet<String> {
        let known = [&DEPENDENCIES[..], &ENTRY_POINTS, &HARMLESS, &["bin", "directories"]].concat();
        let is_known = |key: &str| known.contains(&key) || key.split_once('.').is_some_and(|(table, _)| DEPENDENCIES.contains(&table));
        let is_committed = |key: &String, value: &String| [&self.own, &self.replacements].iter().any(|own| own.get(key) == Some(value));
        let published = Entries::parse(published);
        let settings = published.settings();
        let others = settings.iter().filter(|(key, value)| !is_known(key) && !is_committed(key, value)).map(|(key, _)| key);
        let removed = self.own.keys().filter(|key| ENTRY_POINTS.contains(&key.as_str()) && !settings.contains_key(*key));
        others.chain(removed).cloned().chain(self.changed_scripts(&published)).collect()
    }

    /// Returns the scripts that `published` adds or changes, if it keeps an install script of the commit, which can run any other script.
    fn changed_scripts(&self, published: &Entries) -> Vec<String> {
        let mut scripts = published.scripts();
        let has_install_script = INSTALL_SCRIPTS.iter().any(|name| scripts.contains_key(*name) && self.scripts.contains_key(*name));
        scripts
            .retain(|name, text| has_install_script && !INSTALL_SCRIPTS.contains(&name.as_str()) && self.scripts.get(name) != Some(text));
        scripts.keys().map(|name| format!("scripts.{name}")).collect()
    }
}

/// Returns whether release tools may remove a setting. They strip the settings of development tools, which neither npm nor Node.js reads.
fn may_be_removed(key: &str) -> bool {
    let top = key.split('.').next().unwrap_or(key);
    ![&DEPENDENCIES[..], &ENTRY_POINTS, &ACTED_ON].iter().any(|keys| keys.contains(&top))
}

impl Entries {
    fn parse(text: &[u8]) -> Self {
        serde_json::from_slice(text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(text)).unwrap_or_default()
    }

    fn scripts(&self) -> Settings {
        match self.0.iter().rfind(|(key, _)| key == "scripts") {
            Some((_, Ordered::Object(scripts))) => scripts.0.iter().map(|(name, text)| (name.clone(), text.to_string())).collect(),
            _ => Settings::new(),
        }
    }

    fn settings(&self) -> Settings {
        let mut settings = BTreeMap::new();
        // Of several entries with the same key, JSON parsers keep the last.
        let last_entries: BTreeMap<_, _> = self.0.iter().map(|(key, value)| (key.as_str(), value)).collect();
        for (key, value) in last_entries {
            match value {
                _ if key == "scripts" || key.starts_with('_') || DESCRIPTIVE.contains(&key) => {}
                Ordered::Other(value) if is_unset(key, value) => {}
                Ordered::Object(names) if DEPENDENCIES.contains(&key) => {
                    settings.extend(names.0.iter().map(|(name, _)| (format!("{key}.{name}"), String::new())));
                }
                _ => {
                    settings.insert(key.to_owned(), value.to_string());
                }
            }
        }
        settings
    }
}

impl fmt::Display for Ordered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Object(entries) => {
                f.write_char('{')?;
                entries.0.iter().try_for_each(|(key, value)| write!(f, "{key:?}:{value},"))?;
                f.write_char('}')
            }
            Self::List(items) => {
                f.write_char('[')?;
                items.iter().try_for_each(|item| write!(f, "{item},"))?;
                f.write_char(']')
            }
            Self::Other(value) => write!(f, "{value}"),
        }
    }
}

impl<'de> Deserialize<'de> for Entries {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Entries {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<M: MapAccess<'de>>(mut self, mut map: M) -> Result<Self, M::Error> {
        while let Some(entry) = map.next_entry()? {
            self.0.push(entry);
        }
        Ok(self)
    }
}
