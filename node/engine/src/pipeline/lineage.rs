//! Finds a package's established repository, the release's commit in it, and its predecessors. SPEC account: Earlier releases.

mod earlier;
mod moves;

use std::sync::OnceLock;

use quorate_proto::order::way::BuildOverrides;
use quorate_proto::{Purl, Timestamp};

use self::moves::Lead;
use super::baselines::CachedBaseline;
use super::locate::{Located, Rewrite};
use super::survey::published;
use super::{Engine, RebuildError, now};
use crate::account::baseline::Baseline;
use crate::account::history::{ESTABLISHED, History, ONE_UPLOAD, Other};
use crate::account::memory::Precedent;
use crate::account::standing::{Address, Tie};
use crate::account::tree::Tree;
use crate::definition::{Field, Settings};
use crate::ecosystem::{Accounted, Listed};
use crate::release::{ARTIFACT_BYTES_MAX, Release};
use crate::resolve::git::{Upstream, Wanted};
use crate::resolve::{Candidate, ResolveError, SourceTier};

/// How many predecessors a release is held against.
const PREDECESSORS: usize = 3;

/// A release among the earlier ones of its package.
pub(super) struct Lineage<'a, E: Accounted> {
    engine: &'a Engine,
    ecosystem: &'a E,
    release: &'a Release<E::Facts>,
    pub(super) history: History<Listed<E::Listing>>,
    /// An earlier release that the node remembers, whether or not the registry still lists it.
    remembered: Option<Precedent>,
    /// The addresses that earlier releases establish, best first.
    pub(super) established: Vec<String>,
    /// Whether nothing but a link leads to the release's new repository. Whoever gets hold of any linked repository can use that.
    pub(super) is_only_linked: bool,
    /// The predecessors, the nearest first, once they were needed.
    predecessors: Option<Vec<Predecessor>>,
    /// Whether the search for them met a pre-release without a versioned commit.
    has_unversioned_prerelease: bool,
    /// The nearest predecessor, once it was needed without the others.
    nearest: Option<Vec<Precedent>>,
    /// The release as searches need it, which takes reading its archives.
    wanted: OnceLock<Wanted<'a>>,
}

/// The answers that a [`Lineage`] has found, without the release that it borrows.
pub(super) struct Ancestry {
    remembered: Option<Precedent>,
    established: Vec<String>,
    is_only_linked: bool,
    predecessors: Option<Vec<Predecessor>>,
    has_unversioned_prerelease: bool,
    nearest: Option<Vec<Precedent>>,
}

/// What a walk through earlier releases has found.
struct Walk {
    found: Vec<Predecessor>,
    has_unversioned_prerelease: bool,
}

/// A predecessor, with its commit if that is at hand.
pub(super) struct Predecessor {
    pub(super) precedent: Precedent,
    pub(super) candidate: Option<Candidate>,
}

impl Engine {
    /// Replaces the new repositories that reviewers have accepted, each with its package. Releases that name one are looked for there.
    pub fn accept_moves(&self, moves: Vec<(Purl, String)>) {
        self.context.definitions.moves.replace(moves);
    }
}

impl<'a, E: Accounted> Lineage<'a, E> {
    pub(super) async fn of(engine: &'a Engine, ecosystem: &'a E, release: &'a Release<E::Facts>) -> Result<Self, RebuildError> {
        let failed = |source| RebuildError::List { package: Box::new(release.package.clone()), source };
        let history = ecosystem.history(release).await.map_err(failed)?;
        let remembered = engine.recall_precedent(&release.package)?.filter(|known| {
            let is_beside = Some(&*known.version) == release.package.version() && history.others.iter().any(|other| other.order.is_eq());
            known.file != release.file && !is_beside && known.published_at <= release.registry.published_at
        });
        Ok(Self {
            engine,
            ecosystem,
            release,
            history,
            remembered,
            established: Vec::new(),
            is_only_linked: false,
            predecessors: None,
            has_unversioned_prerelease: false,
            nearest: None,
            wanted: OnceLock::new(),
        })
    }

    /// Continues with the answers of an earlier job for the same file.
    pub(super) fn with(self, ancestry: Ancestry) -> Self {
        let Ancestry { remembered, established, is_only_linked, predecessors, has_unversioned_prerelease, nearest } = ancestry;
        Self { remembered, established, is_only_linked, predecessors, has_unversioned_prerelease, nearest, ..self }
    }

    pub(super) fn into_ancestry(self) -> Ancestry {
        let Self { remembered, established, is_only_linked, predecessors, has_unversioned_prerelease, nearest, .. } = self;
        Ancestry { remembered, established, is_only_linked, predecessors, has_unversioned_prerelease, nearest }
    }

    /// Whether the package has no earlier release.
    pub(super) fn is_first(&self) -> bool {
        self.remembered.is_none() && !self.history.has_deleted && self.history.founders(self.at()).is_empty()
    }

    /// Finds the release's commit, and judges the address that the release names.
    pub(super) async fn locate(&mut self) -> Result<(Located, Address), RebuildError> {
        let defined = self.release.settings.get(&Field::Repository);
        if defined.is_some() || self.is_first() {
            self.established = defined.map_or_else(|| self.named().to_vec(), |address| vec![address.clone()]);
            return Ok((self.in_named().await?, Address::Established));
        }
        let foremost = self.establish().await?;
        let mut located = self.search(&self.established).await?;
        let mut neighbours = Vec::new();
        while let Some(neighbour) = self.neighbour(&located, &foremost).await? {
            self.established.retain(|address| !address.eq_ignore_ascii_case(&neighbour));
            neighbours.push(neighbour);
            located = self.search(&self.established).await?;
        }
        if located.tie() == Some(Tie::Versioned) {
            return Ok((located, Address::Established));
        }
        let named = self.named().first();
        let has_stood = self.at().is_some_and(|at| at.plus(ESTABLISHED) <= now());
        let is_accepted = named.is_some_and(|named| self.engine.context.definitions.moves.accept(&self.release.package, named));
        if let Some(named) = named.filter(|named| !has(&self.established, named)) {
            let has_moved = self.has_moved_to(named, &located).await?;
            // A registry token makes no repository beside the established one. That proves no move, but it is no sign of a theft.
            // Nor does it make a link in earlier releases.
            let is_backed = has_moved || is_accepted || self.established.iter().any(|old| owner(old).eq_ignore_ascii_case(owner(named)));
            if is_backed || has(&neighbours, named) {
                let there = self.search(std::slice::from_ref(named)).await?;
                let may_be_there = is_accepted && (there.tie() == Some(Tie::Versioned) || there.obstacle().is_some());
                if has_moved || may_be_there || (there.tie() == Some(Tie::Versioned) && there.manifest == Rewrite::Kept) {
                    self.established.insert(0, named.clone());
                    self.is_only_linked = !is_backed && !Box::pin(self.is_announced(named)).await?;
                    return Ok((there, if has_moved || has_stood { Address::Established } else { Address::New }));
                }
            }
        }
        let own_version = self.release.package.version().unwrap_or_default();
        let is_next_major = self.predecessors().await?.first().is_some_and(|one| major(&one.precedent.version) != major(own_version));
        if let Some((Lead { address, is_only_linked }, there)) = Box::pin(self.in_readme(is_next_major)).await? {
            self.is_only_linked = is_only_linked;
            // Earlier releases are looked for at the old address first.
            self.established.push(address);
            return Ok((there, if has_stood { Address::Established } else { Address::New }));
        }
        let home = self.predecessors().await?.first().map(|nearest| nearest.precedent.repository.clone());
        let is_other = !is_accepted && named.is_some_and(|named| !has(&self.established, named) && !has(home.as_slice(), named));
        let located = match &home {
            // Only the predecessor's repository can lack the release, whatever keeps this node from other ones.
            Some(home) if self.established != [home.as_str()] => self.search(std::slice::from_ref(home)).await?,
            None if located.tie().is_none() && located.obstacle().is_none() => {
                let mut elsewhere = self.in_named().await?;
                elsewhere.misses.extend(located.misses.into_iter().filter(|_| is_other || named.is_none()));
                elsewhere
            }
            _ => located,
        };
        let is_new = located.candidates.first().is_some_and(|found| !has(&self.established, &found.source.uri)) && !has_stood;
        let address = match home {
            Some(_) if is_other && !is_new => Address::Other,
            _ if is_new => Address::New,
            _ => Address::Established,
        };
        Ok((located, address))
    }

    /// The repository of a commit, if earlier releases only link to it and the predecessor is elsewhere. The owner's other projects have
    /// tags too, and examples with the package's name.
    async fn neighbour(&mut self, located: &Located, foremost: &[String]) -> Result<Option<String>, RebuildError> {
        let is_linked = |address: &&String| has(&self.established, address) && !has(foremost, address);
        let Some(address) = located.candidates.first().map(|found| &found.source.uri).filter(is_linked) else { return Ok(None) };
        // The release's own order must not decide where its predecessor is found: a fork has the same tags.
        self.established.sort_by_key(|address| !has(foremost, address));
        let is_elsewhere = self.predecessors().await?.first().is_some_and(|one| !one.precedent.repository.eq_ignore_ascii_case(address));
        Ok(is_elsewhere.then(|| address.clone()))
    }

    /// The predecessors, the nearest first. The first call looks for them.
    pub(super) async fn predecessors(&mut self) -> Result<&[Predecessor], RebuildError> {
        if self.predecessors.is_none() {
            let walk = Box::pin(self.find_predecessors(PREDECESSORS)).await?;
            (self.predecessors, self.has_unversioned_prerelease) = (Some(walk.found), walk.has_unversioned_prerelease);
        }
        Ok(self.predecessors.as_deref().unwrap_or_default())
    }

    async fn find_predecessors(&self, count: usize) -> Result<Walk, RebuildError> {
        let earlier = || self.history.predecessors(self.at());
        let mut walk = Box::pin(self.walk(earlier(), count, |_| self.established.clone())).await?;
        // Releases that have taken the place of deleted ones are no measure.
        let is_unversioned = walk.found.iter().all(|one| one.precedent.tie == Tie::Nearest);
        if let Some(precedent) = self.remembered.clone().filter(|_| is_unversioned || self.founders().is_empty()) {
            walk.found = vec![Predecessor { precedent, candidate: None }];
        }
        // A repository that is not established yet verifies nothing, but it can still lack a release.
        if walk.found.is_empty() {
            let unestablished = |named: &[String]| named.iter().filter(|one| !has(&self.established, one)).cloned().collect();
            walk = Box::pin(self.walk(earlier(), count, unestablished)).await?;
        }
        Ok(walk)
    }

    /// The predecessors that were looked for.
    pub(super) fn precedents(&self) -> Vec<Precedent> {
        self.predecessors.iter().flatten().map(|predecessor| predecessor.precedent.clone()).collect()
    }

    /// The repository with its history. `None` if that is too large, or if there is no repository.
    pub(super) async fn upstream(&self, address: &str) -> Result<Option<Upstream>, RebuildError> {
        answered(self.engine.context.git.upstream(address, self.at(), self.engine.cache()).await)
    }

    pub(super) fn named(&self) -> &'a [String] {
        E::repositories(&self.release.facts)
    }

    fn at(&self) -> Option<Timestamp> {
        self.release.registry.published_at
    }

    async fn wanted(&self) -> Result<&Wanted<'a>, ResolveError> {
        if let Some(wanted) = self.wanted.get() {
            return Ok(wanted);
        }
        let wanted = self.ecosystem.wanted(self.release).await?;
        Ok(self.wanted.get_or_init(|| wanted))
    }

    async fn search(&self, addresses: &[String]) -> Result<Located, RebuildError> {
        let wanted = self.wanted().await?;
        Box::pin(self.engine.locate(wanted, self.ecosystem.attestation(&self.release.facts), addresses)).await
    }

    /// Searches where the release, its attestation or a later release points.
    async fn in_named(&self) -> Result<Located, RebuildError> {
        let located = Located::of(Box::pin(self.ecosystem.candidates(SourceTier::Git, self.release)).await)?;
        if !located.is_lacking() || self.release.settings.contains_key(&Field::Repository) {
            return Ok(located);
        }
        Ok(Located { misses: located.misses, ..self.search(self.named()).await? })
    }

    /// The releases that establish the repository. Deleting a release does not make a later one the package's first.
    fn founders(&self) -> Vec<&Other<Listed<E::Listing>>> {
        let mut founders = self.history.founders(self.at());
        let is_in_time = |founder: &Other<_>, known: &Precedent| {
            founder.published_at.zip(known.published_at).is_none_or(|(own, known_at)| {
                let is_beside = founder.version == known.version && own <= known_at.plus(ONE_UPLOAD);
                own <= known_at || is_beside || Some(own.plus(ESTABLISHED)) <= self.at()
            })
        };
        founders.retain(|founder| self.remembered.as_ref().is_none_or(|known| is_in_time(founder, known)));
        founders
    }

    /// Finds the established addresses. Returns those that a release names first.
    async fn establish(&mut self) -> Result<Vec<String>, RebuildError> {
        let mut established: Vec<String> = self.remembered.iter().map(|known| known.repository.clone()).collect();
        let mut foremost = established.clone();
        for founder in self.founders() {
            let is_young = founder.published_at.zip(self.at()).is_some_and(|(own, at)| at < own.plus(ESTABLISHED));
            let Some(founder) = self.download(founder).await? else { continue };
            foremost.extend(E::repositories(&founder.facts).first().cloned());
            for address in E::repositories(&founder.facts) {
                if !has(&established, address) {
                    established.push(address.clone());
                }
            }
            // Of a young package only the first address counts.
            if (is_young && !established.is_empty()) || self.named().first().is_some_and(|named| has(&established, named)) {
                break;
            }
        }
        established.sort_by_key(|address| self.named().iter().position(|named| named.eq_ignore_ascii_case(address)).unwrap_or(usize::MAX));
        self.established = established;
        Ok(foremost)
    }

    /// Walks through releases until `count` have commits. `places` turns the addresses that one names into those to search.
    async fn walk(
        &self,
        releases: Vec<&Other<Listed<E::Listing>>>,
        count: usize,
        places: impl Fn(&[String]) -> Vec<String>,
    ) -> Result<Walk, RebuildError> {
        let (mut versioned, mut nearest, mut unread) = (Vec::new(), Vec::new(), 0);
        let mut has_unversioned_prerelease = false;
        for other in releases {
            if versioned.len() == count || unread == PREDECESSORS {
                break;
            }
            let Some(release) = self.download(other).await? else { continue };
            // Without members the first commit of the version ends the search, and that is close enough here.
            let wanted = self.ecosystem.wanted_without_members(&release).await?;
            let located =
                self.engine.locate(&wanted, self.ecosystem.attestation(&release.facts), &places(E::repositories(&release.facts))).await?;
            unread += usize::from(located.is_unread());
            has_unversioned_prerelease |= other.is_prerelease && located.tie() != Some(Tie::Versioned);
            match (located.tie(), located.candidates.into_iter().next()) {
                (Some(tie @ Tie::Versioned), Some(candidate)) => versioned.push((release, candidate, tie)),
                (Some(tie), Some(candidate)) => nearest.push((release, candidate, tie)),
                _ => {}
            }
        }
        // Any upload has a nearest commit. Such releases count only where the package has no others, and the oldest is among them.
        if nearest.len() > PREDECESSORS {
            nearest.drain(PREDECESSORS - 1..nearest.len() - 1);
        }
        let mut found = Vec::new();
        for (release, candidate, tie) in if versioned.is_empty() { nearest } else { versioned } {
            let cached = CachedBaseline::of(self.engine.cache(), &release, &candidate);
            let baseline = if let Some(baseline) = cached.read() {
                baseline
            } else {
                let published = published::<E>(&release).await?;
                let tree = Tree::read(&candidate, &published, E::PACKER).await.map_err(ResolveError::Git)?;
                let baseline = Baseline::of(&published, &tree, E::PACKER);
                cached.write(&baseline)?;
                baseline
            };
            found.push(Predecessor { precedent: precedent(&release, &candidate, tie, baseline), candidate: Some(candidate) });
        }
        Ok(Walk { found, has_unversioned_prerelease })
    }

    /// Downloads another release. `None` if the registry no longer serves it.
    async fn download(&self, other: &Other<Listed<E::Listing>>) -> Result<Option<Release<E::Facts>>, RebuildError> {
        let Some(package) = release_of(&self.release.package, &other.version) else { return Ok(None) };
        let download = match self.ecosystem.download(&other.file, ARTIFACT_BYTES_MAX).await {
            Ok(download) => download,
            Err(source) if source.is_temporary() && !source.is_contradiction() => {
                return Err(RebuildError::Registry { package: Box::new(package), source });
            }
            Err(_) => return Ok(None),
        };
        let facts = self.ecosystem.facts(other.file.clone(), &download).await;
        let (file, registry) = (other.file.file.clone(), other.file.view.clone());
        let (settings, way) = (Settings::new(), BuildOverrides::default());
        Ok(Some(Release { package, file, digest: download.digest, path: download.path, registry, settings, way, facts }))
    }
}

/// Another release of the same package in the same registry.
pub(super) fn release_of(own: &Purl, version: &str) -> Option<Purl> {
    let package = Purl::of(own.package_type(), &own.path(), Some(version)).ok()?;
    Some(own.qualifier("repository_url").into_iter().fold(package, Purl::in_repository))
}

/// Describes a release with a commit for later releases.
pub(super) fn precedent<F>(release: &Release<F>, candidate: &Candidate, tie: Tie, baseline: Baseline) -> Precedent {
    Precedent {
        version: release.package.version().unwrap_or_default().to_owned(),
        file: release.file.clone(),
        digest: release.digest,
        published_at: release.registry.published_at,
        repository: candidate.source.uri.clone(),
        commit: candidate.source.commit.clone().unwrap_or_default(),
        tag: candidate.source.reference.clone(),
        tie,
        baseline,
    }
}

/// The answer of a repository. `None` if it will never give one.
pub(super) fn answered<T>(answer: Result<T, ResolveError>) -> Result<Option<T>, RebuildError> {
    match answer {
        Err(error) if error.is_temporary() => Err(error.into()),
        answer => Ok(answer.ok()),
    }
}

/// The major version. Below 1.0 it includes the second number.
fn major(version: &str) -> Vec<&str> {
    version.split('.').take(if version.starts_with("0.") { 2 } else { 1 }).collect()
}

/// The address of a repository's user or group.
fn owner(address: &str) -> &str {
    address.rsplit_once('/').map_or(address, |(owner, _)| owner)
}

/// Forges ignore the case of names.
fn has(addresses: &[String], wanted: &str) -> bool {
    addresses.iter().any(|address| address.eq_ignore_ascii_case(wanted))
}
