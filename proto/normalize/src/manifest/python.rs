//! Python's metadata files by what they say: `METADATA`, `PKG-INFO`, `WHEEL` and `entry_points.txt`.
//!
//! Versions of setuptools and wheel write the same fields in another order and spelling. These forms are used only where two
//! files differ beyond the order of their fields. Every field counts, with its value. SPEC normal-form: `python-metadata`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::metadata::{self, Field};
use super::{Generated, requirement};

/// Fields that older versions of setuptools fill with [`PLACEHOLDER`] if there is no value.
const FILLED: [&str; 6] = ["author", "author-email", "home-page", "license", "platform", "summary"];

/// The value that stands for none.
const PLACEHOLDER: &str = "UNKNOWN";

/// Stands before each further line of a description in the header.
const INDENT: &str = "        ";

/// Most characters of a tool's version.
const VERSION_CHARS_MAX: usize = 32;

const BLANKS: [char; 2] = [' ', '\t'];

/// Returns the canonical form, or `None` if the file is of another kind or does not read as described here.
pub(super) fn canonical(generated: Generated, content: &[u8]) -> Option<Vec<u8>> {
    let text = &with_line_feeds(std::str::from_utf8(content).ok()?);
    let canonical = match generated {
        Generated::Metadata(_) | Generated::WheelInfo => canonical_fields(text)?,
        Generated::EntryPoints => canonical_sections(text)?,
        _ => return None,
    };
    Some(canonical.into_bytes())
}

/// Returns the text with LF if all its lines end in CR LF, as Python writes them on Windows.
fn with_line_feeds(text: &str) -> Cow<'_, str> {
    let pairs = text.matches("\r\n").count();
    let is_of_windows = text.matches(['\r', '\n']).count() == 2 * pairs;
    if is_of_windows { text.replace("\r\n", "\n").into() } else { text.into() }
}

fn canonical_fields(text: &str) -> Option<String> {
    let (header, body) = metadata::split_body(text)?;
    let fields = metadata::parse_fields(header)?;
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for field in &fields {
        *counts.entry(&field.name).or_default() += 1;
    }
    let is_alone = |field: &&Field<'_>| counts.get(field.name.as_str()) == Some(&1);
    let is_filled = |field: &Field<'_>| FILLED.contains(&field.name.as_str()) && is_alone(&field) && value_of(field) == PLACEHOLDER;
    let described = fields.iter().filter(is_alone).find(|field| field.name == "description").filter(|_| body.trim().is_empty());
    let described = described.and_then(unindented);
    let is_body = |field: &Field<'_>| field.name == "description" && described.is_some();
    let kept = fields.iter().filter(|field| !is_filled(field) && !is_body(field));
    let mut lines: Vec<(&str, String, String)> = kept
        .map(|field| {
            let written = field.text.split(':').next().unwrap_or_default();
            let line = format!("{written}: {}\n", value_of(field));
            let key = if field.is_multiple() || field.name == "tag" { line.clone() } else { String::new() };
            (field.name.as_str(), key, line)
        })
        .collect();
    // The stable sort keeps the order of single-use fields: some programs read the first, others the last.
    lines.sort_by(|(name, key, _), (other_name, other_key, _)| (name, key).cmp(&(other_name, other_key)));
    let body = described.as_deref().unwrap_or(body).trim_matches('\n');
    let body = if body == PLACEHOLDER { "" } else { body };
    Some(lines.into_iter().map(|(_, _, line)| line).collect::<String>() + "\n" + body)
}

/// Returns the text of a description that stands in the header, as older versions of setuptools write it.
fn unindented(field: &Field<'_>) -> Option<String> {
    let mut lines = field.text.split_once(": ")?.1.trim_end_matches('\n').split('\n');
    let first = lines.next().map(str::to_owned)?;
    lines.try_fold(first, |text, line| Some(text + "\n" + line.strip_prefix(INDENT)?))
}

/// Returns the value of a field without its line breaks, and in a fixed spelling where tools have several.
fn value_of(field: &Field<'_>) -> String {
    let value = unfolded(field.text.split_once(':').map_or("", |(_, value)| value));
    match field.name.as_str() {
        "requires-dist" => requirement::canonical(&value),
        "requires-python" => requirement::canonical_versions(&value),
        "keywords" => requirement::sorted_list(&value),
        // No field has this value.
        "generator" if is_setuptools_or_wheel(&value) => "\n".to_owned(),
        _ => value,
    }
}

/// Returns whether a generator is a version of setuptools or wheel, such as `bdist_wheel (0.37.1)`. The version changes with
/// the spelling of the other files, and no installer reads it.
fn is_setuptools_or_wheel(generator: &str) -> bool {
    let version = ["bdist_wheel (", "setuptools ("].into_iter().find_map(|name| generator.strip_prefix(name)?.strip_suffix(')'));
    let is_plain = |version: &str| version.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '+'));
    version.is_some_and(|version| !version.is_empty() && version.len() <= VERSION_CHARS_MAX && is_plain(version))
}

/// Joins the lines of a value by one space. A blank line stays a line, because it separates paragraphs.
fn unfolded(text: &str) -> String {
    let mut value = String::new();
    for (at, line) in text.strip_suffix('\n').unwrap_or(text).split('\n').enumerate() {
        let line = line.trim_matches(BLANKS);
        if line.is_empty() && at > 0 {
            value.push_str("\n ");
        } else if !value.is_empty() && !value.ends_with("\n ") {
            value.push(' ');
        }
        value.push_str(line);
    }
    value
}

/// Sorts sections and entries, and drops blanks and blank lines. Returns `None` if a program could read the file otherwise:
/// with comments, names that occur twice, or lines of another indentation.
fn canonical_sections(text: &str) -> Option<String> {
    let mut sections: BTreeMap<&str, BTreeMap<&str, &str>> = BTreeMap::new();
    let mut section = "";
    // Blanks before each entry of the section. Some programs take a line with more of them for a part of the line before.
    let mut entry_indent = None;
    for raw in text.split('\n') {
        let line = raw.trim_matches(BLANKS);
        let indent = raw.len() - raw.trim_start_matches(BLANKS).len();
        if line.is_empty() {
            continue;
        }
        if let Some(name) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
            let continues = entry_indent.is_some_and(|entry_indent| indent > entry_indent);
            if continues || sections.insert(name, BTreeMap::new()).is_some() {
                return None;
            }
            (section, entry_indent) = (name, None);
            continue;
        }
        let (name, value) = entry(line)?;
        let is_new = sections.get_mut(section)?.insert(name, value).is_none();
        if !is_new || *entry_indent.get_or_insert(indent) != indent {
            return None;
        }
    }
    let mut canonical = String::new();
    for (name, entries) in sections {
        canonical.extend(["[", name, "]\n"]);
        canonical.extend(entries.iter().flat_map(|(name, value)| [name, " = ", value, "\n"]));
    }
    Some(canonical)
}

fn entry(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.split_once('=')?;
    let (name, value) = (name.trim_end_matches(BLANKS), value.trim_start_matches(BLANKS));
    let is_plain = !name.is_empty() && !value.is_empty() && !name.starts_with(['#', ';', '[']) && !line.contains('\r');
    is_plain.then_some((name, value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pass::Pass;

    fn fields(text: &str) -> Option<Vec<u8>> {
        canonical(Generated::Metadata(Pass::WheelMetadata), text.as_bytes())
    }

    fn entries(text: &str) -> Option<Vec<u8>> {
        canonical(Generated::EntryPoints, text.as_bytes())
    }

    const OLD: &str =
        "Name: p\nSummary: one\n        two\nAuthor: me\nPlatform: UNKNOWN\nRequires-Dist: x (>=1) ; extra == 'e'\n\ntext\n\n\n";
    const NEW: &str = "Name: p\nAuthor: me\nSummary: one two\nRequires-Dist: x>=1; extra == \"e\"\n\ntext\n";

    #[test]
    fn fields_of_two_versions_of_a_tool_are_equal() {
        assert_eq!(fields(OLD), fields(NEW));
        assert!(fields(OLD).is_some());
        assert_eq!(fields("Name: p\n\nUNKNOWN\n"), fields("Name: p\n"));
        assert_eq!(fields("Name: p\nDescription: UNKNOWN\n"), fields("Name: p\n"));
    }

    #[test]
    fn a_file_from_windows_is_equal_only_if_all_its_lines_end_alike() {
        let of_windows = OLD.replace('\n', "\r\n");
        assert_eq!(fields(&of_windows), fields(NEW));
        assert_eq!(entries("[a]\r\nx = m:f\r\n"), entries("[a]\nx = m:f\n"));
        for (from, to) in [("me\r\n", "me\n"), ("me\r\n", "me\rRequires-Dist: y\r\n"), ("me\r\n", "me\r\r\n"), ("x (", "y (")] {
            assert_ne!(fields(&of_windows.replacen(from, to, 1)), fields(NEW), "{to:?}");
        }
    }

    #[test]
    fn keywords_are_equal_in_any_order() {
        let keywords = |list: &str| fields(&format!("Keywords: {list}\n"));
        assert_eq!(keywords("b c,a"), keywords("a, b c"));
        for other in ["a", "a,b,c", "a,c b", "a,b c,d", "a,a,b c"] {
            assert_ne!(keywords(other), keywords("a,b c"), "{other}");
        }
    }

    #[test]
    fn a_description_in_the_header_is_the_body() {
        let body = fields("Name: p\n\na\n\n    b\n");
        assert_eq!(fields("Description: a\n        \n            b\n        \nName: p\n"), body);
        for other in ["Description: a\n        \n        b\nName: p\n", "Description: a\n        \n            b\nName: p\n\nc\n"] {
            assert_ne!(fields(other), body, "{other}");
        }
    }

    #[test]
    fn generators_are_equal_if_both_are_setuptools_or_wheel() {
        let wheel = |generator: &str| canonical(Generated::WheelInfo, format!("Generator: {generator}\n").as_bytes());
        let old = wheel("bdist_wheel (0.37.1)");
        assert_eq!(old, wheel("setuptools (75.8.0.post20250110)"));
        for other in ["flit 3.10.1", "bdist_wheel", "bdist_wheel ()", "bdist_wheel (a b)", "evil (0.37.1)", ""] {
            assert_ne!(old, wheel(other), "{other}");
        }
    }

    #[test]
    fn another_value_is_never_equal() {
        for (from, to) in [
            ("x>=1", "x>=2"),
            ("Author: me", "Author: you"),
            ("Author: me", "author: me"),
            ("Author: me\n", "Author: me\nLicense: MIT\n"),
            ("Author: me\n", "Author: me\nAuthor: UNKNOWN\n"),
            ("Author: me\n", ""),
            ("Author: me\n", "Author: UNKNOWN\n"),
            ("one two", "onetwo"),
            ("one two", "one\n \n two"),
            ("one two\n", "one two\n \n"),
            ("text", "text\n\nmore"),
            ("text", " text"),
        ] {
            assert_ne!(fields(&NEW.replacen(from, to, 1)), fields(NEW), "{to}");
        }
    }

    #[test]
    fn entry_points_are_equal_by_section_name_and_value() {
        let new = "[a]\nx = m:f\ny = m:g\n\n[b]\nz = m:h\n";
        assert_eq!(entries("\n  [b]\n  z=m:h\n  [a]\n    y=m:g\n    x =m:f\n    "), entries(new));
        assert!(entries(new).is_some());
        for (from, to) in
            [("m:f", "m:e"), ("x =", "w ="), ("[b]\n", ""), ("[b]", "[c]"), ("y = m:g\n", ""), ("z = m:h", "z = m:h\nw = m:h")]
        {
            assert_ne!(entries(&new.replacen(from, to, 1)), entries(new), "{to}");
        }
    }

    #[test]
    fn entry_points_that_programs_read_in_different_ways_have_no_canonical_form() {
        for text in [
            "x = m:f\n",
            "[a]\nx = m:f\n  y = m:g\n",
            "[a]\nx = 1\n[a]\ny = 1\n",
            "[a]\nx = 1\nx = 2\n",
            "[a]\n# x = 1\n",
            "[a]\nx\n",
            "[a]\nx = 1\r\n",
            "[a]\nx = 1\n  [b]\n",
        ] {
            assert_eq!(entries(text), None, "{text:?}");
        }
    }
}
