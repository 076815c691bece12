//! Looks up cibuildwheel's options for one Linux build, in its order: the file, its table for Linux, its overrides, the variables. Pure.

use std::collections::BTreeMap;

use ignore::gitignore::GitignoreBuilder;
use toml::Value;

/// Most overrides that are read, and the longest list of patterns.
const OVERRIDES_MAX: usize = 64;
const PATTERNS_BYTES_MAX: usize = 1 << 10;

/// The options of one build.
#[derive(Debug)]
pub(super) struct Options {
    /// The tables that apply, the weakest first.
    tables: Vec<Value>,
    variables: BTreeMap<String, Option<String>>,
}

/// An option whose value only the runner knew, by the name of its variable.
#[derive(Debug)]
pub(super) struct Unknown(pub(super) String);

impl Options {
    /// `file` is the text of the file with the settings, and `identifier` names the build.
    pub(super) fn of(file: &str, variables: BTreeMap<String, Option<String>>, identifier: &str) -> Self {
        let file: Option<Value> = toml::from_str(file).ok();
        let mut tables = Vec::new();
        if let Some(top) = file.as_ref().and_then(|file| file.get("tool")?.get("cibuildwheel")) {
            let overrides = top.get("overrides").and_then(Value::as_array).into_iter().flatten().take(OVERRIDES_MAX);
            let applies = |table: &&Value| table.get("select").is_some_and(|select| selects(&texts(select).join(" "), identifier));
            tables.extend([top].into_iter().chain(top.get("linux")).chain(overrides.filter(applies)).cloned());
        }
        Self { tables, variables }
    }

    /// The values that make up an option, in order. There are several if a table inherits from those before it.
    fn values(&self, name: &str) -> Result<Vec<Value>, Unknown> {
        // Workflows use an empty text to leave the image as it is.
        let is_void = |text: &str| name.ends_with("-image") && text.is_empty();
        let variable = format!("CIBW_{}", name.to_ascii_uppercase().replace('-', "_"));
        for variable in [format!("{variable}_LINUX"), variable] {
            match self.variables.get(&variable) {
                Some(None) => return Err(Unknown(variable)),
                Some(Some(text)) if !is_void(text) => return Ok(vec![Value::String(text.clone())]),
                _ => {}
            }
        }
        let mut values = Vec::new();
        for table in &self.tables {
            let Some(value) = table.get(name).filter(|value| !value.as_str().is_some_and(is_void)).cloned() else { continue };
            match table.get("inherit").and_then(|rules| rules.get(name)?.as_str()) {
                Some("append") => values.push(value),
                Some("prepend") => values.insert(0, value),
                _ => values = vec![value],
            }
        }
        Ok(values)
    }

    /// An option that is a text or a list of texts. `None` if it is not set.
    pub(super) fn joined(&self, name: &str, separator: &str) -> Result<Option<String>, Unknown> {
        let values = self.values(name)?;
        let all: Vec<_> = values.iter().flat_map(texts).map(|text| text.trim().to_owned()).filter(|text| !text.is_empty()).collect();
        Ok((!values.is_empty()).then(|| all.join(separator)))
    }

    /// An option that is a table, or a text of words `NAME=VALUE`.
    pub(super) fn pairs(&self, name: &str) -> Result<Vec<(String, String)>, Unknown> {
        let mut pairs = Vec::new();
        for value in self.values(name)? {
            if let Value::Table(table) = &value {
                pairs.extend(table.iter().flat_map(|(key, value)| texts(value).into_iter().map(move |text| (key.clone(), text))));
                continue;
            }
            for word in shlex::split(&texts(&value).join(" ")).ok_or_else(|| Unknown(name.to_owned()))? {
                let (key, text) = word.split_once('=').unwrap_or((&word, ""));
                pairs.push((key.to_owned(), text.to_owned()));
            }
        }
        Ok(pairs)
    }

    /// Whether options inherit in a way that is not followed here.
    pub(super) fn has_other_inheritance(&self) -> bool {
        self.variables.contains_key("CIBW_INHERIT") || self.tables.iter().any(|table| table.get("inherit").is_some_and(Value::is_str))
    }
}

/// Whether one of the patterns, such as `cp3{11,12}-*`, matches the identifier of a build.
pub(super) fn selects(patterns: &str, identifier: &str) -> bool {
    let mut all = GitignoreBuilder::new("");
    patterns.len() <= PATTERNS_BYTES_MAX
        && patterns.split_whitespace().all(|pattern| all.add_line(None, pattern).is_ok())
        && all.build().is_ok_and(|all| all.matched(identifier, false).is_ignore())
}

fn texts(value: &Value) -> Vec<String> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    value.as_array().map_or_else(|| vec![text(value)], |all| all.iter().map(text).collect())
}
