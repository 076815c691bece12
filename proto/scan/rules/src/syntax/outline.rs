//! The constants and strings of a program, in a form that is the same for every language.

use std::ops::Range;

/// The parts of a program that can state a version.
#[derive(Default)]
pub(super) struct Outline {
    /// The constants that are defined or exported at the top level.
    pub(super) constants: Vec<Constant>,
    /// Whether the program has any other statement that has an effect.
    pub(super) has_other_code: bool,
    /// All strings in the program.
    pub(super) strings: Vec<Literal>,
}

/// A string, or a literal part of a template.
pub(super) struct Literal {
    pub(super) range: Range<usize>,
    pub(super) value: String,
}

/// A value, with all the names that one statement assigns it to.
pub(super) struct Constant {
    pub(super) names: Vec<String>,
    /// Where the value is in the text.
    pub(super) range: Range<usize>,
    pub(super) value: Value,
}

#[derive(PartialEq, Eq)]
pub(super) enum Value {
    Text(String),
    /// A tuple or an array of numbers and strings.
    Parts(Vec<String>),
    /// The value of another variable.
    Name(String),
    /// `None`, `null` or `void 0`.
    Nothing,
}

impl Outline {
    /// Adds a statement, which is `None` if it is not a constant.
    pub(super) fn add(&mut self, constant: Option<Constant>) {
        self.has_other_code |= constant.is_none();
        self.constants.extend(constant);
    }
}
