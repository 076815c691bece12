//! Unified diffs of texts, with limits on input and output.

use similar::TextDiff;

/// The most lines between the first and the last change. Longer ranges get no diff, because the algorithm needs
/// quadratic time in the worst case.
const LINES_MAX: usize = 2000;

/// Lines of context around a change.
const CONTEXT_LINES: usize = 2;

/// Longest line in the diff of a published file.
const LINE_CHARS_MAX: usize = 400;

/// Returns a unified diff from `published` to `rebuilt`, or `None` if either is binary or too much changed.
pub(crate) fn unified(published: &[u8], rebuilt: &[u8], bytes_max: usize) -> Option<String> {
    let (published, rebuilt) = (as_text(published)?, as_text(rebuilt)?);
    if changed_lines(published, rebuilt) > LINES_MAX {
        return None;
    }
    let diff = TextDiff::from_lines(published, rebuilt);
    let mut unified = diff.unified_diff();
    let text = unified.context_radius(CONTEXT_LINES).header("published", "rebuilt").to_string();
    Some(cut(text, bytes_max))
}

/// Returns a unified diff in which the lines that only `published` has begin with `+`. `None` if either is binary, or if too much
/// of an existing text changed. Long lines are cut, so that a minified one does not take the place of all others.
pub fn published_diff(before: &[u8], published: &[u8], bytes_max: usize) -> Option<String> {
    /// Most long lines that an added one is compared with.
    const REPLACED_MAX: usize = 16;
    let (before, published) = (as_text(before)?, as_text(published)?);
    if !before.is_empty() && changed_lines(before, published) > LINES_MAX {
        return None;
    }
    let diff = TextDiff::from_lines(before, published);
    let text = diff.unified_diff().context_radius(CONTEXT_LINES).header("before", "published").to_string();
    let mut removed = Vec::new();
    let short = |line| {
        let line: &str = line;
        match line.split_at_checked(1) {
            Some(("+", added)) => return format!("+{}\n", excerpt(added, &removed)),
            Some(("-", rest)) if rest.len() > LINE_CHARS_MAX && removed.len() < REPLACED_MAX => removed.push(rest),
            Some(("-" | "\\", _)) => {}
            _ => removed.clear(),
        }
        excerpt(line, &[]) + "\n"
    };
    let mut lines: Vec<_> = text.lines().map(short).collect();
    // Added lines matter most, so a diff that is too long loses the removed ones first.
    if lines.iter().map(String::len).sum::<usize>() > bytes_max && lines.iter().skip(2).any(|line| line.starts_with('+')) {
        let hunks = lines.split_off(2);
        lines.extend(hunks.into_iter().filter(|line| !line.starts_with('-')));
    }
    Some(cut(lines.concat(), bytes_max))
}

/// Shortens a line. A long one is shown from where it leaves the lines that it replaces, and loses its middle, so that its end stays in sight.
fn excerpt(line: &str, replaced: &[&str]) -> String {
    const LEAD_CHARS: usize = 40;
    const BLANKS_MAX: usize = 64;
    let shared = |other: &&str| line.chars().zip(other.chars()).take_while(|(own, other)| own == other).count();
    let skipped = replaced.iter().map(shared).max().unwrap_or_default().saturating_sub(LEAD_CHARS);
    let mut blanks = 0;
    let rest = line.chars().skip(skipped).filter_map(|c| {
        blanks = if c.is_whitespace() { blanks + 1 } else { 0 };
        (blanks <= BLANKS_MAX).then_some(if blanks == BLANKS_MAX { '…' } else { c })
    });
    let mut shown: Vec<_> = (skipped > 0).then_some('…').into_iter().chain(rest).collect();
    if shown.len() > LINE_CHARS_MAX {
        shown.splice(LINE_CHARS_MAX / 2..shown.len() - LINE_CHARS_MAX / 2 + 2, ['…']);
    }
    shown.into_iter().collect()
}

/// Turns the diff of a comparison round, so that the lines which only the published file has begin with `+`.
pub fn reversed_diff(diff: &str) -> String {
    let (header, hunks) =
        diff.strip_prefix("--- published\n+++ rebuilt\n").map_or(("", diff), |rest| ("--- rebuilt\n+++ published\n", rest));
    // Plus lines wait for the end of their block, since they follow its minus lines.
    let (mut text, mut added) = (header.to_owned(), String::new());
    for line in hunks.lines() {
        if let Some(rest) = line.strip_prefix('-') {
            added.extend(["+", rest, "\n"]);
        } else if let Some(rest) = line.strip_prefix('+') {
            text.extend(["-", rest, "\n"]);
        } else {
            text.push_str(&std::mem::take(&mut added));
            match line.strip_prefix("@@ -").and_then(|rest| rest.strip_suffix(" @@")?.split_once(" +")) {
                Some((published, rebuilt)) => text.extend(["@@ -", rebuilt, " +", published, " @@\n"]),
                None => text.extend([line, "\n"]),
            }
        }
    }
    text + &added
}

/// Counts the lines of the longer text, without the lines that both texts share at the beginning and at the end.
fn changed_lines(published: &str, rebuilt: &str) -> usize {
    let (published, rebuilt): (Vec<_>, Vec<_>) = (published.lines().collect(), rebuilt.lines().collect());
    let equal = |(one, other): &(&&str, &&str)| one == other;
    let first = published.iter().zip(&rebuilt).take_while(equal).count();
    let last = published.iter().rev().zip(rebuilt.iter().rev()).take_while(equal).count();
    published.len().max(rebuilt.len()).saturating_sub(first + last)
}

/// Returns whether the bytes are UTF-8 text without a NUL.
pub(crate) fn is_text(bytes: &[u8]) -> bool {
    as_text(bytes).is_some()
}

fn as_text(bytes: &[u8]) -> Option<&str> {
    let text = std::str::from_utf8(bytes).ok()?;
    (!text.contains('\0')).then_some(text)
}

/// Cuts a text at a line end, and appends how many bytes were cut.
fn cut(mut text: String, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text;
    }
    let end = (0..=bytes_max).rev().find(|&end| text.is_char_boundary(end)).unwrap_or(0);
    let rest = text.split_off(end);
    let kept = text.rfind('\n').map_or(text.len(), |at| at + 1);
    let dropped = rest.len() + text.len() - kept;
    text.truncate(kept);
    text + &format!("[{dropped} more bytes of diff]\n")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn injected_lines_become_plus_lines() {
        let stored = "--- published\n+++ rebuilt\n@@ -1,4 +1,3 @@\n a\n-injected\n--- comment\n+honest\n z\n";
        assert_eq!(reversed_diff(stored), "--- rebuilt\n+++ published\n@@ -1,3 +1,4 @@\n a\n-honest\n+injected\n+-- comment\n z\n");
    }

    #[test]
    fn a_diff_shows_the_changed_lines() {
        let text = unified(b"a\nb\nc\n", b"a\nB\nc\n", 1000).unwrap();
        assert_eq!(text, "--- published\n+++ rebuilt\n@@ -1,3 +1,3 @@\n a\n-b\n+B\n c\n");
    }

    #[test]
    fn a_long_diff_is_cut_at_a_line_and_says_so() {
        let many = "line\n".repeat(1000);
        let text = unified(b"", many.as_bytes(), 200).unwrap();
        assert!(text.len() < 250 && text.ends_with("more bytes of diff]\n"));
    }

    #[test]
    fn a_line_added_to_a_very_long_text_is_shown() {
        let long: String = (0..30_000).map(|n| n.to_string() + "\n").collect();
        let text = unified(long.as_bytes(), (long.clone() + "evil\n").as_bytes(), 1000).unwrap();
        assert!(text.ends_with("+evil\n"), "{text}");
        let other: String = (0..30_000).map(|n| format!("x{n}") + "\n").collect();
        assert_eq!(unified(long.as_bytes(), other.as_bytes(), 1000), None);
    }

    #[test]
    fn a_payload_is_shown_behind_a_gap_and_in_a_minified_line() {
        let minified = "a();".repeat(1000);
        for (before, published) in [("x = 1\n", format!("x = 1{}evil()\n", " ".repeat(900))), (&minified, format!("{minified}evil()"))] {
            let text = published_diff(before.as_bytes(), published.as_bytes(), 2000).unwrap();
            assert!(text.lines().any(|line| line.starts_with('+') && line.ends_with("evil()") && line.len() < 100), "{text}");
        }
    }

    #[test]
    fn neither_many_removed_lines_nor_a_long_new_one_hide_a_payload() {
        let published = format!("{}evil()", "b();".repeat(1000));
        let text = published_diff("honest();\n".repeat(500).as_bytes(), published.as_bytes(), 2000).unwrap();
        assert!(text.lines().any(|line| line.starts_with("+b();") && line.ends_with("evil()")), "{text}");
    }

    #[test]
    fn binaries_have_no_diff() {
        assert_eq!(unified(b"\xff", b"a", 100), None);
        assert_eq!(unified(b"a\0", b"a", 100), None);
    }
}
