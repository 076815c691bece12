//! Reads the changes in a repository between the commits of two releases. SPEC risk-signals: Trust downgrades.

use std::collections::HashMap;

use quorate_rules::contents::file_kinds::{is_build_file, is_inert};
use quorate_rules::signals::source_changes::{FileChange, SourceChanges};

use crate::error::InspectError;
use crate::error::answered;
use crate::git::{ChangedFile, Upstream};

/// The maximum number of changed files whose contents are read. If more files have changed, only build files are read.
const FILES_MAX: usize = 200;
/// The maximum size of a file whose content is read, in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Returns the source changes between two releases, leaving out files that cannot run.
///
/// In both `commits` and `versions`, the first element belongs to the earlier release and the second to the later release.
pub(super) async fn source_changes(upstream: &Upstream, commits: [&str; 2], versions: [&str; 2]) -> Result<SourceChanges, InspectError> {
    let Some(mut files) = answered(upstream.changed_files(commits[0], commits[1]).await)?.flatten() else {
        return Ok(SourceChanges::unknown());
    };
    files.retain(|file| !is_inert(&file.path, b""));
    files.sort_by_key(|file| (!is_build_file(&file.path), file.path.matches('/').count()));
    let is_read = |file: &&ChangedFile| files.len() <= FILES_MAX || is_build_file(&file.path);
    let ids: Vec<_> = files.iter().take(FILES_MAX).filter(is_read).flat_map(|file| [&file.before, &file.after]).flatten().collect();
    let ids: Vec<_> = ids.into_iter().map(String::as_str).collect();
    // Every failure is an error here, because a file that was not fetched could seem to explain changed code.
    upstream.fetch_files(&commits, &ids).await?;
    let contents = answered(upstream.contents(&ids, FILE_BYTES_MAX).await)?.unwrap_or_default();
    let contents: HashMap<_, _> = ids.into_iter().zip(contents).collect();
    let text = |id: &Option<String>| match id {
        Some(id) => Some(String::from_utf8_lossy(contents.get(id.as_str())?.as_ref()?).into_owned()),
        None => Some(String::new()),
    };
    let change = |file: &ChangedFile| FileChange { path: file.path.clone(), before: text(&file.before), after: text(&file.after) };
    Ok(SourceChanges::of(files.iter().map(change).collect(), versions))
}
