//! Asks the registry about the file of a job, downloads it and reads its facts.

use quorate_inspect::definition::Field;
use quorate_inspect::registry::fetch::Fetched;
use quorate_inspect::release::{ARTIFACT_BYTES_MAX, Release};
use quorate_proto::result::RegistryView;
use quorate_registries::Download;
use quorate_registries::cache::digest_of_file;

use super::record::Record;
use super::route::Routed;
use super::{Engine, Found, Job, RebuildError};

impl Engine {
    pub(super) async fn look_up<E: Routed>(&self, ecosystem: &E, job: &Job, record: &Record) -> Result<Found<E::Facts>, RebuildError> {
        let failed = |source| RebuildError::List { package: Box::new(job.package.clone()), source };
        let listed = ecosystem.list(&job.package, job.file.as_ref()).await.map_err(failed)?;
        let package = ecosystem.named(&job.package, &listed);
        let refusal = listed.refusal;
        let reason_to_skip = if E::ACCOUNTS_UNBUILT { listed.reason_to_skip() } else { refusal };
        let fetched = match (reason_to_skip, &job.artifact_path) {
            (Some(reason), _) => Fetched::skipped(&job.package, &listed, reason)?,
            (None, Some(path)) => {
                let (digest, size_bytes) = digest_of_file(path).map_err(RebuildError::disk(format!("reading {}", path.display())))?;
                Fetched::File(Download { path: path.clone(), digest, size_bytes })
            }
            (None, None) => Fetched::of(&job.package, &listed, ecosystem.download(&listed, ARTIFACT_BYTES_MAX).await)?,
        };
        let download = match fetched {
            Fetched::File(download) => download,
            Fetched::Unavailable { digest, outcome } => {
                return Ok(Found::Ended(Box::new(record.finding(package, listed.file, digest, listed.view, *outcome))));
            }
        };
        let view = RegistryView { size_bytes: download.size_bytes, ..listed.view.clone() };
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
}
