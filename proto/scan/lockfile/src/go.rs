//! `go.mod`, `go.work` and their sums.

use std::collections::BTreeMap;

use crate::met::{Met, Parts};
use crate::{Entry, Include, Source};

mod toolchain;

pub use toolchain::standard_library;

/// Directives of `go.mod` that add no module.
const VERBS: [&str; 8] = ["module", "go", "toolchain", "godebug", "exclude", "retract", "tool", "ignore"];

/// The first series of Go whose `go.mod` lists every module that is built.
const FIRST_COMPLETE: &str = "1.17";

/// Most words of a line that are looked at. No directive has so many.
const WORDS_MAX: usize = 16;

/// Reads what `go.mod` requires, with its replacements.
pub(crate) fn module(text: &str) -> Parts {
    let mut replaced: BTreeMap<(&str, Option<&str>), Vec<&str>> = BTreeMap::new();
    for (_, words) in directives(text) {
        match words.as_slice() {
            ["replace", module, "=>", place @ ..] => replaced.insert((module, None), place.to_vec()),
            ["replace", module, version, "=>", place @ ..] => replaced.insert((module, Some(version)), place.to_vec()),
            _ => None,
        };
    }
    let entry = |module: &str, version: &str| {
        let place = replaced.get(&(module, Some(version))).or_else(|| replaced.get(&(module, None)));
        match place.map(Vec::as_slice) {
            Some([module, version]) => Entry::new("golang", module, Some(version)),
            Some([folder, ..]) => Entry::new("golang", module, Some(version)).from(Source::Path, Some(folder)),
            _ => Entry::new("golang", module, Some(version)),
        }
    };
    let met = |(number, words): (usize, Vec<&str>)| match words.as_slice() {
        ["require" | "replace", words @ ..] if words.iter().any(|word| word.contains('\\') && !word.starts_with('.')) => {
            Met::not_read(number, "names with escapes are not read: run `go mod edit -fmt`")
        }
        ["require", module, version] => Met::at(number, Ok(entry(module, version))),
        ["replace", _, "=>", _] | ["replace", _, _, "=>", _] | ["replace", _, "=>", _, _] | ["replace", _, _, "=>", _, _] => Met::Nothing,
        ["require" | "replace", ..] => Met::not_read(number, "it names no module and version"),
        [verb, ..] if VERBS.contains(verb) => Met::Nothing,
        _ => Met::not_read(number, "it is not a known directive of go.mod"),
    };
    directives(text).map(met).chain(toolchain::asked(directives(text))).collect()
}

/// Returns whether a `go.mod` lists the indirect dependencies too. It does so since Go 1.17, and a missing `go` line means 1.16.
pub fn lists_indirect_modules(text: &str) -> bool {
    directives(text).any(|(_, words)| matches!(words.as_slice(), ["go", version] if toolchain::is_at_least(version, FIRST_COMPLETE)))
}

/// Reads the replacements of `go.work`, and includes the `go.mod` of each member.
///
/// Every replacement counts, because it also holds for modules that only a dependency requires.
pub(crate) fn workspace(text: &str) -> Parts {
    let met = |(number, words): (usize, Vec<&str>)| match words.as_slice() {
        ["use", folder] => Met::Include(Include { path: format!("{}/go.mod", folder.replace('\\', "/")), only_constrains: false }),
        ["replace", .., "=>", module, version] if module.contains('\\') || version.contains('\\') => {
            Met::not_read(number, "names with escapes are not read: run `go work edit -fmt`")
        }
        ["replace", _, "=>", module, version] | ["replace", _, _, "=>", module, version] => {
            Met::at(number, Ok(Entry::new("golang", module, Some(version))))
        }
        ["replace", module, "=>", folder] | ["replace", module, _, "=>", folder] => {
            Met::at(number, Ok(Entry::new("golang", module, None).from(Source::Path, Some(folder))))
        }
        ["replace", ..] => Met::not_read(number, "it names no module and version"),
        ["go" | "toolchain" | "godebug", ..] => Met::Nothing,
        _ => Met::not_read(number, "it is not a known directive of go.work"),
    };
    directives(text).map(met).chain(toolchain::asked(directives(text))).collect()
}

/// The words of each directive. A line of a block begins with the block's verb.
fn directives(text: &str) -> impl Iterator<Item = (usize, Vec<&str>)> {
    let mut block = None;
    (1..).zip(text.lines()).filter_map(move |(number, line)| {
        let words = words(line);
        match (block, words.as_slice()) {
            (_, []) | (None, [_, "(", ")"]) => {}
            (None, [verb, "("]) => block = Some(*verb),
            (Some(_), [")"]) => block = None,
            // A block that was not closed would hide the directives after it.
            (Some(_), [_, "("] | ["require" | "replace", _, _, ..]) => return Some((number, Vec::new())),
            _ => return Some((number, block.into_iter().chain(words).collect())),
        }
        None
    })
}

/// Splits a line as Go does: a bracket needs no space around it, and a word may be quoted.
fn words(mut line: &str) -> Vec<&str> {
    let next = std::iter::from_fn(|| {
        line = line.trim_start();
        let first = line.chars().next().filter(|_| !line.starts_with("//"))?;
        let (word, rest) = match first {
            '"' | '`' => line[1..].split_once(first).unwrap_or((line, "")),
            '(' | ')' => line.split_at(1),
            _ => {
                let word = line.split(|c: char| c.is_whitespace() || "()".contains(c)).next().unwrap_or(line);
                line.split_at(word.find("//").unwrap_or(word.len()))
            }
        };
        line = rest;
        Some(word)
    });
    next.take(WORDS_MAX).collect()
}

/// Reads `go.sum`. Go hashes a list of files, so none of its hashes is an archive's digest.
pub(crate) fn sums(text: &str) -> Parts {
    let met = |(number, line): (usize, &str)| match line.split_whitespace().take(4).collect::<Vec<_>>().as_slice() {
        [] => Met::Nothing,
        [module, version, hash] => {
            let mut entry = match version.strip_suffix("/go.mod") {
                Some(version) => Entry { gomod_only: true, ..Entry::new("golang", module, Some(version)) },
                None => Entry { other_digests: [(*hash).to_owned()].into(), ..Entry::new("golang", module, Some(version)) },
            };
            entry.installation.note(hash);
            Met::at(number, Ok(entry))
        }
        _ => Met::not_read(number, "it is not a module, a version and a hash"),
    };
    (1..).zip(text.lines()).map(met).collect()
}
