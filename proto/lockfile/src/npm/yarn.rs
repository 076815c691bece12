//! `yarn.lock` of Yarn 1, and of later versions.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use serde::Deserialize;
use url::form_urlencoded;

use super::{Pin, entry, split};
use crate::installation::{Installation, Machines};
use crate::{Digest, Entry, Source, from_yaml};

/// Reads the format of Yarn 1, which only resembles YAML: a line of requests at the margin, and members below it.
pub(crate) fn classic(text: &str) -> Result<Vec<Entry>, String> {
    let mut entries = Vec::new();
    for ((number, requests), lines) in blocks(text) {
        let request = requests.strip_suffix(':').filter(|line| !line.starts_with(' '));
        let (request, _) = request.and_then(word).ok_or_else(|| format!("line {number}: no package begins here"))?;
        let read = |(number, line)| member(line).ok_or_else(|| format!("line {number}: neither a member nor a list"));
        let members: BTreeMap<_, _> = lines.into_iter().map(read).collect::<Result<_, _>>()?;
        let version = members.get("version").ok_or_else(|| format!("line {number}: the package has no version"))?;
        let (installed, range) = split(&request);
        let name = range.strip_prefix("npm:").map_or(installed, |real| split(real).0);
        let integrity = members.get("integrity").map(String::as_str).unwrap_or_default();
        entries.push(entry(installed, name, version, members.get("resolved").map(String::as_str)).with(Digest::integrity(integrity)));
    }
    Ok(entries)
}

/// The pins in a lock file of any version of Yarn. Lines that cannot be read are skipped.
pub fn pins(text: &str) -> Vec<Pin> {
    let pin = |((_, head), lines): (Line<'_>, Vec<Line<'_>>)| {
        let requests = head.trim_end().strip_suffix(':')?.split(", ").map(|request| split(request.trim_matches('"')));
        let requests: Vec<_> = requests.map(|(name, range)| (name.to_owned(), range.to_owned())).collect();
        let (installed, range) = requests.first()?;
        // `npm:NAME@RANGE` is an alias, and `npm:RANGE` is not.
        let real = range.strip_prefix("npm:").map(split).filter(|(_, range)| !range.is_empty());
        let name = real.map_or(installed.as_str(), |(name, _)| name).to_owned();
        let mut members: BTreeMap<_, _> = lines.into_iter().filter_map(|(_, line)| member(line)).collect();
        Some(Pin { name, version: members.remove("version"), integrity: members.remove("integrity"), installed: None, requests })
    };
    blocks(text).filter_map(pin).collect()
}

/// A line with its number.
type Line<'t> = (usize, &'t str);

/// Each line at the margin, with the members below it. Deeper lines list dependencies, and are left out.
fn blocks(text: &str) -> impl Iterator<Item = (Line<'_>, Vec<Line<'_>>)> {
    let mut lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty() && !line.starts_with('#')).peekable();
    std::iter::from_fn(move || {
        let head = lines.next()?;
        let below = std::iter::from_fn(|| lines.next_if(|(_, line)| line.starts_with(' ')));
        let members = below.filter_map(|(number, line)| Some((number, line.strip_prefix("  ")?)));
        Some((head, members.filter(|(_, line)| !line.starts_with(' ')).collect()))
    })
}

/// Reads `key value`, which Yarn also accepts with a colon. A list begins with `key:` alone, and has no value.
fn member(line: &str) -> Option<(String, String)> {
    let (key, rest) = word(line)?;
    let rest = rest.trim_start_matches([' ', ':']);
    let (value, rest) = if rest.is_empty() { Default::default() } else { word(rest)? };
    rest.trim_end().is_empty().then(|| (key.trim_end_matches(':').to_owned(), value))
}

/// Reads the first word of a line, and returns the rest of the line. A quoted one is written as in JSON.
fn word(line: &str) -> Option<(String, &str)> {
    if line.starts_with('"') {
        let mut words = serde_json::Deserializer::from_str(line).into_iter();
        let word = words.next()?.ok()?;
        return Some((word, line.get(words.byte_offset()..)?));
    }
    let (word, rest) = line.split_at(line.find([' ', ',']).unwrap_or(line.len()));
    (!word.is_empty()).then(|| (word.to_owned(), rest))
}

#[derive(Deserialize)]
struct Locked {
    /// Absent in `__metadata`.
    resolution: Option<String>,
    checksum: Option<String>,
    conditions: Option<String>,
}

/// Reads the format of Yarn 2 and later.
pub(crate) fn berry(text: &str) -> Result<Vec<Entry>, String> {
    let locked: Vec<BTreeMap<String, Locked>> = from_yaml(text)?;
    let entry = |(requests, locked): (&String, &Locked)| {
        let (name, place) = split(locked.resolution.as_deref()?);
        let installed = split(requests).0;
        let checksum = locked.checksum.iter().map(|checksum| format!("yarn-cache-zip:{checksum}"));
        let alias = (installed != name).then(|| installed.to_owned());
        // Yarn writes no checksum for the optional packages that it may leave out.
        let conditions = locked.conditions.as_deref().filter(|_| locked.checksum.is_none());
        let installation = Installation::when(conditions.and_then(machines).and_then(Machines::condition));
        Some(Entry { alias, other_digests: checksum.collect(), installation, ..of_resolution(name, place) })
    };
    Ok(locked.iter().flatten().filter_map(entry).collect())
}

/// Reads conditions such as `(os=linux | os=darwin) & !cpu=ia32`.
fn machines(conditions: &str) -> Option<Machines> {
    let mut machines = Machines::default();
    for term in conditions.split(['&', '|', '(', ')', ' ']).filter(|term| !term.is_empty()) {
        let (key, value) = term.split_once('=')?;
        let (not, key) = key.strip_prefix('!').map_or(("", key), |key| ("!", key));
        let list = match key {
            "os" => &mut machines.os,
            "cpu" => &mut machines.cpu,
            "libc" => &mut machines.libc,
            _ => return None,
        };
        list.push(format!("{not}{value}"));
    }
    Some(machines)
}

/// `npm:1.0.0`, `workspace:.`, `patch:NAME@…`, or an address.
fn of_resolution(name: &str, place: &str) -> Entry {
    let plain = place.split("::").next().unwrap_or(place);
    if let Some(version) = plain.strip_prefix("npm:") {
        let mut bindings = form_urlencoded::parse(place.split_once("::").unwrap_or_default().1.as_bytes());
        let archive = bindings.find(|(key, _)| key == "__archiveUrl").map(|(_, address)| address);
        return entry(name, name, version, archive.as_deref());
    }
    if let Some(patched) = plain.strip_prefix("patch:") {
        let original = percent_decode_str(patched.split('#').next().unwrap_or(patched)).decode_utf8_lossy();
        return Entry { patched: true, ..of_resolution(name, split(&original).1) };
    }
    let is_path = ["workspace:", "file:", "link:", "portal:"].iter().any(|begin| plain.starts_with(begin));
    let source = match plain {
        _ if is_path => Source::Path,
        _ if plain.contains(".git#") || plain.starts_with("git") || plain.contains("#commit=") => Source::Git,
        _ => Source::Url,
    };
    Entry::new("npm", name, None).from(source, Some(plain))
}
