//! The rules for the manual: its size, its links, and the commands and commits that it names.

use std::fs;

use crate::{root, tracked};

/// The most words in all of `docs/`, and in one page. Generated pages do not count.
const MANUAL_WORDS_MAX: usize = 90_000;
const PAGE_WORDS_MAX: usize = 5_000;

const OLD_COMMANDS: &str = "audit compare explain policy admission affected what-if order advise vouch declare bundle pack watch history \
    monitor mirror import";

#[test]
fn the_manual_keeps_its_budget() {
    let mut total = 0;
    for path in tracked(".md").into_iter().filter(|path| path.starts_with(root().join("docs"))) {
        let text = fs::read_to_string(&path).unwrap();
        let words = if text.starts_with("<!-- Generated") { 0 } else { text.split_whitespace().count() };
        assert!(words <= PAGE_WORDS_MAX, "{} has {words} words, limit {PAGE_WORDS_MAX}", path.display());
        total += words;
    }
    assert!((1..=MANUAL_WORDS_MAX).contains(&total), "docs/ has {total} words, limit {MANUAL_WORDS_MAX}");
}

/// Returns the anchor that git hosts give a heading.
fn anchor_of(heading: &str) -> String {
    let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    title.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
}

#[test]
fn links_between_documents_lead_somewhere() {
    let mut broken = Vec::new();
    for path in tracked(".md") {
        let text = fs::read_to_string(&path).unwrap();
        let targets = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for target in targets.filter(|target| !target.contains("://") && !target.starts_with("mailto:")) {
            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            let file = if file.is_empty() { path.clone() } else { path.parent().unwrap().join(file) };
            let has_heading = |page: String| page.lines().any(|line| line.starts_with('#') && anchor_of(line) == anchor);
            if !file.exists() || (!anchor.is_empty() && !fs::read_to_string(&file).is_ok_and(has_heading)) {
                broken.push(format!("{}: {target}", path.display()));
            }
        }
    }
    assert_eq!(broken, [""; 0]);
}

#[test]
fn only_the_changelog_has_the_old_spellings_of_commands() {
    let of_node = ["audit", "check", "attest"].map(|command| format!("quorate-node {command}"));
    let old: Vec<_> = OLD_COMMANDS.split(' ').map(|command| format!("quorate {command}")).chain(of_node).collect();
    let copied_workflows = tracked(".yml").into_iter().filter(|path| path.starts_with(root().join("deploy/github")));
    for path in tracked(".md").into_iter().filter(|path| !path.ends_with("CHANGELOG.md")).chain(copied_workflows) {
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(old.iter().find(|command| text.contains(*command)), None, "in {}", path.display());
    }
}

/// The words of a text that look like abbreviated commit ids. This goes by shape, because a checkout may lack the history.
/// Full ids pass: the specifications cite other projects' commits that way.
fn commit_ids(text: &str) -> Vec<&str> {
    // Shortened digests and keys, such as `nf1:09aa31c1b2d7`, stay in one word with their prefix.
    text.split(|c: char| !c.is_alphanumeric() && c != ':')
        .map(|word| word.trim_end_matches(':'))
        .filter(|word| (7..=12).contains(&word.len()) && word.bytes().all(|byte| byte.is_ascii_hexdigit()))
        .filter(|word| word.contains(char::is_numeric) && word.contains(char::is_lowercase) && *word != "ed25519" && *word != "Ed25519")
        .collect()
}

#[test]
fn documents_name_commits_only_in_the_table_of_earlier_formats() {
    let formats = root().join("tests/earlier-formats.md");
    let page = fs::read_to_string(&formats).unwrap();
    let table: Vec<_> = page.lines().skip_while(|line| !line.starts_with("| written up to")).take_while(|line| !line.is_empty()).collect();
    assert!(table.iter().any(|row| !commit_ids(row).is_empty()), "no commit id was found in the table of earlier formats");
    for path in tracked(".md") {
        let text = fs::read_to_string(&path).unwrap();
        let ids: Vec<_> = text.lines().filter(|line| path != formats || !table.contains(line)).flat_map(commit_ids).collect();
        assert!(ids.is_empty(), "{} names the commits {ids:?}: link to tests/earlier-formats.md instead", path.display());
    }
}
