//! Recognises a source file into which release tools have stamped the version. Does no I/O. SPEC account: Members.
//!
//! The uploader chooses the version. So a stamp may replace only text that is shown to stand for a version, and never code.

/// The quotes of string literals.
const QUOTES: [char; 3] = ['"', '\'', '`'];
/// The marks that templates put around a placeholder.
const MARKS: [(&str, &str); 6] = [("@", "@"), ("%", "%"), ("%%", "%%"), ("${", "}"), ("{{", "}}"), ("$", "$")];

/// Whether a published text is that of the source, with the release's version in the place of another one or of a placeholder.
pub fn is_stamped(source: &[u8], published: &[u8], version: &str) -> bool {
    let Ok(source) = std::str::from_utf8(source) else { return false };
    let Ok(published) = std::str::from_utf8(published) else { return false };
    source.lines().count() == published.lines().count()
        && source.lines().zip(published.lines()).all(|(old, new)| old == new || is_stamped_line(old, new, version))
}

fn is_stamped_line(old: &str, new: &str, version: &str) -> bool {
    new.match_indices(version).any(|(at, _)| {
        let before = &new[..at];
        let after = &new[at + version.len()..];
        let replaced = old.strip_prefix(before).and_then(|rest| rest.strip_suffix(after));
        replaced.is_some_and(|text| Replaced { before, text, after }.stands_for_a_version())
    })
}

/// The text that the version has replaced, with the rest of its line.
struct Replaced<'a> {
    before: &'a str,
    text: &'a str,
    after: &'a str,
}

impl Replaced<'_> {
    fn stands_for_a_version(&self) -> bool {
        let is_one_word = self.text.chars().all(|c| c.is_ascii_alphanumeric() || ".-+_@%${}".contains(c));
        is_one_word && self.is_whole() && (self.is_version() || self.is_placeholder() || self.is_value_of_version())
    }

    /// Whether it is more than a part of a number or name.
    fn is_whole(&self) -> bool {
        let before = self.before.strip_suffix('v').unwrap_or(self.before);
        let after = self.after.strip_prefix('.').unwrap_or(self.after);
        !before.ends_with(|c: char| c.is_alphanumeric() || c == '.') && !after.starts_with(char::is_alphanumeric)
    }

    /// Whether it can only be a version. `0.5` is also a number, and `127.0.0.1` an address.
    fn is_version(&self) -> bool {
        let parts: Vec<_> = self.text.split('.').collect();
        let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        match parts[..] {
            [major, minor] => is_number(major) && is_number(minor) && self.before.ends_with('v'),
            [major, minor, _] => is_number(major) && is_number(minor),
            [major, minor, ..] => is_number(major) && is_number(minor) && !parts.iter().all(|part| is_number(part)),
            _ => false,
        }
    }

    /// Whether it is a placeholder that names the version, such as `@VERSION@`, `${project.version}` or `"__VERSION__"`.
    fn is_placeholder(&self) -> bool {
        let is_between = |(open, close): &(&str, &str)| self.text.strip_prefix(open).is_some_and(|rest| rest.ends_with(close));
        let is_constant = self.is_quoted() && !self.text.contains(char::is_lowercase);
        let is_marked = MARKS.iter().any(is_between) || (is_constant && (is_between(&("__", "__")) || self.text.contains("PLACEHOLDER")));
        is_marked && self.text.to_ascii_lowercase().contains("version")
    }

    /// Whether it is the literal that a variable or key named `version` is set to, as in `__version__ = "dev"`.
    fn is_value_of_version(&self) -> bool {
        let is_literal = self.is_quoted() || self.text.starts_with(|c: char| c.is_ascii_digit());
        let Some(target) = self.before.trim_end_matches(QUOTES).trim_end().strip_suffix(['=', ':']) else { return false };
        let is_comparison = target.contains(['=', '!', '<', '>']);
        let mut names = target.split(|c: char| !c.is_alphanumeric() && c != '_');
        is_literal && !is_comparison && names.any(|name| name.trim_matches('_').eq_ignore_ascii_case("version"))
    }

    fn is_quoted(&self) -> bool {
        QUOTES.iter().any(|quote| self.before.ends_with(*quote) && self.after.starts_with(*quote))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether it is a stamp if release 2.1 has its version in the place of the text between `«` and `»`.
    fn is_stamp(line: &str) -> bool {
        let (before, rest) = line.split_once('«').expect("a row marks the replaced text");
        let (text, after) = rest.split_once('»').expect("a row marks the replaced text");
        is_stamped(format!("{before}{text}{after}").as_bytes(), format!("{before}2.1{after}").as_bytes(), "2.1")
    }

    #[test]
    fn a_stamp_changes_the_version_and_nothing_else() {
        let stamped = |published: &str| is_stamped(b"a()\nv = '0.0.0-dev'; check()\n", published.as_bytes(), "1.2.3");
        assert!(stamped("a()\r\nv = '1.2.3'; check()\r\n"));
        for other in ["a()\nv = '1.2.3'; b(); check()\n", "a()\nv = '1.2.3'; check()\nb()\n", "a()\nv = 1.2.3\n"] {
            assert!(!stamped(other), "{other}");
        }
    }

    #[test]
    fn a_stamp_replaces_a_version_or_a_placeholder() {
        for line in [
            "export default '«0.0.0-development»';",
            "const AGENT = \"demo/«2.0.9»\";",
            "/*! demo v«2.0» */",
            "Release «2.0.0.dev0».",
            "__version__ = \"«2.0»\"",
            "__version__: str = \"«dev»\"",
            "exports.VERSION = '«»';",
            "  \"version\": \"«unreleased»\",",
            "version=«2.0»",
            "#define DEMO \"«@PROJECT_VERSION@»\"",
            "name=demo-«${project.version}»",
            "const tag = '«__VERSION__»';",
            "SDK = \"«VERSION_PLACEHOLDER»\"",
        ] {
            assert!(is_stamp(line), "{line}");
        }
    }

    #[test]
    fn a_stamp_replaces_no_code() {
        for line in [
            "if «user.is_admin»:",
            "if «0»:",
            "if «__version__»:",
            "if («__VERSION_CHECK__») {",
            "verify = «False»",
            "if score > «0.5»:",
            "limit = 10«»",
            "limit = 1«0»",
            "host = \"«127.0.0.1»\"",
            "host = \"10.«0.0.1»\"",
            "token == \"«secret»\"",
            "token = \"«${TOKEN}»\"",
            "env[\"«VERSION»\"]",
            "if version == \"«1.0»\":",
            "if version <= «3.8»:",
            "MIN_TLS_VERSION = \"«1.3»\"",
            "version = «negotiated»",
        ] {
            assert!(!is_stamp(line), "{line}");
        }
    }
}
