//! Recognises the files in which a build states the release's version. SPEC source-comparison: File origins.

use super::Evidence;
use crate::contents::file_kinds::is_named_for_the_version;
use crate::contents::{PackageFile, Role};
use crate::releases::baseline::Baseline;
use crate::syntax::{self, VersionChange};

impl Evidence<'_> {
    /// Returns whether an earlier release had `file`, apart from the version.
    ///
    /// Without the release's commit, nothing says which constants its version file should have, such as the commit's ID. The missing
    /// commit then holds the release, and only other code in that file counts against it.
    pub(super) fn was_in(&self, earlier: &Baseline, file: &PackageFile) -> bool {
        let is_version_file =
            || earlier.known(file).is_some_and(|known| known.is_version_file) && syntax::has_only_constants(&file.path, file.content());
        earlier.has(file) || (!self.tree.is_versioned && is_version_file())
    }

    /// Returns whether a parser shows that `file` adds nothing to the source but the release's version, or the ID of its `commit`.
    pub(crate) fn only_states_the_version(&self, file: &PackageFile, commit: Option<&str>) -> bool {
        if file.role != Role::Plain {
            return false;
        }
        let version = &self.published.version;
        let change = VersionChange { before: None, after: version };
        let committed = self.tree.originals.get(&file.path).and_then(Option::as_deref);
        if committed.is_some_and(|committed| syntax::differs_only_in_version(&file.path, committed, file.content(), change)) {
            return true;
        }
        is_named_for_the_version(&file.path) && syntax::is_version_file(&file.path, file.content(), version, commit)
    }
}
