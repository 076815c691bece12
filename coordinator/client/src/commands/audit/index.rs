//! Asks a Python index for a release's files, whose names and times a list of hashes does not give.

use std::path::Path;

use anyhow::Context as _;
use quorate_lockfile::Entry;
use quorate_lockfile::target::Names;
use quorate_registries::address::with_slash;
use quorate_registries::cache::Currency;
use quorate_registries::pypi::file_name::{Distribution, ProjectName};
use quorate_registries::pypi::simple::{self, ACCEPT, INDEX_BYTES_MAX, PublishedFile};
use quorate_registries::pypi::{Indexes, default_index};
use quorate_registries::{Http, RegistryError};

pub(super) struct Index {
    http: Http,
    indexes: Indexes,
}

impl Index {
    /// The index at this address, or else those that pip uses.
    pub(super) async fn open(address: Option<&str>) -> anyhow::Result<Self> {
        Ok(Self { http: Http::new()?, indexes: default_index(address, Path::new("python3")).await? })
    }

    /// The names of the files of a package's release.
    pub(super) async fn names(&self, entry: &Entry) -> anyhow::Result<Names> {
        Ok(self.files(entry).await?.iter().filter_map(|file| Some((file.sha256?, file.name.to_string()))).collect())
    }

    /// The files of a package's release, from the first index that has the project.
    pub(super) async fn files(&self, entry: &Entry) -> anyhow::Result<Vec<PublishedFile>> {
        let name = entry.purl.as_ref().and_then(|purl| purl.name().parse::<ProjectName>().ok());
        let Some((name, version)) = name.zip(entry.version.as_ref().and_then(|version| version.parse().ok())) else {
            return Ok(Vec::new());
        };
        for index in self.indexes.all() {
            let asking = || format!("asking the index for the files of {name}");
            let page = with_slash(index.clone()).join(&format!("{name}/"))?;
            let body = match self.http.bytes(&page, ACCEPT, Currency::Now, INDEX_BYTES_MAX).await {
                Err(RegistryError::NotFound { .. }) => continue,
                answer => answer.with_context(asking)?,
            };
            let project = simple::parse(&body.bytes, &body.url).map_err(anyhow::Error::msg).with_context(asking)?;
            let is_of_release = |file: &PublishedFile| {
                Distribution::parse(&file.name).is_some_and(|it| it.project == name.as_str() && it.version.eq(&version))
            };
            return Ok(project.files.into_iter().filter(is_of_release).collect());
        }
        Ok(Vec::new())
    }
}
