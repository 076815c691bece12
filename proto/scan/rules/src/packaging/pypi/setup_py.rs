//! Reads the arguments of the `setup()` call in `setup.py`, without running the script.

use std::collections::HashMap;

use ruff_python_ast::visitor::{self, Visitor};
use ruff_python_ast::{Expr, ExprCall, FStringPartRef, Keyword, Stmt};

use crate::syntax::python::{items, last_name, read_module};

/// Methods whose argument becomes an item of a collection.
const ADDING_METHODS: [&str; 3] = ["add", "append", "insert"];

/// The arguments of `setup()` that can cause code to run.
#[derive(Default)]
pub(super) struct SetupCall {
    pub(super) requirements: Arguments,
    pub(super) entry_points: Arguments,
}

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

impl SetupCall {
    /// Reads the values that the script `text` passes to `setup()`. The result is empty if the script does not parse.
    pub(super) fn read(text: &str) -> Self {
        if text.trim().is_empty() {
            return Self::default();
        }
        let read = |module: &[Stmt]| {
            let mut script = Script::default();
            script.visit_body(module);
            Self {
                requirements: Arguments::of(module, &script, &["install_requires", "extras_require"]),
                entry_points: Arguments::of(module, &script, &["entry_points"]),
            }
        };
        read_module(text, read).unwrap_or_default()
    }
}

impl Arguments {
    fn of(module: &[Stmt], script: &Script<'_>, keywords: &[&str]) -> Self {
        let mut arguments = Self { is_computed: script.setup_calls.is_empty(), ..Self::default() };
        for call in &script.setup_calls {
            arguments.is_computed |= !call.arguments.args.is_empty();
            for argument in &call.arguments.keywords {
                match name_of(argument) {
                    Some(name) if keywords.contains(&name) => arguments.add_value(script.resolve(&argument.value)),
                    // Other keywords are irrelevant, except `pbr`: that plugin computes the arguments from requirements files.
                    Some("pbr") | None => arguments.is_computed = true,
                    Some(_) => {}
                }
            }
        }
        if arguments.is_computed {
            let mut candidates = Candidates { keywords, found: Vec::new(), is_item: false };
            candidates.visit_body(module);
            arguments.candidates = candidates.found;
        }
        arguments
    }

    /// Adds the strings in an argument. The keys of a dictionary name extras or groups, so only its values count.
    fn add_value(&mut self, value: &Expr) {
        match value {
            Expr::StringLiteral(string) => self.literals.push(string.value.to_str().to_owned()),
            Expr::NoneLiteral(_) => {}
            Expr::Dict(dictionary) => dictionary.iter_values().for_each(|value| self.add_value(value)),
            Expr::Call(call) if last_name(&call.func) == Some("dict") && call.arguments.args.is_empty() => {
                call.arguments.keywords.iter().for_each(|entry| self.add_value(&entry.value));
            }
            _ => match items(value) {
                Some(items) => items.iter().for_each(|item| self.add_value(item)),
                None => self.is_computed = true,
            },
        }
    }
}

/// Returns the name of a keyword argument, or `None` for `**options`.
fn name_of(argument: &Keyword) -> Option<&str> {
    argument.arg.as_ref().map(ruff_python_ast::Identifier::as_str)
}

/// The calls of `setup` and the variables in a script.
#[derive(Default)]
struct Script<'a> {
    setup_calls: Vec<&'a ExprCall>,
    assigned: HashMap<&'a str, &'a Expr>,
    uses: HashMap<&'a str, usize>,
}

impl<'a> Script<'a> {
    /// If `value` is a variable, returns the expression that is assigned to it. Otherwise returns `value`.
    ///
    /// The variable must occur exactly twice, in its assignment and as the argument, so that no other code can have changed it.
    fn resolve(&self, value: &'a Expr) -> &'a Expr {
        let name = value.as_name_expr().map(|variable| variable.id.as_str()).filter(|name| self.uses.get(name) == Some(&2));
        name.and_then(|name| self.assigned.get(name).copied()).unwrap_or(value)
    }
}

impl<'a> Visitor<'a> for Script<'a> {
    fn visit_stmt(&mut self, statement: &'a Stmt) {
        if let Stmt::Assign(assignment) = statement
            && let [Expr::Name(variable)] = &assignment.targets[..]
        {
            self.assigned.insert(variable.id.as_str(), &assignment.value);
        }
        visitor::walk_stmt(self, statement);
    }

    fn visit_expr(&mut self, expression: &'a Expr) {
        match expression {
            Expr::Call(call) if last_name(&call.func) == Some("setup") => self.setup_calls.push(call),
            Expr::Name(variable) => *self.uses.entry(variable.id.as_str()).or_default() += 1,
            _ => {}
        }
        visitor::walk_expr(self, expression);
    }
}

/// Collects a script's strings, except those in the arguments of `setup()` that are not among `keywords`.
struct Candidates<'k> {
    keywords: &'k [&'k str],
    found: Vec<Candidate>,
    /// Whether the expression that is being visited becomes an item of a collection or the value of a variable.
    is_item: bool,
}

impl<'a> Visitor<'a> for Candidates<'_> {
    fn visit_stmt(&mut self, statement: &'a Stmt) {
        self.is_item = matches!(statement, Stmt::Assign(_) | Stmt::AnnAssign(_));
        visitor::walk_stmt(self, statement);
        self.is_item = false;
    }

    fn visit_expr(&mut self, expression: &'a Expr) {
        let is_item = self.is_item;
        match expression {
            Expr::StringLiteral(string) => self.found.push(Candidate { text: string.value.to_str().to_owned(), is_item }),
            Expr::FString(template) => self.found.push(Candidate { text: template.value.iter().map(with_braces).collect(), is_item }),
            Expr::Call(call) => self.visit_call(call),
            Expr::Dict(dictionary) => {
                dictionary.iter_keys().flatten().for_each(|key| self.visit_as(false, key));
                dictionary.iter_values().for_each(|value| self.visit_as(true, value));
            }
            _ => {
                let is_collection = items(expression).is_some() || expression.is_list_comp_expr();
                self.is_item = is_collection || (is_item && !matches!(expression, Expr::Compare(_) | Expr::Subscript(_)));
                visitor::walk_expr(self, expression);
            }
        }
        self.is_item = is_item;
    }
}

impl Candidates<'_> {
    fn visit_as(&mut self, is_item: bool, expression: &Expr) {
        self.is_item = is_item;
        self.visit_expr(expression);
    }

    fn visit_call(&mut self, call: &ExprCall) {
        let function = last_name(&call.func).unwrap_or_default();
        if let Expr::Attribute(method) = &*call.func
            && let Expr::StringLiteral(string) = &*method.value
            && function.starts_with("split")
        {
            self.found.extend(string.value.to_str().split_whitespace().map(|word| Candidate { text: word.to_owned(), is_item: true }));
        }
        self.visit_expr(&call.func);
        let takes_items = function == "setup" || ADDING_METHODS.contains(&function);
        let keywords = self.keywords;
        let is_relevant = |argument: &&Keyword| function != "setup" || name_of(argument).is_none_or(|name| keywords.contains(&name));
        for value in call.arguments.args.iter().chain(call.arguments.keywords.iter().filter(is_relevant).map(|argument| &argument.value)) {
            self.visit_as(takes_items, value);
        }
    }
}

/// Returns a part of an f-string with `{}` in place of each expression.
fn with_braces(part: FStringPartRef<'_>) -> String {
    match part {
        FStringPartRef::Literal(string) => string.value.to_string(),
        FStringPartRef::FString(template) => {
            template.elements.iter().map(|element| element.as_literal().map_or("{}", |literal| &literal.value)).collect()
        }
    }
}
