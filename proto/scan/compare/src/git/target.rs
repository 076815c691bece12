//! A repository that is open for a search: either a local mirror directory, or a cached clone of a remote repository.
//!
//! A cached clone starts with only the wanted commits, and their files unless a comparison reads those on demand. When a search needs the
//! history, it is fetched without blobs. From the clone's second use on, a single fetch both updates it and yields the branches and tags,
//! so `git ls-remote` is not needed. A corrupt clone is replaced.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use super::signature::{self, SourceKeys};
use quorate_proto::Digest;
use quorate_proto::result::{FoundBy, Source, SourceKind, is_commit};
use quorate_registries::cache::{Cache, CacheLock};
use quorate_registries::secret::redacted;

use super::access::Access;
use super::blobs::{Blobs, copy_name};
use super::{VersionRule, Wanted, batch, on_demand, scope, tags};
use crate::definition::Field;
use crate::repository::history::OWN;
use crate::repository::remote::{self, Depth};
use crate::repository::{Commit, GitError, Repository, Tag, or_nothing};
use crate::source::{Candidate, Material, ResolveError};

/// Maximum length in bytes of a tag name. Longer tags are ignored.
const TAG_BYTES_MAX: usize = 255;
/// Maximum number of tags to inspect for one version.
pub(super) const TAGS_MAX: usize = 6;
/// A repository whose list of branches and tags has more lines than this is probably large, so its files are worth a second request.
const SMALL_LISTING_LINES_MAX: usize = 100;
/// A clone with more branches and tags than this stores them in a single file.
const LOOSE_REFS_MAX: usize = 200;
/// The file that shows that a cached clone has its history. It holds a digest of the remote and local refs as of the last fetch.
const HISTORY_MARK: &str = "quorate-branches";
/// The file that shows that a clone's history was too large to fetch. The fetch is not retried for [`TOO_LARGE_PAUSE`].
pub(super) const TOO_LARGE_MARK: &str = "quorate-too-large";
const TOO_LARGE_PAUSE: Duration = Duration::from_hours(24);
/// The file that shows that fetching a clone's history has timed out. Other packages do not try again for [`TOO_SLOW_PAUSE`].
pub(super) const TOO_SLOW_MARK: &str = "quorate-too-slow";
const TOO_SLOW_PAUSE: Duration = Duration::from_mins(30);
/// The file that shows that a shallow clone's history is too large or too slow to fetch together with its blobs.
const LARGE_MARK: &str = "quorate-large";
/// The ref in which a cached clone stores the newest commit of the remote's default branch.
const DEFAULT_TIP: &str = "refs/quorate/default";

/// A repository that is ready to be searched.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) address: String,
    pub(super) blobs: Blobs,
    /// The repository's new URL, if it has moved.
    pub(super) moved: Option<String>,
    /// Whether the list of branches and tags was cached before the current job began.
    pub(super) is_stored: bool,
    /// The remote's branches and tags, in the format of `git ls-remote`. Empty for a local mirror directory.
    state: String,
    _lock: Option<CacheLock>,
}

impl Target {
    /// Opens a local mirror directory.
    pub(super) fn folder(address: &str, repository: Repository, cache: &Cache) -> Self {
        let blobs = Blobs { repository, url: None, cache: cache.clone() };
        Self { address: address.to_owned(), blobs, moved: None, is_stored: false, state: String::new(), _lock: None }
    }

    /// Opens the cached clone of a remote repository, or creates an empty one. `lock` must be the lock of that clone.
    pub(super) async fn copy(address: &str, access: Access<'_>, state: String, lock: CacheLock) -> Result<Self, ResolveError> {
        let repository = if let Some(repository) = sound_copy(access)? {
            repository
        } else {
            let folder = access.cache.derived(&copy_name(access.url));
            make_private(&folder)?;
            remote::begin_for(&folder, &state).await?
        };
        if !repository.is_sealed() {
            repository.seal()?;
        }
        let blobs = Blobs { repository, url: Some(access.url.to_owned()), cache: access.cache.clone() };
        Ok(Self { address: address.to_owned(), blobs, moved: None, is_stored: false, state, _lock: Some(lock) })
    }

    /// Returns a digest of the remote's list of branches and tags, which callers compare to detect a change.
    pub(super) fn listing_digest(&self) -> Digest {
        Digest::of(self.state.as_bytes())
    }

    /// Records that the current job's results depend on this cached clone and its ref listing.
    pub(super) fn note_use(&self) {
        if self.blobs.url.is_none() {
            return;
        }
        let listing = self.listing_digest();
        scope::note_use(&self.address, self.repository(), listing);
        if self.is_stored {
            scope::note_older_listing(&self.address, listing);
        }
    }

    pub(super) fn repository(&self) -> &Repository {
        &self.blobs.repository
    }

    /// Describes `commit` as a possible source of a release, and checks the signature of its tag or commit against `keys`.
    pub(super) async fn candidate(
        &self,
        commit: &Commit,
        by: FoundBy,
        tag: Option<&Tag>,
        keys: &SourceKeys,
    ) -> Result<Candidate, GitError> {
        let tag_object = tag.filter(|tag| tag.object != commit.id).map(|tag| tag.object.as_str());
        let source = Source {
            kind: SourceKind::Git,
            uri: self.address.clone(),
            commit: Some(commit.id.clone()),
            tree: Some(commit.tree.clone()),
            reference: tag.map(|tag| format!("refs/tags/{}", tag.name)),
            directory: None,
            digest: None,
            found_by: by,
            evidence: self.moved.as_ref().map(|to| format!("the repository is now {to}")),
            signature: signature::of(self.repository(), tag_object, &commit.id, keys).await?,
        };
        let material = Material::Commit { repository: self.repository().clone(), commit: commit.id.clone(), submodules: Vec::new() };
        Ok(Candidate { source, material, time: Some(commit.committed_at), fetched_from: None, directory: None, lacks: Vec::new() })
    }

    /// Lists the refs, each on a line that begins with its object ID.
    pub(super) async fn references(&self) -> Result<String, GitError> {
        if self.blobs.url.is_some() { Ok(self.state.clone()) } else { self.repository().references().await }
    }

    pub(super) async fn all_tags(&self) -> Result<Vec<Tag>, GitError> {
        if self.blobs.url.is_some() { Ok(remote::tags_in(&self.state)) } else { self.repository().tags().await }
    }

    /// Returns the tags that may refer to `version`, best match first.
    pub(super) async fn tags(&self, names: &[String], version: &str, rule: VersionRule) -> Result<Vec<Tag>, GitError> {
        Ok(named_tags(&self.usable_tags().await?, names, version, rule))
    }

    /// Returns all tags except those whose name is too long.
    pub(super) async fn usable_tags(&self) -> Result<Vec<Tag>, GitError> {
        let mut all = self.all_tags().await?;
        all.retain(|tag| tag.name.len() <= TAG_BYTES_MAX);
        Ok(all)
    }

    /// Returns whether a branch or tag on the git host points directly to `commit`.
    pub(super) fn is_tip(&self, commit: &str) -> bool {
        self.state.lines().any(|line| line.split('\t').next() == Some(commit))
    }

    /// Returns whether the cached clone already has what is needed to find the release's commit.
    pub(super) async fn has_wanted(&self, wanted: &Wanted<'_>) -> Result<bool, GitError> {
        if let Some(commit) = wanted.settings.get(&Field::Commit) {
            return self.has(commit).await;
        }
        let tags = self.tags(&wanted.names, &wanted.version, wanted.versions).await?;
        if !refspecs_of_missing(&tags, &self.held_tags().await?).is_empty() {
            return Ok(false);
        }
        let Some(named) = wanted.commit.filter(|commit| is_commit(commit)) else { return Ok(!tags.is_empty()) };
        let Some(commit) = self.repository().find_commit(named).await? else { return Ok(false) };
        Ok(self.is_tip(named) || self.repository().contains(&OWN, &commit).await?)
    }

    pub(super) async fn has(&self, commit: &str) -> Result<bool, GitError> {
        Ok(self.repository().sizes(&[commit]).await? != [None])
    }

    /// Fetches those of `tags` that the cached clone is missing. The same request fetches the tags that the current batch expects to need.
    pub(super) async fn fetch_tags(&self, tags: &[Tag]) -> Result<(), GitError> {
        if self.blobs.url.is_none() || tags.is_empty() {
            return Ok(());
        }
        let held = self.held_tags().await?;
        let missing = refspecs_of_missing(tags, &held);
        if missing.is_empty() {
            return Ok(());
        }
        let expected = [tags, &self.expected_tags().await?].concat();
        let together = refspecs_of_missing(&expected, &held);
        if together.len() > missing.len() {
            match self.fetch_with_files(&together, &expected).await {
                // The tag of another release may be at fault, so try again without the others.
                Err(error) if !error.is_temporary() || matches!(error, GitError::TooLong { .. }) => {}
                fetched => return fetched,
            }
        }
        match self.fetch_with_files(&missing, tags).await {
            Err(error) if remote::is_lacking(&error) => {
                Err(GitError::Forge { command: "fetch".to_owned(), message: "the forge no longer has a tag that it has listed".to_owned() })
            }
            fetched => fetched,
        }
    }

    /// Fetches the `refspecs` of `tags`. If they arrive without files, one more request fetches the files that all of them need.
    async fn fetch_with_files(&self, refspecs: &[String], tags: &[Tag]) -> Result<(), GitError> {
        let depth = self.depth();
        self.fetch(refspecs, depth).await?;
        if depth == Depth::History {
            return Ok(());
        }
        let commits: BTreeSet<_> = tags.iter().map(|tag| tag.commit.as_str()).collect();
        // A tag need not lead to a commit. The search finds that out, and fetches what is still missing.
        or_nothing(on_demand::prepare(&self.blobs, &Vec::from_iter(commits)).await)
    }

    /// Returns the best tag of each release that the current batch expects from this repository.
    async fn expected_tags(&self) -> Result<Vec<Tag>, GitError> {
        let releases = batch::take_expected(&self.address);
        let all = self.usable_tags().await?;
        Ok(releases.iter().filter_map(|one| named_tags(&all, &one.names, &one.version, one.rule).into_iter().next()).collect())
    }

    /// Fetches `commit` into the cached clone.
    ///
    /// Only temporary errors are returned. If the git host does not have the commit, or it is too large, the commit just stays missing.
    pub(super) async fn fetch_commit(&self, commit: &str) -> Result<(), GitError> {
        if self.blobs.url.is_none() || self.has(commit).await? {
            return Ok(());
        }
        match self.fetch(&[commit.to_owned()], self.depth()).await {
            Err(error) if error.is_temporary() => Err(error),
            _ => Ok(()),
        }
    }

    /// Returns whether the cached clone has ever received its history, even if that history is out of date now.
    pub(super) fn has_history(&self) -> bool {
        self.repository().path().join(HISTORY_MARK).exists()
    }

    /// Fetches the history of all branches and tags, unless the cached clone is already up to date with the git host.
    pub(super) async fn fetch_history(&self) -> Result<(), GitError> {
        if self.blobs.url.is_none() {
            return Ok(());
        }
        let repository = self.repository();
        if let Ok(copied) = std::fs::read_to_string(repository.path().join(HISTORY_MARK))
            && copied == history_mark(repository, &self.state).await?
        {
            return Ok(());
        }
        self.check_pauses()?;
        let copied = match self.fetch(&with_default_branch(), Depth::History).await {
            // The remote's `HEAD` points to a branch that does not exist, so fetch again without the default branch.
            Err(error) if remote::is_lacking(&error) => {
                repository.remove_reference(DEFAULT_TIP).await?;
                self.fetch(&remote::BRANCHES_AND_TAGS.map(str::to_owned), Depth::History).await
            }
            copied => copied,
        };
        if copied.is_ok() && self.state.lines().nth(LOOSE_REFS_MAX).is_some() {
            repository.pack_references().await?;
        }
        self.note_limit(copied)?;
        write_mark(repository, HISTORY_MARK, &history_mark(repository, &self.state).await?)
    }

    /// Fetches the newest `depth` commits of the default branch without their files, for a repository that is known to be very large.
    pub(super) async fn fetch_default_branch(&self, depth: usize) -> Result<(), GitError> {
        let Some(url) = &self.blobs.url else { return Ok(()) };
        self.check_pauses()?;
        write_mark(self.repository(), LARGE_MARK, "")?;
        let wanted = [format!("+HEAD:{DEFAULT_TIP}")];
        self.note_limit(Access { url, cache: &self.blobs.cache }.download(|| self.repository().copy_trees(url, &wanted, depth)).await)
    }

    /// Repeats the error of a recent fetch of the history that has exceeded a limit.
    fn check_pauses(&self) -> Result<(), GitError> {
        let age = |mark| self.repository().path().join(mark).metadata().ok()?.modified().ok()?.elapsed().ok();
        if age(TOO_LARGE_MARK).is_some_and(|age| age < TOO_LARGE_PAUSE) {
            return Err(remote::too_large());
        }
        if age(TOO_SLOW_MARK).is_some_and(|age| age < TOO_SLOW_PAUSE) {
            return Err(remote::too_slow());
        }
        Ok(())
    }

    /// Remembers it if a fetch of the history has exceeded a limit, and passes its result on.
    fn note_limit(&self, fetched: Result<(), GitError>) -> Result<(), GitError> {
        match &fetched {
            Err(GitError::TooLarge { .. }) => write_mark(self.repository(), TOO_LARGE_MARK, "")?,
            Err(GitError::TooLong { .. }) => write_mark(self.repository(), TOO_SLOW_MARK, "")?,
            _ => {}
        }
        fetched
    }

    async fn fetch(&self, wanted: &[String], depth: Depth) -> Result<(), GitError> {
        let Some(url) = &self.blobs.url else { return Ok(()) };
        let access = Access { url, cache: &self.blobs.cache };
        let is_large = self.state.lines().nth(SMALL_LISTING_LINES_MAX).is_some();
        // A partial clone cannot take new files as they come, because they may be deltas against files that it lacks.
        if depth == Depth::Tips && (self.blobs.is_partial() || (is_large && on_demand::is_active())) {
            return access.download(|| self.repository().copy_trees(url, wanted, 1)).await;
        }
        access.download(|| self.repository().copy_from(url, wanted, depth)).await
    }

    /// Returns the newest commit of the default branch. For a cached clone, the history must have been fetched first.
    pub(super) async fn default_tip(&self) -> Result<Option<String>, GitError> {
        let own: &[&str] = if self.blobs.url.is_some() { &[DEFAULT_TIP] } else { &["refs/remotes/origin/HEAD", "HEAD"] };
        for name in own.iter().chain(&["refs/heads/main", "refs/heads/master"]) {
            if let Some(commit) = self.repository().find_commit(name).await? {
                return Ok(Some(commit.id));
            }
        }
        Ok(None)
    }

    /// Returns how much history to fetch with a commit.
    ///
    /// Once the clone has history, every commit is fetched with its ancestors, because a shallow fetch would hide them.
    pub(super) fn depth(&self) -> Depth {
        if self.has_history() || (self.blobs.is_partial() && !self.repository().is_shallow()) { Depth::History } else { Depth::Tips }
    }

    /// Returns the tags that have been fetched.
    pub(super) async fn held_tags(&self) -> Result<Vec<Tag>, GitError> {
        if self.blobs.url.is_some() && self.repository().is_empty() { Ok(Vec::new()) } else { self.repository().tags().await }
    }
}

/// Returns the refspecs that fetch those of `tags` that are not among the `held` tags.
///
/// Each refspec names the object ID from the git host's list of tags. This saves a request, and fetches the same object even if the tag has
/// moved since.
fn refspecs_of_missing(tags: &[Tag], held: &[Tag]) -> Vec<String> {
    let is_held = |tag: &&Tag| held.iter().any(|held| held.name == tag.name && held.object == tag.object);
    let refspecs = tags.iter().filter(|tag| !is_held(tag)).map(|tag| format!("+{}:refs/tags/{}", tag.object, tag.name));
    refspecs.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Selects the tags that have `version` and either one of `names` or no name, best match first.
pub(crate) fn named_tags(all: &[Tag], names: &[String], version: &str, rule: VersionRule) -> Vec<Tag> {
    let best = tags::matching(all.iter().map(|tag| tag.name.as_str()), names, version, rule);
    best.into_iter().filter_map(|name| all.iter().find(|tag| tag.name == name).cloned()).take(TAGS_MAX).collect()
}

/// Updates an existing cached clone with a single fetch, and returns its branches and tags in the format of `git ls-remote`.
///
/// Returns `None` if there is no clone that can be updated, or if the fetch fails. The caller then runs `git ls-remote`, which shows
/// whether the repository has moved or been deleted. The caller must hold the clone's lock.
pub(super) async fn update(access: Access<'_>) -> Result<Option<String>, ResolveError> {
    let Some(repository) = sound_copy(access)?.filter(Repository::is_sealed) else { return Ok(None) };
    let has = |mark| repository.path().join(mark).exists();
    let has_history = has(HISTORY_MARK);
    if !has_history && (has(LARGE_MARK) || has(TOO_LARGE_MARK) || repository.references().await.unwrap_or_default().is_empty()) {
        return Ok(None);
    }
    let wanted = with_default_branch();
    match access.try_download(|| repository.update_from(access.url, &wanted)).await.map_err(|failure| failure.error) {
        Ok(()) => {}
        Err(GitError::TooLarge { .. } | GitError::TooLong { .. }) if !has_history => {
            write_mark(&repository, LARGE_MARK, "")?;
            return Ok(None);
        }
        Err(_) => return Ok(None),
    }
    let Ok(state) = repository.listing().await else { return Ok(None) };
    write_mark(&repository, HISTORY_MARK, &history_mark(&repository, &state).await?)?;
    Ok(Some(state))
}

/// Returns the refspecs that fetch all branches and tags, and store the default branch as [`DEFAULT_TIP`].
fn with_default_branch() -> Vec<String> {
    remote::BRANCHES_AND_TAGS.into_iter().map(str::to_owned).chain([format!("+HEAD:{DEFAULT_TIP}")]).collect()
}

/// Computes the digest to store in [`HISTORY_MARK`]. It includes the clone's own refs, so that losing a ref causes a new fetch.
async fn history_mark(copy: &Repository, state: &str) -> Result<String, GitError> {
    Ok(Digest::of(format!("{state}\n{}", copy.references().await?).as_bytes()).to_hex())
}

fn write_mark(copy: &Repository, name: &str, content: &str) -> Result<(), GitError> {
    std::fs::write(copy.path().join(name), content).map_err(|source| GitError::Run { command: "fetch".to_owned(), source })
}

/// Opens the cached clone, if there is one. The caller must hold the clone's lock.
///
/// A clone that is corrupt or has too many pack files is deleted, and `None` is returned.
fn sound_copy(access: Access<'_>) -> std::io::Result<Option<Repository>> {
    let folder = access.cache.derived(&copy_name(access.url));
    if folder.symlink_metadata().is_err() {
        return Ok(None);
    }
    make_private(&folder)?;
    if let Some(copy) = Repository::open(&folder).filter(|copy| copy.is_sound() && !copy.is_scattered()) {
        return Ok(Some(copy));
    }
    tracing::info!(repository = redacted(access.url), "the copy of the repository is replaced by a new one");
    // Delete `HEAD` first, so that a half-deleted clone is not mistaken for a repository after a crash. `HEAD` may already be missing.
    let _ = std::fs::remove_file(folder.join("HEAD"));
    std::fs::remove_dir_all(&folder)?;
    Ok(None)
}

/// Creates the directory of a cached clone, or checks that no other user can write to an existing one.
///
/// No digest protects a clone, so whoever can write to it could change the source that packages are compared with.
#[cfg(unix)]
fn make_private(folder: &Path) -> std::io::Result<()> {
    use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
    match std::fs::DirBuilder::new().mode(0o700).create(folder) {
        Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {}
        made => return made,
    }
    let meta = folder.symlink_metadata()?;
    let is_own = meta.is_dir() && meta.uid() == quorate_registries::owner::user_id() && meta.mode() & 0o022 == 0;
    if is_own {
        Ok(())
    } else {
        Err(std::io::Error::other(format!("{} must belong to this user, and others must not be able to write to it", folder.display())))
    }
}

/// Creates the directory of a cached clone. It inherits the permissions of the cache, which is in the user's profile.
#[cfg(not(unix))]
fn make_private(folder: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(folder)
}
