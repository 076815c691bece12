//! Finds earlier states of Debian's archive in a snapshot archive.
//!
//! The service only says where to look. Each state is an ordinary suite, and is checked by its signature like today's.

use std::path::PathBuf;

use quorate_proto::Timestamp;
use quorate_registries::apt::snapshot::{Archive, STAMP};
pub use quorate_registries::apt::snapshot::{OF_THE_PAST, Wanted};
use quorate_registries::{Http, RegistryError};
use url::Url;

use super::Suite;
use super::address::{ArchiveSettings, Family};

/// A snapshot archive.
#[derive(Clone, Debug)]
pub struct Snapshots {
    /// The base address, which contains `archive` and `mr`.
    pub url: Url,
    /// The only keys that may sign its suites.
    pub keyring: PathBuf,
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
        let first = wanted.first_seen(&self.url, http).await?;
        Ok(first.into_iter().flat_map(|(archive, stamp)| self.families(archive, &stamp, releases)).collect())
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
        Suite { archive: archive.at(&self.url, stamp), name: name.to_owned(), keyring: self.keyring.clone() }
    }
}

impl ArchiveSettings {
    /// The snapshot archive, if there is one.
    pub fn snapshots(&self) -> Option<Snapshots> {
        self.snapshot_url.clone().map(|url| Snapshots { url, keyring: self.keyring() })
    }
}
