//! The registries that package clients used before `quorate gate setup` led them to a gate.
//!
//! Then a client's own address says nothing about its registry any more. `~/.config/quorate/gate/registries.toml` has the
//! address from before, so that the gate and the node ask the registry itself:
//!
//! ```toml
//! gate = "http://127.0.0.1:8620/"
//! pypi = "https://registry.example/simple"
//! pypi-extra = "https://me:password@own.example/simple https://other.example/simple"
//! npm = "https://registry.example/npm/"
//! "@own" = "https://own.example/npm/"
//! ```
//!
//! Further Python indexes stand in one text, as in pip's configuration, and registries of scopes under the scope's name.

use std::collections::BTreeMap;
use std::path::PathBuf;

use url::Url;

use crate::address::{AddressError, parse};
use crate::{home, text_of};

/// The key of the gate's own address.
pub const GATE: &str = "gate";

/// The key of the further Python indexes.
pub const PYPI_EXTRA: &str = "pypi-extra";

/// The folder in which `quorate gate setup` keeps its files.
pub fn folder() -> Option<PathBuf> {
    // SPEC XDG base directories: a relative path in the environment is ignored.
    let named = std::env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    Some(named.or_else(|| Some(home()?.join(".config")))?.join("quorate/gate"))
}

/// The file with the addresses.
pub fn file() -> Option<PathBuf> {
    Some(folder()?.join("registries.toml"))
}

/// The addresses by ecosystem, with their passwords.
pub fn read() -> BTreeMap<String, String> {
    file().and_then(|path| toml::from_str(&text_of(path)).ok()).unwrap_or_default()
}

/// The ecosystem to which a key belongs.
pub fn ecosystem(key: &str) -> &str {
    match key {
        PYPI_EXTRA => "pypi",
        _ if key.starts_with('@') => "npm",
        _ => key,
    }
}

/// Whether an address leads to the gate.
pub(crate) fn is_gate(known: &BTreeMap<String, String>, url: &Url) -> bool {
    known.get(GATE).and_then(|text| text.parse::<Url>().ok()).is_some_and(|gate| gate.origin() == url.origin())
}

/// The address that a client uses, or the one from before if it leads to the gate.
pub(crate) fn behind_gate(url: Url, ecosystem: &'static str) -> Result<Url, AddressError> {
    before(&read(), url, ecosystem)
}

fn before(known: &BTreeMap<String, String>, url: Url, ecosystem: &'static str) -> Result<Url, AddressError> {
    if !is_gate(known, &url) {
        return Ok(url);
    }
    parse(known.get(ecosystem).ok_or(AddressError::BehindGate(ecosystem))?, "registries.toml of `quorate gate setup`")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn an_address_of_the_gate_means_the_registry_from_before() {
        let known = "gate = 'http://127.0.0.1:8620/'\nnpm = 'https://registry.example/npm/'\n";
        let before = |text: &str, ecosystem| before(&toml::from_str(known).unwrap(), text.parse().unwrap(), ecosystem);
        assert_eq!(before("http://127.0.0.1:8620/npm/", "npm").unwrap().as_str(), "https://registry.example/npm/");
        assert_eq!(before("https://other.example/", "npm").unwrap().as_str(), "https://other.example/");
        assert!(before("http://127.0.0.1:8620/go", "go").unwrap_err().to_string().contains("registries.toml"));
    }
}
