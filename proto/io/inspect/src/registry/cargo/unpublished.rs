//! Adds a maintainer's unpublished crates to the index's responses, so that they can be checked as if they had been uploaded.

use std::path::Path;

use quorate_proto::Purl;
use quorate_registries::cache::Currency;
use quorate_registries::cargo::index::{CrateName, Line, Registry};
use semver::Version;

use super::{CrateRegistry, release};
use crate::registry::ListError;
use crate::release::unpublished::{Identity, UnpublishedError, page_or, top_member};

const MANIFEST: &str = "Cargo.toml";

impl CrateRegistry {
    /// Reads the name and version from a crate's `Cargo.toml`, and derives the file name that the registry will give the crate.
    pub(crate) fn identify(path: &Path) -> Result<Identity, UnpublishedError> {
        top_member(path, MANIFEST)?.as_deref().and_then(identity).ok_or(UnpublishedError::Manifest(MANIFEST))
    }

    /// Fetches the index entries of a crate's versions, and adds entries for the local files that the maintainer has not published yet.
    pub(crate) async fn lines(&self, registry: &Registry, package: &Purl, currency: Currency) -> Result<Vec<Line>, ListError> {
        let own: Vec<_> = self.unpublished.iter().filter(|file| file.is_of(package)).collect();
        let mut lines = page_or(registry.lines(&release::name_of(package)?, currency).await, (!own.is_empty()).then(Vec::new))?;
        for file in own {
            // The entry's raw text and dependencies can stay empty, because builds resolve dependencies against the real registry.
            lines.push(Line {
                text: String::new(),
                name: file.package.name().to_owned(),
                version: release::version_of(&file.package)?,
                checksum: file.digest,
                is_yanked: false,
                published_at: Some(file.published_at),
                dependencies: Vec::new(),
            });
        }
        Ok(lines)
    }
}

fn identity(manifest: &str) -> Option<Identity> {
    let manifest: toml::Table = toml::from_str(manifest).ok()?;
    let field = |key: &str| manifest.get("package")?.get(key)?.as_str();
    let (name, version) = (field("name")?.parse::<CrateName>().ok()?, Version::parse(field("version")?).ok()?.to_string());
    Some(Identity {
        package: Purl::of("cargo", name.as_str(), Some(&version)).ok()?,
        file: format!("{name}-{version}.crate").parse().ok()?,
    })
}
