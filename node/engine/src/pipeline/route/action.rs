//! The route of a GitHub Action, whose committed bundle is compared with a rebuild. SPEC build-types: GitHub Actions.

mod comparison;
mod control;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use quorate_inspect::Inspection;
use quorate_inspect::inspector::action::{ActionComparison, ActionRelease};
use quorate_inspect::release::Release;
use quorate_lockfile::actions::{MANIFEST_NAMES, UseTarget};
use quorate_proto::Timestamp;
use quorate_proto::action::BUILD_TYPE;
use quorate_proto::order::way::BuildOverrides;
use quorate_proto::provenance::ResourceDescriptor;
use quorate_proto::result::{NotAttemptedReason, Outcome};
use quorate_proto::track_record::DepartureKind;
use quorate_rules::contents::file_kinds::file_name;
use quorate_rules::judge::case::{Case, End, Signals, Weighing};
use quorate_rules::judge::{Need, Ruling};
use quorate_rules::report::draft::AccountDraft;

use super::{Route, facts_of, finish, rule};
use crate::build_dir::Failure;
use crate::ecosystems::npm::bundle::{Bundle, BundleRequest};
use crate::finding::Finding;
use crate::pipeline::compared::offer_checks;
use crate::pipeline::record::{Record, bare};
use crate::pipeline::stored::WaitingMatch;
use crate::pipeline::trial::Trial;
use crate::pipeline::uncounted::{self, Doubt};
use crate::pipeline::{Engine, Job, Progress, RebuildError, Step, now};
use crate::rebuild::Built;
use comparison::BundleComparison;

struct ActionRoute<'a> {
    engine: &'a Engine,
    progress: &'a dyn Progress,
    /// The action as the subject of a finding.
    subject: Release<()>,
    release: ActionRelease,
    previous: Option<ActionRelease>,
    case: Case,
    draft: AccountDraft,
    finding: Option<Finding>,
    /// The build and its comparison with the commit, if the build has finished.
    rebuilt: Option<Rebuilt>,
}

struct Rebuilt {
    bundle: Arc<Bundle>,
    comparison: BundleComparison,
}

impl Engine {
    /// Examines an action. With a `refusal`, it stops where a build is needed.
    pub(in crate::pipeline) async fn action(
        &self,
        job: &Job,
        refusal: Option<NotAttemptedReason>,
        progress: &dyn Progress,
    ) -> Result<Finding, RebuildError> {
        if !job.way.is_usual() || job.artifact_path.is_some() {
            let reason = "is an action, so it is only built from its own commit and lock file: remove the options that change the build";
            return Err(RebuildError::Lacking(format!("{} {reason}", job.package)));
        }
        let mut record = Record::begin(now(), BUILD_TYPE, self.host().await?);
        progress.step(Step::Resolve, &job.package.to_string());
        let compared = self.inspector.compare_action(&job.package, job.file.as_ref()).await?;
        record.lap("account");
        let subject = subject_of(&compared);
        let release = compared.release.clone();
        let obstacle = release.as_ref().and_then(|release| obstacle_to_build(release, &compared.case));
        let mut finding = match release.clone().filter(|release| refusal.is_none() && obstacle.is_none() && release.code.can_be_rebuilt()) {
            Some(release) => {
                let ActionComparison { previous, case, draft, .. } = compared.clone();
                let route = ActionRoute { engine: self, progress, subject, release, previous, case, draft, finding: None, rebuilt: None };
                Box::pin(route.conclude(compared, &mut record)).await?
            }
            None => unbuilt(&subject, release.as_ref(), compared.without_build()?, &record),
        };
        // The outcome `not-attempted` would make the caller wait for a build.
        if let Some(summary) = obstacle.filter(|_| finding.lacks_build()) {
            finding.outcome = Outcome::SourceUnavailable { summary };
        }
        if let Some((provenance, release)) = finding.provenance.as_mut().zip(release.as_ref()) {
            provenance.predicate.build_definition.resolved_dependencies.extend(self.nested_actions(release).await);
        }
        Ok(record.close(finding, now()))
    }

    /// Describes the actions that `release` uses, each by its commit and by its full version tags. A reference that cannot be resolved
    /// is listed as it is written, because the nested action has a result of its own.
    async fn nested_actions(&self, release: &ActionRelease) -> Vec<ResourceDescriptor> {
        let remote = release.definition.uses.iter().filter_map(|used| match &used.target {
            UseTarget::Remote(reference) => Some(reference),
            _ => None,
        });
        let mut descriptors = Vec::new();
        for reference in remote.collect::<BTreeSet<_>>() {
            let mut versions = BTreeSet::from([reference.reference().to_owned()]);
            let mut commit = reference.commit();
            if let Ok(resolution) = self.inspector.resolve_action(reference, None).await {
                versions = resolution.full_tags.into_iter().chain([resolution.commit.to_string()]).collect();
                commit = Some(resolution.commit);
            }
            let name = reference.name();
            for package in versions.iter().filter_map(|version| name.release(version).ok()) {
                descriptors.push(match &commit {
                    Some(commit) => {
                        ResourceDescriptor::file(name.to_string(), package.to_string(), name.digest(commit)).with("commit", commit.as_str())
                    }
                    None => bare(&name.to_string(), package.to_string()),
                });
            }
        }
        descriptors
    }

    /// Builds the generated files of a release, and compares them with its commit.
    async fn rebuild_bundle(&self, release: &ActionRelease) -> Result<Result<Rebuilt, Failure>, RebuildError> {
        let candidate = self.inspector.action_source(release).await?;
        let committed: BTreeMap<_, _> = release.entries.iter().map(|entry| (entry.path.clone(), entry.id.clone())).collect();
        let generated: BTreeSet<_> = release.code.generated.iter().map(|entry| entry.path.clone()).collect();
        let runs = release.code.runs.iter().map(|entry| &entry.path);
        let others = runs.filter(|path| !generated.contains(*path) && !MANIFEST_NAMES.contains(&file_name(path))).cloned().collect();
        let directory = release.name.path();
        let request = BundleRequest { candidate: &candidate, directory, committed: &committed, generated: &generated, others: &others };
        match Box::pin(self.npm.bundle(&request)).await {
            Ok(bundle) => Ok(Ok(Rebuilt { comparison: BundleComparison::of(release, &bundle).await?, bundle })),
            Err(error) => RebuildError::unless_failure(error).map(Err),
        }
    }
}

/// Says why no build can verify a release that has unchecked code. Returns `None` if a build can, or if none is needed.
fn obstacle_to_build(release: &ActionRelease, case: &Case) -> Option<String> {
    if case.track == Signals::Downgraded {
        return Some("its version tag has moved or its commit is on no branch, so it is not built".to_owned());
    }
    release.code.doubts.first().map(|doubt| format!("no rebuild can verify {}: {}", doubt.path, doubt.reason))
}

fn subject_of(compared: &ActionComparison) -> Release<()> {
    Release {
        package: compared.artifact.slot.package.clone(),
        file: compared.artifact.slot.file.clone(),
        digest: compared.artifact.digest,
        path: PathBuf::new(),
        registry: compared.registry.clone(),
        settings: [].into(),
        way: BuildOverrides::default(),
        facts: (),
    }
}

fn trial_of(release: &ActionRelease) -> Trial {
    Trial::in_folder(&release.candidate, release.name.path().as_ref())
}

/// Adds the outcome of a comparison to a trial.
fn with_outcome(trial: Trial, subject: &Release<()>, outcome: Outcome) -> Trial {
    let built = outcome.rebuilt().map(|rebuilt| Built::by_node(subject.file.clone(), rebuilt.digest, rebuilt.size_bytes));
    Trial { built, outcome, ..trial }
}

/// Puts the inspection of an action that is not built into the form of a finding.
fn unbuilt(subject: &Release<()>, release: Option<&ActionRelease>, inspection: Inspection, record: &Record) -> Finding {
    let mut finding = match release {
        Some(release) => record.finding_of(subject, with_outcome(trial_of(release), subject, inspection.outcome), &[], now()),
        None => record.unbuilt(subject, inspection.outcome),
    };
    finding.account = inspection.account.map(Box::new);
    finding.blobs.extend(inspection.report);
    offer_checks(|| inspection.checks);
    finding
}

impl Route for ActionRoute<'_> {
    fn case(&self) -> Case {
        self.case
    }

    fn obstacle(&self) -> Option<&str> {
        None
    }

    async fn collect(&mut self, need: Need, record: &mut Record) -> Result<(), RebuildError> {
        let phase = if matches!(need, Need::Rebuild(_)) { "build" } else { "control" };
        match need {
            Need::Control => self.case.weighing = Some(Box::pin(self.build_control()).await?),
            Need::SecondBuild => self.case.weighing = Box::pin(self.build_again(record)).await?,
            _ => self.case.weighing = Box::pin(self.build(record)).await?,
        }
        record.lap(phase);
        Ok(())
    }

    async fn finding(&mut self, _: Ruling, _: &mut Record) -> Result<Finding, RebuildError> {
        Ok(self.finding.take().expect("the judge needs a rebuild of an action that has a commit"))
    }

    fn reason(&self, _: Ruling) -> String {
        "the bundle matches its rebuild, but that does not verify this release".to_owned()
    }

    async fn draft(self, ruling: Ruling, _: &Outcome) -> Result<Option<AccountDraft>, RebuildError> {
        let mut draft = self.draft;
        if self.rebuilt.is_some() || self.case.rebuild.is_some_and(|rebuild| rebuild.end == End::Match) {
            let differing = self.rebuilt.as_ref().map_or(0, |rebuilt| rebuilt.comparison.differing.len());
            let unchecked = draft.members.unexplained + draft.members.unchanged;
            draft.members.unchanged = 0;
            draft.members.unexplained = u32::try_from(differing).unwrap_or(u32::MAX);
            draft.members.rebuilt += unchecked.saturating_sub(draft.members.unexplained);
            let report = |rebuilt: Rebuilt| rebuilt.comparison.report(&rebuilt.bundle, ruling.conclusion.accuses());
            draft.report = self.rebuilt.map_or_default(report);
        }
        Ok(Some(draft))
    }
}

impl<'a> ActionRoute<'a> {
    /// Takes the action to its finding. If its rebuild does not count, that is the finding of its source comparison.
    async fn conclude(mut self, compared: ActionComparison, record: &mut Record) -> Result<Finding, RebuildError> {
        let ruling = Box::pin(rule(&mut self, record)).await?;
        let built = self.finding.clone().filter(|built| built.outcome.rebuilt().is_some() && !ruling.is_finding(&self.case));
        let Some(built) = built else { return Box::pin(finish(self, ruling, record)).await };
        // A committer can state any time, but only an earlier one gets past this, and that makes more inputs young.
        let first_seen = self.engine.cache().first_seen(self.subject.digest);
        let released_at = self.release.candidate.time.map_or(first_seen, |time| Timestamp::from_unix_seconds(time).min(first_seen));
        let unsettled = self.engine.unsettled_inputs(&built, released_at).await;
        record.lap("inputs");
        let doubts: Vec<_> = unsettled.into_iter().map(|input| input.doubt).chain(Doubt::of_lock_file(&built)).collect();
        let waiting = self.waiting_match();
        let finding = if doubts.is_empty() {
            Box::pin(finish(self, ruling, record)).await?
        } else {
            uncounted::finding(unbuilt(&self.subject, Some(&self.release), compared.without_build()?, record), built.clone(), doubts)
        };
        waiting.update(&built, &finding);
        Ok(finding)
    }

    fn waiting_match(&self) -> WaitingMatch<'a> {
        WaitingMatch::of(self.engine.cache(), &self.subject, None, std::slice::from_ref(&self.release.candidate))
    }

    /// Builds the release for the first time. Returns the weight of its differences, if it has any.
    async fn build(&mut self, record: &Record) -> Result<Option<Weighing>, RebuildError> {
        if let Some(finding) = self.waiting_match().read(&self.subject) {
            self.keep_finding(finding);
            return Ok(None);
        }
        self.progress.step(Step::Build, &format!("{}@{}", self.release.name, self.release.version));
        match self.engine.rebuild_bundle(&self.release).await? {
            Ok(rebuilt) => self.take(rebuilt, record)?,
            Err(failure) => self.keep(trial_of(&self.release).failed(failure), record),
        }
        self.weigh().await
    }

    /// Makes a finished build the result of the route.
    fn take(&mut self, rebuilt: Rebuilt, record: &Record) -> Result<(), RebuildError> {
        let Rebuilt { bundle, comparison } = &rebuilt;
        let listing = comparison.listing(&self.release);
        self.engine.cache().put(listing.as_bytes()).map_err(RebuildError::disk("storing the list of rebuilt files"))?;
        let mut trial = trial_of(&self.release);
        trial.described = bundle.described.clone();
        trial.take(bundle.inputs.clone());
        trial.assists.extend(bundle.assists.iter().cloned());
        trial.violations.extend(bundle.violations.iter().cloned());
        self.keep(with_outcome(trial, &self.subject, comparison.outcome(&self.release)), record);
        self.rebuilt = Some(rebuilt);
        Ok(())
    }

    fn keep(&mut self, trial: Trial, record: &Record) {
        self.keep_finding(record.finding_of(&self.subject, trial, &[], now()));
    }

    fn keep_finding(&mut self, finding: Finding) {
        if let Some(signals) = self.draft.track_record.as_mut().filter(|_| finding.outcome.reproduces()) {
            // The sources explain a bundle that matches its rebuild.
            signals.departures.retain(|signal| signal.kind != DepartureKind::NewWords);
            self.case.track = Signals::of(Some(signals));
        }
        self.case.rebuild = Some(facts_of(&finding));
        self.finding = Some(finding);
    }
}
