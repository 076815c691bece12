//! Sends an interactive command's requests for a registry through the proxy that the registry's package manager uses.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use reqwest::{Client, NoProxy, Proxy};
use url::Url;

use super::{ANSWER_MAX, client};

/// The client for each origin that has a proxy of its own. Other origins use the proxy that the environment names.
static CLIENTS: Mutex<BTreeMap<String, Client>> = Mutex::new(BTreeMap::new());

/// Uses `proxy` for the origin of `registry`, unless its host is in the comma-separated list `exceptions`, or else in `NO_PROXY`.
pub(crate) fn route(registry: &Url, proxy: &str, exceptions: Option<&str>) {
    let exceptions = exceptions.map_or_else(NoProxy::from_env, NoProxy::from_string);
    let Ok(client) = Proxy::all(proxy).and_then(|proxy| client::through(ANSWER_MAX, proxy.no_proxy(exceptions))) else {
        // The message leaves out the proxy's URL, which may contain a password.
        return tracing::warn!(%registry, "the package manager's proxy setting is ignored, because it is not a valid URL");
    };
    CLIENTS.lock().unwrap_or_else(PoisonError::into_inner).insert(registry.origin().ascii_serialization(), client);
}

/// Returns the client for `url`, if its origin has a proxy of its own.
pub(super) fn client_for(url: &Url) -> Option<Client> {
    CLIENTS.lock().unwrap_or_else(PoisonError::into_inner).get(&url.origin().ascii_serialization()).cloned()
}
