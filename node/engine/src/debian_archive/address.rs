//! Decides in which archive and in which suites to look for a package.
//!
//! The first archive that is known is used: from the package URL's `repository_url`, from the configuration, or from
//! apt's own lists. Suites come from the package URL's `distro` or from the configuration. Else they are this
//! machine's own suite and then Debian's others. Each suite is followed by its updates, and by its security archive
//! if one is known.

use std::path::{Path, PathBuf};

use quorate_proto::Purl;
pub use quorate_registries::address::with_parts as below;
use quorate_registries::address::{self, AddressError};
use quorate_registries::apt::{mirror_in, security_in};
use url::Url;

use super::Suite;
use super::debian::{KEYRING, SUITES};

const APT: &str = "/etc/apt";
/// Version numbers of Debian, which package URLs may use instead of names.
const NUMBERS: &[(&str, &str)] = &[("11", "bullseye"), ("12", "bookworm"), ("13", "trixie"), ("14", "forky")];

/// Settings for the Debian archive besides its address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchiveSettings {
    /// A mirror of Debian's own archive. The default is the one that apt uses.
    pub mirror: Option<Url>,
    /// Debian's security archive. The default is the one that apt uses.
    pub security: Option<Url>,
    /// The keys that may sign it. The default is Debian's own.
    pub keyring: Option<PathBuf>,
    /// The suites to search, in this order. The default is this machine's own suite, then Debian's others.
    pub suites: Vec<String>,
    /// The suite of Debian's mirror to build in. Needed if the searched archive is incomplete, such as a repository
    /// with a few packages.
    pub base: Option<String>,
    /// A folder with `.buildinfo` files.
    pub buildinfo_dir: Option<PathBuf>,
    /// A service with `.buildinfo` files, which is asked if the folder has none.
    pub buildinfo_url: Option<Url>,
    /// A snapshot archive, for versions that the suites no longer have.
    pub snapshot_url: Option<Url>,
}

impl ArchiveSettings {
    pub(super) fn keyring(&self) -> PathBuf {
        self.keyring.clone().unwrap_or_else(|| KEYRING.into())
    }

    fn mirror(&self) -> Result<Url, AddressError> {
        self.mirror.clone().or_else(|| mirror_in(Path::new(APT))).ok_or(AddressError::NoDebian)
    }
}

/// One Debian release: its main suite, then its updates. They are searched in this order.
pub type Family = Vec<Suite>;

/// Lists the Debian releases in which to look for a package.
pub fn families(package: &Purl, configured: Option<&str>, settings: &ArchiveSettings) -> Result<Vec<Family>, AddressError> {
    let named = address::named_by(package).or_else(|| configured.map(|text| address::parse(text, "the configuration"))).transpose()?;
    // apt's security archive belongs to apt's own mirror, not to an archive that was named.
    let security = settings.security.clone().or_else(|| named.is_none().then(|| security_in(Path::new(APT))).flatten());
    let security = security.filter(|_| package.qualifier("repository_url").is_none());
    let archive = named.map_or_else(|| settings.mirror(), Ok)?;
    let keyring = settings.keyring();
    let family = |name: String| family(&name, &archive, security.as_ref(), &keyring);
    Ok(names(package.qualifier("distro"), settings)?.into_iter().map(family).collect())
}

/// The main archive and that of security updates.
pub(crate) fn archives(configured: Option<&str>, settings: &ArchiveSettings) -> [Option<Url>; 2] {
    let named = configured.and_then(|text| address::parse(text, "the configuration").ok());
    [named.or_else(|| settings.mirror().ok()), settings.security.clone().or_else(|| security_in(Path::new(APT)))]
}

/// The suite to build in, if it is not the one that is searched.
pub fn base(settings: &ArchiveSettings) -> Result<Option<Suite>, AddressError> {
    let Some(name) = &settings.base else { return Ok(None) };
    let [name] = &names(Some(name), settings)?[..] else { return Ok(None) };
    Ok(Some(Suite { archive: settings.mirror()?, name: name.clone(), keyring: KEYRING.into() }))
}

fn names(distro: Option<&str>, settings: &ArchiveSettings) -> Result<Vec<String>, AddressError> {
    let names = match distro {
        Some(distro) => vec![codename(distro)],
        None if !settings.suites.is_empty() => settings.suites.clone(),
        None => usual(&std::fs::read_to_string("/etc/os-release").unwrap_or_default()),
    };
    let plain = |name: &String| {
        name.starts_with(|c: char| c.is_ascii_alphanumeric()) && name.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c))
    };
    match names.iter().find(|name| !plain(name)) {
        Some(name) => Err(AddressError::Suite(name.chars().take(100).collect())),
        None => Ok(names),
    }
}

/// The name of a suite: `bookworm`, `debian-12` and `12` are the same.
fn codename(distro: &str) -> String {
    let bare = distro.strip_prefix("debian-").unwrap_or(distro);
    let major = bare.split('.').next().unwrap_or_default();
    NUMBERS.iter().find(|(number, _)| *number == major).map_or(bare, |(_, name)| name).to_owned()
}

fn usual(os_release: &str) -> Vec<String> {
    let own = os_release.lines().find_map(|line| line.strip_prefix("VERSION_CODENAME=")).map(|name| name.trim_matches('"'));
    let own = own.filter(|own| SUITES.contains(own));
    let others = SUITES.iter().copied().filter(|name| Some(*name) != own);
    own.into_iter().chain(others).map(str::to_owned).collect()
}

fn family(name: &str, archive: &Url, security: Option<&Url>, keyring: &Path) -> Family {
    let suite = |archive: &Url, name: String| Suite { archive: archive.clone(), name, keyring: keyring.to_owned() };
    let mut all = vec![suite(archive, name.to_owned())];
    if !name.contains('-') {
        all.push(suite(archive, format!("{name}-updates")));
        all.extend(security.map(|security| suite(security, format!("{name}-security"))));
    }
    all
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_package_url_names_its_suite_in_several_ways() {
        let settings = ArchiveSettings::default();
        for distro in ["bookworm", "debian-12", "12", "debian-12.7"] {
            assert_eq!(names(Some(distro), &settings).unwrap(), ["bookworm"]);
        }
        assert!(names(Some("../x"), &settings).is_err() && names(Some("--mode=root"), &settings).is_err());
        assert_eq!(usual("ID=debian\nVERSION_CODENAME=bookworm\n"), ["bookworm", "trixie"]);
        assert_eq!(usual("VERSION_CODENAME=jammy\n"), SUITES);
    }

    #[test]
    fn a_configured_mirror_takes_the_place_of_apts() {
        let [mirror, security] = ["http://a.example/debian", "http://b.example/security"].map(|text| text.parse::<Url>().ok());
        let settings = ArchiveSettings { mirror, security, base: Some("trixie".to_owned()), ..ArchiveSettings::default() };
        let hosts = |package: &str| -> Vec<String> {
            let found = families(&package.parse().unwrap(), None, &settings).unwrap();
            found[0].iter().map(|suite| suite.archive.host_str().unwrap().to_owned()).collect()
        };
        assert_eq!(hosts("pkg:deb/debian/a@1"), ["a.example", "a.example", "b.example"]);
        assert_eq!(hosts("pkg:deb/debian/a@1?repository_url=http://c.example"), ["c.example", "c.example"]);
        assert_eq!(base(&settings).unwrap().map(|suite| suite.archive), settings.mirror);
    }

    #[test]
    fn updates_and_security_follow_their_suite() {
        let (main, security) = ("http://a.example/debian".parse().unwrap(), "http://a.example/debian-security".parse().unwrap());
        let names = |all: Family| all.into_iter().map(|suite| format!("{} {}", suite.archive.path(), suite.name)).collect::<Vec<_>>();
        let expected = ["/debian bookworm", "/debian bookworm-updates", "/debian-security bookworm-security"];
        assert_eq!(names(family("bookworm", &main, Some(&security), Path::new("/k"))), expected);
        assert_eq!(names(family("bookworm-backports", &main, Some(&security), Path::new("/k"))), ["/debian bookworm-backports"]);
    }
}
