//! The release of Go that the lines `go` and `toolchain` ask for.

use quorate_proto::Purl;

use crate::Entry;
use crate::met::Met;

/// The names under which Go's advisories list the standard library and the `go` command.
const NAMES: [&str; 2] = ["stdlib", "toolchain"];

/// Before this series, the line `go` names only a version of the language, and selects no release.
const FIRST_SELECTED: (u32, u32) = (1, 21);

/// A release of Go. Older ones sort first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Release {
    series: (u32, u32),
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Beta(u32),
    Candidate(u32),
    Patch(u32),
}

/// An entry for each of Go's own names, in the newest release that the directives ask for, and a fault for each one that is not valid.
pub(super) fn asked<'t>(directives: impl Iterator<Item = (usize, Vec<&'t str>)>) -> Vec<Met> {
    let (mut all, mut newest) = (Vec::new(), None);
    for (number, words) in directives {
        let release = match words.as_slice() {
            ["toolchain", "default"] => continue,
            ["go", version] => Release::parse(version),
            ["toolchain", name] => Release::named(name),
            ["go" | "toolchain", ..] => None,
            _ => continue,
        };
        match release {
            Some(release) if words[0] == "go" && release.series < FIRST_SELECTED => {}
            Some(release) => newest = newest.max(Some((release, number))),
            None => all.push(Met::not_read(number, "it names no version of Go")),
        }
    }
    if let Some((release, number)) = newest {
        all.extend(NAMES.map(|name| Met::at(number, Ok(release.entry(name)))));
    }
    all
}

/// Returns whether the version in a `go` line is of the same series as `minimum`, or of a later one.
pub(super) fn is_at_least(version: &str, minimum: &str) -> bool {
    Release::parse(version).zip(Release::parse(minimum)).is_some_and(|(release, minimum)| release.series >= minimum.series)
}

/// The standard library of a release of Go such as `go1.23.6`, as advisories name it.
pub fn standard_library(name: &str) -> Option<Purl> {
    Release::named(name)?.entry(NAMES[0]).purl
}

impl Release {
    /// Reads `go1.23.6`. A vendor's build has a suffix, as in `go1.23.6-custom`.
    fn named(name: &str) -> Option<Self> {
        Self::parse(name.strip_prefix("go")?.split(['-', '+', ' ']).next()?)
    }

    /// Reads `1.23.6` or `1.24rc1`. For `1.23`, Go fetches the first release of that series.
    fn parse(text: &str) -> Option<Self> {
        let (major, rest) = text.split_once('.')?;
        let (minor, rest) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len()));
        let stage = match rest.split_at(rest.find(|c: char| c.is_ascii_digit()).unwrap_or(rest.len())) {
            ("", _) => Stage::Patch(0),
            (".", number) => Stage::Patch(number.parse().ok()?),
            ("rc", number) => Stage::Candidate(number.parse().ok()?),
            ("beta", number) => Stage::Beta(number.parse().ok()?),
            _ => return None,
        };
        Some(Self { series: (major.parse().ok()?, minor.parse().ok()?), stage })
    }

    /// Advisories write the version as that of a module.
    fn entry(self, name: &str) -> Entry {
        let (major, minor) = self.series;
        let version = match self.stage {
            Stage::Beta(number) => format!("v{major}.{minor}.0-beta.{number}"),
            Stage::Candidate(number) => format!("v{major}.{minor}.0-rc.{number}"),
            Stage::Patch(number) => format!("v{major}.{minor}.{number}"),
        };
        let mut entry = Entry::new("golang", name, Some(&version));
        entry.installation.is_toolchain = true;
        entry
    }
}
