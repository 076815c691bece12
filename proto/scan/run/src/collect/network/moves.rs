//! Finds the moves of version tags that a network's operators have attested. SPEC action-comparison: In a network.

use quorate_inspect::inspector::action::Resolution;
use quorate_proto::action::{ActionName, ActionRef, CommitId, VersionTag};
use quorate_tally::conclusion::Conclusion;

use super::Network;
use crate::select::actions::References;
use crate::select::project::Packages;

/// Returns the moving tag, such as `v4`, that a reference or the comment beside its pin names.
fn moving_tag<'a>(reference: &'a ActionRef, comment: Option<&'a str>) -> Option<VersionTag<'a>> {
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
    /// Uses the results of a network or a pack as a memory of where version tags pointed.
    pub(crate) fn find_moves(&self, references: &mut References) {
        for (question, answer) in references.resolved_mut() {
            let Resolution { artifact, version, commit, lagging_tag, .. } = &answer.resolution;
            let earlier = self.untainted_digests(&artifact.slot);
            answer.can_see_moves |= !earlier.is_empty();
            let full_tag = VersionTag::of(version);
            let has_other_commit = earlier.iter().any(|digest| *digest != artifact.digest);
            let has_moved = |tag: &VersionTag<'_>| self.has_seen_move(question.reference.name(), tag.name(), commit);
            // A publisher may move `v4` before it pushes the full tag. The network keeps that finding, although the release has settled it.
            // An older release settles nothing, because an attacker can roll the tag back to one that is vulnerable.
            let is_unsettled = |line: &VersionTag<'_>| lagging_tag.is_some() || !full_tag.is_some_and(|release| line.covers(release));
            let moving_tag = moving_tag(&question.reference, question.comment.as_deref()).filter(is_unsettled);
            let moved = full_tag.filter(|tag| has_other_commit || has_moved(tag)).or_else(|| moving_tag.filter(has_moved));
            answer.can_see_moves |= moved.is_some();
            answer.moved_in_network = moved.map(|tag| tag.name().to_owned());
        }
    }

    /// Returns whether a quorum has found that `tag` moved to `commit`.
    ///
    /// A tag belongs to the whole repository, so a verdict on any of its actions counts.
    fn has_seen_move(&self, action: &ActionName, tag: &str, commit: &CommitId) -> bool {
        let is_at_commit = |file: &Conclusion| {
            let slot = &file.artifact.slot;
            ActionName::of(&slot.package, Some(&slot.file)).is_some_and(|name| name.digest(commit) == file.artifact.digest)
        };
        action.release(tag).is_ok_and(|release| self.conclusions(&release).iter().any(|file| file.is_moved_tag() && is_at_commit(file)))
    }
}
