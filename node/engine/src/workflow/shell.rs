//! Splits a shell script into simple commands and their words. Expands nothing.

use std::ops::Range;

/// Words that begin or end a compound command.
const KEYWORDS: [&str; 14] = ["if", "then", "elif", "else", "fi", "for", "while", "until", "do", "done", "case", "esac", "{", "}"];

/// One simple command.
#[derive(Debug, Default)]
pub(super) struct Simple {
    /// Its place in the script, in bytes.
    pub span: Range<usize>,
    /// Its words, without quotes and leading keywords.
    pub words: Vec<String>,
    /// Whether a keyword came first.
    pub is_compound: bool,
}

#[derive(Default)]
struct Splitter {
    all: Vec<Simple>,
    current: Simple,
    word: Option<String>,
}

pub(super) fn split(script: &str) -> Vec<Simple> {
    let mut splitter = Splitter::default();
    let (mut at, mut is_quoted) = (0, false);
    while let Some(first) = script[at..].chars().next() {
        let rest = &script[at..];
        let until = |end: char| rest[1..].find(end).map_or(rest.len(), |found| found + 1);
        let is_redirection = first == '&' && script[..at].ends_with(['>', '<']);
        let (length, text) = match first {
            '\\' if rest.starts_with("\\\n") => (2, None),
            '\\' => {
                let length = 1 + rest[1..].chars().next().map_or(0, char::len_utf8);
                (length, Some(&rest[1..length]))
            }
            '$' if rest.starts_with("$(") || rest.starts_with("${") => (nested(rest), Some(&rest[..nested(rest)])),
            '"' => {
                is_quoted = !is_quoted;
                (1, Some(""))
            }
            _ if is_quoted || is_redirection => (first.len_utf8(), Some(&rest[..first.len_utf8()])),
            '\'' => (rest.len().min(until('\'') + 1), Some(&rest[1..until('\'')])),
            '#' if splitter.word.is_none() => (until('\n'), None),
            '\n' | ';' | '&' | '|' | '(' | ')' => {
                splitter.end_command();
                (1, None)
            }
            ' ' | '\t' | '\r' => {
                splitter.end_word();
                (1, None)
            }
            _ => (first.len_utf8(), Some(&rest[..first.len_utf8()])),
        };
        if let Some(text) = text {
            splitter.push(text, at..at + length);
        }
        at += length;
    }
    splitter.end_command();
    splitter.all
}

/// The length of the `$(…)` or `${…}` at the start of `text`.
fn nested(text: &str) -> usize {
    let mut depth = 0;
    let end = text.bytes().skip(1).position(|byte| {
        depth += i32::from(matches!(byte, b'(' | b'{')) - i32::from(matches!(byte, b')' | b'}'));
        depth == 0
    });
    end.map_or(text.len(), |end| end + 2)
}

impl Splitter {
    fn push(&mut self, text: &str, span: Range<usize>) {
        if self.word.is_none() && self.current.words.is_empty() {
            self.current.span.start = span.start;
        }
        self.current.span.end = span.end;
        self.word.get_or_insert_default().push_str(text);
    }

    fn end_word(&mut self) {
        match self.word.take() {
            Some(word) if self.current.words.is_empty() && KEYWORDS.contains(&word.as_str()) => self.current.is_compound = true,
            word => self.current.words.extend(word),
        }
    }

    fn end_command(&mut self) {
        self.end_word();
        let simple = std::mem::take(&mut self.current);
        if simple.is_compound || !simple.words.is_empty() {
            self.all.push(simple);
        }
    }
}
