//! Finds the version in the comment beside a `uses:` key, as Dependabot, Renovate, ratchet and people write it.

use quorate_proto::action::VersionTag;

/// The length of the longest tag that a comment can name, in bytes.
const TAG_BYTES_MAX: usize = 128;
/// The words that may introduce the version.
const LABELS: [&str; 5] = ["renovate", "tag", "version", "pin", "pinned"];

/// Returns the version tag that a comment names, or `None` if the comment is prose. `comment` is the text after the first `#`.
pub fn version_in_comment(comment: &str) -> Option<&str> {
    // Linters have their own comments on the same line, as in `# v1.2.3 # zizmor: ignore[cache-poisoning]`.
    comment.split('#').find_map(version_in)
}

fn version_in(comment: &str) -> Option<&str> {
    let mut words = comment.split_whitespace().peekable();
    let mut is_pinned = false;
    while let Some(label) = words.next_if(|word| is_one_of(word, &LABELS)) {
        is_pinned |= is_one_of(label, &["pinned"]);
        words.next_if(|word| is_one_of(word, &["to", "at"]));
    }
    let word = words.next()?;
    // The tools write `tag=v1`, `pin@v1` and `ratchet:owner/repository@v1`.
    let is_label = |(label, _): &(&str, &str)| label.contains('/') || label.is_empty() || is_one_of(label, &LABELS);
    let name = word.rsplit_once(['@', '=']).filter(is_label).map_or(word, |(_, name)| name);
    let name = name.trim_start_matches('(').trim_end_matches([',', ';', ':', '.', ')']);
    let is_plain = name.len() <= TAG_BYTES_MAX && name.chars().all(|c| c.is_ascii_alphanumeric() || ".-+_/@".contains(c));
    let (prefix, tag) = VersionTag::after_prefix(name).filter(|_| is_plain && !name.contains(".."))?;
    // A bare number such as `2024-05-01`, `1234` or `ticket-12` is more likely a date or a ticket.
    let is_marked = tag.name().starts_with(['v', 'V']) || (prefix.is_empty() && word.contains(['@', '=']));
    let is_sentence = !word.ends_with([',', ';', ':', '.', ')'])
        && words.next().is_some_and(|next| next.starts_with(char::is_alphabetic) && !next.ends_with(':'));
    // A reason may follow the version, as in `pinned to v1.2.3 because v2 needs a newer runner`.
    ((is_marked || tag.is_full()) && (is_pinned || !is_sentence)).then_some(name)
}

/// Returns whether `word` is in `list`, ignoring letter case and a final colon.
fn is_one_of(word: &str, list: &[&str]) -> bool {
    list.iter().any(|known| known.eq_ignore_ascii_case(word.trim_end_matches(':')))
}
