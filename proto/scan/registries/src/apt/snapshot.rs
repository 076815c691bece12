//! Asks a snapshot archive when Debian's archives first had a version of a package.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;
use url::Url;

use crate::address::with_parts;
use crate::cache::Currency;
use crate::{Http, RegistryError};

/// Accepts a cached copy of a file that never changes.
pub const OF_THE_PAST: Currency = Currency::Within(Duration::from_hours(30 * 24));
/// Largest answer about one version, in bytes. One with twenty architectures has about 10 KiB.
const ANSWER_BYTES_MAX: u64 = 1 << 20;
/// The form of a moment in addresses and answers.
pub const STAMP: &str = "%Y%m%dT%H%M%SZ";

/// One version of a binary package.
#[derive(Clone, Copy, Debug)]
pub struct Wanted<'a> {
    /// Its name.
    pub package: &'a str,
    /// Its version.
    pub version: &'a str,
    /// The architecture on which it is installed.
    pub architecture: &'a str,
}

/// The archives of which there are snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Archive {
    /// Debian itself.
    Main,
    /// Its security updates.
    Security,
}

/// The files of one version of a binary package.
#[derive(Deserialize)]
struct Files {
    result: Vec<File>,
    fileinfo: BTreeMap<String, Vec<Sighting>>,
}

#[derive(Deserialize)]
struct File {
    architecture: String,
    hash: String,
}

#[derive(Deserialize)]
struct Sighting {
    archive_name: String,
    first_seen: String,
}

impl Archive {
    /// The address of this archive as it was at a moment. `service` is the base address, which contains `archive` and `mr`.
    pub fn at(self, service: &Url, stamp: &str) -> Url {
        with_parts(service, &["archive", self.name(), stamp])
    }

    fn name(self) -> &'static str {
        match self {
            Self::Main => "debian",
            Self::Security => "debian-security",
        }
    }
}

impl Wanted<'_> {
    /// The moment at which each archive first had this version, in the form [`STAMP`]. Empty if the service never saw it.
    pub async fn first_seen(self, service: &Url, http: &Http) -> Result<BTreeMap<Archive, String>, RegistryError> {
        let mut url = with_parts(service, &["mr", "binary", self.package, self.version, "binfiles"]);
        url.set_query(Some("fileinfo=1"));
        let body = match http.bytes(&url, "application/json", OF_THE_PAST, ANSWER_BYTES_MAX).await {
            Err(RegistryError::NotFound { .. }) => return Ok(BTreeMap::new()),
            other => other?,
        };
        let Ok(files) = serde_json::from_slice::<Files>(&body.bytes) else {
            return Err(http.unreadable(url, "application/json", "it is not an answer of a snapshot archive".to_owned()).await);
        };
        Ok(earliest(&files, self.architecture))
    }
}

/// The first moment at which each archive had the file for an architecture, or that for all.
fn earliest(files: &Files, architecture: &str) -> BTreeMap<Archive, String> {
    let suitable = files.result.iter().filter(|file| file.architecture == architecture || file.architecture == "all");
    let sightings = suitable.filter_map(|file| files.fileinfo.get(&file.hash)).flatten();
    let sightings = sightings.filter(|seen| jiff::civil::DateTime::strptime(STAMP, &seen.first_seen).is_ok());
    let first = |archive: Archive| {
        let stamps = sightings.clone().filter(|seen| seen.archive_name == archive.name()).map(|seen| seen.first_seen.as_str());
        Some((archive, stamps.min()?.to_owned()))
    };
    [Archive::Main, Archive::Security].into_iter().filter_map(first).collect()
}
