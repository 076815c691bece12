//! Decides whether two strings denote the same version. Does no I/O.

use std::str::FromStr as _;

use quorate_registries::pypi::project_name::normal_name;

/// The version rules of an ecosystem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VersionRule {
    /// PEP 440 for Python: `1.0` equals `1.0.0`, and `1.0-rc.1` equals `1.0rc1`.
    Pep440,
    /// Semantic versioning, as used by npm and crates.io.
    Semver,
}

/// Placeholder versions that projects commit in their manifests when a tool sets the real version at release time.
const PLACEHOLDERS: [&str; 7] =
    ["0", "0.0.0", "0.0.0-dev", "0.0.0-development", "0.0.0-semantic-release", "0.0.0-semantically-released", "0.0.0-semantic-released"];

/// The patch number that manifests have if the publisher counts the releases.
const ANY_PATCH: &str = "9999";

impl VersionRule {
    /// Returns whether `text` denotes the same version as `version`.
    ///
    /// Leading zeros are accepted, because tags of calendar versions have them (`2024.07.04`). A pre-release is a different version
    /// from its final release. A local suffix such as `+cpu` is ignored, because only the build adds it.
    pub fn is_same(self, text: &str, version: &str) -> bool {
        if text == version {
            return true;
        }
        match self {
            Self::Pep440 => {
                let parse = |text: &str| pep440_rs::Version::from_str(text).ok().map(pep440_rs::Version::without_local);
                parse(text).is_some_and(|parsed| Some(parsed) == parse(version))
            }
            Self::Semver => semantic(text).is_some_and(|parsed| Some(parsed) == semantic(version)),
        }
    }

    /// Returns whether the manifest version `text` is a placeholder such as `0.0.0`, and not the release's actual `version`.
    ///
    /// `1.2.9999` stands for any version `1.2.x`.
    pub fn is_placeholder(self, text: &str, version: &str) -> bool {
        let leaves_out_patch = text.strip_suffix(ANY_PATCH).is_some_and(|line| line.ends_with('.') && version.starts_with(line));
        (PLACEHOLDERS.contains(&text) || leaves_out_patch) && !self.is_same(text, version)
    }

    /// Returns whether two names refer to the same package under the ecosystem's normalisation rules.
    pub fn is_same_name(self, one: &str, other: &str) -> bool {
        match self {
            Self::Pep440 => normal_name(one) == normal_name(other),
            Self::Semver => one == other,
        }
    }
}

/// Parses a version into its three numbers and its pre-release suffix. Ignores build metadata, which does not distinguish versions.
fn semantic(text: &str) -> Option<([u64; 3], String)> {
    let text = text.split('+').next()?;
    let (numbers, pre) = text.split_once('-').unwrap_or((text, ""));
    let mut parsed = [0; 3];
    let mut parts = numbers.split('.');
    for (number, part) in parsed.iter_mut().zip(&mut parts) {
        let is_number = !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        *number = is_number.then(|| part.parse().ok()).flatten()?;
    }
    parts.next().is_none().then(|| (parsed, pre.to_ascii_lowercase()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_version_may_be_spelled_in_several_ways() {
        for (rule, text, version) in [
            (VersionRule::Pep440, "2024.07.04", "2024.7.4"),
            (VersionRule::Pep440, "1.0-rc.1", "1.0rc1"),
            (VersionRule::Pep440, "2.1.0", "2.1.0+cpu"),
            (VersionRule::Semver, "2024.07.04", "2024.7.4"),
            (VersionRule::Semver, "1.2", "1.2.0"),
            (VersionRule::Semver, "1.2.3+linux", "1.2.3"),
        ] {
            assert!(rule.is_same(text, version), "{text} {version}");
        }
    }

    #[test]
    fn a_pre_release_is_another_version() {
        for text in ["1.2.3-rc.1", "1.2.3rc1", "1.2.3.1", "1.2.4", "", ".", "1..3", "+1", "x"] {
            for rule in [VersionRule::Pep440, VersionRule::Semver] {
                assert!(!rule.is_same(text, "1.2.3"), "{text}");
            }
        }
    }

    #[test]
    fn only_a_release_of_that_version_is_named_by_a_placeholder() {
        assert!(VersionRule::Semver.is_placeholder("0.0.0-development", "1.2.3"));
        assert!(!VersionRule::Semver.is_placeholder("0.0.0", "0.0.0"));
        assert!(!VersionRule::Semver.is_placeholder("1.2.3", "1.2.4"));
        assert!(VersionRule::Semver.is_placeholder("0.7.9999", "0.7.34"));
        assert!(!VersionRule::Semver.is_placeholder("0.7.9999", "0.71.4"));
    }
}
