//! Selects the addresses of the watch list that this node uses. SPEC network, "URLs".

use std::path::Path;

use quorate_engine::archive::address::ArchiveSettings;
use quorate_proto::network::{DebianAddresses, WatchList};
use quorate_registries::address::handed;
use quorate_registries::apt::{mirror_in, security_in};
use quorate_registries::secret;
use url::Url;

/// A watch list without the addresses that this node refuses.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Vetted {
    /// The rest of the list.
    pub list: WatchList,
    /// One message for each refused address.
    pub refusals: Vec<String>,
}

impl Vetted {
    /// `coordinator` is the address at which the node reaches its coordinator.
    pub fn of(list: &WatchList, coordinator: Option<&str>) -> Self {
        let (mut list, mut refusals) = (list.clone(), Vec::new());
        let mut is_taken = |what: &str, address: &str| {
            let Some(reason) = refusal(address, coordinator) else { return true };
            refusals.push(format!("the network's address for {what} is ignored: {reason}. You can name it in the node's configuration"));
            false
        };
        list.feeds.retain(|kind, address| is_taken(&format!("the feed of {}", kind.escape_debug()), address));
        let debian = &mut list.debian;
        for (what, address) in [
            ("Debian's mirror", &mut debian.mirror),
            ("Debian's security archive", &mut debian.security),
            ("Debian's `.buildinfo` files", &mut debian.buildinfo),
            ("Debian's snapshots", &mut debian.snapshot),
        ] {
            address.take_if(|address| !is_taken(what, address));
        }
        Self { list, refusals }
    }
}

fn refusal(address: &str, coordinator: Option<&str>) -> Option<String> {
    match handed(address, coordinator) {
        // The node would send its password there, and read what is private.
        Ok(url) => secret::header(&url).map(|_| "this machine has a password for that host".to_owned()),
        Err(error) => Some(error.to_string()),
    }
}

/// The node's settings, with the network's addresses where neither they nor apt's lists have one.
pub fn with_debian(own: ArchiveSettings, handed: &DebianAddresses) -> ArchiveSettings {
    merged(own, handed, Path::new("/etc/apt"))
}

fn merged(own: ArchiveSettings, handed: &DebianAddresses, apt: &Path) -> ArchiveSettings {
    let url = |text: Option<&str>| text?.parse::<Url>().ok();
    // With keys of its own, the node rebuilds another archive, which has not signed Debian's indexes.
    let signed = |text| url(text).filter(|_| own.keyring.is_none());
    let (security, snapshot) = (signed(handed.security.as_deref()), signed(handed.snapshot.as_deref()));
    ArchiveSettings {
        mirror: own.mirror.or_else(|| url(handed.mirror.as_deref()).filter(|_| mirror_in(apt).is_none())),
        security: own.security.or_else(|| security.filter(|_| security_in(apt).is_none())),
        buildinfo_url: own.buildinfo_url.or_else(|| url(handed.buildinfo.as_deref())),
        snapshot_url: own.snapshot_url.or(snapshot),
        ..own
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn debian() -> DebianAddresses {
        let mut handed = DebianAddresses::default();
        [handed.mirror, handed.security, handed.buildinfo, handed.snapshot] =
            ["mirror", "security", "buildinfo", "snapshot"].map(|name| Some(format!("https://network.example/{name}")));
        handed
    }

    #[test]
    fn own_settings_and_apts_lists_win_over_the_network() {
        let apt = tempfile::tempdir().unwrap();
        let paths = |own| {
            let all = merged(own, &debian(), apt.path());
            [all.mirror, all.security, all.buildinfo_url, all.snapshot_url]
                .map(|url| url.map_or(String::new(), |url| url.path().to_owned()))
        };
        assert_eq!(paths(ArchiveSettings::default()), ["/mirror", "/security", "/buildinfo", "/snapshot"]);
        let own = "https://registry.example/own".parse::<Url>().ok();
        let settings = ArchiveSettings { mirror: own.clone(), snapshot_url: own, ..ArchiveSettings::default() };
        assert_eq!(paths(settings), ["/own", "/security", "/buildinfo", "/own"]);
        let other_archive = ArchiveSettings { keyring: Some("own.gpg".into()), ..ArchiveSettings::default() };
        assert_eq!(paths(other_archive), ["/mirror", "", "/buildinfo", ""]);
        std::fs::write(apt.path().join("sources.list"), "deb https://registry.example/debian bookworm main\n").unwrap();
        assert_eq!(paths(ArchiveSettings::default()), ["", "/security", "/buildinfo", "/snapshot"]);
    }

    #[test]
    fn unsafe_addresses_and_hosts_with_a_password_are_left_out_and_named() {
        quorate_registries::address::parse("https://user:word@locked.example/", "a test").unwrap();
        let feeds = [("npm", "https://registry.example/"), ("cargo", "http://127.0.0.1:1/"), ("golang", "https://locked.example/index")];
        let feeds = feeds.map(|(kind, address)| (kind.to_owned(), address.to_owned())).into();
        let mut list = WatchList { feeds, debian: debian(), ..WatchList::default() };
        list.debian.snapshot = Some("http://registry.example/".to_owned());
        let Vetted { list, refusals } = Vetted::of(&list, Some("https://quorate.example"));
        assert_eq!(list.feeds.keys().collect::<Vec<_>>(), ["npm"]);
        assert!(list.debian.snapshot.is_none() && list.debian.mirror.is_some());
        assert!(refusals.len() == 3 && refusals[1].contains("golang is ignored: this machine has a password"), "{refusals:?}");
    }
}
