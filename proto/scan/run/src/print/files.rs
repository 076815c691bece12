//! Chooses the files and lines that a report shows for a finding, and the command that shows the rest.

use quorate_inspect::inspector::changes::{Before, ChangedFile, FileStatus, ReleaseChanges, TextDiff};
use quorate_proto::account::MemberDiff;
use quorate_proto::result::Outcome as Built;
use quorate_report::advice::diff_command;
use quorate_report::{Assessment, FileReview};
use quorate_tally::passage::Clause;

use crate::collect::findings::{CheckedFile, Evidence};
use crate::collect::upgrades::FILES_SHOWN_MAX;
use crate::decide::Decided;
use crate::diff::{self, status_word};

/// The most lines that are shown of an unexplained file, and of any other file.
const UNEXPLAINED_LINES_MAX: usize = 24;
const LINES_MAX: usize = 10;
/// The fields of a `package.json` that only describe the package. Publishing tools generate many lines of them.
const DESCRIPTIVE_FIELDS: [&str; 10] =
    ["author", "bugs", "contributors", "description", "funding", "homepage", "keywords", "license", "maintainers", "repository"];

/// Adds the code of `file` that needs a review.
pub(super) fn add(assessment: &mut Assessment, file: &CheckedFile, decided: &Decided<'_>) {
    // A reviewer must see everything since the version that the project has used, and not only since the previous release.
    let version = file.conclusion.artifact.slot.package.version();
    let mut base = decided.facts.before.iter().map(String::as_str).find(|before| Some(*before) != version);
    let Some(evidence) = &file.evidence else {
        // Others have checked the file, so this machine has no lines to show.
        assessment.diff_command = diff_command(&file.conclusion.artifact.slot, base, decided.facts.entry().has_several_files());
        return;
    };
    let changes = file.code.as_ref().and_then(|code| code.changes.as_ref());
    if let Some(changes) = changes {
        let needing_review = needing_review(changes, decided);
        // A diff against the rebuild shows exactly the lines that the source does not produce.
        let is_rebuilt = matches!(evidence.outcome, Built::Different { .. }) && file.account().is_some_and(|account| account.sum.is_none());
        let against_rebuild = if is_rebuilt { evidence.lines() } else { Vec::new() };
        assessment.files = needing_review.iter().map(|changed| review_of(changed, &against_rebuild)).collect();
        if needing_review.iter().all(|changed| changed.status() < Some(FileStatus::Unchecked)) && !changes.unchecked.is_empty() {
            // No unchecked file has changed, but the reviewer must still learn which files nothing has verified.
            assessment.files.retain(|_| decided.clause() != Some(Clause::Unchecked));
            let status = status_word(Some(FileStatus::Unchecked));
            assessment.files.extend(changes.unchecked.iter().take(FILES_SHOWN_MAX).map(|path| named(path, status)));
        }
        base = older_release(&needing_review).or(changes.base.as_deref());
    }
    if evidence.inconclusive_because.is_some() {
        lead_with_rebuild(assessment, evidence);
    }
    let listed = changes.into_iter().flat_map(|changes| &changes.files);
    assessment.files_left_out = listed.filter(|changed| assessment.files.iter().all(|review| review.path != changed.path)).count();
    if assessment.files.is_empty() {
        assessment.files = stored_reviews(evidence);
    }
    // `quorate diff` compares two releases, so it would hide lines that the rebuild lacks and that both releases have.
    if file.account().is_some() && evidence.inconclusive_because.is_none() {
        assessment.diff_command = diff_command(&file.conclusion.artifact.slot, base, decided.facts.entry().has_several_files());
    }
}

/// Puts the lines that a bundle's rebuild lacks first. The base may have them too, so they need not be among the changes.
fn lead_with_rebuild(assessment: &mut Assessment, evidence: &Evidence) {
    let status = status_word(Some(FileStatus::Unchecked));
    let diffs = evidence.lines();
    let review = |diff: &MemberDiff| with_lines(named(&diff.member, status), format!("{status}, compared with the rebuild"), &diff.diff);
    let first: Vec<_> = diffs.iter().take(FILES_SHOWN_MAX).map(review).collect();
    assessment.files.retain(|other| first.iter().all(|review| review.path != other.path));
    assessment.files.splice(..0, first);
}

/// Returns all unexplained files or, if there are none, the first few that are a reason for the hold.
fn needing_review<'c>(changes: &'c ReleaseChanges, decided: &Decided<'_>) -> Vec<&'c ChangedFile> {
    let unexplained: Vec<_> = changes.files.iter().filter(|file| file.status() == Some(FileStatus::Unexplained)).collect();
    if !unexplained.is_empty() {
        return unexplained;
    }
    let is_about_subjects = decided.clause() == Some(Clause::Unchecked) || changes.files.iter().any(|file| file.has_signal);
    // Any other reason, such as a new committer or a minimum age, puts all changed code in doubt.
    let least = if is_about_subjects { FileStatus::Unchecked } else { FileStatus::Checked };
    let with_lines = || changes.files.iter().filter(|file| file.diff.is_some());
    let reasons: Vec<_> = with_lines().filter(|file| file.has_signal || file.status().is_none_or(|status| status >= least)).collect();
    if reasons.is_empty() { with_lines().collect() } else { reasons }
}

/// Returns the version of the release before the base, if a file is compared with that because the base already has the file.
fn older_release<'c>(files: &[&'c ChangedFile]) -> Option<&'c str> {
    files.iter().filter(|file| !file.is_new_since_base).find_map(|file| match &file.before {
        Before::Release(version) => Some(version.as_str()),
        Before::Commit | Before::Nothing => None,
    })
}

fn review_of(file: &ChangedFile, against_rebuild: &[MemberDiff]) -> FileReview {
    let mut review = named(&file.path, status_word(file.status()));
    let Some(diff) = &file.diff else { return review };
    let status = review.status;
    if let Some(rebuilt) = against_rebuild.iter().find(|diff| diff.member == file.name) {
        let remark = if file.is_new_since_base { "" } else { "; the earlier version has the same file" };
        return with_lines(review, format!("{status}, compared with the rebuild{remark}"), &rebuilt.diff);
    }
    let note = format!("{status}, {}", diff::comparison_note(file));
    if let TextDiff::Lines { hunks, .. } = diff {
        return with_lines(review, note, hunks);
    }
    review.note = note;
    review
}

/// Returns the files and diffs that were stored with the result, for a package whose changes were not fetched.
pub(super) fn stored_reviews(evidence: &Evidence) -> Vec<FileReview> {
    let is_flagged = evidence.account.as_ref().is_none_or(|account| account.conclusion.accuses() || account.conclusion.admits_a_match());
    let status = status_word(Some(if is_flagged { FileStatus::Unexplained } else { FileStatus::Unchecked }));
    let diffs = evidence.lines();
    let shown = diffs.iter().take(FILES_SHOWN_MAX).map(|diff| with_lines(named(&diff.member, status), status.to_owned(), &diff.diff));
    let mut reviews: Vec<_> = shown.collect();
    let changes = evidence.untraced().changes;
    for change in changes.iter().filter(|change| is_flagged && change.effect.accuses()) {
        if reviews.iter().all(|review| review.path != change.member) {
            reviews.push(named(&change.member, status));
        }
    }
    reviews
}

fn named(path: &str, status: &'static str) -> FileReview {
    let mut review = FileReview::default();
    path.clone_into(&mut review.path);
    review.status = status;
    review
}

/// Adds the first changed lines of a unified diff. If not all fit, added lines are preferred, because only they can run.
fn with_lines(mut review: FileReview, note: String, diff: &str) -> FileReview {
    let lines_max = if review.status == status_word(Some(FileStatus::Unexplained)) { UNEXPLAINED_LINES_MAX } else { LINES_MAX };
    let hunks = diff.lines().skip_while(|line| !line.starts_with("@@"));
    let is_changed = |line: &&str| line.starts_with(['+', '-']) && !line[1..].trim().is_empty();
    let mut lines: Vec<_> = hunks.collect();
    if review.path.rsplit('/').next() == Some("package.json") && lines.iter().copied().filter(is_changed).count() > lines_max {
        lines = descriptions_last(lines);
    }
    let changed: Vec<_> = lines.into_iter().filter(is_changed).collect();
    let is_added_only = changed.len() > lines_max && changed.iter().any(|line| line.starts_with('+'));
    review.lines =
        changed.iter().filter(|line| !is_added_only || line.starts_with('+')).take(lines_max).map(|line| (*line).to_owned()).collect();
    review.lines_left_out = changed.len() - review.lines.len();
    review.note = note;
    review
}

/// Moves the descriptive fields in the diff of a `package.json` to the end, so that they cannot hide a script or a dependency.
fn descriptions_last(lines: Vec<&str>) -> Vec<&str> {
    // The indentation of the descriptive field whose object or array is open.
    let mut open: Option<usize> = None;
    let (descriptive, other): (Vec<_>, Vec<_>) = lines.into_iter().partition(|line| {
        let text = line.get(1..).unwrap_or_default().trim_end();
        let content = text.trim_start();
        let indentation = text.len() - content.len();
        if open.is_some_and(|outer| indentation > outer) {
            return true;
        }
        let closes_field = open.take().is_some() && content.starts_with([']', '}']);
        let field = content.strip_prefix('"').and_then(|rest| rest.split_once('"'));
        let is_descriptive = field.is_some_and(|(name, _)| DESCRIPTIVE_FIELDS.contains(&name));
        open = (is_descriptive && content.ends_with(['[', '{'])).then_some(indentation);
        closes_field || is_descriptive
    });
    [other, descriptive].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_of_contributors_does_not_hide_a_new_dependency() {
        let contributors = "+    { \"name\": \"Ada\" },\n".repeat(30);
        let diff = format!("@@ -1 +1 @@\n+  \"contributors\": [\n{contributors}+  ],\n   \"dependencies\": {{\n+    \"injected\": \"*\"\n");
        let review = with_lines(named("package.json", status_word(Some(FileStatus::Unexplained))), String::new(), &diff);
        assert_eq!(review.lines[..2], ["+    \"injected\": \"*\"", "+  \"contributors\": ["]);
        assert_eq!(review.lines_left_out, 33 - UNEXPLAINED_LINES_MAX);
    }
}
