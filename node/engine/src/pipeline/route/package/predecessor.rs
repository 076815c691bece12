//! Gets the file and the commit of a predecessor, to compare with it or to build it as a control.

use std::sync::Arc;

use quorate_proto::FileName;
use quorate_proto::result::NotAttemptedReason;

use super::PackageRoute;
use crate::account::inventory::Inventory;
use crate::account::memory::Precedent;
use crate::ecosystem::Accounted;
use crate::pipeline::fallback::Target;
use crate::pipeline::lineage::release_of;
use crate::pipeline::locate::Located;
use crate::pipeline::record::Record;
use crate::pipeline::survey::inventory;
use crate::pipeline::{Disposition, Found, Job, RebuildError, Step, now};
use crate::release::Release;

/// A file of a predecessor, ready to be built.
pub(super) struct ControlSource<F> {
    pub(super) release: Box<Release<F>>,
    /// Why such a file is not built, if it is not.
    pub(super) refusal: Option<NotAttemptedReason>,
    pub(super) located: Located,
    /// Keeps the times of the control apart from those of the release.
    pub(super) record: Record,
}

impl<E: Accounted> PackageRoute<'_, E> {
    /// Lists the members of a predecessor's published file, if the cache has it.
    pub(super) async fn published_before(&self, precedent: &Precedent) -> Result<Option<Inventory>, RebuildError> {
        let Some(path) = self.engine.cache().get(precedent.digest) else { return Ok(None) };
        inventory::<E>(&path, &precedent.file, &precedent.version).await.map(Some)
    }

    /// The same for the nearest predecessor, whose file is read only once.
    pub(super) async fn shared_before(&self, precedent: &Precedent) -> Result<Option<Arc<Inventory>>, RebuildError> {
        if let Some((_, file)) = self.earlier_file.get().filter(|(digest, _)| *digest == precedent.digest) {
            return Ok(Some(Arc::clone(file)));
        }
        let Some(file) = self.published_before(precedent).await?.map(Arc::new) else { return Ok(None) };
        self.earlier_file.get_or_init(|| (precedent.digest, Arc::clone(&file)));
        Ok(Some(file))
    }

    /// Downloads a file of a predecessor, and finds its commit. `None` if the registry has no such file.
    pub(super) async fn control_source(
        &self,
        precedent: &Precedent,
        file: Option<FileName>,
    ) -> Result<Option<ControlSource<E::Facts>>, RebuildError> {
        let Target { ecosystem, release, progress, .. } = *self.target;
        let Some(package) = release_of(&release.package, &precedent.version) else { return Ok(None) };
        progress.step(Step::Release, &format!("{package}, as the control"));
        let record = Record::begin(now(), E::BUILD_TYPE, self.engine.host().await?);
        let (release, refusal) = match self.engine.look_up(ecosystem, &Job { file, ..Job::of(package) }, &record).await {
            Ok(Found::Release(release, refusal)) => (release, refusal),
            Err(error) if error.disposition() == Disposition::Retry && !error.is_contradiction() => return Err(error),
            _ => return Ok(None),
        };
        let wanted = ecosystem.wanted(&release).await?;
        let repositories = std::slice::from_ref(&precedent.repository);
        let located = self.engine.locate(&wanted, ecosystem.attestation(&release.facts), repositories).await?;
        drop(wanted);
        Ok(Some(ControlSource { release, refusal, located, record }))
    }
}
