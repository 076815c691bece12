//! Reads the arguments of the `setup()` call in `setup.py`, without running the script.

use super::python_tokens::Token::{self, Group, Name, Symbol, Text};
use super::python_tokens::tokenize;

/// Keywords after which a bracket opens a collection, and not a call or a subscript.
const KEYWORDS: [&str; 7] = ["and", "else", "if", "in", "or", "return", "yield"];
/// Methods whose argument becomes an item of a collection.
const ADDING_METHODS: [&str; 3] = ["add", "append", "insert"];

/// The values that a `setup.py` passes to `setup()` for selected keyword arguments, such as `install_requires`.
#[derive(Default)]
pub(super) struct Arguments {
    /// The strings that are passed literally, alone or in lists and as the values of dictionaries.
    pub(super) literals: Vec<String>,
    /// Whether code computes a part of the arguments.
    pub(super) is_computed: bool,
    /// The script's string literals from which it may compute the arguments. Empty unless `is_computed` is set.
    pub(super) candidates: Vec<Candidate>,
}

/// A string literal in `setup.py` that may become part of a computed argument of `setup()`.
pub(super) struct Candidate {
    pub(super) text: String,
    /// Whether the string is an item of a collection or is assigned to a variable, unlike a file mode or a dictionary key.
    pub(super) is_item: bool,
}

impl Arguments {
    /// Reads the values that `script` passes to `setup()` for these keywords. The result is empty if the script cannot be tokenized.
    pub(super) fn read(script: &str, keywords: &[&str]) -> Self {
        let mut arguments = Self::default();
        let Some(mut module) = tokenize(script).filter(|tokens| !tokens.is_empty()) else { return arguments };
        // Prepend a line break, so that the first statement follows one like every other statement.
        module.insert(0, Symbol('\n'));
        let calls = setup_calls(&module);
        arguments.is_computed = calls.is_empty();
        for argument in calls.into_iter().flat_map(items) {
            match argument {
                [Name(keyword), Symbol('='), value @ ..] if keywords.contains(&keyword.as_str()) => {
                    arguments.add_value(constant(&module, value).unwrap_or(value));
                }
                // Other keywords are irrelevant, except `pbr`: that plugin computes the arguments from requirements files.
                [Name(keyword), Symbol('='), ..] if keyword != "pbr" => {}
                _ => arguments.is_computed = true,
            }
        }
        if arguments.is_computed {
            arguments.add_candidates(&module, keywords, false);
        }
        arguments
    }

    fn add_value(&mut self, value: &[Token]) {
        match value {
            [Text { value, is_formatted: false }] => self.literals.push(value.clone()),
            [Name(name)] if name == "None" => {}
            [Group(_, inner)] => items(inner).for_each(|item| self.add_item(item)),
            [Name(name), Group('(', inner)] if name == "dict" => items(inner).for_each(|item| self.add_item(item)),
            _ => self.is_computed = true,
        }
    }

    /// Adds an item of a collection. The keys of a dictionary name extras or groups, so only its values count.
    fn add_item(&mut self, item: &[Token]) {
        match item {
            [Text { .. }, Symbol(':'), value @ ..] | [Name(_), Symbol('='), value @ ..] | value => self.add_value(value),
        }
    }

    fn add_candidates(&mut self, tokens: &[Token], keywords: &[&str], is_collection: bool) {
        for (at, token) in tokens.iter().enumerate() {
            let before = &tokens[..at];
            match token {
                Group('(', inner) if ends_with_setup(before) => {
                    let is_other = |item: &[Token]| matches!(item, [Name(key), Symbol('='), ..] if !keywords.contains(&key.as_str()));
                    items(inner).filter(|item| !is_other(item)).for_each(|item| self.add_candidates(item, keywords, true));
                }
                Group(bracket, inner) => self.add_candidates(inner, keywords, opens_collection(before, *bracket)),
                Text { value, .. } => self.add_candidate(value, before, &tokens[at + 1..], is_collection),
                Name(_) | Symbol(_) => {}
            }
        }
    }

    fn add_candidate(&mut self, text: &str, before: &[Token], after: &[Token], is_collection: bool) {
        if matches!(after, [Symbol('.'), Name(method), ..] if method == "split") {
            self.candidates.extend(text.split_whitespace().map(|word| Candidate { text: word.to_owned(), is_item: true }));
        }
        let is_key = matches!(after, [Symbol(':'), ..]);
        let is_compared = matches!(before, [.., Symbol('=' | '!'), Symbol('=')]) || matches!(after, [Symbol('=' | '!'), Symbol('='), ..]);
        let is_assigned = matches!(before, [.., Symbol('\n'), Name(_), Symbol('=')]);
        self.candidates.push(Candidate { text: text.to_owned(), is_item: (is_collection || is_assigned) && !is_key && !is_compared });
    }
}

fn items(tokens: &[Token]) -> impl Iterator<Item = &[Token]> {
    tokens.split(|token| *token == Symbol(',')).filter(|item| !item.is_empty())
}

/// The argument lists of all calls of `setup`.
fn setup_calls(tokens: &[Token]) -> Vec<&[Token]> {
    let mut calls = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        match token {
            Group('(', inner) if ends_with_setup(&tokens[..at]) => calls.push(inner.as_slice()),
            Group(_, inner) => calls.extend(setup_calls(inner)),
            _ => {}
        }
    }
    calls
}

fn ends_with_setup(tokens: &[Token]) -> bool {
    match tokens {
        [.., Name(keyword), Name(_)] if keyword == "def" => false,
        [.., Name(name)] => name == "setup",
        _ => false,
    }
}

fn opens_collection(before: &[Token], bracket: char) -> bool {
    match before.last() {
        Some(Name(name)) => KEYWORDS.contains(&name.as_str()) || (bracket == '(' && ADDING_METHODS.contains(&name.as_str())),
        Some(Group(..) | Text { .. }) => false,
        Some(Symbol(_)) | None => true,
    }
}

/// If `value` is a variable, returns the expression that is assigned to it.
///
/// The variable must occur exactly twice, in its assignment and as the argument, so that no other code can have changed it.
fn constant<'a>(module: &'a [Token], value: &[Token]) -> Option<&'a [Token]> {
    let [variable @ Name(_)] = value else { return None };
    let mut statements = module.split(|token| *token == Symbol('\n'));
    let assigned = statements.find_map(|statement| match statement {
        [target, Symbol('='), assigned @ ..] if target == variable => Some(assigned),
        _ => None,
    })?;
    (count_uses(module, variable, false) == 2).then_some(assigned)
}

/// Counts the occurrences of a variable. A keyword argument of the same name is not one of them.
fn count_uses(tokens: &[Token], variable: &Token, is_in_brackets: bool) -> usize {
    let count = |(at, token): (usize, &Token)| match token {
        Group(_, inner) => count_uses(inner, variable, true),
        _ => usize::from(token == variable && !(is_in_brackets && tokens.get(at + 1) == Some(&Symbol('=')))),
    };
    tokens.iter().enumerate().map(count).sum()
}
