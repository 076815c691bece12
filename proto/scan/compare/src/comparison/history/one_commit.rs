//! Keeps the files of a release on one commit. SPEC source-comparison: The commit.
//!
//! Many commits after a tag still state its version. Without this rule, whoever adds a wheel to a release could take its code from any of
//! them.

use quorate_rules::commit_files::CommitReader as _;

use super::ReleaseHistory;
use crate::comparison::locate::Located;
use crate::error::InspectError;
use crate::git::PublishedMember;
use crate::source::{Candidate, ResolveError};

impl ReleaseHistory {
    /// Puts the tagged commit first, if the commit that has beaten it has less of another file of the same release.
    pub(super) async fn agree_with_other_files(&self, located: &mut Located) -> Result<(), InspectError> {
        let tagged = located.candidates.iter().position(|candidate| candidate.source.reference.is_some()).filter(|place| *place > 0);
        let Some((tagged, other)) = tagged.zip(self.releases.others.iter().find(|other| other.order.is_eq())) else { return Ok(()) };
        let Some(other) = self.download(other).await? else { return Ok(()) };
        let members = other.registry.wanted().await?.members;
        if count_in(&located.candidates[0], &members).await? < count_in(&located.candidates[tagged], &members).await? {
            located.candidates[..=tagged].rotate_right(1);
        }
        Ok(())
    }
}

/// Returns how many of the published files a commit has.
async fn count_in(commit: &Candidate, members: &[PublishedMember]) -> Result<usize, ResolveError> {
    let entries = commit.listing().await.map_err(ResolveError::Git)?.unwrap_or_default().entries;
    let ids = entries.iter().map(|entry| entry.id.as_str()).collect();
    Ok(members.iter().filter(|member| member.is_among(&ids)).count())
}
