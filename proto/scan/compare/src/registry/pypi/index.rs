//! Reads Python package indexes over the simple repository API, in JSON (PEP 691, PEP 700) or in HTML (PEP 503).

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::Digest;
use quorate_registries::address::with_slash;
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::pypi::Indexes;
use quorate_registries::pypi::file_name::ProjectName;
use quorate_registries::pypi::simple::{self, ACCEPT, INDEX_BYTES_MAX, Project, PublishedFile};
use quorate_registries::{Download, Http, RegistryError};
use url::Url;

use crate::recent::Recent;

/// The minimum size, in bytes, of an index page whose parsed form is cached. Smaller pages are fast enough to parse again.
const KEPT_PAGE_BYTES_MIN: usize = 64 << 10;

/// A cache of large index pages in parsed form. It pays off because a job reads its project's page several times, and most builds read the
/// pages of the same build tools.
static PAGES: Recent<Arc<Project>> = Recent::brief(32 << 20, Duration::from_mins(10));

/// A client for a main package index and any extra indexes. The extra indexes are queried first.
#[derive(Clone, Debug)]
pub struct Registry {
    http: Http,
    extra: Vec<Url>,
    index: Url,
}

impl Registry {
    /// Creates a client for a single index. `index` is the base URL of its simple API.
    pub fn new(http: Http, index: Url) -> Self {
        Self::of(http, index.into())
    }

    /// Creates a client for several indexes.
    pub fn of(http: Http, indexes: Indexes) -> Self {
        Self { http, extra: indexes.extra.into_iter().map(with_slash).collect(), index: with_slash(indexes.main) }
    }

    /// Returns the base URL of the main index, which ends in a slash.
    pub fn index(&self) -> &Url {
        &self.index
    }

    /// Fetches the list of a project's files from the first index that has the project.
    ///
    /// Any error other than "not found" ends the search, because the next index may be public and must not learn the name of a private
    /// project.
    pub async fn project(&self, name: &ProjectName, currency: Currency) -> Result<Project, RegistryError> {
        for index in &self.extra {
            match self.project_in(index, name, currency).await {
                Err(RegistryError::NotFound { .. }) => {}
                answer => return answer,
            }
        }
        self.project_in(&self.index, name, currency).await
    }

    async fn project_in(&self, index: &Url, name: &ProjectName, currency: Currency) -> Result<Project, RegistryError> {
        let url = page(index, name)?;
        let body = self.http.bytes(&url, ACCEPT, currency, INDEX_BYTES_MAX).await?;
        match parse(&body.bytes, &body.url) {
            Ok(project) => Ok(project),
            Err(reason) => Err(self.http.unreadable(url, ACCEPT, reason).await),
        }
    }

    /// Removes a project's pages from the HTTP cache. Call this if a cached page lists files that no longer exist.
    pub async fn forget(&self, name: &ProjectName) {
        for url in self.extra.iter().chain([&self.index]).filter_map(|index| page(index, name).ok()) {
            self.http.forget(&url, ACCEPT).await;
        }
    }

    /// Downloads a file, and verifies its SHA-256 if the index lists one.
    pub async fn download(&self, file: &PublishedFile, limit: u64, cache: &Cache) -> Result<Download, RegistryError> {
        self.http.download(&file.url, file.sha256, limit, cache).await
    }
}

fn parse(bytes: &[u8], base: &Url) -> Result<Project, String> {
    if bytes.len() < KEPT_PAGE_BYTES_MIN {
        return simple::parse(bytes, base);
    }
    let question = Digest::of(format!("{} {base}", Digest::of(bytes)).as_bytes());
    if let Some(project) = PAGES.get(question) {
        return Ok(Project::clone(&project));
    }
    let project = simple::parse(bytes, base)?;
    PAGES.keep(question, Arc::new(project.clone()), bytes.len());
    Ok(project)
}

fn page(index: &Url, name: &ProjectName) -> Result<Url, RegistryError> {
    index.join(&format!("{name}/")).map_err(|error| RegistryError::Malformed {
        url: Box::new(index.clone()),
        reason: format!("`{name}` does not give a valid address: {error}"),
    })
}
