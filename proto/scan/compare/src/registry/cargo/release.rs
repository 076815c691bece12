//! Looks up a crate version in the registry's index, and holds what the index and the `.crate` file reveal about it.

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
    /// The crate's name, spelled as it was published.
    pub name: String,
    /// The version.
    pub version: Version,
    /// The facts that were read from the `.crate` file.
    pub published: Published,
    /// The versions of cargo that could have packed the crate, most likely first. Only the rebuild engine fills this in.
    pub cargos: Vec<Version>,
    /// The minor versions of cargo that are already installed on this machine. Only the rebuild engine fills this in.
    pub held: BTreeSet<u64>,
    /// The index entry of the crate's newest release, if there is a later release than this one.
    pub newest: Option<Line>,
}

/// Parses the name in a package URL as a crate name.
pub fn name_of(package: &Purl) -> Result<CrateName, ChoiceError> {
    package.name().parse().map_err(|_| ChoiceError::NoProject(Box::new(package.clone())))
}

/// Parses the version in a package URL as a semantic version.
pub fn version_of(package: &Purl) -> Result<Version, ChoiceError> {
    let version = package.version().and_then(|version| Version::parse(version).ok());
    version.ok_or_else(|| ChoiceError::NoVersion(Box::new(package.clone())))
}

/// Finds the index entry of the release `package`.
///
/// If no version matches exactly, build metadata is ignored, because a registry treats `1.0.1` and `1.0.1+build.2` as one version.
pub fn choose<'a>(lines: &'a [Line], package: &Purl, index: &str) -> Result<&'a Line, ChoiceError> {
    let (name, version) = (name_of(package)?, version_of(package)?);
    let unknown = || ChoiceError::UnknownVersion { package: Box::new(package.clone()), index: index.to_owned() };
    let all = || lines.iter().filter(|line| is_same(&line.name, name.as_str()));
    let exact = all().find(|line| line.version == version);
    exact.or_else(|| all().find(|line| line.version.cmp_precedence(&version).is_eq())).ok_or_else(unknown)
}

/// Returns the newest release after `line` that is not yanked, preferring stable versions to pre-releases.
pub fn newest(lines: &[Line], line: &Line) -> Option<Line> {
    let later = lines.iter().filter(|other| other.version > line.version && !other.is_yanked);
    later.max_by_key(|other| (other.version.pre.is_empty(), &other.version)).cloned()
}

/// Returns the index's metadata about a crate file, in the form that a rebuild attestation records.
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
