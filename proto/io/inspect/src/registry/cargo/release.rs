//! Reads facts about a published crate version from the index and from its only file.

pub mod archive;
pub mod fingerprint;

use std::collections::BTreeSet;

use quorate_proto::result::RegistryView;
use quorate_proto::{Purl, Timestamp};
use quorate_registries::cargo::index::{CrateName, Line, is_same};
use semver::Version;

use crate::release::ChoiceError;
pub use archive::Published;

/// Facts about how a published crate was made.
#[derive(Clone, Debug)]
pub struct Facts {
    /// The crate's name, in the spelling of its publisher.
    pub name: String,
    /// The version.
    pub version: Version,
    /// Facts from the published bytes.
    pub published: Published,
    /// Versions of cargo that may have packed it, the likeliest first. Only the rebuild engine fills this in.
    pub cargos: Vec<Version>,
    /// Minor versions of cargo that this machine already has. Only the rebuild engine fills this in.
    pub held: BTreeSet<u64>,
    /// The index line of the newest release, if it is later than this one.
    pub newest: Option<Line>,
}

/// The crate name of a package URL.
pub fn name_of(package: &Purl) -> Result<CrateName, ChoiceError> {
    package.name().parse().map_err(|_| ChoiceError::NoProject(Box::new(package.clone())))
}

/// The version of a package URL.
pub fn version_of(package: &Purl) -> Result<Version, ChoiceError> {
    let version = package.version().and_then(|version| Version::parse(version).ok());
    version.ok_or_else(|| ChoiceError::NoVersion(Box::new(package.clone())))
}

/// Finds the line of a version. Versions that differ only in build metadata are one version to a registry.
pub fn choose<'a>(lines: &'a [Line], package: &Purl, index: &str) -> Result<&'a Line, ChoiceError> {
    let (name, version) = (name_of(package)?, version_of(package)?);
    let unknown = || ChoiceError::UnknownVersion { package: Box::new(package.clone()), index: index.to_owned() };
    let all = || lines.iter().filter(|line| is_same(&line.name, name.as_str()));
    let exact = all().find(|line| line.version == version);
    exact.or_else(|| all().find(|line| line.version.cmp_precedence(&version).is_eq())).ok_or_else(unknown)
}

/// The newest release that is later than `line` and not yanked.
pub fn newest(lines: &[Line], line: &Line) -> Option<Line> {
    let later = lines.iter().filter(|other| other.version > line.version && !other.is_yanked);
    later.max_by_key(|other| (other.version.pre.is_empty(), &other.version)).cloned()
}

/// The registry's data about the file, for a result.
pub fn registry_view(line: &Line, url: String, observed_at: Timestamp) -> RegistryView {
    RegistryView {
        url,
        size_bytes: 0,
        index_checksum: Some(line.checksum),
        published_at: line.published_at.map(Timestamp::whole_seconds),
        observed_at,
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use quorate_registries::cargo::index::parse;

    #[test]
    fn a_version_is_chosen_by_its_precedence() {
        let line = |version: &str| format!(r#"{{"name":"demo","vers":"{version}","cksum":"{}"}}"#, "0".repeat(64));
        let text = [line("1.0.0"), line("1.0.1+build.2"), line("1.0.1-rc.1")].join("\n");
        let lines = parse(text.as_bytes(), &"demo".parse().unwrap()).unwrap();
        let chosen = |purl: &str| choose(&lines, &purl.parse().unwrap(), "index").map(|line| line.version.to_string()).ok();
        assert_eq!(chosen("pkg:cargo/demo@1.0.0").as_deref(), Some("1.0.0"));
        assert_eq!(chosen("pkg:cargo/demo@1.0.1").as_deref(), Some("1.0.1+build.2"));
        assert_eq!(chosen("pkg:cargo/demo@1.0.2"), None);
        assert_eq!(chosen("pkg:cargo/demo@1"), None);
        let later = |line: &Line| newest(&lines, line).map(|line| line.version.to_string());
        assert_eq!((later(&lines[0]).as_deref(), later(&lines[1])), (Some("1.0.1+build.2"), None));
    }
}
