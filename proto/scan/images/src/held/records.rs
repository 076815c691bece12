//! Reads the releases that the records of packages name, such as `pom.properties` and `package.json`.

use std::io::Read as _;

use quorate_proto::{PackageType, Purl};
use serde_json::Value;

use crate::installed::is_npm_directory;
use crate::layer::TEXT_BYTES_MAX;

/// A member of an archive that names releases.
#[derive(Clone, Copy)]
pub(super) enum Member {
    Maven,
    Npm,
    Python,
    Vendored,
    Crate,
    Gem,
}

impl Member {
    /// The records that any archive may have.
    pub(super) fn at(path: &str) -> Option<Self> {
        let (folder, name) = path.rsplit_once('/')?;
        match name {
            "pom.properties" if folder.contains("META-INF/maven/") => Some(Self::Maven),
            "package.json" if is_npm_directory(folder) => Some(Self::Npm),
            "METADATA" | "PKG-INFO" if folder.to_ascii_lowercase().ends_with("-info") => Some(Self::Python),
            "PKG-INFO" if !folder.contains('/') => Some(Self::Python),
            _ if name.ends_with(".egg-info") => Some(Self::Python),
            _ => is_vendor_list(path).then_some(Self::Vendored),
        }
    }

    /// The same, and those with which the tar file of a registry names itself.
    pub(super) fn in_tar(path: &str) -> Option<Self> {
        match path.split_once('/') {
            Some((_, "package.json")) => Some(Self::Npm),
            Some((_, "Cargo.toml")) => Some(Self::Crate),
            None if path == "metadata.gz" => Some(Self::Gem),
            _ => Self::at(path),
        }
    }

    pub(super) fn releases(self, bytes: &[u8]) -> Vec<Purl> {
        let text = String::from_utf8_lossy(bytes);
        let text = text.trim_start_matches('\u{feff}');
        let one = match self {
            Self::Maven => maven(text),
            Self::Npm => npm(text),
            Self::Python => python(text),
            Self::Crate => cargo(text),
            Self::Gem => gem(bytes),
            Self::Vendored => return vendored(text),
        };
        one.into_iter().collect()
    }
}

/// Whether the file lists the libraries that a Python package has copied, as those of pip and setuptools do.
pub(super) fn is_vendor_list(path: &str) -> bool {
    let mut parts = path.rsplit('/');
    matches!(parts.next(), Some("vendor.txt" | "vendored.txt")) && parts.next().is_some_and(|folder| folder.contains("vendor"))
}

/// The releases in the lines `NAME==VERSION`.
pub(super) fn vendored(text: &str) -> Vec<Purl> {
    let pins = text.lines().filter_map(|line| line.split(['#', ';']).next()?.split_once("=="));
    pins.filter_map(|(name, version)| Purl::pypi(name.split('[').next()?.trim(), version.split_whitespace().next()?).ok()).collect()
}

/// The value of the first line `KEY=VALUE` or `KEY: VALUE`.
pub(super) fn field<'t>(text: &'t str, key: &str) -> Option<&'t str> {
    text.lines().filter_map(|line| line.split_once(['=', ':'])).find(|(own, _)| own.trim() == key).map(|(_, value)| value.trim())
}

pub(super) fn maven(text: &str) -> Option<Purl> {
    Purl::of("maven", &format!("{}/{}", field(text, "groupId")?, field(text, "artifactId")?), Some(field(text, "version")?)).ok()
}

fn npm(text: &str) -> Option<Purl> {
    let manifest: Value = serde_json::from_str(text).ok()?;
    PackageType::Npm.purl(manifest["name"].as_str()?, Some(manifest["version"].as_str()?)).ok()
}

pub(super) fn python(text: &str) -> Option<Purl> {
    Purl::pypi(field(text, "Name")?, field(text, "Version")?).ok()
}

/// Cargo rewrites a manifest when it packs a crate, so each key has a line of its own.
fn cargo(text: &str) -> Option<Purl> {
    let table = text.split_once("[package]")?.1;
    let quoted = |key| field(table, key)?.strip_prefix('"')?.split('"').next();
    PackageType::Cargo.purl(quoted("name")?, Some(quoted("version")?)).ok()
}

/// The specification is YAML in gzip. Its first `version` is an object, whose own `version` is on the next line.
fn gem(packed: &[u8]) -> Option<Purl> {
    let mut bytes = Vec::new();
    flate2::bufread::GzDecoder::new(packed).take(TEXT_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let version = field(text.split_once("\nversion:")?.1, "version")?.trim_matches(['"', '\'']);
    Purl::of("gem", field(&text, "name")?, Some(version)).ok()
}
