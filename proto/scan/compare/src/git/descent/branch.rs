//! Checks whether a release's commit is on the same branch as previous releases, and whether their history has been rewritten.
//!
//! The checks use only the commit graph and file contents. Branch names do not affect the outcome.

use std::collections::BTreeSet;

use quorate_rules::git::backport::{self, Backport};
use quorate_rules::signals::commits::Elsewhere;

use super::{Released, Upstream};
use crate::repository::GitError;
use crate::repository::ancestry::{ChangedFile, Edit, Span};

/// Maximum number of commits to read when walking a branch back to a base commit.
pub(super) const LATER_MAX: usize = 20_000;
/// Maximum number of paths to pass to `git log`. With more paths, git is asked for the changes to all files instead.
const PATHS_MAX: usize = 200;
/// Maximum number of files to compare line by line. A release that would need more comparisons is not treated as a backport.
const COMPARED_MAX: usize = 64;
/// Maximum number of changes to one file on the default branch to read. Those closest in time to the release are read first.
const EDITS_MAX: usize = 32;

impl Upstream {
    /// Returns whether the default branch contains the release's commit, or the same changes apart from version numbers and
    /// documentation.
    async fn has_on_default_branch(&self, release: Released<'_>) -> Result<bool, GitError> {
        let Some(tip) = self.tip() else { return Ok(false) };
        let Some(base) = self.repository().merge_base(release.commit, tip).await? else { return Ok(false) };
        Ok(base == release.commit || self.has_changes(tip, &base, release).await?)
    }

    /// Returns whether the default branch contains exactly this commit, as opposed to a rebased or squashed copy.
    pub(super) async fn is_merged(&self, commit: &str) -> Result<bool, GitError> {
        let Some(tip) = self.tip() else { return Ok(false) };
        self.repository().descends(tip, commit).await
    }

    /// Checks a release whose commit is not on the default branch. If that is unusual for the project, returns which branch has the commit,
    /// if any.
    ///
    /// Returns `None` if the release continues a maintenance branch, only backports changes from the default branch, or follows
    /// previous releases that were not made from the default branch either.
    pub(super) async fn off_branch(&self, own: Released<'_>, earlier: &[Released<'_>]) -> Result<Option<Elsewhere>, GitError> {
        let Some(tip) = self.tip().filter(|_| !earlier.is_empty()) else { return Ok(None) };
        let branch = self.repository().branch_with(own.commit).await?;
        if branch.is_some() && self.continues_side_branch(own, earlier).await? {
            return Ok(None);
        }
        if let Some(base) = self.base_of(own, earlier, tip).await?
            && self.has_changes(tip, &base, own).await?
        {
            return Ok(None);
        }
        for one in earlier {
            // If the project has released from other branches before, flag only a commit that is on no branch at all.
            let is_measure =
                self.has_on_default_branch(*one).await? || (branch.is_none() && self.repository().branch_with(one.commit).await?.is_some());
            if !is_measure {
                return Ok(None);
            }
        }
        Ok(Some(Elsewhere { branch, is_tagged: own.tag.is_some() }))
    }

    /// Returns whether the previous release's commit was dropped from the history, e.g. by a force push, in a project whose releases
    /// used to descend from each other.
    pub(super) async fn has_rewritten(&self, own: Released<'_>, earlier: &[Released<'_>]) -> Result<bool, GitError> {
        let (repository, nearest) = (self.repository(), earlier[0]);
        let base = repository.merge_base(own.commit, nearest.commit).await?;
        if let Some(base) = &base
            && (base == nearest.commit
                || repository.branch_with(nearest.commit).await?.is_some()
                || self.has_copy(own, base, nearest).await?)
        {
            return Ok(false);
        }
        let tags = if earlier.len() == 1 { repository.tags().await? } else { Vec::new() };
        for pair in [earlier, &nearest.preceding(&tags)].concat().windows(2) {
            let common = repository.merge_base(pair[0].commit, pair[1].commit).await?;
            // Check that this pair of earlier releases descended from each other. If the new release shares no history at all with the
            // previous one (`base` is `None`), a common ancestor of the pair is enough.
            let was_in_line = if base.is_some() { common.as_deref() == Some(pair[1].commit) } else { common.is_some() };
            if !was_in_line {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns whether `own` continues a maintenance branch: `own` and the two previous releases descend from each other in order, and
    /// none of them is on the default branch.
    async fn continues_side_branch(&self, own: Released<'_>, earlier: &[Released<'_>]) -> Result<bool, GitError> {
        let [nearest, second, ..] = earlier else { return Ok(false) };
        Ok(!self.is_merged(second.commit).await?
            && self.repository().descends(nearest.commit, second.commit).await?
            && self.repository().descends(own.commit, nearest.commit).await?)
    }

    /// Returns the base commit against which the changes of the release `own` are computed.
    ///
    /// This is normally the commit at which the release forked from the default branch. If a release with a lower version forked later,
    /// that later commit is returned, so that the commits which `own` lacks show up as changes.
    async fn base_of(&self, own: Released<'_>, earlier: &[Released<'_>], tip: &str) -> Result<Option<String>, GitError> {
        let Some(fork) = self.repository().merge_base(own.commit, tip).await? else { return Ok(None) };
        for lower in earlier.iter().filter(|one| one.numbers() < own.numbers()) {
            let Some(other) = self.repository().merge_base(lower.commit, tip).await? else { continue };
            if other != fork && self.repository().descends(&other, &fork).await? {
                return Ok(Some(other));
            }
        }
        Ok(Some(fork))
    }

    /// Returns whether the history of `own` contains a squashed or rebased copy of the release `earlier`.
    ///
    /// The commits since `base` must repeat the changes of `earlier`. Only commits that touch nothing but documentation and the files
    /// that `earlier` changed are considered.
    async fn has_copy(&self, own: Released<'_>, base: &str, earlier: Released<'_>) -> Result<bool, GitError> {
        let files = self.repository().changed_files(base, earlier.commit).await?;
        let span = Span { tip: own.commit, bases: &[base], count_max: LATER_MAX };
        let edits = self.repository().edits(span, &[]).await?;
        let is_among = |edit: &Edit| backport::is_document(&edit.file.path) || files.iter().any(|file| file.path == edit.file.path);
        let copies: Vec<_> = edits.chunk_by(|a, b| a.commit == b.commit).filter(|commit| commit.iter().all(is_among)).flatten().collect();
        let mut open = Vec::new();
        for file in files.iter().filter(|file| !backport::is_document(&file.path)) {
            let same_path = copies.iter().map(|edit| &edit.file).filter(|copy| copy.path == file.path);
            if same_path.clone().all(|copy| copy.after != file.after) {
                open.push((file, same_path.rev().take(EDITS_MAX).collect::<Vec<_>>()));
            }
        }
        if open.len() > COMPARED_MAX {
            return Ok(false);
        }
        for (file, copies) in open {
            let texts = self.texts(&[&copies[..], &[file]].concat()).await?;
            if !backport::is_repeated(file, &copies, &texts) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns whether the history of `tip` contains the changes from `base` to `release`, ignoring version numbers and documentation.
    async fn has_changes(&self, tip: &str, base: &str, release: Released<'_>) -> Result<bool, GitError> {
        let mut files = self.repository().changed_files(base, release.commit).await?;
        files.retain(|file| file.before != file.after && !backport::is_document(&file.path));
        if files.is_empty() {
            return Ok(true);
        }
        let paths: Vec<_> = files.iter().map(|file| format!(":(literal){}", file.path)).collect();
        let paths: Vec<_> = paths.iter().map(String::as_str).filter(|_| files.len() <= PATHS_MAX).collect();
        let edits = self.repository().edits(Span { tip, bases: &[base], count_max: LATER_MAX }, &paths).await?;
        let reached: BTreeSet<_> = edits.iter().map(|edit| (&edit.file.path, &edit.file.after)).collect();
        files.retain(|file| !reached.contains(&(&file.path, &file.after)));
        if files.len() > COMPARED_MAX {
            return Ok(false);
        }
        let at = self.repository().commit(release.commit).await?.committed_at;
        for file in &files {
            let mut near: Vec<_> = edits.iter().filter(|edit| edit.file.path == file.path).collect();
            let newest = near.first().map(|edit| &edit.file);
            near.sort_by_key(|edit| edit.committed_at.abs_diff(at));
            let near: Vec<&ChangedFile> = near.into_iter().take(EDITS_MAX).map(|edit| &edit.file).collect();
            let texts = self.texts(&[&near, newest.as_slice(), &[file]].concat()).await?;
            if !(Backport { file, version: release.version, originals: &near, newest, texts: &texts }).is_faithful() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
