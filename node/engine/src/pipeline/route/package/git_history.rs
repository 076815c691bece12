//! Handles a file that differs from a build which asked git for its history.

use quorate_inspect::error::answered;

use super::PackageRoute;
use crate::ecosystem::{NO_HISTORY, PackageEcosystem};
use crate::finding::Finding;
use crate::pipeline::RebuildError;

impl<E: PackageEcosystem> PackageRoute<'_, E> {
    /// The names and subjects that the publisher's build may have written into code. `None` if the build asked for none.
    pub(super) async fn history_for(&self, finding: &Finding) -> Result<Option<String>, RebuildError> {
        let has_asked = finding.assists.iter().any(|assist| assist.name == NO_HISTORY);
        let Some(source) = finding.source.as_ref().filter(|_| has_asked) else { return Ok(None) };
        let log = match self.comparison.repository(&source.uri).await?.zip(source.commit.as_deref()) {
            Some((upstream, commit)) => answered(upstream.log(commit).await)?,
            None => None,
        };
        Ok(Some(log.unwrap_or_default()))
    }
}
