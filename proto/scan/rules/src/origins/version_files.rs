//! Recognises the files in which a build states the release's version. SPEC source-comparison: File origins.

use super::Evidence;
use crate::contents::file_kinds::is_named_for_the_version;
use crate::contents::{PackageFile, Role};
use crate::releases::baseline::Baseline;
use crate::syntax::{self, VersionChange};

impl Evidence<'_> {
    /// Returns whether an earlier release had `file`, apart from the version. A version file may state that in any form, such as a tuple.
    pub(super) fn was_in(&self, earlier: &Baseline, file: &PackageFile) -> bool {
        earlier.has(file) || (earlier.known(file).is_some_and(|known| known.is_version_file) && self.only_states_the_version(file, None))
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
