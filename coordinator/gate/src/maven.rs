//! Maven artifacts, for Maven and Gradle. A POM is refused only if something speaks against it. Lists, checksums and
//! signatures pass. Everything else is judged.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::get;
use quorate_proto::Purl;
use quorate_registries::RegistryError;
use quorate_registries::address::{below, with_slash};
use quorate_registries::cache::Currency;
use quorate_registries::integrity::Integrity;
use quorate_registries::private::registry_of;
use url::Url;

use crate::decide::Offer;
use crate::files::Origin;
use crate::gate::{Asked, Gate};
use crate::refusal::{as_problem, missing, unavailable};

/// Endings of files that name the dependencies of a release.
const DESCRIPTIONS: [&str; 2] = ["pom", "module"];
/// Endings of other files in which nothing is installed.
const UNJUDGED: [&str; 6] = ["xml", "asc", "md5", "sha1", "sha256", "sha512"];
const CHECKSUM_BYTES_MAX: u64 = 4 << 10;

#[derive(Clone)]
struct Maven {
    gate: Arc<Gate>,
    repository: Url,
}

/// The routes below the address of the gate's Maven repository.
pub(crate) fn routes(gate: Arc<Gate>, repository: Url) -> Router {
    let answer = |maven, path, asked| async { as_problem(any(maven, path, asked).await) };
    Router::new().route("/{*path}", get(answer)).with_state(Maven { gate, repository: with_slash(repository) })
}

async fn any(State(mut maven): State<Maven>, Path(path): Path<String>, asked: Asked) -> Response {
    // A path does not show where its group ends.
    let mut names = path.match_indices('/').map(|(at, _)| format!("{}{}", path[..at].replace('/', "."), &path[at..]));
    if let Some(own) = names.find_map(|name| registry_of(quorate_proto::PackageType::Maven, &name)) {
        maven.repository = own;
    }
    let Some(url) = below(&maven.repository, &path) else { return missing("this is not the address of an artifact") };
    let ending = path.rsplit('.').next().unwrap_or_default();
    if UNJUDGED.contains(&ending) {
        return maven.gate.page(&url, "application/octet-stream", &asked).await;
    }
    let Some(offer) = offer(&path) else { return missing("this is not the address of an artifact") };
    if DESCRIPTIONS.contains(&ending) {
        return maven.gate.description(offer, &url, &asked).await;
    }
    match maven.integrity(&path).await {
        Ok(integrity) => maven.gate.file(offer, Origin { url, integrity }, asked).await,
        Err(error) => unavailable(&error),
    }
}

impl Maven {
    /// The checksum beside the file, if there is one. Maven itself only warns if it is wrong.
    async fn integrity(&self, path: &str) -> Result<Integrity, RegistryError> {
        let Some(url) = below(&self.repository, &format!("{path}.sha1")) else { return Ok(Integrity::default()) };
        match self.gate.http.bytes(&url, "*/*", Currency::Latest, CHECKSUM_BYTES_MAX).await {
            // Some repositories write the file's name behind it.
            Ok(body) => Ok(Integrity::parse("", String::from_utf8_lossy(&body.bytes).split_whitespace().next())),
            Err(RegistryError::NotFound { .. }) => Ok(Integrity::default()),
            Err(error) => Err(error),
        }
    }
}

/// Reads `org/example/name/1.0/name-1.0.jar`.
fn offer(path: &str) -> Option<Offer> {
    let mut parts = path.rsplitn(4, '/');
    let (file, version, name, group) = (parts.next()?, parts.next()?, parts.next()?, parts.next()?);
    let package = Purl::of("maven", &format!("{}/{name}", group.replace('/', ".")), Some(version)).ok()?;
    Some(Offer { package, file: file.parse().ok()?, digest: None, published: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_names_the_release() {
        let package = |path: &str| offer(path).map(|offer| offer.package.to_string());
        assert_eq!(package("org/example/a/name/1.0/name-1.0-sources.jar").as_deref(), Some("pkg:maven/org.example.a/name@1.0"));
        assert_eq!(package("archetype-catalog.zip"), None);
    }
}
