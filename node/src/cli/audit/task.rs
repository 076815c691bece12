//! The work on one package: chooses its files, accounts for them, and builds those whose account is not their result.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use quorate_engine::pipeline::time_limit::within;
use quorate_engine::pipeline::{self, Step};
use quorate_engine::pipeline::{Disposition, Engine, Job, RebuildError};
use quorate_lockfile::Entry;
use quorate_lockfile::target::Choice;
use quorate_node::attest::Finding;
use quorate_proto::account::{Account, Conclusion};
use quorate_proto::result::{Outcome, uncounted};
use quorate_proto::track_record::Weight;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_report::{Facts, PackageResult, Substitute};
use quorate_scan::collect::known::KnownProject;
use quorate_scan::collect::rebuilds::WantedRelease;
use quorate_scan::select::files::{self, ChosenFile};
use quorate_scan::select::project::Packages;
use quorate_scan::work::failure::{Failure, out_of_time};
use quorate_scan::work::progress::Line;
use quorate_tally::advisories::Advisories;

use super::first::Sighting;
use super::memo::Try;
use super::shared::Audit;
use crate::cli::rebuild::word;

/// One package, however many files name it.
pub(super) struct Task {
    audit: Arc<Audit>,
    pub(super) package: Purl,
    wanted: Wanted,
    /// The files that wait for a build.
    builds: Vec<Job>,
    /// The gravest of the files' accounts.
    pub(super) sighting: Sighting,
    /// A guess of the time that the builds take: whether they generate members, and the size of the files.
    pub(super) weight: (bool, u64),
    spent: Duration,
    published: Option<Timestamp>,
    /// The outcomes so far, in a few words.
    words: BTreeSet<&'static str>,
    failure: Option<anyhow::Error>,
}

/// The files of a package that need a result.
enum Wanted {
    /// Those that the target installs for these entries of the project's dependency files.
    Installed(Arc<KnownProject>, Vec<Entry>),
    /// Those that a scan has chosen.
    Listed(WantedRelease),
}

/// Shows the steps of a rebuild in the line of its package.
struct StepLine(Line);

impl pipeline::Progress for StepLine {
    fn step(&self, step: Step, _detail: &str) {
        self.0.show(word(step));
    }
}

impl Task {
    /// Makes one task for each of a project's `packages`.
    pub(super) fn of_project(audit: &Arc<Audit>, known: &Arc<KnownProject>, packages: Packages) -> Vec<Self> {
        packages
            .into_iter()
            .map(|(package, entries)| Self::new(Arc::clone(audit), package, Wanted::Installed(Arc::clone(known), entries)))
            .collect()
    }

    pub(super) fn of_list(audit: &Arc<Audit>, release: WantedRelease) -> Self {
        Self::new(Arc::clone(audit), release.package.clone(), Wanted::Listed(release))
    }

    fn new(audit: Arc<Audit>, package: Purl, wanted: Wanted) -> Self {
        let (builds, words, sighting) = (Vec::new(), BTreeSet::new(), Sighting::Stored);
        Self { audit, package, wanted, builds, sighting, weight: (false, 0), spent: Duration::ZERO, published: None, words, failure: None }
    }

    /// Whether each installed file has a lasting result.
    pub(super) fn is_settled(&self) -> bool {
        let needs_registry = match &self.wanted {
            Wanted::Listed(release) => release.lacks_bytes,
            Wanted::Installed(known, entries) => {
                let may_have_more = files::may_have_unpinned(entries) && !self.audit.memo.is_listed(&self.package, now());
                may_have_more || known.lacks_bytes(&self.package, &self.conclusions(known), &self.audit.cache)
            }
        };
        !needs_registry && self.has(&self.installed())
    }

    /// Whether a pack or a network has a verdict on any file of the package.
    pub(super) fn has_verdicts(&self) -> bool {
        !self.given().is_empty()
    }

    /// Whether the same try was made a short while ago.
    pub(super) fn waits(&self) -> bool {
        self.audit.memo.waits(&self.package, self.settings(), now())
    }

    /// Whether nothing is left to build.
    pub(super) fn has_ended(&self) -> bool {
        self.builds.is_empty() && self.substitute().is_none()
    }

    /// The first pass. Signs the accounts that no build can change.
    pub(super) async fn account(self, engine: Arc<Engine>, _line: Line) -> Self {
        self.accounted(&engine).await
    }

    async fn accounted(mut self, engine: &Engine) -> Self {
        let began = Instant::now();
        let ended = tokio::time::timeout(self.audit.time_limit, self.account_files(engine)).await;
        self.spent = began.elapsed();
        if let Err(error) = ended.unwrap_or_else(|_| Err(out_of_time(self.audit.time_limit))) {
            self.sighting = self.sighting.clone().max(Sighting::Failed);
            self.failure = Some(error);
        }
        self
    }

    /// The second pass. Each result is signed and on disk before the next build begins.
    pub(super) async fn build(mut self, engine: Arc<Engine>, line: Line) -> Self {
        let line = Arc::new(StepLine(line));
        for job in std::mem::take(&mut self.builds) {
            let finding = self.rebuild(job, &engine, &line).await;
            if let Err(error) = finding.and_then(|finding| self.sign(finding)) {
                self.failure = Some(error);
                break;
            }
        }
        // The package has its answer without the substitute, so a failure of this build is not reported.
        if let Some(job) = self.substitute()
            && let Ok(finding) = self.rebuild(job, &engine, &line).await
            && !matches!(finding.outcome, Outcome::ArtifactUnavailable { .. })
        {
            self.failure = self.audit.results.sign(finding).err();
        }
        self
    }

    /// Rebuilds one file in the time that the package has left.
    async fn rebuild(&mut self, job: Job, engine: &Arc<Engine>, line: &Arc<StepLine>) -> anyhow::Result<Finding> {
        let (began, engine, line) = (Instant::now(), Arc::clone(engine), Arc::clone(line));
        let ended = within(self.audit.time_limit.saturating_sub(self.spent), async move { engine.rebuild(&job, &*line).await }).await;
        self.spent += began.elapsed();
        Ok(ended.map_err(|_| out_of_time(self.audit.time_limit))??)
    }

    /// The job for a pinned source distribution without a result, if the installed wheel is unverified as usual.
    fn substitute(&self) -> Option<Job> {
        // A scan passes such a wheel, so it needs no substitute.
        let Wanted::Installed(known, entries) = &self.wanted else { return None };
        let audit = Some(&self.audit).filter(|audit| !audit.allows_unverified && self.failure.is_none())?;
        let facts = Facts { policy: audit.results.policy(), advisories: &Advisories::default(), known: &self.conclusions(known) };
        let name = entries.iter().filter(|entry| entry.has_several_files()).find_map(|entry| {
            let result = Some(facts.weigh("", entry, &self.choice(known, entry))).filter(PackageResult::is_merely_unverified)?;
            let open = result.other_files.into_iter().filter(|file| !self.has(&[file.digest].into()));
            open.filter_map(|file| file.name).find(|name| Substitute::can_be(name))
        })?;
        Some(Job { file: Some(name.parse().ok()?), ..Job::of(self.package.clone()) })
    }

    /// Returns why the package has no result, if it has none.
    pub(super) fn failure(&self) -> Option<Failure> {
        let error = self.failure.as_ref()?;
        let of_rebuild = |cause: &RebuildError| {
            let mut failure = Failure::caused_by(error, is_outage(cause));
            if let RebuildError::Build(cause) = cause {
                failure.host = cause.host_problem();
            }
            failure
        };
        Some(error.downcast_ref().map_or_else(|| Failure::of(error), of_rebuild))
    }

    /// Runs both passes again, for the files that still have no result.
    pub(super) async fn retry(self, engine: Arc<Engine>, line: Line) -> Self {
        let task = Self { words: self.words, published: self.published, ..Self::new(self.audit, self.package, self.wanted) };
        task.accounted(&engine).await.build(engine, line).await
    }

    /// Notes when the package is to be tried again. Returns its outcomes in a few words, and why it has no result.
    pub(super) fn close(&self) -> (String, Option<Failure>) {
        let cause = self.failure.as_ref().and_then(anyhow::Error::downcast_ref::<RebuildError>);
        let failure = self.failure();
        // The user mends this machine, or sets a token or a proxy, and runs the command again at once.
        let is_own_fault = matches!(cause, Some(RebuildError::Sandbox(_) | RebuildError::Environment(_) | RebuildError::Disk { .. }));
        if is_own_fault || failure.as_ref().is_some_and(|failure| failure.host.is_some()) || self.is_settled() {
            self.audit.memo.release(&self.package);
        } else {
            let tried = Try { settings: self.settings(), at: now(), published: self.published, failure: failure.clone() };
            self.audit.memo.postpone(&self.package, tried);
        }
        let words = if self.words.is_empty() { "as before".to_owned() } else { self.words.iter().copied().collect::<Vec<_>>().join(", ") };
        (failure.as_ref().map_or(words, |failure| failure.text.clone()), failure)
    }

    async fn account_files(&mut self, engine: &Engine) -> anyhow::Result<()> {
        for job in self.jobs(engine).await? {
            let finding = match engine.account(&job).await {
                Ok(finding) => finding,
                Err(error) if error.disposition() == Disposition::Reject => return Err(error.into()),
                // The second pass asks again, and also takes a source from Debian.
                Err(_) => {
                    self.sighting = self.sighting.clone().max(Sighting::Failed);
                    self.builds.push(job);
                    continue;
                }
            };
            let is_final = !finding.lacks_build();
            let sighting = if is_final { Sighting::of_result(&finding) } else { Sighting::before_build(&finding) };
            self.weight = (self.weight.0 || sighting != Sighting::AllSource, self.weight.1 + finding.registry.size_bytes);
            self.sighting = self.sighting.clone().max(sighting);
            if is_final {
                self.sign(finding)?;
            } else {
                self.builds.push(job);
            }
        }
        Ok(())
    }

    /// One job for each installed file without a lasting result.
    async fn jobs(&self, engine: &Engine) -> anyhow::Result<Vec<Job>> {
        let chosen = match &self.wanted {
            Wanted::Listed(release) => {
                let open = release.files.iter().filter(|(_, digest)| digest.is_none_or(|digest| !self.has(&[digest].into())));
                open.map(|(name, _)| name.clone()).collect()
            }
            Wanted::Installed(_, entries) => match files::without_index(&self.package, entries)? {
                Some(chosen) => chosen,
                None => self.listed_by_index(entries, engine).await?,
            },
        };
        Ok(chosen.into_iter().map(|file| Job { file, ..Job::of(self.package.clone()) }).collect())
    }

    async fn listed_by_index(&self, entries: &[Entry], engine: &Engine) -> anyhow::Result<Vec<ChosenFile>> {
        let listed = engine.python_files(&self.package).await?;
        self.audit.memo.listed(&self.package, listed.iter().map(|(name, digest)| (*digest, name.to_string())).collect(), now());
        Ok(files::among_listed(listed, entries, &self.installed(), |digests| self.has(digests))?)
    }

    fn sign(&mut self, finding: Finding) -> anyhow::Result<()> {
        files::require_available(&finding.outcome)?;
        let accusation = finding.account.as_ref().map(|account| account.conclusion).filter(|conclusion| conclusion.accuses());
        let outcome = if uncounted::because(&finding.assists).is_some() { "does not count" } else { finding.outcome.class() };
        self.words.insert(accusation.map_or(outcome, Conclusion::name));
        self.words.extend(finding.account.as_deref().and_then(Account::departure).map(Weight::name));
        self.published = self.published.max(finding.registry.published_at);
        self.audit.results.sign(finding)
    }

    /// The digests of the files to judge. Empty if the release has one file, and that is not pinned by SHA-256.
    fn installed(&self) -> BTreeSet<Digest> {
        match &self.wanted {
            Wanted::Listed(release) => release.installed.clone(),
            Wanted::Installed(known, entries) => files::installed(entries, |entry| self.choice(known, entry)),
        }
    }

    /// The files that have a verdict from others.
    fn given(&self) -> BTreeSet<Digest> {
        match &self.wanted {
            Wanted::Listed(release) => release.given.clone(),
            Wanted::Installed(known, _) => known.given_digests(&self.package),
        }
    }

    /// Whether there is a lasting answer about each `pinned` file, or about the release if none is pinned.
    fn has(&self, pinned: &BTreeSet<Digest>) -> bool {
        let [own, due] = self.audit.results.digests(&self.package);
        let mut settled = &own | &self.given();
        settled.extend(self.audit.published.iter().filter(|artifact| artifact.slot.is_of(&self.package)).map(|artifact| artifact.digest));
        if pinned.is_empty() { !settled.is_empty() && due.is_subset(&settled) } else { pinned.is_subset(&settled) }
    }

    fn conclusions(&self, known: &KnownProject) -> Vec<quorate_tally::conclusion::Conclusion> {
        known.conclusions(&self.package, self.audit.results.conclusions(&self.package))
    }

    /// Divides the package's files into those that the target installs and the others.
    fn choice(&self, known: &KnownProject, entry: &Entry) -> Choice {
        known.project.choice(entry, &self.conclusions(known), &self.audit.memo.names(&self.package))
    }

    fn settings(&self) -> Digest {
        let wanted = match &self.wanted {
            Wanted::Listed(release) => format!("{:?} {:?}", release.files, release.installed),
            Wanted::Installed(known, entries) => {
                format!("{:?} {:?}", known.project.target.name(), entries.iter().map(Entry::sha256).collect::<Vec<_>>())
            }
        };
        Digest::of(format!("{} {wanted}", self.audit.settings).as_bytes())
    }
}

/// Whether the check itself failed, as opposed to a registry that lacks the package or a setting that hides its repository.
fn is_outage(error: &RebuildError) -> bool {
    match error {
        RebuildError::List { source, .. } => source.is_outage(),
        RebuildError::Waiting(_) | RebuildError::Ecosystem(_) | RebuildError::Lacking(_) => false,
        _ => true,
    }
}

fn now() -> Timestamp {
    SystemTime::now().into()
}
