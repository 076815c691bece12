//! Applies the `exclude` patterns of a project's settings.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ignore::gitignore::{Gitignore, GitignoreBuilder};

use crate::search::SearchError;

/// The paths that a project's settings exclude. Unlike those of `--exclude`, the files are still found, so that a report can count them.
#[derive(Debug, Clone, Default)]
pub struct Exclusion(Option<Arc<(PathBuf, Gitignore)>>);

impl Exclusion {
    /// Reads `patterns` as the lines of a `.gitignore` file in `directory`.
    pub fn new(directory: &Path, patterns: &[String]) -> Result<Self, SearchError> {
        let Some(directory) = Path::new(".").join(directory).canonicalize().ok().filter(|_| !patterns.is_empty()) else {
            return Ok(Self(None));
        };
        Ok(Self(Some(Arc::new((directory, matcher(Path::new(""), patterns)?)))))
    }

    /// Returns whether a pattern matches a file, or a directory above it.
    ///
    /// `root` is the directory that was searched. Links below it are not followed, because a pull request could otherwise hide a file
    /// behind a link into an excluded directory.
    pub(crate) fn matches(&self, root: &Path, file: &Path) -> bool {
        let Some((directory, patterns)) = self.0.as_deref() else { return false };
        let below = file.strip_prefix(root).ok().filter(|below| below.iter().all(|name| name != ".."));
        let real = below.and_then(|below| Some(Path::new(".").join(root).canonicalize().ok()?.join(below)));
        let inner = real.as_ref().and_then(|real| real.strip_prefix(directory).ok());
        inner.is_some_and(|inner| patterns.matched_path_or_any_parents(inner, false).is_ignore())
    }
}

/// Compiles the lines of a `.gitignore` file in `directory`.
pub(crate) fn matcher(directory: &Path, patterns: &[String]) -> Result<Gitignore, SearchError> {
    let mut builder = GitignoreBuilder::new(directory);
    let added = patterns.iter().try_for_each(|pattern| builder.add_line(None, pattern).map(drop));
    added.and_then(|()| builder.build()).map_err(SearchError::Pattern)
}
