//! Serves Python package indexes as they were at a given moment, over the simple repository API.
//!
//! Files published at or after that moment are hidden. Files yanked today are shown as not yanked. The release that is
//! being rebuilt is always hidden.

pub mod page;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use axum::Router;
use axum::body::Body;
use axum::extract::{Path as UrlPath, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use pep440_rs::Version;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::pypi::file_name::{Distribution, ProjectName};
use quorate_registries::pypi::simple::Project;
use quorate_registries::pypi::simple::PublishedFile;
use quorate_registries::{Http, RegistryError};

use crate::proxy::{FetchedFile, Recorder, ServeError, stream_of};
use quorate_inspect::registry::pypi::index::Registry;

/// Package indexes as they were before a moment.
#[derive(Clone, Debug)]
pub struct TimeMachine {
    /// The registries, in order. Only the first one that has a project answers for it.
    pub registries: Vec<Registry>,
    /// The moment. Files published at or after it are hidden. `None` shows the index of today.
    pub cutoff: Option<Timestamp>,
    /// The release to hide at any moment.
    pub withheld: Withheld,
    /// The HTTP client.
    pub http: Http,
    /// The cache for downloads.
    pub cache: Cache,
}

/// The release that is being rebuilt. A build that could download it would prove nothing.
#[derive(Clone, Debug)]
pub struct Withheld {
    /// Its project. This version, later versions and everything uploaded after it are hidden.
    pub project: ProjectName,
    /// Its version.
    pub version: Version,
    /// Its digest. A file with this digest is hidden under every name.
    pub digest: Digest,
    /// When it was uploaded.
    pub uploaded_at: Option<Timestamp>,
    /// Releases of other projects to hide, because the build must go without them.
    pub others: Vec<Purl>,
}

#[derive(Debug)]
struct Shared {
    machine: TimeMachine,
    recorder: Recorder,
    offered: Mutex<BTreeMap<Digest, (ProjectName, PublishedFile)>>,
}

impl TimeMachine {
    /// HTTP routes for the recording proxy.
    pub fn routes(self, recorder: Recorder) -> Router {
        let shared = Arc::new(Shared { machine: self, recorder, offered: Mutex::default() });
        Router::new().route("/simple/{project}/", get(project)).route("/files/{digest}/{name}", get(file)).with_state(shared)
    }

    /// Fetches a project from the first registry that has it. Mixing registries would let one of them add files to a project
    /// of the other.
    pub(crate) async fn project(&self, name: &ProjectName) -> Result<Option<Project>, RegistryError> {
        for registry in &self.registries {
            match self.then(registry, name).await {
                Err(RegistryError::NotFound { .. }) => {}
                answer => return answer.map(Some),
            }
        }
        Ok(None)
    }

    /// Fetches a project's page. If it has no upload times, a cached copy cannot show what is missing, so it is fetched again.
    async fn then(&self, registry: &Registry, name: &ProjectName) -> Result<Project, RegistryError> {
        let project = registry.project(name, Currency::before(self.cutoff)).await?;
        let tells = self.cutoff.is_none() || project.files.iter().any(|file| file.uploaded_at.is_some());
        if tells { Ok(project) } else { registry.project(name, Currency::Now).await }
    }
}

impl Shared {
    async fn project(&self, name: &ProjectName) -> Result<Option<Project>, ServeError> {
        let _permit = self.recorder.ask(name.as_str()).await?;
        Ok(self.machine.project(name).await?)
    }

    fn offer(&self, name: &ProjectName, visible: &page::Visible<'_>) -> Result<(), ServeError> {
        self.recorder.offer(name.as_str(), visible.files.len(), !visible.unfiltered)?;
        let offered = visible.files.iter().filter_map(|file| Some((file.sha256?, (name.clone(), (*file).clone()))));
        self.offered.lock().unwrap_or_else(PoisonError::into_inner).extend(offered);
        Ok(())
    }

    fn offered(&self, digest: Digest) -> Option<(ProjectName, PublishedFile)> {
        self.offered.lock().unwrap_or_else(PoisonError::into_inner).get(&digest).cloned()
    }
}

async fn project(State(shared): State<Arc<Shared>>, UrlPath(name): UrlPath<String>, headers: HeaderMap) -> Response {
    let Ok(name) = name.parse::<ProjectName>() else { return StatusCode::NOT_FOUND.into_response() };
    let known = match shared.project(&name).await {
        Ok(Some(project)) => project,
        Ok(None) => return StatusCode::NOT_FOUND.into_response(),
        Err(error) => return shared.recorder.failed(name.as_str(), &error),
    };
    let visible = page::visible(&name, &known, shared.machine.cutoff, &shared.machine.withheld);
    if let Err(error) = shared.offer(&name, &visible) {
        return shared.recorder.failed(name.as_str(), &error);
    }
    let accept = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    page::render(name.as_str(), &visible.files, accept).into_response()
}

async fn file(State(shared): State<Arc<Shared>>, UrlPath((digest, name)): UrlPath<(String, String)>) -> Response {
    let digest = Digest::from_hex(&digest).ok();
    let offered = digest.and_then(|digest| Some((digest, shared.offered(digest)?)));
    let Some((digest, (project, file))) = offered.filter(|(_, (_, file))| file.name.as_str() == name) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    match bring(&shared, &file, digest).await {
        Ok(body) => ([(header::CONTENT_TYPE, "application/octet-stream")], body).into_response(),
        Err(error) => {
            // The page lists a file that is gone. Do not keep it in the cache, so that the next attempt reads a new one.
            if matches!(error, ServeError::Registry(RegistryError::NotFound { .. })) {
                futures::future::join_all(shared.machine.registries.iter().map(|registry| registry.forget(&project))).await;
            }
            shared.recorder.failed(project.as_str(), &error)
        }
    }
}

async fn bring(shared: &Shared, file: &PublishedFile, digest: Digest) -> Result<Body, ServeError> {
    let path = shared.recorder.bring(&file.url, digest, &shared.machine.http, &shared.machine.cache).await?;
    let opened = tokio::fs::File::open(&path).await?;
    let size_bytes = opened.metadata().await?.len();
    shared.recorder.hand_out(file.name.as_str(), fetched(file, digest, size_bytes))?;
    Ok(stream_of(opened))
}

/// Describes a file that a build gets, for its provenance.
pub(crate) fn fetched(file: &PublishedFile, digest: Digest, size_bytes: u64) -> FetchedFile {
    let distribution = Distribution::parse(&file.name);
    let project = distribution.as_ref().map_or_default(|d| d.project.clone());
    let version = distribution.map_or_default(|d| d.version.to_string());
    let uri = Purl::pypi(&project, &version).map_or_else(|_| file.url.to_string(), |purl| purl.to_string());
    FetchedFile { name: file.name.clone(), project, version, uri, url: file.url.clone(), digest, size_bytes }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::proxy::Proxy;

    #[tokio::test]
    async fn a_project_name_that_is_an_address_is_not_fetched() {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let inner = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let secret = inner.local_addr().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let index = format!("http://{secret}/simple").parse().unwrap();
        let machine = TimeMachine {
            registries: vec![Registry::new(Http::new().unwrap(), index)],
            cutoff: None,
            withheld: Withheld {
                project: "demo".parse().unwrap(),
                version: "1".parse().unwrap(),
                digest: Digest::of(b""),
                uploaded_at: None,
                others: Vec::new(),
            },
            http: Http::new().unwrap(),
            cache: Cache::open(folder.path()).unwrap(),
        };
        let proxy = Proxy::start(|recorder| machine.routes(recorder)).unwrap();
        for name in [format!("http:%2F%2F{secret}%2Fx"), format!("%2F%2F{secret}"), "..".to_owned(), "%2e%2e%2fx".to_owned()] {
            let mut stream = tokio::net::UnixStream::connect(proxy.socket()).await.unwrap();
            let request = format!("GET /simple/{name}/ HTTP/1.1\r\nhost: index\r\nconnection: close\r\n\r\n");
            stream.write_all(request.as_bytes()).await.unwrap();
            let mut answer = String::new();
            stream.read_to_string(&mut answer).await.unwrap();
            assert!(answer.starts_with("HTTP/1.1 404"), "{name}: {answer}");
        }
        assert!(proxy.served().asked.is_empty() && proxy.served().failures.is_empty());
        drop(inner);
    }
}
