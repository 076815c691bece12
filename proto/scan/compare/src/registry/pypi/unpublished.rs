//! Adds a maintainer's unpublished files to the index's responses, so that they can be checked as if they had been uploaded.

use std::path::Path;

use pep440_rs::Version;
use quorate_proto::{FileName, Purl};
use quorate_registries::cache::Currency;
use quorate_registries::pypi::file_name::{Distribution, Kind};
use quorate_registries::pypi::project_name::normal_name;
use quorate_registries::pypi::simple::{Project, PublishedFile};
use quorate_registries::{Download, RegistryError};
use url::Url;

use super::PypiIndex;
use super::release::{self, fields, wheel_metadata};
use crate::registry::ListError;
use crate::release::unpublished::{Identity, Unpublished, UnpublishedError, page_or, top_member};

impl PypiIndex {
    /// Reads the name and version from the metadata of a wheel or source distribution. Fails if the file's name disagrees with the
    /// metadata, because an index takes both values from the file name.
    pub(crate) fn identify(path: &Path) -> Result<Identity, UnpublishedError> {
        let file: FileName = path.file_name().and_then(|name| name.to_str()?.parse().ok()).ok_or(UnpublishedError::Kind)?;
        let (manifest, text) = match path.extension() {
            Some(ending) if ending == "whl" => ("METADATA", wheel_metadata(path)),
            _ => ("PKG-INFO", top_member(path, "PKG-INFO")?),
        };
        let field = |name| fields(text.as_deref()?, name).next();
        let version = field("version").and_then(|text| text.parse::<Version>().ok());
        let (name, version) = field("name").zip(version).ok_or(UnpublishedError::Manifest(manifest))?;
        let is_it = |named: Distribution| named.project == normal_name(&name) && named.version == version && named.kind != Kind::SourceZip;
        if !Distribution::parse(&file).is_some_and(is_it) {
            return Err(UnpublishedError::Misnamed(format!("{name} {version}")));
        }
        let package = Purl::pypi(&name, &version.to_string()).map_err(|_| UnpublishedError::Manifest(manifest))?;
        Ok(Identity { package, file })
    }

    /// Fetches the list of a project's files, and adds the local files that the maintainer has not published yet.
    pub(crate) async fn project(&self, package: &Purl, currency: Currency) -> Result<Project, ListError> {
        let own: Vec<_> = self.unpublished.iter().filter(|file| file.is_of(package)).filter_map(listed).collect();
        let page = self.index_for(package).await?.project(&release::project_of(package)?, currency).await;
        let mut project = page_or(page, (!own.is_empty()).then(|| Project { files: Vec::new() }))?;
        project.files.extend(own);
        Ok(project)
    }

    /// Downloads a file that the index lists. For an unpublished file, returns the local copy instead.
    pub(crate) async fn get(&self, file: &PublishedFile, limit: u64) -> Result<Download, RegistryError> {
        match self.unpublished(file) {
            Some(own) if own.size_bytes > limit => Err(RegistryError::TooLarge { url: Box::new(file.url.clone()), limit }),
            Some(own) => Ok(own.download()),
            None => self.services.http.download(&file.url, file.sha256, limit, &self.services.cache).await,
        }
    }

    /// Returns the local unpublished file that has the same SHA-256 as `file`, if there is one.
    pub fn unpublished(&self, file: &PublishedFile) -> Option<&Unpublished> {
        self.unpublished.iter().find(|own| file.sha256 == Some(own.digest))
    }
}

fn listed(file: &Unpublished) -> Option<PublishedFile> {
    Some(PublishedFile {
        name: file.file.clone(),
        url: Url::from_file_path(&file.path).ok()?,
        sha256: Some(file.digest),
        size_bytes: Some(file.size_bytes),
        uploaded_at: Some(file.published_at),
        requires_python: None,
        provenance: None,
    })
}
