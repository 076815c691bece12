//! Changes the registries that the network follows whole, and the addresses that its nodes inherit.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};

use anyhow::{Context as _, bail, ensure};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use quorate_manual::say;
use quorate_proto::network::{DebianAddresses, WatchList};
use quorate_proto::{PackageType, Purl};
use quorate_registries::address::{HandedError, handed};
use quorate_registries::maven::FOLLOW_WARNING;
use quorate_registries::npm::change_feed;
use reqwest::Url;

/// One of Debian's services. Its variants have no doc comments: with them, clap prints a list for each argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Service {
    Mirror,
    Security,
    Buildinfo,
    Snapshot,
}

impl Service {
    const ALL: [Self; 4] = [Self::Mirror, Self::Security, Self::Buildinfo, Self::Snapshot];

    fn name(self) -> &'static str {
        match self {
            Self::Mirror => "mirror",
            Self::Security => "security",
            Self::Buildinfo => "buildinfo",
            Self::Snapshot => "snapshot",
        }
    }

    fn place(self, debian: &mut DebianAddresses) -> &mut Option<String> {
        match self {
            Self::Mirror => &mut debian.mirror,
            Self::Security => &mut debian.security,
            Self::Buildinfo => &mut debian.buildinfo,
            Self::Snapshot => &mut debian.snapshot,
        }
    }
}

/// The way in which nodes find the feed of a registry.
enum Feed {
    /// They derive its address, as this text says.
    Derived(&'static str),
    /// The owner gives the address that this text describes.
    Given(&'static str),
}

fn feed_of(kind: PackageType) -> Feed {
    match kind {
        PackageType::Pypi => {
            Feed::Derived("the XML-RPC changelog beside their index, or else its RSS feed, which PyPI documents under \"APIs\"")
        }
        PackageType::Npm => Feed::Given(change_feed::DESCRIPTION),
        PackageType::Cargo => {
            Feed::Derived("the RSS feed beside the downloads of their index, which the registry documents under \"Data Access\"")
        }
        PackageType::Deb => Feed::Derived("the signed indexes of apt's mirror, or else of that in `watch debian mirror`"),
        PackageType::Golang => Feed::Derived("the module index beside their proxy, which the start page of Go's module mirror documents"),
        PackageType::Maven => Feed::Derived("the folder `.index` of their repository, which Maven documents as \"Central Index\""),
    }
}

/// Parses the type of a registry, and lists the types in the help.
pub(super) fn kinds() -> impl TypedValueParser<Value = PackageType> {
    PossibleValuesParser::new(PackageType::ALL.map(PackageType::as_str)).try_map(|name| PackageType::from_name(&name).ok_or("unknown type"))
}

/// Changes a list, and says on stderr what nodes will do.
pub(super) struct Editor<'a> {
    pub(super) list: &'a mut WatchList,
    /// The address at which nodes reach the coordinator, if it is known.
    pub(super) coordinator: Option<&'a str>,
}

impl Editor<'_> {
    /// Adds entries. With the first npm package whose new releases are watched, it asks for npm's change feed.
    pub(super) fn add(&mut self, entries: BTreeSet<Purl>) -> anyhow::Result<()> {
        let watches_npm =
            |list: &WatchList| list.packages.iter().any(|entry| entry.kind() == Some(PackageType::Npm) && entry.version().is_none());
        let was_asked = watches_npm(self.list) || self.list.feeds.contains_key(PackageType::Npm.as_str());
        self.list.packages.extend(entries);
        if was_asked || !watches_npm(self.list) {
            return Ok(());
        }
        say!("Without npm's change feed, nodes poll one package a second, so they can notice a release of a long list hours late.");
        say!("The feed is {}.", change_feed::DESCRIPTION);
        let mut answer = String::new();
        if io::stdin().is_terminal() {
            eprint!("URL of npm's change feed, or nothing to go without: ");
            io::stdin().read_line(&mut answer).context("reading the answer")?;
        }
        if answer.trim().is_empty() {
            say!("To set it later, run: quorate-coordinator watch feed npm URL");
            return Ok(());
        }
        self.set_feed(PackageType::Npm, Some(&change_feed::parse(&answer)?))
    }

    pub(super) fn follow(&mut self, kind: PackageType, address: Option<&Url>) -> anyhow::Result<()> {
        let name = kind.as_str();
        match (address, self.list.feeds.get(name), feed_of(kind)) {
            (Some(_), ..) => self.set_feed(kind, address)?,
            (None, Some(held), _) => eprintln!("nodes that follow all of {name} read the feed at {held}"),
            (None, None, Feed::Derived(way)) => {
                eprintln!(
                    "nodes derive the address of the feed: they read {way}. If their mirrors lack it, add its address to this command"
                );
            }
            (None, None, Feed::Given(what)) => {
                bail!(
                    "nodes cannot derive the feed of {name}: run `quorate-coordinator watch follow {name} ADDRESS` with the address of {what}"
                )
            }
        }
        self.list.registries.insert(kind);
        if kind == PackageType::Maven {
            eprintln!("warning: {FOLLOW_WARNING}");
        }
        eprintln!("a node follows all of {name} if its operator allows that: `quorate-node setup --allow-registries {name}`");
        Ok(())
    }

    /// The address of the feed stays, because it also serves the listed packages.
    pub(super) fn unfollow(&mut self, kind: PackageType) -> anyhow::Result<()> {
        let was_followed = self.list.registries.remove(&kind);
        ensure!(was_followed, "the network does not follow all of {}: `quorate-coordinator watch list` prints the list", kind.as_str());
        eprintln!("nodes stop following all of {}, and finish the jobs that they have queued", kind.as_str());
        Ok(())
    }

    pub(super) fn set_feed(&mut self, kind: PackageType, address: Option<&Url>) -> anyhow::Result<()> {
        let name = kind.as_str();
        if kind == PackageType::Deb {
            return self.set_debian(Service::Mirror, address);
        }
        let Some(address) = address else {
            let is_needed = self.list.registries.contains(&kind) && matches!(feed_of(kind), Feed::Given(_));
            ensure!(!is_needed, "nodes need this feed to follow all of {name}: first run `quorate-coordinator watch unfollow {name}`");
            self.list.feeds.remove(name);
            return Ok(());
        };
        self.list.feeds.insert(name.to_owned(), self.checked(address)?);
        eprintln!("nodes read the feed of {name} at {address}");
        Ok(())
    }

    pub(super) fn set_debian(&mut self, service: Service, address: Option<&Url>) -> anyhow::Result<()> {
        *service.place(&mut self.list.debian) = address.map(|address| self.checked(address)).transpose()?;
        if let Some(address) = address {
            eprintln!("nodes without an address of their own use {address} as Debian's {}", service.name());
        }
        Ok(())
    }

    /// An unsafe address gets only a warning: some nodes may know the coordinator by that host.
    fn checked(&self, address: &Url) -> Result<String, HandedError> {
        match handed(address.as_str(), self.coordinator) {
            Err(error @ HandedError::Unsafe) => eprintln!("warning: nodes will ignore {address}: {error}"),
            other => drop(other?),
        }
        Ok(address.to_string())
    }
}

/// The lines of `watch list` besides the packages. Each one has the words of the command that makes it.
pub(super) fn lines(list: &WatchList) -> Vec<String> {
    let followed = list.registries.iter().map(|kind| format!("follow {}", kind.as_str()));
    let feeds = list.feeds.iter().map(|(kind, address)| format!("feed {kind} {address}"));
    let mut debian = list.debian.clone();
    let services =
        Service::ALL.map(|service| service.place(&mut debian).take().map(|address| format!("debian {} {address}", service.name())));
    followed.chain(feeds).chain(services.into_iter().flatten()).collect()
}
