//! Adds a maintainer's unpublished crates to the index's responses, so that they can be checked as if they had been uploaded.

use std::path::Path;

use quorate_proto::{Digest, Purl, Timestamp};
use quorate_registries::address::AddressError;
use quorate_registries::cache::Currency;
use quorate_registries::cargo::index::{CrateName, Line, Registry, parse};
use semver::Version;
use serde_json::{Value, json};

use super::{CrateRegistry, release};
use crate::registry::ListError;
use crate::release::unpublished::{Identity, Unpublished, UnpublishedError, page_or, top_member};

const MANIFEST: &str = "Cargo.toml";
/// The tables of a manifest that affect the users of a crate, each with its `kind` in the index.
const DEPENDENCY_TABLES: [(&str, &str); 2] = [("dependencies", "normal"), ("build-dependencies", "build")];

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
            // The entry's raw text and dependencies can stay empty, because builds use `client_for_builds`.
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

    /// Returns the client that a build of `package` resolves its dependencies with.
    ///
    /// It also lists the other unpublished crates, because `cargo publish --workspace` uploads each crate after those that it needs.
    pub async fn client_for_builds(&self, package: &Purl) -> Result<Registry, AddressError> {
        let siblings = self.unpublished.iter().filter(|file| !file.is_of(package)).filter_map(index_line).collect();
        Ok(self.client_for(package).await?.with_unpublished(siblings))
    }
}

/// Returns the index entry that the registry will derive from an unpublished crate, or `None` if the crate cannot be read.
fn index_line(file: &Unpublished) -> Option<Line> {
    let manifest: Value = toml::from_str(&top_member(&file.path, MANIFEST).ok()??).ok()?;
    let entry = index_entry(&manifest, file.digest).to_string();
    let line = parse(entry.as_bytes(), &file.package.name().parse().ok()?).ok()?.pop()?;
    // A build sees only versions that were published before its own crate.
    Some(Line { published_at: Some(Timestamp::from_unix_seconds(0)), ..line })
}

/// Converts the manifest of a packed crate into the JSON of an index entry. cargo has already written each dependency as a table.
fn index_entry(manifest: &Value, checksum: Digest) -> Value {
    let targets = manifest["target"].as_object().into_iter().flatten().map(|(target, tables)| (Some(target), tables));
    let mut dependencies = Vec::new();
    for (target, tables) in [(None, manifest)].into_iter().chain(targets) {
        for (table, kind) in DEPENDENCY_TABLES {
            dependencies.extend(tables[table].as_object().into_iter().flatten().map(|(name, dependency)| {
                json!({
                    "name": name,
                    "package": dependency["package"],
                    "req": dependency["version"].as_str().or(dependency.as_str()).unwrap_or("*"),
                    "features": dependency["features"].as_array().cloned().unwrap_or_default(),
                    "optional": dependency["optional"] == true,
                    "default_features": dependency["default-features"] != false && dependency["default_features"] != false,
                    "target": target,
                    "kind": kind,
                    "registry": dependency["registry-index"],
                })
            }));
        }
    }
    let package = &manifest["package"];
    json!({
        "name": package["name"],
        "vers": package["version"],
        "deps": dependencies,
        "cksum": checksum.to_hex(),
        "features": manifest["features"].as_object().cloned().unwrap_or_default(),
        "yanked": false,
        "links": package["links"],
        "rust_version": package["rust-version"],
    })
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

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn an_index_entry_has_the_features_and_dependencies_that_users_of_the_crate_need() {
        let manifest = r#"
            package = { name = "common", version = "1.0.0" }
            features = { fast = ["dep:alias"] }
            dependencies.alias = { package = "real", version = "2", optional = true, default-features = false, features = ["std"] }
            dev-dependencies.testing = { version = "1" }
            target.'cfg(unix)'.build-dependencies.probe = { version = "=0.3.0" }
        "#;
        let entry = index_entry(&toml::from_str(manifest).unwrap(), Digest::of(b"crate"));
        let expected = json!([
            { "name": "alias", "package": "real", "req": "2", "features": ["std"], "optional": true, "default_features": false,
              "target": null, "kind": "normal", "registry": null },
            { "name": "probe", "package": null, "req": "=0.3.0", "features": [], "optional": false, "default_features": true,
              "target": "cfg(unix)", "kind": "build", "registry": null },
        ]);
        assert_eq!(entry["deps"], expected);
        assert_eq!(entry["features"], json!({ "fast": ["dep:alias"] }));
        let line = parse(entry.to_string().as_bytes(), &"common".parse().unwrap()).unwrap().remove(0);
        assert_eq!((line.version, line.checksum), (Version::new(1, 0, 0), Digest::of(b"crate")));
    }
}
