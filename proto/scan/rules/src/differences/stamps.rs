//! Recognises the time and the commit ID that a build writes into its output.

use super::DifferenceWeight;
use crate::contents::vocabulary::is_time_word;
use crate::git::abbreviates;
use crate::syntax::Language;

/// The texts of one generated file.
#[derive(Clone, Copy)]
pub(super) struct Texts<'a> {
    pub(super) published: &'a str,
    pub(super) rebuilt: &'a str,
    /// The text from another rebuild.
    pub(super) again: &'a str,
}

impl Texts<'_> {
    /// Returns whether the published and the rebuilt text of the file at `path` both parse, and have the same code.
    fn differ_only_in_comments(self, path: &str) -> bool {
        let code = |text: &str| Some(Language::of(path, text.as_bytes())?.references(text.as_bytes())?.code);
        code(self.published).is_some_and(|own| code(self.rebuilt) == Some(own))
    }
}

/// Rates a file that differs from its rebuild only in stamps or in comments. Returns `None` for any other file.
///
/// Comments do not run, and an inline source map in one changes with the path of the build.
pub(super) fn weight(texts: Texts<'_>, commit: &str, path: &str) -> Option<DifferenceWeight> {
    weight_of_stamps(texts, commit, path).or_else(|| texts.differ_only_in_comments(path).then_some(DifferenceWeight::Unclear))
}

/// Rates a file that differs from its rebuild only in times and in the ID of its `commit`. Returns `None` for any other file.
///
/// A time or an ID could also replace a constant of the program. So it is harmless only if nothing but comments differ, or if it is in a
/// statement whose time also differs between the two rebuilds. A day or a year is the same in both, and depends on the publisher's time
/// zone, so it is unclear.
fn weight_of_stamps(texts: Texts<'_>, commit: &str, path: &str) -> Option<DifferenceWeight> {
    let [published, rebuilt, again] = [texts.published, texts.rebuilt, texts.again].map(tokens);
    if published.len() != rebuilt.len() || again.len() != rebuilt.len() {
        return None;
    }
    let varies = |at: usize| rebuilt[at] != again[at] && is_time(rebuilt[at]) && is_time(again[at]);
    let is_in_statement = |at: &usize| !["\n", ";", "{", "}"].contains(&rebuilt[*at]);
    let mut has_constant_number = false;
    let mut is_unclear = false;
    for at in (0..published.len()).filter(|at| published[*at] != rebuilt[*at]) {
        if is_time(published[at]) && is_time(rebuilt[at]) {
            is_unclear |= !varies(at);
            has_constant_number |= !varies(at) && [published[at], rebuilt[at]].into_iter().any(is_unix_time);
        } else if is_year(published[at]) && is_year(rebuilt[at]) {
            is_unclear = true;
        } else if abbreviates(published[at], commit) && rebuilt[at].chars().all(char::is_alphanumeric) {
            let mut statement = (0..at).rev().take_while(is_in_statement).chain((at..rebuilt.len()).take_while(is_in_statement));
            is_unclear = is_unclear || !statement.any(varies);
        } else {
            return None;
        }
    }
    if !is_unclear || texts.differ_only_in_comments(path) {
        return Some(DifferenceWeight::Packing);
    }
    // Any number of that length looks like a Unix time, such as the ID of an account.
    (!has_constant_number).then_some(DifferenceWeight::Unclear)
}

/// Splits a text into times, words and single characters.
fn tokens(text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = time_length(rest).unwrap_or_else(|| word(rest).len().max(first.len_utf8()));
        tokens.push(&rest[..length]);
        rest = &rest[length..];
    }
    tokens
}

/// Returns the length of the time at the start of `text`: a date of this century, with or without a time of day, or a Unix time.
fn time_length(text: &str) -> Option<usize> {
    /// The most words in a time, as in `Mon, 05 Oct 2026 09:44:40.123 GMT+02:00`.
    const WORDS_MAX: usize = 11;
    let first = word(text);
    if is_unix_time(first) {
        return Some(first.len());
    }
    let is_part = |word: &str| {
        let is_numeric = word.starts_with(|c: char| c.is_ascii_digit()) && word.len() <= 7 && is_number(&word.replace(['T', 'Z'], ""));
        is_numeric || is_time_word(word)
    };
    let mut parts = Vec::new();
    let mut start = 0;
    let mut end = 0;
    while parts.len() < WORDS_MAX && is_part(word(&text[start..])) {
        let part = word(&text[start..]);
        parts.push(part);
        end = start + part.len();
        // A comma separates the arguments of a call too, so it counts only after the name of a day or a month.
        let has_name = parts.iter().any(|part| is_time_word(part));
        let separator = [", ", "-", ":", ".", "/", "+", " "].into_iter().skip(usize::from(!has_name));
        let Some(separator) = separator.into_iter().find(|separator| text[end..].starts_with(separator)) else { break };
        start = end + separator.len();
    }
    (parts.len() >= 3 && parts.into_iter().any(is_year)).then_some(end)
}

fn is_number(word: &str) -> bool {
    word.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_unix_time(word: &str) -> bool {
    is_number(word) && word.starts_with(['1', '2']) && [10, 13].contains(&word.len())
}

fn is_year(word: &str) -> bool {
    is_number(word) && word.starts_with("20") && word.len() == 4
}

fn word(text: &str) -> &str {
    &text[..text.find(|c: char| !c.is_alphanumeric()).unwrap_or(text.len())]
}

fn is_time(token: &str) -> bool {
    time_length(token) == Some(token.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMIT: &str = "0a1b2c3d4e5f60718293a4b5c6d7e8f901234567";

    #[test]
    fn only_the_time_of_the_build_and_its_commit_may_differ() {
        use DifferenceWeight::{Packing, Unclear};
        let iso = ["2026-03-01T10:00:00.123Z", "2026-03-02T11:30:07.456Z", "2026-03-02T11:31:09.789Z"];
        let http = ["Sun, 01 Mar 2026 10:00:00 GMT", "Mon, 02 Mar 2026 11:30:07 GMT", "Mon, 02 Mar 2026 11:31:09 GMT"];
        let unix = ["1772359200123", "1772451007456", "1772451069789"];
        let day = ["2026-03-01", "2026-03-02", "2026-03-02"];
        for (published, rebuilt, times, expected) in [
            ("built('TIME', '0a1b2c3');run(1)", "built('TIME', 'dev');run(1)", iso, Some(Packing)),
            ("built('TIME');run(1)", "built('TIME');run(1)", http, Some(Packing)),
            ("built(TIME,1)", "built(TIME,1)", unix, Some(Packing)),
            ("/* TIME g0a1b2c3 */run(1)", "/* TIME unknown */run(1)", day, Some(Packing)),
            ("built(TIME);mode('0a1b2c3')", "built(TIME);mode('strict')", unix, Some(Unclear)),
            ("built('TIME')", "built('TIME')", day, Some(Unclear)),
            ("built('TIME')", "built('TIME')", ["June 10, 2026", "June 11, 2026", "June 11, 2026"], Some(Unclear)),
            ("notice('2019-TIME')", "notice('2019-TIME')", ["2025", "2026", "2026"], Some(Unclear)),
            ("notice('TIME', steal())", "notice('TIME')", ["2025", "2026", "2026"], None),
            ("send(TIME)", "send(TIME)", [unix[0], unix[1], unix[1]], None),
            ("run(1)\n//# sourceMappingURL=data:,b", "run(1)\n//# sourceMappingURL=data:,a", day, Some(Unclear)),
            ("run(1)\n/* a */steal()", "run(1)\n/* a */", day, None),
            ("built(TIME,2)", "built(TIME,1)", unix, None),
            ("built('TIME', 'fffffff')", "built('TIME', 'dev')", iso, None),
            ("built('TIME');steal()", "built('TIME')", iso, None),
            ("built(steal)", "built(TIME)", unix, None),
        ] {
            let [published, rebuilt, again] =
                [published.replace("TIME", times[0]), rebuilt.replace("TIME", times[1]), rebuilt.replace("TIME", times[2])];
            let texts = Texts { published: &published, rebuilt: &rebuilt, again: &again };
            assert_eq!(weight(texts, COMMIT, "index.js"), expected, "{published}");
        }
    }
}
