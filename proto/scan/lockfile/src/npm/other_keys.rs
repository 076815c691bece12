//! Keeps the keys of a lock file's entry that its reader has no use for, unless they are known to be harmless.
//!
//! Clients take an entry for the package's manifest, so an unknown key may change what is installed or run.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::Entry;

/// The keys that describe a package, or that lead only to other entries.
const HARMLESS: [&str; 30] = [
    "acceptDependencies",
    "bundleDependencies",
    "bundledDependencies",
    "dependencies",
    "dependenciesMeta",
    "deprecated",
    "devDependencies",
    "engines",
    "extraneous",
    "funding",
    "gitHosted",
    "hasBin",
    "hasInstallScript",
    "hasShrinkwrap",
    "id",
    "ideallyInert",
    "languageName",
    "license",
    "licenses",
    "linkType",
    "optionalDependencies",
    "patched",
    "peer",
    "peerDependencies",
    "peerDependenciesMeta",
    "prepare",
    "requiresBuild",
    "transitivePeerDependencies",
    "uid",
    "workspaces",
];

/// The further keys of an entry, with their values.
#[derive(Default)]
pub(super) struct OtherKeys(pub(super) BTreeMap<String, Value>);

impl OtherKeys {
    pub(super) fn of(members: impl IntoIterator<Item = (String, Value)>) -> Self {
        Self(members.into_iter().filter(|(key, _)| !HARMLESS.contains(&key.as_str())).collect())
    }

    pub(super) fn add_to(&self, entry: &mut Entry) {
        for (key, value) in &self.0 {
            entry.installation.unknown_keys.insert(key.clone());
            entry.installation.note(&format!("{key} {value}"));
        }
    }

    /// Like [`Self::add_to`], for a format in which `bin` decides which files of the package become commands.
    pub(super) fn add_with_commands(mut self, entry: &mut Entry) {
        let command = |name: &str, file: &Value| format!("{name} {}", file.as_str().unwrap_or_default().trim_start_matches("./"));
        let commands = match self.0.remove("bin") {
            Some(Value::Object(all)) => all.iter().map(|(name, file)| command(name, file)).collect(),
            Some(other) => BTreeSet::from([other.to_string()]),
            None => BTreeSet::new(),
        };
        entry.installation.commands = Some(commands);
        self.add_to(entry);
    }
}

impl<'de> Deserialize<'de> for OtherKeys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Each;
        impl<'de> Visitor<'de> for Each {
            type Value = OtherKeys;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<OtherKeys, A::Error> {
                let mut others = BTreeMap::new();
                while let Some(key) = map.next_key::<String>()? {
                    if HARMLESS.contains(&key.as_str()) {
                        map.next_value::<IgnoredAny>()?;
                    } else {
                        others.insert(key, map.next_value()?);
                    }
                }
                Ok(OtherKeys(others))
            }
        }
        deserializer.deserialize_map(Each)
    }
}
