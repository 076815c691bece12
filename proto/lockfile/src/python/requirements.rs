//! pip's requirements files.

use std::collections::BTreeSet;
use std::str::FromStr;

use pep508_rs::{MarkerTree, PackageName, Requirement, VersionOrUrl};
use url::Url;

use super::normal;
use crate::{Digest, Entry, Fault, Include, Parts, Source};

/// Options of pip that stand in a line of their own and name no package.
const OPTIONS: [&str; 16] = [
    "-i",
    "--index-url",
    "--extra-index-url",
    "--no-index",
    "-f",
    "--find-links",
    "--no-binary",
    "--only-binary",
    "--prefer-binary",
    "--require-hashes",
    "--pre",
    "--trusted-host",
    "--use-feature",
    "--uploaded-prior-to",
    "--pypi-url",
    "--all-releases",
];

/// Reads every line. One that is no requirement becomes a fault, and the others count.
pub(crate) fn parse(text: &str) -> Parts {
    let (mut parts, mut from_source) = (Parts::default(), BTreeSet::new());
    for (number, line) in logical_lines(text) {
        from_source.extend(line.split("--no-binary").skip(1).flat_map(|rest| rest.split([' ', '\t', '=', ','])).map(normal));
        if let Err(reason) = read_line(&line, &mut parts) {
            parts.faults.push(Fault { line: number, reason });
        }
    }
    for entry in &mut parts.entries {
        let is_named = entry.name.as_deref().is_some_and(|name| from_source.contains(&normal(name)));
        entry.installation.is_from_source = is_named || from_source.contains(":all:");
    }
    parts
}

/// Joins lines that end with `\`, and drops comments. Each line has the number of its first part.
fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let mut lines: Vec<(usize, String)> = Vec::new();
    let mut continues = false;
    for (number, line) in (1..).zip(text.lines()) {
        let without_comment = if line.trim_start().starts_with('#') { "" } else { line.split(" #").next().unwrap_or_default() };
        let part = without_comment.trim_end();
        let (part, goes_on) = part.strip_suffix('\\').map_or((part, false), |part| (part, true));
        match lines.last_mut() {
            Some((_, begun)) if continues => begun.push_str(part),
            _ => lines.push((number, part.to_owned())),
        }
        continues = goes_on;
    }
    lines.retain(|(_, line)| !line.trim().is_empty());
    lines
}

fn read_line(line: &str, parts: &mut Parts) -> Result<(), String> {
    let line = line.trim();
    if !line.starts_with('-') {
        parts.entries.push(requirement(line)?);
        return Ok(());
    }
    let (option, value) = line.split_once([' ', '=', '\t']).unwrap_or((line, ""));
    match option {
        "-r" | "--requirement" => parts.includes.push(Include { path: value.trim().to_owned(), only_constrains: false }),
        "-c" | "--constraint" => parts.includes.push(Include { path: value.trim().to_owned(), only_constrains: true }),
        "-e" | "--editable" => parts.entries.push(requirement(value.trim())?),
        option if OPTIONS.contains(&option) => {}
        option => return Err(format!("{option} is no option of pip")),
    }
    Ok(())
}

fn requirement(line: &str) -> Result<Entry, String> {
    let (what, options) = line.split_once(" --").unwrap_or((line, ""));
    let digests = options.split_whitespace().filter_map(|word| Digest::prefixed(word.rsplit('=').next()?));
    let what = what.trim();
    let entry = if is_place(what) { place(what) } else { named(what)? };
    Ok(entry.with_hashes(digests).only_if(what.split_once(';').map(|(_, marker)| marker.trim())))
}

/// Whether a line begins with an address or a path, where names stand in others.
fn is_place(what: &str) -> bool {
    let first = what.split([' ', ';']).next().unwrap_or_default();
    let is_archive = [".whl", ".zip", ".tar.gz", ".tar.bz2", ".tgz"].iter().any(|ending| first.ends_with(ending));
    first.contains("://") || first.starts_with(['.', '/', '~']) || is_archive || (first.contains('/') && !first.contains('@'))
}

/// An address or path, with the name that `#egg=` or a wheel's file name gives.
fn place(what: &str) -> Entry {
    let place = what.split([' ', ';']).next().unwrap_or_default();
    let (address, fragment) = place.split_once('#').unwrap_or((place, ""));
    let egg = fragment.split('&').find_map(|part| part.strip_prefix("egg="));
    let wheel = address.rsplit('/').next().filter(|file| file.rsplit('.').next() == Some("whl")).and_then(|file| {
        let mut parts = file.split('-');
        Some((parts.next()?, parts.next()?))
    });
    let entry = match (egg, wheel) {
        (Some(egg), _) => Entry::new("pypi", egg.split(['[', '=', '>', '<']).next().unwrap_or(egg), None),
        (None, Some((name, version))) => Entry::new("pypi", name, Some(version)),
        (None, None) => Entry::default(),
    };
    let digest = fragment.split('&').filter_map(Digest::prefixed);
    let (source, location) = match place.split_once("://") {
        Some((scheme, _)) if is_repository(scheme) => (Source::Git, place),
        Some(("file", _)) => (Source::Path, place),
        Some(_) => (Source::Url, place),
        None => (Source::Path, place.split_once('[').map_or(place, |(path, _)| path)),
    };
    entry.with(digest).from(source, Some(location))
}

fn is_repository(scheme: &str) -> bool {
    ["git", "hg", "svn", "bzr"].iter().any(|tool| scheme == *tool || scheme.strip_prefix(tool).is_some_and(|rest| rest.starts_with('+')))
}

fn named(what: &str) -> Result<Entry, String> {
    let name = what.split(|c: char| !(c.is_ascii_alphanumeric() || "._-".contains(c))).next().unwrap_or(what);
    // The parser below panics at a name that ends with a dash.
    PackageName::new(name.to_owned()).map_err(|_| format!("`{name}` is no name of a package"))?;
    let requirement = Requirement::<Url>::from_str(what).map_err(|error| error.message.to_string())?;
    let mut entry = match &requirement.version_or_url {
        Some(VersionOrUrl::Url(url)) => {
            let from = place(url.as_str());
            Entry {
                source: from.source,
                location: from.location,
                digests: from.digests,
                ..Entry::new("pypi", name, from.version.as_deref())
            }
        }
        Some(VersionOrUrl::VersionSpecifier(specifiers)) => match pinned(what) {
            Some(version) => Entry::new("pypi", name, Some(version)),
            None => Entry { constraint: Some(specifiers.to_string()), ..Entry::new("pypi", name, None) },
        },
        None => Entry { constraint: Some(String::new()), ..Entry::new("pypi", name, None) },
    };
    entry.marker = (requirement.marker != MarkerTree::TRUE).then(|| requirement.marker.try_to_string()).flatten();
    Ok(entry)
}

/// The version of `name==version`, as it is written.
fn pinned(what: &str) -> Option<&str> {
    let specifiers = what.split(';').next()?.trim().trim_end_matches(')');
    let (_, version) = specifiers.split_once("==")?;
    let version = version.trim_start_matches('=').trim();
    let is_only = !specifiers.contains([',', '<', '>', '~', '!']) && !version.contains(['*', ' ']);
    is_only.then_some(version)
}
