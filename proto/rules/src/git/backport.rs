//! Decides whether the change of a file repeats changes of another branch.

mod hunks;

use std::collections::{BTreeMap, BTreeSet};

use hunks::{Diff, has_substance};

use crate::git::ChangedFile;

/// Extensions of documents, and beginnings of the names of those that are plain text.
const DOCUMENTS: [&str; 9] = ["md", "mdx", "markdown", "rst", "adoc", "png", "jpg", "gif", "cff"];
const PLAIN_DOCUMENTS: [&str; 8] = ["readme", "change", "history", "news", "release", "authors", "contributors", "licen"];
/// Maximum number of hunks in a file that is compared. With more, the change counts as new.
const HUNKS_MAX: usize = 1024;

/// Texts by their object names. Binary and large files are missing.
pub type Texts = BTreeMap<String, String>;

/// The change of one file on a side branch, and the changes of that file on the default branch.
pub struct Backport<'a> {
    /// The file as the side branch changes it.
    pub file: &'a ChangedFile,
    /// The version that the side branch releases.
    pub version: &'a str,
    /// The changes of the same file on the default branch.
    pub originals: &'a [&'a ChangedFile],
    /// The last change on the default branch.
    pub newest: Option<&'a ChangedFile>,
    /// The contents that these changes refer to.
    pub texts: &'a Texts,
}

impl Backport<'_> {
    /// Whether the default branch has each hunk of the change, whole and in the same place. Version bumps are ignored.
    pub fn is_faithful(&self) -> bool {
        let without_bumps = |first: &ChangedFile, last: &ChangedFile| {
            Some(diff(first, last, self.texts)?.ignoring(|old, new| is_version_bump(old, new, &self.file.path, self.version)))
        };
        let Some(own) = without_bumps(self.file, self.file).filter(|own| own.hunks.len() <= HUNKS_MAX) else { return false };
        // A backport may combine a change with its later corrections, so spans of several commits count too.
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

/// Whether some of `copies`, which are in the order of their commits, together have exactly the hunks of `file`.
pub fn is_repeated(file: &ChangedFile, copies: &[&ChangedFile], texts: &Texts) -> bool {
    let Some(own) = diff(file, file, texts).filter(|own| own.hunks.len() <= HUNKS_MAX) else { return false };
    let own_lines = changed_lines(&own);
    let related = copies.iter().filter_map(|copy| Some((*copy, diff(copy, copy, texts)?)));
    let (files, diffs): (Vec<_>, Vec<_>) = related.filter(|(_, copy)| changed_lines(copy).is_subset(&own_lines)).unzip();
    let adds_nothing = |copy: &Diff<'_>| copy.hunks.iter().all(|hunk| own.contains(copy, hunk));
    let are_complete = |parts: &[&Diff<'_>]| own.hunks.iter().all(|hunk| parts.iter().any(|part| part.contains(&own, hunk)));
    // Commits that change adjacent lines give the release's hunks only together.
    let mut spans = files.iter().enumerate().flat_map(|(at, first)| files[at + 1..].iter().filter_map(|last| diff(first, last, texts)));
    are_complete(&diffs.iter().filter(|copy| adds_nothing(copy)).collect::<Vec<_>>())
        || spans.any(|span| adds_nothing(&span) && are_complete(&[&span]))
}

/// The lines that a change removes (`-`) and adds (`+`), apart from lines of brackets.
fn changed_lines<'a>(diff: &Diff<'a>) -> BTreeSet<(char, &'a str)> {
    let sides = diff.hunks.iter().flat_map(|hunk| [('-', diff.removed(hunk)), ('+', diff.added(hunk))]);
    sides.flat_map(|(sign, lines)| lines.iter().map(move |line| (sign, *line))).filter(|(_, line)| has_substance(line)).collect()
}

/// Whether a file is only for people to read.
pub fn is_document(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default().to_ascii_lowercase();
    match name.rsplit_once('.') {
        Some((_, "txt")) | None => PLAIN_DOCUMENTS.iter().any(|start| name.starts_with(start)),
        Some((_, extension)) => DOCUMENTS.contains(&extension),
    }
}

/// Whether two lines differ only in a version, and that is the release's or is called a version.
fn is_version_bump(old: &str, new: &str, path: &str, version: &str) -> bool {
    let is_named = [new, path.rsplit('/').next().unwrap_or_default()].iter().any(|text| text.to_ascii_lowercase().contains("version"));
    (is_named || new.contains(version.trim_start_matches('v'))) && without_versions(old) == without_versions(new)
}

/// Splits a line at everything that begins with a digit and goes on like a version.
fn without_versions(line: &str) -> Vec<&str> {
    let (mut parts, mut rest) = (Vec::new(), line);
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        parts.push(&rest[..start]);
        rest = rest[start..].trim_start_matches(|c: char| c.is_ascii_alphanumeric() || ".-+".contains(c));
    }
    parts.push(rest);
    parts
}

/// Compares a file before the change `first` with the file after the change `last`. Returns `None` if either state is not a text.
fn diff<'a>(first: &ChangedFile, last: &ChangedFile, texts: &'a Texts) -> Option<Diff<'a>> {
    Some(Diff::new(&lines(&first.path, first.before.as_deref(), texts)?, &lines(&last.path, last.after.as_deref(), texts)?))
}

/// The lines of a text that are not blank. JSON lines lose their final comma, because it depends only on the line that follows.
fn lines<'a>(path: &str, id: Option<&str>, texts: &'a Texts) -> Option<Vec<&'a str>> {
    let text = id.map_or(Some(""), |id| texts.get(id).map(String::as_str))?;
    let is_json = path.rsplit_once('.').is_some_and(|(_, extension)| extension == "json");
    let lines = text.lines().map(str::trim_end).filter(|line| !line.is_empty());
    Some(lines.map(|line| if is_json { line.trim_end_matches(',') } else { line }).collect())
}

#[cfg(test)]
mod tests;
