//! Collects the facts from which [`detect`] finds a package's risk signals: earlier releases, commits and new dependencies.
//!
//! This module only decides what is worth fetching. It raises no signal itself.

mod beyond_previous;

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};

use quorate_proto::attested::Standing;
use quorate_proto::track_record::{Departure, DepartureKind, TrackRecord, Weight};
use quorate_rules::contents::Contents;
use quorate_rules::judge::source_status::{CommitMatch, RepositoryStatus};
use quorate_rules::origins::FileOrigins;
use quorate_rules::releases::NameAge;
use quorate_rules::releases::baseline::Baseline;
use quorate_rules::releases::habits::Habits;
use quorate_rules::signals::commits::AGED;
use quorate_rules::signals::package::source::{Lost, SourceFacts};
use quorate_rules::signals::package::{
    Backing, CONSTANT_MIN, CommitHistory, DependencyFacts, EarlierReleases, NewRepository, PackageHistory, Reference, Upload,
};
use quorate_rules::signals::source_changes::SourceChanges;
use quorate_rules::signals::{Observations, detect, merged};

use super::SourceComparison;
use super::depth::Depth;
use super::source_changes::source_changes;
use crate::error::{InspectError, answered};
use crate::git::{Descent, Released, Upstream, package_names};
use crate::memory::PreviousRelease;
use crate::registry::ListError;
use crate::source::ResolveError;

/// The maximum number of new dependencies that are looked up. Any further dependencies are treated as recently created.
const DEPENDENCIES_MAX: usize = 64;

/// What is known about a package's files, with or without a rebuild.
#[derive(Clone, Copy)]
pub struct Files<'a> {
    /// Where each file of the package came from.
    pub origins: &'a FileOrigins,
    /// The rebuilt package, if it differs from the published one.
    pub rebuilt: Option<&'a Contents>,
    /// Whether a rebuild has verified the package.
    pub is_verified: bool,
}

/// The collected facts about a package's history.
pub struct Observed<'a> {
    package: Package<'a>,
    /// The facts about earlier releases, or `None` if this is the package's first release.
    history: Option<PackageHistory>,
}

/// The risk signals of a package.
#[derive(Debug)]
pub struct RiskSignals {
    /// The signals, in the format that nodes sign.
    pub record: TrackRecord,
    pub(super) is_off_branch: bool,
    /// The files of the previous release, if neither the previous release nor this release has a commit.
    previous_upload: Option<Baseline>,
}

/// A cached summary of the commits since a previous release, together with its cache key.
pub(super) struct KnownDescent {
    /// The cache key: the release's commit, followed by the commits of the previous releases.
    commits: Vec<String>,
    descent: Option<Descent>,
}

/// The facts about the release being checked that are shared by all of its comparisons with earlier releases.
struct Package<'a> {
    comparison: &'a SourceComparison,
    files: Files<'a>,
    /// The origins that replace those in `files` if a rebuild of a commit on the package's branch has produced every file, or while the
    /// package is compared with an older release.
    other_origins: Option<FileOrigins>,
    habits: Habits,
    backing: Backing,
    commits: CommitHistory,
    /// The release's repository, or `None` if it has not been opened or its history cannot be read.
    repository: Option<Upstream>,
    descent: Option<Descent>,
}

impl SourceComparison {
    /// Finds the risk signals that need no rebuild.
    pub(crate) async fn signals(&self) -> Result<RiskSignals, InspectError> {
        if self.depth.is_none() {
            return Ok(RiskSignals { record: TrackRecord::of(None, self.missing_proofs()), is_off_branch: false, previous_upload: None });
        }
        let files = Files { origins: &self.origins, rebuilt: None, is_verified: false };
        Box::pin(self.observe(files)).await?.signals().await
    }

    /// Collects the facts for the risk signals.
    pub async fn observe<'a>(&'a self, files: Files<'a>) -> Result<Observed<'a>, InspectError> {
        let mut package = Package::of(self, files);
        if self.history.is_first() {
            return Ok(Observed { package, history: None });
        }
        let home = self.located.candidates.first().filter(|_| self.status.address == RepositoryStatus::Established);
        let previous = Box::pin(self.history.known_or_nearest(home.map(|own| &own.source.uri))).await?;
        if self.history.depth == Depth::AllSignals {
            Box::pin(package.read_commits(&previous)).await?;
        }
        let earlier = if previous.is_empty() {
            Box::pin(package.releases_without_commits()).await?
        } else {
            Box::pin(package.releases_with_commits(&previous)).await?
        };
        let history = Box::pin(package.history(earlier, self.new_repository(previous.first()))).await?;
        Ok(Observed { package, history: Some(history) })
    }

    /// Returns a copy of the comparison that also compares the package with the previous release's files in `signals`, or `None` if
    /// `signals` has no such files.
    ///
    /// `signals` has them only if no commit was found for either release. The previous release then cannot verify any file, but it shows
    /// which files are not new.
    pub fn with_previous_upload(&self, signals: &RiskSignals) -> Option<Self> {
        let comparison = Self { previous_upload: Some(Arc::new(signals.previous_upload.clone()?)), ..self.clone() };
        Some(Self { origins: comparison.with_evidence(None, FileOrigins::of), ..comparison })
    }

    fn new_repository(&self, previous: Option<&PreviousRelease>) -> Option<NewRepository> {
        let url = self.located.candidates.first().map_or("", |own| &own.source.uri);
        let has_moved = previous.is_none_or(|release| !release.repository.eq_ignore_ascii_case(url));
        let is_only_linked = self.history.is_only_linked;
        let is_new = self.status.address == RepositoryStatus::New && (has_moved || is_only_linked);
        is_new.then(|| NewRepository { url: url.to_owned(), is_only_linked })
    }
}

impl Observed<'_> {
    /// Returns whether a control build (a rebuild of the previous release) could lead to an additional risk signal.
    pub fn depends_on_control_build(&self) -> bool {
        self.history.as_ref().is_some_and(|history| self.package.with_upload(|upload| upload.depends_on_control_build(history)))
    }

    /// Records that a rebuild of the commit matches the package, which does not always verify the release.
    ///
    /// The package's files then count as code of that commit, provided that the commit is known to be on the branch of earlier releases.
    pub fn add_matching_rebuild(&mut self) {
        let package = &mut self.package;
        if package.backing == Backing::Commit && package.descent.is_some() && !package.commits.is_off_branch() {
            package.other_origins.insert(package.files.origins.clone()).settle_file();
        }
    }

    /// Records that the control build reproduced the previous release exactly.
    pub fn add_exact_control_build(&mut self) {
        if let Some(PackageHistory { earlier: EarlierReleases::WithCommits { source, .. }, .. }) = &mut self.history {
            source.is_control_exact = true;
        }
    }

    /// Finds the risk signals, and the commits that introduced them.
    pub async fn signals(self) -> Result<RiskSignals, InspectError> {
        let Self { package, history } = self;
        let mut record = match &history {
            Some(history) => package.with_upload(|upload| detect(Observations::Package(upload, history))),
            None => detect(Observations::FirstRelease),
        };
        let has_previous = history.as_ref().is_some_and(|history| matches!(history.earlier, EarlierReleases::WithCommits { .. }));
        let further = Box::pin(package.signals_beyond_previous(record.since.as_deref(), has_previous)).await?;
        record = merged(record, further);
        if let Some(pinned) = &package.comparison.history.unlisted_pin {
            // The package is not new, and it may not have moved. The hold stays, because the uploader alone names the repository.
            record.departures.retain(|signal| !matches!(signal.kind, DepartureKind::FirstRelease | DepartureKind::NewRepository));
            record = merged(record, detect(Observations::UnlistedPin(pinned)).departures);
        }
        for signal in &mut record.departures {
            Box::pin(package.name_commit(signal, history.as_ref())).await?;
        }
        let has_no_source = package.comparison.status.commit_match().is_none() && package.files.rebuilt.is_none();
        let previous_upload = match history.map(|history| history.earlier) {
            Some(EarlierReleases::WithoutCommits { mut previous, .. }) if has_no_source => previous.baselines.pop(),
            _ => None,
        };
        Ok(RiskSignals { record, is_off_branch: package.commits.is_off_branch(), previous_upload })
    }
}

impl<'a> Package<'a> {
    fn of(comparison: &'a SourceComparison, files: Files<'a>) -> Self {
        let backing = match comparison.located.candidates.first() {
            _ if files.is_verified => Backing::Rebuild,
            Some(_) if comparison.status.address == RepositoryStatus::Established => Backing::Commit,
            _ => Backing::None,
        };
        let habits = comparison.as_previous.as_ref().and_then(|own| own.baseline.habits().cloned());
        let habits = habits.unwrap_or_else(|| Habits::of(&comparison.published, comparison.artifact.packaging));
        Self {
            comparison,
            files,
            other_origins: None,
            habits,
            backing,
            commits: CommitHistory::NotCompared,
            repository: None,
            descent: None,
        }
    }

    fn with_upload<T>(&self, apply: impl FnOnce(Upload<'_>) -> T) -> T {
        let origins = self.other_origins.as_ref().unwrap_or(self.files.origins);
        self.comparison.with_evidence(self.files.rebuilt, |evidence| {
            apply(Upload { evidence, origins, habits: &self.habits, backing: self.backing, commits: &self.commits })
        })
    }

    /// Reads the commits between the previous releases and this one.
    async fn read_commits(&mut self, previous: &[PreviousRelease]) -> Result<(), InspectError> {
        let comparison = self.comparison;
        let Some((own, nearest)) = comparison.located.candidates.first().zip(previous.first()) else { return Ok(()) };
        let services = &comparison.context.services;
        let opened = services.git.open_history(&own.source.uri, comparison.artifact.release.registry.published_at, &services.cache).await;
        let is_oversized = opened.as_ref().is_err_and(|unread| unread.is_oversized);
        self.repository = answered(opened.map_err(|unread| unread.error))?;
        if let Some((repository, commit)) = self.repository.as_ref().zip(own.source.commit.as_deref()) {
            let released = Released { commit, version: &comparison.published.version, tag: own.source.reference.as_deref() };
            let directory = own.directory.as_ref().map_or_default(|directory| directory.to_string_lossy());
            self.descent = self.descent_in(repository, released, previous, &directory).await?;
        }
        let is_named = (comparison.versioned_commit().is_some() || self.files.is_verified) && nearest.tie == CommitMatch::Versioned;
        self.commits = match &self.descent {
            None if is_oversized => CommitHistory::Oversized,
            None => CommitHistory::NotRead,
            Some(descent) if is_named => CommitHistory::Read(descent.facts()),
            Some(descent) => CommitHistory::OfClosestCommit(descent.facts()),
        };
        Ok(())
    }

    async fn descent_in(
        &self,
        repository: &Upstream,
        own: Released<'_>,
        previous: &[PreviousRelease],
        directory: &str,
    ) -> Result<Option<Descent>, InspectError> {
        let known = || self.comparison.descent.lock().unwrap_or_else(PoisonError::into_inner);
        let earlier: Vec<_> =
            previous.iter().map(|one| Released { commit: &one.commit, version: &one.version, tag: one.tag.as_deref() }).collect();
        let commits: Vec<_> = [own].iter().chain(&earlier).map(|release| release.commit.to_owned()).collect();
        if let Some(known) = known().as_ref().filter(|known| known.commits == commits) {
            return Ok(known.descent.clone());
        }
        let aged = self.comparison.history.releases.nearest_of_age(AGED, self.comparison.artifact.release.registry.published_at);
        let descent = answered(repository.descent_with_aged(own, &earlier, aged, directory).await)?;
        *known() = Some(KnownDescent { commits, descent: descent.clone() });
        Ok(descent)
    }

    async fn history(&self, earlier: EarlierReleases, new_repository: Option<NewRepository>) -> Result<PackageHistory, InspectError> {
        let registry = &self.comparison.artifact.release.registry;
        let dependencies = Box::pin(self.dependencies(&earlier)).await?;
        Ok(PackageHistory { earlier, uploaded_at: registry.published_at.unwrap_or(registry.observed_at), dependencies, new_repository })
    }

    async fn releases_with_commits(&self, releases: &[PreviousRelease]) -> Result<EarlierReleases, InspectError> {
        let nearest = &releases[0];
        let previous = self.reference(releases).await?;
        let source = self.source_facts(releases, &previous).await?;
        let older = if self.has_unchecked_code() { Box::pin(self.older_reference(nearest)).await? } else { None };
        Ok(EarlierReleases::WithCommits { version: nearest.version.clone(), previous, older, source })
    }

    async fn source_facts(&self, releases: &[PreviousRelease], previous: &Reference) -> Result<SourceFacts, InspectError> {
        let comparison = self.comparison;
        // The signals about the source ask what the release would have without its rebuild.
        let has_changed_code = self.with_upload(|upload| Upload { backing: Backing::Commit, ..upload }.has_changed_code(previous));
        let can_matter = has_changed_code || comparison.history.depth == Depth::AllSignals;
        Ok(SourceFacts {
            source_status: comparison.status,
            prereleases: comparison.history.prereleases(),
            is_rollback: comparison.is_rollback,
            is_rerelease: comparison.is_rerelease,
            lost: Lost { tag: self.lost_tag(releases, can_matter).await?, provenance: can_matter && self.has_lost_provenance().await? },
            is_control_exact: false,
        })
    }

    /// Fetches much older releases to compare with, or returns `None` if there are none.
    ///
    /// One release is usually enough. If a file seems to have been replaced, [`CONSTANT_MIN`] releases are fetched, to confirm that the
    /// file used to be the same in every release.
    async fn older_reference(&self, nearest: &PreviousRelease) -> Result<Option<Reference>, InspectError> {
        let mut older = None;
        for count in [1, CONSTANT_MIN] {
            let releases = Box::pin(self.comparison.history.anchors(count, nearest)).await?;
            if releases.is_empty() {
                break;
            }
            let reference = older.insert(self.reference(&releases).await?);
            if count == CONSTANT_MIN || !self.with_upload(|upload| upload.may_have_swapped_file(reference)) {
                break;
            }
        }
        Ok(older)
    }

    async fn releases_without_commits(&self) -> Result<EarlierReleases, InspectError> {
        let history = &self.comparison.history;
        let Some(nearest) = Box::pin(history.nearest_upload()).await? else { return Ok(EarlierReleases::Deleted) };
        let founders = if self.backing == Backing::Rebuild { Vec::new() } else { Box::pin(history.founding_uploads()).await? };
        Ok(EarlierReleases::WithoutCommits {
            version: nearest.version,
            previous: Reference::without_commit(nearest.baseline),
            founders: founders.into_iter().map(|founder| Reference::without_commit(founder.baseline)).collect(),
            has_lost_commit: self.comparison.versioned_commit().is_some() && nearest.names_repository,
        })
    }

    /// Collects the data from the earlier `releases` that this release is compared with. `releases` must be sorted nearest first and not be
    /// empty.
    ///
    /// The source changes since the nearest release, and that release's files, are read only if they can affect a risk signal.
    async fn reference(&self, releases: &[PreviousRelease]) -> Result<Reference, InspectError> {
        let comparison = self.comparison;
        let baselines = releases.iter().map(|release| release.baseline.clone()).collect();
        let mut reference = Reference { baselines, changes: Some(SourceChanges::default()), contents: None };
        let has_removed_modules = || self.with_upload(|upload| upload.has_removed_modules(&reference));
        if self.backing == Backing::Rebuild || !(self.has_unchecked_code() || self.habits.platform.is_some() || has_removed_modules()) {
            return Ok(reference);
        }
        let nearest = &releases[0];
        let changes = Box::pin(self.changes_since(nearest)).await?;
        if !changes.has_changed_build() || comparison.versioned_commit().is_none() {
            reference.contents = comparison.shared_contents_before(nearest).await?;
        }
        Ok(Reference { changes: Some(changes), ..reference })
    }

    /// Reads what has changed in the repository between the commit of `earlier` and that of this release.
    async fn changes_since(&self, earlier: &PreviousRelease) -> Result<SourceChanges, InspectError> {
        let SourceComparison { context, artifact, history, located, published, .. } = self.comparison;
        let Some(own) = located.candidates.first().map(|own| &own.source) else { return Ok(SourceChanges::default()) };
        let Some(commit) = own.commit.as_deref() else { return Ok(SourceChanges::default()) };
        let commits = [earlier.commit.as_str(), commit];
        let repository = match history.depth {
            Depth::AllSignals => self.repository.clone(),
            Depth::Settled => {
                let services = &context.services;
                answered(services.git.open_commits(&own.uri, commits, artifact.release.registry.published_at, &services.cache).await)?
            }
        };
        match repository {
            Some(repository) => source_changes(&repository, commits, [&earlier.version, &published.version]).await,
            None => Ok(SourceChanges::unknown()),
        }
    }

    #[expect(clippy::redundant_closure_for_method_calls, reason = "the path of a method is not general over the upload's lifetime")]
    fn has_unchecked_code(&self) -> bool {
        self.backing != Backing::Rebuild && self.with_upload(|upload| upload.has_unchecked_code())
    }

    /// Looks up the age and the install scripts of each new dependency.
    async fn dependencies(&self, earlier: &EarlierReleases) -> Result<BTreeMap<String, DependencyFacts>, InspectError> {
        let mut found = BTreeMap::new();
        let (EarlierReleases::WithCommits { previous, .. } | EarlierReleases::WithoutCommits { previous, .. }) = earlier else {
            return Ok(found);
        };
        let SourceComparison { artifact, published, .. } = self.comparison;
        let new = self.with_upload(|upload| upload.new_dependencies(previous));
        let own = self.comparison.versioned_commit().filter(|_| !new.is_empty());
        let wanted = artifact.registry.wanted_without_members().await;
        let committed = match own {
            Some(own) => package_names(own, &wanted).await.map_err(ResolveError::Git)?,
            None => Vec::new(),
        };
        for dependency in new.into_iter().take(DEPENDENCIES_MAX) {
            let is_in_commit = committed.iter().any(|name| wanted.versions.is_same_name(name, &dependency.name));
            let age = self.listed(artifact.registry.age_of(&dependency).await)?.unwrap_or(NameAge::Unlisted);
            let install_scripts = self.listed(artifact.registry.install_scripts_of(published, &dependency).await)?.unwrap_or_default();
            found.insert(dependency.name, DependencyFacts { age, install_scripts, is_in_commit });
        }
        Ok(found)
    }

    /// Converts a permanent failure to look up a dependency into `None`. A temporary failure stays an error.
    fn listed<T>(&self, answer: Result<T, ListError>) -> Result<Option<T>, InspectError> {
        match answer {
            Err(ListError::Registry(error)) if error.is_temporary() => {
                Err(InspectError::list(&self.comparison.artifact.release.package)(error.into()))
            }
            answer => Ok(answer.ok()),
        }
    }

    /// Returns the weight of a missing tag, or `None` if the release has one or the maintainers make none.
    ///
    /// Occasional tags count too, because otherwise a forgotten tag or an attacker's harmless upload would excuse the next releases.
    async fn lost_tag(&self, previous: &[PreviousRelease], can_matter: bool) -> Result<Option<Weight>, InspectError> {
        let SourceComparison { history, located, .. } = self.comparison;
        // The uploader writes the content that chooses the commit, so a tag on another candidate does not count.
        let own = located.candidates.first();
        if own.is_some_and(|own| own.source.reference.is_some()) {
            return Ok(None);
        }
        if previous.iter().all(|release| release.tag.is_some()) {
            return Ok(Some(Weight::Downgraded));
        }
        // Many projects tag their releases, but not their nightly builds.
        let Some(own) = own.filter(|_| can_matter && !history.releases.is_prerelease) else { return Ok(None) };
        let is_occasional = previous.iter().any(|release| release.tag.is_some()) || Box::pin(history.has_recent_tag(own)).await?;
        Ok(is_occasional.then_some(Weight::Notable))
    }

    /// Returns whether the previous release had provenance, while this release has no provenance that verifies.
    async fn has_lost_provenance(&self) -> Result<bool, InspectError> {
        let SourceComparison { context, artifact, located, dropped_provenance, .. } = self.comparison;
        if dropped_provenance.is_none() {
            return Ok(false);
        }
        let Some(attestation) = artifact.registry.attestation() else { return Ok(true) };
        let repository = located.candidates.first().map(|own| own.source.uri.as_str());
        Ok(context.verifier.provenance_of(attestation, &artifact.release, repository).await?.state != Standing::Verified)
    }

    /// If `signal` is about an install script, a start-up file or a new dependency, adds the commit that introduced it to the signal.
    async fn name_commit(&self, signal: &mut Departure, history: Option<&PackageHistory>) -> Result<(), InspectError> {
        let is_addition =
            signal.kind.runs_unasked() || matches!(signal.kind, DepartureKind::YoungDependency | DepartureKind::DependencyScript);
        let Some((repository, descent)) = self.repository.as_ref().zip(self.descent.as_ref()).filter(|_| is_addition) else {
            return Ok(());
        };
        let subject = signal.subject.clone().unwrap_or_default();
        let places: Vec<(&str, Option<&str>)> = if self.comparison.published.members.iter().any(|file| file.path == subject) {
            vec![(&subject, None)]
        } else {
            let name = history.and_then(|history| dependency_with_script(signal, history)).unwrap_or(&subject);
            // A manifest states the parts of a qualified name, such as Maven's `group:artifact`, separately.
            let name = name.rsplit(':').next();
            self.comparison.commit_files.manifests.own.keys().map(|path| (path.as_str(), name)).collect()
        };
        for (path, text) in places {
            if let Some((commit, by_newcomer)) = answered(repository.introduced(descent, path, text).await)?.flatten() {
                *signal = signal.clone().in_commit(&commit, by_newcomer);
                break;
            }
        }
        Ok(())
    }
}

/// Returns the name of the new dependency whose install script has caused `signal`, if that is its cause.
fn dependency_with_script<'h>(signal: &Departure, history: &'h PackageHistory) -> Option<&'h str> {
    let is_cause =
        |name: &str, script: &str| signal.clone().about(&quorate_rules::signals::subject::dependency_script(name, script)) == *signal;
    let mut dependencies = history.dependencies.iter().filter(|_| signal.kind == DepartureKind::DependencyScript);
    dependencies.find(|(name, facts)| facts.install_scripts.iter().any(|script| is_cause(name, script))).map(|(name, _)| name.as_str())
}
