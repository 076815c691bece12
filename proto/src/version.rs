//! Versions of packages, in the order of each ecosystem. Libraries do the comparing.

mod range;

use std::cmp::Ordering;
use std::iter;

pub use range::{Bound, UnorderedError, Versions, VersionsError};

/// Longest start of a version that [`Version::of`] tries to parse. It tries each length.
const HEAD_BYTES_MAX: usize = 64;

/// The rules by which an ecosystem orders versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VersionOrder {
    /// Python's PEP 440.
    Pep440,
    /// Precedence in Semantic Versioning. Missing numbers count as 0.
    Semver,
    /// Debian Policy, section 5.6.12.
    Dpkg,
}

impl VersionOrder {
    /// Compares two versions, ignoring a leading `v`. `None` if one is not valid by these rules.
    pub fn compare(self, one: &str, other: &str) -> Option<Ordering> {
        let (one, other) = (without_v(one), without_v(other));
        match self {
            Self::Pep440 => Some(python(one)?.cmp(&python(other)?)),
            Self::Semver => Some(semantic(one)?.cmp_precedence(&semantic(other)?)),
            Self::Dpkg => (is_debian(one) && is_debian(other)).then(|| deb_version::compare_versions(one, other)),
        }
    }

    /// The orders that may apply to a version of unknown origin, by its spelling and that of a bound.
    fn likely(version: &str, bound: &str) -> Vec<Self> {
        let normal = |text: &str| python(text).filter(|parsed| parsed.to_string() == text);
        let both = [without_v(version), without_v(bound)];
        // Debian marks a pre-release with `~`, and would put these after the release.
        let is_prerelease = |text: &str| {
            normal(text).is_some_and(|parsed| parsed.any_prerelease())
                || semantic(text).is_some_and(|parsed| parsed.pre.starts_with(char::is_alphabetic))
        };
        let is_plain = |text: &str| normal(text).is_some_and(|parsed| !parsed.is_local());
        let orders = [
            normal(both[0]).map(|_| Self::Pep440),
            semver::Version::parse(both[0]).ok().map(|_| Self::Semver),
            (!both.into_iter().any(is_prerelease) && !both.into_iter().all(is_plain)).then_some(Self::Dpkg),
        ];
        orders.into_iter().flatten().collect()
    }
}

/// A total order for lists. Versions that `order` cannot read come first.
pub fn list_order(order: Option<VersionOrder>, one: &str, other: &str) -> Ordering {
    let compare = |one, other| order?.compare(one, other);
    let key = |version| (compare(version, version).is_some(), Version::of(version));
    compare(one, other).unwrap_or_else(|| key(one).cmp(&key(other)))
}

/// Any text as a version of an unknown ecosystem. `3.1`, `3.1.0` and `v3.1` are equal.
///
/// Its order is good enough for lists. Whether a version is in a range is for [`Versions`] to say.
#[derive(Debug)]
pub struct Version {
    /// The longest start that is valid by PEP 440.
    head: Option<pep440_rs::Version>,
    /// The rest, as the upstream part of a Debian version.
    tail: String,
}

impl Version {
    /// Reads a version, which may have an epoch such as the 1 in `1:2.3` or `1!2.3`.
    pub fn of(version: &str) -> Self {
        let text = version.trim().to_lowercase().replace(':', "!").escape_default().to_string();
        let (head, end) = (1..=text.len().min(HEAD_BYTES_MAX)).rev().find_map(|end| Some((python(&text[..end])?, end))).unzip();
        Self { head, tail: format!("{}-0", &text[end.unwrap_or(0)..]) }
    }

    /// Whether it begins with all numbers of `stem`, as `3.10.7` does with `3.10`. A stem with more than numbers must be equal.
    pub fn begins_with(&self, stem: &Self) -> bool {
        match (&self.head, &stem.head) {
            (Some(own), Some(head)) if stem.tail == "-0" && *head == head.only_release().with_epoch(head.epoch()) => {
                own.epoch() == head.epoch() && own.release().iter().chain(iter::repeat(&0)).take(head.release().len()).eq(head.release())
            }
            _ => self == stem,
        }
    }
}

impl Ord for Version {
    fn cmp(&self, other: &Self) -> Ordering {
        self.head.cmp(&other.head).then_with(|| deb_version::compare_versions(&self.tail, &other.tail))
    }
}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Version {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Version {}

/// Whether people who write `wanted` mean `version`.
pub fn is_meant(version: &str, wanted: &str) -> bool {
    Version::of(as_written(version, wanted)) == Version::of(wanted)
}

/// The version without the epoch and the revision of a Debian package, as far as `wanted` has none.
pub fn as_written<'v>(version: &'v str, wanted: &str) -> &'v str {
    let version = match version.split_once(':') {
        Some((_, rest)) if !wanted.contains(':') => rest,
        _ => version,
    };
    match version.rsplit_once('-') {
        // `2.0.0-rc.1` has no revision.
        Some((upstream, revision)) if !wanted.contains('-') && begins_with_digit(revision) => upstream,
        _ => version,
    }
}

/// The version without the `v` that people and tags put before its first number.
pub fn without_v(version: &str) -> &str {
    version.strip_prefix(['v', 'V']).filter(|rest| begins_with_digit(rest)).unwrap_or(version)
}

fn begins_with_digit(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_digit())
}

fn python(text: &str) -> Option<pep440_rs::Version> {
    text.parse().ok()
}

fn semantic(text: &str) -> Option<semver::Version> {
    let (numbers, rest) = text.split_at(text.find(['-', '+']).unwrap_or(text.len()));
    format!("{numbers}{}{rest}", ".0".repeat(2_usize.saturating_sub(numbers.matches('.').count()))).parse().ok()
}

/// Checks the syntax. The library does not, and can panic on text that is not ASCII.
fn is_debian(text: &str) -> bool {
    let (epoch, rest) = text.split_once(':').unwrap_or(("0", text));
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || ".+-~:".contains(c);
    begins_with_digit(epoch)
        && epoch.parse::<u32>().is_ok()
        && begins_with_digit(rest)
        && !rest.ends_with('-')
        && rest.chars().all(is_allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_leave_out_zeros_epochs_and_revisions() {
        for (version, wanted, expected) in
            [("3.9.0", "3.9", true), ("4:12.2.0-3", "12.2", true), ("5.6.1-1", "5.6.1-2", false), ("2.0.0-rc.1", "2.0.0", false)]
        {
            assert_eq!(is_meant(version, wanted), expected, "{version} and {wanted}");
        }
    }

    #[test]
    fn versions_have_the_order_that_registries_have_in_common() {
        let rising = [
            "0.9",
            "1.0.dev1",
            "1.0a1",
            "1.0b2",
            "1.0rc1",
            "1.0",
            "1.0.post1",
            "1.0.1",
            "1.0.2",
            "1.0.2k",
            "1.0.10",
            "1.2~beta1",
            "1.2",
            "1.2-3",
            "2.0.0-rc.1",
            "2.0.0",
            "20230101",
            "1:0.1",
        ];
        for (at, earlier) in rising.iter().enumerate() {
            for later in &rising[at + 1..] {
                assert!(Version::of(earlier) < Version::of(later), "{earlier} {later}");
            }
        }
        for (one, other) in [("1.0", "1.0.0"), ("v3.10.1", "3.10.1"), ("1.0RC1", "1.0rc1"), ("1.0", "01.0"), ("0:1.2", "1.2")] {
            assert_eq!(Version::of(one), Version::of(other));
        }
    }
}
