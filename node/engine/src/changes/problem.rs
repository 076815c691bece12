//! Classifies problems with registries. The class decides what a watch does next.

use quorate_proto::{Timestamp, is_hidden};
use serde::{Deserialize, Serialize};

/// Longest description of a problem, in bytes. Registries write parts of it, and it is stored.
const WORDS_BYTES_MAX: usize = 500;

/// A problem with a registry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Problem {
    /// Its class.
    pub kind: Kind,
    /// A description for people.
    pub words: String,
    /// The registry asked for no further request before this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_before: Option<Timestamp>,
}

/// Classes of problems.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// The registry cannot be reached or is overloaded. The same request may work later.
    Passing,
    /// The registry does not have the requested object.
    Absent,
    /// The answer cannot be read or is too large.
    Malformed,
    /// A signature or digest is wrong, or an index is too old. Nothing in the answer is used.
    Untrusted,
    /// The feed ends before the position that was already processed.
    Backwards,
    /// This node's own disk failed.
    Disk,
}

impl Problem {
    /// A problem without a time for the next request.
    pub fn new(kind: Kind, words: impl Into<String>) -> Self {
        // Registries write parts of this text. Hidden characters could falsify a terminal or log.
        let mut words: String = words.into().chars().map(|c| if is_hidden(c) { ' ' } else { c }).collect();
        if words.len() > WORDS_BYTES_MAX {
            words.truncate(words.floor_char_boundary(WORDS_BYTES_MAX));
            words.push('…');
        }
        Self { kind, words, not_before: None }
    }

    /// A problem with an answer that cannot be read.
    pub fn malformed(words: impl Into<String>) -> Self {
        Self::new(Kind::Malformed, words)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_from_registries_is_short_and_harmless_to_a_terminal() {
        let problem = Problem::malformed(format!("a\u{1b}[31m\n\u{202e}b{}", "é".repeat(400)));
        assert!(problem.words.starts_with("a [31m  b") && problem.words.ends_with('…') && problem.words.len() < 510);
    }
}
