//! The work on one package: chooses its files, accounts for them, and builds those whose account is not their result.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use quorate_engine::pipeline::time_limit::within;
use quorate_engine::pipeline::{self, Step};
use quorate_engine::pipeline::{Disposition, Engine, Job, RebuildError};
use quorate_lockfile::Entry;
use quorate_node::attest::Finding;
use quorate_proto::account::{Account, Conclusion};
use quorate_proto::result::Outcome;
use quorate_proto::track_record::Weight;
use quorate_proto::{Digest, Purl, Timestamp};
use quorate_report::{Facts, Row, Substitute};
use quorate_scan::failure::{Failure, out_of_time};
use quorate_scan::files;
use quorate_scan::findings::Findings as _;
use quorate_scan::progress::Line;
use quorate_tally::advisories::Advisories;

use super::first::Sighting;
use super::known::Audit;
use super::memo::Try;
use crate::cli::rebuild::word;

/// One package, however many files name it.
pub(super) struct Task {
    audit: Arc<Audit>,
    pub(super) package: Purl,
    entries: Vec<Entry>,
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

/// Shows the steps of a rebuild in the line of its package.
struct StepLine(Line);

impl pipeline::Progress for StepLine {
    fn step(&self, step: Step, _detail: &str) {
        self.0.show(word(step));
    }
}

impl Task {
    pub(super) fn new(audit: Arc<Audit>, package: Purl, entries: Vec<Entry>) -> Self {
        let (builds, words, sighting) = (Vec::new(), BTreeSet::new(), Sighting::Stored);
        Self { audit, package, entries, builds, sighting, weight: (false, 0), spent: Duration::ZERO, published: None, words, failure: None }
    }

    /// Whether each installed file has a lasting result.
    pub(super) fn is_settled(&self) -> bool {
        let may_have_more = files::may_have_unpinned(&self.entries);
        let is_known = self.audit.has(&self.package, &self.installed()) && !self.audit.lacks_bytes(&self.package);
        is_known && (!may_have_more || self.audit.memo.is_listed(&self.package, now()))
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
        let audit = Some(&self.audit).filter(|audit| !audit.allows_unverified)?;
        let known = audit.conclusions(&self.package);
        let facts = Facts { policy: audit.results.policy(), advisories: &Advisories::default(), known: &known };
        let name = self.entries.iter().filter(|entry| self.failure.is_none() && entry.has_several_files()).find_map(|entry| {
            let row = Row::of_choice("", entry, facts, &self.audit.choice(entry));
            let is_wanted = row.is_unverified_as_usual();
            let open = row.other_files.into_iter().filter(|file| is_wanted && !audit.has(&self.package, &[file.digest].into()));
            open.filter_map(|file| file.name).find(|name| Substitute::can_be(name))
        })?;
        Some(Job { file: Some(name.parse().ok()?), ..Job::of(self.package.clone()) })
    }

    /// Returns why the package has no result, if it has none.
    pub(super) fn failure(&self) -> Option<Failure> {
        let error = self.failure.as_ref()?;
        let of_rebuild = |cause: &RebuildError| Failure::new(format!("{error:#}"), is_outage(cause));
        Some(error.downcast_ref().map_or_else(|| Failure::of(error), of_rebuild))
    }

    /// Runs both passes again, for the files that still have no result.
    pub(super) async fn retry(self, engine: Arc<Engine>, line: Line) -> Self {
        let task = Self { words: self.words, published: self.published, ..Self::new(self.audit, self.package, self.entries) };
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
        let chosen = if let Some(chosen) = files::without_index(&self.package, &self.entries)? {
            chosen
        } else {
            let listed = engine.python_files(&self.package).await?;
            self.audit.memo.listed(&self.package, listed.iter().map(|(name, digest)| (*digest, name.to_string())).collect(), now());
            files::among_listed(listed, &self.entries, &self.installed(), |digests| self.audit.has(&self.package, digests))?
        };
        Ok(chosen.into_iter().map(|file| Job { file, ..Job::of(self.package.clone()) }).collect())
    }

    fn sign(&mut self, finding: Finding) -> anyhow::Result<()> {
        files::require_available(&finding.outcome)?;
        let accusation = finding.account.as_ref().map(|account| account.conclusion).filter(|conclusion| conclusion.accuses());
        self.words.insert(accusation.map_or(finding.outcome.class(), Conclusion::name));
        self.words.extend(finding.account.as_deref().and_then(Account::departure).map(Weight::name));
        self.published = self.published.max(finding.registry.published_at);
        self.audit.results.sign(finding)
    }

    /// The digests of the files to judge. Empty if the release has one file, and that is not pinned by SHA-256.
    fn installed(&self) -> BTreeSet<Digest> {
        files::installed(&self.entries, |entry| self.audit.choice(entry))
    }

    fn settings(&self) -> Digest {
        let pinned: Vec<_> = self.entries.iter().map(Entry::sha256).collect();
        Digest::of(format!("{} {:?} {pinned:?}", self.audit.settings, self.audit.project.target.name()).as_bytes())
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
