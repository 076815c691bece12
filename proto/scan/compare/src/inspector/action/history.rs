//! Compares an action's release with the previous one, for the risk signals. SPEC action-comparison: Risk signals.

use std::collections::BTreeSet;

use quorate_rules::actions::code::{BranchChanges, CONTENT_BYTES_MAX};
use quorate_rules::signals::action::{ActionHistory, Files};
use quorate_rules::signals::hidden_code;

use super::repository::ActionRepository;
use super::resolve::Located;
use crate::error::InspectError;
use crate::git::{Reach, Released};
use crate::inspection::ActionRelease;
use crate::repository::{Entry, EntryKind};

/// The most changed generated files that are read. Further ones count as changed in more than their versions.
const GENERATED_MAX: usize = 16;
/// The most changed source files that are in memory together.
const SOURCES_AT_ONCE: usize = 256;

impl ActionRepository<'_> {
    /// Collects what the rules for risk signals need to know about a release.
    pub(super) async fn history(
        &self,
        located: &Located,
        release: &ActionRelease,
        previous: Option<&ActionRelease>,
    ) -> Result<ActionHistory, InspectError> {
        let mut history = ActionHistory::default();
        history.moved.clone_from(&located.moved);
        history.previous_version = previous.map(|previous| previous.version.clone());
        let is_on_branch = located.reach == Reach::Branch;
        history.has_left_branches = !is_on_branch && !self.only_adds_output(release).await?;
        let Some(previous) = previous.filter(|_| located.moved.is_none()) else { return Ok(history) };

        match self.revisions.upstream().await {
            Ok(upstream) => {
                history.add_commits(&upstream.descent(released(release), &[released(previous)], "").await?.facts(), is_on_branch);
            }
            Err(unread) if unread.is_oversized => history.add_oversized_history(),
            Err(unread) => return Err(unread.error.into()),
        }
        history.add_entry_points(&previous.definition, &release.definition);
        // A bundle has the capabilities of all its dependencies, so only actions without one are compared.
        if previous.code.generated.is_empty() {
            let sources = release.code.runs.iter().filter(|file| !release.code.generated.contains(file)).collect();
            history.add_capabilities(&self.files(previous.code.runs.iter().collect()).await?, &self.files(sources).await?);
        }
        let earlier: BTreeSet<_> = previous.entries.iter().map(|file| (&file.path, &file.id)).collect();
        let is_changed = |file: &&Entry| !earlier.contains(&(&file.path, &file.id));
        // Generated files are left out, because nobody reviews them and a rebuild makes them from the sources.
        let generated: BTreeSet<_> = release.code.generated.iter().map(|file| &file.path).collect();
        let is_source = |file: &&Entry| hidden_code::is_searched(&file.path) && !generated.contains(&file.path);
        let sources: Vec<_> = release.entries.iter().filter(is_changed).filter(is_source).collect();
        for some in sources.chunks(SOURCES_AT_ONCE) {
            history.add_hidden_code(&self.files(some.to_vec()).await?);
        }
        let changed: Vec<_> = release.code.generated.iter().filter(is_changed).collect();
        if !changed.is_empty() && self.is_only_output(&BranchChanges::of(&release.code, &release.entries, &previous.entries)).await? {
            let mut own = self.files(changed.iter().copied().take(GENERATED_MAX).collect()).await?;
            let counterparts = self.files(previous.entries.iter().filter(|file| own.contains_key(file.path.as_str())).collect()).await?;
            own.extend(changed.get(GENERATED_MAX).map(|file| (file.path.as_str(), None)));
            history.add_unprompted_changes(&counterparts, &own);
        }
        Ok(history)
    }

    /// Returns whether a release that is on no branch only adds build output to a commit that is on one.
    async fn only_adds_output(&self, release: &ActionRelease) -> Result<bool, InspectError> {
        let repository = self.revisions.repository();
        let Some(base) = repository.branch_point(release.commit.as_str()).await? else { return Ok(false) };
        let base = repository.entries(&base).await?;
        let changes = BranchChanges::of(&release.code, &release.entries, &base);
        // Output that the branch has cannot honestly change while its inputs stay the same.
        Ok(!changes.replaces_output() && self.is_only_output(&changes).await?)
    }

    async fn is_only_output(&self, changes: &BranchChanges<'_>) -> Result<bool, InspectError> {
        let ids = changes.wanted();
        let contents = self.revisions.contents(&ids, CONTENT_BYTES_MAX).await?;
        Ok(changes.is_only_output(&ids.into_iter().map(str::to_owned).zip(contents).collect()))
    }

    async fn files<'e>(&self, entries: Vec<&'e Entry>) -> Result<Files<'e>, InspectError> {
        let files = entries.into_iter().filter(|file| matches!(file.kind, EntryKind::File | EntryKind::Executable));
        let (paths, ids): (Vec<_>, Vec<_>) = files.map(|file| (file.path.as_str(), file.id.as_str())).unzip();
        Ok(paths.into_iter().zip(self.revisions.contents(&ids, CONTENT_BYTES_MAX).await?).collect())
    }
}

fn released(release: &ActionRelease) -> Released<'_> {
    Released { commit: release.commit.as_str(), version: &release.version, tag: release.candidate.source.reference.as_deref() }
}
