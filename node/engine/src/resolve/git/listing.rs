//! Stores what a forge last listed for a repository: its branches and tags, or a redirect.
//!
//! Each user has lists of their own. [`Currency`] decides how long a list may be used. For example, a list that was made a
//! day after a release already has the release's tag.

use std::time::SystemTime;

use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::secret::redacted;
use serde::{Deserialize, Serialize};

use super::super::ResolveError;
use super::miss;
use crate::source::git::GitError;
use crate::source::git::remote;

/// The branches and tags that a forge listed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct ForgeListing {
    /// The requested address without a password. It is checked on reading, because other users of the cache could rename the
    /// file.
    of: String,
    /// The target of the redirect, if the forge answered with one. It has no password.
    pub(super) moved: Option<String>,
    /// The whole list, as text.
    pub(super) state: String,
    at: Timestamp,
}

impl ForgeListing {
    /// Reads the stored list for `url`.
    pub(super) fn load(url: &str, cache: &Cache) -> Option<Self> {
        let listing: Self = serde_json::from_slice(&cache.own_derived_bytes(&file_name(url))?).ok()?;
        (listing.of == redacted(url)).then_some(listing)
    }

    /// Asks the forge. Follows no redirect.
    pub(super) async fn fetch(address: &str, url: &str) -> Result<Self, ResolveError> {
        let at = Timestamp::from(SystemTime::now());
        let listing = |moved, state| Self { of: redacted(url), moved, state, at };
        let error = match remote::advertised(url).await {
            Ok(advertised) => return Ok(listing(None, advertised.state)),
            Err(error) => error,
        };
        let is_sent_away = matches!(&error, GitError::Forge { message, .. } if message.contains("returned error: 30"));
        if !is_sent_away {
            return Err(miss::of(address, error));
        }
        match remote::redirection(url).await {
            // The log-in page of a network also redirects to another host, but not for good.
            Some(to) if error.is_temporary() && on_same_host(url, &to).is_none() => Err(error.into()),
            Some(to) => Ok(listing(Some(to), String::new())),
            // The target takes a second request, which a busy forge may refuse.
            None => {
                Err(GitError::Forge { command: "ls-remote".to_owned(), message: "the redirect has no usable target".to_owned() }.into())
            }
        }
    }

    /// Stores the list.
    pub(super) fn save(&self, cache: &Cache) -> std::io::Result<()> {
        cache.put_own_derived(&file_name(&self.of), &[&serde_json::to_vec(self)?])
    }

    /// Whether the list is recent enough for a release of this time.
    pub(super) fn is_current(&self, published_at: Option<Timestamp>) -> bool {
        Currency::before(published_at).allows(self.at, Timestamp::from(SystemTime::now()))
    }
}

fn file_name(url: &str) -> String {
    format!("forge-{}-{}", rustix::process::geteuid().as_raw(), Digest::of(redacted(url).as_bytes()).to_hex())
}

/// The address `to` with the user and password of `url`, if both have the same host and port.
pub(super) fn on_same_host(url: &str, to: &str) -> Option<String> {
    let (url, mut to) = (url::Url::parse(url).ok()?, url::Url::parse(to).ok()?);
    to.set_username(url.username()).ok()?;
    to.set_password(url.password()).ok()?;
    ((url.host_str()?, url.port()) == (to.host_str()?, to.port())).then(|| to.into())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_password_of_a_mirror_is_not_stored() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::open(dir.path()).unwrap();
        let url = "https://me:s3cret@mirror.example/owner/name";
        let at = Timestamp::from_unix_seconds(0);
        let listing = ForgeListing { of: redacted(url), moved: None, state: "x".to_owned(), at };
        listing.save(&cache).unwrap();
        assert_eq!(ForgeListing::load(url, &cache), Some(listing));
        let name = file_name("https://mirror.example/owner/name");
        assert!(!cache.own_derived(&name).unwrap().contains("s3cret"));
    }
}
