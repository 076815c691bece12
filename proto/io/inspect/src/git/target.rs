//! A repository that is open for a search: a mirror folder, or the copy of a forge's repository in the cache.
//!
//! A copy begins with single commits and their files. History follows when a search needs it, without file contents.
//! From its second use on, one fetch updates it and takes the place of the forge's listing. A damaged copy is replaced.

use std::path::Path;
use std::time::Duration;

use data_encoding::HEXLOWER;
use quorate_proto::Digest;
use quorate_proto::result::is_commit;
use quorate_registries::cache::{Cache, CacheLock};
use quorate_registries::secret::redacted;

use super::access::Access;
use super::blobs::Blobs;
use super::{VersionRule, Wanted, tags};
use crate::definition::Field;
use crate::git::repository::history::OWN;
use crate::git::repository::remote::{self, Depth};
use crate::git::repository::{GitError, Repository, Tag};
use crate::source::ResolveError;

/// Longest tag name that is considered.
const TAG_BYTES_MAX: usize = 255;
/// Most tags of a repository that are inspected.
const TAGS_MAX: usize = 6;
/// A file in a copy that has history. It holds a digest of the forge's listing and the copy's references at that time.
const HISTORY_MARK: &str = "quorate-branches";
/// A file in a copy whose history was too large, and the time until the next attempt.
const TOO_LARGE_MARK: &str = "quorate-too-large";
const TOO_LARGE_PAUSE: Duration = Duration::from_hours(24);
/// A file in a copy without history, if that history is too large to come with its contents.
const LARGE_MARK: &str = "quorate-large";
/// The name under which a copy keeps the tip of the forge's default branch.
const DEFAULT_TIP: &str = "refs/quorate/default";

/// A repository that is ready to be searched.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) address: String,
    pub(super) blobs: Blobs,
    /// The repository's new address, if it was moved.
    pub(super) moved: Option<String>,
    /// Whether the list of branches and tags is older than the job.
    pub(super) is_stored: bool,
    /// The forge's list of branches and tags. Empty for a folder.
    state: String,
    _lock: Option<CacheLock>,
}

impl Target {
    /// Opens a mirror folder.
    pub(super) fn folder(address: &str, repository: Repository, cache: &Cache) -> Self {
        let blobs = Blobs { repository, url: None, cache: cache.clone() };
        Self { address: address.to_owned(), blobs, moved: None, is_stored: false, state: String::new(), _lock: None }
    }

    /// Opens the copy of a forge's repository, or makes an empty one. `lock` is the copy's.
    pub(super) async fn copy(address: &str, access: Access<'_>, state: String, lock: CacheLock) -> Result<Self, ResolveError> {
        let repository = if let Some(repository) = sound_copy(access)? {
            repository
        } else {
            let folder = access.cache.derived(&copy_name(access.url));
            make_private(&folder)?;
            remote::begin(&folder).await?
        };
        if !repository.is_sealed() {
            repository.seal()?;
        }
        let blobs = Blobs { repository, url: Some(access.url.to_owned()), cache: access.cache.clone() };
        Ok(Self { address: address.to_owned(), blobs, moved: None, is_stored: false, state, _lock: Some(lock) })
    }

    /// Tells one listing of the forge from another.
    pub(super) fn listing_digest(&self) -> Digest {
        Digest::of(self.state.as_bytes())
    }

    pub(super) fn repository(&self) -> &Repository {
        &self.blobs.repository
    }

    pub(super) async fn all_tags(&self) -> Result<Vec<Tag>, GitError> {
        if self.blobs.url.is_some() { Ok(remote::tags_in(&self.state)) } else { self.repository().tags().await }
    }

    /// Tags that may mean the wanted version, best first.
    pub(super) async fn tags(&self, names: &[String], version: &str, rule: VersionRule) -> Result<Vec<Tag>, GitError> {
        let all = self.all_tags().await?;
        let short = all.iter().map(|tag| tag.name.as_str()).filter(|name| name.len() <= TAG_BYTES_MAX);
        let best = tags::matching(short, names, version, rule);
        Ok(best.into_iter().filter_map(|name| all.iter().find(|tag| tag.name == name).cloned()).take(TAGS_MAX).collect())
    }

    /// Whether the forge lists a branch or a tag at this commit.
    pub(super) fn is_tip(&self, commit: &str) -> bool {
        self.state.lines().any(|line| line.split('\t').next() == Some(commit))
    }

    /// Whether the copy has a tag or a named commit of the release, and all such tags.
    pub(super) async fn has_wanted(&self, wanted: &Wanted<'_>) -> Result<bool, GitError> {
        if let Some(commit) = wanted.settings.get(&Field::Commit) {
            return self.has(commit).await;
        }
        let tags = self.tags(&wanted.names, &wanted.version, wanted.versions).await?;
        if !self.missing(&tags).await?.is_empty() {
            return Ok(false);
        }
        let Some(named) = wanted.commit.filter(|commit| is_commit(commit)) else { return Ok(!tags.is_empty()) };
        let Some(commit) = self.repository().find_commit(named).await? else { return Ok(false) };
        Ok(self.is_tip(named) || self.repository().contains(&OWN, &commit).await?)
    }

    pub(super) async fn has(&self, commit: &str) -> Result<bool, GitError> {
        Ok(self.repository().sizes(&[commit]).await? != [None])
    }

    /// Copies the tags that the copy lacks.
    pub(super) async fn fetch_tags(&self, tags: &[Tag]) -> Result<(), GitError> {
        if self.blobs.url.is_none() {
            return Ok(());
        }
        let missing = self.missing(tags).await?;
        if missing.is_empty() {
            return Ok(());
        }
        match self.fetch(&missing, self.depth()).await {
            Err(error) if remote::is_lacking(&error) => {
                Err(GitError::Forge { command: "fetch".to_owned(), message: "the forge no longer has a tag that it has listed".to_owned() })
            }
            fetched => fetched,
        }
    }

    /// Copies a commit. If the forge does not have it, or if it is too large, the copy lacks it afterwards.
    pub(super) async fn fetch_commit(&self, commit: &str) -> Result<(), GitError> {
        if self.blobs.url.is_none() || self.has(commit).await? {
            return Ok(());
        }
        match self.fetch(&[commit.to_owned()], self.depth()).await {
            Err(error) if error.is_temporary() => Err(error),
            _ => Ok(()),
        }
    }

    /// Copies the history of all branches and tags, unless the copy is up to date with the forge.
    pub(super) async fn fetch_history(&self) -> Result<(), GitError> {
        if self.blobs.url.is_none() {
            return Ok(());
        }
        let repository = self.repository();
        let [mark, too_large] = [HISTORY_MARK, TOO_LARGE_MARK].map(|name| repository.path().join(name));
        if let Ok(copied) = std::fs::read_to_string(mark)
            && copied == history_mark(repository, &self.state).await?
        {
            return Ok(());
        }
        let age = too_large.metadata().and_then(|meta| meta.modified()).ok().and_then(|at| at.elapsed().ok());
        if age.is_some_and(|age| age < TOO_LARGE_PAUSE) {
            return Err(remote::too_large());
        }
        let copied = match self.fetch(&with_default_branch(), Depth::History).await {
            // The forge names a default branch that does not exist.
            Err(error) if remote::is_lacking(&error) => {
                repository.remove_reference(DEFAULT_TIP).await?;
                self.fetch(&remote::BRANCHES_AND_TAGS.map(str::to_owned), Depth::History).await
            }
            copied => copied,
        };
        match &copied {
            Ok(()) => write_mark(repository, HISTORY_MARK, &history_mark(repository, &self.state).await?)?,
            Err(GitError::TooLarge { .. }) => write_mark(repository, TOO_LARGE_MARK, "")?,
            Err(_) => {}
        }
        copied
    }

    async fn fetch(&self, wanted: &[String], depth: Depth) -> Result<(), GitError> {
        let Some(url) = &self.blobs.url else { return Ok(()) };
        Access { url, cache: &self.blobs.cache }.download(|| self.repository().copy_from(url, wanted, depth)).await
    }

    /// The newest commit of the default branch. A copy has it together with its history.
    pub(super) async fn default_tip(&self) -> Result<Option<String>, GitError> {
        let own: &[&str] = if self.blobs.url.is_some() { &[DEFAULT_TIP] } else { &["refs/remotes/origin/HEAD", "HEAD"] };
        for name in own.iter().chain(&["refs/heads/main", "refs/heads/master"]) {
            if let Some(commit) = self.repository().find_commit(name).await? {
                return Ok(Some(commit.id));
            }
        }
        Ok(None)
    }

    /// Once a copy has history, every commit comes with its own. A shallow fetch would hide the commit's ancestors.
    fn depth(&self) -> Depth {
        if self.blobs.is_partial() || self.repository().path().join(HISTORY_MARK).exists() { Depth::History } else { Depth::Tips }
    }

    /// Refspecs of the tags that the copy lacks. They name the listed objects, which saves a request and ignores a later move.
    async fn missing(&self, tags: &[Tag]) -> Result<Vec<String>, GitError> {
        let held = self.repository().tags().await?;
        let is_held = |tag: &&Tag| held.iter().any(|held| held.name == tag.name && held.object == tag.object);
        Ok(tags.iter().filter(|tag| !is_held(tag)).map(|tag| format!("+{}:refs/tags/{}", tag.object, tag.name)).collect())
    }
}

/// Updates an existing copy in one fetch, and returns its branches and tags as the forge lists them. The caller holds the lock.
///
/// Returns `None` if there is no copy, or if the fetch fails. A listing then shows whether the repository has moved or gone.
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

/// The refspecs of all branches and tags, and of the default branch.
fn with_default_branch() -> Vec<String> {
    remote::BRANCHES_AND_TAGS.into_iter().map(str::to_owned).chain([format!("+HEAD:{DEFAULT_TIP}")]).collect()
}

/// The content of [`HISTORY_MARK`]. It covers the copy's references, so that a lost one is fetched again.
async fn history_mark(copy: &Repository, state: &str) -> Result<String, GitError> {
    Ok(Digest::of(format!("{state}\n{}", copy.references().await?).as_bytes()).to_hex())
}

fn write_mark(copy: &Repository, name: &str, content: &str) -> Result<(), GitError> {
    std::fs::write(copy.path().join(name), content).map_err(|source| GitError::Run { command: "fetch".to_owned(), source })
}

/// Opens the copy of a repository, if there is one. Removes one that is damaged. The caller holds the lock.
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
    // Without this file, what a crash leaves of the copy is no repository. It may be missing already.
    let _ = std::fs::remove_file(folder.join("HEAD"));
    std::fs::remove_dir_all(&folder)?;
    Ok(None)
}

/// Locks the copy of the repository at `url`.
pub(super) async fn lock(url: &str, cache: &Cache) -> std::io::Result<CacheLock> {
    let (cache, name) = (cache.clone(), copy_name(url));
    tokio::task::spawn_blocking(move || cache.lock(&name)).await.map_err(std::io::Error::other)?
}

fn copy_name(url: &str) -> String {
    format!("git-{}", HEXLOWER.encode(&Digest::of(redacted(url).as_bytes()).as_bytes()[..16]))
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
