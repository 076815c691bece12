//! Finds the risk signals of a PyPI, npm, cargo or Maven package.
//!
//! The rules are in four submodules. `upload` compares the properties that need no commit, such as install scripts. `dependencies` checks
//! the new dependencies. `files` compares the code that no source explains. `source` compares how the releases are linked to their
//! repository, such as by tags and provenance.
//!
//! A signal is a trust downgrade if a stolen registry token is enough to cause it, and then holds the release at any age. If the repository
//! shows the same change, the signal is only *notable*: the release is held for review, and the hold ends by itself after the cooldown.
//!
//! A package's very first release does not reach this module: [`signals::detect`](super::detect) gives it the notable signal
//! `FirstRelease`. This module raises that signal only if the registry no longer serves any of the earlier releases.

mod comparison;
mod dependencies;
mod files;
pub mod source;
mod upload;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_proto::Timestamp;
use quorate_proto::track_record::{Departure, DepartureKind, TrackRecord, Weight};

use super::commits::CommitFacts;
use crate::contents::{Contents, Field};
use crate::origins::{Evidence, FileOrigins};
use crate::releases::baseline::Baseline;
use crate::releases::habits::Habits;
use crate::releases::source_changes::SourceChanges;
use comparison::ReleaseComparison;
pub use dependencies::DependencyFacts;
pub(super) use files::is_module;
use source::SourceFacts;

/// The number of releases in which a file must have been identical before a change to it can raise a signal (`ConstantMember`).
pub const CONSTANT_MIN: usize = 3;

/// The published package that is checked for risk signals.
#[derive(Clone, Copy)]
pub struct Upload<'a> {
    /// The package, its commit and its rebuild.
    pub evidence: &'a Evidence<'a>,
    /// The origin of each file.
    pub origins: &'a FileOrigins,
    /// The package's platform, build tools and capabilities, and whether it has machine code.
    pub habits: &'a Habits,
    /// The evidence for the package's contents that does not come from the uploader.
    pub backing: Backing,
    /// What the repository's history says about the release commit.
    pub commits: &'a CommitHistory,
}

/// The strongest evidence for a release's contents that does not come from the uploader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backing {
    /// A rebuild produced the package from a source that the uploader cannot write to.
    Rebuild,
    /// The release has a commit in the repository that the package's older releases name.
    Commit,
    /// There is only the uploader's word for the package's contents.
    None,
}

/// What a repository's history says about a release commit.
#[derive(Clone, Debug)]
pub enum CommitHistory {
    /// There is nothing to compare, because the release or its previous release has no commit.
    NotCompared,
    /// The git host refused to serve the history, or it could be read before and has now exceeded a limit.
    NotRead,
    /// The history is too large to fetch, and nothing shows that it could be fetched before.
    Oversized,
    /// The history was read, and the commits of this release and the previous one are certain: each was identified by its version, such as
    /// by a tag. For this release, a matching rebuild is also enough.
    Read(Arc<CommitFacts>),
    /// The history was read, but the commit of this release or the previous one was only guessed from its contents. The committer and the
    /// signature therefore say nothing about the release.
    OfClosestCommit(Arc<CommitFacts>),
}

/// What is known about the releases before an upload.
#[derive(Debug)]
pub struct PackageHistory {
    /// The earlier releases.
    pub earlier: EarlierReleases,
    /// When the package was uploaded, or else when it was first seen.
    pub uploaded_at: Timestamp,
    /// The facts about each [new dependency](Upload::new_dependencies), by name. One that is missing here counts as recently registered.
    pub dependencies: BTreeMap<String, DependencyFacts>,
    /// The release's repository, if earlier releases came from another one.
    pub new_repository: Option<NewRepository>,
}

/// The releases that an upload is compared with.
#[derive(Debug)]
pub enum EarlierReleases {
    /// Earlier releases have commits.
    WithCommits {
        /// The version of the previous release.
        version: String,
        /// The previous releases.
        previous: Reference,
        /// Much older releases. They are compared too, so that an attacker cannot make a payload look normal by uploading it twice.
        older: Option<Reference>,
        /// How the release and the previous releases are linked to their repository.
        source: SourceFacts,
    },
    /// No earlier release has a commit.
    WithoutCommits {
        /// The version of the previous release.
        version: String,
        /// The previous release.
        previous: Reference,
        /// Releases that are at least a year older, or else the package's first releases. They are compared too, so that an attacker cannot
        /// make a payload look normal by uploading it twice.
        founders: Vec<Reference>,
        /// Whether the repository has a commit for this release but none for the previous release, which named the same repository.
        has_lost_commit: bool,
    },
    /// The registry no longer serves any earlier release.
    Deleted,
}

/// One or more earlier releases, as the reference for a comparison.
#[derive(Debug)]
pub struct Reference {
    /// The files and manifest fields of each release. The first element, the *nearest* release, is the main one to compare with. Never
    /// empty.
    pub baselines: Vec<Baseline>,
    /// What has changed in the repository since the first release in `baselines`. `None` if that release has no commit.
    pub changes: Option<SourceChanges>,
    /// The contents of the first release in `baselines`. `None` if no signal depends on the text of its files.
    pub contents: Option<Arc<Contents>>,
}

/// A repository that earlier releases did not come from.
#[derive(Debug)]
pub struct NewRepository {
    /// The repository's URL.
    pub url: String,
    /// Whether the only sign of a move is that the earlier repository links to this one, with no announcement or new major version.
    pub is_only_linked: bool,
}

/// Finds all risk signals of an upload that has earlier releases.
pub(super) fn detect(upload: Upload<'_>, history: &PackageHistory) -> TrackRecord {
    let (since, mut found) = match &history.earlier {
        EarlierReleases::WithCommits { version, previous, older, source } => {
            (Some(version), upload.since_commits(history, previous, older.as_ref(), *source))
        }
        EarlierReleases::WithoutCommits { version, previous, founders, has_lost_commit } => {
            let mut found = upload.against(previous).departures();
            found.extend(upload.against(previous).of_dependencies(history));
            found.extend(has_lost_commit.then(|| Departure::new(Weight::Notable, DepartureKind::RewrittenHistory).about(version)));
            found.extend(upload.since_all(founders));
            (Some(version), found)
        }
        EarlierReleases::Deleted => {
            // Compare with an empty release, so that an attacker cannot hide a new install script by deleting the earlier releases.
            let mut found = upload.against(&Reference::without_commit(Baseline::default())).departures();
            found.push(Departure::new(Weight::Notable, DepartureKind::FirstRelease));
            (None, found)
        }
    };
    if let Some(NewRepository { url, is_only_linked }) = &history.new_repository {
        found.push(Departure::new(weight(!is_only_linked), DepartureKind::NewRepository).about(url));
    }
    found.extend(upload.commits.signals());
    if history.earlier.has_unknown_changes() && !found.iter().any(explains_unknown_changes) {
        found.push(Departure::new(Weight::Notable, DepartureKind::HistoryNotRead));
    }
    let mut record = TrackRecord::of(since.cloned(), found);
    record.people = upload.commits.facts().map_or_default(CommitFacts::people);
    record
}

/// Returns whether `signal` already tells the reader why the commits of two releases cannot be compared.
fn explains_unknown_changes(signal: &Departure) -> bool {
    matches!(signal.kind, DepartureKind::RewrittenHistory | DepartureKind::NewRepository | DepartureKind::LargeHistory)
}

impl<'a> Upload<'a> {
    fn since_commits(
        self,
        history: &PackageHistory,
        previous: &Reference,
        older: Option<&Reference>,
        source: SourceFacts,
    ) -> Vec<Departure> {
        let mut found = self.since_previous(history, previous);
        let is_downgraded = found.iter().any(|signal| signal.weight == Weight::Downgraded);
        found.extend(
            self.against(previous).of_source(SourceFacts { is_control_exact: source.is_control_exact && !is_downgraded, ..source }),
        );
        if let Some(older) = older.filter(|_| !is_downgraded) {
            found.extend(older.without_unproven_swaps(self.against(older).lasting_departures()));
        }
        found
    }

    /// Returns the signals that come from comparing files and dependencies with the previous releases.
    fn since_previous(self, history: &PackageHistory, previous: &Reference) -> Vec<Departure> {
        let mut found = previous.without_unproven_swaps(self.against(previous).departures());
        found.extend(self.against(previous).of_dependencies(history));
        found
    }

    /// Returns the trust downgrades that appear in the comparison with every one of `releases`.
    fn since_all(self, releases: &[Reference]) -> Vec<Departure> {
        let of_each = releases.iter().map(|release| self.against(release).lasting_departures());
        of_each.reduce(|shared, other| shared.into_iter().filter(|signal| other.contains(signal)).collect()).unwrap_or_default()
    }

    fn against<'r>(self, reference: &'r Reference) -> ReleaseComparison<'r>
    where
        'a: 'r,
    {
        ReleaseComparison {
            evidence: self.evidence,
            origins: self.origins,
            habits: self.habits,
            backing: self.backing,
            is_stray: self.commits.is_stray(),
            nearest: &reference.baselines[0],
            others: &reference.baselines[1..],
            nearest_file: reference.contents.as_deref(),
            changes: reference.changes.as_ref(),
        }
    }
}

/// Queries that tell the caller which further facts are worth fetching. None of them raises a signal.
impl Upload<'_> {
    /// Returns whether the package has code that neither its commit nor a rebuild contains.
    pub fn has_unchecked_code(self) -> bool {
        let files = &self.evidence.published.members;
        self.origins.has_open_code() || self.origins.unproven.iter().any(|place| files[*place].is_code())
    }

    /// Returns whether the package has code that is not in its commit, not in a rebuild and not in the first release that `reference`
    /// lists.
    pub fn has_changed_code(self, reference: &Reference) -> bool {
        self.against(reference).has_changed_code()
    }

    /// Returns whether the package lacks a module that `reference` published and that the commit still has.
    pub fn has_removed_modules(self, reference: &Reference) -> bool {
        self.against(reference).removed().next().is_some()
    }

    /// Returns whether a file has changed that was identical in all releases of `reference`.
    ///
    /// That becomes a signal only if the file was identical in at least [`CONSTANT_MIN`] releases.
    pub fn may_have_swapped_file(self, reference: &Reference) -> bool {
        self.against(reference).lasting_departures().iter().any(is_swap)
    }

    /// Returns the dependencies that a default installation includes, and that one of the first release in `reference` does not.
    pub fn new_dependencies(self, reference: &Reference) -> Vec<Field> {
        self.against(reference).new_dependencies().into_iter().map(|(dependency, _)| dependency.clone()).collect()
    }

    /// Returns whether rebuilding the previous release (a control build) could add a signal.
    pub fn depends_on_control_build(self, history: &PackageHistory) -> bool {
        let EarlierReleases::WithCommits { previous, .. } = &history.earlier else { return false };
        self.habits.platform.is_none()
            && self.has_changed_code(previous)
            && self.since_previous(history, previous).iter().all(|signal| signal.weight != Weight::Downgraded)
    }
}

impl CommitHistory {
    /// Returns whether the release commit is outside the branch of the previous releases.
    pub fn is_off_branch(&self) -> bool {
        self.facts().is_some_and(|facts| facts.off_branch.is_some())
    }

    /// Returns whether the release commit is outside that branch, and is not a tagged commit on another one.
    ///
    /// An attacker with a registry token can push neither a tag nor a branch, but can name any commit that somebody has left behind.
    pub fn is_stray(&self) -> bool {
        self.facts().and_then(|facts| facts.off_branch.as_ref()).is_some_and(|place| !place.is_tagged || place.branch.is_none())
    }

    fn facts(&self) -> Option<&CommitFacts> {
        match self {
            Self::NotCompared | Self::NotRead | Self::Oversized => None,
            Self::Read(facts) | Self::OfClosestCommit(facts) => Some(facts),
        }
    }

    fn signals(&self) -> Vec<Departure> {
        match self {
            Self::NotCompared => Vec::new(),
            Self::NotRead => vec![Departure::new(Weight::Notable, DepartureKind::HistoryNotRead)],
            Self::Oversized => vec![Departure::new(Weight::Notable, DepartureKind::LargeHistory)],
            Self::Read(facts) => facts.departures(),
            Self::OfClosestCommit(facts) => {
                facts.departures().into_iter().filter(|signal| signal.kind == DepartureKind::OffBranch).collect()
            }
        }
    }
}

impl EarlierReleases {
    /// Returns whether the source changes since the previous release could not be read.
    ///
    /// The caller must raise a signal then, because any change to a generated file is accepted if the source changes are unknown.
    fn has_unknown_changes(&self) -> bool {
        let Self::WithCommits { previous, .. } = self else { return false };
        previous.changes.as_ref().is_some_and(SourceChanges::is_unknown)
    }
}

impl Reference {
    /// Creates the reference for a single release that has no commit.
    pub fn without_commit(baseline: Baseline) -> Self {
        Self { baselines: vec![baseline], changes: None, contents: None }
    }

    /// Drops the signals that a previously unchanging file has changed, unless at least [`CONSTANT_MIN`] releases were compared.
    fn without_unproven_swaps(&self, mut signals: Vec<Departure>) -> Vec<Departure> {
        signals.retain(|signal| !is_swap(signal) || self.baselines.len() >= CONSTANT_MIN);
        signals
    }
}

fn is_swap(signal: &Departure) -> bool {
    signal.kind == DepartureKind::ConstantMember
}

/// Returns the severity of a signal. A change that the repository also has is notable, so it holds the release only during the cooldown.
/// Any other change is a trust downgrade.
const fn weight(is_committed: bool) -> Weight {
    if is_committed { Weight::Notable } else { Weight::Downgraded }
}
