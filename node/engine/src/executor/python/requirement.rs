//! Parses the build requirements of a Python package, and refuses those that a build cannot install. Pure.

use std::str::FromStr as _;

use pep508_rs::{Requirement, VerbatimUrl, VersionOrUrl};

/// Limits for build requirements. All of them together must fit in one command line.
pub const REQUIREMENTS_MAX: usize = 128;
const REQUIREMENT_BYTES_MAX: usize = 1000;

/// Reasons why a source cannot be planned for.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// A build requirement that is not valid.
    #[error("build requirement {text:?} is not valid")]
    Requirement {
        /// The text.
        text: String,
    },
    /// A build requirement that is an address. Only registries can be reached.
    #[error("build requirement {text:?} is an address, and only packages from a registry can be installed")]
    AddressedRequirement {
        /// The text.
        text: String,
    },
    /// Too many build requirements.
    #[error("the source has {got} build requirements; the limit is {REQUIREMENTS_MAX}")]
    Requirements {
        /// The number of requirements.
        got: usize,
    },
    /// A backend that runs cargo.
    #[error("the build needs Rust and the project's crates, which this node does not give to Python builds")]
    Rust,
    /// A backend that is not a Python object path, or that has invalid folders.
    #[error("build backend {text:?} is not valid")]
    Backend {
        /// The text.
        text: String,
    },
}

/// Parses a requirement; `None` if it is not valid.
pub fn requirement(text: &str) -> Option<Requirement<VerbatimUrl>> {
    // The parser recurses on markers and cuts text by characters instead of bytes. Long or non-ASCII text could crash it.
    let is_plain = text.len() <= REQUIREMENT_BYTES_MAX && text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
    Requirement::from_str(Some(text).filter(|text| is_plain && has_whole_names(text))?).ok()
}

/// Whether names and extras end in a letter or digit. The parser panics if they do not.
fn has_whole_names(text: &str) -> bool {
    let is_part = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
    let rest = text.trim_start().trim_start_matches(is_part);
    let name = text.trim_start().strip_suffix(rest).unwrap_or_default();
    let extras = rest.trim_start().strip_prefix('[').map_or("", |rest| rest.split(']').next().unwrap_or_default());
    let words = extras.split(|c: char| c == ',' || c.is_whitespace());
    words.chain([name]).all(|word| !word.ends_with(['.', '-', '_']))
}

/// Parses a requirement and writes it in its standard form. Other text is refused, because pip could read it as an option.
pub fn checked_requirement(text: &str) -> Result<String, PlanError> {
    let parsed = requirement(text).ok_or_else(|| PlanError::Requirement { text: text.chars().take(200).collect() })?;
    if matches!(parsed.version_or_url, Some(VersionOrUrl::Url(_))) {
        return Err(PlanError::AddressedRequirement { text: text.chars().take(200).collect() });
    }
    Ok(parsed.to_string())
}
