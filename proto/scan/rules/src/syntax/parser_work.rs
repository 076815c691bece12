//! Computes an upper bound for the work of parsing a JavaScript or TypeScript file, before the parser sees the file.
//!
//! The parser has no limits of its own. It recurses at each bracket, and it backtracks without freeing memory if a parenthesis turns out
//! not to begin an arrow function. A few kilobytes of `(a=(a=(a=` would therefore use gigabytes.
//!
//! Only the parser knows whether a `/` begins a regular expression, and so which brackets are code. Where the code before a `/` does not
//! settle that, this module follows both readings. A wrong reading soon ends at a bracket that does not match.

use std::collections::BTreeSet;

/// The most brackets that may be open at once.
const DEPTH_MAX: usize = 256;
/// The most `<` and `?` that may be open in one TypeScript expression.
const OPERATORS_MAX: u64 = 256;
/// The most `@@` in a file. They are valid only in strings and comments, and in code they take more stack than any other two bytes.
const DOUBLE_DECORATORS_MAX: usize = 4096;
/// The keywords after which an expression can begin.
const BEFORE_EXPRESSIONS: [&str; 16] = [
    "await",
    "case",
    "default",
    "delete",
    "do",
    "else",
    "extends",
    "in",
    "instanceof",
    "new",
    "of",
    "return",
    "throw",
    "typeof",
    "void",
    "yield",
];
/// The keywords after which parentheses are followed by a statement, as in `if (a) /b/.test(c)`.
const BEFORE_CONDITIONS: [&str; 5] = ["await", "for", "if", "while", "with"];

/// One way to split the beginning of the text into code, strings and comments.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Reading {
    /// The offset of the next byte, which is code. Readings are ordered by it, so that equal readings meet and merge.
    at: usize,
    /// Whether the last `)` has certainly ended an expression, and not the condition of a statement.
    has_closed_expression: bool,
    innermost: Level,
    enclosing: Vec<Level>,
}

/// The code between a pair of brackets, or outside all brackets.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Level {
    /// The bracket that ends this level. A backtick stands for the `}` after which a template continues.
    closer: u8,
    /// Whether these are parentheses that certainly do not hold the condition of a statement.
    is_expression: bool,
    /// How often the parser may read the start of this level.
    passes: u64,
    /// In TypeScript, the number of `<` that may have opened a list of types.
    angles: u64,
    /// In TypeScript, the number of `?` in the current expression, after which `(a): b` may or may not begin an arrow function.
    conditions: u64,
}

enum Step {
    /// The reading continues.
    Next,
    /// The reading continues, after a vain search up to this offset.
    Searched(usize),
    /// The reading continues, and another one continues at this offset.
    Fork(usize),
    /// The parser would stop here with a syntax error.
    Error,
}

/// Returns whether the parser reads at most `work_max` bytes for `text`, and never has more than [`DEPTH_MAX`] brackets open.
///
/// `text` must have no line terminators other than `\n` and `\r`.
pub(super) fn is_within(work_max: u64, text: &[u8], is_typescript: bool) -> bool {
    if text.array_windows().filter(|pair| *pair == b"@@").count() > DOUBLE_DECORATORS_MAX {
        return false;
    }
    let start = if text.starts_with(b"#!") { line_end(text, 0) } else { 0 };
    let mut readings =
        BTreeSet::from([Reading { at: start, has_closed_expression: false, innermost: Level::new(0, 1), enclosing: Vec::new() }]);
    let mut work = 0_u64;
    while let Some(mut reading) = readings.pop_first() {
        while reading.at < text.len() {
            let from = reading.at;
            let passes = reading.innermost.current_passes();
            let step = reading.advance(text, is_typescript);
            // The work of this function counts too, so that the same limit bounds it.
            let own_work = match step {
                Step::Searched(end) | Step::Fork(end) => end - from + reading.enclosing.len(),
                Step::Next | Step::Error => 0,
            };
            work = work.saturating_add(passes.saturating_mul((reading.at - from) as u64)).saturating_add(own_work as u64);
            let operators = reading.innermost.angles + reading.innermost.conditions;
            if work > work_max || reading.enclosing.len() > DEPTH_MAX || operators > OPERATORS_MAX {
                return false;
            }
            match step {
                Step::Next | Step::Searched(_) => {}
                Step::Fork(other) => {
                    reading.has_closed_expression = false;
                    readings.extend([Reading { at: other, ..reading.clone() }, reading]);
                    break;
                }
                Step::Error => break,
            }
        }
    }
    true
}

impl Level {
    const fn new(closer: u8, passes: u64) -> Self {
        Self { closer, is_expression: false, passes, angles: 0, conditions: 0 }
    }

    /// Returns how often the parser may read the next byte.
    const fn current_passes(self) -> u64 {
        self.passes.saturating_mul(1 + self.angles).saturating_mul(1 + self.conditions)
    }

    /// Counts the operators at which only the TypeScript parser backtracks. `rest` is the text after `before`.
    fn count_operator(&mut self, before: &[u8], rest: &[u8]) {
        match rest {
            [b'<', ..] => self.angles += 1,
            [b'>', ..] if !before.ends_with(b"=") => self.angles = self.angles.saturating_sub(1),
            [b'?', b'.', b'a'..=b'z' | b'A'..=b'Z', ..] | [b'?', b':', ..] => {}
            [b'?', ..] => self.conditions += 1,
            [b';', ..] => *self = Self { angles: 0, conditions: 0, ..*self },
            _ => {}
        }
    }
}

impl Reading {
    /// Reads one string, one comment or one other byte.
    fn advance(&mut self, text: &[u8], is_typescript: bool) -> Step {
        let (before, rest) = text.split_at(self.at);
        if is_typescript {
            self.innermost.count_operator(before, rest);
        }
        let passes = self.innermost.current_passes();
        self.at += 1;
        match rest {
            [quote @ (b'"' | b'\''), ..] => return self.skip_string(text, *quote),
            [b'`', ..] => self.skip_template(text),
            [b'/', b'/', ..] => self.at = line_end(text, self.at),
            [b'/', b'*', comment @ ..] => self.at += memchr::memmem::find(comment, b"*/").unwrap_or(comment.len()) + 3,
            [b'/', ..] => return self.skip_slash(text, before),
            [b'<', b'!', b'-', b'-', ..] | [b'-', b'-', b'>', ..] => return Step::Fork(line_end(text, self.at)),
            // The parser continues after an invalid escape in a name, so these bytes must be skipped exactly as it skips them.
            [b'\\', b'u', b'{', digits @ ..] => {
                let count = digits.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
                self.at += 2 + count;
                if digits.get(count) == Some(&b'}') {
                    return Step::Fork(self.at + 1);
                }
            }
            [b'\\', ..] => self.at += 1,
            [b'(', inner @ ..] => {
                // In TypeScript, the parser does not remember all of its failed attempts, so nested attempts multiply.
                self.open(b')', passes.saturating_add(if is_typescript { passes } else { u64::from(may_be_parameters(inner)) }));
                let is_after_operator = last_byte(before).is_some_and(|byte| byte.is_ascii_punctuation() && !b"/}".contains(&byte));
                self.innermost.is_expression = is_after_operator || ends_with_name(before, &BEFORE_CONDITIONS);
            }
            [b'[', ..] => self.open(b']', passes),
            [b'{', ..] => self.open(b'}', passes),
            [closer @ (b')' | b']' | b'}'), ..] => return self.close(text, *closer),
            _ => {}
        }
        Step::Next
    }

    fn open(&mut self, closer: u8, passes: u64) {
        self.enclosing.push(self.innermost);
        self.innermost = Level::new(closer, passes);
    }

    fn close(&mut self, text: &[u8], closer: u8) -> Step {
        let is_in_template = closer == b'}' && self.innermost.closer == b'`';
        let is_expected = is_in_template || closer == self.innermost.closer;
        let Some(outer) = self.enclosing.pop().filter(|_| is_expected) else { return Step::Error };
        self.has_closed_expression = self.innermost.is_expression;
        self.innermost = outer;
        if is_in_template {
            self.skip_template(text);
        }
        Step::Next
    }

    /// Reads a `/` that begins no comment. It is a division or a regular expression.
    fn skip_slash(&mut self, text: &[u8], before: &[u8]) -> Step {
        let may_divide = match last_byte(before) {
            Some(b']' | b'"' | b'\'' | b'`') => return Step::Next,
            Some(b')') if self.has_closed_expression => return Step::Next,
            _ if ends_with_name(before, &BEFORE_EXPRESSIONS) => return Step::Next,
            // After a backslash, punctuation is part of an invalid name.
            _ if before.trim_ascii_end().iter().rev().take(3).any(|byte| *byte == b'\\') => true,
            last => !last.is_some_and(|byte| b"(,=:[&|;{".contains(&byte)),
        };
        match regex_end(text, self.at) {
            Ok(end) if may_divide => Step::Fork(end),
            Ok(end) => {
                self.at = end;
                Step::Next
            }
            Err(line_end) => Step::Searched(line_end),
        }
    }

    fn skip_string(&mut self, text: &[u8], quote: u8) -> Step {
        loop {
            match text.get(self.at..).unwrap_or_default() {
                [] | [b'\n' | b'\r', ..] => return Step::Error,
                [b'\\', b'\r', b'\n', ..] => self.at += 3,
                [b'\\', ..] => self.at += 2,
                [byte, ..] => {
                    self.at += 1;
                    if *byte == quote {
                        return Step::Next;
                    }
                }
            }
        }
    }

    /// Skips the text of a template, up to its end or its next `${`.
    fn skip_template(&mut self, text: &[u8]) {
        while let Some(byte) = text.get(self.at) {
            self.at += 1;
            match byte {
                b'`' => return,
                b'\\' => self.at += 1,
                b'$' if text.get(self.at) == Some(&b'{') => {
                    self.at += 1;
                    return self.open(b'`', self.innermost.current_passes());
                }
                _ => {}
            }
        }
    }
}

/// Returns whether the text after a `(` could be the parameters of an arrow function. The wrappers around bundles are not.
fn may_be_parameters(inner: &[u8]) -> bool {
    ![&b"("[..], b")", b"function(", b"function "].iter().any(|start| inner.starts_with(start))
}

/// Returns the last byte that is not a space. That is a line break or a `/` if a comment comes last.
fn last_byte(text: &[u8]) -> Option<u8> {
    text.iter().copied().rfind(|byte| *byte != b' ')
}

/// Returns whether `text` ends with a name or a number that is certainly none of the `keywords`. A keyword can be written with escapes.
fn ends_with_name(text: &[u8], keywords: &[&str]) -> bool {
    let is_of_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"_$\\{}".contains(byte);
    let line = &text[..text.iter().rposition(|byte| *byte != b' ').map_or(0, |at| at + 1)];
    let name = line.rsplit(|byte| !is_of_name(byte)).next().unwrap_or_default();
    name.last().is_some_and(|byte| !b"{}".contains(byte))
        && !name.contains(&b'\\')
        && !keywords.iter().any(|keyword| name.ends_with(keyword.as_bytes()))
}

fn line_end(text: &[u8], from: usize) -> usize {
    memchr::memchr2(b'\n', b'\r', &text[from..]).map_or(text.len(), |length| from + length)
}

/// Returns the offset after the regular expression whose pattern begins at `from`. If the pattern is not closed, the error is the end of
/// the line.
fn regex_end(text: &[u8], from: usize) -> Result<usize, usize> {
    let mut is_escaped = false;
    let mut is_in_class = false;
    for (at, byte) in text.iter().enumerate().skip(from) {
        match byte {
            b'\n' | b'\r' => return Err(at),
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'[' => is_in_class = true,
            b']' => is_in_class = false,
            b'/' if !is_in_class => return Ok(at + 1),
            _ => {}
        }
    }
    Err(text.len())
}
