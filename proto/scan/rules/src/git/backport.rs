//! Decides whether a change to a file only repeats changes that were made on another branch, as a backport or cherry-pick does.

mod hunks;

use std::collections::{BTreeMap, BTreeSet};

use hunks::{Diff, has_substance};

use crate::git::ChangedFile;

/// The extensions of documentation files. `PLAIN_DOCUMENTS` has the name prefixes for documentation that has `.txt` or no extension.
const DOCUMENTS: [&str; 9] = ["md", "mdx", "markdown", "rst", "adoc", "png", "jpg", "gif", "cff"];
const PLAIN_DOCUMENTS: [&str; 8] = ["readme", "change", "history", "news", "release", "authors", "contributors", "licen"];
/// The maximum number of hunks that are compared for one file. A change with more hunks is never accepted as a copy of other changes.
const HUNKS_MAX: usize = 1024;

/// The contents of text files, by git object ID. Binary and large files are left out.
pub type Texts = BTreeMap<String, String>;

/// A change to one file on a side branch, together with the changes on the default branch that it may have been backported from.
pub struct Backport<'a> {
    /// The change that the side branch makes to the file.
    pub file: &'a ChangedFile,
    /// The version that is released from the side branch.
    pub version: &'a str,
    /// The changes to the same file on the default branch.
    pub originals: &'a [&'a ChangedFile],
    /// The most recent change to the file on the default branch.
    pub newest: Option<&'a ChangedFile>,
    /// The contents of the file before and after each of these changes.
    pub texts: &'a Texts,
}

impl Backport<'_> {
    /// Returns whether every hunk of the side branch's change was also made on the default branch, in full and in the same place.
    ///
    /// Lines that only change a version number are ignored.
    pub fn is_faithful(&self) -> bool {
        let without_bumps = |first: &ChangedFile, last: &ChangedFile| {
            Some(diff(first, last, self.texts)?.ignoring(|old, new| is_version_bump(old, new, &self.file.path, self.version)))
        };
        let Some(own) = without_bumps(self.file, self.file).filter(|own| own.hunks.len() <= HUNKS_MAX) else { return false };
        // A backport may squash a change and its later fixes, so also compare with the combined diffs of several commits.
        let single = self.originals.iter().map(|original| (*original, *original));
        let since_fork = self.originals.iter().map(|original| (self.file, *original));
        let until_newest = self.originals.iter().filter_map(|original| Some((*original, self.newest?)));
        let mut originals = single.chain(since_fork).chain(until_newest).filter_map(|(first, last)| without_bumps(first, last));
        let mut missing = own.hunks.clone();
        while !missing.is_empty() {
            let Some(original) = originals.next() else { return false };
            missing.retain(|hunk| !original.contains(&own, hunk));
        }
        true
    }
}

/// Returns whether some of the changes in `copies` together make exactly the same change as `file`. `copies` must be in commit order.
pub fn is_repeated(file: &ChangedFile, copies: &[&ChangedFile], texts: &Texts) -> bool {
    let Some(own) = diff(file, file, texts).filter(|own| own.hunks.len() <= HUNKS_MAX) else { return false };
    let own_lines = changed_lines(&own);
    let related = copies.iter().filter_map(|copy| Some((*copy, diff(copy, copy, texts)?)));
    let (files, diffs): (Vec<_>, Vec<_>) = related.filter(|(_, copy)| changed_lines(copy).is_subset(&own_lines)).unzip();
    let adds_nothing = |copy: &Diff<'_>| copy.hunks.iter().all(|hunk| own.contains(copy, hunk));
    let are_complete = |parts: &[&Diff<'_>]| own.hunks.iter().all(|hunk| parts.iter().any(|part| part.contains(&own, hunk)));
    // If several commits change adjacent lines, only their combined diff has the same hunks as `file`, so try ranges of commits too.
    let mut spans = files.iter().enumerate().flat_map(|(at, first)| files[at + 1..].iter().filter_map(|last| diff(first, last, texts)));
    are_complete(&diffs.iter().filter(|copy| adds_nothing(copy)).collect::<Vec<_>>())
        || spans.any(|span| adds_nothing(&span) && are_complete(&[&span]))
}

/// Returns the lines that a change removes (`-`) and adds (`+`), except lines that have only brackets and separators.
fn changed_lines<'a>(diff: &Diff<'a>) -> BTreeSet<(char, &'a str)> {
    let sides = diff.hunks.iter().flat_map(|hunk| [('-', diff.removed(hunk)), ('+', diff.added(hunk))]);
    sides.flat_map(|(sign, lines)| lines.iter().map(move |line| (sign, *line))).filter(|(_, line)| has_substance(line)).collect()
}

/// Returns whether a file is documentation or an image, judging by its name.
pub fn is_document(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default().to_ascii_lowercase();
    match name.rsplit_once('.') {
        Some((_, "txt")) | None => PLAIN_DOCUMENTS.iter().any(|start| name.starts_with(start)),
        Some((_, extension)) => DOCUMENTS.contains(&extension),
    }
}

/// Returns whether the change from the line `old` to the line `new` is only a version bump.
///
/// The lines must be equal apart from version numbers. In addition, `new` must contain the release's `version`, or the word "version" must
/// occur in `new` or in the file name.
fn is_version_bump(old: &str, new: &str, path: &str, version: &str) -> bool {
    let is_named = [new, path.rsplit('/').next().unwrap_or_default()].iter().any(|text| text.to_ascii_lowercase().contains("version"));
    (is_named || new.contains(version.trim_start_matches('v'))) && without_versions(old) == without_versions(new)
}

/// Returns the parts of a line around its version numbers. Any word that starts with a digit, such as `1.2.0-rc1`, counts as one.
fn without_versions(line: &str) -> Vec<&str> {
    let (mut parts, mut rest) = (Vec::new(), line);
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        parts.push(&rest[..start]);
        rest = rest[start..].trim_start_matches(|c: char| c.is_ascii_alphanumeric() || ".-+".contains(c));
    }
    parts.push(rest);
    parts
}

/// Returns the diff from the file before the change `first` to the file after the change `last`, or `None` if either is not in `texts`.
fn diff<'a>(first: &ChangedFile, last: &ChangedFile, texts: &'a Texts) -> Option<Diff<'a>> {
    Some(Diff::new(&lines(&first.path, first.before.as_deref(), texts)?, &lines(&last.path, last.after.as_deref(), texts)?))
}

/// Returns the non-blank lines of a file. In JSON, trailing commas are removed, because they depend only on whether another item follows.
fn lines<'a>(path: &str, id: Option<&str>, texts: &'a Texts) -> Option<Vec<&'a str>> {
    let text = id.map_or(Some(""), |id| texts.get(id).map(String::as_str))?;
    let is_json = path.rsplit_once('.').is_some_and(|(_, extension)| extension == "json");
    let lines = text.lines().map(str::trim_end).filter(|line| !line.is_empty());
    Some(lines.map(|line| if is_json { line.trim_end_matches(',') } else { line }).collect())
}

#[cfg(test)]
mod tests;
