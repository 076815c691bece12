//! The route of a package of PyPI, npm, cargo or Maven. One token is enough to upload it, so it is compared with its repository and
//! its predecessors.

mod compiled;
mod control;
mod git_history;
mod oversized;
mod predecessor;
pub(super) mod programs;
mod second;
mod shortfall;
mod track;

use std::sync::{Arc, OnceLock};

use quorate_proto::Digest;
use quorate_proto::account::{CHANGES_LISTED_MAX, Conclusion};
use quorate_proto::result::{NotAttemptedReason, Outcome, SourceKind};
use quorate_proto::track_record::TrackRecord;

use super::{Route, Routed, conclude, facts_of};
use crate::account::case::{Case, End, FileForm, Heaviest, RebuildFacts, Track, Unexplained};
use crate::account::grounds::Grounds;
use crate::account::inventory::Inventory;
use crate::account::judge::{Fallback, Need, Ruling, Withheld};
use crate::account::ledger::Ledger;
use crate::account::report::report;
use crate::account::standing::Tie;
use crate::account::unstamped::unstamped;
use crate::ecosystem::{Accounted, Equipment};
use crate::finding::Finding;
use crate::pipeline::fallback::{Sources, Target};
use crate::pipeline::lineage::Lineage;
use crate::pipeline::locate::Rewrite;
use crate::pipeline::record::Record;
use crate::pipeline::survey::{LookBack, Survey, inventory, published};
use crate::pipeline::surveyed::{Descended, Surveyed};
use crate::pipeline::{Engine, Job, RebuildError, Step};
use crate::resolve::{ResolveError, SourceTier};
use control::Weighed;
use programs::{OtherPrograms, Programs};
use shortfall::Shortfall;
use track::Tracked;

const ONLY_INDEXED: &str = "no source has what the registry's entry adds to the file";

struct PackageRoute<'a, E: Accounted> {
    engine: &'a Engine,
    target: &'a Target<'a, E>,
    lineage: Lineage<'a, E>,
    survey: Survey,
    has_looked_back: bool,
    /// The origins of the members. It knows the rebuilt file once there is one.
    ledger: Ledger,
    rebuild: Option<RebuildFacts>,
    /// The finding of the rebuild.
    built: Option<Finding>,
    /// The rebuilt file, if it differs.
    rebuilt: Option<Inventory>,
    /// What its build lacked.
    shortfall: Option<Shortfall>,
    /// The people and subjects of the commit's history, if its build asked git for that.
    git_history: Option<String>,
    /// The weights of its differences.
    weighed: Option<Weighed>,
    /// The Go programs, if one of them differs.
    other_programs: Option<OtherPrograms>,
    tracked: Option<Tracked>,
    descended: Option<Descended>,
    /// The first earlier file that was read, with its digest. That is the nearest one, which several questions need.
    earlier_file: OnceLock<(Digest, Arc<Inventory>)>,
}

impl<E: Accounted> Routed for E {
    const ACCOUNTS_UNBUILT: bool = true;

    async fn finding(engine: &Engine, target: &Target<'_, Self>, record: &mut Record) -> Result<Finding, RebuildError> {
        target.progress.step(Step::Resolve, SourceTier::Git.name());
        let mut lineage = Lineage::of(engine, target.ecosystem, target.release).await?;
        let kept = target.deferral.is_none().then(|| engine.surveys.take(target.release)).flatten();
        let (survey, descended) = if let Some(Surveyed { survey, ancestry, descended }) = kept {
            lineage = lineage.with(ancestry);
            (survey, descended)
        } else {
            let file = Arc::new(published::<E>(target.release).await?);
            (Box::pin(engine.survey(target.ecosystem, target.release, file, &mut lineage, LookBack::IfUnexplained)).await?, None)
        };
        let ledger = survey.with_evidence(None, Ledger::of);
        record.lap("account");
        let route = PackageRoute {
            engine,
            target,
            has_looked_back: !survey.predecessors.is_empty() || !ledger.open.is_empty(),
            lineage,
            survey,
            ledger,
            rebuild: None,
            built: None,
            rebuilt: None,
            shortfall: None,
            git_history: None,
            weighed: None,
            other_programs: None,
            tracked: None,
            descended,
            earlier_file: OnceLock::new(),
        };
        conclude(route, record).await
    }

    async fn of_oversized(&self, engine: &Engine, job: &Job, finding: Finding) -> Result<Finding, RebuildError> {
        oversized::tracked(engine, self, job, finding).await
    }
}

impl<E: Accounted> Route for PackageRoute<'_, E> {
    fn case(&self) -> Case {
        let of_programs = self.other_programs.as_ref().map(|programs| programs.weighing);
        Case {
            is_hidden: self.obstacle().is_some(),
            has_looked_back: self.has_looked_back,
            unexplained: Unexplained::of(&self.ledger),
            rebuild: self.rebuild,
            weighing: self.weighed.as_ref().map(Weighed::weighing).or(of_programs),
            track: self.tracked.as_ref().map_or(Track::Unread, |tracked| Track::of(Some(&tracked.record))),
            ..Case::of(FileForm::Package, self.survey.standing)
        }
    }

    fn obstacle(&self) -> Option<&str> {
        self.survey.obstacle.as_deref()
    }

    async fn collect(&mut self, need: Need, record: &mut Record) -> Result<(), RebuildError> {
        match need {
            Need::Rebuild(fallback) => return Box::pin(self.rebuild(fallback, record)).await,
            Need::Predecessors => return Box::pin(self.look_back()).await,
            Need::TrackRecord { is_verified } => {
                self.tracked = Some(Box::pin(self.track(is_verified)).await?);
                record.lap("account");
                return Ok(());
            }
            Need::Weights => self.weighed = Some(Box::pin(self.weigh()).await?),
            Need::SecondBuild => Box::pin(self.build_again(record)).await?,
            Need::Control if self.other_programs.is_some() => Box::pin(self.control_programs()).await?,
            Need::Control => Box::pin(self.weigh_with_control()).await?,
        }
        record.lap("control");
        Ok(())
    }

    async fn finding(&mut self, ruling: Ruling, record: &mut Record) -> Result<Finding, RebuildError> {
        if let Some(programs) = &self.other_programs {
            let finding = Box::pin(self.finding_of_programs(programs, ruling, record)).await?;
            self.take(finding).await?;
        }
        if let Some(finding) = self.built.take() {
            return Ok(finding);
        }
        // With a versioned commit, only the registry's entry accuses before a build.
        let summary = if self.survey.standing.tie() == Some(Tie::Versioned) { ONLY_INDEXED.to_owned() } else { self.lack() };
        Ok(record.unbuilt(self.target.release, Outcome::SourceUnavailable { summary }))
    }

    fn reason(&self, ruling: Ruling) -> String {
        match ruling.conclusion {
            _ if matches!(ruling.withheld, Some(Withheld::Lacked(_))) => self.shortfall.as_ref().map(Shortfall::words).unwrap_or_default(),
            Conclusion::NewRepository => "the file matches a repository that no earlier release establishes".to_owned(),
            Conclusion::IncompleteSource => ONLY_INDEXED.to_owned(),
            _ if self.survey.standing.tie().is_some() => {
                "the file matches a commit, but nothing in the repository makes that commit this release".to_owned()
            }
            _ => format!("{}\nthe file matches only the source distribution that was uploaded with it", self.lack()),
        }
    }

    async fn grounds(mut self, ruling: Ruling, outcome: &Outcome) -> Result<Option<Grounds>, RebuildError> {
        self.settle_ledger(ruling);
        // An accused release needs no departures.
        let accused = || Tracked { record: TrackRecord::default(), is_off_branch: false };
        let Tracked { record, is_off_branch } = self.tracked.take().unwrap_or_else(accused);
        let Self { engine, target, survey, ledger, rebuilt, .. } = &self;
        // The build that was put off may still accuse the generated code, which later releases would then inherit.
        let is_put_off = target.deferral.is_some_and(|reason| *outcome == Outcome::NotAttempted { reason });
        let is_open = ledger.has_open_code() && is_put_off;
        let is_trusted = !ruling.conclusion.accuses() && !ruling.is_downgraded && !is_open;
        if let Some(precedent) = survey.own_precedent.as_ref().filter(|_| is_trusted && engine.remembers) {
            engine.memory(&target.release.package).keep(precedent).map_err(RebuildError::disk("remembering the release"))?;
        }
        let earlier = match survey.predecessors.first() {
            Some(nearest) if !ledger.open.is_empty() => self.shared_before(nearest).await?,
            _ => None,
        };
        let of_programs = self.other_programs.as_ref().and_then(|programs| programs.control);
        let control = self.weighed.as_ref().and_then(|weighed| weighed.control).or(of_programs);
        let grounds = survey.with_evidence(rebuilt.as_ref(), |evidence| {
            let report = report(ledger, ruling.conclusion, evidence, earlier.as_deref());
            let listed = &report.changes[..report.changes.len().min(CHANGES_LISTED_MAX)];
            let unstamped = unstamped(evidence, ledger, listed, outcome);
            Grounds {
                unstamped,
                report,
                track_record: Some(record),
                off_branch: is_off_branch,
                ..survey.grounds(ruling.conclusion, ledger, control)
            }
        });
        // A commit or tag that was missing may have come by the time of the rebuild.
        let is_tagged = survey.located.candidates.first().is_some_and(|own| own.source.reference.is_some());
        if is_put_off && is_tagged && survey.own_precedent.is_some() && !ruling.conclusion.accuses() {
            let Self { engine, target, lineage, survey, descended, .. } = self;
            engine.surveys.keep(target.release, Surveyed { survey, ancestry: lineage.into_ancestry(), descended });
        }
        Ok(Some(grounds))
    }
}

impl<E: Accounted> PackageRoute<'_, E> {
    /// Compiles the file's Go programs if it consists of such, and otherwise builds it as its ecosystem does.
    async fn rebuild(&mut self, fallback: Fallback, record: &mut Record) -> Result<(), RebuildError> {
        match Box::pin(self.compile_programs(record)).await? {
            None => {
                let finding = Box::pin(self.build(fallback, record)).await?;
                self.take(finding).await?;
            }
            Some(Programs::Ended(finding)) => {
                let has_failed = matches!(finding.outcome, Outcome::BuildFailed { .. });
                self.take(*finding).await?;
                if has_failed {
                    self.rebuild = Some(RebuildFacts::ended(End::ProgramFailure));
                }
            }
            Some(Programs::Differing(programs)) => {
                self.rebuild = Some(RebuildFacts::ended(End::ProgramDifference));
                self.other_programs = Some(*programs);
            }
        }
        Ok(())
    }

    async fn build(&self, fallback: Fallback, record: &mut Record) -> Result<Finding, RebuildError> {
        let Survey { located, standing, obstacle, .. } = &self.survey;
        let own = located.candidates.first().filter(|_| standing.tie() == Some(Tie::Versioned));
        let equipment = self.equipment(self.target.release, self.target.refusal, own.filter(|_| located.has_recipe::<E>())).await?;
        let is_pinned = equipment == Equipment::Available;
        if let Some(outcome) = self.unbuildable(if is_pinned { self.target.deferral } else { self.target.refusal }) {
            let assists = if let Equipment::Missing(advice) = equipment { vec![advice] } else { Vec::new() };
            return Ok(Finding { source: own.map(|own| own.source.clone()), assists, ..record.unbuilt(self.target.release, outcome) });
        }
        let first = match obstacle {
            // The job will wait, whatever a commit gives that cannot verify the release.
            Some(obstacle) if !standing.is_believable => Err(ResolveError::None(obstacle.clone())),
            _ => located.found(),
        };
        let fallbacks: &[SourceKind] = match fallback {
            // Only a commit pins an image.
            _ if is_pinned => &[],
            Fallback::None => &[],
            Fallback::SignedArchive => &[SourceKind::SourceArchive],
            Fallback::Any => &[SourceKind::SourceArchive, SourceKind::SourceDistribution],
        };
        self.engine.search(self.target, Sources { first: Some(first), fallbacks }, record).await
    }

    /// The outcome, if no build can begin.
    fn unbuildable(&self, refusal: Option<NotAttemptedReason>) -> Option<Outcome> {
        let located = &self.survey.located;
        let has_known_tool = self.survey.with_evidence(None, |evidence| evidence.packer.builds(&evidence.tree.manifests));
        if let Some(reason) = refusal {
            Some(Outcome::NotAttempted { reason })
        } else if !located.candidates.is_empty() && !has_known_tool {
            Some(Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind })
        } else if !located.has_recipe::<E>() {
            Some(Outcome::SourceUnavailable { summary: self.lack() })
        } else {
            None
        }
    }

    /// Keeps the finding of a rebuild, and reads the rebuilt file if it differs.
    async fn take(&mut self, finding: Finding) -> Result<(), RebuildError> {
        if let Outcome::Different { rebuilt, .. } = &finding.outcome {
            // Without the file no difference could be weighed, so a fault of the cache would accuse the release.
            let path = self.engine.cache().get(rebuilt.digest).ok_or(std::io::ErrorKind::NotFound.into());
            let path = path.map_err(RebuildError::disk("reading the rebuilt file"))?;
            self.rebuilt = Some(inventory::<E>(&path, &self.target.release.file, &self.survey.published.version).await?);
            self.git_history = Box::pin(self.history_for(&finding)).await?;
        }
        self.built = Some(finding);
        self.read_rebuild();
        Ok(())
    }

    /// Surveys the release again, with its predecessors.
    async fn look_back(&mut self) -> Result<(), RebuildError> {
        let Target { ecosystem, release, .. } = *self.target;
        let file = Arc::clone(&self.survey.published);
        self.survey = Box::pin(self.engine.survey(ecosystem, release, file, &mut self.lineage, LookBack::Always)).await?;
        self.has_looked_back = true;
        self.read_rebuild();
        Ok(())
    }

    /// Derives the ledger and the facts of the rebuild from the survey and the rebuilt file.
    fn read_rebuild(&mut self) {
        let Some(finding) = &self.built else { return };
        let mut facts = facts_of(finding);
        if let Some(rebuilt) = &self.rebuilt {
            self.ledger = self.survey.with_evidence(Some(rebuilt), Ledger::of);
            self.shortfall = Shortfall::of(&self.survey, &self.ledger, &finding.outcome, rebuilt);
            facts.lacked = self.shortfall.as_ref().map(Shortfall::lacked);
            let of_other_tools = E::weight_of_other_tools(&self.survey.published, rebuilt, &finding.assists);
            let of_first_release =
                || self.weight_of_first_machine_code(finding, rebuilt).or_else(|| self.weight_of_first_with_a_lack(finding));
            facts.of_other_tools = of_other_tools.or_else(of_first_release).map(Heaviest::from);
            facts.end = self.survey.with_evidence(Some(rebuilt), |evidence| End::of_package(&finding.outcome, evidence, &self.ledger));
        }
        self.rebuild = Some(facts);
    }

    /// Brings the ledger up to date with what a match or a control has shown.
    fn settle_ledger(&mut self, ruling: Ruling) {
        let published = &self.survey.published;
        if let Some(programs) = self.other_programs.as_ref().filter(|_| ruling.conclusion.accuses()) {
            let changed = published.members.iter().filter(|member| programs.differs(&member.path));
            self.ledger.narrow(changed.map(|member| (member, None)));
        }
        if let Some(weighed) = &self.weighed {
            self.ledger.narrow(weighed.weights.new_in(published));
            self.ledger.set_aside(published, weighed.weights.stray.clone());
        }
        if self.rebuild.is_some_and(|rebuild| rebuild.end == End::Match) {
            match ruling.conclusion {
                conclusion if conclusion.admits_a_match() => self.ledger.settle(),
                Conclusion::NewRepository | Conclusion::IncompleteSource => self.ledger.settle_file(),
                _ => {}
            }
        }
    }

    /// Says why the release has no source.
    fn lack(&self) -> String {
        let located = &self.survey.located;
        match located.candidates.first().filter(|_| located.misses.is_empty()) {
            Some(own) if located.manifest == Rewrite::Generated => {
                format!("git: {} has this version, but no manifest of this package: release tools write it", own.source.uri)
            }
            Some(nearest) => format!("git: no-commit: no commit of {} has the published contents", nearest.source.uri),
            None => format!("git: {}", located.summary()),
        }
    }
}
