//! Reads the files of a commit that a search has found, for the rules of the source comparison.

use std::collections::BTreeSet;

use quorate_rules::git::attributes::Checkouts;
use quorate_rules::origins::commit_files::{CommitListing, CommitReader};

use super::on_demand;
use crate::repository::{GitError, or_nothing};
use crate::source::{Candidate, Material};

impl CommitReader for Candidate {
    type Error = GitError;

    async fn listing(&self) -> Result<Option<CommitListing>, GitError> {
        let Material::Commit { repository, commit, submodules } = &self.material else { return Ok(None) };
        let directory = self.directory.as_ref().map(|directory| directory.display().to_string());
        let mut listing = CommitListing { entries: repository.entries(commit).await?, submodules: Vec::new(), directory };
        for submodule in submodules {
            listing.submodules.push((submodule.path.clone(), submodule.repository.entries(&submodule.commit).await?));
        }
        Ok(Some(listing))
    }

    async fn contents(&self, ids: &[&str], bytes_max: u64) -> Result<Vec<Option<Vec<u8>>>, GitError> {
        let Material::Commit { repository, .. } = &self.material else { return Ok(vec![None; ids.len()]) };
        let contents = repository.objects(ids, bytes_max).await?;
        if !on_demand::is_active() || contents.iter().all(Option::is_some) {
            return Ok(contents);
        }
        on_demand::fetch(repository, ids).await?;
        repository.objects(ids, bytes_max).await
    }

    async fn checkouts(&self, paths: &[&str]) -> Result<Checkouts, GitError> {
        let Material::Commit { repository, commit, .. } = &self.material else { return Ok(Checkouts::default()) };
        // A checkout first measures the whole commit.
        on_demand::fetch_files(repository, &[commit], |_| true).await?;
        // If git refuses to check out the commit, the empty answer excuses no file.
        or_nothing(repository.checkouts(commit, paths).await)
    }

    async fn export_ignored(&self, paths: &[&str]) -> Result<BTreeSet<String>, GitError> {
        let Material::Commit { repository, commit, .. } = &self.material else { return Ok(BTreeSet::new()) };
        or_nothing(repository.export_ignored(commit, paths).await)
    }
}
