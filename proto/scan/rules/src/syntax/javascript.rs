//! Reads facts from JavaScript and TypeScript with the oxc parser.
//!
//! All functions here recurse as deeply as their input is nested, so they must run on the stack that the parent module provides.

use std::collections::HashSet;
use std::fmt::Display;
use std::ops::Range;

use oxc_allocator::Allocator;
use oxc_ast::AstKind;
use oxc_ast::ast::{
    Argument, AssignmentOperator, AssignmentTarget, CallExpression, Declaration, Expression, ObjectPropertyKind, Program, Statement,
    StringLiteral, UnaryOperator, VariableDeclaration,
};
use oxc_ast_visit::Visit;
use oxc_codegen::{Codegen, CodegenOptions};
use oxc_parser::{ParseOptions, Parser};
use oxc_span::{ContentEq, GetSpan, SourceType, Span};

use super::outline::{Constant, Literal, Outline, Value};
use super::{FOR_DISPLAY, FOR_FACTS, Limits, References, parser_work, replace_ranges};
use crate::contents::file_kinds::extension;

/// A file that imports a module by a computed name has one of these words.
pub(super) const LOADER_WORDS: [&str; 5] = ["require", "createRequire", "import(", "import (", "new Worker"];
/// The statement with which compilers mark a script as a translated ES module.
const MODULE_MARKER: &str = "Object.defineProperty(exports, '__esModule', { value: true }); exports.__esModule = true;";
/// The name under which a module's default export is treated as a constant.
const DEFAULT_EXPORT: &str = "version";
/// The most bytes of indentation that formatted code may get.
const INDENTATION_BYTES_MAX: u64 = 256 << 20;

/// JavaScript or TypeScript, as a script or as a module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Dialect(SourceType);

impl Dialect {
    /// JavaScript that may be a script or a module.
    pub(super) const PLAIN: Self = Self(SourceType::unambiguous());

    /// Returns the dialect that a file's extension stands for. JSX is not supported, because [`parser_work`] cannot skip its text.
    pub(super) fn of(path: &str) -> Option<Self> {
        SourceType::from_path(path).ok().filter(|_| !matches!(extension(path), "jsx" | "tsx")).map(Self)
    }

    pub(super) fn is_typescript(self) -> bool {
        self.0.is_typescript()
    }
}

pub(super) fn parse<'a>(allocator: &'a Allocator, dialect: Dialect, text: &'a str, limits: Limits) -> Option<Program<'a>> {
    // These two characters end a comment for the interpreter, but not in an editor or a diff.
    if text.contains(['\u{2028}', '\u{2029}']) || !parser_work::is_within(limits.work, text.as_bytes(), dialect.is_typescript()) {
        return None;
    }
    let options = ParseOptions { allow_return_outside_function: true, preserve_parens: false, ..ParseOptions::default() };
    let parsed = Parser::new(allocator, text, dialect.0).with_options(options).parse();
    // `<!--` begins a comment in a script but not in a module, and the file alone does not say which it is.
    let has_html_comment = comments(&parsed.program).any(|comment| !comment.starts_with('/'));
    (!parsed.fatal_error && parsed.diagnostics.is_empty() && !has_html_comment).then_some(parsed.program)
}

fn comments<'a>(program: &Program<'a>) -> impl Iterator<Item = &'a str> {
    program.comments.iter().map(|comment| comment.span.source_text(program.source_text))
}

fn range(span: Span) -> Range<usize> {
    span.start as usize..span.end as usize
}

/// Returns whether two texts have the same syntax tree, or `None` if one does not parse.
pub(super) fn is_same_program(dialect: Dialect, before: &str, after: &str) -> Option<bool> {
    let allocator = Allocator::new();
    Some(parse(&allocator, dialect, before, FOR_FACTS)?.content_eq(&parse(&allocator, dialect, after, FOR_FACTS)?))
}

/// Returns whether running a text can call or change anything, or `None` if it does not parse.
pub(super) fn has_effects(dialect: Dialect, text: &str) -> Option<bool> {
    struct Effects(bool);
    impl<'a> Visit<'a> for Effects {
        fn enter_node(&mut self, kind: AstKind<'a>) {
            self.0 |= match kind {
                AstKind::AssignmentExpression(_)
                | AstKind::CallExpression(_)
                | AstKind::Decorator(_)
                | AstKind::ExpressionStatement(_)
                | AstKind::ImportExpression(_)
                | AstKind::NewExpression(_)
                | AstKind::TaggedTemplateExpression(_) => true,
                // Node.js imports code from such a URL.
                AstKind::StringLiteral(text) => text.value.display().to_string().trim_start().to_ascii_lowercase().starts_with("data:"),
                _ => false,
            };
        }
    }
    let allocator = Allocator::new();
    let mut effects = Effects(false);
    effects.visit_program(&parse(&allocator, dialect, text, FOR_FACTS)?);
    Some(effects.0)
}

pub(super) fn formatted(dialect: Dialect, text: &str) -> Option<String> {
    let allocator = Allocator::new();
    let program = parse(&allocator, dialect, text, FOR_DISPLAY)?;
    let mut indentation = Indentation::default();
    indentation.visit_program(&program);
    let indent_width = usize::from(indentation.bytes <= INDENTATION_BYTES_MAX);
    Some(Codegen::new().with_options(CodegenOptions { indent_width, ..CodegenOptions::default() }).build(&program).code)
}

/// Computes an upper bound for the indentation of formatted code, which grows with the square of the nesting depth.
#[derive(Default)]
struct Indentation {
    depth: u64,
    bytes: u64,
}

impl<'a> Visit<'a> for Indentation {
    fn enter_node(&mut self, _: AstKind<'a>) {
        self.depth += 1;
        self.bytes += self.depth;
    }

    fn leave_node(&mut self, _: AstKind<'a>) {
        self.depth -= 1;
    }
}

pub(super) fn references(dialect: Dialect, text: &str) -> Option<References> {
    let allocator = Allocator::new();
    let program = parse(&allocator, dialect, text, FOR_FACTS)?;
    let mut finder = Finder::default();
    finder.visit_program(&program);
    Some(References {
        code: replace_ranges(text, program.comments.iter().map(|comment| range(comment.span)).collect(), " ")?,
        imports: finder.imports,
        strings: finder.strings.into_iter().map(|string| string.value).collect(),
        computes_imports: finder.computes_imports,
        evaluates: finder.evaluates,
    })
}

/// Collects the imports and strings of a program.
#[derive(Default)]
struct Finder {
    imports: Vec<String>,
    strings: Vec<Literal>,
    computes_imports: bool,
    evaluates: bool,
    /// The uses of `require` and `createRequire` that have been examined. Any other use passes the function on under another name.
    examined: HashSet<Span>,
}

impl<'a> Visit<'a> for Finder {
    fn enter_node(&mut self, node: AstKind<'a>) {
        match node {
            AstKind::StringLiteral(string) => self.add_string(string.span, string.value.display()),
            AstKind::TemplateElement(part) => self.add_string(part.span, part.value.cooked.unwrap_or(part.value.raw.into()).display()),
            AstKind::ImportDeclaration(import) if import.import_kind.is_value() => self.add_source(&import.source),
            AstKind::ExportFromDeclaration(export) if export.export_kind.is_value() => self.add_source(&export.source),
            AstKind::ExportAllDeclaration(export) if export.export_kind.is_value() => self.add_source(&export.source),
            AstKind::TSExternalModuleReference(import) => self.add_source(&import.expression),
            AstKind::ImportExpression(import) => self.add_import(Some(&import.source)),
            AstKind::NewExpression(new) if new.callee.is_specific_id("Worker") => self.add_import(first(&new.arguments)),
            AstKind::NewExpression(new) => self.evaluates |= new.callee.is_specific_id("Function"),
            AstKind::CallExpression(call) => self.add_call(call),
            AstKind::VariableDeclarator(variable) if variable.id.get_identifier_name().is_some_and(|name| is_require(&name)) => {
                self.examined.extend(variable.init.as_ref().map(GetSpan::span));
            }
            AstKind::StaticMemberExpression(member) if !["apply", "bind", "call"].contains(&member.property.name.as_str()) => {
                self.examine_name(&member.object);
            }
            AstKind::UnaryExpression(unary) if unary.operator == UnaryOperator::Typeof => self.examine_name(&unary.argument),
            AstKind::IdentifierReference(name) => {
                self.computes_imports |= name.name == "require" && !self.examined.contains(&name.span);
                self.evaluates |= name.name == "eval";
            }
            _ => {}
        }
    }
}

impl Finder {
    fn add_string(&mut self, span: Span, value: impl Display) {
        self.strings.push(Literal { range: range(span), value: value.to_string() });
    }

    fn add_source(&mut self, source: &StringLiteral<'_>) {
        self.imports.push(source.value.display().to_string());
    }

    fn add_import(&mut self, name: Option<&Expression<'_>>) {
        match name.and_then(string_value) {
            Some(name) => self.imports.push(name.to_owned()),
            None => self.computes_imports = true,
        }
    }

    fn add_call(&mut self, call: &CallExpression<'_>) {
        match call.callee_name() {
            Some(name) if is_require(name) => {
                self.examine_name(&call.callee);
                self.add_import(first(&call.arguments));
            }
            Some("createRequire") => self.computes_imports |= !self.examined.contains(&call.span),
            Some("Function" | "_compile") => self.evaluates = true,
            _ => {}
        }
    }

    fn examine_name(&mut self, expression: &Expression<'_>) {
        if expression.is_specific_id("require") {
            self.examined.insert(expression.get_inner_expression().span());
        }
    }
}

/// Returns whether a function is named like `require`, or like the `__require` that bundlers write.
fn is_require(name: &str) -> bool {
    name.ends_with("require")
}

fn first<'e, 'a>(arguments: &'e [Argument<'a>]) -> Option<&'e Expression<'a>> {
    arguments.first()?.as_expression()
}

/// A string with a lone surrogate has no value here, because Rust cannot represent it.
fn string_value<'a>(expression: &Expression<'a>) -> Option<&'a str> {
    match expression {
        Expression::StringLiteral(string) => string.value.as_str(),
        Expression::TemplateLiteral(template) => template.single_quasi()?.as_str(),
        _ => None,
    }
}

pub(super) fn outline(dialect: Dialect, text: &str) -> Option<Outline> {
    let allocator = Allocator::new();
    let program = parse(&allocator, dialect, text, FOR_FACTS)?;
    let markers = parse(&allocator, Dialect::PLAIN, MODULE_MARKER, FOR_FACTS)?;
    let mut finder = Finder::default();
    finder.visit_program(&program);
    let mut outline = Outline { strings: finder.strings, ..Outline::default() };
    outline.has_other_code = program.directives.iter().any(|directive| directive.directive.as_str() != "use strict");
    for statement in program.body.iter().filter(|statement| !markers.body.iter().any(|marker| marker.content_eq(statement))) {
        add_statement(&mut outline, statement);
    }
    Some(outline)
}

fn add_statement(outline: &mut Outline, statement: &Statement<'_>) {
    match statement {
        Statement::EmptyStatement(_) => {}
        Statement::VariableDeclaration(variables) => add_variables(outline, variables),
        Statement::ExportDeclaration(export) => match &export.declaration {
            Declaration::VariableDeclaration(variables) => add_variables(outline, variables),
            _ => outline.has_other_code = true,
        },
        Statement::ExportNamedDeclaration(export) => {
            for specifier in &export.specifiers {
                let name = specifier.exported.name().as_str();
                let names = vec![if name == "default" { DEFAULT_EXPORT } else { name }.to_owned()];
                outline.add(Some(Constant { names, range: range(specifier.span), value: Value::Name(specifier.local.name().to_string()) }));
            }
        }
        Statement::ExportDefaultDeclaration(export) => match export.declaration.as_expression() {
            Some(value) => add_default_export(outline, value),
            None => outline.has_other_code = true,
        },
        Statement::ExpressionStatement(statement) => add_assignment(outline, &statement.expression),
        _ => outline.has_other_code = true,
    }
}

fn add_variables(outline: &mut Outline, variables: &VariableDeclaration<'_>) {
    for variable in &variables.declarations {
        let named = variable.id.get_identifier_name().zip(variable.init.as_ref());
        outline.add(named.and_then(|(name, value)| constant(vec![name.to_string()], value)));
    }
}

/// Adds a statement such as `module.exports = '1.0'` or `exports.a = exports.b = '1.0'`.
fn add_assignment(outline: &mut Outline, mut expression: &Expression<'_>) {
    let mut names = Vec::new();
    while let Expression::AssignmentExpression(assignment) = expression
        && assignment.operator == AssignmentOperator::Assign
        && let AssignmentTarget::StaticMemberExpression(target) = &assignment.left
    {
        let name = target.property.name.as_str();
        if names.is_empty() && name == "exports" && target.object.is_specific_id("module") {
            return add_default_export(outline, &assignment.right);
        }
        if !target.object.is_specific_id("exports") && !target.object.is_specific_member_access("module", "exports") {
            break;
        }
        names.push(if name == "default" { DEFAULT_EXPORT } else { name }.to_owned());
        expression = &assignment.right;
    }
    outline.add(constant(names, expression).filter(|constant| !constant.names.is_empty()));
}

fn add_default_export(outline: &mut Outline, value: &Expression<'_>) {
    let Expression::ObjectExpression(object) = value.get_inner_expression() else {
        return outline.add(constant(vec![DEFAULT_EXPORT.to_owned()], value));
    };
    for property in &object.properties {
        outline.add(match property {
            ObjectPropertyKind::ObjectProperty(property) if !property.key.is_computed() => {
                property.key.static_name().and_then(|name| constant(vec![name.as_str()?.to_owned()], &property.value))
            }
            _ => None,
        });
    }
}

fn constant(names: Vec<String>, expression: &Expression<'_>) -> Option<Constant> {
    let expression = expression.get_inner_expression();
    let part = |item: &Expression<'_>| match item {
        Expression::NumericLiteral(number) => Some(number.value.to_string()),
        _ => string_value(item).map(str::to_owned),
    };
    let value = match expression {
        Expression::NullLiteral(_) => Value::Nothing,
        _ if expression.is_void_0() => Value::Nothing,
        Expression::Identifier(other) => Value::Name(other.name.to_string()),
        Expression::ArrayExpression(array) => {
            Value::Parts(array.elements.iter().map(|item| part(item.as_expression()?)).collect::<Option<_>>()?)
        }
        _ => Value::Text(string_value(expression)?.to_owned()),
    };
    Some(Constant { names, range: range(expression.span()), value })
}
