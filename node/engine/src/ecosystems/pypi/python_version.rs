//! Chooses the Python of a build: the machine's own if the release runs on it, else another version. Pure.

use pep440_rs::{Version, VersionSpecifiers};
use quorate_proto::Timestamp;

use crate::executor::toolchains::python::MINORS;

/// The last minor version with `distutils` and `imp`, and the day on which the next one came out. Build tools from before that day need them.
const LAST_WITH_DISTUTILS: u64 = 11;
const DISTUTILS_END: i64 = 1_696_204_800;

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
}

impl Needs<'_> {
    /// The minor version to use in the place of the machine's, if that does not fit and another one does.
    pub(super) fn instead_of(&self, machine: &str) -> Option<u64> {
        let machine: Version = machine.parse().ok()?;
        let own = *machine.release().get(1)?;
        let fits = |minor: &u64| self.allows(&Version::new([3, *minor, 99]));
        let nearest = || MINORS.filter(fits).min_by_key(|minor| minor.abs_diff(own));
        if self.allows(&machine) { None } else { self.hinted.filter(|minor| MINORS.contains(minor) && fits(minor)).or_else(nearest) }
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
        let runs_tools = minor <= LAST_WITH_DISTUTILS || self.released_at.is_none_or(|at| at.unix_seconds() >= DISTUTILS_END);
        tags.split('.').any(fits) && requires.is_none_or(|allowed| allowed.contains(python)) && runs_tools
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
                Needs { requires: Some(requires), file, hinted, released_at: None }.instead_of("3.11.7"),
                expected,
                "{requires} {file}"
            );
        }
    }

    #[test]
    fn a_release_from_before_python_3_12_gets_a_python_that_runs_its_build_tools() {
        let chosen = |seconds, hinted, machine| {
            let released_at = Some(Timestamp::from_unix_seconds(seconds));
            Needs { requires: None, file: "a-1-py3-none-any.whl", hinted, released_at }.instead_of(machine)
        };
        assert_eq!(chosen(DISTUTILS_END - 1, None, "3.15.1"), Some(11));
        assert_eq!(chosen(DISTUTILS_END - 1, Some(9), "3.15.1"), Some(9));
        assert_eq!(chosen(DISTUTILS_END - 1, None, "3.10.4"), None);
        assert_eq!(chosen(DISTUTILS_END, None, "3.15.1"), None);
    }
}
