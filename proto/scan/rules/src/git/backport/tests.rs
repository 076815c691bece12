//! Tests which changes count as copies of other changes. In the texts, `|` separates the lines.

use super::*;

/// Returns the changes that lead from each text in `states` to the next. Each text serves as its own git object ID.
fn history(states: &[&str], texts: &mut Texts) -> Vec<ChangedFile> {
    texts.extend(states.iter().map(|state| ((*state).to_owned(), state.replace('|', "\n"))));
    let change = |pair: &[&str]| ChangedFile { path: "code".to_owned(), before: Some(pair[0].to_owned()), after: Some(pair[1].to_owned()) };
    states.windows(2).map(change).collect()
}

/// Returns whether changing the first text of `default_branch` to `side` only repeats changes that the default branch makes.
fn is_faithful(default_branch: &[&str], side: &str) -> bool {
    let mut texts = Texts::new();
    let originals = history(default_branch, &mut texts);
    let own = history(&[default_branch[0], side], &mut texts);
    let originals: Vec<_> = originals.iter().collect();
    Backport { file: &own[0], version: "1.2.1", originals: &originals, newest: originals.last().copied(), texts: &texts }.is_faithful()
}

fn is_copy(release: [&str; 2], copy: &[&str]) -> bool {
    let mut texts = Texts::new();
    let own = history(&release, &mut texts);
    let copies = history(copy, &mut texts);
    is_repeated(&own[0], &copies.iter().collect::<Vec<_>>(), &texts)
}

#[test]
fn a_moved_brace_is_not_a_backport() {
    let main = ["if admin {|log()|grant()|}|end()", "if admin {|log()|grant()|}|end()|fix()"];
    assert!(is_faithful(&main, main[1]));
    assert!(!is_faithful(&main, "if admin {|log()|}|grant()|end()"));
    assert!(!is_faithful(&main, "if admin {|log()|}|grant()|end()|fix()"));
}

#[test]
fn a_line_in_another_place_is_not_a_backport() {
    let main = ["open()|check()|use()|close()", "open()|check()|grant()|use()|close()"];
    assert!(!is_faithful(&main, "open()|grant()|check()|use()|close()"));
    let main = ["a {|check()|}|b {|check()|}", "a {|}|b {|check()|}"];
    assert!(!is_faithful(&main, "a {|check()|}|b {|}"));
    let main = ["a {|log()|x()|}|b {|log()|y()|}", "a {|log()|grant()|x()|}|b {|log()|y()|}"];
    assert!(!is_faithful(&main, "a {|log()|x()|}|b {|log()|grant()|y()|}"));
}

#[test]
fn a_backport_takes_whole_hunks() {
    let main = ["one|two|three", "one|two|three|feature", "one|two|three|feature|check|fix"];
    assert!(is_faithful(&main, "one|two|three|check|fix"));
    for side in ["one|two|three|fix", "one|three|check|fix", "two|one|three|check|fix", "one|two|three|fix|check"] {
        assert!(!is_faithful(&main, side), "{side}");
    }
}

#[test]
fn a_backport_may_have_other_neighbours_and_its_own_version() {
    let main = ["version = 1.2|a|b|c", "version = 2.0|a|b|c", "version = 2.0|fix|a|b|c"];
    assert!(is_faithful(&main, "version = 1.2.1|fix|a|b|c"));
    assert!(is_faithful(&main[..1], "version = 1.2.1|a|b|c"));
    let main = ["a|b|c|d|e", "A|b|c|d|E", "A|b|fix {|x|}|d|E"];
    assert!(is_faithful(&main, "a|b|fix {|x|}|d|e"));
    let main = ["#[test]|a {|}", "#[test]|a {|}|#[test]|c {|}", "#[test]|a {|}|#[test]|b {|}|#[test]|c {|}"];
    assert!(is_faithful(&main, "#[test]|a {|}|#[test]|b {|}"));
}

#[test]
fn a_backport_may_combine_a_fix_with_its_correction() {
    let main = ["a|b", "a|feature|b", "a|feature|fix|typo|b", "a|feature|fix|right|b"];
    assert!(is_faithful(&main, "a|fix|right|b"));
}

#[test]
fn a_rebased_copy_has_the_same_hunks() {
    let release = ["if a {|x|y|}|z", "if a {|x|y|}|z|one|two"];
    assert!(is_copy(release, &["new|if a {|x|y|}|z", "new|if a {|x|y|}|z|one|two"]));
    assert!(is_copy(release, &["new|if a {|x|y|}|z", "new|if a {|x|y|}|z|one", "new|if a {|x|y|}|z|one|two"]));
    assert!(!is_copy(release, &["new|if a {|x|y|}|z", "new|if a {|x|}|y|z|one|two"]));
    assert!(!is_copy(release, &["new|if a {|x|y|}|z", "new|one|two|if a {|x|y|}|z"]));
}
