//! Recognises version files, and files in which nothing but the version has changed.

use std::borrow::Cow;
use std::collections::HashSet;
use std::ops::Range;

use serde::de::IgnoredAny;

use super::javascript::{self, Dialect};
use super::outline::{Constant, Literal, Outline, Value};
use super::{Language, python, replace_ranges, shebang, with_stack_for};
use crate::contents::file_kinds::extension;
use crate::git::abbreviates;

/// The names that mean the package's own version, in lower case and without underscores.
const OWN_VERSION_NAMES: [&str; 6] = ["version", "versioninfo", "versiontuple", "libversion", "packageversion", "pkgversion"];
/// The endings of the names of constants that hold a commit, in lower case and without underscores.
const COMMIT_NAMES: [&str; 6] = ["commit", "commitid", "githead", "hash", "revision", "sha"];
/// The name that replaces each changed version before two programs are compared.
const PLACEHOLDER: &str = "__quorate_version__ ";

/// The versions that two files may state.
#[derive(Clone, Copy, Debug)]
pub struct VersionChange<'a> {
    /// The version of the earlier release. `None` if the earlier file is the committed one, which may have any placeholder.
    pub before: Option<&'a str>,
    /// The version of the release that the later file belongs to.
    pub after: &'a str,
}

/// Returns whether a file parses and holds nothing but constants that state the release's version or its commit.
///
/// Statements for type checkers and the markers that compilers add to a module are allowed too. At least one constant is required.
pub fn is_version_file(path: &str, content: &[u8], version: &str, commit: Option<&str>) -> bool {
    if matches!(extension(path), "" | "txt") && content.trim_ascii() == version.as_bytes() {
        return !version.is_empty();
    }
    let Some((language, text)) = program(path, content).filter(|_| shebang(content).is_none()) else { return false };
    let Some(outline) = with_stack_for(text.len(), || language.outline(&text)) else { return false };
    let states_it = |constant: &Constant| match &constant.value {
        Value::Text(text) if commit.is_some_and(|commit| abbreviates(text, commit)) => constant.is_named(is_commit_name),
        value => constant.is_named(is_version_name) && value.states(version),
    };
    // Compilers set each export to `void 0` before they assign it, and setuptools-scm writes `None` if it does not record the commit.
    let stating = outline.constants.iter().filter(|constant| states_it(constant));
    let stated: HashSet<_> = stating.flat_map(|constant| &constant.names).map(String::as_str).collect();
    let is_allowed = |constant: &Constant| match &constant.value {
        Value::Nothing => constant.is_named(|name| normalized(name) == "commitid" || is_own_version_name(name) || stated.contains(name)),
        Value::Name(other) => [is_version_name, is_commit_name].iter().any(|is_of_kind| is_of_kind(other) && constant.is_named(is_of_kind)),
        Value::Text(_) | Value::Parts(_) => states_it(constant),
    };
    !outline.has_other_code && !stated.is_empty() && outline.constants.iter().all(is_allowed)
}

/// Returns whether a file parses, and holds constants but no other code.
pub(crate) fn has_only_constants(path: &str, content: &[u8]) -> bool {
    let Some((language, text)) = program(path, content) else { return false };
    with_stack_for(text.len(), || language.outline(&text)).is_some_and(|outline| !outline.has_other_code && !outline.constants.is_empty())
}

/// Returns whether two files parse and are the same program, apart from comments, whitespace and literals that state the version.
///
/// If the earlier version is known, any string may change in which the later version replaces it. Otherwise only a top-level constant
/// such as `__version__` may change, and its new value must be the version.
pub fn differs_only_in_version(path: &str, before: &[u8], after: &[u8], versions: VersionChange<'_>) -> bool {
    let Some(((language, old), (_, new))) = program(path, before).zip(program(path, after)) else { return false };
    if shebang(before) != shebang(after) || old.contains(PLACEHOLDER.trim()) || new.contains(PLACEHOLDER.trim()) {
        return false;
    }
    let is_same = with_stack_for(old.len().max(new.len()), || {
        let old_values = language.outline(&old)?.into_values();
        let new_values = language.outline(&new)?.into_values();
        let mut old_ranges = Vec::new();
        let mut new_ranges = Vec::new();
        for (old, new) in old_values.into_iter().zip(new_values).filter(|(old, new)| old.value != new.value) {
            if !versions.explains(&old, &new) {
                return None;
            }
            old_ranges.push(old.range);
            new_ranges.push(new.range);
        }
        language.is_same_program(&replace_ranges(&old, old_ranges, PLACEHOLDER)?, &replace_ranges(&new, new_ranges, PLACEHOLDER)?)
    });
    is_same == Some(true)
}

/// Returns the language and the text of a file. JSON is read as the JavaScript module that exports it.
fn program<'a>(path: &str, content: &'a [u8]) -> Option<(Language, Cow<'a, str>)> {
    let text = str::from_utf8(content).ok()?;
    if extension(path) == "json" {
        serde_json::from_str::<IgnoredAny>(text).ok()?;
        return Some((Language::JavaScript(Dialect::PLAIN), format!("module.exports = {text}").into()));
    }
    Some((Language::of(path, content)?, text.into()))
}

impl Language {
    fn outline(self, text: &str) -> Option<Outline> {
        match self {
            Self::JavaScript(dialect) => javascript::outline(dialect, text),
            Self::Python => python::outline(text),
        }
    }

    fn is_same_program(self, before: &str, after: &str) -> Option<bool> {
        match self {
            Self::JavaScript(dialect) => javascript::is_same_program(dialect, before, after),
            Self::Python => python::is_same_program(before, after),
        }
    }
}

impl Outline {
    /// Returns the values that a new version may change, in the order of the text.
    ///
    /// These are the constants that hold the package's own version, and all other strings, which get no name.
    fn into_values(self) -> Vec<Constant> {
        let mut values = self.constants;
        values.retain(|constant| constant.is_named(is_own_version_name) && matches!(constant.value, Value::Text(_) | Value::Parts(_)));
        let unnamed = |string: Literal| Constant { names: Vec::new(), range: string.range, value: Value::Text(string.value) };
        values.extend(self.strings.into_iter().map(unnamed));
        // The sort is stable, so a constant comes before the strings in it, and they are dropped.
        values.sort_by_key(|value| value.range.start);
        values.dedup_by(|inner, outer| inner.range.start < outer.range.end);
        values
    }
}

impl Constant {
    fn is_named(&self, is_wanted: impl Fn(&str) -> bool) -> bool {
        !self.names.is_empty() && self.names.iter().all(|name| is_wanted(name))
    }
}

impl Value {
    /// Returns whether the value is `version`. A tuple may leave out everything after the leading numbers, as `(1, 2)` does for `1.2rc1`.
    fn states(&self, version: &str) -> bool {
        match self {
            Self::Text(text) => text == version || text.strip_prefix('v') == Some(version),
            Self::Parts(parts) => {
                let text = parts.join(".");
                let own = segments(&text);
                let all = segments(version);
                let numbers = all.iter().take_while(|segment| segment.iter().all(u8::is_ascii_digit)).count();
                !own.is_empty() && (own == all || own == all[..numbers])
            }
            Self::Name(_) | Self::Nothing => false,
        }
    }
}

impl VersionChange<'_> {
    /// Returns whether the new version explains why a value has changed.
    fn explains(self, old: &Constant, new: &Constant) -> bool {
        match (self.before, &old.value, &new.value) {
            (None, ..) => old.names == new.names && !new.names.is_empty() && new.value.states(self.after),
            (Some(before), Value::Text(old), Value::Text(new)) => replace_version(old, before, self.after) == *new,
            (Some(before), old, new) => old.states(before) && new.states(self.after),
        }
    }
}

/// Replaces each `before` in `text` with `after`, unless it is part of a longer number such as an IP address.
fn replace_version(text: &str, before: &str, after: &str) -> String {
    let is_whole = |range: &Range<usize>| {
        let left = &text[..range.start];
        let right = &text[range.end..];
        let is_digit = |c: char| c.is_ascii_digit();
        !left.strip_suffix('.').unwrap_or(left).ends_with(is_digit) && !right.strip_prefix('.').unwrap_or(right).starts_with(is_digit)
    };
    let found = text.match_indices(before).map(|(at, _)| at..at + before.len()).filter(|range| !range.is_empty() && is_whole(range));
    replace_ranges(text, found.collect(), after).unwrap_or_else(|| text.to_owned())
}

/// Splits a version into its numbers and words. For example, `1.0rc2` gives `1`, `0`, `rc` and `2`.
fn segments(version: &str) -> Vec<&[u8]> {
    let parts = version.split(['.', '-', '+']).map(str::as_bytes);
    parts.flat_map(|part| part.chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit())).collect()
}

fn normalized(name: &str) -> String {
    name.replace('_', "").to_ascii_lowercase()
}

fn is_own_version_name(name: &str) -> bool {
    OWN_VERSION_NAMES.contains(&normalized(name).as_str())
}

fn is_version_name(name: &str) -> bool {
    let name = normalized(name);
    name.contains("version") || name == "release"
}

fn is_commit_name(name: &str) -> bool {
    let name = normalized(name);
    COMMIT_NAMES.iter().any(|ending| name.ends_with(ending))
}
