//! Normalises URLs from package metadata to repository URLs. Does no I/O.
//!
//! Publishers control these URLs, so a URL is accepted only if it points to a well-known public git host or to a host that the operator
//! has allowed.

use std::collections::BTreeSet;
use std::sync::{PoisonError, RwLock};

use quorate_registries::secret::redacted;
use quorate_rules::git::url::RepositoryUrl;
use url::Url;

/// The self-hosted git hosts that the operator has allowed. The set is global so that metadata parsers need no configuration.
static ADMITTED: RwLock<BTreeSet<Forge>> = RwLock::new(BTreeSet::new());

/// A self-hosted git host, given as a host name or as the URL prefix of its repositories.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
#[serde(try_from = "String")]
pub struct Forge(Url);

/// The error for a string that is not a valid [`Forge`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a valid forge: expected a host or an address without a password, such as git.example or https://git.example:8443/")]
pub struct ForgeError(String);

impl std::str::FromStr for Forge {
    type Err = ForgeError;

    fn from_str(text: &str) -> Result<Self, ForgeError> {
        let url = if text.contains("://") { Url::parse(text) } else { Url::parse(&format!("https://{text}")) };
        let url = url.ok().filter(|url| is_web(url) && !text.contains(['@', '?', '#', '*']) && !text.starts_with('/'));
        url.map(Self).ok_or_else(|| ForgeError(redacted(text)))
    }
}

impl TryFrom<String> for Forge {
    type Error = ForgeError;

    fn try_from(text: String) -> Result<Self, ForgeError> {
        text.parse()
    }
}

impl std::fmt::Display for Forge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.0.as_str())
    }
}

impl Forge {
    /// Allows this git host for the whole process, so that [`repository`] recognises its URLs.
    pub fn admit(self) {
        ADMITTED.write().unwrap_or_else(PoisonError::into_inner).insert(self);
    }

    /// Returns the URL of the repository at `path`, if `url` belongs to this git host.
    ///
    /// The result uses the scheme and port that the operator configured, not those in `url`.
    fn address(&self, url: &Url, path: &str) -> Option<String> {
        let is_here = url.host_str()?.eq_ignore_ascii_case(self.0.host_str()?)
            && (!is_web(url) || url.port().is_none() || url.port() == self.0.port());
        let is_below = format!("/{path}").to_lowercase().starts_with(&self.0.path().to_lowercase());
        (is_here && is_below).then(|| format!("{}/{path}", self.0.origin().ascii_serialization()))
    }
}

/// Normalises a URL to `https://host/owner/name`, where the owner may include subgroups. Returns `None` for an unknown host.
pub fn repository(url: &str) -> Option<String> {
    match RepositoryUrl::parse(url)? {
        RepositoryUrl::Public(repository) => Some(repository),
        RepositoryUrl::SelfHosted { url, path } => {
            let mut hosts = Vec::from_iter(ADMITTED.read().unwrap_or_else(PoisonError::into_inner).clone());
            // An address for SSH does not show the web server's port, so a host that is listed with its port comes first.
            hosts.sort_by_key(|forge| !is_web(&url) && forge.0.port().is_none());
            hosts.iter().find_map(|forge| forge.address(&url, &path))
        }
    }
}

fn is_web(url: &Url) -> bool {
    ["https", "http"].contains(&url.scheme())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_gitlab_path_keeps_its_subgroups_and_loses_its_page() {
        for end in ["", "/", ".git", "/-/tree/main/x.git", "/issues", "/blob/main/README.md", "#readme"] {
            assert_eq!(repository(&format!("git+https://gitlab.com/o/group/n{end}")).unwrap(), "https://gitlab.com/o/group/n", "{end}");
        }
        assert_eq!(repository("https://gitlab.com/o/src/n.git").unwrap(), "https://gitlab.com/o/src/n");
        assert_eq!(repository("https://github.com/o/n/discussions").unwrap(), "https://github.com/o/n");
        for path in ["o", "o/-/issues", "groups/o/-/issues", "o/g/.git", "o/%2e%2e%2f/n"] {
            assert_eq!(repository(&format!("https://gitlab.com/{path}")), None, "{path}");
        }
    }

    #[test]
    fn a_self_hosted_forge_counts_only_as_far_as_it_is_admitted() {
        let address = "https://own.example:8443/team/n";
        assert_eq!(repository(address), None);
        "own.example:8443/team/".parse::<Forge>().unwrap().admit();
        for url in [address, "ssh://git@own.example:22/team/n.git", "http://own.example/team/n/src/branch/main"] {
            assert_eq!(repository(url).unwrap(), address, "{url}");
        }
        for url in ["https://own.example:9/team/n", "https://own.example:8443/other/n", "https://own.example.other.example/team/n"] {
            assert_eq!(repository(url), None, "{url}");
        }
        "own.example".parse::<Forge>().unwrap().admit();
        for url in ["ssh://git@own.example:22/team/n.git", "git+ssh://git@own.example/team/n.git", "git@own.example:team/n.git"] {
            assert_eq!(quorate_rules::packaging::npm::repository_in(url, repository).unwrap(), address, "{url}");
        }
        "plain.example".parse::<Forge>().unwrap().admit();
        assert_eq!(repository("git://plain.example/n.git").unwrap(), "https://plain.example/n.git");
        assert_eq!(repository("https://plain.example/n"), None);
        for text in ["", "https://", "/srv/git", "file:///srv", "*.example", "https://me:secret@own.example"] {
            assert!(!text.parse::<Forge>().unwrap_err().to_string().contains("secret"));
        }
    }
}
