//! Splits Python source code into names, strings and bracketed groups. Comments are dropped.

use std::iter::Peekable;
use std::str::Chars;

/// Maximum depth of nested brackets. Python itself allows 200.
const DEPTH_MAX: usize = 200;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Token {
    /// An identifier, a keyword or a number.
    Name(String),
    /// The value of a string literal, or of several adjacent ones. The placeholders of an f-string are kept as written.
    Text { value: String, is_formatted: bool },
    /// An opening bracket, and the tokens up to its closing bracket.
    Group(char, Vec<Token>),
    /// Any other character. A line break counts only outside brackets.
    Symbol(char),
}

/// Tokenizes a module. Returns `None` if a string or a bracket is not closed, or if brackets are nested too deeply.
pub(super) fn tokenize(code: &str) -> Option<Vec<Token>> {
    tokens_until(&mut code.replace("\r\n", "\n").chars().peekable(), None, 0)
}

fn tokens_until(input: &mut Peekable<Chars<'_>>, closing: Option<char>, depth: usize) -> Option<Vec<Token>> {
    let mut tokens = Vec::new();
    while let Some(character) = input.next() {
        match character {
            '#' => while input.next_if(|next| *next != '\n').is_some() {},
            '\\' => _ = input.next_if_eq(&'\n'),
            '"' | '\'' => push_string(&mut tokens, input, character, "")?,
            '(' | '[' | '{' if depth == DEPTH_MAX => return None,
            '(' => tokens.push(Token::Group('(', tokens_until(input, Some(')'), depth + 1)?)),
            '[' => tokens.push(Token::Group('[', tokens_until(input, Some(']'), depth + 1)?)),
            '{' => tokens.push(Token::Group('{', tokens_until(input, Some('}'), depth + 1)?)),
            ')' | ']' | '}' => return (closing == Some(character)).then_some(tokens),
            '\n' if closing.is_none() => tokens.push(Token::Symbol('\n')),
            _ if character.is_whitespace() => {}
            _ if is_identifier_character(character) => {
                let mut name = String::from(character);
                name.extend(std::iter::from_fn(|| input.next_if(|next| is_identifier_character(*next))));
                let is_prefix = name.len() <= 2 && name.chars().all(|letter| "bfruBFRU".contains(letter));
                match input.next_if(|next| is_prefix && matches!(next, '"' | '\'')) {
                    Some(quote) => push_string(&mut tokens, input, quote, &name)?,
                    None => tokens.push(Token::Name(name)),
                }
            }
            _ => tokens.push(Token::Symbol(character)),
        }
    }
    closing.is_none().then_some(tokens)
}

fn is_identifier_character(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// Reads the string after an opening quote. Joins it to a string directly before it, as Python does.
fn push_string(tokens: &mut Vec<Token>, input: &mut Peekable<Chars<'_>>, quote: char, prefix: &str) -> Option<()> {
    let text = read_string(input, quote, prefix.contains(['r', 'R']))?;
    let has_placeholders = prefix.contains(['f', 'F']) && text.contains('{');
    if let Some(Token::Text { value, is_formatted }) = tokens.last_mut() {
        value.push_str(&text);
        *is_formatted |= has_placeholders;
    } else {
        tokens.push(Token::Text { value: text, is_formatted: has_placeholders });
    }
    Some(())
}

fn read_string(input: &mut Peekable<Chars<'_>>, quote: char, is_raw: bool) -> Option<String> {
    let take_two_quotes = |input: &mut Peekable<Chars<'_>>| input.clone().take(2).eq([quote; 2]) && input.nth(1).is_some();
    let is_triple = take_two_quotes(input);
    let mut value = String::new();
    loop {
        match input.next()? {
            '\\' => match input.next()? {
                escaped if is_raw => value.extend(['\\', escaped]),
                '\n' => {}
                'n' => value.push('\n'),
                't' => value.push('\t'),
                escaped @ ('\\' | '"' | '\'') => value.push(escaped),
                escaped => value.extend(['\\', escaped]),
            },
            '\n' if !is_triple => return None,
            character if character == quote && (!is_triple || take_two_quotes(input)) => return Some(value),
            character => value.push(character),
        }
    }
}
