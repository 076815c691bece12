//! Describes an npm release to the git search, and finds its source among Debian's `node-*` packages.

use std::io::Read as _;

use quorate_proto::result::SourceKind;
use quorate_registries::Http;
use quorate_registries::cache::Cache;
use quorate_registries::npm::packument::{version, word};

use crate::archive::debian::Debian;
use crate::archive::sources_index::Family;
use crate::ecosystems::npm::release::{Facts, manifest};
use crate::release::Release;
use crate::resolve::debian::Sought;
use crate::resolve::git::{ManifestRule, Named, VersionRule, Wanted, tar_members};
use crate::resolve::{Candidate, Material, ResolveError};
use crate::source::unpack;

/// Describes the release to the git search.
pub async fn wanted(release: &Release<Facts>) -> Wanted<'_> {
    let path = release.path.clone();
    // If the file cannot be read, candidates are ordered only by how they were found.
    let members = tokio::task::spawn_blocking(move || tar_members(&path, "published.tgz")).await.unwrap_or_default();
    Wanted { members, ..without_members(release) }
}

pub(super) fn without_members(release: &Release<Facts>) -> Wanted<'_> {
    let Facts { name, version, repositories, directory, git_head, .. } = &release.facts;
    let mut names = vec![name.to_string()];
    for other in [name.bare().to_owned(), name.flat()] {
        if !names.contains(&other) {
            names.push(other);
        }
    }
    Wanted {
        repositories,
        directory: directory.as_deref(),
        commit: git_head.as_deref(),
        names,
        version: version.to_string(),
        published_at: release.registry.published_at,
        settings: &release.settings,
        members: Vec::new(),
        versions: VersionRule::Semver,
        manifest: &NpmManifest,
    }
}

/// Reads name and version from `package.json`.
#[derive(Clone, Copy, Debug)]
pub struct NpmManifest;

impl ManifestRule for NpmManifest {
    fn files(&self) -> &[&str] {
        &["package.json"]
    }

    fn read(&self, _file: &str, bytes: &[u8], _workspace: Option<&[u8]>) -> Option<Named> {
        let manifest = manifest(bytes);
        let text = |key: &str| word(&manifest[key]).map(str::to_owned);
        text("name").map(|name| Named { name: Some(name), version: text("version") })
    }
}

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
        || Some(tar::Archive::new(unpack::reader(path, name).ok()?.take(1 << 16)).entries().ok()?.next()?.ok()?.path().ok()?.into_owned());
    first().is_some_and(|path| path.starts_with("package"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_without_a_name_is_ignored() {
        let read = |text: &str| NpmManifest.read("package.json", text.as_bytes(), None);
        let named = Named { name: Some("@s/a".to_owned()), version: Some("1.0.0".to_owned()) };
        assert_eq!(read(r#"{"name":"@s/a","version":"1.0.0"}"#), Some(named));
        assert_eq!(read(r#"{"name":"a"}"#).and_then(|named| named.version), None);
        for text in ["{}", "[]", "", r#"{"name":7}"#] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
