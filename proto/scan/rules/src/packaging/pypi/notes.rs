//! Recognises Python package metadata that differs only because of the build backend's version or the checkout's branch. Does no I/O.

use std::collections::HashMap;

use serde_json::{Map, Value};

use super::metadata::Metadata;
use crate::contents::file_kinds::file_name;
use crate::contents::{Contents, PackageFile, Role};

/// The prefixes of the core metadata keys that installers act on.
const EFFECTIVE: [&str; 5] = ["name", "version", "requires", "provides", "obsoletes"];
/// The keys that differ between versions of a build backend. A source distribution has only `metadata-version`.
const OF_BACKEND: [&str; 2] = ["generator", "metadata-version"];

/// Returns the published metadata files that differ from their rebuilt versions only in ways that have no effect.
pub(super) fn differing<'a>(published: &'a Contents, rebuilt: &Contents) -> Vec<&'a PackageFile> {
    let made: HashMap<_, _> = rebuilt.members.iter().map(|member| (&member.packed.name, member)).collect();
    let pair = |own: &'a PackageFile| Some((own, *made.get(&own.packed.name)?));
    let pairs: Vec<_> = published.members.iter().filter_map(pair).filter(|(own, other)| own.packed.digest != other.packed.digest).collect();
    let is_other_backend = pairs.iter().any(|(own, other)| {
        matches!(file_name(&own.path), "WHEEL" | "METADATA" | "PKG-INFO") && !agree(own, other, |line| has_key(line, &OF_BACKEND))
    });
    let is_note = |own: &PackageFile, other: &PackageFile| match file_name(&own.path) {
        _ if own.role != other.role || !matches!(own.role, Role::Metadata | Role::Manifest(_)) => false,
        "WHEEL" => agree(own, other, |line| !has_key(line, &OF_BACKEND)),
        "METADATA" | "PKG-INFO" => is_other_backend && agree(own, other, |line| has_key(line, &EFFECTIVE)),
        "scm_version.json" => without_branch(own).is_some_and(|rest| Some(rest) == without_branch(other)),
        _ => false,
    };
    // An archive can contain two files with the same name. They are returned only if the differences in both are harmless.
    let others: Vec<_> = pairs.iter().filter(|(own, other)| !is_note(own, other)).map(|(own, _)| &own.packed.name).collect();
    pairs.iter().map(|(own, _)| *own).filter(|own| !others.contains(&&own.packed.name)).collect()
}

/// Returns whether two files have the same header lines, in any order. Only the lines that `counts` accepts are compared.
fn agree(own: &PackageFile, other: &PackageFile, counts: fn(&str) -> bool) -> bool {
    let lines = |member: &PackageFile| {
        let metadata = Metadata::of(member.content());
        // Parsers stop at the first line that is not a header, so later headers have no effect and are not collected.
        let is_header = |line: &&str| line.split_once(':').is_some_and(|(key, _)| key.bytes().all(|byte| byte.is_ascii_graphic()));
        let mut lines: Vec<_> = metadata.lines().take_while(is_header).filter(|line| counts(line)).map(str::to_owned).collect();
        lines.sort();
        lines
    };
    lines(own) == lines(other)
}

fn has_key(line: &str, beginnings: &[&str]) -> bool {
    let line = line.to_ascii_lowercase();
    beginnings.iter().any(|beginning| line.starts_with(beginning))
}

fn without_branch(member: &PackageFile) -> Option<Map<String, Value>> {
    let mut table: Map<String, Value> = serde_json::from_slice(member.content()).ok()?;
    table.remove("branch");
    Some(table)
}
