//! Finds the private registries that a gate does not serve. Clients must go on asking these themselves, because the gate would ask a
//! public registry for the names of private packages.

use quorate_registries::Http;
use quorate_registries::cache::Currency;
use tokio::time::timeout;
use url::Url;

use super::address::GATE_MAX;
use super::setting::below;
use crate::registries::{Registries, listed};

/// Longest list of registries.
const LIST_BYTES_MAX: u64 = 1 << 20;

/// The private registries that a gate serves.
#[derive(Default)]
pub(super) struct Served(Registries);

impl Served {
    /// Asks the gate. One that does not answer serves nothing.
    pub(super) async fn by(gate: &Url) -> Self {
        let asked = async {
            let url = below(gate, "registries").parse().ok()?;
            let list = Http::new().ok()?.bytes(&url, "application/json", Currency::Latest, LIST_BYTES_MAX).await.ok()?;
            serde_json::from_slice(&list.bytes).ok()
        };
        Self(timeout(GATE_MAX, asked).await.ok().flatten().unwrap_or_default())
    }

    /// Whether the gate serves the registry that has this key in `registries.toml`.
    pub(super) fn has(&self, key: &str, registry: &Url) -> bool {
        self.0.get(key).is_some_and(|all| all.contains(&listed(registry.clone())))
    }

    /// What to say about those that the gate does not serve. `None` if it serves all.
    pub(super) fn lacks(&self, wanted: &[(String, Url)]) -> Option<String> {
        let missing = wanted.iter().filter(|(key, registry)| !self.has(key, registry));
        let missing: Vec<_> = missing.map(|(_, registry)| listed(registry.clone())).collect();
        let text = "go past the gate, which does not serve this registry: start the gate as the user who has it in the settings";
        (!missing.is_empty()).then(|| format!("packages from {} {text}", missing.join(", ")))
    }
}
