//! Judges a file whose compiled members are all Go programs. SPEC build-go.
//!
//! The node infers how such a program was built. So a program that differs accuses only if the predecessor's comes out.

mod packing;

pub(super) use packing::with_go;

use quorate_proto::PackageType;
use quorate_proto::account::{Conclusion, Effect};
use quorate_proto::result::{NotAttemptedReason, Outcome, Phase};

use super::fallback::{Target, Trial};
use super::lineage::release_of;
use super::record::Record;
use super::survey::{Controlled, Survey, published};
use super::{Disposition, Engine, Found, Job, RebuildError, Step, now};
use crate::account::conclusion::Tie;
use crate::account::inventory::{Field, Inventory, Member};
use crate::account::kinds::{file_name, is_compiled};
use crate::account::ledger::{Evidence, Ledger};
use crate::build_dir::{BuildError, Failure};
use crate::ecosystem::Accounted;
use crate::ecosystems::go::binary::BuildInfo;
use crate::ecosystems::go::{self, Compiled, Request};
use crate::finding::Finding;
use crate::resolve::{Candidate, LaidOut, Material, ResolveError};

/// Most programs of one file. Each takes about a minute.
pub(super) const PROGRAMS_MAX: usize = 16;

/// A conclusion that needs no further weighing.
pub(super) struct Decided {
    conclusion: Conclusion,
    control: Option<Controlled>,
    /// The paths of the programs that are accused.
    changed: Vec<String>,
}

impl Decided {
    fn unverified(conclusion: Conclusion) -> Self {
        Self { conclusion, control: None, changed: Vec::new() }
    }

    /// Marks the accused programs as new code, and returns the conclusion with its control.
    pub(super) fn apply(self, ledger: &mut Ledger, published: &Inventory) -> (Conclusion, Option<Controlled>) {
        if !self.changed.is_empty() {
            ledger.narrow(published.members.iter().filter(|member| self.changed.contains(&member.path)).map(|member| (member, None)));
        }
        (self.conclusion, self.control)
    }
}

impl Engine {
    /// `None` if the file has no Go programs, or if other members keep it from being verified. Sets `decided` unless the
    /// finding is to be weighed like that of any other build.
    pub(super) async fn with_programs<E: Accounted>(
        &self,
        target: &Target<'_, E>,
        (survey, ledger): (&Survey, &Ledger),
        decided: &mut Option<Decided>,
        record: &mut Record,
    ) -> Result<Option<Finding>, RebuildError> {
        let Some(candidate) = survey.located.candidates.first().filter(|_| survey.located.tie() == Some(Tie::Versioned)) else {
            return Ok(None);
        };
        let Some(programs) = target.may_compile().then(|| programs_of(survey, ledger)).flatten() else { return Ok(None) };
        let is_explained = are_others_explained(survey, ledger);
        let has_packer = target.release.package.kind() == Some(PackageType::Npm) && survey.located.has_recipe::<E>();
        if !is_explained && (!has_packer || ledger.has_new_code()) {
            return Ok(None);
        }
        if let Some(reason) = target.deferral {
            return Ok(Some(Finding {
                source: Some(candidate.source.clone()),
                ..record.unbuilt(target.release, Outcome::NotAttempted { reason })
            }));
        }
        target.progress.step(Step::Build, "Go programs");
        let request = Request { candidate, version: &survey.published.version, programs: &programs };
        let compiled = self.compile(&request).await?;
        record.lap("build");
        let unbuilt = |failure| {
            let laid_out = LaidOut { folder: candidate.directory.clone().unwrap_or_default(), manifest: (), time: None };
            Trial::of(candidate, &laid_out).failed(failure)
        };
        let trial = match compiled {
            Err(failure) => unbuilt(failure),
            Ok(compiled) if compiled.is_identical() => {
                let packed = if has_packer { self.packed_by_ecosystem(target, candidate, &compiled, record).await? } else { None };
                match packed.filter(|trial| trial.built.is_some() || !is_explained) {
                    Some(trial) => trial,
                    None if is_explained => self.packed_by_node(target.release, (candidate, &survey.published), &compiled).await?,
                    None => return Ok(None),
                }
            }
            Ok(compiled) => {
                let held = decided.insert(Box::pin(self.held_against_predecessor(target, survey, (&request, &compiled))).await?);
                record.lap("control");
                if held.conclusion.accuses() {
                    self.packed_by_node(target.release, (candidate, &survey.published), &compiled).await?
                } else {
                    Trial { described: compiled.described.clone(), ..unbuilt(Failure::found(Phase::Build, other_bytes(&compiled))) }
                }
            }
        };
        if matches!(trial.outcome, Outcome::BuildFailed { .. }) {
            decided.get_or_insert(Decided::unverified(Conclusion::NotRebuilt));
        }
        Ok(Some(record.finding_of(target.release, trial, &[], now())))
    }

    /// The inner error is about the release.
    pub(super) async fn compile(&self, request: &Request<'_>) -> Result<Result<Compiled, Failure>, RebuildError> {
        let build_dir = self.build_dir()?;
        match request.candidate.lay_out(&build_dir.source()).await {
            Err(error) if error.is_temporary() => return Err(error.into()),
            Err(error) => return Ok(Err(Failure::found(Phase::Plan, crate::proxy::describe(&error)))),
            Ok(_) => {}
        }
        match Box::pin(go::compile(&self.context, &build_dir, request)).await {
            Ok(compiled) => Ok(Ok(compiled)),
            Err(BuildError::Failed(failure)) => Ok(Err(failure)),
            Err(BuildError::Sandbox(error)) => Err(error.into()),
            Err(error) => Err(RebuildError::Build(error)),
        }
    }

    /// Decides about programs that differ, by compiling one of them for the nearest predecessor.
    async fn held_against_predecessor<E: Accounted>(
        &self,
        target: &Target<'_, E>,
        survey: &Survey,
        (request, compiled): (&Request<'_>, &Compiled),
    ) -> Result<Decided, RebuildError> {
        let changed: Vec<_> =
            compiled.programs.iter().filter(|program| !program.is_identical).map(|program| program.path.clone()).collect();
        let Some(earlier) = Box::pin(self.earlier_program(target, survey, &changed[0])).await? else {
            return Ok(Decided::unverified(Conclusion::TooDifferent));
        };
        if !earlier.is_identical() {
            return Ok(Decided::unverified(Conclusion::NotRebuilt));
        }
        let control = Some(Controlled { predecessor: 0, digest: earlier.programs[0].digest });
        Ok(if earlier.recipe == compiled.recipe && !names_another_commit(request).await? {
            Decided { conclusion: Conclusion::UnexplainedCode, control, changed }
        } else {
            Decided { control, ..Decided::unverified(Conclusion::TooDifferent) }
        })
    }

    /// Compiles the predecessor's program of this name. `None` if it has none, or if its build fails.
    async fn earlier_program<E: Accounted>(
        &self,
        target: &Target<'_, E>,
        survey: &Survey,
        path: &str,
    ) -> Result<Option<Compiled>, RebuildError> {
        let Target { ecosystem, release, progress, .. } = *target;
        let Some(precedent) = survey.predecessors.first() else { return Ok(None) };
        let Some(package) = release_of(&release.package, &precedent.version) else { return Ok(None) };
        progress.step(Step::Release, &format!("{package}, as the control"));
        // The file for the same platform.
        let file = release.file.as_str().replacen(&survey.published.version, &precedent.version, 1).parse().ok();
        let record = Record::begin(now(), E::BUILD_TYPE, self.host().await?);
        let earlier = match self.look_up(ecosystem, &Job { file, ..Job::of(package) }, &record).await {
            Ok(Found::Release(earlier, _)) => earlier,
            Err(error) if error.disposition() == Disposition::Retry && !error.is_contradiction() => return Err(error),
            _ => return Ok(None),
        };
        let inventory = published::<E>(&earlier).await?;
        let alike = inventory.members.iter().filter(|member| file_name(&member.path) == file_name(path));
        let Some(program) = alike.filter_map(as_program).max_by_key(|(member, _)| member.path == path) else { return Ok(None) };
        let wanted = ecosystem.wanted(&earlier).await?;
        let located = self.locate(&wanted, ecosystem.attestation(&earlier.facts), std::slice::from_ref(&precedent.repository)).await?;
        let Some(candidate) = located.candidates.first() else { return Ok(None) };
        Ok(self.compile(&Request { candidate, version: &precedent.version, programs: &[program] }).await?.ok())
    }
}

impl<E: Accounted> Target<'_, E> {
    /// Go compiles for every platform. Any other reason against a build holds.
    fn may_compile(&self) -> bool {
        matches!(self.release.package.kind(), Some(PackageType::Npm | PackageType::Pypi))
            && self.refusal.is_none_or(|reason| reason == NotAttemptedReason::ForeignPlatform)
    }
}

/// The machine code that the commit lacks, if there is some and all of it is Go programs.
fn programs_of<'a>(survey: &'a Survey, ledger: &Ledger) -> Option<Vec<(&'a Member, BuildInfo)>> {
    let unproven = ledger.unproven.iter().map(|place| &survey.published.members[*place]);
    let programs: Vec<_> = unproven.filter(|member| is_compiled(&member.path, member.content())).map(as_program).collect::<Option<_>>()?;
    (1..=PROGRAMS_MAX).contains(&programs.len()).then_some(programs)
}

fn as_program(member: &Member) -> Option<(&Member, BuildInfo)> {
    Some((member, BuildInfo::of(member.content())?))
}

/// Whether the commit alone explains all members but the compiled ones. Release tools may add entry points that name these members,
/// unless the predecessors show that such an entry point is new.
fn are_others_explained(survey: &Survey, ledger: &Ledger) -> bool {
    let alone = survey.with_evidence(None, |evidence| Ledger::of(&Evidence { baselines: &[], ..*evidence }));
    let members = &survey.published.members;
    let is_harmless = |field: &Field| {
        let module = field.value.split(':').next().unwrap_or_default().replace('.', "/");
        let paths = [field.value.clone(), format!("{module}.py"), format!("{module}/__init__.py")];
        field.effect == Effect::EntryPoint && members.iter().any(|member| paths.contains(&member.path))
    };
    let is_explained = |member: &Member| {
        let is_open = |field: &&Field| alone.open.iter().any(|open| open.change.member == member.packed.name && open.is_about(field));
        match member.fields() {
            [] => is_compiled(&member.path, member.content()),
            fields => fields.iter().filter(is_open).all(is_harmless),
        }
    };
    alone.unproven.iter().all(|place| is_explained(&members[*place])) && (survey.predecessors.is_empty() || !ledger.has_new_code())
}

/// Whether a program says that it comes from another commit of the repository. Some projects compile before they commit the version.
async fn names_another_commit(request: &Request<'_>) -> Result<bool, ResolveError> {
    let Candidate { material: Material::Commit { repository, commit, .. }, .. } = request.candidate else { return Ok(false) };
    let named = request.programs.iter().map(|(_, info)| info.setting("vcs.revision"));
    let others: Vec<_> =
        named.filter(|name| name.len() == commit.len() && name != commit && name.bytes().all(|c| c.is_ascii_hexdigit())).collect();
    Ok(!others.is_empty() && repository.sizes(&others).await?.iter().any(Option::is_some))
}

fn other_bytes(compiled: &Compiled) -> String {
    let paths: Vec<_> = compiled.programs.iter().filter(|program| !program.is_identical).map(|program| program.path.as_str()).collect();
    format!("Go gives other bytes for {}, and no earlier release shows that the node builds it in the right way", paths.join(", "))
}
