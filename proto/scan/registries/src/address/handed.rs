//! Decides which addresses of a network's watch list a node may ask. SPEC network, "URLs".
//!
//! The list must not lead a node to the services of its own machine or company. Few of those have a name with a valid certificate.

use url::{Host, Url};

/// The reason why a node does not take an address from its network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HandedError {
    /// It is malformed, or has a user name or password.
    #[error("the list is public: give an HTTP or HTTPS address without a password")]
    NotPlain,
    /// It may lead into the node's own network.
    #[error("nodes take only HTTPS addresses with a full host name, and those on the coordinator's own host")]
    Unsafe,
}

/// Parses an address of the watch list. `coordinator` is the address at which the node reaches its coordinator.
pub fn handed(text: &str, coordinator: Option<&str>) -> Result<Url, HandedError> {
    let is_plain = |url: &Url| matches!(url.scheme(), "http" | "https") && url.username().is_empty() && url.password().is_none();
    let url = Url::parse(text).ok().filter(is_plain).ok_or(HandedError::NotPlain)?;
    let is_of_coordinator = coordinator.and_then(|text| Url::parse(text).ok()).is_some_and(|own| own.host() == url.host());
    let is_named = matches!(url.host(), Some(Host::Domain(name)) if is_full_name(name));
    if is_of_coordinator || (url.scheme() == "https" && is_named) { Ok(url) } else { Err(HandedError::Unsafe) }
}

/// Whether a name has a dot, and does not end in a label that is reserved for one machine or site.
fn is_full_name(name: &str) -> bool {
    name.trim_end_matches('.').rsplit_once('.').is_some_and(|(_, last)| !["localhost", "local", "internal", "arpa"].contains(&last))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_leads_only_to_named_hosts_with_tls_and_to_the_coordinator() {
        let of = |text| handed(text, Some("https://quorate.example:8080")).err();
        for taken in ["https://registry.example/feed", "https://registry.example.:8443", "http://quorate.example:3142/debian"] {
            assert_eq!(of(taken), None, "{taken}");
        }
        for refused in [
            "http://registry.example",
            "http://127.0.0.1:9100",
            "https://192.0.2.1",
            "https://0x7f.1",
            "https://[::1]",
            "https://localhost.",
            "https://a.LOCALHOST",
            "https://vault",
            "https://vault.internal",
            "http://quorate.example.registry.example",
        ] {
            assert_eq!(of(refused), Some(HandedError::Unsafe), "{refused}");
        }
        for refused in ["file:///etc/passwd", "https://user:word@registry.example", "registry.example"] {
            assert_eq!(of(refused), Some(HandedError::NotPlain), "{refused}");
        }
        assert!(handed("http://127.0.0.1:1", Some("http://127.0.0.1:2")).is_ok() && handed("http://127.0.0.1:1", None).is_err());
    }
}
