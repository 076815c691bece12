//! Collects what is needed to search git for a crate's commit, and reads the name and version from a `Cargo.toml`.

use std::path::Path;

use serde::Deserialize;

use super::release::Facts;
use crate::git::{ManifestRule, Named, PublishedMember, VersionRule, Wanted, tar_members};
use crate::release::Release;

/// The file name of a crate's manifest.
pub const FILE: &str = "Cargo.toml";

#[derive(Default, Deserialize)]
#[serde(default)]
struct CargoToml {
    package: Option<PackageTable>,
    project: Option<PackageTable>,
    workspace: Option<WorkspaceTable>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PackageTable {
    name: Option<String>,
    version: Option<toml::Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct WorkspaceTable {
    package: PackageTable,
}

/// Reads the package's name and version from a `Cargo.toml`. Returns `None` if the manifest is invalid or defines no package.
///
/// `workspace` is the workspace's root manifest, from which the version may be inherited. As in cargo, a missing version means `0.0.0`.
pub fn named(bytes: &[u8], workspace: Option<&[u8]>) -> Option<Named> {
    let parsed = parse(bytes)?;
    let package = parsed.package.or(parsed.project)?;
    let own_workspace = parsed.workspace;
    let inherited = || {
        let above = own_workspace.or_else(|| parse(workspace?)?.workspace)?;
        above.package.version?.as_str().map(str::to_owned)
    };
    let version = match package.version {
        Some(toml::Value::String(version)) => Some(version),
        Some(toml::Value::Table(table)) if table.get("workspace").and_then(toml::Value::as_bool) == Some(true) => inherited(),
        Some(_) => None,
        None => Some("0.0.0".to_owned()),
    };
    Some(Named { name: package.name, version })
}

/// Returns whether a `Cargo.toml` has a `[workspace]` table.
pub fn is_workspace(bytes: &[u8]) -> bool {
    parse(bytes).is_some_and(|parsed| parsed.workspace.is_some())
}

fn parse(bytes: &[u8]) -> Option<CargoToml> {
    toml::from_str(&String::from_utf8_lossy(bytes)).ok()
}

/// Collects what is needed to search for the release's commit, including the files in its crate.
pub async fn wanted(release: &Release<Facts>) -> Wanted<'_> {
    let path = release.path.clone();
    // If the crate cannot be read, the search cannot compare files. It then ranks commits only by how it found them, such as by a tag.
    let members = tokio::task::spawn_blocking(move || members(&path)).await.unwrap_or_default();
    Wanted { members, ..without_members(release) }
}

pub(super) fn without_members(release: &Release<Facts>) -> Wanted<'_> {
    let Facts { name, version, published, .. } = &release.facts;
    Wanted {
        repositories: &published.repositories,
        directory: published.folder.as_deref(),
        commit: published.commit.as_deref(),
        names: vec![name.clone()],
        version: version.to_string(),
        published_at: release.registry.published_at,
        members: Vec::new(),
        versions: VersionRule::Semver,
        manifest: &CargoManifest,
        settings: &release.settings,
    }
}

/// Returns the files in a crate that cargo copied unchanged from the source. `Cargo.toml.orig` is returned as `Cargo.toml`, its name in the
/// repository.
fn members(path: &Path) -> Vec<PublishedMember> {
    let copied = |member: PublishedMember| match member.path.as_str() {
        "Cargo.toml" | "Cargo.lock" | ".cargo_vcs_info.json" => None,
        "Cargo.toml.orig" => Some(PublishedMember { path: FILE.to_owned(), ..member }),
        _ => Some(member),
    };
    tar_members(path, "crate.tar.gz").into_iter().filter_map(copied).collect()
}

/// Reads name and version from `Cargo.toml`, including inherited values.
#[derive(Clone, Copy, Debug)]
pub struct CargoManifest;

impl ManifestRule for CargoManifest {
    fn files(&self) -> &[&str] {
        &[FILE]
    }

    fn read(&self, _file: &str, bytes: &[u8], workspace: Option<&[u8]>) -> Option<Named> {
        named(bytes, workspace)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_version_is_inherited_from_the_workspace() {
        let own = b"[package]\nname = 'a'\nversion.workspace = true\n";
        let above = b"[workspace.package]\nversion = '1.2.3'\n";
        let version = |workspace: Option<&[u8]>| named(own, workspace).unwrap().version;
        assert_eq!(version(Some(above)).as_deref(), Some("1.2.3"));
        assert_eq!(version(None), None);
        assert_eq!(named(b"[workspace]\n", None), None);
        assert_eq!(named(b"[package]\nname = 'a'\n", None).unwrap().version.as_deref(), Some("0.0.0"));
        assert_eq!(named(b"\xff not toml", None), None);
    }
}
