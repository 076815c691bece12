//! Rebuilds a package whose compiled members are all Go programs, or one addon of napi-rs. SPEC build-types: Go programs.
//!
//! The node infers how such a program was built. So a program that differs is new code only if the predecessor's comes out exactly.

mod packing;
mod published;

use quorate_inspect::comparison::SourceComparison;
use quorate_inspect::comparison::account::ControlResult;
use quorate_inspect::comparison::read_contents;
use quorate_inspect::registry::PackageRegistry as _;
use quorate_inspect::source::{Candidate, Material, ResolveError};
use quorate_proto::account::Effect;
use quorate_proto::result::{NotAttemptedReason, Outcome, Phase};
use quorate_proto::{PackageType, Timestamp};
use quorate_rules::contents::file_kinds::{file_name, is_compiled};
use quorate_rules::contents::{Field, PackageFile};
use quorate_rules::judge::Ruling;
use quorate_rules::judge::case::{Heaviest, Weighing};
use quorate_rules::judge::source_status::CommitMatch;
use quorate_rules::origins::{Evidence, FileOrigins};

use super::PackageRoute;
use crate::build_dir::{BuildDir, BuildError, Failure};
use crate::ecosystem::PackageEcosystem;
use crate::ecosystems::go_programs::{Compiled, Request};
use crate::ecosystems::npm::addon::AddonRequest;
use crate::finding::Finding;
use crate::pipeline::fallback::Target;
use crate::pipeline::record::Record;
use crate::pipeline::trial::Trial;
use crate::pipeline::{Engine, RebuildError, Step, now};
pub(in crate::pipeline::route) use packing::with_programs;
use published::Published;

/// Maximum number of programs in one file. Each takes about a minute.
pub(in crate::pipeline::route) const PROGRAMS_MAX: usize = 16;

/// What has come of compiling the programs of a file.
pub(super) enum Programs {
    /// All came out as published, or the attempt ended earlier.
    Ended(Box<Finding>),
    /// One came out with other bytes.
    Differing(Box<OtherPrograms>),
}

/// Programs of which at least one differs from the published one.
pub(super) struct OtherPrograms {
    candidate: Candidate,
    compiled: Compiled,
    pub(super) weighing: Weighing,
    pub(super) control: Option<ControlResult>,
}

impl OtherPrograms {
    /// Whether the member at this path is a program that differs.
    pub(super) fn differs(&self, path: &str) -> bool {
        self.paths().contains(&path)
    }

    /// The paths of the programs that differ.
    fn paths(&self) -> Vec<&str> {
        self.compiled.programs.iter().filter(|program| !program.is_identical).map(|program| program.path.as_str()).collect()
    }
}

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    /// `None` if the file has no such programs, or if other members keep it from being verified.
    pub(super) async fn compile_programs(&self, record: &mut Record) -> Result<Option<Programs>, RebuildError> {
        let Self { engine, target, comparison, origins, .. } = self;
        if comparison.status.commit_match() != Some(CommitMatch::Versioned) || !target.may_compile() {
            return Ok(None);
        }
        let Some((candidate, programs)) = comparison.located.candidates.first().zip(programs_of(comparison, origins)) else {
            return Ok(None);
        };
        let is_explained = are_others_explained(comparison, origins);
        let has_packer = target.release.package.kind() == Some(PackageType::Npm) && comparison.has_recipe();
        if !is_explained && (!has_packer || origins.has_new_code()) {
            return Ok(None);
        }
        if let Some(reason) = target.deferral {
            let deferred = record.unbuilt(target.release, Outcome::NotAttempted { reason });
            return Ok(Some(Programs::Ended(Box::new(Finding { source: Some(candidate.source.clone()), ..deferred }))));
        }
        target.progress.step(Step::Build, programs.words());
        let released_at = E::released_at(target.release);
        let compiled = engine.compile_published(&programs, candidate, &comparison.published.version, released_at).await?;
        record.lap("build");
        let trial = match compiled {
            Err(failure) => Trial::of(candidate).failed(failure),
            Ok(compiled) if compiled.is_identical() => {
                let packed = if has_packer { engine.packed_by_ecosystem(target, candidate, &compiled, record).await? } else { None };
                match packed.filter(|trial| trial.built.is_some() || !is_explained) {
                    Some(trial) => trial,
                    None if is_explained => engine.packed_by_node(target.release, candidate, &comparison.published, &compiled).await?,
                    None => return Ok(None),
                }
            }
            Ok(compiled) => {
                let weighing = Weighing { lacks_control: true, ..Weighing::settled(Heaviest::Unclear) };
                let programs = OtherPrograms { candidate: candidate.clone(), compiled, weighing, control: None };
                return Ok(Some(Programs::Differing(Box::new(programs))));
            }
        };
        Ok(Some(Programs::Ended(Box::new(record.finding_of(target.release, trial, &[], now())))))
    }

    /// Weighs programs that differ, by compiling the first of them for the nearest predecessor.
    pub(super) async fn control_programs(&mut self) -> Result<(), RebuildError> {
        let mut programs = self.other_programs.take().expect("the caller has seen them");
        let earlier = Box::pin(self.earlier_program(programs.paths()[0])).await?;
        let heaviest = match earlier {
            None => Heaviest::Unclear,
            Some(earlier) if !earlier.is_identical() => Heaviest::Irreproducible,
            Some(earlier) => {
                programs.control = Some(ControlResult { predecessor: 0, digest: earlier.programs[0].digest, is_exact: true });
                let published = programs_of(&self.comparison, &self.origins).map_or_default(|published| published.revisions());
                let is_built_alike =
                    earlier.recipe == programs.compiled.recipe && !names_another_commit(&programs.candidate, &published).await?;
                if is_built_alike { Heaviest::NewCode } else { Heaviest::Unclear }
            }
        };
        programs.weighing = Weighing::settled(heaviest);
        self.other_programs = Some(programs);
        Ok(())
    }

    /// Only an accused file is packed and signed as `different`. For any other, the node has failed to build it in the right way.
    pub(super) async fn finding_of_programs(
        &self,
        programs: &OtherPrograms,
        ruling: Ruling,
        record: &Record,
    ) -> Result<Finding, RebuildError> {
        let OtherPrograms { candidate, compiled, .. } = programs;
        let trial = if ruling.conclusion.accuses() {
            self.engine.packed_by_node(self.target.release, candidate, &self.comparison.published, compiled).await?
        } else {
            let paths = programs.paths().join(", ");
            let summary = format!(
                "the compiler gives other bytes for {paths}, and no earlier release shows that the node builds it in the right way"
            );
            Trial { described: compiled.described.clone(), ..Trial::of(candidate).failed(Failure::found(Phase::Build, summary)) }
        };
        Ok(record.finding_of(self.target.release, trial, &[], now()))
    }

    /// Compiles the predecessor's program of this name. `None` if it has none, or if its build fails.
    async fn earlier_program(&self, path: &str) -> Result<Option<Compiled>, RebuildError> {
        let Some(previous_release) = self.comparison.previous.first() else { return Ok(None) };
        // The file for the same platform.
        let file =
            self.target.release.file.as_str().replacen(&self.comparison.published.version, &previous_release.version, 1).parse().ok();
        let Some(source) = self.control_source(previous_release, file).await? else { return Ok(None) };
        let contents = read_contents(&source.release.path, &source.release.file, &previous_release.version, E::Reader::PACKAGING).await?;
        let alike = contents.members.iter().filter(|member| file_name(&member.path) == file_name(path));
        let programs = alike.filter_map(|member| Some((member.path == path, Published::of(&[member])?)));
        let Some((_, program)) = programs.max_by_key(|(has_same_path, _)| *has_same_path) else { return Ok(None) };
        let Some(candidate) = source.located.candidates.first() else { return Ok(None) };
        Ok(self.engine.compile_published(&program, candidate, &previous_release.version, E::released_at(&source.release)).await?.ok())
    }
}

impl Engine {
    /// Compiles Go programs. The inner error is about the release.
    pub(in crate::pipeline::route) async fn compile(&self, request: &Request<'_>) -> Result<Result<Compiled, Failure>, RebuildError> {
        let build_dir = self.build_dir()?;
        compiled_in(&build_dir, request.candidate, Box::pin(self.go_caches.compile(&self.context, &build_dir, request))).await
    }

    async fn compile_published(
        &self,
        published: &Published<'_>,
        candidate: &Candidate,
        version: &str,
        released_at: Option<Timestamp>,
    ) -> Result<Result<Compiled, Failure>, RebuildError> {
        match published {
            Published::Go(programs) => self.compile(&Request { candidate, version, programs }).await,
            Published::Addon(member, info) => {
                let (build_dir, request) = (self.build_dir()?, AddonRequest { candidate, released_at, member, info });
                compiled_in(&build_dir, candidate, Box::pin(self.npm.compile_addon(&build_dir, &request))).await
            }
        }
    }
}

/// Writes the commit into the build directory, and then runs the `compilation`.
async fn compiled_in(
    build_dir: &BuildDir,
    candidate: &Candidate,
    compilation: impl Future<Output = Result<Compiled, BuildError>>,
) -> Result<Result<Compiled, Failure>, RebuildError> {
    match candidate.lay_out(&build_dir.source()).await {
        Err(error) if error.is_temporary() => return Err(error.into()),
        Err(error) => return Ok(Err(Failure::found(Phase::Plan, crate::proxy::describe(&error)))),
        Ok(_) => {}
    }
    match compilation.await {
        Ok(compiled) => Ok(Ok(compiled)),
        Err(error) => RebuildError::unless_failure(error).map(Err),
    }
}

impl<E: PackageEcosystem> Target<'_, E> {
    /// Go compiles for every platform. Any other reason against a build holds.
    fn may_compile(&self) -> bool {
        matches!(self.release.package.kind(), Some(PackageType::Npm | PackageType::Pypi))
            && self.refusal.is_none_or(|reason| reason == NotAttemptedReason::ForeignPlatform)
    }
}

/// The machine code that the commit lacks, if there is some and the node can compile all of it.
fn programs_of<'a>(comparison: &'a SourceComparison, origins: &FileOrigins) -> Option<Published<'a>> {
    let unproven = origins.unproven.iter().map(|place| &comparison.published.members[*place]);
    let members: Vec<_> = unproven.filter(|member| is_compiled(&member.path, member.content())).collect();
    (1..=PROGRAMS_MAX).contains(&members.len()).then(|| Published::of(&members))?
}

/// Whether the commit alone explains all members but the compiled ones. Release tools may add entry points that name these members,
/// unless the predecessors show that such an entry point is new.
fn are_others_explained(comparison: &SourceComparison, origins: &FileOrigins) -> bool {
    let alone = comparison.with_evidence(None, |evidence| FileOrigins::of(&Evidence { baselines: &[], ..*evidence }));
    let members = &comparison.published.members;
    let is_harmless = |field: &Field| {
        let module = field.value.split(':').next().unwrap_or_default().replace('.', "/");
        let paths = [field.value.clone(), format!("{module}.py"), format!("{module}/__init__.py")];
        field.effect == Effect::EntryPoint && members.iter().any(|member| paths.contains(&member.path))
    };
    let is_explained = |member: &PackageFile| {
        let is_open = |field: &&Field| alone.open.iter().any(|open| open.change.member == member.packed.name && open.is_about(field));
        match member.fields() {
            [] => is_compiled(&member.path, member.content()),
            fields => fields.iter().filter(is_open).all(is_harmless),
        }
    };
    alone.unproven.iter().all(|place| is_explained(&members[*place])) && (comparison.previous.is_empty() || !origins.has_new_code())
}

/// Whether a program says that it comes from another commit of the repository. Some projects compile before they commit the version.
async fn names_another_commit(candidate: &Candidate, revisions: &[String]) -> Result<bool, ResolveError> {
    let Material::Commit { repository, commit, .. } = &candidate.material else { return Ok(false) };
    let named = revisions.iter().map(String::as_str);
    let others: Vec<_> =
        named.filter(|name| name.len() == commit.len() && name != commit && name.bytes().all(|c| c.is_ascii_hexdigit())).collect();
    Ok(!others.is_empty() && repository.sizes(&others).await?.iter().any(Option::is_some))
}
