//! Keeps the keys of a lock file's entry that its reader has no use for, unless they are known to be harmless.
//!
//! Clients take an entry for the package's manifest, so an unknown key may change what is installed or run.
//!
//! The commands in `bin` of a new release are not compared with its manifest, because they can only start files of that release.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use crate::Entry;

/// The keys that describe a package, or that lead only to other entries.
const HARMLESS: [&str; 51] = [
    "acceptDependencies",
    "attestation-identities",
    "bundleDependencies",
    "bundled",
    "bundledDependencies",
    "dependencies",
    "dependenciesMeta",
    "dependency-groups",
    "deprecated",
    "description",
    "dev-dependencies",
    "devDependencies",
    "develop",
    "editable",
    "engines",
    "environment-markers",
    "extraneous",
    "extras",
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
    "marker",
    "metadata",
    "optional-dependencies",
    "optionalDependencies",
    "optionalPeers",
    "patched",
    "peer",
    "peerDependencies",
    "peerDependenciesMeta",
    "platform",
    "prepare",
    "python-versions",
    "requirements",
    "requires-python",
    "requiresBuild",
    "requires_python",
    "resolution-markers",
    "summary",
    "tool",
    "transitivePeerDependencies",
    "uid",
    "workspaces",
];

/// The further keys of an entry, with their values.
#[derive(Clone, Default)]
pub(crate) struct OtherKeys(pub(crate) BTreeMap<String, Value>);

impl OtherKeys {
    pub(crate) fn of<'k>(members: impl IntoIterator<Item = (&'k str, impl Serialize)>) -> Self {
        let unknown = members.into_iter().filter(|(key, _)| !HARMLESS.contains(key));
        Self(unknown.map(|(key, value)| (key.to_owned(), json!(value))).collect())
    }

    pub(crate) fn add_to(&self, entry: &mut Entry) {
        for (key, value) in &self.0 {
            entry.installation.unknown_keys.insert(key.clone());
            entry.installation.note(&format!("{key} {value}"));
        }
    }

    /// Like [`Self::add_to`], for a format in which `bin` decides which files of the package become commands.
    pub(crate) fn add_with_commands(mut self, entry: &mut Entry) {
        let command = |name: &str, file: &Value| format!("{name} {}", file.as_str().unwrap_or_default().trim_start_matches("./"));
        let commands = match self.0.remove("bin").or_else(|| self.0.remove("binDir")) {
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
