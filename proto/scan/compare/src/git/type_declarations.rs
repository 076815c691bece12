//! The search for the commit of an `@types` package.
//!
//! These packages are published from one directory each of a very large repository, soon after a commit changes that directory. There are
//! no tags. The search therefore reads only that directory, beginning at the upload time.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::result::FoundBy;
use quorate_rules::contents::file_kinds::file_name;
use quorate_rules::packaging::npm::{STUB_LIST, is_listed_stub};

use super::history::{SEARCH_MAX, git_date};
use super::inspect::InspectedCommit;
use super::order::Fit;
use super::package::{Contradiction, Package, Sureness};
use super::upstream::FILE_BYTES_MAX;
use super::{Search, Wanted};
use crate::repository::GitError;
use crate::repository::remote::{Depth, is_lacking};

/// The commits of this period before the upload are searched first.
const RECENT: Duration = Duration::from_hours(7 * 24);
/// The depths to which the default branch is fetched, one after the other, before the whole history is.
const DEPTHS: [usize; 5] = [250, 1_000, 4_000, 12_000, 30_000];
const COMMITS_MAX: &str = "--max-count=24";

/// Returns the directory that the `wanted` package is published from, if it is an `@types` package in the repository at `address`.
pub(crate) fn folder(address: &str, wanted: &Wanted<'_>) -> Option<String> {
    let folder = format!("types/{}", wanted.names.first()?.strip_prefix("@types/")?);
    (address.to_lowercase().ends_with("/definitelytyped") || wanted.directory == Some(&folder)).then_some(folder)
}

impl Search<'_> {
    /// Finds the last commit before the upload that changed `folder` and has the published declarations.
    pub(super) async fn in_folder(&mut self, folder: &str) -> Result<(), GitError> {
        if !self.fetch_since_upload().await? {
            self.target.fetch_history().await?;
        }
        self.inspector.restart_clock();
        let Some(tip) = self.target.default_tip().await? else { return Ok(()) };
        let uploaded = self.inspector.wanted.published_at.map(quorate_proto::Timestamp::unix_seconds);
        let until = uploaded.map(|uploaded| format!("--until={}", git_date(uploaded)));
        let args: Vec<_> = ["--first-parent", "--max-count=1", &tip].into_iter().chain(until.as_deref()).collect();
        let Some(start) = self.target.repository().log(&args, SEARCH_MAX).await?.pop() else { return Ok(()) };

        let since = format!("--since={}", git_date(start.committed_at.saturating_sub_unsigned(RECENT.as_secs())));
        let recent = self.changing(folder, &[&since, &start.id]).await?;
        if self.take_first_match(recent.iter().chain([&start.id])).await? {
            return Ok(());
        }
        if self.target.repository().entries(&start.id).await?.is_empty() {
            return self.as_stub(folder, &start.id).await;
        }
        // The upload time can be too late, because a registry mirror may state when it copied the release.
        let at_start = self.inspector.inspect(&start.id).await?;
        if !matches!(at_start.package, Err(Contradiction::OtherPackages(_))) {
            self.target.fetch_history().await?;
            self.inspector.restart_clock();
            let all = self.changing(folder, &[&start.id]).await?;
            self.take_first_match(all.iter()).await?;
        }
        Ok(())
    }

    /// Deepens a shallow clone until it has the [`RECENT`] commits before the upload. Returns whether that has succeeded.
    async fn fetch_since_upload(&self) -> Result<bool, GitError> {
        let is_shallow = || self.target.blobs.url.is_some() && self.target.depth() == Depth::Tips;
        let Some(uploaded) = self.inspector.wanted.published_at else { return Ok(false) };
        let mut depths = DEPTHS.into_iter();
        while is_shallow() {
            let commits = match self.target.default_tip().await?.filter(|tip| self.target.is_tip(tip)) {
                Some(tip) => self.target.repository().log(&["--first-parent", &tip], SEARCH_MAX).await?,
                None => Vec::new(),
            };
            let mut earlier = commits.iter().map(|commit| commit.committed_at).skip_while(|time| *time > uploaded.unix_seconds());
            if earlier.next().is_some_and(|start| earlier.any(|time| time < start.saturating_sub_unsigned(RECENT.as_secs()))) {
                return Ok(true);
            }
            let Some(depth) = depths.find(|depth| *depth > commits.len()) else { break };
            match self.target.fetch_default_branch(depth).await {
                Err(error) if is_lacking(&error) => break,
                fetched => fetched?,
            }
        }
        Ok(false)
    }

    /// Records `commit`, which lacks `folder`, as the source if it lists the release as the stub that replaces the declarations.
    async fn as_stub(&mut self, folder: &str, commit: &str) -> Result<(), GitError> {
        let blobs = &mut self.target.blobs;
        blobs.repository = blobs.repository.clone().limited_to(STUB_LIST.to_owned());
        blobs.complete(commit).await?;
        let Some(entry) = blobs.repository.entries(commit).await?.pop() else { return Ok(()) };
        let list = blobs.repository.object(&entry.id, FILE_BYTES_MAX).await?.unwrap_or_default();
        if is_listed_stub(file_name(folder), &self.inspector.wanted.version, &list) {
            let package = Package { directory: String::new(), sureness: Sureness::NameAndVersion, is_version_of_sibling: false };
            let inspection = InspectedCommit { commit: blobs.repository.commit(commit).await?, package: Ok(package), fit: Fit::default() };
            self.add(Arc::new(inspection), FoundBy::ManifestHistory, None);
        }
        Ok(())
    }

    /// Lists the commits in `range` that change `folder`, the newest first.
    async fn changing(&self, folder: &str, range: &[&str]) -> Result<Vec<String>, GitError> {
        let path = format!(":(literal){folder}");
        let args = [&["--first-parent", COMMITS_MAX], range, &["--", &path]].concat();
        let commits = self.target.repository().log(&args, SEARCH_MAX.min(self.inspector.left())).await?;
        Ok(commits.into_iter().map(|commit| commit.id).collect())
    }

    /// Records those of `commits` that have the package, up to the first that has the published declarations. Returns whether one has.
    async fn take_first_match(&mut self, commits: impl Iterator<Item = &String>) -> Result<bool, GitError> {
        for commit in commits {
            self.target.blobs.complete(commit).await?;
            let inspection = self.inspector.inspect(commit).await?;
            if inspection.package.is_ok() {
                let is_match = inspection.fit.has_same_code(self.inspector.wanted.manifest.files());
                self.add(inspection, FoundBy::ManifestHistory, None);
                if is_match {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}
