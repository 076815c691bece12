//! Finds earlier states of Debian's archive in a snapshot archive.
//!
//! The service only says where to look. Each state is an ordinary suite, and is checked by its signature like today's.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use quorate_proto::Timestamp;
use quorate_registries::cache::Currency;
use quorate_registries::{Http, RegistryError};
use serde::Deserialize;
use url::Url;

use super::Suite;
use super::address::{Family, below};

/// Accepts a cached copy of a file that never changes.
pub const OF_THE_PAST: Currency = Currency::Within(Duration::from_hours(30 * 24));
/// Largest answer about one version, in bytes. One with twenty architectures has about 10 KiB.
const ANSWER_BYTES_MAX: u64 = 1 << 20;
/// The form of a moment in addresses and answers.
const STAMP: &str = "%Y%m%dT%H%M%SZ";

/// A snapshot archive.
#[derive(Clone, Debug)]
pub struct Snapshots {
    /// The base address, which contains `archive` and `mr`.
    pub url: Url,
    /// The only keys that may sign its suites.
    pub keyring: PathBuf,
}

/// The archives of which there are snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Archive {
    Main,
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
    fn name(self) -> &'static str {
        match self {
            Self::Main => "debian",
            Self::Security => "debian-security",
        }
    }
}

impl Snapshots {
    /// The suites in which a package may have been built at a moment: those of the `releases`, then unstable.
    pub fn at(&self, moment: Timestamp, releases: &[String]) -> Vec<Suite> {
        let Ok(moment) = jiff::Timestamp::from_second(moment.unix_seconds()) else { return Vec::new() };
        let stamp = moment.strftime(STAMP).to_string();
        releases.iter().map(String::as_str).chain(["sid"]).map(|name| self.suite(Archive::Main, &stamp, name)).collect()
    }

    /// The suites that may have a version of a package, as they were when it first appeared. Empty if the service never saw it.
    pub async fn first_with(&self, wanted: Wanted<'_>, releases: &[String], http: &Http) -> Result<Vec<Family>, RegistryError> {
        let mut url = below(&self.url, &["mr", "binary", wanted.package, wanted.version, "binfiles"]);
        url.set_query(Some("fileinfo=1"));
        let body = match http.bytes(&url, "application/json", OF_THE_PAST, ANSWER_BYTES_MAX).await {
            Err(RegistryError::NotFound { .. }) => return Ok(Vec::new()),
            other => other?,
        };
        let Ok(files) = serde_json::from_slice::<Files>(&body.bytes) else {
            http.forget(&url, "application/json").await;
            return Err(RegistryError::Unreadable { url: Box::new(url), reason: "it is not an answer of a snapshot archive".to_owned() });
        };
        let first = first_seen(&files, wanted.architecture);
        Ok(first.into_iter().flat_map(|(archive, stamp)| self.families(archive, stamp, releases)).collect())
    }

    fn families(&self, archive: Archive, stamp: &str, releases: &[String]) -> Vec<Family> {
        let main = |name: &str| self.suite(Archive::Main, stamp, name);
        let of_release = |name: &String| match archive {
            Archive::Main => vec![main(name), main(&format!("{name}-proposed-updates")), main(&format!("{name}-updates"))],
            Archive::Security => vec![main(name), self.suite(archive, stamp, &format!("{name}-security"))],
        };
        let unstable = (archive == Archive::Main).then(|| vec![main("sid"), main("experimental")]);
        releases.iter().map(of_release).chain(unstable).collect()
    }

    fn suite(&self, archive: Archive, stamp: &str, name: &str) -> Suite {
        Suite { archive: below(&self.url, &["archive", archive.name(), stamp]), name: name.to_owned(), keyring: self.keyring.clone() }
    }
}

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

/// The first moment at which each archive had the file for an architecture, or that for all.
fn first_seen<'f>(files: &'f Files, architecture: &str) -> BTreeMap<Archive, &'f str> {
    let suitable = files.result.iter().filter(|file| file.architecture == architecture || file.architecture == "all");
    let sightings = suitable.filter_map(|file| files.fileinfo.get(&file.hash)).flatten();
    let sightings = sightings.filter(|seen| jiff::civil::DateTime::strptime(STAMP, &seen.first_seen).is_ok());
    let first = |archive: Archive| {
        let stamps = sightings.clone().filter(|seen| seen.archive_name == archive.name()).map(|seen| seen.first_seen.as_str());
        Some((archive, stamps.min()?))
    };
    [Archive::Main, Archive::Security].into_iter().filter_map(first).collect()
}
