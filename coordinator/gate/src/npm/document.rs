//! Writes the document of a package for clients of the gate. Pure.
//!
//! Only what changes is parsed, because a document can have a hundred megabytes.

use std::collections::BTreeMap;

use quorate_registries::npm::packument;
use serde::Deserialize;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Result, Value};

type Members = BTreeMap<String, Box<RawValue>>;

/// Members of the short form, as npm's registry defines it, with `time`: clients have rules about the age of a version.
const SHORT: [&str; 5] = ["name", "dist-tags", "versions", "modified", "time"];

/// Members of a version in the short form.
const SHORT_VERSION: [&str; 18] = [
    "name",
    "version",
    "deprecated",
    "dependencies",
    "optionalDependencies",
    "devDependencies",
    "bundleDependencies",
    "bundledDependencies",
    "peerDependencies",
    "peerDependenciesMeta",
    "bin",
    "directories",
    "dist",
    "engines",
    "os",
    "cpu",
    "libc",
    "hasInstallScript",
];

/// What a client is shown.
pub(super) struct View {
    /// The address below which this gate has the package's files.
    pub(super) files: String,
    /// Versions that would be refused, with the reason.
    pub(super) refused: BTreeMap<String, String>,
    pub(super) is_short: bool,
}

/// The part of a document that a client asks for.
pub(super) enum Part {
    Whole,
    Tags,
    /// A version, or the one that a tag names.
    Version(String),
}

impl Part {
    /// `None` if the document does not have it.
    pub(super) fn of(&self, document: Vec<u8>) -> Result<Option<Vec<u8>>> {
        let bytes = |value: &RawValue| value.get().as_bytes().to_vec();
        match self {
            Self::Whole => Ok(Some(document)),
            Self::Tags => Ok(serde_json::from_slice::<Members>(&document)?.get("dist-tags").map(|tags| bytes(tags))),
            Self::Version(wanted) => {
                let document: Members = serde_json::from_slice(&document)?;
                let versions: Members = member(&document, "versions").unwrap_or_default();
                let tagged = member(&document, "dist-tags").and_then(|tags| member::<String>(&tags, wanted));
                Ok(versions.get(wanted).or_else(|| versions.get(&tagged?)).map(|entry| bytes(entry)))
            }
        }
    }
}

impl View {
    /// Leads to this gate instead of the registry, and marks refused versions as deprecated: clients then choose another one.
    pub(super) fn of(&self, document: &[u8]) -> Result<Vec<u8>> {
        let mut document: Members = serde_json::from_slice(document)?;
        if self.is_short {
            document.retain(|member, _| SHORT.contains(&&**member));
        }
        let mut versions: Members = member(&document, "versions").unwrap_or_default();
        for (version, entry) in &mut versions {
            // No client could read another form either.
            if let Ok(members) = serde_json::from_str(entry.get()) {
                *entry = to_raw_value(&self.marked(version, members)?)?;
            }
        }
        if let Some(mut tags) = member::<Members>(&document, "dist-tags") {
            self.move_latest(&mut tags, &versions)?;
            document.insert("dist-tags".to_owned(), to_raw_value(&tags)?);
        }
        document.insert("versions".to_owned(), to_raw_value(&versions)?);
        serde_json::to_vec(&document)
    }

    fn marked(&self, version: &str, mut entry: Members) -> Result<Members> {
        if self.is_short {
            entry.retain(|member, _| SHORT_VERSION.contains(&&**member) || member == "_hasShrinkwrap");
        }
        if let Some(mut dist) = member::<Members>(&entry, "dist") {
            if let Some(address) = member::<String>(&dist, "tarball") {
                dist.insert("tarball".to_owned(), to_raw_value(&format!("{}{}", self.files, file_in(&address)))?);
            }
            entry.insert("dist".to_owned(), to_raw_value(&dist)?);
        }
        if let Some(reason) = self.refused.get(version) {
            entry.insert("deprecated".to_owned(), to_raw_value(&format!("quorate: {reason}"))?);
        }
        Ok(entry)
    }

    /// Some clients take `latest` although it is deprecated. So the tag moves to the newest version that passes, and that its
    /// publisher has not deprecated either.
    fn move_latest(&self, tags: &mut Members, versions: &Members) -> Result<()> {
        let Some(latest) = member::<String>(tags, "latest").filter(|latest| self.refused.contains_key(latest)) else { return Ok(()) };
        let latest = packument::version(&latest);
        let is_deprecated = |entry: &RawValue| {
            let reason = serde_json::from_str(entry.get()).ok().and_then(|entry| member::<Value>(&entry, "deprecated"));
            reason.is_some_and(|reason| reason == true || reason.as_str().is_some_and(|text| !text.is_empty()))
        };
        let passing = versions.iter().filter(|(_, entry)| !is_deprecated(entry)).filter_map(|(version, _)| packument::version(version));
        let newest = passing.filter(|version| version.pre.is_empty() && latest.as_ref().is_none_or(|latest| version < latest)).max();
        if let Some(newest) = newest {
            tags.insert("latest".to_owned(), to_raw_value(&newest.to_string())?);
        }
        Ok(())
    }
}

fn member<'d, T: Deserialize<'d>>(members: &'d Members, name: &str) -> Option<T> {
    serde_json::from_str(members.get(name)?.get()).ok()
}

/// The name of the file at an address.
pub(super) fn file_in(address: &str) -> &str {
    let path = address.split(['?', '#']).next().unwrap_or_default();
    path.rsplit('/').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::*;

    #[test]
    fn refused_versions_are_marked_and_everything_else_stays() {
        let entry = |version: &str| {
            json!({ "name": "a", "version": version, "readme": "long", "deprecated": Value::Null,
                "dist": { "tarball": format!("https://files.example/x/a-{version}.tgz?sig=1"), "integrity": "sha512-x" } })
        };
        let document = json!({ "name": "a", "readme": "long", "time": { "1.0.0": "2020-01-01T00:00:00Z" },
            "dist-tags": { "latest": "1.1.0", "next": "2.0.0-rc.1" },
            "versions": { "0.9.0": { "name": "a", "dist": Value::Null }, "1.0.0": entry("1.0.0"), "1.1.0": entry("1.1.0"), "2.0.0-rc.1": entry("2.0.0-rc.1") } });
        let view = |is_short| {
            let refused = [("1.1.0".to_owned(), "suspect".to_owned())].into();
            let view = View { files: "http://gate.example/npm/a/-/".to_owned(), refused, is_short };
            serde_json::from_slice::<Value>(&view.of(document.to_string().as_bytes()).unwrap()).unwrap()
        };
        let (long, short) = (view(false), view(true));
        assert_eq!(long["dist-tags"], json!({ "latest": "1.0.0", "next": "2.0.0-rc.1" }));
        assert_eq!(long["versions"]["1.1.0"]["deprecated"], "quorate: suspect");
        assert_eq!(
            long["versions"]["1.0.0"]["dist"],
            json!({ "tarball": "http://gate.example/npm/a/-/a-1.0.0.tgz", "integrity": "sha512-x" })
        );
        assert_eq!((&long["readme"], &long["versions"]["1.0.0"]["readme"]), (&json!("long"), &json!("long")));
        assert_eq!((&short["readme"], &short["versions"]["1.0.0"]["readme"]), (&Value::Null, &Value::Null));
        assert_eq!(short["time"], document["time"]);
    }
}
