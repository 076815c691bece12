//! Makes sure that every moved tag has a source comparison, which a node can sign. SPEC action-comparison: In a network.

use quorate_proto::action::ActionRef;
use quorate_proto::result::{NotAttemptedReason, Outcome};
use quorate_rules::judge::case::{Case, FileForm, RebuildFacts, Signals};
use quorate_rules::judge::source_status::{CommitMatch, CommitPresence, SourceStatus};
use quorate_rules::report::draft::AccountDraft;
use quorate_rules::signals::action::ActionHistory;
use quorate_rules::signals::{Observations, detect};

use super::comparison::ActionComparison;
use super::problem;
use super::repository::ActionRepository;
use super::resolve::Located;
use crate::error::InspectError;

impl ActionRepository<'_> {
    /// Files a commit under the tag in `reference` if that tag has moved there, also if it is a moving tag such as `v4`. The finding would
    /// otherwise be lost, because it must not taint the commit's own version.
    pub(super) fn under_moved_tag(&self, reference: &ActionRef, located: Located) -> Result<Located, InspectError> {
        let tag = reference.reference();
        let Some(moved) = self.tags.move_to(tag, &located.commit) else { return Ok(located) };
        let artifact = self.name.artifact(tag, &located.commit).map_err(|error| problem(reference, error))?;
        Ok(Located { artifact, version: tag.to_owned(), moved: Some(moved), ..located })
    }

    /// Describes a move to a commit at which the action cannot be read. An attacker could otherwise hide a move behind a manifest that
    /// only the runner understands.
    pub(super) fn unreadable_move(&self, located: &Located, reason: String) -> ActionComparison {
        let mut history = ActionHistory::default();
        history.moved.clone_from(&located.moved);
        let record = detect(Observations::Action(&history));
        let declined = RebuildFacts::of(&Outcome::NotAttempted { reason: NotAttemptedReason::UnsupportedKind }, None);
        let status = SourceStatus::alone(CommitPresence::Commit(CommitMatch::Versioned));
        let case = Case { track: Signals::of(Some(&record)), rebuild: Some(declined), ..Case::of(FileForm::Copy, status) };
        let draft = AccountDraft {
            repository: Some(self.name.repository_url()),
            commit: Some(located.commit.to_string()),
            track_record: Some(record),
            ..AccountDraft::default()
        };
        let registry = self.registry_view(located);
        ActionComparison { artifact: located.artifact.clone(), registry, case, draft, release: None, previous: None, reason }
    }
}
