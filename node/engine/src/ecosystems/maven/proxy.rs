//! Serves a Maven repository to a build, and records what it serves. The release under test is withheld.

use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use quorate_inspect::registry::maven::repository::{METADATA, Repository};
use quorate_proto::{Digest, PackageType};
use quorate_registries::RegistryError;
use quorate_registries::address::below;
use quorate_registries::cache::Currency;
use quorate_rules::packaging::maven::pom::Coordinates;
use sha1::Digest as _;

use crate::proxy::{FetchedFile, Recorder, ServeError};

/// The proxy's port inside the sandbox.
pub(super) const PORT: u16 = 3141;
const FILE_BYTES_MAX: u64 = 256 << 20;

struct Shown {
    repository: Repository,
    /// The folder of the release under test.
    withheld: String,
    recorder: Recorder,
}

pub(super) fn routes(repository: Repository, own: &Coordinates, recorder: Recorder) -> Router {
    let withheld = format!("{}{}/", own.folder(), own.version);
    Router::new().fallback(answer).with_state(Arc::new(Shown { repository, withheld, recorder }))
}

async fn answer(State(shown): State<Arc<Shown>>, uri: Uri) -> Response {
    let asked = uri.path().trim_start_matches('/').replace("%2B", "+");
    let (path, is_checksum) = asked.strip_suffix(".sha1").map_or((&*asked, false), |path| (path, true));
    let sha1 = |bytes: &Bytes| data_encoding::HEXLOWER.encode(&sha1::Sha1::digest(bytes));
    // With the header, Maven does not ask for the checksum.
    let found = shown
        .file(path)
        .await
        .map(|file| file.map(|bytes| ([("x-checksum-sha1", sha1(&bytes))], if is_checksum { sha1(&bytes).into() } else { bytes })));
    shown.recorder.answer(path.rsplit_once('/').map_or("", |(folder, _)| folder), "application/octet-stream", found)
}

impl Shown {
    async fn file(&self, path: &str) -> Result<Option<Bytes>, ServeError> {
        let is_served = path.split('/').all(quorate_inspect::registry::maven::repository::is_plain)
            && !path.to_lowercase().starts_with(&self.withheld.to_lowercase());
        let Some(((folder, name), url)) = path.rsplit_once('/').zip(below(&self.repository.base, path)).filter(|_| is_served) else {
            return Ok(None);
        };
        let _permit = self.recorder.ask(folder).await?;
        let (http, limit) = (&self.repository.http, self.recorder.bytes_left().min(FILE_BYTES_MAX));
        let answer = match name {
            METADATA => http.bytes(&url, "*/*", Currency::Latest, limit).await.map(|body| body.bytes),
            _ => http.lasting(&url, limit).await,
        };
        let bytes = match answer {
            // Maven asks for much that need not exist.
            Err(RegistryError::NotFound { .. }) => return Ok(None),
            bytes => bytes?,
        };
        if name == METADATA {
            self.recorder.offer(folder, 0, false)?;
        } else if let Some(file) = fetched(path, url, &bytes) {
            self.recorder.hand_out(path, file)?;
        } else {
            return Ok(None);
        }
        Ok(Some(bytes))
    }
}

/// Describes the file at `group/artifact/version/name`.
pub(super) fn fetched(path: &str, url: url::Url, bytes: &[u8]) -> Option<FetchedFile> {
    let [name, version, artifact, group] = path.rsplitn(4, '/').collect::<Vec<_>>()[..] else { return None };
    let project = format!("{}:{artifact}", group.replace('/', "."));
    let uri = PackageType::Maven.purl(&project, Some(version)).ok()?.to_string();
    // Maven reads the POMs of many versions that it does not use.
    let version = if name.rsplit('.').next() == Some("pom") { String::new() } else { version.to_owned() };
    Some(FetchedFile { name: name.parse().ok()?, project, version, uri, url, digest: Digest::of(bytes), size_bytes: bytes.len() as u64 })
}
