//! Finds the source of a Debian package in the signed `Sources` index.

use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, Material, ResolveError, SOURCE_BYTES_MAX};
use quorate_proto::FileName;
use quorate_proto::result::{FoundBy, SourceKind};
use quorate_registries::Http;
use quorate_registries::cache::Cache;

use crate::debian_archive::index::{self, SourcePackage};
use crate::debian_archive::{OF_THE_HOUR, Suite};
use crate::ecosystems::deb::release::{Facts, package_url};

/// The name of the index of source packages.
const SOURCES: &str = "main/source/Sources.xz";

/// Finds the source package in the suite of the artifact, else in the release's main suite.
pub async fn candidates(release: &Release<Facts>, http: &Http, cache: &Cache) -> Result<Vec<Candidate>, ResolveError> {
    let facts = &release.facts;
    for suite in facts.suites.iter().rev() {
        let signed = suite.signed(http, OF_THE_HOUR).await?;
        let (_, path) = suite.index(&signed, SOURCES, http, cache).await?;
        let (name, version) = (facts.binary.source.clone(), facts.binary.source_version.clone());
        let found = tokio::task::spawn_blocking(move || index::source(&path, &name, &version)).await;
        if let Some(package) = found.map_err(std::io::Error::other)?.map_err(unreadable)? {
            return Ok(vec![candidate(suite, &package, http, cache).await?]);
        }
    }
    let searched: Vec<_> = facts.suites.iter().map(|suite| suite.name.as_str()).collect();
    let (name, version) = (&facts.binary.source, &facts.binary.source_version);
    Err(ResolveError::None(format!("no source package {name} {version} in {}", searched.join(" and "))))
}

/// An index that cannot be read is the archive's fault. Other errors come from this machine's disk.
fn unreadable(error: std::io::Error) -> ResolveError {
    match error.kind() {
        std::io::ErrorKind::Other | std::io::ErrorKind::InvalidData => ResolveError::None(format!("{SOURCES} cannot be read: {error}")),
        _ => ResolveError::Disk(error),
    }
}

async fn candidate(suite: &Suite, package: &SourcePackage, http: &Http, cache: &Cache) -> Result<Candidate, ResolveError> {
    let none = |what: &str| ResolveError::None(format!("the source package {} {} {what}", package.source, package.version));
    let dsc = package.dsc().ok_or_else(|| none("has no .dsc"))?;
    if package.files.iter().map(|file| file.size_bytes).fold(0, u64::saturating_add) > SOURCE_BYTES_MAX {
        return Err(none(&format!("is larger than the limit of {SOURCE_BYTES_MAX} bytes")));
    }
    let mut files = Vec::new();
    for file in &package.files {
        let path = if let Some(path) = cache.get(file.digest) {
            path
        } else {
            let url = suite.address(&format!("{}/{}", package.directory, file.name))?;
            http.download(&url, Some(file.digest), file.size_bytes.max(1), cache).await.map_err(ResolveError::of_listed)?.path
        };
        files.push((file.name.parse::<FileName>().map_err(|error| none(&error.to_string()))?, path));
    }
    let uri = package_url(&package.source, &package.version, "source");
    let fetched_from = suite.address(&format!("{}/{}", package.directory, dsc.name))?.to_string();
    let candidate = Candidate::downloaded(SourceKind::SourceArchive, uri, dsc.digest, FoundBy::Archive, Material::Files(files));
    Ok(Candidate { fetched_from: Some(fetched_from), ..candidate })
}
