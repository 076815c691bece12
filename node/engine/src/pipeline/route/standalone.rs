//! The route of a release file or image, which has no package registry to name its source. SPEC build-types.

mod commit;
mod file;
mod image;

use quorate_images::Image;
use quorate_inspect::definition::Field;
use quorate_inspect::git::address::repository;
use quorate_inspect::memory::Origin;
use quorate_inspect::release::Release;
use quorate_proto::Purl;
use quorate_proto::account::{Origins, Report};
use quorate_proto::result::{NotAttemptedReason, Outcome};
use quorate_provenance::Subject;
use quorate_rules::judge::case::{Case, FileForm, RebuildFacts, Weighing};
use quorate_rules::judge::source_status::{CommitMatch, CommitPresence, SourceStatus};
use quorate_rules::judge::{Need, Ruling};
use quorate_rules::report::draft::AccountDraft;

use super::{Route, conclude, facts_of};
use crate::ecosystem::assist;
use crate::finding::Finding;
use crate::pipeline::attested::{since_origin, with_provenance};
use crate::pipeline::record::Record;
use crate::pipeline::{Engine, Job, Progress, RebuildError, Step, now, ordered};
use commit::{FoundCommit, NoCommit};
use image::ImageBuild;

/// The types of their package URLs.
pub(in crate::pipeline) const FILE: &str = "generic";
pub(in crate::pipeline) const IMAGE: &str = "oci";

/// A published file or image on this machine.
struct Published {
    release: Release<Option<Image>>,
    /// The documents of its provenance, and the digests by which they may name it.
    documents: Vec<Vec<u8>>,
    digests: Vec<String>,
    /// The repository that is a part of its name.
    own: Option<String>,
    /// The repository that it names itself.
    named_repository: Option<String>,
    /// The commit that it names itself.
    named_commit: Option<String>,
}

struct StandaloneRoute<'a> {
    engine: &'a Engine,
    release: &'a Release<Option<Image>>,
    repository: Option<String>,
    commit: Result<FoundCommit, NoCommit>,
    /// Why the caller wants no build.
    refusal: Option<NotAttemptedReason>,
    progress: &'a dyn Progress,
    made: Option<Made>,
    /// The first build of an image, until its control is built.
    image_build: Option<ImageBuild>,
}

/// What a rebuild has shown.
struct Made {
    finding: Finding,
    facts: RebuildFacts,
    weighing: Option<Weighing>,
    members: Origins,
    report: Report,
}

impl Engine {
    pub(in crate::pipeline) async fn standalone(
        &self,
        job: &Job,
        refusal: Option<NotAttemptedReason>,
        provenance: &[Vec<u8>],
        progress: &dyn Progress,
    ) -> Result<Finding, RebuildError> {
        let build_type = match job.package.package_type() {
            FILE => "urn:quorate:build/generic/v1",
            IMAGE => "urn:quorate:build/oci/v1",
            _ => return Err(RebuildError::Ecosystem(Box::new(job.package.clone()))),
        };
        let mut record = Record::begin(now(), build_type, self.host().await?);
        progress.step(Step::Release, &job.package.to_string());
        let mut published =
            if job.package.package_type() == FILE { self.published_file(job).await? } else { self.published_image(job).await? };
        published.documents.extend_from_slice(provenance);
        record.lap("release");

        let release = &mut published.release;
        let names = [release.package.clone(), plain(&job.package)];
        let definition = names.iter().find_map(|name| self.context.definitions.find(name, &release.file));
        release.settings =
            definition.iter().flat_map(|one| &one.overrides).map(|change| (change.field.clone(), change.to.clone())).collect();
        release.settings.extend(job.way.commit.iter().map(|commit| (Field::Commit, commit.clone())));

        let release = &published.release;
        let remembered = self.recall_origin(&release.package)?;
        let repository = self.repository_of(job, &published, remembered.as_ref());
        let claim = self.inspector.claim_for(&published.documents, published.subject(), repository.as_deref());
        progress.step(Step::Resolve, repository.as_deref().unwrap_or("none"));
        let commit = Box::pin(self.commit_of(job, &published, repository.as_deref(), claim.as_ref())).await?;
        let committed_at = commit.as_ref().ok().and_then(|commit| commit.candidate.time);
        record.lap("resolve");

        let route = StandaloneRoute {
            engine: self,
            release,
            repository: repository.clone(),
            commit,
            refusal,
            progress,
            made: None,
            image_build: None,
        };
        let mut finding = conclude(route, &mut record).await?;
        finding.assists.extend(definition.map(|one| assist("definition", &one.digest.to_string(), &one.reason)));
        if let Some(repository) = repository.filter(|_| finding.outcome.reproduces() && job.way.is_usual()) {
            let version = job.package.version().unwrap_or_default().to_owned();
            let provenance = claim.as_ref().map(|claim| claim.attested.state);
            self.keep_origin(&release.package, &Origin::new(repository, version, committed_at, provenance))?;
        }
        let earlier = remembered.filter(|known| known.precedes(committed_at));
        if let Some(attested) = since_origin(earlier.as_ref(), claim.map(|claim| claim.attested)) {
            finding = with_provenance(attested, job.way.is_usual() && definition.is_none(), finding);
        }
        Ok(record.close(ordered::marked(&job.way, finding), now()))
    }

    /// Chooses the repository. What the publisher claims counts only if nothing else names one.
    fn repository_of(&self, job: &Job, published: &Published, remembered: Option<&Origin>) -> Option<String> {
        let established = [
            published.release.settings.get(&Field::Repository).cloned(),
            published.own.clone(),
            job.package.qualifier("vcs_url").map(str::to_owned),
            remembered.map(|known| known.repository.clone()),
        ];
        let attested = || self.claim(&published.documents, published.subject())?.attested.repository;
        let address = established.into_iter().flatten().next().or_else(attested).or_else(|| published.named_repository.clone())?;
        Some(repository(&address).unwrap_or(address))
    }
}

impl Published {
    fn subject(&self) -> Subject<'_> {
        Subject { name: self.release.file.as_str(), digests: &self.digests }
    }
}

impl Route for StandaloneRoute<'_> {
    fn case(&self) -> Case {
        let presence = self.commit.as_ref().map_or_else(|lack| lack.presence, |_| CommitPresence::Commit(CommitMatch::Versioned));
        Case {
            is_hidden: self.obstacle().is_some(),
            rebuild: self.made.as_ref().map(|made| made.facts),
            weighing: self.made.as_ref().and_then(|made| made.weighing),
            ..Case::of(FileForm::Copy, SourceStatus::alone(presence))
        }
    }

    fn obstacle(&self) -> Option<&str> {
        self.commit.as_ref().err().filter(|lack| lack.is_hidden).map(|lack| lack.reason.as_str())
    }

    async fn collect(&mut self, need: Need, record: &mut Record) -> Result<(), RebuildError> {
        let Ok(FoundCommit { candidate, .. }) = &self.commit else { return Ok(()) };
        let candidate = &candidate.clone();
        let made = match (self.refusal, &self.release.facts) {
            (Some(reason), _) => Made::of(record.unbuilt(self.release, Outcome::NotAttempted { reason })),
            (None, Some(_)) if need == Need::Control => Box::pin(self.control_image(candidate, record)).await?,
            (None, Some(image)) => Box::pin(self.rebuild_image(image, candidate, record)).await?,
            (None, None) => Box::pin(self.rebuild_file(candidate, record)).await?,
        };
        self.made = Some(made);
        Ok(())
    }

    async fn finding(&mut self, ruling: Ruling, record: &mut Record) -> Result<Finding, RebuildError> {
        Ok(match &self.made {
            Some(made) => made.finding.clone(),
            None => record.unbuilt(self.release, Outcome::SourceUnavailable { summary: self.reason(ruling) }),
        })
    }

    fn reason(&self, _: Ruling) -> String {
        match &self.commit {
            Ok(_) => "the file matches its rebuild, but not all its members are those of the commit".to_owned(),
            Err(lack) => lack.reason.clone(),
        }
    }

    async fn draft(self, _: Ruling, _: &Outcome) -> Result<Option<AccountDraft>, RebuildError> {
        let mut draft = AccountDraft { repository: self.repository, ..AccountDraft::default() };
        if let Ok(commit) = self.commit {
            draft.commit = commit.candidate.source.commit;
            draft.off_branch = commit.is_off_branch;
        }
        if let Some(made) = self.made {
            draft.members = made.members;
            draft.report = made.report;
        }
        Ok(Some(draft))
    }
}

impl Made {
    /// An attempt that has compared no members.
    fn of(finding: Finding) -> Self {
        Self { facts: facts_of(&finding), finding, weighing: None, members: Origins::default(), report: Report::default() }
    }
}

/// The name without the qualifiers that only say where to look, so that votes count together however the file was asked for.
fn plain(package: &Purl) -> Purl {
    ["arch", "download_url", "provenance_url", "vcs_url"].into_iter().fold(package.clone(), Purl::without_qualifier)
}
