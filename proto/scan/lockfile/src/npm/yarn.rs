//! `yarn.lock` of Yarn 1, and of later versions.

mod json;
pub(crate) mod ranges;

use std::collections::{BTreeMap, HashSet};

use percent_encoding::percent_decode_str;
use serde::Deserialize;
use url::form_urlencoded;

use super::{Pin, entry, is_local, split};
use crate::installation::Machines;
use crate::met::{Met, Parts};
use crate::other_keys::OtherKeys;
use crate::syntax::{Members, check_version, from_yaml};
use crate::{Digest, Entry, Source};

/// Longest resolution, in bytes. It bounds the patches of patches.
const RESOLUTION_BYTES_MAX: usize = 2048;

/// A line at the margin, with the lines below it.
struct Block<'t> {
    line: usize,
    /// The requests that the entry answers, such as `a@^1.0.0`. Empty if the line does not begin an entry.
    requests: Vec<String>,
    /// The lines of the members, each with its number.
    members: Vec<(usize, &'t str)>,
    /// The request of each dependency, with the number of its line. `None` if the line cannot be read.
    dependencies: Vec<(usize, Option<String>)>,
}

impl Block<'_> {
    /// Returns the members, or the number of a line that is none.
    fn members(&self) -> Result<BTreeMap<String, String>, usize> {
        self.members.iter().map(|(number, line)| member(line).ok_or(*number)).collect()
    }
}

/// Reads the format of Yarn 1, which only resembles YAML: a line of requests at the margin, and members below it.
pub(crate) fn classic(text: &str) -> Parts {
    let met = |block: Block<'_>| match block.members() {
        Ok(members) => Met::at(block.line, of_block(&block.requests, &members)),
        Err(number) => Met::not_read(number, "it is neither a member nor a list"),
    };
    blocks(text).map(met).chain(unlocked_dependencies(text)).collect()
}

/// Finds the dependencies that no entry answers. Yarn 1 installs their newest version, even with `--frozen-lockfile`.
fn unlocked_dependencies(text: &str) -> impl Iterator<Item = Met> {
    let locked: HashSet<_> = blocks(text).flat_map(|block| block.requests).collect();
    blocks(text).flat_map(|block| block.dependencies).filter_map(move |(number, request)| match request {
        Some(request) if is_local(split(&request).1) || locked.contains(&request) => None,
        Some(request) => {
            let reason = format!("the dependency {request} has no entry, so Yarn may install any version: run `yarn install`");
            Some(Met::not_read(number, &reason))
        }
        None => Some(Met::not_read(number, "it is not the name and the range of a dependency")),
    })
}

fn of_block(requests: &[String], members: &BTreeMap<String, String>) -> Result<Entry, String> {
    let (installed, range) = split(requests.first().ok_or("no package begins here")?);
    let version = members.get("version").ok_or("the package has no version")?;
    let name = range.strip_prefix("npm:").map_or(installed, |real| split(real).0);
    // A folder has no `resolved`.
    let is_folder = requests.iter().all(|request| is_local(split(request).1));
    let place = members.get("resolved").map(String::as_str).filter(|place| !place.is_empty()).or(is_folder.then_some(range));
    let place = place.ok_or("the package has no `resolved`, so Yarn may install another version: run `yarn install`")?;
    let mut entry =
        entry(installed, name, version, Some(place)).with(Digest::integrity(members.get("integrity").map_or("", String::as_str)));
    let others = members.iter().filter(|(key, _)| !["name", "version", "resolved", "integrity"].contains(&key.as_str()));
    OtherKeys::of(others.map(|(key, value)| (key.as_str(), value))).add_to(&mut entry);
    Ok(entry)
}

/// The pins in a lock file of any version of Yarn. Lines that cannot be read are skipped.
pub fn pins(text: &str) -> Vec<Pin> {
    let pin = |block: Block<'_>| {
        // Later versions put all requests into one pair of quotes.
        let requests = block.requests.iter().flat_map(|requests| requests.split(", ")).map(split);
        let requests: Vec<_> = requests.map(|(name, range)| (name.to_owned(), range.to_owned())).collect();
        let (installed, range) = requests.first()?;
        // `npm:NAME@RANGE` is an alias, and `npm:RANGE` is not.
        let real = range.strip_prefix("npm:").map(split).filter(|(_, range)| !range.is_empty());
        let name = real.map_or(installed.as_str(), |(name, _)| name).to_owned();
        let mut members: BTreeMap<_, _> = block.members.iter().filter_map(|(_, line)| member(line)).collect();
        Some(Pin { name, version: members.remove("version"), integrity: members.remove("integrity"), installed: None, requests })
    };
    blocks(text).filter_map(pin).collect()
}

fn blocks(text: &str) -> impl Iterator<Item = Block<'_>> {
    let mut lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty() && !line.trim_start().starts_with('#')).peekable();
    std::iter::from_fn(move || {
        let (line, head) = lines.next()?;
        let mut block = Block { line, requests: requests(head), members: Vec::new(), dependencies: Vec::new() };
        let mut is_in_dependencies = false;
        while let Some((number, line)) = lines.next_if(|(_, line)| line.starts_with(' ')) {
            if let Some(line) = line.strip_prefix("    ") {
                let request = || member(line).map(|(name, range)| format!("{name}@{range}"));
                block.dependencies.extend(is_in_dependencies.then(|| (number, request())));
            } else {
                is_in_dependencies = member(line.trim()).is_some_and(|(key, _)| key == "dependencies" || key == "optionalDependencies");
                block.members.push((number, line.strip_prefix("  ").unwrap_or(line)));
            }
        }
        Some(block)
    })
}

/// Reads the requests in the first line of an entry, such as `a@^1.0.0, "a@1 || 2":`.
fn requests(head: &str) -> Vec<String> {
    let mut rest = head.trim_end().strip_suffix(':').filter(|head| !head.starts_with(char::is_whitespace)).unwrap_or_default();
    let next = || {
        let request;
        (request, rest) = word(rest.trim_start_matches([',', ' ']))?;
        Some(request)
    };
    std::iter::from_fn(next).collect()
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
    #[serde(flatten)]
    others: OtherKeys,
}

/// Reads the format of Yarn 2 and later.
pub(crate) fn berry(text: &str) -> Result<Parts, String> {
    if text.trim_start().starts_with('{') {
        return json::lock(text);
    }
    let documents: Vec<Members<Locked>> = from_yaml(text)?;
    let all = documents.into_iter().flat_map(|document| document.0);
    let (metadata, packages): (Vec<_>, Vec<_>) = all.partition(|(_, key, _)| key == "__metadata");
    check_version("__metadata.version", metadata.first().and_then(|(.., it)| it.version.as_ref()), 10)?;
    let entry = |requests: &str, Locked { resolution, checksum, conditions, others, .. }| {
        let mut entry = of_locked(requests, resolution.as_deref(), checksum.as_deref(), conditions.as_deref().and_then(machines))?;
        others.add_with_commands(&mut entry);
        Ok(entry)
    };
    Ok(packages.into_iter().map(|(line, requests, locked)| Met::at(line, entry(&requests, locked))).collect())
}

/// Makes the entry of a package in a lock file of Yarn 2 or later.
fn of_locked(requests: &str, resolution: Option<&str>, checksum: Option<&str>, machines: Option<Machines>) -> Result<Entry, String> {
    let resolution = resolution.filter(|resolution| resolution.len() <= RESOLUTION_BYTES_MAX);
    let (name, place) = split(resolution.ok_or("the package has no resolution that can be read")?);
    let mut entry = of_resolution(name, place);
    let installed = split(requests).0;
    let alias = (installed != name).then(|| installed.to_owned()).or(entry.alias.take().filter(|_| entry.name.as_deref() != Some(name)));
    // Yarn writes no checksum for the optional packages that it may leave out.
    entry.installation.conditions.extend(machines.filter(|_| checksum.is_none()).and_then(Machines::condition));
    Ok(Entry { alias, other_digests: checksum.iter().map(|checksum| format!("yarn-cache-zip:{checksum}")).collect(), ..entry })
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
        // Yarn 6 may write `npm:NAME@VERSION#URL`.
        let (release, address) = version.split_once('#').map_or((version, None), |(release, address)| (release, Some(address)));
        let (real, version) = Some(split(release)).filter(|(_, version)| !version.is_empty()).unwrap_or((name, release));
        return entry(name, real, version, archive.as_deref().or(address));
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
