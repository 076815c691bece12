//! Finds the changes that let an installer take other bytes than the registry's: a new host, a removed hash, and an added file.
//!
//! See `docs/reference/scan.md`, section "What counts as a change".

use std::collections::{BTreeSet, HashMap};

use quorate_proto::{Digest, Purl};

use crate::hosts::is_fetched;
use crate::project::Item;
use crate::{Entry, address};

/// Where a project took its packages from at an earlier revision.
#[derive(Debug, Default)]
pub struct EarlierOrigins {
    /// The hosts that the dependency files named, by package type.
    hosts: HashMap<String, BTreeSet<String>>,
    /// The SHA-256 digests of each package that any hash pinned, by its dependency file and its package URL without a version.
    pins: HashMap<(String, Purl), BTreeSet<Digest>>,
}

/// How the origin of a changed entry differs from the earlier revision.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct OriginChange {
    pub(crate) new_hosts: BTreeSet<String>,
    has_lost_hash: bool,
    /// The files that the same dependency file pinned for any version of the package.
    pub(crate) earlier_files: BTreeSet<Digest>,
}

impl EarlierOrigins {
    /// Adds a package of the earlier revision.
    pub fn add(&mut self, Item { file, entry }: &Item) {
        let Some(package) = entry.purl.as_ref().filter(|_| is_fetched(entry) && !entry.gomod_only) else { return };
        self.hosts.entry(package.package_type().to_owned()).or_default().extend(entry.named_hosts());
        if entry.has_hash() {
            self.pins.entry((file.clone(), package.without_version())).or_default().extend(entry.sha256());
        }
    }

    /// Records in a changed item how its origin differs.
    pub fn compare(&self, Item { file, entry }: &mut Item) {
        let Some(package) = entry.purl.as_ref().filter(|_| is_fetched(entry) && !entry.gomod_only) else { return };
        let earlier_files = self.pins.get(&(file.clone(), package.without_version()));
        let new_hosts = match self.hosts.get(package.package_type()).filter(|hosts| !hosts.is_empty()) {
            Some(known) => &entry.named_hosts() - known,
            // The first host of a project may be the public registry, whose name is not built in. A hash makes it harmless.
            None if entry.has_hash() => BTreeSet::new(),
            None => entry.named_hosts(),
        };
        let has_lost_hash = earlier_files.is_some() && !entry.has_hash();
        entry.installation.change = OriginChange { new_hosts, has_lost_hash, earlier_files: earlier_files.cloned().unwrap_or_default() };
    }
}

impl Entry {
    /// Returns a host that a change takes the package from, if the project has not used it before and it is no known mirror.
    pub fn new_host(&self) -> Option<&str> {
        self.installation.change.new_hosts.first().map(String::as_str)
    }

    /// Returns whether a change has removed the hashes that pinned the package.
    pub fn has_lost_hash(&self) -> bool {
        self.installation.change.has_lost_hash
    }

    /// Returns whether a hash of any kind pins the package's files.
    pub fn has_hash(&self) -> bool {
        !self.digests.is_empty() || !self.other_digests.is_empty()
    }

    fn named_hosts(&self) -> BTreeSet<String> {
        let places = self.installation.sources.iter().filter(|source| !crate::private::is_placeholder(source));
        places.map(|source| address::host(source).to_owned()).chain(self.installation.file_hosts.iter().cloned()).collect()
    }
}
