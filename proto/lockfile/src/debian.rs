//! The packages of a Debian system: dpkg's own file, and the output of `dpkg-query -W`.

use crate::{Entry, deb822};

/// Reads `/var/lib/dpkg/status`. Removed packages whose settings remain are left out.
pub(crate) fn status(text: &str) -> Result<Vec<Entry>, String> {
    let mut entries = Vec::new();
    for stanza in text.split("\n\n").filter(|stanza| !stanza.trim().is_empty()) {
        let [name, status, version, architecture] = deb822::fields(stanza, ["Package", "Status", "Version", "Architecture"]);
        let name = name.ok_or_else(|| format!("a paragraph names no package: `{}`", stanza.lines().next().unwrap_or_default()))?;
        if status.is_some_and(|status| status.ends_with(" installed")) {
            let version = version.ok_or_else(|| format!("package {name} has no version"))?;
            entries.push(of_archive(&name, &version, architecture.as_deref()));
        }
    }
    Ok(entries)
}

/// Reads lines of name, perhaps `:` and architecture, a tab, and version. A package without version is not installed.
pub(crate) fn query(text: &str) -> Result<Vec<Entry>, String> {
    let mut entries = Vec::new();
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
        let mut fields = line.split('\t').map(|field| field.trim_matches([' ', '"']));
        let (Some(name), Some(version)) = (fields.next(), fields.next()) else {
            return Err(format!("line {number} has no tab between name and version"));
        };
        let (name, architecture) = name.split_once(':').map_or((name, None), |(name, architecture)| (name, Some(architecture)));
        if !version.is_empty() {
            entries.push(of_archive(name, version, architecture));
        }
    }
    Ok(entries)
}

/// The file does not say whether the system is Debian or one of its descendants.
fn of_archive(name: &str, version: &str, architecture: Option<&str>) -> Entry {
    let entry = Entry::new("deb", &format!("debian/{name}"), Some(version));
    let purl = entry.purl.clone().map(|purl| match architecture {
        Some(architecture) => purl.for_architecture(architecture),
        None => purl,
    });
    Entry { name: Some(name.to_owned()), purl, ..entry }
}
