//! JSON, TOML and YAML, with bounded nesting and with the line of each entry.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use serde_saphyr::Spanned;

use crate::DEPTH_MAX;

/// Most signs in a file of TOML. A real lock file of the greatest length has about 500,000.
const TOML_SIGNS_MAX: usize = 600_000;

/// Finds the line of a place in a text.
pub(crate) struct Lines<'t> {
    text: &'t str,
    ends: Vec<u32>,
}

/// The members of a map of YAML, sorted by key, each with the line of its key.
pub(crate) struct Members<T>(pub(crate) Vec<(usize, String, T)>);

impl<'t> Lines<'t> {
    pub(crate) fn of(text: &'t str) -> Self {
        Self { text, ends: text.match_indices('\n').map(|(at, _)| u32::try_from(at).unwrap_or(u32::MAX)).collect() }
    }

    /// The line of the byte with this offset, from one.
    pub(crate) fn at(&self, offset: usize) -> usize {
        1 + self.ends.partition_point(|end| (*end as usize) < offset)
    }

    /// The line in which a value of the text begins.
    pub(crate) fn of_json(&self, value: &RawValue) -> usize {
        self.at(value.get().as_ptr().addr().saturating_sub(self.text.as_ptr().addr()))
    }
}

impl<T> Default for Members<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Members<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Each<T>(PhantomData<T>);
        impl<'de, T: Deserialize<'de>> Visitor<'de> for Each<T> {
            type Value = Members<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Members<T>, A::Error> {
                let mut members = Vec::new();
                while let Some((key, value)) = map.next_entry::<Spanned<String>, T>()? {
                    members.push((usize::try_from(key.referenced.line()).unwrap_or_default(), key.value, value));
                }
                members.sort_by(|one, other| one.1.cmp(&other.1));
                Ok(Members(members))
            }
        }
        deserializer.deserialize_map(Each(PhantomData))
    }
}

pub(crate) fn from_json<'t, T: Deserialize<'t>>(text: &'t str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| error.to_string())
}

/// Reads one value of a larger text. The error has no position, because that would be counted from the value.
pub(crate) fn from_value<'t, T: Deserialize<'t>>(value: &'t RawValue) -> Result<T, String> {
    from_json(value.get()).map_err(|error| error.rsplit_once(" at line ").map_or(error.as_str(), |(what, _)| what).to_owned())
}

pub(crate) fn from_toml<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    check_depth(text)?;
    if text.lines().map(signs).sum::<usize>() > TOML_SIGNS_MAX {
        return Err(format!("it has too many keys and values; at most {TOML_SIGNS_MAX} are read"));
    }
    toml::from_str(text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        let line = 1 + before.matches('\n').count();
        format!("line {line}: {}", error.message())
    })
}

/// Counts the signs of a line of TOML that make a table or a value. The parser holds all of these at once.
fn signs(line: &str) -> usize {
    let mut quote = None;
    let is_sign = |byte: &u8| {
        match quote {
            None if b"\"'".contains(byte) => quote = Some(*byte),
            Some(open) if open == *byte => quote = None,
            _ => {}
        }
        quote.is_none() && b"=,.[{".contains(byte)
    };
    line.bytes().filter(is_sign).count()
}

/// Reads each document of a YAML file. Without aliases, which no package manager writes, it has at most one node a byte.
pub(crate) fn from_yaml<T: DeserializeOwned>(text: &str) -> Result<Vec<T>, String> {
    check_depth(text)?;
    let budget = serde_saphyr::budget! { max_events: text.len() + 16, max_nodes: text.len() + 16, max_total_scalar_bytes: text.len(), max_aliases: 0 };
    serde_saphyr::from_str_multiple_with_options(text, serde_saphyr::options! { budget: budget })
        .map_err(|error| error.without_snippet().to_string())
}

/// The parsers have limits of their own, but split the whole text into tokens before they apply them.
pub(crate) fn check_depth(text: &str) -> Result<(), String> {
    let mut depth = 0_usize;
    for byte in text.bytes() {
        match byte {
            b'[' | b'{' | b'(' if depth == DEPTH_MAX => return Err(too_deep()),
            b'[' | b'{' | b'(' => depth += 1,
            // A bracket in a description or comment need not be closed.
            b']' | b'}' | b')' | b'"' | b'#' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    Ok(())
}

pub(crate) fn too_deep() -> String {
    format!("it is nested too deeply; at most {DEPTH_MAX} levels are read")
}

/// Refuses a version of a format that is newer than those known here: it may list its packages elsewhere.
pub(crate) fn check_version(key: &str, version: Option<impl fmt::Display>, newest: u32) -> Result<(), String> {
    let Some(version) = version.map(|version| version.to_string()) else { return Ok(()) };
    match version.trim_matches('"').trim_start_matches("SPDX-").split('.').next().and_then(|major| major.parse::<u32>().ok()) {
        Some(major) if major <= newest => Ok(()),
        _ => Err(format!("its `{key}` is {version:.20}, and only versions up to {newest} are known: use a newer release of Quorate")),
    }
}

/// Returns the members of a table. Any other value has none.
pub(crate) fn members(table: &serde_json::Value) -> impl Iterator<Item = (&String, &serde_json::Value)> {
    table.as_object().into_iter().flatten()
}

/// Lists the strings of an array. A single string counts as an array of one.
pub(crate) fn strings(value: &serde_json::Value) -> impl Iterator<Item = &str> {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter().filter_map(serde_json::Value::as_str)
}
