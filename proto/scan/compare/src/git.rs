//! Finds the commits that may be the source of a release, best candidate first. The search is the same for every ecosystem.
//!
//! The search tries these steps, and stops once a commit's files match the published files:
//! 1. the commit that the publisher names, if a branch or tag contains that commit or a commit with the same tree;
//! 2. tags for the version, in all common spellings and with any component prefix, unless they belong to a sibling package;
//! 3. the history of the package manifest;
//! 4. commits that contain the published files.
//!
//! [`type_declarations`] replaces these steps for `@types` packages.
//!
//! Nothing is built. A commit qualifies only if its manifests are consistent with the release's name and version ([`package`]). Commits are
//! ranked by how many published files they contain byte for byte ([`order`]). Each result records how its commit was found, and the
//! supporting evidence.
//!
//! The search does not depend on archive formats, registries or builds.

pub mod address;
pub mod location;
mod members;
pub mod mirror;
pub mod order;
pub mod package;
pub mod signature;
pub mod tags;
pub mod version;

mod access;
pub(crate) mod batch;
mod blobs;
mod choice;
mod commit_reader;
mod content;
mod descent;
mod fetched;
#[cfg(test)]
mod fixture;
mod forges;
mod gh;
pub(crate) mod hints;
mod history;
mod host;
mod inspect;
mod lacks;
mod listing;
pub(crate) mod on_demand;
mod ownership;
mod revisions;
pub mod scope;
pub(crate) mod series;
mod siblings;
mod submodules;
mod tagged;
mod target;
pub(crate) mod type_declarations;
mod upstream;

use std::path::PathBuf;
use std::sync::Arc;

use quorate_proto::Timestamp;
use quorate_proto::result::{FoundBy, SOURCE_EVIDENCE_CHARS_MAX, is_commit};
use quorate_registries::cache::{Cache, Reuse};

use crate::definition::{Field, Settings};
pub use crate::repository;
pub use crate::repository::ancestry::ChangedFile;
use crate::repository::history::OWN;
use crate::repository::{GitError, Tag};
pub use crate::source::Submodule;
pub use crate::source::miss::{self, Miss, Misses};
use crate::source::{Candidate, ResolveError};
use address::Forge;
pub(crate) use descent::SINCE_MAX;
pub use descent::{Descent, Released};
pub use fetched::MirrorEnd;
#[cfg(test)]
pub(crate) use fixture::{BO, FORBIDDEN, Fixture, Project};
pub use forges::{ForgeHost, Forges, ForgesError, PublicRepository, TokenFile};
use hints::SearchHints;
use inspect::{CommitInspector, InspectedCommit};
pub use location::{Direct, Mirror, MirrorError};
pub use members::{MEMBERS_BYTES_MAX, tar_members};
pub use order::{PublishedMember, blob_id};
pub use package::{ManifestRule, Named};
pub(crate) use package::{has_version, package_names};
pub use revisions::Revisions;
pub(crate) use revisions::refs::Reach;
pub use signature::SourceKeys;
use target::Target;
pub(crate) use target::named_tags;
pub use upstream::{TaggedTree, Upstream};
pub use version::VersionRule;

/// Maximum number of repositories to search for one release.
const REPOSITORIES_MAX: usize = 3;
/// Maximum number of possible source commits to return from one repository.
const CANDIDATES_MAX: usize = 4;
/// Maximum number of commits to inspect among those found in the manifest's history, and in each round of the search by file content.
const FOUND_MAX: usize = 8;
/// Maximum number of rounds of the content search.
const CONTENT_ROUNDS_MAX: usize = 3;
/// Maximum number of published files to compare with a commit.
pub const MEMBERS_MAX: usize = 5_000;

/// Settings for accessing git repositories, and the keys of trusted signers.
#[derive(Clone, Debug, Default)]
pub struct GitAccess {
    /// Rules that map repository URLs to mirrors. The rule with the longest matching prefix applies.
    pub mirrors: Vec<Mirror>,
    /// The time at which each mirror was last updated. A mirror without such a time is assumed to be current.
    pub mirror_ends: Vec<MirrorEnd>,
    /// Self-hosted git hosts to recognise in addition to the well-known public ones.
    pub forges: Vec<Forge>,
    /// Whether to clone from the git host when no mirror rule matches a URL.
    pub direct: Direct,
    /// The keys that are trusted to sign tags and commits.
    pub keys: SourceKeys,
    /// Whether a cached listing of a repository's branches and tags may be used instead of querying the git host again.
    pub reuse: Reuse,
}

/// An ecosystem-independent description of the release whose source commit is wanted.
#[derive(Clone)]
pub struct Wanted<'a> {
    /// Possible URLs of the repository, most likely first, in the form `https://host/owner/name`.
    pub repositories: &'a [String],
    /// The package's directory within the repository, if the publisher names one.
    pub directory: Option<&'a str>,
    /// The commit that the publisher names, if any.
    pub commit: Option<&'a str>,
    /// The package name as manifests spell it, followed by other forms that tags may use, e.g. `@scope/name`, then `name`.
    pub names: Vec<String>,
    /// The version, in the ecosystem's spelling.
    pub version: String,
    /// When the artifact was published.
    pub published_at: Option<Timestamp>,
    /// The files in the published archive that may have been copied unchanged from the repository. At most [`MEMBERS_MAX`].
    pub members: Vec<PublishedMember>,
    /// The ecosystem's rules for comparing versions.
    pub versions: VersionRule,
    /// The parser for the ecosystem's manifests.
    pub manifest: &'a dyn ManifestRule,
    /// Overrides from a reviewed build definition. A repository, directory or commit set here is used instead of searching for one.
    pub settings: &'a Settings,
}

impl Wanted<'_> {
    /// Returns whether `name` is the name of the wanted package.
    pub fn is_named(&self, name: &str) -> bool {
        self.names.first().is_none_or(|own| self.versions.is_same_name(own, name))
    }

    /// Describes the release `version` of the wanted package, for fetching its tag in advance.
    pub(crate) fn expecting(&self, version: &str) -> batch::ExpectedRelease {
        batch::ExpectedRelease { names: self.names.clone(), version: version.to_owned(), rule: self.versions }
    }
}

impl GitAccess {
    /// Finds candidate source commits like [`Self::candidates`], but falls back to the repository URLs that later releases name.
    ///
    /// Repositories move, and old releases keep naming the old URL. The URLs in `later` are searched in two cases:
    /// - None of the release's own repositories has the source.
    /// - Commits were found there only by file content. An outdated copy of the repository may have a commit that is merely similar, so a
    ///   commit that a URL in `later` yields in any other way, such as by its tag, ranks first.
    pub async fn candidates_or_later(
        &self,
        wanted: &Wanted<'_>,
        later: impl Future<Output = Vec<String>>,
        cache: &Cache,
    ) -> Result<Vec<Candidate>, ResolveError> {
        let is_similar = |candidate: &Candidate| candidate.source.found_by == FoundBy::Content;
        let is_defined = wanted.settings.contains_key(&Field::Repository);
        let (mut misses, similar) = match self.candidates(wanted, cache).await {
            Err(ResolveError::Missing(Misses(misses))) if !is_defined => (misses, Vec::new()),
            Ok(candidates) if !is_defined && candidates.iter().all(is_similar) => (Vec::new(), candidates),
            other => return other,
        };
        let is_new = |address: &String| wanted.repositories.iter().all(|own| !own.eq_ignore_ascii_case(address));
        let later: Vec<_> = later.await.into_iter().filter(is_new).collect();
        match self.candidates_among(&later, wanted, cache).await {
            Ok(found) if !similar.is_empty() => Ok(found.into_iter().filter(|found| !is_similar(found)).chain(similar).collect()),
            Err(ResolveError::Missing(_)) if !similar.is_empty() => Ok(similar),
            Err(ResolveError::Missing(Misses(more))) => {
                misses.extend(more);
                Err(ResolveError::Missing(Misses(misses)))
            }
            other => other,
        }
    }

    /// Finds candidate source commits, best first. Searches the release's repositories in order, and stops at the first with a match.
    pub async fn candidates(&self, wanted: &Wanted<'_>, cache: &Cache) -> Result<Vec<Candidate>, ResolveError> {
        let own = wanted.settings.get(&Field::Repository).map(std::slice::from_ref);
        match self.candidates_among(own.unwrap_or(wanted.repositories), wanted, cache).await {
            Err(ResolveError::Missing(Misses(misses))) if misses.is_empty() => Err(Miss::NoAddress.into()),
            other => other,
        }
    }

    async fn candidates_among(&self, addresses: &[String], wanted: &Wanted<'_>, cache: &Cache) -> Result<Vec<Candidate>, ResolveError> {
        let mut wanted = wanted.clone();
        if let Some(directory) = wanted.settings.get(&Field::Directory) {
            wanted.directory = Some(directory);
        }
        let mut misses = Vec::new();
        let mut other = None;
        for address in addresses.iter().take(REPOSITORIES_MAX) {
            match Box::pin(self.candidates_at(address, &wanted, cache)).await {
                Ok(candidates) => return Ok(candidates),
                Err(ResolveError::Missing(Misses(more))) => {
                    misses.extend(more);
                    misses.extend(self.early_end(address, wanted.published_at).map(|at| Miss::MirrorEnds { address: address.clone(), at }));
                }
                // The unreachable repository may be the right one, so fail instead of falling back to the next URL.
                Err(error) if error.is_temporary() => return Err(error),
                Err(error) => other = Some(error),
            }
        }
        Err(other.unwrap_or(ResolveError::Missing(Misses(misses))))
    }

    async fn candidates_at(&self, address: &str, wanted: &Wanted<'_>, cache: &Cache) -> Result<Vec<Candidate>, ResolveError> {
        batch::expect(address, wanted.expecting(&wanted.version));
        let mut target = self.open(address, wanted, cache).await?;
        if let Some(folder) = type_declarations::folder(address, wanted).filter(|_| !wanted.settings.contains_key(&Field::Commit)) {
            target.blobs.repository = target.blobs.repository.limited_to(folder);
        }
        let inspector = CommitInspector::new(target.blobs.clone(), wanted);
        let mut search = Search { target, inspector, found: Vec::new(), early_tags: Vec::new(), misses: Vec::new() };
        search.run().await?;
        // `candidates` consumes the search, which releases the lock on the cached clone before submodules are fetched.
        let mut candidates = search.candidates(&self.keys).await?;
        for candidate in candidates.iter_mut().filter(|candidate| !candidate.lacks.is_empty()) {
            self.add_submodules(candidate, &wanted.members, cache).await?;
        }
        Ok(candidates)
    }
}

/// A commit that may be the source.
struct Found {
    inspection: Arc<InspectedCommit>,
    by: FoundBy,
    tag: Option<Tag>,
}

/// The state of the search in one repository.
struct Search<'a> {
    target: Target,
    inspector: CommitInspector<'a>,
    found: Vec<Found>,
    /// The version's tags whose commits still have another version.
    early_tags: Vec<(Tag, Arc<InspectedCommit>)>,
    misses: Vec<Miss>,
}

impl Search<'_> {
    /// Runs all search steps.
    ///
    /// If a step hits a time or size limit, the commits found so far remain candidates. A temporary failure of the git host is returned
    /// as an error, because it says nothing about whether the source exists.
    async fn run(&mut self) -> Result<(), ResolveError> {
        let Err(error) = self.steps().await else { return Ok(()) };
        match miss::of_search(&self.target.address, error) {
            ResolveError::Missing(Misses(more)) => self.misses.extend(more),
            error => return Err(error),
        }
        if self.found.is_empty() { Err(ResolveError::Missing(Misses(std::mem::take(&mut self.misses)))) } else { Ok(()) }
    }

    async fn steps(&mut self) -> Result<(), GitError> {
        let wanted = self.inspector.wanted;
        if let Some(commit) = wanted.settings.get(&Field::Commit) {
            return self.named(commit, FoundBy::Definition).await;
        }
        if let Some(folder) = self.target.repository().folder().map(str::to_owned) {
            return self.in_folder(&folder).await;
        }
        // Look at tags first, because that does not require fetching the history.
        self.tagged().await?;
        if let Some(commit) = wanted.commit {
            self.named(commit, FoundBy::PublisherCommit).await?;
        }
        if self.is_settled() {
            return Ok(());
        }
        self.target.fetch_history().await?;
        self.inspector.restart_clock();
        self.in_manifest_history().await?;
        // Each round searches only for the published files that the best commit so far does not contain.
        for _ in 0..CONTENT_ROUNDS_MAX {
            let best = self.best().map(|found| Arc::clone(&found.inspection));
            if self.is_settled() {
                break;
            }
            let found = content::commits(&mut self.inspector, best.as_ref().map(|inspection| &inspection.fit)).await;
            self.take(found, FoundBy::Content, "its contents").await?;
            if self.best().map(|found| found.inspection.fit.matched) == best.map(|inspection| inspection.fit.matched) {
                break;
            }
        }
        Ok(())
    }

    /// Step 3: searches ever larger parts of the manifests' history, until one has a commit with the package's name and version.
    async fn in_manifest_history(&mut self) -> Result<(), GitError> {
        let tagged = self.best().and_then(|best| best.inspection.package.as_ref().ok()).map(|package| package.directory.clone());
        let folder = tagged.as_deref().or(self.inspector.wanted.directory).map(|folder| folder.trim_matches('/'));
        let widest = history::Extent::widest(&self.inspector).await?;
        for extent in history::Extent::widening(folder, SearchHints::current().previous_upload, widest) {
            let found = history::commits(&mut self.inspector, extent).await;
            let mut is_over = found.is_err();
            for id in found.iter().flatten() {
                let package = self.inspector.inspect(id).await?.package.clone();
                is_over |= package.is_ok_and(|package| package.sureness == package::Sureness::NameAndVersion);
            }
            if is_over || extent == widest {
                return self.take(found, FoundBy::ManifestHistory, "the history of its manifests").await;
            }
        }
        Ok(())
    }

    /// Step 1: checks the commit that the publisher or a reviewed build definition names.
    async fn named(&mut self, commit: &str, by: FoundBy) -> Result<(), GitError> {
        let mut inspection = None;
        if is_commit(commit) {
            let is_tagged = self.found.iter().any(|found| found.inspection.commit.id == commit);
            if by == FoundBy::Definition || is_tagged || self.target.is_tip(commit) {
                self.target.fetch_commit(commit).await?;
            } else if self.is_foreign(commit).await? {
                self.misses.insert(0, Miss::ForeignCommit { address: self.target.address.clone(), commit: commit.to_owned() });
                return Ok(());
            }
            // The commit is probably the source, so fetch its files in one request instead of its manifests first.
            if self.target.blobs.is_partial() && self.target.repository().find_commit(commit).await?.is_some() {
                on_demand::prepare(&self.target.blobs, &[commit]).await?;
            }
            self.inspector.restart_clock();
            inspection = self.inspect(commit).await?;
        }
        let Some(inspection) = inspection else {
            self.misses.push(Miss::MissingCommit { address: self.target.address.clone(), commit: commit.chars().take(100).collect() });
            return Ok(());
        };
        match &inspection.package {
            Ok(_) => self.add(inspection, by, None),
            Err(why) => self.misses.push(Miss::WrongCommit { commit: commit.to_owned(), why: why.to_string() }),
        }
        Ok(())
    }

    /// Returns whether the git host serves `commit` although no branch or tag of the project contains the commit or its tree.
    ///
    /// Git hosts also serve the commits of forks and pull requests, which anyone can create.
    async fn is_foreign(&self, commit: &str) -> Result<bool, GitError> {
        self.target.fetch_history().await?;
        match self.target.fetch_commit(commit).await {
            // The commit had to be fetched separately, so it is not in the project's history. Return `true` on a timeout too, because an
            // outsider can make such a commit arbitrarily large.
            Err(GitError::TooLong { .. }) => return Ok(true),
            fetched => fetched?,
        }
        let repository = self.target.repository();
        let Some(commit) = repository.find_commit(commit).await? else { return Ok(false) };
        Ok(!repository.contains(&OWN, &commit).await?)
    }

    /// Inspects the commits that a search step found, and keeps those that can be the source.
    ///
    /// If the step hit a time or size limit, this records a [`Miss::TooLong`] with `what` as the name of the step. The remaining steps
    /// still run.
    async fn take(&mut self, found: Result<Vec<String>, GitError>, by: FoundBy, what: &str) -> Result<(), GitError> {
        let found = match found {
            Ok(found) => found,
            Err(GitError::TooLong { .. } | GitError::TooLarge { .. }) => {
                self.misses.push(Miss::TooLong { address: self.target.address.clone(), why: what.to_owned() });
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        for id in found.into_iter().take(FOUND_MAX) {
            let Some(inspection) = self.inspect(&id).await? else { continue };
            // The content search selects commits because they contain a published file, so one matching file proves little. The commit
            // must also declare the release's name and version, or have more matching files than differing ones.
            let is_it = inspection.package.as_ref().is_ok_and(|package| {
                by != FoundBy::Content || package.sureness == package::Sureness::NameAndVersion || inspection.fit.is_telling()
            });
            if is_it {
                self.add(inspection, by, None);
            }
        }
        Ok(())
    }

    /// Inspects a commit. Returns `None` if the repository does not have it.
    async fn inspect(&mut self, commit: &str) -> Result<Option<Arc<InspectedCommit>>, GitError> {
        match self.inspector.inspect(commit).await {
            Ok(inspection) => Ok(Some(inspection)),
            Err(error) if matches!(error, GitError::Failed { .. }) && !error.is_temporary() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Records a possible source commit. If the commit was already found, keeps whichever [`FoundBy`] variant is declared first.
    fn add(&mut self, inspection: Arc<InspectedCommit>, by: FoundBy, tag: Option<Tag>) {
        match self.found.iter_mut().find(|found| found.inspection.commit.id == inspection.commit.id) {
            Some(known) => (known.by, known.tag) = (known.by.min(by), known.tag.take().or(tag)),
            None => self.found.push(Found { inspection, by, tag }),
        }
    }

    fn best(&self) -> Option<&Found> {
        self.found.iter().max_by_key(|found| (found.inspection.fit.matched, std::cmp::Reverse(found.by)))
    }

    /// Returns whether the search can stop: the best commit so far has no file that differs from its published counterpart.
    ///
    /// If the [hints](SearchHints) allow it, a tag that differs only in manifests and documents is enough too.
    fn is_settled(&self) -> bool {
        let is_rewritten_tag =
            |best: &Found| best.tag.is_some() && best.inspection.fit.has_same_code(self.inspector.wanted.manifest.files());
        self.best()
            .is_some_and(|best| best.inspection.fit.is_whole() || (SearchHints::current().accepts_rewritten_tag && is_rewritten_tag(best)))
    }

    async fn candidates(mut self, keys: &SourceKeys) -> Result<Vec<Candidate>, ResolveError> {
        let published = self.inspector.wanted.published_at.map(Timestamp::unix_seconds);
        // Allow one day (86,400 s) for clock skew, and for publishers who commit shortly after publishing.
        let is_late = |inspection: &InspectedCommit| published.is_some_and(|at| inspection.commit.committed_at > at.saturating_add(86_400));
        if self.found.is_empty() {
            // If the build definition pins a commit, no other commit is acceptable, so do not search for one.
            let is_named = self.inspector.wanted.settings.contains_key(&Field::Commit);
            let is_in_folder = self.target.repository().folder().is_some();
            let late = if is_named || is_in_folder { Ok(None) } else { history::late(&mut self.inspector).await };
            match late.map_err(|error| miss::of_search(&self.target.address, error))? {
                Some(next) if next.package.is_ok() && next.fit.is_whole() && !is_late(&next) => {
                    self.add(next, FoundBy::ManifestHistory, None);
                }
                late => {
                    let (address, version) = (self.target.address, self.inspector.wanted.version.clone());
                    self.misses.push(late.map_or(Miss::NoCommit { address, version: version.clone() }, |late| late_commit(&late, version)));
                    return Err(ResolveError::Missing(Misses(self.misses)));
                }
            }
        }
        let is_younger = |found: &Found| is_late(&found.inspection);
        self.rank(is_younger);
        // The tag stays a candidate, because another file of the release may need it.
        let mut places = 0..;
        self.found.retain(|found| places.next() < Some(CANDIDATES_MAX) || found.tag.is_some());
        let mut candidates = Vec::new();
        for found in &self.found {
            candidates
                .push(self.candidate(found, is_younger(found), keys).await.map_err(|error| miss::of_search(&self.target.address, error))?);
        }
        if let Some(tag) = self.adjacent_tag().await.map_err(|error| miss::of_search(&self.target.address, error))? {
            candidates[0].source.reference = Some(format!("refs/tags/{}", tag.name));
        }
        Ok(candidates)
    }

    async fn candidate(&self, found: &Found, is_younger: bool, keys: &SourceKeys) -> Result<Candidate, GitError> {
        let commit = &found.inspection.commit;
        on_demand::prepare(&self.target.blobs, &[&commit.id]).await?;
        let mut candidate = self.target.candidate(commit, found.by, found.tag.as_ref(), keys).await?;
        let directory = found.inspection.package.as_ref().map(|package| package.directory.clone()).ok();
        candidate.source.directory = directory.clone().filter(|directory| !directory.is_empty());
        candidate.source.evidence = self.evidence(found, is_younger);
        let lacks = lacks::of(self.target.repository(), &commit.id, &self.inspector.wanted.members).await?;
        Ok(Candidate { directory: directory.map(PathBuf::from), lacks, ..candidate })
    }

    /// Returns whether the URL of this repository came from a later release, rather than from this release or its build definition.
    fn is_later(&self) -> bool {
        let wanted = self.inspector.wanted;
        !wanted.repositories.contains(&self.target.address) && !wanted.settings.contains_key(&Field::Repository)
    }

    fn evidence(&self, found: &Found, is_younger: bool) -> Option<String> {
        let tag_object = found.tag.as_ref().map(|tag| &tag.object).filter(|object| **object != found.inspection.commit.id);
        let is_found_otherwise = !matches!(found.by, FoundBy::PublisherCommit | FoundBy::Tag);
        let is_warning = |miss: &Miss| matches!(miss, Miss::ForeignCommit { .. } | Miss::TooLong { .. });
        let against = self.misses.iter().filter(|miss| is_found_otherwise || is_warning(miss)).map(ToString::to_string);
        let words = [
            found.inspection.fit.words(),
            tag_object.map(|id| format!("tag object {id}")),
            is_younger.then(|| "the commit is younger than the published file".to_owned()),
            self.target.moved.as_ref().map(|to| format!("the repository is now {to}")),
            self.is_later().then(|| "a later release names the repository, this one does not".to_owned()),
        ];
        let words: Vec<_> = words.into_iter().flatten().chain(against).collect();
        Some(words.join("; ").chars().take(SOURCE_EVIDENCE_CHARS_MAX).collect::<String>()).filter(|text| !text.is_empty())
    }
}

/// Builds the [`Miss`] that reports a commit which has the wanted version, but cannot be the source because it was made after the release.
fn late_commit(inspection: &InspectedCommit, version: String) -> Miss {
    Miss::LateCommit {
        commit: inspection.commit.id.clone(),
        version,
        at: Timestamp::from_unix_seconds(inspection.commit.committed_at),
        fit: inspection.fit.words().map_or_default(|words| format!(", and {words}")),
    }
}
