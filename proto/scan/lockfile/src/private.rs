//! Finds the packages that may be private, so that a scan does not send their names to a public registry.
//!
//! No registry's URL is built in. The registry that serves more packages of a file than any other is taken to be the public one or a proxy
//! for it. Packages from any other place may be private, unless [`Entry::take_as_public`] recognises that place. A project
//! that also uses the public registry directly needs no proxy, so there even the packages of the main registry may be private.

mod scopes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use percent_encoding::percent_decode_str;
use quorate_proto::{PackageType, Purl};
use url::Url;

use crate::hosts::is_fetched;
use crate::installation::Installation;
use crate::python::has_public_form;
use crate::{Entry, Source, address, without_secrets};
pub use scopes::{Privacy, PrivateScopes, RegistryUrl};

/// Stands for the public cargo registry, which lock files name by a fixed URL even if it is read through a mirror.
const PUBLIC_CARGO_REGISTRY: &str = "the public registry";

/// The name that pnpm has built in for the public registry.
const PUBLIC_NAME: &str = "npmjs";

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

    /// Whether the package's registry is taken for a proxy only as long as none of the file's other registries is known to be public.
    pub fn has_doubtful_proxy(&self) -> bool {
        !self.installation.other_registries.is_empty()
    }

    /// Stops taking the package's registry for a proxy if its file also uses the default registry or one that `is_public`.
    pub(crate) fn reconsider_proxy(&mut self, is_public: impl Fn(&str) -> bool) {
        let Installation { sources, other_registries, private_sources, .. } = &mut self.installation;
        if sources.iter().any(|source| is_public(source)) {
            // A later call with other mirrors must not doubt a registry that is known to be public.
            *other_registries = Arc::default();
        } else if other_registries.iter().any(|registry| registry.is_empty() || is_public(registry)) {
            private_sources.extend(sources.iter().cloned());
        }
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

    /// Records that the lock file takes the package from the registry with this name. The name stands in for a URL until one is known.
    pub(crate) fn name_registry(&mut self, name: &str) {
        self.installation.note(name);
        self.installation.registry_name = Some(name.to_owned());
        if name != PUBLIC_NAME {
            self.add_private_source(name);
        }
    }

    /// The name of the registry in pnpm's settings that the package comes from.
    pub fn registry_name(&self) -> Option<&str> {
        self.installation.registry_name.as_deref()
    }

    /// Replaces the [name of the package's registry](Self::registry_name) with its URL.
    pub fn locate_registry(&mut self, url: &str) {
        let Installation { registry_name: Some(name), private_sources, sources, .. } = &mut self.installation else { return };
        private_sources.remove(name);
        sources.remove(name);
        self.add_private_source(url);
    }

    /// The scope of an npm package from a registry, without `@`.
    pub fn npm_scope(&self) -> Option<String> {
        let is_of_registry = matches!(self.source, None | Some(Source::Registry | Source::OtherRegistry));
        let purl = self.purl.as_ref().filter(|purl| is_of_registry && purl.kind() == Some(PackageType::Npm))?;
        purl.namespace().strip_prefix('@').map(str::to_owned)
    }
}

/// Returns whether an element of an entry's sources stands for the public registry, and names no host.
pub(crate) fn is_placeholder(source: &str) -> bool {
    source == PUBLIC_CARGO_REGISTRY
}

/// Marks the entries of one file that may be private. They must still have all of their hosts.
pub(crate) fn mark(entries: &mut [Entry]) {
    let ranks = ranks(entries);
    let main = main_registry(&ranks);
    let others: Arc<BTreeSet<_>> = Arc::new(ranks.keys().filter(|registry| Some(*registry) != main).cloned().collect());
    // A URL of the public form may be a second name of the public registry. For cargo, that registry has only one name.
    let has_public_form = main.is_some_and(|main| ranks[main].has_public_form);
    for entry in entries {
        let sources = sources(entry);
        entry.installation.sources.extend(sources.iter().cloned());
        if entry.source == Some(Source::Registry) && kind(entry) == Some(PackageType::Cargo) {
            entry.installation.sources.insert(PUBLIC_CARGO_REGISTRY.to_owned());
        }
        if !sources.iter().any(|source| main == Some(&registry_at(source, entry))) {
            entry.installation.private_sources.extend(sources);
        } else if !has_public_form || kind(entry) == Some(PackageType::Cargo) {
            entry.installation.other_registries = Arc::clone(&others);
        }
    }
}

/// The rank of each registry of a file. An empty name stands for the packages whose registry the file does not name.
fn ranks(entries: &[Entry]) -> BTreeMap<String, Rank> {
    let mut ranks = BTreeMap::<String, Rank>::new();
    for entry in entries.iter().filter(|entry| is_fetched(entry)) {
        let source = sources(entry).into_iter().next().unwrap_or_default();
        let rank = ranks.entry(registry_at(&source, entry)).or_default();
        rank.packages += 1;
        rank.has_public_form |= entry.source == Some(Source::Registry) || has_public_form(&source);
    }
    ranks
}

/// The registry that serves more packages than any other.
fn main_registry(ranks: &BTreeMap<String, Rank>) -> Option<&String> {
    let best = ranks.values().max()?;
    let mut registries = ranks.iter().filter(|(_, rank)| *rank == best).map(|(registry, _)| registry);
    registries.next().filter(|_| registries.next().is_none())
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
