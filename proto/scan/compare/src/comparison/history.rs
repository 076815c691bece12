//! Finds the repository that a package's earlier releases came from, the release's commit in it, and the package's previous releases.
//!
//! A repository is *established* if the package's older releases name it: those that are at least a year older or, for a younger package,
//! the first releases. The code calls these releases *founders*. The URL that a new release names is not trusted by itself, because an
//! attacker who can upload a release can name any repository.
//!
//! SPEC source-comparison: Earlier releases.

mod earlier;
mod foreign_tag;
mod moves;
mod one_commit;
mod prefetch;
mod rerelease;
mod rivals;

use std::sync::Arc;
use std::time::SystemTime;

use quorate_proto::Timestamp;
use quorate_proto::version::list_order;
use quorate_rules::contents::Contents;
use quorate_rules::judge::source_status::{CommitMatch, RepositoryStatus};
use quorate_rules::origins::commit_files::CommitFiles;
use quorate_rules::releases::baseline::Baseline;
use quorate_rules::releases::{ESTABLISHED, ONE_UPLOAD, OtherRelease, ReleaseList};
use tokio::sync::OnceCell;

use super::baselines::CachedBaseline;
use super::context::Context;
use super::depth::Depth;
use super::locate::{Located, Rewrite};
use crate::comparison::contents_of;
use crate::definition::Field;
use crate::error::{InspectError, answered};
use crate::git::PublishedMember;
use crate::git::address::repository;
use crate::git::hints::SearchHints;
use crate::git::series::UsualTags;
use crate::git::{Miss, Upstream, Wanted};
use crate::memory::PreviousRelease;
use crate::registry::{Artifact, KnownVersions, ListedFile};
use crate::release::{Release, release_of};
use crate::source::{Candidate, ResolveError};
use moves::Lead;

/// The maximum number of previous releases that a release is compared with.
const PREDECESSORS: usize = 3;

/// Another release of the package, as the registry lists it.
pub(super) type Listing = OtherRelease<Box<dyn ListedFile>>;

/// The releases of a package that came before the release being checked. Each is downloaded only when it is first needed.
pub(super) struct ReleaseHistory {
    context: Arc<Context>,
    artifact: Artifact,
    pub(super) depth: Depth,
    pub(super) releases: ReleaseList<Box<dyn ListedFile>>,
    /// An earlier release that this machine has checked and stored, so that it is known even if the registry no longer lists it.
    remembered: Option<PreviousRelease>,
    /// The repository of that release. Without upload times, it may be that of any stored release, even of the one being checked.
    remembered_repository: Option<String>,
    /// Whether no release is known to be earlier, even if this one is compared with a higher version.
    pub(super) may_be_first: bool,
    /// The version that the project had pinned, if the registry lists no other release and this machine has stored none.
    pub(super) unlisted_pin: Option<String>,
    /// The URLs of the repositories that are trusted as the package's own because older releases name them, in search order.
    pub(super) established: Vec<String>,
    /// Whether the release's commit is in a new repository, and the only evidence of the move is a link in an earlier release or in the old
    /// repository's README.
    ///
    /// A link is weak evidence of a move, because an attacker could have taken over any linked repository.
    pub(super) is_only_linked: bool,
    /// The repository that the package's older releases name, if they name none on a git host that the user has allowed.
    pub(super) unlisted: Option<String>,
    /// The previous releases, nearest first. Set by the first search for them.
    previous: OnceCell<Walk>,
    /// The result of searching for only the nearest previous release, which is cheaper than filling `previous`.
    nearest: OnceCell<Walk>,
    /// The files of the release in the form that the search for its commit needs.
    files: OnceCell<Vec<PublishedMember>>,
}

/// The result of searching a list of earlier releases for those that have a commit.
struct Walk {
    found: Vec<Predecessor>,
    has_unversioned_prerelease: bool,
    /// The limit that has ended the search for the commit of one of the releases.
    limit: Option<String>,
}

impl Walk {
    fn releases(&self) -> Vec<PreviousRelease> {
        self.found.iter().map(|found| found.previous_release.clone()).collect()
    }
}

/// A previous release and its commit. `candidate` is `None` if the release was loaded from this machine's records instead of found by a
/// search.
pub(super) struct Predecessor {
    pub(super) previous_release: PreviousRelease,
    pub(super) candidate: Option<Candidate>,
}

impl ReleaseHistory {
    /// Creates the history of `artifact` from the registry's list of releases and the earlier release that this machine has stored, if any.
    pub(super) async fn of(context: &Arc<Context>, artifact: &Artifact, depth: Depth) -> Result<Self, InspectError> {
        let release = &artifact.release;
        let known = KnownVersions { pinned: context.pinned.as_deref(), tagged: &[] };
        let mut releases = artifact.registry.history(known).await.map_err(InspectError::list(&release.package))?;
        if releases.others.is_empty() && !artifact.registry.always_lists_releases() {
            let tagged = &Box::pin(earlier::tagged_versions(context, artifact)).await?;
            releases = artifact.registry.history(KnownVersions { tagged, ..known }).await.map_err(InspectError::list(&release.package))?;
        }
        let unlisted_pin = context.pinned.clone().filter(|_| releases.others.iter().all(|other| other.order.is_eq()));
        if let Some(pinned) = &context.pinned {
            let order = release.package.version_order();
            releases.note_pin(release.registry.published_at, |version| list_order(order, version, pinned).is_le());
        }
        // A read error must not be ignored, because without the remembered release the package could look as if it had no history.
        let remembered = context.memory.read().map_err(InspectError::disk("reading the remembered release"))?;
        let stored_repository = remembered.as_ref().map(|known| known.repository.clone());
        let remembered = remembered.filter(|known| {
            let is_beside = Some(&*known.version) == release.package.version() && releases.others.iter().any(|other| other.order.is_eq());
            // A POM and the jars beside it have different content, so one says nothing about the others.
            let is_alike = release.package.kind() != Some(quorate_proto::PackageType::Maven)
                || known.file.as_str().rsplit(&known.version).next()
                    == release.package.version().and_then(|own| release.file.as_str().rsplit(own).next());
            is_alike && known.file != release.file && !is_beside && known.published_at <= release.registry.published_at
        });
        let at = release.registry.published_at;
        let is_successor = |known: &PreviousRelease| releases.others.iter().any(|one| one.order.is_gt() && one.version == known.version);
        let may_be_first = !releases.has_deleted && releases.founders(at).is_empty() && remembered.as_ref().is_none_or(is_successor);
        // Without upload times, the lowest version may be the latest upload. The next one then shows where the package comes from. A proxy
        // may list only distant versions, so a public package needs that only if it names no repository.
        if may_be_first
            && at.is_none()
            && (quorate_registries::private::is_own(&release.package) || artifact.registry.repositories().is_empty())
            && let Some(next) = releases.others.iter_mut().find(|other| other.order.is_gt())
        {
            next.order = std::cmp::Ordering::Less;
        }
        Ok(Self {
            context: Arc::clone(context),
            may_be_first,
            unlisted_pin: unlisted_pin.filter(|_| remembered.is_none()),
            artifact: artifact.clone(),
            depth,
            releases,
            remembered_repository: stored_repository.filter(|_| remembered.is_some() || at.is_none()),
            remembered,
            established: Vec::new(),
            is_only_linked: false,
            unlisted: None,
            previous: OnceCell::new(),
            nearest: OnceCell::new(),
            files: OnceCell::new(),
        })
    }

    /// Returns whether this is the package's first release: the registry lists no earlier release, this machine has stored none, and none
    /// is known to have been deleted.
    pub(super) fn is_first(&self) -> bool {
        self.remembered.is_none() && !self.releases.has_deleted && self.releases.founders(self.at()).is_empty()
    }

    /// Finds the release's commit, and returns it with a [`RepositoryStatus`] that says whether earlier releases came from the same
    /// repository.
    pub(super) async fn locate(&mut self) -> Result<(Located, RepositoryStatus), InspectError> {
        let (mut located, repository) = Box::pin(self.locate_own_file()).await?;
        Box::pin(self.agree_with_other_files(&mut located)).await?;
        Ok((located, repository))
    }

    async fn locate_own_file(&mut self) -> Result<(Located, RepositoryStatus), InspectError> {
        let defined = self.artifact.release.settings.get(&Field::Repository);
        if defined.is_some() || self.is_first() {
            self.established = defined.map_or_else(|| self.named().to_vec(), |address| vec![address.clone()]);
            return Ok((self.in_named().await?, RepositoryStatus::Established));
        }
        let foremost = self.establish().await?;
        if self.depth == Depth::AllSignals || self.looks_built().await? {
            self.expect_earlier_tags().await;
        }
        let mut located = self.search(&self.established).await?;
        let mut neighbours = Vec::new();
        while let Some(neighbour) = self.neighbour(&located, &foremost).await? {
            self.established.retain(|address| !address.eq_ignore_ascii_case(&neighbour));
            neighbours.push(neighbour);
            located = self.search(&self.established).await?;
        }
        if located.commit_match() == Some(CommitMatch::Versioned) {
            return Ok((located, RepositoryStatus::Established));
        }
        let named = self.named().first().cloned();
        let named = named.as_ref();
        let has_stood = self.at().is_some_and(|at| at.plus(ESTABLISHED) <= Timestamp::from(SystemTime::now()));
        let is_accepted = named.is_some_and(|named| self.context.definitions.moves.accept(&self.artifact.release.package, named));
        if let Some(named) = named.filter(|named| !has(&self.established, named)) {
            let has_moved = self.has_moved_to(named, &located).await?;
            // Also search a repository that has the same owner as the old one, because an attacker with only a registry token cannot create
            // it. The shared owner does not prove a move, but it does not suggest a hijack either. Such an attacker cannot add a link to
            // earlier releases either, so also search a repository that they link to (`neighbours`).
            let is_backed = has_moved || is_accepted || self.established.iter().any(|old| owner(old).eq_ignore_ascii_case(owner(named)));
            if is_backed || has(&neighbours, named) {
                let there = self.search(std::slice::from_ref(named)).await?;
                let may_be_there =
                    (is_accepted && there.commit_match() == Some(CommitMatch::Versioned)) || (is_backed && there.obstacle().is_some());
                if has_moved || may_be_there || (there.commit_match() == Some(CommitMatch::Versioned) && there.manifest == Rewrite::Kept) {
                    self.established.insert(0, named.clone());
                    self.is_only_linked = !is_backed && !Box::pin(self.is_announced(named)).await?;
                    return Ok((there, if has_moved || has_stood { RepositoryStatus::Established } else { RepositoryStatus::New }));
                }
            }
        }
        let own_version = self.artifact.release.package.version().unwrap_or_default();
        let is_next_major =
            self.predecessors().await?.first().is_some_and(|one| major(&one.previous_release.version) != major(own_version));
        if let Some((Lead { address, is_only_linked }, there)) = Box::pin(self.in_readme(is_next_major)).await? {
            self.is_only_linked = is_only_linked;
            // Append the new URL, so that earlier releases are still searched for in the old repository first.
            self.established.push(address);
            return Ok((there, if has_stood { RepositoryStatus::Established } else { RepositoryStatus::New }));
        }
        let home = self.predecessors().await?.first().map(|nearest| nearest.previous_release.repository.clone());
        let is_other = !is_accepted && named.is_some_and(|named| !has(&self.established, named) && !has(home.as_slice(), named));
        let is_partly_unread = located.misses.iter().any(Miss::hides_repository);
        let located = match &home {
            // A repository that the releases only link to has tags of its own, so it cannot stand in for a main one that was not read.
            Some(home) if is_partly_unread && !has(&foremost, home) && !self.declares(home) => self.search(&foremost).await?,
            // Search only the previous release's repository, because only that one can show that the commit is missing. Local settings that
            // block access to other repositories must not affect the answer.
            Some(home) if self.established != [home.as_str()] => self.search(std::slice::from_ref(home)).await?,
            None if located.commit_match().is_none() && located.obstacle().is_none() => {
                let mut elsewhere = self.in_named().await?;
                elsewhere.misses.extend(located.misses.into_iter().filter(|_| is_other || named.is_none()));
                elsewhere
            }
            _ => located,
        };
        let is_new = located.candidates.first().is_some_and(|found| !has(&self.established, &found.source.uri)) && !has_stood;
        let address = match home {
            Some(_) if is_other && !is_new => RepositoryStatus::Other,
            _ if is_new => RepositoryStatus::New,
            _ => RepositoryStatus::Established,
        };
        Ok((located, address))
    }

    /// Returns the repository in which `located` found a commit, if it seems to belong to a related project instead of this package.
    ///
    /// That is the case if earlier releases only link to the repository (it is not in `foremost`, their main repositories), and the
    /// previous release's commit is in another repository. A match alone proves little, because the owner's other projects also have
    /// version tags, and may contain examples with this package's name.
    async fn neighbour(&mut self, located: &Located, foremost: &[String]) -> Result<Option<String>, InspectError> {
        let is_linked = |address: &&String| has(&self.established, address) && !has(foremost, address);
        let Some(address) = located.candidates.first().map(|found| &found.source.uri).filter(is_linked) else { return Ok(None) };
        // Search the main repositories first. The order of URLs in the new release must not decide where the previous release is found,
        // because a fork has the same tags.
        self.established.sort_by_key(|address| !has(foremost, address));
        let is_elsewhere =
            self.predecessors().await?.first().is_some_and(|one| !one.previous_release.repository.eq_ignore_ascii_case(address));
        Ok(is_elsewhere.then(|| address.clone()))
    }

    /// Returns the previous releases, nearest first. The first call searches for them, and later calls reuse the result.
    pub(super) async fn predecessors(&self) -> Result<&[Predecessor], InspectError> {
        match self.previous.get_or_try_init(|| Box::pin(self.find_predecessors(PREDECESSORS))).await? {
            // Without a previous release, new code would count as merely unchecked.
            Walk { found, limit: Some(limit), .. } if found.is_empty() => Err(InspectError::Hidden(limit.clone())),
            walk => Ok(&walk.found),
        }
    }

    /// Returns the previous releases if the search for them has already run, and an empty list otherwise.
    pub(super) fn known_previous(&self) -> Vec<PreviousRelease> {
        self.previous.get().map_or_default(Walk::releases)
    }

    async fn find_predecessors(&self, count: usize) -> Result<Walk, InspectError> {
        self.expect_earlier_tags().await;
        let earlier = || self.releases.predecessors(self.at());
        let mut walk = Box::pin(self.walk(earlier(), count, |_| self.established.clone())).await?;
        // Use the release that this machine has stored if no earlier release's commit was found by version, or if the registry no longer
        // lists the package's early releases. An attacker may have deleted the real releases and uploaded others, which must not become the
        // basis of the comparison.
        let is_unversioned = walk.found.iter().all(|one| one.previous_release.tie == CommitMatch::Nearest);
        if let Some(previous_release) = self.remembered.clone().filter(|_| is_unversioned || self.founders().is_empty()) {
            walk.found = vec![Predecessor { previous_release, candidate: None }];
        }
        // Fall back to the repositories that recent releases name, but that no release is old enough to confirm as the package's own. Such
        // a repository cannot verify a release, but it can still show that the release has no commit.
        if walk.found.is_empty() {
            let unestablished = |named: &[String]| named.iter().filter(|one| !has(&self.established, one)).cloned().collect();
            let there = Box::pin(self.walk(earlier(), count, unestablished)).await?;
            walk = Walk { limit: walk.limit, ..there };
        }
        Ok(walk)
    }

    /// Opens the repository at `address` with its history. Returns `None` if the history is too large or the repository does not exist.
    pub(super) async fn upstream(&self, address: &str) -> Result<Option<Upstream>, InspectError> {
        answered(self.context.services.git.upstream(address, self.at(), &self.context.services.cache).await)
    }

    pub(super) fn named(&self) -> &[String] {
        self.artifact.registry.repositories()
    }

    fn at(&self) -> Option<Timestamp> {
        self.artifact.release.registry.published_at
    }

    /// Returns the time of the last upload that is at least a day before `at`. Uploads within a day may be parts of one release.
    fn upload_before(&self, at: Option<Timestamp>) -> Option<Timestamp> {
        let times = self.releases.others.iter().filter_map(|other| other.published_at);
        times.filter(|time| Some(time.plus(ONE_UPLOAD)) <= at).max()
    }

    /// Returns the description of the release, including its files, that the search for its commit takes as input.
    async fn wanted(&self) -> Result<Wanted<'_>, ResolveError> {
        let registry = &self.artifact.registry;
        let files = self.files.get_or_try_init(async || registry.wanted().await.map(|wanted| wanted.members)).await?;
        Ok(Wanted { members: files.clone(), ..registry.wanted_without_members().await })
    }

    async fn search(&self, addresses: &[String]) -> Result<Located, InspectError> {
        self.search_among(addresses, UsualTags::default()).await
    }

    async fn search_among(&self, addresses: &[String], tags: UsualTags) -> Result<Located, InspectError> {
        let wanted = self.wanted().await?;
        let hints =
            SearchHints { previous_upload: self.upload_before(self.at()), accepts_rewritten_tag: self.depth == Depth::Settled, tags };
        hints.apply(Box::pin(self.context.services.locate(&wanted, self.artifact.registry.attestation(), addresses))).await
    }

    /// Searches for the commit in the repositories that the release itself, its attestation or a later release names.
    async fn in_named(&self) -> Result<Located, InspectError> {
        let located = Located::of(self.artifact.registry.commits().await)?;
        if !located.is_lacking() || self.artifact.release.settings.contains_key(&Field::Repository) {
            return Ok(located);
        }
        Ok(Located { misses: located.misses, ..self.search(self.named()).await? })
    }

    /// Returns the older releases whose repository URLs are trusted as the package's own.
    ///
    /// An attacker could delete the early releases to make their own upload the first. So if this machine has stored a release, a later
    /// one counts only if it was uploaded together with the stored one, or is at least a year older than the release being checked.
    fn founders(&self) -> Vec<&Listing> {
        let mut founders = self.releases.founders(self.at());
        let is_in_time = |founder: &OtherRelease<_>, known: &PreviousRelease| {
            founder.published_at.zip(known.published_at).is_none_or(|(own, known_at)| {
                let is_beside = founder.version == known.version && own <= known_at.plus(ONE_UPLOAD);
                own <= known_at || is_beside || Some(own.plus(ESTABLISHED)) <= self.at()
            })
        };
        founders.retain(|founder| self.remembered.as_ref().is_none_or(|known| is_in_time(founder, known)));
        founders
    }

    /// Fills `self.established` with the repository URLs of the release that this machine has stored and of the older releases from
    /// [`Self::founders`].
    ///
    /// Returns only the main repositories: that of the stored release, and the first URL of each older release that was read.
    async fn establish(&mut self) -> Result<Vec<String>, InspectError> {
        let mut established: Vec<String> = self.remembered_repository.iter().cloned().collect();
        let mut foremost = established.clone();
        let mut unlisted = None;
        // Without upload times, only the pinned release is known to be older, because a low version can be uploaded at any time.
        for founder in self.pinned().filter(|_| self.at().is_none()).into_iter().chain(self.founders()) {
            let is_young = founder.published_at.zip(self.at()).is_some_and(|(own, at)| at < own.plus(ESTABLISHED));
            let Some(founder) = self.download(founder).await? else { continue };
            if established.is_empty() && unlisted.is_none() && founder.registry.repositories().is_empty() {
                unlisted = unlisted_repository(&founder, &contents_of(&founder).await?);
            }
            foremost.extend(founder.registry.repositories().first().cloned());
            for address in founder.registry.repositories() {
                if !has(&established, address) {
                    established.push(address.clone());
                }
            }
            // Stop once an older release confirms the repository that this release names. For a package that is less than a year old, stop
            // at the first release that names any repository, because only that release is trusted.
            if (is_young && !established.is_empty()) || self.named().first().is_some_and(|named| has(&established, named)) {
                break;
            }
        }
        established.sort_by_key(|address| self.named().iter().position(|named| named.eq_ignore_ascii_case(address)).unwrap_or(usize::MAX));
        self.unlisted = unlisted.filter(|_| established.is_empty());
        self.established = established;
        Ok(foremost)
    }

    /// Searches for the commits of `releases` in order, until `count` releases are matched to a commit by version.
    ///
    /// `places` takes the repository URLs that a release names, and returns the URLs to search for that release.
    async fn walk(&self, releases: Vec<&Listing>, count: usize, places: impl Fn(&[String]) -> Vec<String>) -> Result<Walk, InspectError> {
        let (mut versioned, mut nearest, mut unread) = (Vec::new(), Vec::new(), 0);
        let (mut has_unversioned_prerelease, mut limit) = (false, None);
        for other in releases {
            if versioned.len() == count || unread == PREDECESSORS {
                break;
            }
            let Some(artifact) = self.download(other).await? else { continue };
            let located = Box::pin(self.locate_earlier(&artifact, &places(artifact.registry.repositories()))).await?;
            unread += usize::from(located.is_unread());
            limit = limit.or_else(|| located.obstacle().filter(|_| located.is_cut_short()));
            has_unversioned_prerelease |= other.is_prerelease && located.commit_match() != Some(CommitMatch::Versioned);
            match (located.commit_match(), located.candidates.into_iter().next()) {
                (Some(commit_match @ CommitMatch::Versioned), Some(candidate)) => {
                    versioned.push((artifact.clone(), candidate, commit_match));
                }
                (Some(commit_match), Some(candidate)) => nearest.push((artifact.clone(), candidate, commit_match)),
                _ => {}
            }
        }
        // Use the releases that were matched to a commit only by content as a last resort, because every upload has some closest commit.
        // When trimming their list, keep the last entry, which is the oldest.
        if nearest.len() > PREDECESSORS {
            nearest.drain(PREDECESSORS - 1..nearest.len() - 1);
        }
        let mut found = Vec::new();
        for (artifact, candidate, commit_match) in if versioned.is_empty() { nearest } else { versioned } {
            let cached = CachedBaseline::of(&self.context.services.cache, &artifact.release, &candidate);
            let baseline = if let Some(baseline) = cached.read() {
                baseline
            } else {
                let published = contents_of(&artifact).await?.with_ids_for(candidate.source.commit.as_deref());
                let tree = CommitFiles::read(&candidate, &published, self.artifact.packaging).await.map_err(ResolveError::Git)?;
                let baseline = Baseline::of(&published, &tree, self.artifact.packaging);
                cached.write(&baseline)?;
                baseline
            };
            found.push(Predecessor {
                previous_release: previous_release(&artifact.release, &candidate, commit_match, baseline),
                candidate: Some(candidate),
            });
        }
        Ok(Walk { found, has_unversioned_prerelease, limit })
    }

    /// Searches for the commit of an earlier release.
    ///
    /// Without the list of files, the search stops at the first commit with the right version. That is accurate enough, unless several
    /// commits have a tag with that version, because one of them may be another product's.
    async fn locate_earlier(&self, artifact: &Artifact, addresses: &[String]) -> Result<Located, InspectError> {
        let (registry, services) = (&artifact.registry, &self.context.services);
        let hints = SearchHints { previous_upload: self.upload_before(artifact.release.registry.published_at), ..SearchHints::default() };
        let wanted = registry.wanted_without_members().await;
        let located = hints.clone().apply(Box::pin(services.locate(&wanted, registry.attestation(), addresses))).await?;
        if located.candidates.iter().filter(|candidate| candidate.source.reference.is_some()).count() < 2 {
            return Ok(located);
        }
        hints.apply(Box::pin(services.locate(&registry.wanted().await?, registry.attestation(), addresses))).await
    }

    /// Downloads another release. Returns `None` if the registry no longer serves it.
    async fn download(&self, other: &Listing) -> Result<Option<Artifact>, InspectError> {
        let Some(package) = release_of(&self.artifact.release.package, &other.version) else { return Ok(None) };
        other.file.download(package).await
    }
}

/// Builds the record of a release and its commit that later releases are compared with.
pub(super) fn previous_release(
    release: &Release<()>,
    candidate: &Candidate,
    commit_match: CommitMatch,
    baseline: Baseline,
) -> PreviousRelease {
    PreviousRelease {
        version: release.package.version().unwrap_or_default().to_owned(),
        file: release.file.clone(),
        digest: release.digest,
        published_at: release.registry.published_at,
        repository: candidate.source.uri.clone(),
        commit: candidate.source.commit.clone().unwrap_or_default(),
        tag: candidate.source.reference.clone(),
        tie: commit_match,
        baseline,
    }
}

/// Returns the repository that a package names as its source, if the user has not allowed its git host.
pub(super) fn unlisted_repository(artifact: &Artifact, published: &Contents) -> Option<String> {
    published.members.iter().filter_map(|file| artifact.packaging.self_hosted_source(file)).find(|url| repository(url).is_none())
}

/// Returns the parts of a version that make up its major version: `["2"]` for 2.1.0, and `["0", "3"]` for 0.3.1.
fn major(version: &str) -> Vec<&str> {
    version.split('.').take(if version.starts_with("0.") { 2 } else { 1 }).collect()
}

/// Returns the URL of the user or group that owns a repository, which is the repository's URL without its last segment.
fn owner(address: &str) -> &str {
    address.rsplit_once('/').map_or(address, |(owner, _)| owner)
}

/// Returns whether `addresses` contains `wanted`. Case is ignored, because git hosts ignore it in repository names.
fn has(addresses: &[String], wanted: &str) -> bool {
    addresses.iter().any(|address| address.eq_ignore_ascii_case(wanted))
}
