//! Chooses among the commits that the search has found. SPEC source-comparison: The commit.
//!
//! The commit that has the most published files wins. The uploader writes those files, so the choice must gain them nothing: a tag wins
//! every tie, and a commit that beats the tag leaves the release untagged.

use std::cmp::Reverse;

use quorate_rules::git::backport::is_document;

use super::inspect::InspectedCommit;
use super::package::Contradiction;
use super::{ChangedFile, Found, Search};
use crate::repository::{GitError, Tag};

/// The most files in which a tagged commit may state another version, and the largest of them.
const VERSION_FILES_MAX: usize = 64;
const VERSION_FILE_BYTES_MAX: u64 = 4 << 20;

impl Search<'_> {
    /// Sorts the commits, the best first. `is_late` says whether a commit was made after the release.
    pub(super) fn rank(&mut self, is_late: impl Fn(&Found) -> bool) {
        let best = self.best().map_or((0, 0), |best| (best.inspection.fit.matched, best.inspection.fit.slack()));
        let matched = |found: &Found| found.inspection.fit.matched;
        // Commits that match clearly fewer files than the best commit rank last. Among the others, prefer commits made before the release,
        // and then follow the order of `FoundBy`, e.g. a tagged commit before one that was found by file content.
        let shortfall = |found: &Found| if matched(found) + best.1 >= best.0 { 0 } else { best.0 - matched(found) };
        let sureness = |found: &Found| found.inspection.package.as_ref().map(|package| package.sureness).ok();
        self.found.sort_by_key(|found| (shortfall(found), is_late(found), found.by, Reverse(matched(found)), sureness(found)));
        if let Some(place) = self.found.iter().position(|found| found.tag.is_some() && matched(found) >= matched(&self.found[0])) {
            self.found[..=place].rotate_right(1);
        }
    }

    /// Returns the version's tag if the best commit lacks it, but differs from the tagged commit only in the version and in documents.
    ///
    /// Some release scripts create the tag before they commit the version.
    pub(super) async fn adjacent_tag(&self) -> Result<Option<&Tag>, GitError> {
        let Some(best) = self.found.first().filter(|best| best.tag.is_none()) else { return Ok(None) };
        let tagged = self.found.iter().filter_map(|found| Some((found.tag.as_ref()?, &found.inspection)));
        for (tag, inspection) in tagged.chain(self.early_tags.iter().map(|(tag, inspection)| (tag, inspection))) {
            if self.differs_only_in_version(inspection, &best.inspection).await? {
                return Ok(Some(tag));
            }
        }
        Ok(None)
    }

    async fn differs_only_in_version(&self, tagged: &InspectedCommit, other: &InspectedCommit) -> Result<bool, GitError> {
        let version = &self.inspector.wanted.version;
        let stated = if let Err(Contradiction::OtherVersion(stated)) = &tagged.package { stated } else { version };
        let mut files = self.target.repository().changed_files(&tagged.commit.id, &other.commit.id).await?;
        files.retain(|file| !is_document(&file.path));
        let blobs_of = |file: &'_ ChangedFile| Some([file.before.clone()?, file.after.clone()?]);
        let Some(ids) = files.iter().map(blobs_of).collect::<Option<Vec<_>>>().filter(|ids| ids.len() <= VERSION_FILES_MAX) else {
            return Ok(false);
        };
        let ids: Vec<&str> = ids.iter().flatten().map(String::as_str).collect();
        // A changed submodule has no blob, and the host refuses to send one.
        if self.target.blobs.fetch(&ids).await.is_err_and(|error| !error.is_temporary()) {
            return Ok(false);
        }
        let contents = self.target.repository().objects(&ids, VERSION_FILE_BYTES_MAX).await?;
        let texts: Option<Vec<_>> = contents.iter().map(|content| str::from_utf8(content.as_deref()?).ok()).collect();
        Ok(texts.is_some_and(|texts| texts.as_chunks::<2>().0.iter().all(|pair| only_replaces(pair[0], pair[1], [stated, version]))))
    }
}

/// Returns whether each line of `after` is that of `before`, or that line with the `new` version in place of the `old` one.
fn only_replaces(before: &str, after: &str, [old, new]: [&str; 2]) -> bool {
    before.lines().count() == after.lines().count()
        && before.lines().zip(after.lines()).all(|(before, after)| before == after || before.replace(old, new) == after)
}
