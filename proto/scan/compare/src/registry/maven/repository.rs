//! Reads from a Maven repository: the files of a release, its POM and parent POMs, and the versions of an artifact.

use quorate_proto::version::{VersionOrder, list_order};
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_registries::address::below;
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::integrity::Integrity;
use quorate_registries::{Download, Http, RegistryError};
use quorate_rules::contents::Field;
use quorate_rules::packaging::maven::gradle_module;
use quorate_rules::packaging::maven::pom::Coordinates;
use quorate_rules::packaging::maven::pom::{POM_BYTES_MAX, Pom, filled};
use url::Url;

use crate::release::ChoiceError;

/// The name of the file in which a Maven repository lists the versions of an artifact.
pub const METADATA: &str = "maven-metadata.xml";
const PARENTS_MAX: usize = 12;
const SHA1_BYTES_MAX: u64 = 4 << 10;

/// A client for one Maven repository.
#[derive(Clone, Debug)]
pub struct Repository {
    /// The repository's base URL, which ends in a slash.
    pub base: Url,
    /// The HTTP client for requests to the repository.
    pub http: Http,
}

/// The metadata from a release's POM and its parent POMs.
#[derive(Clone, Debug, Default)]
pub struct Description {
    /// The release's own POM. Its fields include what the `.module` file adds for Gradle.
    pub pom: Pom,
    /// The artifact IDs of the parent POMs, starting with the direct parent.
    pub parents: Vec<String>,
    /// The source repository URLs from the release's POM or, if it names none, from the closest parent POM of the same project that does.
    pub repositories: Vec<String>,
    /// The IDs of the profiles whose names suggest that they are for releases: `release`, `release-*` and `*-release`.
    pub release_profiles: Vec<String>,
    /// `project.build.outputTimestamp`, in Unix seconds.
    pub output_timestamp: Option<i64>,
}

impl Repository {
    /// Returns the URL of the release's file whose name ends in `ending`, such as `.jar`. Returns `None` if the URL would not be below the
    /// repository's base URL.
    pub fn address(&self, release: &Coordinates, ending: &str) -> Option<Url> {
        below(&self.base, &release.path(ending))
    }

    fn url(&self, path: &str) -> Result<Url, RegistryError> {
        below(&self.base, path)
            .ok_or_else(|| RegistryError::Malformed { url: Box::new(self.base.clone()), reason: format!("{path:?} is not in it") })
    }

    /// Fetches the release's POM and its parent POMs, and merges their metadata.
    pub async fn describe(&self, release: &Coordinates) -> Result<Description, RegistryError> {
        let mut poms = self.with_parents(release).await?;
        let for_gradle = self.gradle_fields(release, &poms[0]).await?;
        poms[0].fields.extend(for_gradle);
        let properties = poms.iter().rev().flat_map(|pom| pom.properties.clone()).collect();
        let stamp = filled("${project.build.outputTimestamp}", &properties);
        let mut release_profiles: Vec<_> = poms.iter().flat_map(|pom| pom.profiles.clone()).filter(|id| is_for_release(id)).collect();
        release_profiles.sort_unstable();
        release_profiles.dedup();
        // Take repository URLs only from POMs of the same project: the release's own POM, and parents that have the same version or list
        // modules. Any other parent is taken to be organisation-wide, and its source repository does not contain the projects that inherit
        // from it.
        let is_of_project = |pom: &&Pom| pom.own == poms[0].own || pom.own.version == release.version || !pom.modules.is_empty();
        Ok(Description {
            parents: poms[1..].iter().map(|pom| pom.own.artifact.clone()).collect(),
            repositories: poms
                .iter()
                .filter(is_of_project)
                .map(super::search::repositories)
                .find(|all| !all.is_empty())
                .unwrap_or_default(),
            release_profiles,
            output_timestamp: stamp.parse().ok().or_else(|| Some(stamp.parse::<jiff::Timestamp>().ok()?.as_second())),
            pom: poms.swap_remove(0),
        })
    }

    /// Fetches the release's POM, followed by its parent POMs.
    ///
    /// A parent that is permanently unavailable ends the chain of parents. A temporary failure is returned as an error.
    pub async fn with_parents(&self, release: &Coordinates) -> Result<Vec<Pom>, RegistryError> {
        let mut poms = vec![self.pom(release).await?];
        while let Some(parent) = poms.last().and_then(|pom| pom.parent.clone()).filter(|_| poms.len() <= PARENTS_MAX) {
            match self.pom(&parent).await {
                Err(error) if !error.is_temporary() => break,
                pom => poms.push(pom?),
            }
        }
        Ok(poms)
    }

    /// Returns what the release's `.module` file makes Gradle download beyond the `pom`.
    async fn gradle_fields(&self, release: &Coordinates, pom: &Pom) -> Result<Vec<Field>, RegistryError> {
        if !pom.has_gradle_module() {
            return Ok(Vec::new());
        }
        let module = match self.http.lasting(&self.url(&release.path(".module"))?, POM_BYTES_MAX).await {
            Err(RegistryError::NotFound { .. }) => None,
            module => Some(module?),
        };
        Ok(gradle_module::beyond_pom(module.as_deref(), pom, release))
    }

    async fn pom(&self, release: &Coordinates) -> Result<Pom, RegistryError> {
        let url = self.url(&release.path(".pom"))?;
        match Pom::parse(&self.http.lasting(&url, POM_BYTES_MAX).await?) {
            Some(pom) => Ok(pom),
            None => Err(self.http.unreadable(url, "*/*", "it is cut off, or no POM".to_owned()).await),
        }
    }

    /// Downloads a file, and verifies it against the `.sha1` file next to it, if there is one. A cached file with that SHA-1 is not
    /// downloaded again.
    pub async fn download(&self, release: &Coordinates, ending: &str, limit: u64, cache: &Cache) -> Result<Download, RegistryError> {
        let (url, beside) = (self.url(&release.path(ending))?, self.url(&release.path(&format!("{ending}.sha1")))?);
        // Always revalidate the checksum with the server, because a stale copy would hide that the file was replaced.
        let integrity = match self.http.bytes(&beside, "*/*", Currency::Now, SHA1_BYTES_MAX).await {
            Ok(body) => Integrity::parse("", String::from_utf8_lossy(&body.bytes).split_whitespace().next()),
            Err(RegistryError::NotFound { .. }) => Integrity::default(),
            Err(error) => return Err(error),
        };
        if ending == ".pom" {
            return self.download_pom(url, &integrity, cache).await;
        }
        // Include the URL in the cache key. A publisher can craft two files with the same SHA-1, so a cached file must not be reused for
        // another URL.
        let family = format!("maven-{}", Digest::of(url.as_str().as_bytes()).to_hex());
        self.http.download_checked(&url, &integrity, &family, limit, cache).await
    }

    /// Downloads a POM with `Http::lasting`, which is meant for metadata. The usual download method would reject the XML as a probable
    /// error page.
    async fn download_pom(&self, url: Url, integrity: &Integrity, cache: &Cache) -> Result<Download, RegistryError> {
        let disk = |source| RegistryError::Disk { url: Box::new(url.clone()), source };
        let bytes = self.http.lasting(&url, POM_BYTES_MAX).await?;
        let (digest, path) = cache.put(&bytes).map_err(disk)?;
        if let Some(algorithm) = integrity.verify(&bytes[..]).map_err(disk)? {
            self.http.forget(&url, "*/*").await;
            return Err(RegistryError::Integrity { url: Box::new(url), algorithm, got: digest });
        }
        Ok(Download { path, digest, size_bytes: bytes.len() as u64 })
    }

    /// Returns a file's `Last-Modified` time, which is the only upload time that a Maven repository provides.
    pub async fn uploaded_at(&self, release: &Coordinates, ending: &str) -> Result<Option<Timestamp>, RegistryError> {
        self.http.modified_at(&self.url(&release.path(ending))?).await
    }

    /// Returns the release versions of an artifact in ascending order. The list is empty if the repository has no `maven-metadata.xml` for
    /// the artifact, which is optional.
    pub async fn versions(&self, artifact: &Coordinates) -> Result<Vec<String>, RegistryError> {
        let url = self.url(&(artifact.folder() + METADATA))?;
        match self.http.bytes(&url, "*/*", Currency::Latest, POM_BYTES_MAX).await {
            Err(RegistryError::NotFound { .. }) => Ok(Vec::new()),
            Err(error) => Err(error),
            Ok(body) => match versions_in(&body.bytes) {
                Some(versions) => Ok(versions),
                None => Err(self.http.unreadable(url, "*/*", "it is no list of versions".to_owned()).await),
            },
        }
    }
}

/// Parses the versions in a `maven-metadata.xml`, and returns them in ascending order without snapshots. Returns `None` if the document is
/// invalid.
pub fn versions_in(bytes: &[u8]) -> Option<Vec<String>> {
    let text = String::from_utf8_lossy(bytes);
    let document = roxmltree::Document::parse(&text).ok().filter(|document| document.root_element().tag_name().name() == "metadata")?;
    let listed = document.descendants().filter(|node| node.parent().is_some_and(|parent| parent.tag_name().name() == "versions"));
    let versions =
        listed.filter_map(|node| Some(node.text()?.trim())).filter(|version| is_plain(version) && !version.ends_with("-SNAPSHOT"));
    let mut versions: Vec<_> = versions.map(str::to_owned).collect();
    versions.sort_by(|one, other| compare(one, other));
    Some(versions)
}

/// Compares two versions by their leading numbers. If those are equal, a pre-release sorts first, and then the remaining text decides.
pub fn compare(one: &str, other: &str) -> std::cmp::Ordering {
    let key = |version: &str| {
        let numbers = version.split(|c: char| !c.is_ascii_digit() && c != '.').next().unwrap_or_default();
        (numbers.split('.').filter_map(|number| number.parse::<u64>().ok()).collect::<Vec<_>>(), !is_prerelease(version))
    };
    key(one).cmp(&key(other)).then_with(|| list_order(Some(VersionOrder::Pep440), one, other))
}

/// Returns whether a version has a pre-release qualifier, such as `alpha`, `M1` or `rc2`.
pub fn is_prerelease(version: &str) -> bool {
    let version = version.to_ascii_lowercase();
    version
        .split(|c: char| !c.is_ascii_alphabetic())
        .any(|word| ["alpha", "a", "beta", "b", "m", "milestone", "rc", "cr", "ea"].contains(&word))
}

fn is_for_release(profile: &str) -> bool {
    is_plain(profile) && (profile == "release" || profile.ends_with("-release") || profile.starts_with("release-"))
}

/// Returns whether `text` is safe to use as a path segment: it starts with an ASCII letter or digit, and has only those and `._-+`.
pub fn is_plain(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric()) && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-+".contains(c))
}

/// Returns the Maven coordinates in a package URL. Fails if the name or version is invalid, or if the version is missing or a snapshot.
pub fn release_of(package: &Purl) -> Result<Coordinates, ChoiceError> {
    let artifact = artifact_of(package).ok_or_else(|| ChoiceError::NoProject(Box::new(package.clone())))?;
    let version = package.version().filter(|version| is_plain(version) && !version.ends_with("-SNAPSHOT"));
    Ok(artifact.at(version.ok_or_else(|| ChoiceError::NoVersion(Box::new(package.clone())))?))
}

/// Returns the group and artifact ID in a package URL, with an empty version. Returns `None` if either is invalid.
pub fn artifact_of(package: &Purl) -> Option<Coordinates> {
    let (group, artifact) = (package.namespace(), package.name().to_owned());
    (group.split('.').all(is_plain) && is_plain(&artifact)).then_some(Coordinates { group, artifact, version: String::new() })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::sync::{Arc, Mutex};

    use axum::http::{Method, Uri};
    use quorate_registries::cache::Reuse;
    use sha1::Digest as _;

    use super::*;

    #[tokio::test]
    async fn a_jar_is_dated_without_its_content_and_downloaded_again_only_if_it_was_replaced() {
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let (jar, methods) = (Arc::new(Mutex::new("one")), Arc::new(Mutex::new(Vec::new())));
        let (content, asked) = (Arc::clone(&jar), Arc::clone(&methods));
        let serve = move |method: Method, uri: Uri| {
            let (content, is_sum) = (*content.lock().unwrap(), uri.path().contains(".sha1"));
            asked.lock().unwrap().extend((!is_sum).then_some(method));
            let body = if is_sum { data_encoding::HEXLOWER.encode(&sha1::Sha1::digest(content)) } else { content.to_owned() };
            std::future::ready(([("last-modified", "Sat, 11 Oct 2025 09:00:00 GMT")], body))
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let base = format!("http://{}/", listener.local_addr().unwrap()).parse().unwrap();
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(serve)).into_future());
        let folder = tempfile::tempdir().unwrap();
        let cache = Cache::open(folder.path()).unwrap();
        let repository = Repository { base, http: Http::new().unwrap().keeping(cache.clone(), Reuse::Kept) };
        let release = release_of(&"pkg:maven/org.example/demo@1".parse().unwrap()).unwrap();
        assert_eq!(repository.uploaded_at(&release, ".jar").await.unwrap(), Some(Timestamp::from_unix_seconds(1_760_173_200)));
        for content in ["one", "one", "two"] {
            *jar.lock().unwrap() = content;
            assert_eq!(repository.download(&release, ".jar", 100, &cache).await.unwrap().digest, Digest::of(content.as_bytes()));
        }
        assert_eq!(*methods.lock().unwrap(), [Method::HEAD, Method::GET, Method::GET]);
    }

    #[test]
    fn versions_are_ordered_as_their_publishers_mean_them() {
        let ordered = ["1.9", "1.10-alpha-2", "1.10-rc1", "1.10", "2.0.0.M1", "2.0.0.Final", "33.0-jre", "20240303"];
        let listed: String = ordered.iter().rev().chain(&["2.1-SNAPSHOT"]).flat_map(|one| ["\n<version>", one, "</version>"]).collect();
        let versions = versions_in(format!("<metadata><version>0</version><versions>{listed}</versions></metadata>").as_bytes());
        assert_eq!(versions, Some(ordered.map(str::to_owned).into()));
    }
}
