//! Refuses a tag that continues another series than the tags of the previous releases. SPEC source-comparison: The commit.
//!
//! If the manifest does not confirm a version, the uploader can choose that of any tag. The names in a commit cannot always show whose tag
//! it is, because a chart may have the package's name, and a program may have no manifest at all.

use super::ReleaseHistory;
use crate::comparison::depth::Depth;
use crate::comparison::locate::{Located, Rewrite};
use crate::error::InspectError;
use crate::git::has_version;
use crate::git::tags::TagName;
use crate::source::ResolveError;

impl ReleaseHistory {
    /// Returns `located` without its tag, if its manifest lacks the version and a previous release has a tag with another prefix.
    pub(crate) async fn without_foreign_tag(&self, located: &Located) -> Result<Option<Located>, InspectError> {
        let Some(own) = located.candidates.first().filter(|_| located.manifest != Rewrite::Generated) else { return Ok(None) };
        let Some(prefix) = own.source.reference.as_deref().and_then(prefix_of) else { return Ok(None) };
        if has_version(own, &self.artifact.registry.wanted().await?).await.map_err(ResolveError::Git)? {
            return Ok(None);
        }
        // A settled release has looked back already if any of its code is unexplained.
        if self.depth == Depth::AllSignals {
            self.predecessors().await?;
        }
        if self.known_previous().iter().filter_map(|previous| prefix_of(previous.tag.as_deref()?)).all(|earlier| earlier == prefix) {
            return Ok(None);
        }
        let mut untagged = located.clone();
        untagged.candidates.iter_mut().for_each(|candidate| candidate.source.reference = None);
        Ok(Some(untagged))
    }
}

/// Returns the prefix of a tag without a final `v`, so that `1.2.3` and `v1.2.4` are of one series.
fn prefix_of(reference: &str) -> Option<&str> {
    Some(TagName::parse(reference.trim_start_matches("refs/tags/"))?.prefix.trim_end_matches('v'))
}
