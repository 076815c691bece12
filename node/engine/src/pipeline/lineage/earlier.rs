//! Finds the earlier releases that only a track record needs. SPEC track-record: Earlier releases.

use super::{Lineage, Precedent, Walk, has};
use crate::account::baseline::Baseline;
use crate::account::history::Other;
use crate::account::standing::Tie;
use crate::account::track::source::Prereleases;
use crate::account::tree::Tree;
use crate::ecosystem::{Accounted, Listed};
use crate::pipeline::RebuildError;
use crate::pipeline::survey::published;

/// An earlier release, without its commit.
pub(in crate::pipeline) struct Upload {
    pub(in crate::pipeline) version: String,
    pub(in crate::pipeline) baseline: Baseline,
    /// Whether it names the same established repository as the release.
    pub(in crate::pipeline) names_repository: bool,
}

impl<E: Accounted> Lineage<'_, E> {
    /// The predecessors if they were looked for, and otherwise only the nearest. `home` is the release's own repository, if that counts
    /// as established: earlier releases may be there although they name none.
    pub(in crate::pipeline) async fn known_or_nearest(&mut self, home: Option<&String>) -> Result<Vec<Precedent>, RebuildError> {
        let precedents = |walk: Walk| walk.found.into_iter().map(|one| one.precedent).collect::<Vec<_>>();
        if self.predecessors.is_none() && self.nearest.is_none() {
            self.nearest = Some(precedents(self.find_predecessors(1).await?));
        }
        let found = if self.predecessors.is_some() { self.precedents() } else { self.nearest.clone().unwrap_or_default() };
        match home.filter(|home| found.is_empty() && !has(&self.established, home)) {
            Some(home) => Ok(precedents(self.walk(self.history.predecessors(self.at()), 1, |_| vec![home.clone()]).await?)),
            None => Ok(found),
        }
    }

    /// Up to `count` much older releases that are tied to their commits as the nearest predecessor is. Empty if that is one of them.
    pub(in crate::pipeline) async fn anchors(&self, count: usize, nearest: &Precedent) -> Result<Vec<Precedent>, RebuildError> {
        let mut anchors = self.history.anchors(self.at());
        anchors.truncate(anchors.iter().position(|one| one.version == nearest.version).unwrap_or(anchors.len()));
        let found = self.walk(anchors, count, |_| self.established.clone()).await?.found.into_iter().map(|one| one.precedent);
        Ok(found.filter(|one| one.tie == Tie::Versioned || nearest.tie == Tie::Nearest).collect())
    }

    /// The nearest release that the registry still serves.
    pub(in crate::pipeline) async fn nearest_upload(&self) -> Result<Option<Upload>, RebuildError> {
        for other in self.history.predecessors(self.at()) {
            if let Some(upload) = self.upload(other).await? {
                return Ok(Some(upload));
            }
        }
        Ok(None)
    }

    /// The founders that the registry still serves.
    pub(in crate::pipeline) async fn founding_uploads(&self) -> Result<Vec<Upload>, RebuildError> {
        let mut uploads = Vec::new();
        for founder in self.founders() {
            uploads.extend(self.upload(founder).await?);
        }
        Ok(uploads)
    }

    pub(in crate::pipeline) fn prereleases(&self) -> Prereleases {
        if !self.history.is_prerelease || !self.has_unversioned_prerelease {
            Prereleases::No
        } else if self.history.has_established_prereleases(self.at()) {
            Prereleases::Established
        } else {
            Prereleases::Recent
        }
    }

    async fn upload(&self, other: &Other<Listed<E::Listing>>) -> Result<Option<Upload>, RebuildError> {
        let Some(release) = self.download(other).await? else { return Ok(None) };
        let baseline = Baseline::of(&published::<E>(&release).await?, &Tree::default(), E::PACKER);
        let names_repository =
            E::repositories(&release.facts).iter().any(|named| has(self.named(), named) && has(&self.established, named));
        Ok(Some(Upload { version: other.version.clone(), baseline, names_repository }))
    }
}
