//! Caches a git host's last response for a repository: either a listing of its branches and tags, or a redirect.
//!
//! Each operating system user has separate cache entries. [`Currency`] decides how long a listing may be reused. For example, a listing
//! fetched a day after a release can be expected to contain that release's tag.

use std::time::SystemTime;

use quorate_proto::{Digest, Timestamp};
use quorate_registries::cache::{Cache, Currency};
use quorate_registries::secret::redacted;
use serde::{Deserialize, Serialize};

use super::access::{Access, Listed, on_same_host};
use super::{scope, target};
use crate::repository::GitError;
use crate::source::ResolveError;
use crate::source::miss::{self, Miss};

/// A git host's listing of a repository's branches and tags, or the redirect that the host sent instead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct ForgeListing {
    /// The requested URL, without credentials. It is verified on load, because another user of the cache could rename the file and so
    /// pass off one repository's listing as another's.
    of: String,
    /// The redirect target, without credentials, if the git host responded with a redirect.
    pub(super) moved: Option<String>,
    /// The branches and tags, in the format of `git ls-remote`.
    pub(super) state: String,
    at: Timestamp,
    /// The precise time just before the request was sent. Absent in listings written by older versions of Quorate.
    #[serde(default)]
    asked_at: Option<SystemTime>,
}

impl ForgeListing {
    /// Loads the cached listing for `url`.
    pub(super) fn load(url: &str, cache: &Cache) -> Option<Self> {
        let listing: Self = serde_json::from_slice(&cache.own_derived_bytes(&file_name(url))?).ok()?;
        (listing.of == redacted(url)).then_some(listing)
    }

    /// Fetches a new listing from the git host, and updates the cached clone if there is one.
    ///
    /// A redirect is recorded but not followed. The caller must hold the clone's lock.
    pub(super) async fn fetch(address: &str, access: Access<'_>) -> Result<Self, ResolveError> {
        let (url, asked_at) = (access.url, SystemTime::now());
        let listing = |moved, state| Self { of: redacted(url), moved, state, at: asked_at.into(), asked_at: Some(asked_at) };
        if let Some(state) = Box::pin(target::update(access)).await? {
            return Ok(listing(None, state));
        }
        let error = match access.list().await {
            Ok(Listed::Refs(advertised)) => return Ok(listing(None, advertised.state)),
            Ok(Listed::Refused(why)) => return Err(Miss::Unreadable { address: address.to_owned(), why }.into()),
            Err(error) => error,
        };
        let is_sent_away = matches!(&error, GitError::Forge { message, .. } if message.contains("returned error: 30"));
        if !is_sent_away {
            return Err(miss::of(address, error));
        }
        match access.redirection().await {
            // A temporary redirect to another host may come from a captive portal, so it does not mean that the repository moved.
            Some(to) if error.is_temporary() && on_same_host(url, &to).is_none() => Err(error.into()),
            // A git host that redirects every request to its login page also redirects the login page to itself.
            Some(to) if error.is_temporary() && to == redacted(url) => Err(error.into()),
            Some(to) if on_same_host(url, &to).is_none() && access.may_send_all_away().await => {
                let message = format!("the forge redirects to {to}, and shows no other public repository");
                Err(GitError::Forge { command: "ls-remote".to_owned(), message }.into())
            }
            Some(to) => Ok(listing(Some(to), String::new())),
            // Finding the redirect target takes a second request, which a busy git host may refuse. Return a temporary error.
            None => {
                Err(GitError::Forge { command: "ls-remote".to_owned(), message: "the redirect has no usable target".to_owned() }.into())
            }
        }
    }

    /// Writes the listing to the cache.
    pub(super) fn save(&self, cache: &Cache) -> std::io::Result<()> {
        cache.put_own_derived(&file_name(&self.of), &[&serde_json::to_vec(self)?])
    }

    /// Returns whether the listing is recent enough to use for a release published at `published_at`.
    pub(super) fn is_current(&self, published_at: Option<Timestamp>) -> bool {
        Currency::before(published_at).allows(self.at, Timestamp::from(SystemTime::now()))
    }

    /// Returns whether the listing was requested at or after `time`. Returns `false` if either time is unknown.
    pub(super) fn is_since(&self, time: Option<SystemTime>) -> bool {
        self.asked_at.zip(time).is_some_and(|(asked_at, time)| time <= asked_at && asked_at <= SystemTime::now())
    }

    /// Returns whether this is a recent redirect that only appends `.git` to the URL, as GitLab's redirects do.
    ///
    /// Reusing such a redirect is safe, because the repository's actual state comes from the listing of the `.git` URL.
    pub(super) fn only_adds_ending(&self) -> bool {
        self.moved.as_deref().and_then(|to| to.strip_suffix(".git")) == Some(&self.of)
            && self.is_current(Some(Timestamp::from_unix_seconds(0)))
    }
}

/// The listings of private packages are kept apart, because a public package that names the same repository must not be able to read it.
fn file_name(url: &str) -> String {
    let kind = if scope::is_private() { "private-forge" } else { "forge" };
    format!("{kind}-{}-{}", quorate_registries::owner::user_id(), Digest::of(redacted(url).as_bytes()).to_hex())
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
