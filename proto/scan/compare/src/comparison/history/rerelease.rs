//! Recognises a release that publishes the newest tagged release again under another version. SPEC source-comparison: The commit.
//!
//! Projects do this after a hijack, often by hand and without a new commit.

use quorate_rules::contents::Contents;
use quorate_rules::judge::source_status::CommitMatch;
use quorate_rules::releases::has_same_code;

use super::ReleaseHistory;
use crate::comparison::contents_of;
use crate::comparison::locate::{Located, Rewrite};
use crate::error::InspectError;

impl ReleaseHistory {
    /// Returns the commit of the newest tagged release, if that release is too recent to be a previous release and has the same code as
    /// `published`.
    ///
    /// The caller compares `published` with that commit, instead of trusting the other release's files. A payload in the other release is
    /// therefore found in its copy too.
    pub(crate) async fn commit_of_original(&self, published: &Contents) -> Result<Option<Located>, InspectError> {
        for other in self.releases.recent(self.at()) {
            let Some(artifact) = self.download(other).await? else { continue };
            let wanted = artifact.registry.wanted_without_members().await;
            let mut located = self.context.services.locate(&wanted, artifact.registry.attestation(), &self.established).await?;
            if located.commit_match() != Some(CommitMatch::Versioned) {
                continue;
            }
            // The search ends at this release, because the code of an older one could revert a fix.
            located.candidates.retain(|candidate| candidate.source.reference.is_some());
            if located.candidates.is_empty() || !has_same_code(published, &contents_of(&artifact).await?) {
                return Ok(None);
            }
            if located.manifest == Rewrite::Kept {
                located.manifest = Rewrite::Stamped;
            }
            return Ok(Some(located));
        }
        Ok(None)
    }
}
