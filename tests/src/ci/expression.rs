//! GitHub's expressions, as far as this project's files use them: names, texts, `!`, `==`, `!=`, `&&`, `||` and the job's status.
//!
//! Anything else panics, so that no condition is misread.

use super::Values;

/// The values that expressions can name.
#[derive(Clone)]
pub(super) struct Scope {
    pub(super) values: Values,
    pub(super) has_failed: bool,
}

impl Scope {
    /// Adds values below a prefix, such as `inputs`.
    pub(super) fn add(&mut self, prefix: &str, values: &Values) {
        self.values.extend(values.iter().map(|(name, value)| (format!("{prefix}.{name}"), value.clone())));
    }

    /// Replaces each `${{ … }}` with its value.
    pub(super) fn expand(&self, text: &str) -> String {
        let Some((before, rest)) = text.split_once("${{") else { return text.to_owned() };
        let (expression, after) = rest.split_once("}}").expect("the end of an expression");
        format!("{before}{}{}", self.evaluate(expression).into_text(), self.expand(after))
    }

    /// Whether a step with this `if` runs. After a failure, it must ask for the job's status.
    pub(super) fn allows(&self, condition: Option<&str>) -> bool {
        let condition = condition.unwrap_or("success()").trim().trim_start_matches("${{").trim_end_matches("}}");
        (condition.contains("()") || !self.has_failed) && self.evaluate(condition).is_true()
    }

    fn evaluate(&self, expression: &str) -> Term {
        let expression = expression.trim();
        if let Some((left, right)) = expression.split_once("||") {
            let left = self.evaluate(left);
            return if left.is_true() { left } else { self.evaluate(right) };
        }
        if let Some((left, right)) = expression.split_once("&&") {
            let left = self.evaluate(left);
            return if left.is_true() { self.evaluate(right) } else { left };
        }
        for (operator, if_equal) in [("==", true), ("!=", false)] {
            if let Some((left, right)) = expression.split_once(operator) {
                let is_equal = self.evaluate(left).into_text().eq_ignore_ascii_case(&self.evaluate(right).into_text());
                return Term::Truth(is_equal == if_equal);
            }
        }
        match expression.strip_prefix('!') {
            Some(rest) => Term::Truth(!self.evaluate(rest).is_true()),
            None => self.term(expression),
        }
    }

    fn term(&self, word: &str) -> Term {
        if let Some(text) = word.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\'')) {
            return Term::Text(text.to_owned());
        }
        match word {
            "always()" | "true" => Term::Truth(true),
            "cancelled()" | "false" => Term::Truth(false),
            "success()" => Term::Truth(!self.has_failed),
            "failure()" => Term::Truth(self.has_failed),
            name => {
                let is_name = name.contains('.') && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
                assert!(is_name, "the runner cannot evaluate `{name}`");
                Term::Text(self.values.get(name).cloned().unwrap_or_default())
            }
        }
    }
}

enum Term {
    Text(String),
    Truth(bool),
}

impl Term {
    /// As on GitHub, the text `false` is true.
    const fn is_true(&self) -> bool {
        match self {
            Self::Text(text) => !text.is_empty(),
            Self::Truth(truth) => *truth,
        }
    }

    fn into_text(self) -> String {
        match self {
            Self::Text(text) => text,
            Self::Truth(truth) => truth.to_string(),
        }
    }
}
