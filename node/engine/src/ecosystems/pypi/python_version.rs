//! Chooses the Python of a build: the machine's own if the release runs on it, else another version. Pure.

use pep440_rs::{Version, VersionSpecifiers};
use quorate_proto::Timestamp;

use crate::executor::toolchains::python::MINORS;

/// The last minor version with `distutils` and `imp`, and the day on which the next one came out. Build tools from before that day need them.
const LAST_WITH_DISTUTILS: u64 = 11;
const DISTUTILS_END: i64 = 1_696_204_800;

/// The last minor version whose `gzip` and `tarfile` use the best compression by default.
const LAST_WITH_BEST_COMPRESSION: u64 = 14;

/// The minor version on GitHub's Linux runners, which builds a release whose workflow names none.
const OF_RUNNERS: u64 = 12;

/// What a release says about its Python.
#[derive(Clone, Copy, Debug)]
pub(super) struct Needs<'a> {
    /// The published `Requires-Python`.
    pub requires: Option<&'a str>,
    /// The published file's name.
    pub file: &'a str,
    /// The minor version in the release workflow.
    pub hinted: Option<u64>,
    /// When the release came out, which is the day of its build tools.
    pub released_at: Option<Timestamp>,
    /// The first bytes of the published file.
    pub header: &'a [u8],
}

impl Needs<'_> {
    /// The minor version to use in the place of the machine's, if that does not fit and another one does.
    pub(super) fn instead_of(&self, machine: &str) -> Option<u64> {
        let machine: Version = machine.parse().ok()?;
        let own = *machine.release().get(1)?;
        let newest = self.newest_of_publisher();
        if own <= newest && self.allows(&machine) {
            return None;
        }
        let fits = |minor: &u64| MINORS.contains(minor) && self.allows(&Version::new([3, *minor, 99]));
        let nearest = || MINORS.filter(fits).min_by_key(|minor| (*minor > newest, minor.abs_diff(OF_RUNNERS)));
        self.hinted.filter(|minor| *minor <= newest && fits(minor)).or_else(nearest).filter(|minor| *minor != own)
    }

    fn allows(&self, python: &Version) -> bool {
        let minor = python.release().get(1).copied().unwrap_or_default();
        let tags = self.file.strip_suffix(".whl").and_then(|name| name.rsplit('-').nth(2)).unwrap_or("py3");
        let is_exact = !self.file.contains("-abi3-");
        let fits = |tag: &str| match (tag.get(..3), tag.get(3..).and_then(|number| number.parse::<u64>().ok())) {
            (Some("cp3"), Some(wanted)) if is_exact => minor == wanted,
            (Some("cp3" | "py3"), Some(lowest)) => minor >= lowest,
            _ => true,
        };
        let requires = self.requires.and_then(|text| text.parse::<VersionSpecifiers>().ok());
        tags.split('.').any(fits) && requires.is_none_or(|allowed| allowed.contains(python))
    }

    /// Returns the newest minor version that can have made the published file.
    fn newest_of_publisher(&self) -> u64 {
        match self.header {
            _ if self.released_at.is_some_and(|at| at.unix_seconds() < DISTUTILS_END) => LAST_WITH_DISTUTILS,
            // The ninth byte of a gzip header is 2 for the best compression.
            [0x1f, 0x8b, _, _, _, _, _, _, 2, ..] => LAST_WITH_BEST_COMPRESSION,
            _ => *MINORS.end(),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use flate2::Compression;
    use flate2::write::GzEncoder;

    #[test]
    fn another_python_is_used_only_if_the_machines_does_not_fit() {
        for (requires, file, hinted, expected) in [
            (">=3.9", "a-1-py3-none-any.whl", Some(13), None),
            ("not valid", "a-1.tar.gz", None, None),
            (">=3.12.1", "a-1.tar.gz", None, Some(12)),
            (">=3.12", "a-1-py3-none-any.whl", Some(14), Some(14)),
            (">=3.13", "a-1-py3-none-any.whl", Some(12), Some(13)),
            (">=3.6,<3.10", "a-1-py2.py3-none-any.whl", None, Some(9)),
            ("<3", "a-1.tar.gz", None, None),
            (">=3", "a-1-py38-none-any.whl", None, None),
            (">=3", "a-1-py313-none-any.whl", None, Some(13)),
            (">=3", "a-1-cp310-none-any.whl", Some(12), Some(10)),
            (">=3", "a-1-cp39-abi3-linux_x86_64.whl", None, None),
        ] {
            assert_eq!(
                Needs { requires: Some(requires), file, hinted, released_at: None, header: &[] }.instead_of("3.11.7"),
                expected,
                "{requires} {file}"
            );
        }
    }

    #[test]
    fn a_release_from_before_python_3_12_gets_a_python_that_runs_its_build_tools() {
        let chosen = |seconds, hinted, machine| {
            let released_at = Some(Timestamp::from_unix_seconds(seconds));
            Needs { requires: None, file: "a-1-py3-none-any.whl", hinted, released_at, header: &[] }.instead_of(machine)
        };
        assert_eq!(chosen(DISTUTILS_END - 1, None, "3.15.1"), Some(11));
        assert_eq!(chosen(DISTUTILS_END - 1, Some(9), "3.15.1"), Some(9));
        assert_eq!(chosen(DISTUTILS_END - 1, None, "3.10.4"), None);
        assert_eq!(chosen(DISTUTILS_END, None, "3.15.1"), None);
    }

    #[test]
    fn a_source_distribution_gets_a_python_that_compresses_as_the_publishers_did() {
        let chosen = |level, requires, hinted, machine| {
            let header = GzEncoder::new(Vec::new(), Compression::new(level)).finish().unwrap();
            Needs { requires: Some(requires), file: "a-1.tar.gz", hinted, released_at: None, header: &header }.instead_of(machine)
        };
        assert_eq!(chosen(9, ">=3.9", None, "3.15.1"), Some(12));
        assert_eq!(chosen(9, ">=3.9", Some(14), "3.15.1"), Some(14));
        assert_eq!(chosen(9, ">=3.9", None, "3.11.7"), None);
        assert_eq!(chosen(6, ">=3.9", None, "3.15.1"), None);
        // A backend may choose the level itself, so the release's own requirement takes precedence.
        assert_eq!(chosen(9, ">=3.15", None, "3.15.1"), None);
        assert_eq!(chosen(9, ">=3.16", None, "3.15.1"), Some(16));
    }
}
