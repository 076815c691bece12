//! Tells the two kinds of version tags apart: a full version such as `v4.2.1`, which must never move, and a moving tag such as `v4`.

use std::cmp::Ordering;

use crate::version::VersionOrder;

/// The name of a tag that states a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionTag<'a> {
    name: &'a str,
    /// The name without its leading `v`.
    version: &'a str,
    /// The numbers and dots at the start of `version`.
    numbers: &'a str,
}

impl<'a> VersionTag<'a> {
    /// Returns the version that a tag states, or `None` for a name such as `main`, `latest` or a commit ID.
    pub fn of(name: &'a str) -> Option<Self> {
        let version = name.strip_prefix(['v', 'V']).unwrap_or(name);
        let numbers = version.split(['-', '+']).next()?;
        let is_number = |part: &str| (1..=9).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit());
        numbers.split('.').all(is_number).then_some(Self { name, version, numbers })
    }

    /// Splits a tag such as `save/v1.1.0` into its prefix and its version. A repository with several actions tags each of them in this way.
    pub fn after_prefix(name: &'a str) -> Option<(&'a str, Self)> {
        let mut starts = [0].into_iter().chain(name.match_indices(['/', '-', '_', '@']).map(|(at, _)| at + 1));
        starts.find_map(|start| Some((&name[..start], Self::of(&name[start..])?)))
    }

    /// Returns the tag's name.
    pub fn name(self) -> &'a str {
        self.name
    }

    /// Returns whether the tag has at least three numbers, and so names one release. Other tags follow the newest release of their line.
    pub fn is_full(self) -> bool {
        self.numbers.split('.').count() >= 3
    }

    /// Returns whether the tag has a suffix such as `-beta.1`.
    pub fn is_prerelease(self) -> bool {
        self.version[self.numbers.len()..].starts_with('-')
    }

    /// Returns whether `release` belongs to the line that this tag follows, as `v4.2.1` belongs to `v4` and to `v4.2`.
    pub fn covers(self, release: VersionTag<'_>) -> bool {
        release.numbers.strip_prefix(self.numbers).is_some_and(|rest| rest.starts_with('.'))
    }

    /// Orders two tags by version. Tags that Semantic Versioning cannot read are ordered by their numbers alone.
    pub fn compare(self, other: VersionTag<'_>) -> Ordering {
        VersionOrder::Semver.compare(self.version, other.version).unwrap_or_else(|| self.numbers().cmp(other.numbers()))
    }

    fn numbers(self) -> impl Iterator<Item = u32> {
        self.numbers.split('.').filter_map(|number| number.parse().ok())
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn tag(name: &str) -> VersionTag<'_> {
        VersionTag::of(name).unwrap()
    }

    #[test]
    fn only_a_tag_with_three_numbers_is_a_full_version() {
        let table = [
            ("v4.2.1", Some(true)),
            ("0.35.0", Some(true)),
            ("v2.0.0-beta.1", Some(true)),
            ("v4", Some(false)),
            ("V4.2", Some(false)),
            ("v3-node20", Some(false)),
            ("main", None),
            ("release/v1", None),
            ("v4.", None),
            ("1234567890123456789012345678901234567890", None),
        ];
        for (name, is_full) in table {
            assert_eq!(VersionTag::of(name).map(VersionTag::is_full), is_full, "{name}");
        }
    }

    #[test]
    fn a_moving_tag_covers_only_its_own_line() {
        assert!(tag("v4").covers(tag("4.2.1")));
        assert!(tag("v4.2").covers(tag("v4.2.1")));
        assert!(!tag("v4").covers(tag("v45.0.0")));
        assert!(!tag("v4.2").covers(tag("v4.20.1")));
    }

    #[test]
    fn versions_are_ordered_by_their_numbers() {
        for (lower, higher) in [("v1.9.0", "v1.10.0"), ("v2.0.0-rc.1", "2.0.0"), ("v2024.01.9", "v2024.01.10"), ("1.2.3", "1.2.3.1")] {
            assert_eq!(tag(lower).compare(tag(higher)), Ordering::Less, "{lower} {higher}");
        }
    }
}
