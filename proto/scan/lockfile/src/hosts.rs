//! Packages that come from another host than most of their file.
//!
//! Without SHA-256, a package is judged by its release. Whoever changes its address and its checksum together gets another file installed
//! under a good name. Such an entry usually stands out: most packages of a file have addresses on one host, or have none, and the machine
//! decides. The rule finds no file in which most addresses were changed, because that looks like a file made through a mirror.

use std::collections::BTreeMap;

use crate::{Entry, Source};

/// Removes the usual host of a file from its entries. If two hosts have as many packages, both are usual.
pub(crate) fn keep_unusual(entries: &mut [Entry]) {
    let (mut counts, mut without) = (BTreeMap::<String, usize>::new(), 0);
    for entry in entries.iter().filter(|entry| is_fetched(entry)) {
        without += usize::from(entry.hosts.is_empty());
        for host in &entry.hosts {
            *counts.entry(host.clone()).or_default() += 1;
        }
    }
    let most = counts.values().copied().max().unwrap_or_default();
    for entry in entries {
        entry.hosts.retain(|host| most <= without || counts.get(host).is_none_or(|count| *count < most));
    }
}

/// Whether a package is fetched from a registry by itself.
pub(crate) fn is_fetched(entry: &Entry) -> bool {
    matches!(entry.source, Some(Source::Registry | Source::OtherRegistry)) && !entry.bundled
}
