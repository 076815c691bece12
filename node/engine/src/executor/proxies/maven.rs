//! Serves a Maven repository to a build, and records what it serves. The release under test is withheld.
//!
//! So are its later versions and the other modules of its commit, which the build must make from source. Lists of versions end at the
//! time of the release, because Maven takes the newest version of a plugin or a range from them.

use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use quorate_inspect::registry::maven::repository::{METADATA, Repository, compare, is_plain, versions_in};
use quorate_proto::{Digest, PackageType, Timestamp};
use quorate_registries::RegistryError;
use quorate_registries::address::below;
use quorate_registries::cache::Currency;
use quorate_rules::packaging::maven::pom::Coordinates;
use sha1::Digest as _;

use crate::proxy::{FetchedFile, Recorder, ServeError};

/// The proxy's port inside the sandbox.
pub(crate) const PORT: u16 = 3141;
const FILE_BYTES_MAX: u64 = 256 << 20;
/// The maximum number of versions in one list whose upload times are asked for. A further one is offered, and is checked as a young input.
const DATED_VERSIONS_MAX: usize = 32;

/// What a build must not see of the repository.
#[derive(Clone, Debug)]
pub(crate) struct Withheld {
    /// The release under test, and the other modules of its commit at the same version. Their later versions are withheld too.
    pub(crate) modules: Vec<Coordinates>,
    /// The time of the release.
    pub(crate) cutoff: Option<Timestamp>,
}

struct Shown {
    repository: Repository,
    withheld: Withheld,
    recorder: Recorder,
}

pub(crate) fn routes(repository: Repository, withheld: Withheld, recorder: Recorder) -> Router {
    Router::new().fallback(answer).with_state(Arc::new(Shown { repository, withheld, recorder }))
}

impl Withheld {
    /// Returns whether the folder `group/artifact/version` is withheld.
    pub(crate) fn hides(&self, folder: &str) -> bool {
        let folder = folder.to_lowercase();
        let is_from = |version: &str, own: &str| !version.contains('/') && compare(version, &own.to_lowercase()).is_ge();
        self.modules
            .iter()
            .any(|own| folder.strip_prefix(&own.folder().to_lowercase()).is_some_and(|version| is_from(version, &own.version)))
    }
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
        let place = path.rsplit_once('/').filter(|(folder, _)| path.split('/').all(is_plain) && !self.withheld.hides(folder));
        let Some(((folder, name), url)) = place.zip(below(&self.repository.base, path)) else {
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
            return Ok(Some(self.as_of_release(folder, bytes).await?));
        }
        let Some(file) = fetched(path, url, &bytes) else { return Ok(None) };
        self.recorder.hand_out(path, file)?;
        Ok(Some(bytes))
    }

    /// Removes the versions that the build must not see from the list in `folder`. Other metadata is served as it is.
    async fn as_of_release(&self, folder: &str, metadata: Bytes) -> Result<Bytes, ServeError> {
        let Some(((group, artifact), all)) = folder.rsplit_once('/').zip(versions_in(&metadata)) else { return Ok(metadata) };
        let mut versions: Vec<_> = all.iter().filter(|version| !self.withheld.hides(&format!("{folder}/{version}"))).collect();
        for _ in 0..DATED_VERSIONS_MAX {
            let Some((newest, cutoff)) = versions.last().zip(self.withheld.cutoff) else { break };
            let release = Coordinates { group: group.replace('/', "."), artifact: artifact.to_owned(), version: (*newest).clone() };
            match self.repository.uploaded_at(&release, ".pom").await {
                Ok(uploaded_at) if uploaded_at.is_none_or(|time| time <= cutoff) => break,
                Err(error) if error.is_temporary() => return Err(error.into()),
                _ => versions.pop(),
            };
        }
        if versions.len() == all.len() {
            return Ok(metadata);
        }
        let newest = versions.last().map_or_default(|version| format!("<latest>{version}</latest><release>{version}</release>"));
        let listed: String = versions.iter().flat_map(|version| ["<version>", version, "</version>"]).collect();
        Ok(format!("<metadata><versioning>{newest}<versions>{listed}</versions></versioning></metadata>").into())
    }
}

/// Describes the file at `group/artifact/version/name`.
pub(crate) fn fetched(path: &str, url: url::Url, bytes: &[u8]) -> Option<FetchedFile> {
    let [name, version, artifact, group] = path.rsplitn(4, '/').collect::<Vec<_>>()[..] else { return None };
    let project = format!("{}:{artifact}", group.replace('/', "."));
    let uri = PackageType::Maven.purl(&project, Some(version)).ok()?.to_string();
    // Maven reads the POMs of many versions that it does not use.
    let version = if name.rsplit('.').next() == Some("pom") { String::new() } else { version.to_owned() };
    Some(FetchedFile { name: name.parse().ok()?, project, version, uri, url, digest: Digest::of(bytes), size_bytes: bytes.len() as u64 })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use quorate_registries::Http;
    use tokio::net::TcpListener;

    use super::*;

    /// Serves a repository in which each artifact has the versions 1.0 to 4.0. Version N is from N January 2024.
    async fn repository() -> Repository {
        let answer = async |uri: Uri| {
            let day = uri.path().split('/').find_map(|part| part.strip_suffix(".0")).unwrap_or("1");
            let weekday = ["Mon", "Tue", "Wed", "Thu"][day.parse::<usize>().unwrap() - 1];
            let versions: String = ["1.0", "2.0", "3.0", "4.0"].iter().flat_map(|version| ["<version>", version, "</version>"]).collect();
            let modified = format!("{weekday}, 0{day} Jan 2024 00:00:00 GMT");
            ([("last-modified", modified)], format!("<metadata><versions>{versions}</versions></metadata>"))
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let base = format!("http://{}/", listener.local_addr().unwrap()).parse().unwrap();
        tokio::spawn(async move { axum::serve(listener, Router::new().fallback(answer)).await });
        Repository { base, http: Http::new().unwrap() }
    }

    #[tokio::test]
    async fn a_build_sees_neither_its_own_modules_nor_versions_from_after_the_release() {
        let module =
            |artifact: &str| Coordinates { group: "org.example".to_owned(), artifact: artifact.to_owned(), version: "2.0".to_owned() };
        let withheld = Withheld { modules: vec![module("demo"), module("sibling")], cutoff: "2024-01-03T12:00:00Z".parse().ok() };
        let shown = Shown { repository: repository().await, withheld, recorder: Recorder::new() };
        for (release, is_served) in
            [("demo/1.0", true), ("demo/2.0", false), ("demo/3.0", false), ("Sibling/2.0", false), ("plugin/2.0", true)]
        {
            let file = shown.file(&format!("org/example/{release}/file.jar")).await.unwrap();
            assert_eq!(file.is_some(), is_served, "{release}");
        }
        for (artifact, expected) in [("sibling", &["1.0"][..]), ("plugin", &["1.0", "2.0", "3.0"])] {
            let metadata = shown.file(&format!("org/example/{artifact}/{METADATA}")).await.unwrap().unwrap();
            assert_eq!(versions_in(&metadata).unwrap(), expected, "{artifact}");
        }
    }
}
