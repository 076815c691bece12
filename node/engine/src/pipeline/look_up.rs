//! Asks the registry about the file of a job, downloads it and reads its facts.

use quorate_proto::result::{NotAttemptedReason, Outcome, RegistryView};
use quorate_registries::cache::digest_of_file;
use quorate_registries::{Download, RegistryError};

use super::record::Record;
use super::route::Routed;
use super::{Engine, Found, Job, RebuildError};
use crate::definition::Field;
use crate::ecosystem::{Ecosystem, ListError, Listed};
use crate::release::{ARTIFACT_BYTES_MAX, Release};

impl Engine {
    pub(super) async fn look_up<E: Routed>(&self, ecosystem: &E, job: &Job, record: &Record) -> Result<Found<E::Facts>, RebuildError> {
        let failed = |source| RebuildError::List { package: Box::new(job.package.clone()), source };
        let listed = ecosystem.list(&job.package, job.file.as_ref()).await.map_err(failed)?;
        let package = ecosystem.named(&job.package, &listed);
        let mut view = listed.view.clone();
        let ended = |outcome: Outcome, view: RegistryView| match view.index_checksum {
            Some(digest) => Ok(Found::Ended(Box::new(record.finding(package.clone(), listed.file.clone(), digest, view, outcome)))),
            // A result must name the digest of the published file.
            None => Err(failed(ListError::NoDigest { url: view.url, why: words(&outcome) })),
        };
        let refusal = listed.refusal;
        let is_read = |reason: &_| E::ACCOUNTS_UNBUILT && *reason != NotAttemptedReason::TooLarge && view.index_checksum.is_some();
        if let Some(reason) = refusal.filter(|reason| !is_read(reason)) {
            return ended(Outcome::NotAttempted { reason }, view);
        }
        let download = match self.published(ecosystem, job, &listed).await? {
            Ok(download) => download,
            Err(error) => return ended(unavailable(&error), view),
        };
        view.size_bytes = download.size_bytes;
        let release = Release {
            package: package.clone(),
            file: listed.file.clone(),
            digest: download.digest,
            path: download.path.clone(),
            registry: view,
            settings: job.way.commit.iter().map(|commit| (Field::Commit, commit.clone())).collect(),
            way: job.way.clone(),
            facts: ecosystem.facts(listed, &download).await,
        };
        let refusal = refusal.or(ecosystem.refusal(&release.facts));
        Ok(Found::Release(Box::new(release), refusal))
    }

    /// Gets the published file. An inner error is about the artifact and becomes a finding. An outer error is temporary.
    async fn published<E: Ecosystem>(
        &self,
        ecosystem: &E,
        job: &Job,
        listed: &Listed<E::Listing>,
    ) -> Result<Result<Download, RegistryError>, RebuildError> {
        if let Some(path) = &job.artifact_path {
            let activity = || RebuildError::disk(format!("reading {}", path.display()));
            let (digest, size_bytes) = digest_of_file(path).map_err(activity())?;
            return Ok(Ok(Download { path: path.clone(), digest, size_bytes }));
        }
        match ecosystem.download(listed, ARTIFACT_BYTES_MAX).await {
            Err(source) if source.is_temporary() => Err(RebuildError::Registry { package: Box::new(job.package.clone()), source }),
            other => Ok(other),
        }
    }
}

fn unavailable(error: &RegistryError) -> Outcome {
    match error {
        RegistryError::TooLarge { .. } => Outcome::NotAttempted { reason: NotAttemptedReason::TooLarge },
        error => Outcome::ArtifactUnavailable { summary: crate::proxy::describe(error) },
    }
}

/// Describes why nothing was rebuilt.
fn words(outcome: &Outcome) -> String {
    match outcome {
        Outcome::ArtifactUnavailable { summary } => summary.clone(),
        outcome => outcome.class().to_owned(),
    }
}
