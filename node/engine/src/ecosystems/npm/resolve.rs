//! Finds the source of an npm release among Debian's `node-*` packages.

use std::io::Read as _;

use quorate_inspect::registry::npm::release::Facts;
pub use quorate_inspect::registry::npm::search::{NpmManifest, wanted};
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, Material, ResolveError};
use quorate_inspect::tarball;
use quorate_proto::result::SourceKind;
use quorate_registries::Http;
use quorate_registries::cache::Cache;
use quorate_registries::npm::packument::version;

use crate::debian_archive::debian::Debian;
use crate::debian_archive::sources_index::Family;
use crate::debian_archive::upstream_sources::Sought;

/// Finds Debian's source archives of the release.
pub async fn archived(debian: &Debian, release: &Release<Facts>, http: &Http, cache: &Cache) -> Result<Vec<Candidate>, ResolveError> {
    let wanted = release.facts.version.clone();
    let is_version = |text: &str| version(&text.replace('~', "-")).is_some_and(|upstream| upstream == wanted);
    let sought = Sought {
        family: Family::Node,
        name: release.facts.name.as_str(),
        version: &wanted.to_string(),
        is_version: &is_version,
        source_distribution: None,
        own: Some(release.digest),
    };
    let mut candidates = debian.candidates(&sought, http, cache).await?;
    for candidate in candidates.iter_mut().filter(|candidate| is_upload(candidate)) {
        candidate.source.kind = SourceKind::SourceDistribution;
    }
    Ok(candidates)
}

/// Whether Debian has signed the registry's own tarball, even if it packed it again. Only npm names its top folder so.
fn is_upload(candidate: &Candidate) -> bool {
    let Material::Archive { path, name } = &candidate.material else { return false };
    let first =
        || Some(tar::Archive::new(tarball::reader(path, name).ok()?.take(1 << 16)).entries().ok()?.next()?.ok()?.path().ok()?.into_owned());
    first().is_some_and(|path| path.starts_with("package"))
}
