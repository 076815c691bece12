//! `yarn.lock` of Yarn 1, and of later versions.

use std::collections::{BTreeMap, HashSet};

use percent_encoding::percent_decode_str;
use serde::Deserialize;
use url::form_urlencoded;

use super::{Pin, entry, is_local, split};
use crate::installation::Machines;
use crate::met::{Met, Parts};
use crate::syntax::{Members, check_version, from_yaml};
use crate::{Digest, Entry, Source};

/// Longest resolution, in bytes. It bounds the patches of patches.
const RESOLUTION_BYTES_MAX: usize = 2048;

/// Reads the format of Yarn 1, which only resembles YAML: a line of requests at the margin, and members below it.
pub(crate) fn classic(text: &str) -> Parts {
    let met = |((number, requests), lines): (Line<'_>, Vec<Line<'_>>)| {
        let members = lines.into_iter().map(|(number, line)| member(line).ok_or(number)).collect::<Result<_, _>>();
        match members {
            Ok(members) => Met::at(number, of_block(requests, &members)),
            Err(number) => Met::not_read(number, "it is neither a member nor a list"),
        }
    };
    blocks(text).map(met).chain(unlocked_dependencies(text)).collect()
}

/// Finds the dependencies that no entry answers. Yarn 1 installs their newest version, even with `--frozen-lockfile`.
fn unlocked_dependencies(text: &str) -> impl Iterator<Item = Met> {
    let locked: HashSet<_> = blocks(text).flat_map(|((_, head), _)| requests(head)).collect();
    let mut is_in_dependencies = false;
    content_lines(text).filter_map(move |(number, line)| {
        let Some(line) = line.strip_prefix("    ") else {
            is_in_dependencies = member(line.trim()).is_some_and(|(key, _)| key == "dependencies" || key == "optionalDependencies");
            return None;
        };
        let is_locked = member(line).is_some_and(|(name, range)| is_local(&range) || locked.contains(&format!("{name}@{range}")));
        let reason = || format!("the dependency {} has no entry, so Yarn may install any version: run `yarn install`", line.trim());
        (is_in_dependencies && !is_locked).then(|| Met::not_read(number, &reason()))
    })
}

/// Reads the requests in the first line of an entry, such as `a@^1.0.0, "a@1 || 2":`.
fn requests(head: &str) -> impl Iterator<Item = String> {
    let mut rest = head.trim_end().trim_end_matches(':');
    std::iter::from_fn(move || {
        let request;
        (request, rest) = word(rest.trim_start_matches([',', ' ']))?;
        Some(request)
    })
}

fn of_block(requests: &str, members: &BTreeMap<String, String>) -> Result<Entry, String> {
    let requests = requests.trim_end().strip_suffix(':').filter(|line| !line.starts_with(char::is_whitespace));
    let (request, others) = requests.and_then(word).ok_or("no package begins here")?;
    let version = members.get("version").ok_or("the package has no version")?;
    let (installed, range) = split(&request);
    let name = range.strip_prefix("npm:").map_or(installed, |real| split(real).0);
    // A folder has no `resolved`.
    let are_local = others.split(',').skip(1).all(|other| is_local(split(other.trim_matches([' ', '"'])).1));
    let place = members.get("resolved").map(String::as_str).or((is_local(range) && are_local).then_some(range));
    Ok(entry(installed, name, version, place).with(Digest::integrity(members.get("integrity").map_or("", String::as_str))))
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

fn content_lines(text: &str) -> impl Iterator<Item = Line<'_>> {
    (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty() && !line.trim_start().starts_with('#'))
}

/// Each line at the margin, with the members below it. Deeper lines list dependencies, and are left out.
fn blocks(text: &str) -> impl Iterator<Item = (Line<'_>, Vec<Line<'_>>)> {
    let mut lines = content_lines(text).peekable();
    std::iter::from_fn(move || {
        let head = lines.next()?;
        let below = std::iter::from_fn(|| lines.next_if(|(_, line)| line.starts_with(' ')));
        let members = below.filter(|(_, line)| !line.starts_with("    "));
        Some((head, members.map(|(number, line)| (number, line.strip_prefix("  ").unwrap_or(line))).collect()))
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
    version: Option<String>,
    /// Absent in `__metadata`.
    resolution: Option<String>,
    checksum: Option<String>,
    conditions: Option<String>,
}

/// Reads the format of Yarn 2 and later.
pub(crate) fn berry(text: &str) -> Result<Parts, String> {
    let documents: Vec<Members<Locked>> = from_yaml(text)?;
    let all = || documents.iter().flat_map(|document| &document.0);
    check_version("__metadata.version", all().find(|(_, key, _)| key == "__metadata").and_then(|(.., it)| it.version.as_ref()), 10)?;
    let entry = |requests: &str, locked: &Locked| {
        let resolution = locked.resolution.as_deref().filter(|resolution| resolution.len() <= RESOLUTION_BYTES_MAX);
        let (name, place) = split(resolution.ok_or("the package has no resolution that can be read")?);
        let installed = split(requests).0;
        let checksum = locked.checksum.iter().map(|checksum| format!("yarn-cache-zip:{checksum}"));
        let alias = (installed != name).then(|| installed.to_owned());
        // Yarn writes no checksum for the optional packages that it may leave out.
        let conditions = locked.conditions.as_deref().filter(|_| locked.checksum.is_none());
        let mut entry = of_resolution(name, place);
        entry.installation.conditions.extend(conditions.and_then(machines).and_then(Machines::condition));
        Ok(Entry { alias, other_digests: checksum.collect(), ..entry })
    };
    Ok(all().map(|(line, key, locked)| if key == "__metadata" { Met::Nothing } else { Met::at(*line, entry(key, locked)) }).collect())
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

/// Returns the paths of the patch files in a resolution such as `patch:NAME@…#./a.patch&~/b.patch::locator=app%40workspace%3Aapp`.
///
/// `~/` is the project's root, and other paths start in the workspace of the locator. Yarn's built-in patches have no file.
fn patch_files(resolution: &str) -> Vec<String> {
    let (plain, bindings) = resolution.split_once("::").unwrap_or((resolution, ""));
    let locator = form_urlencoded::parse(bindings.as_bytes()).find(|(key, _)| key == "locator").unwrap_or_default().1;
    let workspace = locator.split_once("@workspace:").map_or(".", |(_, directory)| directory);
    let selector = percent_decode_str(plain.split_once('#').unwrap_or_default().1).decode_utf8_lossy();
    let paths = selector.split('&').filter_map(|patch| patch.rsplit('!').next());
    let paths = paths.filter(|path| !path.is_empty() && !path.contains("builtin<"));
    paths.map(|path| path.strip_prefix("~/").map_or_else(|| format!("{workspace}/{path}"), str::to_owned)).collect()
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
        let mut entry = Entry { patched: true, ..of_resolution(name, split(&original).1) };
        entry.installation.patch_files.extend(patch_files(place));
        return entry;
    }
    let source = match plain {
        _ if is_local(plain) => Source::Path,
        _ if plain.contains(".git#") || plain.starts_with("git") || plain.contains("#commit=") => Source::Git,
        _ => Source::Url,
    };
    Entry::new("npm", name, None).from(source, Some(plain))
}
