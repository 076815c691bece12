//! Finds the sources of a Python release outside of git: its source distribution, and Debian's source archives.

use std::str::FromStr as _;

use pep440_rs::Version;
use quorate_inspect::registry::pypi::release::{Facts, Target};
pub use quorate_inspect::registry::pypi::search::{PythonManifest, wanted};
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, Material, ResolveError, SOURCE_BYTES_MAX};
use quorate_proto::result::{FoundBy, SourceKind};
use quorate_registries::Http;
use quorate_registries::cache::Cache;

use crate::debian_archive::debian::Debian;
use crate::debian_archive::sources_index::Family;
use crate::debian_archive::upstream_sources::Sought;

/// Finds the source distribution that was published with a wheel.
pub async fn published(release: &Release<Facts>, http: &Http, cache: &Cache) -> Result<Vec<Candidate>, ResolveError> {
    if release.facts.target == Target::SourceDistribution {
        return Err(ResolveError::None("a source distribution cannot be its own source".to_owned()));
    }
    let none = || ResolveError::None("the index has no source distribution of this version".to_owned());
    let file = release.facts.source_distribution.as_ref().ok_or_else(none)?;
    let download = http.download(&file.url, file.sha256, SOURCE_BYTES_MAX, cache).await.map_err(ResolveError::of_listed)?;
    let material = Material::Archive { path: download.path, name: file.name.to_string() };
    Ok(vec![Candidate::downloaded(SourceKind::SourceDistribution, file.url.to_string(), download.digest, FoundBy::Index, material)])
}

/// Finds Debian's source archives of the release.
pub async fn archived(debian: &Debian, release: &Release<Facts>, http: &Http, cache: &Cache) -> Result<Vec<Candidate>, ResolveError> {
    let version = release.facts.version.clone();
    let is_version = |text: &str| Version::from_str(&text.replace('~', "")).is_ok_and(|upstream| upstream == version);
    let sought = Sought {
        family: Family::Python,
        name: release.package.name(),
        version: &version.to_string(),
        is_version: &is_version,
        source_distribution: release.facts.source_distribution.as_ref().and_then(|file| file.sha256),
        own: Some(release.digest).filter(|_| release.facts.target == Target::SourceDistribution),
    };
    debian.candidates(&sought, http, cache).await
}
