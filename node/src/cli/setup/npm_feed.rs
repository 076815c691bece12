//! The address of npm's change feed. The public registry serves it on another host, and no registry address is built in.

use anyhow::{Context as _, ensure};
use url::Url;

/// The question for an operator whose node may watch npm.
pub(super) const QUESTION: &str = "URL of npm's change feed, the database with `_changes`. npm documents it in `docs/REPLICATE-API.md` of \
    its repository `registry` (or nothing, to use the network's feed or to poll listed packages):";

/// Validates an address. An error does not repeat it, because it may contain a password.
pub(super) fn parse(text: &str) -> anyhow::Result<Url> {
    let url = text.trim().parse::<Url>().ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    let url = url.context("the address of npm's change feed is not an http or https URL")?;
    ensure!(
        url.username().is_empty() && url.password().is_none(),
        "the address of npm's change feed has credentials: leave them out, and put them into the `.netrc` of the node's user"
    );
    // The watch appends `_changes` itself.
    if url.path().ends_with("/_changes") { Ok(url.join(".")?) } else { Ok(url) }
}

/// The line of the section `[watch.npm]`.
pub(super) fn setting(url: &Url) -> String {
    format!("changes_url = {}", toml::Value::from(url.as_str()))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn an_address_names_the_database_and_has_no_password() {
        for text in ["https://registry.example/db/", "https://registry.example/db/_changes?since=1"] {
            assert_eq!(parse(text).unwrap().as_str(), "https://registry.example/db/");
        }
        for text in ["registry.example", "ftp://me:hunter2@registry.example", "https://me:hunter2@registry.example"] {
            assert!(!format!("{:#}", parse(text).unwrap_err()).contains("hunter2"), "{text}");
        }
    }
}
