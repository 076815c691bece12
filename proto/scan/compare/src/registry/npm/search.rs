//! Collects what is needed to search git for the commit of an npm release.

use quorate_registries::npm::packument::word;

use crate::git::{ManifestRule, Named, VersionRule, Wanted, tar_members};
use crate::registry::npm::release::{Facts, manifest};
use crate::release::Release;

/// Collects what is needed to search for the release's commit, including the files in its tarball.
pub async fn wanted(release: &Release<Facts>) -> Wanted<'_> {
    let path = release.path.clone();
    // If the tarball cannot be read, the search cannot compare files. It then ranks commits only by how it found them, such as by a tag.
    let members = tokio::task::spawn_blocking(move || tar_members(&path, "published.tgz")).await.unwrap_or_default();
    Wanted { members, ..without_members(release) }
}

pub(crate) fn without_members(release: &Release<Facts>) -> Wanted<'_> {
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
