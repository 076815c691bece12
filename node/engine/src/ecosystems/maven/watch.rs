//! Watches a repository through its incremental index, and artifacts through their `maven-metadata.xml`.

pub mod index;

use quorate_inspect::registry::maven::repository::artifact_of;
use quorate_inspect::registry::maven::repository::{METADATA, is_prerelease, versions_in};
use quorate_proto::Purl;
use quorate_registries::address::below;
use quorate_rules::packaging::maven::pom::{POM_BYTES_MAX, Pom};
use tokio::task::spawn_blocking;
use url::Url;

use crate::changes::listing::{Artifact, Currency, Listing, Page, Position};
use crate::changes::problem::{Kind, Problem};
use crate::changes::wire::{Answer, Ask, Wire};

/// The start of the names of the index's files.
const INDEX: &str = "nexus-maven-repository-index";
const PROPERTIES_BYTES_MAX: u64 = 64 << 10;
/// Largest chunk of the index, in bytes. A week of the largest repository has about 20 MB.
const CHUNK_BYTES_MAX: u64 = 256 << 20;

/// A repository to watch.
#[derive(Clone, Debug)]
pub struct Repository {
    /// Its address, ending in a slash.
    pub base: Url,
    /// The folder of its index, ending in a slash.
    pub index: Url,
    /// The `repository_url` for package URLs, if this is not the default repository.
    pub repository: Option<String>,
}

impl Repository {
    /// The usual folder of a repository's index.
    pub fn index_below(base: &Url) -> Url {
        below(base, ".index/").unwrap_or_else(|| base.clone())
    }

    /// Fetches the artifacts of the next chunk after `since`. Without `since`, only finds the end of the index.
    pub async fn poll(&self, wire: &Wire, since: Option<&Position>) -> Result<Page, Problem> {
        let address = |ending: &str| self.index.join(&format!("{INDEX}.{ending}")).map_err(|error| Problem::malformed(error.to_string()));
        let body = wire.feed(Ask::get(address("properties")?, "text/plain, */*", PROPERTIES_BYTES_MAX)).await?;
        let properties = index::Properties::parse(&body.bytes).map_err(|reason| Problem::malformed(format!("{}: {reason}", body.url)))?;
        let (page, chunk) = properties.after(since);
        let Some((chunk, since)) = chunk.zip(since.cloned()) else { return Ok(page) };
        let body = wire.body(&Ask::get(address(&format!("{chunk}.gz"))?, "*/*", CHUNK_BYTES_MAX)).await?;
        let read = move || index::changes(&body.bytes, &since).map_err(|error| Problem::malformed(format!("{}: {error}", body.url)));
        let changes = spawn_blocking(read).await.map_err(|error| Problem::new(Kind::Passing, error.to_string()))??;
        Ok(Page { changes, ..page })
    }

    /// Fetches the releases of an artifact; `None` if they did not change since `validator`. A repository lists no files, so each
    /// release is taken to have those that the newest POM implies.
    pub async fn look(&self, wire: &Wire, package: &Purl, validator: Option<String>) -> Result<Option<(Listing, Option<String>)>, Problem> {
        let invalid = || Problem::malformed(format!("{package} does not name a valid artifact"));
        let artifact = artifact_of(package).ok_or_else(invalid)?;
        let ask = |path: String| below(&self.base, &path).map(|url| Ask::get(url, "text/xml", POM_BYTES_MAX)).ok_or_else(invalid);
        let Answer::Body(body) = wire.ask(&Ask { validator, ..ask(artifact.folder() + METADATA)? }).await? else { return Ok(None) };
        let versions = versions_in(&body.bytes).ok_or_else(|| Problem::malformed(format!("{} is no list of versions", body.url)))?;
        let Some(newest) = versions.iter().rfind(|version| !is_prerelease(version)).or(versions.last()) else {
            return Ok(Some((Listing::default(), body.validator)));
        };
        let pom = Pom::parse(&wire.body(&ask(artifact.at(newest).path(".pom"))?).await?.bytes).unwrap_or_default();
        let mut endings = vec![format!(".{}", pom.extension())];
        endings.extend(["-sources.jar", ".pom"].map(str::to_owned).into_iter().filter(|_| pom.extension() != "pom"));
        let file = |(version, ending): (&String, &String)| {
            let release = Purl::of(package.package_type(), &package.path(), Some(version)).ok()?;
            Some(Artifact {
                package: self.repository.iter().fold(release, |release, url| release.in_repository(url)),
                file: artifact.at(version).file(ending).parse().ok()?,
                checksum: String::new(),
                published_at: None,
                currency: if version == newest { Currency::Current } else { Currency::Past },
            })
        };
        let files = versions.iter().flat_map(|version| endings.iter().map(move |ending| (version, ending)));
        Ok(Some((Listing { artifacts: files.filter_map(file).collect(), serial: None }, body.validator)))
    }
}
