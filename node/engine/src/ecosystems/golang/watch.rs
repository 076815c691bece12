//! Watches modules through their lists of versions on a proxy.

use quorate_proto::Purl;
use quorate_registries::address::below;
use quorate_registries::go::{Settings, escaped};
use url::Url;

use super::PAGE_BYTES_MAX;
use super::module::{order, path_of};
use crate::changes::listing::{Artifact, Currency, Listing};
use crate::changes::problem::{Kind, Problem};
use crate::changes::wire::{Answer, Ask, Wire};

/// A proxy to watch.
#[derive(Clone, Debug)]
pub struct Proxy {
    /// Its address, ending in a slash.
    pub base: Url,
    /// The `repository_url` for package URLs, if this is not the default proxy.
    pub repository: Option<String>,
    /// Go's settings, which keep private modules from the default proxy.
    pub settings: Settings,
}

impl Proxy {
    /// Fetches the versions of a module; `None` if they did not change since `validator`.
    pub async fn look(&self, wire: &Wire, package: &Purl, validator: Option<String>) -> Result<Option<(Listing, Option<String>)>, Problem> {
        let invalid = || Problem::malformed(format!("{package} does not name a valid module"));
        let path = path_of(package).ok_or_else(invalid)?;
        if self.repository.is_none() && !self.settings.uses_proxy(&path) {
            return Err(Problem::new(Kind::Absent, format!("{path} is private by GOPRIVATE or GONOPROXY, so the proxy is not asked")));
        }
        let url = below(&self.base, &format!("{}/@v/list", escaped(&path))).ok_or_else(invalid)?;
        let Answer::Body(body) = wire.ask(&Ask { validator, ..Ask::get(url, "text/plain", PAGE_BYTES_MAX) }).await? else {
            return Ok(None);
        };
        let text = String::from_utf8_lossy(&body.bytes);
        let versions = text.lines().filter_map(|line| line.split_whitespace().next()).map(|version| Some((order(version)?, version)));
        let versions: Vec<_> =
            versions.collect::<Option<_>>().ok_or_else(|| Problem::malformed(format!("{} is no list of versions", body.url)))?;
        let newest =
            versions.iter().max_by_key(|(order, _)| (order.pre.is_empty(), order.build.is_empty(), order)).map(|(_, version)| *version);
        let artifact = |(_, version): &(_, &str)| {
            let release = Purl::of(package.package_type(), &path, Some(version)).ok()?;
            Some(Artifact {
                package: self.repository.iter().fold(release, |release, url| release.in_repository(url)),
                file: format!("{version}.zip").parse().ok()?,
                checksum: String::new(),
                published_at: None,
                currency: if newest == Some(version) { Currency::Current } else { Currency::Past },
            })
        };
        Ok(Some((Listing { artifacts: versions.iter().filter_map(artifact).collect(), serial: None }, body.validator)))
    }
}
