//! Parses JavaScript, TypeScript and Python, to establish the facts that may excuse a file. Does no I/O.
//!
//! A text pattern may raise a doubt, but only a parsed fact may excuse a file. Every function here therefore gives the cautious answer for
//! a file that *does not parse*. That includes a file that is too large or too deeply nested, and one that an interpreter could read
//! differently than the parser does. SPEC source-comparison: File origins.

mod bundles;
mod javascript;
mod outline;
mod parser_work;
pub(crate) mod python;
#[cfg(test)]
mod tests;
mod versions;

use std::ops::Range;
use std::{io, thread};

use memchr::memmem;

use crate::contents::file_kinds::{extension, file_name, is_compiled};
pub use bundles::{has_new_code, is_same_bundle};
pub(crate) use versions::has_only_constants;
pub use versions::{VersionChange, differs_only_in_version, is_version_file};

/// The endings of type declarations, and of the type tests of tsd, Vitest and `TSTyche`.
const FOR_TYPE_CHECKERS: [&str; 8] = [".d.ts", ".d.mts", ".d.cts", ".pyi", ".flow", ".test-d.ts", ".spec-d.ts", ".tst.ts"];
/// The limits for a file from which facts are read.
const FOR_FACTS: Limits = Limits { bytes: 512 << 10, work: 8 << 20 };
/// The limits for a bundle, and for a file that is formatted for display.
const FOR_DISPLAY: Limits = Limits { bytes: 6 << 20, work: 32 << 20 };
/// The stack for the brackets and statements that [`parser_work`] and [`python`] allow to be nested, in bytes.
const STACK_BYTES_MIN: usize = 64 << 20;
/// The stack for each byte of a file, because one byte such as `!` can add a level to the syntax tree.
///
/// A run of `@ ` needs the most: about 510 bytes in an optimised build, and 1,270 in an unoptimised one. The stack is only reserved, so an
/// ordinary file uses no memory for it.
const STACK_BYTES_PER_BYTE: usize = if cfg!(debug_assertions) { 2 << 10 } else { 1 << 10 };

#[derive(Clone, Copy)]
struct Limits {
    /// The size of the largest file that is parsed.
    bytes: usize,
    /// The most bytes that the JavaScript parser may have to read, including those that it reads again after backtracking.
    work: u64,
}

/// A programming language that has a parser.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Language {
    JavaScript(javascript::Dialect),
    Python,
}

/// The ways in which a parsed file can refer to other files.
#[derive(Debug, Default)]
pub(crate) struct References {
    /// The source text without comments and docstrings.
    pub(crate) code: String,
    /// The modules that are imported by a literal name, such as `./a.js`. Python's `from .a import b` gives `.a.b`.
    pub(crate) imports: Vec<String>,
    /// The values of all string literals except docstrings, and the literal parts of templates.
    pub(crate) strings: Vec<String>,
    /// Whether the file may import a module whose name is only known at run time.
    pub(crate) computes_imports: bool,
    /// Whether the file may run text as code.
    pub(crate) evaluates: bool,
}

impl Language {
    /// Returns the language of a file, by its extension or else by its shebang.
    pub(crate) fn of(path: &str, content: &[u8]) -> Option<Self> {
        let runs_with = |program: &str| shebang(content).is_some_and(|line| memmem::find(line, program.as_bytes()).is_some());
        match extension(path) {
            "py" | "pyi" => Some(Self::Python),
            "" if runs_with("python") => Some(Self::Python),
            "" if runs_with("node") => Some(Self::JavaScript(javascript::Dialect::PLAIN)),
            _ => javascript::Dialect::of(path).map(Self::JavaScript),
        }
    }

    /// Returns whether a text has any of the words that are needed to import a module by a computed name.
    pub(crate) fn may_compute_imports(self, content: &[u8]) -> bool {
        let has = |word: &&str| memmem::find(content, word.as_bytes()).is_some();
        match self {
            Self::JavaScript(_) => javascript::LOADER_WORDS.iter().any(has),
            Self::Python => python::NAME_LOADERS.iter().chain(&python::FILE_LOADERS).chain(&["exec("]).any(has),
        }
    }

    /// Returns the references in a file, or `None` if it does not parse.
    pub(crate) fn references(self, content: &[u8]) -> Option<References> {
        let text = str::from_utf8(content).ok()?;
        with_stack_for(text.len(), || match self {
            Self::JavaScript(dialect) => javascript::references(dialect, text),
            Self::Python => python::references(text),
        })
    }
}

/// Returns a file's code without comments and docstrings. Returns `None` if it does not parse, or if it may run those as code.
pub(crate) fn without_comments(path: &str, content: &[u8]) -> Option<String> {
    Language::of(path, content)?.references(content).filter(|parsed| !parsed.evaluates).map(|parsed| parsed.code)
}

/// Returns whether a file's name marks it as type declarations or as a test of types, which only type checkers read.
///
/// Such a file still runs if code or a manifest loads it by its full name.
/// [`Contents::inert_files`](crate::contents::Contents::inert_files) checks that too.
pub fn is_declarations_only(path: &str, content: &[u8]) -> bool {
    let is_named_so = FOR_TYPE_CHECKERS.iter().any(|ending| file_name(path).ends_with(ending));
    is_named_so && shebang(content).is_none() && !is_compiled(path, content)
}

/// Returns whether a file that is named as type declarations would do nothing even if it were loaded as JavaScript.
pub(crate) fn declares_without_effects(path: &str, content: &[u8]) -> bool {
    // Most declarations of Flow are valid TypeScript too.
    let dialect = javascript::Dialect::of(path).or_else(|| javascript::Dialect::of("a.d.ts"));
    let has_effects = || with_stack_for(content.len(), || javascript::has_effects(dialect?, str::from_utf8(content).ok()?));
    is_declarations_only(path, content) && has_effects() == Some(false)
}

/// Returns whether two JavaScript or TypeScript files are the same program, so that they differ only in comments and formatting.
pub(crate) fn differs_only_in_comments(path: &str, before: &[u8], after: &[u8]) -> bool {
    let Some(Language::JavaScript(dialect)) = Language::of(path, before) else { return false };
    let (Ok(old), Ok(new)) = (str::from_utf8(before), str::from_utf8(after)) else { return false };
    shebang(before) == shebang(after)
        && with_stack_for(old.len().max(new.len()), || javascript::is_same_program(dialect, old, new)) == Some(true)
}

/// Formats JavaScript with one statement on each line, so that a change to a minified bundle is readable.
///
/// Some comments are lost. Returns `None` if the file is not JavaScript or does not parse, or if this machine cannot reserve the stack for
/// a file of this size.
pub fn formatted(path: &str, content: &[u8]) -> Option<String> {
    let Some(Language::JavaScript(dialect)) = Language::of(path, content) else { return None };
    let text = str::from_utf8(content).ok().filter(|text| text.len() <= FOR_DISPLAY.bytes && !dialect.is_typescript())?;
    on_own_stack(text.len(), || javascript::formatted(dialect, text)).ok()?
}

/// Runs `work`, which parses files of at most `bytes` bytes. Returns `None` if they are too large to parse.
///
/// Syntax trees must not leave `work`, because dropping one is recursive too.
fn with_stack_for<T: Send>(bytes: usize, work: impl FnOnce() -> Option<T> + Send) -> Option<T> {
    if bytes > FOR_FACTS.bytes {
        return None;
    }
    // A lack of memory must not change the answer, because all machines have to agree on it.
    on_own_stack(bytes, work).expect("the system has memory for the parser's stack")
}

/// Runs `work` on a thread whose stack is large enough for any file of `bytes` bytes. If a parser panics, the file does not parse.
fn on_own_stack<T: Send>(bytes: usize, work: impl FnOnce() -> Option<T> + Send) -> io::Result<Option<T>> {
    let stack_bytes = bytes.saturating_mul(STACK_BYTES_PER_BYTE).saturating_add(STACK_BYTES_MIN);
    thread::scope(|scope| {
        let result = thread::Builder::new().name("parser".to_owned()).stack_size(stack_bytes).spawn_scoped(scope, work)?.join();
        debug_assert!(result.is_ok(), "a parser has panicked");
        Ok(result.ok().flatten())
    })
}

/// Returns the first line of a file if it names the program that runs the file.
fn shebang(content: &[u8]) -> Option<&[u8]> {
    content.split(|byte| b"\r\n".contains(byte)).next().filter(|line| line.starts_with(b"#!"))
}

/// Returns `text` with `replacement` in place of each of the ranges, which must not overlap.
fn replace_ranges(text: &str, mut ranges: Vec<Range<usize>>, replacement: &str) -> Option<String> {
    ranges.sort_by_key(|range| range.start);
    let mut result = String::with_capacity(text.len());
    let mut kept_from = 0;
    for range in ranges {
        result.push_str(text.get(kept_from..range.start)?);
        result.push_str(replacement);
        kept_from = range.end;
    }
    result.push_str(text.get(kept_from..)?);
    Some(result)
}
