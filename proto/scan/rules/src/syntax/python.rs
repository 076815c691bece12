//! Reads facts from Python with ruff's parser.
//!
//! Except for [`read_module`], all functions here must run on the stack that the parent module provides.

use std::ops::Range;

use ruff_python_ast::comparable::ComparableStmt;
use ruff_python_ast::helpers::is_docstring_stmt;
use ruff_python_ast::token::TokenKind;
use ruff_python_ast::visitor::{self, Visitor};
use ruff_python_ast::{Expr, ExprCall, FStringPartRef, InterpolatedStringElement, ModModule, Operator, Stmt};
use ruff_python_parser::{Mode, Parsed, lexer, parse_module};

use super::outline::{Constant, Literal, Outline, Value};
use super::{References, replace_ranges, with_stack_for};

/// The functions that import the module which their first argument names.
pub(super) const NAME_LOADERS: [&str; 3] = ["import_module", "__import__", "run_module"];
/// The functions that run a file as a module. Their path is nearly always computed.
pub(super) const FILE_LOADERS: [&str; 4] = ["spec_from_file_location", "run_path", "load_source", "SourceFileLoader"];
/// The encodings in which a byte below 128 is always the ASCII character, so that strings and comments end where they do in UTF-8.
const ASCII_SAFE_ENCODINGS: [&str; 8] = ["utf-8", "utf8", "ascii", "us-ascii", "latin-1", "latin1", "iso-8859-1", "cp1252"];
/// The most operators, opening brackets and keywords in one statement. Each can add a level to the syntax tree.
const OPERATORS_MAX: usize = 8192;
/// The type aliases in the version files of setuptools-scm.
const TYPE_ALIASES: [&str; 2] = ["VERSION_TUPLE", "COMMIT_ID"];

/// Parses a module and passes its statements to `read`, which may recurse through them. Returns `None` if the module does not parse.
pub(crate) fn read_module<T: Send>(text: &str, read: impl FnOnce(&[Stmt]) -> T + Send) -> Option<T> {
    with_stack_for(text.len(), || Some(read(parse(text)?.suite())))
}

fn parse(text: &str) -> Option<Parsed<ModModule>> {
    // Python versions disagree about a NUL byte, and a lone carriage return ends a comment for Python but not in a diff.
    let is_ambiguous = text.contains('\0') || text.match_indices('\r').any(|(at, _)| !text[at..].starts_with("\r\n"));
    let is_readable = encodings(text).iter().all(|encoding| ASCII_SAFE_ENCODINGS.contains(&encoding.as_str()));
    (!is_ambiguous && is_readable && has_short_statements(text)).then(|| parse_module(text).ok())?
}

/// Returns the encodings that the first two lines declare. With one such as UTF-7, a comment can contain code.
fn encodings(text: &str) -> Vec<String> {
    let comments = text.lines().take(2).filter_map(|line| Some(line.split_once('#')?.1));
    let declared = comments.flat_map(|comment| comment.split("coding").skip(1)).filter_map(|rest| rest.strip_prefix([':', '=']));
    let names = declared.filter_map(|rest| rest.trim_start().split(|c: char| !c.is_alphanumeric() && !"-_.".contains(c)).next());
    names.map(|name| name.to_ascii_lowercase().replace('_', "-")).filter(|name| name != "utf-8").collect()
}

/// Returns whether no statement has more than [`OPERATORS_MAX`] operators. The parser would use a lot of memory to reject one that has.
fn has_short_statements(text: &str) -> bool {
    let mut tokens = lexer::lex(text, Mode::Module);
    let mut operators = 0;
    while operators <= OPERATORS_MAX {
        match tokens.next_token() {
            TokenKind::EndOfFile => return true,
            TokenKind::Newline => operators = 0,
            TokenKind::Comma | TokenKind::Colon | TokenKind::Rpar | TokenKind::Rsqb | TokenKind::Rbrace => {}
            token => operators += usize::from(token.is_operator() || (token.is_keyword() && !token.is_singleton())),
        }
    }
    false
}

/// Returns whether two texts have the same syntax tree, or `None` if one does not parse.
pub(super) fn is_same_program(before: &str, after: &str) -> Option<bool> {
    let old = parse(before)?;
    let new = parse(after)?;
    let [old, new] = [&old, &new].map(|module| module.suite().iter().map(ComparableStmt::from));
    Some(encodings(before) == encodings(after) && old.eq(new))
}

pub(super) fn references(text: &str) -> Option<References> {
    let parsed = parse(text)?;
    let mut finder = Finder::default();
    finder.visit_body(parsed.suite());
    let Finder { imports, mut strings, mut docstrings, computes_imports, evaluates, reads_docstrings } = finder;
    if evaluates && reads_docstrings {
        strings.append(&mut docstrings);
    }
    let comments = parsed.tokens().iter().filter(|token| token.kind() == TokenKind::Comment).map(|token| token.as_tuple().1.into());
    let mut skipped: Vec<Range<usize>> = comments.chain(docstrings.into_iter().map(|docstring| docstring.range)).collect();
    // A docstring that is written as several strings can have comments between them.
    skipped.sort_by_key(|range| range.start);
    skipped.dedup_by(|inner, outer| inner.start < outer.end);
    let evaluates_an_import = evaluates && strings.iter().any(|string| string.value.contains("import "));
    Some(References {
        code: replace_ranges(text, skipped, " ")?,
        imports,
        strings: strings.into_iter().map(|string| string.value).collect(),
        computes_imports: computes_imports || evaluates_an_import,
        evaluates,
    })
}

/// Collects the imports and strings of a module.
#[derive(Default)]
struct Finder {
    imports: Vec<String>,
    strings: Vec<Literal>,
    /// The strings that are statements of their own.
    docstrings: Vec<Literal>,
    computes_imports: bool,
    evaluates: bool,
    reads_docstrings: bool,
}

impl<'a> Visitor<'a> for Finder {
    fn visit_stmt(&mut self, statement: &'a Stmt) {
        match statement {
            Stmt::Import(import) => self.imports.extend(import.names.iter().map(|alias| alias.name.to_string())),
            Stmt::ImportFrom(import) => {
                let parent = import.module.as_ref().map_or_default(|module| format!("{module}."));
                let dot = if import.level > 0 { "." } else { "" };
                self.imports.extend(import.names.iter().map(|alias| format!("{dot}{parent}{}", alias.name)));
                self.computes_imports |= import.names.iter().any(|alias| alias.asname.is_some() && is_loader(&alias.name));
            }
            Stmt::Expr(alone) if is_docstring_stmt(statement) => self.docstrings.extend(string_literal(&alone.value)),
            _ => visitor::walk_stmt(self, statement),
        }
    }

    fn visit_expr(&mut self, expression: &'a Expr) {
        if let Expr::Call(call) = expression
            && let Some(module) = literal_import(call)
        {
            self.imports.push(module.to_owned());
            if let Expr::Attribute(function) = &*call.func {
                self.visit_expr(&function.value);
            }
            return self.visit_arguments(&call.arguments);
        }
        let name = last_name(expression).unwrap_or_default();
        self.computes_imports |= is_loader(name);
        self.reads_docstrings |= name == "__doc__";
        self.evaluates |= name == "exec" || (expression.is_name_expr() && matches!(name, "eval" | "compile"));
        self.strings.extend(string_literal(expression));
        match expression {
            Expr::BytesLiteral(bytes) => {
                self.strings.push(Literal { range: bytes.range.into(), value: bytes.value.bytes().map(char::from).collect() });
            }
            Expr::FString(template) => {
                self.strings.extend(template.value.iter().filter_map(|part| match part {
                    FStringPartRef::Literal(part) => Some(Literal { range: part.range.into(), value: part.value.to_string() }),
                    FStringPartRef::FString(_) => None,
                }));
            }
            _ => {}
        }
        visitor::walk_expr(self, expression);
    }

    fn visit_interpolated_string_element(&mut self, element: &'a InterpolatedStringElement) {
        if let InterpolatedStringElement::Literal(part) = element {
            self.strings.push(Literal { range: part.range.into(), value: part.value.to_string() });
        }
        visitor::walk_interpolated_string_element(self, element);
    }
}

fn is_loader(name: &str) -> bool {
    NAME_LOADERS.contains(&name) || FILE_LOADERS.contains(&name)
}

/// Returns the module that a call such as `import_module("a")` imports, if all its names are literals.
fn literal_import(call: &ExprCall) -> Option<&str> {
    let is_literal_list = |list: &Expr| list.as_list_expr().is_some_and(|list| list.elts.iter().all(Expr::is_string_literal_expr));
    let has_fixed_names = call.arguments.find_argument_value("fromlist", 3).is_none_or(is_literal_list);
    let module = call.arguments.args.first()?.as_string_literal_expr()?;
    (NAME_LOADERS.contains(&last_name(&call.func)?) && has_fixed_names).then(|| module.value.to_str())
}

/// Returns `b` for both `b` and `a.b`.
pub(crate) fn last_name(expression: &Expr) -> Option<&str> {
    match expression {
        Expr::Name(name) => Some(name.id.as_str()),
        Expr::Attribute(attribute) => Some(attribute.attr.as_str()),
        _ => None,
    }
}

fn string_literal(expression: &Expr) -> Option<Literal> {
    expression.as_string_literal_expr().map(|string| Literal { range: string.range.into(), value: string.value.to_str().to_owned() })
}

pub(super) fn outline(text: &str) -> Option<Outline> {
    let parsed = parse(text)?;
    let mut finder = Finder::default();
    finder.visit_body(parsed.suite());
    finder.strings.append(&mut finder.docstrings);
    let mut outline = Outline { strings: finder.strings, ..Outline::default() };
    for statement in parsed.suite().iter().filter(|statement| !is_for_tools(statement)) {
        outline.add(match statement {
            Stmt::Assign(assignment) => constant(&assignment.targets, &assignment.value),
            Stmt::AnnAssign(assignment) if is_type(&assignment.annotation) => {
                assignment.value.as_ref().and_then(|value| constant(std::slice::from_ref(&*assignment.target), value))
            }
            _ => None,
        });
    }
    Some(outline)
}

/// Returns whether a statement only informs readers and type checkers: a docstring, `__all__`, an annotation, or what annotations need.
fn is_for_tools(statement: &Stmt) -> bool {
    let is_named = |target: &Expr, names: &[&str]| target.as_name_expr().is_some_and(|name| names.contains(&name.id.as_str()));
    match statement {
        Stmt::Import(import) => import.names.iter().all(|alias| alias.name.as_str() == "typing" && alias.asname.is_none()),
        Stmt::ImportFrom(import) => {
            let is_for_types = import.module.as_ref().is_some_and(|module| matches!(module.as_str(), "typing" | "__future__"));
            is_for_types && import.level == 0 && import.names.iter().all(|alias| alias.asname.is_none())
        }
        Stmt::AnnAssign(annotated) => annotated.value.is_none() && annotated.target.is_name_expr() && is_type(&annotated.annotation),
        Stmt::Assign(assignment) => match (&assignment.targets[..], &*assignment.value) {
            ([target], Expr::BooleanLiteral(flag)) => is_named(target, &["TYPE_CHECKING"]) && !flag.value,
            ([target], value) if is_named(target, &["__all__"]) => {
                items(value).is_some_and(|names| names.iter().all(Expr::is_string_literal_expr))
            }
            ([target], value) => {
                is_named(target, &TYPE_ALIASES) && (is_named(value, &["object"]) || (value.is_subscript_expr() && is_type(value)))
            }
            _ => false,
        },
        Stmt::If(branches) => {
            let mut others = branches.elif_else_clauses.iter();
            is_named(&branches.test, &["TYPE_CHECKING"])
                && branches.body.iter().all(is_for_tools)
                && others.all(|clause| clause.test.is_none() && clause.body.iter().all(is_for_tools))
        }
        _ => is_docstring_stmt(statement),
    }
}

/// Returns whether an expression has the form of a type. Annotations are evaluated, so they could otherwise call anything.
fn is_type(expression: &Expr) -> bool {
    match expression {
        Expr::Name(_) | Expr::NoneLiteral(_) | Expr::EllipsisLiteral(_) | Expr::StringLiteral(_) => true,
        Expr::Attribute(attribute) => attribute.value.as_name_expr().is_some_and(|module| module.id.as_str() == "typing"),
        Expr::Subscript(generic) => is_type(&generic.value) && is_type(&generic.slice),
        Expr::Tuple(tuple) => tuple.elts.iter().all(is_type),
        Expr::BinOp(union) => union.op == Operator::BitOr && is_type(&union.left) && is_type(&union.right),
        _ => false,
    }
}

/// Returns the items of a list, a tuple or a set.
pub(crate) fn items(expression: &Expr) -> Option<&[Expr]> {
    match expression {
        Expr::List(list) => Some(&list.elts),
        Expr::Tuple(tuple) => Some(&tuple.elts),
        Expr::Set(set) => Some(&set.elts),
        _ => None,
    }
}

fn constant(targets: &[Expr], expression: &Expr) -> Option<Constant> {
    let names = targets.iter().map(|target| Some(target.as_name_expr()?.id.to_string())).collect::<Option<_>>()?;
    let part = |item: &Expr| match item {
        Expr::NumberLiteral(number) => number.value.as_int().map(ToString::to_string),
        _ => string_literal(item).map(|string| string.value),
    };
    let parts = |items: &[Expr]| items.iter().map(part).collect::<Option<_>>().map(Value::Parts);
    let (range, value) = match expression {
        Expr::NoneLiteral(none) => (none.range, Value::Nothing),
        Expr::Name(other) => (other.range, Value::Name(other.id.to_string())),
        Expr::StringLiteral(string) => (string.range, Value::Text(string.value.to_str().to_owned())),
        Expr::Tuple(tuple) => (tuple.range, parts(&tuple.elts)?),
        Expr::List(list) => (list.range, parts(&list.elts)?),
        _ => return None,
    };
    Some(Constant { names, range: range.into(), value })
}
