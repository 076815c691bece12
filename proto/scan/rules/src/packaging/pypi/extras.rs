//! Finds the dependencies of a Python package that are installed only with an extra.
//!
//! A marker counts only if it parses completely and requires an extra by equality. Installers disagree about the other operators.

use std::collections::BTreeSet;

use super::metadata::Metadata;
use super::requirement::is_name_character;
use super::{normal_name, requirements};

/// The deepest nesting of parentheses in a marker that is parsed.
const DEPTH_MAX: usize = 16;

/// Returns the names of the dependencies in a `METADATA` or `PKG-INFO` file that an installation without extras leaves out.
pub(super) fn optional_dependencies(metadata: &Metadata) -> BTreeSet<String> {
    let all = requirements(metadata, marker);
    let installed: BTreeSet<_> = all.iter().filter(|field| !needs_an_extra(&field.value)).map(|field| &field.name).collect();
    // A package can turn on its own extras, by depending on itself or by naming default extras.
    let depends_on_itself = metadata.values("name").any(|name| installed.contains(&normal_name(name.trim())));
    if depends_on_itself || metadata.values("default-extra").next().is_some() {
        return BTreeSet::new();
    }
    all.iter().map(|field| &field.name).filter(|name| !installed.contains(name)).cloned().collect()
}

/// Returns the environment marker of a requirement, or an empty string if it has none.
fn marker(requirement: &str) -> String {
    let has_url = requirement.split(';').next().is_some_and(|start| start.contains('@'));
    // A semicolon belongs to the URL unless a space precedes it.
    requirement.split_once(if has_url { " ;" } else { ";" }).map_or("", |(_, marker)| marker).to_owned()
}

/// Returns whether a marker is false in every environment unless an extra is requested.
fn needs_an_extra(marker: &str) -> bool {
    let Some(tokens) = tokens(marker) else { return false };
    let mut rest = &tokens[..];
    expression(&mut rest, 0) == Some(true) && rest.is_empty()
}

/// Splits a marker into quoted strings, parentheses, words and operators. Returns `None` if a string does not end.
fn tokens(marker: &str) -> Option<Vec<&str>> {
    let mut tokens = Vec::new();
    let mut rest = marker.trim_start();
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '"' | '\'' => rest[1..].find(first)? + 2,
            _ if is_name_character(first) => rest.find(|next| !is_name_character(next)).unwrap_or(rest.len()),
            '<' | '>' | '=' | '!' | '~' => rest.find(|next| !"<>=!~".contains(next)).unwrap_or(rest.len()),
            _ => first.len_utf8(),
        };
        tokens.push(&rest[..length]);
        rest = rest[length..].trim_start();
    }
    Some(tokens)
}

/// Parses terms that are joined by `and` and `or`. Returns whether each alternative needs an extra, or `None` for a syntax error.
fn expression(rest: &mut &[&str], depth: usize) -> Option<bool> {
    let mut earlier_alternatives_do = true;
    let mut this_alternative_does = false;
    loop {
        this_alternative_does |= term(rest, depth)?;
        match rest.first() {
            Some(&"and") => {}
            Some(&"or") => earlier_alternatives_do &= std::mem::take(&mut this_alternative_does),
            _ => return Some(earlier_alternatives_do && this_alternative_does),
        }
        *rest = &rest[1..];
    }
}

/// Parses a comparison, or an expression in parentheses.
fn term(rest: &mut &[&str], depth: usize) -> Option<bool> {
    let (needs_an_extra, length) = match **rest {
        ["(", ..] => {
            *rest = rest.get(1..).filter(|_| depth < DEPTH_MAX)?;
            (expression(rest, depth + 1).filter(|_| rest.first() == Some(&")"))?, 1)
        }
        ["extra", "==", name, ..] | [name, "==", "extra", ..] => (is_quoted_name(name), 3),
        [_, "not", "in", _, ..] => (false, 4),
        [_, "==" | "===" | "!=" | "~=" | "<" | "<=" | ">" | ">=" | "in", _, ..] => (false, 3),
        _ => return None,
    };
    *rest = &rest[length..];
    Some(needs_an_extra)
}

/// Returns whether a token is the name of an extra in quotes. The empty string is none, because it matches an installation without extras.
fn is_quoted_name(token: &str) -> bool {
    token.strip_prefix(['"', '\'']).is_some_and(|name| name.starts_with(|first: char| first.is_ascii_alphanumeric()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dependency_is_optional_only_if_no_installation_without_extras_gets_it() {
        for (requirement, is_optional) in [
            ("fast; extra == 'speed'", true),
            ("fast (>=1) ; 'speed'==extra", true),
            (r#"fast; (os_name == "nt" or os_name not in "posix") and (extra == "a" or extra == "b")"#, true),
            ("fast @ https://files.example/fast.zip ; extra == 'speed'", true),
            ("fast; extra == 'a'\nRequires-Dist: demo[a]; extra == 'all'", true),
            ("fast", false),
            ("fast; os_name == 'nt'", false),
            ("fast; extra == ''", false),
            ("fast; extra != 'speed'", false),
            ("fast; extra == 'speed' or os_name != 'none'", false),
            ("fast; os_name != 'none' or os_name == 'nt' and extra == 'speed'", false),
            ("fast; os_name != \" and extra == 'speed'\"", false),
            ("fast; (extra == 'speed'", false),
            ("fast @ https://files.example/fast.zip#;extra=='speed'", false),
            ("fast; extra == 'speed'\nRequires-Dist: Fast", false),
            ("fast; extra == 'speed'\nRequires-Dist: Demo[speed]", false),
            ("fast; extra == 'speed'\nDefault-Extra: speed", false),
        ] {
            let optional = optional_dependencies(&Metadata::of(format!("Name: demo\nRequires-Dist: {requirement}\n").as_bytes()));
            assert_eq!(optional.contains("fast"), is_optional, "{requirement}");
        }
    }
}
