//! Refuses a tag that continues another series than the tags of the previous releases. SPEC source-comparison: The commit.
//!
//! If the manifest does not confirm a version, the uploader can choose that of any tag. The names in a commit cannot always show whose tag
//! it is, because a chart may have the package's name, and a program may have no manifest at all.

use super::ReleaseHistory;
use crate::comparison::depth::Depth;
use crate::comparison::locate::{Located, Rewrite};
use crate::error::InspectError;
use crate::git::has_version;
use crate::git::tags::Series;
use crate::source::ResolveError;

impl ReleaseHistory {
    /// Returns `located` without its tag, if its manifest lacks the version and a previous release has a tag of another series.
    pub(crate) async fn without_foreign_tag(&self, located: &Located) -> Result<Option<Located>, InspectError> {
        let Some(own) = located.candidates.first().filter(|_| located.manifest != Rewrite::Generated) else { return Ok(None) };
        let Some(tag) = &own.source.reference else { return Ok(None) };
        // A settled release has looked back already if any of its code is unexplained.
        if self.depth == Depth::AllSignals {
            self.predecessors().await?;
        }
        let (wanted, previous) = (self.artifact.registry.wanted_without_members().await, self.known_previous());
        let series = Series::of(tag, &wanted.version);
        let mut earlier = previous.iter().filter_map(|previous| Some(Series::of(previous.tag.as_deref()?, &previous.version)));
        if earlier.all(|earlier| earlier == series) || has_version(own, &wanted).await.map_err(ResolveError::Git)? {
            return Ok(None);
        }
        let mut untagged = located.clone();
        untagged.candidates.iter_mut().for_each(|candidate| candidate.source.reference = None);
        Ok(Some(untagged))
    }
}
