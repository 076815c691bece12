//! The route of a package of PyPI, npm, cargo or Maven. One token is enough to upload it, so it is compared with its repository and
//! its predecessors.

mod commands;
mod compiled;
mod control;
mod counting;
mod git_history;
mod predecessor;
pub(super) mod programs;
mod recipe;
mod second;
mod shortfall;

use std::path::Path;
use std::sync::Arc;

use futures::FutureExt as _;
use quorate_inspect::comparison::SourceComparison;
use quorate_inspect::comparison::account::{ONLY_INDEXED, Ruled};
use quorate_inspect::comparison::observe::{Files, RiskSignals};
use quorate_inspect::comparison::read_contents;
use quorate_inspect::registry::PackageRegistry as _;
use quorate_inspect::source::{ResolveError, SourceTier};
use quorate_proto::account::Conclusion;
use quorate_proto::result::{NotAttemptedReason, Outcome, SourceKind};
use quorate_rules::contents::Contents;
use quorate_rules::judge::case::{Case, End, Heaviest, RebuildFacts, Signals, Unexplained};
use quorate_rules::judge::{Fallback, Need, Ruling, Withheld};
use quorate_rules::origins::FileOrigins;
use quorate_rules::report::draft::AccountDraft;
use quorate_rules::upgrade::checks::FileChecks;

use super::{Route, Routed, facts_of};
use crate::ecosystem::{Equipment, PackageEcosystem};
use crate::finding::Finding;
use crate::pipeline::compared::offer_checks;
use crate::pipeline::fallback::{Approach, Searched, Sources, Target};
use crate::pipeline::recipes::Supplied;
use crate::pipeline::record::Record;
use crate::pipeline::stored::WaitingMatch;
use crate::pipeline::{Engine, Job, RebuildError, Step};
use control::Weighed;
use programs::{OtherPrograms, Programs};
use shortfall::Shortfall;

struct PackageRoute<'a, E: PackageEcosystem> {
    engine: &'a Engine,
    target: &'a Target<'a, E>,
    comparison: SourceComparison,
    /// The origins of the members. It knows the rebuilt file once there is one.
    origins: FileOrigins,
    rebuild: Option<RebuildFacts>,
    /// The finding of the rebuild.
    built: Option<Finding>,
    /// How the first rebuild was made. `None` if there was none, or if its finding is a match of an earlier job.
    approach: Option<Approach<E::Attempt>>,
    /// The written recipe of the rebuild. Its control and its further builds follow it too.
    recipe: Option<Arc<Supplied>>,
    /// The rebuilt file, if it differs.
    rebuilt: Option<Contents>,
    /// What its build lacked.
    shortfall: Option<Shortfall>,
    /// The people and subjects of the commit's history, if its build asked git for that.
    git_history: Option<String>,
    /// The weights of its differences.
    weighed: Option<Weighed>,
    /// The compiled programs, if one of them differs.
    other_programs: Option<OtherPrograms>,
    signals: Option<RiskSignals>,
}

impl<E: PackageEcosystem> Routed for E {
    const ACCOUNTS_UNBUILT: bool = true;

    async fn finding(engine: &Engine, target: &Target<'_, Self>, record: &mut Record) -> Result<Finding, RebuildError> {
        target.progress.step(Step::Resolve, SourceTier::Git.name());
        let kept = target.deferral.is_none().then(|| engine.comparisons.take(target.release)).flatten();
        let comparison = match kept {
            Some(comparison) => comparison,
            None => Box::pin(engine.inspector.compare(target.ecosystem.artifact(target.release))).await?,
        };
        record.lap("account");
        // A trait object keeps the type of the whole pipeline's future within the compiler's recursion limit.
        counting::conclude(engine, target, comparison, record).boxed().await
    }

    async fn of_oversized(&self, engine: &Engine, job: &Job, finding: Finding) -> Result<Finding, RebuildError> {
        let account = engine.inspector.account_of_oversized(self.reader(), &job.package, job.file.as_ref()).await?;
        Ok(Finding { account: account.map(Box::new), ..finding })
    }
}

impl<E: PackageEcosystem> Route for PackageRoute<'_, E> {
    fn case(&self) -> Case {
        let of_programs = self.other_programs.as_ref().map(|programs| programs.weighing);
        Case {
            unexplained: Unexplained::of(&self.origins),
            rebuild: self.rebuild,
            weighing: self.weighed.as_ref().map(Weighed::weighing).or(of_programs),
            track: self.signals.as_ref().map_or(Signals::Unread, |signals| Signals::of(Some(&signals.record))),
            ..self.comparison.case()
        }
    }

    fn obstacle(&self) -> Option<&str> {
        self.comparison.obstacle.as_deref()
    }

    async fn collect(&mut self, need: Need, record: &mut Record) -> Result<(), RebuildError> {
        match need {
            Need::Rebuild(fallback) => return Box::pin(self.rebuild(fallback, record)).await,
            Need::Predecessors => return Box::pin(self.look_back()).await,
            Need::TrackRecord { is_verified } => {
                Box::pin(self.find_signals(is_verified)).await?;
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
        Ok(record.unbuilt(self.target.release, self.comparison.outcome_without_source()))
    }

    fn reason(&self, ruling: Ruling) -> String {
        match ruling.conclusion {
            _ if matches!(ruling.withheld, Some(Withheld::Lacked(_))) => self.shortfall.as_ref().map_or_default(Shortfall::words),
            Conclusion::NewRepository => "the file matches a repository that no earlier release establishes".to_owned(),
            Conclusion::IncompleteSource => ONLY_INDEXED.to_owned(),
            _ if self.comparison.status.commit_match().is_some() => {
                "the file matches a commit, but nothing in the repository makes that commit this release".to_owned()
            }
            _ => format!("{}\nthe file matches only the source distribution that was uploaded with it", self.comparison.why_no_source()),
        }
    }

    async fn draft(mut self, ruling: Ruling, outcome: &Outcome) -> Result<Option<AccountDraft>, RebuildError> {
        self.settle_ledger(ruling);
        let awaits_rebuild = self.target.deferral.is_some_and(|reason| *outcome == Outcome::NotAttempted { reason });
        let of_programs = self.other_programs.as_ref().and_then(|programs| programs.control);
        let ruled = Ruled {
            ruling,
            outcome,
            origins: &self.origins,
            rebuilt: self.rebuilt.as_ref(),
            control: self.weighed.as_ref().and_then(|weighed| weighed.control).or(of_programs),
            signals: self.signals.take(),
            awaits_rebuild,
        };
        let draft = self.comparison.account(ruled).await?;
        offer_checks(|| self.comparison.with_evidence(None, |evidence| FileChecks::of(evidence, &self.origins, draft.commit.as_deref())));
        // A commit or tag that was missing may have been pushed by the time of the rebuild, so such a comparison is not kept.
        if awaits_rebuild && self.comparison.is_tagged() && !ruling.conclusion.accuses() {
            self.engine.comparisons.keep(self.target.release, self.comparison);
        }
        Ok(Some(draft))
    }
}

impl<'a, E: PackageEcosystem> PackageRoute<'a, E> {
    fn new(engine: &'a Engine, target: &'a Target<'a, E>, comparison: SourceComparison) -> Self {
        Self {
            engine,
            target,
            origins: comparison.origins.clone(),
            comparison,
            rebuild: None,
            built: None,
            approach: None,
            recipe: target.recipe.cloned(),
            rebuilt: None,
            shortfall: None,
            git_history: None,
            weighed: None,
            other_programs: None,
            signals: None,
        }
    }

    fn waiting_match(&self) -> WaitingMatch<'a> {
        WaitingMatch::of(self.engine.cache(), self.target.release, self.target.recipe.map(Arc::as_ref), &self.comparison.located.candidates)
    }

    /// Compiles the file's Go programs or addon if it consists of such, and otherwise builds it as its ecosystem does.
    async fn rebuild(&mut self, fallback: Fallback, record: &mut Record) -> Result<(), RebuildError> {
        if let Some(finding) = self.target.deferral.is_none().then(|| self.waiting_match().read(self.target.release)).flatten() {
            return self.take(finding).await;
        }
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

    async fn build(&mut self, fallback: Fallback, record: &mut Record) -> Result<Finding, RebuildError> {
        let SourceComparison { located, status, obstacle, .. } = &self.comparison;
        let own = self.comparison.versioned_commit();
        let equipment = self.equipment(self.target.release, self.target.refusal, own.filter(|_| self.comparison.has_recipe())).await?;
        let is_pinned = equipment == Equipment::Available;
        if let Some(outcome) = self.unbuildable(if is_pinned { self.target.deferral } else { self.target.refusal }) {
            let assists = if let Equipment::Missing(advice) = equipment { vec![advice] } else { Vec::new() };
            return Ok(Finding { source: own.map(|own| own.source.clone()), assists, ..record.unbuilt(self.target.release, outcome) });
        }
        let first = match obstacle {
            // The job will wait, whatever a commit gives that cannot verify the release.
            Some(obstacle) if !status.is_believable => Err(ResolveError::None(obstacle.clone())),
            _ => located.found(),
        };
        let fallbacks: &[SourceKind] = match fallback {
            // Only a commit pins an image.
            _ if is_pinned => &[],
            Fallback::None => &[],
            Fallback::SignedArchive => &[SourceKind::SourceArchive],
            Fallback::Any => &[SourceKind::SourceArchive, SourceKind::SourceDistribution],
        };
        let Searched { finding, approach } = Box::pin(self.search(Sources { first: Some(first), fallbacks }, record)).await?;
        if let Some(source) = finding.source.as_ref().filter(|source| source.kind == SourceKind::Git) {
            self.stored_control(self.target.release, source).await?.keep(&finding);
        }
        self.approach = approach;
        Ok(finding)
    }

    /// The outcome, if no build can begin.
    fn unbuildable(&self, refusal: Option<NotAttemptedReason>) -> Option<Outcome> {
        let located = &self.comparison.located;
        let has_known_tool = self.comparison.with_evidence(None, |evidence| evidence.packer.builds(&evidence.tree.manifests));
        if let Some(reason) = refusal {
            Some(Outcome::NotAttempted { reason })
        } else if !located.candidates.is_empty() && !has_known_tool && E::needs_build_tool(self.target.release) {
            Some(Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind })
        } else if !self.comparison.has_recipe() {
            Some(Outcome::SourceUnavailable { summary: self.comparison.why_no_source() })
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
            self.rebuilt = Some(self.rebuilt_contents(&path).await?);
            self.git_history = Box::pin(self.history_for(&finding)).await?;
        }
        self.built = Some(finding);
        self.read_rebuild();
        Ok(())
    }

    /// Compares the release again, with its previous releases.
    async fn look_back(&mut self) -> Result<(), RebuildError> {
        self.comparison = Box::pin(self.comparison.with_previous_releases()).await?;
        self.read_rebuild();
        Ok(())
    }

    /// Finds the risk signals with the evidence of the rebuild, and of a control build if that can add one.
    async fn find_signals(&mut self, is_verified: bool) -> Result<(), RebuildError> {
        if let Some(weighed) = &self.weighed {
            self.origins.set_aside(&self.comparison.published, weighed.weights.stray.clone());
        }
        let files = Files { origins: &self.origins, rebuilt: self.rebuilt.as_ref(), is_verified };
        let mut observed = Box::pin(self.comparison.observe(files)).await?;
        let is_of_commit = |built: &Finding| built.source.as_ref().is_some_and(|source| source.kind == SourceKind::Git);
        if self.built.as_ref().is_some_and(|built| built.outcome.reproduces() && is_of_commit(built)) {
            observed.add_matching_rebuild();
        } else if observed.depends_on_control_build() && Box::pin(self.is_control_exact()).await? {
            observed.add_exact_control_build();
        }
        let signals = Box::pin(observed.signals()).await?;
        if let Some(comparison) = self.comparison.with_previous_upload(&signals) {
            self.origins = comparison.origins.clone();
            self.comparison = comparison;
        }
        self.signals = Some(signals);
        Ok(())
    }

    /// Lists the files of a package that was rebuilt as this release.
    async fn rebuilt_contents(&self, path: &Path) -> Result<Contents, RebuildError> {
        Ok(read_contents(path, &self.target.release.file, &self.comparison.published.version, E::Reader::PACKAGING).await?)
    }

    /// Derives the ledger and the facts of the rebuild from the comparison and the rebuilt file.
    fn read_rebuild(&mut self) {
        let Some(finding) = &self.built else { return };
        let mut facts = facts_of(finding);
        if let Some(rebuilt) = &self.rebuilt {
            self.origins = self.comparison.with_evidence(Some(rebuilt), FileOrigins::of);
            self.shortfall = Shortfall::of(&self.comparison, &self.origins, &finding.outcome, rebuilt);
            facts.lacked = self.shortfall.as_ref().map(Shortfall::lacked);
            let of_other_tools = E::weight_of_other_tools(&self.comparison.published, rebuilt, &finding.assists);
            let of_first_release =
                || self.weight_of_first_machine_code(finding, rebuilt).or_else(|| self.weight_of_first_with_a_lack(finding));
            facts.of_other_tools = of_other_tools.or_else(of_first_release).map(Heaviest::from);
            facts.end = self.comparison.with_evidence(Some(rebuilt), |evidence| End::of_package(&finding.outcome, evidence, &self.origins));
        }
        self.rebuild = Some(facts);
    }

    /// Brings the ledger up to date with what a match or a control has shown.
    fn settle_ledger(&mut self, ruling: Ruling) {
        let published = &self.comparison.published;
        if let Some(programs) = self.other_programs.as_ref().filter(|_| ruling.conclusion.accuses()) {
            let changed = published.members.iter().filter(|member| programs.differs(&member.path));
            self.origins.narrow(changed.map(|member| (member, None)));
        }
        if let Some(weighed) = &self.weighed {
            self.origins.narrow(weighed.weights.new_in(published));
            self.origins.set_aside(published, weighed.weights.stray.clone());
        }
        if self.rebuild.is_some_and(|rebuild| rebuild.end == End::Match) {
            match ruling.conclusion {
                conclusion if conclusion.admits_a_match() => self.origins.settle(),
                Conclusion::NewRepository | Conclusion::IncompleteSource => self.origins.settle_file(),
                _ => {}
            }
        }
    }
}
