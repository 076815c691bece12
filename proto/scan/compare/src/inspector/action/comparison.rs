//! Collects the facts about an action's release for the judge: its commit, the files that run, and the previous release.

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use quorate_proto::account::{Predecessor, Report};
use quorate_proto::action::{ActionRef, CommitId, VersionTag};
use quorate_proto::result::{FoundBy, NotAttemptedReason, Outcome, RebuiltFile, RegistryView};
use quorate_proto::{ArtifactId, FileName, Purl};
use quorate_rules::judge::case::{Case, Code, FileForm, RebuildFacts, Signals, Unexplained};
use quorate_rules::judge::source_status::{CommitMatch, CommitPresence, SourceStatus};
use quorate_rules::judge::{Judgement, judge};
use quorate_rules::releases::SETTLED;
use quorate_rules::report::draft::AccountDraft;
use quorate_rules::signals::{Observations, detect, merged};
use quorate_rules::upgrade::checks::FileChecks;

use super::repository::ActionRepository;
use super::resolve::Located;
use super::{ActionCode, action_reference, problem};
use crate::error::InspectError;
use crate::git::Reach;
use crate::inspection::{ActionRelease, Inspection};
use crate::inspector::Inspector;
use crate::notes::now;
use crate::source::Candidate;

/// The most earlier releases that are read in order to find one that has the action.
const EARLIER_MAX: usize = 3;
/// The most earlier releases whose dates are read in order to find one that is not recent.
const RECENT_MAX: usize = 16;

/// Everything that is known about an action's release before the judge is asked.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ActionComparison {
    /// The action at its commit, under its canonical version.
    pub artifact: ArtifactId,
    /// Stands in for what a registry would say. Git has no upload time.
    pub registry: RegistryView,
    /// The facts for the judge, without a rebuild.
    pub case: Case,
    /// The evidence for the source comparison.
    pub draft: AccountDraft,
    /// The release. `None` if no branch or tag has its commit, or if its tag has moved to a commit without a readable action.
    pub release: Option<ActionRelease>,
    /// The nearest earlier release that has the action at another commit, and whose tag has not moved.
    pub previous: Option<ActionRelease>,
    /// The reason why `release` is `None`.
    pub reason: String,
}

impl Inspector {
    /// Collects the facts about an action. The version of `package` may be any commit, tag or branch.
    pub fn compare_action<'a>(
        &'a self,
        package: &'a Purl,
        file: Option<&'a FileName>,
    ) -> BoxFuture<'a, Result<ActionComparison, InspectError>> {
        Box::pin(async move {
            let reference = action_reference(package, file)?;
            let work = async { ActionRepository::open(self, reference.name()).await?.compare(&reference).await };
            self.in_job(package, Box::pin(work)).await
        })
    }

    /// Fetches all files of a release's commit, and returns it as a source that can be checked out.
    pub fn action_source<'a>(&'a self, release: &'a ActionRelease) -> BoxFuture<'a, Result<Candidate, InspectError>> {
        let work = async move {
            let revisions = self.services.git.current_revisions(&release.name.repository_url(), &self.services.cache).await?;
            let commit = revisions.fetched(release.commit.as_str()).await?;
            let commit = commit.ok_or_else(|| problem(&release.name, format!("the git host no longer has commit {}", release.commit)))?;
            revisions.complete(&commit).await?;
            Ok(Candidate { lacks: revisions.lacks(&commit).await?, ..release.candidate.clone() })
        };
        Box::pin(self.in_job(&release.artifact.slot.package, Box::pin(work)))
    }
}

impl ActionRepository<'_> {
    async fn compare(&self, reference: &ActionRef) -> Result<ActionComparison, InspectError> {
        let located = self.under_moved_tag(reference, self.locate(reference, None).await?)?;
        if located.reach == Reach::Nothing {
            return self.without_commit(&located).await;
        }
        let previous = Box::pin(self.previous(&located)).await?;
        let release = match self.release(&located.version, &located.commit, previous.as_ref().map(|previous| &previous.code)).await {
            Err(InspectError::Action { reason, .. }) if located.moved.is_some() => return Ok(self.unreadable_move(&located, reason)),
            release => release?,
        };

        let history = Box::pin(self.history(&located, &release, previous.as_ref())).await?;
        let mut record = detect(Observations::Action(&history));
        if let Some(previous) = previous.as_ref().filter(|_| located.moved.is_none()) {
            for base in Box::pin(self.older_bases(&release, previous)).await? {
                let since_base = Box::pin(self.history(&located, &release, Some(&base))).await?;
                record = merged(record, detect(Observations::Action(&since_base)).departures);
            }
        }

        let status = SourceStatus {
            predecessor: previous.as_ref().map(|_| CommitMatch::Versioned),
            ..SourceStatus::alone(CommitPresence::Commit(CommitMatch::Versioned))
        };
        let code = if release.code.is_checked() { Code::None } else { Code::Generated };
        let unexplained = Unexplained { code, ..Unexplained::default() };
        let case = Case { unexplained, track: Signals::of(Some(&record)), ..Case::of(FileForm::Copy, status) };
        let draft = AccountDraft {
            repository: Some(self.name.repository_url()),
            commit: Some(located.commit.to_string()),
            off_branch: history.has_left_branches,
            predecessor: previous.as_ref().map(ActionRelease::as_predecessor),
            members: release.code.origins(),
            track_record: Some(record),
            report: Report { changes: release.code.changes(), diffs: Vec::new() },
            ..AccountDraft::default()
        };
        let registry = self.registry_view(&located);
        Ok(ActionComparison { artifact: located.artifact, registry, case, draft, release: Some(release), previous, reason: String::new() })
    }

    /// Describes a pinned commit that no branch or tag has. Its files are not read, because anybody can have made it.
    async fn without_commit(&self, located: &Located) -> Result<ActionComparison, InspectError> {
        let Located { commit, .. } = located;
        let address = self.name.repository_url();
        let obstacle = match self.outdated_mirror() {
            Some(obstacle) if self.revisions.fetched(commit.as_str()).await?.is_none() => Some(obstacle),
            _ => None,
        };
        let case = Case {
            is_hidden: obstacle.is_some(),
            unexplained: Unexplained { code: Code::New, ..Unexplained::default() },
            ..Case::of(FileForm::Copy, SourceStatus::alone(CommitPresence::Absent))
        };
        let foreign = || format!("foreign-commit: no branch or tag of {address} contains commit {commit}, so it may come from a fork");
        Ok(ActionComparison {
            artifact: located.artifact.clone(),
            registry: self.registry_view(located),
            case,
            reason: obstacle.unwrap_or_else(foreign),
            draft: AccountDraft { repository: Some(address), ..AccountDraft::default() },
            release: None,
            previous: None,
        })
    }

    /// Finds the previous release. For a commit without a version, the releases in its history come first.
    async fn previous(&self, own: &Located) -> Result<Option<ActionRelease>, InspectError> {
        let version = VersionTag::of(&own.version);
        let mut earlier = self.tags.earlier(version, &own.commit);
        if version.is_none() && !self.is_branch_tip(&own.commit) {
            let merged: BTreeSet<_> = self.revisions.repository().tags_in_history(own.commit.as_str()).await?;
            earlier.sort_by_key(|(tag, _)| !merged.contains(*tag));
        }
        for (tag, commit) in earlier.into_iter().take(EARLIER_MAX) {
            match Box::pin(self.release(tag, commit, None)).await {
                Err(InspectError::Action { .. }) => {}
                release => return release.map(Some),
            }
        }
        Ok(None)
    }

    /// Returns further releases to compare with, so that a second release cannot make the change of the `previous` one look usual.
    ///
    /// These are the commit that the project has used, and the nearest release that was committed 14 days earlier. Anybody can set the
    /// date of a commit, so these comparisons only add signals.
    async fn older_bases(&self, own: &ActionRelease, previous: &ActionRelease) -> Result<Vec<ActionRelease>, InspectError> {
        let is_recent = |time: Option<i64>| {
            time.zip(own.candidate.time).is_some_and(|(its, own)| own.saturating_sub(its) < SETTLED.as_secs().cast_signed())
        };
        let mut bases = Vec::new();
        if is_recent(previous.candidate.time) {
            for (tag, commit) in self.tags.earlier(VersionTag::of(&own.version), &own.commit).into_iter().skip(1).take(RECENT_MAX) {
                let time = self.revisions.fetched(commit.as_str()).await?.map(|commit| commit.committed_at);
                bases = vec![(tag, commit.clone())];
                if !is_recent(time) {
                    break;
                }
            }
        }
        bases.extend(self.inspector.pinned.as_deref().and_then(|pinned| Some((pinned, self.base_commit(pinned)?))));
        let mut releases: Vec<ActionRelease> = Vec::new();
        for (version, commit) in bases {
            if releases.iter().chain([own, previous]).all(|known| known.commit != commit) {
                match Box::pin(self.release(version, &commit, None)).await {
                    Err(InspectError::Action { .. }) => {}
                    release => releases.push(release?),
                }
            }
        }
        Ok(releases)
    }

    async fn release(&self, version: &str, commit: &CommitId, previous: Option<&ActionCode>) -> Result<ActionRelease, InspectError> {
        let tag = self.revisions.tags.iter().find(|tag| tag.name == version && tag.commit == commit.as_str());
        if let Some(tag) = tag {
            self.revisions.fetch_tag(tag).await?;
        }
        let action = self.read(commit).await?;
        let code = self.code(&action, previous).await?;
        let found_by = if tag.is_some() { FoundBy::Tag } else { FoundBy::PublisherCommit };
        let mut candidate = self.revisions.candidate(&action.commit, found_by, tag, &self.inspector.services.git.keys).await?;
        candidate.source.directory = Some(self.name.path().to_owned()).filter(|path| !path.is_empty() && !self.name.is_workflow());
        Ok(ActionRelease {
            name: self.name.clone(),
            artifact: self.name.artifact(version, commit).map_err(|error| problem(self.name, error))?,
            version: version.to_owned(),
            commit: commit.clone(),
            candidate,
            entries: action.entries,
            code,
            definition: action.definition,
        })
    }

    pub(super) fn registry_view(&self, located: &Located) -> RegistryView {
        let size_bytes = self.name.descriptor(&located.commit).len() as u64;
        RegistryView { url: self.name.repository_url(), size_bytes, index_checksum: None, published_at: None, observed_at: now() }
    }
}

impl ActionRelease {
    fn as_predecessor(&self) -> Predecessor {
        let version = self.version.clone();
        Predecessor { version, digest: self.artifact.digest, commit: self.commit.to_string(), releases_with_commit: 1, control: None }
    }
}

impl ActionComparison {
    /// Asks the judge for the conclusion, and declines a rebuild. An action without generated code needs none: it is its own source.
    pub fn without_build(self) -> Result<Inspection, InspectError> {
        let Self { artifact, registry, mut case, draft, release, reason, .. } = self;
        let outcome = match &release {
            Some(release) if release.code.is_checked() => {
                Outcome::Identical { rebuilt: RebuiltFile { digest: artifact.digest, size_bytes: registry.size_bytes, normal: None } }
            }
            Some(_) => Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind },
            None => Outcome::SourceUnavailable { summary: reason.clone() },
        };
        case.rebuild = release.as_ref().map(|release| RebuildFacts::of(&outcome, Some(release.candidate.source.kind))).or(case.rebuild);
        let ruling = match judge(&case) {
            Judgement::Rules(ruling) => ruling,
            Judgement::Waits => return Err(InspectError::Hidden(reason)),
            Judgement::Needs(need) => unreachable!("the judge only needs {need:?} after a rebuild that differs"),
        };
        let (account, report) = draft.ruled(ruling).account(ruling.signed());
        Ok(Inspection {
            source: release.as_ref().map(|release| release.candidate.source.clone()),
            account: Some(account),
            report,
            checks: release.as_ref().map_or_default(|release| FileChecks::of_action(&release.code)),
            action: release.map(Box::new),
            ..Inspection::new(artifact, registry, ruling.withheld_outcome(|| reason).unwrap_or(outcome))
        })
    }
}
