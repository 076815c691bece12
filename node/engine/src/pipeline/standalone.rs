//! Finds the source of a release file or image, which has no package registry to tell. SPEC provenance: Sources.

mod file;
mod image;

use quorate_proto::Purl;
use quorate_proto::account::{Account, Conclusion};
use quorate_proto::result::{FoundBy, NotAttemptedReason, Outcome, is_commit};
use quorate_provenance::{Claim, Subject};

use super::attested::{since_origin, with_provenance};
use super::record::Record;
use super::{Engine, Job, Progress, RebuildError, Step, now, ordered};
use crate::account::memory::Origin;
use crate::definition::Field;
use crate::ecosystem::assist;
use crate::finding::Finding;
use crate::release::Release;
use crate::release::repository::repository;
use crate::resolve::git::miss::of_search;
use crate::resolve::git::{Miss, Misses, Revisions};
use crate::resolve::{Candidate, ResolveError};
use crate::source::git::GitError;

/// The types of their package URLs.
pub(super) const FILE: &str = "generic";
pub(super) const IMAGE: &str = "oci";

/// A published file or image on this machine.
struct Published {
    release: Release<Option<quorate_images::Image>>,
    /// The documents of its provenance, and the digests by which they may name it.
    documents: Vec<Vec<u8>>,
    digests: Vec<String>,
    /// The repository that is a part of its name.
    own: Option<String>,
    /// The repository and commit that it names itself.
    named: (Option<String>, Option<String>),
}

impl Engine {
    pub(super) async fn standalone(
        &self,
        job: &Job,
        (refusal, provenance): (Option<NotAttemptedReason>, &[Vec<u8>]),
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
        let subject = Subject { name: release.file.as_str(), digests: &published.digests };
        let claim = self.claim(&published.documents, subject);
        let remembered = self.recall_origin(&release.package)?;
        let asked = job.package.qualifier("vcs_url").map(str::to_owned);
        let established = [
            release.settings.get(&Field::Repository).cloned(),
            published.own.clone(),
            asked,
            remembered.as_ref().map(|it| it.repository.clone()),
        ];
        let claimed = [claim.as_ref().and_then(|claim| claim.attested.repository.clone()), published.named.0.clone()];
        let address = established.into_iter().chain(claimed).flatten().next().map(|address| repository(&address).unwrap_or(address));
        let claim = self.claim_for(&published.documents, subject, address.as_deref());
        progress.step(Step::Resolve, address.as_deref().unwrap_or("none"));
        let found = Box::pin(self.source_of(job, &published, address.as_deref(), claim.as_ref())).await?;
        record.lap("resolve");
        let mut finding = match (&found, refusal) {
            (Ok(_), Some(reason)) => unbuilt(&record, release, Outcome::NotAttempted { reason }, Conclusion::NotRebuilt),
            (Ok((candidate, _)), None) => match &release.facts {
                Some(image) => Box::pin(self.judge_image((release, image), candidate, &mut record, progress)).await?,
                None => Box::pin(self.judge_file(release, candidate, &mut record, progress)).await?,
            },
            (Err((conclusion, summary)), _) => {
                unbuilt(&record, release, Outcome::SourceUnavailable { summary: summary.clone() }, *conclusion)
            }
        };
        let (source, committed_at) = found.as_ref().map_or((None, None), |(candidate, _)| (Some(&candidate.source), candidate.time));
        let earlier = remembered.filter(|known| known.precedes(committed_at));
        let account = finding.account.get_or_insert_default();
        (account.repository, account.commit) = (address.clone(), source.and_then(|source| source.commit.clone()));
        account.off_branch = found.as_ref().is_ok_and(|(_, is_off_branch)| *is_off_branch);
        finding.assists.extend(definition.map(|one| assist("definition", &one.digest.to_string(), &one.reason)));
        if let Some(repository) = address.filter(|_| finding.outcome.reproduces() && job.way.is_usual()) {
            let version = job.package.version().unwrap_or_default().to_owned();
            let provenance = claim.as_ref().map(|claim| claim.attested.state);
            self.keep_origin(&release.package, &Origin { repository, version, committed_at, provenance })?;
        }
        if let Some(attested) = since_origin(earlier.as_ref(), claim.map(|claim| claim.attested)) {
            finding = with_provenance(attested, job.way.is_usual() && definition.is_none(), finding);
        }
        Ok(record.close(ordered::marked(&job.way, finding), now()))
    }

    /// Returns the commit and whether it is off the release branches, or why there is none.
    async fn source_of(
        &self,
        job: &Job,
        published: &Published,
        address: Option<&str>,
        claim: Option<&Claim>,
    ) -> Result<Result<(Candidate, bool), (Conclusion, String)>, RebuildError> {
        let Some(address) = address else {
            return Ok(Err((
                Conclusion::NoRepository,
                "nothing names its repository: pass its provenance, or write a definition".to_owned(),
            )));
        };
        let is_known = repository(address).is_some() || published.release.settings.contains_key(&Field::Repository);
        let opened = if is_known {
            self.context.git.revisions(address, self.cache()).await
        } else {
            Err(ResolveError::None(format!("{address} is on no known forge")))
        };
        let revisions = match opened {
            Err(ResolveError::Missing(misses @ Misses(_))) if misses.0.iter().any(|miss| matches!(miss, Miss::NoMirror(_))) => {
                return Err(RebuildError::Waiting(misses.to_string()));
            }
            Err(error) if error.is_temporary() => return Err(error.into()),
            Err(error) => return Ok(Err((Conclusion::NotInRepository, format!("git: {}", crate::proxy::describe(&error))))),
            Ok(revisions) => revisions,
        };
        let defined = published.release.settings.get(&Field::Commit).map(|commit| (commit.clone(), FoundBy::Definition));
        let stated = [claim.and_then(|claim| claim.attested.commit.clone()), published.named.1.clone()];
        let stated = stated.into_iter().flatten().map(|commit| (commit, FoundBy::PublisherCommit));
        let version = job.package.version().unwrap_or_default();
        let tag = revisions.tags.iter().find(|tag| tag.name.trim_start_matches('v') == version.trim_start_matches('v'));
        let tagged = tag.map(|tag| (tag.commit.clone(), FoundBy::Tag)).or(is_commit(version).then(|| (version.to_owned(), FoundBy::Tag)));
        // The version of a file is its tag. The tag of an image is only a label, which its publisher moves.
        let (first, last) = if published.release.facts.is_none() { (tagged, None) } else { (None, tagged) };
        let wanted: Vec<_> = defined.map_or_else(|| first.into_iter().chain(stated).chain(last).collect(), |defined| vec![defined]);
        match self.first_of(&revisions, &wanted).await.map_err(|error| of_search(address, error))? {
            Some(found) => Ok(Ok(found)),
            None if self.context.git.ends_before(address, None) => {
                Err(RebuildError::Waiting(format!("mirror-ends: the mirror of {address} may end before the release")))
            }
            None => Ok(Err((
                Conclusion::NotInRepository,
                format!("git: no-commit: no branch or tag of {address} has the commit of this release"),
            ))),
        }
    }

    async fn first_of(&self, revisions: &Revisions, wanted: &[(String, FoundBy)]) -> Result<Option<(Candidate, bool)>, GitError> {
        for (commit, found_by) in wanted.iter().filter(|(commit, _)| is_commit(commit)) {
            let tag = revisions.tags.iter().find(|tag| tag.commit == *commit);
            let found = if let Some(tag) = tag { revisions.tagged(tag).await? } else { revisions.own_commit(commit).await? };
            let Some(commit) = found else { continue };
            revisions.complete(&commit).await?;
            let is_off_branch = tag.is_none() && !revisions.is_on_release_branch(&commit).await?;
            return Ok(Some((revisions.candidate(&commit, *found_by, tag, &self.context.git.keys).await?, is_off_branch)));
        }
        Ok(None)
    }
}

/// The name without the qualifiers that only say where to look, so that votes count together however the file was asked for.
fn plain(package: &Purl) -> Purl {
    ["arch", "download_url", "provenance_url", "vcs_url"].into_iter().fold(package.clone(), Purl::without_qualifier)
}

fn unbuilt<F>(record: &Record, release: &Release<F>, outcome: Outcome, conclusion: Conclusion) -> Finding {
    Finding { account: Some(Box::new(Account { conclusion, ..Account::default() })), ..record.unbuilt(release, outcome) }
}
