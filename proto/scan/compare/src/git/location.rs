//! Resolves a repository URL to a mirror or a git host, and decides which redirects to follow.
//!
//! If a mirror rule matches a URL, the repository is read only from that mirror. There is no fallback to the git host.

use std::path::Path;

use quorate_proto::Timestamp;
use quorate_registries::cache::{Cache, Reuse};

use super::access::{Access, on_same_host};
use super::listing::ForgeListing;
use super::mirror::in_any_case;
pub use super::mirror::{Location, Mirror, MirrorError};
use super::target::Target;
use super::{GitAccess, Wanted, blobs, scope};
use crate::git::address::{Forge, repository};
use crate::repository::{GitError, Repository};
use crate::source::ResolveError;
use crate::source::miss::{self, Miss};

/// Maximum number of redirects to follow. A renamed project on GitLab needs two.
const REDIRECTS_MAX: usize = 3;

/// Whether git hosts may be contacted directly.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Direct {
    /// Use only mirrors.
    #[default]
    Never,
    /// Clone from the git host when no mirror rule matches the URL.
    Clone,
}

impl Direct {
    /// The environment variable that disables direct cloning. It overrides both flags and configuration.
    pub const VARIABLE: &str = "QUORATE_GIT_DIRECT";

    /// Returns this setting, or [`Self::Never`] if the environment variable [`Self::VARIABLE`] disables cloning.
    ///
    /// Every non-empty value other than `clone` disables cloning, so that a misspelled `never` fails safe.
    #[must_use]
    pub fn unless_forbidden(self) -> Self {
        if std::env::var_os(Self::VARIABLE).is_some_and(|value| !value.is_empty() && value != "clone") { Self::Never } else { self }
    }
}

/// How old a cached listing of branches and tags may be.
#[derive(Clone, Copy)]
pub(super) enum Age {
    /// The listing must have been fetched since the current job began. Only a listing this fresh can prove that a tag is missing.
    OfJob,
    /// Also accepts a listing from before the current job, if it was fetched after Quorate began to compare the release with its source, or
    /// well after the publication time that this variant holds.
    Serving(Option<Timestamp>),
}

impl GitAccess {
    /// Makes [`repository`] recognise URLs on the configured self-hosted git hosts, and URLs that a mirror rule covers.
    pub fn admit_forges(&self) {
        let mirrored = self.mirrors.iter().filter(|mirror| mirror.prefix.contains("://")).filter_map(|mirror| mirror.prefix.parse().ok());
        mirrored.chain(self.forges.iter().cloned()).for_each(Forge::admit);
    }

    /// Returns whether the repository at `address` is cloned from its own host.
    pub(crate) fn is_cloned(&self, address: &str) -> bool {
        self.direct == Direct::Clone && self.mirror(address).is_none()
    }

    /// Returns where to read the repository at `address` from. Returns `None` if no mirror rule matches and direct cloning is off.
    pub fn location(&self, address: &str) -> Option<Location> {
        let Some(mirror) = self.mirror(address) else {
            return (self.direct == Direct::Clone).then(|| Location::Forge(address.to_owned()));
        };
        mirror.location_of(address)
    }

    /// Opens the repository at `address` to search for the `wanted` release.
    ///
    /// The git host is not contacted if the cached listing is recent enough and the cached clone already has the release's tag or
    /// commit.
    pub(super) async fn open(&self, address: &str, wanted: &Wanted<'_>, cache: &Cache) -> Result<Target, ResolveError> {
        let target = self.find(address, Age::Serving(wanted.published_at), cache).await?;
        if !target.is_stored || target.has_wanted(wanted).await? {
            target.note_use();
            return Ok(target);
        }
        drop(target);
        self.find(address, Age::OfJob, cache).await.inspect(Target::note_use)
    }

    /// Opens the repository at `address` and fetches `commit` if necessary. Returns `None` if the commit is not available.
    pub async fn with_commit(&self, address: &str, commit: &str, cache: &Cache) -> Result<Option<Repository>, ResolveError> {
        // Commits are immutable, so try a cached listing first. It is sufficient if the cached clone already has the commit.
        for age in [Age::Serving(Some(Timestamp::from_unix_seconds(0))), Age::OfJob] {
            let target = match self.find(address, age, cache).await {
                Err(ResolveError::Missing(_)) => break,
                target => target?,
            };
            if target.is_stored && !target.has(commit).await? {
                continue;
            }
            target.note_use();
            let copied = async {
                target.fetch_commit(commit).await?;
                target.blobs.complete(commit).await?;
                target.has(commit).await
            };
            return match copied.await {
                Err(error) if error.is_temporary() && !matches!(error, GitError::TooLong { .. }) => Err(error.into()),
                copied => Ok(matches!(copied, Ok(true)).then(|| target.repository().clone())),
            };
        }
        Ok(None)
    }

    /// Opens the repository at `address`, reusing cached listings that are recent enough for a release published at `published_at`.
    pub(super) async fn locate(&self, address: &str, published_at: Option<Timestamp>, cache: &Cache) -> Result<Target, ResolveError> {
        self.find(address, Age::Serving(published_at), cache).await.inspect(Target::note_use)
    }

    /// Applies the mirror rules to `address`, follows redirects, and opens the resulting repository.
    pub(super) async fn find(&self, address: &str, age: Age, cache: &Cache) -> Result<Target, ResolveError> {
        // Record the mirror's fetch time before searching. Otherwise an update during the search could make the mirror look newer than
        // the data that was searched.
        self.stated_end(address);
        let mut current = address.to_owned();
        let mut location = self.location(address).ok_or_else(|| Miss::NoMirror(address.to_owned()))?;
        // Collect the responses and cache them only at the end, so that a redirect is cached only if it led to a repository.
        let mut answers = Vec::new();
        for _ in 0..=REDIRECTS_MAX {
            let url = match location {
                Location::Folder(folder) => return local(address, &current, &folder, cache).await,
                Location::Forge(url) => url,
            };
            // Take the lock before reading the listing. Jobs that wait for the lock then share one new listing, and no job can reset
            // the clone to an older listing.
            let lock = blobs::lock(&url, cache).await?;
            let access = Access { url: &url, cache };
            let stored = ForgeListing::load(&url, cache).filter(|listing| self.may_use(listing, age));
            let is_stored = stored.as_ref().is_some_and(|listing| !listing.is_since(scope::began()));
            let listing = match stored {
                Some(listing) => listing,
                None => Box::pin(ForgeListing::fetch(address, access)).await.inspect(|listing| answers.push(listing.clone()))?,
            };
            if let Some(to) = &listing.moved {
                let refused = || Miss::Moved { address: address.to_owned(), to: to.trim_end_matches(".git").to_owned() };
                (current, location) = self.redirected(&current, &url, to).ok_or_else(refused)?;
                continue;
            }
            if listing.state.is_empty() {
                return Err(Miss::Empty(address.to_owned()).into());
            }
            answers.iter().try_for_each(|answer| answer.save(cache))?;
            let mut target = Target::copy(address, access, listing.state, lock).await?;
            target.moved = Some(current).filter(|current| !current.eq_ignore_ascii_case(address));
            target.is_stored = is_stored;
            return Ok(target);
        }
        Err(Miss::Unreadable { address: address.to_owned(), why: format!("more than {REDIRECTS_MAX} redirects") }.into())
    }

    /// Fetches again each list of branches and tags that was cached before the current job and used by it. Returns whether any has changed.
    pub(crate) async fn has_outdated_listing(&self, cache: &Cache) -> Result<bool, ResolveError> {
        for (address, digest) in scope::older_listings() {
            match self.find(&address, Age::OfJob, cache).await {
                Ok(target) if target.listing_digest() == digest => {}
                Ok(_) | Err(ResolveError::Missing(_)) => return Ok(true),
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }

    fn may_use(&self, listing: &ForgeListing, age: Age) -> bool {
        let is_kept = self.reuse == Reuse::Kept;
        let serves = match age {
            Age::OfJob => false,
            Age::Serving(published_at) => listing.is_since(scope::accounted()) || (is_kept && listing.is_current(published_at)),
        };
        serves || listing.is_since(scope::began()) || (is_kept && listing.only_adds_ending())
    }

    /// Returns the repository's new URL and location after a redirect from `url` to `to`.
    ///
    /// `address` is the repository's own URL, and `url` is the URL that was requested for it, which may be on a mirror. Returns `None`
    /// if the redirect must not be followed because it leads to an unknown host, or from a mirror to a git host.
    fn redirected(&self, address: &str, url: &str, to: &str) -> Option<(String, Location)> {
        let mirror = self.mirror(address);
        let Some(nearby) = on_same_host(url, to) else {
            let new = repository(to).filter(|new| mirror.is_none() || self.mirror(new).is_some())?;
            return self.location(&new).map(|location| (new, location));
        };
        let new = mirror.map_or_else(|| repository(to), |mirror| repository(&mirror.address_of(to, address)?));
        let new = new.unwrap_or_else(|| address.to_owned());
        let has_other_rule = self.mirror(&new).is_some_and(|rule| Some(rule) != mirror);
        let location = if has_other_rule { self.location(&new)? } else { Location::Forge(nearby) };
        Some((new, location))
    }
}

/// Opens a local mirror directory. `address` is the requested URL, and `current` is the repository's URL after redirects.
async fn local(address: &str, current: &str, folder: &Path, cache: &Cache) -> Result<Target, ResolveError> {
    let repository = in_any_case(folder).and_then(|folder| Repository::open(&folder));
    let repository = repository.ok_or_else(|| Miss::NoMirrorFolder(address.to_owned()))?;
    let (references, origin) = tokio::join!(repository.references(), repository.origin());
    if references.map_err(|error| miss::of(address, error))?.is_empty() {
        // A first fetch that has failed leaves such a directory.
        return Err(Miss::NoMirrorFolder(address.to_owned()).into());
    }
    let moved = origin.and_then(|origin| elsewhere(current, &origin));
    let mut target = Target::folder(address, repository, cache);
    target.moved = moved.or_else(|| (current != address).then(|| current.to_owned()));
    Ok(target)
}

/// Returns a mirror's `origin` URL, without credentials, if it names a different repository than the requested `address`.
pub fn elsewhere(address: &str, origin: &str) -> Option<String> {
    let bare = |text: &str| {
        let url = url::Url::parse(text).ok()?;
        let path = url.path().trim_end_matches('/').trim_end_matches(".git").to_owned();
        Some((url.host_str()?.trim_start_matches("www.").to_lowercase(), path))
    };
    let ((host, path), asked) = (bare(origin)?, bare(address)?);
    let is_same = (host.as_str(), path.to_lowercase()) == (asked.0.as_str(), asked.1.to_lowercase());
    // A host name that was valid in another URL scheme may be invalid in an `https` URL, so parse the result again.
    let moved = format!("https://{host}{path}");
    (!is_same && url::Url::parse(&moved).is_ok()).then_some(moved)
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_longest_prefix_wins() {
        let access = GitAccess {
            mirrors: ["https://github.com/=/mirrors/{owner}+{name}/repo", "https://github.com/pallets/=https://git.example/{owner}/{name}"]
                .map(|rule| rule.parse().unwrap())
                .into(),
            ..GitAccess::default()
        };
        assert_eq!(access.location("https://github.com/o/n"), Some(Location::Folder("/mirrors/o+n/repo".into())));
        assert_eq!(access.location("https://github.com/pallets/click"), Some(Location::Forge("https://git.example/pallets/click".into())));
        assert_eq!(access.location("https://gitlab.com/o/n"), None);
        let access = GitAccess { direct: Direct::Clone, ..access };
        assert_eq!(access.location("https://gitlab.com/o/n"), Some(Location::Forge("https://gitlab.com/o/n".into())));
    }

    #[test]
    fn a_mirror_of_another_address_says_so_without_its_password() {
        let asked = "https://github.com/old/demo";
        assert_eq!(elsewhere(asked, "https://user:secret@github.com/new/demo.git").as_deref(), Some("https://github.com/new/demo"));
        assert_eq!(elsewhere(asked, "https://github.com/Old/Demo.git"), None);
        assert_eq!(elsewhere(asked, "/srv/mirrors/demo"), None);
        assert_eq!(elsewhere(asked, "odd://f\u{fffd}rge.example/demo"), None);
    }
}
