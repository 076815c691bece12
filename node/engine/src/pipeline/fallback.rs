//! Tries sources and toolchains in order, until a rebuild is close enough to the published file.
//!
//! The order of sources expresses trust:
//! - If a stronger source gives an equal normal form, weaker ones are not tried, even if they might give equal bytes.
//! - If a stronger source gives a different file, a weaker one may win. The result then says that the stronger one differs.
//! - A source that the publisher uploaded beside the artifact never wins over a repository that differs. Whoever can change
//!   the artifact can change that upload too.

mod futile;

use std::fmt::Display;
use std::io;
use std::sync::Arc;

use quorate_inspect::rebuilt;
use quorate_inspect::release::Release;
use quorate_inspect::source::{Candidate, LaidOut, ResolveError, SourceTier};
use quorate_inspect::tarball::is_ours;
use quorate_proto::result::{Assist, NotAttemptedReason, Outcome, Phase, Source, SourceKind};
use serde_json::{Value, json};

use super::form::Form;
use super::intermediates::before;
use super::recipes::Supplied;
use super::record::Record;
use super::stored::MatchingAttempt;
use super::trial::Trial;
use super::{Engine, Progress, RebuildError, Step, large_files, now, rank};
use crate::build_dir::{BuildDir, BuildError, Failure, git_trace};
use crate::ecosystem::{Ecosystem, Given, NO_HISTORY, Tried, assist};
use crate::finding::Finding;
use crate::intermediates::Before;
use crate::proxy::describe;
use crate::rebuild::Built;
use futile::Futile;

/// Most candidates of one tier that are built.
const CANDIDATES_MAX: usize = 3;

/// One attempt with its source laid out.
pub(super) struct Setup<'a, E: Ecosystem> {
    pub(super) candidate: &'a Candidate,
    pub(super) laid_out: &'a LaidOut<E::Manifest>,
    pub(super) attempt: &'a E::Attempt,
    pub(super) build_dir: &'a BuildDir,
    /// Earlier attempts with the same files. If one has the same recipe, it is the answer and nothing is built.
    pub(super) earlier: &'a [Trial],
}

/// The end of an attempt that did not fail.
enum Made<'a> {
    File(Built, Option<Before>),
    Repetition(&'a Trial),
}

/// The attempts so far.
struct Search<A> {
    /// The only attempt to make, if the search repeats an earlier one.
    only: Option<A>,
    /// Whether a written recipe takes the place of the attempts.
    is_written: bool,
    /// How the best one was built.
    approach: Option<Approach<A>>,
    /// The form in which the files of sources are built.
    form: Form,
    best: Option<Trial>,
    /// The place of the best one among the attempts.
    closest: usize,
    futile: Futile,
    /// Why tiers and candidates gave no source.
    misses: Vec<String>,
    attempts: Vec<Value>,
    violations: Vec<String>,
    /// Sources that were built and differ, in fallback order.
    differing: Vec<(Source, String)>,
    /// The last temporary failure before any file was built. Without it, a stronger source might have given another file.
    temporary: Option<RebuildError>,
}

/// An attempt, with the form in which it built the source.
#[derive(Clone)]
pub(super) struct Approach<A> {
    form: Form,
    attempt: A,
}

/// The end of a search.
pub(super) struct Searched<A> {
    pub(super) finding: Finding,
    /// How the finding's file was built. `None` if nothing was tried.
    pub(super) approach: Option<Approach<A>>,
}

/// The release to rebuild, for every attempt.
pub(super) struct Target<'a, E: Ecosystem> {
    pub(super) ecosystem: &'a E,
    pub(super) release: &'a Release<E::Facts>,
    /// The written recipe, which takes the place of all attempts.
    pub(super) recipe: Option<&'a Arc<Supplied>>,
    /// Why the file is not built, if it is not.
    pub(super) refusal: Option<NotAttemptedReason>,
    /// Why the caller wants no build now. It also holds for Go programs, which compile for every platform.
    pub(super) deferral: Option<NotAttemptedReason>,
    pub(super) progress: &'a dyn Progress,
}

/// The sources that a search may build.
pub(super) struct Sources<'a> {
    /// The answer of the first tier, if it is known already.
    pub(super) first: Option<Result<Vec<Candidate>, ResolveError>>,
    /// The kinds of source that later tiers may give.
    pub(super) fallbacks: &'a [SourceKind],
}

impl Engine {
    pub(super) async fn search<E: Ecosystem>(
        &self,
        target: &Target<'_, E>,
        Sources { mut first, fallbacks }: Sources<'_>,
        record: &mut Record,
    ) -> Result<Searched<E::Attempt>, RebuildError> {
        let Target { ecosystem, release, progress, .. } = *target;
        let mut search = Search::new(Form::default(), None);
        // Other sources than repositories have no commits.
        let tiers = E::FALLBACK_ORDER.iter().filter(|tier| release.way.commit.is_none() || **tier == SourceTier::Git);
        for (place, tier) in tiers.enumerate() {
            let is_allowed = |kind| place == 0 || (target.recipe.is_none() && fallbacks.contains(&kind));
            if !is_allowed(if *tier == SourceTier::Index { SourceKind::SourceDistribution } else { SourceKind::SourceArchive }) {
                continue;
            }
            let found = if let Some(found) = first.take() {
                found
            } else {
                if *tier != SourceTier::Debian || self.context.debian.is_some() {
                    progress.step(Step::Resolve, tier.name());
                }
                ecosystem.candidates(*tier, release).await
            };
            record.lap("resolve");
            match found {
                Ok(candidates) => {
                    for candidate in candidates.into_iter().filter(|candidate| is_allowed(candidate.source.kind)).take(CANDIDATES_MAX) {
                        if candidate.source.kind == SourceKind::SourceDistribution && search.repository_differs() {
                            break;
                        }
                        // A temporary failure of one candidate must not stop the others.
                        if let Err(error) = self.try_candidate(&candidate, target, record, &mut search).await {
                            tracing::warn!(%error, source = candidate.source.uri, "cannot finish the attempts with this source; trying the next one");
                            search.interrupt(error);
                        }
                        if search.is_enough() {
                            return Ok(search.end(release, record));
                        }
                    }
                }
                Err(error) => search.miss(tier.name(), error),
            }
        }
        match search.temporary.take() {
            Some(error) if !search.is_certain() => Err(error),
            _ => Ok(search.end(release, record)),
        }
    }

    /// Builds a candidate once, in the way that an earlier search has found. The attempts that failed before it are not made again.
    pub(super) async fn repeat<E: Ecosystem>(
        &self,
        target: &Target<'_, E>,
        candidate: &Candidate,
        Approach { form, attempt }: Approach<E::Attempt>,
        record: &mut Record,
    ) -> Result<Finding, RebuildError> {
        let mut search = Search::new(form, Some(attempt));
        self.try_candidate(candidate, target, record, &mut search).await?;
        Ok(search.finding(target.release, record))
    }

    async fn try_candidate<E: Ecosystem>(
        &self,
        candidate: &Candidate,
        target: &Target<'_, E>,
        record: &mut Record,
        search: &mut Search<E::Attempt>,
    ) -> Result<(), RebuildError> {
        let Target { ecosystem, release, .. } = *target;
        search.is_written = target.recipe.is_some();
        let Some(first) = self.fresh_source(candidate, target, record, search).await? else { return Ok(()) };
        let usual = ecosystem.hinted_attempt(&[], release, &first.1.manifest).or_else(|| ecosystem.next_attempt(&[], release, candidate));
        let is_single = search.only.is_some() || search.is_written;
        let matching = (!is_single && release.way.is_usual()).then(|| MatchingAttempt::of(self.cache(), &release.package));
        let remembered = matching.as_ref().and_then(|matching| matching.among(ecosystem.reusable_attempts()));
        let mut next = search.only.clone().or(remembered).or(usual.clone());
        let (mut tried, mut earlier, mut unused, mut manifest) = (Vec::<Tried<E::Attempt>>::new(), Vec::new(), Some(first), None);
        while let Some(attempt) = next.take().filter(|_| !search.is_identical()) {
            if let Some(foreseen) = search.futile.foresee(&tried, &attempt) {
                tried.push(foreseen);
            } else {
                let fresh = if unused.is_some() { unused.take() } else { self.fresh_source(candidate, target, record, search).await? };
                let Some((build_dir, laid_out)) = fresh else { return Ok(()) };
                let setup = Setup { candidate, laid_out: &laid_out, attempt: &attempt, build_dir: &build_dir, earlier: &earlier };
                let trial = self.add_trial(&setup, target, record, search).await?;
                // Removing a large tree takes long, and must not hold up other jobs.
                let _ = tokio::task::spawn_blocking(move || drop(build_dir)).await;
                // One look is enough for each source.
                let is_first = tried.iter().all(|tried| tried.outcome.rebuilt().is_none());
                if search.form == Form::OfSource && is_first && self.is_of_windows(&trial.outcome, candidate, target).await? {
                    (search.form, earlier, next) = (Form::AsPublished, Vec::new(), Some(attempt));
                    continue;
                }
                earlier.extend(trial.recipe.map(|_| trial.clone()));
                tried.push(Tried { attempt, outcome: trial.outcome, cause: trial.cause, is_toolless: trial.inputs.files.is_empty() });
                manifest = Some(laid_out.manifest);
            }
            if !is_single {
                let is_untried = |attempt: &E::Attempt| tried.iter().all(|one| one.attempt.to_string() != attempt.to_string());
                let hinted = manifest.as_ref().and_then(|manifest| ecosystem.hinted_attempt(&tried, release, manifest));
                let skipped = usual.clone().filter(|usual| !search.is_enough() && is_untried(usual));
                next = skipped.or(hinted).or_else(|| ecosystem.next_attempt(&tried, release, candidate));
            }
        }
        if let Some((matching, matched)) = matching.zip(tried.iter().find(|one| one.outcome.reproduces())) {
            matching.set(Some(&matched.attempt).filter(|attempt| usual.is_none_or(|usual| usual.to_string() != attempt.to_string())));
        }
        search.futile.note(&tried);
        if let Some(closest) = search.best.as_mut().filter(|best| best.differs_with(&candidate.source)) {
            closest.assists.extend(ecosystem.left_open(&tried));
        }
        Ok(())
    }

    /// Whether a build differs, and files of its source were published in their other form.
    async fn is_of_windows<E: Ecosystem>(
        &self,
        outcome: &Outcome,
        candidate: &Candidate,
        target: &Target<'_, E>,
    ) -> Result<bool, RebuildError> {
        if !matches!(outcome, Outcome::Different { .. }) {
            return Ok(false);
        }
        // The build has changed its own tree, so this needs a new one.
        let build_dir = self.build_dir()?;
        match lay_out(candidate, target.ecosystem, target.release, &build_dir).await {
            Ok(_) => Ok(!self.take_form(Form::AsPublished, &build_dir, target.release).await?.is_empty()),
            Err(_) => Ok(false),
        }
    }

    /// Lays out a candidate in a new build directory. Returns `None` if it is no source of the release.
    async fn fresh_source<E: Ecosystem>(
        &self,
        candidate: &Candidate,
        target: &Target<'_, E>,
        record: &mut Record,
        search: &mut Search<E::Attempt>,
    ) -> Result<Option<(BuildDir, LaidOut<E::Manifest>)>, RebuildError> {
        let build_dir = self.build_dir()?;
        let laid_out = lay_out(candidate, target.ecosystem, target.release, &build_dir).await;
        record.lap("resolve");
        Ok(laid_out.map_err(|error| search.miss(&candidate.source.uri, error)).ok().map(|laid_out| (build_dir, laid_out)))
    }

    /// Makes one attempt of a search.
    async fn add_trial<E: Ecosystem>(
        &self,
        setup: &Setup<'_, E>,
        target: &Target<'_, E>,
        record: &mut Record,
        search: &mut Search<E::Attempt>,
    ) -> Result<Trial, RebuildError> {
        let of_form = self.take_form(search.form, setup.build_dir, target.release).await?;
        let mut trial = self.trial(setup, target, record).await?;
        if trial.repeated(setup.earlier).is_none() {
            trial.assists.extend(of_form);
            search.add(setup.attempt, trial.clone());
            search.attempts.last().into_iter().for_each(|attempt| target.progress.attempted(attempt));
        }
        Ok(trial)
    }

    pub(super) fn build_dir(&self) -> Result<BuildDir, RebuildError> {
        self.context.build_dir(self.context.limits.clone()).map_err(RebuildError::disk("creating a folder for the build"))
    }

    pub(super) async fn trial<E: Ecosystem>(
        &self,
        setup: &Setup<'_, E>,
        target: &Target<'_, E>,
        record: &mut Record,
    ) -> Result<Trial, RebuildError> {
        let mut trial = Trial::in_folder(setup.candidate, &setup.laid_out.folder);
        match self.make(&mut trial, setup, target, record).await {
            Ok(Made::File(built, before)) => {
                target.progress.step(Step::Compare, built.name.as_str());
                let compared = self.compared(target.release, &built).await?;
                record.lap("compare");
                trial.intermediates = self.intermediates(before, setup.build_dir, target.release, &built).await;
                record.lap("intermediates");
                if matches!(compared.outcome, Outcome::Different { .. }) {
                    trial.assists.extend(setup.lack_of_history());
                }
                Ok(trial.compared(built, compared))
            }
            Ok(Made::Repetition(earlier)) => Ok(earlier.clone()),
            Err(error) => Ok(trial.failed(RebuildError::unless_failure(error)?)),
        }
    }

    async fn make<'s, E: Ecosystem>(
        &self,
        trial: &mut Trial,
        setup: &Setup<'s, E>,
        target: &Target<'_, E>,
        record: &mut Record,
    ) -> Result<Made<'s>, BuildError> {
        let Target { ecosystem, release, progress, .. } = target;
        let Setup { candidate, laid_out, attempt, build_dir, earlier } = *setup;
        trial.assists.extend(target.recipe.map(|supplied| supplied.assist.clone()));
        let plan = ecosystem.plan_with(release, candidate, laid_out, attempt, target.recipe.map(|supplied| &supplied.recipe)).await;
        record.lap("plan");
        let plan = plan?;
        trial.described = ecosystem.describe(&plan);
        trial.assists.extend(trial.described.assists.iter().cloned());
        progress.step(Step::Fetch, &trial.described.words);
        build_dir.hand_over()?;
        let at_first = before(build_dir, E::GIVEN, Given::LaidOut).await;
        record.lap("intermediates");
        let inputs = ecosystem.fetch(release, build_dir, &plan).await;
        record.lap("fetch");
        trial.take(inputs?);
        if let Some(release) = record.forbidden(&release.way.without, trial) {
            let summary = format!("the build uses {release}, which it must go without");
            return Err(Failure::found(Phase::Fetch, summary).into());
        }
        trial.recipe = ecosystem.recipe(&plan).map(|recipe| trial.with_inputs(&recipe));
        if let Some(same) = trial.repeated(earlier) {
            return Ok(Made::Repetition(same));
        }
        let before = before(build_dir, E::GIVEN, Given::Fetched).await.or(at_first);
        record.lap("intermediates");
        progress.step(Step::Build, release.file.as_str());
        let built = ecosystem.rebuild(release, build_dir, &plan).await;
        record.lap("build");
        Ok(Made::File(built?, before))
    }

    /// Ends a trial with a file that the node itself packs, on another thread. `activity` names that work in an error of this machine.
    pub(super) async fn packed<F>(
        &self,
        trial: Trial,
        release: &Release<F>,
        activity: &str,
        pack: impl FnOnce() -> io::Result<Vec<u8>> + Send + 'static,
    ) -> Result<Trial, RebuildError> {
        let (cache, name) = (self.cache().clone(), release.file.clone());
        let store = move || pack().and_then(|bytes| Ok(Built::by_node(name, cache.put(&bytes)?.0, bytes.len() as u64)));
        match tokio::task::spawn_blocking(store).await.map_err(io::Error::other).flatten() {
            Ok(built) => {
                let compared = self.compared(release, &built).await?;
                Ok(trial.compared(built, compared))
            }
            Err(error) if is_ours(&error) => Err(RebuildError::disk(activity)(error)),
            Err(error) => Ok(trial.failed(Failure::found(Phase::Build, format!("cannot pack the members again: {error}")))),
        }
    }

    async fn compared<F>(&self, release: &Release<F>, built: &Built) -> Result<rebuilt::Comparison, RebuildError> {
        Ok(rebuilt::compare_cached(self.cache(), &release.with_facts(()), built.digest).await?)
    }
}

pub(super) async fn lay_out<E: Ecosystem>(
    candidate: &Candidate,
    ecosystem: &E,
    release: &Release<E::Facts>,
    build_dir: &BuildDir,
) -> Result<LaidOut<E::Manifest>, ResolveError> {
    let tree = build_dir.source();
    let time = candidate.lay_out(&tree).await?;
    if candidate.source.kind == SourceKind::Git {
        let (tree, path, name) = (tree.clone(), release.path.clone(), release.file.clone());
        tokio::task::spawn_blocking(move || large_files::fill(&tree, &path, name.as_str())).await.map_err(io::Error::other)??;
    }
    let (folder, manifest) = ecosystem.find(release, candidate, &tree)?;
    Ok(LaidOut { folder, manifest, time })
}

impl<E: Ecosystem> Setup<'_, E> {
    /// Names what the build has asked git in vain.
    fn lack_of_history(&self) -> Option<Assist> {
        let asked = Vec::from_iter(git_trace::asked_for_history(&self.build_dir.source(), self.candidate.source.reference.is_some()));
        (!asked.is_empty()).then(|| assist(NO_HISTORY, &asked.join(" "), "the build asks git about earlier commits, and had only its own"))
    }
}

impl<A: Clone + Display> Search<A> {
    fn new(form: Form, only: Option<A>) -> Self {
        Self {
            only,
            is_written: false,
            approach: None,
            form,
            best: None,
            closest: 0,
            futile: Futile::default(),
            misses: Vec::new(),
            attempts: Vec::new(),
            violations: Vec::new(),
            differing: Vec::new(),
            temporary: None,
        }
    }

    fn miss(&mut self, what: &str, error: ResolveError) {
        self.misses.push(format!("{what}: {}", describe(&error)));
        if error.is_temporary() {
            self.interrupt(RebuildError::Resolve(Box::new(error)));
        }
    }

    /// Records a temporary failure. One that follows a built file cannot hide what that file shows.
    fn interrupt(&mut self, error: RebuildError) {
        if self.best.as_ref().is_none_or(|best| best.built.is_none()) {
            self.temporary = Some(error);
        }
    }

    fn add(&mut self, attempt: &A, mut trial: Trial) {
        self.attempts.push(json!({
            "source": trial.description(),
            "attempt": if self.is_written { self.form.words(&"recipe=written") } else { self.form.words(attempt) },
            "result": trial.outcome.class(),
            "level": trial.outcome.level(),
            "rebuilt": trial.outcome.rebuilt().map(|rebuilt| rebuilt.digest),
            "failed": trial.failure(),
        }));
        self.violations.extend(trial.violations.iter().filter(|v| !self.violations.contains(v)).cloned().collect::<Vec<_>>());
        if let Some((_, stronger)) = self.differing.iter().find(|(source, _)| *source != trial.source) {
            let reason = "a stronger source was built first and differs from the published file".to_owned();
            trial.assists.push(Assist { name: "weaker-source".to_owned(), value: stronger.clone(), reason });
        }
        let is_known = self.differing.iter().any(|(source, _)| *source == trial.source);
        if trial.built.is_some() && matches!(trial.outcome, Outcome::Different { .. }) && !is_known {
            self.differing.push((trial.source.clone(), trial.description()));
        }
        // A violation must be reported, unless another attempt gave a file.
        let is_violation = |trial: &Trial| matches!(trial.outcome, Outcome::SandboxViolation { .. });
        let is_better = |best: &Trial| {
            let is_graver = is_violation(&trial) && !is_violation(best) && best.built.is_none();
            rank(&trial.outcome) < rank(&best.outcome) || is_graver || trial.got_further(best)
        };
        if self.best.as_ref().is_none_or(is_better) {
            self.closest = self.attempts.len() - 1;
            self.approach = Some(Approach { form: self.form, attempt: attempt.clone() });
            self.best = Some(trial);
        }
    }

    /// Whether a repository, or an archive made from one, was built and differs from the published file.
    fn repository_differs(&self) -> bool {
        self.differing.iter().any(|(source, _)| source.kind != SourceKind::SourceDistribution)
    }

    /// Whether the best outcome holds whatever a source would give that could not be had.
    fn is_certain(&self) -> bool {
        let certain = |outcome: &Outcome| {
            matches!(outcome, Outcome::Identical { .. } | Outcome::Equivalent { .. } | Outcome::SandboxViolation { .. })
        };
        self.best.as_ref().is_some_and(|best| certain(&best.outcome))
    }

    fn is_enough(&self) -> bool {
        // 2 is an equal normal form.
        self.best.as_ref().is_some_and(|best| rank(&best.outcome) <= 2)
    }

    /// Whether the bytes are equal, so that no attempt can do better. For an equivalent file, an ecosystem may still try another
    /// toolchain.
    fn is_identical(&self) -> bool {
        self.best.as_ref().is_some_and(|best| rank(&best.outcome) == 0)
    }

    fn end<F>(mut self, release: &Release<F>, record: &Record) -> Searched<A> {
        Searched { approach: self.approach.take(), finding: self.finding(release, record) }
    }

    fn finding<F>(mut self, release: &Release<F>, record: &Record) -> Finding {
        if let Some(mut best) = self.best {
            // A built file names its attempt by its digest.
            if best.built.is_none() {
                self.attempts[self.closest]["isClosest"] = json!(true);
                if let Some(recipe) = best.described.parameters.remove("recipe") {
                    self.attempts[self.closest]["recipe"] = recipe;
                }
            }
            best.violations = self.violations;
            return record.finding_of(release, best, &self.attempts, now());
        }
        let summary = self.misses.join("\n").chars().take(1500).collect();
        let outcome = Outcome::SourceUnavailable { summary };
        record.unbuilt(release, outcome)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use std::path::PathBuf;

    use super::*;
    use quorate_proto::Digest;
    use quorate_proto::comparison::{Difference, DifferenceClass, Executable};
    use quorate_proto::result::{DifferenceList, Phase, RebuiltFile};

    fn differs_in(member: &str) -> Outcome {
        let class = DifferenceClass::Content;
        let difference = Difference { member: member.to_owned(), class, executable: Executable::Data, published: None, rebuilt: None };
        Outcome::Different {
            rebuilt: RebuiltFile { digest: Digest::of(b""), size_bytes: 0, normal: None },
            published_normal: None,
            differences: DifferenceList { count: 1, members: vec![difference], report: None },
        }
    }

    fn trial(reference: &str, outcome: Outcome) -> Trial {
        let source = Source {
            kind: SourceKind::Git,
            uri: "https://github.com/o/demo".to_owned(),
            commit: None,
            tree: None,
            reference: Some(reference.to_owned()),
            directory: None,
            digest: None,
            found_by: quorate_proto::result::FoundBy::Tag,
            evidence: None,
            signature: None,
        };
        let built = outcome.rebuilt().map(|rebuilt| Built {
            name: "demo-1.0-py3-none-any.whl".parse().unwrap(),
            digest: rebuilt.digest,
            size_bytes: 0,
            violations: Vec::new(),
            assists: Vec::new(),
        });
        let material = quorate_inspect::source::Material::Archive { path: PathBuf::new(), name: String::new() };
        let candidate = Candidate { source, material, time: None, fetched_from: None, directory: None, lacks: Vec::new() };
        Trial { built, outcome, ..Trial::of(&candidate) }
    }

    #[test]
    fn a_second_tag_that_fits_better_says_that_the_first_one_differs() {
        let same = || Outcome::Identical { rebuilt: RebuiltFile { digest: Digest::of(b""), size_bytes: 0, normal: None } };
        let assists = |references: [&str; 2]| {
            let mut search = Search::<&str>::new(Form::default(), None);
            search.add(&"direct", trial(references[0], differs_in("demo/__init__.py")));
            search.add(&"direct", trial(references[1], same()));
            let best = search.best.unwrap();
            assert!(matches!(best.outcome, Outcome::Identical { .. }));
            best.assists.iter().map(|assist| assist.name.clone()).collect::<Vec<_>>()
        };
        assert_eq!(assists(["refs/tags/v1.0", "refs/tags/1.0"]), ["weaker-source"]);
        // Another toolchain for the same commit is not another source.
        assert_eq!(assists(["refs/tags/v1.0", "refs/tags/v1.0"]), [""; 0]);
    }

    #[test]
    fn the_publishers_upload_does_not_outweigh_a_repository_that_differs() {
        let mut search = Search::<&str>::new(Form::default(), None);
        let mut upload = trial("", differs_in("demo/__init__.py"));
        upload.source.kind = SourceKind::SourceDistribution;
        search.add(&"direct", upload);
        assert!(!search.repository_differs());
        search.add(&"direct", trial("refs/tags/v1.0", differs_in("demo/__init__.py")));
        assert!(search.repository_differs());
    }

    #[test]
    fn the_failure_that_reached_the_later_phase_is_reported_and_all_are_listed() {
        let failed = |phase, summary: &str| Outcome::BuildFailed { phase, summary: summary.to_owned() };
        let mut search = Search::<&str>::new(Form::default(), None);
        search.add(&"then", trial("refs/tags/v1.0", failed(Phase::Fetch, "no matching version")));
        search.add(&"today", trial("refs/tags/v1.0", failed(Phase::Build, "unexpected token")));
        search.add(&"lowest", trial("refs/tags/v1.0", failed(Phase::Fetch, "no such version")));
        let failures: Vec<_> = search.attempts.iter().map(|attempt| attempt["failed"].as_str().unwrap().to_owned()).collect();
        assert_eq!(failures, ["fetch: no matching version", "build: unexpected token", "fetch: no such version"]);
        assert_eq!((search.closest, search.best.unwrap().outcome), (1, failed(Phase::Build, "unexpected token")));
    }

    #[test]
    fn the_violation_that_came_furthest_is_reported_and_not_the_last() {
        let escaped = |phase| Outcome::SandboxViolation { phase, summary: String::new() };
        let mut search = Search::<&str>::new(Form::default(), None);
        for phase in [Phase::Fetch, Phase::Build, Phase::Fetch] {
            search.add(&"direct", trial("refs/tags/v1.0", escaped(phase)));
        }
        assert_eq!((search.closest, search.best.unwrap().outcome), (1, escaped(Phase::Build)));
    }

    #[test]
    fn the_attempt_with_fewer_differences_is_reported_for_the_same_source_only() {
        let differs = |count| match differs_in("demo/__init__.py") {
            Outcome::Different { rebuilt, published_normal, differences } => {
                Outcome::Different { rebuilt, published_normal, differences: DifferenceList { count, ..differences } }
            }
            other => other,
        };
        let reported = |second: (&str, u32)| {
            let mut search = Search::<&str>::new(Form::default(), None);
            search.add(&"direct", trial("refs/tags/v1.0", differs(3)));
            search.add(&"direct", trial(second.0, differs(second.1)));
            let Outcome::Different { differences, .. } = search.best.unwrap().outcome else { panic!() };
            differences.count
        };
        assert_eq!([("refs/tags/v1.0", 2), ("refs/tags/v1.0", 4), ("refs/tags/1.0", 2)].map(reported), [2, 3, 3]);
    }

    #[test]
    fn a_full_disk_is_not_a_missing_source() {
        let mut search = Search::<&str>::new(Form::default(), None);
        search.miss("git", ResolveError::None("no tag".to_owned()));
        assert!(search.temporary.is_none());
        search.miss("git", ResolveError::Disk(std::io::ErrorKind::StorageFull.into()));
        assert!(matches!(search.temporary, Some(RebuildError::Resolve(_))));
    }
}
