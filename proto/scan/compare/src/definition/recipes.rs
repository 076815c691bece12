//! Reads a build definition of version 2, which has a recipe for a range of versions. Does no I/O.
//!
//! Only the rebuild engine knows the format of a recipe, so it stays a text here.

use std::path::PathBuf;

use quorate_proto::version::Versions;
use quorate_proto::{Digest, PackageType, Purl};
use serde::Deserialize;
use serde::de::IgnoredAny;

/// An operator's recipe for some versions of a package.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RecipeDefinition {
    /// The definition's file.
    pub path: PathBuf,
    /// The package, without a version.
    pub package: Purl,
    versions: Versions,
    /// Why the definition is needed.
    pub reason: String,
    /// The text of the recipe.
    pub recipe: String,
    /// The number of the file's lines before that text.
    pub lines_before: usize,
    /// The SHA-256 of the file.
    pub digest: Digest,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct RecipeText {
    /// The version of the format, which is 2.
    #[serde(rename = "version")]
    _version: IgnoredAny,
    /// The package URL, without a version.
    package: String,
    /// The range of versions, such as `>=1.2, <2`.
    versions: String,
    /// Why the definition is needed, in at most 2,048 bytes.
    reason: String,
    /// The recipe, as a block of TOML.
    recipe: String,
}

impl RecipeDefinition {
    /// Parses the `text` of the file at `path`, whose SHA-256 is `digest`.
    pub(super) fn parse(path: PathBuf, text: &str, digest: Digest) -> Result<Self, String> {
        let RecipeText { package, versions, reason, recipe, .. } = serde_saphyr::from_str(text).map_err(|error| error.to_string())?;
        let package: Purl = package.parse().map_err(|error| format!("package: {error}"))?;
        Self::check_type(&package).map_err(|reason| format!("package: {reason}"))?;
        if package.version().is_some() {
            return Err("package: name the package without a version, and write its versions under `versions`".to_owned());
        }
        let has_number = versions.contains(|letter: char| letter.is_ascii_digit());
        let versions = versions.parse().ok().filter(|_| has_number).ok_or("versions: write a version, or a range such as `>=1.2, <2`")?;
        let lines_before = text.lines().position(|line| line.starts_with("recipe:")).map_or(0, |place| place + 1);
        Ok(Self { path, package, versions, reason: super::checked_reason(&reason)?, recipe, lines_before, digest })
    }

    /// Refuses a package whose type takes no written recipe.
    pub fn check_type(package: &Purl) -> Result<(), String> {
        match package.kind() {
            Some(PackageType::Cargo | PackageType::Maven | PackageType::Npm | PackageType::Pypi) => Ok(()),
            _ => Err(format!("only packages of npm, PyPI, cargo and Maven take a recipe, and {package} is none of them")),
        }
    }

    /// Returns whether the recipe is for this release.
    pub fn covers(&self, release: &Purl) -> bool {
        let is_in_range = |version| self.versions.check(release.version_order(), version) == Ok(true);
        self.package == release.without_version() && release.version().is_some_and(is_in_range)
    }
}
