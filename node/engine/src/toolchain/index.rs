//! Reads a channel's list of packages, `repodata.json`. It has hundreds of megabytes, so it is read as a stream, and only the
//! wanted packages are kept.

use std::collections::BTreeSet;
use std::fmt;
use std::io::{self, BufReader, Read};

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Serialize};

/// Most packages to keep. A name has some hundred.
const PACKAGES_MAX: usize = 100_000;

/// One file of a channel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Package {
    /// The file's name. The channel states it as the key of the entry.
    pub(super) file: String,
    pub(super) name: String,
    pub(super) version: String,
    pub(super) build: String,
    pub(super) build_number: u64,
    /// Requirements, such as `libzlib >=1.3.1,<2.0a0`.
    pub(super) depends: Vec<String>,
    pub(super) sha256: Option<String>,
    /// Set for special builds that conda avoids too, such as those for debugging.
    pub(super) track_features: Option<serde_json::Value>,
}

/// Reads the packages with these names.
pub(super) fn read(json: impl Read, names: &BTreeSet<&str>) -> io::Result<Vec<Package>> {
    let mut found = Vec::new();
    Filter { names, found: &mut found }.deserialize(&mut serde_json::Deserializer::from_reader(BufReader::new(json)))?;
    Ok(found)
}

/// Visits the top object, and the two objects in it whose keys are file names.
struct Filter<'a> {
    names: &'a BTreeSet<&'a str>,
    found: &'a mut Vec<Package>,
}

impl<'de> DeserializeSeed<'de> for Filter<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Filter<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of conda packages")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(key) = map.next_key::<String>()? {
            // A file is named `NAME-VERSION-BUILD.ENDING`.
            let is_wanted = key.rsplitn(3, '-').nth(2).is_some_and(|name| self.names.contains(name));
            if matches!(key.as_str(), "packages" | "packages.conda") {
                map.next_value_seed(Filter { names: self.names, found: &mut *self.found })?;
            } else if is_wanted && self.found.len() < PACKAGES_MAX {
                self.found.push(Package { file: key, ..map.next_value()? });
            } else {
                map.next_value::<IgnoredAny>()?;
            }
        }
        Ok(())
    }
}
