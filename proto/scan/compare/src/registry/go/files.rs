//! Selects the files of a commit that Go puts into a module's zip. Does no I/O.

use std::collections::HashSet;

use crate::repository::{Entry, EntryKind};

pub(super) const MANIFEST: &str = "go.mod";
const LICENSE: &str = "LICENSE";

/// Returns the module's directory in the commit with a trailing slash, or an empty string for the repository's root.
///
/// A major version such as `v2` lives in `folder/v2/` if that directory has a `go.mod`, and otherwise in `folder/`.
pub(super) fn base(entries: &[Entry], folder: &str, major: Option<&str>) -> String {
    let base = if folder.is_empty() { String::new() } else { format!("{folder}/") };
    let own = major.map(|major| format!("{base}{major}/"));
    own.filter(|own| entries.iter().any(|entry| entry.path.strip_prefix(own) == Some(MANIFEST))).unwrap_or(base)
}

/// Returns the files that belong in the module's zip, in zip order, each with its path relative to the module's directory `base`.
/// `manifest` is the text of the module's `go.mod`.
pub(super) fn of_module(entries: &[Entry], base: &str, manifest: &str) -> Vec<(String, Entry)> {
    let is_file = |entry: &&Entry| matches!(entry.kind, EntryKind::File | EntryKind::Executable);
    let own = || entries.iter().filter(is_file).filter_map(|entry| Some((entry.path.strip_prefix(base)?, entry)));
    let others = own().filter_map(|(path, _)| path.rsplit_once('/')).filter(|(_, name)| name.eq_ignore_ascii_case(MANIFEST));
    let others: HashSet<_> = others.map(|(folder, _)| folder).collect();
    let is_recent = is_since_1_24(manifest);
    let is_left_out = |path: &str| {
        is_vendored(path, is_recent) || path == ".hg_archival.txt" || path.match_indices('/').any(|(at, _)| others.contains(&path[..at]))
    };
    let mut files: Vec<_> = own().filter(|(path, _)| !is_left_out(path)).map(|(path, entry)| (path.to_owned(), entry.clone())).collect();
    if !base.is_empty() && entries.iter().all(|entry| entry.path.strip_prefix(base) != Some(LICENSE)) {
        files.extend(entries.iter().find(|entry| entry.path == LICENSE).map(|entry| (LICENSE.to_owned(), entry.clone())));
    }
    files
}

fn is_since_1_24(manifest: &str) -> bool {
    let mut versions = manifest.lines().filter_map(|line| line.trim().strip_prefix("go")?.trim_start().strip_prefix("1."));
    let minor = versions.next().and_then(|rest| rest.split(|c: char| !c.is_ascii_digit()).next()?.parse::<u32>().ok());
    minor.is_some_and(|minor| minor >= 24)
}

fn is_vendored(path: &str, is_recent: bool) -> bool {
    const INNER: &str = "/vendor/";
    let rest = match (path.strip_prefix("vendor/"), path.find(INNER)) {
        (Some("modules.txt"), _) => return is_recent,
        (Some(rest), _) => rest.as_bytes(),
        // Go before 1.24 had a bug: it skipped `INNER.len()` bytes from the start of the path, instead of from where `/vendor/` occurs.
        // Reproduce the bug for modules that declare such a Go version, because their checksums must not change.
        (None, Some(at)) => &path.as_bytes()[if is_recent { at } else { 0 } + INNER.len()..],
        (None, None) => return false,
    };
    rest.contains(&b'/')
}
