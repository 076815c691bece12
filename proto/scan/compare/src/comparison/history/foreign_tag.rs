//! Refuses a tag that continues another series than the tags of the previous releases. SPEC source-comparison: The commit.
//!
//! If the manifest does not confirm a version, the uploader can choose that of any tag. The names in a commit cannot always show whose tag
//! it is, because a chart may have the package's name, and a program may have no manifest at all.

use super::ReleaseHistory;
use crate::comparison::depth::Depth;
use crate::comparison::locate::{Located, Rewrite};
use crate::error::InspectError;
use crate::git::series::{ReleaseTags, UsualTags};
use crate::git::{has_version, named_tags};
use crate::source::ResolveError;

impl ReleaseHistory {
    /// Replaces a tag whose manifest lacks the version, and whose form differs from that of the previous releases' tags.
    ///
    /// The result has the version's tag of the usual form if there is one, and otherwise no tag.
    pub(crate) async fn without_foreign_tag(&self, located: &Located) -> Result<Option<Located>, InspectError> {
        let Some(own) = located.candidates.first().filter(|_| located.manifest != Rewrite::Generated) else { return Ok(None) };
        let Some(tag) = &own.source.reference else { return Ok(None) };
        // A settled release has looked back already if any of its code is unexplained.
        if self.depth == Depth::AllSignals {
            self.predecessors().await?;
        }
        let (wanted, previous) = (self.artifact.registry.wanted_without_members().await, self.known_previous());
        if previous.iter().all(|previous| previous.tag.is_none()) || has_version(own, &wanted).await.map_err(ResolveError::Git)? {
            return Ok(None);
        }
        let services = &self.context.services;
        let listed = services.git.listed_tags(&own.source.uri, self.at(), &services.cache).await?;
        let tags_of = |version: &str, found: &str, commit: &str| {
            let named = named_tags(&listed, &wanted.names, version, wanted.versions);
            ReleaseTags::of(named.iter().map(|tag| (tag.name.as_str(), tag.commit.as_str())).chain([(found, commit)]), version)
        };
        let usual = UsualTags(previous.iter().filter_map(|one| Some(tags_of(&one.version, one.tag.as_deref()?, &one.commit))).collect());
        let is_continued = |tag: &str| usual.are_continued_by(&tags_of(&wanted.version, tag, ""));
        if !usual.admit(tag, &wanted.version) {
            let mut other = Box::pin(self.search_among(std::slice::from_ref(&own.source.uri), usual.clone())).await?;
            Box::pin(self.agree_with_other_files(&mut other)).await?;
            let other_tag = other.candidates.first().and_then(|found| found.source.reference.as_deref());
            if other.manifest == located.manifest && other_tag.is_some_and(is_continued) {
                return Ok(Some(other));
            }
        } else if is_continued(tag) {
            return Ok(None);
        }
        let mut untagged = located.clone();
        untagged.candidates.iter_mut().for_each(|candidate| candidate.source.reference = None);
        Ok(Some(untagged))
    }
}
