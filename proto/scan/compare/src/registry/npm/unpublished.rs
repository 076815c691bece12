//! Adds a maintainer's unpublished tarballs to the registry's responses, as if this machine had run `npm publish FILE`.

use std::io;
use std::path::Path;

use data_encoding::BASE64;
use quorate_proto::Purl;
use quorate_proto::result::Tool;
use quorate_registries::RegistryError;
use quorate_registries::cache::Currency;
use quorate_registries::npm::PackageName;
use quorate_registries::npm::packument::{Dist, Entry, Packument, version, word};
use serde_json::Value;
use sha2::{Digest as _, Sha512};
use url::Url;

use super::{NpmRegistry, release};
use crate::registry::ListError;
use crate::release::unpublished::{Identity, Unpublished, UnpublishedError, page_or};

impl NpmRegistry {
    /// Reads the name and version from a tarball's `package.json`, and derives the file name that the registry will give the tarball.
    pub(crate) fn identify(path: &Path) -> Result<Identity, UnpublishedError> {
        let manifest = release::read_description(path)?.manifest;
        identity(&manifest).ok_or(UnpublishedError::Manifest("package.json"))
    }

    /// Fetches the registry's metadata document for a package, and adds the local files that the maintainer has not published yet.
    pub(crate) async fn packument(&self, package: &Purl, currency: Currency) -> Result<Packument, ListError> {
        let own: Vec<_> = self.unpublished.iter().filter(|file| file.is_of(package)).collect();
        let (registry, name) = (self.client_for(package).await?, release::name_of(package)?);
        let mut packument = page_or(registry.packument(&name, currency).await, (!own.is_empty()).then(Packument::default))?;
        for file in own {
            let (version, tarball) = (release::version_of(&file.package)?.to_string(), registry.usual_tarball(&name, file.file.as_str())?);
            let entry = entry(file, &tarball, &self.uploader_tools)
                .await
                .map_err(|source| RegistryError::Disk { url: Box::new(tarball), source })?;
            packument.times.insert(version.clone(), file.published_at);
            packument.versions.insert(version, entry);
        }
        Ok(packument)
    }
}

fn identity(manifest: &Value) -> Option<Identity> {
    let name: PackageName = word(&manifest["name"])?.parse().ok()?;
    // Drop the build metadata after `+`, as `npm publish` does.
    let version = version(word(&manifest["version"])?.split('+').next()?)?.to_string();
    let file = format!("{}-{version}.tgz", name.bare()).parse().ok()?;
    Some(Identity { package: Purl::of("npm", name.as_str(), Some(&version)).ok()?, file })
}

/// Builds the packument entry that `npm publish` would send for a tarball: its `package.json` and checksum, and the versions of Node.js and
/// npm in `tools`.
async fn entry(file: &Unpublished, tarball: &Url, tools: &[Tool]) -> io::Result<Entry> {
    let path = file.path.clone();
    let read = move || io::Result::Ok((release::read_description(&path)?.manifest, Sha512::digest(std::fs::read(&path)?)));
    let (manifest, digest) = tokio::task::spawn_blocking(read).await??;
    let dist = Dist { tarball: tarball.as_str().into(), integrity: format!("sha512-{}", BASE64.encode(&digest)).into(), ..Dist::default() };
    let version_of = |name: &str| tools.iter().find(|tool| tool.name == name).map(|tool| tool.version.as_str()).into();
    Ok(Entry { dist, node_version: version_of("node"), npm_version: version_of("npm"), ..serde_json::from_value(manifest)? })
}
