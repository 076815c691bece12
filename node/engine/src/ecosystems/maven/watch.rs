//! Watches artifacts through their `maven-metadata.xml`.

use quorate_proto::Purl;
use quorate_registries::address::below;
use url::Url;

use super::pom::{POM_BYTES_MAX, Pom};
use super::repository::{Coordinates, METADATA, is_prerelease, versions_in};
use crate::changes::listing::{Artifact, Currency, Listing};
use crate::changes::problem::Problem;
use crate::changes::wire::{Answer, Ask, Wire};

/// A repository to watch.
#[derive(Clone, Debug)]
pub struct Repository {
    /// Its address, ending in a slash.
    pub base: Url,
    /// The `repository_url` for package URLs, if this is not the default repository.
    pub repository: Option<String>,
}

impl Repository {
    /// Fetches the releases of an artifact; `None` if they did not change since `validator`. A repository lists no files, so each
    /// release is taken to have those that the newest POM implies.
    pub async fn look(&self, wire: &Wire, package: &Purl, validator: Option<String>) -> Result<Option<(Listing, Option<String>)>, Problem> {
        let invalid = || Problem::malformed(format!("{package} does not name a valid artifact"));
        let artifact = Coordinates::artifact_of(package).ok_or_else(invalid)?;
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
