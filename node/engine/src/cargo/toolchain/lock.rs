//! Decides what to change in the lock file of an old cargo, so that it builds here and packs like the official
//! build. Pure.
//!
//! The lock file in the crate was made on the day of the release. The official build used the one from about ten
//! weeks earlier, when the version left the main branch. That matters only for the crate that writes archives,
//! because its constants end up in them. All other dependencies stay locked while this machine's rustc compiles them.

use std::time::Duration;

use quorate_proto::Timestamp;
use quorate_registries::cargo::index::{CrateName, Line, is_same};
use semver::{Version, VersionReq};
use serde::Deserialize;

/// The crate that writes archives. Its constants are in their headers.
pub(super) const WRITER: &str = "tar";
/// The age of the official build's lock file at the release: six weeks of beta, and about four weeks between two
/// updates of the lock file on the main branch.
const LOCKED_BEFORE: Duration = Duration::from_hours(70 * 24);
/// Compiler messages before the name of a crate that failed, and before one that lacks something.
const FAILED: [&str; 2] = ["could not compile `", "failed to run custom build command for `"];
const LACKS: [&str; 3] = ["unresolved import `", "` in `", " in crate `"];
/// The crate that is being built.
const ITSELF: &str = "cargo";

/// A locked package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Package {
    /// Its name.
    pub(super) name: String,
    /// Its version.
    pub(super) version: Version,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct LockFile {
    package: Vec<PackageOnDisk>,
}

#[derive(Deserialize)]
struct PackageOnDisk {
    name: String,
    version: String,
}

/// Requirements of a version, as the index lists them.
#[derive(Deserialize)]
struct Requirements {
    deps: Vec<Requirement>,
}

#[derive(Deserialize)]
struct Requirement {
    name: String,
    req: String,
}

/// A change to a lock file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    /// Sets the crate that writes archives to the version of the official build.
    Lowered(CrateName),
    /// Updates a dependency that does not build here, and its own dependencies.
    Renewed(CrateName),
    /// Updates a dependency that lacks something cargo uses.
    Raised(CrateName),
    /// Updates everything except the crate that writes archives. Used if cargo fails and no dependency is named.
    All,
}

impl Change {
    /// The cargo arguments for this change. Some changes add `--precise` and a version.
    pub(super) fn arguments(&self) -> Vec<&str> {
        match self {
            Self::Renewed(name) => vec!["update", "--recursive", "--package", name.as_str()],
            Self::Lowered(name) | Self::Raised(name) => vec!["update", "--package", name.as_str()],
            Self::All => vec!["update"],
        }
    }
}

/// The version after the locked one. Not the newest: crates that are released together need matching versions.
pub(super) fn version_after(lines: &[Line], name: &CrateName, locked: &[Package]) -> Option<Version> {
    let own = version_of(name, locked)?;
    let after = lines.iter().map(|line| &line.version).filter(|version| version.pre.is_empty() && *version > own);
    after.min().cloned()
}

/// The locked version of a crate, the newest if there are several.
pub(super) fn version_of<'l>(name: &CrateName, locked: &'l [Package]) -> Option<&'l Version> {
    locked.iter().filter(|package| package.name == name.as_str()).map(|package| &package.version).max()
}

/// Describes the changes, with the versions from the new lock file.
pub(super) fn words(changes: &[Change], locked: &[Package]) -> Vec<String> {
    let one =
        |name: &CrateName| version_of(name, locked).map_or_else(|| format!("{name} (removed)"), |version| format!("{name} {version}"));
    let each = changes.iter().map(|change| match change {
        Change::Lowered(name) | Change::Raised(name) => one(name),
        Change::Renewed(name) => format!("{} and its dependencies", one(name)),
        Change::All => format!("everything except {WRITER} updated"),
    });
    each.collect()
}

/// The packages of a lock file; empty if it cannot be read.
pub(super) fn packages(text: &str) -> Vec<Package> {
    let file = toml::from_str::<LockFile>(text).unwrap_or_default();
    let package = |PackageOnDisk { name, version }| Some(Package { name, version: Version::parse(&version).ok()? });
    file.package.into_iter().filter_map(package).collect()
}

/// The version of the archive writer in the official build: the newest of its day that cargo's requirements allow.
/// `None` if the lock file already has it or an older one.
pub(super) fn writer_then(cargo: &Line, writers: &[Line], locked: &[Package]) -> Option<Version> {
    let locked_at = cargo.published_at?.unix_seconds() - i64::try_from(LOCKED_BEFORE.as_secs()).ok()?;
    let is_of_then = |time: &Timestamp| time.unix_seconds() < locked_at;
    let requirements = serde_json::from_str::<Requirements>(&cargo.text).ok()?;
    let is_asked_for = |version: &Version| {
        let mut all = requirements.deps.iter().filter(|requirement| requirement.name == WRITER);
        version.pre.is_empty() && all.all(|requirement| VersionReq::parse(&requirement.req).is_ok_and(|req| req.matches(version)))
    };
    let of_then = writers.iter().filter(|line| line.published_at.as_ref().is_some_and(is_of_then) && is_asked_for(&line.version));
    let newest = of_then.map(|line| &line.version).max()?;
    let own = locked.iter().find(|package| package.name == WRITER)?;
    (*newest < own.version).then(|| newest.clone())
}

/// Proposes changes for a failed build, based on the messages of cargo and rustc.
pub(super) fn changes(log: &str, locked: &[Package]) -> Vec<Change> {
    let mut changes: Vec<Change> = Vec::new();
    for name in named(log, &FAILED) {
        if name.as_str() == ITSELF {
            // cargo itself must stay as it is, so update the dependency that does not fit it.
            let lacking = named(log, &LACKS).into_iter().filter_map(|name| locked_as(&name, locked));
            changes.extend(lacking.map(Change::Raised));
        } else {
            changes.push(Change::Renewed(name));
        }
    }
    // The log names no dependency. Updating all of them is the last resort.
    if changes.is_empty() && named(log, &FAILED).iter().any(|name| name.as_str() == ITSELF) {
        changes.push(Change::All);
    }
    changes.sort();
    changes.dedup();
    changes
}

/// The crate names that follow any of `words` in a log.
fn named(log: &str, words: &[&str]) -> Vec<CrateName> {
    let behind = |word: &&str| log.split(*word).skip(1).filter_map(name_at).collect::<Vec<_>>();
    words.iter().flat_map(behind).collect()
}

fn name_at(text: &str) -> Option<CrateName> {
    text.split(['`', ' ', ':']).next()?.parse().ok()
}

/// Finds a dependency by the name that rustc uses, which has `_` instead of `-`.
fn locked_as(name: &CrateName, locked: &[Package]) -> Option<CrateName> {
    let found = locked.iter().find(|package| is_same(&package.name, name.as_str()) && package.name != ITSELF)?;
    found.name.parse().ok()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_registries::cargo::index::parse;

    fn line(name: &str, version: &str, day: &str, deps: &str) -> Line {
        let hex = "0".repeat(64);
        let text = format!(r#"{{"name":"{name}","vers":"{version}","deps":[{deps}],"cksum":"{hex}","pubtime":"{day}T12:00:00Z"}}"#);
        parse(text.as_bytes(), &name.parse().unwrap()).unwrap().remove(0)
    }

    fn locked(packages: &[(&str, &str)]) -> Vec<Package> {
        let package = |(name, version): &(&str, &str)| Package { name: (*name).to_owned(), version: version.parse().unwrap() };
        packages.iter().map(package).collect()
    }

    fn writers() -> Vec<Line> {
        let days = [("0.4.36", "2021-08-10"), ("0.4.37", "2021-08-12"), ("0.4.38", "2021-12-14")];
        days.iter().map(|(version, day)| line("tar", version, day, "")).collect()
    }

    #[test]
    fn the_archive_writer_is_the_one_from_ten_weeks_before_the_release() {
        let asks = |req: &str| line("cargo", "0.59.0", "2022-01-13", &format!(r#"{{"name":"tar","req":"{req}"}}"#));
        let then = |req: &str, own: &str| writer_then(&asks(req), &writers(), &locked(&[("tar", own)])).map(|version| version.to_string());
        assert_eq!(then("^0.4.35", "0.4.38").as_deref(), Some("0.4.37"));
        assert_eq!(then("=0.4.36", "0.4.38").as_deref(), Some("0.4.36"));
        assert_eq!(then("^0.4.38", "0.4.38"), None);
        assert_eq!(then("^0.4.35", "0.4.37"), None);
        assert_eq!(then("^0.4.35", "0.4.36"), None);
    }

    #[test]
    fn a_lock_file_lists_names_and_versions() {
        let text = "version = 4\n[[package]]\nname = \"tar\"\nversion = \"0.4.38\"\ndependencies = [\"libc\"]\n[metadata]\n\"x\" = \"y\"\n";
        assert_eq!(packages(text), locked(&[("tar", "0.4.38")]));
        assert!(packages("=").is_empty() && packages("").is_empty());
    }

    #[test]
    fn every_dependency_named_in_an_error_is_updated() {
        let log = "error: could not compile `time` (lib) due to 1 previous error\nwarning: x\n\
            error: failed to run custom build command for `openssl-sys v0.9.50`\nerror: could not compile `time` (lib) due to 2 errors\n";
        let names: Vec<_> = changes(log, &[]).into_iter().map(|change| change.arguments()[3].to_owned()).collect();
        assert_eq!(names, ["openssl-sys", "time"]);
        let built = locked(&[("openssl-sys", "0.9.118"), ("tar", "0.4.37")]);
        assert_eq!(words(&changes(log, &[]), &built), ["openssl-sys 0.9.118 and its dependencies", "time (removed) and its dependencies"]);
        assert_eq!(words(&[Change::Lowered("tar".parse().unwrap()), Change::All], &built), ["tar 0.4.37", "everything except tar updated"]);
        assert!(changes("error: could not compile `../x`", &[]).is_empty());
        assert!(changes("error: no such thing", &[]).is_empty());
    }

    #[test]
    fn a_dependency_that_lacks_something_cargo_uses_is_updated() {
        let log = "error[E0432]: unresolved import `cargo_util::registry`\n --> src/cargo/x.rs:1:1\nerror[E0425]: cannot find function `f` in crate `cargo`\nerror: could not compile `cargo` (lib)";
        let locked = locked(&[("cargo", "0.55.0"), ("cargo-util", "0.1.0")]);
        assert_eq!(changes(log, &locked), [Change::Raised("cargo-util".parse().unwrap())]);
        let lines: Vec<_> = ["0.1.2", "0.1.0", "0.1.1"].iter().map(|version| line("cargo-util", version, "2021-07-29", "")).collect();
        let after = version_after(&lines, &"cargo-util".parse().unwrap(), &locked);
        assert_eq!(after.map(|version| version.to_string()).as_deref(), Some("0.1.1"));
        assert_eq!(changes("error[E0597]: x\nerror: could not compile `cargo` (lib)", &locked), [Change::All]);
    }
}
