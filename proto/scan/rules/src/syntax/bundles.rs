//! Compares the committed bundle of an action with rebuilt ones. SPEC build-types: GitHub Actions.
//!
//! The two questions here err in opposite directions. [`is_same_bundle`] verifies a file, so it ignores nothing that can run.
//! [`has_new_code`] flags a file, so it ignores everything that can vary between honest builds.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use oxc_allocator::Allocator;
use oxc_ast::AstKind;
use oxc_ast::ast::Program;
use oxc_ast_visit::Visit;
use oxc_span::ContentEq;

use super::javascript::{self, Dialect};
use super::{FOR_DISPLAY, Language, on_own_stack};

/// The length of the longest property name that a bundler is likely to have made up.
const MANGLED_CHARS_MAX: usize = 2;
/// The fewest hex digits in a row that count as a commit ID or a content hash.
const HASH_DIGITS_MIN: usize = 7;

/// The hashes of the pieces of some code. They are never stored or signed.
type Fragments = HashSet<u64>;

/// Returns whether two JavaScript files differ only in formatting, comments and line endings. Returns `false` if one does not parse.
pub fn is_same_bundle(path: &str, committed: &[u8], rebuilt: &[u8]) -> bool {
    let Some(dialect) = dialect_of(path, committed) else { return false };
    let (Some(committed), Some(rebuilt)) = (text_of(committed), text_of(rebuilt)) else { return false };
    let compare = || {
        let allocator = Allocator::new();
        Some(parse(&allocator, dialect, committed)?.content_eq(&parse(&allocator, dialect, rebuilt)?))
    };
    matches!(on_own_stack(committed.len().max(rebuilt.len()), compare), Ok(Some(true)))
}

/// Returns whether the file at `path` has code that none of the `known` files has.
///
/// Code is compared statement by statement, in any order, and without variable names, numbers, versions, hashes and build paths. If a
/// file does not parse, all files are compared as text.
pub fn has_new_code(path: &str, committed: &[u8], known: &[&[u8]]) -> bool {
    let by_statements = dialect_of(path, committed).and_then(|dialect| has_new_fragment(committed, known, |one| statements(dialect, one)));
    by_statements.or_else(|| has_new_fragment(committed, known, |one| Some(pieces_of_text(one)))).unwrap_or(true)
}

fn has_new_fragment(committed: &[u8], known: &[&[u8]], split: impl Fn(&[u8]) -> Option<Fragments>) -> Option<bool> {
    let mut new = split(committed)?;
    for content in known {
        if new.is_empty() {
            break;
        }
        new = &new - &split(content)?;
    }
    Some(!new.is_empty())
}

fn dialect_of(path: &str, content: &[u8]) -> Option<Dialect> {
    match Language::of(path, content)? {
        Language::JavaScript(dialect) => Some(dialect),
        Language::Python => None,
    }
}

fn text_of(content: &[u8]) -> Option<&str> {
    str::from_utf8(content).ok().filter(|text| text.len() <= FOR_DISPLAY.bytes)
}

fn parse<'a>(allocator: &'a Allocator, dialect: Dialect, text: &'a str) -> Option<Program<'a>> {
    javascript::parse(allocator, dialect, text, FOR_DISPLAY)
}

fn statements(dialect: Dialect, content: &[u8]) -> Option<Fragments> {
    let text = text_of(content)?;
    let split = || {
        let allocator = Allocator::new();
        let mut splitter = Splitter::default();
        splitter.visit_program(&parse(&allocator, dialect, text)?);
        Some(splitter.finished)
    };
    on_own_stack(text.len(), split).ok()?
}

fn pieces_of_text(content: &[u8]) -> Fragments {
    let hash = |piece: &str| {
        let mut hasher = DefaultHasher::new();
        stable_part(piece).hash(&mut hasher);
        hasher.finish()
    };
    let text = String::from_utf8_lossy(content).replace(char::is_whitespace, "");
    text.split([';', '{', '}', ',', '"', '\'']).filter(|piece| !piece.is_empty()).map(hash).collect()
}

/// Hashes each statement, property and variable without those that are nested in it.
#[derive(Default)]
struct Splitter {
    open: Vec<DefaultHasher>,
    finished: Fragments,
}

impl<'a> Visit<'a> for Splitter {
    fn enter_node(&mut self, kind: AstKind<'a>) {
        if is_fragment(kind) {
            self.open.push(DefaultHasher::new());
        }
        let Some(hasher) = self.open.last_mut() else { return };
        kind.ty().hash(hasher);
        match kind {
            AstKind::IdentifierName(name) if name.name.len() > MANGLED_CHARS_MAX => stable_part(name.name.as_str()).hash(hasher),
            AstKind::StringLiteral(string) => stable_part(&string.value.display().to_string()).hash(hasher),
            AstKind::TemplateElement(part) => stable_part(part.value.raw.as_str()).hash(hasher),
            AstKind::RegExpLiteral(literal) => literal.regex.pattern.text.as_str().hash(hasher),
            AstKind::BooleanLiteral(literal) => literal.value.hash(hasher),
            AstKind::BinaryExpression(expression) => expression.operator.as_str().hash(hasher),
            AstKind::LogicalExpression(expression) => expression.operator.as_str().hash(hasher),
            _ => {}
        }
    }

    fn leave_node(&mut self, kind: AstKind<'a>) {
        if is_fragment(kind) {
            self.finished.extend(self.open.pop().map(|hasher| hasher.finish()));
        }
    }
}

fn is_fragment(kind: AstKind<'_>) -> bool {
    let is_member = matches!(
        kind,
        AstKind::ObjectProperty(_) | AstKind::ObjectMethodProperty(_) | AstKind::MethodDefinition(_) | AstKind::VariableDeclarator(_)
    );
    is_member || kind.is_statement() || kind.is_declaration()
}

/// Removes the parts of a name or a string that depend on the machine, the directory or the time of a build.
fn stable_part(text: &str) -> String {
    let has_drive = text.get(1..3).is_some_and(|separator| separator == ":\\" || separator == ":/");
    let is_path = has_drive || text.starts_with('/') || text.starts_with("file:") || text.contains("node_modules");
    if is_path && !text.contains(char::is_whitespace) {
        return "/".to_owned();
    }
    if is_version(text) {
        return ".".to_owned();
    }
    let is_hash = |word: &&str| word.len() >= HASH_DIGITS_MIN && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !is_hash(word));
    words.flat_map(str::chars).filter(|c| !c.is_ascii_digit()).collect()
}

fn is_version(text: &str) -> bool {
    let numbers: Vec<_> = text.trim_start_matches(['v', '^', '~']).split(['-', '+']).next().unwrap_or_default().split('.').collect();
    numbers.len() == 3 && numbers.iter().all(|number| number.parse::<u64>().is_ok()) && !text.contains(char::is_whitespace)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_formatting_comments_and_line_endings_are_ignored() {
        let table = [
            ("a(1,2);b('x')", "a(\n  1,\n  2,\n)\n// note\nb(\"x\");\n", true),
            ("a(`x\ny`);\nb();\n", "a(`x\r\ny`);\r\nb();\r\n", true),
            ("a(`x y`)", "a(`x  y`)", false),
            ("function f() { return a }", "function f() { return\na }", false),
            ("a;\n(b)", "a\n(b)", false),
            ("'use strict'; a()", "('use strict'); a()", false),
            ("'use strict'; a()", "'use\\x20strict'; a()", false),
            ("a() // b()", "a() //\u{2028} b()", false),
            ("a(1)", "a(2)", false),
            ("a( ", "a(", false),
        ];
        for (rebuilt, committed, is_same) in table {
            assert_eq!(is_same_bundle("dist/index.js", committed.as_bytes(), rebuilt.as_bytes()), is_same, "{committed}");
        }
        assert!(!is_same_bundle("dist/run.sh", b"a\nb", b"a;b"), "only JavaScript is parsed");
    }

    #[test]
    fn a_bundle_that_is_too_large_for_other_facts_is_parsed() {
        let rebuilt = "log('some text', value);\n".repeat(30_000);
        assert!(is_same_bundle("index.js", rebuilt.replace('\n', " ").as_bytes(), rebuilt.as_bytes()));
    }

    #[test]
    fn code_is_new_unless_an_honest_build_can_vary_in_it() {
        let rebuilt = "var m = {12: (a) => { a.exports = load(7) }, 7: (b) => { b.dir = '/build/src/x' }}; log('0.0.0-dev'); fresh.call();";
        let previous = "old.call('before');";
        let table = [
            ("var q = {3: (z) => { z.dir = '/home/me/x' }, 9: (y) => { y.exports = load(3) }};", false),
            ("log('1.4.0');", false),
            ("old.call('before'); fresh.call();", false),
            ("fresh.call(); log('payload');", true),
            ("fresh.call(); send(process.env);", true),
            ("var m = {12: (a) => { a.exports = load(7); eval(a) }};", true),
            ("fresh.call(); log('payload'", true),
        ];
        for (committed, is_new) in table {
            assert_eq!(has_new_code("index.js", committed.as_bytes(), &[rebuilt.as_bytes(), previous.as_bytes()]), is_new, "{committed}");
        }
    }

    #[test]
    fn other_files_are_compared_as_text() {
        let known: [&[u8]; 1] = [br#"{"version": "1.0.0", "url": "https://a.example"}"#];
        assert!(!has_new_code("a.json", br#"{ "version":"2.0.0-rc.1","url":"https://a.example" }"#, &known));
        assert!(has_new_code("a.json", br#"{"version": "1.0.0", "url": "https://b.example"}"#, &known));
    }
}
