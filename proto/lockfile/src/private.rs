//! Finds the packages that may be private, so that a scan does not send their names to a public registry.
//!
//! No registry's URL is built in. The registry that serves more packages of a file than any other is taken to be the public one or a proxy
//! for it. Packages from any other place may be private, unless [`Entry::take_as_public`] recognises that place.

mod scopes;

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use quorate_proto::{PackageType, Purl};
use url::Url;

use crate::hosts::is_fetched;
use crate::python::has_public_form;
use crate::{Entry, Source, address, without_secrets};
pub use scopes::{Privacy, PrivateScopes};

/// Stands for the public cargo registry, which lock files name by a fixed URL even if it is read through a mirror.
const PUBLIC_CARGO_REGISTRY: &str = "the public registry";

/// The claim of a registry to be the main one of a file. The fields are compared in this order.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    packages: usize,
    has_public_form: bool,
}

impl Entry {
    /// Whether the project takes the package from a place that is not the public registry, a known mirror, or the registry that serves
    /// most of the file's packages. Call [`take_as_public`](Self::take_as_public) first.
    pub fn may_be_private(&self) -> bool {
        self.private_host().is_some()
    }

    /// What a scan does with the package, if [`PrivateScopes::apply`] has found its name in a private scope.
    pub fn privacy(&self) -> Option<&Privacy> {
        self.installation.privacy.as_ref()
    }

    /// Whether a scan may ask a registry for the package: it is public, or its package URL names its private registry.
    pub fn may_be_looked_up(&self) -> bool {
        self.privacy().map_or_else(|| !self.may_be_private(), |privacy| *privacy == Privacy::Scanned)
    }

    /// The host that the package comes from, if it [may be private](Self::may_be_private).
    pub fn private_host(&self) -> Option<&str> {
        self.installation.private_sources.first().map(|source| address::host(source))
    }

    /// Records that the project takes the package from this URL, which may be that of a private registry.
    pub fn add_private_source(&mut self, url: &str) {
        self.installation.private_sources.insert(without_secrets(url));
        self.installation.sources.insert(without_secrets(url));
    }

    /// The scope of an npm package from a registry, without `@`.
    pub fn npm_scope(&self) -> Option<String> {
        let is_of_registry = matches!(self.source, None | Some(Source::Registry | Source::OtherRegistry));
        let purl = self.purl.as_ref().filter(|purl| is_of_registry && purl.kind() == Some(PackageType::Npm))?;
        purl.namespace().strip_prefix('@').map(str::to_owned)
    }
}

/// Marks the entries of one file that may be private. They must still have all of their hosts.
pub(crate) fn mark(entries: &mut [Entry]) {
    let main = main_registry(entries);
    for entry in entries {
        let sources = sources(entry);
        entry.installation.sources.extend(sources.iter().cloned());
        if entry.source == Some(Source::Registry) && kind(entry) == Some(PackageType::Cargo) {
            entry.installation.sources.insert(PUBLIC_CARGO_REGISTRY.to_owned());
        }
        if !sources.iter().any(|source| main.as_ref() == Some(&registry_at(source, entry))) {
            entry.installation.private_sources.extend(sources);
        }
    }
}

/// The registry that serves more packages than any other. An empty name stands for the packages whose registry the file does not name.
fn main_registry(entries: &[Entry]) -> Option<String> {
    let mut ranks = BTreeMap::<String, Rank>::new();
    for entry in entries.iter().filter(|entry| is_fetched(entry)) {
        let source = sources(entry).into_iter().next().unwrap_or_default();
        let rank = ranks.entry(registry_at(&source, entry)).or_default();
        rank.packages += 1;
        rank.has_public_form |= entry.source == Some(Source::Registry) || has_public_form(&source);
    }
    let best = *ranks.values().max()?;
    ranks.retain(|_, rank| *rank == best);
    ranks.pop_first().filter(|_| ranks.is_empty()).map(|(registry, _)| registry)
}

/// The URLs or hosts that the file names for a package. Empty if it names none, or one that can only be the public registry.
fn sources(entry: &Entry) -> Vec<String> {
    match entry.source {
        Some(Source::Registry) if kind(entry) == Some(PackageType::Cargo) => Vec::new(),
        Some(Source::Registry) if entry.indexes.is_empty() => entry.hosts.iter().cloned().collect(),
        Some(Source::Registry | Source::OtherRegistry) => entry.indexes.iter().map(ToString::to_string).collect(),
        // A file at a URL is only looked up in a registry if it has a version and a SHA-256.
        Some(Source::Url) if entry.version.is_some() && !entry.sha256().is_empty() => {
            entry.location.iter().filter(|url| !is_file_of_pypi(url)).cloned().collect()
        }
        _ => Vec::new(),
    }
}

/// The registry that a source of the package belongs to. The lock files of npm have the URL of each tarball, below the package's name.
fn registry_at(source: &str, entry: &Entry) -> String {
    let source = address::bare(&percent_decode_str(source).decode_utf8_lossy());
    let name = entry.name.as_deref().filter(|_| kind(entry) == Some(PackageType::Npm));
    let registry = name.and_then(|name| source.split_once(&format!("/{}/", name.to_lowercase())));
    registry.map_or(source.as_str(), |(registry, _)| registry).to_owned()
}

/// Whether a URL has the form under which the public Python index stores files, on another host than the index itself.
fn is_file_of_pypi(url: &str) -> bool {
    let Ok(url) = Url::parse(url) else { return false };
    let segments: Vec<_> = url.path_segments().into_iter().flatten().collect();
    matches!(segments.as_slice(), ["packages", first, second, _, _] if first.len() == 2 && second.len() == 2)
}

fn kind(entry: &Entry) -> Option<PackageType> {
    entry.purl.as_ref().and_then(Purl::kind)
}
