//! Stores what a forge last listed for a repository: its branches and tags, or a redirect.
//!
//! Each user has lists of their own. [`Currency`] decides how long a list may be used. For example, a list that was made a
//! day after a release already has the release's tag.

use std::time::SystemTime;

use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::secret::redacted;
use serde::{Deserialize, Serialize};

use super::access::Access;
use super::{miss, target};
use crate::git::repository::GitError;
use crate::source::ResolveError;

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
    /// The exact time before the request. Lists of earlier versions lack it.
    #[serde(default)]
    asked_at: Option<SystemTime>,
}

impl ForgeListing {
    /// Reads the stored list for `url`.
    pub(super) fn load(url: &str, cache: &Cache) -> Option<Self> {
        let listing: Self = serde_json::from_slice(&cache.own_derived_bytes(&file_name(url))?).ok()?;
        (listing.of == redacted(url)).then_some(listing)
    }

    /// Asks the forge, and updates the copy if there is one. Follows no redirect. The caller holds the copy's lock.
    pub(super) async fn fetch(address: &str, access: Access<'_>) -> Result<Self, ResolveError> {
        let (url, asked_at) = (access.url, SystemTime::now());
        let listing = |moved, state| Self { of: redacted(url), moved, state, at: asked_at.into(), asked_at: Some(asked_at) };
        if let Some(state) = Box::pin(target::update(access)).await? {
            return Ok(listing(None, state));
        }
        let error = match access.list().await {
            Ok(advertised) => return Ok(listing(None, advertised.state)),
            Err(error) => error,
        };
        let is_sent_away = matches!(&error, GitError::Forge { message, .. } if message.contains("returned error: 30"));
        if !is_sent_away {
            return Err(miss::of(address, error));
        }
        match access.redirection().await {
            // The log-in page of a network also redirects to another host, but not for good.
            Some(to) if error.is_temporary() && on_same_host(url, &to).is_none() => Err(error.into()),
            // A forge that sends every request to its log-in page also sends that page to itself.
            Some(to) if error.is_temporary() && to == redacted(url) => Err(error.into()),
            Some(to) if on_same_host(url, &to).is_none() && access.may_send_all_away().await => {
                let message = format!("the forge redirects to {to}, and shows no other public repository");
                Err(GitError::Forge { command: "ls-remote".to_owned(), message }.into())
            }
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

    /// Whether the forge was asked at `time` or later.
    pub(super) fn is_since(&self, time: Option<SystemTime>) -> bool {
        self.asked_at.zip(time).is_some_and(|(asked_at, time)| time <= asked_at && asked_at <= SystemTime::now())
    }

    /// Whether this is a recent redirect that only adds `.git`, as GitLab's do. The longer address answers for the repository.
    pub(super) fn only_adds_ending(&self) -> bool {
        self.moved.as_deref().and_then(|to| to.strip_suffix(".git")) == Some(&self.of)
            && self.is_current(Some(Timestamp::from_unix_seconds(0)))
    }
}

fn file_name(url: &str) -> String {
    format!("forge-{}-{}", quorate_registries::owner::user_id(), Digest::of(redacted(url).as_bytes()).to_hex())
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
        let listing = ForgeListing { of: redacted(url), moved: None, state: "x".to_owned(), at, asked_at: None };
        listing.save(&cache).unwrap();
        assert_eq!(ForgeListing::load(url, &cache), Some(listing));
        let name = file_name("https://mirror.example/owner/name");
        assert!(!cache.own_derived(&name).unwrap().contains("s3cret"));
    }

    #[test]
    fn a_list_of_an_earlier_version_is_read_and_is_older_than_any_job() {
        let stored = r#"{"of":"https://forge.example/o/n","moved":null,"state":"x","at":"2026-07-24T15:43:11Z"}"#;
        let listing: ForgeListing = serde_json::from_str(stored).unwrap();
        assert!(listing.state == "x" && !listing.is_since(Some(SystemTime::UNIX_EPOCH)));
    }
}
