//! The packages of a Debian system: dpkg's own file, and the output of `dpkg-query -W`.

use quorate_proto::PackageType;

use crate::met::{Met, Parts};
use crate::{Entry, deb822};

/// Reads `/var/lib/dpkg/status`. A package counts unless its files are gone: one that is not configured has them on the disk.
pub(crate) fn status(text: &str) -> Parts {
    let mut lines = (1..).zip(text.lines());
    let stanzas = std::iter::from_fn(|| {
        let (number, first) = lines.find(|(_, line)| !line.trim().is_empty())?;
        let rest = lines.by_ref().map(|(_, line)| line).take_while(|line| !line.is_empty());
        Some((number, [first].into_iter().chain(rest).filter(|line| !line.trim().is_empty()).collect::<Vec<_>>()))
    });
    stanzas.map(|(number, lines)| stanza(number, &lines)).collect()
}

fn stanza(number: usize, lines: &[&str]) -> Met {
    let is_name = |line: &&&str| line.split_once(':').is_some_and(|(field, _)| field.trim_end().eq_ignore_ascii_case("Package"));
    if lines.iter().filter(is_name).count() > 1 {
        return Met::not_read(number, "the paragraph names several packages: an empty line must separate them");
    }
    match deb822::fields(&lines.join("\n"), ["Package", "Status", "Version", "Architecture", "Source"]) {
        [None, ..] => Met::not_read(number, "the paragraph names no package"),
        [_, Some(status), ..] if [" not-installed", " config-files"].iter().any(|gone| status.to_lowercase().ends_with(gone)) => {
            Met::Nothing
        }
        [Some(name), _, Some(version), architecture, source] => {
            Met::at(number, Ok(of_archive(&name, &version, architecture.as_deref(), source.as_deref())))
        }
        [Some(name), ..] => Met::not_read(number, &format!("package {name} has no version")),
    }
}

/// Reads lines of name, perhaps `:` and architecture, a tab, and version. A further column may be `Source: NAME (VERSION)`.
pub(crate) fn query(text: &str) -> Parts {
    let met = |(number, line): (usize, &str)| {
        let mut fields = line.split('\t').map(|field| field.trim_matches([' ', '"']));
        match (fields.next(), fields.next()) {
            _ if line.trim().is_empty() => Met::Nothing,
            // Not installed.
            (Some(name), Some("")) if is_name(name) => Met::Nothing,
            (Some(name), Some(version)) if is_name(name) => {
                let (name, architecture) = name.split_once(':').map_or((name, None), |(name, architecture)| (name, Some(architecture)));
                Met::at(number, Ok(of_archive(name, version, architecture, fields.find_map(|field| field.strip_prefix("Source: ")))))
            }
            _ => Met::not_read(number, "it is not a name, a tab and a version"),
        }
    };
    (1..).zip(text.lines()).map(met).collect()
}

/// Whether a text is the name of a package, perhaps with an architecture.
pub(crate) fn is_name(text: &str) -> bool {
    !text.is_empty() && !text.starts_with('-') && text.chars().all(|c| c.is_ascii_alphanumeric() || "+-.:".contains(c))
}

/// The file does not say whether the system is Debian or one of its descendants.
fn of_archive(name: &str, version: &str, architecture: Option<&str>, source: Option<&str>) -> Entry {
    let entry = Entry::new("deb", &format!("debian/{name}"), Some(version));
    let purl = entry.purl.clone().map(|purl| match architecture {
        Some(architecture) => purl.for_architecture(architecture),
        None => purl,
    });
    let source = source.map(|source| source.split_once('(').map_or((source, version), |(name, own)| (name, own.trim_end_matches(')'))));
    let source_package = source.and_then(|(name, version)| PackageType::Deb.purl(name.trim(), Some(version)).ok());
    Entry { name: Some(name.to_owned()), purl, source_package, ..entry }
}
