//! Takes a release from its account, through the builds that the account allows, to its finding. SPEC account: Sources.

use quorate_proto::Digest;
use quorate_proto::account::Conclusion;
use quorate_proto::result::{NotAttemptedReason, Outcome, SourceKind};

use super::control::Differing;
use super::fallback::{Sources, Target};
use super::lineage::answered;
use super::locate::Rewrite;
use super::record::Record;
use super::shortfall::Shortfall;
use super::survey::{LookBack, Survey, inventory};
use super::{Engine, RebuildError, Step};
use crate::account::conclusion::{Presence, Tie};
use crate::account::inventory::Inventory;
use crate::account::ledger::Ledger;
use crate::account::report::{attach, report};
use crate::account::unstamped::unstamped;
use crate::ecosystem::{Accounted, Ecosystem};
use crate::ecosystems::deb::Deb;
use crate::finding::Finding;
use crate::resolve::{ResolveError, SourceTier};

const ONLY_INDEXED: &str = "no source has what the registry's entry adds to the file";

/// How the releases of an ecosystem come to their finding.
pub(super) trait Judged: Ecosystem + Sized {
    /// Whether a file that is not rebuilt is still downloaded and accounted for.
    const ACCOUNTS_UNBUILT: bool;

    fn judge(engine: &Engine, target: &Target<'_, Self>, record: &mut Record)
    -> impl Future<Output = Result<Finding, RebuildError>> + Send;
}

/// A distribution's package has a signed source and no uploader. Its source archive is held against upstream's tag.
impl Judged for Deb {
    const ACCOUNTS_UNBUILT: bool = false;

    async fn judge(engine: &Engine, target: &Target<'_, Self>, record: &mut Record) -> Result<Finding, RebuildError> {
        let Target { ecosystem, release, .. } = *target;
        target.progress.step(Step::Resolve, SourceTier::Index.name());
        let found = ecosystem.candidates(SourceTier::Index, release).await;
        let first = found.as_ref().ok().and_then(|candidates| candidates.first()).cloned();
        let held = match &first {
            Some(candidate) => answered(ecosystem.account_of_source(release, candidate).await)?.flatten(),
            None => None,
        };
        record.lap("account");
        let mut finding = match (&held, target.refusal) {
            (Some((account, _)), _) if account.conclusion.accuses() => {
                let summary = "the source archive differs from upstream's tag".to_owned();
                Finding { source: first.map(|first| first.source), ..record.unbuilt(release, Outcome::SourceUnavailable { summary }) }
            }
            (_, Some(reason)) => record.unbuilt(release, Outcome::NotAttempted { reason }),
            _ => engine.search(target, Sources { first: Some(found), fallbacks: &[] }, record).await?,
        };
        if let Some((mut account, report)) = held {
            finding.blobs.extend(attach(&mut account, report));
            finding.account = Some(Box::new(account));
        }
        Ok(finding)
    }
}

impl<E: Accounted> Judged for E {
    const ACCOUNTS_UNBUILT: bool = true;

    async fn judge(engine: &Engine, target: &Target<'_, Self>, record: &mut Record) -> Result<Finding, RebuildError> {
        target.progress.step(Step::Resolve, SourceTier::Git.name());
        let mut survey = Box::pin(engine.survey(target.ecosystem, target.release, LookBack::IfUnexplained)).await?;
        let mut ledger = survey.with_evidence(None, Ledger::of);
        record.lap("account");
        let (accusation, mut decided, mut control) = (survey.standing.before_build(&ledger), None, None);
        let mut finding = match accusation {
            Some(accusation) => {
                let summary = if accusation == Conclusion::UnexplainedCode { ONLY_INDEXED.to_owned() } else { lack(&survey) };
                record.unbuilt(target.release, Outcome::SourceUnavailable { summary })
            }
            None => match Box::pin(engine.with_programs(target, (&survey, &ledger), &mut decided, record)).await? {
                Some(finding) => finding,
                None => Box::pin(engine.build(target, &survey, &ledger, record)).await?,
            },
        };
        let kind = finding.source.as_ref().filter(|_| finding.outcome.rebuilt().is_some()).map(|source| source.kind);
        let is_verified = finding.outcome.reproduces() && survey.standing.is_believable;
        if let Some(obstacle) = survey.obstacle.clone().filter(|_| !is_verified && kind != Some(SourceKind::SourceArchive)) {
            return Err(RebuildError::Waiting(obstacle));
        }
        let other = finding.outcome.rebuilt().filter(|_| !finding.outcome.reproduces()).map(|rebuilt| rebuilt.digest);
        let rebuilt = engine.cached::<E>(other.map(|digest| (digest, &target.release.file, &*survey.published.version))).await?;
        if rebuilt.is_some() {
            if survey.predecessors.is_empty() && ledger.open.is_empty() {
                survey = Box::pin(engine.survey(target.ecosystem, target.release, LookBack::Always)).await?;
            }
            ledger = survey.with_evidence(rebuilt.as_ref(), Ledger::of);
        }
        let mut conclusion = accusation.unwrap_or_else(|| survey.standing.after_build(&ledger, &finding.outcome, kind));
        if let Some(decided) = decided {
            (conclusion, control) = decided.apply(&mut ledger, &survey.published);
        } else if let Some(rebuilt) = &rebuilt {
            let is_open = conclusion == Conclusion::NoObjection && !ledger.has_new_code();
            if let Some(of_tools) = E::of_other_tools(&survey.published, rebuilt, &finding.assists).filter(|_| is_open) {
                conclusion = of_tools;
            } else if survey.standing.must_weigh(conclusion) {
                let differing = Differing { survey: &survey, finding: &finding, rebuilt, ledger: &ledger };
                let weights;
                (weights, control) = Box::pin(engine.weigh(target, differing)).await?;
                conclusion = survey.standing.after_weighing(&weights);
                ledger.narrow(weights.new_in(&survey.published));
                record.lap("control");
            }
            conclusion = survey.standing.as_far_as_believable(conclusion);
            if let Some(shortfall) = Shortfall::of(&survey, (&ledger, conclusion), &finding.outcome, rebuilt) {
                (conclusion, finding) = shortfall.instead_of(finding);
            }
        }
        if finding.outcome.reproduces() && conclusion.admits_a_match() {
            ledger.settle();
        } else if finding.outcome.reproduces() {
            if matches!(conclusion, Conclusion::NewRepository | Conclusion::IncompleteSource) {
                settle_file(&mut ledger);
            }
            let outcome = Outcome::SourceUnavailable { summary: unproven(conclusion, &survey) };
            finding = Finding { outcome, provenance: None, intermediates: None, ..finding };
        }
        if let Some(precedent) = survey.own_precedent.as_ref().filter(|_| !conclusion.accuses()) {
            engine.memory(&target.release.package).keep(precedent).map_err(RebuildError::disk("remembering the release"))?;
        }
        let nearest = survey.predecessors.first().filter(|_| !ledger.open.is_empty());
        let earlier = engine.cached::<E>(nearest.map(|nearest| (nearest.digest, &nearest.file, &*nearest.version))).await?;
        let report = survey.with_evidence(rebuilt.as_ref(), |evidence| report(&ledger, conclusion, evidence, earlier.as_ref()));
        let mut account = survey.account(conclusion, &ledger, control);
        finding.blobs.extend(attach(&mut account, report));
        account.unstamped = survey.with_evidence(rebuilt.as_ref(), |all| unstamped(all, &ledger, &account.changes, &finding.outcome));
        record.lap("account");
        Ok(Finding { account: Some(Box::new(account)), ..finding })
    }
}

impl Engine {
    /// Builds from the sources that can still tell something.
    async fn build<E: Accounted>(
        &self,
        target: &Target<'_, E>,
        survey: &Survey,
        ledger: &Ledger,
        record: &mut Record,
    ) -> Result<Finding, RebuildError> {
        let Survey { located, standing, obstacle, .. } = survey;
        let has_recipe = located.has_recipe::<E>();
        let is_of_other_tool = !located.candidates.is_empty() && !survey.with_evidence(None, |all| all.packer.builds(&all.tree.manifests));
        let refusal = target.refusal.or(is_of_other_tool.then_some(NotAttemptedReason::UnsupportedKind));
        let refused = refusal.map(|reason| Outcome::NotAttempted { reason });
        if let Some(outcome) = refused.or_else(|| (!has_recipe).then(|| Outcome::SourceUnavailable { summary: lack(survey) })) {
            let source = located.candidates.first().filter(|_| located.tie() == Some(Tie::Versioned)).map(|own| own.source.clone());
            return Ok(Finding { source, ..record.unbuilt(target.release, outcome) });
        }
        let fallbacks: &[SourceKind] = match standing.presence {
            Presence::Commit(Tie::Versioned) if !ledger.has_new_code() => &[SourceKind::SourceArchive],
            Presence::Commit(_) => &[],
            _ if obstacle.is_some() => &[SourceKind::SourceArchive],
            Presence::Absent if standing.predecessor.is_some() => &[],
            Presence::Absent | Presence::Unsearched | Presence::NoRepository => {
                &[SourceKind::SourceArchive, SourceKind::SourceDistribution]
            }
        };
        // The job will wait, whatever a commit gives that cannot verify the release.
        let first =
            obstacle.clone().filter(|_| !standing.is_believable).map_or_else(|| located.found(), |why| Err(ResolveError::None(why)));
        self.search(target, Sources { first: Some(first), fallbacks }, record).await
    }

    /// Lists the members of a file with this digest, name and version, if the cache has it.
    pub(super) async fn cached<E: Accounted>(
        &self,
        file: Option<(Digest, &quorate_proto::FileName, &str)>,
    ) -> Result<Option<Inventory>, RebuildError> {
        let Some((path, name, version)) = file.and_then(|(digest, name, version)| Some((self.cache().get(digest)?, name, version))) else {
            return Ok(None);
        };
        inventory::<E>(&path, name, version).await.map(Some)
    }
}

/// Records that a rebuild gave the whole file. What only the registry's entry has stays unexplained.
fn settle_file(ledger: &mut Ledger) {
    let entry: Vec<_> = ledger.only_indexed().cloned().collect();
    ledger.settle();
    ledger.origins.unexplained = u32::from(!entry.is_empty());
    ledger.origins.rebuilt -= ledger.origins.unexplained;
    ledger.open = entry;
}

/// Says why a release has no source.
fn lack(survey: &Survey) -> String {
    match survey.located.candidates.first().filter(|_| survey.located.misses.is_empty()) {
        Some(own) if survey.located.manifest == Rewrite::Generated => {
            format!("git: {} has this version, but no manifest of this package: release tools write it", own.source.uri)
        }
        Some(nearest) => format!("git: no-commit: no commit of {} has the published contents", nearest.source.uri),
        None => format!("git: {}", survey.located.summary()),
    }
}

/// Says why a match proves nothing. It is not signed as a match, because programs that know no accounts would take it for a pass.
fn unproven(conclusion: Conclusion, survey: &Survey) -> String {
    match conclusion {
        Conclusion::NewRepository => "the file matches a repository that no earlier release establishes".to_owned(),
        Conclusion::IncompleteSource => ONLY_INDEXED.to_owned(),
        _ if survey.located.tie().is_some() => {
            "the file matches a commit, but nothing in the repository makes that commit this release".to_owned()
        }
        _ => format!("{}\nthe file matches only the source distribution that was uploaded with it", lack(survey)),
    }
}
