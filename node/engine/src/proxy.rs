//! The recording proxy: the only way out of the sandbox while a build fetches its inputs. It listens on a unix socket.
//!
//! Each ecosystem decides in its own room what its registry looked like at a given time. This module has what they share:
//! - every served file is checked against its index first, then recorded with its digest;
//! - the requests of one build are limited as a whole;
//! - a failing registry is answered with 502 and remembered, because it must not look like "no such version".

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use futures::stream;
use quorate_inspect::error::host_problem;
use quorate_proto::provenance::{BLOB_BYTES_MAX, ResourceDescriptor};
use quorate_proto::{Digest, FileName};
use quorate_registries::cache::Cache;
use quorate_registries::http::limiter::HostProblem;
use quorate_registries::traffic;
use quorate_registries::{Http, RegistryError};
use tokio::io::AsyncReadExt as _;
use tokio::net::UnixListener;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::JoinHandle;
use url::Url;

use crate::build_dir::{BuildError, Failure, clip};
use crate::sandbox::Network;

/// Largest file that a build may fetch.
pub const FILE_BYTES_MAX: u64 = 1 << 30;
/// Most bytes of all files that a build may fetch.
const FILES_BYTES_MAX: u64 = 4 << 30;
/// The maximum size of the files' entries in the provenance, which allows about 8,000 files. The envelope adds a third, and the rest is
/// for the recipe.
const NAMED_BYTES_MAX: usize = BLOB_BYTES_MAX / 16 * 11;
/// Most projects that a build may request, and most files that all their pages may list together.
const PROJECTS_MAX: usize = 8000;
const OFFERED_MAX: usize = 800_000;
/// Most project pages in memory at once.
const PAGES_AT_ONCE: usize = 4;
const FAILURE_BYTES_MAX: usize = 500;
const CHUNK_BYTES: usize = 64 << 10;

/// A file that the proxy served to a build.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedFile {
    /// The file name.
    pub name: FileName,
    /// The project, in its registry's spelling.
    pub project: String,
    /// The version.
    pub version: String,
    /// The release as a package URL, or the address if there is none.
    pub uri: String,
    /// The address from which the node downloaded it.
    pub url: Url,
    /// SHA-256 of its bytes.
    pub digest: Digest,
    /// Its size.
    pub size_bytes: u64,
}

/// Why a project could not be served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failed {
    /// The reason, in one line.
    pub reason: String,
    /// Whether a retry may succeed.
    pub hope: Hope,
}

/// Whether a retry may succeed after a registry failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hope {
    /// It may, at any time.
    Always,
    /// It may within a day: see [`RegistryError::is_contradiction`].
    Soon,
    /// It will not.
    Never,
}

/// The files, requests and failures of a proxy.
#[derive(Clone, Debug, Default)]
pub struct Served {
    /// Served files, by the proxy's own name for each.
    pub files: BTreeMap<String, FetchedFile>,
    /// Requested projects.
    pub asked: BTreeSet<String>,
    /// The first failure of each project that failed.
    pub failures: BTreeMap<String, Failed>,
    /// Projects whose files have no upload times, so that newer versions could not be hidden.
    pub unfiltered: BTreeSet<String>,
}

/// A running proxy. Dropping it stops it.
#[derive(Debug)]
pub struct Proxy {
    socket: PathBuf,
    recorder: Recorder,
    task: JoinHandle<()>,
    _folder: tempfile::TempDir,
}

/// Records what a proxy's handlers serve, and enforces the build's limits. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Recorder {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    pages: Semaphore,
    log: Mutex<Log>,
}

#[derive(Debug, Default)]
struct Log {
    served: Served,
    offered: usize,
    bytes: u64,
    named_bytes: usize,
}

/// Why a request was refused.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The registry failed.
    #[error(transparent)]
    Registry(#[from] RegistryError),
    /// A cached file could not be read.
    #[error("cannot read a cached file")]
    Disk(#[from] io::Error),
    /// The build exceeded one of its limits.
    #[error("the build requests more than {limit} {what}")]
    Budget {
        /// The unit that is limited.
        what: &'static str,
        /// The limit.
        limit: u64,
    },
}

impl FetchedFile {
    /// Returns the file's entry in a provenance.
    pub(crate) fn descriptor(&self) -> ResourceDescriptor {
        let descriptor = ResourceDescriptor::file(self.name.as_str(), self.uri.clone(), self.digest);
        descriptor.with("fetchedFrom", self.url.as_str()).with("sizeBytes", self.size_bytes).with("version", self.version.as_str())
    }
}

impl Proxy {
    /// Starts a proxy with these routes, on a socket of its own.
    pub fn start(routes: impl FnOnce(Recorder) -> Router) -> io::Result<Self> {
        // The path must be short, because the address of a unix socket has at most 107 bytes.
        let folder = tempfile::Builder::new().prefix("quorate-").tempdir()?;
        let socket = folder.path().join("index");
        let listener = UnixListener::bind(&socket)?;
        let recorder = Recorder::new();
        let count = traffic::current();
        let counted = middleware::from_fn(move |request: Request, next: Next| traffic::within(count.clone(), next.run(request)));
        let routes = routes(recorder.clone()).layer(counted);
        let task = tokio::spawn(async move {
            if let Err(error) = axum::serve(listener, routes).await {
                tracing::warn!(%error, "the build proxy stopped");
            }
        });
        Ok(Self { socket, recorder, task, _folder: folder })
    }

    /// The socket's path.
    pub fn socket(&self) -> &Path {
        &self.socket
    }

    /// The network of a command that reaches this proxy on `port`, and nothing else.
    pub(crate) fn network(&self, port: u16) -> Network {
        Network::Proxy { socket: self.socket.clone(), port }
    }

    /// The files, requests and failures so far.
    pub fn served(&self) -> Served {
        self.recorder.log().served.clone()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Recorder {
    pub(crate) fn new() -> Self {
        Self { shared: Arc::new(Shared { pages: Semaphore::new(PAGES_AT_ONCE), log: Mutex::default() }) }
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        // After a panic the record is still consistent, because each entry is added in one step.
        self.shared.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a request for a project. Hold the permit while the project's page is in memory.
    pub async fn ask(&self, project: &str) -> Result<SemaphorePermit<'_>, ServeError> {
        self.log().ask(project)?;
        Ok(self.shared.pages.acquire().await.map_err(io::Error::other)?)
    }

    /// Records a page that lists `files` files.
    pub fn offer(&self, project: &str, files: usize, is_filtered: bool) -> Result<(), ServeError> {
        self.log().offer(project, files, is_filtered)
    }

    /// Size limit for the next file of this build.
    pub fn bytes_left(&self) -> u64 {
        FILES_BYTES_MAX.saturating_sub(self.log().bytes).min(FILE_BYTES_MAX)
    }

    /// Records a file before it is served under the name `key`.
    pub fn hand_out(&self, key: &str, fetched: FetchedFile) -> Result<(), ServeError> {
        self.log().hand_out(key, fetched)
    }

    /// Records a failure and makes the answer to the build. The answer omits the reason, which may contain text from hosts that
    /// the build must not reach.
    pub fn failed(&self, project: &str, error: &ServeError) -> Response {
        let mut reason = describe(error);
        clip(&mut reason, FAILURE_BYTES_MAX);
        file_under(&reason, if let ServeError::Registry(error) = error { error.host_problem() } else { None });
        let failed = Failed { reason, hope: error.hope() };
        self.log().served.failures.entry(project.to_owned()).or_insert(failed);
        error.status().into_response()
    }

    /// Answers a request for a page or file of `project`, and records a failure. `None` is "not found".
    pub(crate) fn answer(&self, project: &str, content_type: &str, found: Result<Option<impl IntoResponse>, ServeError>) -> Response {
        match found {
            Ok(Some(body)) => ([("content-type", content_type)], body).into_response(),
            Ok(None) => StatusCode::NOT_FOUND.into_response(),
            Err(error) => self.failed(project, &error),
        }
    }

    /// Gets a file with a known SHA-256 from the cache, or else from `url`.
    pub async fn bring(&self, url: &Url, digest: Digest, http: &Http, cache: &Cache) -> Result<PathBuf, ServeError> {
        Ok(http.download(url, Some(digest), self.bytes_left(), cache).await?.path)
    }
}

impl ServeError {
    fn hope(&self) -> Hope {
        match self {
            Self::Registry(error) if !error.is_temporary() => Hope::Never,
            Self::Registry(error) if error.is_contradiction() => Hope::Soon,
            Self::Registry(_) | Self::Disk(_) => Hope::Always,
            Self::Budget { .. } => Hope::Never,
        }
    }

    fn status(&self) -> StatusCode {
        match self {
            Self::Registry(_) | Self::Disk(_) => StatusCode::BAD_GATEWAY,
            Self::Budget { .. } => StatusCode::FORBIDDEN,
        }
    }
}

impl Log {
    fn ask(&mut self, project: &str) -> Result<(), ServeError> {
        if self.served.asked.len() >= PROJECTS_MAX && !self.served.asked.contains(project) {
            return Err(ServeError::Budget { what: "projects", limit: PROJECTS_MAX as u64 });
        }
        self.served.asked.insert(project.to_owned());
        Ok(())
    }

    fn offer(&mut self, project: &str, files: usize, is_filtered: bool) -> Result<(), ServeError> {
        if self.offered + files > OFFERED_MAX {
            return Err(ServeError::Budget { what: "listed files", limit: OFFERED_MAX as u64 });
        }
        if !is_filtered {
            self.served.unfiltered.insert(project.to_owned());
        }
        self.offered += files;
        Ok(())
    }

    fn hand_out(&mut self, key: &str, fetched: FetchedFile) -> Result<(), ServeError> {
        if self.served.files.get(key).is_some_and(|before| before.digest == fetched.digest) {
            return Ok(());
        }
        let budget = |what, limit| Err(ServeError::Budget { what, limit });
        let bytes = self.bytes.saturating_add(fetched.size_bytes);
        let named_bytes = self.named_bytes + serde_json::to_vec(&fetched.descriptor()).map_err(io::Error::other)?.len() + ",".len();
        if self.served.files.contains_key(key) {
            return budget("files of one name", 1);
        } else if bytes > FILES_BYTES_MAX {
            return budget("bytes", FILES_BYTES_MAX);
        } else if named_bytes > NAMED_BYTES_MAX {
            return budget("bytes of names and addresses", NAMED_BYTES_MAX as u64);
        }
        (self.bytes, self.named_bytes) = (bytes, named_bytes);
        self.served.files.insert(key.to_owned(), fetched);
        Ok(())
    }
}

/// Blames the registry if one of its failures may pass. Else returns `None`: then the build itself is at fault.
pub fn blame<'a>(failures: impl Iterator<Item = &'a Failed>) -> Option<BuildError> {
    let passing: Vec<_> = failures.filter(|failed| failed.hope != Hope::Never).collect();
    let reasons = passing.iter().map(|failed| failed.reason.as_str()).collect::<Vec<_>>().join("; ");
    match passing.iter().all(|failed| failed.hope == Hope::Soon) {
        _ if passing.is_empty() => None,
        true => Some(BuildError::Contradiction(reasons)),
        false => {
            file_under(&reasons, passing.iter().find_map(|failed| HostProblem::filed_under(&failed.reason)));
            Some(BuildError::Registry(reasons))
        }
    }
}

/// Formats an error with all of its causes on one line.
pub(crate) fn describe(error: &(dyn std::error::Error + 'static)) -> String {
    let text = quorate_inspect::error::describe(error);
    file_under(&text, host_problem(error));
    text
}

/// Keeps the problem of a host for [`BuildError::host_problem`], because that error holds only text.
fn file_under(text: &str, problem: Option<HostProblem>) {
    if let Some(problem) = problem {
        problem.file_under(text);
    }
}

/// Blames a failed fetch on the registry if it failed too. Sandbox violations are reported before registry failures.
pub(crate) fn blame_or<'a>(failure: Failure, failures: impl Iterator<Item = &'a Failed>) -> BuildError {
    blame(failures).filter(|_| failure.violations.is_empty()).unwrap_or(BuildError::Failed(failure))
}

/// Streams a file as the body of an answer.
pub fn stream_of(file: tokio::fs::File) -> Body {
    Body::from_stream(stream::try_unfold(file, |mut file| async move {
        let mut chunk = vec![0; CHUNK_BYTES];
        let count = file.read(&mut chunk).await?;
        chunk.truncate(count);
        Ok::<_, io::Error>((count > 0).then_some((chunk, file)))
    }))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn fetched(at: usize, size_bytes: u64, address_bytes: usize) -> FetchedFile {
        let name: FileName = format!("a-{at}.tar.gz").parse().unwrap();
        let url = format!("https://registry.example/{}", "x".repeat(address_bytes)).parse().unwrap();
        let digest = Digest::of(name.as_str().as_bytes());
        FetchedFile { name, project: "a".to_owned(), version: at.to_string(), uri: String::new(), url, digest, size_bytes }
    }

    #[test]
    fn a_registry_is_blamed_for_a_contradiction_only_if_nothing_else_may_pass() {
        let blamed = |all: &[Hope]| {
            let failures: Vec<_> = all.iter().map(|hope| Failed { reason: "a".to_owned(), hope: *hope }).collect();
            blame(failures.iter())
        };
        assert!(blamed(&[]).is_none() && blamed(&[Hope::Never]).is_none());
        assert!(matches!(blamed(&[Hope::Soon, Hope::Never]), Some(BuildError::Contradiction(reason)) if reason == "a"));
        assert!(matches!(blamed(&[Hope::Soon, Hope::Always]), Some(BuildError::Registry(reason)) if reason == "a; a"));
    }

    #[test]
    fn a_build_that_fetches_too_much_is_refused() {
        for (size_bytes, address_bytes, expected) in [(1, 100, 8000..10_000), (1 << 30, 10, 4..5), (1, 2000, 1000..1500)] {
            let mut log = Log::default();
            let count = (0..20_000).take_while(|at| log.hand_out(&at.to_string(), fetched(*at, size_bytes, address_bytes)).is_ok()).count();
            assert!(expected.contains(&count), "{count}");
            let entries: Vec<_> = log.served.files.values().map(FetchedFile::descriptor).collect();
            assert!(serde_json::to_vec(&entries).unwrap().len() / 3 * 4 < BLOB_BYTES_MAX, "the provenance must name every file");
            assert!(log.hand_out("0", fetched(0, size_bytes, address_bytes)).is_ok(), "the same again costs nothing");
        }
        let mut log = Log::default();
        let asked = (0..20_000).take_while(|at| log.ask(&format!("a{at}")).is_ok()).count();
        assert_eq!(asked, PROJECTS_MAX);
    }
}
