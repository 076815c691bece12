//! Gets the file and the commit of a previous release, to build it as a control.

use quorate_inspect::comparison::locate::Located;
use quorate_inspect::memory::PreviousRelease;
use quorate_inspect::registry::PackageRegistry as _;
use quorate_inspect::release::Release;
use quorate_inspect::release::release_of;
use quorate_proto::FileName;
use quorate_proto::result::NotAttemptedReason;

use super::PackageRoute;
use crate::ecosystem::PackageEcosystem;
use crate::pipeline::fallback::Target;
use crate::pipeline::record::Record;
use crate::pipeline::{Disposition, Found, Job, RebuildError, Step, now};

/// A file of a predecessor, ready to be built.
pub(super) struct ControlSource<F> {
    pub(super) release: Box<Release<F>>,
    /// Why such a file is not built, if it is not.
    pub(super) refusal: Option<NotAttemptedReason>,
    pub(super) located: Located,
    /// Keeps the times of the control apart from those of the release.
    pub(super) record: Record,
}

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    /// Downloads a file of a predecessor, and finds its commit. `None` if the registry has no such file.
    pub(super) async fn control_source(
        &self,
        previous_release: &PreviousRelease,
        file: Option<FileName>,
    ) -> Result<Option<ControlSource<E::Facts>>, RebuildError> {
        let Target { ecosystem, release, progress, .. } = *self.target;
        let Some(package) = release_of(&release.package, &previous_release.version) else { return Ok(None) };
        progress.step(Step::Release, &format!("{package}, as the control"));
        let record = Record::begin(now(), E::BUILD_TYPE, self.engine.host().await?);
        let (release, refusal) = match self.engine.look_up(ecosystem, &Job { file, ..Job::of(package) }, &record).await {
            Ok(Found::Release(release, refusal)) => (release, refusal),
            Err(error) if error.disposition() == Disposition::Retry && !error.is_contradiction() => return Err(error),
            _ => return Ok(None),
        };
        let wanted = ecosystem.reader().wanted(&release).await?;
        let repositories = std::slice::from_ref(&previous_release.repository);
        let located = self.engine.inspector.locate(&wanted, ecosystem.attestation(&release.facts), repositories).await?;
        drop(wanted);
        Ok(Some(ControlSource { release, refusal, located, record }))
    }
}
