//! Parses the name and the URL of a PEP 508 requirement.
//!
//! Versions and markers are not compared, so this parser only checks where they begin. Unlike a full parser, it therefore accepts
//! the legacy specifiers of old releases, and versions that a build backend fills in.

use super::normal_name;

/// The ways in which a version specifier can begin.
const OPERATORS: [&str; 5] = ["==", "!=", "~=", "<", ">"];

/// A parsed requirement.
#[derive(Debug)]
pub(super) struct Requirement {
    /// The normalized project name.
    pub(super) name: String,
    /// The URL in `name @ URL`, which is downloaded instead of asking the package index. Empty if there is none.
    pub(super) url: String,
}

impl Requirement {
    /// Parses one requirement, which may be followed by a comment.
    pub(super) fn parse(line: &str) -> Option<Self> {
        let line = without_comment(line).trim_end_matches('\\').trim();
        let (name, rest) = line.split_at(line.find(|c| !is_name_character(c)).unwrap_or(line.len()));
        if !name.starts_with(char::is_alphanumeric) || !name.ends_with(char::is_alphanumeric) {
            return None;
        }
        let rest = match rest.trim_start().strip_prefix('[') {
            Some(extras) => extras.split_once(']')?.1,
            None => rest,
        };
        if let Some(url) = rest.trim_start().strip_prefix('@') {
            return Some(Self { name: normal_name(name), url: url.split_whitespace().next()?.trim_end_matches(';').to_owned() });
        }
        let versions = rest.split(';').next().unwrap_or_default().trim_start_matches([' ', '\t', '(']);
        // A comparison with a quoted value, such as `os_name == "nt"`, is an environment marker and not a version specifier.
        let is_specifier = OPERATORS.iter().any(|operator| versions.starts_with(operator)) && !versions.contains(['"', '\'']);
        (versions.is_empty() || is_specifier).then(|| Self { name: normal_name(name), url: String::new() })
    }

    /// Parses a requirements file or a string with one requirement on each line. Options and comments are skipped.
    pub(super) fn parse_lines(text: &str) -> impl Iterator<Item = Self> {
        text.lines().filter_map(Self::parse)
    }
}

pub(super) fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "-_.".contains(character)
}

/// Removes a comment. A `#` inside a word belongs to a URL.
fn without_comment(line: &str) -> &str {
    let mut starts = line.match_indices('#').map(|(at, _)| &line[..at]);
    starts.find(|before| before.is_empty() || before.ends_with(char::is_whitespace)).unwrap_or(line).trim_end()
}
