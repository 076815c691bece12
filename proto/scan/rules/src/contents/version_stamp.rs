//! Recognises version stamps: source files into which release tools have written the release's version. Does no I/O.
//!
//! The uploader chooses the version string, so an attacker could use it to overwrite code. A stamp may therefore replace only text that
//! evidently represents a version.
//!
//! These text patterns work in any language, but they only keep a file from being flagged. The file counts as checked only if
//! [`differs_only_in_version`](crate::syntax::differs_only_in_version) confirms the stamp. SPEC source-comparison: File origins.

/// The characters that delimit string literals.
const QUOTES: [char; 3] = ['"', '\'', '`'];

/// How certain it is that a change is only a version stamp, ordered from less to more certain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stamp {
    /// The replaced text represents a version, but possibly the version of another program.
    Likely,
    /// The replaced text is a placeholder or the package's own version.
    Certain,
}

/// Returns whether `published` equals `source`, except that `version` replaces another version or a placeholder.
pub fn is_stamped(source: &[u8], published: &[u8], version: &str) -> bool {
    Stamp::of(source, published, version).is_some()
}

impl Stamp {
    /// Returns the lowest certainty among all changed lines, or `None` if any change is not a version stamp.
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
        if is_stamped_tuple(old, new, version) {
            return Some(Self::Certain);
        }
        new.match_indices(version).find_map(|(at, _)| {
            let before = &new[..at];
            let after = &new[at + version.len()..];
            let text = old.strip_prefix(before)?.strip_suffix(after)?;
            Replaced { before, text, after }.stamp()
        })
    }
}

/// Returns whether the change from `old` to `new` only sets a version tuple, such as `version_info = (1, 2, 3)`, to `version`.
fn is_stamped_tuple(old: &str, new: &str, version: &str) -> bool {
    let Some(((target, before, rest), (same_target, after, same_rest))) = tuple(old).zip(tuple(new)) else { return false };
    let name = target.split([':', '=']).next().unwrap_or_default().trim().trim_matches('_').to_ascii_lowercase();
    let is_literal = |item: &&str| {
        let word = item.strip_prefix(QUOTES).and_then(|rest| rest.strip_suffix(QUOTES));
        word.map_or(item.bytes().all(|byte| byte.is_ascii_digit()), |word| word.bytes().all(|byte| byte.is_ascii_alphanumeric()))
    };
    let numbers = version.split('.').take_while(|part| part.bytes().all(|byte| byte.is_ascii_digit()));
    let has_version = numbers.clone().count() >= 2
        && numbers.enumerate().all(|(at, own)| after.get(at).is_some_and(|item| item.trim_matches(QUOTES) == own));
    ["version", "version_info", "version_tuple"].contains(&&*name)
        && (target, rest) == (same_target, same_rest)
        && before.iter().chain(&after).all(is_literal)
        && has_version
}

/// Splits a line of the form `NAME = (A, B) REST` into the text before the tuple, the tuple's items and the text after the tuple.
fn tuple(line: &str) -> Option<(&str, Vec<&str>, &str)> {
    let (target, rest) = line.split_once('(').filter(|(target, _)| target.trim_end().ends_with('=') && !target.contains("=="))?;
    let (items, rest) = rest.split_once(')')?;
    Some((target, items.split(',').map(str::trim).collect(), rest))
}

/// The source text that the version replaced, with the text before and after it on its line.
struct Replaced<'a> {
    before: &'a str,
    text: &'a str,
    after: &'a str,
}

impl Replaced<'_> {
    fn stamp(&self) -> Option<Stamp> {
        let is_one_word = self.text.chars().all(|c| c.is_ascii_alphanumeric() || ".-+_@%${}".contains(c));
        if !is_one_word || !self.is_whole() {
            return None;
        }
        let as_version = self.is_version().then(|| if self.number().starts_with("0.0.0") { Stamp::Certain } else { Stamp::Likely });
        as_version.max(self.as_placeholder()).max(self.as_value())
    }

    /// Returns the replaced text without a leading `v`.
    fn number(&self) -> &str {
        self.text.strip_prefix('v').unwrap_or(self.text)
    }

    /// Returns whether the replaced text is a whole token, and not part of a longer number or name.
    fn is_whole(&self) -> bool {
        let before = self.before.strip_suffix('v').unwrap_or(self.before);
        let after = self.after.strip_prefix('.').unwrap_or(self.after);
        !before.ends_with(|c: char| c.is_alphanumeric() || c == '.') && !after.starts_with(char::is_alphanumeric)
    }

    /// Returns whether the replaced text can only be a version. `0.5` could be a number and `127.0.0.1` an IP address, so neither counts.
    fn is_version(&self) -> bool {
        let parts: Vec<_> = self.number().split('.').collect();
        let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        match parts[..] {
            [major, minor] => is_number(major) && is_number(minor) && (self.before.ends_with('v') || self.text.starts_with('v')),
            [major, minor, _] => is_number(major) && is_number(minor),
            [major, minor, ..] => is_number(major) && is_number(minor) && !parts.iter().all(|part| is_number(part)),
            _ => false,
        }
    }

    /// If the replaced text is a version placeholder, returns how certain it is that the change only fills in the version.
    ///
    /// Examples are `@VERSION@`, `${project.version}` and `"__VERSION__"`.
    fn as_placeholder(&self) -> Option<Stamp> {
        let is_between = |open: &str, close: &str| self.text.strip_prefix(open).is_some_and(|rest| rest.ends_with(close));
        let is_in_string = QUOTES.iter().any(|quote| self.before.matches(*quote).count() % 2 == 1);
        let is_constant = is_in_string && (is_between("__", "__") || self.text.contains("PLACEHOLDER"));
        if !self.text.to_ascii_lowercase().contains("version") || self.text == "__version__" {
            None
        } else if is_between("@", "@") || is_between("%", "%") || is_constant || self.text == "${project.version}" {
            Some(Stamp::Certain)
        } else {
            // These forms may also be real variables of a shell or a template. In a JavaScript template literal they always are.
            let is_variable = is_between("${", "}") || is_between("{{", "}}") || is_between("$", "$");
            (is_variable && !self.before.contains('`')).then_some(Stamp::Likely)
        }
    }

    /// If the replaced text is assigned to a name such as `__version__`, returns how certain it is that the change only sets the version.
    fn as_value(&self) -> Option<Stamp> {
        let name = self.assigned_name()?.trim_matches('_').to_ascii_lowercase();
        let is_numbered = self.number().starts_with(|c: char| c.is_ascii_digit()) && self.text.contains('.');
        // A dummy such as `dev` or `0+unknown` states no version, unlike `TLSv1.3`.
        let is_dummy = !is_numbered && !self.text.contains(|c| matches!(c, '1'..='9'));
        // A function argument or a key in a table may hold the version of something else, such as a download.
        let is_in_list = self.before.contains(['(', '{', ',']) || self.after.trim_start_matches(QUOTES).starts_with(',');
        let is_statement = self.before.contains('=') && !is_in_list;
        if !name.ends_with("version") && name != "release" {
            None
        } else if (is_dummy && self.is_quoted()) || (name == "version" && is_numbered && is_statement) {
            Some(Stamp::Certain)
        } else {
            (self.is_quoted() || (name == "version" && is_numbered)).then_some(Stamp::Likely)
        }
    }

    /// Returns the name of the variable or key to which the replaced text is assigned.
    fn assigned_name(&self) -> Option<&str> {
        let operator = self.before.trim_end_matches(QUOTES).trim_end();
        let target = operator.strip_suffix(":=").or(operator.strip_suffix(['=', ':']))?;
        let is_type = |text: &str| !text.contains([',', '(', '_']) && ["str", "Str", "Final"].iter().any(|word| text.contains(word));
        let target = match target.rsplit_once(':') {
            Some((name, annotation)) if operator.ends_with('=') && is_type(annotation) => name,
            _ => target,
        };
        // For a comparison such as `version == "1.0"`, `target` still ends in an operator character, so the name comes out empty.
        target.trim_end().trim_end_matches(QUOTES).rsplit(|c: char| !c.is_alphanumeric() && c != '_').next()
    }

    fn is_quoted(&self) -> bool {
        QUOTES.iter().any(|quote| self.before.ends_with(*quote) && self.after.starts_with(*quote))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Replaces the text between `«` and `»` with the version 2.1, and returns how that change is classified.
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
    fn a_version_that_may_be_of_something_else_is_likely_to_be_a_stamp() {
        for line in [
            "const AGENT = \"demo/«2.0.9»\";",
            "/*! demo v«2.0» */",
            "Release «2.0.0.dev0».",
            "MIN_VERSION = '«1.5.0»'",
            "MIN_TLS_VERSION = \"«1.3»\"",
            "fetch(\"openssl\", version=\"«3.0.15»\")",
            "connect(version=\"«TLSv1.3»\")",
            "  \"version\": \"«3.0.15»\",",
            "curl -O \"tool-«${TOOL_VERSION}»\"",
        ] {
            assert_eq!(stamp(line), Some(Stamp::Likely), "{line}");
        }
    }

    #[test]
    fn a_placeholder_or_the_own_version_is_certain_to_be_a_stamp() {
        for line in [
            "export default '«0.0.0-development»';",
            "SDK_VERSION = \"«dev»\"",
            "exports.v = '«v0.0.0»';",
            "exports.v = '«__buildVersion__»';",
            "__version__ = \"«0+unknown»\"",
            "__version__ = \"«DEV_VERSION»\"",
            "__version__: typing.Final[str] = \"«dev»\"",
            "__release__ = \"«dev»\"",
            "__version__ = \"«x.y.z»\"",
            "__version__ = \"«1.1.0»\"  # set by CI, do not edit",
            "const agent = `demo/«__VERSION__»`;",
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
    fn a_version_may_be_stamped_as_a_tuple() {
        let stamp = |old: &str, new: &str| Stamp::of(old.as_bytes(), new.as_bytes(), "2.1.0");
        assert_eq!(stamp("__version_info__ = (0, 0, 0, 'dev')", "__version_info__ = (2, 1, 0)"), Some(Stamp::Certain));
        assert_eq!(stamp("VERSION = (0, 0, 0)", "VERSION = (2, 1, 0, run)"), None);
        assert_eq!(stamp("VERSION = (0, 0, 0)", "VERSION = (2, 1, 0); run()"), None);
        assert_eq!(stamp("VERSION = (0, 0, 0)", "VERSION = (9, 1, 0)"), None);
        assert_eq!(stamp("MIN_TLS_VERSION = (1, 3, 0)", "MIN_TLS_VERSION = (2, 1, 0)"), None);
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
            "version = «negotiated»",
            "def allowed(version, min_score=«9.5»):",
            "def allowed(version: str, min_score=«9.5»):",
            "if version: min_score = «9.5»",
            "get(`https://dl.example/«${toolVersion}»/tool.tgz`)",
            "getattr(module, \"«__version__»\")",
            "uuid(version=«4»)",
            "bind(\"«0.0.0.0»\")",
        ] {
            assert_eq!(stamp(line), None, "{line}");
        }
    }
}
