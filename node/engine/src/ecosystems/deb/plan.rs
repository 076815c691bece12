//! Plans how to build a Debian source package: which of its packages, and with which versions installed. Pure.

use std::fmt;
use std::sync::{Arc, OnceLock};

use quorate_proto::result::Assist;

use crate::debian_archive::index::SourcePackage;
use crate::ecosystem::assist;
use crate::ecosystems::deb::binary_only::{Entry, Origin};
use crate::ecosystems::deb::release::{BuildInfo, Facts};
use crate::environment::Rootfs;

/// Where Debian's builders unpack sources. Some packages contain this path, so it must be the same.
pub const PLACE: &str = "/build/reproducible-path";

/// One way to build the package.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The versions in the build environment.
    pub versions: Versions,
    /// The packages to build from the source.
    pub parts: Parts,
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.versions {
            Versions::AsBuilt => "versions=as-built",
            Versions::OfSuite => "versions=of-suite",
        })?;
        f.write_str(match self.parts {
            Parts::Kind => " packages=of-kind",
            Parts::All => " packages=all",
        })
    }
}

/// Selects the versions in the build environment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Versions {
    /// The versions that the `.buildinfo` records.
    AsBuilt,
    /// The versions that the suite has now.
    OfSuite,
}

/// Selects the packages to build from the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parts {
    /// Those for all architectures or those for one, like the artifact. Debian's builders do the same.
    Kind,
    /// All of them, as in a maintainer's upload.
    All,
}

/// Everything that one build needs.
#[derive(Clone, Debug)]
pub struct BuildPlan {
    /// The source package.
    pub source: SourcePackage,
    /// The name of its `.dsc` file.
    pub dsc: String,
    /// The folder to unpack it into.
    pub folder: String,
    /// The value for `dpkg-buildpackage --build`.
    pub build: &'static str,
    /// The recorded environment to install, if any.
    pub buildinfo: Option<BuildInfo>,
    /// The changelog entry to add before the build, if any.
    pub binary_only: Option<Entry>,
    /// Settings that the source does not name.
    pub assists: Vec<Assist>,
    /// The root for the build. The fetch phase makes it.
    pub root: Arc<OnceLock<Rootfs>>,
}

/// Plans one attempt.
pub fn plan(facts: &Facts, source: &SourcePackage, attempt: Attempt) -> BuildPlan {
    let build = match attempt.parts {
        Parts::All => "binary",
        Parts::Kind if facts.binary.architecture == "all" => "all",
        Parts::Kind => "any",
    };
    let buildinfo = facts.buildinfo.clone().filter(|_| attempt.versions == Versions::AsBuilt);
    let mut assists = Vec::new();
    if let Some(buildinfo) = &buildinfo {
        let reason = "the versions of the build environment are those that its builder recorded";
        assists.push(assist("buildinfo", &buildinfo.digest.to_string(), reason));
    } else {
        let suites: Vec<_> = facts.suites.iter().zip(&facts.dates).map(|(suite, date)| format!("{} of {date}", suite.name)).collect();
        let reason = "no .buildinfo was used, so the build environment has the versions that the suite has now";
        assists.push(assist("suite-as-it-is", &suites.join("; "), reason));
    }
    assists.extend(facts.binary_only.as_ref().map(|entry| {
        let reason = match entry.origin {
            Origin::Published => "Debian rebuilt the package without a new source; the entry is from the published package",
            Origin::Written => "Debian rebuilt the package without a new source, and the published package has no entry of that",
        };
        assist("binary-only-changelog", &entry.version, reason)
    }));
    if needs_itself(source, &facts.binary.package) {
        let reason = "its source requires the package itself, which is then installed in the version that is being rebuilt";
        assists.push(assist("built-with-itself", &facts.binary.package, reason));
    }
    BuildPlan {
        source: source.clone(),
        dsc: source.dsc().map_or_default(|file| file.name.clone()),
        folder: source.folder(),
        build,
        buildinfo,
        binary_only: facts.binary_only.clone(),
        assists,
        root: Arc::default(),
    }
}

/// Whether the source requires the package that it builds.
fn needs_itself(source: &SourcePackage, package: &str) -> bool {
    let required = |(field, text): (&String, &String)| {
        let is_name = |c: char| c.is_ascii_alphanumeric() || "+-.".contains(c);
        let names = text.split([',', '|']).map(|one| one.trim_start().split(|c| !is_name(c)).next().unwrap_or_default());
        field.starts_with("Build-Depends") && names.into_iter().any(|name| name == package)
    };
    source.requires.iter().any(required)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_that_needs_its_own_package_is_recognised() {
        let source = |field: &str, text: &str| SourcePackage {
            source: "a".to_owned(),
            version: "1".to_owned(),
            directory: String::new(),
            files: Vec::new(),
            architectures: Vec::new(),
            requires: [(field.to_owned(), text.to_owned())].into(),
        };
        for (field, text, expected) in [
            ("Build-Depends", "debhelper (>= 9),\npython3-a:any <!nocheck> | b", true),
            ("Build-Depends-Indep", "x | python3-a", true),
            ("Build-Depends", "python3-a-doc, python3", false),
            ("Build-Conflicts", "python3-a", false),
        ] {
            assert_eq!(needs_itself(&source(field, text), "python3-a"), expected, "{text}");
        }
    }
}
