//! Finds the moves of version tags that a network's operators have attested. SPEC actions: In a network.

use quorate_proto::action::{ActionName, ActionRef, CommitId, VersionTag};
use quorate_tally::conclusion::Conclusion;

use super::Network;
use crate::project::Packages;

/// Returns the moving tag, such as `v4`, that a reference or the comment beside its pin names.
pub(crate) fn moving_tag<'a>(reference: &'a ActionRef, comment: Option<&'a str>) -> Option<VersionTag<'a>> {
    let named = if reference.commit().is_some() { comment? } else { reference.reference() };
    VersionTag::of(named).filter(|tag| !tag.is_full())
}

/// Adds each action under the moving tag that leads to it, because that is where a network files a move of that tag.
pub(super) fn with_moving_tags(mut packages: Packages) -> Packages {
    let under_moving_tag = |entry: &quorate_lockfile::Entry| {
        let action = entry.action()?;
        let reference = action.reference()?;
        let release = reference.name().release(moving_tag(reference, action.comment())?.name()).ok()?;
        Some((release, entry.clone()))
    };
    let added: Vec<_> = packages.values().flatten().filter_map(under_moving_tag).collect();
    for (release, entry) in added {
        packages.entry(release).or_default().push(entry);
    }
    packages
}

impl Network {
    /// Returns whether a quorum has found that `tag` moved to `commit`.
    ///
    /// A tag belongs to the whole repository, so a verdict on any of its actions counts.
    pub(crate) fn has_seen_move(&self, action: &ActionName, tag: &str, commit: &CommitId) -> bool {
        let is_at_commit = |file: &Conclusion| {
            let slot = &file.artifact.slot;
            ActionName::of(&slot.package, Some(&slot.file)).is_some_and(|name| name.digest(commit) == file.artifact.digest)
        };
        action.release(tag).is_ok_and(|release| self.conclusions(&release).iter().any(|file| file.is_moved_tag() && is_at_commit(file)))
    }
}
