//! Versions that a question means: any, one, or a range such as `>=3.9,<3.11`. Pure.
//!
//! People leave out Debian's epoch and revision: `12.2` and `>=12,<13` mean `4:12.2.0-3` too.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use quorate_proto::version::{self, Version, as_written};

/// The versions that a question means.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Versions {
    /// Every version.
    #[default]
    Any,
    /// One version.
    One(String),
    /// All versions within these bounds.
    Range(Vec<Bound>),
}

/// One part of a range, such as `>=3.9`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bound {
    relation: Relation,
    version: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Relation {
    Equal,
    Different,
    Less,
    AtMost,
    Greater,
    AtLeast,
}

/// Signs of relations. Of two that begin alike the longer one is first.
const SIGNS: [(&str, Relation); 7] = [
    ("==", Relation::Equal),
    ("!=", Relation::Different),
    (">=", Relation::AtLeast),
    ("<=", Relation::AtMost),
    (">", Relation::Greater),
    ("<", Relation::Less),
    ("=", Relation::Equal),
];

/// A text that is neither a version nor a range.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("`{0}` is not a version: write one like `3.10.1`, or a range like `>=3.9,<3.11`")]
pub struct VersionsError(String);

impl FromStr for Versions {
    type Err = VersionsError;

    fn from_str(text: &str) -> Result<Self, VersionsError> {
        let bounds = text.split(',').map(str::trim).map(Bound::parse).collect::<Option<Vec<_>>>();
        let bounds = bounds.ok_or_else(|| VersionsError(text.to_owned()))?;
        Ok(match bounds.as_slice() {
            [Bound { relation: Relation::Equal, version }] if !version.ends_with('*') => Self::One(version.clone()),
            _ => Self::Range(bounds),
        })
    }
}

impl Versions {
    /// Whether the question means this version.
    pub fn include(&self, version: &str) -> bool {
        match self {
            Self::Any => true,
            Self::One(wanted) => version::is_meant(version, wanted),
            Self::Range(bounds) => bounds.iter().all(|bound| bound.includes(version)),
        }
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Any => Ok(()),
            Self::One(version) => write!(f, "@{version}"),
            Self::Range(bounds) => {
                let sign = |relation| SIGNS.iter().find(|(_, known)| *known == relation).map_or("", |(sign, _)| *sign);
                let texts: Vec<_> = bounds.iter().map(|bound| format!("{}{}", sign(bound.relation), bound.version)).collect();
                f.write_str(&texts.join(","))
            }
        }
    }
}

impl Bound {
    /// Parses a version, with or without a sign before it. `None` for anything else.
    fn parse(text: &str) -> Option<Self> {
        let sign = SIGNS.iter().find(|(sign, _)| text.starts_with(sign));
        let (relation, version) = sign.map_or((Relation::Equal, text), |(sign, relation)| (*relation, text[sign.len()..].trim_start()));
        let plain = |c: char| c.is_alphanumeric() || ".-_+:!~".contains(c);
        let stem = version.strip_suffix(".*").unwrap_or(version);
        let begins = stem.starts_with(|c: char| c.is_alphanumeric());
        let is_stem_allowed = stem == version || matches!(relation, Relation::Equal | Relation::Different);
        (begins && is_stem_allowed && stem.chars().all(plain)).then(|| Self { relation, version: version.to_owned() })
    }

    fn includes(&self, version: &str) -> bool {
        let version = as_written(version, &self.version);
        if let Some(stem) = self.version.strip_suffix(".*") {
            return Version::of(version).begins_with(&Version::of(stem)) == (self.relation == Relation::Equal);
        }
        let order = order(version, &self.version);
        match self.relation {
            Relation::Equal => order.is_eq(),
            Relation::Different => order.is_ne(),
            Relation::Less => order.is_lt(),
            Relation::AtMost => order.is_le(),
            Relation::Greater => order.is_gt(),
            Relation::AtLeast => order.is_ge(),
        }
    }
}

/// Compares two versions.
pub fn order(one: &str, other: &str) -> Ordering {
    Version::of(one).cmp(&Version::of(other))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_question_means_one_version_or_a_range() {
        for (text, meant, others) in [
            ("3.10.1", "v3.10.1", "3.10.2"),
            ("==3.10.1", "3.10.1", "3.10"),
            ("= 3.10.1", "3.10.1", "3.10"),
            (">=3.9,<3.11", "3.10.1", "3.11"),
            (">= 3.9, < 3.11", "3.9", "3.8.9"),
            (">3.9,!=3.10", "3.10.1", "3.10.0"),
            ("<=5.6.1", "5.6.0", "5.6.2"),
            ("==3.10.*", "3.10.7", "3.1"),
            ("!=3.10.*", "3.1", "3.10.7"),
            (">=12,<13", "4:12.2.0-3", "4:13.1.0-1"),
            ("<=12.2.0", "4:12.2.0-3", "4:12.2.1-1"),
            (">12.2.0", "4:12.2.1-1", "4:12.2.0-3"),
            ("==12.*", "4:12.2.0-3", "4:11.2.0-3"),
            ("12.2", "4:12.2.0-3", "4:12.3.0-1"),
            (">=12.2.0-3", "4:12.2.0-14", "4:12.2.0-2"),
            (">=4:12", "4:12.2.0-3", "12.2.0-3"),
            ("2.0.0", "2.0.0", "2.0.0-rc.1"),
        ] {
            let versions: Versions = text.parse().unwrap();
            assert!(versions.include(meant) && !versions.include(others), "{text}");
            assert_eq!(versions.to_string().trim_start_matches('@').parse(), Ok(versions), "{text}");
        }
        for text in ["", "~=3.9", "^1.2", ">=", "3.9 beta", ">=3.*", "*", "3.9;", ">=3.9,,<4", "@3"] {
            assert!(text.parse::<Versions>().is_err(), "{text}");
        }
    }
}
