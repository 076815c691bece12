//! Renders unified diffs so that the lines of the published file are plus lines.

use maud::{Html, html};

use super::words;

/// Largest number of lines of a diff, and of characters of a line.
const LINES_SHOWN: usize = 120;
pub(super) const LINE_CHARS: usize = 200;

/// Renders a diff that leads to the published member.
pub(super) fn to_published(text: &str) -> Html {
    render(&hunks(text).map(str::to_owned).collect::<Vec<_>>())
}

/// Renders a diff that leads from the published member to the rebuilt one, as reports of comparisons have it.
pub(super) fn from_published(text: &str) -> Html {
    to_published(&quorate_normalize::reversed_diff(text))
}

/// The lines after the header with the two names, and one more than is shown.
fn hunks(text: &str) -> impl Iterator<Item = &str> {
    let has_header = text.starts_with("--- ") && text.lines().nth(1).is_some_and(|line| line.starts_with("+++ "));
    text.lines().skip(if has_header { 2 } else { 0 }).take(LINES_SHOWN + 1)
}

fn render(lines: &[String]) -> Html {
    html! {
        details open {
            summary { "Lines that the published file adds (+) and lacks (−)" }
            pre class="diff" tabindex="0" {
                @for line in lines.iter().take(LINES_SHOWN) {
                    @let style = match line.as_bytes().first() { Some(b'+') => "add", Some(b'-') => "del", Some(b'@') => "at", _ => "ctx" };
                    span class=(style) { (words::plain(line, LINE_CHARS)) "\n" }
                }
                @if lines.len() > LINES_SHOWN { span class="at" { "… the report has more lines\n" } }
            }
        }
    }
}
