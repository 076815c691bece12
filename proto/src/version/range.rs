//! Versions that a question means: any, one, several, or a range such as `>=3.9,<3.11`.
//!
//! People leave out Debian's epoch and revision: `12.2` and `>=12,<13` mean `4:12.2.0-3` too.
//!
//! A range is an interval of the ecosystem's order, as in OSV. So it holds pre-releases, which an installer would pass over.

mod spelling;

use std::cmp::Ordering;
use std::fmt;

use super::{Version, VersionOrder, as_written, is_meant, without_v};

/// The versions that a question means.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Versions {
    /// Every version.
    #[default]
    Any,
    /// One version.
    One(String),
    /// All versions within these bounds, which may be those of several ranges.
    Range(Vec<Bound>),
}

/// One part of a range, such as `>=3.9`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bound {
    relation: Relation,
    version: String,
    /// Whether the version is complete, so that a missing epoch is 0.
    is_literal: bool,
    /// Whether another range begins with it.
    follows_or: bool,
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

/// A text that is neither a version nor a range, or a range in which no version can be.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("`{0}` {1}")]
pub struct VersionsError(String, &'static str);

/// A version that cannot be compared with a bound, because one of them is not valid in the ecosystem.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("version `{0}` cannot be compared with `{1}`")]
pub struct UnorderedError(String, String);

impl Versions {
    /// The versions from `first` on, and before `fixed` or up to `last`. These are complete versions, as advisories write them.
    pub fn between(first: Option<&str>, fixed: Option<&str>, last: Option<&str>) -> Self {
        let ends = [(Relation::AtLeast, first), (Relation::Less, fixed), (Relation::AtMost, last)];
        let bounds: Vec<_> = ends.into_iter().filter_map(|(relation, version)| Some(Bound::new(relation, version?))).collect();
        if bounds.is_empty() { Self::Any } else { Self::Range(bounds).literal() }
    }

    /// Each range or single version by itself.
    pub fn alternatives(&self) -> Vec<Self> {
        let Self::Range(bounds) = self else { return vec![self.clone()] };
        let first = |bound: &Bound| Bound { follows_or: false, ..bound.clone() };
        bounds.chunk_by(|_, next| !next.follows_or).map(|bounds| Self::of(bounds.iter().map(first).collect())).collect()
    }

    fn of(bounds: Vec<Bound>) -> Self {
        match bounds.as_slice() {
            [Bound { relation: Relation::Equal, version, .. }] if !version.ends_with('*') => Self::One(version.clone()),
            _ => Self::Range(bounds),
        }
    }

    /// Takes the bounds as complete versions, which is how advisories write them.
    #[must_use]
    pub fn literal(self) -> Self {
        let Self::Range(bounds) = self else { return self };
        Self::Range(bounds.into_iter().map(|bound| Bound { is_literal: true, ..bound }).collect())
    }

    /// Whether the question may mean this version. One that cannot be ordered is included, so that nothing is cleared by mistake.
    pub fn include(&self, order: Option<VersionOrder>, version: &str) -> bool {
        self.check(order, version).unwrap_or(true)
    }

    /// Whether the question means this version. Without an `order`, any one that fits the version's spelling is enough.
    pub fn check(&self, order: Option<VersionOrder>, version: &str) -> Result<bool, UnorderedError> {
        match self {
            Self::Any => Ok(true),
            Self::One(wanted) => Ok(match order {
                None | Some(VersionOrder::Dpkg) => is_meant(version, wanted),
                // Build metadata has no precedence, but it names another release.
                Some(VersionOrder::Semver) if version.split('+').nth(1) != wanted.split('+').nth(1) => false,
                Some(order) => order.compare(version, wanted).map_or_else(|| Version::of(version) == Version::of(wanted), Ordering::is_eq),
            }),
            Self::Range(bounds) if bounds.iter().any(|bound| bound.follows_or) => {
                let answers: Vec<_> = self.alternatives().iter().map(|one| one.check(order, version)).collect();
                if answers.contains(&Ok(true)) { Ok(true) } else { answers.into_iter().find(Result::is_err).unwrap_or(Ok(false)) }
            }
            Self::Range(bounds) => {
                let answers: Vec<_> = bounds.iter().map(|bound| bound.check(order, version)).collect();
                if answers.contains(&Ok(false)) { Ok(false) } else { answers.into_iter().find(Result::is_err).unwrap_or(Ok(true)) }
            }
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
                bounds.iter().enumerate().try_for_each(|(at, bound)| {
                    let between = if bound.follows_or { "||" } else { "," };
                    write!(f, "{}{}{}", if at == 0 { "" } else { between }, sign(bound.relation), bound.version)
                })
            }
        }
    }
}

impl Bound {
    fn new(relation: Relation, version: &str) -> Self {
        Self { relation, version: version.to_owned(), is_literal: false, follows_or: false }
    }

    fn check(&self, order: Option<VersionOrder>, version: &str) -> Result<bool, UnorderedError> {
        let unordered = || UnorderedError(version.to_owned(), self.version.clone());
        // People mean a wildcard by `<12.x`, but dpkg would sort it after every `12.N`.
        if self.version.split('.').any(|part| part.eq_ignore_ascii_case("x")) && !self.is_literal {
            return Err(unordered());
        }
        if let Some(stem) = self.version.strip_suffix(".*") {
            let version = without_v(as_written(version, stem));
            let continues = version.strip_prefix(without_v(stem)).is_some_and(|rest| !rest.starts_with(char::is_alphanumeric));
            let (version, stem) = (Version::of(version), Version::of(stem));
            let is_known = continues || (version.head.is_some() && stem.head.is_some());
            return is_known.then(|| (continues || version.begins_with(&stem)) == (self.relation == Relation::Equal)).ok_or_else(unordered);
        }
        if self.admits(Ordering::Equal) && order.is_some_and(|order| self.abbreviates(order, version)) {
            return Ok(true);
        }
        let orders = order.map_or_else(|| VersionOrder::likely(version, &self.version), |order| vec![order]);
        orders.into_iter().filter_map(|order| self.compare(order, version)).map(|found| self.admits(found)).max().ok_or_else(unordered)
    }

    /// Whether the bound stands for this version: `1.2` for `1.2+cpu` in pip, and for `1.2.3` in npm.
    fn abbreviates(&self, order: VersionOrder, version: &str) -> bool {
        match order {
            VersionOrder::Pep440 => version.split_once('+').and_then(|(public, _)| self.compare(order, public)) == Some(Ordering::Equal),
            VersionOrder::Semver => {
                !self.is_literal && self.version.split('.').count() < 3 && Version::of(version).begins_with(&Version::of(&self.version))
            }
            // Debian marks an upstream release that it repacked: `1.2.dfsg`, `1.2+ds1`.
            VersionOrder::Dpkg => {
                let mark =
                    as_written(version, &self.version).strip_prefix(&self.version).and_then(|rest| rest.strip_prefix(['.', '+', '~']));
                !self.is_literal && mark.is_some_and(|mark| mark.starts_with("dfsg") || mark.starts_with("ds"))
            }
        }
    }

    /// Compares a version with the bound, without the parts of a Debian version that the bound leaves out.
    fn compare(&self, order: VersionOrder, version: &str) -> Option<Ordering> {
        let bound = without_v(&self.version);
        if order != VersionOrder::Dpkg || self.is_literal {
            return order.compare(version, bound);
        }
        let version = as_written(version, bound);
        if bound.contains('-') {
            return order.compare(version, bound);
        }
        let adds_zeros = version.strip_prefix(bound).is_some_and(|rest| rest.trim_start_matches(".0").is_empty());
        // The neutral revision keeps a hyphen of the upstream version from being read as the start of one.
        order.compare(&format!("{}-0", if adds_zeros { bound } else { version }), bound)
    }

    fn admits(&self, order: Ordering) -> bool {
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
            ("3.10.0,3.10.1", "3.10.1", "3.10.2"),
            ("3.10.0 3.10.1", "3.10.0", "3.10.2"),
            ("==3.10.0,==3.10.1", "3.10.1", "3.10.2"),
            ("= 8.1.7 || = 8.1.8", "8.1.8", "8.1.6"),
            ("[1.0.1], [1.0.3]", "1.0.3", "1.0.2"),
            ("1.0.1, >=2,<3", "1.0.1", "1.5"),
            ("<1.2 || >=2.0.0 <2.4", "2.1.0", "1.3.0"),
            ("==1.5,>=1", "1.5", "1.6"),
            ("^3.9", "3.10.1", "4.0.1"),
            ("^0.2.3", "0.2.9", "0.3.0"),
            ("^0.0.3", "0.0.3", "0.0.4"),
            ("~3.9", "3.9.7", "3.10.0"),
            ("~=3.10", "3.12", "4.0"),
            ("~=3.10.1", "3.10.4", "3.11"),
            ("3.x", "3.10.1", "4.0"),
            ("1.2.0 - 1.4.0", "1.4.0", "1.4.1"),
            ("[1.0,2.0)", "1.5", "2.0"),
            ("(,1.0]", "0.5", "1.1"),
        ] {
            let versions: Versions = text.parse().unwrap();
            assert!(versions.include(None, meant) && !versions.include(None, others), "{text}");
            assert_eq!(versions.to_string().trim_start_matches('@').parse(), Ok(versions), "{text}");
        }
        for text in ["", "~=3", "^x", ">=", "3.9 beta", ">=3.*", "3.9;", ">=3.9,,<4", "@3", ">=3.11,<3.9", ">3,<3", "==2,<1", "2 - 1"] {
            assert!(text.parse::<Versions>().is_err(), "{text}");
        }
    }
}
