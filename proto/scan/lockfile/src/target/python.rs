//! A version of `CPython` on a platform: which wheel it prefers, and which environment markers hold for it.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use pep508_rs::pep440_rs::{Version, VersionSpecifiers};
use pep508_rs::{MarkerTree, MarkerTreeKind, MarkerValueString, MarkerWarningKind};

use super::platform::{Platform, System};

/// Longest marker that is evaluated, in bytes. Longer ones count as true, because the work can grow exponentially.
pub(crate) const MARKER_BYTES_MAX: usize = 500;

/// Highest third number of a version of Python that is reckoned with.
const PATCH_MAX: u64 = 30;

/// A version of `CPython` 3.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Python {
    minor: u8,
    is_free_threaded: bool,
}

/// How much an installer likes a file. The lowest is installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// The places of its interpreter and its platform among those of the target, and its build number.
    Wheel(bool, usize, usize, Reverse<Option<u64>>),
    Source,
}

/// A Python on a platform.
#[derive(Debug, Clone)]
pub(super) struct Environment {
    platform: Platform,
    python: Python,
    /// The pairs of Python tag and ABI tag that it runs, the best first.
    interpreters: Vec<(String, String)>,
    /// The place of each platform tag.
    platforms: BTreeMap<String, usize>,
}

impl Python {
    /// Reads `3.12`, `3.12.4`, `312`, or `3.13t` for a free-threaded build.
    pub fn of_version(text: &str) -> Option<Self> {
        let (text, is_free_threaded) = text.strip_suffix('t').map_or((text, false), |text| (text, true));
        let rest = text.strip_prefix('3')?;
        let minor = rest.strip_prefix('.').unwrap_or(rest).split('.').next()?.parse().ok()?;
        Some(Self { minor, is_free_threaded })
    }

    /// Reads what `python -VV` prints. `None` for other interpreters than `CPython` 3.
    pub(super) fn of_banner(text: &str) -> Option<Self> {
        let version = text.strip_prefix("Python ").filter(|_| !text.contains("PyPy") && !text.contains("Graal"))?;
        Some(Self { is_free_threaded: text.contains("free-threading"), ..Self::of_version(version.split_whitespace().next()?)? })
    }

    /// The versions that are in use.
    pub(super) fn usual() -> impl Iterator<Item = Self> {
        (8..=15).map(|minor| Self { minor, is_free_threaded: false })
    }

    /// Whether a range such as `>=3.12` has a release of this version. One that cannot be read has all.
    pub(super) fn is_in(self, range: &str) -> bool {
        range.parse::<VersionSpecifiers>().ok().is_none_or(|range| self.releases().any(|release| range.contains(&release)))
    }

    fn releases(self) -> impl Iterator<Item = Version> {
        (0..=PATCH_MAX).map(move |patch| Version::new([3, u64::from(self.minor), patch]))
    }
}

impl fmt::Display for Python {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "3.{}{}", self.minor, if self.is_free_threaded { "t" } else { "" })
    }
}

impl Environment {
    /// Orders the tags as `packaging.tags.sys_tags` does.
    pub(super) fn new(platform: Platform, python: Python) -> Self {
        let Python { minor, is_free_threaded } = python;
        let (flag, stable) = if is_free_threaded { ("t", "abi3t") } else { (if minor < 8 { "m" } else { "" }, "abi3") };
        let own = [format!("cp3{minor}{flag}"), stable.to_owned(), "none".to_owned()].map(|abi| (format!("cp3{minor}"), abi));
        let older = (2..minor).rev().map(|older| (format!("cp3{older}"), stable.to_owned()));
        let any = [format!("py3{minor}"), "py3".to_owned()].into_iter().chain((0..minor).rev().map(|older| format!("py3{older}")));
        let interpreters = own.into_iter().chain(older).chain(any.map(|python| (python, "none".to_owned()))).collect();
        Self { platform, python, interpreters, platforms: platform.tags().into_iter().zip(0..).collect() }
    }

    /// The rank of a file with this name. `None` if it cannot be installed here.
    pub(super) fn rank(&self, name: &str) -> Option<Rank> {
        let name = name.to_ascii_lowercase();
        let Some(stem) = name.strip_suffix(".whl") else {
            return (![".egg", ".exe", ".msi", ".rpm", ".dmg"].iter().any(|ending| name.ends_with(ending))).then_some(Rank::Source);
        };
        let (build, pythons, abis, platforms) = match stem.split('-').collect::<Vec<_>>()[..] {
            [_, _, pythons, abis, platforms] => (None, pythons, abis, platforms),
            [_, _, build, pythons, abis, platforms] => (build.split(|c: char| !c.is_ascii_digit()).next(), pythons, abis, platforms),
            _ => return None,
        };
        let has = |tags: &str, wanted: &str| tags.split('.').any(|tag| tag == wanted);
        let interpreter = |is_pure: bool| {
            self.interpreters.iter().position(|(python, abi)| has(pythons, python) && has(abis, abi) && (!is_pure || abi == "none"))
        };
        let build = Reverse(build.and_then(|number| number.parse().ok()));
        match platforms.split('.').filter_map(|tag| self.platforms.get(tag)).min() {
            Some(platform) => Some(Rank::Wheel(false, interpreter(false)?, *platform, build)),
            None if has(platforms, "any") => Some(Rank::Wheel(true, interpreter(true)?, 0, build)),
            None => None,
        }
    }

    /// Whether a marker may hold: for some extras, some release of this Python, and some version of the kernel.
    pub(super) fn may_hold(&self, marker: &str) -> bool {
        if marker.len() > MARKER_BYTES_MAX || !marker.is_ascii() {
            return true;
        }
        // The parser drops a comparison that it does not understand, and reports that.
        let mut is_doubtful = false;
        let tree = MarkerTree::parse_reporter(marker, &mut |_: MarkerWarningKind, _: String| is_doubtful = true);
        tree.ok().is_none_or(|tree| is_doubtful || self.admits(&tree))
    }

    fn admits(&self, tree: &MarkerTree) -> bool {
        match tree.kind() {
            MarkerTreeKind::True => true,
            MarkerTreeKind::False => false,
            MarkerTreeKind::Version(node) => {
                node.edges().any(|(range, next)| self.python.releases().any(|release| range.contains(&release)) && self.admits(&next))
            }
            MarkerTreeKind::String(node) => {
                let value = self.value(node.key()).map(str::to_owned);
                node.children().any(|(range, next)| value.as_ref().is_none_or(|value| range.contains(value)) && self.admits(&next))
            }
            MarkerTreeKind::In(node) => self.follow(self.value(node.key()).map(|value| node.value().contains(value)), node.children()),
            MarkerTreeKind::Contains(node) => {
                self.follow(self.value(node.key()).map(|value| value.contains(node.value())), node.children())
            }
            MarkerTreeKind::Extra(node) => self.follow(None, node.children()),
        }
    }

    /// Follows the branch of the answer, or both if it is not known.
    fn follow(&self, answer: Option<bool>, mut branches: impl Iterator<Item = (bool, MarkerTree)>) -> bool {
        branches.any(|(branch, next)| answer.is_none_or(|answer| answer == branch) && self.admits(&next))
    }

    fn value(&self, key: &MarkerValueString) -> Option<&'static str> {
        Some(match (key.to_string().as_str(), self.platform.system) {
            ("implementation_name", _) => "cpython",
            ("platform_python_implementation", _) => "CPython",
            ("sys_platform", _) => self.platform.os(),
            ("platform_machine", _) => self.platform.machine(),
            ("os_name", System::Windows) => "nt",
            ("os_name", _) => "posix",
            ("platform_system", System::Windows) => "Windows",
            ("platform_system", System::Macos(..)) => "Darwin",
            ("platform_system", _) => "Linux",
            _ => return None,
        })
    }
}
