//! Reads a `package.json` as a list of settings, to show that a published manifest does the same as the committed one.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::Value;

use super::{DEPENDENCIES, ENTRY_POINTS, is_unset};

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
const ACTED_ON: [&str; 4] = ["bin", "config", "peerDependenciesMeta", "type"];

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
pub(crate) fn of(text: &[u8]) -> BTreeMap<String, String> {
    Entries::parse(text).settings()
}

/// Returns the settings under `publishConfig`, with which some packaging tools replace those at the top level.
pub(crate) fn of_publish_config(text: &[u8]) -> BTreeMap<String, String> {
    match Entries::parse(text).0.into_iter().rfind(|(key, _)| key == "publishConfig") {
        Some((_, Ordered::Object(entries))) => entries.settings(),
        _ => BTreeMap::new(),
    }
}

/// Returns whether release tools may remove a setting. They strip the settings of development tools, which neither npm nor Node.js reads.
pub(crate) fn may_be_removed(key: &str) -> bool {
    let top = key.split('.').next().unwrap_or(key);
    ![&DEPENDENCIES[..], &ENTRY_POINTS, &ACTED_ON].iter().any(|keys| keys.contains(&top))
}

impl Entries {
    fn parse(text: &[u8]) -> Self {
        serde_json::from_slice(text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(text)).unwrap_or_default()
    }

    fn settings(&self) -> BTreeMap<String, String> {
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
