//! The result of checking the code in one published file: how far it is checked, and what has changed.

use quorate_inspect::inspector::action::Doubt;
use quorate_inspect::inspector::changes::{ChangedFile, FileOrigin, FileStatus, ReleaseChanges};

/// What a scan knows about the code in one published file.
#[derive(Clone, Debug)]
pub(crate) struct CheckedCode {
    /// The most urgent origin of any file in the package.
    pub(crate) worst: FileOrigin,
    /// The changes since the base. `None` if no decision depends on them, or if the base could not be downloaded.
    pub(crate) changes: Option<ReleaseChanges>,
    /// Whether the release names a repository that could not be read.
    pub(crate) is_repository_unread: bool,
    /// Whether the release's manifest is generated, which rules out a rebuild.
    pub(crate) has_generated_manifest: bool,
    /// Whether this is a package's first release, and has no capability, install script or hidden code.
    pub(crate) is_plain_first_release: bool,
    /// The first reason why not even a rebuild can check an action.
    pub(crate) action_doubt: Option<Doubt>,
}

impl CheckedCode {
    /// Describes code of which only the most urgent origin is known.
    pub(crate) const fn of_origin(worst: FileOrigin) -> Self {
        Self {
            worst,
            changes: None,
            is_repository_unread: false,
            has_generated_manifest: false,
            is_plain_first_release: false,
            action_doubt: None,
        }
    }

    /// Returns whether unchecked code has changed or a file was removed since the base. If the changes are not known, any unchecked code counts.
    pub(crate) fn has_unchecked_changes(&self) -> bool {
        let is_unchecked = |file: &ChangedFile| file.status().is_none_or(|status| status >= FileStatus::Unchecked);
        self.worst.status() >= FileStatus::Unchecked && self.changes.as_ref().is_none_or(|changes| changes.files.iter().any(is_unchecked))
    }
}
