//! Recognises a source file into which release tools have stamped the version. Does no I/O. SPEC account: Members.
//!
//! The uploader chooses the version. So a stamp may replace only text that is shown to stand for a version, and never code.

/// The quotes of string literals.
const QUOTES: [char; 3] = ['"', '\'', '`'];
/// The marks that templates put around a placeholder.
const MARKS: [(&str, &str); 6] = [("@", "@"), ("%", "%"), ("%%", "%%"), ("${", "}"), ("{{", "}}"), ("$", "$")];

/// Words that stand in a source until release tools write the version.
const DUMMIES: [&str; 17] = [
    "",
    "0",
    "0.0",
    "dev",
    "devel",
    "develop",
    "development",
    "git",
    "head",
    "local",
    "main",
    "master",
    "snapshot",
    "unknown",
    "unreleased",
    "unversioned",
    "x.y.z",
];

/// How certain it is that a change is only a stamp, the less certain first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stamp {
    /// It replaces some version, which could also be that of another program.
    Likely,
    /// It replaces a placeholder, or the value of a variable named `version`.
    Certain,
}

/// Whether a published text is that of the source, with the release's version in the place of another one or of a placeholder.
pub fn is_stamped(source: &[u8], published: &[u8], version: &str) -> bool {
    Stamp::of(source, published, version).is_some()
}

impl Stamp {
    /// The least certain stamp of all changed lines. `None` if any change is not a stamp.
    pub(crate) fn of(source: &[u8], published: &[u8], version: &str) -> Option<Self> {
        let source = std::str::from_utf8(source).ok()?;
        let published = std::str::from_utf8(published).ok()?;
        if source.lines().count() != published.lines().count() {
            return None;
        }
        let mut changed = source.lines().zip(published.lines()).filter(|(old, new)| old != new);
        changed.try_fold(Self::Certain, |least, (old, new)| Some(least.min(Self::of_line(old, new, version)?)))
    }

    fn of_line(old: &str, new: &str, version: &str) -> Option<Self> {
        new.match_indices(version).find_map(|(at, _)| {
            let before = &new[..at];
            let after = &new[at + version.len()..];
            let text = old.strip_prefix(before)?.strip_suffix(after)?;
            Replaced { before, text, after }.stamp()
        })
    }
}

/// The text that the version has replaced, with the rest of its line.
struct Replaced<'a> {
    before: &'a str,
    text: &'a str,
    after: &'a str,
}

impl Replaced<'_> {
    fn stamp(&self) -> Option<Stamp> {
        let is_one_word = self.text.chars().all(|c| c.is_ascii_alphanumeric() || ".-+_@%${}".contains(c));
        if !is_one_word || !self.is_whole() {
            None
        } else if self.is_placeholder() || self.is_value_of_version() {
            Some(Stamp::Certain)
        } else {
            self.is_version().then_some(Stamp::Likely)
        }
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

    /// Whether it is a placeholder wherever it stands, such as `0.0.0-dev`, `@VERSION@`, `${project.version}` or `"__VERSION__"`.
    fn is_placeholder(&self) -> bool {
        let is_between = |(open, close): &(&str, &str)| self.text.strip_prefix(open).is_some_and(|rest| rest.ends_with(close));
        let is_constant = self.is_quoted() && !self.text.contains(char::is_lowercase);
        let is_marked = MARKS.iter().any(is_between) || (is_constant && (is_between(&("__", "__")) || self.text.contains("PLACEHOLDER")));
        let is_zero = self.text.starts_with("0.0.0") && self.is_version();
        is_zero || (is_marked && self.text.to_ascii_lowercase().contains("version"))
    }

    /// Whether it is the package's own version, as in `__version__ = "2.0"`, or a dummy, as in `SDK_VERSION = "dev"`.
    /// A real value under another name than `version` may be anything, such as the least version of a protocol.
    fn is_value_of_version(&self) -> bool {
        let name = self.assigned_name().unwrap_or_default().trim_matches('_').to_ascii_lowercase();
        let text = self.text.to_ascii_lowercase();
        let is_dummy = DUMMIES.contains(&text.as_str()) || ["placeholder", "replace"].iter().any(|word| text.contains(word));
        let is_numbered = text.starts_with(|c: char| c.is_ascii_digit()) && text.contains('.');
        (name.ends_with("version") && is_dummy && self.is_quoted()) || (name == "version" && is_numbered)
    }

    /// The variable or key that is set to it.
    fn assigned_name(&self) -> Option<&str> {
        let operator = self.before.trim_end_matches(QUOTES).trim_end();
        let target = operator.strip_suffix(":=").or(operator.strip_suffix(['=', ':']))?;
        let is_type = |text: &str| ["str", "string", "String", "&str", "&'static str", "Final", "Final[str]"].contains(&text.trim());
        let target = match target.rsplit_once(':') {
            Some((name, annotation)) if operator.ends_with('=') && is_type(annotation) => name,
            _ => target,
        };
        // A comparison ends in an operator here, and so has no name.
        target.trim_end().trim_end_matches(QUOTES).rsplit(|c: char| !c.is_alphanumeric() && c != '_').next()
    }

    fn is_quoted(&self) -> bool {
        QUOTES.iter().any(|quote| self.before.ends_with(*quote) && self.after.starts_with(*quote))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The stamp if release 2.1 has its version in the place of the text between `«` and `»`.
    fn stamp(line: &str) -> Option<Stamp> {
        let (before, rest) = line.split_once('«').expect("a row marks the replaced text");
        let (text, after) = rest.split_once('»').expect("a row marks the replaced text");
        Stamp::of(format!("{before}{text}{after}").as_bytes(), format!("{before}2.1{after}").as_bytes(), "2.1")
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
    fn any_version_is_likely_to_be_a_stamp() {
        for line in ["const AGENT = \"demo/«2.0.9»\";", "/*! demo v«2.0» */", "Release «2.0.0.dev0».", "MIN_VERSION = '«1.5.0»'"] {
            assert_eq!(stamp(line), Some(Stamp::Likely), "{line}");
        }
    }

    #[test]
    fn a_placeholder_or_the_own_version_is_certain_to_be_a_stamp() {
        for line in [
            "export default '«0.0.0-development»';",
            "SDK_VERSION = \"«dev»\"",
            "const libVersion: string = '«development»';",
            "__version__ = VERSION = \"«develop»\"",
            "x = { name: 'demo', version: '«development»' }",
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
            assert_eq!(stamp(line), Some(Stamp::Certain), "{line}");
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
            "def allowed(version, min_score=«9.5»):",
            "def allowed(version: str, min_score=«9.5»):",
            "if version: min_score = «9.5»",
            "connect(version=\"«TLSv1.3»\")",
            "uuid(version=«4»)",
            "bind(\"«0.0.0.0»\")",
        ] {
            assert_eq!(stamp(line), None, "{line}");
        }
    }
}
