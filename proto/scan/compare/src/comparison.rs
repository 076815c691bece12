//! Compares a PyPI, npm, cargo or Maven package with its commit and its previous releases.
//!
//! The result is an immutable [`SourceComparison`]: a step that learns more returns a new value. A scan draws its conclusion directly from
//! the comparison, while the rebuild engine first adds the evidence from its builds.

pub mod account;
mod baselines;
mod commit;
pub(crate) mod context;
pub(crate) mod depth;
mod history;
pub mod locate;
pub mod observe;
mod source_changes;

use std::sync::{Arc, Mutex, OnceLock};

use quorate_normalize::Structure;
use quorate_proto::Digest;
use quorate_proto::attested::Attested;
use quorate_proto::result::FoundBy;
use quorate_rules::contents::Contents;
use quorate_rules::judge::case::{Case, FileForm, Signals, Unexplained};
use quorate_rules::judge::source_status::{CommitMatch, RepositoryStatus, SourceStatus};
use quorate_rules::origins::commit_files::CommitFiles;
use quorate_rules::origins::{Evidence, FileOrigins};
use quorate_rules::releases::baseline::Baseline;
use quorate_rules::signals::has_only_plain_code;

use crate::error::InspectError;
use crate::git::Upstream;
use crate::memory::PreviousRelease;
use crate::registry::{Artifact, contents_with_structure};
pub use crate::registry::{contents_of, read_contents};
use crate::source::Candidate;
use baselines::CachedBaseline;
use commit::{LookBack, Tree};
use context::Context;
use depth::Depth;
use history::{ReleaseHistory, previous_release, unlisted_repository};
use locate::{Located, Rewrite};
use observe::KnownDescent;

/// The typical memory use of one file of a package in bytes, not counting the file's content.
const FILE_OVERHEAD_BYTES: usize = 2 << 10;

/// Everything that is known about a package without building it.
#[derive(Clone)]
pub struct SourceComparison {
    context: Arc<Context>,
    artifact: Artifact,
    history: Arc<ReleaseHistory>,
    /// The files of the package.
    pub published: Arc<Contents>,
    structure: Arc<Structure>,
    /// The result of the search for the release's commit.
    pub located: Located,
    /// The files of the release's commit, or else of the previous release's commit.
    commit_files: Arc<CommitFiles>,
    /// What the search found out about the release's repository and commit, such as whether the release names a new repository.
    pub status: SourceStatus,
    /// The previous releases, nearest first. May be empty if the commit accounts for every file of the package, because they are not needed
    /// then.
    pub previous: Arc<[PreviousRelease]>,
    /// The files of the previous release, if its own repository has no commit for it. Files that it already had are not treated as new.
    previous_upload: Option<Arc<Baseline>>,
    /// Where each file of the package came from, such as the commit or the packaging tool.
    pub origins: FileOrigins,
    /// A description of the local setting that may have kept the search from finding the release's commit, such as an outdated mirror.
    pub obstacle: Option<String>,
    /// The record of this release and its commit, for comparing later releases with it.
    ///
    /// Set only if the commit was found by the release's version, is in the repository that earlier releases came from, and is not a
    /// rollback to older code.
    as_previous: Option<Arc<PreviousRelease>>,
    /// Whether the release may republish old code: the uploader could choose its commit, and that commit is older than the previous
    /// release's commit.
    is_rollback: bool,
    /// Whether `located` has the commit of a recent tagged release, whose code this release publishes again without a commit of its own.
    is_rerelease: bool,
    /// The "provenance was dropped" record to report unless this release has provenance that verifies. Set only if the previous release had
    /// provenance.
    dropped_provenance: Option<Attested>,
    /// Which risk signals must be found. `None` if the release is settled and matches its tag, so that none can matter.
    depth: Option<Depth>,
    /// Whether the search for previous releases has run, even if it found none.
    has_looked_back: bool,
    /// The digest and files of the first earlier release that was read. They are cached because several rules need the nearest release.
    previous_contents: OnceLock<(Digest, Arc<Contents>)>,
    /// The commits since the previous release, cached so that a rebuild does not have to ask git for them again.
    descent: Arc<Mutex<Option<KnownDescent>>>,
}

/// The input of [`SourceComparison::read`].
struct Search {
    context: Arc<Context>,
    artifact: Artifact,
    history: Arc<ReleaseHistory>,
    published: Arc<Contents>,
    structure: Arc<Structure>,
    located: Located,
    repository: RepositoryStatus,
    is_rerelease: bool,
}

impl SourceComparison {
    /// Finds a package's commit, and compares the package with it. Reads only what `depth` requires.
    pub(crate) async fn of(context: Arc<Context>, artifact: Artifact, depth: Depth) -> Result<Self, InspectError> {
        let mut history = ReleaseHistory::of(&context, &artifact, depth).await?;
        let (located, repository) = Box::pin(history.locate()).await?;
        // The files are read after the search, so that a package that waits for its repository takes little memory.
        let (published, structure) = contents_with_structure(&artifact).await?;
        let published = published.with_ids_for(located.candidates.first().and_then(|own| own.source.commit.as_deref()));
        let (history, published, structure) = (Arc::new(history), Arc::new(published), Arc::new(structure));
        let search = Search { context, artifact, history, published, structure, located, repository, is_rerelease: false };
        let may_skip_history = depth == Depth::Settled && repository == RepositoryStatus::Established;
        let look_back = if may_skip_history { LookBack::IfDowngradable } else { LookBack::IfUnexplained };
        let mut comparison = Box::pin(Self::read(search, look_back)).await?;
        if let Some(located) = Box::pin(comparison.history.without_foreign_tag(&comparison.located)).await? {
            comparison = Box::pin(Self::read(Search { located, ..comparison.search() }, LookBack::Always)).await?;
        }
        if comparison.may_be_rerelease()
            && let Some(located) = Box::pin(comparison.history.commit_of_original(&comparison.published)).await?
        {
            let search = Search { located, is_rerelease: true, ..comparison.search() };
            return Box::pin(Self::read(search, LookBack::Always)).await;
        }
        Ok(comparison)
    }

    /// Repeats the comparison and includes the previous releases, even if the commit accounts for every file of the package.
    pub async fn with_previous_releases(&self) -> Result<Self, InspectError> {
        let comparison = Box::pin(Self::read(self.search(), LookBack::Always)).await?;
        Ok(Self { descent: Arc::clone(&self.descent), ..comparison })
    }

    fn search(&self) -> Search {
        Search {
            context: Arc::clone(&self.context),
            artifact: self.artifact.clone(),
            history: Arc::clone(&self.history),
            published: Arc::clone(&self.published),
            structure: Arc::clone(&self.structure),
            located: self.located.clone(),
            repository: self.status.address,
            is_rerelease: self.is_rerelease,
        }
    }

    /// Returns whether the release has unexplained code and lacks the commit that its previous release had.
    fn may_be_rerelease(&self) -> bool {
        self.versioned_commit().is_none()
            && self.status.predecessor == Some(CommitMatch::Versioned)
            && self.status.address == RepositoryStatus::Established
            && !self.history.releases.is_prerelease
            && self.obstacle.is_none()
            && self.origins.has_open_code()
    }

    /// Returns whether the release has no commit of its own, and is compared with that of a recent tagged release with the same code.
    pub fn is_rerelease(&self) -> bool {
        self.is_rerelease
    }

    async fn read(search: Search, look_back: LookBack) -> Result<Self, InspectError> {
        let Search { context, artifact, history, published, structure, located, repository, is_rerelease } = search;
        let packaging = artifact.packaging;
        let Tree { files: commit_files, is_final } = commit::read_tree(&history, &located, &published, packaging, look_back).await?;
        let is_rollback = commit::is_rollback(&history, &located).await?;
        let is_versioned = located.commit_match() == Some(CommitMatch::Versioned);
        let is_own_commit = !is_rollback && !is_rerelease;

        let mut as_previous = None;
        if let Some(own) =
            located.candidates.first().filter(|_| is_versioned && is_own_commit && repository == RepositoryStatus::Established)
        {
            let baseline = Baseline::of(&published, &commit_files, packaging);
            CachedBaseline::of(&context.services.cache, &artifact.release, own).write(&baseline)?;
            as_previous = Some(Arc::new(previous_release(&artifact.release, own, CommitMatch::Versioned, baseline)));
        }

        let mut dropped_provenance = None;
        if !is_final {
            dropped_provenance = Box::pin(context.verifier.dropped_provenance(&artifact, &history.releases, &history.established)).await?;
        }
        let previous = history.known_previous();
        let origins_after = |baselines: &[&Baseline]| {
            FileOrigins::of(&Evidence { packer: packaging, published: &published, tree: &commit_files, baselines, rebuilt: None })
        };
        let mut origins = origins_after(&previous.iter().map(|release| &release.baseline).collect::<Vec<_>>());
        let mut previous_upload = None;
        // A repository that earlier releases do not name must not flag code in which they differ from it too.
        if let Some(own) = located.candidates.first().filter(|_| previous.is_empty() && origins.has_new_code())
            && let Some(earlier) = Box::pin(history.known_or_nearest(Some(&own.source.uri))).await?.pop()
        {
            origins = origins_after(&[&earlier.baseline]);
            previous_upload = Some(Arc::new(earlier.baseline));
        }
        // A commit whose manifest has the version can be followed by others with the same version, which an outdated mirror lacks.
        let is_named = located.candidates.first().is_some_and(|own| own.source.found_by != FoundBy::ManifestHistory);
        let is_settled = is_versioned && (is_named || !origins.has_open_code());
        // The uploader chooses a new repository, so a commit there does not make up for the repository that could not be asked.
        let unlisted = match located.candidates.first() {
            Some(_) if repository == RepositoryStatus::Established => None,
            Some(_) => history.unlisted.clone(),
            None if previous.is_empty() => history.unlisted.clone().or_else(|| unlisted_repository(&artifact, &published)),
            None => None,
        };
        Ok(Self {
            status: status(&located, repository, previous.first(), history.releases.is_prerelease, is_own_commit),
            obstacle: obstacle(&context, &artifact, &located).filter(|_| !is_settled).or(unlisted.map(|url| unlisted_host(&url))),
            has_looked_back: look_back == LookBack::Always || !previous.is_empty() || !origins.open.is_empty(),
            depth: (!is_final).then_some(history.depth),
            context,
            artifact,
            history,
            published,
            structure,
            located,
            commit_files: Arc::new(commit_files),
            previous: previous.into(),
            previous_upload,
            origins,
            as_previous,
            is_rollback,
            is_rerelease,
            dropped_provenance,
            previous_contents: OnceLock::new(),
            descent: Arc::default(),
        })
    }

    /// Returns the initial input for the rules that decide the conclusion. It has no rebuild result and no risk signals yet.
    pub fn case(&self) -> Case {
        Case {
            is_hidden: self.obstacle.is_some(),
            has_looked_back: self.has_looked_back,
            unexplained: Unexplained::of(&self.origins),
            track: Signals::Unread,
            ..Case::of(FileForm::Package, self.status)
        }
    }

    /// Calls `apply` with everything that a file of the package can be traced to: the commit, the earlier releases and the `rebuilt`
    /// package.
    pub fn with_evidence<T>(&self, rebuilt: Option<&Contents>, apply: impl FnOnce(&Evidence<'_>) -> T) -> T {
        let baselines: Vec<_> = self.previous.iter().map(|release| &release.baseline).chain(self.previous_upload.as_deref()).collect();
        let packaging = self.artifact.packaging;
        apply(&Evidence { packer: packaging, published: &self.published, tree: &self.commit_files, baselines: &baselines, rebuilt })
    }

    /// Returns the release's commit if it was identified by version, as with a tag or a manifest, and not only by similar content.
    pub fn versioned_commit(&self) -> Option<&Candidate> {
        self.located.candidates.first().filter(|_| self.status.commit_match() == Some(CommitMatch::Versioned))
    }

    /// Returns whether this is a package's first release, and has no capability, install script or hidden code.
    pub(crate) fn is_plain_first_release(&self) -> bool {
        self.history.is_first() && has_only_plain_code(&self.published, self.artifact.packaging)
    }

    /// Returns whether building the commit that was found can produce a package with this release's name and version.
    pub fn has_recipe(&self) -> bool {
        self.located.has_recipe(self.artifact.stamps_version)
    }

    /// Returns whether the release's commit has a tag in the repository that earlier releases came from.
    ///
    /// If so, the match is final: no later push can give the release a better commit.
    pub fn is_tagged(&self) -> bool {
        self.as_previous.is_some() && self.located.candidates.first().is_some_and(|own| own.source.reference.is_some())
    }

    /// Opens a repository with its history. Returns `None` if the history cannot be read.
    pub async fn repository(&self, url: &str) -> Result<Option<Upstream>, InspectError> {
        self.history.upstream(url).await
    }

    /// Lists the files of an earlier release. Returns `None` if the cache no longer has its package.
    pub async fn contents_before(&self, release: &PreviousRelease) -> Result<Option<Contents>, InspectError> {
        let Some(path) = self.context.services.cache.get(release.digest) else { return Ok(None) };
        read_contents(&path, &release.file, &release.version, self.artifact.packaging).await.map(Some)
    }

    /// Lists the files of an earlier release, like [`Self::contents_before`], and caches the result for the first release that is
    /// requested.
    async fn shared_contents_before(&self, release: &PreviousRelease) -> Result<Option<Arc<Contents>>, InspectError> {
        if let Some((_, contents)) = self.previous_contents.get().filter(|(digest, _)| *digest == release.digest) {
            return Ok(Some(Arc::clone(contents)));
        }
        let Some(contents) = self.contents_before(release).await?.map(Arc::new) else { return Ok(None) };
        self.previous_contents.get_or_init(|| (release.digest, Arc::clone(&contents)));
        Ok(Some(contents))
    }

    /// Drops the cached files of the previous release to save memory, because many comparisons may be waiting for a rebuild at once.
    ///
    /// The files are cheap to read again.
    #[must_use]
    pub fn shrunk(self) -> Self {
        Self { previous_contents: OnceLock::new(), ..self }
    }

    /// Estimates the memory that a [shrunk](Self::shrunk) comparison takes, in bytes.
    pub fn size_bytes(&self) -> usize {
        let files = self.published.members.iter().map(|file| FILE_OVERHEAD_BYTES + file.content().len());
        files.sum::<usize>() + self.commit_files.size_bytes()
    }
}

fn status(
    located: &Located,
    repository: RepositoryStatus,
    previous: Option<&PreviousRelease>,
    is_prerelease: bool,
    is_own_commit: bool,
) -> SourceStatus {
    let predecessor = previous.map(|release| release.tie);
    let has_manifest = located.manifest == Rewrite::Kept;
    let is_versioned = located.commit_match() == Some(CommitMatch::Versioned);
    let is_usually_unversioned = is_prerelease || predecessor == Some(CommitMatch::Nearest);
    let commit = located.candidates.first().and_then(|own| own.source.commit.as_ref());
    SourceStatus {
        presence: commit::presence(located),
        address: repository,
        predecessor,
        has_manifest,
        may_be_unversioned: is_usually_unversioned && commit != previous.map(|release| &release.commit),
        is_believable: is_own_commit && (is_versioned || is_usually_unversioned || predecessor.is_none() || has_manifest),
    }
}

/// Says that the repository at `url` was not asked, and how to allow its host.
fn unlisted_host(url: &str) -> String {
    let host = url.split('/').nth(2).unwrap_or(url);
    format!(
        "unlisted-host: {url} is not on a known git host: add \"{host}\" to `hosts` under [git] in quorate.toml, \
         pass `--git-forge {host}`, or list it in a node's `source.git_forges`"
    )
}

/// Describes the local setting, such as a missing or outdated mirror, that may have kept the search from finding a better commit.
fn obstacle(context: &Context, artifact: &Artifact, located: &Located) -> Option<String> {
    let repository = located.candidates.first().map(|own| &own.source.uri);
    let ended = repository.filter(|repository| context.services.git.ends_before(repository, artifact.release.registry.published_at));
    located.obstacle().or(ended.map(|repository| format!("mirror-ends: the mirror of {repository} ends before the release")))
}
