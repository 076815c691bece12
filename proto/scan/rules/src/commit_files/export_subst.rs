//! Checks that a published file is what `git archive` makes of a file with the attribute `export-subst`. Does no I/O.
//!
//! Most placeholders in `$Format:…$` follow from the commit, and must match exactly. `%d`, `%D` and `%(describe)` name refs of the
//! exporter's clone, which nobody else can see. The uploader can therefore choose that text, and it must not be able to act as code.

#[cfg(test)]
mod tests;

use std::ops::Range;

use memchr::memmem;

use crate::contents::PackageFile;
use crate::git::export_subst::{CommitFields, PLACEHOLDERS};
use crate::syntax::Language;

const START: &str = "$Format:";
/// The start of the words that stand in for unknown refs while a file is parsed.
const MARKER: &str = "quorateRef";
/// The names that nearly every clone has, besides the refs that point to the commit.
const USUAL_REFS: [&str; 8] =
    ["HEAD", "grafted", "main", "master", "origin/HEAD", "origin/main", "origin/master", "refs/remotes/origin/HEAD"];
/// The fewest digits to which git abbreviates an object ID.
const ABBREVIATION_MIN: usize = 4;
/// The maximum length in bytes of a value that depends on the exporter.
const VALUE_BYTES_MAX: usize = 4096;
/// The maximum number of `$Format:…$` keywords in a file, and the maximum length in bytes of one format. They bound the work per file.
const FORMATS_MAX: usize = 64;
const FORMAT_BYTES_MAX: usize = 256;
/// The maximum number of places at which one value may end, because the text that must follow it occurs there.
const ENDS_MAX: usize = 8;

/// A part of an exported file.
#[derive(Debug)]
enum Piece<'a> {
    Fixed(Vec<u8>),
    /// A value that depends on the version or the settings of git.
    OneOf(Vec<String>),
    /// The start of this object ID.
    Abbreviation(&'a str),
    /// A list of refs, as `%D` gives it.
    Refs,
    /// The same list in parentheses, as `%d` gives it.
    RefsInParentheses,
    /// The output of `git describe`. The field is the placeholder, which git leaves as it is if it is not the first in the archive.
    Description(&'a str),
}

/// Returns whether `published` is `template` with all its `$Format:…$` keywords filled in for `commit`.
///
/// A ref that this machine does not know is accepted only in a data file, or where a parser finds a string literal or a comment.
pub(super) fn is_expansion(template: &[u8], published: &PackageFile, commit: &CommitFields) -> bool {
    let Some(chosen) = uploader_values(template, published.content(), commit) else { return false };
    chosen.is_empty() || published.is_data() || are_in_strings_or_comments(published, &chosen)
}

/// Returns whether each of the `values` in a file is part of a comment, or of a string literal that does not name an import.
///
/// Each value is replaced by a unique word, and the parser shows where that word ends up. A value has no character that could end a string
/// or a comment, so the replacement does not move their boundaries.
fn are_in_strings_or_comments(file: &PackageFile, values: &[Range<usize>]) -> bool {
    let mut marked = file.content().to_vec();
    if memmem::find(&marked, MARKER.as_bytes()).is_some() {
        return false;
    }
    let markers: Vec<_> = (0..values.len()).map(|index| format!("{MARKER}{index}x")).collect();
    for (value, marker) in values.iter().zip(&markers).rev() {
        marked.splice(value.clone(), marker.bytes());
    }
    let Some(parsed) = Language::of(&file.path, &marked).and_then(|language| language.references(&marked)) else { return false };
    let occurs_in = |texts: &[String], marker: &str| texts.iter().any(|text| text.contains(marker));
    markers
        .iter()
        .all(|marker| !parsed.code.contains(marker) || (occurs_in(&parsed.strings, marker) && !occurs_in(&parsed.imports, marker)))
}

/// Matches `published` against `template`, and returns the positions of the values that name unknown refs. `None` if it does not match.
fn uploader_values(template: &[u8], published: &[u8], commit: &CommitFields) -> Option<Vec<Range<usize>>> {
    let pieces = commit.pieces(template)?;
    let mut chosen = Vec::new();
    let mut at = 0;
    for (index, piece) in pieces.iter().enumerate() {
        let rest = &published[at..];
        let length = match piece {
            Piece::Fixed(text) => rest.starts_with(text).then_some(text.len())?,
            Piece::OneOf(values) => values.iter().filter(|value| rest.starts_with(value.as_bytes())).map(String::len).max()?,
            Piece::Abbreviation(id) => {
                Some(id.bytes().zip(rest).take_while(|(own, other)| own == *other).count()).filter(|length| *length >= ABBREVIATION_MIN)?
            }
            Piece::Description(placeholder) if rest.starts_with(placeholder.as_bytes()) => placeholder.len(),
            Piece::Refs | Piece::RefsInParentheses | Piece::Description(_) => {
                let (length, names) =
                    values_before(rest, pieces.get(index + 1)).find_map(|value| Some((value.len(), commit.names(piece, value)?)))?;
                if !names.iter().all(|name| commit.is_known_ref(name)) {
                    chosen.push(at..at + length);
                }
                length
            }
        };
        at += length;
    }
    (at == published.len()).then_some(chosen)
}

/// Returns the starts of `rest` that could be a list of refs and that `next` can follow, longest first.
fn values_before<'t>(rest: &'t [u8], next: Option<&Piece<'_>>) -> impl Iterator<Item = &'t str> {
    let may_occur = |byte: &&u8| is_name_byte(**byte) || b" ,:>()".contains(byte);
    let longest = rest.iter().take(VALUE_BYTES_MAX).take_while(may_occur).count();
    let is_end = move |end: &usize| match next {
        Some(Piece::Fixed(text)) => rest[*end..].starts_with(text),
        Some(Piece::Abbreviation(id)) => id.get(..ABBREVIATION_MIN).is_some_and(|start| rest[*end..].starts_with(start.as_bytes())),
        _ => true,
    };
    (0..=longest).rev().filter(is_end).take(ENDS_MAX).filter_map(move |end| std::str::from_utf8(&rest[..end]).ok())
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"._-/+@".contains(&byte)
}

/// Returns whether `name` is a plausible ref that cannot end a string or a comment. This is stricter than git's own rule.
fn is_harmless_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '@')
        && name.ends_with(|c: char| c.is_ascii_alphanumeric())
        && name.bytes().all(is_name_byte)
        && !name.contains("..")
        && !name.contains("//")
}

/// Splits the value of `%D`, such as `HEAD -> main, tag: v1.2.3`, into the names of the refs.
fn ref_names(list: &str) -> Vec<&str> {
    let items = list.split(", ").filter(|_| !list.is_empty());
    items.map(|item| item.strip_prefix("tag: ").or_else(|| item.strip_prefix("HEAD -> ")).unwrap_or(item)).collect()
}

impl CommitFields {
    fn value(&self, placeholder: &str) -> Option<&str> {
        self.values.get(placeholder).map(String::as_str)
    }

    fn is_known_ref(&self, name: &str) -> bool {
        USUAL_REFS.contains(&name) || ref_names(&self.refs).contains(&name)
    }

    /// Returns the refs that `value` names, or `None` if it is not a harmless value of the kind that git gives for `piece`.
    fn names<'t>(&self, piece: &Piece<'_>, value: &'t str) -> Option<Vec<&'t str>> {
        let names = match piece {
            _ if value.is_empty() => Vec::new(),
            Piece::RefsInParentheses => ref_names(value.strip_prefix(" (")?.strip_suffix(')').filter(|list| !list.is_empty())?),
            Piece::Description(_) => vec![self.described_tag(value)?],
            _ => ref_names(value),
        };
        names.iter().all(|name| is_harmless_name(name)).then_some(names)
    }

    /// Returns the tag in a description such as `v1.2.3` or `v1.2.3-4-gabcdef0`. Returns `None` if it describes another commit.
    fn described_tag<'t>(&self, description: &'t str) -> Option<&'t str> {
        let long = description.rsplit_once("-g").and_then(|(start, id)| Some((start.rsplit_once('-')?, id)));
        match long {
            Some(((tag, distance), id)) if !distance.is_empty() && distance.bytes().all(|byte| byte.is_ascii_digit()) => {
                (id.len() >= ABBREVIATION_MIN && self.value("H")?.starts_with(id)).then_some(tag)
            }
            _ => Some(description),
        }
    }

    /// Splits a file at its keywords as `git archive` does. Returns `None` if it has a placeholder that is not supported.
    fn pieces<'a>(&'a self, template: &'a [u8]) -> Option<Vec<Piece<'a>>> {
        let mut pieces = Vec::new();
        let mut rest = template;
        for _ in 0..=FORMATS_MAX {
            let start = memmem::find(rest, START.as_bytes());
            let keyword = start.and_then(|start| Some((start, memchr::memchr(b'$', &rest[start + START.len()..])?)));
            let Some((start, length)) = keyword else {
                push_fixed(&mut pieces, rest);
                return Some(pieces);
            };
            push_fixed(&mut pieces, &rest[..start]);
            let (format, after) = rest[start + START.len()..].split_at(length);
            let mut format = std::str::from_utf8(format).ok().filter(|format| format.len() <= FORMAT_BYTES_MAX)?;
            while let Some((text, placeholder)) = format.split_once('%') {
                push_fixed(&mut pieces, text.as_bytes());
                let length = self.push_placeholder(&mut pieces, &format[text.len()..])?;
                format = placeholder.get(length..)?;
            }
            push_fixed(&mut pieces, format.as_bytes());
            rest = &after[1..];
        }
        None
    }

    /// Adds the pieces for the placeholder at the start of `format`, and returns its length without the `%`.
    fn push_placeholder<'a>(&'a self, pieces: &mut Vec<Piece<'a>>, format: &'a str) -> Option<usize> {
        let name = format.strip_prefix('%')?;
        if let Some(known) = PLACEHOLDERS.into_iter().find(|known| name.starts_with(known)) {
            let value = self.value(known)?;
            match known {
                // Since version 2.45, git writes the time zone UTC as `Z`.
                "aI" | "cI" => pieces.push(Piece::OneOf(vec![value.replace('Z', "+00:00"), value.replace("+00:00", "Z")])),
                // Whether the mailmap applies depends on the version of git and on the kind of clone.
                "aN" | "aE" | "aL" | "cN" | "cE" | "cL" => {
                    pieces.push(Piece::OneOf(vec![value.to_owned(), self.value(&known.to_lowercase())?.to_owned()]));
                }
                _ => push_fixed(pieces, value.as_bytes()),
            }
            return Some(known.len());
        }
        match name.bytes().next()? {
            b'%' => push_fixed(pieces, b"%"),
            b'h' => pieces.push(Piece::Abbreviation(self.value("H")?)),
            b't' => pieces.push(Piece::Abbreviation(self.value("T")?)),
            b'p' => {
                for (index, parent) in self.value("P")?.split_whitespace().enumerate() {
                    push_fixed(pieces, if index == 0 { b"" } else { b" " });
                    pieces.push(Piece::Abbreviation(parent));
                }
            }
            b'd' => pieces.push(Piece::RefsInParentheses),
            b'D' => pieces.push(Piece::Refs),
            b'x' => {
                push_fixed(pieces, &[u8::from_str_radix(name.get(1..3)?, 16).ok()?]);
                return Some(3);
            }
            b'(' if name.starts_with("(describe") => {
                let placeholder = &format[..=format.find(')')?];
                pieces.push(Piece::Description(placeholder));
                return Some(placeholder.len() - 1);
            }
            _ => return None,
        }
        Some(1)
    }
}

/// Appends fixed text, and joins it to the fixed text before it, so that a value's end is recognised by all the text that follows.
fn push_fixed(pieces: &mut Vec<Piece<'_>>, text: &[u8]) {
    match pieces.last_mut() {
        _ if text.is_empty() => {}
        Some(Piece::Fixed(before)) => before.extend_from_slice(text),
        _ => pieces.push(Piece::Fixed(text.to_vec())),
    }
}
