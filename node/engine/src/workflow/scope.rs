//! Holds the values that a workflow's expressions can name, and decides which variables may be hints.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use serde_json::Value;

use super::Variables;

/// Most values in a scope, the longest name or value, and the longest script or folder.
const VALUES_MAX: usize = 64;
const VALUE_BYTES_MAX: usize = 256;
const TEXT_BYTES_MAX: usize = 16 << 10;
/// Begins the variables that are options of cibuildwheel, and the longest value of one.
const OPTION_START: &str = "CIBW_";
const OPTION_BYTES_MAX: usize = 1 << 10;

/// Variables that the node sets itself, or that tell a program where to find programs, code, settings or servers.
const STEERING: &str = "PATH HOME USER LOGNAME SHELL SHELLOPTS ENV IFS PWD CDPATH TMP TEMP TMPDIR LANG TZ SOURCE_DATE_EPOCH VIRTUAL_ENV \
                        NODE_PATH GOPATH GOROOT GOFLAGS GOENV GOSUMDB GONOSUMDB GOPRIVATE GOINSECURE GOTOOLCHAIN";
const STEERING_STARTS: &str = "LD_ LC_ BASH XDG_ GIT_ GITHUB_ GH_ SSH_ SSL_ CURL_ QUORATE PYTHON PIP_ UV_ TWINE_ NPM_ PNPM_ YARN_ COREPACK_ \
                               NODE_TLS CARGO_ RUSTUP_";
const STEERING_PARTS: &str = "PROXY REGISTRY INDEX MIRROR CERT CA_BUNDLE TOKEN SECRET PASSWORD CREDENTIAL _AUTH _KEY";

/// Known values by expression, such as `env.NAME`, `inputs.name` or `matrix.name`.
#[derive(Clone, Debug, Default)]
pub(super) struct Scope {
    values: BTreeMap<String, String>,
    /// See [`Step::options`](super::Step::options).
    options: BTreeMap<String, Option<String>>,
}

impl Scope {
    /// Sets a value. An unknown one hides the value of an outer scope.
    pub(super) fn set(&mut self, context: &str, name: &str, value: Option<String>) {
        let is_option = context == "env" && name.starts_with(OPTION_START) && name.len() <= VALUE_BYTES_MAX;
        if is_option && (self.options.len() < VALUES_MAX || self.options.contains_key(name)) {
            self.options.insert(name.to_owned(), value.clone().filter(|value| value.len() <= OPTION_BYTES_MAX && !value.contains("${{")));
        }
        let key = format!("{context}.{name}");
        self.values.remove(&key);
        let fits = |text: &String| text.len() <= VALUE_BYTES_MAX && !text.contains("${{") && !text.contains(char::is_control);
        if let Some(value) = value.filter(|value| fits(value) && fits(&key) && self.values.len() < VALUES_MAX) {
            self.values.insert(key, value);
        }
    }

    /// This scope with the members of a YAML mapping. Their expressions are read in `outer`.
    pub(super) fn with(mut self, context: &str, mapping: &Value, outer: &Self) -> Self {
        for (name, value) in mapping.as_object().into_iter().flatten() {
            self.set(context, name, outer.known(value));
        }
        self
    }

    /// This scope with the `env` of a workflow, job or step.
    pub(super) fn with_env(&self, owner: &Value) -> Self {
        self.clone().with("env", &owner["env"], self)
    }

    /// The values of one context, by name.
    pub(super) fn context(&self, context: &str) -> BTreeMap<String, String> {
        let named = |(key, value): (&String, &String)| Some((key.strip_prefix(context)?.strip_prefix('.')?.to_owned(), value.clone()));
        self.values.iter().filter_map(named).collect()
    }

    pub(super) fn variables(&self) -> Variables {
        self.context("env").into_iter().filter(|(name, _)| may_be_hint(name)).collect()
    }

    pub(super) fn options(&self) -> BTreeMap<String, Option<String>> {
        self.options.clone()
    }

    /// The text of a scalar, if all its expressions have known values.
    pub(super) fn known(&self, value: &Value) -> Option<String> {
        self.fill(value).filter(|text| !text.contains("${{"))
    }

    /// The text of a scalar, with the known expressions replaced. `None` if it is too long.
    pub(super) fn fill(&self, value: &Value) -> Option<String> {
        let text = match value {
            Value::String(text) if text.len() <= TEXT_BYTES_MAX => text,
            Value::Bool(_) | Value::Number(_) => return Some(value.to_string()),
            _ => return None,
        };
        let mut parts = text.split("${{");
        let mut filled = parts.next()?.to_owned();
        for part in parts {
            match part.split_once("}}").and_then(|(name, rest)| Some([self.values.get(name.trim())?.as_str(), rest])) {
                Some(pieces) => filled.extend(pieces),
                None => filled.extend(["${{", part]),
            }
        }
        (filled.len() <= TEXT_BYTES_MAX).then_some(filled)
    }
}

pub(super) fn is_name(name: &str) -> bool {
    name.starts_with(|c: char| !c.is_ascii_digit()) && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Whether a build may get a variable of this name from its source.
pub(crate) fn may_be_hint(name: &str) -> bool {
    is_name(name) && !is_steering(name)
}

fn is_steering(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    STEERING.split(' ').any(|whole| name == whole)
        || STEERING_STARTS.split(' ').any(|start| name.starts_with(start))
        || STEERING_PARTS.split(' ').any(|part| name.contains(part))
}

/// The path `to`, seen from the folder `from` of the tree. `None` if it is not literal, or leaves the tree.
pub(crate) fn inside(from: &Path, to: &str) -> Option<PathBuf> {
    if to.contains(['$', '`', '~', '*']) || from.as_os_str().len() + to.len() > VALUE_BYTES_MAX {
        return None;
    }
    let mut path = from.to_owned();
    for part in Path::new(to).components() {
        match part {
            Component::Normal(name) => path.push(name),
            Component::CurDir => {}
            Component::ParentDir => path.pop().then_some(())?,
            Component::RootDir | Component::Prefix(_) => return None,
        }
    }
    Some(path)
}
