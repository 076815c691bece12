//! The registries that a gate serves, and the private ones among them: further Python indexes, and those of npm's scopes.
//!
//! A client may leave its own to a gate that serves them. Any other gate would ask the public registry for private names. So
//! `GET /registries` lists them: `{"@own":["https://own.example/npm/"],"pypi-extra":["https://own.example/simple/"]}`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_registries::address::with_slash;
use quorate_registries::pypi::Indexes;
use quorate_registries::secret::stripped;
use quorate_registries::{former, npm};
use url::Url;

/// The registries behind the gate. Those that are missing are not served.
#[derive(Clone, Debug, Default)]
pub struct Upstreams {
    /// The indexes of Python packages.
    pub pypi: Option<Indexes>,
    /// The registry of npm packages.
    pub npm: Option<Url>,
    /// The index of crates.
    pub cargo: Option<Url>,
    /// The proxy of Go modules.
    pub go: Option<Url>,
    /// The repository of Maven artifacts.
    pub maven: Option<Url>,
    /// The archives of Debian packages.
    pub apt: Vec<Url>,
}

/// Addresses as [`listed`] writes them, by the keys of `registries.toml`.
pub type Registries = BTreeMap<String, BTreeSet<String>>;

/// The address without a password, and with a slash at its end.
pub fn listed(registry: Url) -> String {
    with_slash(stripped(registry)).into()
}

pub(crate) fn registries(upstreams: &Upstreams) -> Registries {
    let extra = upstreams.pypi.iter().map(|indexes| (former::PYPI_EXTRA.to_owned(), &indexes.extra[..]));
    let scopes = npm::SCOPES.iter().filter(|_| upstreams.npm.is_some());
    let scopes = scopes.map(|(scope, registry)| (format!("@{scope}"), std::slice::from_ref(registry)));
    extra.chain(scopes).map(|(key, all)| (key, all.iter().cloned().map(listed).collect())).collect()
}
