//! Compares an inspected release with an earlier one: finds the changes for a reviewer, and the time at which its unchecked code appeared.
//!
//! This needs only the registry, because the inspection has already found where each file comes from.

mod earlier;
mod text_diff;

use std::time::Duration;

use futures::future::BoxFuture;
use quorate_proto::Timestamp;
use quorate_proto::track_record::Departure;
use quorate_rules::contents::Contents;
use quorate_rules::upgrade::changes::{CheckedRelease, ComparedWith, EarlierFiles, FileChange};
pub use quorate_rules::upgrade::checks::{Concluded, FileChecks};
pub use quorate_rules::upgrade::{FileOrigin, FileStatus};

use super::Inspector;
use crate::error::InspectError;
use crate::inspection::Inspection;
use earlier::OtherReleases;
pub use text_diff::TextDiff;

/// The most releases that are downloaded to find when unchecked code first appeared. If there are more, the code counts as newer.
const WALK_MAX: usize = 8;

/// What the caller wants to know about a release.
#[derive(Clone, Copy, Debug)]
pub struct ChangeQuery<'a> {
    /// The origins of the release's files, after its final result has been applied.
    pub checks: &'a FileChecks,
    /// The release's risk signals.
    pub signals: &'a [Departure],
    /// The version to compare with. If it is `None`, or the registry no longer has it, the previous release is the base.
    pub base: Option<&'a str>,
    /// The cooldown of unchecked code. Code that is older than this need not be dated exactly.
    pub cooldown: Duration,
    /// The current time.
    pub now: Timestamp,
    /// Whether to also list recent changes that the base already has.
    pub looks_past_base: bool,
    /// How many of the most urgent files get a diff.
    pub diffs_max: usize,
}

/// The changes in a release since its base.
#[derive(Clone, Debug, Default)]
pub struct ReleaseChanges {
    /// The version that the release was compared with. `None` if the registry has no earlier release.
    pub base: Option<String>,
    /// A time by which all of the release's unchecked code had been published. `None` if the registry states no upload times.
    pub unchecked_since: Option<Timestamp>,
    /// The changed files, the most urgent first.
    pub files: Vec<ChangedFile>,
    /// The paths of the unchecked files, also of those that have not changed. For an action, `files` has them all.
    pub unchecked: Vec<String>,
}

/// A file that has changed.
#[derive(Clone, Debug)]
pub struct ChangedFile {
    /// The file's path without the package's top-level directory.
    pub path: String,
    /// The file's full name in the archive.
    pub name: String,
    /// Where the file comes from. `None` if it was removed.
    pub origin: Option<FileOrigin>,
    /// Whether a risk signal is about the file.
    pub has_signal: bool,
    /// Whether the file has changed since the base, and not only shortly before.
    pub is_new_since_base: bool,
    /// Whether there was no such file before.
    pub is_added: bool,
    /// What the file was compared with.
    pub before: Before,
    /// The changed lines. `None` if the file is not among the most urgent ones.
    pub diff: Option<TextDiff>,
}

/// The other side of a file's diff.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Before {
    /// The file in the release's commit.
    Commit,
    /// The release with this version.
    Release(String),
    /// Nothing.
    Nothing,
}

impl Inspector {
    /// Compares an inspected release with its base. Returns `None` if the release was not downloaded.
    pub fn changes<'a>(
        &'a self,
        inspection: &'a Inspection,
        query: ChangeQuery<'a>,
    ) -> BoxFuture<'a, Result<Option<ReleaseChanges>, InspectError>> {
        Box::pin(async move {
            if let Some(release) = inspection.action() {
                return Box::pin(self.action_changes(inspection, release, query)).await.map(Some);
            }
            let Some(others) = OtherReleases::of(self, inspection).await? else { return Ok(None) };
            let published = others.own_contents().await?;
            let release = CheckedRelease { published: &published, checks: query.checks, signals: query.signals };

            let base = others.first_available(query.base.into_iter().chain(others.previous_versions().take(WALK_MAX))).await?;
            // The uploader chooses the releases in between, so only code that the project has pinned can be older than its release.
            let is_pinned_code = |base: &Contents| {
                query.base == Some(base.version.as_str()) && release.has_no_unchecked_change_since(&EarlierFiles::of(base))
            };
            let unchecked_since = if query.base.is_none() || base.as_ref().is_some_and(is_pinned_code) {
                unchecked_since(&others, release, query).await?
            } else {
                others.own_upload_time()
            };
            let older =
                older_release(&others, query).filter(|older| base.as_ref().is_some_and(|base| others.precedes(older, &base.version)));
            let older = others.first_available(older.into_iter()).await?;
            let files = changed_files(release, [base.as_ref(), older.as_ref()], query.diffs_max);
            let unchecked = published.members.iter().filter(|file| query.checks.origin_of(file).status() == FileStatus::Unchecked);
            let unchecked = unchecked.map(|file| file.path.clone()).collect();
            Ok(Some(ReleaseChanges { base: base.map(|base| base.version), unchecked_since, files, unchecked }))
        })
    }
}

/// Returns the upload time of the earliest release since which no unchecked file has changed.
async fn unchecked_since(
    others: &OtherReleases<'_>,
    release: CheckedRelease<'_>,
    query: ChangeQuery<'_>,
) -> Result<Option<Timestamp>, InspectError> {
    let Some(mut since) = others.own_upload_time() else { return Ok(None) };
    for version in others.previous_versions().take(WALK_MAX) {
        if since.plus(query.cooldown) <= query.now || query.checks.worst().status() < FileStatus::Unchecked {
            break;
        }
        let Some((earlier, uploaded)) = others.contents(version).await?.zip(others.upload_time(version)) else { break };
        if !release.has_no_unchecked_change_since(&EarlierFiles::of(&earlier)) {
            break;
        }
        since = since.min(uploaded);
    }
    Ok(Some(since))
}

/// Returns the version of the release in which the reason for a hold or a finding was still absent.
fn older_release<'o>(others: &'o OtherReleases<'_>, query: ChangeQuery<'_>) -> Option<&'o str> {
    if !query.looks_past_base {
        return None;
    }
    if !query.signals.is_empty() || query.checks.worst() == FileOrigin::Unexplained {
        return others.reference_version();
    }
    others.previous_versions().find(|version| others.upload_time(version).is_some_and(|time| time.plus(query.cooldown) <= query.now))
}

/// `earlier` holds the base, and then a release before it.
pub(super) fn changed_files(release: CheckedRelease<'_>, earlier: [Option<&Contents>; 2], diffs_max: usize) -> Vec<ChangedFile> {
    let [base, older] = earlier.map(|contents| contents.map(EarlierFiles::of));
    let changes = release.changes(base.as_ref(), older.as_ref());
    let file = |(place, change): (usize, &FileChange<'_>)| ChangedFile {
        path: change.path.to_owned(),
        name: change.name.to_owned(),
        origin: change.origin,
        has_signal: change.has_signal,
        is_new_since_base: change.is_new_since_base,
        is_added: change.before.is_none(),
        before: match change.compared_with {
            ComparedWith::Commit => Before::Commit,
            ComparedWith::Release(version) => Before::Release(version.to_owned()),
            ComparedWith::Nothing => Before::Nothing,
        },
        diff: (place < diffs_max).then(|| TextDiff::of(change)),
    };
    changes.iter().enumerate().map(file).collect()
}

impl ChangedFile {
    /// Returns how far the file has been checked. `None` if it was removed.
    pub fn status(&self) -> Option<FileStatus> {
        self.origin.map(FileOrigin::status)
    }
}
