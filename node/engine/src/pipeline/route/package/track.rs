//! Collects the track record of a package: its earlier releases, and what its repository has changed since. SPEC track-record.

use std::sync::Arc;

use quorate_proto::track_record::{Departure, DepartureKind, TrackRecord, Weight};

use super::PackageRoute;
use crate::account::baseline::Baseline;
use crate::account::habits::Habits;
use crate::account::history::YOUNG;
use crate::account::inventory::{Field, Inventory};
use crate::account::ledger::Ledger;
use crate::account::memory::Precedent;
use crate::account::standing::{Address, Tie};
use crate::account::track::changes::SourceChanges;
use crate::account::track::source::{Lost, SourceFacts};
use crate::account::track::{Backing, CONSTANT_MIN, Comparison};
use crate::ecosystem::{Accounted, NameAge};
use crate::pipeline::RebuildError;
use crate::pipeline::lineage::answered;
use crate::pipeline::source_changes::source_changes;
use crate::pipeline::surveyed::Descended;
use crate::resolve::git::{Descent, Released, Upstream};

/// Most new dependencies that are looked up. The others count as young.
const DEPENDENCIES_MAX: usize = 64;

/// The track record, with what else the comparison has shown.
pub(super) struct Tracked {
    pub(super) record: TrackRecord,
    pub(super) is_off_branch: bool,
}

/// What all comparisons of one release have in common.
struct Own {
    habits: Habits,
    backing: Backing,
    /// The established repository, unless its history is too large.
    upstream: Option<Upstream>,
    descent: Option<Descent>,
}

/// Earlier releases, with what a comparison needs to know about the nearest of them.
struct Measure {
    baselines: Vec<Baseline>,
    changes: Option<SourceChanges>,
    file: Option<Arc<Inventory>>,
}

#[expect(clippy::redundant_closure_for_method_calls, reason = "the path of a method is not general over the comparison's lifetime")]
impl<E: Accounted> PackageRoute<'_, E> {
    pub(super) async fn track(&mut self, is_verified: bool) -> Result<Tracked, RebuildError> {
        if self.lineage.is_first() {
            let first = Departure::new(Weight::Notable, DepartureKind::FirstRelease);
            return Ok(Tracked { record: TrackRecord::of(None, vec![first]), is_off_branch: false });
        }
        if let Some(weighed) = &self.weighed {
            self.ledger.set_aside(&self.survey.published, weighed.weights.stray.clone());
        }
        let home = self.survey.located.candidates.first().filter(|_| self.survey.standing.address == Address::Established);
        let predecessors = Box::pin(self.lineage.known_or_nearest(home.map(|own| &own.source.uri))).await?;
        let own = Box::pin(self.own(is_verified, &predecessors)).await?;
        let (since, mut departures) = match predecessors.first() {
            Some(nearest) => (Some(nearest.version.clone()), Box::pin(self.since_commits(&own, &predecessors)).await?),
            None => Box::pin(self.since_uploads(&own)).await?,
        };
        let address = self.survey.located.candidates.first().map_or("", |own| &own.source.uri);
        let has_moved = predecessors.first().is_none_or(|nearest| !nearest.repository.eq_ignore_ascii_case(address));
        if self.survey.standing.address == Address::New && (has_moved || self.lineage.is_only_linked) {
            let weight = if self.lineage.is_only_linked { Weight::Downgraded } else { Weight::Notable };
            departures.push(Departure::new(weight, DepartureKind::NewRepository).about(address));
        }
        for departure in &mut departures {
            Box::pin(self.name_commit(departure, &own)).await?;
        }
        let is_off_branch = own.is_off_branch();
        let (of_repository, people) = own.descent.map(|descent| (descent.departures, descent.people)).unwrap_or_default();
        departures.extend(of_repository);
        let mut record = TrackRecord::of(since, departures);
        record.people = people;
        Ok(Tracked { record, is_off_branch })
    }

    async fn own(&mut self, is_verified: bool, predecessors: &[Precedent]) -> Result<Own, RebuildError> {
        let survey = &self.survey;
        let candidate = survey.located.candidates.first();
        let backing = match candidate {
            _ if is_verified => Backing::Rebuild,
            Some(_) if survey.standing.address == Address::Established => Backing::Commit,
            _ => Backing::None,
        };
        let habits = survey.own_precedent.as_ref().and_then(|own| own.baseline.habits().cloned());
        let habits = habits.unwrap_or_else(|| Habits::of(&survey.published, E::PACKER));
        let mut own = Own { habits, backing, upstream: None, descent: None };
        let Some(source) = candidate.map(|own| &own.source).filter(|_| !predecessors.is_empty()) else { return Ok(own) };
        own.upstream = self.lineage.upstream(&source.uri).await?;
        // The node has chosen a nearest commit itself, so its people and signature say nothing about the release.
        let is_named = survey.standing.tie() == Some(Tie::Versioned) || is_verified;
        if let Some((upstream, commit)) = own.upstream.as_ref().zip(source.commit.as_deref()) {
            let released = Released { commit, version: &survey.published.version, tag: source.reference.as_deref() };
            let earlier: Vec<_> =
                predecessors.iter().map(|one| Released { commit: &one.commit, version: &one.version, tag: one.tag.as_deref() }).collect();
            let folder = candidate.and_then(|own| own.directory.as_ref()).map(|folder| folder.to_string_lossy()).unwrap_or_default();
            let commits: Vec<_> = [commit].into_iter().chain(earlier.iter().map(|one| one.commit)).map(str::to_owned).collect();
            let descended = match self.descended.take().filter(|known| known.commits == commits) {
                Some(known) => known,
                None => Descended { commits, descent: answered(upstream.descent(released, &earlier, &folder).await)? },
            };
            own.descent.clone_from(&descended.descent);
            self.descended = Some(descended);
        }
        if let Some(descent) = own.descent.as_mut().filter(|_| !is_named || predecessors[0].tie == Tie::Nearest) {
            descent.departures.retain(|departure| departure.kind == DepartureKind::OffBranch);
        }
        Ok(own)
    }

    /// The departures from predecessors that have commits, and from the much older releases that keep repetition from counting.
    async fn since_commits(&mut self, own: &Own, predecessors: &[Precedent]) -> Result<Vec<Departure>, RebuildError> {
        let measure = self.measure(own, predecessors).await?;
        let mut found = self.compare(own, &measure, |comparison| comparison.departures());
        found.retain(|one| one.kind != DepartureKind::ConstantMember || predecessors.len() >= CONSTANT_MIN);
        found.extend(self.young_dependencies(own, &measure).await?);
        if own.backing == Backing::Rebuild {
            return Ok(found);
        }
        let has_changed_code = self.compare(own, &measure, |comparison| comparison.has_changed_code());
        let is_told = found.iter().any(|one| one.weight == Weight::Downgraded);
        let is_tagged = self.survey.located.candidates.iter().any(|own| own.source.reference.is_some());
        let facts = SourceFacts {
            standing: self.survey.standing,
            prereleases: self.lineage.prereleases(),
            is_rollback: self.survey.is_rollback,
            lost: Lost {
                tag: !is_tagged && predecessors.iter().all(|one| one.tag.is_some()),
                provenance: has_changed_code && self.has_lost_provenance().await?,
            },
            is_control_exact: has_changed_code && !is_told && own.habits.platform.is_none() && Box::pin(self.is_control_exact()).await?,
        };
        found.extend(self.compare(own, &measure, |comparison| comparison.of_source(facts)));
        if !is_told && self.has_unproven_code() {
            found.extend(Box::pin(self.since_anchors(own, &predecessors[0])).await?);
        }
        Ok(found)
    }

    /// The departures that the predecessors may only have repeated.
    async fn since_anchors(&self, own: &Own, nearest: &Precedent) -> Result<Vec<Departure>, RebuildError> {
        let is_swap = |one: &Departure| one.kind == DepartureKind::ConstantMember;
        let mut found = Vec::new();
        // One release tells all but whether a member was constant.
        for count in [1, CONSTANT_MIN] {
            let anchors = Box::pin(self.lineage.anchors(count, nearest)).await?;
            if anchors.is_empty() {
                break;
            }
            let measure = self.measure(own, &anchors).await?;
            found = self.compare(own, &measure, |comparison| comparison.lasting_departures());
            let may_be_swapped = found.iter().any(is_swap);
            found.retain(|one| !is_swap(one) || anchors.len() >= CONSTANT_MIN);
            if !may_be_swapped {
                break;
            }
        }
        Ok(found)
    }

    /// The departures from earlier releases of which none has a commit, with the version of the nearest.
    async fn since_uploads(&mut self, own: &Own) -> Result<(Option<String>, Vec<Departure>), RebuildError> {
        let alone = |baseline| Measure { baselines: vec![baseline], changes: None, file: None };
        let Some(nearest) = Box::pin(self.lineage.nearest_upload()).await? else {
            // Deleting the earlier releases makes no hook usual.
            let mut found = self.compare(own, &alone(Baseline::default()), |comparison| comparison.departures());
            found.push(Departure::new(Weight::Notable, DepartureKind::FirstRelease));
            return Ok((None, found));
        };
        let measure = alone(nearest.baseline.clone());
        let mut found = self.compare(own, &measure, |comparison| comparison.departures());
        found.extend(self.young_dependencies(own, &measure).await?);
        if self.survey.standing.tie() == Some(Tie::Versioned) && nearest.names_repository {
            found.push(Departure::new(Weight::Notable, DepartureKind::RewrittenHistory).about(&nearest.version));
        }
        if own.backing != Backing::Rebuild {
            let founders = Box::pin(self.lineage.founding_uploads()).await?;
            let of_each =
                founders.into_iter().map(|one| self.compare(own, &alone(one.baseline), |comparison| comparison.lasting_departures()));
            let shared = of_each.reduce(|shared, other| shared.into_iter().filter(|one| other.contains(one)).collect());
            found.extend(shared.unwrap_or_default());
        }
        // Such a release proves nothing, but what it had is not new.
        if self.survey.standing.tie().is_none() && self.rebuilt.is_none() {
            self.survey.uploads = vec![nearest.baseline];
            self.ledger = self.survey.with_evidence(None, Ledger::of);
        }
        Ok((Some(nearest.version), found))
    }

    /// Reads as much about the nearest of these releases as can matter.
    async fn measure(&self, own: &Own, earlier: &[Precedent]) -> Result<Measure, RebuildError> {
        let baselines = earlier.iter().map(|one| one.baseline.clone()).collect();
        let mut measure = Measure { baselines, changes: Some(SourceChanges::default()), file: None };
        let has_lost_members = self.compare(own, &measure, |comparison| comparison.removed().next().is_some());
        if own.backing == Backing::Rebuild || !(self.has_unproven_code() || has_lost_members || own.habits.platform.is_some()) {
            return Ok(measure);
        }
        let nearest = &earlier[0];
        let commit = self.survey.located.candidates.first().and_then(|own| own.source.commit.as_deref());
        let changes = match (&own.upstream, commit) {
            (Some(upstream), Some(commit)) => {
                source_changes(upstream, [&nearest.commit, commit], [&nearest.version, &self.survey.published.version]).await?
            }
            (None, Some(_)) => SourceChanges::unknown(),
            (_, None) => SourceChanges::default(),
        };
        if !changes.has_changed_build() || self.survey.standing.tie() != Some(Tie::Versioned) {
            measure.file = self.shared_before(nearest).await?;
        }
        Ok(Measure { changes: Some(changes), ..measure })
    }

    fn has_unproven_code(&self) -> bool {
        let members = &self.survey.published.members;
        self.ledger.has_open_code() || self.ledger.unproven.iter().any(|place| members[*place].is_code())
    }

    fn compare<T>(&self, own: &Own, measure: &Measure, read: impl FnOnce(&Comparison<'_>) -> T) -> T {
        let others: Vec<_> = measure.baselines[1..].iter().collect();
        self.survey.with_evidence(self.rebuilt.as_ref(), |evidence| {
            read(&Comparison {
                evidence,
                ledger: &self.ledger,
                habits: &own.habits,
                backing: own.backing,
                is_off_branch: own.is_off_branch(),
                nearest: &measure.baselines[0],
                others: &others,
                nearest_file: measure.file.as_deref(),
                changes: measure.changes.as_ref(),
            })
        })
    }

    async fn young_dependencies(&self, own: &Own, measure: &Measure) -> Result<Vec<Departure>, RebuildError> {
        let release = self.target.release;
        let uploaded = release.registry.published_at.unwrap_or(release.registry.observed_at);
        let new: Vec<(Field, Weight)> = self
            .compare(own, measure, |comparison| comparison.new_dependencies().into_iter().map(|(one, its)| (one.clone(), its)).collect());
        let mut found = Vec::new();
        for (place, (dependency, weight)) in new.into_iter().enumerate() {
            let failed = |source| RebuildError::List { package: Box::new(release.package.clone()), source };
            let age =
                if place < DEPENDENCIES_MAX { self.target.ecosystem.age_of(release, &dependency).await } else { Ok(NameAge::Unlisted) };
            let is_young = match age.or_else(NameAge::of_failure).map_err(failed)? {
                NameAge::Since(first) => uploaded < first.plus(YOUNG),
                NameAge::Undated => false,
                NameAge::Unlisted => true,
            };
            found.extend(is_young.then(|| Departure::new(weight, DepartureKind::YoungDependency).about(&dependency.name)));
        }
        Ok(found)
    }

    /// Whether the predecessor has provenance, and the release has none that verifies.
    async fn has_lost_provenance(&self) -> Result<bool, RebuildError> {
        if self.survey.dropped.is_none() {
            return Ok(false);
        }
        let release = self.target.release;
        let Some(attestation) = self.target.ecosystem.attestation(&release.facts) else { return Ok(true) };
        let own = self
            .engine
            .provenance_of(attestation, release, self.survey.located.candidates.first().map(|own| own.source.uri.as_str()))
            .await?;
        Ok(own.state != quorate_proto::attested::Standing::Verified)
    }

    /// Adds the commit that brought in a hook or a dependency.
    async fn name_commit(&self, departure: &mut Departure, own: &Own) -> Result<(), RebuildError> {
        let is_addition = departure.kind.runs_unasked() || departure.kind == DepartureKind::YoungDependency;
        let Some((upstream, descent)) = own.upstream.as_ref().zip(own.descent.as_ref()).filter(|_| is_addition) else { return Ok(()) };
        let subject = departure.subject.clone().unwrap_or_default();
        let places: Vec<(String, Option<&str>)> = if self.survey.published.members.iter().any(|member| member.path == subject) {
            vec![(subject.clone(), None)]
        } else {
            let name = subject.rsplit(':').next();
            self.survey.with_evidence(None, |evidence| evidence.tree.manifests.own.keys().map(|path| (path.clone(), name)).collect())
        };
        for (path, text) in places {
            if let Some((commit, is_new)) = answered(upstream.introduced(descent, &path, text).await)?.flatten() {
                *departure = departure.clone().in_commit(&commit, is_new);
                break;
            }
        }
        Ok(())
    }
}

impl Own {
    fn is_off_branch(&self) -> bool {
        self.descent.as_ref().is_some_and(|descent| descent.is_off_branch)
    }
}
